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

/// A version that was stored this much earlier is an older one whatever its counts: they begin again when all state is lost.
const CLOCKS_APART_MS: i64 = 300_000;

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
        // An election raises the epoch of any state, so both counts must have kept up.
        let is_behind = self.epoch < known.epoch || self.last < known.last;
        match known.stored_ms.saturating_sub(self.stored_ms) {
            CLOCKS_APART_MS.. => Succession::Restored,
            _ if !is_behind => Succession::Current,
            0.. => Succession::Restored,
            _ => Succession::Diverged,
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
        let folder = self.folder.clone();
        let secret = secret.to_owned();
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
    fn a_version_is_current_only_if_neither_count_nor_its_time_is_behind() {
        let known = Position { epoch: 5, last: 40, stored_ms: 1000 };
        for (epoch, last, stored_ms, expected) in [
            (5, 40, 1000, Succession::Current),
            (5, 41, 900, Succession::Current),
            (6, 41, 1100, Succession::Current),
            (6, 2, 1100, Succession::Diverged),
            (9, 90, -299_000, Succession::Restored),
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
