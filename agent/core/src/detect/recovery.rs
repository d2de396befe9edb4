//! Tracks recovery points, and chooses how this site would take over: on a clone, or by a promotion.
//!
//! Start reading at [`Facts::run_kind`].

use std::time::Duration;

use super::effects::Effects;
use super::facts::Facts;
use crate::model::{
    DataFault, ImageFacts, ImagePoint, MirrorFacts, Mode, Purpose, Record, RecoveryPoint, Role, Run, RunKind, Step,
    VolumeState, consistency_point, millis, note, signed,
};

impl Facts<'_> {
    /// The note [`note::WRITTEN_UNTIL`] for a run that clones `cloned` or a newer recovery point.
    pub(crate) fn written_until(&self, cloned: RecoveryPoint) -> Option<(String, String)> {
        let healthy = self.watch.points.taken_while_up.iter().rfind(|point| **point <= cloned)?;
        let by_their_clock = healthy.taken_ms.saturating_sub(signed(self.durable.clock_error_ms?));
        Some(note::WRITTEN_UNTIL.entry(Step::Check, &by_their_clock))
    }

    /// The kind of run that an approval would start now. If a clone has failed during this outage, a promotion needs a
    /// new approval request with its own loss bound (X4).
    pub fn run_kind(&self) -> RunKind {
        if self.rules.plan.purpose == Purpose::Route {
            return RunKind::Reroute;
        }
        if let Some(run) = self.durable.moving_run().filter(|run| !run.plan().planned) {
            return run.kind;
        }
        if self.can_clone() && !self.does_promotion_lose_less() { RunKind::Takeover } else { RunKind::Failover }
    }

    pub(super) fn can_clone(&self) -> bool {
        self.has_point_to_clone() && !has_clone_failed(self)
    }

    pub(crate) fn has_point_to_clone(&self) -> bool {
        let is_needed = self.rules.plan.holds_hourly
            && (self.chosen_point().is_some()
                || self.missing_copy().is_some()
                || stays_half_demoted(self)
                || was_promotion_refused(self));
        (self.rules.plan.clone.is_some() || is_needed)
            && self.durable.point.is_some()
            && !self.durable.history.is_clone_refused
    }

    /// Whether the mirrored image has the mark of an overwrite, so that its copy may be a mixture.
    pub(super) fn is_copy_marked(&self) -> bool {
        matches!(self.durable.volumes.remote, VolumeState::Overwritten { .. })
    }

    /// Whether the copy may be from the middle of an overwrite, whatever mark the image at the other site has.
    pub(crate) fn may_copy_be_mixed(&self) -> bool {
        let mut copies = self.watch.seen.mirror.iter().flat_map(|(_, facts)| &facts.images);
        copies.any(|copy| self.durable.may_be_mixed(copy))
    }

    /// The takeover that has failed in this outage, if an older recovery point would not help.
    pub(crate) fn failed_takeover(&self) -> Option<&Run> {
        self.tried(RunKind::Takeover).filter(|_| has_clone_failed(self))
    }

    /// Whether the mirrored image is much newer than the recovery point. A promotion is slower and harder to undo, so
    /// it must save more than the usual difference between the two. In `auto` a promotion needs approval, so it is
    /// chosen only if the clone would need approval too.
    pub(super) fn does_promotion_lose_less(&self) -> bool {
        let (Some(clone), Some((_, facts))) = (&self.rules.plan.clone, &self.watch.seen.mirror) else { return false };
        if self.chosen_point().is_some() || self.is_copy_marked() || self.is_image_unused() {
            return false;
        }
        // If the image has recovery points, Ceph 16 crashes on a forced promotion in the middle of a copy.
        if facts.images.iter().any(|image| image.syncing.is_some()) || self.tried(RunKind::Failover).is_some() {
            return false;
        }
        let as_of = |points: Vec<ImagePoint>| points.iter().map(|point| point.source_time_ms).min().flatten();
        let (Some(promoted), Some(cloned)) = (as_of(self.promoted_points()), as_of(self.cloned_points())) else {
            return false;
        };
        // A proven point is preferred to the newest one, but a promotion must beat both.
        let cloned = self.durable.point.map_or(cloned, |newest| newest.taken_ms.max(cloned));
        let margin =
            (2 * clone.every).max(if self.rules.mode == Mode::Auto { self.rules.rpo_max } else { Duration::ZERO });
        let Some(clock_error_ms) = self.durable.clock_error_ms else { return false };
        let needed = millis(margin + self.rules.writeback_window).saturating_add(clock_error_ms);
        promoted.saturating_sub(cloned) > signed(needed)
    }

    /// What a forced promotion would leave now.
    pub(super) fn promoted_points(&self) -> Vec<ImagePoint> {
        let times = &self.durable.times;
        let promoted = &self.durable.promoted;
        let in_doubt = |image: &ImageFacts| {
            self.durable.in_doubt_mark(image).is_some()
                || self.durable.differs(&image.image)
                || self.durable.may_be_mixed(image)
        };
        let began_ms = self.durable.moving_run().map(|run| run.started.wall_ms);
        let data_time_ms = |taken_ms| self.durable.clients.data_time_ms(taken_ms, began_ms);
        let point = |facts| consistency_point(facts, times, promoted, data_time_ms, in_doubt);
        self.watch.seen.mirror.as_ref().map(|(_, facts)| point(facts)).unwrap_or_default()
    }

    /// The last run, if it has this kind, belongs to this outage, and has ended without success.
    pub(crate) fn tried(&self, kind: RunKind) -> Option<&Run> {
        let since = self.watch.hold?.since.wall_ms;
        let run = self.durable.run.as_ref().filter(|run| run.kind == kind && run.has_ended());
        run.filter(|run| run.evidence.down_since_wall_ms == since)
    }

    /// The recovery point that the last takeover found damaged. The next clone must use an older one.
    pub(crate) fn damaged_point(&self) -> Option<RecoveryPoint> {
        let run = self.tried(RunKind::Takeover)?;
        run.noted(Step::Start, &note::DAMAGED).or(run.noted(Step::Check, &note::DAMAGED))
    }

    /// The contents of the prepared clone, or of a clone that would be made now.
    pub(super) fn cloned_points(&self) -> Vec<ImagePoint> {
        let prepared = self.durable.open_run().filter(|run| run.is_preparing() && !run.points.is_empty());
        if let Some(run) = prepared {
            return run.points.clone();
        }
        let point = |point| self.rules.images.iter().map(move |image| ImagePoint::cloned(image.clone(), point));
        self.point_to_clone().into_iter().flat_map(point).collect()
    }
}

