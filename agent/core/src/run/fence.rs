//! Whether the other site can still write, and what allows a run to continue if that is unknown (S6).

use std::time::Duration;

use crate::detect::Facts;
use crate::detect::conclusions::storage::{cannot_see_release, nexus_hangs_for};
use crate::model::{Domain, FenceOutcome, FenceProof, Finding, Phase, Run, Site, Step, StepResult, millis, note};

/// After the first failed probe of Nexus, Ceph shows within this time that a node has lost it. It lists a client for 30 s after it was
/// last heard, and readings come every 20 s and take up to 10 s.
const HANG_SHOWS_WITHIN: Duration = Duration::from_secs(60);

/// Once a fence has deleted the pod, a missing client counts only after another 25 s.
const GAP_SHOWS_WITHIN: Duration = Duration::from_secs(85);

/// The proof that every step after the fence needs.
pub(super) fn fenced(pair: &Facts<'_>, run: &Run) -> Option<FenceProof> {
    let FenceOutcome::Unconfirmed { .. } = run.fence.as_ref()? else { return Some(FenceProof::Confirmed) };
    // In a forced run, a remote API server that is up must confirm the fence. No witness can replace that, and a
    // consent only where the storage is lost.
    if run.authority.is_forced() && remote_api_is_up(pair) {
        return run.unfenced.clone().filter(|_| is_stopped_without_storage(pair, run)).map(FenceProof::Accepted);
    }
    // A forced run has no verdict. A witness's Down proves nothing if our own probes find the site up.
    let down = !run.authority.is_forced() || pair.is_remote_down();
    match pair.watch.seen.third_site_down(pair.rules, 0, pair.now).filter(|_| down) {
        Some(witness) => Some(FenceProof::Witnessed { witness: witness.to_owned() }),
        None => run.unfenced.clone().map(FenceProof::Accepted),
    }
}

/// Whether the fence has done all that it can: Nexus was told to stop and does not serve, and its volume cannot be released without
/// its storage. The standing fence does the rest (L7).
pub(super) fn is_stopped_without_storage(pair: &Facts<'_>, run: &Run) -> bool {
    run.noted(Step::Fence, &note::TOLD_TO_STOP).is_some_and(|by| by == run.id.as_str())
        && pair.rules.plan.standing_fence
        && pair
            .watch
            .seen
            .voters(pair.rules, Site::Remote)
            .any(|(probe, signal)| probe.domain == Domain::Service && !signal.last.is_up())
}

/// Whether a forced run waits until Ceph shows if the node of Nexus has lost it. Without that evidence, a fence that cannot see the volume
/// being released would cancel the run (L7).
pub(crate) fn awaits_evidence(pair: &Facts<'_>, run: &Run) -> bool {
    let may_come = run.authority.is_forced() && pair.rules.plan.fence_stops && pair.rules.plan.reads_sites;
    if !may_come || run.is_past_no_return() || !remote_api_is_up(pair) || cannot_see_release(pair) {
        return false;
    }
    match run.step_ms(Step::Fence, pair.now) {
        None => nexus_hangs_for(pair).is_some_and(|time| time < HANG_SHOWS_WITHIN),
        Some(ms) => has_fenced_too_early(run) && ms < millis(GAP_SHOWS_WITHIN),
    }
}

/// Whether the first fence of a forced run has deleted the pod by force and stayed unconfirmed, before the storage was known to be lost.
pub(super) fn has_fenced_too_early(run: &Run) -> bool {
    run.authority.is_forced()
        && run.is_done(Step::Fence)
        && run.fence_confirmed().is_none()
        && !run.was_repeated(Step::Fence)
        && run.notes.contains_key(&format!("{}/{}", Step::Fence, note::FORCED_PODS))
        && run.noted(Step::Fence, &note::STORAGE_LOST).is_none_or(|by| by != run.id.as_str())
}

/// Whether the outcome of the fence of a forced run may still change by itself.
fn is_undecided(pair: &Facts<'_>, run: &Run) -> bool {
    run.authority.is_forced() && !run.is_over(Step::Fence) || awaits_evidence(pair, run)
}

