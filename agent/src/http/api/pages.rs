//! The web UI's routes.
//!
//! | path | says |
//! |---|---|
//! | `GET /` | every pair, the most urgent first; `?q=TEXT`, `?show=problems` and `?page=N` select some |
//! | `GET /pairs/PAIR` | one pair: approval request, run, sites, readiness, probes |
//! | `GET /pairs/PAIR/history` | its runs and approval requests, the newest first |
//! | `GET /reports/PERIOD` | the report of a month or a year |
//! | `GET /runbook`, `/runbook/PAGE` | the runbook, and the pages that it links to |
//! | `GET /runs/RUN` | the report of a run, to be printed or kept |
//!
//! Whoever may read the API may read these; over plain TCP they say what to set. What
//! their forms send is taken by [`forms`]. Start reading at [`routes`].

use std::sync::Arc;

use axum::extract::{Path, RawQuery, Request};
use axum::http::header::{
    CACHE_CONTROL, CONTENT_SECURITY_POLICY, REFERRER_POLICY, SET_COOKIE, X_CONTENT_TYPE_OPTIONS, X_FRAME_OPTIONS,
};
use axum::http::{HeaderValue, Method, StatusCode};
use axum::middleware::{Next, from_fn};
use axum::response::{IntoResponse, Response};
use axum::routing::{get, post};
use axum::{Extension, Router};

use super::approvals;
use super::auth::Peer;
use super::commands;
use super::cookies::{self, Cookies};
use super::forms;
use super::sessions::{LASTS, random};
use super::state::{SharedState, State, pair_of};
use super::visitor::{Browser, Visitor, html};
use crate::http::page::{self, POLICY, STILL_POLICY};
use crate::notices::links::APPROVALS;
use crate::store::report::Report;

/// The pages that `peer` may see.
pub fn routes(peer: Peer) -> Router<Arc<State>> {
    let pages = match peer {
        Peer::Plain => ["/", "/pairs/{pair}", "/pairs/{pair}/history", "/runs/{run}", approvals::PATH]
            .into_iter()
            .fold(Router::new(), |pages, path| pages.route(path, get(only_tls))),
        // Whoever uses the local socket needs no log-in.
        Peer::Local { .. } => known(),
        Peer::Remote { .. } => known()
            .merge(approvals::routes())
            .route("/login", post(forms::post_login))
            .route("/logout", post(forms::post_logout)),
    };
    pages.layer(from_fn(security_headers))
}

fn known() -> Router<Arc<State>> {
    Router::new()
        .route("/", get(overview))
        .route("/pairs/{pair}", get(pair))
        .route("/pairs/{pair}/answer", post(forms::answer))
        .route("/pairs/{pair}/actions/{action}", get(commands::confirm).post(commands::carry_out))
        .route("/runbook", get(runbook))
        .route("/runbook/{*page}", get(manual))
        .route("/reports/{period}", get(period))
        .route("/pairs/{pair}/history", get(past))
        .route("/runs/{run}", get(report))
        .route("/runs/{run}/file", get(report_file))
}

/// What holds for every page: it is shown to nobody but its reader, kept nowhere, and part of no other page.
async fn security_headers(Extension(peer): Extension<Peer>, mut request: Request, next: Next) -> Response {
    let headers = request.headers();
    let mut kept = Cookies::of(headers, peer);
    let comes_from_elsewhere = headers.get("sec-fetch-site").is_some_and(|site| site == "cross-site");
    let is_new = kept.form.is_none() && !comes_from_elsewhere;
    // The address of a link is a secret, and its page runs no script.
    let is_link = request.uri().path().starts_with(APPROVALS);
    let (policy, referrer) = if is_link { (&STILL_POLICY, "no-referrer") } else { (&POLICY, "same-origin") };
    let mut answer = if comes_from_elsewhere && request.method() != Method::GET {
        (StatusCode::FORBIDDEN, "this form was sent by another site").into_response()
    } else if comes_from_elsewhere {
        // A browser keeps our cookies from a link at another site; the page that it opens may send them.
        html(StatusCode::OK, page::again())
    } else {
        kept.form.get_or_insert_with(random);
        request.extensions_mut().insert(kept.clone());
        next.run(request).await
    };
    let headers = answer.headers_mut();
    headers.insert(CONTENT_SECURITY_POLICY, HeaderValue::from_static(policy));
    headers.insert(CACHE_CONTROL, HeaderValue::from_static("no-store"));
    headers.insert(X_CONTENT_TYPE_OPTIONS, HeaderValue::from_static("nosniff"));
    headers.insert(X_FRAME_OPTIONS, HeaderValue::from_static("DENY"));
    headers.insert(REFERRER_POLICY, HeaderValue::from_static(referrer));
    if let Some(form) = kept.form.filter(|_| is_new) {
        headers.append(SET_COOKIE, cookies::set(peer, "form", &form, LASTS));
    }
    answer
}

