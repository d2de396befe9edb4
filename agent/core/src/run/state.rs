//! What is remembered of an open run beside its durable account.

use serde::{Deserialize, Serialize};

use crate::detect::Lasting;
use crate::model::{DurablePair, Now, RunId, Step};

/// What moving a run needs to remember until the next restart.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub(crate) struct RunState {
    /// When this process began to guard the pair, in milliseconds of `Now::boot_ms`.
    #[serde(default)]
    pub(super) alive_since_ms: u64,
    /// Steps that were under way before a restart and are not sent again yet.
    pub(super) unsent: Vec<(Step, u32)>,
    /// The try of the promote that was called off.
    #[serde(default)]
    pub(super) withdrawn: Option<(RunId, u32)>,
    /// Since when the run has no lease.
    #[serde(default)]
    pub(super) unled: Lasting,
    /// Since when it waits for another pair's run.
    #[serde(default)]
    pub(super) held_up: Lasting,
    /// Since when the mode `observe` keeps it from going on.
    #[serde(default)]
    pub(super) held_by_mode: Lasting,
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
            unled: None,
            held_up: None,
            held_by_mode: None,
        }
    }
}
