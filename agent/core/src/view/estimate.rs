//! The expected time to recover, from the settings, the last drill and the route's TTL. No decision depends on it.

use crate::detect::Facts;
use crate::model::{Drill, LossBound, PairPolicy, Purpose, RecoveryEstimate, Role, RunKind, Site, Targets, millis};

// The times of steps are those of `docs/performance.md`, rounded up.
/// The start of Nexus until a drill has measured it.
const ASSUMED_START_MS: u64 = 50_000;
/// The steps of a takeover on a clone that follow the approval.
const CLONE_STEPS_MS: u64 = 15_000;
/// The steps of a failover by promotion, without the start of Nexus.
const PROMOTE_STEPS_MS: u64 = 35_000;
/// The steps of a failover that only switches the route.
const REROUTE_STEPS_MS: u64 = 6_000;

pub(super) fn targets(pair: &Facts<'_>) -> Targets {
    let rules = pair.rules;
    let stands_by = rules.plan.purpose != Purpose::Watch && pair.durable.role == Role::AtRemote;
    Targets {
        rpo_max_ms: rules.plan.purpose.is_failover().then(|| millis(rules.rpo_max)),
        rto_max_ms: rules.rto_max.map(millis),
        recovery: stands_by
            .then(|| estimate_recovery(rules, pair.run_kind(), pair.durable.drill, pair.watch.route_ttl_s)),
    }
}

/// The possible loss that the gate of a failover would meet. It may grow until the outage is declared.
pub(super) fn loss_at_request(pair: &Facts<'_>) -> LossBound {
    match pair.bound() {
        LossBound::AtMost(loss_ms) if pair.watch.hold.is_none() => {
            let detection_ms = estimate_recovery(pair.rules, pair.run_kind(), None, None).detection_ms;
            LossBound::AtMost(loss_ms.saturating_add(detection_ms))
        }
        bound => bound,
    }
}

/// The expected time to recover by a run of `kind`.
#[must_use]
pub fn estimate_recovery(
    rules: &PairPolicy,
    kind: RunKind,
    drill: Option<Drill>,
    route_ttl_s: Option<u64>,
) -> RecoveryEstimate {
    // The worst case: a silent site, and a quorum that needs the slowest probe.
    let voters = rules.probes.iter().filter(|probe| probe.site == Site::Remote && probe.votes);
    let in_quorum = voters.filter(|probe| rules.of.contains(&probe.domain));
    let probes_ms = in_quorum.map(|probe| millis(probe.period.saturating_mul(probe.fall) + probe.timeout)).max();
    let hold_down_ms = millis(rules.hold_down);
    let measured = drill.map(|drill| drill.ready_after_ms);
    let start_ms = measured.unwrap_or(ASSUMED_START_MS);
    let is_prepared = rules.plan.clone.as_ref().is_some_and(|clone| clone.prepare);
    let takeover_ms = match kind {
        RunKind::Reroute => REROUTE_STEPS_MS,
        // Nexus starts during the hold-down.
        RunKind::Takeover if is_prepared => start_ms.saturating_sub(hold_down_ms) + CLONE_STEPS_MS,
        RunKind::Takeover => start_ms + CLONE_STEPS_MS,
        _ => start_ms + PROMOTE_STEPS_MS,
    };
    let detection_ms = probes_ms.unwrap_or(0) + hold_down_ms;
    let route_ttl_ms = route_ttl_s.unwrap_or(0).saturating_mul(1000);
    RecoveryEstimate {
        detection_ms,
        takeover_ms,
        route_ttl_ms,
        total_ms: (detection_ms + takeover_ms).saturating_add(route_ttl_ms),
        assumed: measured.is_none() && kind != RunKind::Reroute,
    }
}
