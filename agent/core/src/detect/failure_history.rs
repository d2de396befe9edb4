//! Tracks the failures that users would see at each probe, and the other inputs of alerts.
//!
//! A signal decides about a failover, so it needs consecutive, conclusive readings. For an alert every failure counts,
//! including a service that works only intermittently. Start reading at [`FailureHistory::count_failure`].

use std::collections::BTreeMap;
use std::time::Duration;

use serde::{Deserialize, Serialize};

use crate::model::{AlertKind, Now, PageKind, ProbeFault, ProbePolicy, Problem, RunId, Site, millis};

/// The recent failures of one probe.
#[derive(Debug, Clone, PartialEq, Default, Serialize, Deserialize)]
pub(crate) struct FailureHistory {
    /// The failed time minus half the successful time. It grows while more than a third of the readings fail.
    failed_ms: u64,
    /// For how long `failed_ms` has not been 0.
    troubled_ms: u64,
    /// Separate series of failures since `failed_ms` was last 0.
    #[serde(rename = "spells")]
    failure_series: u32,
    /// The number of consecutive successful readings, and their time span.
    pub worked: (u32, u64),
    /// When the last reading that counted began, in milliseconds of `Now::boot_ms`.
    counted_ms: Option<u64>,
    /// The first failure since it was last healthy.
    pub since: Option<Now>,
    /// The last failure since then.
    pub fault: Option<ProbeFault>,
    /// When the reading of that failure began, in milliseconds of `Now::boot_ms`.
    #[serde(default)]
    pub failed_at_ms: u64,
    /// It has failed for long enough to open an alert.
    pub failing: bool,
    /// It has worked for long enough to end an alert.
    pub healthy: bool,
    /// Whether its last reading outside an outage was Up, and not inconclusive; none if there was no such reading.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub was_conclusive: Option<bool>,
}

impl FailureHistory {
    /// The time span that a reading covers; none if a later reading was already counted.
    pub fn time_covered(&mut self, probe: &ProbePolicy, started_ms: u64) -> Option<u64> {
        let gap = self.counted_ms.map_or(Some(millis(probe.period)), |last| started_ms.checked_sub(last))?;
        self.counted_ms = Some(started_ms);
        Some(gap.min(millis(probe.period)))
    }

    /// - `threshold`: how long the probe must fail before it counts as failing.
    /// - `at_most`: how long it may fail intermittently, however slowly the failures add up.
    pub fn count_failure(&mut self, fault: ProbeFault, ms: u64, [threshold, at_most]: [Duration; 2], now: Now) {
        if self.worked.0 > 0 || self.failure_series == 0 {
            self.failure_series = self.failure_series.saturating_add(1);
        }
        (self.worked, self.healthy, self.fault) = ((0, 0), false, Some(fault));
        self.since.get_or_insert(now);
        self.failed_ms = (self.failed_ms + ms).min(millis(threshold));
        self.troubled_ms = self.troubled_ms.saturating_add(ms);
        self.failing |= self.failed_ms == millis(threshold) || self.troubled_ms >= millis(at_most.max(threshold));
    }

    /// A single outage ends after `rise` readings. After repeated failures, the probe must work for `threshold`.
    pub fn count_success(&mut self, rise: u32, ms: u64, threshold: Duration) {
        let readings = self.worked.0.saturating_add(1).min(rise);
        let worked_ms = self.worked.1 + ms;
        self.worked = (readings, worked_ms.min(millis(threshold)));
        self.failed_ms = self.failed_ms.saturating_sub(ms / 2);
        self.troubled_ms = self.troubled_ms.saturating_add(ms);
        if self.failed_ms == 0 {
            (self.failure_series, self.troubled_ms) = (0, 0);
        }
        if readings >= rise && (self.failure_series <= 1 || worked_ms >= millis(threshold)) {
            if self.failing {
                // A single further failure must not open a new alert.
                (self.failed_ms, self.troubled_ms) = (self.failed_ms / 2, 0);
            }
            (self.failing, self.healthy, self.since, self.fault) = (false, true, None, None);
        }
    }

    /// Whether failures and successes alternate. One brief recovery at the start of an outage does not count.
    pub fn is_intermittent(&self) -> bool {
        self.failure_series > 2
    }
}

/// The inputs of alerts, apart from signals and durable state. No run is started on them.
#[derive(Debug, Clone, PartialEq, Default, Serialize, Deserialize)]
pub(crate) struct AlertInputs {
    /// Indexed like the probes in the policy.
    pub probes: Vec<FailureHistory>,
    /// The site that received the traffic while `probes` were counted.
    pub serving: Option<Site>,
    /// Since when each problem has been present that is reported only after a delay.
    #[serde(default)]
    pub timers: BTreeMap<Problem, Now>,
    /// The kinds and subjects of the problems that this process has paged.
    #[serde(default)]
    pub paged: Vec<(AlertKind, String)>,
    /// Whether the open run has waited too long for its lease or for another pair; none = it waits for neither.
    #[serde(default)]
    pub is_wait_reported: Option<bool>,
    /// Whether a preflight has finished since the daemon started.
    #[serde(rename = "tried")]
    pub preflight_done: bool,
    /// The text of the last page of each kind.
    pub pages: Vec<(PageKind, String)>,
    /// Pages about one-time events that have not become alerts yet.
    #[serde(rename = "remarks")]
    pub one_time_pages: Vec<(PageKind, String)>,
    /// Why the route does not decide which site is active.
    pub route: Option<String>,
    /// When a hold-down was last running, in milliseconds of `Now::boot_ms`.
    #[serde(default)]
    pub held_ms: Option<u64>,
    /// When the first hold-down since the last sign of life began.
    #[serde(default)]
    pub first_held_ms: Option<u64>,
    /// Whether a page or a request has reported this outage since the start.
    pub outage_reported: bool,
    /// When the alerts, the copy's age and the text of the outage were brought up to date, in milliseconds of `Now::boot_ms`.
    pub reviewed_ms: u64,
    pub copy_reviewed_ms: u64,
    pub outage_reviewed_ms: u64,
    /// The run that the last page about a stuck run was for.
    pub stuck_run: Option<RunId>,
}

impl AlertInputs {
    /// The time since the first good reading of the probe that has recovered last, at the moment when its alert ends.
    pub fn up_for_ms(&self, probes: &[ProbePolicy]) -> u64 {
        let voters = probes.iter().zip(&self.probes).filter(|(probe, _)| probe.votes && probe.site == Site::Remote);
        voters.map(|(probe, one)| one.worked.1.saturating_sub(millis(probe.period))).min().unwrap_or(0)
    }

    /// The text of the last page of this kind.
    pub fn last_page(&self, kind: PageKind) -> Option<&str> {
        self.pages.iter().find(|(of, _)| *of == kind).map(|(_, text)| text.as_str())
    }
}
