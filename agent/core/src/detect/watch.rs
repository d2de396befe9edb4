//! What is known of a pair by watching it. A restart begins it anew (S5).

use serde::{Deserialize, Serialize};

use super::alarms::Alarms;
use super::experience::AlertInputs;
use super::observations::Observations;
use crate::model::{Now, PairPolicy, Verdict};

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

/// What is known of recovery points that this daemon has taken.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
pub(crate) struct Points {
    /// When the last one was ordered, in milliseconds of `Now::boot_ms`.
    pub ordered_ms: Option<u64>,
    /// It is being taken.
    pub under_way: bool,
    /// Why it could not be taken.
    pub problem: Option<String>,
}

/// What was seen of a pair, and what follows from it.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub(crate) struct WatchState {
    /// Probes, witnesses and the mirror.
    #[serde(rename = "signs")]
    pub seen: Observations,
    /// What we believe of the active site.
    pub verdict: Verdict,
    /// Since when.
    pub verdict_since: Now,
    /// The hold-down that is running, or complete.
    pub hold: Option<Hold>,
    /// What the standby site lacks to take over; none = not checked yet.
    pub missing: Option<Vec<String>>,
    /// What a failover would stop at, as it was tried last.
    #[serde(default)]
    pub broken: Vec<String>,
    /// The TTL of the route in seconds, as it was read last.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub route_ttl_s: Option<u64>,
    /// Until when the lease is ours, in milliseconds of `Now::boot_ms`.
    pub lease_until_ms: Option<u64>,
    /// Who holds the lease, if not we.
    pub lease_holder: Option<String>,
    /// When the role changed last in the life of this process, in milliseconds of `Now::boot_ms`.
    pub role_since_ms: u64,
    /// Recovery points that this daemon has taken.
    #[serde(default)]
    pub points: Points,
    /// What alerts are derived from.
    #[serde(default)]
    pub inputs: AlertInputs,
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
            missing: None,
            broken: Vec::new(),
            route_ttl_s: None,
            lease_until_ms: None,
            lease_holder: None,
            role_since_ms: now.boot_ms,
            points: Points::default(),
            inputs: AlertInputs::default(),
            alarms: Alarms::default(),
        }
    }

    /// The same under other rules. Signals stay if the probes do; a hold-down goes on only if it does not become shorter
    /// by it (S5).
    pub fn under(mut self, before: &PairPolicy, rules: &PairPolicy, now: Now) -> Self {
        if (&before.probes, &before.witnesses, &before.aims) != (&rules.probes, &rules.witnesses, &rules.aims) {
            self.seen = Observations::new(rules, now);
            self.inputs.probes.clear();
            self.hold = None;
        }
        if rules.hold_down < before.hold_down || before.at_least != rules.at_least || before.of != rules.of {
            self.hold = None;
        }
        self
    }
}