async fn only_tls(browser: Browser) -> Response {
    let language = browser.reader.language;
    html(StatusCode::NOT_FOUND, page::note(language.only_tls(), language.only_tls_how(), None, &browser.reader))
}

async fn overview(
    state: SharedState,
    Visitor { browser, .. }: Visitor,
    RawQuery(query): RawQuery,
) -> Result<Response, Response> {
    let status = state.shown().await.map_err(|answer| browser.error_page(answer, "/"))?;
    let days = state.days.get(&state.settings.directory, status.view.now.wall_ms).await;
    let filter = page::Filter::of(query.as_deref().unwrap_or_default());
    Ok(html(StatusCode::OK, page::overview(&status, &days, &state.deps.metrics.recent, &filter, &browser.reader)))
}

async fn pair(
    state: SharedState,
    Visitor { browser, .. }: Visitor,
    Path(name): Path<String>,
) -> Result<Response, Response> {
    let error_page = |answer| browser.error_page(answer, "/");
    let status = state.shown().await.map_err(error_page)?;
    let pair = &state.with_allowed(pair_of(&status.view, &name).map_err(error_page)?).await.map_err(error_page)?;
    let traces = state.deps.metrics.recent.of(&name, status.view.now.boot_ms);
    let days = state.days.get(&state.settings.directory, status.view.now.wall_ms).await;
    Ok(html(StatusCode::OK, page::pair(&status, pair, &traces, &days, &browser.reader)))
}

async fn runbook(Visitor { browser, .. }: Visitor) -> Response {
    html(StatusCode::OK, page::runbook(&browser.reader))
}

async fn manual(Visitor { browser, .. }: Visitor, Path(name): Path<String>) -> Response {
    let reader = &browser.reader;
    match page::manual(&name, reader) {
        Some(page) => html(StatusCode::OK, page),
        None => html(StatusCode::NOT_FOUND, page::note(reader.language.nothing_here(), "", Some("/runbook"), reader)),
    }
}

async fn period(
    state: SharedState,
    Visitor { browser, .. }: Visitor,
    Path(period): Path<String>,
) -> Result<Response, Response> {
    let report = state.period(&period, None).await.map_err(|error| browser.error_page(error, "/"))?;
    Ok(html(StatusCode::OK, page::period(&report, &browser.reader)))
}

async fn past(
    state: SharedState,
    Visitor { browser, .. }: Visitor,
    Path(name): Path<String>,
) -> Result<Response, Response> {
    let error_page = |answer| browser.error_page(answer, "/");
    let view = state.view().await.map_err(error_page)?;
    let pair = pair_of(&view, &name).map_err(error_page)?;
    let events = state.history(Some(pair.name.clone())).await.map_err(error_page)?;
    Ok(html(StatusCode::OK, page::past(pair, &events, &browser.reader)))
}

async fn report(
    state: SharedState,
    Visitor { browser, .. }: Visitor,
    Path(run): Path<String>,
) -> Result<Response, Response> {
    Ok(html(StatusCode::OK, page::report(&report_of(&state, &browser, run).await?, &browser.reader)))
}

async fn report_file(state: SharedState, visitor: Visitor, Path(run): Path<String>) -> Result<Response, Response> {
    let report = report_of(&state, &visitor.browser, run).await?;
    Ok(html(StatusCode::OK, page::report_file(&report, visitor.browser.reader.language)))
}

async fn report_of(state: &State, browser: &Browser, run: String) -> Result<Report, Response> {
    let language = browser.reader.language;
    let missing = page::note(language.nothing_here(), &language.no_such_run(&run), Some("/"), &browser.reader);
    let error_page = |answer| browser.error_page(answer, "/");
    let found = state.report(run).await.map_err(error_page)?;
    found.ok_or_else(|| html(StatusCode::NOT_FOUND, missing))
}
