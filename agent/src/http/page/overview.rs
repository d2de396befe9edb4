//! The overview: every pair, the most urgent first.

use maud::{Markup, html};
use understudy_core::PairView;
use understudy_words::text::one_line;

use super::frame::{Page, Reader};
use super::question;
use super::standing::{Standing, Tone};
use crate::http::bodies::Status;
use crate::i18n::{Language, fill};

/// The page with all pairs.
#[must_use]
pub fn overview(status: &Status, reader: &Reader) -> String {
    let (view, language) = (&status.view, reader.language);
    let mut pairs: Vec<(Standing, &PairView)> =
        view.pairs.iter().map(|pair| (Standing::of(pair, view.now, language), pair)).collect();
    // An open question comes first of what is urgent; the rest stays in the order of the settings.
    pairs.sort_by_key(|(standing, pair)| (standing.tone, pair.request.is_none()));
    let (asked, rest): (Vec<_>, Vec<_>) = pairs.into_iter().partition(|(_, pair)| pair.request.is_some());
    let (calm, troubled): (Vec<_>, Vec<_>) = rest.into_iter().partition(|(standing, _)| standing.tone == Tone::Good);
    let news = summary(language, view.pairs.len(), asked.len() + troubled.len());
    let mut parts = vec![("summary".to_owned(), html! { div.hero { h1 { (news) } } })];
    parts.extend(notes(status, language));
    for (pair, request) in asked.iter().filter_map(|(_, pair)| Some((pair, pair.request.as_ref()?))) {
        parts.push((format!("question-{}", request.id), question::short(pair, request, view.now, reader)));
    }
    let lists = [("troubled", language.needs_attention(), troubled), ("calm", language.well(), calm)];
    for (id, title, list) in lists.into_iter().filter(|(.., list)| !list.is_empty()) {
        parts.push((id.to_owned(), group(id, title, &list, reader)));
    }
    let of = Some((status.site.as_str(), view.now.wall_ms));
    Page { of, title: &news, path: "/", news: Some(&news), parts }.render(reader)
}

fn summary(language: Language, all: usize, troubled: usize) -> String {
    match troubled {
        0 => language.all_well().to_owned(),
        some => fill(language.counts(), &[&all.to_string(), &some.to_string()]),
    }
}

/// What concerns the daemon itself: a failed self-check, receivers that nobody reaches.
pub fn notes(status: &Status, language: Language) -> Option<(String, Markup)> {
    if status.view.doubt.is_none() && status.undelivered.is_empty() {
        return None;
    }
    let notes = html! {
        @if let Some(why) = &status.view.doubt {
            div.banner role="alert" { strong { (language.self_check_failed()) } span { (one_line(why)) } }
        }
        @for (receiver, why) in &status.undelivered {
            div.banner.warn { strong { (one_line(&fill(language.undelivered(), &[receiver]))) } span { (one_line(why)) } }
        }
    };
    Some(("notes".to_owned(), notes))
}

fn group(id: &str, title: &str, pairs: &[(Standing, &PairView)], reader: &Reader) -> Markup {
    html! {
        div.pairs.calm[id == "calm"] {
            h2.soft { (title) " (" (pairs.len()) ")" }
            @for (standing, pair) in pairs {
                a class=(standing.tone.class()) href=(reader.link(&format!("/pairs/{}", pair.name))) {
                    span.line.between {
                        strong { (pair.name) }
                        span class={ "badge " (standing.tone.class()) } { (reader.language.badge(pair.verdict)) }
                    }
                    span { (one_line(&standing.headline)) }
                    @if !standing.reason.is_empty() { span.soft.small { (one_line(&standing.reason)) } }
                }
            }
        }
    }
}
