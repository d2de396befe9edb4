//! The outage alert: why users are not served, and what prevents an approval request (L4).
//!
//! It is derived from the probes of the site that receives the traffic. A run changes its advice, and a planned move
//! delays it by at most `page_after`. Only a failed self-check suppresses it. Start reading at
//! [`PairContext::reconcile_outage_alert`].

use std::time::Duration;

use super::alerting::Cause;
use super::gates::Initiator;
use crate::detect::PairContext;
use crate::model::{
    Alert, AlertKind, Domain, Gate, GateState, INTERMITTENT, Notice, ProbeFault, Reason, Run, Site, Verdict,
};

impl PairContext<'_> {
    pub(super) fn reconcile_outage_alert(&mut self) {
        let cause = self.outage();
        match &cause {
            Cause::Holds(alert) if !self.watch.inputs.outage_reported && !self.is_reported_elsewhere(alert) => {
                self.announce(alert);
                // A later verdict must not be reported as a second outage.
                self.watch.alarms.down_since = self.is_only_watched().then_some(self.now);
            }
            Cause::Absent => self.report_end_of_outage(),
            Cause::Holds(_) | Cause::Undecided => {}
        }
        // A gate that opens and closes all the time must not notify each time.
        let is_open = self.open_alert(AlertKind::Outage, "").is_some();
        if is_open && matches!(cause, Cause::Holds(_)) {
            let is_recent = self.now.since(self.watch.inputs.outage_reviewed_ms) < self.policy.blind_page / 5;
            if is_recent || self.durable.moving_run().is_some() {
                return;
            }
        }
        self.watch.inputs.outage_reviewed_ms = self.now.boot_ms;
        self.conclude(AlertKind::Outage, "", cause);
    }

    /// Whether webhooks learn of the outage from an imminent verdict or from the events of a run. A planned move counts
    /// only briefly, because it may be open for hours.
    fn is_reported_elsewhere(&self, outage: &Alert) -> bool {
        let lasted = Duration::from_millis(self.now.wall_ms.abs_diff(outage.since_wall_ms));
        let is_recent = lasted < self.policy.blind_page;
        self.watch.hold.is_some() && is_recent && lasted < self.rules.hold_down * 2
            || self.durable.moving_run().is_some_and(|run| is_recent || !is_planned_move(run))
    }

    fn outage(&self) -> Cause {
        match (self.outage_by_route(), self.outage_by_probes()) {
            (None, cause) | (Some(Cause::Undecided), cause @ Cause::Holds(_)) | (Some(cause), _) => cause,
        }
    }

    fn outage_by_probes(&self) -> Cause {
        let site = self.serving_site();
        let watched = self.is_only_watched();
        let matters =
            |domain| watched || domain == Domain::Service || domain == Domain::Storage && site == Site::Remote;
        let mut probes = self.failure_histories(site, matters);
        let is_planned = |run: &Run| is_planned_move(run) && run.stuck().next().is_none();
        let planned = self.durable.open_run().is_some_and(is_planned);
        // Right after a move, the verdict is still based on earlier readings.
        let has_failed = probes.clone().any(|one| one.fault.is_some());
        let by_verdict = site == self.durable.role.active_site()
            && match self.watch.verdict {
                Verdict::SiteDown | Verdict::StorageDown => has_failed || site == Site::Remote,
                Verdict::ServiceDown => has_failed && !planned,
                Verdict::Up | Verdict::Suspect | Verdict::Blind => false,
            };
        let since = probes.clone().filter_map(|one| one.since).min_by_key(|since| since.boot_ms).unwrap_or(self.now);
        let is_expected = planned && self.now.since(since.boot_ms) < self.policy.blind_page;
        // A cancelled move has restarted the service, and its probes are about to recover.
        let is_back = self.durable.run.as_ref().is_some_and(|run| run.has_ended() && is_planned_move(run))
            && probes.clone().any(|one| one.failing)
            && probes.clone().all(|one| one.worked.0 > 0);
        if self.self_check_fails() || is_back {
            return Cause::Undecided;
        }
        if !by_verdict && (is_expected || !probes.clone().any(|one| one.failing)) {
            return if probes.all(|one| one.healthy) { Cause::Absent } else { Cause::Undecided };
        }
        let intermittent = probes.clone().any(|one| one.failing && one.is_intermittent());
        let faults: Vec<ProbeFault> = probes.filter_map(|one| one.fault.clone()).collect();
        let what = if intermittent { "keeps failing" } else { "is down" };
        let mut cause = match watched {
            true => format!("{} {what}", self.site(site)),
            false => format!("The service at {} {what}", self.site(site)),
        };
        if !faults.is_empty() {
            cause = format!("{cause}: {}", faults.iter().map(ToString::to_string).collect::<Vec<_>>().join("; "));
        }
        let mut alert =
            Alert { since_wall_ms: since.wall_ms, faults, ..self.draft(AlertKind::Outage, site, cause, "status") };
        self.advise_on_outage(&mut alert, site);
        if intermittent {
            alert.state = INTERMITTENT.into();
        }
        alert.into()
    }

    fn advise_on_outage(&self, alert: &mut Alert, site: Site) {
        let pair = &self.rules.name;
        let force = || Some(format!("understudy failover {pair} --force --reason REASON"));
        let (state, advice, command) = match self.watch.verdict {
            _ if self.is_only_watched() => ("down", hint_on_settings(&alert.faults).to_owned(), None),
            _ if site == Site::Local => ("here", "There is no site to fail over to: repair it there".into(), None),
            _ if self.durable.moving_run().is_some() => ("moving", "A run is moving the service".into(), None),
            _ if self.durable.request.is_some() => ("requested", "A failover waits for approval".into(), None),
            Verdict::SiteDown => {
                let gates: Vec<GateState> = self.gates(Initiator::Operator { accept_loss_ms: None });
                match gates.iter().find(|gate| !gate.open && gate.gate != Gate::Rpo) {
                    Some(GateState { gate, value, .. }) => {
                        alert.state = format!("gate {gate}");
                        alert.advice = format!("No failover can start: {gate}: {value}");
                        alert.command = format!("understudy why {pair}");
                        return;
                    }
                    None => {
                        let command = format!("understudy failover {pair} --reason REASON");
                        (
                            "unrequested",
                            "No approval request is open, and you can start a failover".into(),
                            Some(command),
                        )
                    }
                }
            }
            Verdict::ServiceDown | Verdict::StorageDown => {
                let advice = "The site itself is up, so no failover is requested. Repair it there, or force a failover";
                ("site up", advice.into(), force())
            }
            Verdict::Up | Verdict::Suspect | Verdict::Blind => {
                let why = self.why_unrequested();
                (
                    "unproven",
                    format!("No failover is requested, because {why}. If the site is lost, force one"),
                    force(),
                )
            }
        };
        (alert.state, alert.advice) = (state.into(), advice);
        alert.command = command.unwrap_or_else(|| std::mem::take(&mut alert.command));
    }

    /// Which rule keeps the verdict from being `SiteDown`.
    fn why_unrequested(&self) -> String {
        let seen = self.watch.seen.assess(self.rules, Site::Remote, self.now);
        let life = self.watch.seen.life_source(self.rules);
        match life.filter(|(_, at)| self.now.since(*at) < self.rules.veto_within) {
            _ if seen.flapping => "it goes up and down".into(),
            Some((what, _)) => format!("{what} shows that the site is up"),
            None if seen.quorum_down => "the hold-down is not complete".into(),
            None => "the probes do not prove that the whole site is down".into(),
        }
    }

    fn report_end_of_outage(&mut self) {
        (self.watch.inputs.outage_reported, self.watch.alarms.down_since) = (false, None);
        let open = self.open_alert(AlertKind::Outage, "").filter(|alert| !alert.silenced && self.is_only_watched());
        let Some(alert) = open else { return };
        let lasted = u64::try_from(self.now.wall_ms.saturating_sub(alert.since_wall_ms)).unwrap_or(0);
        let message =
            format!("{} is up again. It was down for {}", alert.site, in_words(Duration::from_millis(lasted)));
        self.notify(Notice::Recovered { message });
    }
}

fn is_planned_move(run: &Run) -> bool {
    run.plan().planned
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

fn in_words(time: Duration) -> String {
    match time.as_secs() {
        seconds @ 0..120 => format!("{seconds} s"),
        seconds @ 120..7200 => format!("{} min", seconds / 60),
        seconds => format!("{} h {} min", seconds / 3600, seconds / 60 % 60),
    }
}
