//! A run with its steps, live.

use std::collections::BTreeMap;

use maud::{Markup, html};
use understudy_core::{Now, PairView, Run, Step, StepEntry, StepStatus};
use understudy_words::text::{between, one_line};

use super::frame::Reader;
use super::standing::{Tone, run_state, run_title};
use crate::i18n::said;
use crate::i18n::{Language, fill};
use crate::store::expected::left_ms;

/// The run under way with each step, or the last one with its end.
pub fn run(pair: &PairView, run: &Run, now: Now, progress: &BTreeMap<Step, String>, reader: &Reader) -> Markup {
    let language = reader.language;
    let over = run.steps.iter().filter(|entry| entry.status.is_over()).count();
    html! {
        div.card {
            div.line.between {
                span.soft.small { (if run.has_ended() { language.last_run() } else { language.current_run() }) }
                a.small href=(reader.link(&format!("/runs/{}", run.id))) { (language.report()) }
            }
            h2 { (one_line(&run_title(pair, run, language))) }
            p { (one_line(&run_state(run, now, language))) }
            @if !run.has_ended() {
                progress max=(run.steps.len()) value=(over) aria-label=(run_title(pair, run, language)) {}
                @if let Some(left) = left_ms(run, pair.drill, now) {
                    p.soft.small { (fill(language.time_left(), &[&left.div_ceil(1000).max(1).to_string()])) }
                }
                ol.steps { @for entry in &run.steps { (step(entry, now, progress.get(&entry.step), language)) } }
            }
            @if let Some(stuck) = run.stuck().find(|step| !run.has_ended() && !run.is_cancelled_by(*step)) {
                p { (language.to_try_again()) " " code { "understudy retry " (run.id) " " (stuck) } }
            }
        }
    }
}

fn step(entry: &StepEntry, now: Now, progress: Option<&String>, language: Language) -> Markup {
    let took = |until: Now| entry.began.map_or(String::new(), |began| language.length(between(began, until)));
    let (class, state, time, detail) = match &entry.status {
        StepStatus::Pending => ("pending", language.step_pending().to_owned(), String::new(), String::new()),
        StepStatus::Running { .. } => {
            ("running", language.step_running().to_owned(), took(now), progress.cloned().unwrap_or_default())
        }
        StepStatus::Waiting { attempt, message, .. } => {
            ("running", fill(language.step_again(), &[&attempt.to_string()]), took(now), message.clone())
        }
        StepStatus::Done { at, detail } => ("done", language.step_done().to_owned(), took(*at), detail.clone()),
        StepStatus::Stuck { message, .. } => ("stuck", language.step_stuck().to_owned(), took(now), message.clone()),
        StepStatus::Skipped { by, reason } => {
            ("done", language.step_skipped().to_owned(), String::new(), fill(language.skipped_by(), &[by, reason]))
        }
    };
    let is_quiet = matches!(entry.status, StepStatus::Pending | StepStatus::Done { .. });
    html! {
        li class=(class) {
            (mark(class))
            span {
                strong { (language.step_name(entry.step)) }
                @if let Step::Route(_) = entry.step { " " span.soft.small { (entry.step) } }
                span.hidden { ": " (state) }
            }
            span.number.soft { (time) }
            @if !is_quiet || !detail.is_empty() {
                span.small.soft { @if !is_quiet { (state) @if !detail.is_empty() { " · " } } (said(&detail, language)) }
            }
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
                "stuck" => path d="M10 5.5v5.5M10 14v.2" {},
                _ => {},
            }
        }
    }
}

/// The class of a badge for the outcome of a run or a question.
pub fn outcome_tone(outcome: &str) -> Tone {
    match outcome {
        "succeeded" | "approved" | "resolved" => Tone::Good,
        "under way" | "open" => Tone::Busy,
        "abandoned" | "ongoing" => Tone::Bad,
        _ => Tone::Warn,
    }
}
