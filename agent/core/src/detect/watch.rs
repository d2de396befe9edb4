//! The monitoring state of a pair. A restart resets it (S5).

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};

use super::alarms::Alarms;
use super::clock::ClockDoubt;
use super::failure_history::AlertInputs;
use super::observations::Observations;
use crate::model::{
    AccountFault, FailedCheck, HealthReading, HistoryReading, LoggedError, Now, PairPolicy, PoolSpace, PublicName,
    RecoveryPoint, RunId, Site, SitesReading, TargetReading, Verdict, Writers, legacy,
};

/// A hold-down that is running.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Hold {
    /// When the quorum was first Down.
    pub since: Now,
    /// Rounds witnessed since.
    pub rounds: u32,
    /// When the next round closes.
    pub next_round_ms: u64,
    /// The remote site has shown a sign of life since.
    #[serde(default)]
    pub alive: bool,
}

/// The state of the recovery points that this daemon takes.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
pub(crate) struct Points {
    /// When the last one was requested, in milliseconds of `Now::boot_ms`.
    pub requested_ms: Option<u64>,
    /// It is being taken.
    pub under_way: bool,
    /// Why it could not be taken, or only without a sync.
    pub problem: Option<String>,
    /// Since when each one has had a problem.
    #[serde(default)]
    pub failing_since: Option<Now>,
    /// The newest one that was complete here while every probe was Up.
    #[serde(default)]
    pub healthy: Option<RecoveryPoint>,
    /// The last ones that were requested while every probe was Up, oldest first.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub taken_while_up: Vec<RecoveryPoint>,
    /// The last three that have arrived, oldest first, each with the time of that in milliseconds since the Unix epoch.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub arrived: Vec<(RecoveryPoint, i64)>,
    /// The newest one that was complete here when the last one was requested. That request holds it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub held: Option<RecoveryPoint>,
    /// Whether their times may come from a clock that was corrected since.
    #[serde(default)]
    pub clock: ClockDoubt,
}

/// What this process has seen of the older recovery points.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct SeenHistory {
    /// The points that were found equal at both sites.
    pub equal: BTreeSet<RecoveryPoint>,
    /// The points to pin (true) or unpin with each recovery point, until a reading shows that it was done.
    pub pins: Vec<(RecoveryPoint, bool)>,
    /// Whether one of them was not sent yet.
    pub has_new_pins: bool,
    /// Whether the mirror had no room for the point of `pin now`.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub is_pin_postponed: bool,
    /// The run that was given up before an operator last chose a point. Its failure says nothing against that choice.
    pub superseded: Option<RunId>,
    /// The last reading of pins and pools.
    pub reading: Option<HistoryReading>,
    /// The last reading of the pool at each site. These go on in every role, also without recovery points.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub pools: Vec<PoolSpace>,
    /// Since when each reading has lacked a pool.
    pub unread_since: Option<Now>,
    pub measured: Vec<Measured>,
    /// When the measurement under way began, in milliseconds of `Now::boot_ms`.
    pub measuring_since_ms: Option<u64>,
    /// When the next one may begin.
    pub measure_from_ms: u64,
}

/// How much has changed between two recovery points.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Measured {
    pub from: RecoveryPoint,
    pub to: RecoveryPoint,
    /// None = the measurement has failed.
    pub bytes: Option<u64>,
    /// In milliseconds of `Now::boot_ms`.
    pub at_ms: u64,
}

impl Measured {
    /// Whether a measurement between these points replaces it. One from a point to itself is that of all its data.
    pub fn is_of(&self, from: RecoveryPoint, to: RecoveryPoint) -> bool {
        self.from == from && (self.from == self.to) == (from == to)
    }
}

impl Points {
    /// The time between two recovery points, in milliseconds: the mean of the last two cycles.
    pub fn every_ms(&self) -> Option<u64> {
        let ((first, _), (last, _)) = self.arrived.first().zip(self.arrived.last())?;
        last.taken_ms.abs_diff(first.taken_ms).checked_div(self.arrived.len() as u64 - 1)
    }

    /// The age that the newest recovery point has reached in both of the last two cycles, in milliseconds.
    pub fn age_reached_ms(&self) -> Option<u64> {
        self.arrived.windows(2).map(|two| two[1].1.abs_diff(two[0].0.taken_ms)).min().filter(|_| self.arrived.len() > 2)
    }
}

/// The state of the comparison and of a repair since the last start (X5).
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
pub(crate) struct Comparing {
    /// A round is under way.
    pub under_way: bool,
    /// The recovery point that it reads.
    pub point: Option<RecoveryPoint>,
    /// The recovery point of the last round that was requested.
    pub requested: Option<RecoveryPoint>,
    /// When the next one is due without a new recovery point, in milliseconds of `Now::boot_ms`.
    pub due_ms: u64,
    /// At least one has ended since the last outage or move.
    pub has_ended: bool,
    /// When the round that is under way began, in milliseconds of `Now::boot_ms`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub began_ms: Option<u64>,
    /// Since when each one has failed, and why the last one did.
    pub failing: Option<(Now, String)>,
    /// A repair is under way.
    pub repairing: bool,
    /// Why the last repair has failed.
    pub repair_problem: Option<String>,
}

