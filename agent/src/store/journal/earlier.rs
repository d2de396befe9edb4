//! Checks the earlier parts of the journal while the daemon already runs. No step writes before that is done.
//!
//! Reading years of a journal takes too long for a start. So the daemon probes, decides and asks meanwhile, but steps wait until the
//! whole journal is known to be sound (S10). In: the state directory. Out: [`Integrity`],
//! which every write asks, and the damage, if there is any. Start reading at [`check`].

use std::io;
use std::path::{Path, PathBuf};

use anyhow::Context as _;
use tokio::sync::{oneshot, watch};

use super::{JournalError, segment};

/// The file in the state directory that says that earlier parts of the journal were found damaged.
const DAMAGED: &str = "damaged";

/// A journal that has lost a part at each of so many readings is being deleted.
const READINGS: u32 = 5;

/// Whether the whole journal was read and is sound.
#[derive(Debug, Clone)]
pub struct Integrity(watch::Receiver<bool>);

impl Integrity {
    /// Waits until the whole journal was read.
    ///
    /// - Returns whether it is sound.
    pub async fn is_known(&self) -> bool {
        self.0.clone().wait_for(|read| *read).await.is_ok()
    }

    /// For tests without a journal.
    #[cfg(test)]
    pub fn of(is_sound: bool) -> Self {
        Self(watch::channel(is_sound).1)
    }
}

/// After damage was found, the next start reads the whole journal first: it must not run as if nothing were wrong.
///
/// # Errors
/// The damage, if it is still there.
pub fn refuse_known_damage(directory: &Path) -> anyhow::Result<()> {
    let known = directory.join(DAMAGED);
    if !known.try_exists().with_context(|| format!("failed to look for {}", known.display()))? {
        return Ok(());
    }
    tokio::task::block_in_place(|| read_whole(directory))?;
    std::fs::remove_file(&known).with_context(|| format!("failed to remove {}", known.display()))
}

/// Reads the whole journal on a thread of its own, which ends with the process, whatever it has read by then.
///
/// # Errors
/// If there can be no thread.
pub fn check(directory: PathBuf) -> anyhow::Result<(Integrity, oneshot::Receiver<JournalError>)> {
    let (tell, damage) = oneshot::channel();
    let (read, sound) = watch::channel(false);
    let check = move || match read_whole(&directory) {
        Ok(()) => drop(read.send(true)),
        Err(error) => {
            if let Err(unmarked) = std::fs::write(directory.join(DAMAGED), format!("{error}\n")) {
                tracing::warn!(
                    "failed to mark the journal as damaged, so that the next start finds out late: {unmarked}"
                );
            }
            drop(tell.send(error));
        }
    };
    std::thread::Builder::new().name("journal-check".into()).spawn(check).context("failed to start a thread")?;
    Ok((Integrity(sound), damage))
}

/// Parts that were archived during the reading are no damage: the rest is read again.
fn read_whole(directory: &Path) -> Result<(), JournalError> {
    let mut left = READINGS;
    loop {
        left -= 1;
        match segment::check(directory) {
            Err(JournalError::Io { source, .. }) if source.kind() == io::ErrorKind::NotFound && left > 0 => {}
            read => return read,
        }
    }
}

#[cfg(test)]
mod tests {
    use std::fs;

    use super::*;
    use crate::samples::{at, snapshot, started};
    use crate::store::journal::Journal;

    #[tokio::test]
    async fn a_sound_journal_is_known_to_be_so_once_it_was_read() {
        let dir = two_segments();

        let (sound, damage) = check(dir.path().to_owned()).unwrap();

        assert!(sound.is_known().await);
        assert!(damage.await.is_err(), "nothing was told");
    }

    #[tokio::test]
    async fn an_earlier_part_that_is_damaged_or_can_not_be_read_is_never_known_to_be_sound() {
        for break_it in [
            |file: &Path| fs::write(file, "{}\n").unwrap(),
            |file: &Path| {
                fs::remove_file(file).unwrap();
                fs::create_dir(file).unwrap();
            },
        ] {
            let dir = two_segments();
            break_it(&dir.path().join("journal-000001.jsonl"));

            let (sound, damage) = check(dir.path().to_owned()).unwrap();

            assert!(!sound.is_known().await);
            assert!(damage.await.unwrap().to_string().contains("journal-000001.jsonl"));
            assert!(dir.path().join(DAMAGED).exists());
        }
    }

    #[tokio::test]
    async fn what_was_archived_away_is_no_damage() {
        let dir = two_segments();
        fs::remove_file(dir.path().join("journal-000001.jsonl")).unwrap();

        assert!(check(dir.path().to_owned()).unwrap().0.is_known().await);
    }

    fn two_segments() -> tempfile::TempDir {
        let dir = tempfile::tempdir().unwrap();
        let (mut journal, _) = Journal::open(dir.path(), 1 << 20).unwrap();
        journal.append(at(1), &[started()], true).unwrap();
        journal.rotate(at(2), &snapshot()).unwrap();
        dir
    }
}
