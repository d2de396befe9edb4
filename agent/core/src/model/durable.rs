//! What must outlive a restart, of one pair.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use super::alert::Alert;
use super::approval::Request;
use super::copies::Interrupted;
use super::drills::Drills;
use super::fence::OldSite;
use super::mirror::{Promoted, SourceTimes};
use super::names::{ImageName, RunId};
use super::recovery::RecoveryPoint;
use super::role::{Pause, Role};
use super::run::Run;
use super::time::Now;

/// What must outlive a restart, of one pair.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct DurablePair {
    /// Which place is active.
    pub role: Role,
    /// Raised on every change of role, with every run, and when we lead after another did.
    pub epoch: u64,
    /// The run under way, or the last one.
    pub run: Option<Run>,
    /// The run that was given up after its promote was begun: the pair is half-way until another run succeeds.
    #[serde(default)]
    pub half_way: Option<RunId>,
    /// What such runs have promoted: what was lost with it is lost, and a later run loses no more of these images (S8).
    #[serde(default)]
    pub promoted: Promoted,
    /// A pause in force.
    pub pause: Option<Pause>,
    /// When it was ordered.
    #[serde(default)]
    pub paused_at: Option<Now>,
    /// Automatic failover is blocked until an operator lifts it; the time is only shown.
    pub blocked_until_wall_ms: Option<i64>,
    /// How many requests were made.
    pub requests: u64,
    /// The open request.
    pub request: Option<Request>,
    /// Source times of the primary's snapshots.
    pub times: SourceTimes,
    /// The newest snapshot of each image whose time was learnt, or claimed, by a remote clock that was found to be
    /// wrong: what is said of it again makes it no younger.
    #[serde(default)]
    pub distrusted: BTreeMap<ImageName, u64>,
    /// How far the remote clock and ours may differ; none = never measured, or not since our own was set over a reboot.
    pub clock_error_ms: Option<u64>,
    /// Whether every probe was ever Up at once.
    pub seen_alive: bool,
    /// This site was the active one when the daemon was installed: nobody has moved the service here.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub at_home: bool,
    /// An operator has skipped a switch of the route: users may be led by something else, which nobody reads.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub route_skipped: bool,
    /// An operator declined a failover since the active site was last healthy: the next one needs approval too (S2).
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub denied: bool,
    /// When automatic failovers were decided, in milliseconds since the Unix epoch.
    pub automatic_wall_ms: Vec<i64>,
    /// A run has changed the role and the record that says so is missing: a crash came between the two.
    pub role_untold: bool,
    /// What fences have noted since everything at the remote site was Up the last time, by `STEP/KEY`: a later run
    /// must know it too. A pod that an earlier one deleted by force proves nothing by its absence (S6).
    #[serde(default)]
    pub fence_notes: BTreeMap<String, String>,
    /// What quiesces have noted since rbd-mirror was brought back the last time, by `STEP/KEY`: a run that was given
    /// up half-way leaves it to a later one to undo (S6).
    #[serde(default)]
    pub quiesce_notes: BTreeMap<String, String>,
    /// Copies that a quiesce has interrupted (X5).
    #[serde(default, skip_serializing_if = "Interrupted::is_empty")]
    pub interrupted: Interrupted,
    /// The newest recovery point that was seen complete at this site.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub point: Option<RecoveryPoint>,
    /// The last drill that has succeeded.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub drill: Option<Drill>,
    /// What else is known of drills.
    #[serde(default, skip_serializing_if = "Drills::is_empty")]
    pub drills: Drills,
    /// A switchover that is to begin later.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub planned: Option<PlannedSwitchover>,
    /// The notes of a run that has ended without removing its clone: see [`LEFTOVER`](super::run::LEFTOVER).
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub leftover: BTreeMap<String, String>,
    /// What is known of the site that the service has left.
    #[serde(default, skip_serializing_if = "OldSite::is_unread")]
    pub old_site: OldSite,
    /// The open alerts, oldest first.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub alerts: Vec<Alert>,
    /// Who holds new alerts back, why, and until when.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub silence: Option<Pause>,
}

/// When a switchover is to begin, and on whose word.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, schemars::JsonSchema)]
pub struct PlannedSwitchover {
    /// When, in milliseconds since the Unix epoch.
    pub at_wall_ms: i64,
    /// Who has ordered it.
    pub by: String,
    /// By promote, although the pair takes over on a clone.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub promote: bool,
}

/// What a drill has shown.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, schemars::JsonSchema)]
pub struct Drill {
    /// When it ended, in milliseconds since the Unix epoch.
    pub at_wall_ms: i64,
    /// How long it took until Nexus was ready on its clone, in milliseconds.
    pub ready_after_ms: u64,
}
