//! Orders the rounds of the comparison and a repair, and takes their results (X5).
//!
//! Start reading at [`compare_copy`].

use std::time::Duration;

use super::gates::refuse_if_closed;
use super::points::is_copy_followed;
use crate::detect::{Effects, Facts};
use crate::model::{
    Command, CompareInput, ComparePolicy, Comparison, Consent, CopyState, GateState, ImageName, Mode, Record, Refusal,
    RoundResult, Run, Site,
};

/// The longest wait after a round that was postponed.
const AFTER_POSTPONED: Duration = Duration::from_secs(10);
/// The longest wait after a round that has failed.
const AFTER_FAILURE: Duration = Duration::from_secs(60);

/// Called on every tick. A comparison only reads, so it needs no lease and continues during a pause.
pub(crate) fn compare_copy(pair: &mut Effects<'_>) {
    let now = pair.now;
    let Some(policy) = pair.rules.plan.compare else { return };
    // A round that has failed in an outage or during a move says nothing about the time after it.
    let is_followed = is_copy_followed(pair);
    if !is_followed && pair.comparing_mut().failing.take().is_some() {
        pair.comparing_mut().due_ms = now.boot_ms;
    }
    pair.comparing_mut().has_ended &= is_followed && pair.watch.hold.is_none();
    // The pair is at risk until the comparison has started over, so that does not wait for the usual time.
    let mut known = pair.rules.images.iter().filter_map(|image| pair.durable.comparisons.get(image));
    if known.any(|known| known.is_before_gap(&pair.durable.clients)) && pair.watch.comparing.failing.is_none() {
        let state = pair.comparing_mut();
        state.due_ms = state.due_ms.min((now + AFTER_POSTPONED).boot_ms);
    }
    let point = pair.durable.point.filter(|_| pair.rules.plan.clone.is_some());
    let state = &pair.watch.comparing;
    let has_new_point = point.is_some() && point != state.requested;
    if state.under_way || !has_new_point && now.boot_ms < state.due_ms {
        return;
    }
    let awaits_point = pair.rules.plan.clone.is_some() && point.is_none() && pair.watch.points.problem.is_none();
    if awaits_point || pair.missing_copy().is_some() || pair.durable.clients.absence.is_some() || !may_compare(pair) {
        return;
    }
    let images = pair.rules.images.iter().map(|image| (image.clone(), known_comparison(pair, image))).collect();
    let state = pair.comparing_mut();
    state.under_way = true;
    state.began_ms = Some(now.boot_ms);
    state.requested = point;
    state.point = point;
    let input = CompareInput { point, images, policy, clients: pair.durable.clients.clone() };
    pair.send(Command::CompareCopy { pair: pair.id, input: Box::new(input) });
}

pub(super) fn may_compare(pair: &Facts<'_>) -> bool {
    pair.leads()
        && pair.rules.mode != Mode::Observe
        && pair.is_storage_up()
        && is_copy_followed(pair)
        && pair.watch.hold.is_none()
        && !pair.durable.open_run().is_some_and(Run::is_preparing)
}

/// Without recovery points, an image is compared anew once an interrupted copy of it is complete (X5).
fn known_comparison(pair: &Facts<'_>, image: &ImageName) -> Option<Comparison> {
    let mut known = pair.durable.comparisons.get(image)?.clone();
    let interrupted = completed_interruption(pair, image).filter(|(snapshot, _)| known.covers < *snapshot);
    if let Some((_, newest)) = interrupted.filter(|_| known.point.is_none()) {
        known.covers = newest;
        known.unchecked = (0..known.objects).into();
    }
    Some(known)
}

/// The snapshot whose copy was interrupted, and the newest complete one, if that is no older.
fn completed_interruption(pair: &Facts<'_>, image: &ImageName) -> Option<(u64, u64)> {
    let (_, facts) = pair.watch.seen.mirror.as_ref()?;
    let facts = facts.images.iter().find(|facts| facts.image == *image)?;
    let interrupted = pair.durable.in_doubt_mark(facts)?.copy.snapshot;
    Some((interrupted, facts.newest_complete.filter(|newest| *newest >= interrupted)?))
}

/// A round has ended.
pub(crate) fn copy_compared(pair: &mut Effects<'_>, results: Vec<(ImageName, RoundResult)>) {
    let now = pair.now;
    let policy = pair.rules.plan.compare;
    let every = policy.map_or(AFTER_FAILURE, ComparePolicy::every);
    let mut wait = every;
    let mut problem = None;
    for (image, result) in results {
        match result {
            RoundResult::Done(comparison) => {
                wait = if policy.is_some_and(|policy| comparison.is_behind(policy)) { Duration::ZERO } else { wait };
                apply_comparison(pair, image, comparison);
            }
            RoundResult::Postponed => wait = wait.min(AFTER_POSTPONED),
            RoundResult::Failed(why) => problem = Some(why),
        }
    }
    let state = pair.comparing_mut();
    state.due_ms = (now + if problem.is_some() { every.min(AFTER_FAILURE) } else { wait }).boot_ms;
    state.failing = problem.map(|why| (state.failing.as_ref().map_or(now, |(since, _)| *since), why));
    state.under_way = false;
    state.began_ms = None;
    state.point = None;
    state.has_ended = true;
}

