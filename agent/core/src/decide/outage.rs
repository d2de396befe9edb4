//! What is down in an outage (L5). `advise/outage.rs` says what follows from it, and `problems/outage.rs` has its alert.
//!
//! Start reading at [`outage_facts`].

use std::time::Duration;

use crate::detect::Facts;
use crate::detect::conclusions::cause::outage_cause;
use crate::detect::conclusions::storage::ceph_down;
use crate::detect::conclusions::users::{faults, first_failure, is_intermittent, is_read_unusable};
use crate::model::{Alert, Domain, MISROUTED, Now, OutageFacts, Problem, Step, millis};

/// Whether a restore has started Nexus `within` this time, at a site that is still up.
pub(crate) fn was_started_by_restore(pair: &Facts<'_>, within: Duration) -> bool {
    let started =
        pair.durable.run.as_ref().filter(|run| run.kind.is_restore()).and_then(|run| run.done_at(Step::StartUp));
    let is_recent = |at: Now| pair.now.wall_ms.abs_diff(at.wall_ms) < millis(within);
    started.is_some_and(is_recent) && pair.watch.hold.is_none() && pair.is_storage_up()
}

/// The outage as it is now. None if no probe of the site that users are routed to fails, and no alert says otherwise.
pub(crate) fn outage_facts(pair: &Facts<'_>) -> Option<OutageFacts> {
    let alert = pair.durable.alert(Problem::Outage);
    let facts = read_outage(pair);
    match alert.filter(|alert| alert.state == MISROUTED || facts.down.is_empty()) {
        Some(Alert { site, since_wall_ms, cause, .. }) => Some(OutageFacts {
            site: site.clone(),
            since_wall_ms: *since_wall_ms,
            down: Vec::new(),
            cause: cause.clone(),
        }),
        None => (!facts.down.is_empty()).then_some(facts),
    }
}

pub(crate) fn read_outage(pair: &Facts<'_>) -> OutageFacts {
    let serving = pair.serving_site();
    let site = pair.site(serving).to_owned();
    let faults = faults(pair);
    let is_down = |domain: &Domain| {
        let mut voters = pair.watch.seen.voters(pair.rules, serving).filter(|(probe, _)| probe.domain == *domain);
        voters.any(|(probe, signal)| signal.state.is_down() || faults.iter().any(|fault| fault.probe == probe.name))
            || *domain == Domain::Service && is_read_unusable(pair)
    };
    // In a hold-down nothing of the site answers, so an earlier upload says nothing about Ceph.
    let is_ceph_up = pair.watch.hold.is_none() && ceph_down(pair).is_unknown();
    let down: Vec<Domain> = Domain::ALL
        .into_iter()
        .filter(|domain| is_down(domain) && !(*domain == Domain::Storage && is_ceph_up))
        .collect();
    let why = faults.first().map_or_else(String::new, |fault| format!(": {}", fault.in_short()));
    let cause = match down[..] {
        _ if pair.is_only_watched() && is_intermittent(pair) => format!("{site} keeps failing{why}"),
        _ if pair.is_only_watched() => format!("{site} is down{why}"),
        [Domain::Service, ..] if let Some(cause) = outage_cause(pair) => cause.describe(&site),
        _ if is_intermittent(pair) => format!("The service at {site} keeps failing{why}"),
        [_, _, _] => format!("Nexus, Kubernetes and Ceph at {site} do not answer"),
        [Domain::Service, Domain::ControlPlane] => format!("The service and Kubernetes at {site} do not answer"),
        [Domain::Service, Domain::Storage] => format!("Nexus and Ceph at {site} do not answer"),
        [Domain::ControlPlane, Domain::Storage] => format!("Kubernetes and Ceph at {site} do not answer"),
        [Domain::ControlPlane] => format!("Kubernetes at {site} does not answer"),
        [Domain::Storage] => format!("Ceph at {site} does not answer"),
        _ => format!("The service at {site} is down{why}"),
    };
    let first_failure = first_failure(pair).or(pair.watch.hold.map(|hold| hold.since)).unwrap_or(pair.now);
    let alerted = pair.durable.alert(Problem::Outage).map(|alert| alert.since_wall_ms);
    OutageFacts { site, since_wall_ms: alerted.unwrap_or(first_failure.wall_ms), down, cause }
}
