//! The errors in the log of Nexus, without secrets. Pure. Start reading at [`first`].

use understudy_clients::text::brief;
use understudy_core::LoggedError;

/// So many fit on a small screen beside the advice.
const SHOWN: usize = 3;

/// So many lines of one message are joined.
const LINES: usize = 4;

const HIDDEN: &str = "(hidden)";

/// Hiding a shorter value would make every line unreadable.
const SHORTEST_SECRET: usize = 4;

/// A word of letters and digits that is this long may be a token.
const SHORTEST_TOKEN: usize = 20;

/// Whatever follows one of these in a line may be a secret.
const KEYWORDS: [&str; 12] = [
    "passw",
    "passphrase",
    "pwd",
    "secret",
    "token",
    "key",
    "credential",
    "authorization",
    "bearer",
    "basic ",
    "cookie",
    "sql",
];

/// The first error. Those after it often only follow from it, like the ones of the shutdown.
///
/// A warning with an exception counts if nothing has the level ERROR: Nexus logs a failed upload like that.
///
/// - `secrets`: values that are hidden wherever they stand.
pub(crate) fn first(log: &str, secrets: &[String]) -> Option<LoggedError> {
    let entries = entries(log);
    let mut errors = entries.iter().filter_map(|entry| Some((entry, entry.error()?)));
    let (entry, text) = errors.clone().find(|(entry, _)| entry.is_error()).or_else(|| errors.next())?;
    let is_warning = entry.head.is_some() && !entry.is_error();
    Some(LoggedError { text: without_secrets(&text, &longest_first(secrets)), wall_ms: entry.wall_ms(), is_warning })
}

/// The last different ones, oldest first.
pub(crate) fn last(log: &str, secrets: &[String]) -> Vec<String> {
    let (secrets, mut found) = (longest_first(secrets), Vec::new());
    for error in entries(log).iter().rev().filter_map(Entry::error).map(|error| without_secrets(&error, &secrets)) {
        if !found.contains(&error) {
            found.insert(0, error);
        }
        if found.len() == SHOWN {
            break;
        }
    }
    found
}

/// A line such as `DATE TIME LEVEL [THREAD] USER LOGGER - MESSAGE`, and the lines below it.
struct Entry<'l> {
    /// None for what the JVM has written before Nexus began to log.
    head: Option<&'l str>,
    below: Vec<&'l str>,
}

impl Entry<'_> {
    fn is_error(&self) -> bool {
        self.head.is_some_and(|head| head.split(' ').nth(2) == Some("ERROR"))
    }

    /// Its deepest exception, or an error of the JVM, or else its message if it has the level ERROR.
    fn error(&self) -> Option<String> {
        let cause = self.below.iter().rev().find_map(|line| line.strip_prefix("Caused by: "));
        if let Some(thrown) = cause.or_else(|| self.below.iter().copied().find(|line| is_thrown(line))) {
            return Some(thrown.into());
        }
        let head = self.head.filter(|_| self.is_error())?;
        let message = head.split_once(" -").map_or(head, |(_, message)| message);
        // Nexus frames an important message with lines of dashes.
        let lines = std::iter::once(message).chain(self.below.iter().copied()).filter(|line| !line.starts_with('\t'));
        let words: Vec<&str> =
            lines.map(str::trim).filter(|line| line.contains(char::is_alphanumeric)).take(LINES).collect();
        (!words.is_empty()).then(|| words.join(" "))
    }

    fn wall_ms(&self) -> Option<i64> {
        let stamp = self.head?.split(' ').take(2).collect::<Vec<_>>().join(" ").replace(',', ".");
        Some(jiff::Timestamp::strptime("%Y-%m-%d %H:%M:%S%.f%z", stamp).ok()?.as_millisecond())
    }
}

fn entries(log: &str) -> Vec<Entry<'_>> {
    let is_head = |line: &str| line.get(..10).is_some_and(|date| date.parse::<jiff::civil::Date>().is_ok());
    let mut entries = vec![Entry { head: None, below: Vec::new() }];
    for line in log.lines() {
        match entries.last_mut() {
            Some(entry) if !is_head(line) => entry.below.push(line),
            _ => entries.push(Entry { head: Some(line), below: Vec::new() }),
        }
    }
    entries
}

fn longest_first(secrets: &[String]) -> Vec<&str> {
    let mut secrets: Vec<&str> = secrets.iter().flat_map(|secret| secret.lines()).map(str::trim).collect();
    secrets.retain(|secret| secret.len() >= SHORTEST_SECRET);
    secrets.sort_by_key(|secret| std::cmp::Reverse(secret.len()));
    secrets
}

/// Whether a variable of this name may have a secret.
pub(crate) fn names_a_secret(name: &str) -> bool {
    let name = name.to_ascii_lowercase();
    KEYWORDS.iter().any(|keyword| name.contains(keyword))
}

/// Whether the line names an exception, or is an error of the JVM.
fn is_thrown(line: &str) -> bool {
    let first = line.split([' ', ':']).next().unwrap_or_default();
    first.ends_with("Exception") || first.ends_with("Error") || ["ERROR", "Unrecognized", "Unable"].contains(&first)
}

