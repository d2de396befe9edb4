//! The state of a pair that must survive a restart.

use std::collections::BTreeMap;

use serde::{Deserialize, Deserializer, Serialize, Serializer};

use super::alert::Alert;
use super::approval::{Consent, Request};
use super::clients::Clients;
use super::comparison::Comparison;
use super::copies::Interrupted;
use super::drills::Drills;
use super::fence::OldSite;
use super::legacy::{self, OlderNotes};
use super::mirror::{Promoted, SourceTimes};
use super::names::{ImageName, RunId};
use super::outstanding::{Outstanding, StopPurpose};
use super::overwrite::Overwrite;
use super::public_name::UnreadSwitch;
use super::recovery::{ClockSetBack, RecoveryPoint};
use super::recovery_points::{History, Pin};
use super::role::{Leadership, Pause, Role};
use super::run::{Run, StepStatus};
use super::sites::Volumes;
use super::time::Now;

/// The state of a pair that must survive a restart.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
#[serde(remote = "Self")]
pub struct DurablePair {
    /// Which site is active.
    pub role: Role,
    /// Raised on every role change, with every run, and when we acquire the lease after another daemon.
    pub epoch: u64,
    /// The run under way, or the last one.
    pub run: Option<Run>,
    /// The run that was abandoned after its promotion had started. The failover is incomplete until another run
    /// succeeds.
    #[serde(default, rename = "half_way")]
    pub incomplete_run: Option<RunId>,
    /// The images that such runs have promoted. Their loss is final, and a later run adds nothing to it (S8).
    #[serde(default)]
    pub promoted: Promoted,
    /// A pause in force.
    pub pause: Option<Pause>,
    /// When the pause began.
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
    /// The ids of the images at this site that `times` belong to.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub image_ids: BTreeMap<ImageName, String>,
    /// For each image, the newest snapshot whose time came from a remote clock that turned out to be wrong. Later
    /// reports of its time are ignored.
    #[serde(default)]
    pub distrusted: BTreeMap<ImageName, u64>,
    /// How far the remote clock and ours may differ; none = never measured, or not since ours was changed across a
    /// reboot.
    pub clock_error_ms: Option<u64>,
    /// Whether our clock was set back, so that earlier recovery points may be older than their names say.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub clock_set_back: Option<ClockSetBack>,
    /// Whether every probe was ever Up at once.
    pub seen_alive: bool,
    /// This site was already active when the daemon was installed: the service was not moved here.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub at_home: bool,
    /// An operator has skipped a route switch or declared the active site, and the route was not seen to agree since.
    /// Traffic may be routed by something that the daemon cannot read.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub route_skipped: bool,
    /// The last switch of the route, if it could not be read back and the public name has not confirmed it for long enough.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub unread_switch: Option<UnreadSwitch>,
    /// An operator has declared the active site, and nothing has moved the service since.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub declared: bool,
    /// Where the claims led at the last reading. What a run may have changed is unknown until the next one.
    #[serde(default, skip_serializing_if = "Volumes::is_unknown")]
    pub volumes: Volumes,
    /// The clients of the images at the other site (X11).
    #[serde(default, skip_serializing_if = "Clients::is_empty")]
    pub clients: Clients,
    /// An operator declined a failover since the active site was last healthy: the next one needs approval too (S2).
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub denied: bool,
    /// When automatic failovers were decided, in milliseconds since the Unix epoch.
    pub automatic_wall_ms: Vec<i64>,
    /// A run has changed the role, and `RoleChanged` is not journaled yet, for example because of a crash.
    #[serde(rename = "role_untold")]
    pub role_unrecorded: bool,
    /// The notes of fence steps since the remote site was last fully Up, by `STEP/KEY`. Later runs need them: the
    /// absence of a pod proves nothing if an earlier run deleted it by force (S6).
    #[serde(default)]
    pub fence_notes: BTreeMap<String, String>,
    /// The notes of quiesce steps since rbd-mirror was last restored, by `STEP/KEY`. A later run needs them to undo the
    /// quiesce of an abandoned run (S6).
    #[serde(default)]
    pub quiesce_notes: BTreeMap<String, String>,
    /// Copies that a quiesce has interrupted (X5).
    #[serde(default, skip_serializing_if = "Interrupted::is_empty")]
    pub interrupted: Interrupted,
    /// What the comparison with the active site has found, for each image (X5).
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub comparisons: BTreeMap<ImageName, Comparison>,
    /// The newest recovery point that was seen complete at this site.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub point: Option<RecoveryPoint>,
    /// The newest one that was complete here while Nexus worked, as of the last request for a point.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub healthy_point: Option<RecoveryPoint>,
    /// What is known of the points at this site.
    #[serde(default, skip_serializing_if = "History::is_empty")]
    pub history: History,
    /// Who has pinned a point, and why.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub pins: Vec<Pin>,
    /// The first point from this time on is to be pinned.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub pin_from: Option<(i64, Consent)>,
    /// The point that a failover in this outage uses in place of the newest.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub chosen: Option<RecoveryPoint>,
    /// When the last restore that began to overwrite the image has ended, in milliseconds since the Unix epoch.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub restored_wall_ms: Option<i64>,
    /// When a restore or a return has last overwritten the image at the other site.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub overwrite: Option<Overwrite>,
    /// The last drill that has succeeded.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub drill: Option<Drill>,
    /// What else is known of drills.
    #[serde(default, skip_serializing_if = "Drills::is_empty")]
    pub drills: Drills,
    /// A switchover that is to begin later.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub planned: Option<PlannedSwitchover>,
    /// When the first hold-down since the last sign of life of the other site began, in milliseconds since the Unix epoch.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub silent_since_wall_ms: Option<i64>,
    /// What the daemon has left at each site. It is always stored, because its absence marks the state of an earlier release.
    #[serde(default)]
    pub outstanding: Outstanding,
    /// What is known of the site that the service has left.
    #[serde(default, skip_serializing_if = "OldSite::is_unread")]
    pub old_site: OldSite,
    /// The open alerts, oldest first.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub alerts: Vec<Alert>,
    /// The current silence: who set it, why, and until when.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub silence: Option<Pause>,
    /// Whether this replica decides for the pair.
    #[serde(default, skip_serializing_if = "Leadership::leads")]
    pub leadership: Leadership,
    /// The number of the last record of another replica that this state includes.
    #[serde(default, skip_serializing_if = "is_zero")]
    pub copied: u64,
}

