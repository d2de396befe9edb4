//! The report of a month or a year: the time in each state, outages, the possible loss, runs and approvals.
//!
//! It is made from the journal in one pass, with memory for the days and events of the period only. Start reading at [`read`].

mod content;
mod ledger;
#[cfg(test)]
mod tests;

use std::path::Path;

use jiff::civil::Date;
use jiff::tz::TimeZone;
use jiff::{Timestamp, ToSpan as _};

pub use self::content::{DAY_MS, Day, PairPeriod, PeriodReport, RunSummary, uptime};
pub use self::ledger::{Ledger, Recent};
use crate::store::journal::{JournalError, Routine, read_some_from};
use crate::store::report::lost::LostArtifacts;

/// A calendar month or year in UTC.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Period {
    /// `2026` or `2026-11`.
    pub name: String,
    /// Its start, in milliseconds since the Unix epoch.
    pub from_wall_ms: i64,
    /// The start of the next one.
    pub to_wall_ms: i64,
}

impl Period {
    /// Reads `YYYY`, `YYYY-MM`, `year`, `month`, `last-year` or `last-month`.
    ///
    /// # Errors
    /// What can be written instead.
    pub fn parse(text: &str, now_wall_ms: i64) -> Result<Self, String> {
        let parsed = || {
            let today = Timestamp::from_millisecond(now_wall_ms).ok()?.to_zoned_datetime(TimeZone::UTC).date();
            let (first, is_year): (Date, bool) = match text {
                "month" => (today.first_of_month(), false),
                "last-month" => (today.first_of_month().checked_sub(1.month()).ok()?, false),
                "year" => (today.first_of_year(), true),
                "last-year" => (today.first_of_year().checked_sub(1.year()).ok()?, true),
                _ if text.len() == 4 => (format!("{text}-01-01").parse().ok()?, true),
                _ if text.len() == 7 => (format!("{text}-01").parse().ok()?, false),
                _ => return None,
            };
            let next = first.checked_add(if is_year { 1.year() } else { 1.month() }).ok()?;
            let wall_ms = |date: Date| Some(date.to_zoned_datetime(TimeZone::UTC).ok()?.timestamp().as_millisecond());
            let name = first.strftime(if is_year { "%Y" } else { "%Y-%m" }).to_string();
            Some(Self { name, from_wall_ms: wall_ms(first)?, to_wall_ms: wall_ms(next)? })
        };
        let hint = "write a month such as 2026-11, a year such as 2026, or month, year, last-month or last-year";
        parsed().ok_or_else(|| format!("{text:?} is not a period: {hint}"))
    }
}

/// The report of `period` up to now, for one pair or for all.
///
/// - `is_running`: whether the daemon runs. If not, the time since its last record was not observed.
///
/// # Errors
/// If the journal cannot be read, or its hash chain is broken.
pub fn read(
    directory: &Path,
    period: &Period,
    pair: Option<&str>,
    now_wall_ms: i64,
    is_running: bool,
) -> Result<PeriodReport, JournalError> {
    let mut ledger = Ledger::new(period.from_wall_ms, period.to_wall_ms.min(now_wall_ms), pair);
    read_some_from(directory, 0, &Routine::AtTimes(period.from_wall_ms..period.to_wall_ms), |entry| {
        ledger.see(entry);
        false
    })?;
    let mut report = ledger.report(&period.name, is_running);
    for run in report.pairs.iter_mut().flat_map(|pair| &mut pair.runs) {
        if let Some((results, lost)) = run.targets.as_mut().zip(LostArtifacts::load(directory, &run.run)) {
            results.add_lost(&lost);
        }
    }
    Ok(report)
}
