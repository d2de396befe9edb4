//! What the web UI's forms send: log-in, log-out, and the answer to an approval request.
//!
//! | path | does |
//! |---|---|
//! | `POST /pairs/PAIR/answer` | approves or rejects the open approval request, by the command that the API takes |
//! | `POST /login` | begins a session for the holder of a token |
//! | `POST /logout` | ends it |
//!
//! Each form carries a field that only our own pages can have given it. Start reading at [`answer`].

use std::collections::BTreeMap;
use std::time::Duration;

use axum::extract::Path;
use axum::http::StatusCode;
use axum::http::header::{LOCATION, SET_COOKIE};
use axum::response::{IntoResponse, Response};
use understudy_core::{
    ASK_AGAIN_MINUTES, Consents, Doubt, LossBound, NO_REASON, OperatorCommand, PairName, PairView, Request,
};
use understudy_probes::clock;

use super::auth::{Caller, holder, token_digest};
use super::cookies;
use super::sessions::LASTS;
use super::slots::FullBody;
use super::state::{SharedState, State, note_forged, pair_of};
use super::visitor::{Browser, Visitor, html};
use crate::http::page::{log_in, note};
use crate::i18n::Language;
use crate::notices::links::APPROVALS;

/// The fields of a form.
pub struct Fields(BTreeMap<String, String>);

impl Fields {
    pub fn read(body: &[u8]) -> Self {
        Self(url::form_urlencoded::parse(body).into_owned().collect())
    }

    pub fn get(&self, name: &str) -> &str {
        self.0.get(name).map_or("", |value| value.trim())
    }
}

/// Answers the open approval request of a pair in the visitor's name.
pub async fn answer(
    state: SharedState,
    Visitor { caller, browser }: Visitor,
    Path(name): Path<String>,
    FullBody(body): FullBody,
) -> Result<Response, Response> {
    let error_page = |answer| browser.error_page(answer, "/");
    let view = state.view().await.map_err(error_page)?;
    let pair = pair_of(&view, &name).map_err(error_page)?;
    let back = format!("/pairs/{}", pair.name);
    give(&state, &browser, caller, pair, &Fields::read(&body), &back).await?;
    Ok(see(&browser.reader.link(&back)))
}

/// Sends the command of a form about the open approval request of `pair`.
///
/// - `back`: the page that the form stands on.
///
/// # Errors
/// A page that says why nothing was changed.
pub async fn give(
    state: &State,
    browser: &Browser,
    caller: Caller,
    pair: &PairView,
    fields: &Fields,
    back: &str,
) -> Result<(), Response> {
    let language = browser.reader.language;
    let refuse = |status, (what, why): (&str, &str)| html(status, note(what, why, Some(back), &browser.reader));
    if !browser.cookies.fits(fields.get("form")) {
        return Err(refuse(StatusCode::FORBIDDEN, (language.old_form(), language.old_form_how())));
    }
    let open = pair.request.as_ref().filter(|request| request.id.as_str() == fields.get("request"));
    let closed = || refuse(StatusCode::CONFLICT, (language.closed(), language.closed_how()));
    let command = command_of(fields, open.ok_or_else(closed)?, language)
        .map_err(|why| refuse(StatusCode::BAD_REQUEST, (language.missing(), why)))?;
    let given = state.command(caller, PairName::from(pair.name.as_str()), command).await;
    given.map(drop).map_err(|answer| browser.error_page(answer, back))
}

/// What the form commands, or which consent it lacks.
fn command_of(fields: &Fields, request: &Request, language: Language) -> Result<OperatorCommand, &'static str> {
    let request_id = request.id.clone();
    let reason = fields.get("reason").to_owned();
    match fields.get("answer") {
        "approve" => {}
        answer @ ("reject" | "later") => {
            let reason = if reason.is_empty() { NO_REASON.into() } else { reason };
            let for_ms = (answer == "later").then_some(ASK_AGAIN_MINUTES * 60_000);
            return Ok(OperatorCommand::Deny { request: request_id, reason, for_ms });
        }
        _ => return Err(language.old_form_how()),
    }
    let asked = request.consents();
    // Offered with the first approval request, so that a site that is surely down needs one answer, and not two.
    let consents = Consents { unfenced: asked.unfenced || fields.get("unfenced") == "yes", ..asked };
    if consents.needs_reason() && reason.is_empty() {
        return Err(language.missing_reason());
    }
    if !request.doubts.is_empty() && fields.get("doubts") != "yes" {
        return Err(language.missing_doubts());
    }
    let accept_loss_ms = match consents.loss.map(LossBound::as_consent) {
        Some((word, _)) if !fields.get("loss").eq_ignore_ascii_case(&word) => return Err(language.missing_loss()),
        accepted => accepted.map(|(_, ms)| ms),
    };
    Ok(OperatorCommand::Approve {
        request: request_id,
        accept_unfenced: consents.unfenced.then(|| reason.clone()),
        accept_loss_ms,
        accept_doubts: Doubt::names(&request.doubts),
        reason: Some(reason)
            .filter(|reason| !reason.is_empty() && (!consents.unfenced || consents.loss == Some(LossBound::Infinite))),
    })
}

