//! The rules about what would keep an outage from being detected, or a failover from working (L3).

use super::presence::{Description, Presence, is_in_outage, stands_by};
use crate::detect::Facts;
use crate::model::{FailedCheck, GateState, Mode, ProbeFault, Problem, Purpose, Reading, Reason, Role, Site, Step};

pub(super) fn self_check(pair: &Facts<'_>) -> Presence {
    let matters = || pair.distrusts_readings() || pair.self_check.own_network.lost.is_some();
    match pair.self_check.failing_since().filter(|_| pair.id.at() == 0 && matters()) {
        None => Presence::Absent,
        Some(since) if pair.now.since(since.boot_ms) < pair.self_check.page_after(pair.policy) => Presence::Undecided,
        Some(since) => Presence::Present(Description {
            cause: format!("The self-check of understudy fails: {}", pair.self_check.why_in_full(pair.policy)),
            advice: match pair.self_check.own_network.lost {
                Some(_) => "Check the network of this machine, and then those services. With `self_checks` in its settings, the daemon can tell the two apart",
                None if pair.policy.only_watches() => "No outage is reported until it succeeds",
                None => "No outage is reported and no failover starts until it succeeds",
            }
            .into(),
            command: Some("understudy status".into()),
            since_wall_ms: Some(since.wall_ms),
            ..Description::default()
        }),
    }
}

pub(super) fn inconclusive_probes(pair: &Facts<'_>) -> Presence {
    let seen = &pair.watch.seen;
    if pair.durable.role == Role::AtLocal || seen.assess(pair.rules, Site::Remote, pair.now).may_reach_quorum {
        return Presence::Absent;
    }
    let unknown = seen.quorum(pair.rules).filter_map(|(probe, signal)| match signal.shown_state() {
        Reading::Unknown(reason) => {
            Some(ProbeFault { probe: probe.name.clone(), reason, detail: signal.detail.clone() })
        }
        Reading::Up | Reading::Down(_) => None,
    });
    let faults: Vec<ProbeFault> = unknown.collect();
    // Without its repository the canary probe is inconclusive only while Nexus answers.
    let is_only_repository = pair.durable.alert(Problem::MissingRepository).is_some()
        && matches!(&faults[..], [ProbeFault { reason: Reason::Unmapped, .. }]);
    let listed = faults.iter().map(ToString::to_string).collect::<Vec<_>>().join("; ");
    let why = if faults.is_empty() { "too few domains have a probe" } else { &listed };
    let cause = format!("Probes of {} are inconclusive: {}", pair.site(Site::Remote), why);
    let advice = match pair.is_only_watched() {
        _ if is_only_repository => "The canary probe lacks its repository, and would still detect an outage",
        true => "An outage may go undetected",
        false => "No failover would be requested in an outage",
    };
    let found = Description { faults, ..Description::new(Site::Remote, cause, "why").advising(advice) };
    let is_explained = is_only_repository || is_in_outage(pair) || pair.durable.role != Role::AtRemote;
    if is_explained { Presence::Explained(found) } else { found.into() }
}

/// The active site is Down from here, and up for another source.
pub(super) fn partition(pair: &Facts<'_>) -> Presence {
    let seen = &pair.watch.seen;
    let is_down = || pair.durable.role != Role::AtLocal && seen.assess(pair.rules, Site::Remote, pair.now).quorum_down;
    let life = seen.life_source(pair.rules).filter(|(_, at)| pair.now.since(*at) < pair.rules.veto_within && is_down());
    let Some((who, _)) = life else { return Presence::Absent };
    let site = pair.site(Site::Remote);
    let cause = format!("{site} is unreachable from here, but {who} shows that it is up");
    let advice = "No failover starts: check the network between the sites";
    Presence::Explained(Description::new(Site::Remote, cause, "why").advising(advice))
}

pub(super) fn preflight(pair: &Facts<'_>) -> Presence {
    let broken = &pair.watch.broken;
    if !stands_by(pair) || broken.is_empty() {
        return Presence::absent_if(!stands_by(pair) || pair.watch.inputs.preflight_done);
    }
    let names: Vec<&str> = broken.iter().map(|check| check.name.as_str()).collect();
    let cause = format!("A failover would stop at: {}", FailedCheck::texts(broken).join("; "));
    Description { state: names.join(", "), ..Description::new(Site::Local, cause, "preflight") }.into()
}