/// The domains that the fence need not wait for. They answer no probe, the run may continue without a confirmation,
/// and the standing fence follows (X7).
pub(super) fn not_waited_for(pair: &Facts<'_>, run: &Run) -> Vec<Domain> {
    let (rules, seen) = (pair.rules, &pair.watch.seen);
    let is_accepted = run.unfenced.is_some() || seen.third_site_down(rules, 0, pair.now).is_some();
    if !is_accepted || !rules.plan.standing_fence || run.plan().planned {
        return Vec::new();
    }
    let is_silent = |domain: &Domain| {
        let mut probes = seen.remote(rules, *domain).peekable();
        probes.peek().is_some() && probes.all(|(_, signal)| signal.state.is_down() && signal.last.is_silence())
    };
    Domain::ALL.into_iter().filter(is_silent).collect()
}

/// Whether the run waits for an operator to accept an unconfirmed fence.
pub(crate) fn needs_consent_to_unfenced(pair: &Facts<'_>) -> bool {
    pair.durable.open_run().is_some_and(|run| {
        let is_unfenced = run.fence.is_some() && fenced(pair, run).is_none() && !is_undecided(pair, run);
        is_unfenced && run.phase == Phase::Forward && !run.is_past_no_return()
    })
}

/// Whether the remote API server answers: after a restart one answer is enough.
pub(super) fn remote_api_is_up(pair: &Facts<'_>) -> bool {
    pair.watch.seen.remote(pair.rules, Domain::ControlPlane).any(|(_, s)| s.state.is_up() || s.last.is_up())
}

/// Describes a sign of life of the remote site that forbids this run. A forced run relies on its fence instead of
/// the verdict: a Nexus that serves despite a confirmed fence accepts writes that a promotion would lose (S4, S6).
pub(super) fn forbidding_sign_of_life(pair: &Facts<'_>, run: &Run) -> Option<String> {
    let remote = pair.site(Site::Remote);
    // A clone overwrites nothing at the old site. A fenced site stays fenced, and the takeover continues (X4).
    if !run.is_moving() || run.kind.is_takeover() && run.fence_confirmed().is_some() {
        return None;
    }
    if run.kind.is_switchover() {
        let Some(FenceOutcome::Unconfirmed { why }) = &run.fence else { return None };
        return Some(format!("{remote} still takes uploads: {why}"));
    }
    if run.authority.is_forced() {
        if let Some(FenceOutcome::Unconfirmed { why }) = &run.fence
            && remote_api_is_up(pair)
            && !is_stopped_without_storage(pair, run)
            && (run.is_past_no_return() || !is_undecided(pair, run))
        {
            return Some(format!("the API server at {remote} answers but did not confirm the fence: {why}"));
        }
        let fenced = run.fence_confirmed()?;
        let since_ms = if fenced.boot_id == pair.now.boot_id { fenced.boot_ms } else { pair.watch.role_since_ms };
        let mut service = pair.watch.seen.remote(pair.rules, Domain::Service);
        let (probe, _) = service.find(|(_, s)| s.last_up_ms.is_some_and(|at| at > since_ms))?;
        return Some(format!("Nexus at {remote} still serves behind its confirmed fence (probe {})", probe.name));
    }
    let (what, at) = pair.watch.seen.life_source(pair.rules)?;
    (at > run.life_since_ms).then(|| format!("{remote} is up again: {what} shows it"))
}

/// Turns a failed fence into an unconfirmed one, because no required step may wait for the remote site (L1). Only a
/// failure of our own lease or journal is retried.
pub(super) fn fence_always_ends(result: StepResult, again_ms: Option<u64>) -> StepResult {
    match result {
        failed @ StepResult::Failed { .. } if again_ms.is_some() => failed,
        StepResult::Failed { message, .. } => StepResult::Done {
            detail: format!("not confirmed: {message}"),
            finding: Finding::Fence(FenceOutcome::Unconfirmed { why: message }),
        },
        done @ StepResult::Done { finding: Finding::Fence(_), .. } => done,
        StepResult::Done { detail, .. } | StepResult::Doubted { detail, .. } => StepResult::Done {
            finding: Finding::Fence(FenceOutcome::Unconfirmed { why: "the fence step reported no outcome".into() }),
            detail,
        },
    }
}
