//! The report of a run as one page that can be printed or kept: what happened, how long each step took, what may be lost.

use maud::{Markup, html};
use understudy_words::text::time_of_day;

use super::frame::{Page, Reader, file};
use super::run::outcome_tone;
use crate::i18n::said;
use crate::i18n::{Language, fill};
use crate::store::report::{Outcome, Report, StepReport};

/// The page.
#[must_use]
pub fn report(report: &Report, reader: &Reader) -> String {
    let (title, path) = (title(report, reader.language), format!("/runs/{}", report.run));
    let parts = parts(report, reader.language, Some(reader));
    Page { of: None, title: &title, path: &path, news: None, parts }.render(reader)
}

/// The same as a file to forward: without links, and with nothing of whoever saved it.
#[must_use]
pub fn report_file(report: &Report, language: Language) -> String {
    file(&title(report, language), &parts(report, language, None), language)
}

fn title(report: &Report, language: Language) -> String {
    fill(language.report_of(), &[report.run.as_str()])
}

fn parts(report: &Report, language: Language, reader: Option<&Reader>) -> Vec<(String, Markup)> {
    vec![
        ("head".to_owned(), head(report, language, reader)),
        ("facts".to_owned(), facts(report, language)),
        ("steps".to_owned(), steps(report, language)),
        ("timeline".to_owned(), timeline(report, language)),
    ]
}

fn head(report: &Report, language: Language, reader: Option<&Reader>) -> Markup {
    let (title, pair, run) = (title(report, language), &report.pair, &report.run);
    let word = match report.outcome {
        Outcome::UnderWay => "under way",
        Outcome::Stuck => "stuck",
        Outcome::Succeeded => "succeeded",
        Outcome::Stopped => "stopped",
        Outcome::Abandoned => "abandoned",
    };
    html! {
        div.hero {
            @if let Some(reader) = reader { a.small.screen href=(reader.link(&format!("/pairs/{pair}"))) { "← " (pair) } }
            div.line { h1 { (title) } span class={ "badge " (outcome_tone(word).class()) } { (language.outcome(word)) } }
            p { (said(&report.outcome_words(), language)) }
            p.soft.small.screen { (language.print()) }
            @if let Some(reader) = reader {
                a.small.screen href=(reader.link(&format!("/runs/{run}/file"))) download={ (run) ".html" } { (language.save()) }
            }
        }
    }
}

fn facts(report: &Report, language: Language) -> Markup {
    let stages = &report.stages;
    let times = [
        (language.detection(), stages.detection_ms),
        (language.decision(), stages.decision_ms),
        (language.run(), Some(stages.run_ms)),
        (language.total(), Some(stages.total_ms)),
    ];
    html! {
        div.card {
            h2 { (language.facts()) }
            dl.facts {
                @for (name, took) in times {
                    div { dt { (name) } dd.price { (took.map_or("–".into(), |ms| language.length(ms))) } }
                }
                @for (name, value) in report.facts() {
                    div { dt { (language.fact(name)) } dd { (said(&value, language)) } }
                }
            }
        }
    }
}

fn steps(report: &Report, language: Language) -> Markup {
    let whole = report.stages.run_ms.max(1);
    html! {
        div.card {
            h2 { (language.steps()) }
            table {
                thead { tr { th { (language.step()) } th { (language.began()) } th { (language.took()) } } }
                tbody { @for step in &report.steps { (row(step, whole, language)) } }
            }
        }
    }
}

fn row(step: &StepReport, whole: u64, language: Language) -> Markup {
    let began = step.began_after_ms.map_or("–".into(), |ms| format!("+{}", language.length(ms)));
    let took = step.took_ms.map_or_else(|| step.state.to_owned(), |ms| language.length(ms));
    html! {
        tr {
            th scope="row" { (language.step_name(step.step)) " " span.soft.small { (step.step) } }
            td.number { (began) }
            td.number {
                (took)
                @if step.tries > 1 { div.soft.small { (language.tries()) ": " (step.tries) } }
            }
        }
        // A row of its own: beside the times there is no room on a phone.
        tr.more {
            td colspan="3" {
                @if let (Some(began), Some(took)) = (step.began_after_ms, step.took_ms) { (bar(began, took, whole)) }
                @if let Some(ms) = step.expected_ms { div.soft.small { (fill(language.expected(), &[&language.length(ms)])) } }
                @if !step.detail.is_empty() { div.soft.small { (said(&step.detail, language)) } }
            }
        }
    }
}

/// When a step ran within its run, in thousandths of it.
fn bar(began: u64, took: u64, whole: u64) -> Markup {
    let part = |ms: u64| ms.min(whole) * 1000 / whole;
    html! {
        svg.chart viewBox="0 0 1000 8" preserveAspectRatio="none" height="4" aria-hidden="true" {
            rect x=(part(began)) width=(part(took).max(4)) height="8" rx="4" {}
        }
    }
}

fn timeline(report: &Report, language: Language) -> Markup {
    html! {
        div.card {
            h2 { (language.timeline()) }
            table {
                tbody {
                    @for moment in &report.timeline {
                        tr {
                            td.number.soft { (time_of_day(moment.at_wall_ms)) }
                            td { (said(&moment.what, language)) }
                        }
                    }
                }
            }
        }
    }
}
