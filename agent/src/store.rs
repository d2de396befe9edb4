//! The state directory: the journal, recordings, and the history and reports that are read from them.

pub mod evidence;
pub mod expected;
pub mod history;
pub mod journal;
pub mod period;
pub mod recording;
pub mod replay;
pub mod report;
