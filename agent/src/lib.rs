//! The daemon and its command line.
//!
//! The binaries `understudy` and `rehearse` both run it. Start reading at [`main`].
//!
//! Each folder imports only those before it: `i18n`, `store`, `replica`, `resources`, `process`, `telemetry`, `monitor`, `notices`,
//! `daemon`, `http`, `cli`.

pub mod boundary;
mod cli;
mod daemon;
mod http;
mod i18n;
mod monitor;
mod notices;
mod process;
mod replica;
mod resources;
#[cfg(test)]
mod samples;
mod store;
mod telemetry;

pub use cli::run::run_embedded;
pub use cli::typed::parse_commands;
pub use cli::{command, main, main_with};
pub use daemon::check;
pub use daemon::watcher::Watcher;
pub use http::api::openapi;
pub use store::{history, journal, replay, report};
