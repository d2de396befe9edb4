//! The recovery points of a pair: on a time axis with its drills and outages, and as a list with their actions.

use maud::{Markup, html};
use understudy_core::{Ending, HistoryView, Now, PairView, PointComparison, PointView, RunKind};
use understudy_words::text::{date_time, one_line};

use super::actions::{Action, buttons};
use super::days::Recent;
use super::frame::Reader;
use super::state::{Tone, short_time};
use super::trend::logarithmic;
use crate::i18n::{Language, diagnostic, size};

const MINUTE_MS: u64 = 60_000;
const TICKS_MS: [u64; 7] =
    [10_000, MINUTE_MS, 10 * MINUTE_MS, 60 * MINUTE_MS, 360 * MINUTE_MS, 1440 * MINUTE_MS, 7 * 1440 * MINUTE_MS];
/// So many of the newest points are listed at once, beside the pinned ones and the chosen one.
const NEWEST: usize = 3;

/// None without recovery points.
pub fn points(pair: &PairView, recent: &Recent, now: Now, reader: &Reader) -> Option<Markup> {
    let (history, language) = (pair.history.as_ref()?, reader.language);
    let kept: Vec<_> = pair.mirror.iter().flat_map(|mirror| &mirror.images).flat_map(|image| &image.kept).collect();
    let stands_out = |(n, one): &(usize, &PointView)| *n < NEWEST || one.pinned || history.chosen == Some(one.point);
    let (first, others): (Vec<_>, Vec<_>) = history.points.iter().rev().enumerate().partition(stands_out);
    let rows = |points: &[(usize, &PointView)]| {
        html! {
            ul.rows.points { @for (_, listed) in points { (row(pair, history, listed, now, reader)) } }
        }
    };
    let ago = |ms: i64| language.time_ago(now.wall_ms.abs_diff(ms));
    Some(html! {
        div.card {
            div.line.between {
                h2 { (language.recovery_points()) }
                span.soft.small { (language.history_words(history, now.wall_ms)) }
            }
            (axis(history, recent, now, language))
            (rows(&first))
            details #recovery-points {
                summary { @if others.is_empty() { (language.diagnostic()) } @else { (language.more_points(others.len())) } }
                (rows(&others))
                p.soft.small { (one_line(&language.space_of_points(pair, history).join(" "))) }
                @if let Some(copy) = &pair.copy {
                    p.soft.small { (language.copy_label()) (language.colon()) (language.comparison_words(copy, ago)) }
                }
                @if !kept.is_empty() {
                    p.small { (language.kept_snapshots()) (language.colon()) @for one in &kept { code { (one) } " " } }
                }
            }
            @for why in pair.copy.iter().flat_map(|copy| copy.problem.iter().chain(&copy.repair_problem)) {
                p.soft.small { (diagnostic(why, language)) }
            }
        }
    })
}

