//! Decides whether users can use the service. The result opens alerts and never starts a failover, so an inconclusive
//! reading counts as a failure unless the fault is on our side (L4).
//!
//! Start reading at [`follow_users`].

use super::effects::Effects;
use super::facts::Facts;
use super::failure_history::FailureHistory;
use crate::model::{Domain, FailedCheck, Phase, Purpose, Role, Run, Site, Step};

impl Facts<'_> {
    /// Whether each image is mirrored, and primary only at this site.
    pub fn is_sole_primary(&self) -> bool {
        let mut images = self.watch.seen.mirror.iter().flat_map(|(_, facts)| &facts.images).peekable();
        images.peek().is_some() && images.all(|image| image.primary && !image.peer_primary)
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
            // Somebody may have switched the route before or after the run was abandoned. A run that continues on the clone leaves it so.
            None if matches!(self.durable.role, Role::Moving { .. })
                && self.durable.open_run().is_none_or(|run| run.kind.continues_on_clone())
                && self.sites().is_some_and(|sites| sites.route.site() == Some(Site::Local)) =>
            {
                Site::Local
            }
            None => self.durable.role.active_site(),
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

    /// The known problems at which a failover would stop, with those failed checks that `counts` accepts.
    pub fn obstacles(&self, counts: impl Fn(&FailedCheck) -> bool) -> Vec<String> {
        if self.durable.role != Role::AtRemote {
            return Vec::new();
        }
        let checks = self.watch.broken.iter().filter(|check| counts(check)).map(|check| check.text.clone());
        self.standby_fault().into_iter().chain(checks).collect()
    }
}

/// Resets the counts when traffic is routed to another site. Failures of a site while it was the standby are
/// irrelevant.
pub(crate) fn follow_users(pair: &mut Effects<'_>) {
    let probes = pair.rules.probes.len();
    let serving = Some(pair.serving_site());
    let inputs = pair.alert_inputs_mut();
    if std::mem::replace(&mut inputs.serving, serving) != serving {
        inputs.probes.clear();
    }
    inputs.probes.resize_with(probes, FailureHistory::default);
}
