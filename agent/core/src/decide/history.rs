//! The commands about one recovery point, and the space of the older ones.
//!
//! Start reading at [`pin`].

use std::time::Duration;

use super::gates::refuse_if_closed;
use super::points::leaves_image_alone;
use crate::detect::{Measured, PairContext};
use crate::model::{
    Command, Consent, MAX_PINS, PIN_NOW_WITHIN, Phase, Record, RecoveryPoint, Refusal, Request, Role, Site, Verdict,
    millis, signed,
};
use crate::run::RunState;

/// A measurement visits every object of the image, so it is repeated for a point no sooner than this.
const MEASURED_AGAIN: Duration = Duration::from_secs(3600);

/// After a measurement, none begins for so many times its duration.
const PAUSE_FACTOR: u32 = 10;

/// The database of Nexus writes an acknowledged upload to its file within a second.
const WRITE_DELAY: Duration = Duration::from_secs(2);

impl PairContext<'_> {
    /// Refuses unless this site stands by, and has `point`.
    pub(super) fn refuse_unlisted(&self, point: RecoveryPoint) -> Result<(), Refusal> {
        self.refuse_without_points()?;
        let here = self.site(Site::Local);
        // rbd-mirror may have passed over the point that undoes a restore. The steps read the sites again.
        if !self.listed_points().contains(&point) && !self.durable.history.pinned.contains(&point) {
            return Err(Refusal::new(format!(
                "{here} has no {point}: `understudy points {}` lists them",
                self.rules.name
            )));
        }
        Ok(())
    }

    fn refuse_without_points(&self) -> Result<(), Refusal> {
        let here = self.site(Site::Local);
        if self.durable.role != Role::AtRemote || !self.rules.plan.takes_points() {
            return Err(Refusal::new(format!(
                "recovery points can be used only while {here} stands by with `takeover: clone` or `clone.hold_hourly`"
            )));
        }
        if self.watch.seen.mirror.is_none() {
            return Err(Refusal::new(format!("the images at {here} were not read yet: try again in a minute")));
        }
        Ok(())
    }

    fn refuse_change_of_pins(&self, is_new: bool) -> Result<(), Refusal> {
        if self.is_copy_gone() {
            return Err(Refusal::new(format!(
                "the copy at {} is gone, and no held point expires meanwhile",
                self.site(Site::Local)
            )));
        }
        if is_new && self.durable.history.pinned.len() >= MAX_PINS {
            return Err(Refusal::new(format!("{MAX_PINS} points are pinned already: unpin one first")));
        }
        if let Some(run) = self.durable.open_run().filter(|run| !leaves_image_alone(run)) {
            return Err(Refusal::new(format!("run {} is open: wait until it has ended", run.id)));
        }
        if let Some(why) = self.why_unprotected() {
            return Err(Refusal::new(why));
        }
        let there = self.site(Site::Remote);
        if !self.is_storage_up() {
            return Err(Refusal::new(format!("the storage of {there} must be up for it: see `understudy why`")));
        }
        refuse_if_closed(&[self.mode_gate(false), self.pause_gate(), self.lease_gate()])
    }

    /// Pins the point of `pin now` once it is listed. Called on every tick.
    pub(crate) fn pin_arrived_point(&mut self) {
        let Some((from_ms, consent)) = self.durable.pin_from.clone() else { return };
        // A clock that was set back may have left points in the future.
        let times = from_ms..=self.now.wall_ms.min(from_ms + signed(millis(PIN_NOW_WITHIN)));
        let arrived = self.listed_points().iter().copied().find(|point| times.contains(&point.taken_ms));
        // After a refusal the next tick tries again.
        if let Some(point) = arrived.filter(|point| refuse_pin(self, *point, true).is_ok()) {
            pin(self, point, true, consent);
        }
    }

    /// Measures one older point at a time: how much has changed between it and the next one. Of the newest point that is only
    /// held, all data is measured. Called on every tick.
    pub(crate) fn measure_points(&mut self) {
        if self.watch.history.measuring_since_ms.is_some()
            || self.now.boot_ms < self.watch.history.measure_from_ms
            || self.listed_points().is_empty()
            || !self.may_compare()
        {
            return;
        }
        let is_due = |(from, to): &(RecoveryPoint, RecoveryPoint)| {
            self.watch.history.measured.iter().find(|known| known.is_of(*from, *to)).is_none_or(|known| {
                (known.to != *to || known.bytes.is_none()) && self.now.since(known.at_ms) >= MEASURED_AGAIN
            })
        };
        let spans = self.listed_points().windows(2).filter(|two| !two.iter().any(|one| self.held_only().contains(one)));
        let spans = spans.map(|two| (two[0], two[1])).filter(|(from, _)| self.is_older(*from));
        let mut all = self.held_apart().map(|point| (point, point)).into_iter().chain(spans);
        if let Some((from, to)) = all.find(is_due) {
            self.watch.history.measuring_since_ms = Some(self.now.boot_ms);
            self.out.push(Command::MeasurePoints { pair: self.id, from, to });
        }
    }

    /// A measurement has ended.
    pub(crate) fn points_measured(&mut self, from: RecoveryPoint, to: RecoveryPoint, bytes: Option<u64>) {
        let mut measured = std::mem::take(&mut self.watch.history.measured);
        measured.retain(|known| !known.is_of(from, to) && self.listed_points().contains(&known.from));
        measured.push(Measured { from, to, bytes, at_ms: self.now.boot_ms });
        self.watch.history.measured = measured;
        let took = self.watch.history.measuring_since_ms.take().map_or(Duration::ZERO, |since| self.now.since(since));
        self.watch.history.measure_from_ms = (self.now + PAUSE_FACTOR * took).boot_ms;
    }
}

