//! The content of a block image: the data directory of a Nexus.
//!
//! In: the writes of a running Nexus. Out: [`Content`], a value that can be copied, compared and partly lost, as with
//! snapshots and mirrors. A [`Volume`] is the image's head at one site; its [`Disk`] holds the current fault. Start at
//! [`Volume`].

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard};
use std::time::Duration;

use bytes::Bytes;
use data_encoding::HEXLOWER;
use tokio::sync::Notify;
use tokio::time::Instant;
use understudy_clients::clock;
use understudy_clients::nexus::canaries;
use uuid::Uuid;

/// The password of a Nexus that was started with `nexus.security.randompassword=false`.
pub const ADMIN_PASSWORD: &str = "admin123";

/// Of the newest data that a block snapshot misses, 7 tenths are absent entirely; the rest is listed with its length
/// but has no bytes. Measured: 21.9 s of 31.4 s.
const MISSING_TENTHS: u32 = 7;

/// One stored file of a repository.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Artifact {
    /// `None`: the database knows it, the blob is gone; it is served as 200 without a body.
    pub bytes: Option<Bytes>,
    pub length: usize,
    pub content_type: String,
    pub digests: Digests,
    /// When the upload was acknowledged.
    pub written: Instant,
    /// The same time as clients see it, in seconds since the epoch.
    pub modified: i64,
}

/// The checksums that Nexus reports for a file.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Digests {
    pub sha1: String,
    pub sha256: String,
    pub sha512: String,
}

impl Artifact {
    /// An artifact right after its upload.
    pub fn new(bytes: Bytes, content_type: &str) -> Self {
        let digest = |algorithm| HEXLOWER.encode(ring::digest::digest(algorithm, &bytes).as_ref());
        Self {
            length: bytes.len(),
            content_type: content_type.to_owned(),
            digests: Digests {
                sha1: digest(&ring::digest::SHA1_FOR_LEGACY_USE_ONLY),
                sha256: digest(&ring::digest::SHA256),
                sha512: digest(&ring::digest::SHA512),
            },
            bytes: Some(bytes),
            written: Instant::now(),
            modified: clock::timestamp().as_second(),
        }
    }
}

/// The files that the clean-up policy matches.
pub const EXPIRED: &str = "raw/expired/";

/// The task that deletes them. Times are in seconds since the epoch.
#[derive(Debug, Clone, Copy, PartialEq, Eq, serde::Serialize, serde::Deserialize)]
pub struct Cleanup {
    pub is_enabled: bool,
    pub due_s: i64,
    pub last_run_s: Option<i64>,
}

/// What `understudy init` creates in Nexus, besides the repository for the canaries.
#[derive(Debug, Clone, PartialEq, Eq, serde::Serialize, serde::Deserialize)]
pub struct DaemonObjects {
    /// The blob store of the repository for the canaries.
    pub canary_store: String,
    /// Whether the task that compacts the canaries' own blob store exists.
    pub has_task: bool,
    /// The password that Nexus accepted before the daemon's user was removed.
    pub removed_password: Option<String>,
}

impl Default for DaemonObjects {
    fn default() -> Self {
        Self { canary_store: canaries::BLOB_STORE.into(), has_task: true, removed_password: None }
    }
}

/// Everything a data directory holds.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Content {
    /// The format of each repository, by name. All are hosted.
    pub repositories: BTreeMap<String, String>,
    /// By `REPOSITORY/PATH`.
    pub artifacts: BTreeMap<String, Artifact>,
    pub node_id: String,
    /// `db/frozen.marker` is there: the next start is read-only.
    pub frozen_marker: bool,
    /// The daily clean-up, if the repository `raw` has a policy.
    pub cleanup: Option<Cleanup>,
    pub admin_password: String,
    pub daemon_objects: DaemonObjects,
    /// A counter that tests raise to distinguish states of the data.
    pub generation: u64,
    /// The newest Nexus that has opened it: 76 for 3.76.
    pub release: u32,
    /// The file system has room for only a few more uploads. So has each snapshot, clone and copy of it.
    pub is_nearly_full: bool,
    pub access: Access,
}

/// Who may read and write.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, serde::Serialize, serde::Deserialize)]
pub struct Access {
    /// Anonymous users may read nothing.
    pub needs_login: bool,
    /// The user of the container may not write to the directory of the users' blob store.
    pub is_store_unwritable: bool,
}

impl Default for Content {
    /// An empty data directory, as a first start makes it.
    fn default() -> Self {
        Self {
            repositories: BTreeMap::new(),
            artifacts: BTreeMap::new(),
            node_id: Uuid::new_v4().simple().to_string().to_uppercase(),
            frozen_marker: false,
            cleanup: None,
            admin_password: ADMIN_PASSWORD.to_owned(),
            daemon_objects: DaemonObjects::default(),
            generation: 0,
            release: 0,
            is_nearly_full: false,
            access: Access::default(),
        }
    }
}

impl Content {
    /// Runs the clean-up if it is due, or overdue.
    pub(crate) fn run_tasks(&mut self) {
        let now_s = || clock::timestamp().as_second();
        if let Some(task) = self.cleanup.as_mut().filter(|task| task.is_enabled && task.due_s <= now_s()) {
            (task.due_s, task.last_run_s) = (now_s() + 86_400, Some(now_s()));
            self.artifacts.retain(|path, _| !path.starts_with(EXPIRED));
        }
    }