fn apply_comparison(pair: &mut Effects<'_>, image: ImageName, comparison: Box<Comparison>) {
    let differs = !comparison.differing.is_empty();
    let matters = match pair.durable.open_run() {
        // A difference cancels it.
        Some(run) if run.kind.is_switchover() && !pair.serves_beside_clone() => differs && !run.is_past_no_return(),
        // A failover keeps the data and the loss that were named when it began, and a preparation its proven point.
        run => is_copy_followed(pair) && (differs || !run.is_some_and(Run::is_preparing)),
    };
    let is_replaced = pair.durable.image_ids.get(&image).is_some_and(|id| *id != comparison.image_id);
    if is_replaced || !matters {
        return;
    }
    let is_cleared = comparison.is_equal()
        && completed_interruption(pair, &image).is_some_and(|(snapshot, _)| comparison.covers >= snapshot);
    pair.journal(Record::Compared { pair: pair.name(), image: image.clone(), comparison });
    if is_cleared {
        let reason = format!("it was compared with {}, and is equal", pair.site(Site::Remote));
        pair.journal(Record::CopyTrusted { pair: pair.name(), image, by: None, reason });
    }
}

/// A repair has ended.
pub(crate) fn copy_repaired(pair: &mut Effects<'_>, written_bytes: u64, problem: Option<String>) {
    pair.comparing_mut().repairing = false;
    pair.comparing_mut().repair_problem.clone_from(&problem);
    pair.journal(Record::RepairEnded { pair: pair.name(), written_bytes, problem });
}

/// Whether some of the copy is not compared, although it should be.
pub(crate) fn is_copy_unproven(pair: &Facts<'_>) -> bool {
    pair.rules.mode != Mode::Observe && pair.copy_status().is_some_and(|copy| copy.state == CopyState::Incomplete)
}

/// Refuses the command `repair`.
pub(super) fn refuse_repair(pair: &Facts<'_>) -> Result<(), Refusal> {
    let (here, there) = (pair.site(Site::Local), pair.site(Site::Remote));
    if !pair.relies_on_copy() {
        return Err(Refusal::new(format!("{here} does not stand by: run the command at the standby site")));
    }
    if pair.differing_images().next().is_none() {
        return Err(Refusal::new("no difference is known: `understudy status` shows what was compared"));
    }
    if pair.rules.plan.compare.is_none() {
        return Err(Refusal::new("the comparison is switched off: set `compare.enabled: true` and reload"));
    }
    if pair.watch.comparing.repairing {
        return Err(Refusal::new("a repair is under way"));
    }
    if let Some(run) = pair.durable.open_run().filter(|run| !run.kind.is_isolated() && !pair.serves_beside_clone()) {
        return Err(Refusal::new(format!("run {} is open: wait until it has ended", run.id)));
    }
    if !pair.is_storage_up() {
        return Err(Refusal::new(format!("the storage of {there} must be up for it: see `understudy why`")));
    }
    let gates: [GateState; 3] = [pair.mode_gate(false), pair.pause_gate(), pair.lease_gate()];
    refuse_if_closed(&gates)
}

/// Executes the command `repair`.
pub(super) fn repair(pair: &mut Effects<'_>, consent: Consent, dry_run: bool) -> String {
    let (here, there) = (pair.site(Site::Local).to_owned(), pair.site(Site::Remote).to_owned());
    let known = |image: &ImageName| Some((image.clone(), pair.durable.comparisons.get(image)?.clone()));
    let images: Vec<_> = pair.differing_images().filter_map(known).collect();
    let what: Vec<_> = images.iter().map(|(image, one)| format!("{} of {image}", one.differing_amount())).collect();
    let what = what.join(", ");
    if dry_run {
        return format!(
            "a repair would write {what} again at {there}, with the bytes that they have there, so that rbd-mirror copies \
             them to {here}. That takes as much space at both sites until older snapshots expire. Nexus keeps running; if the \
             image has exclusive-lock, its writes are delayed. Nothing was changed"
        );
    }
    pair.journal(Record::RepairBegun { pair: pair.name(), consent });
    pair.comparing_mut().repairing = true;
    pair.comparing_mut().repair_problem = None;
    pair.send(Command::RepairCopy { pair: pair.id, images, epoch: pair.durable.epoch });
    format!(
        "writing {what} again at {there}. Nexus keeps running. The alert ends when they have been copied and compared"
    )
}