/// Whether only a part of a demotion was copied, and the site or the volume that has the rest is lost (X5).
fn stays_half_demoted(pair: &Facts<'_>) -> bool {
    let mut images = pair.watch.seen.mirror.iter().flat_map(|(_, facts)| &facts.images);
    images.any(|image| image.half_demoted)
        && (pair.watch.hold.is_some() || pair.durable.volumes.remote == VolumeState::Absent)
}

/// Whether the last failover has found that a promotion may leave an empty image, and the site that could complete the copy is down (X5).
fn was_promotion_refused(pair: &Facts<'_>) -> bool {
    let is_refused = |run: &Run| run.kind.is_failover() && run.data_fault(Step::Quiesce) == Some(DataFault::Damage);
    let is_incomplete = || pair.promoted_points().iter().any(|point| point.mid_sync);
    pair.watch.hold.is_some() && pair.durable.run.as_ref().is_some_and(is_refused) && is_incomplete()
}

/// Whether a clone has failed during this outage, and an older recovery point would not help.
fn has_clone_failed(pair: &Facts<'_>) -> bool {
    // Once an operator has accepted the difference, a newer point is worth a try.
    let is_outdated = |run: &Run| run.avoids_damage() && pair.differing_images().next().is_none();
    // A proven point that was abandoned when it was ready says nothing against a clone: a promotion would use the copy that differs.
    let has_worked = |run: &Run| run.is_preparing() && run.avoids_damage() && run.ready_at().is_some();
    let is_superseded = |run: &Run| pair.watch.history.superseded.as_ref() == Some(&run.id);
    pair.tried(RunKind::Takeover).is_some_and(|run| !is_outdated(run) && !has_worked(run) && !is_superseded(run))
        && pair.damaged_point().is_none_or(|damaged| pair.listed_points().first() == Some(&damaged))
}

/// Records a new recovery point once every volume has it. The order of the snapshots decides which one is the
/// newest, not their times, because a clock may have been set back.
pub(super) fn learn_point(pair: &mut Effects<'_>, facts: &MirrorFacts) {
    // After a resync, only the history knows which of the held points may lack data.
    let is_sound = |point: &RecoveryPoint| !pair.durable.history.differing.contains(point);
    let newest = |image: &ImageFacts| match image.points == image.held_only {
        true => image.held_only.iter().copied().rfind(is_sound).or(image.recovery),
        false => image.recovery,
    };
    let Some(newest) = facts.images.iter().map(newest).min() else { return };
    let is_cloned = pair.durable.open_run().is_some_and(|run| run.was_begun(Step::Clone));
    match newest {
        Some(point) => know_point(pair, point),
        None if pair.durable.point.is_some() && !is_cloned => pair.journal(Record::PointsLost { pair: pair.name() }),
        None => {}
    }
}

/// Records a point that was cloned before any probe had seen it.
pub(crate) fn learn_cloned(pair: &mut Effects<'_>, points: &[ImagePoint]) {
    let is_older = |run: &Run| run.noted(Step::Clone, &note::OLDER_THAN).is_some() || run.named_point().is_some();
    if pair.durable.open_run().is_some_and(is_older) {
        return;
    }
    let taken_ms = points.iter().filter_map(|point| point.source_time_ms).min();
    let preferred = pair.durable.open_run().and_then(Run::preference).map(|preference| preference.proven);
    if let Some(point) = taken_ms.map(|taken_ms| RecoveryPoint { taken_ms }).filter(|point| Some(*point) != preferred) {
        know_point(pair, point);
    }
}

fn know_point(pair: &mut Effects<'_>, point: RecoveryPoint) {
    if pair.durable.point == Some(point) {
        return;
    }
    if pair.rules.plan.takes_points() {
        let (plan, now, stands_by) = (&pair.rules.plan, pair.now, pair.durable.role == Role::AtRemote);
        let points = pair.points_mut();
        // Only this daemon's own points show its pace.
        points.arrived.retain(|(before, _)| *before < point && stands_by);
        points.arrived.drain(..points.arrived.len().saturating_sub(2));
        let is_paced = points.requested_ms.is_some() && plan.clone.is_some();
        points.arrived.extend(is_paced.then_some((point, now.wall_ms)));
        // It is not safe from a deletion until the next request has held it.
        if plan.holds_hourly && !points.under_way {
            points.requested_ms = None;
        }
        pair.journal(Record::PointArrived { pair: pair.name(), point });
    }
}
