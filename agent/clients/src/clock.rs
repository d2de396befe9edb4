//! The clocks of this machine, as the core's [`Now`].
//!
//! Waits are measured by `CLOCK_BOOTTIME`: it cannot be set, and includes suspended time. The wall clock is for people
//! and for comparison with other machines.

use std::sync::LazyLock;
use std::time::{Duration, SystemTime, UNIX_EPOCH};

use jiff::Timestamp;
use rustix::time::{ClockId, clock_gettime};
use sha2::{Digest, Sha256};
use understudy_core::{Now, millis, signed};

use crate::simulation::machine;

/// Reads the clocks.
pub fn now() -> Now {
    Now { boot_ms: boot_ms(), wall_ms: wall_ms(), boot_id: *BOOT_ID }
}

/// Time since the machine's boot, including suspended time.
pub fn since_boot() -> Duration {
    if let Some(machine) = machine() {
        return machine.since_boot();
    }
    let time = clock_gettime(ClockId::Boottime);
    Duration::new(time.tv_sec.unsigned_abs(), u32::try_from(time.tv_nsec).unwrap_or(0))
}

/// [`since_boot`] in milliseconds. It is the same in every process of this machine.
pub fn boot_ms() -> u64 {
    millis(since_boot())
}

/// The wall clock.
pub fn system_time() -> SystemTime {
    machine().map_or_else(SystemTime::now, |machine| machine.system_time())
}

/// The wall clock, for calendars and texts.
pub fn timestamp() -> Timestamp {
    Timestamp::try_from(system_time()).unwrap_or_default()
}

/// A time of a Kubernetes object. k8s-openapi has it in the type of an older jiff, which covers the same years.
pub fn of_kubernetes(time: k8s_openapi::jiff::Timestamp) -> Timestamp {
    Timestamp::from_nanosecond(time.as_nanosecond()).unwrap_or_default()
}

/// Time since the Unix epoch, for signatures; zero if the clock is set before 1970.
pub fn since_1970() -> Duration {
    system_time().duration_since(UNIX_EPOCH).unwrap_or_default()
}

/// Milliseconds since the Unix epoch; negative if the clock is set before 1970.
pub fn wall_ms() -> i64 {
    match system_time().duration_since(UNIX_EPOCH) {
        Ok(after) => signed(millis(after)),
        Err(before) => -signed(millis(before.duration())),
    }
}

/// Identifies the current boot of the machine; a container shares its host's. If the kernel does not report a boot id,
/// every start of the daemon counts as a new boot, so that times from different starts are never compared.
static BOOT_ID: LazyLock<u64> = LazyLock::new(|| {
    let text =
        std::fs::read("/proc/sys/kernel/random/boot_id").unwrap_or_else(|_| uuid::Uuid::new_v4().into_bytes().into());
    let digest = Sha256::digest(&text);
    u64::from_be_bytes([digest[0], digest[1], digest[2], digest[3], digest[4], digest[5], digest[6], digest[7]])
});

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn time_since_boot_goes_on_and_agrees_with_the_kernel() {
        let uptime = std::fs::read_to_string("/proc/uptime").unwrap();
        let uptime: f64 = uptime.split(' ').next().unwrap().parse().unwrap();

        let (first, second) = (now(), now());

        assert!(second.boot_ms >= first.boot_ms);
        assert!((since_boot().as_secs_f64() - uptime).abs() < 1.0);
    }

    #[test]
    fn every_time_of_kubernetes_is_converted_exactly() {
        type Theirs = k8s_openapi::jiff::Timestamp;

        for time in [Theirs::MIN, "2027-01-08T07:02:42.123456Z".parse().unwrap(), Theirs::MAX] {
            assert_eq!(of_kubernetes(time).to_string(), time.to_string());
        }
    }

    #[test]
    fn the_wall_clock_is_of_this_century_and_the_boot_is_always_the_same() {
        let year_2020_ms = 1_577_836_800_000;

        assert!(now().wall_ms > year_2020_ms);
        assert_eq!(now().boot_id, now().boot_id);
        assert_ne!(now().boot_id, 0);
    }
}
