//! How a step ended, and what it found out.

use serde::{Deserialize, Serialize};

use super::approval::Consent;
use super::mirror::{ImagePoint, MirrorFacts};
use super::reading::Reading;

/// How a try of a step ended.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum StepResult {
    /// Read back from the world.
    Done {
        /// For the report.
        detail: String,
        /// For other steps.
        finding: Finding,
    },
    /// It did not come about.
    Failed {
        /// What may be done about it.
        failure: Failure,
        /// For people.
        message: String,
    },
}

/// Why a failed try failed, as far as the next move depends on it.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Failure {
    /// Nothing happened; trying again is safe.
    Transient,
    /// We do not know whether it happened: the next try begins by reading the world.
    Unknown,
    /// Trying again will not help; an operator must look.
    Permanent,
    /// Of a promote: no try of this run has ever begun one, and what it was to rest on did not hold until it could: the
    /// recheck, the lease, a look. The recheck comes first.
    NotBegun,
    /// Of a promote: no try of this run has ever begun one, and something stands against it that an operator must
    /// see. The way back is open still.
    Refused,
}

/// What a step found out, as far as others need it.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Finding {
    /// Nothing that others need.
    #[default]
    Nothing,
    /// Of [`crate::model::Step::Fence`].
    Fence(FenceOutcome),
    /// Of [`crate::model::Step::ConsistencyPoint`].
    Mirror(MirrorFacts),
    /// Of [`crate::model::Step::Verify`]: the path of the nonce artifact that proves which site answers.
    Nonce(String),
    /// Of a recheck: the readings it rests on, one a probe of the quorum.
    Rechecked(Vec<Look>),
    /// Of [`crate::model::Step::Clone`]: what it holds, one entry an image.
    Cloned(Vec<ImagePoint>),
}

/// A reading that a recheck rests on.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Look {
    /// The probe.
    pub probe: String,
    /// What it said.
    pub reading: Reading,
    /// When the look began, in milliseconds of `Now::boot_ms`; none = never.
    pub started_ms: Option<u64>,
    /// How long it took, in milliseconds.
    #[serde(default)]
    pub latency_ms: u32,
}

/// How the fence ended.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, schemars::JsonSchema)]
#[serde(rename_all = "snake_case")]
pub enum FenceOutcome {
    /// Nothing at the remote site can write any more, and that site itself said so.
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
    /// Somebody accepted it by name.
    Accepted(Consent),
}
