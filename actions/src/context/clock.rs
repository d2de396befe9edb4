//! The two clocks of this machine that other processes share.

use std::time::{Duration, SystemTime, UNIX_EPOCH};

use rustix::time::{ClockId, clock_gettime};
use understudy_core::{millis, signed};

/// Time since the machine started, including suspended time.
pub(crate) fn since_boot() -> Duration {
    Duration::try_from(clock_gettime(ClockId::Boottime)).unwrap_or_default()
}

/// The same in milliseconds: equal for the daemon and for its keeper.
pub(crate) fn boot_ms() -> u64 {
    millis(since_boot())
}

/// Zero for a clock before 1970: then every signature is stale, which the receiver will report.
pub(crate) fn since_1970() -> Duration {
    SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default()
}

pub(crate) fn wall_ms() -> i64 {
    signed(millis(since_1970()))
}
