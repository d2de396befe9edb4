//! What is known at the standby site of the mirrored images, and which snapshot a forced promote would leave (S8).

use std::collections::BTreeMap;
use std::ops::RangeBounds;

use serde::{Deserialize, Serialize};

use super::names::ImageName;
use super::recovery::{KeptSnapshot, RecoveryPoint};
use super::time::signed;

/// The image name used for storage without `rbd`, which has no known images: a single copy with one timestamp.
pub const COPY: &str = "copy";

/// The images of a pair as seen at this site in one reading.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize, schemars::JsonSchema)]
pub struct MirrorFacts {
    /// One entry for each image.
    pub images: Vec<ImageFacts>,
}

/// One image as seen at this site in one reading.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, schemars::JsonSchema)]
pub struct ImageFacts {
    /// The image that was read.
    pub image: ImageName,
    /// `mirroring.primary` of `rbd info`: the only reliable test of the role.
    pub primary: bool,
    /// `primary_snap_id` of the newest complete copy of a snapshot of the primary; none before the first full sync.
    pub newest_complete: Option<u64>,
    /// `primary_snap_id` of a copy that is under way.
    pub syncing: Option<u64>,
    /// The objects copied so far and the total, for the sync under way, if known.
    pub progress: Option<(u64, u64)>,
    /// When the primary took `newest_complete`, by its own clock, in milliseconds since the Unix epoch, if this reading
    /// shows it.
    pub source_time_ms: Option<i64>,
    /// An unfinished forced promotion left its marker as the newest snapshot. The image must be examined before a
    /// promotion.
    pub orphan: bool,
    /// The mirror daemon of the other site runs and reports that its image is primary. It may be half a minute old.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub peer_primary: bool,
    /// A demotion is being copied. Until that is complete, a promotion with or without force would leave a mixture of
    /// old and new data (X5).
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub half_demoted: bool,
    /// The newest complete mirror snapshot is a demotion, of either site.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub demoted: bool,
    /// The image's id, if Ceph reports it. It changes with a resync.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub id: Option<String>,
    /// The newest recovery point that is complete here.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub recovery: Option<RecoveryPoint>,
    /// All of them, oldest first. Earlier releases did not list them.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub points: Vec<RecoveryPoint>,
    /// The snapshots that returns have kept, oldest first.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub kept: Vec<KeptSnapshot>,
    /// Those of `points` that the image no longer has, and that are held at this site.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub held_only: Vec<RecoveryPoint>,
    /// rbd-mirror reports a split-brain: the image was demoted after the other one had been promoted by force, and never follows it.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub split_brain: bool,
    /// There is no such image at this site.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub gone: bool,
}

impl ImageFacts {
    /// An image of which nothing but its name is known.
    pub fn named(image: ImageName) -> Self {
        Self {
            image,
            primary: false,
            newest_complete: None,
            syncing: None,
            progress: None,
            source_time_ms: None,
            orphan: false,
            peer_primary: false,
            half_demoted: false,
            demoted: false,
            id: None,
            recovery: None,
            points: Vec::new(),
            kept: Vec::new(),
            held_only: Vec::new(),
            split_brain: false,
            gone: false,
        }
    }

    /// The same, with the points that are `held`, oldest first.
    pub fn with_held(self, held: &[RecoveryPoint]) -> Self {
        let held_only = held.iter().copied().filter(|point| !self.points.contains(point)).collect();
        let recovery = self.recovery.or(held.last().copied());
        Self { points: RecoveryPoint::merged(self.points, held), held_only, recovery, ..self }
    }
}

/// When the remote site took its snapshots. This can be read only while that site is up, so it is recorded.
///
/// Stored as lists of pairs: serde cannot read a map with numeric keys inside a tagged enum.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
#[serde(from = "BTreeMap<ImageName, Vec<(u64, i64)>>", into = "BTreeMap<ImageName, Vec<(u64, i64)>>")]
pub struct SourceTimes(pub BTreeMap<ImageName, BTreeMap<u64, i64>>);

/// How many snapshots' times are kept for each image. A promote leaves the newest complete one or the one before it.
const KEPT: usize = 16;

impl From<BTreeMap<ImageName, Vec<(u64, i64)>>> for SourceTimes {
    fn from(lists: BTreeMap<ImageName, Vec<(u64, i64)>>) -> Self {
        Self(lists.into_iter().map(|(image, times)| (image, times.into_iter().collect())).collect())
    }
}

