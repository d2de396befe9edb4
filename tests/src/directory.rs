//! Temporary directories for tests that run the daemon with short timers.
//!
//! The daemon flushes its journal before it acts. While other programs keep the disk busy, one flush can take
//! seconds. The daemon then finds its readings too old, and rightly withdraws an approval request or cancels a run.

use std::io;

use rustix::fs::{StatVfsMountFlags, statvfs};
use tempfile::TempDir;

const MEMORY: &str = "/dev/shm";
/// Enough for several rehearsals and browser profiles at once. A container has only 64 MiB there by default.
const MIN_FREE_BYTES: u64 = 1 << 30;

/// Creates a temporary directory in memory. It is on disk if the machine has no suitable file system in memory.
///
/// # Errors
/// If it cannot be created.
pub fn temporary() -> io::Result<TempDir> {
    let is_suitable = statvfs(MEMORY).is_ok_and(|memory| {
        // The fakes of `rbd` and `ceph` are scripts in the directory.
        let runs_programs = !memory.f_flag.contains(StatVfsMountFlags::NOEXEC);
        runs_programs && memory.f_bavail.saturating_mul(memory.f_frsize) >= MIN_FREE_BYTES
    });
    if is_suitable && let Ok(directory) = tempfile::tempdir_in(MEMORY) {
        return Ok(directory);
    }
    tempfile::tempdir()
}
