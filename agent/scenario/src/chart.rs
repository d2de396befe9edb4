//! Draws a scenario as a text chart, with one line for each signal, for the verdict and for the run.
//!
//! Input: views of the core. Output: a chart of 72 columns, each of which covers an equal share of the time.

use std::fmt::Write as _;

use understudy_core::{Ending, PairView, Phase, Reading, SignalView, Verdict, View, WitnessReport, millis, signed};
use understudy_words::text;

use crate::scenario::Scenario;

const WIDTH: usize = 72;
/// At most one part in this many of the duration is used for the healthy time before 0s.
const BEFORE: i64 = 12;

const LEGEND: &str = "  signals  + Up   - Down   ? Unknown             verdict  U Up  s Suspect  v ServiceDown  d StorageDown  D SiteDown  B Blind
  run      q request open  > under way  ! stuck  < stopping, restoring the mirror  * succeeded  o stopped  x abandoned";

/// A chart that is filled in the order of time.
#[derive(Debug, Clone, Default)]
pub struct Chart {
    rows: Vec<Row>,
    from_ms: i64,
    to_ms: i64,
}

#[derive(Debug, Clone)]
struct Row {
    label: String,
    /// Each symbol with its start time.
    signs: Vec<(i64, char)>,
}

impl Chart {
    /// An empty chart of `story`.
    #[must_use]
    pub fn new(scenario: &Scenario) -> Self {
        let to_ms = signed(millis(scenario.until)).max(1000);
        let before = signed(millis(scenario.healthy_before)).min(to_ms / BEFORE);
        Self { rows: vec![], from_ms: -before, to_ms }
    }

    /// Adds what is seen at `at_ms`.
    pub fn add(&mut self, at_ms: i64, view: &View) {
        for check in &view.self_checks {
            self.sign(at_ms, &check.name, sign_of(check));
        }
        let many = view.pairs.len() > 1;
        for pair in &view.pairs {
            let named = |what: &str| if many { format!("{} {what}", pair.name) } else { what.to_owned() };
            for signal in &pair.signals {
                self.sign(at_ms, &named(&signal.name), sign_of(signal));
            }
            for witness in &pair.witnesses {
                self.sign(at_ms, &named(&witness.name), witness_sign(&witness.report));
            }
            self.sign(at_ms, &named("verdict"), verdict_sign(pair.verdict));
            self.sign(at_ms, &named("run"), run_sign(pair));
        }
    }

    fn sign(&mut self, at_ms: i64, label: &str, sign: char) {
        let Some(row) = self.rows.iter_mut().find(|row| row.label == label) else {
            return self.rows.push(Row { label: label.to_owned(), signs: vec![(at_ms, sign)] });
        };
        if row.signs.last().is_none_or(|(_, last)| *last != sign) {
            row.signs.push((at_ms, sign));
        }
    }

    /// The chart with its legend, and a mark below each time in `marks`.
    #[must_use]
    pub fn drawn(&self, marks: &[i64]) -> String {
        let label = self.rows.iter().map(|row| row.label.chars().count()).max().unwrap_or(0).max(7);
        let mut out = String::new();
        let _ = writeln!(out, "  {:label$}  {}", "", self.ruler());
        for row in &self.rows {
            let _ = writeln!(out, "  {:label$}  {}", row.label, self.line(row));
        }
        if !marks.is_empty() {
            let mut line = [' '; WIDTH];
            marks.iter().for_each(|at_ms| line[self.column(*at_ms)] = '^');
            let _ = writeln!(out, "  {:label$}  {}", "", line.iter().collect::<String>().trim_end());
        }
        let _ = writeln!(out, "{LEGEND}");
        out
    }

    fn column(&self, at_ms: i64) -> usize {
        let whole = (self.to_ms - self.from_ms).max(1);
        let place = (at_ms - self.from_ms).clamp(0, whole) * (signed(WIDTH as u64) - 1) / whole;
        usize::try_from(place).unwrap_or(0)
    }

    fn time_of(&self, column: usize) -> i64 {
        self.from_ms + (self.to_ms - self.from_ms) * signed(column as u64) / signed(WIDTH as u64)
    }

    fn line(&self, row: &Row) -> String {
        (0..WIDTH).map(|column| worst(row, self.time_of(column), self.time_of(column + 1))).collect()
    }

    fn ruler(&self) -> String {
        let mut ruler = String::new();
        for column in (0..WIDTH).step_by(12) {
            let ms = self.time_of(column);
            let sign = if ms < 0 { "-" } else { "" };
            let at = text::duration(ms.unsigned_abs()).replace(" ms", "ms").replace(" s", "s").replace(" min", "m");
            let _ = write!(ruler, "{:<12}", format!("|{sign}{at}"));
        }
        ruler.trim_end().to_owned()
    }
}

/// Each column shows its most important symbol, so that short events stay visible.
fn worst(row: &Row, from_ms: i64, to_ms: i64) -> char {
    let before = row.signs.iter().rev().find(|(at, _)| *at <= from_ms).map(|(_, sign)| *sign);
    let within = row.signs.iter().filter(|(at, _)| *at > from_ms && *at < to_ms).map(|(_, sign)| *sign);
    before.into_iter().chain(within).max_by_key(|sign| weight(*sign)).unwrap_or(' ')
}

/// The priority of a symbol within its line.
fn weight(sign: char) -> usize {
    " .+Uq>*?sB<o-vdD!x".find(sign).unwrap_or(0)
}

fn sign_of(signal: &SignalView) -> char {
    match signal.state {
        Reading::Up => '+',
        Reading::Down(_) => '-',
        Reading::Unknown(_) => '?',
    }
}

fn witness_sign(report: &WitnessReport) -> char {
    match report {
        WitnessReport::Absent { .. } => '?',
        WitnessReport::Blind => 'B',
        WitnessReport::Sees { domains } if domains.iter().any(|(_, reading)| reading.is_up()) => '+',
        WitnessReport::Sees { domains } if domains.iter().any(|(_, reading)| reading.is_down()) => '-',
        WitnessReport::Sees { .. } => '?',
    }
}

fn verdict_sign(verdict: Verdict) -> char {
    match verdict {
        Verdict::Up => 'U',
        Verdict::Suspect => 's',
        Verdict::ServiceDown => 'v',
        Verdict::StorageDown => 'd',
        Verdict::SiteDown => 'D',
        Verdict::Blind => 'B',
    }
}

fn run_sign(pair: &PairView) -> char {
    if pair.request.is_some() {
        return 'q';
    }
    match pair.run.as_ref().map(|run| (&run.phase, run.stuck().next().is_some())) {
        None => '.',
        Some((Phase::Forward | Phase::RollingBack { .. }, true)) => '!',
        Some((Phase::Forward, false)) => '>',
        Some((Phase::RollingBack { .. }, false)) => '<',
        Some((Phase::Ended { ending: Ending::Succeeded, .. }, _)) => '*',
        Some((Phase::Ended { ending: Ending::Stopped { .. }, .. }, _)) => 'o',
        Some((Phase::Ended { ending: Ending::Abandoned { .. }, .. }, _)) => 'x',
    }
}
