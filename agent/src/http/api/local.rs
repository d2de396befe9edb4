//! Protects the local socket, which needs no token, from other websites.
//!
//! An operator may forward the socket to a local port, which any website in the same browser can then send requests to. So browsers
//! are served only under `localhost` and from the same origin. Other clients are not restricted. Start reading at [`guard`].

use axum::extract::Request;
use axum::http::header::{ACCEPT_LANGUAGE, HOST, ORIGIN};
use axum::http::uri::Authority;
use axum::http::{HeaderMap, StatusCode};
use axum::middleware::Next;
use axum::response::{IntoResponse, Response};

use super::state::ApiError;

/// Refuses what a browser sends for another site.
pub async fn guard(request: Request, next: Next) -> Response {
    if is_foreign(request.headers()) {
        let why = "a browser is served here only as http://localhost:PORT/, and only for its own pages";
        return ApiError::error(StatusCode::FORBIDDEN, why).into_response();
    }
    next.run(request).await
}

fn is_foreign(headers: &HeaderMap) -> bool {
    let text = |name| headers.get(name).and_then(|value| value.to_str().ok()).unwrap_or_default();
    let is_browser = headers.contains_key(ORIGIN) || headers.contains_key(ACCEPT_LANGUAGE);
    let host = text(HOST).parse::<Authority>().ok();
    // Another site may give itself a name that points to this machine, but not one of these.
    let is_here = host.is_some_and(|host| matches!(host.host(), "localhost" | "127.0.0.1" | "[::1]"));
    let is_own = !headers.contains_key(ORIGIN) || text(ORIGIN) == format!("http://{}", text(HOST));
    is_browser && !(is_here && is_own)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn foreign(all: &[(axum::http::HeaderName, &str)]) -> bool {
        is_foreign(&all.iter().map(|(name, value)| (name.clone(), value.parse().unwrap())).collect())
    }

    #[test]
    fn a_program_may_use_any_name_and_a_browser_only_those_of_its_machine() {
        assert!(!foreign(&[(HOST, "understudy")]));
        for host in ["localhost:8080", "127.0.0.1", "[::1]:8080"] {
            assert!(!foreign(&[(HOST, host), (ACCEPT_LANGUAGE, "en")]), "{host}");
        }
        for host in ["example.com", "localhost.example.com:8080", "127.0.0.1.example.com", ""] {
            assert!(foreign(&[(HOST, host), (ACCEPT_LANGUAGE, "en")]), "{host}");
        }
    }

    #[test]
    fn what_another_site_sends_is_foreign_also_if_it_is_on_this_machine() {
        let sent_by = |origin| foreign(&[(HOST, "localhost:8080"), (ORIGIN, origin)]);

        assert!(!sent_by("http://localhost:8080"));
        assert!(sent_by("http://localhost:3000") && sent_by("https://example.com") && sent_by("null"));
        assert!(foreign(&[(HOST, "example.com:8080"), (ORIGIN, "http://example.com:8080")]));
    }
}
