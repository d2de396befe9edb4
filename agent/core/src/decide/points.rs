//! Requests a recovery point whenever one is due and can be taken, regardless of the verdict (X8).
//!
//! Start reading at [`request_due_point`].

use std::time::Duration;

use super::idle::{has_write_permission, may_write};
use crate::detect::conclusions::users::is_read_unusable;
use crate::detect::{Effects, Facts};
use crate::model::{
    Command, HOURLY_MS, HistoryInput, PIN_NOW_WITHIN, Record, RecoveryPoint, Role, Run, Site, Step, Verdict, millis,
    signed,
};

/// More than can be on their way to this site at once.
const MAX_POINTS_IN_TRANSIT: usize = 8;

/// A pair that promotes repeats a request no sooner.
const HOURLY_RETRY: Duration = Duration::from_secs(60);

/// An operator who waits for a point gets it as soon as the mirror has room.
const PIN_RETRY: Duration = Duration::from_secs(5);

/// The time that `pin now` wants a point from, and how long ago that is. None once a new point would be too late.
fn wanted_point(pair: &Facts<'_>) -> Option<(i64, Duration)> {
    let (from_ms, _) = pair.durable.pin_from.as_ref()?;
    let waited = Duration::from_millis(u64::try_from(pair.now.wall_ms - from_ms).ok()?);
    (waited < PIN_NOW_WITHIN).then_some((*from_ms, waited))
}

/// Called on every tick.
pub(crate) fn request_due_point(pair: &mut Effects<'_>) {
    if !pair.rules.plan.takes_points() {
        return;
    }
    let wanted = wanted_point(pair);
    let every = pair.rules.plan.clone.as_ref().map_or(HOURLY_RETRY, |clone| clone.every);
    let is_healthy = pair.watch.verdict == Verdict::Up && !is_read_unusable(pair);
    if is_healthy {
        pair.points_mut().healthy = pair.durable.point;
    }
    let points = &pair.watch.points;
    let is_recent = pair.durable.point.is_some_and(|newest| pair.now.wall_ms.abs_diff(newest.taken_ms) < HOURLY_MS);
    let is_done = pair.rules.plan.holds_hourly
        && is_recent
        && points.held == pair.durable.point
        && points.problem.is_none()
        && wanted.is_none();
    let is_asked_again =
        pair.watch.history.is_pin_postponed && points.requested_ms.is_some_and(|at| pair.now.since(at) >= PIN_RETRY);
    let is_due = !points.under_way
        && (!is_done && points.requested_ms.is_none_or(|at| pair.now.since(at) >= every)
            || pair.watch.history.has_new_pins
            || wanted.is_some_and(|(_, waited)| {
                points.requested_ms.is_none_or(|at| pair.now.since(at) > waited) || is_asked_again
            }));
    if !is_due
        || pair.is_copy_gone()
        || !(may_write(pair) && pair.durable.open_run().is_none_or(leaves_image_alone)
            || pair.serves_beside_clone() && has_write_permission(pair))
        || !pair.is_storage_up()
        || pair.unprotected_volume().is_some()
        || pair.durable.clients.absence.is_some()
    {
        return;
    }
    (pair.points_mut().requested_ms, pair.points_mut().under_way) = (Some(pair.now.boot_ms), true);
    pair.points_mut().held = pair.durable.point.filter(|_| pair.rules.plan.holds_hourly);
    let point = RecoveryPoint { taken_ms: pair.now.wall_ms };
    let protected = protected_points(pair);
    note_health_at(pair, point);
    let healthy = pair.healthy_point();
    pair.journal(Record::PointBegun { pair: pair.name(), point, protected: Some(protected.clone()), healthy });
    let drilled = pair.durable.history.drilled.last().copied();
    let history = HistoryInput {
        drilled,
        pins: pair.watch.history.pins.clone(),
        wanted_from_ms: wanted.map(|(from_ms, _)| from_ms),
    };
    (pair.older_points_mut().has_new_pins, pair.older_points_mut().is_pin_postponed) = (false, false);
    pair.send(Command::TakePoint { pair: pair.id, point, protected, history, epoch: pair.durable.epoch });
}

