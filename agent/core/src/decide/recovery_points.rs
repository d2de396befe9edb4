//! The commands about one recovery point, and the space of the older ones.
//!
//! Start reading at [`pin`].

use std::time::Duration;

use super::approval::void_request;
use super::compare::may_compare;
use super::gates::refuse_if_closed;
use super::points::leaves_image_alone;
use crate::detect::{Effects, Facts, Measured};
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

/// Refuses unless this site stands by, and has `point`.
pub(super) fn refuse_unlisted(pair: &Facts<'_>, point: RecoveryPoint) -> Result<(), Refusal> {
    refuse_without_points(pair)?;
    let here = pair.site(Site::Local);
    // rbd-mirror may have passed over the point that undoes a restore. The steps read the sites again.
    if !pair.listed_points().contains(&point) && !pair.durable.history.pinned.contains(&point) {
        return Err(Refusal::new(format!("{here} has no {point}: `understudy points {}` lists them", pair.rules.name)));
    }
    Ok(())
}

fn refuse_without_points(pair: &Facts<'_>) -> Result<(), Refusal> {
    let here = pair.site(Site::Local);
    if pair.durable.role != Role::AtRemote || !pair.rules.plan.takes_points() {
        return Err(Refusal::new(format!(
            "recovery points can be used only while {here} stands by with `takeover: clone` or `clone.hold_hourly`"
        )));
    }
    if pair.watch.seen.mirror.is_none() {
        return Err(Refusal::new(format!("the images at {here} were not read yet: try again in a minute")));
    }
    Ok(())
}

fn refuse_change_of_pins(pair: &Facts<'_>, is_new: bool) -> Result<(), Refusal> {
    if pair.is_copy_gone() {
        return Err(Refusal::new(format!(
            "the copy at {} is gone, and no held point expires meanwhile",
            pair.site(Site::Local)
        )));
    }
    if is_new && pair.durable.history.pinned.len() >= MAX_PINS {
        return Err(Refusal::new(format!("{MAX_PINS} points are pinned already: unpin one first")));
    }
    if let Some(run) = pair.durable.open_run().filter(|run| !leaves_image_alone(run)) {
        return Err(Refusal::new(format!("run {} is open: wait until it has ended", run.id)));
    }
    if let Some(why) = pair.why_unprotected() {
        return Err(Refusal::new(why));
    }
    let there = pair.site(Site::Remote);
    if !pair.is_storage_up() {
        return Err(Refusal::new(format!("the storage of {there} must be up for it: see `understudy why`")));
    }
    refuse_if_closed(&[pair.mode_gate(false), pair.pause_gate(), pair.lease_gate()])
}

/// Pins the point of `pin now` once it is listed. Called on every tick.
pub(crate) fn pin_arrived_point(pair: &mut Effects<'_>) {
    let Some((from_ms, consent)) = pair.durable.pin_from.clone() else { return };
    // A clock that was set back may have left points in the future.
    let times = from_ms..=pair.now.wall_ms.min(from_ms + signed(millis(PIN_NOW_WITHIN)));
    let arrived = pair.listed_points().iter().copied().find(|point| times.contains(&point.taken_ms));
    // After a refusal the next tick tries again.
    if let Some(point) = arrived.filter(|point| refuse_pin(pair, *point, true).is_ok()) {
        pin(pair, point, true, consent);
    }
}

/// Measures one older point at a time: how much has changed between it and the next one. Of the newest point that is only
/// held, all data is measured. Called on every tick.
pub(crate) fn measure_points(pair: &mut Effects<'_>) {
    if pair.watch.history.measuring_since_ms.is_some()
        || pair.now.boot_ms < pair.watch.history.measure_from_ms
        || pair.listed_points().is_empty()
        || !may_compare(pair)
    {
        return;
    }
    let is_due = |(from, to): &(RecoveryPoint, RecoveryPoint)| {
        pair.watch.history.measured.iter().find(|known| known.is_of(*from, *to)).is_none_or(|known| {
            (known.to != *to || known.bytes.is_none()) && pair.now.since(known.at_ms) >= MEASURED_AGAIN
        })
    };
    let spans = pair.listed_points().windows(2).filter(|two| !two.iter().any(|one| pair.held_only().contains(one)));
    let spans = spans.map(|two| (two[0], two[1])).filter(|(from, _)| pair.is_older(*from));
    let mut all = pair.held_apart().map(|point| (point, point)).into_iter().chain(spans);
    if let Some((from, to)) = all.find(is_due) {
        pair.older_points_mut().measuring_since_ms = Some(pair.now.boot_ms);
        pair.send(Command::MeasurePoints { pair: pair.id, from, to });
    }
}

