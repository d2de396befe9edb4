//! Starts a step: journals the intent, then sends the command to the shell (S10).

use std::time::Duration;

use super::fence::{fenced, not_waited_for, remote_api_is_up};
use super::recheck::{Rechecked, may_try_again, recheck_holds_until_ms, slowest_period, verified_until_ms};
use crate::detect::conclusions::storage::cannot_see_release;
use crate::detect::recovery_points::step_back_from;
use crate::detect::{Effects, Facts};
use crate::model::{
    Authority, Command, Domain, Record, RecoveryPoint, Run, RunId, Step, StepInput, StepStatus, Ticket, millis, note,
};

/// Without a confirmed fence, a release must take effect within this time, or else the fence is repeated.
const RELEASE_DEADLINE: Duration = Duration::from_secs(4);

pub(super) fn begin(pair: &mut Effects<'_>, step: Step) {
    let Some(run) = pair.durable.open_run() else { return };
    let (id, key) = (run.id.clone(), run.key(step));
    let before = run.entry(step).map_or(0, |entry| match entry.status {
        StepStatus::Waiting { attempt, .. } => attempt.saturating_sub(1),
        _ => 0,
    });
    let attempt = before + 1;
    let start_before_ms = match step {
        Step::Promote => Some(promote_before_ms(pair, run)),
        // After a longer delay, the unfenced site may be back (S6).
        Step::Release if run.fence_confirmed().is_none() => Some((pair.now + RELEASE_DEADLINE).boot_ms),
        _ => None,
    };
    if matches!(step, Step::Promote | Step::Release)
        && let Some(proof) = fenced(pair, run)
    {
        pair.journal(Record::FenceProven { pair: pair.name(), run: id.clone(), proof });
    }
    if step == Step::Overwrite {
        // Later points lack the canaries of these.
        pair.points_mut().taken_while_up.clear();
    }
    let (epoch, lease_until_ms) = (pair.durable.epoch, pair.watch.lease_until_ms);
    pair.journal(Record::Intent { pair: pair.name(), run: id, step, attempt, key, epoch, lease_until_ms });
    if step.is_recheck() {
        pair.send(Command::ProbeNow { pair: pair.id });
    } else {
        send(pair, step, attempt, attempt > 1, start_before_ms);
    }
}

/// Until when a promote may be started, in milliseconds of `Now::boot_ms`.
fn promote_before_ms(pair: &Facts<'_>, run: &Run) -> u64 {
    let rests_on = match run.was_begun(Step::Promote) {
        false => recheck_holds_until_ms(pair, run),
        true if may_try_again(pair, run) == Rechecked::Good => (pair.now + slowest_period(pair)).boot_ms,
        // Start nothing new, but still wait for a running promotion and read the result of a finished one.
        true => return 0,
    };
    // The readings before it may take two calls.
    rests_on.saturating_add(millis(2 * pair.rules.plan.lease_margin))
}

pub(super) fn send(pair: &mut Effects<'_>, step: Step, attempt: u32, resumed: bool, start_before_ms: Option<u64>) {
    let Some(run) = pair.durable.open_run() else { return };
    let input = StepInput {
        resumed,
        // The daemon may hang between this command and the write (S9).
        start_before_ms: match step {
            Step::Route(_) => verified_until_ms(pair, run),
            _ => start_before_ms,
        },
        silent: if step == Step::Fence { not_waited_for(pair, run) } else { Vec::new() },
        ..input_for(pair, run, step, attempt)
    };
    pair.send(Command::RunStep { pair: pair.id, input: Box::new(input) });
}

/// The input for an attempt that resumes no earlier one.
pub(crate) fn input_for(pair: &Facts<'_>, run: &Run, step: Step, attempt: u32) -> StepInput {
    // The other site's daemon numbers its runs in the same way, and so does one that has lost its state.
    let to: String = run.destination.iter().map(|site| format!("/{site}")).collect();
    let has_lost_storage =
        step == Step::Fence && run.authority.is_forced() && !run.has_ended() && cannot_see_release(pair);
    let is_accepted = run.unfenced.is_some() && pair.rules.plan.standing_fence;
    StepInput {
        run: run.id.clone(),
        kind: run.kind,
        step,
        attempt,
        epoch: run.epoch,
        key: format!("{}{to}/{}", run.key(step), run.started.wall_ms),
        resumed: false,
        images: pair.rules.images.clone(),
        points: run.points.clone(),
        nonce: run.nonce.clone(),
        notes: run.notes.clone(),
        outstanding: pair.durable.outstanding.clone(),
        bound: run.bound,
        start_before_ms: None,
        other_storage_up: remote_storage_is_up(pair, &run.authority),
        silent: Vec::new(),
        mappings: pair.durable.clients.known_mappings().cloned().collect(),
        has_lost_storage,
        may_stay_unfenced: has_lost_storage && is_accepted && run.kind.is_takeover() && !run.is_past_no_return(),
        is_copy_suspect: pair.may_copy_differ(),
        differing_points: pair.durable.history.differing.clone(),
        accepted_doubts: run.accepted_doubts.iter().map(|accepted| accepted.doubt.name.clone()).collect(),
    }
}

/// Whether a copy under way may still complete. Without a storage probe, this is assumed only for a forced run
/// while the remote API server is up.
fn remote_storage_is_up(pair: &Facts<'_>, authority: &Authority) -> bool {
    let mut probes = pair.watch.seen.remote(pair.rules, Domain::Storage).peekable();
    if probes.peek().is_none() {
        return authority.is_forced() && remote_api_is_up(pair);
    }
    probes.any(|(_, signal)| signal.state.is_up())
}

/// The standing fence belongs to no open step, so only what it leaves outstanding is journaled.
fn note_standing_fence(pair: &mut Effects<'_>, run: &RunId, key: String, ticket: Ticket) {
    if note::announces_restriction(&key) {
        pair.journal(Record::RefenceNoted { pair: pair.name(), run: run.clone(), key });
    }
    pair.send(Command::Ack { ticket, go_on: true });
}

/// Journals a step's note, if the run may still write. A note from `promote` is accepted even during a pause,
/// because it describes something that has already started.
pub(crate) fn journal_note(
    pair: &mut Effects<'_>,
    run: &RunId,
    step: Step,
    key: String,
    value: String,
    ticket: Ticket,
) {
    let open = pair.durable.open_run().filter(|open| open.id == *run);
    let running = open.is_some_and(|open| open.running().any(|(s, ..)| s == step));
    if !running && step == Step::Fence && pair.watch.fence.under_way {
        return note_standing_fence(pair, run, key, ticket);
    }
    let go_on = running && (pair.durable.pause.is_none() || step == Step::Promote);
    if go_on {
        let is_takeover = open.is_some_and(|open| open.kind.is_takeover());
        let point = RecoveryPoint::named(&value).filter(|_| is_takeover);
        // If Nexus served when the point was taken, the fault is at this site, and every older point would fail too.
        let was_down = pair.watch.points.healthy.is_none_or(|healthy| Some(healthy) < point);
        let key = if was_down && key == note::EXITS.key() { note::DAMAGED.key().to_owned() } else { key };
        let damaged = point.filter(|_| key == note::DAMAGED.key());
        pair.journal(Record::Noted { pair: pair.name(), run: run.clone(), step, key, value });
        damaged.into_iter().for_each(|point| step_back_from(pair, point));
    }
    pair.send(Command::Ack { ticket, go_on });
}
