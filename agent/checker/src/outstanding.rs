//! Checks what the daemon does about the stops and read-only modes that it has left at the sites (X9).
//!
//! It follows them by the notes alone, apart from the core's own record. Start reading at [`LeftStops::check`].

use std::collections::BTreeSet;

use understudy_core::{Actor, DurablePair, Ending, Record, RunId, RunKind, Site, Step, StepResult};

use crate::context::Context;
use crate::invariant::Invariant;
use crate::tally::Checked;

/// The keys of the notes that announce a change which keeps a Nexus from taking writes.
const ANNOUNCEMENTS: [&str; 5] = ["frozen", "deleted", "stopped", "begun", "demoted"];

/// What may still keep Nexus at the other site from taking writes.
#[derive(Debug, Clone, PartialEq, Default)]
pub struct LeftStops {
    /// The runs that have announced such a change, and have not undone it.
    by: BTreeSet<RunId>,
    /// Whether the journal begins with a snapshot that has such a change.
    is_from_snapshot: bool,
    /// The kind of the last run.
    kind: RunKind,
}

impl LeftStops {
    pub fn of(durable: &DurablePair) -> Self {
        let kind = durable.run.as_ref().map(|run| run.kind).unwrap_or_default();
        Self { by: BTreeSet::new(), is_from_snapshot: !durable.outstanding.remote.is_empty(), kind }
    }

    fn clear(&mut self) {
        self.by.clear();
        self.is_from_snapshot = false;
    }

    /// Called with each record of the leader, before its other checks.
    ///
    /// - `active`: the site that is active.
    pub fn check(&mut self, context: &mut Context<'_>, record: &Record, active: Site, has_open_run: bool) -> Checked {
        match record {
            Record::RunStarted { run, .. } | Record::PreparationBegan { run, .. } => {
                self.kind = run.kind;
                let has_work = self.is_from_snapshot || !self.by.is_empty();
                return context.rule(Invariant::X9, run.kind != RunKind::Restart || has_work, || {
                    format!("run {} starts a Nexus that the daemon has not left stopped or read-only", run.id)
                });
            }
            Record::Noted { run, key, .. } | Record::RefenceNoted { run, key, .. }
                if ANNOUNCEMENTS.contains(&key.as_str()) =>
            {
                self.by.insert(run.clone());
            }
            Record::Outcome {
                run,
                step: Step::Unfence | Step::RollBack | Step::StartUp,
                result: StepResult::Done { .. },
                ..
            } if !self.kind.is_return() => drop(self.by.remove(run)),
            Record::RunEnded { ending, .. }
                if self.kind == RunKind::Restart && !matches!(ending, Ending::Abandoned { by: Actor::Daemon, .. }) =>
            {
                self.clear();
            }
            Record::WritesResumed { site, .. } => {
                let is_stopping = has_open_run && self.kind.plan().planned;
                if *site == Site::Remote {
                    self.clear();
                }
                return context.rule(Invariant::X9, !is_stopping && *site == active, || {
                    "a stop was taken for undone while a run may stop that site, or while users are elsewhere".into()
                });
            }
            _ => {}
        }
        Ok(())
    }
}