impl From<SourceTimes> for BTreeMap<ImageName, Vec<(u64, i64)>> {
    fn from(times: SourceTimes) -> Self {
        times.0.into_iter().map(|(image, times)| (image, times.into_iter().collect())).collect()
    }
}

impl SourceTimes {
    /// Whether `time_ms` is later than the known time of this snapshot, if any.
    pub fn is_newer(&self, image: &ImageName, snapshot: u64, time_ms: i64) -> bool {
        self.get(image, snapshot).is_none_or(|known| time_ms > known)
    }

    /// The snapshot of `copy` that a forced promotion would leave, or the newest one before it whose time is known.
    pub(super) fn left_by_promotion(&self, copy: &ImageFacts) -> Option<(u64, i64)> {
        let newest = copy.newest_complete?;
        match copy.syncing {
            Some(_) => self.latest(&copy.image, ..newest),
            None => self.latest(&copy.image, ..=newest),
        }
    }

    /// Records when the primary took `snapshot`. The latest of several reported times counts. Each comes from a status
    /// that was read before the snapshots were listed, so it is never later than the real time.
    pub fn learn(&mut self, image: &ImageName, snapshot: u64, time_ms: i64) {
        if !self.is_newer(image, snapshot, time_ms) {
            return;
        }
        let times = self.0.entry(image.clone()).or_default();
        times.insert(snapshot, time_ms);
        while times.len() > KEPT {
            times.pop_first();
        }
    }

    /// The clock error has shrunk by `ms`. The known times came from the earlier clock, so each snapshot may be that
    /// much older than it seems. Returns the newest affected snapshot of each image.
    pub fn distrust(&mut self, ms: u64) -> BTreeMap<ImageName, u64> {
        let by = signed(ms);
        self.0.values_mut().flat_map(BTreeMap::values_mut).for_each(|at| *at = at.saturating_sub(by));
        self.0.iter().filter_map(|(image, times)| Some((image.clone(), *times.keys().next_back()?))).collect()
    }

    /// Forgets the times of every image that has a snapshot after `latest_ms`, because they came from a clock that runs
    /// ahead. Returns the newest such snapshot of each image.
    pub fn forget_after(&mut self, latest_ms: i64) -> BTreeMap<ImageName, u64> {
        let mut forgotten = BTreeMap::new();
        for (image, times) in &mut self.0 {
            if let Some((snapshot, _)) = times.iter().rev().find(|(_, at)| **at > latest_ms) {
                forgotten.insert(image.clone(), *snapshot);
                times.clear();
            }
        }
        forgotten
    }

    /// When the primary took `snapshot`.
    pub fn get(&self, image: &ImageName, snapshot: u64) -> Option<i64> {
        self.0.get(image)?.get(&snapshot).copied()
    }

    /// The newest of `snapshots` whose time is known.
    pub(crate) fn latest(&self, image: &ImageName, snapshots: impl RangeBounds<u64>) -> Option<(u64, i64)> {
        self.0.get(image)?.range(snapshots).next_back().map(|(id, at)| (*id, *at))
    }
}

/// The timestamp of a copy whose age a slow hook reports in whole seconds. It filters out rounding noise, because each
/// advance of the timestamp counts as a sign of life (S4).
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct CopyTime {
    accepted_ms: Option<i64>,
    /// The time of an earlier reading, and the copy's timestamp in it.
    earlier: Option<(u64, i64)>,
    /// The copy advanced between the last two compared readings.
    is_advancing: bool,
}

impl CopyTime {
    /// The smallest change that counts as an advance, and the time between two readings that are compared.
    const ADVANCE_MS: i64 = 5_000;
    /// The reported timestamp of an unchanged copy varies by up to this much.
    const ROUNDING_MS: i64 = 2_000;

