//! A conclusion about the sites, with the readings that support it and those that refute it (L8).
//!
//! "Ceph does not answer our probe" is a reading. "Ceph is down" is a conclusion, and an upload that Nexus has stored since then refutes
//! it. `detect/conclusions/` makes every conclusion. Start reading at [`Conclusion::new`].

use std::fmt;
use std::time::Duration;

use serde::{Deserialize, Serialize};

use super::reading::Reason;
use super::time::millis;

/// What a conclusion says.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, schemars::JsonSchema)]
#[serde(rename_all = "snake_case")]
pub enum Statement {
    /// Users are not served.
    Outage,
    /// The whole active site is down.
    SiteDown,
    /// Ceph at the active site is down.
    CephDown,
    /// Ceph at the active site works, and this site cannot reach it.
    StorageLinkDown,
    /// The node that runs Nexus has lost Ceph.
    NodeLostCeph,
    /// The database of Nexus has closed or does not answer.
    DatabaseFails,
    /// The Nexus that users are routed to lacks their data.
    DataMissing,
    /// The volume with the users' data was deleted at the active site.
    VolumeDeleted,
}

impl fmt::Display for Statement {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Outage => "users are not served",
            Self::SiteDown => "the whole site is down",
            Self::CephDown => "Ceph is down",
            Self::StorageLinkDown => "the link to Ceph is down",
            Self::NodeLostCeph => "the node of Nexus has lost Ceph",
            Self::DatabaseFails => "the database of Nexus fails",
            Self::DataMissing => "Nexus lacks the known artifacts",
            Self::VolumeDeleted => "the volume of Nexus was deleted",
        })
    }
}

/// What a reading has shown. A `&str` is the name of a probe.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Fact<'a> {
    ProbeFails(&'a str, Reason),
    ProbeSucceeds(&'a str),
    UploadStored(&'a str),
    /// Nexus has refused an upload at once. On storage that hangs, an upload hangs too.
    UploadRefused(&'a str),
    VolumeSynced,
    StorageNotTested,
    SnapshotArrived,
    OutageAlerted,
    LinkAlerted,
    WrongRoute,
    NoCephClient,
    NodeNotReady,
    PodNotStarted,
    DatabaseError,
    UnwritableStore,
    ReadOnlyMode,
    ArtifactsMissing,
    ArtifactsFound,
    FoundWithoutData,
    NoLoginBefore,
    LoginRefusedOnOtherVolume,
    CopyGone,
    PvcOnMirroredImage,
    PvcOnUnreadVolume,
    TakesWrites,
}

impl fmt::Display for Fact<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let text = match self {
            Self::ProbeFails(probe, reason) => return write!(f, "probe {probe} fails: {}", reason.explanation()),
            Self::ProbeSucceeds(probe) => return write!(f, "probe {probe} succeeds"),
            Self::UploadStored(probe) => return write!(f, "Nexus has stored an upload of probe {probe}"),
            Self::UploadRefused(probe) => return write!(f, "Nexus refuses probe {probe} at once, and does not hang"),
            Self::VolumeSynced => "the pod of Nexus has written its volume to the storage",
            Self::StorageNotTested => {
                "the pod of Nexus runs, and a sync in it has not shown yet that the storage hangs"
            }
            Self::SnapshotArrived => "a new mirror snapshot has arrived",
            Self::OutageAlerted => "the open alert names the beginning of an outage",
            Self::LinkAlerted => "the open alert of the link says that Ceph has worked for Nexus",
            Self::FoundWithoutData => "Nexus on the new volume was found to lack its data",
            Self::NoLoginBefore => "nothing shows that Nexus took the daemon's login on the former volume",
            Self::WrongRoute => "the route points to a site that cannot serve",
            Self::NoCephClient => "Ceph has lost the client that had the image open",
            Self::NodeNotReady => "Kubernetes reports that the node of Nexus is not ready",
            Self::PodNotStarted => "a new pod of Nexus has not started yet",
            Self::DatabaseError => "Nexus answers the list of repositories with status 500",
            Self::UnwritableStore => "a blob store is not writable",
            Self::ReadOnlyMode => "Nexus is in read-only mode",
            Self::ArtifactsMissing => "Nexus has none of the known artifacts",
            Self::ArtifactsFound => "Nexus has shown its data on the new volume",
            Self::LoginRefusedOnOtherVolume => "Nexus uses another volume, and does not know the daemon's user",
            Self::CopyGone => "the mirror has removed the copy at the standby site",
            Self::PvcOnMirroredImage => "the PVC of Nexus is still bound to the mirrored image",
            Self::PvcOnUnreadVolume => "the PVC of Nexus is bound to another volume, which may have the data",
            Self::TakesWrites => "Nexus takes writes",
        };
        f.write_str(text)
    }
}

/// A fact, and the age of the reading that has shown it.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Sign<'a> {
    pub fact: Fact<'a>,
    pub age: Duration,
}

/// A statement with the readings for and against it.
#[derive(Debug, Clone)]
pub(crate) struct Conclusion<'a> {
    statement: Statement,
    supports: Vec<Sign<'a>>,
    refutes: Vec<Sign<'a>>,
}

impl<'a> Conclusion<'a> {
    /// `refutes` is called only if something supports the statement, so a healthy pair pays nothing for it.
    pub fn new(statement: Statement, supports: Vec<Sign<'a>>, refutes: impl FnOnce() -> Vec<Sign<'a>>) -> Self {
        let refutes = if supports.is_empty() { Vec::new() } else { refutes() };
        Self { statement, supports, refutes }
    }

    /// Whether a reading supports the statement, and none refutes it.
    pub fn holds(&self) -> bool {
        !self.supports.is_empty() && self.refutes.is_empty()
    }

    /// Whether the readings disagree.
    pub fn is_unknown(&self) -> bool {
        !self.refutes.is_empty()
    }

    /// Whether `fact` is among the readings against the statement.
    pub fn is_refuted_by(&self, fact: Fact<'_>) -> bool {
        self.refutes.iter().any(|sign| sign.fact == fact)
    }

    /// The readings for the statement if it holds. They then also support a conclusion that follows from it.
    pub fn into_support(self) -> Vec<Sign<'a>> {
        if self.holds() { self.supports } else { Vec::new() }
    }

    /// The conclusion for `status` and `why`; none if nothing supports the statement.
    pub fn view(&self) -> Option<ConclusionView> {
        let shown = |signs: &[Sign<'_>]| {
            signs.iter().map(|sign| SignView { text: sign.fact.to_string(), age_ms: millis(sign.age) }).collect()
        };
        (!self.supports.is_empty()).then(|| ConclusionView {
            statement: self.statement,
            holds: self.holds(),
            supports: shown(&self.supports),
            refutes: shown(&self.refutes),
        })
    }
}

/// A statement that at least one reading supports.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, schemars::JsonSchema)]
pub struct ConclusionView {
    /// The statement.
    pub statement: Statement,
    /// False if a reading refutes the statement. It is then unknown, and no alert or advice rests on it.
    pub holds: bool,
    /// The readings for it.
    pub supports: Vec<SignView>,
    /// The readings against it.
    pub refutes: Vec<SignView>,
}

/// A reading that speaks for or against a statement.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, schemars::JsonSchema)]
pub struct SignView {
    /// What it has shown.
    pub text: String,
    /// Its age, in milliseconds.
    pub age_ms: u64,
}
