//! The history of drills, apart from the last success.
//!
//! It is derived from the journal, so schedules survive a restart. Start reading at [`Drills`].

use serde::{Deserialize, Serialize};

use super::names::RunId;
use super::run::Run;

/// The history of a pair's drills. Times are in milliseconds since the Unix epoch.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct Drills {
    /// When the first recovery point arrived.
    pub first_point_wall_ms: Option<i64>,
    /// When the last drill ended, with any result.
    pub ended_wall_ms: Option<i64>,
    /// How many drills in a row failed or were cancelled.
    pub misses: u32,
    /// The last failure since the last success.
    pub failure: Option<DrillFailure>,
    /// The warnings of the last drill that succeeded.
    pub warnings: Vec<String>,
    /// What it could not prove.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub unproven: Option<String>,
    /// The version of the exported objects that a failover would use.
    pub exports: Option<String>,
    /// The container image of Nexus at the active site.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub image: Option<String>,
    /// Changes of those two that no successful drill has used.
    pub changes: Option<ExportChanges>,
}

/// A drill that failed.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, schemars::JsonSchema)]
pub struct DrillFailure {
    /// Its run.
    pub run: RunId,
    /// The step that failed, and its message.
    pub why: String,
}

impl DrillFailure {
    /// The failure of a drill, if one of its steps is stuck.
    pub fn of(run: &Run) -> Option<Self> {
        run.failure().map(|(step, message)| Self { run: run.id.clone(), why: format!("{step}: {message}") })
    }
}

/// When the exported objects changed, in milliseconds since the Unix epoch.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct ExportChanges {
    /// The first change.
    pub first_wall_ms: i64,
    /// The last one.
    pub last_wall_ms: i64,
    /// Whether the newest drill began after the last change.
    pub tried: bool,
}

impl Drills {
    /// Whether nothing is known.
    pub fn is_empty(&self) -> bool {
        *self == Self::default()
    }
}
