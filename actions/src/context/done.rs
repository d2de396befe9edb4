//! The result of a step that succeeded.

use understudy_core::{Doubt, Finding, StepResult};

/// The result of a step that succeeded, as it was read back.
#[derive(Debug, Default)]
pub struct StepDone {
    /// For the report.
    pub detail: String,
    /// For other steps.
    pub finding: Finding,
    /// What a check has doubted, and nobody has accepted.
    pub doubts: Vec<Doubt>,
}

impl StepDone {
    /// Only a sentence for the report.
    pub fn with_detail(detail: impl Into<String>) -> Self {
        Self::finding(detail, Finding::Nothing)
    }

    /// A sentence for the report, and what other steps need.
    pub fn finding(detail: impl Into<String>, finding: Finding) -> Self {
        Self { detail: detail.into(), finding, doubts: Vec::new() }
    }
}

impl From<StepDone> for StepResult {
    fn from(StepDone { detail, finding, doubts }: StepDone) -> Self {
        if doubts.is_empty() { StepResult::Done { detail, finding } } else { StepResult::Doubted { detail, doubts } }
    }
}