pub(super) fn degraded(pair: &Facts<'_>) -> Presence {
    let risks = &pair.watch.risks;
    if !stands_by(pair) || risks.is_empty() {
        return Presence::absent_if(!stands_by(pair) || pair.watch.inputs.preflight_done);
    }
    let cause = format!("A failover would work only in part: {}", FailedCheck::texts(risks).join("; "));
    unless_in_outage(pair, Description::new(Site::Local, cause, "preflight"))
}

pub(super) fn not_automatic(pair: &Facts<'_>) -> Presence {
    let closed = if stands_by(pair) { pair.gates_against_auto() } else { Vec::new() };
    let Some(gate) = closed.first() else { return Presence::Absent };
    let cause = format!("The mode is auto, but the next failover would wait for an approval: {}", gate.value);
    unless_in_outage(
        pair,
        Description { state: gate.gate.to_string(), ..Description::new(Site::Local, cause, "status") },
    )
}

fn unless_in_outage(pair: &Facts<'_>, found: Description) -> Presence {
    if is_in_outage(pair) { Presence::Explained(found) } else { found.into() }
}

/// The standby of a switch runs all the time.
pub(super) fn standby_down(pair: &Facts<'_>) -> Presence {
    if pair.durable.role == Role::AtLocal || pair.rules.plan.purpose != Purpose::Route {
        return Presence::Absent;
    }
    let mut probes = pair.failure_histories(Site::Local, |_| true);
    let failing = probes.clone().find(|one| one.failing).and_then(|one| one.since.zip(one.fault.clone()));
    let Some((since, fault)) = failing else { return Presence::absent_if(probes.all(|one| one.healthy)) };
    let cause = format!("The standby {} would not serve: {fault}", pair.site(Site::Local));
    let found = Description::new(Site::Local, cause, "preflight");
    Description { since_wall_ms: Some(since.wall_ms), faults: vec![fault], ..found }.into()
}

pub(super) fn closed_gate(pair: &Facts<'_>) -> Presence {
    if pair.durable.pause.is_some() && pair.durable.open_run().is_some_and(|run| run.was_begun(Step::ShutDown)) {
        let found = Description::new(Site::Local, "The restore waits until the pause ends", "resume");
        return found.advising("No recovery points are taken until it has ended").into();
    }
    // If another daemon holds the lease, that daemon would fail over.
    let lacks_lease = pair.rules.mode != Mode::Observe && !pair.holds_lease() && pair.watch.lease_holder.is_none();
    let lacks_other = pair.watch.missing.as_ref().is_none_or(|missing| !missing.is_empty());
    if !stands_by(pair) || !lacks_other && !lacks_lease {
        return Presence::Absent;
    }
    let gate: GateState = if lacks_other { pair.readiness_gate(true) } else { pair.lease_gate() };
    Description::new(Site::Local, format!("No failover could start: {}: {}", gate.gate, gate.value), "why").into()
}

/// Each probe that has warned, or has an alert about that.
pub(super) fn probe_warnings(pair: &Facts<'_>) -> Vec<(String, Presence)> {
    let is_removed = |name: &String| pair.rules.probes.iter().all(|probe| probe.name != *name);
    let open = pair.durable.alerts.iter().filter(|alert| alert.problem() == Problem::ProbeWarning);
    let removed = open.filter(|alert| is_removed(&alert.subject)).map(|alert| (&alert.subject, &None));
    let of_probe = |(name, warning): (&String, &Option<String>)| {
        let presence = warning.as_ref().map_or(Presence::Absent, |warning| {
            // A daily countdown must not notify again.
            let state = warning.replace(|c: char| c.is_ascii_digit(), "");
            let cause = format!("probe {name}: {warning}");
            Description { state, ..Description::new(pair.serving_site(), cause, "status") }.into()
        });
        (name.clone(), presence)
    };
    pair.watch.warned.iter().chain(removed).map(of_probe).collect()
}
