//! The history of a pair: its outages, runs and questions, the newest first, each run with its report.

use maud::{Markup, html};
use understudy_words::text::{date_time, one_line};

use super::frame::{Page, Reader};
use super::run::outcome_tone;
use crate::i18n::fill;
use crate::i18n::told;
use crate::store::history::{HistoryItem, OUTAGE};

/// The page with the history of `pair`.
///
/// - `events`: oldest first.
#[must_use]
pub fn past(pair: &str, events: &[HistoryItem], reader: &Reader) -> String {
    let language = reader.language;
    let (title, path) = (fill(language.history_of(), &[pair]), format!("/pairs/{pair}"));
    let list = html! {
        div.hero { a.small href=(reader.link(&path)) { "← " (pair) } h1 { (title) } }
        div.card {
            @if events.is_empty() { p { (language.no_history()) } }
            ul.rows { @for event in events.iter().rev() { (row(event, reader)) } }
        }
    };
    let (of, path) = (None, format!("{path}/history"));
    Page { of, title: &title, path: &path, news: None, parts: vec![("past".to_owned(), list)] }.render(reader)
}

fn row(event: &HistoryItem, reader: &Reader) -> Markup {
    let language = reader.language;
    let is_run = event.kind == "run";
    let what = match event.kind {
        OUTAGE => language.outage(),
        _ if is_run => language.run(),
        _ => language.question(),
    };
    html! {
        li {
            div.line.between {
                strong { (what) " " (event.id) }
                span class={ "badge " (outcome_tone(event.outcome).class()) } { (language.outcome(event.outcome)) }
            }
            div.soft.small {
                (date_time(event.at_wall_ms))
                @if let Some(ms) = event.took_ms { ", " (fill(language.run_took(), &[&language.length(ms)])) }
                @if !event.by.is_empty() { ", " (one_line(&told(&event.by, language))) }
            }
            @if let Some(why) = &event.why { div.small { (one_line(why)) } }
            @if is_run { a.small href=(reader.link(&format!("/runs/{}", event.id))) { (language.report()) } }
        }
    }
}
