//! The volatile state of an open run.

use serde::{Deserialize, Serialize};

use crate::detect::ConditionTimer;
use crate::model::{DurablePair, Now, RunId, Step};

/// The state of a run that a restart resets.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub(crate) struct RunState {
    /// When this process began to monitor the pair, in milliseconds of `Now::boot_ms`.
    #[serde(default)]
    pub(super) alive_since_ms: u64,
    /// Steps that were under way before a restart and are not sent again yet.
    pub(super) unsent: Vec<(Step, u32)>,
    /// The attempt of `promote` that was withdrawn.
    #[serde(default)]
    pub(super) withdrawn: Option<(RunId, u32)>,
    /// Since when the run has no lease.
    #[serde(rename = "unled", default)]
    pub(super) without_lease: ConditionTimer,
    /// Since when it waits for another pair's run.
    #[serde(default)]
    pub(super) held_up: ConditionTimer,
    /// Since when the mode `observe` has suspended it.
    #[serde(default)]
    pub(super) held_by_mode: ConditionTimer,
}

impl RunState {
    /// After a start: what was under way is to be sent again.
    pub fn new(durable: &DurablePair, now: Now) -> Self {
        let unsent = durable.open_run().map(|run| {
            let running = run.running().map(|(step, attempt, _)| (step, attempt));
            running.chain(run.overdue_promote()).collect()
        });
        Self {
            alive_since_ms: now.boot_ms,
            unsent: unsent.unwrap_or_default(),
            withdrawn: None,
            without_lease: None,
            held_up: None,
            held_by_mode: None,
        }
    }
}
