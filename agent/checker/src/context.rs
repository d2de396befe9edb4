//! The context in which one record of a pair is checked.

use understudy_core::{Now, PairPolicy};

use crate::daemon::DaemonState;
use crate::invariant::Invariant;
use crate::tally::{Checked, Tally};

pub struct Context<'a> {
    pub tally: &'a mut Tally,
    pub daemon: &'a DaemonState,
    /// None if the journal holds no policy, or the pair is no longer configured.
    pub rules: Option<&'a PairPolicy>,
    /// When the record was written.
    pub at: Now,
    /// The readings that a decision rests on may be missing, so S4 and S5 cannot be judged.
    pub lacks_readings: bool,
}

impl Context<'_> {
    pub fn rule(&mut self, invariant: Invariant, holds: bool, what: impl FnOnce() -> String) -> Checked {
        if self.lacks_readings && matches!(invariant, Invariant::S4 | Invariant::S5) {
            return Ok(());
        }
        self.tally.rule(invariant, holds, what)
    }

    /// The daemon's own self-checks pass (S3).
    pub fn self_check(&mut self, what: impl FnOnce() -> String) -> Checked {
        let failed = self.daemon.failed_check();
        self.rule(Invariant::S3, failed.is_none(), || {
            format!("{} during a failed self-check: {}", what(), failed.unwrap_or_default())
        })
    }
}