/// What the readings of both sites have shown since the last start (X9). Times are in milliseconds of `Now::boot_ms`.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
pub(crate) struct SiteReadings {
    /// The newest one, and when it began.
    pub newest: Option<(u64, SitesReading)>,
    /// When a run last ended. A reading that began before may show what that run has changed since.
    pub run_ended_ms: u64,
    /// When the PVC at the other site was first found on its present volume.
    #[serde(default)]
    pub volume_since_ms: u64,
    /// How many in a row have found that both sites take writes.
    pub with_two_writers: u32,
    /// When the last reading began that has shown the clients of the images, in milliseconds of `Now::boot_ms`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub clients_ms: Option<u64>,
    /// The targets of a pair of which only the route is read, and when that reading has arrived.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub targets: Option<(u64, Vec<TargetReading>)>,
}

/// What the readings of the serving Nexus have shown since the last start.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct SeenHealth {
    /// The site that all of this is about.
    pub site: Option<Site>,
    /// The newest one, and when it began in milliseconds of `Now::boot_ms`.
    pub newest: Option<(u64, Box<HealthReading>)>,
    /// Whether the database has failed in the last two.
    pub has_database_failed: bool,
    /// Whether Nexus at this site was read-only in the last two.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub stays_read_only: bool,
    /// Whether Nexus was read-only when it last answered.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub was_read_only: bool,
    /// Whether Nexus could not write to a blob store in the last two.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub stays_unwritable: bool,
    /// The newest reading of the daemon's user, repository and task.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub account: Option<SeenAccount>,
    /// When the last reading began whose `sync` in the pod has ended, in milliseconds of `Now::boot_ms`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub synced_ms: Option<u64>,
    /// When the storage was last seen to hang for Nexus, in milliseconds of `Now::boot_ms`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub hung_ms: Option<u64>,
    /// When the last reading of Nexus began that has timed out, in milliseconds of `Now::boot_ms`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub timed_out_ms: Option<u64>,
    /// When the probes of Nexus have last recovered from a failure, in milliseconds of `Now::boot_ms`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub recovered_ms: Option<u64>,
    /// The first error of this outage, or of the last start of Nexus in it.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub first_error: Option<LoggedError>,
    /// The size of the claim when it was last found full.
    pub full_at_bytes: Option<u64>,
    /// When the volume was first and last measured to be short of space, in milliseconds since the Unix epoch.
    pub short_wall_ms: Option<(i64, i64)>,
}

/// The readings of the public name after a switch that is not confirmed.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
pub(crate) struct Arrival {
    /// When the last one was requested, in milliseconds of `Now::boot_ms`.
    pub requested_ms: Option<u64>,
    pub is_under_way: bool,
    pub last: Option<PublicName>,
    /// Since when each one has failed, or has led to the other site.
    pub missed_since: Option<Now>,
    /// Whether they have shown that users arrive, or have missed for a hold-down; none = neither.
    pub has_arrived: Option<bool>,
    /// Since when users arrive, without a miss.
    pub arrived_since: Option<Now>,
}

/// A reading of the daemon's user, repository and task.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct SeenAccount {
    pub fault: Option<AccountFault>,
}

/// What the standing fence remembers until the next restart (X7). Times are in milliseconds of `Now::boot_ms`.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
pub(crate) struct StandingFence {
    /// When the last reading was requested.
    pub requested_ms: Option<u64>,
    /// The newest reading, and when it began.
    pub reading: Option<(u64, Writers)>,
    /// The start of the first reading that found the old site in its current state.
    pub unchanged_since_ms: u64,
    /// An attempt to fence is under way.
    pub under_way: bool,
    /// When the last one ended.
    pub ended_ms: u64,
    /// How long the next one waits, if the last one had no effect.
    pub pause_ms: u64,
    /// Attempts since the old site was last found to take no writes.
    pub attempts: u32,
    /// Why the last one has failed.
    pub problem: Option<String>,
}

