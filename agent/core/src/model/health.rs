//! What the pod, the volume and the log of the serving Nexus show, and the causes of an outage that follow from it (L7).
//!
//! Start reading at [`HealthReading`].

use std::time::Duration;

use serde::{Deserialize, Serialize};

use super::reading::Site;
use super::space::{CanarySpace, ClaimSpace};

/// What the core wants to have read.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct HealthQuery {
    /// The site that users are routed to.
    pub site: Site,
    /// For how long something has been wrong. None if Nexus is healthy: only the space and the identity are read then.
    pub failing_for: Option<Duration>,
    /// How long ago Nexus has recovered from an earlier failure. What it has logged until then does not count.
    pub last_outage_ended: Option<Duration>,
    /// Whether to sync the volume in the pod. Ceph does not answer the daemon, and no upload shows that it works for Nexus.
    pub tests_storage: bool,
}

/// One reading. What could not be read is left out.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct HealthReading {
    /// Which Nexus answers at the address of the site; none if none does.
    pub identity: Option<Identity>,
    /// Whether that request got the answer of a Nexus whose database has closed.
    pub database_fails: bool,
    pub is_read_only: bool,
    /// The fullest claim.
    pub claim: Option<ClaimSpace>,
    pub pod: Option<PodReading>,
    /// Whether the pods were listed, and none is that of Nexus.
    pub lacks_pod: bool,
    /// Whether the right Nexus works in its pod, and not at the address of the site.
    pub works_only_inside: bool,
    /// Whether the pod runs, and Nexus does not answer inside it either.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub hangs_inside: bool,
    /// What a `sync` in the pod has shown, if one was asked for.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub sync: Option<VolumeSync>,
    /// The directory of a blob store that takes users' uploads, if Nexus cannot write to it. Canaries do not show that, because they
    /// have a blob store of their own.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub unwritable_store: Option<String>,
    /// What the canaries take on the volume. It is measured only while the volume is short of room.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub canary_space: Option<CanarySpace>,
    pub logged: Option<LoggedFault>,
    /// The last errors in the log, oldest first, without secrets.
    pub errors: Vec<String>,
    /// The first error of this outage in the part of the log that was read.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub first_error: Option<LoggedError>,
    /// Why a fence would refuse to stop Nexus.
    pub fence_obstacle: Option<String>,
}

/// A `sync` in the pod of Nexus ends only once the storage has the writes.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum VolumeSync {
    /// It has just ended.
    Ended,
    /// It has not ended for a long time.
    Hangs,
}

/// An error in the log of Nexus.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, schemars::JsonSchema)]
pub struct LoggedError {
    /// Its deepest exception, or else its message, without secrets.
    pub text: String,
    /// Its time, in milliseconds since the Unix epoch; none if the log has no time for it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub wall_ms: Option<i64>,
    /// Whether it is an exception below the level ERROR. The first real error replaces it.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_warning: bool,
}

/// Whether a Nexus holds what production was last seen to hold.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Identity {
    Same,
    /// It is another one, or an empty one.
    Other,
    /// It refuses the login, and shows too little without one.
    Hidden,
    /// Nothing is known of production yet.
    Unknown,
}

/// The pod of Nexus.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct PodReading {
    pub namespace: String,
    pub name: String,
    /// Changes whenever Nexus starts.
    pub instance: String,
    pub fault: Option<PodFault>,
}

/// Why the pod does not serve, according to Kubernetes.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case", tag = "fault")]
pub enum PodFault {
    /// It stops or starts, and is not overdue.
    Restarting,
    OutOfMemory {
        container: String,
        limit: Option<String>,
    },
    Crashes {
        container: String,
        exit_code: i32,
    },
    Unschedulable {
        why: String,
    },
    /// `is_wrong`: the name is invalid, or the registry says that it has no such image.
    NoImage {
        image: String,
        is_wrong: bool,
    },
    /// The kubelet ends the container again and again. `probe` is `liveness` or `startup`.
    KilledByProbe {
        container: String,
        probe: String,
    },
    /// `why` is the message of the last event.
    NotMounted {
        why: String,
        kind: MountFault,
    },
    /// The kubelet cannot create the sandbox or a container, for example without a Secret.
    NotCreated {
        why: String,
    },
    /// It was deleted, and its grace period is long over.
    NotEnding,
    /// The node of the pod is not Ready.
    NodeLost {
        node: String,
    },
}

impl PodFault {
    /// Whether a container starts, and ends again.
    pub fn is_crash_loop(&self) -> bool {
        matches!(self, Self::Crashes { .. } | Self::KilledByProbe { .. })
    }
}

