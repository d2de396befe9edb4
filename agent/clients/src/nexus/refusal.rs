//! Why Nexus refuses a request. Since Jetty 12 a status line has no text of its own, so often the status is all there is. Start reading
//! at [`is_at_limit`].

use http::StatusCode;

use crate::text::brief;

/// What to do about a Nexus that refuses new components for its licence.
pub const AT_LIMIT: &str = "Nexus takes no new components, since its licence allows no more: delete components, send fewer requests, or install a licence";

/// What to do about a Community Edition that serves no repository yet.
pub const NO_EULA: &str = "Nexus serves no repository until its licence agreement (EULA) is accepted: sign in to its web UI as an administrator, and accept it";

/// Whether Nexus refuses a new component for its licence: Community Edition does while it holds too many, or gets too many requests a
/// day. It still serves and deletes the old ones.
#[must_use]
pub fn is_at_limit(status: StatusCode, body: &[u8]) -> bool {
    // Seen with 3.82: 402, or 403 with this text.
    status == StatusCode::PAYMENT_REQUIRED || status == StatusCode::FORBIDDEN && says(body, "PAYMENT REQUIRED")
}

/// Whether Community Edition refuses a request because nobody has accepted its licence agreement.
#[must_use]
pub fn lacks_eula(status: StatusCode, body: &[u8]) -> bool {
    status == StatusCode::FORBIDDEN && says(body, "End User License Agreement")
}

/// The usual causes of an upload that is refused with `status` and no text.
#[must_use]
pub fn causes_of_refused_upload(status: StatusCode) -> Option<&'static str> {
    Some(match status {
        StatusCode::BAD_REQUEST => "the repository may be read-only, forbid redeploying, or validate content types",
        StatusCode::FORBIDDEN => "the login may lack the privilege to write, or Community Edition may be at its limits",
        StatusCode::METHOD_NOT_ALLOWED => "the repository may not be a hosted one that takes files by their path",
        StatusCode::SERVICE_UNAVAILABLE => "Nexus may be read-only, or the repository offline",
        _ => return None,
    })
}

/// The text to show after the status, if the body is plain text. HTML pages are kept out of logs.
pub(super) fn in_words(status: StatusCode, body: &[u8]) -> String {
    match std::str::from_utf8(body).map(str::trim) {
        _ if lacks_eula(status, body) => format!(": {NO_EULA}"),
        Ok(text) if !text.is_empty() && !text.starts_with('<') => format!(": {}", brief(text)),
        _ => String::new(),
    }
}

fn says(body: &[u8], text: &str) -> bool {
    body.windows(text.len()).any(|words| words.eq_ignore_ascii_case(text.as_bytes()))
}
