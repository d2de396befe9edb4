//! What follows an outage, or what an operator can do about it (L5). Start reading at [`PairContext::outlook`].

use std::time::Duration;

use super::gates::Initiator;
use crate::detect::PairContext;
use crate::model::{
    Ending, Gate, GateState, MISROUTED, Mode, Now, Phase, ProbeFault, Reason, Role, Routed, Run, RunKind, Site,
    SitesReading, Step, Verdict, VolumeState, Writes, millis,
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

impl Outlook {
    /// Waiting is right, or the advice names the command.
    fn new(state: &str, advice: impl Into<String>) -> Self {
        Self { state: state.into(), advice: advice.into(), verb: None, offers_force: false }
    }

    fn with_status(state: &str, advice: impl Into<String>) -> Self {
        Self { verb: Some("status"), ..Self::new(state, advice) }
    }

    fn with_force(state: &str, advice: String) -> Self {
        Self { verb: Some("why"), offers_force: true, ..Self::new(state, advice) }
    }
}

impl PairContext<'_> {
    /// The first case that applies.
    pub(crate) fn outlook(&self) -> Outlook {
        self.outlook_without_failover()
            .or_else(|| self.outlook_of_data())
            .or_else(|| self.outlook_of_obstacle())
            .or_else(|| self.outlook_while_site_is_up())
            .unwrap_or_else(|| self.outlook_of_request())
    }

    /// There is nothing to fail over, or a run deals with the outage.
    fn outlook_without_failover(&self) -> Option<Outlook> {
        let is_beside_clone =
            |sites: &SitesReading| sites.route == Routed::There && sites.local.nexus == Writes::Accepted;
        Some(match self.misrouted_to() {
            Some(routed_to) => Outlook::new(MISROUTED, self.advice_on_route(routed_to)),
            _ if self.is_only_watched() => Outlook::with_status("down", hint_on_settings(&self.faults())),
            _ if self.serving_site() == Site::Local && self.is_route_left_behind() => {
                let there = self.site(Site::Remote);
                Outlook::new(
                    "unrouted",
                    format!("The image is demoted here, and Nexus works at {there}: switch the route to it by hand"),
                )
            }
            _ if self.serving_site() == Site::Local => {
                let is_released =
                    !self.durable.declared && self.durable.run.as_ref().is_some_and(|run| run.is_done(Step::Release));
                let advice = match !is_released && self.durable.volumes.local.as_clone().is_some() {
                    true => {
                        "There is no site to fail over to: repair it there. If a NetworkPolicy of an unfinished run isolates Nexus, publish it as in docs/on-call.md, \"Fail over without the daemon\""
                    }
                    false => "There is no site to fail over to: repair it there",
                };
                Outlook::with_status("here", advice)
            }
            _ if self.durable.moving_run().is_some() => Outlook::new("moving", "A run is moving the service"),
            _ if self.durable.open_run().is_some_and(|run| run.kind.is_restore()) => {
                Outlook::with_status("restoring", "A restore takes Nexus back to a recovery point")
            }
            _ if self.is_restart_due() && self.is_idle() || self.was_restarted() => {
                Outlook::new("restarting", "Wait: the daemon had stopped Nexus, and starts it again")
            }
            _ if self.can_restart()
                && self.durable.declared
                && self.watch.hold.is_none()
                && self.sites().is_some_and(is_beside_clone) =>
            {
                let (here, there) = (self.site(Site::Local), self.site(Site::Remote));
                Outlook::with_status(
                    "fenced",
                    format!("Stop Nexus at {here}. The daemon then ends its fence of {there}"),
                )
            }
            _ => return None,
        })
    }

    /// What to do while users are routed to the site that is not active.
    pub(crate) fn advice_on_route(&self, routed_to: Site) -> String {
        let (there, active) = (self.site(routed_to), self.site(routed_to.other()));
        match self.rules.plan.purpose.is_failover() {
            true => format!("Point the route back to {active}, whose Nexus works. Do not start Nexus at {there}"),
            false => format!("Point the route back to {active}, and find out what has changed it, such as GitOps"),
        }
    }

    /// The image of the active site is unusable, or the newest data is at this site.
    fn outlook_of_data(&self) -> Option<Outlook> {
        let (here, there) = (self.site(Site::Local), self.site(Site::Remote));
        if let Some((command, _)) = self.restore_to_finish() {
            let advice =
                format!("A restore has stopped Nexus, and has partly overwritten its image. `{command}` finishes it");
            return Some(Outlook::new("overwritten", advice));
        }
        if let Some((advice, command)) = self.way_without_copy().filter(|_| self.watch.verdict != Verdict::Up) {
            let advice = match command {
                Some(_) => {
                    format!("Its volume is gone. {} holds a recovery point to fail over to", self.site(Site::Local))
                }
                None => advice,
            };
            return Some(Outlook::with_status("deleted", advice));
        }
        let command = self.declare_command(Site::Local);
        if self.is_promotion_forgotten() {
            let advice = format!(
                "Do not start Nexus at {there}: the image is primary at {here}, where Nexus works. `{command}` goes on with it"
            );
            return Some(Outlook::new("promoted", advice));
        }
        (!self.is_move_abandoned() && self.site_to_declare() == Some(Site::Local)).then(|| {
            let advice = format!(
                "Do not start Nexus at {there}: the clone at {here} has served users, and has the newest data. `{command}` goes on with it"
            );
            Outlook::new("clone", advice)
        })
    }

    /// A failover would be premature, useless or unfounded.
    fn outlook_of_obstacle(&self) -> Option<Outlook> {
        if self.was_started_by_restore(self.policy.blind_page) {
            return Some(Outlook::new("restoring", "Wait: a restore has just started Nexus"));
        }
        if let Some(why) = self.standby_fault() {
            return Some(Outlook::with_status("no standby", format!("A failover would not help: {why}")));
        }
        self.distrusts_readings()
            .then(|| Outlook::with_status("self-check", "No failover can start until the self-check succeeds again"))
    }

    /// Only Nexus or Ceph is down.
    fn outlook_while_site_is_up(&self) -> Option<Outlook> {
        let (here, there, force) = (self.site(Site::Local), self.site(Site::Remote), self.force_command());
        let is_misrouted =
            |sites: &SitesReading| sites.route == Routed::Here && sites.local.volume == VolumeState::Absent;
        Some(match self.watch.verdict {
            Verdict::ServiceDown if matches!(self.durable.volumes.remote, VolumeState::Overwritten { .. }) => {
                let advice = "Nexus must not run on it: see docs/on-call.md, \"An image that is partly overwritten\"";
                Outlook::with_status("overwritten", format!("Its image is partly overwritten. {advice}"))
            }
            Verdict::ServiceDown
                if self.durable.role == Role::AtRemote
                    && self.durable.volumes.remote != VolumeState::Absent
                    && self.may_be_demoted() =>
            {
                let advice = format!(
                    "The image at {there} may be demoted. If `rbd info` shows that it is not primary there, Nexus cannot start: promote it there, or run `{force} --accept-loss unknown`"
                );
                Outlook::with_force("promoted", advice)
            }
            Verdict::ServiceDown if self.sites().is_some_and(is_misrouted) => {
                let advice = format!("Point the route back to {there}: {here} has no Nexus. Then look here again");
                Outlook::with_force("site up", advice)
            }
            Verdict::ServiceDown | Verdict::StorageDown => {
                let advice =
                    format!("The site itself is up, so no failover is requested. Repair it there, or run `{force}`");
                Outlook::with_force("site up", advice)
            }
            Verdict::Up | Verdict::Suspect | Verdict::Blind | Verdict::SiteDown => return None,
        })
    }

    /// Whether an approval request is to be expected.
    fn outlook_of_request(&self) -> Outlook {
        let pair = &self.rules.name;
        if self.deferred_for().is_some() {
            return Outlook::new(
                "deferred",
                "The failover was put off. Wait: the daemon asks again if the outage lasts",
            );
        }
        if self.is_denied() {
            let advice = match self.rules.mode {
                Mode::Auto => format!(
                    "The failover was denied. Wait for the site, or run `understudy unblock {pair}`: a failover may then start at once, \
                     without approval"
                ),
                _ => format!(
                    "The failover was denied. Wait for the site, or lift the denial with `understudy unblock {pair}`"
                ),
            };
            return Outlook::new("denied", advice);
        }
        if self.is_being_confirmed() {
            return self.outlook_once_confirmed();
        }
        let is_login_refused =
            self.faults().iter().map(|fault| fault.reason == Reason::Unauthorized).min() == Some(true);
        if self.watch.verdict == Verdict::Suspect && self.watch.hold.is_none() && is_login_refused {
            let advice = "Nexus answers, and refuses the daemon's login, so users may be served. Correct the password, then run `understudy reload`";
            return Outlook::with_status("login", advice);
        }
        let (why, force) = (self.why_unrequested(), self.force_command());
        let advice =
            format!("No failover is requested, because {why}. Only if you know that the site is lost, run `{force}`");
        Outlook::with_force("unproven", advice)
    }

    fn outlook_once_confirmed(&self) -> Outlook {
        let gates: Vec<GateState> = self.gates(Initiator::Operator { accept_loss_ms: None });
        let closed = gates.into_iter().find(|one| !one.open && !matches!(one.gate, Gate::Verdict | Gate::Rpo));
        if let Some(GateState { gate, value, .. }) = closed {
            let advice = format!("No failover can start: {gate}: {value}");
            return Outlook { verb: Some("why"), ..Outlook::new(&format!("gate {gate}"), advice) };
        }
        let advice = match self.rules.mode {
            _ if self.durable.request.is_some() => "A failover needs your approval: answer the open request",
            Mode::Auto => "Wait: once the outage is confirmed, the daemon fails over or asks for approval",
            Mode::Confirm | Mode::Observe => {
                "A failover needs your approval. Wait for the request, which comes once the outage is confirmed"
            }
        };
        // One state before, during and between requests, so that a late reading sends no message about the outage.
        Outlook::new("requested", advice)
    }

    fn force_command(&self) -> String {
        format!("understudy failover {} --force --reason forced-in-an-outage", self.rules.name)
    }

    /// Whether a restart is under way, or it or a roll-back has just succeeded, at a site that is still up.
    fn was_restarted(&self) -> bool {
        let is_recent = |at: Now| self.now.wall_ms.abs_diff(at.wall_ms) < millis(self.policy.blind_page);
        let restarts = |run: &Run| match run.phase {
            _ if run.kind != RunKind::Restart => {
                run.was_begun(Step::Stop) && run.done_at(Step::RollBack).is_some_and(is_recent)
            }
            Phase::Forward => run.stuck().next().is_none(),
            Phase::Ended { at, ending: Ending::Succeeded } => is_recent(at),
            Phase::Ended { .. } | Phase::RollingBack { .. } => false,
        };
        self.watch.hold.is_none() && self.durable.run.as_ref().is_some_and(restarts)
    }

    /// Whether the route still points to a demoted image at this site, and no run is about to switch it.
    fn is_route_left_behind(&self) -> bool {
        let mut images = self.watch.seen.mirror.iter().flat_map(|(_, facts)| &facts.images);
        let has_moved = |sites: &SitesReading| {
            sites.local.volume == VolumeState::Mirrored
                && [Site::Local, Site::Remote].map(|site| sites.can_serve(site)) == [Some(false), Some(true)]
        };
        images.any(|image| !image.primary)
            && self.sites().is_some_and(has_moved)
            && self.durable.open_run().is_none_or(|run| run.phase == Phase::Forward && run.stuck().next().is_some())
    }

    /// Whether the images here suggest that those of the active site are demoted. They do not prove it: the mirror may have stopped.
    pub(crate) fn may_be_demoted(&self) -> bool {
        let mut images = self.watch.seen.mirror.iter().flat_map(|(_, facts)| &facts.images);
        self.is_sole_primary() || images.any(|image| image.demoted && !image.peer_primary)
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
