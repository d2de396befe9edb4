//! What is known from comparing the copy of an image with the active site (X5).
//!
//! A comparison works in rounds of limited length, and each round is journaled. An object is *unchecked* from the moment at which it
//! changes until a round has compared it. A recovery point is *proven* when no object is unchecked and none differs. Besides, a *pass*
//! goes through the whole image again and again. After a *gap*, in which a node had lost Ceph, every object is unchecked. Start reading at [`Comparison::begin_round`].

use std::time::Duration;

use serde::{Deserialize, Serialize};

use super::clients::Clients;
use super::names::ImageName;
use super::object_set::ObjectSet;
use super::recovery::RecoveryPoint;
use super::time::{millis, signed};

/// Limits the size of a journal record. Beyond it, the unchecked objects also include those between them.
const MAX_RANGES: usize = 200;

/// A repair writes to production, so the objects that differ are listed exactly. Those beyond this limit count as unchecked.
const MAX_DIFFERING_RANGES: usize = 1000;

/// So many of the objects that differ are read early in each round, so that a repair shows soon. More would hold up the rest.
const DIFFERING_FIRST: usize = 32;

/// How the copy is compared.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct ComparePolicy {
    /// Each object is compared at least once in this time.
    pub within: Duration,
}

impl ComparePolicy {
    /// The time between two rounds while there is no new recovery point and nothing is unchecked.
    pub fn every(self) -> Duration {
        (self.within / 100).clamp(Duration::from_secs(1), Duration::from_secs(300))
    }
}

/// The state of the comparison of one image. Times are in milliseconds since the Unix epoch.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct Comparison {
    /// The id of the image at this site. A resync changes it.
    pub image_id: String,
    /// The number of objects of the image.
    pub objects: u64,
    /// The size of an object.
    pub object_bytes: u64,
    /// When the last round began.
    pub at_wall_ms: i64,
    /// The recovery point that the last round has read; none = it has read a mirror snapshot.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub point: Option<RecoveryPoint>,
    /// The newest recovery point that is known to be equal at both sites.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub proven: Option<RecoveryPoint>,
    /// What was copied up to this snapshot, by the primary's id, is either compared or in `unchecked`.
    pub covers: u64,
    /// The objects that were never compared, or have changed since.
    #[serde(default, skip_serializing_if = "ObjectSet::is_empty")]
    pub unchecked: ObjectSet,
    /// The objects in which the copy lacks data.
    #[serde(default, skip_serializing_if = "ObjectSet::is_empty")]
    pub differing: ObjectSet,
    /// Whether `trust-copy` has moved objects from `differing` to `unchecked`. It is cleared when no object is unchecked any more.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub has_accepted_difference: bool,
    /// The next object of the pass.
    pub cursor: u64,
    /// When the pass began.
    pub pass_wall_ms: i64,
    /// Every object was compared since then; none = not yet.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub whole_wall_ms: Option<i64>,
    /// The last gap after which it has started over (X11).
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub gap: Option<Gap>,
}

/// A time in which writes may have escaped every diff.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Gap {
    /// As [`Clients::gap_wall_ms`].
    pub wall_ms: i64,
    /// The newest snapshot at the active site after it. An older one need not show the damage.
    pub snapshot: u64,
}

/// The two snapshots that a round reads.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Compared {
    /// The id of the image at this site.
    pub image_id: String,
    /// The number of objects of the image.
    pub objects: u64,
    /// The size of an object.
    pub object_bytes: u64,
    /// The snapshot at the active site.
    pub snapshot: u64,
    /// The recovery point, if the snapshot is one.
    pub point: Option<RecoveryPoint>,
}

/// A round that is under way.
#[derive(Debug, Clone)]
pub struct Round {
    next: Comparison,
    /// What has changed since the last round.
    changed: ObjectSet,
    /// Where the pass should be by now.
    pass_until: u64,
}

impl Comparison {
    /// How much differs, in words.
    pub fn differing_amount(&self) -> String {
        let count = self.differing.len();
        let mib = count.saturating_mul(self.object_bytes).div_ceil(1 << 20);
        if count == 1 { format!("1 object ({mib} MiB)") } else { format!("{count} objects ({mib} MiB)") }
    }

