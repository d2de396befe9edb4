//! What was decided in this episode.

use serde::{Deserialize, Serialize};

use crate::detect::{Changes, Lasting};
use crate::model::{Gate, Now};

/// What deciding needs to remember until the next restart.
#[derive(Debug, Clone, PartialEq, Default, Serialize, Deserialize)]
pub(crate) struct DecisionState {
    /// The hold-down for which an operator said no.
    pub(super) denied: Option<Now>,
    /// Whether it is recorded what `auto` would have done on this verdict.
    pub(super) shadowed: bool,
    /// The gate that kept `auto` from acting when that was asked last; none = it would have acted, or was not asked.
    #[serde(default)]
    pub(super) shadow_gate: Option<Gate>,
    /// Since when nothing points to an outage although Nexus was started here for one.
    #[serde(default)]
    pub(super) unsuspected: Lasting,
    /// When extra readings were started last, in milliseconds of `Now::boot_ms`.
    #[serde(default)]
    pub(super) overlapped_ms: Option<u64>,
}

impl DecisionState {
    /// Takes note of what the signals have changed.
    pub fn follow(&mut self, changes: Changes) {
        // A gate may have opened since the last round: a witness that came late, a copy that was made.
        self.shadowed &= !changes.round || self.shadow_gate.is_none();
        if changes.verdict {
            (self.shadowed, self.shadow_gate) = (false, None);
        }
    }
}
