//! Fakes of everything that a failover touches, in one process, on loopback sockets.
//!
//! They speak the real protocols and behave as the real components did when measured, so the daemon needs no test mode.
//! Each can be killed, frozen, thawed and restarted, and records its changes in the [`effects::Ledger`].

pub mod alertmanager;
pub mod ceph;
pub mod compare;
pub mod dns;
pub mod effects;
pub mod kube;
pub mod lb;
pub mod nexus;
pub mod notify;
pub mod port;
pub mod side;
pub mod site;
pub mod volume;
pub mod web;
pub mod webhook;

/// Writes an executable script.
///
/// A child process writes it. A file that this process has open for writing may also be open in another thread's child, and running it
/// then fails with "text file busy".
///
/// # Errors
/// If it cannot be written.
pub fn write_script(path: &std::path::Path, text: &str) -> std::io::Result<()> {
    let write = ["-c", r#"printf %s "$1" >"$0" && chmod 755 "$0""#];
    let output = std::process::Command::new("/bin/sh").args(write).arg(path).arg(text).output()?;
    if output.status.success() { Ok(()) } else { Err(std::io::Error::other(String::from_utf8_lossy(&output.stderr))) }
}
