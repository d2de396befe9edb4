//! Texts and errors of other programs, for our messages: short, and on one line.

use std::error::Error;

use crate::tls::{RootsIn, explained};

/// The longest text that is shown, in characters.
const LONGEST: usize = 200;

/// `text` on one line and not longer than `LONGEST`.
#[must_use]
pub fn brief(text: &str) -> String {
    let mut brief = one_line(text.trim(), LONGEST);
    if text.trim().chars().count() > LONGEST {
        brief.pop();
        brief.push('…');
    }
    brief
}

/// The first `longest` characters of `text`, with control characters replaced by spaces.
#[must_use]
pub fn one_line(text: &str, longest: usize) -> String {
    text.chars().take(longest).map(|c| if c.is_control() { ' ' } else { c }).collect()
}

/// The first of `error` and its causes that is a `T`.
#[must_use]
pub fn cause<'a, T: Error + 'static>(error: &'a (dyn Error + 'static)) -> Option<&'a T> {
    std::iter::successors(Some(error), |&one| one.source()).find_map(|one| one.downcast_ref())
}

/// An error with all of its causes, on one line. A refused certificate comes with its remedy.
#[must_use]
pub fn chain(error: &(dyn Error + 'static)) -> String {
    let text = std::iter::successors(error.source(), |&cause| cause.source())
        .map(ToString::to_string)
        // Some errors repeat their source in their own text.
        .fold(error.to_string(), |text, cause| if text.ends_with(&cause) { text } else { format!("{text}: {cause}") });
    explained(without_dump(text, error), error, RootsIn::Settings)
}

/// `kube` prints the refusal of an API server three times, once as a Rust structure. This leaves its code, reason and message.
fn without_dump(text: String, error: &(dyn Error + 'static)) -> String {
    let Some(refusal @ kube::Error::Api(status)) = cause::<kube::Error>(error) else { return text };
    // That is kube's own reason for an answer without JSON, such as the error page of a proxy.
    let (reason, message) = match status.reason.as_str() {
        "Failed to parse error data" => ("", brief(&status.message)),
        reason => (reason, status.message.clone()),
    };
    let code = format!("{} {reason}", status.code).trim_end().to_owned();
    let told = if message.is_empty() || message == reason { code } else { format!("{code}: {message}") };
    text.replace(&format!("{refusal}: {status}"), &told)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_text_is_one_line_of_bounded_length() {
        let long = brief(&format!(" two\nlines \u{1b}[2J {}", "ä".repeat(500)));

        assert!(long.starts_with("two lines  [2J ä"), "{long}");
        assert!(long.ends_with("ä…"));
        assert_eq!(long.chars().count(), LONGEST);
        assert_eq!(brief("short"), "short");
    }

    #[test]
    fn a_refusal_of_an_api_server_is_told_once_in_words() {
        #[derive(Debug, thiserror::Error)]
        enum Wrapped {
            #[error("failed to read")]
            Beside(#[source] kube::Error),
            #[error("failed to watch: {0}")]
            Repeating(#[source] kube::Error),
        }
        let refusal = |code, reason| {
            kube::Error::Api(Box::new(kube::core::Status::failure("not for you", reason).with_code(code)))
        };

        assert_eq!(chain(&refusal(500, "")), "500: not for you");
        assert_eq!(chain(&Wrapped::Beside(refusal(403, "Forbidden"))), "failed to read: 403 Forbidden: not for you");
        assert_eq!(chain(&Wrapped::Repeating(refusal(410, "Gone"))), "failed to watch: 410 Gone: not for you");
    }

    #[test]
    fn the_error_page_of_a_proxy_is_told_on_one_line() {
        let told = |page| {
            let status = kube::core::Status::failure(page, "Failed to parse error data").with_code(403);
            chain(&kube::Error::Api(Box::new(status)))
        };

        assert_eq!(told("<html>\nno entry"), "403: <html> no entry");
        assert_eq!(told(""), "403");
    }
}
