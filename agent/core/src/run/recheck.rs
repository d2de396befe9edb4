//! Checks with new readings that the preconditions of a run still hold (S2, S9).

use std::time::Duration;

use super::fence::{forbidding_sign_of_life, remote_api_is_up};
use crate::detect::{Facts, QuorumRecheck, Signal, WitnessState, recheck_quorum};
use crate::model::{
    Authority, Domain, FenceOutcome, Gate, GateState, LossBound, Now, ProbePolicy, Run, Site, Step, StepStatus,
    WitnessKind, closed,
};

/// The result of a recheck so far.
#[derive(PartialEq)]
pub(super) enum Rechecked {
    NotYet,
    Good,
    Stop(String),
}

/// Evaluates the gates and the readings since `asked_ms`, when `step` started.
pub(super) fn rechecked(pair: &Facts<'_>, run: &Run, step: Step, asked_ms: u64) -> Rechecked {
    // A pause or a missing lease suspends the run. The mode and readiness gates cancel it.
    let gates = gates_in_run(pair, run);
    // After a restart, wait until the readiness of the standby site was checked again.
    if pair.watch.missing.is_none() && !waited_too_long(pair, asked_ms) {
        return Rechecked::NotYet;
    }
    if let Some(shut) = gates.iter().find(|g| !g.open && matches!(g.gate, Gate::Mode | Gate::Readiness)) {
        return Rechecked::Stop(format!("gate {} is closed: {}", shut.gate, shut.value));
    }
    if closed(&gates).is_some() {
        return Rechecked::NotYet;
    }
    if let Some(why) = forbidding_sign_of_life(pair, run) {
        return Rechecked::Stop(why);
    }
    read_again(pair, run, step, asked_ms)
}

/// Evaluates the readings made since `asked_ms`.
fn read_again(pair: &Facts<'_>, run: &Run, step: Step, asked_ms: u64) -> Rechecked {
    if run.authority.is_forced() {
        return read_again_by_force(pair, run, step, asked_ms);
    }
    // At the point of no return, a failed self-check cancels the run at once (S2). A daemon that has just started
    // gets time for its first readings.
    let point_of_no_return = step == Step::PromoteRecheck && pair.self_check.is_observed();
    if let Some(failure) = pair.self_check_failure()
        && (point_of_no_return || waited_too_long(pair, asked_ms))
    {
        return Rechecked::Stop(format!("self-check failed: {failure}"));
    }
    let self_check_passed = !pair.self_check_fails() && pair.self_check.passed_since(pair.policy, asked_ms);
    match recheck_quorum(&pair.watch.seen, pair.rules, asked_ms, pair.now) {
        QuorumRecheck::Broken(why) => Rechecked::Stop(why),
        QuorumRecheck::Down if self_check_passed && is_witnessed(pair, run, asked_ms) => Rechecked::Good,
        QuorumRecheck::Down | QuorumRecheck::NotYet if waited_too_long(pair, asked_ms) => Rechecked::Stop(format!(
            "{step} could not be witnessed in time ({} ms)",
            pair.now.boot_ms.saturating_sub(asked_ms)
        )),
        QuorumRecheck::Down | QuorumRecheck::NotYet => Rechecked::NotYet,
    }
}

/// A forced run skips the verdict. After the fence it still checks that the remote site does not answer
/// (S6).
fn read_again_by_force(pair: &Facts<'_>, run: &Run, step: Step, asked_ms: u64) -> Rechecked {
    if step == Step::PromoteRecheck && !run.is_over(Step::Fence) {
        return Rechecked::NotYet;
    }
    let Some(mut probes) = probes_of_force(pair, run) else { return Rechecked::Good };
    let fenced = run.fence_confirmed().filter(|fenced| fenced.boot_id == pair.now.boot_id);
    let since_ms = fenced.map_or(asked_ms, |fenced| fenced.boot_ms.max(asked_ms));
    let is_current = |signal: &Signal, since_ms| pair.watch.seen.is_current(signal, pair.rules, since_ms, pair.now);
    // An API server that was not read yet may be up, and the fence is then repeated.
    let mut api = pair.watch.seen.remote(pair.rules, Domain::ControlPlane);
    let api_was_read = api.all(|(_, signal)| is_current(signal, asked_ms));
    match () {
        () if api_was_read && probes.all(|(_, signal)| is_current(signal, since_ms)) => Rechecked::Good,
        () if waited_too_long(pair, since_ms) => {
            let site = pair.site(Site::Remote);
            Rechecked::Stop(format!("no probe could check {site} behind its fence in time"))
        }
        () => Rechecked::NotYet,
    }
}

/// The probes that a forced run checks: the remote Nexus after a confirmed fence, the remote API server after an
/// unconfirmed one, or else Nexus, which has lost its storage then. None before the fence, or while it is repeated.
pub(super) fn probes_of_force<'s>(
    pair: &'s Facts<'_>,
    run: &Run,
) -> Option<impl Iterator<Item = (&'s ProbePolicy, &'s Signal)>> {
    let domain = match run.fence.as_ref().filter(|_| run.is_over(Step::Fence))? {
        // The old Nexus keeps serving, read-only.
        FenceOutcome::Confirmed { .. } if !run.kind.is_failover() => return None,
        FenceOutcome::Confirmed { .. } => Domain::Service,
        FenceOutcome::Unconfirmed { .. } if remote_api_is_up(pair) => Domain::Service,
        FenceOutcome::Unconfirmed { .. } => Domain::ControlPlane,
    };
    Some(pair.watch.seen.remote(pair.rules, domain))
}

