//! Identifies the user of the web UI and their language.
//!
//! On the local socket it is a user of this machine. Over TLS it is the holder of a session or a token, or whoever a
//! [proxy](super::login_proxy) names. Everybody else gets the login form. Start reading at [`Visitor`].

use std::convert::Infallible;
use std::sync::Arc;

use axum::extract::FromRequestParts;
use axum::http::header::{ACCEPT_LANGUAGE, CONTENT_TYPE};
use axum::http::request::Parts;
use axum::http::{HeaderMap, StatusCode};
use axum::response::{IntoResponse, Response};
use understudy_config::ApiRole;

use super::auth::{AuthError, Caller, Peer, bearer, identify};
use super::cookies::Cookies;
use super::login_proxy;
use super::state::{ApiError, State, note_forged};
use crate::http::page::{Reader, error, log_in};
use crate::i18n::Language;

/// A browser, whoever uses it.
pub struct Browser {
    /// Where it connects from.
    pub peer: Peer,
    /// What it has kept.
    pub cookies: Cookies,
    /// How its pages are written.
    pub reader: Reader,
}

/// A browser whose user may be unknown.
pub struct OptionalVisitor {
    /// Who, if known.
    pub caller: Option<Caller>,
    /// With which browser.
    pub browser: Browser,
}

/// A browser and its user, who may read.
pub struct Visitor {
    /// The caller's name and role.
    pub caller: Caller,
    /// With which browser.
    pub browser: Browser,
}

impl<S: Sync> FromRequestParts<S> for Browser {
    type Rejection = Infallible;

    async fn from_request_parts(parts: &mut Parts, _: &S) -> Result<Self, Infallible> {
        let peer = parts.extensions.get::<Peer>().copied().unwrap_or(Peer::Plain);
        // The cookies as they will be with this answer, if the browser had none.
        let kept = parts.extensions.get::<Cookies>().cloned();
        let cookies = kept.unwrap_or_else(|| Cookies::of(&parts.headers, peer));
        let filter = url::form_urlencoded::parse(parts.uri.query().unwrap_or_default().as_bytes());
        let asked = filter.filter(|(key, _)| key == "lang").map(|(_, tag)| tag.into_owned()).next();
        let accepted = parts.headers.get(ACCEPT_LANGUAGE).and_then(|header| header.to_str().ok());
        let reader = Reader {
            language: Language::of(asked.as_deref(), accepted),
            has_chosen: asked.is_some(),
            name: None,
            may_answer: false,
            may_operate: false,
            may_log_out: false,
            form: cookies.field(),
        };
        Ok(Self { peer, cookies, reader })
    }
}

impl FromRequestParts<Arc<State>> for OptionalVisitor {
    type Rejection = Infallible;

    async fn from_request_parts(parts: &mut Parts, state: &Arc<State>) -> Result<Self, Infallible> {
        let Ok(mut browser) = Browser::from_request_parts(parts, state).await;
        let named = login_proxy::user(state.settings.login_proxy.as_ref(), browser.peer, &parts.headers);
        // Only the proxy can end its own log-in.
        let may_log_out = named.is_none() && matches!(browser.peer, Peer::Remote { .. });
        let caller = match named.map_or_else(|| known(&browser, &parts.headers, state), Ok) {
            Ok(caller) => caller,
            Err(stranger) => {
                if stranger == AuthError::WrongToken {
                    note_forged(state, browser.peer, parts.uri.path()).await;
                }
                return Ok(Self { caller: None, browser });
            }
        };
        browser.reader.name = Some(caller.name.clone());
        browser.reader.may_answer = caller.role >= ApiRole::Approver;
        browser.reader.may_operate = caller.role >= ApiRole::Operator;
        browser.reader.may_log_out = may_log_out;
        Ok(Self { caller: Some(caller), browser })
    }
}

impl FromRequestParts<Arc<State>> for Visitor {
    type Rejection = Response;

    async fn from_request_parts(parts: &mut Parts, state: &Arc<State>) -> Result<Self, Response> {
        let Ok(OptionalVisitor { caller, browser }) = OptionalVisitor::from_request_parts(parts, state).await;
        match caller {
            Some(caller) => Ok(Self { caller, browser }),
            None => {
                // A session may end under an open form: the way on is the page that it stood on.
                let path = parts.uri.path();
                let page = log_in(path.strip_suffix("/answer").unwrap_or(path), None, &browser.reader);
                Err(html(StatusCode::UNAUTHORIZED, page))
            }
        }
    }
}

/// A proxy may pass on an `Authorization` header of its own, with a password or the token of an identity provider.
fn known(browser: &Browser, headers: &HeaderMap, state: &State) -> Result<Caller, AuthError> {
    let session = || state.session(browser.cookies.session.as_deref()?);
    // A session whose token was replaced is no forgery, and neither is a proxy's password.
    identify(browser.peer, headers, &state.settings.tokens)
        .or_else(|stranger| session().ok_or(if bearer(headers).is_ok() { stranger } else { AuthError::NoToken }))
}

impl Browser {
    /// The page that says why there is no other.
    pub fn error_page(&self, ApiError { status, why }: ApiError, back: &str) -> Response {
        let language = self.reader.language;
        let what = match status {
            StatusCode::NOT_FOUND => language.nothing_here(),
            StatusCode::CONFLICT | StatusCode::BAD_REQUEST => language.refused(),
            StatusCode::FORBIDDEN => language.not_allowed(),
            _ => language.no_answer(),
        };
        html(status, error(what, &why, back, &self.reader))
    }
}

/// A page as an answer.
pub fn html(status: StatusCode, page: String) -> Response {
    (status, [(CONTENT_TYPE, "text/html; charset=utf-8")], page).into_response()
}
