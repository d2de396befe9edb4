//! A run with its steps, live.

use std::collections::BTreeMap;

use maud::{Markup, html};
use understudy_core::{FenceOutcome, Now, PairView, Run, RunKind, Step, StepEntry, StepStatus};
use understudy_words::text::{date_time, one_line};

use super::actions::{Action, buttons};
use super::frame::Reader;
use super::state::{run_state, run_title};
use crate::i18n::Language;
use crate::i18n::diagnostic;
use crate::store::expected::left_ms;

/// The run under way with each step, or the last one with its end.
pub fn run(pair: &PairView, run: &Run, now: Now, progress: &BTreeMap<Step, String>, reader: &Reader) -> Markup {
    let language = reader.language;
    let over = run.steps.iter().filter(|entry| entry.status.is_over()).count();
    let (state, why) = run_state(pair, run, now, language);
    let actions: Vec<Action> = Action::offered(pair).filter(|action| action.is_of_run()).collect();
    let names_its_point = run.kind.is_restore() || run.kind == RunKind::Inspect;
    let is_stuck = actions.contains(&Action::Retry);
    html! {
        div.card {
            div.line.between {
                span.soft.small { (if run.has_ended() { language.last_run() } else { language.current_run() }) }
                // A run that only prepares has no report.
                @if !run.is_preparing() { a.small href=(reader.link(&format!("/runs/{}", run.id))) { (language.report()) } }
            }
            h2 { (one_line(&run_title(pair, run, language))) }
            p { (one_line(&state)) @if let Some(why) = why { (language.colon()) (diagnostic(why, language)) } }
            @if let Some(loss) = run.possible_loss().filter(|_| run.has_ended() && run.is_moving() && pair.purpose.is_failover()) {
                p { (language.possible_loss()) (language.colon()) strong { (language.loss(loss)) } }
            }
            @if let Some(ms) = run.points.first().and_then(|point| point.source_time_ms).filter(|_| names_its_point) {
                p { (language.data_of_run(date_time(ms))) }
            }
            @if run.has_ended() && run.is_moving() { @for warning in run.warnings() { p.small { (diagnostic(warning, language)) } } }
            @if !run.has_ended() {
                progress max=(run.steps.len()) value=(over) aria-label=(run_title(pair, run, language)) {}
                @if let Some(left) = left_ms(run, pair.drill, now) {
                    p.soft.small { (language.time_left(left.div_ceil(1000).max(1))) }
                }
                ol.steps { @for entry in &run.steps { (step(run, entry, now, progress.get(&entry.step), language)) } }
            }
            (buttons(pair, &actions, is_stuck, reader))
            @if is_stuck && !reader.may_operate { p.soft.small { (language.needs_operator()) } }
        }
    }
}

fn step(run: &Run, entry: &StepEntry, now: Now, progress: Option<&String>, language: Language) -> Markup {
    let took = |until: Now| run.step_ms(entry.step, until).map_or(String::new(), |ms| language.length(ms));
    let is_unconfirmed = entry.step == Step::Fence && matches!(run.fence, Some(FenceOutcome::Unconfirmed { .. }));
    let (class, state, time, detail) = match &entry.status {
        StepStatus::Pending => ("pending", language.step_pending().to_owned(), String::new(), String::new()),
        StepStatus::Running { .. } => {
            ("running", language.step_running().to_owned(), took(now), progress.cloned().unwrap_or_default())
        }
        StepStatus::Waiting { attempt, message, .. } => {
            ("running", language.step_again(attempt), took(now), message.clone())
        }
        StepStatus::Done { at, .. } if is_unconfirmed => {
            ("unconfirmed", language.fence_not_confirmed().to_owned(), took(*at), String::new())
        }
        // What it has done is in the report.
        StepStatus::Done { at, .. } => ("done", language.step_done().to_owned(), took(*at), String::new()),
        StepStatus::Stuck { message, .. } => ("stuck", language.step_stuck().to_owned(), took(now), message.clone()),
        StepStatus::Skipped { by, reason } => {
            let by = language.skipped_by(language.actor(by), reason);
            ("done", format!("{} · {}", language.step_skipped(), one_line(&by)), String::new(), String::new())
        }
    };
    let is_quiet = class != "unconfirmed" && matches!(entry.status, StepStatus::Pending | StepStatus::Done { .. });
    html! {
        li class=(class) {
            (mark(class))
            span {
                strong { (language.step_name(entry.step)) }
                @if let (Step::Route(n), Some(_)) = (entry.step, run.entry(Step::Route(1))) { " " span.soft.small { (u64::from(n) + 1) } }
                span.hidden { ": " (state) }
            }
            span.number.soft { (time) }
            @if !is_quiet { span.small.soft { (state) @if !detail.is_empty() { " · " (diagnostic(&detail, language)) } } }
        }
    }
}

fn mark(class: &str) -> Markup {
    html! {
        svg.mark viewBox="0 0 20 20" aria-hidden="true" {
            circle cx="10" cy="10" r="8" {}
            @match class {
                "done" => path d="M6.5 10.3l2.4 2.4 4.6-5" {},
                "running" => path d="M10 5.5V10l3 2" {},
                "stuck" | "unconfirmed" => path d="M10 5.5v5.5M10 14v.2" {},
                _ => {},
            }
        }
    }
}
