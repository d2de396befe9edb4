//! Writes files that only their owner and group can read. A file that the user has edited is never overwritten.
//!
//! Start reading at [`Folder::put`].

use std::io::ErrorKind;
use std::os::unix::fs::{DirBuilderExt as _, MetadataExt as _, PermissionsExt as _};
use std::path::{Path, PathBuf};

use anyhow::{Context as _, Result};
use similar::TextDiff;
use understudy_actions::state_file;

/// A directory with the files of one site.
pub struct Folder {
    pub path: PathBuf,
    /// The user and group that new files get, if not those of this process.
    owner: Option<(u32, u32)>,
}

/// The result of writing a file.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Put {
    /// The file was created, updated or already up to date.
    Written,
    /// The existing file was edited and is kept. The new content is in a file beside it.
    Beside { new: PathBuf, diff: String },
}

/// Creates a directory that only its owner can read, and its parents.
///
/// # Errors
/// If it cannot be created.
pub fn make_private(path: &Path) -> Result<()> {
    std::fs::DirBuilder::new()
        .recursive(true)
        .mode(0o750)
        .create(path)
        .with_context(|| format!("{} cannot be made", path.display()))
}

impl Folder {
    /// # Errors
    /// If it cannot be created.
    pub fn make(path: PathBuf) -> Result<Self> {
        make_private(&path)?;
        Ok(Self { path, owner: None })
    }

    /// One that is created only when a file is written.
    pub fn at(path: PathBuf) -> Self {
        Self { path, owner: None }
    }

    /// The directory of an installed daemon. A file keeps its owner and mode, and a new one belongs to whom the settings belong.
    ///
    /// # Errors
    /// If it has no settings.
    pub fn installed(path: PathBuf) -> Result<Self> {
        let settings = std::fs::metadata(path.join("understudy.yaml"))?;
        Ok(Self { path, owner: Some((settings.uid(), settings.gid())) })
    }

    /// Writes a generated file that users do not edit.
    ///
    /// # Errors
    /// If it cannot be written.
    pub fn renew(&self, name: &str, content: &str) -> Result<()> {
        let path = self.path.join(name);
        path.parent().map_or(Ok(()), make_private)?;
        if std::fs::read_to_string(&path).is_ok_and(|known| known == content) {
            return Ok(());
        }
        // A running daemon must never find a file that it cannot read.
        let ready = path.with_added_extension("ready");
        let give = |(uid, gid)| {
            let old = std::fs::metadata(&path).map(|old| (old.uid(), old.gid(), old.mode()));
            let (uid, gid, mode) = old.unwrap_or((uid, gid, 0o640));
            std::os::unix::fs::chown(&ready, Some(uid), Some(gid))?;
            std::fs::set_permissions(&ready, std::fs::Permissions::from_mode(mode))
        };
        state_file::replace(&ready, content.as_bytes(), 0o640)
            .and_then(|()| self.owner.map_or(Ok(()), give))
            .and_then(|()| std::fs::rename(&ready, &path))
            .with_context(|| format!("{} cannot be written", path.display()))
    }

    /// Adds something to a file that users may edit. It counts as edited only if it did before.
    ///
    /// # Errors
    /// If it cannot be read or written, or `add` fails.
    pub fn extend(&self, name: &str, add: impl Fn(&str) -> Result<String>) -> Result<()> {
        let (known, as_written) = (std::fs::read_to_string(self.path.join(name))?, format!(".{name}.written"));
        let content = add(&known)?;
        self.renew(name, &content)?;
        let is_unedited = std::fs::read_to_string(self.path.join(&as_written)).is_ok_and(|before| before == known);
        if is_unedited { self.renew(&as_written, &content) } else { Ok(()) }
    }

    /// Writes a file that users may edit. If it has been edited, it is kept.
    ///
    /// # Errors
    /// If it cannot be read or written.
    pub fn put(&self, name: &str, content: &str) -> Result<Put> {
        let path = self.path.join(name);
        let known = match std::fs::read_to_string(&path) {
            Err(error) if error.kind() == ErrorKind::NotFound => None,
            known => Some(known.with_context(|| format!("{} cannot be read", path.display()))?),
        };
        let as_written = format!(".{name}.written");
        let is_edited = |known: &String| {
            let before = std::fs::read_to_string(self.path.join(&as_written));
            known != content && before.ok().as_ref() != Some(known)
        };
        let Some(known) = known.filter(is_edited) else {
            self.renew(name, content)?;
            self.renew(&as_written, content)?;
            return Ok(Put::Written);
        };
        let beside = format!("{name}.new");
        self.renew(&beside, content)?;
        let diff = TextDiff::from_lines(known.as_str(), content).unified_diff().context_radius(0).to_string();
        Ok(Put::Beside { new: self.path.join(beside), diff })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_edited_file_is_kept() {
        let directory = tempfile::tempdir().unwrap();
        let folder = Folder::make(directory.path().join("gz")).unwrap();
        assert_eq!(folder.put("a.yaml", "one\n").unwrap(), Put::Written);
        assert_eq!(folder.put("a.yaml", "one\ntwo\n").unwrap(), Put::Written, "nobody has edited it");
        folder.renew("a.yaml", "one\nfour\n").unwrap();

        let Put::Beside { new, diff } = folder.put("a.yaml", "one\nthree\n").unwrap() else {
            panic!("it was overwritten")
        };

        assert_eq!(std::fs::read_to_string(folder.path.join("a.yaml")).unwrap(), "one\nfour\n");
        assert_eq!(std::fs::read_to_string(new).unwrap(), "one\nthree\n");
        assert!(diff.contains("-four\n+three\n"), "{diff}");
    }

    #[test]
    fn others_cannot_read_what_is_written() {
        let directory = tempfile::tempdir().unwrap();
        let folder = Folder::make(directory.path().to_owned()).unwrap();
        folder.renew("secrets/nexus", "hush").unwrap();
        let mode = |name: &str| std::fs::metadata(folder.path.join(name)).unwrap().permissions().mode() & 0o007;
        assert_eq!((mode("secrets"), mode("secrets/nexus")), (0, 0));
    }
}
