//! The only ways in which the core changes anything for a pair.
//!
//! | what changes | by | who may |
//! |---|---|---|
//! | the durable state | [`Effects::journal`] | every part |
//! | the world | [`Effects::send`], [`Effects::notify`], [`Effects::page`] | every part |
//! | signals, hold-down and verdict | `Effects::watch_mut` | only `detect/` |
//! | the memory of one job, such as the standing fence | the method with its name | the file of that job |

use std::ops::Deref;

use super::alarms::Alarms;
use super::facts::Facts;
use super::failure_history::AlertInputs;
use super::watch::{Comparing, Points, SeenHistory, SiteReadings, StandingFence, WatchState};
use crate::model::{Command, Notice, PageKind, Record, Role};

/// The [`Facts`] of a pair, with the means to journal and to command. It never lends them for writing.
pub(crate) struct Effects<'a> {
    facts: Facts<'a>,
    /// The commands for the shell, in order.
    out: &'a mut Vec<Command>,
}

impl<'a> Deref for Effects<'a> {
    type Target = Facts<'a>;

    fn deref(&self) -> &Facts<'a> {
        &self.facts
    }
}

impl<'a> Effects<'a> {
    pub fn new(facts: Facts<'a>, out: &'a mut Vec<Command>) -> Self {
        Self { facts, out }
    }

    /// Passes a command to the shell, which carries it out after the records before it are on disk.
    pub fn send(&mut self, command: Command) {
        self.out.push(command);
    }

    /// The commands that this event has caused so far.
    pub fn sent(&self) -> &[Command] {
        self.out
    }

    /// An operator has denied the failover for this outage.
    pub fn deny_failover(&mut self) {
        self.facts.watch.denied = self.facts.watch.hold.map(|hold| hold.since);
    }

    /// An operator has put the failover off for this long.
    pub fn defer_failover(&mut self, time: std::time::Duration) {
        self.facts.watch.deferred_until = Some(self.now + time);
    }

    /// Ends both kinds of denial.
    pub fn lift_denial(&mut self) {
        (self.facts.watch.denied, self.facts.watch.deferred_until) = (None, None);
    }

    /// Journals a record and applies it to the durable state. What a follower would learn or decide, the leader does (S1).
    pub fn journal(&mut self, record: Record) {
        if !self.leads() && !record.is_observation() && !record.is_of_leadership() {
            return;
        }
        self.facts.durable.apply(&record, self.facts.now);
        if matches!(record, Record::RoleChanged { .. }) {
            self.facts.watch.role_since_ms = self.now.boot_ms;
            self.facts.watch.alarms.forget_return();
            // A promotion releases the held points.
            self.facts.watch.points.held = None;
            // What the preflight has found before a move need not hold after the return.
            if self.durable.role == Role::AtLocal {
                self.facts.watch.broken.clear();
                self.facts.watch.risks.clear();
            }
        }
        if matches!(record, Record::RunEnded { .. }) {
            self.facts.watch.sites.run_ended_ms = self.now.boot_ms;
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
        self.facts.watch.inputs.outage_reported |= of_outage;
        if self.leads() && (!can_be_silenced || self.durable.silence.is_none()) {
            self.send(Command::Notify { pair: Some(self.name()), notice });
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
        let inputs = &mut self.facts.watch.inputs;
        if matches!(kind, PageKind::Stopped | PageKind::Warning) {
            inputs.one_time_pages.push((kind, message.clone()));
        } else {
            inputs.pages.retain(|(other, _)| *other != kind);
            inputs.pages.push((kind, message.clone()));
        }
        if kind == PageKind::Stuck {
            inputs.stuck_run = self.facts.durable.run.as_ref().map(|run| run.id.clone());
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
        if self.facts.watch.alarms.is_new(kind) {
            self.page(kind, message);
        }
    }
}

/// The volatile state, part by part.
impl Effects<'_> {
    pub(super) fn watch_mut(&mut self) -> &mut WatchState {
        self.facts.watch
    }

    pub fn fence_mut(&mut self) -> &mut StandingFence {
        &mut self.facts.watch.fence
    }

    pub fn points_mut(&mut self) -> &mut Points {
        &mut self.facts.watch.points
    }

    pub fn older_points_mut(&mut self) -> &mut SeenHistory {
        &mut self.facts.watch.history
    }

    pub fn comparing_mut(&mut self) -> &mut Comparing {
        &mut self.facts.watch.comparing
    }

    pub fn site_readings_mut(&mut self) -> &mut SiteReadings {
        &mut self.facts.watch.sites
    }

    pub fn alarms_mut(&mut self) -> &mut Alarms {
        &mut self.facts.watch.alarms
    }

    pub fn alert_inputs_mut(&mut self) -> &mut AlertInputs {
        &mut self.facts.watch.inputs
    }

    /// Ends the hold-down, because it was about another active site or another outage.
    pub fn end_hold_down(&mut self) {
        self.facts.watch.hold = None;
    }

    /// Notes whether the writes of an overwrite that was given up are revoked. Returns the earlier value.
    pub fn set_revoked(&mut self, has_revoked: bool) -> bool {
        std::mem::replace(&mut self.facts.watch.has_revoked, has_revoked)
    }

    /// Notes until when the lease is ours, or else who holds it.
    pub fn set_lease(&mut self, until_ms: Option<u64>, holder: Option<String>) {
        (self.facts.watch.lease_until_ms, self.facts.watch.lease_holder) = (until_ms, holder);
    }

    /// Notes what the standby site lacks to take over.
    pub fn set_missing(&mut self, missing: Vec<String>) {
        self.facts.watch.missing = Some(missing);
    }

    pub fn set_route_ttl(&mut self, ttl_s: u64) {
        if self.facts.watch.route_ttl_s.replace(ttl_s) != Some(ttl_s) {
            self.journal(Record::RouteTtl { pair: self.name(), ttl_s });
        }
    }

    /// Readings from before now are about the other role.
    pub fn note_role_change(&mut self) {
        self.facts.watch.role_since_ms = self.now.boot_ms;
    }

    /// Notes that this replica leads from now on. Returns by how much its clock has jumped while it followed, in milliseconds.
    pub fn note_election(&mut self) -> u64 {
        self.facts.watch.begin_leading(self.facts.now)
    }
}
