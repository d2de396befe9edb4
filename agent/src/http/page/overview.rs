//! The overview: every pair with its state, the most urgent first.

use maud::{Markup, html};
use understudy_core::{Now, PairView};
use understudy_words::text::one_line;

use super::approval;
use super::days::{Days, recent};
use super::frame::{Page, Reader};
use super::state::{Tone, badge};
use super::targets::figures;
use crate::http::bodies::Status;
use crate::i18n::{Language, diagnostic, with_code};

/// Of more pairs than this, the later ones are shown with their state only, so that a phone can load the page.
const DETAILED: usize = 100;

/// The page with all pairs.
#[must_use]
pub fn overview(status: &Status, days: &Days, reader: &Reader) -> String {
    let view = &status.view;
    let language = reader.language;
    let mut pairs: Vec<&PairView> = view.pairs.iter().collect();
    // Pairs of the same state stay in the order of the settings.
    pairs.sort_by_key(|pair| (pair.request.is_none(), pair.protection.state));
    let troubled = pairs.iter().filter(|pair| !pair.protection.state.is_good() || !pair.alerts.is_empty()).count();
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
    let rows = pairs.iter().enumerate().map(|(n, pair)| row(pair, (n < DETAILED).then_some(days), view.now, reader));
    parts.push(("pairs".to_owned(), html! { div.pairs { @for row in rows { (row) } } }));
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
            div.banner role="alert" { strong { (language.self_check_failed()) } span { (diagnostic(why, language)) } }
        }
        @for (receiver, why) in &status.undelivered {
            div.banner.warn { strong { (one_line(&language.undelivered(receiver))) } span { (diagnostic(why, language)) } }
        }
    };
    Some(("notes".to_owned(), notes))
}

fn row(pair: &PairView, days: Option<&Days>, now: Now, reader: &Reader) -> Markup {
    let state = pair.protection.state;
    let language = reader.language;
    html! {
        a class=(Tone::of(state).class()) href=(reader.link(&format!("/pairs/{}", pair.name))) {
            span.line.between { strong { (pair.name) } (badge(state, language)) }
            @if let Some(days) = days {
                @if let Some(url) = &pair.url { span.soft.small { (one_line(url)) } }
                span { (with_code(&language.summary(pair, now.wall_ms))) }
                (figures(pair, days, now, false, language))
                (recent(days, pair, now.wall_ms, language))
            }
        }
    }
}
