//! The result of one check (`Ok`, or the rule that a record breaks), and the count of checks for each invariant.

use std::time::Duration;

use understudy_core::Now;

use crate::invariant::{Counts, Invariant};

/// A rule that a record breaks.
pub struct Breach {
    pub invariant: Invariant,
    pub what: String,
}

pub type Checked = Result<(), Breach>;

/// How often each invariant was checked, indexed by the invariant.
#[derive(Debug, Clone, PartialEq, Default)]
pub struct Tally([u64; Invariant::ALL.len()]);

impl Tally {
    pub fn counts(&self) -> Counts {
        Invariant::ALL.into_iter().map(|invariant| (invariant, self.0[invariant as usize])).collect()
    }

    /// Returns `Ok` if `holds`, otherwise a breach of `invariant` with the message from `what`.
    pub fn rule(&mut self, invariant: Invariant, holds: bool, what: impl FnOnce() -> String) -> Checked {
        self.0[invariant as usize] += 1;
        if holds { Ok(()) } else { Err(Breach { invariant, what: what() }) }
    }
}

/// `d` in milliseconds.
pub fn ms(d: Duration) -> u64 {
    u64::try_from(d.as_millis()).unwrap_or(u64::MAX)
}

/// The time between two moments of one boot, in milliseconds; none across boots.
pub fn between(earlier: Now, later: Now) -> Option<u64> {
    (earlier.boot_id == later.boot_id).then(|| later.boot_ms.saturating_sub(earlier.boot_ms))
}