/// Why a volume is not mounted.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum MountFault {
    /// Another node still has it.
    InUse,
    /// Its file system is damaged.
    Damaged,
    Other,
}

/// A fault in the log. A later one explains the earlier ones: H2 closes after each of them.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum LoggedFault {
    DatabaseClosed,
    OutOfHeap,
    DatabaseDamaged,
    ReadOnlyFileSystem,
    NoSpace,
}

/// Why users are not served although the site is up.
#[derive(Debug, Clone, Copy, PartialEq, Eq, strum::Display)]
#[strum(serialize_all = "snake_case")]
pub(crate) enum Cause<'a> {
    OtherNexus,
    VolumeFull(&'a ClaimSpace),
    /// The volume has room again, and Nexus does not recover by itself.
    VolumeWasFull,
    ReadOnlyFileSystem,
    /// With its directory.
    UnwritableStore(&'a str),
    DatabaseClosed,
    DatabaseDamaged,
    OutOfHeap,
    ReadOnlyMode,
    Pod(&'a PodFault),
    NoPod,
    Ingress,
    Hangs,
}

impl Cause<'_> {
    /// Whether the log of Nexus may say more about it.
    pub fn may_be_in_log(self) -> bool {
        match self {
            // A Nexus that a probe ends during its start logs only errors of that end.
            Self::Pod(fault) => matches!(fault, PodFault::Crashes { .. }),
            Self::OtherNexus | Self::ReadOnlyMode | Self::NoPod | Self::Ingress => false,
            Self::VolumeFull(_)
            | Self::VolumeWasFull
            | Self::ReadOnlyFileSystem
            | Self::UnwritableStore(_)
            | Self::DatabaseClosed
            | Self::DatabaseDamaged
            | Self::OutOfHeap
            | Self::Hangs => true,
        }
    }

    /// The outage at `site` in one sentence.
    pub fn describe(self, site: &str) -> String {
        match self {
            Self::OtherNexus => format!("Another or an empty Nexus answers at {site}, without the known artifacts"),
            Self::VolumeFull(ClaimSpace { free: Some(free), .. }) if free.inodes_percent < free.bytes_percent => {
                format!("Nexus at {site} fails, and its volume has run out of inodes")
            }
            Self::VolumeFull(_) => format!("Nexus at {site} fails, and its volume is full"),
            Self::VolumeWasFull => format!("Nexus at {site} has not recovered from a full volume"),
            Self::ReadOnlyFileSystem => format!("The file system of Nexus at {site} has become read-only"),
            Self::UnwritableStore(directory) => {
                format!("Nexus at {site} cannot write to its blob store in {directory}")
            }
            Self::DatabaseClosed => format!("The database of Nexus at {site} has closed or does not answer"),
            Self::DatabaseDamaged => format!("The database of Nexus at {site} is damaged"),
            Self::OutOfHeap => format!("Nexus at {site} has run out of Java memory"),
            Self::ReadOnlyMode => format!("Nexus at {site} is in read-only mode, and refuses uploads"),
            Self::Pod(PodFault::Restarting) => format!("Nexus at {site} is stopping or starting"),
            Self::Pod(PodFault::OutOfMemory { .. }) => format!("Nexus at {site} is killed for lack of memory"),
            Self::Pod(PodFault::Crashes { container, exit_code }) => {
                format!("Nexus at {site} crashes: container {container} exits with code {exit_code}")
            }
            Self::Pod(PodFault::Unschedulable { why }) => format!("No node at {site} can run the pod of Nexus ({why})"),
            Self::Pod(PodFault::NoImage { image, .. }) => format!("The pod of Nexus at {site} cannot pull {image}"),
            Self::Pod(PodFault::KilledByProbe { container, probe }) => {
                format!("Kubernetes keeps restarting Nexus at {site}: container {container} fails its {probe} probe")
            }
            Self::Pod(PodFault::NotMounted { why, .. }) => {
                format!("The pod of Nexus at {site} cannot mount a volume ({why})")
            }
            Self::Pod(PodFault::NotCreated { why }) => format!("The pod of Nexus at {site} cannot start ({why})"),
            Self::Pod(PodFault::NotEnding) => format!("The pod of Nexus at {site} was deleted, and does not end"),
            Self::Pod(PodFault::NodeLost { node }) => format!("Node {node}, which runs Nexus at {site}, is not ready"),
            Self::Hangs => format!("Nexus at {site} hangs: its pod runs, and it does not answer inside the pod either"),
            Self::NoPod => format!("Nexus at {site} is down, and has no pod"),
            Self::Ingress => format!("Nexus at {site} works in its pod, but its address does not lead to it"),
        }
    }
}
