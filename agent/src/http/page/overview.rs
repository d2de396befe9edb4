//! The overview: every pair with its state, the most urgent first.

use maud::{Markup, html};
use understudy_core::{Now, PairView, Purpose};
use understudy_words::text::one_line;

use super::days::{Days, recent};
use super::filter::{Filter, is_troubled};
use super::frame::{Page, Reader};
use super::state::{Tone, badge};
use super::targets::figures;
use super::{approval, services};
use crate::http::bodies::Status;
use crate::i18n::{Language, diagnostic, with_code};
use crate::process::heartbeat;
use crate::telemetry::recent::Recent;

/// With more pairs than this, the page has a filter.
const FEW: usize = 5;

/// The page with the pairs that `filter` selects. Approval requests are always shown.
#[must_use]
pub fn overview(status: &Status, days: &Days, results: &Recent, filter: &Filter, reader: &Reader) -> String {
    let view = &status.view;
    let language = reader.language;
    let mut pairs: Vec<&PairView> = view.pairs.iter().collect();
    // Pairs of the same state stay in the order of the settings.
    pairs.sort_by_key(|pair| (pair.request.is_none(), !is_troubled(pair), pair.protection.state));
    let troubled = pairs.iter().filter(|pair| is_troubled(pair)).count();
    let announcement = match pairs[..] {
        _ if troubled == 0 => language.all_well().to_owned(),
        [pair] if pair.protection.state.is_good() => [&pair.name, language.alerts()].join(language.colon()),
        [pair] => [&pair.name, language.state(pair.protection.state)].join(language.colon()),
        _ => language.counts(pairs.len(), troubled),
    };
    let mut parts = vec![("summary".to_owned(), html! { div.hero { h1 { (announcement) } } })];
    parts.extend(notes(status, language));
    for (pair, request) in pairs.iter().filter_map(|pair| Some((pair, pair.request.as_ref()?))) {
        parts.push((format!("question-{}", request.id), approval::short(pair, request, view.now, reader)));
    }
    let (shown, choices, pages) = filter.apply(&pairs, reader);
    if pairs.len() > FEW || filter.is_set() {
        parts.extend([("filter".to_owned(), filter.form(reader)), ("choices".to_owned(), choices)]);
    }
    let is_watched = |pair: &PairView| pair.purpose == Purpose::Watch;
    let lists = html! {
        @for run in shown.chunk_by(|one, next| is_watched(one) == is_watched(next)) {
            @if is_watched(run[0]) {
                div.services { @for pair in run { (services::row(pair, days, results, view.now, reader)) } }
            } @else {
                div.pairs { @for pair in run { (card(pair, days, view.now, reader)) } }
            }
        }
        (pages)
    };
    parts.push(("pairs".to_owned(), lists));
    parts.push(("period".to_owned(), html! { a href=(reader.link("/reports/month")) { (language.period_link()) } }));
    let of = Some((status.site.as_str(), view.now.wall_ms));
    Page { of, title: &announcement, path: "/", announcement: Some(&announcement), parts }.render(reader)
}

/// What concerns the daemon itself: a failed self-check, and receivers that cannot be reached.
pub fn notes(status: &Status, language: Language) -> Option<(String, Markup)> {
    if status.view.self_check_failure.is_none() && status.undelivered.is_empty() {
        return None;
    }
    let notes = html! {
        @if let Some(why) = &status.view.self_check_failure {
            @let what = if status.view.only_watches() { language.watchdog_check_failed() } else { language.self_check_failed() };
            div.banner role="alert" { strong { (what) } span { (diagnostic(why, language)) } }
        }
        @for (receiver, why) in &status.undelivered {
            @let what = if receiver == heartbeat::RECEIVER { language.heartbeat_failed().into() } else { language.undelivered(receiver) };
            div.banner.warn { strong { (one_line(&what)) } span { (diagnostic(why, language)) } }
        }
    };
    Some(("notes".to_owned(), notes))
}

fn card(pair: &PairView, days: &Days, now: Now, reader: &Reader) -> Markup {
    let state = pair.protection.state;
    let language = reader.language;
    html! {
        a class=(Tone::of(state).class()) href=(reader.link(&format!("/pairs/{}", pair.name))) {
            span.line.between { strong { (pair.name) } (badge(state, language)) }
            span { (with_code(&language.summary(pair, now.wall_ms))) }
            (figures(pair, days, now, false, language))
            (recent(days, pair, now.wall_ms, language))
        }
    }
}
