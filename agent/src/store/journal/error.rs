//! Why the journal cannot be used.

use std::io;
use std::path::{Path, PathBuf};

/// Why the journal cannot be used. No step may write without it.
#[derive(Debug, thiserror::Error)]
pub enum JournalError {
    /// Another daemon uses this directory. Two on one directory would be two writers (S1).
    #[error(
        "state directory {directory} is in use by {holder}: stop that daemon, or use another directory for this one"
    )]
    Locked {
        /// Which directory.
        directory: PathBuf,
        /// Who holds it.
        holder: String,
    },
    /// A file or directory could not be read or made: full or read-only disk, missing permissions, a failing device.
    #[error("failed to {what} {path}")]
    Io {
        /// What was tried.
        what: &'static str,
        /// On which file.
        path: PathBuf,
        /// Why it failed.
        source: io::Error,
    },
    /// A line is not what was written, so that the daemon's state is uncertain.
    #[error(
        "journal is damaged at {path}:{line}: {what}. Restore the file from a backup. Without one, make sure that no failover is \
         half-way, then move the whole directory away and start with an empty one"
    )]
    Damaged {
        /// Which file.
        path: PathBuf,
        /// Which line, from 1.
        line: u64,
        /// What is wrong with it.
        what: String,
    },
    /// A newer understudy wrote this.
    #[error(
        "journal at {path}:{line} was written by another version of understudy ({what}): run that version or a newer one"
    )]
    UnknownVersion {
        /// Which file.
        path: PathBuf,
        /// Which line, from 1.
        line: u64,
        /// What this version does not know.
        what: String,
    },
    /// An earlier write or flush failed: what is on disk is unknown.
    #[error("the journal cannot be written since an earlier failure ({0}): repair the disk, then restart the daemon")]
    Broken(String),
}

impl JournalError {
    pub(super) fn io(what: &'static str, path: &Path, source: io::Error) -> Self {
        JournalError::Io { what, path: path.to_owned(), source }
    }
}
