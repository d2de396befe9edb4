//! Whether users are served, and whether more than Nexus is down. Start reading at [`PairContext::outage`].

use std::time::Duration;

use crate::detect::context::PairContext;
use crate::detect::failure_history::FailureHistory;
use crate::model::{
    Alert, Conclusion, Domain, Fact, INTERMITTENT, MISROUTED, Now, ProbeFault, Problem, Run, Sign, Site, Statement,
    Step, Writes, millis,
};

impl PairContext<'_> {
    /// Users are not served. The alert waits until that has lasted: see `problems/outage.rs`.
    pub fn outage(&self) -> Conclusion<'_> {
        let mut supports: Vec<_> = self.probes_of_users().filter_map(|history| self.failure_sign(history)).collect();
        supports.extend(self.signs_of_unusable_nexus());
        supports.extend(self.misrouted_to().map(|_| self.sites_sign(Fact::WrongRoute)));
        // The alert outlives a restart, and the readings do not.
        let alert = self.durable.alert(Problem::Outage);
        supports.extend(alert.map(|alert| self.stored_sign(Fact::OutageAlerted, alert.since_wall_ms)));
        Conclusion::new(Statement::Outage, supports, || {
            let serves_again = self.serves_again();
            let probes =
                self.service_probes(self.serving_site()).filter(|(_, signal)| serves_again && signal.last.is_up());
            probes.map(|(probe, signal)| self.probe_sign(Fact::ProbeSucceeds(&probe.name), signal)).collect()
        })
    }

    /// Nexus at the other site fails, and neither Kubernetes nor Ceph there has answered since. The verdict `SiteDown` also needs the
    /// quorum and the hold-down (S4, S5).
    pub fn site_down(&self) -> Conclusion<'_> {
        let failing = || self.failure_histories(Site::Remote, |domain| domain == Domain::Service);
        let failed_ms = failing().filter_map(|history| history.since).map(|since| since.boot_ms).min();
        let failed_ms = failed_ms.filter(|_| self.serving_site() == Site::Remote && !self.is_only_watched());
        let probes = || self.watch.seen.voters(self.rules, Site::Remote).filter(|_| failed_ms.is_some());
        let supports = probes().filter_map(|one| self.down_sign(one)).collect();
        Conclusion::new(Statement::SiteDown, supports, || {
            let others = probes().filter(|(probe, _)| probe.domain != Domain::Service);
            let answering = others.filter(|(_, signal)| signal.is_up_now() && signal.last_started_ms > failed_ms);
            answering.map(|(probe, signal)| self.probe_sign(Fact::ProbeSucceeds(&probe.name), signal)).collect()
        })
    }

    /// The last two readings of Nexus got the answer of a closed database. An upload needs the database too.
    pub fn database_fails(&self) -> Conclusion<'_> {
        let has_failed = self.health().is_some() && self.watch.health.has_database_failed;
        let supports = Vec::from_iter(has_failed.then(|| self.health_sign(Fact::DatabaseError)));
        Conclusion::new(Statement::DatabaseFails, supports, || self.stored_uploads(self.serving_site()).collect())
    }

    /// Whether the readings show an outage, whatever the probes say: the settings may have none that needs the data.
    pub fn is_read_unusable(&self) -> bool {
        !self.signs_of_unusable_nexus().is_empty()
    }

    /// The probes whose failure means that users are not served. Those of Ceph count unless Nexus shows that Ceph works.
    pub fn probes_of_users(&self) -> impl Iterator<Item = &FailureHistory> + Clone {
        let site = self.serving_site();
        let is_watched = self.is_only_watched();
        let counts_ceph = !is_watched && site == Site::Remote && !self.is_ceph_failure_refuted();
        self.failure_histories(site, move |domain| {
            is_watched || domain == Domain::Service || domain == Domain::Storage && counts_ceph
        })
    }

    /// When the first of those probes has failed.
    pub fn first_failure(&self) -> Option<Now> {
        let first = |histories: &mut dyn Iterator<Item = &FailureHistory>| {
            histories.filter_map(|history| history.since).min_by_key(|since| since.boot_ms)
        };
        match self.was_link_down() {
            true => first(&mut self.failure_histories(self.serving_site(), |domain| domain == Domain::Service)),
            false => first(&mut self.probes_of_users()),
        }
    }

    pub fn faults(&self) -> Vec<ProbeFault> {
        self.probes_of_users().filter_map(|one| one.fault.clone()).collect()
    }

    pub fn is_intermittent(&self) -> bool {
        self.probes_of_users().any(|one| one.failing && one.is_intermittent())
    }

    /// Whether a failover has verified the service and switched the route since the open outage began.
    pub fn has_moved_in_outage(&self) -> bool {
        let Some((alert, run)) = self.durable.alert(Problem::Outage).zip(self.durable.run.as_ref()) else {
            return false;
        };
        let is_switched = self.serving_site() == Site::Local && run.kind.takes_over() && run.is_done(Step::Verify);
        is_switched && run.started.wall_ms >= alert.since_wall_ms
    }

    /// Whether users are served again, although the alert waits for more readings before it ends.
    pub fn serves_again(&self) -> bool {
        let is_unsteady = |alert: &Alert| [INTERMITTENT, MISROUTED].contains(&alert.state.as_str());
        let has_moved = self.has_moved_in_outage();
        let mut probes = self.probes_of_users();
        (has_moved || !self.durable.alert(Problem::Outage).is_some_and(is_unsteady))
            && self.misrouted_to().is_none()
            && !self.is_read_unusable()
            && probes.clone().all(|one| one.fault.is_none() || one.worked.0 > 0 && !one.is_intermittent())
            && (has_moved || probes.any(|one| one.worked.0 > 0))
    }

    /// Whether the failure of Nexus may be an ordinary restart: no reading that began after the hold-down has failed yet.
    ///
    /// It needs a pair whose Nexus the daemon reads. A failure that the storage explains is no restart.
    pub fn may_be_restarting(&self) -> bool {
        let site = self.serving_site();
        let histories = self.failure_histories(site, |domain| domain == Domain::Service);
        let Some(failed_ms) = histories.filter_map(|history| history.since).map(|since| since.boot_ms).min() else {
            return false;
        };
        let held_ms = failed_ms.saturating_add(millis(self.rules.hold_down));
        self.watch.health.site.is_some()
            && self.durable.alert(Problem::Outage).is_none()
            && !(site == Site::Remote && self.has_lost_storage())
            && !self.service_probes(site).any(|(_, signal)| signal.last.is_down() && signal.read_since(held_ms))
    }

    fn signs_of_unusable_nexus(&self) -> Vec<Sign<'_>> {
        if self.health().is_none() {
            return Vec::new();
        }
        let seen = &self.watch.health;
        let mut signs = self.data_missing().into_support();
        signs.extend(self.database_fails().into_support());
        signs.extend(seen.stays_unwritable.then(|| self.health_sign(Fact::UnwritableStore)));
        signs
            .extend((seen.stays_read_only && self.refuses_writes_here()).then(|| self.health_sign(Fact::ReadOnlyMode)));
        signs
    }

    /// Whether users reach a read-only Nexus at this site, and no run is about to change that. Often no probe writes here.
    pub fn refuses_writes_here(&self) -> bool {
        let is_late = |run: &Run| {
            let began = run.entry(Step::HandOver).and_then(|entry| entry.began);
            began.map_or(self.durable.outstanding.is_clone_restricted(), |at| {
                Duration::from_millis(self.now.wall_ms.abs_diff(at.wall_ms)) >= self.policy.blind_page
            })
        };
        self.serving_site() == Site::Local
            && self.durable.open_run().is_none_or(|run| run.stuck().next().is_some() || is_late(run))
            && self
                .sites()
                .is_some_and(|sites| sites.local.nexus == Writes::Refused && sites.route.site() != Some(Site::Remote))
    }
}
