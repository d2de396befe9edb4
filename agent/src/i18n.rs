//! Texts in English and Chinese, for the web UI and for notifications.

mod alert;
mod phrases;
mod texts;

pub use alert::alert_cause;
pub use phrases::{said, told};
pub use texts::{Language, fill};
