//! The actions of the web UI: `GET /pairs/PAIR/actions/ACTION` says what will happen, and `POST` to the same path does it.
//!
//! A confirmation holds only for the situation that it has described. The core judges the command like any other.

use axum::extract::Path;
use axum::http::StatusCode;
use axum::response::Response;
use understudy_core::{OperatorCommand, PairName, PairView, View};

use super::forms::{Fields, see};
use super::slots::FullBody;
use super::state::{SharedState, pair_of};
use super::visitor::{Browser, Visitor, html};
use crate::http::page::{Action, Form, confirmation, note, situation};

type Target = Path<(String, String)>;

/// Shows the confirmation.
pub async fn confirm(
    state: SharedState,
    Visitor { browser, .. }: Visitor,
    target: Target,
) -> Result<Response, Response> {
    let view = state.view().await.map_err(|error| browser.error_page(error, "/"))?;
    let (pair, action) = find(&state, &browser, &view, &target).await.map_err(|page| *page)?;
    let pair = &pair;
    let dry_run = match action.restored_point().filter(|_| browser.reader.may_operate) {
        Some(point) => state.dry_run.of(&state.deps.handle, &pair.name, point).await,
        None => None,
    };
    Ok(html(StatusCode::OK, confirmation(pair, action, &dry_run, view.now, &browser.reader)))
}

/// Sends the command in the visitor's name.
pub async fn carry_out(
    state: SharedState,
    Visitor { caller, browser }: Visitor,
    target: Target,
    FullBody(body): FullBody,
) -> Result<Response, Response> {
    let view = state.view().await.map_err(|error| browser.error_page(error, "/"))?;
    let (pair, action) = find(&state, &browser, &view, &target).await.map_err(|page| *page)?;
    let pair = &pair;
    let (fields, language, back) = (Fields::read(&body), browser.reader.language, format!("/pairs/{}", pair.name));
    let refuse = |status, what, why| html(status, note(what, why, Some(&back), &browser.reader));
    if !browser.cookies.fits(fields.get("form")) {
        return Err(refuse(StatusCode::FORBIDDEN, language.old_form(), language.old_form_how()));
    }
    if fields.get("situation") != situation(pair) {
        return Err(refuse(StatusCode::CONFLICT, language.not_offered(), language.not_offered_how()));
    }
    let [reason, hours, loss, path, dry_run] =
        ["reason", "hours", "loss", "path", "dry-run"].map(|name| fields.get(name));
    let command =
        action.command(pair, &Form { reason, hours: hours.parse().ok(), loss, path, is_dry_run: dry_run == "yes" });
    let command =
        command.ok_or_else(|| refuse(StatusCode::BAD_REQUEST, language.missing(), language.action_needs_reason()))?;
    // The page of the pair shows a pin only once it is stored.
    let is_pin = matches!(command, OperatorCommand::Pin { .. } | OperatorCommand::PinNow { .. });
    let answer = state.command(caller, PairName::from(pair.name.as_str()), command).await;
    answer.map_err(|error| browser.error_page(error, &back))?;
    if is_pin {
        return Ok(html(
            StatusCode::OK,
            note(language.pin_accepted(), language.pin_accepted_how(), Some(&back), &browser.reader),
        ));
    }
    Ok(see(&browser.reader.link(&back)))
}

/// The pair and the action, if the pair offers it now.
async fn find(
    state: &SharedState,
    browser: &Browser,
    view: &View,
    Path((name, action)): &Target,
) -> Result<(PairView, Action), Box<Response>> {
    let pair = pair_of(view, name).map_err(|error| browser.error_page(error, "/"))?;
    let pair = state.with_allowed(pair).await.map_err(|error| browser.error_page(error, "/"))?;
    let (reader, back) = (&browser.reader, format!("/pairs/{}", pair.name));
    let gone = || note(reader.language.not_offered(), reader.language.not_offered_how(), Some(&back), reader);
    let action = Action::named(&pair, action).ok_or_else(|| html(StatusCode::CONFLICT, gone()))?;
    Ok((pair, action))
}
