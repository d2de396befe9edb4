//! Scenarios test a policy. Each is a timeline of readings and commands, with expectations about the daemon.
//!
//! Input: `SCENARIO.yaml`. Output: whether the real core, with simulated time, decides as the file expects, and a
//! chart. Only [`load`] opens files. `docs/reference/scenarios.md` is the manual. Start reading at [`play`].

mod chart;
pub mod expect;
pub mod file;
pub mod forecast;
mod player;
mod report;
mod rules;
pub mod scenario;
mod values;
mod world;

use std::path::Path;

pub use player::{Failure, Played, VerdictChange, play};
pub use report::render_report;
pub use scenario::{ParseCommand, Scenario};
use understudy_config::{Document, LoadError};

/// Reads the scenario at `path`, and the configuration that it names.
///
/// # Errors
/// What is wrong with the file, with its line and the remedy.
pub fn load(path: &Path, parse_command: ParseCommand) -> Result<Scenario, LoadError> {
    let read: Document<file::File> = Document::load(path)?;
    Scenario::of(path, &read, parse_command).map_err(LoadError::File)
}

/// The JSON Schema of a scenario, for editors.
#[must_use]
pub fn schema() -> schemars::Schema {
    schemars::schema_for!(file::File)
}