/// Refuses `pin` or `unpin`.
pub(super) fn refuse_pin(pair: &PairContext<'_>, point: RecoveryPoint, pinned: bool) -> Result<(), Refusal> {
    pair.refuse_unlisted(point)?;
    pair.refuse_change_of_pins(pinned && !pair.durable.history.pinned.contains(&point))
}

/// Executes `pin` or `unpin`. The pin is written with the next recovery point, which is due at once.
pub(super) fn pin(pair: &mut PairContext<'_>, point: RecoveryPoint, pinned: bool, consent: Consent) -> String {
    pair.journal(Record::PinRequested { pair: pair.name(), point, pinned, consent });
    let seen = &mut pair.watch.history;
    seen.pins.retain(|(other, _)| *other != point);
    seen.pins.push((point, pinned));
    seen.has_new_pins = true;
    let there = pair.site(Site::Remote);
    if pinned { format!("pinning {point} at {there}") } else { format!("unpinning {point} at {there}") }
}

/// Refuses `pin now`.
pub(super) fn refuse_pin_now(pair: &PairContext<'_>) -> Result<(), Refusal> {
    pair.refuse_without_points()?;
    pair.refuse_change_of_pins(true)
}

/// Executes `pin now`.
pub(super) fn pin_now(pair: &mut PairContext<'_>, consent: Consent) -> String {
    pair.journal(Record::PointRequested { pair: pair.name(), from_ms: (pair.now + WRITE_DELAY).wall_ms, consent });
    let (here, there) = (pair.site(Site::Local), pair.site(Site::Remote));
    format!("taking a recovery point at {there}. It is pinned once it has arrived at {here}")
}

/// Refuses `use-point`.
pub(super) fn refuse_use_point(pair: &PairContext<'_>, point: RecoveryPoint) -> Result<(), Refusal> {
    pair.refuse_unlisted(point)?;
    let name = &pair.rules.name;
    if !pair.listed_points().contains(&point) || pair.durable.history.is_clone_refused {
        let here = pair.site(Site::Local);
        return Err(Refusal::new(format!("{point} cannot be cloned at {here}: see `understudy status`")));
    }
    if pair.watch.verdict == Verdict::Up {
        let there = pair.site(Site::Remote);
        return Err(Refusal::new(match pair.rules.plan.clone {
            Some(_) => format!("{there} is up: `understudy restore {name} {point}` takes it back to that point"),
            None => format!("{there} is up: `understudy inspect {name} {point}` opens that point"),
        }));
    }
    match pair.durable.moving_run() {
        Some(run) => Err(Refusal::new(format!("run {} is open: wait until it has ended", run.id))),
        None => Ok(()),
    }
}

/// Executes `use-point`. A preparation on another point is discarded, and the next request names the new loss (S8).
pub(super) fn use_point(
    pair: &mut PairContext<'_>,
    memory: &mut RunState,
    point: RecoveryPoint,
    consent: Consent,
) -> String {
    let why = "an operator chose another recovery point";
    let prepared = pair.durable.open_run().filter(|run| run.is_preparing() && run.phase == Phase::Forward);
    if prepared.is_some_and(|run| run.named_point().or(run.cloned_point()) != Some(point)) {
        pair.void_request(why);
        memory.stop(pair, why);
    }
    let names_it = |request: &Request| {
        request.kind.is_takeover()
            && request.evidence.points.iter().all(|one| one.source_time_ms == Some(point.taken_ms))
    };
    if !pair.durable.request.as_ref().is_some_and(names_it) {
        pair.void_request(why);
    }
    let given_up = pair.durable.run.as_ref().filter(|run| run.phase != Phase::Forward);
    pair.watch.history.superseded = given_up.map(|run| run.id.clone());
    pair.journal(Record::PointChosen { pair: pair.name(), point: Some(point), by: Some(consent) });
    format!("a failover in this outage uses {point}. Its possible loss is {}", pair.bound_on(point))
}
