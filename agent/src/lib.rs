//! The daemon: event loop, journal, telemetry, admin server, command line.
//!
//! The binaries `understudy` and `rehearse` both run it. Start reading at [`main`].

pub mod access;
pub mod api;
pub mod bodies;
pub mod boundary;
pub mod check;
pub mod cli;
mod copy_age;
pub mod daemon;
mod descriptors;
mod expected;
mod exported;
pub mod guard;
pub mod handle;
mod heart;
pub mod history;
pub mod inbox;
pub mod journal;
pub mod lease;
mod links;
pub mod means;
pub mod metrics;
pub mod notices;
pub mod notify_systemd;
pub mod observe;
mod open_run;
pub mod page;
pub mod points;
pub mod readiness;
pub mod recent;
pub mod recording;
mod reload;
pub mod replay;
pub mod report;
pub mod runner;
#[cfg(test)]
mod samples;
pub mod settings;
pub mod shutdown;
pub mod telemetry;
mod watcher;

pub use cli::typed::orders_in_words;
pub use cli::{main, main_with};
pub use watcher::Watcher;
