//! Benchmarks of speed, latency and size, each with a limit that it must meet. A limit is a ratio, a count or a size, and never a
//! time, so that it holds on a slow machine too.
//!
//! Out: [`Row`]s. A baseline is measured in the same run as the figure that is compared with it. The program `bench`
//! prints the rows; tests/bench/README.md records one run. Start at [`Row`].

pub mod daemon;
pub mod detection;
pub mod failover;
pub mod growth;
pub mod haproxy;
pub mod history;
pub mod listeners;
pub mod memory;
pub mod pages;
pub mod period;
pub mod probes;
pub mod report;
pub mod serve;
pub mod years;

use std::fmt;
use std::time::Duration;

use serde::Serialize;

/// One figure.
#[derive(Debug, Clone, Serialize)]
pub struct Row {
    /// What was measured.
    pub what: &'static str,
    /// The figure. `None` if the measurement failed, which misses every limit.
    pub figure: Option<f64>,
    /// The limit.
    pub bar: f64,
    /// The unit of figure and limit.
    pub unit: &'static str,
    /// How it was measured, and what it was compared with.
    pub note: String,
}

impl Row {
    /// A figure that may not be above `bar`.
    #[must_use]
    pub fn at_most(what: &'static str, figure: f64, bar: f64, unit: &'static str, note: String) -> Self {
        Self { what, figure: Some(figure), bar, unit, note }
    }

    /// A time that may be at most `bar` times a baseline of the same run. The unit names that baseline.
    #[must_use]
    pub fn against(what: &'static str, took: Duration, (baseline, unit): (Duration, &'static str), bar: f64) -> Self {
        Self::at_most(what, took.div_duration_f64(baseline), bar, unit, format!("{took:.1?} against {baseline:.1?}"))
    }

    /// The same row, with more about its method.
    #[must_use]
    pub fn with_note(self, more: &str) -> Self {
        Self { note: format!("{}; {more}", self.note), ..self }
    }

    /// A measurement that failed.
    #[must_use]
    pub fn failed(what: &'static str, error: &anyhow::Error) -> Self {
        Self { what, figure: None, bar: 0.0, unit: "", note: format!("{error:#}") }
    }

    /// Whether the limit is met.
    #[must_use]
    pub fn is_met(&self) -> bool {
        self.figure.is_some_and(|figure| figure <= self.bar)
    }
}

/// A row of a Markdown table.
impl fmt::Display for Row {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { what, bar, unit, note, .. } = self;
        let figure = self.figure.map_or_else(|| "-".to_owned(), |figure| format!("{figure:.3} {unit}"));
        let met = if self.is_met() { "met" } else { "MISSED" };
        write!(f, "| {what} | {figure} | ≤ {bar} {unit} | {met} | {note} |")
    }
}

/// The value below which this share of `sorted` lies.
#[must_use]
pub fn quantile(sorted: &[f64], share: f64) -> f64 {
    #[allow(
        clippy::cast_possible_truncation,
        clippy::cast_sign_loss,
        clippy::cast_precision_loss,
        reason = "a place in a list, which is far below 2^52"
    )]
    let at = ((sorted.len() as f64 * share).ceil() as usize).clamp(1, sorted.len().max(1)) - 1;
    sorted.get(at).copied().unwrap_or(f64::NAN)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_figure_beyond_its_limit_and_a_missing_one_fail() {
        let most = |figure| Row::at_most("memory", figure, 25.0, "MiB", String::new());

        assert!(most(25.0).is_met() && !most(25.1).is_met());
        assert!(!most(f64::NAN).is_met());
        assert!(!Row::failed("memory", &anyhow::anyhow!("no daemon")).is_met());
    }

    #[test]
    fn a_quantile_is_a_value_of_the_sample() {
        let sample: Vec<f64> = (1..=100).map(f64::from).collect();

        assert_eq!((quantile(&sample, 0.5), quantile(&sample, 0.99), quantile(&sample, 1.0)), (50.0, 99.0, 100.0));
        assert!(quantile(&[], 0.5).is_nan());
    }
}
