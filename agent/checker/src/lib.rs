//! Finds the first record of a journal that breaks an invariant.
//!
//! Input: the records of a journal, one by one, as [`JournalEntry`]. Output: the first [`Violation`]. The entries up to its
//! sequence number are the shortest prefix that shows it. The same code checks random simulations, the exhaustive
//! exploration of small models, and production journals.
//!
//! What was allowed is derived from the records alone, including the journaled policy. The crate uses only the record
//! types of `understudy-core`, never its decisions, so that a bug in the core cannot hide itself. If the start of a
//! journal was archived, checking begins at its first snapshot. This crate does no I/O and reads no clock. Start
//! reading at [`Checker::see`].
//!
//! ```text
//! lib  records                                        pass each record to its check
//! run_start  step_start  run_events                   the checks of a run
//! detection  approval  between_runs  replica          the other checks
//! outstanding                                         the stops that runs have left
//! pair: run  observed  permission  storage            the state of a pair
//! steps                                               the step table: rules for each step in any run
//! ```

mod approval;
mod between_runs;
mod context;
mod copies;
mod daemon;
mod detection;
mod invariant;
mod loss;
mod observed;
mod outstanding;
mod pair;
mod permission;
mod records;
mod replica;
mod run;
mod run_events;
mod run_start;
mod sites;
mod snapshot;
mod step_start;
mod steps;
mod storage;
mod tally;

use std::collections::BTreeMap;

use context::Context;
use daemon::DaemonState;
use understudy_core::{Now, PairName, Record, Step};

pub use invariant::{Counts, Invariant};
use pair::Pair;
use run::TrackedRun;
use tally::{Breach, Checked, Tally};

/// A record as the journal holds it, without its hashes.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct JournalEntry {
    /// The sequence number.
    pub seq: u64,
    /// When it was written.
    pub at: Now,
    /// The record of this line.
    pub record: Record,
}

/// An invariant that was broken.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("record {seq} breaks {invariant}: {what}")]
pub struct Violation {
    /// The invariant.
    pub invariant: Invariant,
    /// Number of the record that breaks it.
    pub seq: u64,
    /// How it was broken.
    pub what: String,
}

/// The state derived from the records so far.
#[derive(Debug, Clone, PartialEq, Default)]
pub struct Checker {
    tally: Tally,
    last: Option<(u64, Now)>,
    daemon: DaemonState,
    pairs: BTreeMap<PairName, Pair>,
}

impl Checker {
    /// Checks the next record.
    ///
    /// # Errors
    /// The [`Violation`] that the record commits or reveals. Do not use the checker after an error.
    pub fn see(&mut self, entry: &JournalEntry) -> Result<(), Violation> {
        self.take(entry).map_err(|Breach { invariant, what }| Violation { invariant, seq: entry.seq, what })
    }

    /// How often each invariant was exercised so far.
    #[must_use]
    pub fn counts(&self) -> Counts {
        self.tally.counts()
    }

    /// The same state without counters and sequence number. Two journals with equal results allow the same
    /// continuations.
    #[must_use]
    pub fn without_counters(&self) -> Self {
        Self { tally: Tally::default(), last: None, ..self.clone() }
    }

    fn take(&mut self, entry: &JournalEntry) -> Checked {
        let is_first = self.last.is_none();
        self.continues(entry)?;
        let JournalEntry { at, record, .. } = entry;
        self.daemon.take(&mut self.tally, *at, record)?;
        match record.pair() {
            None => self.take_common(*at, record, is_first),
            Some(name) => self.take_of_pair(*at, record, name),
        }
    }

    /// A record that concerns every pair.
    fn take_common(&mut self, at: Now, record: &Record, is_first: bool) -> Checked {
        let pairs = self.pairs.values_mut();
        match record {
            Record::Started { .. } => pairs.for_each(|pair| pair.restart(at)),
            Record::PolicyLoaded { policy } => {
                for (name, pair) in &mut self.pairs {
                    let before = self.daemon.before.as_ref().and_then(|rules| daemon::rules_in(&rules.0, name));
                    pair.reload(before, daemon::rules_in(policy, name));
                    pair.invalidate_recheck();
                }
            }
            // A report that was suppressed while the self-check failed is due again after the full time limit.
            Record::SelfCheckFailure { why: None } => pairs.for_each(|pair| {
                let unreadable = &mut pair.observed.unreadable;
                *unreadable = unreadable.filter(|(_, reported)| *reported);
            }),
            Record::SelfCheckFailure { why: Some(_) } => pairs.for_each(|pair| {
                pair.invalidate_recheck();
                // While the self-check fails, it is unknown whether the site is silent.
                pair.observed.silent = None;
            }),
            Record::Snapshot { pairs } => {
                for (name, durable) in pairs {
                    let pair = self.pairs.entry(name.clone()).or_default();
                    if is_first {
                        *pair = Pair::of(durable, at);
                    } else if !pair.is_copy {
                        snapshot::compare(pair, &mut self.tally, name, durable)?;
                    }
                }
            }
            _ => {}
        }
        Ok(())
    }

    fn take_of_pair(&mut self, at: Now, record: &Record, name: &PairName) -> Checked {
        self.check_time(at)?;
        let pair = self.pairs.entry(name.clone()).or_default();
        let rules = self.daemon.rules_of(name);
        let lacks_readings = pair.observed.is_partial;
        pair.take(&mut Context { tally: &mut self.tally, daemon: &self.daemon, rules, at, lacks_readings }, record)?;
        if let Record::Intent { step: Step::MirrorBack, .. } = record {
            let others = self.pairs.iter_mut().filter(|(other, _)| *other != name);
            others.for_each(|(_, other)| other.run.iter_mut().for_each(TrackedRun::note_mirror_restored));
        }
        self.daemon.count_automatic(name, at, record);
        Ok(())
    }

    fn continues(&mut self, entry: &JournalEntry) -> Checked {
        let JournalEntry { seq, at, .. } = entry;
        let Some((last, before)) = self.last.replace((*seq, *at)) else { return Ok(()) };
        self.tally
            .rule(Invariant::X2, *seq == last.saturating_add(1), || format!("record {seq} follows record {last}"))?;
        let rebooted = before.boot_id != at.boot_id;
        let up_for = i64::try_from(at.boot_ms).unwrap_or(i64::MAX);
        if rebooted && at.wall_ms.saturating_sub(up_for) < before.wall_ms {
            self.pairs.values_mut().for_each(|pair| pair.storage.lose_clock());
        }
        let forward = rebooted || before.boot_ms <= at.boot_ms;
        self.tally.rule(Invariant::X2, forward, || "the monotonic clock went back".into())
    }

    /// Checks for records that were due before this one. Skipped while the self-check fails: the daemon may have
    /// stalled.
    fn check_time(&mut self, at: Now) -> Checked {
        if self.daemon.self_check.is_some() {
            return Ok(());
        }
        for (name, pair) in &mut self.pairs {
            let rules = self.daemon.rules_of(name);
            let lacks_readings = pair.observed.is_partial;
            pair.check_time(&mut Context { tally: &mut self.tally, daemon: &self.daemon, rules, at, lacks_readings })?;
        }
        Ok(())
    }
}

/// Checks every rule on every record.
///
/// # Errors
/// The first [`Violation`].
pub fn check(records: impl IntoIterator<Item = JournalEntry>) -> Result<Counts, Violation> {
    let mut checker = Checker::default();
    for entry in records {
        checker.see(&entry)?;
    }
    Ok(checker.counts())
}