/// An automatic run needs a new Down report from the third-site witness, since the recheck began (S2).
fn is_witnessed(pair: &Facts<'_>, run: &Run, asked_ms: u64) -> bool {
    if !matches!(run.authority, Authority::Automatic { .. }) {
        return true;
    }
    let heard = |w: &WitnessState| w.last_started_ms.is_some_and(|at| at > asked_ms) && w.down_since_ms.is_some();
    let named = pair.rules.witnesses.iter().zip(&pair.watch.seen.witnesses);
    named.filter(|(w, _)| w.kind == WitnessKind::ThirdSite).any(|(_, state)| heard(state))
}

fn waited_too_long(pair: &Facts<'_>, asked_ms: u64) -> bool {
    let quorum = pair.watch.seen.quorum(pair.rules).map(|(p, _)| p.period + p.timeout);
    let checks = pair.policy.self_checks.iter().map(|c| c.period + c.timeout);
    let limit = 2 * quorum.chain(checks).max().unwrap_or(Duration::from_secs(1)) + pair.policy.suspend_for;
    pair.now.since(asked_ms) > limit
}

/// The gates that apply during a run: those of its start, without the ones that the run itself closes.
pub(super) fn gates_in_run(pair: &Facts<'_>, run: &Run) -> Vec<GateState> {
    // An automatic run continues only while the policy still allows automatic failover.
    let automatic = matches!(run.authority, Authority::Automatic { .. });
    vec![pair.mode_gate(automatic), pair.pause_gate(), pair.readiness_gate(!automatic), pair.lease_gate()]
}

/// Whether the recheck allows an irreversible step. It must be younger than one probe period, with no reload,
/// failed self-check, restart or sign of life since (S2, S3). A retry needs none, because the run is past its point
/// of no return. Neither does a clone after a confirmed fence, because it overwrites nothing at the old site (X4).
pub(super) fn is_rechecked_freshly(pair: &Facts<'_>, run: &Run) -> bool {
    let done = run.last_recheck().map(|entry| &entry.status);
    let behind = |at: &Now, fence: Now| fence.boot_id != at.boot_id || fence.boot_ms <= at.boot_ms;
    let is_promote = run.kind.is_failover();
    let behind_the_fence = |at: &Now| !is_promote || run.fence_ended().is_none_or(|fence| behind(at, fence));
    run.is_past_no_return()
        || !is_promote && run.fence_confirmed().is_some()
        || !run.recheck_invalid
            && matches!(done, Some(StepStatus::Done { at, .. }) if at.boot_id == pair.now.boot_id
            && behind_the_fence(at) && pair.now.since(at.boot_ms) < slowest_period(pair))
}

/// The deadline for starting a promotion: one probe period after its recheck. After that the recheck is repeated,
/// whether a crash, a pause or a lost lease caused the delay (S2).
pub(super) fn recheck_holds_until_ms(pair: &Facts<'_>, run: &Run) -> u64 {
    match run.entry(Step::PromoteRecheck).map(|entry| &entry.status) {
        Some(StepStatus::Done { at, .. }) if at.boot_id == pair.now.boot_id => (*at + slowest_period(pair)).boot_ms,
        _ => 0,
    }
}

/// Whether a promotion that an operator retries may start anything new. It needs readings made since the retry
/// command, and a loss within the accepted bound (S2, S8).
pub(super) fn may_try_again(pair: &Facts<'_>, run: &Run) -> Rechecked {
    let Some(StepStatus::Waiting { until_ms, .. }) = run.entry(Step::Promote).map(|entry| &entry.status) else {
        return Rechecked::NotYet;
    };
    match excess_loss(run, run.bound_now(pair.now, pair.durable.clock_error_ms)) {
        Some(why) => Rechecked::Stop(why),
        None => read_again(pair, run, Step::PromoteRecheck, *until_ms),
    }
}

pub(super) fn slowest_period(pair: &Facts<'_>) -> Duration {
    pair.watch.seen.quorum(pair.rules).map(|(probe, _)| probe.period).max().unwrap_or_default()
}

/// Until when `verify` is valid, in milliseconds of `Now::boot_ms`; none = it is not done, or a reboot or another
/// lease holder has invalidated it.
pub(super) fn verified_until_ms(pair: &Facts<'_>, run: &Run) -> Option<u64> {
    match run.entry(Step::Verify)?.status {
        StepStatus::Done { at, .. } if at.boot_id == pair.now.boot_id && !run.verify_invalid => {
            Some((at + pair.rules.plan.verify_valid).boot_ms)
        }
        _ => None,
    }
}

pub(super) fn is_verified_freshly(pair: &Facts<'_>, run: &Run) -> bool {
    verified_until_ms(pair, run).is_some_and(|until| pair.now.boot_ms < until)
}

/// Why `bound` is more than the run may lose, if it is.
pub(super) fn excess_loss(run: &Run, bound: Option<LossBound>) -> Option<String> {
    let bound = bound.filter(|bound| bound.exceeds(run.accepted))?;
    Some(format!("the possible loss is {bound} now, more than the {} that were accepted", run.accepted))
}
