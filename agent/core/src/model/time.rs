//! Time as a value: the shell reads the clocks, the core only compares.

use std::time::Duration;

use serde::{Deserialize, Serialize};

/// One reading of the clocks, taken by the shell at the moment an event is handled.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Serialize, Deserialize, schemars::JsonSchema)]
pub struct Now {
    /// Milliseconds since the machine's boot, suspend included (`CLOCK_BOOTTIME`).
    pub boot_ms: u64,
    /// Milliseconds since the Unix epoch. Shown and compared with other machines' times, never used to measure a wait.
    pub wall_ms: i64,
    /// The boot that `boot_ms` counts from. Values of two boots cannot be compared.
    pub boot_id: u64,
}

/// An unknown amount of time.
pub const UNKNOWN_MS: u64 = u64::MAX;

impl Now {
    /// The time since `boot_ms`; zero if that is in the future.
    pub fn since(self, boot_ms: u64) -> Duration {
        Duration::from_millis(self.boot_ms.saturating_sub(boot_ms))
    }

    /// The time since `earlier`, in milliseconds. Within one boot, a step of the wall clock does not change it.
    pub fn ms_after(self, earlier: Now) -> u64 {
        if self.boot_id == earlier.boot_id {
            self.boot_ms.saturating_sub(earlier.boot_ms)
        } else {
            u64::try_from(self.wall_ms.saturating_sub(earlier.wall_ms)).unwrap_or(0)
        }
    }

    /// The time of this boot at which the wall clock shows `wall_ms`; zero if that was before the boot.
    pub fn boot_ms_at(self, wall_ms: i64) -> u64 {
        self.boot_ms.saturating_add_signed(wall_ms.saturating_sub(self.wall_ms))
    }

    /// By how many milliseconds the wall clock has jumped relative to the monotonic clock since `earlier`. This cannot
    /// be measured across a reboot. If the boot seems to have begun before `earlier`, the clock was set back, and the
    /// result is [`UNKNOWN_MS`]. Otherwise the difference counts as elapsed time.
    pub fn clock_jump_since(self, earlier: Now) -> u64 {
        if self.boot_id != earlier.boot_id {
            let booted_wall_ms = self.wall_ms.saturating_sub(signed(self.boot_ms));
            return if booted_wall_ms < earlier.wall_ms { UNKNOWN_MS } else { 0 };
        }
        let gap = signed(self.boot_ms.saturating_sub(earlier.boot_ms));
        self.wall_ms.saturating_sub(earlier.wall_ms).abs_diff(gap)
    }
}

impl std::ops::Add<Duration> for Now {
    type Output = Now;

    /// The same clocks, `by` later.
    fn add(self, by: Duration) -> Now {
        let ms = millis(by);
        Now { boot_ms: self.boot_ms + ms, wall_ms: self.wall_ms.saturating_add(signed(ms)), boot_id: self.boot_id }
    }
}

/// `d` in whole milliseconds; the longest representable time where it does not fit.
pub fn millis(d: Duration) -> u64 {
    u64::try_from(d.as_millis()).unwrap_or(u64::MAX)
}

/// A time for a message, rounded down.
pub(crate) fn in_words(time: Duration) -> String {
    match time.as_secs() {
        seconds @ 0..120 => format!("{seconds} s"),
        seconds @ 120..7200 => format!("{} min", seconds / 60),
        seconds => format!("{} h {} min", seconds / 3600, seconds / 60 % 60),
    }
}

/// `ms` as a signed number; the largest one where it does not fit.
pub fn signed(ms: u64) -> i64 {
    i64::try_from(ms).unwrap_or(i64::MAX)
}

/// Doubles `first` for each attempt after the first, up to 64 times it.
pub fn backoff(first: Duration, attempt: u32) -> Duration {
    first * 2u32.pow(attempt.saturating_sub(1).min(6))
}
