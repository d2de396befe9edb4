//! The report of a month or a year as one page that can be printed or kept.

use maud::{Markup, html};
use understudy_core::{Authority, Ending, Purpose, RunKind};
use understudy_words::people::{local_time, zone};
use understudy_words::text::{date_time, one_line};

use super::days::{bar, date};
use super::frame::{Page, Reader, file};
use super::report::result_badge;
use super::state::badge;
use crate::i18n::{Language, diagnostic};
use crate::store::period::{DAY_MS, PairPeriod, PeriodReport, RunSummary};

/// The height of the chart's bars, in pixels.
const HEIGHT: u64 = 120;
/// Room for a label above them.
const TOP: u64 = 18;

/// The page.
#[must_use]
pub fn period(report: &PeriodReport, reader: &Reader) -> String {
    let title = reader.language.period_title(&report.period);
    let path = format!("/reports/{}", report.period);
    let parts = parts(report, reader.language, Some(reader));
    Page { of: None, title: &title, path: &path, announcement: None, parts }.render(reader)
}

/// The same as a file that needs nothing else.
#[must_use]
pub fn period_file(report: &PeriodReport, language: Language) -> String {
    file(&language.period_title(&report.period), &parts(report, language, None), language)
}

fn parts(report: &PeriodReport, language: Language, reader: Option<&Reader>) -> Vec<(String, Markup)> {
    let head = html! {
        div.hero {
            @if let Some(reader) = reader { a.small.screen href=(reader.link("/")) { "← " (language.overview()) } }
            h1 { (language.period_title(&report.period)) }
            p.soft { (language.period_range(date_time(report.from_wall_ms), date_time(report.to_wall_ms))) }
            @if report.pairs.is_empty() { p { (language.period_empty()) } }
        }
    };
    let mut parts = vec![("head".to_owned(), head)];
    for (n, pair) in report.pairs.iter().enumerate() {
        let mut add = |id: &str, part| parts.push((format!("{id}-{n}"), part));
        add("summary", summary(report, pair, language));
        if pair.purpose.is_failover() {
            add("loss", loss(report, pair, language));
        }
        add("outages", outages(pair, language));
        if pair.purpose != Purpose::Watch {
            add("moves", moves(pair, language));
            add("approvals", approvals(pair, language));
        }
        if pair.purpose.is_failover() {
            add("drills", drills(pair, language));
        }
    }
    parts.extend(report.journal.iter().map(|range| {
        let proof = html! {
            div.card {
                h2 { (language.proof()) }
                p { (language.proof_words(range[0].seq, range[1].seq)) }
                dl { @for record in range { dt.soft.small { (language.hash_of(record.seq)) } dd { code { (record.hash) } } } }
            }
        };
        ("proof".to_owned(), proof)
    }));
    parts
}

fn day_count(report: &PeriodReport) -> i64 {
    ((report.to_wall_ms - report.from_wall_ms + DAY_MS - 1) / DAY_MS).max(1)
}

pub(super) fn percent(hundredths: u64) -> String {
    format!("{}.{:02} %", hundredths / 100, hundredths % 100)
}

