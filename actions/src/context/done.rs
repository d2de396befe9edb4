//! The result of a step that succeeded.

use understudy_core::{Finding, StepResult};

/// The result of a step that succeeded, as it was read back.
#[derive(Debug, Default)]
pub struct StepDone {
    /// For the report.
    pub detail: String,
    /// For other steps.
    pub finding: Finding,
}

impl StepDone {
    /// Only a sentence for the report.
    pub fn with_detail(detail: impl Into<String>) -> Self {
        Self { detail: detail.into(), finding: Finding::Nothing }
    }

    /// A sentence for the report, and what other steps need.
    pub fn finding(detail: impl Into<String>, finding: Finding) -> Self {
        Self { detail: detail.into(), finding }
    }
}

impl From<StepDone> for StepResult {
    fn from(done: StepDone) -> Self {
        StepResult::Done { detail: done.detail, finding: done.finding }
    }
}
