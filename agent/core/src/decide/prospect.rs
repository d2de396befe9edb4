//! Whether a failover is to be expected in an outage, and what the probes prove. Start reading at [`PairContext::failover_state`].

use std::time::Duration;

use super::gates::Initiator;
use crate::detect::{PairContext, Signal};
use crate::model::{
    Denial, Domain, FailoverState, Gate, GateState, LossBound, LossConsent, ProbePolicy, Problem, Proof, Reason, Site,
    Verdict, millis,
};

impl PairContext<'_> {
    pub(super) fn failover_state(&self) -> FailoverState {
        let denial = self.deferred_for().map(Denial::Deferred).or_else(|| self.is_denied().then_some(Denial::Denied));
        FailoverState {
            evidence: self.proof(),
            is_site_down: self.watch.hold.is_some(),
            is_active_up: self.watch.verdict == Verdict::Up && !self.is_read_unusable(),
            needs_unfenced: self.rules.plan.fence_stops && self.watch.hold.is_none() && self.cannot_see_release(),
            denial,
            standby_fault: self.standby_fault(),
            faults: self.watch.broken.iter().chain(&self.watch.risks).filter_map(|check| check.fault.clone()).collect(),
            consent: self.loss_consent(),
            failed_point: self.point_to_try_again(),
        }
    }

    fn proof(&self) -> Proof {
        let faults = self.faults();
        let is_login_refused = faults.iter().map(|fault| fault.reason == Reason::Unauthorized).min() == Some(true);
        match self.verdict_despite_flapping() {
            _ if self.is_only_watched() => Proof::Watched(faults.first().map(|fault| fault.reason)),
            _ if self.distrusts_readings() => Proof::SelfCheckFails,
            Verdict::ServiceDown | Verdict::StorageDown if self.has_lost_storage() && self.rules.plan.fence_stops => {
                Proof::StorageLost { is_ceph_up: !self.ceph_down().holds() }
            }
            Verdict::ServiceDown => Proof::ServiceDown,
            Verdict::StorageDown => Proof::StorageDown,
            _ if self.is_being_confirmed() => {
                let gates: Vec<GateState> = self.gates(Initiator::Operator { accept_loss_ms: None });
                let closed = gates.into_iter().find(|one| !one.open && !matches!(one.gate, Gate::Verdict | Gate::Rpo));
                Proof::SiteDown { closed, is_requested: self.durable.request.is_some() }
            }
            Verdict::Suspect if self.watch.hold.is_none() && is_login_refused => Proof::LoginRefused,
            Verdict::Up | Verdict::Suspect | Verdict::Blind | Verdict::SiteDown => {
                Proof::Unproven(self.why_unrequested())
            }
        }
    }

    /// A Nexus that has failed before makes its probes flap, and the verdict `Suspect`. The remedy is still that of a site which is up.
    fn verdict_despite_flapping(&self) -> Verdict {
        let seen = self.watch.seen.assess(self.rules, Site::Remote, self.now);
        let is_steady = |(probe, signal): (&ProbePolicy, &Signal)| {
            probe.domain == Domain::Service || !signal.is_flapping(&self.rules.flap, self.now)
        };
        let is_nexus_alone = seen.flapping
            && seen.service_alone
            && self.site_down().is_unknown()
            && self.watch.seen.voters(self.rules, Site::Remote).all(is_steady);
        if self.watch.verdict == Verdict::Suspect && is_nexus_alone { Verdict::ServiceDown } else { self.watch.verdict }
    }

    /// The loss grows while an operator reads the command, so the consent has the margin of an approval request.
    fn loss_consent(&self) -> LossConsent {
        if !self.rules.plan.purpose.is_failover() || self.bound().within(self.rules.rpo_max) {
            return LossConsent::NotNeeded;
        }
        match self.bound_at_expiry() {
            LossBound::AtMost(ms) => LossConsent::Minutes(ms.div_ceil(60_000)),
            LossBound::Infinite => LossConsent::Unknown,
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
        if self.watch.verdict != Verdict::SiteDown && self.site_down().is_unknown() {
            return false;
        }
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

    /// Whether probes count as flapping only because some readings were late: the site has shown no life in this outage.
    pub(super) fn are_readings_only_late(&self) -> bool {
        let seen = self.watch.seen.assess(self.rules, Site::Remote, self.now);
        let lasted = || Duration::from_millis(self.now.wall_ms.abs_diff(self.read_outage().since_wall_ms));
        // The probes of a site fail one after the other.
        let is_from_before = |at_ms| self.now.since(at_ms) + self.rules.veto_within >= lasted();
        seen.flapping && self.durable.alert(Problem::Outage).is_some() && seen.life_ms.is_none_or(is_from_before)
    }
}
