//! State files beside the journal. Each is replaced atomically.

use std::collections::BTreeMap;
use std::fs::{File, OpenOptions};
use std::io::{self, Write as _};
use std::os::unix::fs::OpenOptionsExt as _;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, PoisonError};

use serde::de::DeserializeOwned;

use crate::StepError;

/// Only the daemon's user may read it: the values of a chart may be secrets.
pub const PRIVATE: u32 = 0o600;

/// Saves a value as JSON so that it survives a crash, and creates its directory if necessary.
pub(crate) fn save(path: &Path, content: &str) -> Result<(), StepError> {
    let made = path.parent().map_or(Ok(()), make_folder);
    let saved = made.and_then(|()| replace(path, content.as_bytes(), PRIVATE));
    saved.map_err(|error| StepError::NotNoted(format!("{}: {error}", path.display())))
}

/// Adds a line to a file, which is created if necessary.
pub(crate) fn append_line(path: &Path, line: &str) -> Result<(), StepError> {
    let append = || {
        path.parent().map_or(Ok(()), make_folder)?;
        OpenOptions::new().append(true).create(true).mode(PRIVATE).open(path)?.write_all(format!("{line}\n").as_bytes())
    };
    append().map_err(|error| StepError::NotNoted(format!("{}: {error}", path.display())))
}

/// Escapes a name for use as one component of a path.
pub(crate) fn as_file_name(name: &str) -> String {
    let safe = |byte: u8| byte.is_ascii_alphanumeric() || matches!(byte, b'-' | b'_');
    name.bytes().map(|byte| if safe(byte) { char::from(byte).to_string() } else { format!("%{byte:02X}") }).collect()
}

/// Reads a file of JSON.
pub(crate) fn load<T: DeserializeOwned>(path: &Path) -> io::Result<T> {
    Ok(serde_json::from_slice(&std::fs::read(path)?)?)
}

/// A new directory survives a power failure only after its parent is synced.
pub(crate) fn make_folder(folder: &Path) -> io::Result<()> {
    let Some(above) = folder.parent().filter(|_| !folder.is_dir()) else { return Ok(()) };
    make_folder(above)?;
    std::fs::create_dir_all(folder)?;
    File::open(folder.join(".."))?.sync_all()
}

/// Replaces `path` atomically, so that a reader sees the old or the new file even after a crash. The directory must
/// exist.
///
/// # Errors
/// If it cannot be written. The old file is then unchanged.
pub fn replace(path: &Path, content: &[u8], mode: u32) -> io::Result<()> {
    let lock = write_lock(path);
    let _writing = lock.lock().unwrap_or_else(PoisonError::into_inner);
    let unnamed = path.with_added_extension("new");
    let mut file = OpenOptions::new().write(true).create(true).truncate(true).mode(mode).open(&unnamed)?;
    file.write_all(content)?;
    // Its time is compared with others of our clock, which a file server does not share. Only the owner may set it.
    drop(file.set_modified(understudy_clients::clock::system_time()));
    file.sync_all()?;
    std::fs::rename(&unnamed, path)?;
    path.parent().map_or(Ok(()), |directory| File::open(directory)?.sync_all())
}

/// The writers of one file share its temporary file, so they write one at a time. One that hangs delays no other file.
fn write_lock(path: &Path) -> Arc<Mutex<()>> {
    static LOCKS: Mutex<BTreeMap<PathBuf, Arc<Mutex<()>>>> = Mutex::new(BTreeMap::new());
    let mut locks = LOCKS.lock().unwrap_or_else(PoisonError::into_inner);
    locks.retain(|_, lock| Arc::strong_count(lock) > 1);
    Arc::clone(locks.entry(path.to_owned()).or_default())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn missing_folders_are_made_and_a_file_in_their_way_is_an_error() {
        let state = tempfile::tempdir().unwrap();
        let path = state.path().join("runs/nexus-1/resource.json");

        save(&path, "{}").unwrap();
        let refused = save(&path.join("below"), "{}").unwrap_err();

        assert_eq!(std::fs::read_to_string(&path).unwrap(), "{}");
        assert!(refused.with_causes().contains("resource.json/below"), "{refused}");
    }

    #[test]
    fn concurrent_writers_of_one_file_all_succeed() {
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path().join("state");

        std::thread::scope(|scope| {
            for _ in 0..8 {
                scope.spawn(|| (0..5).try_for_each(|_| replace(&path, b"whole", 0o600)).unwrap());
            }
        });

        assert_eq!(std::fs::read(&path).unwrap(), b"whole");
    }
}
