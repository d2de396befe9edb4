//! Notices that files were replaced or rewritten, without reading them.

use std::os::unix::fs::MetadataExt;
use std::path::PathBuf;

/// Some files as they were at one moment. Symbolic links are followed, as those of a mounted Secret must be.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct FileVersions(Vec<(PathBuf, Option<Version>)>);

/// Inode, size, and the time of the last change in seconds and nanoseconds.
type Version = (u64, u64, i64, i64);

impl FileVersions {
    /// These files as they are now.
    pub fn of(paths: impl IntoIterator<Item = PathBuf>) -> Self {
        let with_version = |path: PathBuf| {
            let version = version(&path);
            (path, version)
        };
        Self(paths.into_iter().map(with_version).collect())
    }

    /// Whether one of them is different now.
    #[must_use]
    pub fn have_changed(&self) -> bool {
        self.0.iter().any(|(path, known)| version(path) != *known)
    }
}

fn version(path: &std::path::Path) -> Option<Version> {
    let file = std::fs::metadata(path).ok()?;
    Some((file.ino(), file.size(), file.ctime(), file.ctime_nsec()))
}
