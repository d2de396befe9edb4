//! Writes the report of a run to `runs/RUN/report.txt` and `runs/RUN/report.json`, each atomically.

use std::fs::DirBuilder;
use std::os::unix::fs::DirBuilderExt as _;
use std::path::{Path, PathBuf};

use anyhow::anyhow;
use understudy_actions::state_file::replace;
use understudy_core::{Ending, Finding, Now, PairName, Record, RunId, Step, StepResult, StepStatus};

use super::account::Account;
use super::content::Report;
use super::{account, with_lists};
use crate::store::journal::{DIRECTORY_MODE, Entry};

const FILE_MODE: u32 = 0o640;

/// Writes the report of `run`, whose last step is this one, into `state`.
///
/// - Returns the text's path. None if the journal lacks the run: a replica may have got only its state from another.
///
/// # Errors
/// With its cause in the message. Trying again is safe.
pub fn write(state: &Path, pair: &PairName, run: &RunId, now: Now) -> anyhow::Result<Option<PathBuf>> {
    let unread = |error| anyhow!("failed to read the journal for the report: {error}");
    let Some(mut account) = account(state, Some(run)).map_err(unread)? else { return Ok(None) };
    // The report is the plan's last step: with it written the run has succeeded, and that is what it tells.
    ending(&account, pair, run, now).iter().for_each(|entry| account.see(entry));
    with_lists(state, account).map(|report| save(state, &report)).transpose()
}

/// Writes `report` as text and as JSON, and returns the path of the text.
///
/// # Errors
/// With the path that could not be written.
pub fn save(state: &Path, report: &Report) -> anyhow::Result<PathBuf> {
    let unwritten = |path: &Path, error| anyhow!("failed to write {}: {error}", path.display());
    let directory = state.join("runs").join(report.run.as_str());
    let made = DirBuilder::new().recursive(true).mode(DIRECTORY_MODE).create(&directory);
    made.map_err(|error| unwritten(&directory, error))?;
    let json = serde_json::to_vec_pretty(report).expect("a report has text keys only and no failing serializer");
    let text = directory.join("report.txt");
    for (path, content) in [(directory.join("report.json"), json), (text.clone(), report.to_text().into_bytes())] {
        replace(&path, &content, FILE_MODE).map_err(|error| unwritten(&path, error))?;
    }
    Ok(text)
}

fn ending(account: &Account, pair: &PairName, run: &RunId, now: Now) -> [Entry; 2] {
    let attempt = account.run().and_then(|run| run.entry(Step::Report)).and_then(|entry| match entry.status {
        StepStatus::Running { attempt, .. } => Some(attempt),
        _ => None,
    });
    let result = StepResult::Done { detail: String::new(), finding: Finding::Nothing };
    let (step, attempt) = (Step::Report, attempt.unwrap_or(1));
    let done = Record::Outcome { pair: pair.clone(), run: run.clone(), step, attempt, result, again_ms: None };
    let ended = Record::RunEnded { pair: pair.clone(), run: run.clone(), ending: Ending::Succeeded };
    let first = account.next_seq();
    let entry = |seq, record| Entry { seq, at: now, record, hash: String::new(), prev: String::new() };
    [entry(first, done), entry(first + 1, ended)]
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::samples::{at, failover, intent, pair, run_id};
    use crate::store::journal::Journal;

    /// The journal as it is when the last step begins.
    fn journal_at_the_report(directory: &Path) {
        let (mut journal, _) = Journal::open(directory, 1 << 20).unwrap();
        for (now, record) in failover() {
            let is_last = record == intent(Step::Report, 1);
            journal.append(now, &[record], false).unwrap();
            if is_last {
                return;
            }
        }
        panic!("the story has no report");
    }

    #[test]
    fn the_account_is_written_as_text_and_as_json_and_tells_the_end() {
        let dir = tempfile::tempdir().unwrap();
        journal_at_the_report(dir.path());

        let path = write(dir.path(), &pair(), &run_id(), at(24_000)).unwrap().unwrap();

        let text = std::fs::read_to_string(&path).unwrap();
        assert!(text.starts_with("run nexus-1 of pair nexus: succeeded"), "{text}");
        let json = std::fs::read(path.with_extension("json")).unwrap();
        let json: serde_json::Value = serde_json::from_slice(&json).unwrap();
        assert_eq!((&json["outcome"], &json["run"]), (&"succeeded".into(), &"nexus-1".into()));
        assert!(json["steps"].as_array().unwrap().iter().all(|step| step["state"] == "done"), "{json}");
        let left: Vec<_> = std::fs::read_dir(path.parent().unwrap()).unwrap().collect();
        assert_eq!(left.len(), 2, "nothing half-written is left: {left:?}");
    }

    #[test]
    fn a_second_try_writes_the_same_files() {
        let dir = tempfile::tempdir().unwrap();
        journal_at_the_report(dir.path());

        let once = write(dir.path(), &pair(), &run_id(), at(24_000)).unwrap().map(std::fs::read).unwrap().unwrap();
        let twice = write(dir.path(), &pair(), &run_id(), at(24_000)).unwrap().map(std::fs::read).unwrap().unwrap();

        assert_eq!(once, twice);
    }

    #[test]
    fn a_directory_that_takes_no_file_is_told_with_its_path() {
        let dir = tempfile::tempdir().unwrap();
        journal_at_the_report(dir.path());
        std::fs::write(dir.path().join("runs"), "in the way").unwrap();

        let refused = write(dir.path(), &pair(), &run_id(), at(24_000)).unwrap_err();

        assert!(refused.to_string().contains("runs/nexus-1"), "{refused}");
    }
}