fn without_secrets(error: &str, secrets: &[&str]) -> String {
    let mut text = secrets.iter().fold(error.to_owned(), |text, secret| text.replace(secret, HIDDEN));
    // The name of an exception has no value behind it.
    let from = text
        .find("Exception:")
        .filter(|at| text[..*at].chars().all(|c| c.is_ascii_alphanumeric() || c == '.'))
        .unwrap_or(0);
    // No statement follows the name of that database. The replacement has the same length.
    let lower = text[from..].to_ascii_lowercase().replace("postgresql", "postgre---");
    if let Some(end) =
        KEYWORDS.iter().filter_map(|keyword| Some(from + lower.find(keyword)? + keyword.trim().len())).min()
    {
        let rest_of_word = text[end..].bytes().take(3).take_while(u8::is_ascii_lowercase).count();
        text = [&text[..end + rest_of_word], HIDDEN].join(" ");
    }
    brief(&text.split(' ').map(word_without_secrets).collect::<Vec<_>>().join(" "))
}

/// Hides the login and the query of a URL, and what looks like a token.
fn word_without_secrets(word: &str) -> String {
    let word = word.rsplit_once('@').map_or_else(|| word.to_owned(), |(_, host)| format!("{HIDDEN}@{host}"));
    let word = word.split_once('?').map_or_else(|| word.clone(), |(path, _)| format!("{path}?{HIDDEN}"));
    let is_token = |part: &str| part.len() >= SHORTEST_TOKEN && part.contains(|c: char| c.is_ascii_digit());
    let has_token = |text: &str| text.split(|c: char| !c.is_ascii_alphanumeric() && !"+_-".contains(c)).any(is_token);
    if !has_token(&word) {
        return word;
    }
    // The directory of a file with a generated name says where Nexus has failed.
    let is_plain =
        |part: &&str| !has_token(part) && part.bytes().all(|byte| byte.is_ascii_lowercase() || b"-_/".contains(&byte));
    let directory: String = word.split_inclusive('/').take_while(is_plain).collect();
    if directory.starts_with('/') { directory + HIDDEN } else { HIDDEN.into() }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn line(level: &str, text: &str) -> String {
        format!("2026-01-01 18:00:00,250+0800 {level} [qtp-1] anna org.Task - {text}\n")
    }

    #[test]
    fn the_last_different_errors_are_shown_without_stack_traces() {
        let log = [
            line("ERROR", "too old"),
            line("ERROR", "Disk is slow"),
            line("ERROR", "Task failed"),
            "java.sql.SQLException: Timeout\n\tat org.h2.Error(Error.java:1)\nCaused by: java.io.IOException: Broken pipe\n".into(),
            line("ERROR", "Task failed"),
            line("ERROR", "Task failed"),
            line("INFO ", "Started"),
        ];

        assert_eq!(last(&log.concat(), &[]), ["Disk is slow", "java.io.IOException: Broken pipe", "Task failed"]);
    }

    #[test]
    fn the_first_error_has_its_deepest_exception_and_its_time() {
        let warning = line("WARN ", "Failure servicing PUT") + "java.io.IOException: Broken pipe\n";
        let thrown = "a.PoolException: no pool\n\tat a.B\nCaused by: a.StoreException: no file\n\tCaused by: a.SuppressedException\n\
                      Caused by: java.nio.file.AccessDeniedException: /db\n";
        let log = [warning.clone(), line("ERROR", "Failed transition"), thrown.into(), line("ERROR", "Shutting down")];
        let wall_ms = Some("2026-01-01T10:00:00.250Z".parse::<jiff::Timestamp>().unwrap().as_millisecond());
        let error =
            |text: &str, wall_ms| Some(LoggedError { text: text.into(), wall_ms, is_warning: text.contains("pipe") });

        assert_eq!(first(&log.concat(), &[]), error("java.nio.file.AccessDeniedException: /db", wall_ms));
        assert_eq!(first(&warning, &[]), error("java.io.IOException: Broken pipe", wall_ms));
        assert_eq!(first("Unrecognized VM option 'X'\nError: no JVM", &[]), error("Unrecognized VM option 'X'", None));
        assert_eq!(first(&line("INFO ", "Started"), &[]), None);
    }

    #[test]
    fn a_message_of_several_lines_is_joined_without_its_frame() {
        let log = line("ERROR", "\n-----\n\nThis is Orient. \nMigrate to PostgreSQL first.\n\n-----\n");

        assert_eq!(first(&log, &[]).unwrap().text, "This is Orient. Migrate to PostgreSQL first.");
    }

    #[test]
    fn no_secret_is_shown() {
        for (error, shown) in [
            ("login with hunter2 failed", "login with (hidden) failed"),
            ("GET https://anna:p@s?s@proxy.example/a?sig=abc failed", "GET (hidden)@proxy.example/a?(hidden) failed"),
            ("bad {\"Password\": \"two words\"}", "bad {\"Password (hidden)"),
            ("header Authorization: Basic YTpi", "header Authorization (hidden)"),
            ("refused 4f9c2a7e-1b3d-4c5e-8f6a-7b8c9d0e1f2a today", "refused (hidden) today"),
            ("denied /nexus-data/blobs/tmp$4f9c2a7e-1b3d-4c5e-8f6a.bytes", "denied /nexus-data/blobs/(hidden)"),
            ("sent /9j/4AAQSkZJRgABAQAAAQABAAD2wBD", "sent /(hidden)"),
            ("密码 pwd密码", "密码 pwd (hidden)"),
        ] {
            assert_eq!(
                last(&format!("Error: {error}"), &["hunter2\n".into(), "a".into()]),
                [format!("Error: {shown}")]
            );
        }
    }
}
