//! The evidence for a decision.

use serde::{Deserialize, Serialize};

use super::mirror::ImagePoint;
use super::reading::Reading;
use super::verdict::Verdict;

/// The state of a signal, without the details that change with every reading.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, schemars::JsonSchema)]
pub struct SignalEvidence {
    /// The probe's name.
    pub name: String,
    /// Its state; the reason is that of the last transition.
    pub state: Reading,
    /// When it took that state, in milliseconds since the Unix epoch.
    pub since_wall_ms: i64,
}

/// The evidence for a decision. It is stable while the situation is, so that an approval can be bound to it (S2).
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, schemars::JsonSchema)]
pub struct Evidence {
    /// The verdict.
    pub verdict: Verdict,
    /// When the hold-down began, in milliseconds since the Unix epoch.
    pub down_since_wall_ms: i64,
    /// Every signal of the quorum.
    pub signals: Vec<SignalEvidence>,
    /// What a promote would leave.
    pub points: Vec<ImagePoint>,
    /// Digest of the configuration.
    pub config_digest: String,
}
