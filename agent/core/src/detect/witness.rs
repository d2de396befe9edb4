//! The last report of a witness.

use serde::{Deserialize, Serialize};

use crate::model::{Domain, Now, Reading, Speaker, WitnessReport, WitnessSays};

/// The last report of a witness, and what follows from it.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub(crate) struct WitnessState {
    /// When the last query began.
    pub last_started_ms: Option<u64>,
    /// Its last report.
    pub report: WitnessReport,
    /// Since when it has reported Down in two domains without a break. None if it does not, or if it does not count as
    /// the third site that it is configured as ([`Observations::not_a_third_site`](super::observations::Observations)).
    pub down_since_ms: Option<u64>,
    /// When it last saw the remote site up.
    pub saw_life_ms: Option<u64>,
    /// The identity in its last answer; none if the answer had none.
    #[serde(default)]
    pub speaker: Option<Speaker>,
}

impl WitnessState {
    pub fn new() -> Self {
        Self {
            last_started_ms: None,
            report: WitnessReport::Absent { why: "not heard yet".into() },
            down_since_ms: None,
            saw_life_ms: None,
            speaker: None,
        }
    }

    /// Records who sent `report`. A missing or late answer changes nothing.
    pub fn set_speaker(&mut self, started_ms: u64, report: &WitnessReport, speaker: Option<Speaker>) {
        let is_silence = matches!(report, WitnessReport::Absent { .. }) && speaker.is_none();
        let is_late = self.last_started_ms.is_some_and(|last| started_ms < last);
        if !is_silence && !is_late {
            self.speaker = speaker;
        }
    }

    pub fn take(&mut self, started_ms: u64, report: WitnessReport) {
        // A sign of life counts however late it arrives (S4).
        if reports_up(&report) {
            self.saw_life_ms = self.saw_life_ms.max(Some(started_ms));
        }
        if self.last_started_ms.is_some_and(|last| started_ms < last) {
            return;
        }
        self.last_started_ms = Some(started_ms);
        self.down_since_ms = if says_down(&report) { self.down_since_ms.or(Some(started_ms)) } else { None };
        self.report = report;
    }

    /// Its report, reduced to what decisions depend on.
    pub fn says(&self) -> WitnessSays {
        match &self.report {
            WitnessReport::Absent { .. } => WitnessSays::Absent,
            WitnessReport::Blind => WitnessSays::Blind,
            sees if reports_up(sees) => WitnessSays::Alive,
            WitnessReport::Sees { .. } if self.down_since_ms.is_some() => WitnessSays::Down,
            WitnessReport::Sees { .. } => WitnessSays::Unsure,
        }
    }

    /// Whether it reads as many domains as a report of Down needs.
    pub fn reads_enough(&self) -> bool {
        has_two_domains(&self.report, |reading| reading.is_up() || reading.is_down())
    }

    /// Silence makes a witness absent.
    pub fn expire(&mut self, fresh_ms: u64, now: Now) {
        if self.last_started_ms.is_some_and(|last| now.boot_ms.saturating_sub(last) > fresh_ms) {
            self.report = WitnessReport::Absent { why: "silent".into() };
            self.down_since_ms = None;
        }
    }
}

/// Whether the witness finds `domain` of the remote site Up.
pub(crate) fn sees_up(report: &WitnessReport, domain: Domain) -> bool {
    matches!(report, WitnessReport::Sees { domains } if domains.iter().any(|(d, reading)| *d == domain && reading.is_up()))
}

fn reports_up(report: &WitnessReport) -> bool {
    matches!(report, WitnessReport::Sees { domains } if domains.iter().any(|(_, reading)| reading.is_up()))
}

/// Whether it votes Down in at least two domains (S2), and sees no sign of life.
fn says_down(report: &WitnessReport) -> bool {
    !reports_up(report) && has_two_domains(report, Reading::is_down)
}

fn has_two_domains(report: &WitnessReport, counts: fn(Reading) -> bool) -> bool {
    let WitnessReport::Sees { domains } = report else { return false };
    let has = |wanted: &Domain| domains.iter().any(|(domain, reading)| domain == wanted && counts(*reading));
    Domain::ALL.into_iter().filter(has).count() >= 2
}