/// Begins a session for the holder of a token.
pub async fn post_login(state: SharedState, browser: Browser, FullBody(body): FullBody) -> Response {
    let fields = Fields::read(&body);
    let reader = &browser.reader;
    let next = own_path(fields.get("next"));
    let again = |status, why| html(status, log_in(next, Some(why), reader));
    if !browser.cookies.fits(fields.get("form")) {
        return again(StatusCode::FORBIDDEN, reader.language.old_form());
    }
    let token = token_digest(fields.get("token"));
    if holder(&token, &state.settings.tokens).is_err() {
        note_forged(&state, browser.peer, "/login").await;
        return again(StatusCode::UNAUTHORIZED, reader.language.wrong_token());
    }
    let id = state.sessions.open(&token, clock::now().wall_ms);
    let mut answer = see(&reader.link(next));
    answer.headers_mut().append(SET_COOKIE, cookies::set(browser.peer, "session", &id, LASTS));
    answer
}

/// Ends the visitor's session.
pub async fn post_logout(state: SharedState, browser: Browser, FullBody(body): FullBody) -> Response {
    let mut answer = see(&browser.reader.link("/"));
    if let Some(id) =
        browser.cookies.session.as_deref().filter(|_| browser.cookies.fits(Fields::read(&body).get("form")))
    {
        if state.session(id).is_some() {
            state.sessions.close(id);
        }
        answer.headers_mut().append(SET_COOKIE, cookies::set(browser.peer, "session", "", Duration::ZERO));
    }
    answer
}

/// Leads the browser on to `path`, which it gets anew.
pub fn see(path: &str) -> Response {
    (StatusCode::SEE_OTHER, [(LOCATION, path.to_owned())]).into_response()
}

/// Where a login redirects to: one of our pages, whatever the form says.
fn own_path(next: &str) -> &str {
    let is_plain = next.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"-/".contains(&byte));
    let is_ours = ["/pairs/", "/runs/", "/reports/", "/runbook", APPROVALS].iter().any(|ours| next.starts_with(ours));
    if is_plain && is_ours { next } else { "/" }
}

#[cfg(test)]
mod tests {
    use understudy_core::{ANY_LOSS, FenceOutlook};

    use super::*;

    /// One that needs no consent.
    fn request() -> Request {
        Request { fence: Some(FenceOutlook::ByHook), ..crate::samples::request() }
    }

    fn command(body: &str, request: &Request) -> Result<OperatorCommand, &'static str> {
        command_of(&Fields::read(body.as_bytes()), request, Language::English)
    }

    #[test]
    fn a_yes_carries_the_consents_that_were_typed_and_none_without_them() {
        let over = Request { needs_loss_consent: true, fence: Some(FenceOutlook::Failed), ..request() };
        let approve = |loss_ms: Option<u64>, unfenced: Option<&str>, reason: Option<&str>| OperatorCommand::Approve {
            request: "nexus-1".into(),
            accept_unfenced: unfenced.map(str::to_owned),
            accept_loss_ms: loss_ms,
            reason: reason.map(str::to_owned),
            accept_doubts: Vec::new(),
        };

        assert_eq!(command("answer=approve", &request()), Ok(approve(None, None, None)));
        assert_eq!(
            command("answer=approve&loss=960S+&reason=power+is+off", &over),
            Ok(approve(Some(960_000), Some("power is off"), None))
        );
        assert_eq!(
            command("answer=approve&unfenced=yes&reason=power+is+off", &request()),
            Ok(approve(None, Some("power is off"), None))
        );
        assert_eq!(command("answer=approve&unfenced=yes", &request()), Err(Language::English.missing_reason()));
        assert_eq!(command("answer=approve&loss=96s&reason=off", &over), Err(Language::English.missing_loss()));
        assert_eq!(command("answer=approve&loss=960s&reason=+", &over), Err(Language::English.missing_reason()));

        let unknown = Request { needs_loss_consent: true, bound_at_expiry: LossBound::Infinite, ..request() };
        assert_eq!(
            command("answer=approve&loss=unknown&reason=no+other+way", &unknown),
            Ok(approve(Some(ANY_LOSS), None, Some("no other way")))
        );
    }

    #[test]
    fn a_no_needs_no_consent_and_anything_else_is_no_answer() {
        let over = Request { needs_loss_consent: true, ..request() };

        let deny =
            |reason: &str| Ok(OperatorCommand::Deny { request: "nexus-1".into(), reason: reason.into(), for_ms: None });
        let later =
            OperatorCommand::Deny { request: "nexus-1".into(), reason: NO_REASON.into(), for_ms: Some(600_000) };
        assert_eq!(command("answer=later", &over), Ok(later));
        assert_eq!(command("answer=reject&reason=maintenance", &over), deny("maintenance"));
        assert_eq!(command("answer=reject", &over), deny(NO_REASON));
        assert!(command("", &over).is_err());
        assert!(command("answer=maybe", &over).is_err());
    }

    #[test]
    fn a_log_in_leads_to_our_own_pages_alone() {
        for (asked, leads) in [
            ("/pairs/nexus", "/pairs/nexus"),
            ("/runs/nexus-1-failover", "/runs/nexus-1-failover"),
            ("/questions/nexus/nexus-1/1700000900100/0af3", "/questions/nexus/nexus-1/1700000900100/0af3"),
            ("//elsewhere.example", "/"),
            ("/pairs/nexus\r\nx: y", "/"),
            ("https://elsewhere.example/pairs/", "/"),
            ("/logout", "/"),
        ] {
            assert_eq!(own_path(asked), leads);
        }
    }
}
