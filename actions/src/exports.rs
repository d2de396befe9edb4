//! Automatic export of the active site's objects. Each version is validated at the standby site before a failover uses
//! it.
//!
//! ```text
//! gather   reads the objects at the active site
//! drift    what differs between two exports, without any value of a Secret
//! store    versions in the state directory: whole, private, few
//! round    all of that: has something changed, and would the standby site take it?
//! chosen   what a failover uses: the newest proven version, else the files that the settings name
//! ```
//!
//! A version is read by the same code as a user's files: its paths replace those in the pair's settings. Start reading
//! at [`round()`] and [`in_use`].

pub mod capture;
mod chosen;
pub(crate) mod drift;
pub(crate) mod dry_run;
mod gather;
mod round;
mod store;
#[cfg(test)]
mod testing;

pub use chosen::{InUse, in_use, of_run};
pub use round::{Account, changes, round};
pub use store::{Trial, Version, may_read, unprotected, versions};
