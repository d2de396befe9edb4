//! Recovery points, and how this site would take over now: on a clone of one, or by a promote.
//!
//! Start reading at [`PairContext::way`].

use super::context::PairContext;
use crate::model::{DAMAGED_POINT, ImagePoint, MirrorFacts, OLDER_THAN, Purpose, Record, RecoveryPoint, Run, RunKind};

impl PairContext<'_> {
    /// How a yes would take the service over now. Where a clone was tried in this outage and came to nothing, a promote is
    /// another question, with its own price (X4).
    pub fn way(&self) -> RunKind {
        if self.rules.plan.purpose == Purpose::Route {
            return RunKind::Reroute;
        }
        let cloned = self.rules.plan.clone.is_some() && self.durable.point.is_some() && !self.is_clone_spoilt();
        if cloned { RunKind::Takeover } else { RunKind::Failover }
    }

    /// Whether a clone was tried in this outage and came to nothing, and an older one would fare no better.
    fn is_clone_spoilt(&self) -> bool {
        self.tried_clone().is_some() && self.damaged_point().is_none()
    }

    /// The last run of this outage that has tried a clone in vain.
    fn tried_clone(&self) -> Option<&Run> {
        let since = self.watch.hold?.since.wall_ms;
        let run = self.durable.run.as_ref().filter(|run| run.kind.is_takeover() && run.has_ended());
        run.filter(|run| run.evidence.down_since_wall_ms == since)
    }

    /// The recovery point that it found damaged: the next one has to be older.
    pub(crate) fn damaged_point(&self) -> Option<&String> {
        self.tried_clone()?.notes.get(DAMAGED_POINT)
    }

    /// What the clone that is prepared holds, or one that would be made now.
    pub(super) fn cloned_points(&self) -> Vec<ImagePoint> {
        let prepared = self.durable.open_run().filter(|run| run.is_preparing() && !run.points.is_empty());
        if let Some(run) = prepared {
            return run.points.clone();
        }
        let point = |point| self.rules.images.iter().map(move |image| ImagePoint::cloned(image.clone(), point));
        self.durable.point.into_iter().flat_map(point).collect()
    }

    /// Records a new recovery point once every volume has it. Which one is new is told by the order of the snapshots, and
    /// not by their times: a clock may have been set back.
    pub(super) fn learn_point(&mut self, facts: &MirrorFacts) {
        let newest = facts.images.iter().map(|image| image.recovery).min().flatten();
        newest.into_iter().for_each(|point| self.know_point(point));
    }

    /// The same of a point that was cloned before any probe had read of it.
    pub(crate) fn learn_cloned(&mut self, points: &[ImagePoint]) {
        if self.durable.open_run().is_some_and(|run| run.notes.contains_key(OLDER_THAN)) {
            return;
        }
        let taken_ms = points.iter().filter_map(|point| point.source_time_ms).min();
        taken_ms.into_iter().for_each(|taken_ms| self.know_point(RecoveryPoint { taken_ms }));
    }

    fn know_point(&mut self, point: RecoveryPoint) {
        if self.durable.point == Some(point) {
            return;
        }
        if self.rules.plan.clone.is_some() {
            self.journal(Record::PointArrived { pair: self.name(), point });
        }
    }
}