fn summary(report: &PeriodReport, pair: &PairPeriod, language: Language) -> Markup {
    let share = |ms: u64| percent(ms * 10_000 / pair.total_ms().max(1));
    let drills = || pair.runs.iter().filter(|run| run.kind == RunKind::Drill);
    let passed = drills().filter(|run| run.ending == Some(Ending::Succeeded)).count();
    // An outage also lasts while the service is moving.
    let down_ms = pair.outages.iter().map(|outage| {
        let end_ms = outage.took_ms.map_or(i64::MAX, |ms| outage.at_wall_ms.saturating_add_unsigned(ms));
        u64::try_from(end_ms.min(report.to_wall_ms) - outage.at_wall_ms.max(report.from_wall_ms)).unwrap_or(0)
    });
    let down_ms: u64 = down_ms.sum();
    let observed_ms = pair.total_ms() - pair.unobserved_ms;
    let good = if pair.purpose == Purpose::Watch { language.time_up() } else { language.time_protected() };
    html! {
        div.card {
            h2.pair { (pair.pair) }
            dl.figures {
                div { dt { (language.outages()) } dd { (pair.outages.len()) } }
                div { dt { (language.time_down()) } dd { (language.length(down_ms)) } }
                div {
                    dt { (good) }
                    dd { (pair.headline_share().map_or("–".into(), percent)) }
                    @if pair.unobserved_ms > 0 && pair.purpose != Purpose::Watch {
                        @let share = percent(pair.good_share());
                        dd.soft.small { (language.of_observed(share, language.length(observed_ms))) }
                    }
                }
                @if pair.purpose.is_failover() {
                    div { dt { (language.drills_passed()) } dd { (language.part_of(passed, drills().count())) } }
                }
            }
            div {
                (bar(&pair.days, report.from_wall_ms, day_count(report), language.time_by_state(), language))
                div.line.between.soft.small { span { (date(report.from_wall_ms)) } span { (date(report.to_wall_ms - 1)) } }
            }
            table.shares {
                caption.hidden { (language.time_by_state()) }
                tbody {
                    @for (state, ms) in pair.time_ms.iter().rev() {
                        tr { th scope="row" { (badge(*state, language)) } td.number { (language.length(*ms)) } td.number { (share(*ms)) } }
                    }
                    @if pair.unobserved_ms > 0 {
                        tr {
                            th scope="row" { span.badge { (language.not_observed()) } }
                            td.number { (language.length(pair.unobserved_ms)) }
                            td.number { (share(pair.unobserved_ms)) }
                        }
                    }
                }
            }
            @if !pair.outages.is_empty() && pair.purpose != Purpose::Watch { p.soft.small { (language.states_of_outage()) } }
            @if pair.omitted > 0 { p.badge.warn { (language.list_cut(pair.omitted)) } }
        }
    }
}

/// A bar for each day and a line for the target. Bars end at twice the target, so that a bad day does not flatten the others.
fn loss(report: &PeriodReport, pair: &PairPeriod, language: Language) -> Markup {
    let known: Vec<(i64, u64, u64)> =
        pair.days.iter().filter_map(|day| Some((day.wall_ms, day.max_loss_ms?, day.rpo_max_ms?))).collect();
    let (Some(worst), Some(&(_, _, last_target))) = (known.iter().map(|day| day.1).max(), known.last()) else {
        return html! { div.card { h2 { (language.loss_chart()) } p { (language.loss_is_unknown()) } } };
    };
    let target = known.iter().map(|day| day.2).max().unwrap_or(last_target);
    let top = worst.clamp(target.saturating_add(target / 4), target.saturating_mul(2)).max(1);
    let height = |ms: u64| (u128::from(ms.min(top)) * u128::from(HEIGHT) / u128::from(top)) as u64;
    let y = |ms| TOP + HEIGHT - height(ms);
    let count = day_count(report) as f64;
    let x = |wall_ms: i64| format!("{:.3}%", (wall_ms - report.from_wall_ms) as f64 / DAY_MS as f64 * 100.0 / count);
    let width = format!("{:.3}%", if count > 31.0 { 110.0 } else { 80.0 } / count);
    let words = language.loss_chart_words(language.length(worst), known.iter().filter(|day| day.1 > day.2).count());
    let ticks = (0..day_count(report)).map(|n| report.from_wall_ms + n * DAY_MS).filter_map(|wall_ms| {
        let date = date(wall_ms);
        let (month, day) = (date.get(5..7)?, date.get(8..10)?);
        let label =
            if count > 31.0 { (day == "01").then_some(month) } else { day.ends_with(['1', '6']).then_some(day) };
        Some((wall_ms, label?.to_owned()))
    });
    html! {
        div.card {
            h2 { (language.loss_chart()) }
            svg.loss height=(TOP + HEIGHT + 20) role="img" aria-label=(words) {
                @for &(wall_ms, ms, limit) in &known {
                    rect.bad[ms > limit] x=(x(wall_ms)) y=(y(ms)) width=(width) height=(height(ms).max(1)) {
                        title { (date(wall_ms)) " " (language.length(ms)) }
                    }
                }
                @for same in known.chunk_by(|a, b| a.2 == b.2) {
                    @let (first, last) = (same[0], same[same.len() - 1]);
                    line.target x1=(x(first.0)) x2=(x(last.0 + DAY_MS)) y1=(y(first.2)) y2=(y(first.2)) {}
                }
                text x="100%" y=(y(last_target) - 5) text-anchor="end" { (language.target_or_none(Some(last_target))) }
                line x1="0" x2="100%" y1=(TOP + HEIGHT) y2=(TOP + HEIGHT) {}
                @for (wall_ms, label) in ticks { text x=(x(wall_ms)) y=(TOP + HEIGHT + 15) { (label) } }
            }
            p.small { (words) }
        }
    }
}

