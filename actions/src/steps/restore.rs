//! A restore: the active site goes back to one of its recovery points.
//!
//! ```text
//! survey     checks the point, the image and the room, and measures the changes
//! clone      and `start`, `check`, `discard`: Nexus is tried on the point at this site, as in a drill
//! shut-down  Nexus at the active site stops
//! overwrite  a pinned point keeps the image; what has changed since the older point is written back and compared
//! start-up   Nexus starts in the version of the point, without the tasks that delete; after a cancelled run, as it was
//! ```
//!
//! The image stays primary, and rbd-mirror copies the result like any other change. `docs/decisions/0022-a-restore-copies-blocks.md`
//! has the reasons. Start reading at `restore/survey.rs`.

pub(crate) mod overwrite;
pub(crate) mod shut_down;
pub(crate) mod start_up;
pub(crate) mod survey;
mod target;
mod tasks;

pub use self::survey::{Preview, preview};
