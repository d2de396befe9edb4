//! The decisions made during the current outage.

use serde::{Deserialize, Serialize};

use crate::detect::{Changes, ConditionTimer};
use crate::model::{Gate, RunId};

/// The decision state. A restart resets it.
#[derive(Debug, Clone, PartialEq, Default, Serialize, Deserialize)]
pub(crate) struct DecisionState {
    /// Whether the result of `auto` is already recorded for this verdict.
    pub(super) shadowed: bool,
    /// The gate that last kept `auto` from acting; none = it would have acted, or was not evaluated.
    #[serde(default)]
    pub(super) shadow_gate: Option<Gate>,
    /// Since when no outage has been suspected although a clone is prepared.
    #[serde(default)]
    pub(super) unsuspected: ConditionTimer,
    /// When extra readings were started last, in milliseconds of `Now::boot_ms`.
    #[serde(default)]
    pub(super) overlapped_ms: Option<u64>,
    /// When recent preparations began outside a hold-down, in milliseconds of `Now::boot_ms`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub(super) prepared_ms: Vec<u64>,
    /// The last preparation that was removed only because nothing needed it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) unneeded: Option<RunId>,
    /// When receivers were last told that the obstacles of a request have changed, in milliseconds of `Now::boot_ms`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) obstacles_told_ms: Option<u64>,
}

impl DecisionState {
    /// Updates the state after the signals were evaluated.
    pub fn follow(&mut self, changes: Changes) {
        // A gate may have opened since the last round, for example through a late witness or a new copy.
        self.shadowed &= !changes.round || self.shadow_gate.is_none();
        if changes.verdict {
            (self.shadowed, self.shadow_gate) = (false, None);
        }
    }
}
