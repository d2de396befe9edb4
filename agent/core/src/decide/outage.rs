//! What is down in an outage (L5). `advise/outage.rs` says what follows from it, and `problems/outage.rs` has its alert.
//!
//! Start reading at [`PairContext::outage_facts`].

use std::time::Duration;

use crate::detect::PairContext;
use crate::model::{Alert, Domain, MISROUTED, Now, OutageFacts, Problem, Step, millis};

impl PairContext<'_> {
    /// Whether a restore has started Nexus `within` this time, at a site that is still up.
    pub(crate) fn was_started_by_restore(&self, within: Duration) -> bool {
        let started =
            self.durable.run.as_ref().filter(|run| run.kind.is_restore()).and_then(|run| run.done_at(Step::StartUp));
        let is_recent = |at: Now| self.now.wall_ms.abs_diff(at.wall_ms) < millis(within);
        started.is_some_and(is_recent) && self.watch.hold.is_none() && self.is_storage_up()
    }

    /// The outage as it is now. None if no probe of the site that users are routed to fails, and no alert says otherwise.
    pub(crate) fn outage_facts(&self) -> Option<OutageFacts> {
        let alert = self.durable.alert(Problem::Outage);
        let facts = self.read_outage();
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

    pub(crate) fn read_outage(&self) -> OutageFacts {
        let serving = self.serving_site();
        let site = self.site(serving).to_owned();
        let faults = self.faults();
        let is_down = |domain: &Domain| {
            let mut voters = self.watch.seen.voters(self.rules, serving).filter(|(probe, _)| probe.domain == *domain);
            voters.any(|(probe, signal)| signal.state.is_down() || faults.iter().any(|fault| fault.probe == probe.name))
                || *domain == Domain::Service && self.is_read_unusable()
        };
        // In a hold-down nothing of the site answers, so an earlier upload says nothing about Ceph.
        let is_ceph_up = self.watch.hold.is_none() && self.ceph_down().is_unknown();
        let down: Vec<Domain> = Domain::ALL
            .into_iter()
            .filter(|domain| is_down(domain) && !(*domain == Domain::Storage && is_ceph_up))
            .collect();
        let why = faults.first().map_or_else(String::new, |fault| format!(": {}", fault.in_short()));
        let cause = match down[..] {
            _ if self.is_only_watched() && self.is_intermittent() => format!("{site} keeps failing{why}"),
            _ if self.is_only_watched() => format!("{site} is down{why}"),
            [Domain::Service, ..] if let Some(cause) = self.outage_cause() => cause.describe(&site),
            _ if self.is_intermittent() => format!("The service at {site} keeps failing{why}"),
            [_, _, _] => format!("Nexus, Kubernetes and Ceph at {site} do not answer"),
            [Domain::Service, Domain::ControlPlane] => format!("The service and Kubernetes at {site} do not answer"),
            [Domain::Service, Domain::Storage] => format!("Nexus and Ceph at {site} do not answer"),
            [Domain::ControlPlane, Domain::Storage] => format!("Kubernetes and Ceph at {site} do not answer"),
            [Domain::ControlPlane] => format!("Kubernetes at {site} does not answer"),
            [Domain::Storage] => format!("Ceph at {site} does not answer"),
            _ => format!("The service at {site} is down{why}"),
        };
        let first_failure = self.first_failure().or(self.watch.hold.map(|hold| hold.since)).unwrap_or(self.now);
        let alerted = self.durable.alert(Problem::Outage).map(|alert| alert.since_wall_ms);
        OutageFacts { site, since_wall_ms: alerted.unwrap_or(first_failure.wall_ms), down, cause }
    }
}
