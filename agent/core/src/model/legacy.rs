//! What earlier releases have stored or answered only as text, or in maps of notes. No other code searches the daemon's own sentences.

mod notes;
mod texts;

pub(crate) use self::notes::OlderNotes;
pub(crate) use self::texts::{failed_checks, has_left_restricted, step_fault};
pub use self::texts::{has_canary_warning, is_about_image, without_measured_loss};
