//! Repeats steps whose results are too old or may have been invalidated.
//!
//! Start reading at [`renew`].

use super::fence::{fenced, has_fenced_too_early, is_stopped_without_storage, remote_api_is_up};
use super::recheck::{is_rechecked_freshly, is_verified_freshly};
use super::results::repeat_step;
use crate::detect::Effects;
use crate::detect::conclusions::storage::cannot_see_release;
use crate::model::{DurablePair, FenceOutcome, Now, Phase, Run, Site, Step, StepEntry, StepStatus};

/// Called after every event.
pub(super) fn renew(pair: &mut Effects<'_>) {
    renew_prepared_nexus(pair);
    renew_verify(pair);
    renew_fence(pair);
    renew_early_fence(pair);
    renew_unconfirmed_fence(pair);
    renew_quiesce(pair);
    renew_recheck(pair);
}

fn forward_run(durable: &DurablePair) -> Option<&Run> {
    durable.open_run().filter(|run| run.phase == Phase::Forward)
}

/// Waits for a prepared Nexus again, and checks it again, if a later reading finds its pod not ready. The request then no longer calls it
/// ready, and an approval waits for it.
fn renew_prepared_nexus(pair: &mut Effects<'_>) {
    let Some(ready) = pair.prepared_run().and_then(Run::ready_at) else { return };
    let Some((read_ms, sites)) = &pair.watch.sites.newest else { return };
    let is_later = ready.boot_id != pair.now.boot_id || *read_ms > ready.boot_ms;
    if is_later && sites.is_prepared_ready == Some(false) {
        for step in [Step::Check, Step::Start] {
            repeat_step(pair, step, "the prepared Nexus is not ready any more");
        }
    }
}

/// Repeats the fence of a forced run once Ceph shows that no volume can be released there (L7).
fn renew_early_fence(pair: &mut Effects<'_>) {
    let is_due = |run: &Run| has_fenced_too_early(run) && !run.is_past_no_return() && run.stuck().next().is_none();
    if forward_run(pair.durable).is_some_and(is_due) && remote_api_is_up(pair) && cannot_see_release(pair) {
        repeat_step(pair, Step::Fence, "Nexus is now known to have lost its storage");
    }
}

/// Repeats a `verify` that is too old for the route, once nothing else blocks the route. It is not repeated while
/// the run waits for an operator (S11).
fn renew_verify(pair: &mut Effects<'_>) {
    let Some(run) = pair.durable.open_run() else { return };
    let waiting = |e: &StepEntry| {
        matches!(e.step, Step::Route(_) | Step::RouteCheck)
            && matches!(e.status, StepStatus::Pending | StepStatus::Waiting { .. })
            && run.is_ready(e.step)
    };
    if run.is_done(Step::Verify) && run.steps.iter().any(waiting) && !is_verified_freshly(pair, run) {
        repeat_step(pair, Step::Verify, "verify is too old for the route");
    }
}

/// Repeats an old confirmed fence before the promotion, if the site still answers. What it stopped may have been
/// started again (S6).
fn renew_fence(pair: &mut Effects<'_>) {
    let Some(run) = forward_run(pair.durable) else { return };
    // While the run waits for an operator, the promotion is not imminent. The operator's retry renews the fence.
    let near = !run.is_past_no_return() && run.stuck().next().is_none();
    let Some(at) = run.fence_confirmed().filter(|_| near) else { return };
    let young = at.boot_id == pair.now.boot_id && pair.now.since(at.boot_ms) < pair.rules.plan.verify_valid;
    if !young && remote_api_is_up(pair) {
        repeat_step(pair, Step::Fence, "the fence was confirmed too long ago");
    }
}

/// Repeats the fence that has waited for a consent beside an API server that answers. The storage may be back by now, or something
/// may have created Nexus again (L7).
pub(crate) fn renew_accepted_fence(pair: &mut Effects<'_>) {
    let is_due =
        |run: &Run| run.is_done(Step::Fence) && run.stuck().next().is_none() && is_stopped_without_storage(pair, run);
    if forward_run(pair.durable).is_some_and(is_due) {
        repeat_step(pair, Step::Fence, "the fence has waited for a consent");
    }
}

/// Repeats an unconfirmed fence before a release is retried. The site may have come back since the first attempt,
/// and may accept uploads (S6, X4).
fn renew_unconfirmed_fence(pair: &mut Effects<'_>) {
    let Some(run) = forward_run(pair.durable).filter(|run| run.waits_again(Step::Release, pair.now)) else { return };
    let unconfirmed = matches!(run.fence, Some(FenceOutcome::Unconfirmed { .. })) && run.is_over(Step::Fence);
    if unconfirmed && !is_fence_of_this_try(run, pair.now) {
        let why = format!("{} may have come back since", pair.site(Site::Remote));
        repeat_step(pair, Step::Fence, &why);
    }
}

/// Repeats the quiesce if another pair restored the shared rbd-mirror while this run waited for an operator. A
/// promotion hangs forever while rbd-mirror runs (S9).
fn renew_quiesce(pair: &mut Effects<'_>) {
    let Some(run) = forward_run(pair.durable).filter(|run| run.mirror_restored) else { return };
    let near = !run.is_over(Step::Promote) && !run.may_be_promoting() && run.stuck().next().is_none();
    if near && run.is_done(Step::Quiesce) {
        repeat_step(pair, Step::Quiesce, "another pair has brought rbd-mirror back");
    }
}

/// Repeats the recheck if a pause, a lost lease or a restart has delayed the promotion. A stuck promotion is
/// rechecked when an operator retries it, and a release when its unconfirmed fence is accepted.
fn renew_recheck(pair: &mut Effects<'_>) {
    let Some(run) = forward_run(pair.durable) else { return };
    let Some(recheck) = run.last_recheck().filter(|entry| matches!(entry.status, StepStatus::Done { .. })) else {
        return;
    };
    let step = recheck.step;
    let stuck = run.stuck().any(|step| step == Step::Promote);
    let waits = |step| run.is_due(step, pair.now) && run.is_ready(step);
    let (is_next, what) = match run.plan().no_return {
        Some(Step::Route(_)) => (waits(Step::Route(0)), "the route"),
        Some(Step::Promote) => (true, "the promote"),
        _ => (waits(Step::Release) && fenced(pair, run).is_some(), "the release"),
    };
    if is_next && !stuck && !is_rechecked_freshly(pair, run) {
        repeat_step(pair, step, &format!("the recheck is too old for {what}"));
    }
}

/// Whether the fence ended after the waiting release became due.
fn is_fence_of_this_try(run: &Run, now: Now) -> bool {
    let (Some(fence), Some(release)) = (run.fence_ended(), run.entry(Step::Release)) else { return false };
    let of_this_boot = fence.boot_id == now.boot_id;
    matches!(release.status, StepStatus::Waiting { until_ms, .. } if of_this_boot && fence.boot_ms >= until_ms)
}
