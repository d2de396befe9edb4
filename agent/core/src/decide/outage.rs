//! What is down in an outage (L5). `advise/outage.rs` says what follows from it, and `problems/outage.rs` has its alert.
//!
//! Start reading at [`PairContext::outage_facts`].

use std::time::Duration;

use crate::detect::{FailureHistory, PairContext};
use crate::model::{Alert, Domain, INTERMITTENT, MISROUTED, Now, OutageFacts, ProbeFault, Problem, Site, Step, millis};

impl PairContext<'_> {
    /// Whether a restore has started Nexus `within` this time, at a site that is still up.
    pub(crate) fn was_started_by_restore(&self, within: Duration) -> bool {
        let started =
            self.durable.run.as_ref().filter(|run| run.kind.is_restore()).and_then(|run| run.done_at(Step::StartUp));
        let is_recent = |at: Now| self.now.wall_ms.abs_diff(at.wall_ms) < millis(within);
        started.is_some_and(is_recent) && self.watch.hold.is_none() && self.is_storage_up()
    }

    /// The probes whose failure means that users are not served.
    pub(crate) fn probes_of_users(&self) -> impl Iterator<Item = &FailureHistory> + Clone {
        let site = self.serving_site();
        let is_watched = self.is_only_watched();
        self.failure_histories(site, move |domain| {
            is_watched || domain == Domain::Service || domain == Domain::Storage && site == Site::Remote
        })
    }

    pub(crate) fn faults(&self) -> Vec<ProbeFault> {
        self.probes_of_users().filter_map(|one| one.fault.clone()).collect()
    }

    pub(crate) fn is_intermittent(&self) -> bool {
        self.probes_of_users().any(|one| one.failing && one.is_intermittent())
    }

    /// Whether a failover has verified the service and switched the route since the open outage began.
    pub(crate) fn has_moved_in_outage(&self) -> bool {
        let Some((alert, run)) = self.durable.alert(Problem::Outage).zip(self.durable.run.as_ref()) else {
            return false;
        };
        let is_switched = self.serving_site() == Site::Local && run.kind.takes_over() && run.is_done(Step::Verify);
        is_switched && run.started.wall_ms >= alert.since_wall_ms
    }

    /// Whether users are served again, although the alert waits for more readings before it ends.
    pub(crate) fn serves_again(&self) -> bool {
        let is_unsteady = |alert: &Alert| [INTERMITTENT, MISROUTED].contains(&alert.state.as_str());
        let has_moved = self.has_moved_in_outage();
        let mut probes = self.probes_of_users();
        (has_moved || !self.durable.alert(Problem::Outage).is_some_and(is_unsteady))
            && self.misrouted_to().is_none()
            && !self.is_read_unusable()
            && probes.clone().all(|one| one.fault.is_none() || one.worked.0 > 0 && !one.is_intermittent())
            && (has_moved || probes.any(|one| one.worked.0 > 0))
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
        let down: Vec<Domain> = Domain::ALL.into_iter().filter(is_down).collect();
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
        let first_failure = self.probes_of_users().filter_map(|one| one.since).min_by_key(|since| since.boot_ms);
        let first_failure = first_failure.or(self.watch.hold.map(|hold| hold.since)).unwrap_or(self.now);
        let alerted = self.durable.alert(Problem::Outage).map(|alert| alert.since_wall_ms);
        OutageFacts { site, since_wall_ms: alerted.unwrap_or(first_failure.wall_ms), down, cause }
    }
}