    /// What a block snapshot sees when the last `unwritten` of uploads had not reached the device.
    pub fn as_the_device_has_it(&self, unwritten: Duration) -> Self {
        let mut seen = self.clone();
        seen.artifacts.retain(|_, artifact| artifact.written.elapsed() >= unwritten * MISSING_TENTHS / 10);
        for artifact in seen.artifacts.values_mut() {
            if artifact.written.elapsed() < unwritten {
                artifact.bytes = None;
            }
        }
        seen
    }

    /// What is left after SIGKILL: uploads acknowledged within `unsaved` are gone.
    pub fn forget_younger_than(&mut self, unsaved: Duration) {
        self.artifacts.retain(|_, artifact| artifact.written.elapsed() >= unsaved);
    }

    /// A partial copy: of `all` parts, those that are `there` come from `newer`, the others from `older`.
    pub fn mixture(older: &Self, newer: &Self, all: u64, there: impl Fn(u64) -> bool) -> Self {
        let copied = |key: &str| {
            let place: u64 = key.bytes().map(u64::from).sum();
            there(place % all.max(1))
        };
        let mut mixed = if there(0) { newer.clone() } else { older.clone() };
        mixed.artifacts = newer
            .artifacts
            .iter()
            .filter(|(key, _)| copied(key))
            .chain(older.artifacts.iter().filter(|(key, _)| !copied(key)))
            .map(|(key, artifact)| (key.clone(), artifact.clone()))
            .collect();
        mixed
    }
}

/// What is wrong with the disk under a volume.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Disk {
    Sound,
    /// No space left, since then.
    Full(Instant),
    /// Writes hang (`fsfreeze`), since then; heals completely.
    Hung(Instant),
    /// Remounted read-only by the kernel, since then.
    ReadOnly(Instant),
}

/// The head of an image at one site. Clones are the same volume.
#[derive(Clone)]
pub struct Volume {
    state: Arc<Mutex<State>>,
    changed: Arc<Notify>,
}

struct State {
    content: Content,
    disk: Disk,
}

impl Default for Volume {
    fn default() -> Self {
        Self::new(Content::default())
    }
}

impl Volume {
    pub fn new(content: Content) -> Self {
        let state = State { content, disk: Disk::Sound };
        Self { state: Arc::new(Mutex::new(state)), changed: Arc::default() }
    }

    fn lock(&self) -> MutexGuard<'_, State> {
        self.state.lock().expect("no panic while held")
    }

    /// A copy of all that is on it now.
    pub fn content(&self) -> Content {
        self.lock().content.clone()
    }

    /// Reads without copying.
    pub fn read<T>(&self, inspect: impl FnOnce(&Content) -> T) -> T {
        inspect(&self.lock().content)
    }

    /// Writes regardless of disk faults: the caller has checked [`Volume::disk`].
    pub fn write<T>(&self, change: impl FnOnce(&mut Content) -> T) -> T {
        change(&mut self.lock().content)
    }

    pub fn disk(&self) -> Disk {
        self.lock().disk
    }

    /// Breaks or repairs the disk, and wakes the tasks that wait for it.
    pub fn set_disk(&self, disk: Disk) {
        self.lock().disk = disk;
        self.changed.notify_waiters();
    }

    /// Other blocks, or a larger file system, have replaced what was full.
    pub fn clear_full(&self) {
        if matches!(self.disk(), Disk::Full(_)) {
            self.set_disk(Disk::Sound);
        }
    }

    /// Grows the file system, as after its claim was expanded.
    pub fn grow(&self) {
        self.write(|content| content.is_nearly_full = false);
        self.clear_full();
    }

    /// Returns when the disk is no longer hung.
    pub async fn until_not_hung(&self) {
        loop {
            let changed = self.changed.notified();
            if !matches!(self.disk(), Disk::Hung(_)) {
                return;
            }
            changed.await;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_block_snapshot_misses_the_youngest_and_empties_the_next() {
        let second = Duration::from_secs(1);
        let mut content = Content::default();
        for (name, age) in [("r/young", 5), ("r/middle", 25), ("r/old", 40)] {
            let mut artifact = Artifact::new(Bytes::from_static(b"x"), "text/plain");
            artifact.written -= second * age;
            content.artifacts.insert(name.to_owned(), artifact);
        }

        let seen = content.as_the_device_has_it(second * 32);

        assert!(!seen.artifacts.contains_key("r/young"));
        assert_eq!(seen.artifacts["r/middle"].bytes, None);
        assert_eq!(seen.artifacts["r/middle"].length, 1);
        assert!(seen.artifacts["r/old"].bytes.is_some());
    }

    #[test]
    fn a_mixture_is_neither_the_older_nor_the_newer_content() {
        let stamped = |text: &'static [u8]| {
            let mut content = Content::default();
            for name in ["r/a", "r/b", "r/c", "r/d"] {
                content.artifacts.insert(name.to_owned(), Artifact::new(text.into(), "text/plain"));
            }
            content
        };
        let (older, newer) = (stamped(b"old"), stamped(b"new"));

        let mixed = Content::mixture(&older, &newer, 4, |part| part < 2);

        let texts: Vec<_> = mixed.artifacts.values().map(|artifact| artifact.bytes.clone().unwrap()).collect();
        assert!(texts.contains(&Bytes::from_static(b"old")));
        assert!(texts.contains(&Bytes::from_static(b"new")));
    }
}