/// A measurement has ended.
pub(crate) fn points_measured(pair: &mut Effects<'_>, from: RecoveryPoint, to: RecoveryPoint, bytes: Option<u64>) {
    let mut measured = std::mem::take(&mut pair.older_points_mut().measured);
    measured.retain(|known| !known.is_of(from, to) && pair.listed_points().contains(&known.from));
    measured.push(Measured { from, to, bytes, at_ms: pair.now.boot_ms });
    pair.older_points_mut().measured = measured;
    let took = pair.older_points_mut().measuring_since_ms.take().map_or(Duration::ZERO, |since| pair.now.since(since));
    pair.older_points_mut().measure_from_ms = (pair.now + PAUSE_FACTOR * took).boot_ms;
}

/// Refuses `pin` or `unpin`.
pub(super) fn refuse_pin(pair: &Facts<'_>, point: RecoveryPoint, pinned: bool) -> Result<(), Refusal> {
    refuse_unlisted(pair, point)?;
    refuse_change_of_pins(pair, pinned && !pair.durable.history.pinned.contains(&point))
}

/// Executes `pin` or `unpin`. The pin is written with the next recovery point, which is due at once.
pub(super) fn pin(pair: &mut Effects<'_>, point: RecoveryPoint, pinned: bool, consent: Consent) -> String {
    pair.journal(Record::PinRequested { pair: pair.name(), point, pinned, consent });
    let seen = pair.older_points_mut();
    seen.pins.retain(|(other, _)| *other != point);
    seen.pins.push((point, pinned));
    seen.has_new_pins = true;
    let there = pair.site(Site::Remote);
    if pinned { format!("pinning {point} at {there}") } else { format!("unpinning {point} at {there}") }
}

/// Refuses `pin now`.
pub(super) fn refuse_pin_now(pair: &Facts<'_>) -> Result<(), Refusal> {
    refuse_without_points(pair)?;
    refuse_change_of_pins(pair, true)
}

/// Executes `pin now`.
pub(super) fn pin_now(pair: &mut Effects<'_>, consent: Consent) -> String {
    pair.journal(Record::PointRequested { pair: pair.name(), from_ms: (pair.now + WRITE_DELAY).wall_ms, consent });
    let (here, there) = (pair.site(Site::Local), pair.site(Site::Remote));
    format!("taking a recovery point at {there}. It is pinned once it has arrived at {here}")
}

/// Refuses `use-point`.
pub(super) fn refuse_use_point(pair: &Facts<'_>, point: RecoveryPoint) -> Result<(), Refusal> {
    refuse_unlisted(pair, point)?;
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
        None => match pair.why_no_older_point() {
            Some(why) => {
                Err(Refusal::new(format!("{why}. `understudy status {name}` shows how to go on with that image")))
            }
            None => Ok(()),
        },
    }
}

/// Executes `use-point`. A preparation on another point is discarded, and the next request names the new loss (S8).
pub(super) fn use_point(
    pair: &mut Effects<'_>,
    memory: &mut RunState,
    point: RecoveryPoint,
    consent: Consent,
) -> String {
    let why = "an operator chose another recovery point";
    let prepared = pair.durable.open_run().filter(|run| run.is_preparing() && run.phase == Phase::Forward);
    if prepared.is_some_and(|run| run.named_point().or(run.cloned_point()) != Some(point)) {
        void_request(pair, why);
        memory.stop(pair, why);
    }
    let names_it = |request: &Request| {
        request.kind.is_takeover()
            && request.evidence.points.iter().all(|one| one.source_time_ms == Some(point.taken_ms))
    };
    if !pair.durable.request.as_ref().is_some_and(names_it) {
        void_request(pair, why);
    }
    let given_up = pair.durable.run.as_ref().filter(|run| run.phase != Phase::Forward);
    pair.older_points_mut().superseded = given_up.map(|run| run.id.clone());
    pair.journal(Record::PointChosen { pair: pair.name(), point: Some(point), by: Some(consent) });
    format!("a failover in this outage uses {point}. Its possible loss is {}", pair.bound_on(point))
}
