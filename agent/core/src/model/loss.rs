//! How much a failover may lose (S8).

use std::time::Duration;

use serde::{Deserialize, Serialize};

use super::mirror::ImagePoint;
use super::time::{millis, signed};

/// How much a forced promote may lose.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, schemars::JsonSchema)]
#[serde(rename_all = "snake_case")]
pub enum LossBound {
    /// At most this much, in milliseconds.
    AtMost(u64),
    /// The loss is unknown, which closes the RPO gate.
    Infinite,
}

impl LossBound {
    /// Whether the bound is within `limit`.
    #[must_use]
    pub fn within(self, limit: Duration) -> bool {
        matches!(self, LossBound::AtMost(ms) if ms <= millis(limit))
    }

    /// Whether the bound is greater than `other`.
    #[must_use]
    pub fn exceeds(self, other: LossBound) -> bool {
        match (self, other) {
            (LossBound::AtMost(a), LossBound::AtMost(b)) => a > b,
            (LossBound::Infinite, LossBound::AtMost(_)) => true,
            (_, LossBound::Infinite) => false,
        }
    }
}

impl std::fmt::Display for LossBound {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match self {
            LossBound::AtMost(ms) => write!(f, "{}.{} s", ms / 1000, ms % 1000 / 100),
            LossBound::Infinite => f.write_str("unknown"),
        }
    }
}

/// `--accept-loss unknown` or `unlimited`: accepts any loss. With mirrored images it requires a reason.
pub const ANY_LOSS: u64 = u64::MAX;

/// What the loss bound is made of.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct LossTerms {
    /// The last instant at which the remote site may have acknowledged a write, in milliseconds since the Unix epoch.
    pub end_wall_ms: i64,
    /// Now, by our clock.
    pub now_wall_ms: i64,
    /// How far the remote clock and ours may differ; none = never measured.
    pub clock_error_ms: Option<u64>,
    /// What a block snapshot of a running Nexus lacks.
    pub writeback_ms: u64,
}

/// `end − source time of the oldest point + clock error + write-back window` (S8). Anything unknown makes it infinite.
#[must_use]
pub fn loss_bound(points: &[ImagePoint], terms: LossTerms) -> LossBound {
    let Some(clock_error) = terms.clock_error_ms else { return LossBound::Infinite };
    if points.is_empty() {
        return LossBound::Infinite;
    }
    let mut oldest = i64::MAX;
    for point in points {
        let Some(at) = point.source_time_ms else { return LossBound::Infinite };
        // A clock was changed since, so the time of the snapshot is unknown.
        if at > terms.now_wall_ms.saturating_add(signed(clock_error)) {
            return LossBound::Infinite;
        }
        oldest = oldest.min(at);
    }
    let age = u64::try_from(terms.end_wall_ms.saturating_sub(oldest)).unwrap_or(0);
    LossBound::AtMost(age.saturating_add(clock_error).saturating_add(terms.writeback_ms))
}

/// How far the consistency points of several images lie apart; none while one is unknown.
#[must_use]
pub fn skew_ms(points: &[ImagePoint]) -> Option<u64> {
    let mut oldest = i64::MAX;
    let mut newest = i64::MIN;
    for point in points {
        let at = point.source_time_ms?;
        oldest = oldest.min(at);
        newest = newest.max(at);
    }
    Some(u64::try_from(newest.saturating_sub(oldest)).unwrap_or(0))
}

/// The bound after `ttl` has passed without new information. This is what an approver accepts.
#[must_use]
pub fn bound_after(bound: LossBound, ttl: Duration) -> LossBound {
    match bound {
        LossBound::AtMost(ms) => LossBound::AtMost(ms.saturating_add(millis(ttl))),
        LossBound::Infinite => LossBound::Infinite,
    }
}
