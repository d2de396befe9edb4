//! The watched services on the overview: one row for each, with its last results and its response times.

use std::fmt::Write as _;

use maud::{Markup, html};
use understudy_core::{Now, PairView, Reading};
use understudy_words::text::{date_time, one_line};

use super::days::Days;
use super::frame::Reader;
use super::period::percent;
use super::state::{Tone, badge};
use crate::i18n::{Language, alert_summary, with_code};
use crate::store::period::uptime;
use crate::telemetry::recent::{PastResult, RESULTS, Recent};

/// The width of one result with its gap, and the height of the chart.
const WIDTH: usize = 4;
const HEIGHT: u64 = 20;
/// The quickest answer is still this high.
const LOWEST: u64 = 5;
/// Differences within this time are noise, so no chart is scaled to less.
const MIN_SCALE_MS: u64 = 100;

pub(super) fn row(pair: &PairView, days: &Days, recent: &Recent, now: Now, reader: &Reader) -> Markup {
    let (state, language) = (pair.protection.state, reader.language);
    // Of several probes, the one that fails shows most.
    let probe = pair.signals.iter().filter(|signal| signal.votes).min_by_key(|signal| signal.last.is_up());
    let results = probe.map(|probe| recent.results(&pair.name, &probe.name)).unwrap_or_default();
    let times = || results.iter().filter(|result| result.reading.is_up()).map(|result| u64::from(result.latency_ms));
    let last = results.last().filter(|result| result.reading.is_up());
    let uptime = days.get(&pair.name).and_then(|recent| uptime(&recent.days));
    html! {
        a class=(Tone::of(state).class()) href=(reader.link(&format!("/pairs/{}", pair.name))) {
            span.what {
                strong { (pair.name) }
                @if let Some(url) = &pair.url { span.soft.small { (one_line(url)) } }
            }
            (badge(state, language))
            (chart(&results, now, language))
            span.time.number {
                strong title=(language.response_time()) { (last.map_or("–".into(), |last| language.length(last.latency_ms.into()))) }
                @if let Some((least, most)) = times().min().zip(times().max()) {
                    span.soft.small { (language.time_range(language.length(least), language.length(most))) }
                }
            }
            span.share.number { strong { (uptime.map_or("–".into(), percent)) } span.soft.small { (language.last_30_days()) } }
            @if !state.is_good() {
                span.why.small { (with_code(&language.summary(pair, now.wall_ms))) }
            } @else if let Some(alert) = pair.alerts.first() {
                span.why.small.warn { (with_code(&alert_summary(alert, language))) }
            }
        }
    }
}

/// A bar for each result, the newest at the right. A slower answer is higher. A failure has the full height, and tells its time and cause.
fn chart(results: &[PastResult], now: Now, language: Language) -> Markup {
    let placed = || (RESULTS - results.len()..).map(|n| n * WIDTH).zip(results);
    let answers = || placed().filter(|(_, result)| result.reading.is_up());
    let scale = answers().map(|(_, result)| u64::from(result.latency_ms)).fold(MIN_SCALE_MS, u64::max);
    let mut bars = String::new();
    for (x, result) in answers() {
        let height = LOWEST + (HEIGHT - LOWEST) * u64::from(result.latency_ms) / scale;
        let _infallible = write!(bars, "M{x} {HEIGHT}v-{height}h3v{height}");
    }
    let label = language.results_up(answers().count(), results.len());
    html! {
        svg.trace viewBox={ "0 0 " (RESULTS * WIDTH) " " (HEIGHT) } preserveAspectRatio="none" role="img" aria-label=(label) {
            title { (label) }
            path.good d=(bars) {}
            @for (x, result) in placed() {
                @if let Reading::Down(reason) | Reading::Unknown(reason) = result.reading {
                    @let ago_ms = i64::try_from(now.boot_ms.saturating_sub(result.started_ms)).unwrap_or(0);
                    rect class=(if result.reading.is_down() { "bad" } else { "warn" }) x=(x) width="3" height=(HEIGHT) {
                        title { (date_time(now.wall_ms - ago_ms)) " " (language.reported(reason.explanation())) }
                    }
                }
            }
        }
    }
}
