//! What is down in an outage, and what follows from it (L5). `problems/outage.rs` has its alert.
//!
//! Start reading at [`PairContext::outage_facts`] and [`PairContext::outlook`].

use std::time::Duration;

use super::gates::Initiator;
use crate::detect::{FailureHistory, PairContext};
use crate::model::{
    Alert, Domain, Ending, Gate, GateState, INTERMITTENT, MISROUTED, Mode, Now, OutageFacts, Phase, ProbeFault,
    Problem, Reason, Role, Routed, Run, RunKind, Site, SitesReading, Step, Verdict, VolumeState, Writes, millis,
};

/// What follows an outage.
pub(crate) struct Outlook {
    /// The `state` of its alert.
    pub state: String,
    /// What to wait for, or to do.
    pub advice: String,
    /// The subcommand that shows more; none where waiting is right.
    pub verb: Option<&'static str>,
    /// Whether only a forced failover would move the service.
    pub offers_force: bool,
}

impl PairContext<'_> {
    /// Whether a restore has started Nexus `within` this time, at a site that is still up.
    pub(crate) fn was_started_by_restore(&self, within: Duration) -> bool {
        let started =
            self.durable.run.as_ref().filter(|run| run.kind.is_restore()).and_then(|run| run.done_at(Step::StartUp));
        let is_recent = |at: Now| self.now.wall_ms.abs_diff(at.wall_ms) < millis(within);
        started.is_some_and(is_recent) && self.watch.hold.is_none() && self.is_storage_up()
    }

    /// Whether a restart is under way, or has just succeeded, at a site that is still up.
    fn was_restarted(&self) -> bool {
        let is_recent = |run: &Run| match run.phase {
            Phase::Forward => true,
            Phase::Ended { at, ending: Ending::Succeeded } => {
                self.now.wall_ms.abs_diff(at.wall_ms) < millis(self.policy.blind_page)
            }
            Phase::Ended { .. } | Phase::RollingBack { .. } => false,
        };
        self.watch.hold.is_none()
            && self.durable.run.as_ref().is_some_and(|run| run.kind == RunKind::Restart && is_recent(run))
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
        };
        let down: Vec<Domain> = Domain::ALL.into_iter().filter(is_down).collect();
        let why = faults.first().map_or_else(String::new, |fault| format!(": {}", fault.in_short()));
        let cause = match down[..] {
            _ if self.is_only_watched() && self.is_intermittent() => format!("{site} keeps failing{why}"),
            _ if self.is_only_watched() => format!("{site} is down{why}"),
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

    /// The site to declare active after a move that was abandoned or that the journal lacks, if only one can be right.
    pub(crate) fn site_to_declare(&self) -> Option<Site> {
        if self.is_move_abandoned() {
            return self.site_after_abandoned_move();
        }
        if self.is_promotion_forgotten() {
            return Some(Site::Local);
        }
        let is_overwritten = matches!(self.durable.volumes.remote, VolumeState::Overwritten { .. });
        match self.durable.stray_clone()?.may_have_served() {
            true if is_overwritten || self.is_volume_deleted() => Some(Site::Local),
            true => {
                let sites = self.sites()?;
                let is_given_up = self.watch.hold.is_some() && sites.can_serve(Site::Local) == Some(false);
                sites.route.site().filter(|site| *site == Site::Local || is_given_up)
            }
            false => (self.watch.hold.is_some() || is_overwritten || self.is_volume_deleted()).then_some(Site::Remote),
        }
    }

    fn site_after_abandoned_move(&self) -> Option<Site> {
        let sites = self.sites()?;
        let serves = |site: &Site| sites.can_serve(*site) == Some(true);
        if let Some(routed_to) = sites.route.site().filter(serves) {
            return Some(routed_to);
        }
        let is_site_down = self.watch.hold.is_some();
        if !is_site_down && sites.can_serve(Site::Remote) != Some(false) {
            return None;
        }
        let has_own_uploads = self.durable.old_site.overlap_ms(self.now.wall_ms) > 0;
        // Recovery points go on beside a clone, so a new takeover gets those uploads, and names its loss.
        let can_start_again = sites.route == Routed::There && sites.local.volume.as_clone().is_some();
        match (serves(&Site::Local), can_start_again) {
            (true, _) if !has_own_uploads => Some(Site::Local),
            (_, true) => Some(Site::Remote),
            (is_serving, false) => (is_serving && is_site_down).then_some(Site::Local),
        }
    }

    /// Whether the only primary image is here, with Nexus on it, although the journal has no such move.
    fn is_promotion_forgotten(&self) -> bool {
        let serves_alone = |sites: &SitesReading| {
            sites.can_serve(Site::Local) == Some(true) && sites.can_serve(Site::Remote) == Some(false)
        };
        self.durable.role == Role::AtRemote
            && self.durable.open_run().is_none()
            && self.is_sole_primary()
            && self.is_storage_up()
            && self.sites().is_some_and(serves_alone)
    }

    /// Whether the images here suggest that those of the active site are demoted. They do not prove it: the mirror may have stopped.
    fn may_be_demoted(&self) -> bool {
        let mut images = self.watch.seen.mirror.iter().flat_map(|(_, facts)| &facts.images);
        self.is_sole_primary() || images.any(|image| image.demoted && !image.peer_primary)
    }

    /// What follows the outage, or what an operator can do about it.
    pub(crate) fn outlook(&self) -> Outlook {
        let pair = &self.rules.name;
        let outlook =
            |state: &str, advice: String, verb| Outlook { state: state.into(), advice, verb, offers_force: false };
        if let Some(alert) = self.durable.alert(Problem::Outage).filter(|_| self.misrouted_to().is_some()) {
            return outlook(&alert.state, alert.advice.clone(), None);
        }
        let force = format!("understudy failover {pair} --force --reason forced-in-an-outage");
        match self.watch.verdict {
            _ if self.is_only_watched() => outlook("down", hint_on_settings(&self.faults()).into(), Some("status")),
            _ if self.serving_site() == Site::Local => {
                outlook("here", "There is no site to fail over to: repair it there".into(), Some("status"))
            }
            _ if self.durable.moving_run().is_some() => outlook("moving", "A run is moving the service".into(), None),
            _ if self.durable.open_run().is_some_and(|run| run.kind.is_restore()) => {
                outlook("restoring", "A restore takes Nexus back to a recovery point".into(), Some("status"))
            }
            _ if self.is_restart_due() && self.durable.pause.is_none() || self.was_restarted() => {
                outlook("restarting", "Wait: the daemon had stopped Nexus, and starts it again".into(), None)
            }
            _ if !self.durable.stopped.is_empty()
                && self.durable.declared
                && self.watch.hold.is_none()
                && self
                    .sites()
                    .is_some_and(|sites| sites.route == Routed::There && sites.local.nexus == Writes::Accepted) =>
            {
                let (here, there) = (self.site(Site::Local), self.site(Site::Remote));
                outlook(
                    "fenced",
                    format!("Stop Nexus at {here}. The daemon then ends its fence of {there}"),
                    Some("status"),
                )
            }
            _ if let Some((command, _)) = self.restore_to_finish() => {
                let advice = format!(
                    "A restore has stopped Nexus, and has partly overwritten its image. `{command}` finishes it"
                );
                outlook("overwritten", advice, None)
            }
            _ if let Some((advice, command)) =
                self.way_without_copy().filter(|_| self.watch.verdict != Verdict::Up) =>
            {
                let advice = match command {
                    Some(_) => {
                        format!("Its volume is gone. {} holds a recovery point to fail over to", self.site(Site::Local))
                    }
                    None => advice,
                };
                outlook("deleted", advice, Some("status"))
            }
            _ if self.is_promotion_forgotten() => {
                let (here, there) = (self.site(Site::Local), self.site(Site::Remote));
                let command = self.declare_command(Site::Local);
                let advice = format!(
                    "Do not start Nexus at {there}: the image is primary at {here}, where Nexus works. `{command}` goes on with it"
                );
                outlook("promoted", advice, None)
            }
            _ if !self.is_move_abandoned() && self.site_to_declare() == Some(Site::Local) => {
                let (here, there) = (self.site(Site::Local), self.site(Site::Remote));
                let command = self.declare_command(Site::Local);
                let advice = format!(
                    "Do not start Nexus at {there}: the clone at {here} has served users, and has the newest data. `{command}` goes on with it"
                );
                outlook("clone", advice, None)
            }
            _ if self.was_started_by_restore(self.policy.blind_page) => {
                outlook("restoring", "Wait: a restore has just started Nexus".into(), None)
            }
            _ if let Some(why) = self.standby_fault() => {
                outlook("no standby", format!("A failover would not help: {why}"), Some("status"))
            }
            _ if self.distrusts_readings() => outlook(
                "self-check",
                "No failover can start until the self-check succeeds again".into(),
                Some("status"),
            ),
            Verdict::ServiceDown if matches!(self.durable.volumes.remote, VolumeState::Overwritten { .. }) => {
                let advice = "Nexus must not run on it: see docs/on-call.md, \"An image that is partly overwritten\"";
                outlook("overwritten", format!("Its image is partly overwritten. {advice}"), Some("status"))
            }
            Verdict::ServiceDown if self.durable.role == Role::AtRemote && self.may_be_demoted() => {
                let there = self.site(Site::Remote);
                let advice = format!(
                    "The image at {there} may be demoted. If `rbd info` shows that it is not primary there, Nexus cannot start: promote it there, or run `{force} --accept-loss unknown`"
                );
                Outlook { offers_force: true, ..outlook("promoted", advice, Some("why")) }
            }
            Verdict::ServiceDown
                if self
                    .sites()
                    .is_some_and(|sites| sites.route == Routed::Here && sites.local.volume == VolumeState::Absent) =>
            {
                let (here, there) = (self.site(Site::Local), self.site(Site::Remote));
                let advice = format!("Point the route back to {there}: {here} has no Nexus. Then look here again");
                Outlook { offers_force: true, ..outlook("site up", advice, Some("why")) }
            }
            Verdict::ServiceDown | Verdict::StorageDown => {
                let advice =
                    format!("The site itself is up, so no failover is requested. Repair it there, or run `{force}`");
                Outlook { offers_force: true, ..outlook("site up", advice, Some("why")) }
            }
            _ if self.deferred_for().is_some() => outlook(
                "deferred",
                "The failover was put off. Wait: the daemon asks again if the outage lasts".into(),
                None,
            ),
            _ if self.is_denied() => {
                let advice = match self.rules.mode {
                    Mode::Auto => format!(
                        "The failover was denied. Wait for the site, or run `understudy unblock {pair}`: a failover may then start at once, \
                         without approval"
                    ),
                    _ => format!(
                        "The failover was denied. Wait for the site, or lift the denial with `understudy unblock {pair}`"
                    ),
                };
                outlook("denied", advice, None)
            }
            _ if self.is_being_confirmed() => {
                let gates: Vec<GateState> = self.gates(Initiator::Operator { accept_loss_ms: None });
                let closed = gates.into_iter().find(|one| !one.open && !matches!(one.gate, Gate::Verdict | Gate::Rpo));
                // One state before, during and between requests, so that a late reading sends no message about the outage.
                let advice = match (closed, self.rules.mode) {
                    (Some(GateState { gate, value, .. }), _) => {
                        return outlook(
                            &format!("gate {gate}"),
                            format!("No failover can start: {gate}: {value}"),
                            Some("why"),
                        );
                    }
                    _ if self.durable.request.is_some() => "A failover needs your approval: answer the open request",
                    (None, Mode::Auto) => {
                        "Wait: once the outage is confirmed, the daemon fails over or asks for approval"
                    }
                    (None, Mode::Confirm | Mode::Observe) => {
                        "A failover needs your approval. Wait for the request, which comes once the outage is confirmed"
                    }
                };
                outlook("requested", advice.into(), None)
            }
            Verdict::Suspect
                if self.watch.hold.is_none()
                    && self.faults().iter().map(|fault| fault.reason == Reason::Unauthorized).min() == Some(true) =>
            {
                let advice = "Nexus answers, and refuses the daemon's login, so users may be served. Correct the password, then run `understudy reload`";
                outlook("login", advice.into(), Some("status"))
            }
            Verdict::Up | Verdict::Suspect | Verdict::Blind | Verdict::SiteDown => {
                let why = self.why_unrequested();
                let advice = format!(
                    "No failover is requested, because {why}. Only if you know that the site is lost, run `{force}`"
                );
                Outlook { offers_force: true, ..outlook("unproven", advice, Some("why")) }
            }
        }
    }

    /// Whether the outage is confirmed, or will be if nothing changes. One late reading starts the hold-down again, and a site's
    /// probes fail one after the other: neither is a reason to force a failover.
    fn is_being_confirmed(&self) -> bool {
        let seen = self.watch.seen.assess(self.rules, Site::Remote, self.now);
        let time_to_confirm = 2 * self.rules.hold_down;
        let is_young = self.now.wall_ms.abs_diff(self.read_outage().since_wall_ms) < millis(time_to_confirm);
        let was_held = self.watch.hold.is_some()
            || self.watch.inputs.held_ms.is_some_and(|at| self.now.since(at) < time_to_confirm);
        let shows_life = seen.life_ms.is_some_and(|at| self.now.since(at) < self.rules.veto_within);
        self.watch.verdict == Verdict::SiteDown
            || self.are_readings_only_late() && !self.stay_readings_late()
            || !seen.flapping && (was_held && !shows_life || is_young && (was_held || seen.may_reach_quorum))
    }

    /// Whether probes count as flapping only because some readings were late: the site has shown no life in this outage.
    pub(super) fn are_readings_only_late(&self) -> bool {
        let seen = self.watch.seen.assess(self.rules, Site::Remote, self.now);
        let lasted = || Duration::from_millis(self.now.wall_ms.abs_diff(self.read_outage().since_wall_ms));
        // The probes of a site fail one after the other.
        let is_from_before = |at_ms| self.now.since(at_ms) + self.rules.veto_within >= lasted();
        seen.flapping && self.durable.alert(Problem::Outage).is_some() && seen.life_ms.is_none_or(is_from_before)
    }

    /// Whether flapping has kept the hold-down away for so long that nobody should wait for it to end.
    fn stay_readings_late(&self) -> bool {
        let lasted = || Duration::from_millis(self.now.wall_ms.abs_diff(self.read_outage().since_wall_ms));
        let without_hold = self.watch.inputs.held_ms.map_or_else(lasted, |at_ms| self.now.since(at_ms).min(lasted()));
        without_hold > 2 * self.rules.flap.quiet
    }

    /// Which rule keeps the verdict from being `SiteDown`.
    fn why_unrequested(&self) -> String {
        let seen = self.watch.seen.assess(self.rules, Site::Remote, self.now);
        let life = self.watch.seen.life_source(self.rules);
        match life.filter(|(_, at)| self.now.since(*at) < self.rules.veto_within) {
            _ if self.are_readings_only_late() => "the readings of its probes are late again and again".into(),
            _ if seen.flapping => "it goes up and down".into(),
            Some((what, _)) => format!("{what} shows that the site is up"),
            None => "the probes do not prove that the whole site is down".into(),
        }
    }
}

/// A hint for the case that the service works and the probe is misconfigured.
fn hint_on_settings(faults: &[ProbeFault]) -> &'static str {
    match faults.first().map(|fault| fault.reason) {
        Some(Reason::Unauthorized | Reason::Forbidden) => {
            "If it needs a login, set `user` and `password` next to its `url`"
        }
        Some(Reason::Tls) => "If a private CA has signed its certificate, set `ca` next to its `url`",
        _ => "",
    }
}
