//! The report of a run as one page that can be printed or kept: what happened, how long each step took, what may be lost.

use maud::{Markup, html};
use understudy_words::text::{one_line, time_of_day};

use super::frame::{Page, Reader, file};
use super::state::Tone;
use super::trend;
use crate::i18n::{Language, diagnostic, with_code};
use crate::store::report::{Outcome, Report, StepReport};

/// The page.
#[must_use]
pub fn report(report: &Report, reader: &Reader) -> String {
    let title = title(report, reader.language);
    let path = format!("/runs/{}", report.run);
    let parts = parts(report, reader.language, Some(reader));
    Page { of: None, title: &title, path: &path, announcement: None, parts }.render(reader)
}

/// The same as a file to forward: without links, and with nothing of whoever saved it.
#[must_use]
pub fn report_file(report: &Report, language: Language) -> String {
    file(&title(report, language), &parts(report, language, None), language)
}

fn title(report: &Report, language: Language) -> String {
    language.report_of(report.run.as_str())
}

fn parts(report: &Report, language: Language, reader: Option<&Reader>) -> Vec<(String, Markup)> {
    let mut parts = vec![("head".to_owned(), head(report, language, reader))];
    parts.extend(cautions(report, language).map(|part| ("cautions".to_owned(), part)));
    parts.extend(results(report, language).map(|part| ("results".to_owned(), part)));
    parts.extend(lost(report, language).map(|part| ("lost".to_owned(), part)));
    parts.extend([
        ("facts".to_owned(), facts(report, language)),
        ("steps".to_owned(), steps(report, language)),
        ("timeline".to_owned(), timeline(report, language)),
    ]);
    parts
}

/// The outcome of a run or a request. A run whose fence was not confirmed is never simply green.
pub(super) fn result_badge(outcome: &'static str, unfenced: bool, language: Language) -> Markup {
    let tone = match outcome {
        "succeeded" | "approved" | "resolved" if !unfenced => Tone::Good,
        "under way" | "open" => Tone::Busy,
        "abandoned" | "ongoing" => Tone::Bad,
        _ => Tone::Warn,
    };
    html! {
        span class={ "badge " (tone.class()) } { (language.outcome(outcome)) }
        @if unfenced { span.badge.warn { (language.fence_not_confirmed()) } }
    }
}

/// Whether a target was met.
pub(super) fn verdict(met: Option<bool>, language: Language) -> Markup {
    html! {
        @match met {
            Some(true) => span.badge.good { (language.target_met()) },
            Some(false) => span.badge.bad { (language.target_missed()) },
            None => {},
        }
    }
}

fn cautions(report: &Report, language: Language) -> Option<Markup> {
    let cautions = report.cautions(language);
    (!cautions.is_empty())
        .then(|| html! { div.card { dl.decision.warning { @for one in &cautions { (fact(one, language)) } } } })
}

fn fact((name, value, quote): &(&str, String, &str), language: Language) -> Markup {
    html! {
        div {
            dt { (name) }
            dd { (one_line(value)) @if !value.is_empty() && !quote.is_empty() { (language.colon()) } (diagnostic(quote, language)) }
        }
    }
}

fn results(report: &Report, language: Language) -> Option<Markup> {
    let rows = report.targets.as_ref()?.rows(report.old_site_name(language), language);
    Some(html! {
        div.card {
            h2 { (language.targets_and_results()) }
            table.events {
                thead { tr { td {} th { (language.target_column()) } th { (language.result_column()) } } }
                tbody {
                    @for row in rows {
                        tr { th scope="row" { (row.name) } td { (row.target) } td { (row.result) " " (verdict(row.met, language)) } }
                    }
                }
            }
        }
    })
}

fn lost(report: &Report, language: Language) -> Option<Markup> {
    let lists = report.lost_lists(language);
    (!lists.is_empty()).then(|| html! {
        div.card {
            h2 { (language.lost_artifacts()) }
            @for (title, list) in &lists {
                div {
                    h3 { (one_line(title)) }
                    p.soft.small { (report.list_words(*list, language)) }
                }
                @if let Some(list) = list.filter(|list| list.found > 0) {
                    table.events {
                        thead { tr { th { (language.repository()) } th { (language.path()) } } }
                        tbody { @for one in &list.artifacts { tr { td { (one_line(&one.repository)) } td { code { (one_line(&one.path)) } } } } }
                    }
                }
            }
        }
    })
}

fn head(report: &Report, language: Language, reader: Option<&Reader>) -> Markup {
    let title = title(report, language);
    let pair = &report.pair;
    let run = &report.run;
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
            div.line { h1 { (title) } (result_badge(word, report.is_unfenced(), language)) }
            @for sentence in report.summary(language) { p { (with_code(&sentence)) } }
            p.soft.small.screen { (language.print()) }
            @if let Some(reader) = reader {
                a.small.screen href=(reader.link(&format!("/runs/{run}/file"))) download={ (run) ".html" } { (language.save()) }
            }
        }
    }
}

fn facts(report: &Report, language: Language) -> Markup {
    let stages = &report.stages;
    let times = [(language.run(), stages.run_ms), (language.total(), stages.total_ms)];
    html! {
        div.card {
            h2 { (language.facts()) }
            @if stages.detection_ms.is_some() { (trend::bar([stages.detection_ms, stages.decision_ms, Some(stages.run_ms)], language)) }
            dl.facts {
                @for (name, took) in times {
                    div { dt { (name) } dd.price { (language.length(took)) } }
                }
                @for one in report.facts(language) { (fact(&one, language)) }
            }
        }
    }
}

fn steps(report: &Report, language: Language) -> Markup {
    let whole = report.course.took_ms.max(1);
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
    let began = step.began().map_or("–".into(), |(sign, ms)| format!("{sign}{}", language.length(ms)));
    let took = step.took_ms.map_or_else(|| language.step_state(step.state).to_owned(), |ms| language.length(ms));
    let within_run = step.took_ms.and_then(|ms| ms.checked_sub(step.began_before_ms));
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
                @if let (Some(began), Some(took)) = (step.began_after_ms, within_run) { (bar(began, took, whole)) }
                @if let Some(ms) = step.expected_ms { div.soft.small { (language.expected(language.length(ms))) } }
                @if !step.detail.is_empty() { div.soft.small { (diagnostic(&step.detail, language)) } }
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
                            td { (diagnostic(&moment.what, language)) }
                        }
                    }
                }
            }
        }
    }
}
