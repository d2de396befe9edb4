//! Handles the end of an attempt: retries the step, pages an operator, or ends the run.

use super::fence::fence_always_ends;
use super::stuck::stuck_step;
use crate::advise;
use crate::detect::readings::{learn_ids, learn_times};
use crate::detect::recovery::learn_cloned;
use crate::detect::{Effects, Facts};
use crate::model::{
    Actor, DataEffect, Doubt, Ending, Failure, FenceOutcome, Finding, PageKind, Phase, Record, Role, Run, RunId, Site,
    Step, StepResult, StepStatus, backoff, millis,
};

/// An attempt of a step has ended. A late result for a step that is no longer running changes nothing.
pub(crate) fn step_ended(pair: &mut Effects<'_>, run: &RunId, step: Step, attempt: u32, result: StepResult) {
    let Some(open) = pair.durable.open_run().filter(|open| open.id == *run) else { return };
    match open.entry(step).map(|entry| entry.status.clone()) {
        Some(StepStatus::Running { attempt: running, .. }) if running == attempt => {
            let (result, again) = classify_result(pair, step, attempt, result);
            // The step's reading is newer than any probe's. Without this, a new snapshot would have no time, and
            // the loss no bound.
            match &result {
                StepResult::Done { finding: Finding::Mirror(facts), .. } => {
                    learn_ids(pair, facts);
                    learn_times(pair, facts);
                }
                StepResult::Done { finding: Finding::Cloned(points), .. } => learn_cloned(pair, points),
                _ => {}
            }
            end_step(pair, step, attempt, result, again);
        }
        Some(StepStatus::Stuck { attempt: stuck, .. }) if stuck == attempt => {
            // It became overdue before it had started anything, so the run can be cancelled again.
            if let StepResult::Failed { failure: Failure::NotBegun | Failure::Refused, .. } = result {
                return end_step(pair, step, attempt, result, None);
            }
            let is_cancelled = open.is_cancelled_by(step);
            mark_stuck(
                pair,
                step,
                match result {
                    StepResult::Done { detail: message, .. } if is_cancelled => {
                        format!("ended after it was overdue: {message}")
                    }
                    StepResult::Done { detail, .. } | StepResult::Doubted { detail, .. } => {
                        format!("ended after it was overdue: {detail}; `understudy retry {run}` continues")
                    }
                    StepResult::Failed { message, .. } => format!("ended after it was overdue: {message}"),
                },
            );
        }
        _ => {}
    }
}

/// The effective result, and the time of the retry in milliseconds of `Now::boot_ms`; none = no automatic retry.
pub(super) fn classify_result(
    pair: &Facts<'_>,
    step: Step,
    attempt: u32,
    result: StepResult,
) -> (StepResult, Option<u64>) {
    let again = match &result {
        StepResult::Done { .. } | StepResult::Doubted { .. } => None,
        StepResult::Failed { failure, .. } => again(pair, step, attempt, *failure),
    };
    (if step == Step::Fence { fence_always_ends(result, again) } else { result }, again)
}

fn again(pair: &Facts<'_>, step: Step, attempt: u32, failure: Failure) -> Option<u64> {
    // A promotion is never retried automatically: the result of forcing it twice is unknown (S10).
    if (step == Step::Promote && failure != Failure::NotBegun) || attempt >= pair.rules.plan.attempts {
        return None;
    }
    // A failure at the remote site is an outcome of the fence, not a reason to wait for that site (L1).
    if step == Step::Fence && failure != Failure::Transient {
        return None;
    }
    let now_ms = pair.now.boot_ms;
    match failure {
        Failure::NotBegun => Some(now_ms),
        Failure::Transient | Failure::Unknown => Some(now_ms + millis(backoff(pair.rules.plan.retry_after, attempt))),
        Failure::Permanent | Failure::Damaged | Failure::Refused => None,
    }
}

pub(super) fn end_step(pair: &mut Effects<'_>, step: Step, attempt: u32, result: StepResult, again_ms: Option<u64>) {
    let Some(open) = pair.durable.open_run() else { return };
    let run = open.id.clone();
    let failed = match &result {
        StepResult::Failed { message, .. } if again_ms.is_none() => Some(message.clone()),
        StepResult::Doubted { doubts, .. } if !open.is_preparing() => Some(Doubt::describe(doubts)),
        _ => None,
    };
    pair.journal(Record::Outcome { pair: pair.name(), run: run.clone(), step, attempt, result, again_ms });
    let (Some(message), Some(open)) = (failed, pair.durable.open_run()) else { return };
    let mut hint = match open.is_cancelled_by(step) {
        true if step.is_preparation() => open.fate_of_changes(&pair.rules.sites),
        true if let Some(changes) = open.lasting_changes(&pair.rules.sites) => {
            let message = format!("run {run}: {step} failed: {message}. The run is cancelled. {changes}");
            return pair.page(PageKind::Stuck, message);
        }
        true => {
            return pair.page(PageKind::Stuck, format!("run {run}: {step} failed: {message}. The run is rolled back"));
        }
        false if open.data_fault(step).is_some() => advise::stuck(&stuck_step(pair, open, step)).text,
        false => format!("`understudy retry {run} {step}` tries again; see `understudy status`"),
    };
    if step == Step::Promote && attempt > 1 {
        hint = format!("{hint}. If that starts nothing, {}", advise::after_stuck_promotion(&run));
    }
    pair.page(PageKind::Stuck, format!("run {run}: an operator must act on {step}: {message}. {hint}"));
}

