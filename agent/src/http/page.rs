//! The web UI: HTML that needs nothing else and works without JavaScript.
//!
//! Text from outside stays text: [`maud`] escapes it, and `one_line` shows hidden characters. Nothing here reads or changes the
//! daemon's state; `api` serves these pages. Start reading at [`overview()`] and [`pair()`].

mod actions;
mod approval;
mod chart;
mod days;
mod entrance;
mod filter;
mod frame;
mod history;
mod note;
mod overview;
mod pair;
mod period;
mod point_actions;
mod points;
mod probes;
mod report;
mod restore;
mod run;
mod runbook;
mod services;
mod sites;
mod state;
mod targets;
mod trend;

pub use actions::{Action, confirmation, situation};
pub use approval::alone as approval;
pub use days::{DAYS, Days};
pub use entrance::{again, log_in};
pub use filter::Filter;
pub use frame::{POLICY, Reader, STILL_POLICY};
pub use history::past;
pub use note::{error, note};
pub use overview::overview;
pub use pair::pair;
pub use period::{period, period_file};
pub use point_actions::Form;
pub use report::{report, report_file};
pub use restore::DryRun;
pub use runbook::{manual, runbook};

#[cfg(test)]
mod tests;
