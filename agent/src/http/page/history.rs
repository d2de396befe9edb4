//! The history of a pair: its outages, runs and approval requests, the newest first, each run with its report.

use maud::{Markup, html};
use understudy_core::PairView;
use understudy_words::text::{date_time, one_line};

use super::frame::{Page, Reader};
use super::report::result_badge;
use super::state::old_and_new_site;
use crate::i18n::{Language, diagnostic};
use crate::store::history::{HistoryItem, OUTAGE};

/// The page with the history of a pair.
///
/// - `events`: oldest first.
#[must_use]
pub fn past(view: &PairView, events: &[HistoryItem], reader: &Reader) -> String {
    let pair = view.name.as_str();
    let language = reader.language;
    let title = language.history_of(pair);
    let path = format!("/pairs/{pair}");
    let list = html! {
        div.hero { a.small href=(reader.link(&path)) { "← " (pair) } h1 { (title) } }
        div.card {
            @if events.is_empty() { p { (language.no_history()) } }
            ul.rows { @for event in events.iter().rev() { (row(view, event, reader)) } }
        }
    };
    let of = None;
    let path = format!("{path}/history");
    Page { of, title: &title, path: &path, announcement: None, parts: vec![("past".to_owned(), list)] }.render(reader)
}

fn row(pair: &PairView, event: &HistoryItem, reader: &Reader) -> Markup {
    let language = reader.language;
    let (from, to) = old_and_new_site(pair, language);
    let is_run = event.run_kind.is_some();
    let what = match event.run_kind {
        Some(_) if event.recovers => language.run_recovery(from),
        Some(kind) => language.run_kind(kind, from, to),
        None if event.kind == OUTAGE => language.outage().into(),
        None => language.approval_request().into(),
    };
    html! {
        li {
            div.line.between {
                span { strong { (one_line(&what)) } " " span.soft { (event.id) } }
                span.line { (result_badge(event.outcome, event.unfenced, language)) }
            }
            div.soft.small {
                (date_time(event.at_wall_ms))
                @if let Some(ms) = event.took_ms { ", " (language.run_took(language.length(ms))) }
                @if !event.by.is_empty() { ", " (one_line(&language.person(&event.by))) }
            }
            // The cause of an outage has no Chinese text, and its heading says enough.
            @if let Some(why) = event.why.as_ref().filter(|_| event.kind != OUTAGE || language == Language::English) {
                div.small { (diagnostic(why, language)) }
            }
            @if is_run { a.small href=(reader.link(&format!("/runs/{}", event.id))) { (language.report()) } }
        }
    }
}
