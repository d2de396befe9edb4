//! Automatic export of the active site's objects. Each version is validated at the standby site before a failover uses
//! it.
//!
//! ```text
//! gather   reads the objects at the active site
//! drift    compares two exports, without showing the values of Secrets
//! store    keeps versions in the state directory
//! dry_run  validates objects at the standby site's API server
//! round    does all of that once
//! chosen   selects what a failover uses: the newest validated version, or else the user's files
//! capture  compares the user's files with the active site, and updates them
//! ```
//!
//! A version is read by the same code as a user's files: its paths replace those in the pair's settings. Start reading
//! at [`round()`] and [`in_use`].

pub mod capture;
mod chosen;
pub(crate) mod drift;
pub(crate) mod dry_run;
mod gather;
mod last_resource;
mod round;
mod starved;
mod store;
#[cfg(test)]
mod testing;
mod upgrade;

pub use chosen::{InUse, in_use, of_run};
pub(crate) use chosen::{at_point, is_before_upgrade, noted_versions};
pub(crate) use last_resource::last_resource;
pub use round::{ExportRound, before_snapshot, changes, follow_pod, note_point, pod_image, round};
pub use store::{Validation, Version, may_read, unprotected, versions};
pub(crate) use upgrade::follow_upgrade;
