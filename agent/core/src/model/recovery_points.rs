//! The older recovery points: which of them stay, and what is known of each.
//!
//! The snapshots and their pins are at the sites, so that no lost journal removes one (X9). Start reading at [`older_points`].

use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};

use super::reading::Site;
use super::recovery::RecoveryPoint;
use super::retention::PointState;

const HOUR_MS: i64 = 3_600_000;
const DAY_MS: i64 = 24 * HOUR_MS;

/// A point that is this much older than the newest one is not among those that each new point replaces.
pub const RECENT_MS: i64 = HOUR_MS / 2;

/// The time between two points of a pair that promotes.
pub const HOURLY_MS: u64 = HOUR_MS.unsigned_abs();

/// With the limit of the settings, this leaves room below the 510 snapshots that the kernel's client can map.
pub const MAX_PINS: usize = 50;

/// How many older points are kept: the first of each hour and of each day, in UTC.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct KeepOlder {
    /// `clone.keep_hourly`.
    pub hours: usize,
    /// `clone.keep_daily`.
    pub days: usize,
}

impl KeepOlder {
    /// The rule that applies if these are the settings, and `before` has applied so far. Only a consent lowers it: a key may have been
    /// forgotten, or a replica may have old settings.
    pub fn after(self, before: Self, may_lower: bool) -> Self {
        if may_lower { self } else { Self { hours: self.hours.max(before.hours), days: self.days.max(before.days) } }
    }
}

/// The result of [`older_points`].
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct OlderPoints {
    /// Those that must not expire, with the `protected` ones.
    pub kept: Vec<RecoveryPoint>,
    /// The one that would stay if the pools had room.
    pub given_up: Option<RecoveryPoint>,
}

/// Decides which points stay beside the recent ones.
///
/// Only hours and days that have a point count, so neither a pause nor a wrong clock expires them all.
///
/// - `points`: those at the active site, oldest first.
/// - `held`: those that are held at the standby site. They count like the others, also if the active site no longer has them.
/// - `drilled`: the newest one that has passed a drill.
/// - `protected`: the pinned ones, and those that a takeover needs. They stay in any case.
/// - `short`: the sites whose pool is short of room. Then one point is given up: Ceph frees its space slowly.
pub fn older_points(
    points: &[(RecoveryPoint, PointState)],
    held: &[RecoveryPoint],
    keep: KeepOlder,
    drilled: Option<RecoveryPoint>,
    protected: &[RecoveryPoint],
    short: &[Site],
) -> OlderPoints {
    let complete = points.iter().filter(|(_, state)| *state == PointState::Complete).map(|(point, _)| *point);
    let complete = RecoveryPoint::merged(complete.collect(), held);
    let first_of_each = |span_ms: i64, count: usize| {
        let mut firsts = complete.clone();
        // After a clock was set back, the order of the snapshots is not that of their times.
        firsts.sort_unstable();
        firsts.dedup_by_key(|point| point.taken_ms.div_euclid(span_ms));
        firsts.into_iter().rev().take(count)
    };
    let mut wanted: BTreeSet<_> = first_of_each(HOUR_MS, keep.hours).chain(first_of_each(DAY_MS, keep.days)).collect();
    wanted.extend(drilled.filter(|_| keep != KeepOlder::default()));
    let is_at_active_site = |point: &RecoveryPoint| points.iter().any(|(other, _)| other == point);
    let makes_room =
        |point: &RecoveryPoint| short.contains(&Site::Local) || !short.is_empty() && is_at_active_site(point);
    let may_go =
        |point: &RecoveryPoint| wanted.contains(point) && !protected.contains(point) && complete.last() != Some(point);
    let given_up = complete.iter().copied().find(|point| makes_room(point) && may_go(point));
    let kept = wanted.into_iter().filter(|point| Some(*point) != given_up).chain(protected.iter().copied());
    OlderPoints { kept: kept.collect(), given_up }
}

/// What is known of the points at this site, beyond their snapshots.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct History {
    /// The id of the image at this site. After a resync it has other copies of the points.
    pub image_id: Option<String>,
    /// Those that were found equal at both sites. The recent ones are left out, so that this changes rarely.
    pub equal: BTreeSet<RecoveryPoint>,
    /// Those whose copy may lack data. A repair does not change them.
    pub differing: BTreeSet<RecoveryPoint>,
    /// Those that have passed a drill.
    pub drilled: BTreeSet<RecoveryPoint>,
    /// The pins, as they were last read at the active site.
    pub pinned: BTreeSet<RecoveryPoint>,
    /// No second Nexus may be started on any of them, as it was last read there.
    pub is_clone_refused: bool,
    /// Those that the image no longer has, and that are held at this site.
    #[serde(skip_serializing_if = "BTreeSet::is_empty")]
    pub held_only: BTreeSet<RecoveryPoint>,
    /// Those that were held before the copy was made anew. They keep the old copy.
    #[serde(skip_serializing_if = "BTreeSet::is_empty")]
    pub of_old_copy: BTreeSet<RecoveryPoint>,
}

impl History {
    /// Whether nothing is known.
    pub fn is_empty(&self) -> bool {
        *self == Self::default()
    }
}

/// Who has pinned a recovery point, and why.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, schemars::JsonSchema)]
pub struct Pin {
    pub point: RecoveryPoint,
    pub by: String,
    pub reason: String,
}

