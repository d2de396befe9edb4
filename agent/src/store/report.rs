//! The report of a run: what was seen, who decided, how long each step took, what may be lost.
//!
//! In: the journal's entries. Out: a [`Report`], as data for JSON and, by [`Report::to_text`], as text. It is made
//! from the journal, and from the lists of [`lost`], so that it is the same during the run, after it, and on another machine.

mod account;
mod content;
pub mod file;
mod interruption;
pub mod lost;
mod old_site;
mod results;
mod summary;
mod text;

use std::path::Path;

use understudy_core::{Run, RunId};

use crate::store::journal::{Entry, JournalError, Routine, read_some_from};
use account::{Account, Search};
pub use content::{Answered, Loss, Moment, OldSiteReport, Outcome, Report, Stages, StepReport};
pub use interruption::Interruption;
pub(crate) use results::CLOCK_NOISE_MS;
pub use results::{FoundLoss, Results, approver};

/// The report of `run`; none if these entries do not hold its start.
pub fn report(entries: &[Entry], run: &RunId) -> Option<Report> {
    let mut search = Search::of(Some(run));
    entries.iter().for_each(|entry| search.see(entry));
    let mut account = Account::of(search.found?);
    entries.iter().for_each(|entry| account.see(entry));
    account.report()
}

/// The report of `run`, or else of the last one, from the journal in `directory`; none if there is no such run.
///
/// # Errors
/// If the journal cannot be read.
pub fn read(directory: &Path, run: Option<&RunId>) -> Result<Option<Report>, JournalError> {
    Ok(account(directory, run)?.and_then(|account| with_lists(directory, account)))
}

/// The last state of `run` in that journal.
///
/// # Errors
/// If the journal cannot be read.
pub fn read_run(directory: &Path, run: &RunId) -> Result<Option<Run>, JournalError> {
    Ok(account(directory, Some(run))?.and_then(|account| account.run().cloned()))
}

fn with_lists(directory: &Path, account: Account) -> Option<Report> {
    let mut report = account.report()?;
    if let Some(stored) = report.lost_artifacts.as_ref().and_then(|_| lost::LostArtifacts::load(directory, &report.run))
    {
        report.add_lost(stored);
    }
    Some(report)
}

/// Reads the journal twice: which records belong to the report is known only once the run begins, and there may be a million
/// before it.
fn account(directory: &Path, run: Option<&RunId>) -> Result<Option<Account>, JournalError> {
    let mut search = Search::of(run);
    read_some_from(directory, 0, &Routine::Nowhere, |entry| {
        search.see(entry);
        false
    })?;
    let Some(range) = search.found else { return Ok(None) };
    let (first, routine) = (range.first, Routine::AtNumbers(range.first..range.end));
    let mut account = Account::of(range);
    read_some_from(directory, first, &routine, |entry| {
        account.see(entry);
        false
    })?;
    Ok(Some(account))
}

#[cfg(test)]
mod tests;
