//! What is known at the standby site of the mirrored images, and which snapshot a forced promote would leave (S8).

use std::collections::BTreeMap;
use std::ops::RangeBounds;

use serde::{Deserialize, Serialize};

use super::names::ImageName;
use super::recovery::{KeptSnapshot, RecoveryPoint};
use super::time::signed;

/// What storage by hooks, which has no images that we know of, is called among them: one copy, as of a time.
pub const COPY: &str = "copy";

/// The images of a pair as seen at this site in one reading.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize, schemars::JsonSchema)]
pub struct MirrorFacts {
    /// One entry an image.
    pub images: Vec<ImageFacts>,
}

/// One image as seen at this site in one reading.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, schemars::JsonSchema)]
pub struct ImageFacts {
    /// Which image.
    pub image: ImageName,
    /// `mirroring.primary` of `rbd info`: the only firm test of the role.
    pub primary: bool,
    /// `primary_snap_id` of the newest complete copy of a snapshot of the primary; none before the first full sync.
    pub newest_complete: Option<u64>,
    /// `primary_snap_id` of a copy that is under way.
    pub syncing: Option<u64>,
    /// Objects copied and objects in all, of the sync under way, where known.
    pub progress: Option<(u64, u64)>,
    /// The primary's own time of the snapshot `newest_complete`, in milliseconds since the Unix epoch, where this
    /// look could tell.
    pub source_time_ms: Option<i64>,
    /// An unfinished forced promote left its mark on top of the snapshots: not clean, nobody may promote blindly.
    pub orphan: bool,
    /// The mirror daemon of the other site runs and reports that its image is primary. It may be half a minute old.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub peer_primary: bool,
    /// The copy under way is that of a demotion: until it is complete a promote would leave a mixture of two
    /// generations, with force and without (X5).
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub half_demoted: bool,
    /// The image's own id, where Ceph names it: another one after a resync.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub id: Option<String>,
    /// The newest recovery point that is complete here.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub recovery: Option<RecoveryPoint>,
    /// The snapshots that returns have kept, oldest first.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub kept: Vec<KeptSnapshot>,
}

/// When the remote site took its snapshots, recorded while it is up: afterwards nobody can tell.
///
/// Written as lists of pairs: serde reads a map with numbers as keys back only where no tagged enum is around it.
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
    /// Whether `time_ms` would be news for this snapshot.
    #[must_use]
    pub fn is_news(&self, image: &ImageName, snapshot: u64, time_ms: i64) -> bool {
        self.get(image, snapshot).is_none_or(|known| time_ms > known)
    }

    /// Writes down when the primary took `snapshot`. The latest of several claims counts: a claim comes from a status
    /// that was read before the snapshots were listed, so that it is never later than the truth.
    pub fn learn(&mut self, image: &ImageName, snapshot: u64, time_ms: i64) {
        if !self.is_news(image, snapshot, time_ms) {
            return;
        }
        let times = self.0.entry(image.clone()).or_default();
        times.insert(snapshot, time_ms);
        while times.len() > KEPT {
            times.pop_first();
        }
    }

    /// The remote clock is found to be nearer to ours by `ms` than it was: what was learnt so far was said by the
    /// clock of then, and may be older by as much than it seems. Returns the newest snapshot of each image of which
    /// that holds.
    pub fn distrust(&mut self, ms: u64) -> BTreeMap<ImageName, u64> {
        let by = signed(ms);
        self.0.values_mut().flat_map(BTreeMap::values_mut).for_each(|at| *at = at.saturating_sub(by));
        self.0.iter().filter_map(|(image, times)| Some((image.clone(), *times.keys().next_back()?))).collect()
    }

    /// Forgets what a clock has said by which a snapshot was taken after `latest_ms`, which lies ahead of ours.
    /// Returns the newest such snapshot of each image.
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
    #[must_use]
    pub fn get(&self, image: &ImageName, snapshot: u64) -> Option<i64> {
        self.0.get(image)?.get(&snapshot).copied()
    }

    /// The newest of `snapshots` whose time is known.
    fn latest(&self, image: &ImageName, snapshots: impl RangeBounds<u64>) -> Option<(u64, i64)> {
        self.0.get(image)?.range(snapshots).next_back().map(|(id, at)| (*id, *at))
    }
}

/// As of when a copy is whose age is told in whole seconds, by a hook that takes its time: without what rounding
/// makes of it, since each advance of it is a sign of life (S4).
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct CopyTime {
    told_ms: Option<i64>,
    /// When the copy was looked at a while ago, and as of when it was then.
    earlier: Option<(u64, i64)>,
    /// It has gone on since the look before that.
    goes_on: bool,
}

impl CopyTime {
    /// Only what went on by more than this is an advance, and looks that lie this far apart are compared.
    const ADVANCE_MS: i64 = 5_000;
    /// A copy that stands still is told by as much apart.
    const ROUNDING_MS: i64 = 2_000;

