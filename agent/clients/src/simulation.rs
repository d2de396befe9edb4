//! Lets a test run the daemon on simulated time and with simulated programs. The binary `understudy` never calls [`install`].
//!
//! Timers need nothing here, because tokio can pause its clock. So all code reads the time from [`crate::clock`] or from tokio, and
//! starts programs by [`crate::process`].

use std::pin::Pin;
use std::process::Output;
use std::sync::OnceLock;
use std::time::{Duration, SystemTime};

use tokio::io::DuplexStream;

/// What takes the place of this machine.
pub trait Machine: Send + Sync {
    /// The time since its boot.
    fn since_boot(&self) -> Duration;

    /// Its wall clock.
    fn system_time(&self) -> SystemTime;

    /// Runs a program. Dropping the future kills it.
    fn run(&self, words: &[String], stdin: &[u8]) -> Pin<Box<dyn Future<Output = Output> + Send>>;

    /// The same for a program that reads and prints while it runs.
    fn run_with_pipes(
        &self,
        words: &[String],
        stdin: DuplexStream,
        stdout: DuplexStream,
    ) -> Pin<Box<dyn Future<Output = Output> + Send>>;
}

static MACHINE: OnceLock<&'static dyn Machine> = OnceLock::new();

/// Replaces the clocks and programs of the whole process. Only the first call counts.
pub fn install(machine: &'static dyn Machine) {
    MACHINE.get_or_init(|| machine);
}

pub(crate) fn machine() -> Option<&'static dyn Machine> {
    MACHINE.get().copied()
}
