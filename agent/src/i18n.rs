//! Messages in English and Chinese, for the web UI, reports, `status` and notifications.
//!
//! A message is a key with arguments: a method of [`Language`], defined in a `messages!` table with both languages side by side.
//! What steps, probes, checks and the core report is stored in English; [`diagnostic`] renders it from the catalogue.

mod actions;
mod alert;
mod copy;
mod diagnostics;
mod history;
mod language;
mod notices;
mod pictures;
mod protection;
mod reports;
mod request;
mod status;
mod summary;
mod texts;

pub use alert::{alert_cause, alert_summary};
pub(crate) use copy::{is_before_proven, size};
pub use diagnostics::{diagnostic, with_code};
pub use language::{Language, capitalized};
pub use protection::{is_fenced, is_idle, shown_state, site_name};