/// A card with a table, or with a line that says that there is nothing.
fn table(title: &str, columns: &[&str], rows: &[Markup], language: Language) -> Markup {
    html! {
        div.card {
            h2 { (title) }
            @if rows.is_empty() { p.soft { (language.none_in_period()) } } @else {
                table.events {
                    thead { tr { @for column in columns { th { (column) } } th { (language.record_column()) } } }
                    tbody { @for row in rows { (row) } }
                }
            }
        }
    }
}

fn when(wall_ms: i64) -> Markup {
    let local = local_time(wall_ms, &zone());
    html! { td { @for part in local.split(' ') { time { (part) } " " } } }
}

fn outages(pair: &PairPeriod, language: Language) -> Markup {
    let rows = pair.outages.iter().map(|outage| {
        let took = outage.took_ms.map_or(language.outcome("ongoing").into(), |ms| language.length(ms));
        html! { tr { (when(outage.at_wall_ms)) td { (diagnostic(&outage.cause, language)) } td.number { (took) } td.number { (outage.seq) } } }
    });
    let columns = [language.when(), language.outage(), language.lasted()];
    table(language.outages(), &columns, &rows.collect::<Vec<_>>(), language)
}

fn ending(run: &RunSummary, language: Language) -> Markup {
    let word = run.ending.as_ref().map_or("under way", understudy_words::records::ending_word);
    result_badge(word, run.unfenced, language)
}

fn moves(pair: &PairPeriod, language: Language) -> Markup {
    let (from, to) = language.old_and_new_site(&pair.sites);
    let rows = pair.runs.iter().filter(|run| !run.kind.is_isolated() || run.recovers).map(|run| {
        let title = if run.recovers { language.run_recovery(from) } else { language.run_kind(run.kind, from, to) };
        html! {
            tr {
                (when(run.at_wall_ms))
                td {
                    div.line { strong { (one_line(&title)) } (ending(run, language)) }
                    div.soft {
                        (run.run) (language.semicolon()) (one_line(&language.authority_words(&run.authority)))
                        @if let Some(ms) = run.took_ms { (language.semicolon()) (language.run_took(language.length(ms))) }
                    }
                    @for row in run.targets.iter().flat_map(|results| results.rows(from, language)) {
                        div {
                            (row.name) (language.colon()) strong { (row.result) } (language.semicolon())
                            (language.target_column()) (language.colon()) (row.target) " " (super::report::verdict(row.met, language))
                        }
                    }
                }
                td.number { (run.seq) }
            }
        }
    });
    table(language.failovers_and_moves(), &[language.when(), language.run()], &rows.collect::<Vec<_>>(), language)
}

fn approvals(pair: &PairPeriod, language: Language) -> Markup {
    let rows = pair.approvals.iter().map(|one| {
        let words = language.answer_words(&one.by, one.request.as_str(), &one.answer);
        html! { tr { (when(one.at_wall_ms)) td { (one_line(&words)) } td.number { (one.seq) } } }
    });
    table(language.approvals(), &[language.when(), language.answer()], &rows.collect::<Vec<_>>(), language)
}

fn drills(pair: &PairPeriod, language: Language) -> Markup {
    let rows = pair.runs.iter().filter(|run| run.kind == RunKind::Drill).map(|run| {
        let ready = run.ready_after_ms.map_or("–".into(), |ms| language.length(ms));
        html! {
            tr {
                (when(run.at_wall_ms))
                td { (ending(run, language)) " " span.soft { (run.run) @if let Authority::Commanded { by, .. } = &run.authority { ", " (one_line(&language.actor(by))) } } }
                td.number { (ready) }
                td.number { (run.seq) }
            }
        }
    });
    let columns = [language.when(), language.result_column(), language.ready_after()];
    table(language.drills(), &columns, &rows.collect::<Vec<_>>(), language)
}

#[cfg(test)]
mod tests;
