//! How a step ended, and what it found out.

use serde::{Deserialize, Serialize};

use super::approval::Consent;
use super::doubt::Doubt;
use super::mirror::{ImagePoint, MirrorFacts};
use super::reading::Reading;

/// How an attempt of a step ended.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum StepResult {
    /// It succeeded, and the effect was read back.
    Done {
        /// For the report.
        detail: String,
        /// For other steps.
        finding: Finding,
    },
    /// A check has found no damage, but doubts that nobody has accepted. A preparation goes on to its approval request, which
    /// names them. Any other run stops at the step.
    Doubted {
        /// What was found to be right, for the report.
        detail: String,
        /// The doubts.
        doubts: Vec<Doubt>,
    },
    /// It failed.
    Failed {
        /// The class of the failure.
        failure: Failure,
        /// The message for operators.
        message: String,
        /// The cause, where the core must know it.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        fault: Option<StepFault>,
    },
}

impl StepResult {
    /// A failure whose cause changes no decision.
    pub fn failed(failure: Failure, message: impl Into<String>) -> Self {
        Self::Failed { failure, message: message.into(), fault: None }
    }
}

/// The causes of a failed step that change a decision or the advice.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, schemars::JsonSchema)]
#[serde(rename_all = "snake_case")]
pub enum StepFault {
    /// The Nexus that would start is older than its data.
    OlderNexus,
    /// It may be older: no pod shows which version its operator starts. The message says how to confirm that.
    UnknownOperator,
}

/// The class of a failure, which decides what happens next.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Failure {
    /// Nothing happened; trying again is safe.
    Transient,
    /// It is unknown whether it took effect. The next attempt starts by reading the actual state.
    Unknown,
    /// A retry will not help; an operator must act.
    Permanent,
    /// The data is damaged. It takes other data, or a repair by hand.
    Damaged,
    /// For a promotion: no attempt of this run has started one, because a precondition expired first (the recheck, the
    /// lease or a reading). The recheck is repeated before the next attempt.
    NotBegun,
    /// For a promotion: no attempt of this run has started one, and an operator must examine an obstacle. The run can
    /// still be cancelled.
    Refused,
}

/// The output of a step that other steps need.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Finding {
    /// Nothing that others need.
    #[default]
    Nothing,
    /// From [`crate::model::Step::Fence`].
    Fence(FenceOutcome),
    /// From [`crate::model::Step::ConsistencyPoint`].
    Mirror(MirrorFacts),
    /// From [`crate::model::Step::Verify`]: the path of the nonce artifact that proves which site answers.
    Nonce(String),
    /// From a recheck: its readings, one for each quorum probe.
    Rechecked(Vec<RecheckReading>),
    /// From [`crate::model::Step::Clone`]: the contents of the clone, one entry for each image.
    Cloned(Vec<ImagePoint>),
}

/// A reading that a recheck is based on.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct RecheckReading {
    /// The probe.
    pub probe: String,
    /// The result.
    pub reading: Reading,
    /// When the reading began, in milliseconds of `Now::boot_ms`; none = never.
    pub started_ms: Option<u64>,
    /// How long it took, in milliseconds.
    #[serde(default)]
    pub latency_ms: u32,
}

/// How the fence ended.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, schemars::JsonSchema)]
#[serde(rename_all = "snake_case")]
pub enum FenceOutcome {
    /// The remote site itself confirmed that nothing there can write.
    Confirmed {
        /// What was read.
        how: String,
        /// When, in milliseconds since the Unix epoch.
        at_wall_ms: i64,
    },
    /// The remote site did not answer.
    Unconfirmed {
        /// What was tried.
        why: String,
    },
}

/// Why a forced promote may follow the fence (S6).
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum FenceProof {
    /// The remote site itself showed that nothing there can write.
    Confirmed,
    /// The remote site did not answer, and a witness outside the standby says that it is down.
    Witnessed {
        /// Its name.
        witness: String,
    },
    /// An operator explicitly accepted the unconfirmed fence.
    Accepted(Consent),
}
