//! What users experience at one probe, and what else alerts are derived from.
//!
//! A signal decides about a failover, so it needs consecutive, conclusive readings. For people any failure counts, and so
//! does a service that works only now and then. Start reading at [`Experience::count_failure`].

use std::time::Duration;

use serde::{Deserialize, Serialize};

use crate::model::{AlertKind, Now, PageKind, ProbeFault, ProbePolicy, Site, millis};

/// The recent failures of one probe.
#[derive(Debug, Clone, PartialEq, Default, Serialize, Deserialize)]
pub(crate) struct Experience {
    /// Time that failed, less half the time that worked: it grows while more than a third of the readings fail.
    failed_ms: u64,
    /// For how long `failed_ms` has not been 0.
    troubled_ms: u64,
    /// Separate runs of failures since `failed_ms` was 0.
    spells: u32,
    /// Consecutive readings that worked, and for how long.
    pub worked: (u32, u64),
    /// When the last reading that counted began, in milliseconds of `Now::boot_ms`.
    counted_ms: Option<u64>,
    /// The first failure since it was last healthy.
    pub since: Option<Now>,
    /// The last failure since then.
    pub fault: Option<ProbeFault>,
    /// It has failed for long enough to tell people.
    pub failing: bool,
    /// It has worked for long enough to end an alert.
    pub healthy: bool,
}

impl Experience {
    /// The time that a reading stands for; none if a later one was counted already.
    pub fn time_covered(&mut self, probe: &ProbePolicy, started_ms: u64) -> Option<u64> {
        let gap = self.counted_ms.map_or(Some(millis(probe.period)), |last| started_ms.checked_sub(last))?;
        self.counted_ms = Some(started_ms);
        Some(gap.min(millis(probe.period)))
    }

    /// - `patience`: for how long it must fail.
    /// - `at_most`: for how long it may fail by turns, however slowly that adds up.
    pub fn count_failure(&mut self, fault: ProbeFault, ms: u64, [patience, at_most]: [Duration; 2], now: Now) {
        if self.worked.0 > 0 || self.spells == 0 {
            self.spells = self.spells.saturating_add(1);
        }
        (self.worked, self.healthy, self.fault) = ((0, 0), false, Some(fault));
        self.since.get_or_insert(now);
        self.failed_ms = (self.failed_ms + ms).min(millis(patience));
        self.troubled_ms = self.troubled_ms.saturating_add(ms);
        self.failing |= self.failed_ms == millis(patience) || self.troubled_ms >= millis(at_most.max(patience));
    }

    /// One outage ends with `rise` readings. What failed repeatedly must work for as long as `patience`.
    pub fn count_success(&mut self, rise: u32, ms: u64, patience: Duration) {
        let (readings, worked_ms) = (self.worked.0.saturating_add(1).min(rise), self.worked.1 + ms);
        self.worked = (readings, worked_ms.min(millis(patience)));
        self.failed_ms = self.failed_ms.saturating_sub(ms / 2);
        self.troubled_ms = self.troubled_ms.saturating_add(ms);
        if self.failed_ms == 0 {
            (self.spells, self.troubled_ms) = (0, 0);
        }
        if readings >= rise && (self.spells <= 1 || worked_ms >= millis(patience)) {
            if self.failing {
                // One more failed reading is no new outage.
                (self.failed_ms, self.troubled_ms) = (self.failed_ms / 2, 0);
            }
            (self.failing, self.healthy, self.since, self.fault) = (false, true, None, None);
        }
    }

    /// Whether it fails and works by turns. An outage may well begin with one stutter.
    pub fn is_intermittent(&self) -> bool {
        self.spells > 2
    }
}

/// What alerts are derived from, beside signals and durable state. No decision about a run reads it.
#[derive(Debug, Clone, PartialEq, Default, Serialize, Deserialize)]
pub(crate) struct AlertInputs {
    /// By the probe's place in the policy.
    pub probes: Vec<Experience>,
    /// The site that users were routed to while those were counted.
    pub serving: Option<Site>,
    /// Since when the cause of an alert holds that has to last before it is one.
    pub pending: Vec<(AlertKind, Now)>,
    /// What probes have warned of last, by their names; none = nothing.
    pub warned: Vec<(String, Option<String>)>,
    /// Whether a trial of the failover has ended since the start.
    pub tried: bool,
    /// The text of the last page of each kind.
    pub pages: Vec<(PageKind, String)>,
    /// Pages about something that happened once, until they are alerts.
    pub remarks: Vec<(PageKind, String)>,
    /// Why the route does not decide which site is active.
    pub route: Option<String>,
    /// Whether a page or a request has reported this outage since the start.
    pub outage_reported: bool,
    /// When the alerts, the copy's age and the text of the outage were brought up to date, in milliseconds of `Now::boot_ms`.
    pub reviewed_ms: u64,
    pub copy_reviewed_ms: u64,
    pub outage_reviewed_ms: u64,
}

impl AlertInputs {
    /// The text of the last page of this kind.
    pub fn last_page(&self, kind: PageKind) -> Option<&str> {
        self.pages.iter().find(|(of, _)| *of == kind).map(|(_, text)| text.as_str())
    }

    /// Since when the cause of `kind` has held without a break; none = it does not hold.
    pub fn held_since(&mut self, kind: AlertKind, holds: bool, now: Now) -> Option<Now> {
        let known = self.pending.iter().find(|(of, _)| *of == kind).map(|(_, since)| *since);
        match (holds, known) {
            (true, None) => self.pending.push((kind, now)),
            (false, Some(_)) => self.pending.retain(|(of, _)| *of != kind),
            _ => {}
        }
        holds.then(|| known.unwrap_or(now))
    }
}
