//! The requests to the [helper](super::helper). `helper/operations.py` has the same table, and the fake Ceph reads these types.

use serde::{Deserialize, Serialize};
use serde_json::Value;
use understudy_core::ImageName;

use super::mirroring::parts;
use crate::rbd_output::Info;

/// What to do, and with which pool or image.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct Request {
    #[serde(flatten)]
    pub op: Op,
    #[serde(flatten)]
    pub target: Target,
}

/// A pool, an image by its name, or one by its id. What a request does not need is empty.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
pub struct Target {
    pub pool: String,
    pub namespace: String,
    pub image: String,
    pub id: String,
    pub data_pool: Option<String>,
    pub prefix: String,
    pub object_bytes: u64,
    /// The attempt that a write belongs to.
    pub attempt: Option<String>,
}

/// `at` names the snapshot to read, or else the image is read. `since` names the one that changes are counted from. `ranges` have a
/// first byte and an end, and `seconds` limit the time.
#[derive(Debug, Clone, Serialize, Deserialize)]
#[serde(tag = "op", rename_all = "snake_case")]
pub enum Op {
    /// Fails unless the cluster has the image.
    Find,
    /// `rbd ls`.
    Images { as_new_client: bool },
    /// `rbd info`.
    Info,
    /// `rbd snap ls --all`.
    Snapshots,
    /// `rbd mirror image status`.
    Status,
    /// `rbd status`.
    Watchers,
    /// `rbd image-meta get`.
    Metadata { key: String },
    /// A command of `ceph`.
    Monitor { command: Value },
    /// Which clients answer a notification.
    Ping { seconds: f64 },
    /// Checksums of objects. These ranges are of their numbers.
    Sums { snapshot: Option<u64>, ranges: Vec<(u64, u64)>, unit: Unit, pace: Pace },
    /// A checksum of each range.
    RangeSums { ranges: Vec<(u64, u64)> },
    /// `rbd diff --whole-object`.
    ChangedObjects { at: Option<String>, since: Option<String> },
    /// `rbd diff` from an offset on.
    Scan { at: Option<String>, since: Option<String>, from: u64, seconds: u64 },
    /// `rbd diff` of a clone, by listing its objects.
    Changes { at: Option<String>, since: String, seconds: u64 },
    /// `rbd export-diff` within ranges.
    Export { at: Option<String>, since: Option<String>, ranges: Vec<(u64, u64)> },
    /// `rbd snap create`. It needs no attempt, like the next six.
    CreateSnapshot { name: String },
    /// `rbd snap rm`.
    RemoveSnapshot { name: String },
    /// `rbd mirror image snapshot`.
    MirrorSnapshot,
    /// `rbd image-meta set`.
    SetMetadata { key: String, value: String },
    /// `rbd clone` with the features of a holder. `name` is in the same pool, here and below.
    MakeHolder { snapshot: String, name: String },
    /// `rbd rename`.
    Rename { name: String },
    /// `rbd rm`.
    Remove,
    /// Makes the attempt the only one whose writes can land.
    Begin,
    /// Opens the image for the attempt. The next three do so too.
    OpenImage,
    /// `rbd import-diff`. The diff follows the request.
    Write,
    /// `rbd image-meta remove`. A missing key is no error.
    RemoveMetadata { key: String },
    /// `rbd snap create`.
    TakeSnapshot { name: String },
    /// Waits for all writes, and closes the image.
    CloseImage,
    /// Writes the bytes that the image has. It needs no attempt.
    Rewrite { ranges: Vec<(u64, u64)>, pace: Pace },
}

/// What the OSDs compute a checksum of.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Unit {
    /// An object.
    Object,
    /// Each 4 KiB of an object. The sum of a block of zeros is 0.
    Block,
}

/// The limits of one call. It does as much of its work as they allow, in order.
#[derive(Debug, Clone, Copy, Serialize, Deserialize)]
pub struct Pace {
    /// No more work is begun after this time.
    pub seconds: u64,
    pub bytes_per_second: u64,
}

/// An image at one site.
#[derive(Debug, Clone, Copy)]
pub struct Image<'a> {
    pub name: &'a ImageName,
    pub info: &'a Info,
}

impl Op {
    /// For `POOL` or `POOL/NAMESPACE`.
    pub(super) fn of_pool(self, pool: &str) -> Request {
        let (pool, namespace) = pool.split_once('/').unwrap_or((pool, ""));
        Request { op: self, target: Target { pool: pool.into(), namespace: namespace.into(), ..Target::default() } }
    }

    pub(super) fn of(self, target: impl Into<Target>) -> Request {
        Request { op: self, target: target.into() }
    }
}

impl From<&ImageName> for Target {
    fn from(name: &ImageName) -> Self {
        let [pool, namespace, image] = parts(name).map(String::from);
        Self { pool, namespace, image, ..Self::default() }
    }
}

impl From<Image<'_>> for Target {
    fn from(Image { name, info }: Image<'_>) -> Self {
        Self {
            id: info.id.clone(),
            data_pool: info.data_pool.clone(),
            prefix: info.object_prefix.clone(),
            object_bytes: info.object_bytes,
            ..name.into()
        }
    }
}

impl Target {
    /// The pool or the image, as `rbd` names it.
    pub fn name(&self) -> String {
        let parts = [&self.pool, &self.namespace, &self.image].map(String::as_str);
        Vec::from_iter(parts.into_iter().filter(|part| !part.is_empty())).join("/")
    }
}
