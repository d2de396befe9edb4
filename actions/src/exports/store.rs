//! Versions of the exported objects on disk.
//!
//! `STATE/exports/PAIR/VERSION` has a file for each object in `objects/`, the workload of Nexus in `resource.json`, the
//! time and the changes in `version.json`, and the result of its validation in `trial.json`. The first three are
//! written atomically and never changed. Start reading at [`Store::write`].

use std::fs::{DirBuilder, File, OpenOptions, TryLockError};
use std::io::{self, Write as _};
use std::os::unix::fs::{DirBuilderExt as _, MetadataExt as _, OpenOptionsExt as _, lchown};
use std::path::{Path, PathBuf};

use jiff::Timestamp;
use serde::{Deserialize, Serialize};
use serde_json::json;
use understudy_config::{Capture, Pair};
use understudy_core::{KeptSnapshot, RecoveryPoint};

use crate::context::state_file::{PRIVATE, load, replace};
use crate::manifests::manifest::{Fault, Manifest};
use crate::manifests::sealed::{SealError, check_key, seal};

/// The format of a version's files. Versions in a newer format are ignored.
const FORMAT: u32 = 1;

const OBJECTS: &str = "objects";
const RESOURCE: &str = "resource.json";
const VERSION: &str = "version.json";
const TRIAL: &str = "trial.json";
/// Beside the versions. It has the name of the last recovery point.
const LAST_POINT: &str = "last-point";

/// Marks a version that is being written, or that a crash left incomplete.
const UNNAMED: &str = "new";

/// The objects at one point in time.
#[derive(Debug, Clone, Default, PartialEq)]
pub(super) struct Export {
    /// Namespace, Secrets, ConfigMaps, claims and volumes.
    pub(super) objects: Vec<Manifest>,
    /// The resource of Nexus, and its related objects.
    pub(super) workload: Vec<Manifest>,
}

/// A stored export.
#[derive(Debug, Clone, PartialEq, Serialize)]
pub struct Version {
    /// The name of its directory. Names sort by age.
    pub name: String,
    pub taken: Timestamp,
    /// What was different from the version before, without any value of a Secret.
    pub changes: Vec<String>,
    pub trial: Validation,
}

impl Version {
    /// Whether it is validated, and was exported by that time. The newest such version is that of a snapshot.
    pub(super) fn was_current_at(&self, time: Timestamp) -> bool {
        self.taken <= time && matches!(self.trial, Validation::Proven { .. })
    }
}

/// When a recovery point or a kept snapshot was taken.
pub(super) fn time_of_snapshot(name: &str) -> Option<Timestamp> {
    let of_kept = || Timestamp::from_second(KeptSnapshot::named(name)?.taken_s.try_into().ok()?).ok();
    RecoveryPoint::named(name).map_or_else(of_kept, |point| Timestamp::from_millisecond(point.taken_ms).ok())
}

/// The result of validating a version at the standby site.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case", tag = "result")]
pub enum Validation {
    Untried,
    /// The API server would accept every object.
    Proven {
        at: Timestamp,
    },
    /// It would refuse one, or could not be reached.
    Refused {
        why: String,
    },
}

/// `version.json`.
#[derive(Serialize, Deserialize)]
struct Metadata {
    format: u32,
    taken: Timestamp,
    changes: Vec<String>,
}

/// The versions of a pair, the newest first. A failover uses none that cannot be read.
pub fn versions(pair: &Pair, state: &Path) -> Vec<Version> {
    let folder = folder_of(pair, state);
    names(&folder).into_iter().map(|name| read(&folder, name)).collect()
}

/// Checks that the current user may read the versions. Otherwise there would silently seem to be none.
///
/// # Errors
/// [`Fault`] if not.
pub fn may_read(state: &Path) -> Result<(), Fault> {
    let exports = state.join("exports");
    match std::fs::read_dir(&exports) {
        Err(error) if error.kind() == io::ErrorKind::PermissionDenied => {
            let message = format!("{} cannot be read: {error}", exports.display());
            Err(Fault::new(message, "run this as the daemon's user or as root"))
        }
        _ => Ok(()),
    }
}

/// The settings of `pair`, with the paths of a version instead of the user's files.
pub(super) fn with_version(pair: &Pair, state: &Path, name: &str) -> Pair {
    let (mut pair, version) = (pair.clone(), folder_of(pair, state).join(name));
    pair.restore.iter_mut().for_each(|restore| restore.bundle = version.join(OBJECTS));
    pair.deploy.iter_mut().for_each(|deploy| deploy.manifest = version.join(RESOURCE));
    pair
}

/// Why the versions of `pair` are protected by file permissions alone, or cannot be written.
pub fn unprotected(pair: &Pair) -> Option<Fault> {
    let capture = pair.restore.as_ref()?.capture.as_ref()?;
    let Some(key) = &capture.encryption_key else {
        let message = "exported Secrets are stored unencrypted: only file permissions protect them";
        return Some(Fault::new(message, "to encrypt them, add encryption_key: file:PATH"));
    };
    let unusable = check_key(key).err()?;
    Some(Fault::new(format!("nothing can be exported: {unusable}"), unusable.remedy()))
}