    /// Begins a round.
    ///
    /// - `changed`: the objects that have changed at either site since the recovery point of `known`; none = that is unknown.
    pub fn begin_round(
        known: Option<&Comparison>,
        of: Compared,
        changed: Option<ObjectSet>,
        policy: ComparePolicy,
        now_wall_ms: i64,
    ) -> Round {
        let Compared { image_id, objects, object_bytes, snapshot, point } = of;
        let known = known.filter(|known| known.image_id == image_id && known.object_bytes == object_bytes);
        let mut next = match (known, point, &changed) {
            (Some(known), Some(_), Some(_)) => Comparison { covers: snapshot, ..known.clone() },
            // Changes between mirror snapshots cannot be listed. The pass finds what they have damaged.
            (Some(known), None, _) => {
                let unchecked = known.unchecked.with(&(known.objects.min(objects)..objects).into());
                Comparison { proven: None, unchecked, ..known.clone() }
            }
            _ => Comparison {
                covers: snapshot,
                unchecked: (0..objects).into(),
                differing: known.map(|known| known.differing.clone()).unwrap_or_default(),
                proven: known.and_then(|known| known.proven),
                gap: known.and_then(|known| known.gap),
                has_accepted_difference: known.is_some_and(|known| known.has_accepted_difference),
                pass_wall_ms: now_wall_ms,
                ..Comparison::default()
            },
        };
        let changed = changed.unwrap_or_default().below(objects);
        next.unchecked = next.unchecked.with(&changed).below(objects);
        next.differing = next.differing.below(objects);
        // The clock may have been set back.
        next.pass_wall_ms = next.pass_wall_ms.min(now_wall_ms);
        let next = Comparison { image_id, objects, object_bytes, point, at_wall_ms: now_wall_ms, ..next };
        let pass_until = next.pass_until(policy);
        Round { next, changed, pass_until }
    }

    /// Whether there was a gap since it has last started over.
    pub fn is_before_gap(&self, clients: &Clients) -> bool {
        clients.gap_wall_ms.is_some_and(|wall_ms| self.gap.is_none_or(|gap| gap.wall_ms != wall_ms))
    }

    /// Starts over after `gap`. The proven point stays: it was taken before the gap, so no late write has changed it.
    pub fn after_gap(&self, gap: Gap, now_wall_ms: i64) -> Self {
        let unchecked = (0..self.objects).into();
        Self { gap: Some(gap), unchecked, cursor: 0, pass_wall_ms: now_wall_ms, whole_wall_ms: None, ..self.clone() }
    }

    /// Whether a gap is the reason why not all of the image is compared.
    pub fn is_repeated(&self, clients: &Clients) -> bool {
        self.is_before_gap(clients) || self.gap.is_some() && self.whole_wall_ms.is_none()
    }

    /// Where the pass should have been when the last round began.
    fn pass_until(&self, policy: ComparePolicy) -> u64 {
        if self.is_overdue(policy, self.at_wall_ms) {
            return self.objects;
        }
        // A pass takes half of the time: an object may be read at the start of one pass, and at the end of the next.
        let elapsed = u128::from(self.at_wall_ms.abs_diff(self.pass_wall_ms));
        let due = u128::from(self.objects) * elapsed / (policy.within / 2).as_millis().max(1);
        u64::try_from(due).unwrap_or(u64::MAX).min(self.objects)
    }

    /// Whether the last round has left work, so that the next one should follow at once.
    pub fn is_behind(&self, policy: ComparePolicy) -> bool {
        !self.unchecked.is_empty() || self.cursor < self.pass_until(policy)
    }

    /// Whether every object was compared, and none differs.
    pub fn is_equal(&self) -> bool {
        self.unchecked.is_empty() && self.differing.is_empty()
    }

    /// Whether some object was not compared within the time of `policy`.
    pub fn is_overdue(&self, policy: ComparePolicy, now_wall_ms: i64) -> bool {
        // The last rounds of a pass may take a little longer than their share.
        let limit = signed(millis(policy.within + 10 * policy.every()));
        now_wall_ms.saturating_sub(self.whole_wall_ms.unwrap_or(self.pass_wall_ms)) > limit
    }

    /// An operator has accepted the differences. They are compared again as soon as that is possible.
    pub(crate) fn accept_differences(&mut self) {
        if !self.differing.is_empty() {
            self.unchecked = self.unchecked.with(&std::mem::take(&mut self.differing)).coarsened(MAX_RANGES);
            self.proven = None;
            self.has_accepted_difference = true;
        }
    }
}

impl Round {
    /// The objects to compare, the most urgent first. A round may end before it has read them all.
    pub fn queue(&self) -> impl Iterator<Item = u64> + Send + use<> {
        let Comparison { unchecked, differing, cursor, .. } = &self.next;
        let pass = ObjectSet::from(*cursor..self.pass_until);
        let mut queued = ObjectSet::default();
        let first_differing = differing.clone().into_numbers().take(DIFFERING_FIRST).collect();
        let sets = [&self.changed, &first_differing, unchecked, &pass, differing].map(|set| {
            let new = set.without(&queued);
            queued = queued.with(set);
            new
        });
        sets.into_iter().flat_map(ObjectSet::into_numbers)
    }

    /// How many objects of the queue to read, however long that takes. If widely scattered changes were left over, all that lies
    /// between them would count as unchecked.
    pub fn at_least(&self) -> u64 {
        if self.changed.ranges().len() > MAX_RANGES / 10 { self.changed.len() } else { 0 }
    }

