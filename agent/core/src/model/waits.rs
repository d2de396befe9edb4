//! The time in which a run has waited for an operator. Reports count it as decision time, and not as the time of a step.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use super::step::Step;
use super::time::Now;

/// The waits of one run. They follow from its records.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize, schemars::JsonSchema)]
pub struct OperatorWaits {
    /// Since when it waits now.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    since: Option<Now>,
    /// The sum of the waits that have ended, in milliseconds.
    #[serde(default)]
    ended_ms: u64,
    /// For each step that was repeated after it was done or stuck: the time in between, in milliseconds.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    idle_ms: BTreeMap<Step, u64>,
}

impl OperatorWaits {
    pub(super) fn is_empty(&self) -> bool {
        *self == Self::default()
    }

    /// Notes whether the run waits from `at` on.
    pub(super) fn follow(&mut self, is_waiting: bool, at: Now) {
        if is_waiting {
            self.since.get_or_insert(at);
        } else if let Some(since) = self.since.take() {
            self.ended_ms = self.ended_ms.saturating_add(at.ms_after(since));
        }
    }

    /// Notes that `step` is repeated, and that nothing has worked on it for `ms`.
    pub(super) fn repeat(&mut self, step: Step, ms: u64) {
        let idle_ms = self.idle_ms.entry(step).or_default();
        *idle_ms = idle_ms.saturating_add(ms);
    }

    /// The sum of all waits until `now`, in milliseconds.
    pub(super) fn total_ms(&self, now: Now) -> u64 {
        self.ended_ms.saturating_add(self.since.map_or(0, |since| now.ms_after(since)))
    }

    /// None unless `step` was repeated.
    pub(super) fn idle_ms(&self, step: Step) -> Option<u64> {
        self.idle_ms.get(&step).copied()
    }
}
