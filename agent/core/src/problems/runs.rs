//! The rules about approval requests, runs and drills.

use super::presence::{Description, Presence, is_in_outage, stands_by};
use crate::detect::{Effects, Facts};
use crate::model::{AlertKind, Ending, PageKind, Phase, Problem, Role, Site, StepStatus};

/// For how long the alert about a one-time event stays open, unless the service moves before.
const ATTENTION_MS: u64 = 3_600_000;

pub(super) fn approval(pair: &Facts<'_>) -> Presence {
    let Some(request) = &pair.durable.request else { return Presence::Absent };
    let cause = format!("Approval request {} waits for an answer", request.id);
    Description { state: request.id.to_string(), ..Description::new(Site::Remote, cause, "status") }.into()
}

pub(super) fn stuck(pair: &Facts<'_>) -> Presence {
    let (Some(run), inputs) = (&pair.durable.run, &pair.watch.inputs) else { return Presence::Absent };
    let step = run.step_for_operator().or_else(|| run.stuck().next());
    let stuck = step.and_then(|step| run.entry(step)).and_then(|entry| match &entry.status {
        StepStatus::Stuck { attempt, message, .. } => Some((entry.step, attempt, message)),
        _ => None,
    });
    let has_begun_undo = run.steps.iter().any(|entry| run.undoes(entry.step) && entry.began.is_some());
    let is_open = pair.durable.alert(Problem::StuckRun).is_some();
    let (state, cause) = match (stuck, inputs.is_wait_reported, &pair.durable.role) {
        (.., Role::Moving { run: id }) if run.has_ended() => {
            (format!("{id} abandoned"), format!("Run {id} was abandoned after its point of no return"))
        }
        _ if run.has_ended() => return Presence::Absent,
        // A retry of the rollback must not bring back the alert about the step that has caused it.
        (Some((step, ..)), ..) if run.is_cancelled_by(step) && has_begun_undo && is_open => return Presence::Undecided,
        (Some((step, attempt, message)), ..) => (
            format!("{} {step} {attempt}", run.id),
            format!("Run {}: an operator must act on {step}: {message}", run.id),
        ),
        (None, Some(true), _) => (format!("{} waits", run.id), format!("Run {} cannot continue", run.id)),
        (None, is_reported, _) => return Presence::absent_if(is_reported.is_none()),
    };
    // The page has the advice for this step.
    let paged = inputs.last_page(PageKind::Stuck).filter(|_| inputs.stuck_run.as_ref() == Some(&run.id));
    let is_harmless = run.kind.is_isolated() && !is_in_outage(pair);
    Description { state, is_harmless, ..Description::new(Site::Local, paged.unwrap_or(&cause), "status") }.into()
}

pub(super) fn failed_drill(pair: &Facts<'_>) -> Presence {
    let is_drilled = stands_by(pair) && pair.rules.plan.drill_schedule().is_some();
    let Some(failure) = pair.durable.drills.failure.as_ref().filter(|_| is_drilled) else { return Presence::Absent };
    let cause = format!("Drill {} failed at {}", failure.run, failure.why);
    let advice = "A takeover would probably fail there too. Fix the cause, then repeat the drill";
    Description::new(Site::Local, cause, "drill").advising(advice).into()
}

/// Ends the alerts about old events, and takes the pages about new ones.
pub(super) fn one_time_events(pair: &mut Effects<'_>) -> Vec<(Problem, Presence)> {
    // What happened before the last move says nothing of the sites any more.
    let moved_wall_ms = pair.durable.run.as_ref().and_then(|run| match run.phase {
        Phase::Ended { ending: Ending::Succeeded, at } if run.kind.is_return() || run.kind.takes_over() => {
            Some(at.wall_ms)
        }
        _ => None,
    });
    let is_old = |since_ms: i64| pair.now.wall_ms.abs_diff(since_ms) > ATTENTION_MS || Some(since_ms) < moved_wall_ms;
    let old =
        pair.durable.alerts.iter().filter(|alert| alert.kind == AlertKind::Attention && is_old(alert.since_wall_ms));
    let mut changes: Vec<_> = old.map(|alert| (alert.problem(), Presence::Absent)).collect();
    for (page, text) in std::mem::take(&mut pair.alert_inputs_mut().one_time_pages) {
        let problem = if page == PageKind::Stopped { Problem::CancelledRun } else { Problem::Attention };
        // Each new event restarts the hour.
        changes.extend([(problem, Presence::Absent), (problem, Description::new(Site::Local, text, "status").into())]);
    }
    changes
}
