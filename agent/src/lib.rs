//! The daemon: event loop, journal, telemetry, admin server, command line.
//!
//! The binaries `understudy` and `rehearse` both run it. Start reading at [`main`].

mod access;
mod api;
mod board;
mod bodies;
pub mod boundary;
pub mod check;
mod cli;
mod copy_age;
mod daemon;
mod descriptors;
mod expected;
mod exported;
mod guard;
mod handle;
mod heart;
pub mod history;
mod inbox;
pub mod journal;
mod lease;
mod links;
mod means;
mod metrics;
mod notices;
mod notify_systemd;
mod observe;
mod open_run;
mod page;
mod points;
mod readiness;
mod recent;
mod recording;
mod reload;
pub mod replay;
pub mod report;
mod runner;
#[cfg(test)]
mod samples;
mod settings;
mod shutdown;
mod telemetry;
mod watcher;

pub use cli::typed::orders_in_words;
pub use cli::{main, main_with};
pub use watcher::Watcher;
