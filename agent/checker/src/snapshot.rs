//! Compares a snapshot with the state derived from the records before it (X2).

use understudy_core::{DurablePair, PairName};

use crate::invariant::Invariant;
use crate::loss::times_of;
use crate::pair::Pair;
use crate::run::TrackedRun;
use crate::tally::{Checked, Tally};

pub fn compare(pair: &Pair, tally: &mut Tally, name: &PairName, theirs: &DurablePair) -> Checked {
    let other = difference(pair, theirs);
    tally.rule(Invariant::X2, other.is_none(), || {
        format!("the {} in the snapshot of {name} does not match the records before it", other.unwrap_or(""))
    })
}

fn difference(pair: &Pair, theirs: &DurablePair) -> Option<&'static str> {
    let Pair { permission, storage, .. } = pair;
    let open_request = permission.open_request.as_ref().map(|open| &open.request.id);
    let interrupted = theirs.interrupted.marks().map(|(image, _)| image);
    let same = [
        ("role", pair.role == theirs.role),
        ("account of what is promoted", storage.promoted == times_of(theirs.promoted.values())),
        ("epoch", pair.epoch == theirs.epoch),
        ("pause", permission.pause == theirs.pause),
        ("block", permission.block_recorded == theirs.blocked_until_wall_ms.is_some()),
        ("denial", permission.denied == theirs.denied),
        ("number of requests", permission.requests == theirs.requests),
        ("open request", open_request == theirs.request.as_ref().map(|request| &request.id)),
        ("clock error", storage.recorded_clock_error_ms() == theirs.clock_error_ms),
        ("first sign of life", pair.seen_alive == theirs.seen_alive),
        ("account of interrupted copies", storage.copies.are_of(interrupted)),
        ("recovery point", storage.last_point == theirs.point.map(|point| point.taken_ms)),
        ("run", is_same_run(pair.run.as_ref(), theirs)),
    ];
    same.into_iter().find(|(_, same)| !same).map(|(what, _)| what)
}

/// Times within a run are not compared: a restart changes them without a record.
fn is_same_run(ours: Option<&TrackedRun>, theirs: &DurablePair) -> bool {
    let (Some(run), Some(ours)) = (&theirs.run, ours) else { return ours.is_none() && theirs.run.is_none() };
    let same_step = |entry: &understudy_core::StepEntry| {
        ours.steps.get(&entry.step).is_some_and(|progress| progress.is_over() == entry.status.is_over())
    };
    ours.id == run.id
        && ours.ended == run.has_ended()
        && ours.fence == run.fence
        && ours.consent == run.unfenced
        && ours.accepted == run.accepted
        && run.steps.iter().all(same_step)
}
