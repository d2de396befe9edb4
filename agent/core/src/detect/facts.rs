//! What the core knows of one pair while it handles an event. A function that takes [`Facts`] can only read.
//!
//! The other files of `detect/` add the questions about their readings.

use super::self_check::{FailureCause, SelfCheckState};
use super::watch::WatchState;
use crate::model::{DurablePair, Now, PairId, PairName, PairPolicy, Policy, Purpose, Site};

/// One pair while one event is handled. It is only ever lent by `&`, so nothing changes through it.
pub(crate) struct Facts<'a> {
    pub id: PairId,
    pub rules: &'a PairPolicy,
    pub policy: &'a Policy,
    /// The daemon's self-check.
    pub self_check: &'a SelfCheckState,
    /// When automatic failovers of any pair were decided, in milliseconds since the Unix epoch.
    pub automatic_wall_ms: &'a [i64],
    /// The other pairs, by their index in the policy.
    pub others: &'a dyn Fn(usize) -> Option<&'a DurablePair>,
    pub now: Now,
    /// The state that survives a restart.
    pub durable: &'a mut DurablePair,
    /// The readings, and what is remembered until the next restart.
    pub watch: &'a mut WatchState,
}

impl Facts<'_> {
    pub fn name(&self) -> PairName {
        self.rules.name.clone()
    }

    /// What `site` is called.
    pub fn site(&self, site: Site) -> &str {
        self.rules.sites.name(site, self.durable.role.active_site())
    }

    /// The name of this site, for a sentence that says that it is active.
    pub fn this_site(&self) -> &str {
        self.rules.sites.local.as_deref().unwrap_or("this site")
    }

    /// Whether the pair is only monitored, and has nothing to move.
    pub fn is_only_watched(&self) -> bool {
        self.rules.plan.purpose == Purpose::Watch
    }

    /// Why our self-check fails, if it does.
    pub fn self_check_failure(&self) -> Option<String> {
        self.self_check.failure().map(|_| self.self_check.why(self.policy))
    }

    pub fn self_check_fails(&self) -> bool {
        self.cause_of_doubt().is_some()
    }

    /// A lost network is no reason to doubt a service on this machine.
    fn cause_of_doubt(&self) -> Option<FailureCause> {
        let needs_network = || self.rules.probes.iter().any(|probe| probe.host.is_some());
        self.self_check.failure().filter(|cause| *cause != FailureCause::NoNetwork || needs_network())
    }

    /// Whether a failed self-check makes the readings worthless for alerts, too. The only self-check of a switch may be its standby:
    /// when that fails, the standby is down, and an alert that gets out shows that this machine is not cut off (L4). That also holds
    /// for the services that are watched beside the switch.
    pub fn distrusts_readings(&self) -> bool {
        let is_only_standby = !self.rules.plan.purpose.is_failover()
            && matches!(&self.policy.self_checks[..], [only] if Some(&only.name) == self.rules.sites.local.as_ref());
        self.cause_of_doubt().is_some_and(|cause| !is_only_standby || !matches!(cause, FailureCause::SelfCheck(_)))
    }

    /// Whether an operator has denied the failover in this outage, or has put it off (S2).
    pub fn is_denied(&self) -> bool {
        self.deferred_for().is_some() || self.watch.hold.is_some_and(|hold| self.watch.denied == Some(hold.since))
    }

    /// The time that is left of a `deny --for`.
    pub fn deferred_for(&self) -> Option<std::time::Duration> {
        Some(self.watch.deferred_until?.since(self.now.boot_ms)).filter(|left| !left.is_zero())
    }

    /// Whether this replica decides, alerts and acts.
    pub fn leads(&self) -> bool {
        self.durable.leadership.leads()
    }
}