    /// Applies a reading made at `at_ms` (`Now::boot_ms`) with the timestamp `as_of_ms`, and returns the timestamp to
    /// use. An older timestamp is accepted at once, a newer one only if the copy is advancing.
    pub fn read(&mut self, at_ms: u64, as_of_ms: i64) -> i64 {
        let (since_ms, then_ms) = *self.earlier.get_or_insert((at_ms, as_of_ms));
        if signed(at_ms.saturating_sub(since_ms)) >= Self::ADVANCE_MS {
            self.is_advancing = as_of_ms.saturating_sub(then_ms) > Self::ROUNDING_MS;
            self.earlier = Some((at_ms, as_of_ms));
        }
        let accepted_ms = self.accepted_ms.get_or_insert(as_of_ms);
        let ahead_ms = as_of_ms.saturating_sub(*accepted_ms);
        if ahead_ms < -Self::ADVANCE_MS || ahead_ms > Self::ADVANCE_MS && self.is_advancing {
            *accepted_ms = as_of_ms;
        }
        *accepted_ms
    }
}

/// The snapshot whose content a forced promote of one image would leave.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, schemars::JsonSchema)]
pub struct ImagePoint {
    /// The image of this point.
    pub image: ImageName,
    /// Its newest complete snapshot, by the primary's id.
    pub newest_complete: Option<u64>,
    /// Whether a sync is under way, so that the snapshot *before* the newest complete one counts.
    pub mid_sync: bool,
    /// The snapshot that counts, by the primary's id. A promotion leaves it, or a newer one whose time is unknown.
    pub snapshot: Option<u64>,
    /// When the primary took it, in milliseconds since the Unix epoch, by the primary's clock; none = the loss has no
    /// bound.
    pub source_time_ms: Option<i64>,
}

impl ImagePoint {
    /// What a clone of a recovery point holds.
    pub fn cloned(image: ImageName, point: RecoveryPoint) -> Self {
        let source_time_ms = Some(point.taken_ms);
        Self { image, newest_complete: None, mid_sync: false, snapshot: None, source_time_ms }
    }

    /// Whether a promotion would leave the data of `named`, with the same or a later time. The known time of a snapshot
    /// can improve, and then only moves forward.
    pub(crate) fn is_as_good_as(&self, named: &ImagePoint) -> bool {
        let same = self.image == named.image
            && self.newest_complete == named.newest_complete
            && self.mid_sync == named.mid_sync;
        same && self.source_time_ms >= named.source_time_ms
    }
}

/// The images that abandoned runs have promoted, each with the point that its promotion left.
pub type Promoted = BTreeMap<ImageName, ImagePoint>;

/// The consistency point of each image: the newest complete snapshot, or the one before it during a sync. (Measured on
/// Ceph 16.2.15: the standby's newest snapshot holds the content of the previous sync. Only the head is newer, and a
/// forced promotion during a sync rolls the head back.)
///
/// An image that one of our runs has already promoted keeps the point of that promotion, and loses nothing more. The
/// point of an image that something else promoted is unknown.
///
/// A demotion at the other site leaves one last snapshot whose time no status reports. It is no older than the previous
/// snapshot, so the previous one counts.
///
/// The point is unknown for a partly copied demotion and for a copy in doubt (X5).
///
/// - `data_time_ms`: the time of the data in a snapshot of this time. It is earlier if its writer has lost Ceph.
/// - `in_doubt`: whether a copy may lack an object or be a mixture, whatever Ceph reports.
pub fn consistency_point(
    facts: &MirrorFacts,
    times: &SourceTimes,
    promoted: &Promoted,
    data_time_ms: impl Fn(i64) -> Option<i64>,
    in_doubt: impl Fn(&ImageFacts) -> bool,
) -> Vec<ImagePoint> {
    let ours = |image: &ImageFacts| promoted.get(&image.image).filter(|_| image.primary && !image.orphan).cloned();
    let point = |image: &ImageFacts| {
        let point = point_of(image, times, !image.half_demoted && !in_doubt(image));
        let source_time_ms = point.source_time_ms.and_then(&data_time_ms);
        ImagePoint { source_time_ms, ..point }
    };
    facts.images.iter().map(|image| ours(image).unwrap_or_else(|| point(image))).collect()
}

fn point_of(facts: &ImageFacts, times: &SourceTimes, is_intact: bool) -> ImagePoint {
    let mid_sync = facts.syncing.is_some();
    let counted = times.left_by_promotion(facts);
    // The content of the head is unknown if the image is primary or has an orphan snapshot.
    let counted = counted.filter(|_| is_intact && !facts.orphan && !facts.primary);
    ImagePoint {
        image: facts.image.clone(),
        newest_complete: facts.newest_complete,
        mid_sync,
        snapshot: counted.map(|(id, _)| id),
        source_time_ms: counted.map(|(_, at)| at),
    }
}
