//! Which recovery points the active site keeps, and whether it takes another one (X5, X8).
//!
//! rbd-mirror repeats each removal at the standby site before it copies anything new. So a point may go only when a newer one is complete
//! there, and points must not pile up while the mirror lags. Start reading at [`retention`].

use super::recovery::RecoveryPoint;

/// The replication state of a recovery point of the active site.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum PointState {
    /// It is complete at the standby site.
    Complete,
    /// It is being copied, or will be.
    Pending,
    /// It will not arrive: a later mirror snapshot was copied without it.
    Failed,
}

/// What to do at the active site.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Retention {
    /// The points to remove.
    pub expired: Vec<RecoveryPoint>,
    /// Whether there is room for a new one.
    pub may_take: bool,
}

/// Decides what expires before a new point is taken. Together with the new one `keep` points remain, and at least two.
///
/// - `points`: those at the active site, oldest first.
/// - `protected`: points that stay in any case.
#[must_use]
pub fn retention(points: &[(RecoveryPoint, PointState)], keep: usize, protected: &[RecoveryPoint]) -> Retention {
    let having = |state| points.iter().filter(move |(_, has)| *has == state).map(|(point, _)| *point);
    let keep = keep.max(2);
    let pending = having(PointState::Pending).count();
    // A pending point is never removed: if rbd-mirror is just beginning to copy it, that damages the copy.
    let may_take = pending + 1 < keep;
    let complete_kept = keep.saturating_sub(pending + usize::from(may_take)).max(1);
    let old = having(PointState::Complete).rev().skip(complete_kept);
    let mut expired: Vec<RecoveryPoint> = old.chain(having(PointState::Failed)).collect();
    expired.retain(|point| !protected.contains(point));
    Retention { expired, may_take }
}

/// Whether a snapshot may be taken of an image that holds `held` mirror snapshots for its peer. A mirror that has caught up holds one.
///
/// Ceph keeps five, and replaces the newest of them with each further one. If the replaced one was to carry another snapshot, rbd-mirror
/// copies holes instead of that snapshot's data until the OSDs have trimmed, and reports the copy as complete. So ours must be the fourth at
/// the latest, also if Ceph's schedule takes one just before it.
///
/// # Source
/// Reproduced on Ceph 16.2.15, 18.2.7 and 20.2.4. Five is the default of `rbd_mirroring_max_mirroring_snapshots`.
#[must_use]
pub fn mirror_has_room(held: usize) -> bool {
    held <= 2
}

#[cfg(test)]
mod tests {
    use super::PointState::{Complete, Failed, Pending};
    use super::*;

    #[test]
    fn while_the_mirror_keeps_up_the_oldest_point_makes_room() {
        assert_eq!(apply(&[Complete, Complete], 3, &[]), (vec![], true));
        assert_eq!(apply(&[Complete, Complete, Complete], 3, &[]), (vec![0], true));
        assert_eq!(apply(&[Complete, Complete], 1, &[]), (vec![0], true));
    }

    #[test]
    fn while_the_mirror_lags_the_newest_complete_point_stays_and_none_pile_up() {
        assert_eq!(apply(&[Complete, Complete, Pending], 3, &[]), (vec![0], true));
        assert_eq!(apply(&[Complete, Pending, Pending], 3, &[]), (vec![], false));
        assert_eq!(apply(&[Complete, Pending, Pending, Pending, Pending], 3, &[]), (vec![], false));
        assert_eq!(apply(&[Complete, Pending], 1, &[]), (vec![], false));
    }

    #[test]
    fn a_point_that_will_not_arrive_is_replaced() {
        assert_eq!(apply(&[Complete, Failed, Failed], 3, &[]), (vec![1, 2], true));
    }

    #[test]
    fn a_protected_point_stays() {
        assert_eq!(apply(&[Complete, Complete, Complete, Complete], 3, &[0]), (vec![1], true));
    }

    /// The points are numbered from 0.
    fn apply(states: &[PointState], keep: usize, protected: &[i64]) -> (Vec<i64>, bool) {
        let point = |taken_ms| RecoveryPoint { taken_ms };
        let points: Vec<_> = (0..).map(point).zip(states.iter().copied()).collect();
        let protected: Vec<_> = protected.iter().copied().map(point).collect();
        let Retention { expired, may_take } = retention(&points, keep, &protected);
        (expired.iter().map(|point| point.taken_ms).collect(), may_take)
    }
}