impl DurablePair {
    /// Whether the other site is the active one, and a run has left its Nexus stopped or read-only. What a return has stopped there does
    /// not count: its image may be partly overwritten.
    pub fn needs_restart(&self) -> bool {
        self.role == Role::AtRemote
            && self.outstanding.remote.restrictions().any(|one| one.purpose != StopPurpose::Overwrite)
    }

    /// Whether the daemon may be the reason that Nexus at this site is stopped or read-only. A return is not, until it stops the uploads.
    pub(crate) fn may_restrict_here(&self) -> bool {
        self.outstanding.local.restrictions().next().is_some()
            || self.open_run().is_some_and(|run| run.kind.takes_over())
    }

    /// The run that has not ended yet, if any.
    pub fn open_run(&self) -> Option<&Run> {
        self.run.as_ref().filter(|run| !run.has_ended())
    }
}

impl Serialize for DurablePair {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        Self::serialize(self, serializer)
    }
}

impl<'de> Deserialize<'de> for DurablePair {
    /// Converts the state of an earlier release, wherever it is stored: in a snapshot, a recording or a Secret.
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        #[derive(Deserialize)]
        struct Stored {
            outstanding: Option<Outstanding>,
            #[serde(flatten)]
            older: OlderNotes,
            #[serde(flatten, deserialize_with = "DurablePair::deserialize")]
            state: DurablePair,
        }
        let Stored { outstanding, older, mut state } = Stored::deserialize(deserializer)?;
        if let Some(outstanding) = outstanding {
            return Ok(Self { outstanding, ..state });
        }
        state.outstanding = older.outstanding(&state.role, state.run.as_ref(), &state.fence_notes);
        if let Some(run) = &mut state.run {
            run.removed_clone = older.removed_clone(run);
            for entry in &mut run.steps {
                if let StepStatus::Stuck { message, .. } = &entry.status {
                    entry.fault = legacy::step_fault(message);
                }
            }
        }
        Ok(state)
    }
}

fn is_zero(number: &u64) -> bool {
    *number == 0
}

/// A scheduled switchover.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, schemars::JsonSchema)]
pub struct PlannedSwitchover {
    /// When, in milliseconds since the Unix epoch.
    pub at_wall_ms: i64,
    /// Who scheduled it.
    pub by: String,
    /// Use a promotion, although the pair takes over on a clone.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub promote: bool,
}

/// The result of a successful drill.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, schemars::JsonSchema)]
pub struct Drill {
    /// When it ended, in milliseconds since the Unix epoch.
    pub at_wall_ms: i64,
    /// How long it took until Nexus was ready on its clone, in milliseconds.
    pub ready_after_ms: u64,
}
