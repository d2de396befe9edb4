//! Pictures of time: the possible loss of the last day, and an outage as one bar.

use std::fmt::Write as _;

use maud::{Markup, html};
use understudy_core::{LossBound, Now, PairView, ProtectionState, Role};

use super::days::Recent;
use crate::i18n::Language;
use crate::store::outage::OutageTimes;
use crate::store::period::DAY_MS;

const HEIGHT: f64 = 110.0;
/// The lines of the loss chart. Its scale is logarithmic: the usual loss is a small fraction of the target.
const LINES_MS: [u64; 5] = [10_000, 60_000, 600_000, 3_600_000, 36_000_000];

/// The possible loss against its target, for as much of the last day as the journal has.
pub fn loss(pair: &PairView, recent: &Recent, now: Now, language: Language) -> Option<Markup> {
    let target_ms = pair.targets.rpo_max_ms?;
    // The journal is read only now and then. Since then the loss is that of now.
    let current = match pair.bound {
        LossBound::AtMost(ms) if pair.role == Role::AtRemote => Some(ms),
        _ => None,
    };
    let losses = [&recent.losses[..], &[(recent.until_ms, current)]].concat();
    let most_ms = recent.losses.iter().filter_map(|(_, ms)| *ms).max()?.max(current.unwrap_or(0));
    let from_ms = recent.losses.first()?.0.max(now.wall_ms - DAY_MS);
    let span_ms = now.wall_ms.abs_diff(from_ms).max(1);
    let x = |at_ms: i64| (1000 * at_ms.max(from_ms).abs_diff(from_ms) / span_ms).min(1000);
    let y = |ms: u64| HEIGHT * (1.0 - logarithmic(ms, 1000, target_ms.max(1000).saturating_mul(4)));
    let ends = losses.iter().skip(1).map(|(at_ms, _)| *at_ms).chain([now.wall_ms]);
    let (mut within, mut over) = (String::new(), String::new());
    for ((at_ms, ms), end_ms) in losses.iter().zip(ends) {
        let Some(ms) = *ms else { continue };
        let path = if ms > target_ms { &mut over } else { &mut within };
        let _infallible =
            write!(path, "M{} {HEIGHT}V{:.0}H{}V{HEIGHT}", x(*at_ms), y(ms), x(end_ms).max(x(*at_ms) + 1));
    }
    let words = language.loss_of_day(language.rounded(most_ms), language.target_or_none(Some(target_ms)));
    Some(html! {
        figure {
            svg.loss height=(HEIGHT) role="img" aria-label=(words) {
                svg viewBox={ "0 0 1000 " (HEIGHT) } preserveAspectRatio="none" { path.busy d=(within) {} path.bad d=(over) {} }
                @for ms in LINES_MS.into_iter().filter(|ms| *ms * 4 < target_ms) {
                    line x2="100%" y1=(y(ms).round()) y2=(y(ms).round()) {}
                    text x="4" y=(y(ms).round() - 3.0) { (language.rounded(ms)) }
                }
                line.target x2="100%" y1=(y(target_ms).round()) y2=(y(target_ms).round()) {}
                text x="100%" y=(y(target_ms).round() - 5.0) text-anchor="end" { (language.target_or_none(Some(target_ms))) }
            }
            figcaption.line.between.soft.small {
                span { (language.ago(language.rounded(span_ms))) } span { (language.possible_loss()) } span { (language.now()) }
            }
        }
    })
}

/// The place of `value` on a logarithmic scale, from 0 for nothing to 1 for `most`. Below `unit` the scale is nearly linear.
pub(super) fn logarithmic(value: u64, unit: u64, most: u64) -> f64 {
    let log =
        |ms: u64| std::time::Duration::from_millis(ms).div_duration_f64(std::time::Duration::from_millis(unit)).ln_1p();
    (log(value) / log(most)).min(1.0)
}

/// The outage that lasts now, or that has moved the service here.
pub fn outage(pair: &PairView, recent: &Recent, now: Now, language: Language) -> Option<Markup> {
    let times = match pair.protection.outage.as_ref().filter(|_| pair.protection.state == ProtectionState::Down) {
        Some(_) if pair.run.as_ref().is_some_and(|run| run.kind.is_restore() && !run.has_ended()) => return None,
        Some(outage) => {
            let read = recent.outage.filter(|times| times.served_ms.is_none());
            let run = pair.run.as_ref().filter(|run| !run.has_ended() && run.is_moving());
            let known_ms = read.and_then(|times| times.known_ms).or(pair.request.as_ref().map(|one| one.asked.wall_ms));
            let started_ms = run.map(|run| run.started.wall_ms);
            OutageTimes { began_ms: outage.since_wall_ms, known_ms, started_ms, served_ms: None }
        }
        None => {
            // The journal is read only now and then.
            let mut times = recent.outage.filter(|_| pair.role != Role::AtRemote)?;
            let run = pair.run.as_ref().filter(|run| run.is_moving() && times.served_ms.is_none());
            times.started_ms = times.started_ms.or(run.map(|run| run.started.wall_ms));
            times
        }
    };
    let end_ms = times.served_ms.unwrap_or(now.wall_ms);
    let decided_ms = times.known_ms.or(times.started_ms);
    // A wait of the run for an operator is time for a decision.
    let run = pair.run.as_ref().filter(|run| run.kind.takes_over() && times.started_ms.is_some());
    let in_run_ms = times.started_ms.map_or(0, |ms| end_ms.abs_diff(ms));
    let waited_ms = run.map_or(0, |run| run.waited_ms(now)).min(in_run_ms);
    let stages = [
        Some(decided_ms.unwrap_or(end_ms).abs_diff(times.began_ms)),
        decided_ms.map(|ms| times.started_ms.unwrap_or(end_ms).abs_diff(ms) + waited_ms),
        times.started_ms.map(|_| in_run_ms - waited_ms),
    ];
    Some(html! {
        div.card {
            div.line.between { h2 { (language.outage()) } strong.number { (language.rounded(end_ms.abs_diff(times.began_ms))) } }
            (bar(stages, language))
        }
    })
}

/// Detection, waiting and switch, each in milliseconds once it has begun.
pub(super) fn bar(stages: [Option<u64>; 3], language: Language) -> Markup {
    let names = [("bad", language.detection()), ("warn", language.waiting()), ("busy", language.switch())];
    let total_ms = stages.iter().flatten().sum::<u64>().max(1);
    let before = |n: usize| 1000 * stages[..n].iter().flatten().sum::<u64>() / total_ms;
    html! {
        svg.stages viewBox="0 0 1000 1" preserveAspectRatio="none" aria-hidden="true" {
            @for (n, (class, _)) in names.iter().enumerate() {
                rect class=(class) x=(before(n)) width=(before(n + 1) - before(n)) height="1" {}
            }
        }
        ul.legend {
            @for ((class, name), ms) in names.iter().zip(stages) {
                li class=(class) { (name) " " strong.number { (ms.map_or("–".into(), |ms| language.length(ms))) } }
            }
        }
    }
}
