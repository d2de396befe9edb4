//! Whether the points of past hours and days are kept, and the others expire. Start reading at [`Retention::check`].

use std::collections::BTreeSet;

use anyhow::ensure;
use understudy_core::{PairView, RecoveryPoint};

use super::super::sites::{KEEP_DAILY, KEEP_HOURLY};

const HOUR_MS: i64 = 3_600_000;

/// `clone.keep`, the newest proven point, and one that is about to be removed.
const RECENT: usize = 5;

#[derive(Default)]
pub struct Retention {
    /// Each point that was complete at sh.
    pub(super) arrived: BTreeSet<RecoveryPoint>,
    /// Whether an accident has removed points, or a full pool has made the daemon give some up.
    pub may_lack_points: bool,
}

impl Retention {
    /// `pair` is Protected, and keeps older points.
    pub fn check(&self, pair: &PairView) -> anyhow::Result<()> {
        let listed: Vec<_> = pair.history.iter().flat_map(|history| &history.points).collect();
        // The point of a clone that still has its claim never expires (X8).
        let clone = pair.reading.as_ref().and_then(|reading| reading.sites.local.volume.served_clone());
        let mut kept = BTreeSet::from_iter(clone.and_then(|clone| clone.point));
        for (name, span_ms, count) in [("hour", HOUR_MS, KEEP_HOURLY), ("day", 24 * HOUR_MS, KEEP_DAILY)] {
            let span_of = |point: &RecoveryPoint| point.taken_ms.div_euclid(span_ms);
            let spans: BTreeSet<i64> = self.arrived.iter().map(span_of).collect();
            for span in spans.into_iter().rev().take(count) {
                let first = listed.iter().map(|one| one.point).filter(|point| span_of(point) == span).min();
                ensure!(first.is_some() || self.may_lack_points, "retention: no point is left of a recent {name}");
                kept.extend(first);
            }
        }
        let older = listed.iter().rev().skip(RECENT);
        let expired: Vec<_> = older.filter(|one| !one.pinned && !one.drilled && !kept.contains(&one.point)).collect();
        // Only hours and days that have a point count, so older ones then stay.
        ensure!(expired.is_empty() || self.may_lack_points, "retention: {expired:?} have not expired");
        Ok(())
    }
}
