//! Links to a single approval request, as notices carry them.
//!
//! | path | does |
//! |---|---|
//! | `GET /questions/PAIR/REQUEST/UNTIL/CODE` | shows the approval request alone, to whoever has the link |
//! | `POST /questions/PAIR/REQUEST/UNTIL/CODE` | answers it |
//!
//! Opening a link changes nothing: previews of chat services and scanners of mail servers open it, too. Answering needs a log-in,
//! unless `listen.answer_by_link` trusts whoever has the link. Start reading at [`show`] and [`answer`].

use std::sync::Arc;

use axum::Router;
use axum::extract::Path;
use axum::http::StatusCode;
use axum::response::Response;
use axum::routing::get;
use understudy_config::ApiRole;
use understudy_core::{PairView, Request, View};

use super::auth::{Caller, Peer};
use super::forms::{Fields, give};
use super::slots::FullBody;
use super::state::{FORGED_LINK, SharedState, State, note_bad_link};
use super::visitor::{Browser, OptionalVisitor, html};
use crate::http::page::{approval, log_in, note};
use crate::notices::links::{APPROVALS, LinkTarget};

/// The path of a link.
pub const PATH: &str = "/questions/{pair}/{request}/{until}/{code}";

/// The routes of links.
pub fn routes() -> Router<Arc<State>> {
    Router::new().route(PATH, get(show).post(answer))
}

type Parts = Path<[String; 4]>;

/// Shows the approval request.
async fn show(
    state: SharedState,
    OptionalVisitor { caller, mut browser }: OptionalVisitor,
    Path(parts): Parts,
) -> Result<Response, Response> {
    let view = state.view().await.map_err(|answer| browser.error_page(answer, "/"))?;
    let open = OpenRequest::find(&state, &browser, &view, &parts).await?;
    let answers = in_whose_name(&state, browser.peer, caller);
    browser.reader.may_answer = answers.is_some_and(|caller| caller.role >= ApiRole::Approver);
    let page = approval(&state.settings.site, open.pair, open.request, view.now, &open.path, &browser.reader);
    Ok(html(StatusCode::OK, page))
}

/// Answers the approval request.
async fn answer(
    state: SharedState,
    OptionalVisitor { caller, browser }: OptionalVisitor,
    Path(parts): Parts,
    FullBody(body): FullBody,
) -> Result<Response, Response> {
    let (fields, language) = (Fields::read(&body), browser.reader.language);
    let view = state.view().await.map_err(|answer| browser.error_page(answer, "/"))?;
    let open = OpenRequest::find(&state, &browser, &view, &parts).await?;
    let Some(caller) = in_whose_name(&state, browser.peer, caller) else {
        return Err(html(StatusCode::UNAUTHORIZED, log_in(&open.path, None, &browser.reader)));
    };
    give(&state, &browser, caller, open.pair, &fields, &open.path).await?;
    let back = format!("/pairs/{}", open.pair.name);
    Ok(html(StatusCode::OK, note(language.answered(), language.answered_how(), Some(&back), &browser.reader)))
}

/// Who answers: whoever has logged in, or the holder of the link where that is enough; none = a log-in is needed.
fn in_whose_name(state: &State, peer: Peer, caller: Option<Caller>) -> Option<Caller> {
    let may_answer = caller.as_ref().is_some_and(|caller| caller.role >= ApiRole::Approver);
    let Peer::Remote { address } = peer else { return caller };
    if may_answer || !state.settings.answer_by_link {
        return caller;
    }
    Some(Caller { name: format!("link from {}", address.ip()), role: ApiRole::Approver })
}

/// The approval request of a link that still holds.
struct OpenRequest<'v> {
    pair: &'v PairView,
    request: &'v Request,
    path: String,
}

impl<'v> OpenRequest<'v> {
    /// The approval request, or a page that says why there is none and what to do.
    async fn find(state: &State, browser: &Browser, view: &'v View, parts: &[String; 4]) -> Result<Self, Response> {
        let [pair, request, until, code] = parts;
        let language = browser.reader.language;
        let without_code = format!("{APPROVALS}{pair}/{request}/{until}");
        let refuse = async |status, cause, (what, why): (&str, &str), back: &str| {
            note_bad_link(state, browser.peer, &without_code, cause).await;
            html(status, note(what, why, Some(back), &browser.reader))
        };
        let asked = until.parse().map(|until_ms| LinkTarget { pair: pair.clone(), request: request.clone(), until_ms });
        let made_here = |asked: &LinkTarget| state.settings.links.as_ref().is_some_and(|links| links.made(asked, code));
        let Some(asked) = asked.ok().filter(made_here) else {
            let said = (language.forged_link(), language.forged_link_how());
            return Err(refuse(StatusCode::FORBIDDEN, FORGED_LINK, said, "/").await);
        };
        let back = format!("/pairs/{pair}");
        if asked.has_expired(view.now) {
            let said = (language.expired_link(), language.expired_link_how());
            return Err(refuse(StatusCode::GONE, "expired link", said, &back).await);
        }
        let open = view.pairs.iter().find(|known| known.name == *pair);
        let open = open.and_then(|pair| pair.request.as_ref().map(|request| (pair, request)));
        match open.filter(|(_, open)| open.id.as_str() == request) {
            Some((pair, request)) => Ok(Self { pair, request, path: format!("{without_code}/{code}") }),
            None => {
                let said = (language.closed(), language.used_link_how());
                Err(refuse(StatusCode::GONE, "link to a closed question", said, &back).await)
            }
        }
    }
}