/// Whether the mirror copies the image that users work on, so that a comparison of the copy counts.
pub(super) fn is_copy_followed(pair: &Facts<'_>) -> bool {
    pair.durable.role == Role::AtRemote && pair.durable.open_run().is_none_or(leaves_image_alone)
        || pair.serves_beside_clone()
}

/// Remembers whether canaries were being written when `point` was requested.
fn note_health_at(pair: &mut Effects<'_>, point: RecoveryPoint) {
    let takes_canaries = pair.watch.verdict == Verdict::Up && pair.watch.warned.values().all(Option::is_none);
    if takes_canaries && pair.rules.plan.reads_sites {
        let known = &mut pair.points_mut().taken_while_up;
        known.drain(..known.len().saturating_sub(MAX_POINTS_IN_TRANSIT));
        known.push(point);
    }
}

/// The attempt has ended.
pub(crate) fn point_taken(pair: &mut Effects<'_>, problem: Option<String>) {
    let points = &pair.watch.points;
    // A run that has begun meanwhile has a later epoch, which ends the write permission of the attempt.
    let is_overtaken = |run: &Run| {
        points.requested_ms.is_some_and(|at| run.started.boot_id == pair.now.boot_id && at < run.started.boot_ms)
    };
    let is_of_former_image = points.under_way && points.requested_ms.is_none();
    if problem.is_some() && (is_of_former_image || pair.durable.run.as_ref().is_some_and(is_overtaken)) {
        pair.points_mut().under_way = false;
        return;
    }
    let failing_since = problem.as_ref().map(|_| points.failing_since.unwrap_or(pair.now));
    let points = pair.points_mut();
    (points.under_way, points.problem, points.failing_since) = (false, problem, failing_since);
}

/// Points go at the mirror's pace. That is a fault only if the newest one misses `rpo_max`, or there is none.
pub(crate) fn point_postponed(pair: &mut Effects<'_>) {
    let allowed_ms = millis(pair.rules.rpo_max) + if pair.rules.plan.holds_hourly { HOURLY_MS } else { 0 };
    let oldest_ms = pair.now.wall_ms.saturating_sub(signed(allowed_ms));
    pair.points_mut().held = None;
    pair.older_points_mut().is_pin_postponed = wanted_point(pair).is_some();
    if pair.durable.point.is_some_and(|point| point.taken_ms >= oldest_ms) {
        pair.points_mut().under_way = false;
        return;
    }
    point_taken(
        pair,
        Some(format!(
            "rbd-mirror at {} has not caught up: check that it runs, the link between the sites, and that the schedule of mirror \
         snapshots leaves it enough time",
            pair.site(Site::Local)
        )),
    );
}

/// The points that must not expire: the newest complete one, the one that was cloned, those of the comparison, and the last one of a healthy
/// Nexus. Points of a Nexus with a full disk or a damaged database must not replace that last one.
fn protected_points(pair: &Facts<'_>) -> Vec<RecoveryPoint> {
    let cloned = pair.durable.open_run().into_iter().flat_map(|run| &run.points);
    let cloned = cloned.filter_map(|point| Some(RecoveryPoint { taken_ms: point.source_time_ms? }));
    // A later return copies only the changes since the point of a clone that has served.
    let cloned = cloned.chain(pair.durable.volumes.local.served_clone().and_then(|clone| clone.point));
    let mut all: Vec<_> = pair.durable.point.into_iter().chain(pair.healthy_point()).chain(cloned).collect();
    all.extend(pair.compared_points());
    all.extend(pair.durable.open_run().and_then(Run::named_point).into_iter().chain(pair.durable.chosen));
    all.sort_unstable();
    all.dedup();
    all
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