/// Its scale is logarithmic, because the points are minutes, hours and days apart.
fn axis(history: &HistoryView, recent: &Recent, now: Now, language: Language) -> Markup {
    let age = |at_ms: i64| u64::try_from(now.wall_ms.saturating_sub(at_ms)).unwrap_or(0);
    let span_ms = history.points.first().map_or(0, |oldest| age(oldest.point.taken_ms)).max(10_000) * 5 / 4;
    let share = |age_ms: u64| 98.0 - 96.0 * logarithmic(age_ms, (span_ms / 200).max(10 * MINUTE_MS), span_ms);
    let x = |at_ms: i64| format!("{:.1}%", share(age(at_ms)));
    let drills = recent.runs.iter().filter(|run| run.kind == RunKind::Drill);
    let drills = drills.map(|run| (run, run.at_wall_ms.saturating_add_unsigned(run.took_ms.unwrap_or(0))));
    let outages = recent
        .outages
        .iter()
        .map(|one| (one.at_wall_ms, one.took_ms.map_or(now.wall_ms, |ms| one.at_wall_ms.saturating_add_unsigned(ms))));
    html! {
        svg.axis height="84" role="img" aria-label=(language.history_words(history, now.wall_ms)) {
            @for (from_ms, to_ms) in outages.filter(|(_, to_ms)| age(*to_ms) < span_ms) {
                @let width = (share(age(to_ms)) - share(age(from_ms))).max(0.5);
                rect.bad x=(x(from_ms)) width=(format!("{width:.1}%")) y="8" height="54" rx="3" {
                    title { (language.outage()) " " (date_time(from_ms)) }
                }
            }
            line x2="100%" y1="48" y2="48" {}
            @for ms in TICKS_MS.into_iter().filter(|ms| (6.0..88.0).contains(&share(*ms))) {
                text x=(format!("{:.1}%", share(ms))) y="79" text-anchor="middle" { (language.rounded(ms)) }
            }
            text x="100%" y="79" text-anchor="end" { (language.now()) }
            @for (run, at_ms) in drills.filter(|(_, at_ms)| age(*at_ms) < span_ms) {
                @let tone = match run.ending { Some(Ending::Succeeded) => Tone::Good, Some(_) => Tone::Warn, None => Tone::Busy };
                svg class=(tone.class()) x=(x(at_ms)) overflow="visible" {
                    path d="M0 12l7 7-7 7-7-7z" { title { (language.drill_mark()) " " (date_time(at_ms)) } }
                }
            }
            @for listed in &history.points {
                svg class=(tone(listed).class()) x=(x(listed.point.taken_ms)) overflow="visible" {
                    a href={ "#" (listed.point) } tabindex="-1" {
                        title { (date_time(listed.point.taken_ms)) }
                        @if listed.pinned { path.pin d="M-1 48V26h13l-3 5 3 5H1v12z" {} }
                        @if history.chosen == Some(listed.point) { circle.chosen cy="48" r="10" {} }
                        circle cy="48" r="6" {}
                    }
                }
            }
        }
        ul.legend.small {
            li.good { (language.proven()) } li.idle { (language.not_compared()) } li.pin { (language.pinned_column()) }
            li.good.drill { (language.drill_mark()) } li.bad.span { (language.outage()) }
        }
    }
}

fn tone(listed: &PointView) -> Tone {
    match listed.compared {
        PointComparison::Equal => Tone::Good,
        PointComparison::Differs => Tone::Bad,
        PointComparison::NotCompared => Tone::Idle,
    }
}

fn row(pair: &PairView, history: &HistoryView, listed: &PointView, now: Now, reader: &Reader) -> Markup {
    let (language, point) = (reader.language, listed.point);
    let pin = history.pins.iter().find(|pin| pin.point == point).filter(|_| listed.pinned);
    html! {
        li id=(point) {
            div {
                div.line {
                    strong.number title=(date_time(point.taken_ms)) { (short_time(point.taken_ms, now)) }
                    span.soft.small { (language.ago(language.rounded(now.wall_ms.abs_diff(point.taken_ms)))) }
                    @match tone(listed) {
                        Tone::Good => span.badge.good { (language.proven()) },
                        Tone::Bad => span.badge.bad { (language.damaged()) },
                        _ => span.badge { (language.not_compared()) },
                    }
                    @if listed.drilled { span.badge.good { (language.drilled_column()) } }
                    @if listed.pinned { span.badge.busy { (language.pinned_column()) } }
                    @if listed.held_only { span.badge.warn { (language.point_held_only()) } }
                    @if history.chosen == Some(point) { span.badge.warn { (language.point_chosen()) } }
                    @if let Some(bytes) = listed.changed_bytes { span.soft.small { (language.changed_after(size(bytes))) } }
                }
                @if let Some(pin) = pin {
                    // A restore pins in the name of its run.
                    @let is_ours = pin.by.starts_with(&format!("{}-", pair.name));
                    @let reason = if is_ours { language.reported(&pin.reason) } else { language.given_reason(&pin.reason).to_string() };
                    p.small { (one_line(&language.person(&pin.by))) (language.colon()) (one_line(&reason)) }
                }
            }
            (buttons(pair, &Action::of_point(pair, listed), false, reader))
        }
    }
}