fn folder_of(pair: &Pair, state: &Path) -> PathBuf {
    state.join("exports").join(&pair.name)
}

/// The newest first.
fn names(folder: &Path) -> Vec<String> {
    let entries = std::fs::read_dir(folder).into_iter().flatten().flatten();
    let mut names: Vec<String> = entries.filter_map(|entry| entry.file_name().into_string().ok()).collect();
    names.retain(|name| number_of(name).is_some());
    names.sort_by_key(|name| std::cmp::Reverse(number_of(name)));
    names
}

/// Versions are numbered, because a clock may be set back.
fn number_of(name: &str) -> Option<u64> {
    name.split_once('-')?.0.parse().ok()
}

fn read(folder: &Path, name: String) -> Version {
    let label = match load::<Metadata>(&folder.join(&name).join(VERSION)) {
        Ok(label) if label.format > FORMAT => Err("a newer release of understudy has written it".into()),
        label => label.map_err(|error| error.to_string()),
    };
    match label {
        Ok(Metadata { taken, changes, .. }) => {
            let trial = load(&folder.join(&name).join(TRIAL)).unwrap_or(Validation::Untried);
            Version { name, taken, changes, trial }
        }
        Err(why) => {
            let trial = Validation::Refused { why: format!("it cannot be read: {why}") };
            Version { name, taken: Timestamp::UNIX_EPOCH, changes: Vec::new(), trial }
        }
    }
}

/// The writers' lock, until this is dropped.
#[derive(Debug)]
pub(super) struct Lock(File);

/// Closing the file is not enough: a child process that is just being started shares it, and would keep the lock.
impl Drop for Lock {
    fn drop(&mut self) {
        if let Err(error) = self.0.unlock() {
            tracing::debug!(%error, "failed to release the lock of the exports");
        }
    }
}

/// Where versions of one pair are written.
#[derive(Debug, Clone)]
pub(super) struct Store {
    state: PathBuf,
    folder: PathBuf,
    capture: Capture,
}

impl Store {
    /// `None` if the pair has no `restore.capture`.
    pub(super) fn of(pair: &Pair, state: &Path) -> Option<Self> {
        let capture = pair.restore.as_ref()?.capture.clone()?;
        Some(Self { state: state.to_owned(), folder: folder_of(pair, state), capture })
    }

    /// Held by one writer at a time: the daemon, or an operator.
    ///
    /// # Errors
    /// [`Fault`] if another writer holds the lock, or the state directory cannot be written.
    pub(super) fn lock(&self) -> Result<Lock, Fault> {
        self.make_folders()?;
        let file = File::open(&self.folder).map_err(|error| unwritable(&self.folder, &error))?;
        match file.try_lock() {
            Ok(()) => Ok(Lock(file)),
            Err(TryLockError::WouldBlock) => {
                Err(Fault::new("the objects are being exported by another process", "try again in a minute"))
            }
            Err(TryLockError::Error(error)) => Err(unwritable(&self.folder, &error)),
        }
    }

    /// The last recovery point that a daemon has begun with this state directory.
    pub(super) fn last_point(&self) -> Option<RecoveryPoint> {
        RecoveryPoint::named(&std::fs::read_to_string(self.folder.join(LAST_POINT)).ok()?)
    }

    /// Without a flush, because it is written each minute. If the note is lost, an upgrade counts from its export.
    pub(super) fn note_point(&self, point: RecoveryPoint) {
        drop(self.make_folders());
        let path = self.folder.join(LAST_POINT);
        let file = OpenOptions::new().write(true).create(true).truncate(true).mode(PRIVATE).open(path);
        drop(file.and_then(|mut file| file.write_all(point.to_string().as_bytes())));
    }

    fn make_folders(&self) -> Result<(), Fault> {
        let exports = self.folder.parent().unwrap_or(&self.state);
        [exports, &self.folder]
            .into_iter()
            .try_for_each(|folder| self.make(folder).map_err(|error| unwritable(folder, &error)))
    }

    fn make(&self, folder: &Path) -> io::Result<()> {
        match DirBuilder::new().mode(0o700).create(folder) {
            Ok(()) => self.give_to_daemon(folder),
            Err(error) if error.kind() == io::ErrorKind::AlreadyExists => Ok(()),
            Err(error) => Err(error),
        }
    }

    /// Stores a new version atomically.
    ///
    /// # Errors
    /// [`Fault`] if it cannot be encrypted or written.
    pub(super) fn write(&self, export: &Export, changes: Vec<String>, taken: Timestamp) -> Result<Version, Fault> {
        let number = names(&self.folder).first().and_then(|name| number_of(name)).unwrap_or(0) + 1;
        let name = format!("{number:06}-{}", taken.strftime("%Y%m%dT%H%M%SZ"));
        let label = Metadata { format: FORMAT, taken, changes };
        let files = self.files(export, &label)?;
        let unnamed = self.folder.join(UNNAMED);
        self.put(&unnamed, &files, &self.folder.join(&name)).map_err(|error| unwritable(&unnamed, &error))?;
        Ok(Version { name, taken, changes: label.changes, trial: Validation::Untried })
    }

