//! Requests a recovery point whenever one is due and can be taken, regardless of the verdict (X8).
//!
//! Start reading at [`PairContext::take_points`].

use std::time::Duration;

use crate::detect::PairContext;
use crate::model::{
    Command, HOURLY_MS, HistoryInput, PIN_NOW_WITHIN, Record, RecoveryPoint, Role, Routed, Run, Site, SitesReading,
    Step, Verdict, millis, signed,
};

/// More than can be on their way to this site at once.
const MAX_POINTS_IN_TRANSIT: usize = 8;

/// A pair that promotes repeats a request no sooner.
const HOURLY_RETRY: Duration = Duration::from_secs(60);

/// An operator who waits for a point gets it as soon as the mirror has room.
const PIN_RETRY: Duration = Duration::from_secs(5);

impl PairContext<'_> {
    /// The time that `pin now` wants a point from, and how long ago that is. None once a new point would be too late.
    fn wanted_point(&self) -> Option<(i64, Duration)> {
        let (from_ms, _) = self.durable.pin_from.as_ref()?;
        let waited = Duration::from_millis(u64::try_from(self.now.wall_ms - from_ms).ok()?);
        (waited < PIN_NOW_WITHIN).then_some((*from_ms, waited))
    }

    /// Called on every tick.
    pub(crate) fn take_points(&mut self) {
        if !self.rules.plan.takes_points() {
            return;
        }
        let wanted = self.wanted_point();
        let every = self.rules.plan.clone.as_ref().map_or(HOURLY_RETRY, |clone| clone.every);
        let is_healthy = self.watch.verdict == Verdict::Up && !self.is_read_unusable();
        let points = &mut self.watch.points;
        if is_healthy {
            points.healthy = self.durable.point;
        }
        let is_recent = self.durable.point.is_some_and(|newest| self.now.wall_ms.abs_diff(newest.taken_ms) < HOURLY_MS);
        let is_done = self.rules.plan.holds_hourly
            && is_recent
            && points.held == self.durable.point
            && points.problem.is_none()
            && wanted.is_none();
        let is_asked_again = self.watch.history.is_pin_postponed
            && points.requested_ms.is_some_and(|at| self.now.since(at) >= PIN_RETRY);
        let is_due = !points.under_way
            && (!is_done && points.requested_ms.is_none_or(|at| self.now.since(at) >= every)
                || self.watch.history.has_new_pins
                || wanted.is_some_and(|(_, waited)| {
                    points.requested_ms.is_none_or(|at| self.now.since(at) > waited) || is_asked_again
                }));
        if !is_due
            || self.is_copy_gone()
            || !(self.may_write() && self.durable.open_run().is_none_or(leaves_image_alone)
                || self.serves_beside_clone() && self.has_write_permission())
            || !self.is_storage_up()
            || self.unprotected_volume().is_some()
            || self.durable.clients.absence.is_some()
        {
            return;
        }
        (self.watch.points.requested_ms, self.watch.points.under_way) = (Some(self.now.boot_ms), true);
        self.watch.points.held = self.durable.point.filter(|_| self.rules.plan.holds_hourly);
        let point = RecoveryPoint { taken_ms: self.now.wall_ms };
        let protected = self.protected_points();
        self.note_health_at(point);
        let healthy = self.healthy_point();
        self.journal(Record::PointBegun { pair: self.name(), point, protected: Some(protected.clone()), healthy });
        let drilled = self.durable.history.drilled.last().copied();
        let history = HistoryInput {
            drilled,
            pins: self.watch.history.pins.clone(),
            wanted_from_ms: wanted.map(|(from_ms, _)| from_ms),
        };
        (self.watch.history.has_new_pins, self.watch.history.is_pin_postponed) = (false, false);
        self.out.push(Command::TakePoint { pair: self.id, point, protected, history, epoch: self.durable.epoch });
    }

    /// Whether users work at the other site after a move to a clone was abandoned, or while it is stuck. The next takeover needs
    /// their uploads.
    fn serves_beside_clone(&self) -> bool {
        let serves = |sites: &SitesReading| {
            sites.route == Routed::There
                && sites.can_serve(Site::Remote) == Some(true)
                && sites.local.volume.as_clone().is_some()
        };
        let is_stuck = |run: &Run| {
            run.done_at(Step::Release).is_some() && run.stuck().next().is_some() && run.running().next().is_none()
        };
        matches!(self.durable.role, Role::Moving { .. })
            && self.durable.open_run().is_none_or(is_stuck)
            && self.sites().is_some_and(serves)
    }

    /// Remembers whether canaries were being written when `point` was requested.
    fn note_health_at(&mut self, point: RecoveryPoint) {
        let takes_canaries = self.watch.verdict == Verdict::Up && self.watch.warned.values().all(Option::is_none);
        if takes_canaries && self.rules.plan.reads_sites {
            let known = &mut self.watch.points.taken_while_up;
            known.drain(..known.len().saturating_sub(MAX_POINTS_IN_TRANSIT));
            known.push(point);
        }
    }

    /// The attempt has ended.
    pub(crate) fn point_taken(&mut self, problem: Option<String>) {
        let points = &mut self.watch.points;
        // A run that has begun meanwhile has a later epoch, which ends the write permission of the attempt.
        let is_overtaken = |run: &Run| {
            points.requested_ms.is_some_and(|at| run.started.boot_id == self.now.boot_id && at < run.started.boot_ms)
        };
        let is_of_former_image = points.under_way && points.requested_ms.is_none();
        if problem.is_some() && (is_of_former_image || self.durable.run.as_ref().is_some_and(is_overtaken)) {
            points.under_way = false;
            return;
        }
        points.failing_since = problem.as_ref().map(|_| points.failing_since.unwrap_or(self.now));
        (points.under_way, points.problem) = (false, problem);
    }

    /// Points go at the mirror's pace. That is a fault only if the newest one misses `rpo_max`, or there is none.
    pub(crate) fn point_postponed(&mut self) {
        let allowed_ms = millis(self.rules.rpo_max) + if self.rules.plan.holds_hourly { HOURLY_MS } else { 0 };
        let oldest_ms = self.now.wall_ms.saturating_sub(signed(allowed_ms));
        self.watch.points.held = None;
        self.watch.history.is_pin_postponed = self.wanted_point().is_some();
        if self.durable.point.is_some_and(|point| point.taken_ms >= oldest_ms) {
            self.watch.points.under_way = false;
            return;
        }
        self.point_taken(Some(format!(
            "rbd-mirror at {} has not caught up: check that it runs, the link between the sites, and that the schedule of mirror \
             snapshots leaves it enough time",
            self.site(Site::Local)
        )));
    }

    /// The points that must not expire: the newest complete one, the one that was cloned, those of the comparison, and the last one of a healthy
    /// Nexus. Points of a Nexus with a full disk or a damaged database must not replace that last one.
    fn protected_points(&self) -> Vec<RecoveryPoint> {
        let cloned = self.durable.open_run().into_iter().flat_map(|run| &run.points);
        let cloned = cloned.filter_map(|point| Some(RecoveryPoint { taken_ms: point.source_time_ms? }));
        // A later return copies only the changes since the point of a clone that has served.
        let cloned = cloned.chain(self.durable.volumes.local.served_clone().and_then(|clone| clone.point));
        let mut all: Vec<_> = self.durable.point.into_iter().chain(self.healthy_point()).chain(cloned).collect();
        all.extend(self.compared_points());
        all.extend(self.durable.open_run().and_then(Run::named_point).into_iter().chain(self.durable.chosen));
        all.sort_unstable();
        all.dedup();
        all
    }
}

/// A return that has switched the route only cleans up, once `replicate` no longer reads its snapshots. A restore only
/// reads until its proof is over.
pub(super) fn leaves_image_alone(run: &Run) -> bool {
    let replicates = run.running().any(|(step, ..)| step == Step::Replicate);
    let proves = run.kind.is_restore() && !run.is_over(Step::Discard);
    run.kind.is_isolated()
        || run.is_preparing()
        || proves
        || run.kind.is_return() && run.is_past_no_return() && !replicates
}