/// The observations of a pair, and what follows from them.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub(crate) struct WatchState {
    /// Probes, witnesses and the mirror.
    #[serde(rename = "signs")]
    pub seen: Observations,
    /// The verdict on the active site.
    pub verdict: Verdict,
    /// When the verdict last changed.
    pub verdict_since: Now,
    /// The hold-down that is running, or complete.
    pub hold: Option<Hold>,
    /// An operator has put the approval request off until then.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub deferred_until: Option<Now>,
    /// The start of the hold-down in which an operator denied the failover.
    #[serde(default)]
    pub denied: Option<Now>,
    /// What the standby site lacks to take over; none = not checked yet.
    pub missing: Option<Vec<String>>,
    /// The failures of the last preflight.
    #[serde(default)]
    #[serde(deserialize_with = "legacy::failed_checks")]
    pub broken: Vec<FailedCheck>,
    /// Those of its failures that do not stop a failover.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[serde(deserialize_with = "legacy::failed_checks")]
    pub risks: Vec<FailedCheck>,
    /// The last warning of each probe that has been checked for one, by its name.
    #[serde(default)]
    pub warned: BTreeMap<String, Option<String>>,
    /// The TTL of the route in seconds, as it was read last.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub route_ttl_s: Option<u64>,
    /// Until when the lease is ours, in milliseconds of `Now::boot_ms`.
    pub lease_until_ms: Option<u64>,
    /// The holder of the lease, if it is another daemon.
    pub lease_holder: Option<String>,
    /// When the role last changed since this process started, in milliseconds of `Now::boot_ms`.
    pub role_since_ms: u64,
    /// Recovery points that this daemon has taken.
    #[serde(default)]
    pub points: Points,
    /// The older recovery points.
    #[serde(default)]
    pub history: SeenHistory,
    /// The comparison of the copy.
    #[serde(default)]
    pub comparing: Comparing,
    /// The fence of the site that the service has left.
    #[serde(default)]
    pub fence: StandingFence,
    /// Whether the writes of an overwrite that was given up have been revoked.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub has_revoked: bool,
    /// The readings of both sites.
    #[serde(default)]
    pub sites: SiteReadings,
    /// The readings of the serving Nexus.
    #[serde(default)]
    pub health: SeenHealth,
    /// The readings of the public name.
    #[serde(default)]
    pub arrival: Arrival,
    /// The last verdict that receivers were notified of; none = no verdict since the start.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub announced: Option<Verdict>,
    /// What alerts are derived from.
    #[serde(default)]
    pub inputs: AlertInputs,
    /// When this replica was last elected, in milliseconds of `Now::boot_ms`.
    #[serde(default)]
    pub elected_ms: Option<u64>,
    /// By how much our clock has jumped since this replica began to follow, in milliseconds.
    #[serde(default)]
    pub clock_jumps_ms: u64,
    /// What was reported.
    #[serde(flatten)]
    pub alarms: Alarms,
}

impl WatchState {
    /// Before the first reading.
    pub fn new(rules: &PairPolicy, now: Now) -> Self {
        Self {
            seen: Observations::new(rules, now),
            verdict: Verdict::Suspect,
            verdict_since: now,
            hold: None,
            deferred_until: None,
            denied: None,
            missing: None,
            broken: Vec::new(),
            risks: Vec::new(),
            warned: BTreeMap::new(),
            route_ttl_s: None,
            lease_until_ms: None,
            lease_holder: None,
            role_since_ms: now.boot_ms,
            points: Points::default(),
            history: SeenHistory::default(),
            comparing: Comparing::default(),
            fence: StandingFence::default(),
            has_revoked: false,
            sites: SiteReadings::default(),
            health: SeenHealth::default(),
            arrival: Arrival::default(),
            announced: None,
            inputs: AlertInputs::default(),
            elected_ms: None,
            clock_jumps_ms: 0,
            alarms: Alarms::default(),
        }
    }

    /// Resets what a restart resets, except for what the probes have shown. Returns the clock jumps that no clock error includes.
    pub fn begin_leading(&mut self, now: Now) -> u64 {
        self.points = Points { healthy: self.points.healthy, ..Points::default() };
        self.history = SeenHistory::default();
        (self.inputs.paged, self.inputs.outage_reported) = Default::default();
        (self.fence, self.alarms) = Default::default();
        (self.lease_until_ms, self.lease_holder, self.role_since_ms) = (None, None, now.boot_ms);
        (self.deferred_until, self.denied) = (None, None);
        self.elected_ms = Some(now.boot_ms);
        std::mem::take(&mut self.clock_jumps_ms)
    }

    /// Makes every probe begin anew, as after a start.
    pub fn forget_readings(&mut self, rules: &PairPolicy, now: Now) {
        self.seen = Observations::new(rules, now);
        self.inputs.probes.clear();
        self.inputs.first_held_ms = None;
        self.hold = None;
    }

    /// Applies a reload. Signals are kept if the probes are unchanged. A hold-down continues only if the new policy
    /// does not shorten it (S5).
    pub fn reloaded(mut self, before: &PairPolicy, rules: &PairPolicy, now: Now) -> Self {
        if (&before.probes, &before.witnesses, &before.aims) != (&rules.probes, &rules.witnesses, &rules.aims) {
            self.forget_readings(rules, now);
            self.warned.clear();
        }
        if before.images != rules.images {
            (self.points.requested_ms, self.points.problem, self.points.failing_since) = (None, None, None);
        }
        if rules.hold_down < before.hold_down || before.at_least != rules.at_least || before.of != rules.of {
            self.hold = None;
        }
        self
    }
}
