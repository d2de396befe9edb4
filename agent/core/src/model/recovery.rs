//! Recovery points, and the snapshots that a return keeps. A recovery point is a snapshot of Nexus' file system taken
//! after a sync, so a clone of it is intact.

use std::fmt;

use serde::{Deserialize, Serialize};

/// Nexus acknowledges an upload before its database has flushed it to the file: up to 0.6 s, measured on 3.71.
pub const DB_FLUSH_MS: u64 = 1000;

/// A recovery point, identified by the start of its sync. It holds everything that was acknowledged up to a second
/// earlier. A point that was taken without a sync is backdated by the write-back window, so that this still holds.
///
/// The name of its snapshot contains that time, so both sites can read it, whichever daemon took the point.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, schemars::JsonSchema)]
#[serde(transparent)]
pub struct RecoveryPoint {
    /// In milliseconds since the Unix epoch, by the clock of the daemon that took it.
    pub taken_ms: i64,
}

impl RecoveryPoint {
    const PREFIX: &str = "understudy-point-";

    /// The point whose snapshot has this name; none = the snapshot is not a recovery point.
    pub fn named(snapshot: &str) -> Option<Self> {
        let digits = snapshot.strip_prefix(Self::PREFIX)?;
        let taken_ms = digits.parse().ok().filter(|_| digits.bytes().all(|byte| byte.is_ascii_digit()))?;
        Some(Self { taken_ms })
    }

    /// The points of an image in the order of their snapshots, and between them those that are only `held`, by their times.
    pub fn merged(mut points: Vec<Self>, held: &[Self]) -> Vec<Self> {
        for point in held {
            if !points.contains(point) {
                points.insert(points.iter().position(|other| other > point).unwrap_or(points.len()), *point);
            }
        }
        points
    }
}

/// The name of its snapshot.
impl fmt::Display for RecoveryPoint {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}{}", Self::PREFIX, self.taken_ms)
    }
}

/// All that a site had before a return overwrote its image. Only an operator removes it (X8).
///
/// Its name holds time and size, so that they need no state directory and show in `rbd snap ls`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, schemars::JsonSchema)]
pub struct KeptSnapshot {
    /// In seconds since the Unix epoch.
    pub taken_s: u64,
    /// How much the site had written since the recovery point of the takeover, in MiB. Without that point: all that it had.
    pub size_mib: u64,
}

impl KeptSnapshot {
    const PREFIX: &str = "understudy-kept-";

    /// Parses the name of a kept snapshot; none = it is another kind of snapshot.
    pub fn named(snapshot: &str) -> Option<Self> {
        let (taken, size) = snapshot.strip_prefix(Self::PREFIX)?.strip_suffix("MiB")?.split_once('-')?;
        Some(Self { taken_s: taken.parse().ok()?, size_mib: size.parse().ok()? })
            .filter(|kept| kept.to_string() == snapshot)
    }
}

/// Its name.
impl fmt::Display for KeptSnapshot {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}{}-{}MiB", Self::PREFIX, self.taken_s, self.size_mib)
    }
}

/// A recovery point was begun with a much earlier time than the one before it.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct ClockSetBack {
    /// The last point that has a time of the wrong clock.
    pub newest: RecoveryPoint,
    /// The difference of the two times, in milliseconds. If it has happened again, their sum.
    pub by_ms: u64,
}

impl ClockSetBack {
    /// A smaller step lies within the margin of the `--accept-loss` that is offered for an older point.
    const AT_LEAST_MS: u64 = 60_000;

    /// What is known once `begun` is taken after `newest`.
    pub(crate) fn after(known: Option<Self>, newest: RecoveryPoint, begun: RecoveryPoint) -> Option<Self> {
        let by_ms = u64::try_from(newest.taken_ms.saturating_sub(begun.taken_ms)).unwrap_or(0);
        match known {
            _ if by_ms < Self::AT_LEAST_MS => known,
            Some(known) if known.newest == newest => Some(known),
            Some(known) => Some(Self { newest: newest.max(known.newest), by_ms: known.by_ms.saturating_add(by_ms) }),
            None => Some(Self { newest, by_ms }),
        }
    }

    /// By how much `point` may be older than its name says, in milliseconds.
    pub(crate) fn error_ms(self, point: RecoveryPoint) -> u64 {
        if point <= self.newest { self.by_ms } else { 0 }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_kept_snapshot_is_known_by_its_name_alone() {
        let kept = KeptSnapshot { taken_s: 1_766_550_000, size_mib: 12 };
        assert_eq!(KeptSnapshot::named("understudy-kept-1766550000-12MiB"), Some(kept));
        for other in ["understudy-kept-5", "understudy-kept-+5-1MiB", "understudy-point-5", "understudy-kept-5-xMiB"] {
            assert_eq!(KeptSnapshot::named(other), None, "{other}");
        }
    }

    #[test]
    fn a_snapshot_bears_the_time_of_its_point_and_no_other_name_is_taken_for_one() {
        let point = RecoveryPoint { taken_ms: 1_766_550_000_123 };
        assert_eq!(RecoveryPoint::named(&point.to_string()), Some(point));
        for other in ["understudy-nexus-5", "understudy-point-", "understudy-point--5", "understudy-point-5x", "daily"]
        {
            assert_eq!(RecoveryPoint::named(other), None, "{other}");
        }
    }
}