    /// The files of a version, each with its content as it is stored.
    fn files(&self, export: &Export, label: &Metadata) -> Result<Vec<(String, Vec<u8>)>, Fault> {
        let of_object = |n, manifest: &Manifest| format!("{OBJECTS}/{n:03}-{}.json", manifest.kind.to_lowercase());
        let objects = export.objects.iter().enumerate().map(|(n, one)| (of_object(n, one), one.object.clone()));
        let workload = match &export.workload[..] {
            [] => None,
            [resource] => Some(resource.object.clone()),
            all => Some(
                json!({ "apiVersion": "v1", "kind": "List", "items": all.iter().map(|one| &one.object).collect::<Vec<_>>() }),
            ),
        };
        let mut files = vec![(VERSION.to_owned(), json!(label).to_string().into_bytes())];
        for (file, object) in objects.chain(workload.map(|object| (RESOURCE.to_owned(), object))) {
            let text = object.to_string().into_bytes();
            let content = match &self.capture.encryption_key {
                Some(key) => seal(&text, key).map_err(|error: SealError| Fault::new(&error, error.remedy()))?,
                None => text,
            };
            files.push((file, content));
        }
        Ok(files)
    }

    fn put(&self, unnamed: &Path, files: &[(String, Vec<u8>)], named: &Path) -> io::Result<()> {
        match std::fs::remove_dir_all(unnamed) {
            Err(error) if error.kind() != io::ErrorKind::NotFound => return Err(error),
            _ => {}
        }
        let objects = unnamed.join(OBJECTS);
        DirBuilder::new().recursive(true).mode(0o700).create(&objects)?;
        for (file, content) in files {
            let mut file = OpenOptions::new().write(true).create_new(true).mode(PRIVATE).open(unnamed.join(file))?;
            file.write_all(content)?;
            file.sync_all()?;
        }
        self.give_to_daemon(unnamed)?;
        File::open(objects)?.sync_all()?;
        File::open(unnamed)?.sync_all()?;
        std::fs::rename(unnamed, named)?;
        File::open(&self.folder)?.sync_all()
    }

    /// An administrator may run `understudy capture` as root, and the daemon must still be able to read the result.
    fn give_to_daemon(&self, path: &Path) -> io::Result<()> {
        if !rustix::process::geteuid().is_root() {
            return Ok(());
        }
        let daemon = std::fs::metadata(&self.state)?;
        lchown(path, Some(daemon.uid()), Some(daemon.gid()))?;
        if path.is_dir() {
            for entry in std::fs::read_dir(path)? {
                self.give_to_daemon(&entry?.path())?;
            }
        }
        Ok(())
    }

    /// Stores the result of a version's validation.
    ///
    /// # Errors
    /// [`Fault`] if that is not possible.
    pub(super) fn note(&self, version: &Version) -> Result<(), Fault> {
        let path = self.folder.join(&version.name).join(TRIAL);
        let written = replace(&path, json!(version.trial).to_string().as_bytes(), PRIVATE);
        written.and_then(|()| self.give_to_daemon(&path)).map_err(|error| unwritable(&path, &error))
    }

    /// How many of the newest versions are kept.
    pub(super) fn keep(&self) -> usize {
        usize::try_from(self.capture.keep).unwrap_or(usize::MAX)
    }

    /// Removes old versions. The newest validated version is always kept, and that of each recovery point.
    ///
    /// - `versions`: all, the newest first.
    pub(super) fn prune(&self, versions: &mut Vec<Version>, points: &[Timestamp]) {
        let keep = self.keep();
        let proven = versions.iter().position(|version| matches!(version.trial, Validation::Proven { .. }));
        let of_point = |point: &Timestamp| versions.iter().position(|version| version.was_current_at(*point));
        let of_points: Vec<usize> = points.iter().filter_map(of_point).collect();
        let mut at = 0;
        versions.retain(|version| {
            let stays = at < keep || Some(at) == proven || of_points.contains(&at);
            at += 1;
            // One that cannot be removed now is removed the next time.
            stays || std::fs::remove_dir_all(self.folder.join(&version.name)).is_err()
        });
    }
}

fn unwritable(path: &Path, error: &io::Error) -> Fault {
    let remedy = match error.kind() {
        io::ErrorKind::PermissionDenied => "run this as the daemon's user or as root",
        io::ErrorKind::NotFound => "start the daemon first: its state directory is missing",
        _ => "see that the disk has room and can be written",
    };
    Fault::new(format!("{} cannot be written: {error}", path.display()), remedy)
}

#[cfg(test)]
mod tests;
