//! Keeps a large clock error in force until the recovery points of that time are superseded (S8).
//!
//! A point has its time in its name, by the clock of the daemon that took it. Correcting that clock, or electing a replica with
//! another one, does not correct the name. Start reading at [`ClockDoubt::error_ms`].

use serde::{Deserialize, Serialize};

use crate::model::RecoveryPoint;

/// A smaller decrease of the clock error is the noise of the measurement.
pub(super) const NOISE_MS: u64 = 1000;

/// More than can be on their way to this site, together with those that a proven point may lie behind the newest. Points are counted
/// because their times are what is in doubt.
const POINTS_TO_SUPERSEDE: u32 = 8;

/// What was measured since the clocks began to agree better than the journal says.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
pub(crate) struct ClockDoubt {
    /// The last error in the journal that was known.
    recorded_ms: u64,
    /// The largest one that was measured since.
    measured_ms: u64,
    newest: Option<RecoveryPoint>,
    /// How often `newest` has changed.
    arrived: u32,
}

impl ClockDoubt {
    /// Begins anew, because the clock has jumped while its error was `recorded_ms`.
    pub fn since(recorded_ms: u64) -> Self {
        Self { recorded_ms, ..Self::default() }
    }

    /// The error that holds for the `newest` point and the ones before it, now that `measured_ms` was measured.
    pub fn error_ms(&mut self, recorded_ms: Option<u64>, measured_ms: u64, newest: RecoveryPoint) -> u64 {
        // The old and the new clock may be off in opposite directions.
        let Some(recorded_ms) = recorded_ms else { return measured_ms.saturating_add(self.recorded_ms) };
        if self.recorded_ms != recorded_ms || recorded_ms.saturating_sub(measured_ms) <= NOISE_MS {
            *self = Self::since(recorded_ms);
        }
        self.measured_ms = self.measured_ms.max(measured_ms);
        self.arrived += u32::from(self.newest.replace(newest).is_some_and(|before| before != newest));
        if self.arrived < POINTS_TO_SUPERSEDE {
            return recorded_ms.max(measured_ms);
        }
        std::mem::replace(self, Self::since(recorded_ms)).measured_ms
    }
}
