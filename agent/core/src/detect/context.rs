//! The context in which one event is handled for one pair.

use super::self_check::{FailureCause, SelfCheckState};
use super::watch::WatchState;
use crate::model::{
    Command, DurablePair, Notice, Now, PageKind, PairId, PairName, PairPolicy, Policy, Purpose, Record, Role, Site,
};

/// One pair while one event is handled.
pub(crate) struct PairContext<'a> {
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
    /// The state that survives a restart. Only [`PairContext::journal`] changes it.
    pub durable: &'a mut DurablePair,
    pub watch: &'a mut WatchState,
    /// The commands for the shell, in order.
    pub out: &'a mut Vec<Command>,
}

impl PairContext<'_> {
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
        self.self_check.failure().is_some()
    }

    /// Whether a failed self-check makes the readings worthless for alerts, too. The only self-check of a switch may be its standby:
    /// when that fails, the standby is down, and an alert that gets out shows that this machine is not cut off (L4).
    pub fn distrusts_readings(&self) -> bool {
        let is_only_standby = self.rules.plan.purpose == Purpose::Route
            && matches!(&self.policy.self_checks[..], [only] if Some(&only.name) == self.rules.sites.local.as_ref());
        self.self_check.failure().is_some_and(|cause| !is_only_standby || !matches!(cause, FailureCause::SelfCheck(_)))
    }

    /// Whether an operator has denied the failover in this outage, or has put it off (S2).
    pub fn is_denied(&self) -> bool {
        self.deferred_for().is_some() || self.watch.hold.is_some_and(|hold| self.watch.denied == Some(hold.since))
    }

    /// The time that is left of a `deny --for`.
    pub fn deferred_for(&self) -> Option<std::time::Duration> {
        Some(self.watch.deferred_until?.since(self.now.boot_ms)).filter(|left| !left.is_zero())
    }

    /// An operator has denied the failover for this outage.
    pub fn deny_failover(&mut self) {
        self.watch.denied = self.watch.hold.map(|hold| hold.since);
    }

    /// An operator has put the failover off for this long.
    pub fn defer_failover(&mut self, time: std::time::Duration) {
        self.watch.deferred_until = Some(self.now + time);
    }

    /// Ends both kinds of denial.
    pub fn lift_denial(&mut self) {
        (self.watch.denied, self.watch.deferred_until) = (None, None);
    }

    /// Whether this replica decides, alerts and acts.
    pub fn leads(&self) -> bool {
        self.durable.leadership.leads()
    }

    /// Journals a record and applies it to the durable state. What a follower would learn or decide, the leader does (S1).
    pub fn journal(&mut self, record: Record) {
        if !self.leads() && !record.is_observation() && !record.is_of_leadership() {
            return;
        }
        self.durable.apply(&record, self.now);
        if matches!(record, Record::RoleChanged { .. }) {
            self.watch.role_since_ms = self.now.boot_ms;
            self.watch.alarms.forget_return();
            // A promotion releases the held points.
            self.watch.points.held = None;
            // What the preflight has found before a move need not hold after the return.
            if self.durable.role == Role::AtLocal {
                self.watch.broken.clear();
                self.watch.risks.clear();
            }
        }
        if matches!(record, Record::RunEnded { .. }) {
            self.watch.sites.run_ended_ms = self.now.boot_ms;
        }
        self.out.push(Command::Journal(record));
    }

    /// Sends an event, unless a silence covers it.
    pub fn notify(&mut self, notice: Notice) {
        use PageKind::{OldPrimaryReturned, ServiceDown, SiteDown, StandbyDown, StorageDown, Stuck};
        let (of_outage, can_be_silenced) = match &notice {
            Notice::Page { kind: ServiceDown | StorageDown | SiteDown | StandbyDown, .. } => (true, true),
            Notice::Page { kind, .. } => (false, !matches!(kind, Stuck | OldPrimaryReturned)),
            Notice::VerdictChanged { .. } => (false, true),
            Notice::Request { .. } => (true, false),
            _ => (false, false),
        };
        self.watch.inputs.outage_reported |= of_outage;
        if self.leads() && (!can_be_silenced || self.durable.silence.is_none()) {
            self.out.push(Command::Notify { pair: Some(self.name()), notice });
        }
    }

    /// Reports that the last run has started.
    pub fn notify_start(&mut self) {
        let Some(run) = &self.durable.run else { return };
        self.notify(Notice::RunStarted { run: run.id.clone(), accepted: run.accepted, about: run.about() });
    }

    /// Reports how the last run has ended.
    pub fn notify_end(&mut self, how: String, succeeded: bool) {
        let Some(run) = &self.durable.run else { return };
        let how = Vec::from_iter([how.as_str()].into_iter().chain(run.follow_ups())).join("; ");
        self.notify(Notice::RunEnded { run: run.id.clone(), how, succeeded, about: run.about() });
    }

    /// Sends a `page` event. A cancelled run and a warning leave no state to derive an alert from, so each also becomes
    /// an alert of its own.
    pub fn page(&mut self, kind: PageKind, message: impl Into<String>) {
        if !self.leads() {
            return;
        }
        let message = message.into();
        let inputs = &mut self.watch.inputs;
        if matches!(kind, PageKind::Stopped | PageKind::Warning) {
            inputs.one_time_pages.push((kind, message.clone()));
        } else {
            inputs.pages.retain(|(other, _)| *other != kind);
            inputs.pages.push((kind, message.clone()));
        }
        if kind == PageKind::Stuck {
            inputs.stuck_run = self.durable.run.as_ref().map(|run| run.id.clone());
        }
        self.page_without_new_alert(kind, message);
    }

    /// Sends a `page` event about something that already has an alert.
    pub fn page_without_new_alert(&mut self, kind: PageKind, message: String) {
        self.journal(Record::Paged { pair: Some(self.name()), kind });
        self.notify(Notice::Page { kind, message });
    }

    /// Pages once for each outage.
    pub fn page_once(&mut self, kind: PageKind, message: impl Into<String>) {
        if self.watch.alarms.is_new(kind) {
            self.page(kind, message);
        }
    }
}