/// How long `pin now` waits for its point.
pub const PIN_NOW_WITHIN: std::time::Duration = std::time::Duration::from_secs(1800);

/// What the taking of a recovery point needs to know of the older ones.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct HistoryInput {
    /// The newest point that has passed a drill.
    pub drilled: Option<RecoveryPoint>,
    /// The points that operators have pinned (true) or unpinned since the last one.
    pub pins: Vec<(RecoveryPoint, bool)>,
    /// An operator waits for a point that is no older than this, in milliseconds since the Unix epoch.
    pub wanted_from_ms: Option<i64>,
}

/// What it has found at the sites.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct HistoryReading {
    /// The pinned points.
    pub pinned: BTreeSet<RecoveryPoint>,
    /// The pools that hold older points; empty where none are kept.
    pub pools: Vec<PoolSpace>,
    /// Whether Nexus has something that forbids a second one, such as a blob store that both would write to.
    pub is_clone_refused: bool,
    /// Why the space of a pool is unknown.
    pub problem: Option<String>,
}

/// The space of the pool that holds the image's data at one site.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, schemars::JsonSchema)]
pub struct PoolSpace {
    /// The site of the pool.
    pub site: Site,
    /// What may still be written, in bytes.
    pub free_bytes: u64,
    /// That and what all its images have stored, in bytes.
    pub total_bytes: u64,
    /// `clone.keep_free_percent`.
    pub keep_free_percent: u8,
}

impl PoolSpace {
    /// Whether older points must make room.
    pub fn is_short(&self) -> bool {
        u128::from(self.free_bytes) * 100 < u128::from(self.total_bytes) * u128::from(self.keep_free_percent)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::model::retention::retention;

    const MINUTE_MS: i64 = 60_000;
    const WEEK: KeepOlder = KeepOlder { hours: 24, days: 7 };

    #[test]
    fn ten_days_of_points_leave_a_day_of_hours_and_a_week_of_days() {
        let left = take_until(10 * 24 * 60 - 1, WEEK, None);

        let days = (3..9).map(|day| day * 24 * 60);
        let hours = (9 * 24..10 * 24).map(|hour| hour * 60);
        assert_eq!(left, days.chain(hours).chain(14_397..14_400).collect::<Vec<_>>());
    }

    #[test]
    fn the_drilled_point_stays_only_where_older_points_are_kept() {
        assert!(take_until(3000, WEEK, Some(7)).contains(&7));
        assert_eq!(take_until(3000, KeepOlder::default(), Some(7)), [2998, 2999, 3000]);
    }

    #[test]
    fn a_clock_that_jumps_ahead_expires_one_hour() {
        let points = complete(&[0, 60, 120, 1_000_000]);

        let kept = older_points(&points, &[], KeepOlder { hours: 3, days: 0 }, None, &[], &[]).kept;

        assert_eq!(kept, [60, 120, 1_000_000].map(at));
    }

    #[test]
    fn an_hour_counts_once_although_the_clock_was_set_back_across_its_end() {
        let points = complete(&[0, 60, 121, 119, 120]);

        let kept = older_points(&points, &[], KeepOlder { hours: 3, days: 0 }, None, &[], &[]).kept;

        assert_eq!(kept, [0, 60, 120].map(at));
    }

    #[test]
    fn a_pool_that_is_short_of_room_loses_the_oldest_point_that_is_not_protected() {
        let points = complete(&[0, 60, 120]);

        let older = older_points(&points, &[], WEEK, Some(at(60)), &[at(0)], &[Site::Remote]);

        assert_eq!(older.given_up, Some(at(60)));
        assert!(older.kept.contains(&at(0)) && older.kept.contains(&at(120)) && !older.kept.contains(&at(60)));
    }

    #[test]
    fn a_point_that_is_only_held_expires_in_its_turn_and_gives_way_to_the_pool_at_this_site_alone() {
        let (points, held) = (complete(&[120, 180]), [0, 60].map(at));
        let older =
            |hours, short: &[Site]| older_points(&points, &held, KeepOlder { hours, days: 0 }, None, &[], short);

        assert_eq!(older(3, &[]).kept, [60, 120, 180].map(at));
        assert_eq!(older(4, &[Site::Remote]).given_up, Some(at(120)));
        assert_eq!(older(4, &[Site::Local]).given_up, Some(at(0)));
        assert_eq!(older_points(&[], &[at(0)], WEEK, None, &[], &[Site::Local]).kept, [at(0)]);
    }

    /// The minutes of the points that are left after one was taken each minute.
    fn take_until(last: i64, keep: KeepOlder, drilled: Option<i64>) -> Vec<i64> {
        let mut minutes = Vec::new();
        for minute in 0..=last {
            let points = complete(&minutes);
            let kept = older_points(&points, &[], keep, drilled.map(at), &[], &[]).kept;
            let expired = retention(&points, 3, &kept).expired;
            minutes.retain(|minute| !expired.contains(&at(*minute)));
            minutes.push(minute);
        }
        minutes
    }

    fn complete(minutes: &[i64]) -> Vec<(RecoveryPoint, PointState)> {
        minutes.iter().map(|minute| (at(*minute), PointState::Complete)).collect()
    }

    fn at(minute: i64) -> RecoveryPoint {
        RecoveryPoint { taken_ms: minute * MINUTE_MS }
    }
}
