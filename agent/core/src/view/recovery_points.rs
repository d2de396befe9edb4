//! The recovery points as people read them.

use serde::{Deserialize, Serialize};

use crate::detect::Facts;
use crate::model::{Pin, PoolSpace, RecoveryPoint};

/// The recovery points that are complete at this site.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize, schemars::JsonSchema)]
pub struct HistoryView {
    /// Oldest first.
    pub points: Vec<PointView>,
    /// The point that a failover in this outage uses in place of the newest.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub chosen: Option<RecoveryPoint>,
    /// The pins whose authors the journal knows.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub pins: Vec<Pin>,
    /// The pools that hold older points, as they were read with the last recovery point.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub pools: Vec<PoolSpace>,
    /// The data that held points keep beside the copy, in bytes; none = none, or not measured. They take about that much space, or less.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub held_bytes: Option<u64>,
}

/// One recovery point.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, schemars::JsonSchema)]
pub struct PointView {
    /// Its time, in milliseconds since the Unix epoch.
    pub point: RecoveryPoint,
    /// What the comparison with the active site has found.
    pub compared: PointComparison,
    /// Whether it has passed a drill.
    pub drilled: bool,
    /// Whether it stays until an operator unpins it.
    pub pinned: bool,
    /// Whether it is only held at this site, because the image no longer has it. It can be opened and failed over to, but not restored.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub held_only: bool,
    /// What has changed between it and the next point, in bytes; none = not measured. It takes about that much space at each site, or less.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub changed_bytes: Option<u64>,
}

/// What is known of the copy of one point.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, schemars::JsonSchema)]
#[serde(rename_all = "snake_case")]
pub enum PointComparison {
    /// It is equal at both sites.
    Equal,
    /// It may lack data.
    Differs,
    /// It was not compared, or not completely.
    NotCompared,
}

impl HistoryView {
    /// None without recovery points.
    pub(super) fn of(pair: &Facts<'_>) -> Option<Self> {
        let known = &pair.durable.history;
        let watch = &pair.watch.history;
        // The pins are read with each recovery point, so that of a restore is not read before the next one.
        let of_last_run = |pin: &&Pin| pair.durable.run.as_ref().is_some_and(|run| pin.by == run.id.as_str());
        let is_restoring = pair.durable.open_run().is_some_and(|run| run.kind.is_restore());
        let unread =
            pair.durable.pins.iter().find(of_last_run).filter(|_| is_restoring || pair.awaits_point_after_restore());
        let is_pinned =
            |point: &RecoveryPoint| known.pinned.contains(point) || unread.is_some_and(|pin| pin.point == *point);
        let view = |point: &RecoveryPoint| PointView {
            point: *point,
            compared: match () {
                () if known.differing.contains(point) => PointComparison::Differs,
                () if pair.was_found_equal(*point) => PointComparison::Equal,
                () => PointComparison::NotCompared,
            },
            drilled: known.drilled.contains(point),
            pinned: is_pinned(point),
            held_only: pair.held_only().contains(point),
            changed_bytes: watch
                .measured
                .iter()
                .find(|one| one.from == *point && one.to != *point)
                .and_then(|one| one.bytes),
        };
        let points: Vec<PointView> = pair.listed_points().iter().map(view).collect();
        let pools = watch.reading.iter().flat_map(|reading| &reading.pools).copied().collect();
        let pins = pair.durable.pins.iter().filter(|pin| is_pinned(&pin.point)).cloned().collect();
        let whole = watch.measured.iter().rfind(|one| one.from == one.to).filter(|_| pair.held_apart().is_some());
        let held_bytes = whole.and_then(|one| one.bytes);
        (!points.is_empty()).then(|| Self { points, chosen: pair.chosen_point(), pins, pools, held_bytes })
    }

    /// The space that the measured points take at each site, in bytes: about that much, or less.
    pub fn changed_bytes(&self) -> Option<u64> {
        self.points.iter().filter_map(|one| one.changed_bytes).reduce(u64::saturating_add)
    }
}
