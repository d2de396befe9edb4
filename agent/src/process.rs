//! The daemon as a process: signals, systemd, heartbeat and file descriptor limits.

pub mod descriptors;
pub mod heartbeat;
pub mod notify_systemd;
pub mod shutdown;
