//! Checks who else could control the daemon: through its files, through a program that it runs, or with a weak token.
//!
//! These are only warnings, so that a daemon that started before an upgrade still starts after it.

use std::os::unix::fs::MetadataExt;
use std::path::Path;

use rustix::process::geteuid;
use secrecy::{ExposeSecret, SecretString};

use super::lint::Lint;
use crate::host::ownership::{Principal, Writer, has_others, writers_of};
use crate::{ApiRole, Key, Token};

/// This many random letters and digits cannot be guessed (95 bits).
const SHORTEST_TOKEN: usize = 16;

/// Checks the settings file, the state directory and the tokens. Programs are checked by [`program`].
pub(super) fn check(lint: &mut Lint<'_>) {
    let root = Key::root();
    let settings = Path::new(lint.loaded.file());
    if settings.is_file() {
        file(lint, settings, "which has the settings", &root.key("settings"));
    }
    let state = &lint.config().state.file;
    if let Some(hand) = hand_on(state) {
        let message = format!("state directory {} can be changed by {}", state.display(), by(&hand, state));
        let remedy = format!("give {} to the daemon's user, and run chmod go-w on it", hand.at.display());
        lint.warn(&root.key("state").key("file"), message, remedy);
    }
    tokens(lint);
}

/// Checks a program that the daemon runs, and the files among its arguments: with an interpreter, one of them is the
/// real program.
pub(super) fn program(lint: &mut Lint<'_>, command: &[String], key: &Key) {
    for word in command.iter().map(Path::new).filter(|word| word.is_absolute() && word.is_file()) {
        file(lint, word, "which the daemon runs or has read", key);
    }
}

/// The message starts like those about files, so it is reported once even if many settings name the file.
fn file(lint: &mut Lint<'_>, path: &Path, what: &str, key: &Key) {
    let Some(hand) = hand_on(path) else { return };
    let message = format!("file {}, {what}, can be changed by {}", path.display(), by(&hand, path));
    let remedy = match hand.who {
        Principal::User(_) => format!("run chown root {}", hand.at.display()),
        Principal::Group(_) => format!("run chmod g-w {}", hand.at.display()),
        Principal::Everybody => format!("run chmod o-w {}", hand.at.display()),
    };
    lint.warn(key, message, remedy);
}

/// A user or group that can modify `path`, other than its owner, root and the current user. "Everybody" takes
/// precedence.
fn hand_on(path: &Path) -> Option<Writer> {
    let owner = std::fs::metadata(path).ok().map(|found| found.uid());
    let trusted: Vec<u32> = owner.into_iter().chain([geteuid().as_raw()]).collect();
    // A path that cannot be inspected is reported by the check that needs it.
    let mut hands = writers_of(path, &trusted).unwrap_or_default();
    hands.retain(|hand| !matches!(hand.who, Principal::Group(group) if !has_others(group, &trusted)));
    hands.iter().find(|hand| hand.who == Principal::Everybody).or(hands.first()).cloned()
}

fn by(hand: &Writer, path: &Path) -> String {
    if hand.at == path { hand.who.to_string() } else { format!("{}, by way of {}", hand.who, hand.at.display()) }
}

fn tokens(lint: &mut Lint<'_>) {
    let Some(listen) = &lint.config().listen else { return };
    let mut known: Vec<(SecretString, &Token)> = Vec::new();
    for (n, token) in listen.tokens.iter().enumerate() {
        // An unreadable token is reported separately.
        let Ok(secret) = token.token.read() else { continue };
        let key = Key::root().key("listen").key("tokens").item(n).key("token");
        let length = secret.expose_secret().chars().count();
        if length < SHORTEST_TOKEN {
            let message = format!("the token of {} has {length} characters and can be guessed", token.subject);
            lint.warn(&key, message, format!("use at least {SHORTEST_TOKEN}, such as openssl rand -hex 32 gives"));
        }
        let same = known.iter().find(|(other, _)| other.expose_secret() == secret.expose_secret());
        if let Some((_, first)) = same {
            let (first, last) = (in_words(first), in_words(token));
            let message = format!("{first} and {last} have the same token: whoever has it counts as the last of them");
            lint.warn(&key, message, "give each subject its own token");
        }
        known.push((secret, token));
    }
}

fn in_words(token: &Token) -> String {
    let role = match token.role {
        ApiRole::Viewer => "viewer",
        ApiRole::Approver => "approver",
        ApiRole::Operator => "operator",
    };
    format!("{} ({role})", token.subject)
}