    /// Takes a look of `at_ms` (`Now::boot_ms`), by which the copy is as of `as_of_ms`, and says as of when it
    /// counts. What is older than before is believed at once; what is younger only of a copy that goes on.
    pub fn read(&mut self, at_ms: u64, as_of_ms: i64) -> i64 {
        let (since_ms, then_ms) = *self.earlier.get_or_insert((at_ms, as_of_ms));
        if signed(at_ms.saturating_sub(since_ms)) >= Self::ADVANCE_MS {
            self.goes_on = as_of_ms.saturating_sub(then_ms) > Self::ROUNDING_MS;
            self.earlier = Some((at_ms, as_of_ms));
        }
        let told_ms = self.told_ms.get_or_insert(as_of_ms);
        let ahead_ms = as_of_ms.saturating_sub(*told_ms);
        if ahead_ms < -Self::ADVANCE_MS || ahead_ms > Self::ADVANCE_MS && self.goes_on {
            *told_ms = as_of_ms;
        }
        *told_ms
    }
}

/// The snapshot whose content a forced promote of one image would leave.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, schemars::JsonSchema)]
pub struct ImagePoint {
    /// Which image.
    pub image: ImageName,
    /// Its newest complete snapshot, by the primary's id.
    pub newest_complete: Option<u64>,
    /// Whether a sync is under way, so that the snapshot *before* the newest complete one counts.
    pub mid_sync: bool,
    /// The snapshot that counts, by the primary's id: a promote leaves it, or a newer one of which nobody knows the time.
    pub snapshot: Option<u64>,
    /// When the primary took it, in milliseconds since the Unix epoch, by the primary's clock; none = the loss has no
    /// bound.
    pub source_time_ms: Option<i64>,
}

impl ImagePoint {
    /// What a clone of a recovery point holds.
    #[must_use]
    pub fn cloned(image: ImageName, point: RecoveryPoint) -> Self {
        let source_time_ms = Some(point.taken_ms);
        Self { image, newest_complete: None, mid_sync: false, snapshot: None, source_time_ms }
    }

    /// Whether a promote would leave what `named` says, or the same as of later. The time of a snapshot is known
    /// better after a while, and only ever as later than it seemed.
    pub(crate) fn is_as_good_as(&self, named: &ImagePoint) -> bool {
        let same = self.image == named.image
            && self.newest_complete == named.newest_complete
            && self.mid_sync == named.mid_sync;
        same && self.source_time_ms >= named.source_time_ms
    }
}

/// What was promoted by runs that were given up half-way, each image with what its promote left.
pub type Promoted = BTreeMap<ImageName, ImagePoint>;

/// The consistency point of each image: in step the newest complete snapshot, in the middle of a sync the one before
/// it (measured on Ceph 16.2.15: the standby's newest snapshot holds the content of the sync before it; only the head
/// is newer, and a forced promote in the middle of a sync rolls the head back). An image that a run of ours has made
/// primary already has lost what that promote lost: a second one loses no more. Of one that somebody else promoted
/// nobody can tell.
///
/// A demotion at the other site leaves one last snapshot whose time no status ever tells. It is no older than the one
/// before it, so that one counts.
///
/// Of half a demotion, and of a copy in doubt, nobody can tell what a promote would leave (X5).
///
/// - `in_doubt`: whether a copy may lack an object, whatever Ceph calls it.
#[must_use]
pub fn consistency_point(
    facts: &MirrorFacts,
    times: &SourceTimes,
    promoted: &Promoted,
    in_doubt: impl Fn(&ImageFacts) -> bool,
) -> Vec<ImagePoint> {
    let ours = |image: &ImageFacts| promoted.get(&image.image).filter(|_| image.primary && !image.orphan).cloned();
    let point = |image: &ImageFacts| point_of(image, times, !image.half_demoted && !in_doubt(image));
    facts.images.iter().map(|image| ours(image).unwrap_or_else(|| point(image))).collect()
}

fn point_of(facts: &ImageFacts, times: &SourceTimes, whole: bool) -> ImagePoint {
    let mid_sync = facts.syncing.is_some();
    let counted = match facts.newest_complete {
        None => None,
        Some(newest) if mid_sync => times.latest(&facts.image, ..newest),
        Some(newest) => times.latest(&facts.image, ..=newest),
    };
    // With an orphan on top, or of a primary, nobody knows what the head holds.
    let counted = counted.filter(|_| whole && !facts.orphan && !facts.primary);
    ImagePoint {
        image: facts.image.clone(),
        newest_complete: facts.newest_complete,
        mid_sync,
        snapshot: counted.map(|(id, _)| id),
        source_time_ms: counted.map(|(_, at)| at),
    }
}