    /// Ends the round, which has compared `checked` and found a difference in `differing`.
    pub fn end(self, checked: &ObjectSet, differing: &ObjectSet) -> Comparison {
        let mut next = self.next;
        // An object that has not changed was wrong in the earlier points, too.
        if !differing.without(&next.unchecked).without(&next.differing).is_empty() {
            next.proven = None;
        }
        let differing = next.differing.without(checked).with(differing);
        let unlisted = differing.ranges().get(MAX_DIFFERING_RANGES).map_or(u64::MAX, |(first, _)| *first);
        next.differing = differing.below(unlisted);
        next.unchecked =
            next.unchecked.without(checked).with(&differing.without(&next.differing)).coarsened(MAX_RANGES);
        if next.is_equal() {
            next.proven = next.point;
        }
        if next.unchecked.is_empty() {
            next.whole_wall_ms.get_or_insert(next.pass_wall_ms);
            next.has_accepted_difference = false;
        }
        let left = ObjectSet::from(next.cursor..self.pass_until).without(checked);
        next.cursor = left.into_numbers().next().unwrap_or(self.pass_until.max(next.cursor));
        if next.cursor >= next.objects {
            next.whole_wall_ms = Some(next.pass_wall_ms);
            next.pass_wall_ms = next.at_wall_ms;
            next.cursor = 0;
        }
        next
    }
}

/// What a round of the comparison is to read.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct CompareInput {
    /// The recovery point; none = the newest mirror snapshot.
    pub point: Option<RecoveryPoint>,
    /// Each image, with what is known of it.
    pub images: Vec<(ImageName, Option<Comparison>)>,
    /// The settings.
    pub policy: ComparePolicy,
    /// The clients of the images at the active site.
    pub clients: Clients,
}

/// How a round has ended for one image.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum RoundResult {
    /// The new state.
    Done(Box<Comparison>),
    /// A snapshot that it needs is not complete yet, or was removed meanwhile.
    Postponed,
    /// The cause and its fix.
    Failed(String),
}

/// The result of the comparison, in one word.
#[derive(
    Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, schemars::JsonSchema, strum::Display, strum::VariantArray,
)]
#[serde(rename_all = "snake_case")]
#[strum(serialize_all = "snake_case")]
pub enum CopyState {
    /// The copy is not compared: that is switched off, or the settings name no `rbd` of the active site.
    Off,
    /// Some of it was never compared, or not within `compare.within`.
    Incomplete,
    /// All of it was compared within that time, and no difference was found.
    Equal,
    /// It lacks data.
    Differs,
}

/// How much of the standby's copy was compared with the active site, and when. Times are in milliseconds since the Unix epoch.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, schemars::JsonSchema)]
pub struct CopyStatus {
    /// The result.
    pub state: CopyState,
    /// When something was last compared; none = never.
    pub at_wall_ms: Option<i64>,
    /// All of the copy was compared since then; none = not yet.
    pub whole_wall_ms: Option<i64>,
    /// The size of the images.
    pub total_bytes: u64,
    /// At most so much was never compared, or has changed since.
    pub unchecked_bytes: u64,
    /// The size of the objects that are known to differ.
    pub differing_bytes: u64,
    /// The recovery point that was compared last.
    pub point: Option<RecoveryPoint>,
    /// The newest recovery point that is known to be equal at both sites.
    pub proven: Option<RecoveryPoint>,
    /// Whether a takeover would use that point.
    pub uses_proven: bool,
    /// How much more it then loses than on the newest point, in milliseconds.
    pub cost_ms: u64,
    /// Why the last round has failed.
    pub problem: Option<String>,
    /// Whether `understudy repair` is writing.
    pub repairing: bool,
    /// Why the last repair has failed.
    pub repair_problem: Option<String>,
}

/// Which recovery point a clone is made of, if not the newest.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Preference {
    /// The newest proven point.
    pub proven: RecoveryPoint,
    /// It is preferred to points that are at most so much newer, in milliseconds; none = to all, because they differ.
    pub within_ms: Option<u64>,
}

impl Preference {
    /// The point to clone.
    pub fn choose(self, newest: RecoveryPoint) -> RecoveryPoint {
        let is_near = self.within_ms.is_none_or(|within| newest.taken_ms.abs_diff(self.proven.taken_ms) <= within);
        if is_near { self.proven } else { newest }
    }

    /// Its form in a note.
    pub(super) fn encode(&self) -> String {
        self.within_ms.map_or_else(|| self.proven.to_string(), |within| format!("{} {within}", self.proven))
    }

    pub(super) fn decode(note: &str) -> Option<Self> {
        let mut words = note.split(' ');
        let proven = RecoveryPoint::named(words.next()?)?;
        Some(Self { proven, within_ms: words.next().map(str::parse).transpose().ok()? })
    }
}

#[cfg(test)]
mod tests;