pub(super) fn mark_stuck(pair: &mut Effects<'_>, step: Step, message: String) {
    let Some(run) = pair.durable.open_run().map(|run| run.id.clone()) else { return };
    pair.journal(Record::Stuck { pair: pair.name(), run, step, message });
}

/// Repeats a step that is already done.
pub(super) fn repeat_step(pair: &mut Effects<'_>, step: Step, why: &str) {
    let Some(run) = pair.durable.open_run().map(|run| run.id.clone()) else { return };
    pair.journal(Record::Retried { pair: pair.name(), run, step, by: Actor::Renewal(why.into()) });
}

/// Ends the running preparation steps at once. Nothing depends on them, and the shell does not wait for them.
pub(super) fn cancel_preparation(pair: &mut Effects<'_>) {
    let running = pair.durable.open_run().into_iter().flat_map(Run::running);
    let called_off: Vec<_> = running.filter(|(step, ..)| step.is_preparation()).collect();
    for (step, attempt, _) in called_off {
        let result = StepResult::failed(Failure::Unknown, "called off");
        end_step(pair, step, attempt, result, Some(pair.now.boot_ms));
    }
}

/// Ends the open run.
pub(super) fn end_run(pair: &mut Effects<'_>, ending: Ending) {
    let Some(run) = pair.durable.open_run() else { return };
    let id = run.id.clone();
    let moves = run.is_moving();
    let prepares = run.is_preparing();
    let is_closed = run.is_sound_inspection();
    let changes = run.lasting_changes(&pair.rules.sites).map_or_else(String::new, |changes| format!(". {changes}"));
    let found_here = run.plan().data == DataEffect::Flatten && pair.durable.role != Role::AtLocal;
    let back = (run.kind.is_return() || found_here) && ending == Ending::Succeeded;
    pair.journal(Record::RunEnded { pair: pair.name(), run: id.clone(), ending: ending.clone() });
    if moves || back {
        report_role(pair);
    } else if !prepares {
        let (how, succeeded) = match ending {
            Ending::Succeeded => ("succeeded".into(), true),
            Ending::Stopped { .. } if is_closed => ("closed".into(), true),
            Ending::Stopped { why } => (format!("cancelled: {why}") + &changes, false),
            Ending::Abandoned { by, reason } => (format!("abandoned by {by}: {reason}"), false),
        };
        pair.notify_end(how, succeeded);
    }
}

/// Reports the new role, and how the run ended. The run's own records have already changed both.
pub(crate) fn report_role(pair: &mut Effects<'_>) {
    let role = pair.durable.role.clone();
    let epoch = pair.durable.epoch;
    pair.journal(Record::RoleChanged { pair: pair.name(), role, epoch });
    let ended = pair.durable.run.as_ref().and_then(|run| match &run.phase {
        Phase::Ended { ending, .. } => Some((ending.clone(), run.kind.cancelled())),
        Phase::Forward | Phase::RollingBack { .. } => None,
    });
    let Some((ending, cancelled)) = ended else { return };
    let is_unfenced =
        pair.durable.run.as_ref().is_some_and(|run| matches!(run.fence, Some(FenceOutcome::Unconfirmed { .. })));
    pair.alarms_mut().forget();
    let (how, succeeded) = match ending {
        Ending::Succeeded if pair.durable.role == Role::AtRemote => {
            (format!("{} is the active site again", pair.site(Site::Remote)), true)
        }
        Ending::Succeeded if is_unfenced => {
            let here = pair.this_site();
            let there = pair.site(Site::Remote);
            (
                format!(
                    "{here} is the active site now. {there} has confirmed no fence: it is fenced when it answers again"
                ),
                true,
            )
        }
        Ending::Succeeded => (format!("{} is the active site now", pair.this_site()), true),
        Ending::Stopped { why } => (format!("{cancelled}: {why}"), false),
        Ending::Abandoned { by, reason } => (format!("abandoned by {by}: {reason}"), false),
    };
    pair.notify_end(how, succeeded);
}
