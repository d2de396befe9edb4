//! Whether a failover is to be expected in an outage, and what the probes prove. Start reading at [`failover_state`].

use std::time::Duration;

use super::approval::bound_at_expiry;
use super::gates::{Initiator, read_gates};
use super::outage::read_outage;
use crate::detect::conclusions::storage::{cannot_see_release, ceph_down, has_lost_storage};
use crate::detect::conclusions::users::{faults, is_read_unusable, site_down};
use crate::detect::{Facts, Signal};
use crate::model::{
    Denial, Domain, FailoverState, Gate, GateState, LossBound, LossConsent, ProbePolicy, Problem, Proof, Reason, Site,
    Verdict, millis,
};

pub(super) fn failover_state(pair: &Facts<'_>) -> FailoverState {
    let denial = pair.deferred_for().map(Denial::Deferred).or_else(|| pair.is_denied().then_some(Denial::Denied));
    FailoverState {
        evidence: proof(pair),
        is_site_down: pair.watch.hold.is_some(),
        is_active_up: pair.watch.verdict == Verdict::Up && !is_read_unusable(pair),
        needs_unfenced: pair.rules.plan.fence_stops && pair.watch.hold.is_none() && cannot_see_release(pair),
        denial,
        standby_fault: pair.standby_fault(),
        faults: pair.watch.broken.iter().chain(&pair.watch.risks).filter_map(|check| check.fault.clone()).collect(),
        consent: loss_consent(pair),
        doubts: pair.known_doubts(),
        failed_point: pair.point_to_try_again(),
    }
}

fn proof(pair: &Facts<'_>) -> Proof {
    let faults = faults(pair);
    let is_login_refused = faults.iter().map(|fault| fault.reason == Reason::Unauthorized).min() == Some(true);
    match verdict_despite_flapping(pair) {
        _ if pair.is_only_watched() => Proof::Watched(faults.first().map(|fault| fault.reason)),
        _ if pair.distrusts_readings() => Proof::SelfCheckFails,
        Verdict::ServiceDown | Verdict::StorageDown if has_lost_storage(pair) && pair.rules.plan.fence_stops => {
            Proof::StorageLost { is_ceph_up: !ceph_down(pair).holds() }
        }
        Verdict::ServiceDown => Proof::ServiceDown,
        Verdict::StorageDown => Proof::StorageDown,
        _ if is_being_confirmed(pair) => {
            let gates: Vec<GateState> = read_gates(pair, Initiator::Operator { accept_loss_ms: None });
            let closed = gates.into_iter().find(|one| !one.open && !matches!(one.gate, Gate::Verdict | Gate::Rpo));
            Proof::SiteDown { closed, is_requested: pair.durable.request.is_some() }
        }
        Verdict::Suspect if pair.watch.hold.is_none() && is_login_refused => Proof::LoginRefused,
        Verdict::Up | Verdict::Suspect | Verdict::Blind | Verdict::SiteDown => Proof::Unproven(why_unrequested(pair)),
    }
}

/// A Nexus that has failed before makes its probes flap, and the verdict `Suspect`. The remedy is still that of a site which is up.
fn verdict_despite_flapping(pair: &Facts<'_>) -> Verdict {
    let seen = pair.watch.seen.assess(pair.rules, Site::Remote, pair.now);
    let is_steady = |(probe, signal): (&ProbePolicy, &Signal)| {
        probe.domain == Domain::Service || !signal.is_flapping(&pair.rules.flap, pair.now)
    };
    let is_nexus_alone = seen.flapping
        && seen.service_alone
        && site_down(pair).is_unknown()
        && pair.watch.seen.voters(pair.rules, Site::Remote).all(is_steady);
    if pair.watch.verdict == Verdict::Suspect && is_nexus_alone { Verdict::ServiceDown } else { pair.watch.verdict }
}

/// The loss grows while an operator reads the command, so the consent has the margin of an approval request.
fn loss_consent(pair: &Facts<'_>) -> LossConsent {
    if !pair.rules.plan.purpose.is_failover() || pair.bound().within(pair.rules.rpo_max) {
        return LossConsent::NotNeeded;
    }
    match bound_at_expiry(pair) {
        LossBound::AtMost(ms) => LossConsent::Minutes(ms.div_ceil(60_000)),
        LossBound::Infinite => LossConsent::Unknown,
    }
}

/// Whether the outage is confirmed, or will be if nothing changes. One late reading starts the hold-down again, and a site's
/// probes fail one after the other: neither is a reason to force a failover.
fn is_being_confirmed(pair: &Facts<'_>) -> bool {
    let seen = pair.watch.seen.assess(pair.rules, Site::Remote, pair.now);
    let time_to_confirm = 2 * pair.rules.hold_down;
    let is_young = pair.now.wall_ms.abs_diff(read_outage(pair).since_wall_ms) < millis(time_to_confirm);
    let was_held =
        pair.watch.hold.is_some() || pair.watch.inputs.held_ms.is_some_and(|at| pair.now.since(at) < time_to_confirm);
    let shows_life = seen.life_ms.is_some_and(|at| pair.now.since(at) < pair.rules.veto_within);
    if pair.watch.verdict != Verdict::SiteDown && site_down(pair).is_unknown() {
        return false;
    }
    pair.watch.verdict == Verdict::SiteDown
        || are_readings_only_late(pair) && !stay_readings_late(pair)
        || !seen.flapping && (was_held && !shows_life || is_young && (was_held || seen.may_reach_quorum))
}

/// Whether flapping has kept the hold-down away for so long that nobody should wait for it to end.
fn stay_readings_late(pair: &Facts<'_>) -> bool {
    let lasted = || Duration::from_millis(pair.now.wall_ms.abs_diff(read_outage(pair).since_wall_ms));
    let without_hold = pair.watch.inputs.held_ms.map_or_else(lasted, |at_ms| pair.now.since(at_ms).min(lasted()));
    without_hold > 2 * pair.rules.flap.quiet
}

/// Which rule keeps the verdict from being `SiteDown`.
fn why_unrequested(pair: &Facts<'_>) -> String {
    let seen = pair.watch.seen.assess(pair.rules, Site::Remote, pair.now);
    let life = pair.watch.seen.life_source(pair.rules);
    match life.filter(|(_, at)| pair.now.since(*at) < pair.rules.veto_within) {
        _ if are_readings_only_late(pair) => "the readings of its probes are late again and again".into(),
        _ if seen.flapping => "it goes up and down".into(),
        Some((what, _)) => format!("{what} shows that the site is up"),
        None => "the probes do not prove that the whole site is down".into(),
    }
}

/// Whether probes count as flapping only because some readings were late: the site has shown no life in this outage.
pub(super) fn are_readings_only_late(pair: &Facts<'_>) -> bool {
    let seen = pair.watch.seen.assess(pair.rules, Site::Remote, pair.now);
    let lasted = || Duration::from_millis(pair.now.wall_ms.abs_diff(read_outage(pair).since_wall_ms));
    // The probes of a site fail one after the other.
    let is_from_before = |at_ms| pair.now.since(at_ms) + pair.rules.veto_within >= lasted();
    seen.flapping && pair.durable.alert(Problem::Outage).is_some() && seen.life_ms.is_none_or(is_from_before)
}
