//! The last errors in the log of Nexus, without secrets. Pure. Start reading at [`last`].

use understudy_clients::text::brief;

/// So many fit on a small screen beside the advice.
const SHOWN: usize = 3;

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

/// The last different ones, oldest first.
///
/// - `secrets`: values that are hidden wherever they stand.
pub(crate) fn last(log: &str, secrets: &[String]) -> Vec<String> {
    let mut secrets: Vec<&str> = secrets.iter().flat_map(|secret| secret.lines()).map(str::trim).collect();
    secrets.retain(|secret| secret.len() >= SHORTEST_SECRET);
    secrets.sort_by_key(|secret| std::cmp::Reverse(secret.len()));
    let mut found = Vec::new();
    for error in log.lines().rev().filter_map(error_in).map(|error| without_secrets(error, &secrets)) {
        if !found.contains(&error) {
            found.insert(0, error);
        }
        if found.len() == SHOWN {
            break;
        }
    }
    found
}

/// Whether a variable of this name may have a secret.
pub(crate) fn names_a_secret(name: &str) -> bool {
    let name = name.to_ascii_lowercase();
    KEYWORDS.iter().any(|keyword| name.contains(keyword))
}

/// The message of a line such as `TIME ERROR [THREAD] USER LOGGER - MESSAGE`, an exception, or an error of the JVM.
fn error_in(line: &str) -> Option<&str> {
    if line.contains(" ERROR [") {
        return Some(line.split_once(" - ").map_or(line, |(_, message)| message));
    }
    let line = line.strip_prefix("Caused by: ").unwrap_or(line);
    let first = line.split([' ', ':']).next()?;
    let is_error = first.ends_with("Exception")
        || first.ends_with("Error")
        || ["ERROR", "Unrecognized", "Unable"].contains(&first);
    is_error.then_some(line)
}

fn without_secrets(error: &str, secrets: &[&str]) -> String {
    let mut text = secrets.iter().fold(error.to_owned(), |text, secret| text.replace(secret, HIDDEN));
    // The name of an exception has no value behind it.
    let from = text
        .find("Exception:")
        .filter(|at| text[..*at].chars().all(|c| c.is_ascii_alphanumeric() || c == '.'))
        .unwrap_or(0);
    let lower = text[from..].to_ascii_lowercase();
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
    let mut parts = word.split(|c: char| !c.is_ascii_alphanumeric() && !"+_-".contains(c));
    if parts.any(is_token) { HIDDEN.into() } else { word }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_last_different_errors_are_shown_without_stack_traces() {
        let line =
            |level: &str, text: &str| format!("2026-01-01 10:00:00,000+0000 {level} [qtp-1] anna org.Task - {text}\n");
        let log = [
            line("ERROR", "too old"),
            line("ERROR", "Task failed"),
            "java.sql.SQLException: Timeout\n\tat org.h2.Error(Error.java:1)\nCaused by: java.io.IOException: Broken pipe\n".into(),
            line("ERROR", "Task failed"),
            line("INFO ", "Started"),
        ];

        let shown = last(&log.concat(), &[]);

        assert_eq!(shown, ["java.sql.SQLException: Timeout", "java.io.IOException: Broken pipe", "Task failed"]);
    }

    #[test]
    fn no_secret_is_shown() {
        for (error, shown) in [
            ("login with hunter2 failed", "login with (hidden) failed"),
            ("GET https://anna:p@s?s@proxy.example/a?sig=abc failed", "GET (hidden)@proxy.example/a?(hidden) failed"),
            ("bad {\"Password\": \"two words\"}", "bad {\"Password (hidden)"),
            ("header Authorization: Basic YTpi", "header Authorization (hidden)"),
            ("refused 4f9c2a7e-1b3d-4c5e-8f6a-7b8c9d0e1f2a today", "refused (hidden) today"),
            ("密码 pwd密码", "密码 pwd (hidden)"),
        ] {
            assert_eq!(
                last(&format!("Error: {error}"), &["hunter2\n".into(), "a".into()]),
                [format!("Error: {shown}")]
            );
        }
    }
}
