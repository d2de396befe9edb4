//! Renders the result of a scenario for a terminal: the failed expectations, a chart, and the messages.

use std::fmt::Write as _;

use understudy_words::text;

use crate::player::Played;
use crate::scenario::Scenario;

/// The maximum number of messages shown.
const LINES: usize = 80;

/// The result of the scenario as text.
#[must_use]
pub fn render_report(scenario: &Scenario, played: &Played) -> String {
    let mut out = String::new();
    for failure in &played.failures {
        let at = at(failure.at_ms);
        let _ = writeln!(out, "  {}:{}: at {at}", scenario.file, failure.line);
        let _ = writeln!(out, "      expected  {}", failure.expected);
        let _ = writeln!(out, "      found     {}", failure.found);
    }
    let marks: Vec<i64> = played.failures.iter().map(|failure| failure.at_ms).collect();
    let _ = writeln!(out, "\n{}", played.chart.drawn(&marks));
    let lines = played.transcript.iter().enumerate().filter(|(n, (at, _))| *at >= 0 && !played.routine.contains(n));
    let shown: Vec<&(i64, String)> = lines.map(|(_, line)| line).collect();
    for (at_ms, line) in shown.iter().take(LINES) {
        let _ = writeln!(out, "  {:>11}  {line}", at(*at_ms));
    }
    if shown.len() > LINES {
        let _ = writeln!(out, "  … and {} more", shown.len() - LINES);
    }
    out
}

fn at(ms: i64) -> String {
    if ms < 0 { format!("-{}", text::duration(ms.unsigned_abs())) } else { text::duration(ms.unsigned_abs()) }
}
