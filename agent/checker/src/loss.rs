//! The possible loss of a forced promotion, derived from the journaled snapshot times and mirror facts (S8).

use std::collections::BTreeMap;
use std::ops::RangeBounds;

use understudy_core::{ImageFacts, ImageName, ImagePoint, LossBound, MirrorFacts};

use crate::copies::Copies;

/// When the primary took its snapshots, by their ids.
#[derive(Debug, Clone, PartialEq, Default)]
pub struct Times {
    known: BTreeMap<ImageName, BTreeMap<u64, i64>>,
    /// For each image, the newest snapshot whose time was read while the clock error was larger than it is now.
    distrusted: BTreeMap<ImageName, u64>,
    /// The ids of the images that the times belong to.
    ids: BTreeMap<ImageName, String>,
}

impl Times {
    pub fn learn(&mut self, image: &ImageName, snapshot: u64, time_ms: i64) {
        if self.distrusted.get(image).is_some_and(|last| snapshot <= *last) {
            return;
        }
        let known = self.known.entry(image.clone()).or_default().entry(snapshot).or_insert(time_ms);
        *known = time_ms.max(*known);
    }

    /// An image with another id than before was copied anew, and has none of the earlier snapshots.
    pub fn identify(&mut self, image: &ImageName, id: &str) {
        if self.ids.insert(image.clone(), id.to_owned()).is_some_and(|before| before != id) {
            self.known.remove(image);
        }
    }

    /// Ignores all future times for `snapshot` and earlier snapshots.
    pub fn refuse(&mut self, image: &ImageName, snapshot: u64) {
        let last = self.distrusted.entry(image.clone()).or_insert(snapshot);
        *last = snapshot.max(*last);
    }

    /// The clock error was larger by `ms` when these times were read, so each snapshot may be that much older.
    pub fn distrust(&mut self, ms: u64) {
        if ms == 0 {
            return;
        }
        self.known.values_mut().flat_map(BTreeMap::values_mut).for_each(|at| *at = at.saturating_sub_unsigned(ms));
        self.refuse_newest(|_| true);
    }

    /// Discards the times of every image that has a snapshot after `latest_ms`. They were read before the clocks were
    /// compared.
    pub fn forget_after(&mut self, latest_ms: i64) {
        self.refuse_newest(|at| at > latest_ms);
        self.known.retain(|_, times| times.values().all(|at| *at <= latest_ms));
    }

    /// Refuses the newest snapshot of each image whose time is `doubtful`.
    fn refuse_newest(&mut self, is_untrusted: impl Fn(i64) -> bool) {
        let newest =
            |times: &BTreeMap<u64, i64>| times.iter().rev().find(|(_, at)| is_untrusted(**at)).map(|(id, _)| *id);
        let refused: Vec<_> =
            self.known.iter().filter_map(|(image, times)| Some((image.clone(), newest(times)?))).collect();
        refused.iter().for_each(|(image, snapshot)| self.refuse(image, *snapshot));
    }

    pub fn get(&self, image: &ImageName, snapshot: u64) -> Option<i64> {
        self.known.get(image)?.get(&snapshot).copied()
    }

    /// When the primary took the newest of `snapshots` whose time is known.
    fn latest(&self, image: &ImageName, snapshots: impl RangeBounds<u64>) -> Option<i64> {
        self.known.get(image)?.range(snapshots).next_back().map(|(_, at)| *at)
    }

    /// The source time of the data that a promotion would leave, for each image. During a sync this is the snapshot
    /// before the newest complete one. An image that is already primary keeps the time from the run that promoted it.
    /// The time is unknown for a partly copied demotion and for a copy in doubt.
    pub fn left(&self, facts: &MirrorFacts, promoted: &ImageTimes, copies: &Copies) -> ImageTimes {
        let of = |image: &ImageFacts| match (image.orphan, image.primary, image.syncing) {
            (true, ..) => None,
            (false, false, _) if image.half_demoted || copies.is_in_doubt(&image.image) => None,
            (false, true, _) => promoted.get(&image.image).copied().flatten(),
            (false, false, None) => self.latest(&image.image, ..=image.newest_complete?),
            (false, false, Some(_)) => self.latest(&image.image, ..image.newest_complete?),
        };
        facts.images.iter().map(|image| (image.image.clone(), of(image))).collect()
    }
}

/// The source time of the data that survives a promotion, for each image; none = unknown.
pub type ImageTimes = BTreeMap<ImageName, Option<i64>>;

/// The source times of `points`.
pub fn times_of<'a>(points: impl IntoIterator<Item = &'a ImagePoint>) -> ImageTimes {
    points.into_iter().map(|point| (point.image.clone(), point.source_time_ms)).collect()
}

/// The oldest of the source times; none if there is none or one is unknown.
pub fn oldest(left: &ImageTimes) -> Option<i64> {
    left.values().copied().min().flatten()
}

/// The largest difference between the source times; none = unknown.
pub fn skew_ms(left: &ImageTimes) -> Option<u64> {
    let known: Vec<i64> = left.values().copied().collect::<Option<_>>()?;
    let (oldest, newest) = (known.iter().min().unwrap_or(&0), known.iter().max().unwrap_or(&0));
    Some(u64::try_from(newest.saturating_sub(*oldest)).unwrap_or(u64::MAX))
}

/// The loss bound: all that the active site may have acknowledged between its snapshot at `oldest_ms` and `end_ms`.
pub fn bound(oldest_ms: Option<i64>, end_ms: i64, clock_error_ms: Option<u64>, writeback_ms: u64) -> LossBound {
    let (Some(oldest), Some(error)) = (oldest_ms, clock_error_ms) else { return LossBound::Infinite };
    let age = u64::try_from(end_ms.saturating_sub(oldest)).unwrap_or(0);
    LossBound::AtMost(age.saturating_add(error).saturating_add(writeback_ms))
}

/// Whether `bound` is at most `limit`.
pub fn within(bound: LossBound, limit: LossBound) -> bool {
    match (bound, limit) {
        (_, LossBound::Infinite) => true,
        (LossBound::AtMost(bound), LossBound::AtMost(limit)) => bound <= limit,
        (LossBound::Infinite, LossBound::AtMost(_)) => false,
    }
}
