//! An outage takes priority over the rest of a run: no cleanup or undo step may block an approval request (L4).
//!
//! A leftover clone is removed by the next run that needs its names: see [`CloneState`](crate::model::CloneState). Start
//! reading at [`yield_to_outage`].

use super::offered::would_failover_be_offered;
use super::sites::overrule_run;
use crate::detect::conclusions::data::{is_new_volume_unread, volume_deleted};
use crate::detect::conclusions::users::first_failure;
use crate::detect::{Effects, Facts};
use crate::model::{
    Actor, Ending, PageKind, Phase, Problem, Record, Role, Run, RunKind, Site, Step, StepStatus, Verdict, VolumeState,
};
use crate::run::RunState;

/// Why a drill, an inspection or a reprotect ends although the active site is up.
const FAILOVER_OFFERED: &str = "users are not served, and a failover is offered";

/// Ends the open run if a failover is needed or offered, and the run only waits for that site or for a step that has failed.
pub(crate) fn yield_to_outage(effects: &mut Effects<'_>, memory: &mut RunState) {
    let yields = |run: &Run| run.phase == Phase::Forward && !was_begun_in_outage(effects, run);
    if effects.durable.open_run().is_some_and(|run| yields(run) && is_in_way_of_failover(effects, run)) {
        memory.stop(effects, FAILOVER_OFFERED);
    }
    let is_down = effects.watch.verdict == Verdict::SiteDown;
    let Some(run) = effects.durable.open_run().filter(|_| effects.durable.pause.is_none() && effects.holds_lease())
    else {
        return;
    };
    let there = effects.site(Site::Remote);
    // The mirror does not repeat the deletion of a demoted image, so the copy does not show it.
    let has_no_claim = (run.kind == RunKind::Restart || run.kind == RunKind::SwitchoverByPromote)
        && effects.sites().is_some_and(|sites| sites.remote.volume == VolumeState::Absent);
    let why = match () {
        () if is_down => format!("{there} is down"),
        () if volume_deleted(effects).holds() || is_new_volume_unread(effects) => {
            format!("{there} has deleted its image, or no longer mirrors it")
        }
        () if has_no_claim => format!("Nexus at {there} has no volume"),
        () if is_in_way_of_failover(effects, run) => FAILOVER_OFFERED.into(),
        () => return,
    };
    match run.phase {
        Phase::RollingBack { .. } => skip_undo(effects, why),
        Phase::Forward if run.kind == RunKind::Restart => overrule_run(effects, memory, Actor::Daemon, why),
        _ if !is_down => {}
        // The recovery points at this site are intact, so a takeover on a clone needs nothing of the run.
        Phase::Forward if run.kind.is_restore() && run.is_past_no_return() => {
            let point = run.named_point().map(|point| point.to_string()).unwrap_or_default();
            let message = format!(
                "restore {} was ended, because {why}. A failover uses the data from before it, unless you run `understudy \
                 use-point {} {point}`",
                run.id, effects.rules.name
            );
            overrule_run(effects, memory, Actor::Daemon, why);
            effects.page(PageKind::Warning, message);
        }
        Phase::Forward if run.kind.is_restore() || run.kind == RunKind::Reprotect || !run.is_over(Step::LastPoint) => {
            memory.stop(effects, &why);
        }
        Phase::Forward if run.kind.is_return() && effects.durable.role == Role::AtRemote && is_held_up(run) => {
            let pair = effects.name();
            let id = run.id.clone();
            let mut message = format!("run {id} was ended after its route was switched, because {why}");
            if run.entry(Step::Replicate).is_some_and(|entry| !entry.status.is_over()) {
                message = format!(
                    "{message}. The image of its clone is kept until you delete it, and may have uploads that a failover lacks"
                );
            }
            let (by, reason) = (Actor::Daemon, why);
            let how = format!("abandoned by {by}: {reason}");
            effects.journal(Record::RunEnded { pair, run: id, ending: Ending::Abandoned { by, reason } });
            effects.notify_end(how, false);
            effects.page(PageKind::Warning, message);
        }
        Phase::Forward | Phase::Ended { .. } => {}
    }
}

/// Whether `run` only tries or removes a Nexus at this site, or makes it a standby, and the advice would offer a failover without that run.
fn is_in_way_of_failover(pair: &Facts<'_>, run: &Run) -> bool {
    let is_trial = run.kind.is_isolated() || run.is_preparing() && run.phase != Phase::Forward;
    (is_trial || run.kind == RunKind::Reprotect && has_outlasted_hold_down(pair)) && would_failover_be_offered(pair)
}

/// A reprotect copies for hours and puts load on Ceph, so a short hang must not cancel it.
fn has_outlasted_hold_down(pair: &Facts<'_>) -> bool {
    first_failure(pair).is_none_or(|first| pair.now.since(first.boot_ms) >= pair.rules.hold_down)
}

/// Whether an operator has started `run` in the open outage, to try a recovery point before a failover or a restore. The advice
/// then says how to end that run. A failover can be offered before the outage has its alert, such as for a deleted volume.
fn was_begun_in_outage(pair: &Facts<'_>, run: &Run) -> bool {
    let alerted = pair.durable.alert(Problem::Outage).map(|alert| alert.since_wall_ms);
    let since_wall_ms = alerted.or_else(|| first_failure(pair).map(|first| first.wall_ms));
    since_wall_ms.is_some_and(|since| run.started.wall_ms > since)
}

fn skip_undo(pair: &mut Effects<'_>, why: String) {
    let Some(run) = pair.durable.open_run() else { return };
    let Some((_, step)) = run.pending_undo().next().filter(|(_, step)| should_give_up(run, *step)) else { return };
    let id = run.id.clone();
    let here = pair.site(Site::Local);
    let there = pair.site(Site::Remote);
    let left = match step {
        Step::Discard => format!("The next failover or drill removes its clone at {here} first"),
        Step::MirrorBack => format!("rbd-mirror at {here} may still be stopped: the next failover starts it again"),
        _ if pair.watch.verdict == Verdict::SiteDown => {
            format!("If {there} returns without a failover, the daemon has its Nexus serve again")
        }
        _ => format!("`understudy status {}` shows how to get Nexus back", pair.rules.name),
    };
    let message = format!("run {id}: {step} has failed and is skipped, because {why}. {left}");
    pair.journal(Record::Skipped { pair: pair.name(), run: id, step, by: Actor::Daemon, reason: why });
    pair.page(PageKind::Warning, message);
}

/// Whether a return that has switched the route still has a step that needs its destination, or one that is stuck.
fn is_held_up(run: &Run) -> bool {
    let goes_on = |step: Step| matches!(step, Step::Discard | Step::Report) && !should_give_up(run, step);
    run.is_past_no_return() && run.steps.iter().any(|entry| !entry.status.is_over() && !goes_on(entry.step))
}

/// Whether to give up on `step`. A step at this site gets all its attempts; one that needs the failed site gets one.
fn should_give_up(run: &Run, step: Step) -> bool {
    match run.entry(step).map(|entry| &entry.status) {
        Some(StepStatus::Stuck { .. }) => true,
        Some(StepStatus::Waiting { .. }) => matches!(step, Step::Unfence | Step::RollBack | Step::StartUp),
        _ => false,
    }
}
