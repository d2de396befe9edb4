//! Orders the versions of a stored Secret, so that an older one never replaces what a replica knows (X9).
//!
//! The state directory remembers the position of the last version that was copied or written. The replica's own state cannot serve
//! for that: its epoch also grows while it is isolated. Start reading at [`Position::compare`].

use std::collections::HashMap;
use std::io::{self, ErrorKind};
use std::path::{Path, PathBuf};
use std::sync::{Mutex, MutexGuard, PoisonError};

use serde::{Deserialize, Serialize};

/// The folder in the state directory. It has one file for each Secret.
const FOLDER: &str = "replica-positions";

/// Where a version stands in the history of its pair.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Position {
    /// The epoch of the pair; 0 for its files.
    pub epoch: u64,
    /// The number of the last shared record. Each leader continues the count of its predecessor.
    pub last: u64,
    /// When it was stored, by the API server's clock if that was known, in milliseconds since the Unix epoch.
    pub stored_ms: i64,
}

/// How a stored version relates to the last known one.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Succession {
    /// It is the same or a later one.
    Current,
    /// It is an earlier one, as after a restore from a backup.
    Restored,
    /// It was stored later, by a leader that had started from an earlier state or from none.
    Diverged,
}

impl Position {
    pub fn compare(self, known: Self) -> Succession {
        match ((self.epoch, self.last) < (known.epoch, known.last), self.stored_ms > known.stored_ms) {
            (false, _) => Succession::Current,
            (true, false) => Succession::Restored,
            (true, true) => Succession::Diverged,
        }
    }
}

/// The last version of a Secret that this state directory includes.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Known {
    pub position: Position,
    /// Whether this replica has written it.
    pub is_ours: bool,
}

/// What is known of each Secret, by its name.
pub struct Positions {
    folder: PathBuf,
    known: Mutex<HashMap<String, Known>>,
}

/// Forgets every position: the journal in `state` does not continue the stored history.
///
/// # Errors
/// If the files cannot be removed.
pub fn forget_positions(state: &Path) -> io::Result<()> {
    match std::fs::remove_dir_all(state.join(FOLDER)) {
        Err(error) if error.kind() == ErrorKind::NotFound => Ok(()),
        removed => removed,
    }
}

impl Positions {
    /// A file that a crash has left incomplete counts as missing.
    pub fn read(state: &Path) -> Self {
        let folder = state.join(FOLDER);
        let known = std::fs::read_dir(&folder).into_iter().flatten().flatten().filter_map(|file| {
            let known = serde_json::from_slice(&std::fs::read(file.path()).ok()?).ok()?;
            Some((file.file_name().into_string().ok()?, known))
        });
        Self { known: Mutex::new(known.collect()), folder }
    }

    fn lock(&self) -> MutexGuard<'_, HashMap<String, Known>> {
        self.known.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Every version is later than the default.
    pub fn get(&self, secret: &str) -> Known {
        self.lock().get(secret).copied().unwrap_or_default()
    }

    /// The file is not flushed, because a step may be waiting. If it lags behind, it is still a lower limit.
    pub async fn set(&self, secret: &str, known: Known) {
        if self.lock().insert(secret.to_owned(), known) == Some(known) {
            return;
        }
        let (folder, secret) = (self.folder.clone(), secret.to_owned());
        let written = tokio::task::spawn_blocking(move || {
            std::fs::create_dir_all(&folder)?;
            std::fs::write(folder.join(secret), serde_json::to_vec(&known)?)
        });
        if let Ok(Err(error)) = written.await {
            tracing::warn!("failed to write to {}: {error}", self.folder.display());
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_version_is_ordered_by_epoch_and_records_and_the_clock_only_tells_why_it_is_behind() {
        let known = Position { epoch: 5, last: 40, stored_ms: 1000 };
        for (epoch, last, stored_ms, expected) in [
            (5, 40, 1000, Succession::Current),
            (5, 41, 900, Succession::Current),
            (6, 2, 1100, Succession::Current),
            (5, 39, 900, Succession::Restored),
            (4, 90, 900, Succession::Restored),
            (0, 1, 1100, Succession::Diverged),
        ] {
            assert_eq!(Position { epoch, last, stored_ms }.compare(known), expected, "{epoch} {last} {stored_ms}");
        }
    }

    #[tokio::test]
    async fn a_position_outlives_a_restart_until_it_is_forgotten() {
        let state = tempfile::tempdir().unwrap();
        let known = Known { position: Position { epoch: 5, last: 40, stored_ms: 1000 }, is_ours: true };

        Positions::read(state.path()).set("understudy.state.nexus", known).await;

        assert_eq!(Positions::read(state.path()).get("understudy.state.nexus"), known);
        forget_positions(state.path()).unwrap();
        assert_eq!(Positions::read(state.path()).get("understudy.state.nexus"), Known::default());
    }
}
