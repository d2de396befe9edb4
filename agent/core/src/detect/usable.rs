//! Decides whether users can use the service. The result opens alerts and never starts a failover, so an inconclusive
//! reading counts as a failure unless the fault is on our side (L4).
//!
//! Start reading at [`PairContext::count_for_users`].

use std::time::Duration;

use super::context::PairContext;
use super::failure_history::FailureHistory;
use crate::model::{
    Cause, Domain, Identity, Observation, Phase, PodFault, ProbeFault, ProbePolicy, Problem, Purpose, Reading, Reason,
    Role, Run, Site, Step,
};

impl PairContext<'_> {
    /// Whether each image is mirrored, and primary only at this site.
    pub fn is_sole_primary(&self) -> bool {
        let mut images = self.watch.seen.mirror.iter().flat_map(|(_, facts)| &facts.images).peekable();
        images.peek().is_some() && images.all(|image| image.primary && !image.peer_primary)
    }

    /// Whether Nexus at the other site fails, and has lost its storage: Ceph there is down, or its node has lost Ceph.
    pub fn has_lost_storage(&self) -> bool {
        let voters =
            |domain| self.watch.seen.voters(self.rules, Site::Remote).filter(move |(probe, _)| probe.domain == domain);
        let is_ceph_down = voters(Domain::Storage).map(|(_, signal)| signal.state.is_down()).min() == Some(true);
        (is_ceph_down || self.durable.clients.is_silent())
            && voters(Domain::Service).any(|(_, signal)| signal.state.is_down() && !signal.last.is_up())
    }

    /// Whether the images here suggest that those of the active site are demoted. They do not prove it: the mirror may have stopped.
    pub fn may_be_demoted(&self) -> bool {
        let mut images = self.watch.seen.mirror.iter().flat_map(|(_, facts)| &facts.images);
        self.is_sole_primary() || images.any(|image| image.demoted && !image.peer_primary)
    }

    /// The site that users are routed to. A run switches the route before it ends and changes the role.
    pub fn serving_site(&self) -> Site {
        let is_current = |run: &&Run| run.phase == Phase::Forward || matches!(self.durable.role, Role::Moving { .. });
        let has_switched = |run: &&Run| {
            let mut routes = run.steps.iter().filter(|entry| matches!(entry.step, Step::Route(_))).peekable();
            routes.peek().is_some() && routes.all(|entry| entry.status.is_over())
        };
        match self.durable.run.as_ref().filter(is_current).filter(has_switched) {
            Some(run) if run.kind.is_return() => Site::Remote,
            Some(_) => Site::Local,
            None => self.durable.role.active_site(),
        }
    }

    /// Resets the counts when traffic is routed to another site. Failures of a site while it was the standby are
    /// irrelevant.
    pub fn follow_users(&mut self) {
        let serving = Some(self.serving_site());
        let inputs = &mut self.watch.inputs;
        if std::mem::replace(&mut inputs.serving, serving) != serving {
            inputs.probes.clear();
        }
        inputs.probes.resize_with(self.rules.probes.len(), FailureHistory::default);
    }

    /// Counts a reading of the `n`th probe.
    pub(super) fn count_for_users(&mut self, n: usize, seen: &Observation) {
        let probe = &self.rules.probes[n];
        let now = self.now;
        if !probe.votes || self.distrusts_readings() {
            return;
        }
        let Some(failure) = self.failure_for_users(n, seen.reading) else { return };
        let threshold = self.alert_threshold(probe);
        let Some(history) = self.watch.inputs.probes.get_mut(n) else { return };
        let Some(ms) = history.time_covered(probe, seen.started_ms) else { return };
        match failure {
            None => {
                history.count_success(probe.rise, ms, threshold);
                history.was_conclusive = Some(seen.reading.is_up());
            }
            Some(reason) => {
                let fault = ProbeFault { probe: probe.name.clone(), reason, detail: seen.detail.clone() };
                history.count_failure(fault, ms, [threshold, self.policy.blind_page], now);
            }
        }
    }

    /// Why a user's request would have failed, if it would. The outer none means that the reading does not show it.
    fn failure_for_users(&self, n: usize, reading: Reading) -> Option<Option<Reason>> {
        let (probe, history) = (&self.rules.probes[n], self.watch.inputs.probes.get(n)?);
        let reason = match reading {
            Reading::Up => return Some(None),
            Reading::Down(reason) => return Some(Some(reason)),
            Reading::Unknown(Reason::NotYet | Reason::Stale | Reason::Late) => return None,
            Reading::Unknown(reason) => reason,
        };
        let watched = self.rules.plan.purpose == Purpose::Watch;
        let is_ours =
            matches!(reason, Reason::LocalFault | Reason::ToolMissing) || !watched && probe.domain != Domain::Service;
        // These two are successful answers that could not be examined.
        let has_succeeded = matches!(reason, Reason::WrongIdentity | Reason::TooLarge);
        // A probe that has shown an outage must show its end, too. One that was inconclusive before never will (L7).
        let is_awaited = !history.healthy
            && (watched || probe.domain == Domain::Service)
            && (history.failing || self.durable.alert(Problem::Outage).is_some())
            && history.was_conclusive.unwrap_or(!has_succeeded);
        if is_awaited && !self.shows_its_data() {
            return (!is_ours).then_some(Some(reason));
        }
        if has_succeeded {
            return Some(None);
        }
        // Users and their rights are in the database.
        if matches!(reason, Reason::Unauthorized | Reason::Forbidden) && !is_ours && self.has_lost_its_database() {
            return Some(Some(reason));
        }
        // If another probe is Up, this probe is misconfigured. That is reported as `blind`.
        let may_be_ours = is_ours || !watched || matches!(reason, Reason::Unauthorized | Reason::Forbidden);
        let mut others = self.watch.seen.voters(self.rules, probe.site).filter(|(other, _)| other.name != probe.name);
        if may_be_ours && others.any(|(other, signal)| other.domain == Domain::Service && signal.last.is_up()) {
            return Some(None);
        }
        (!is_ours).then_some(Some(reason))
    }

    /// Whether the serving Nexus has shown its data, and nothing is known to be wrong with it.
    fn shows_its_data(&self) -> bool {
        self.health().is_some_and(|health| health.identity == Some(Identity::Same))
            && matches!(self.outage_cause(), None | Some(Cause::Pod(PodFault::Restarting)))
    }

    /// Whether its log has a fault after which the database closes, and it shows no data.
    fn has_lost_its_database(&self) -> bool {
        self.health().is_some_and(|health| health.logged.is_some() && health.identity != Some(Identity::Same))
    }

    /// One round longer than a verdict takes, so that a plain outage is reported once, with its approval request.
    fn alert_threshold(&self, probe: &ProbePolicy) -> Duration {
        let threshold = self.rules.hold_down + probe.period * (probe.fall + 1);
        match self.rules.plan.purpose {
            Purpose::Watch => threshold,
            Purpose::Route | Purpose::Failover => threshold.min(self.policy.blind_page).max(probe.period * probe.fall),
        }
    }

    /// The probes of `site` that can vote on a domain that is `wanted`.
    pub fn failure_histories(
        &self,
        site: Site,
        wanted: impl Fn(Domain) -> bool + Clone,
    ) -> impl Iterator<Item = &FailureHistory> + Clone {
        let all = self.rules.probes.iter().zip(&self.watch.inputs.probes);
        all.filter(move |(probe, _)| probe.site == site && probe.votes && wanted(probe.domain)).map(|(_, one)| one)
    }

    /// Why the standby site would not serve, where it runs the service all the time.
    pub fn standby_fault(&self) -> Option<String> {
        if self.rules.plan.purpose != Purpose::Route || self.serving_site() != Site::Remote {
            return None;
        }
        let is_down = |one: &&FailureHistory| one.failing || !one.healthy && self.watch.hold.is_some();
        let fault = self.failure_histories(Site::Local, |_| true).filter(is_down).find_map(|one| one.fault.as_ref())?;
        Some(format!("{} would not serve: {}", self.site(Site::Local), fault.in_short()))
    }

    /// The known problems at which a failover would stop.
    pub fn known_obstacles(&self) -> Vec<String> {
        if self.durable.role != Role::AtRemote {
            return Vec::new();
        }
        self.standby_fault().into_iter().chain(self.watch.broken.iter().cloned()).collect()
    }
}
