//! What the report of a period says, as data. Points in time are milliseconds since the Unix epoch.

use std::collections::BTreeMap;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use understudy_core::{
    Answer, Authority, Ending, PairName, ProtectionState, Purpose, RequestId, RunId, RunKind, SiteNames,
};

use crate::store::report::Results;

/// The length of a day in UTC.
pub const DAY_MS: i64 = 86_400_000;

/// The report of a month or a year.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, JsonSchema)]
pub struct PeriodReport {
    /// `2026` or `2026-11`.
    pub period: String,
    /// The start of the period.
    pub from_wall_ms: i64,
    /// Its end, or the time of the report if that is earlier.
    pub to_wall_ms: i64,
    /// The first and the last record of the period.
    pub journal: Option<[RecordRef; 2]>,
    /// The pairs that were configured in the period.
    pub pairs: Vec<PairPeriod>,
}

/// A record of the journal.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct RecordRef {
    /// The sequence number of the record.
    pub seq: u64,
    /// Its SHA-256, which covers all earlier records too.
    pub hash: String,
}

/// The period of one pair.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, JsonSchema)]
pub struct PairPeriod {
    /// The name of the pair.
    pub pair: PairName,
    /// The names of its sites.
    pub sites: SiteNames,
    /// What it is there for.
    pub purpose: Purpose,
    /// Milliseconds in each state.
    pub time_ms: BTreeMap<ProtectionState, u64>,
    /// Milliseconds of the period in which the daemon did not run, or did not have the pair.
    pub unobserved_ms: u64,
    /// Each day on which the pair was configured.
    pub days: Vec<Day>,
    /// The outages that lasted into the period or began in it.
    pub outages: Vec<Outage>,
    /// The runs that began in it.
    pub runs: Vec<RunSummary>,
    /// The answers to approval requests.
    pub approvals: Vec<Approval>,
    /// How many outages, runs and approvals are left out because their list is full.
    pub omitted: u64,
}

/// One day in UTC.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Day {
    /// The start of the day.
    pub wall_ms: i64,
    /// Milliseconds in each state.
    pub time_ms: BTreeMap<ProtectionState, u64>,
    /// Milliseconds in which the daemon did not run.
    pub unobserved_ms: u64,
    /// The highest possible loss while the active site was up, in milliseconds.
    pub max_loss_ms: Option<u64>,
    /// `rpo_max` at that moment.
    pub rpo_max_ms: Option<u64>,
}

/// A time in which users were not served.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Outage {
    /// The record that opened its alert.
    pub seq: u64,
    /// The site that was down.
    pub site: String,
    /// What was down.
    #[serde(default)]
    pub cause: String,
    /// The start of the outage.
    pub at_wall_ms: i64,
    /// Its length, which is the time to recover if a failover has ended it; null while it lasts.
    pub took_ms: Option<u64>,
}

/// A run.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct RunSummary {
    /// The record that started it.
    pub seq: u64,
    /// The name of the run.
    pub run: RunId,
    /// The kind of the run.
    pub kind: RunKind,
    /// Who started it.
    pub authority: Authority,
    /// The person who approved or started it.
    pub approver: Option<String>,
    /// The start of the run.
    pub at_wall_ms: i64,
    /// Its length; null while it is open.
    pub took_ms: Option<u64>,
    /// How it ended.
    pub ending: Option<Ending>,
    /// Whether the old site did not confirm its fence.
    pub unfenced: bool,
    /// Whether it is an inspection that copies lost files back to the active site.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub recovers: bool,
    /// From its start until Nexus was ready on a clone.
    pub ready_after_ms: Option<u64>,
    /// Targets and results of a failover or a drill.
    pub targets: Option<Results>,
}

/// An answer to an approval request.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Approval {
    /// The sequence number of the approval's record.
    pub seq: u64,
    /// The request.
    pub request: RequestId,
    /// When it was answered.
    pub at_wall_ms: i64,
    /// Who answered, as the journal has it.
    pub by: String,
    /// The answer.
    pub answer: Answer,
}

impl PairPeriod {
    /// The share of the time in which it was protected or up, in hundredths of a percent, rounded down.
    #[must_use]
    pub fn good_share(&self) -> u64 {
        self.good_ms() * 10_000 / self.total_ms().max(1)
    }

    /// The [`uptime`] of a watched service, or else the share of the observed time in which it was protected.
    #[must_use]
    pub fn headline_share(&self) -> Option<u64> {
        if self.purpose == Purpose::Watch {
            uptime(&self.days)
        } else {
            (self.good_ms() * 10_000).checked_div(self.time_ms.values().sum())
        }
    }

    /// The time in which it was protected or up.
    #[must_use]
    pub fn good_ms(&self) -> u64 {
        self.time_ms.iter().filter(|(state, _)| state.is_good()).map(|(_, ms)| ms).sum()
    }

    /// The time that the report covers.
    #[must_use]
    pub fn total_ms(&self) -> u64 {
        self.time_ms.values().sum::<u64>() + self.unobserved_ms
    }
}

/// In hundredths of a percent of the time in which a watched service was known to be up or down. None without such time.
#[must_use]
pub fn uptime(days: &[Day]) -> Option<u64> {
    let time_ms = |state| days.iter().filter_map(|day| day.time_ms.get(&state)).sum::<u64>();
    let up_ms = time_ms(ProtectionState::Up);
    (up_ms * 10_000).checked_div(up_ms + time_ms(ProtectionState::Down))
}
