//! The description of a pair that every screen renders: its state, the reasons, the outage, and what to do next (L5).
//!
//! `view/assess.rs` derives the state, and `advise/` the next action.

use serde::{Deserialize, Serialize};

use super::conclusion::ConclusionView;
use super::gate::Gate;
use super::health::LoggedError;
use super::kind::RunKind;
use super::names::{ImageName, RequestId, RunId};
use super::next::Next;
use super::operator::OperatorCommand;
use super::outage::OutageFacts;
use super::step::Step;

/// Whether a pair is protected. The most urgent state comes first.
#[derive(
    Debug,
    Clone,
    Copy,
    PartialEq,
    Eq,
    PartialOrd,
    Ord,
    Default,
    Serialize,
    Deserialize,
    schemars::JsonSchema,
    strum::Display,
    strum::VariantArray,
)]
#[serde(rename_all = "snake_case")]
#[strum(serialize_all = "snake_case")]
pub enum ProtectionState {
    /// Both sites may take writes.
    TwoWriters,
    /// Users are not served.
    Down,
    /// A run is moving the service to the other site.
    Moving,
    /// There is no standby.
    Unprotected,
    /// A failover would miss a target, would not start, or is not proven.
    AtRisk,
    /// This daemon cannot tell.
    #[default]
    Unknown,
    /// A failover would work within the targets.
    Protected,
    /// A service that is only watched works.
    Up,
}

impl ProtectionState {
    /// Whether it is the best state that a pair can have.
    pub fn is_good(self) -> bool {
        matches!(self, Self::Protected | Self::Up)
    }
}

/// The state of a pair, why it has it, and what to do.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize, schemars::JsonSchema)]
pub struct Protection {
    /// The state.
    pub state: ProtectionState,
    /// The reasons, the most important first. A protected pair may have remarks here.
    pub reasons: Vec<Concern>,
    /// What is down, if users are not served or an outage is being confirmed.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub outage: Option<OutageFacts>,
    /// The last errors in the log of Nexus, without secrets, if the cause of the outage is unknown or a crash.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub errors: Vec<String>,
    /// The first error that Nexus has logged in this outage, unless the cause lies outside Nexus.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub first_error: Option<LoggedError>,
    /// Each statement that a reading supports, with the readings for and against it.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub conclusions: Vec<ConclusionView>,
    /// What to do next. `advice`, `next` and `order` are made from it.
    #[serde(default)]
    pub action: Next,
    /// What to wait for, or to do by hand.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub advice: Option<String>,
    /// The command of `action`, or else one that only reads and shows more. It works as it is typed.
    pub next: Option<String>,
    /// That command as `POST /v1/orders` takes it; absent if it only reads.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub order: Option<OperatorCommand>,
    /// Whether users are not served, and only a forced failover would move the service.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub offers_force: bool,
}

/// A reason for the state of a pair. Times are in milliseconds.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, schemars::JsonSchema)]
#[serde(rename_all = "snake_case", tag = "reason")]
pub enum Concern {
    /// The site that the service has left may take writes.
    OldSiteWritable,
    /// The site that should stand by takes writes.
    StandbyWritable,
    /// Users are not served.
    Outage,
    /// A move has stopped Nexus or made it read-only, which does not count as an outage yet.
    Interrupted,
    /// The volume of the Nexus that serves is all but full. So is its copy.
    VolumeFull,
    /// The Nexus that serves refuses the daemon's user.
    LoginRefused {
        /// The name of that user.
        user: String,
    },
    /// The Nexus that serves lacks the repository for the canaries.
    RepositoryMissing {
        /// The name of that repository.
        repository: String,
    },
    /// An approval request waits for an answer.
    ApprovalPending {
        /// The request.
        request: RequestId,
    },
    /// A step needs an operator.
    StepStuck {
        /// The run of the step.
        run: RunId,
        /// The kind of the run.
        kind: RunKind,
        /// The step.
        step: Step,
    },
    /// What was prepared for a failover that did not happen cannot be removed.
    CleanupStuck {
        /// The run that has prepared it.
        run: RunId,
        /// The step that needs an operator.
        step: Step,
    },
    /// A run was abandoned after its point of no return.
    RunAbandoned {
        /// The run.
        run: RunId,
    },
    /// A run is under way.
    Running {
        /// The run.
        run: RunId,
        /// The kind of the run.
        kind: RunKind,
    },
    /// The site that the service has left does not answer, and has confirmed no fence.
    OldSiteNotFenced,
    /// The service runs on a clone that is not copied to the other site.
    OnClone,
    /// The service has moved here, and the other site has no copy of its data.
    NotReplicated,
    /// Nexus at the active site does not use the mirrored image, or that image is partly overwritten.
    WrongVolume,
    /// This site has no copy of an image, or is getting a new one. It may still hold recovery points.
    CopyMissing {
        /// The image.
        image: ImageName,
    },
    /// A clone at this site is in the way of a takeover, and an operator must say which site is active.
    StrayClone {
        /// How a command names the site that counts as active.
        active: String,
    },
    /// The public name does not serve since a switch that was not confirmed.
    PublicNameFails,
    /// The switch to the active site was sent, and nothing has shown that users arrive there.
    SwitchUnconfirmed,
    /// Traffic is routed to this site, and no failover leads back.
    Rerouted,
    /// The site that would take over is down.
    StandbyDown,
    /// This site is active. Only the daemon at the other site knows whether that one can take over.
    JudgedByPeer,
    /// The daemon's self-check fails.
    SelfCheckFailed,
    /// Probes of the active site fail or are inconclusive, and no outage is confirmed.
    ProbesNotUp,
    /// Ceph at the active site works for Nexus, and this site cannot reach it. No recovery points are taken.
    StorageLinkDown,
    /// In mode `observe` no failover starts.
    ObserveOnly,
    /// Failover is paused.
    Paused,
    /// A failover would not start, or would stop.
    NotReady {
        /// What the checks have reported.
        findings: Vec<String>,
    },
    /// A failover would work, but with outdated objects or data, or without a way back.
    Degraded {
        /// What the checks have reported.
        findings: Vec<String>,
    },
    /// In mode `auto`, the next failover would wait for an approval.
    NotAutomatic {
        /// The gate that would be closed.
        gate: Gate,
        /// Why.
        why: String,
    },
    /// The copy of an image may lack data.
    CopyInDoubt {
        /// The image.
        image: ImageName,
    },
    /// The copy of an image lacks data of the active site.
    CopyDiffers {
        /// The image.
        image: ImageName,
    },
    /// Some of the copy was never compared with the active site, or not within `compare.within`.
    CopyNotCompared,
    /// The node of Nexus at the active site has lost Ceph.
    NodeSilent,
    /// A node at the active site that no longer runs Nexus has not unmapped the image, and may write to it.
    NodeMayReturn {
        /// Its client in Ceph.
        address: String,
    },
    /// A node may have lost Ceph, and not all of the copy was compared since.
    CopyComparedAgain,
    /// The possible loss of a failover is unknown.
    LossUnknown,
    /// A failover may lose more than `rpo_max`.
    LossOverTarget {
        /// The possible loss.
        loss_ms: u64,
        /// `rpo_max`.
        target_ms: u64,
    },
    /// Recovery points arrive so slowly that the newest one gets older than `rpo_max`.
    PaceOverTarget {
        /// The age that it has reached in both of the last two cycles.
        age_ms: u64,
        /// `rpo_max`.
        target_ms: u64,
    },
    /// A failover is expected to take longer than `rto_max`.
    RecoveryOverTarget {
        /// The expected time to recover.
        expected_ms: u64,
        /// `rto_max`.
        target_ms: u64,
    },
    /// The route does not lead to the active site.
    RouteMismatch,
    /// No drill has succeeded.
    NeverDrilled,
    /// The last drill failed.
    DrillFailed {
        /// The run of the drill.
        run: RunId,
    },
    /// The last successful drill is too old.
    DrillOverdue,
    /// The exported objects or the image of Nexus changed after the last successful drill.
    DrillOutdated,
    /// There is no recovery point to clone.
    NoRecoveryPoint,
    /// Recovery points are not taken as configured.
    RecoveryPointsFail,
    /// The pair takes over by a promotion and has no drills, so only the preflight checks vouch for it.
    NotDrillable,
}

impl Concern {
    /// The details that are shown below its sentence.
    pub fn findings(&self) -> &[String] {
        match self {
            Self::NotReady { findings } | Self::Degraded { findings } => findings,
            Self::NotAutomatic { why, .. } => std::slice::from_ref(why),
            _ => &[],
        }
    }

    /// Whether it is about the Nexus that serves, at either site. Its remedy comes before any move.
    pub fn is_about_serving_nexus(&self) -> bool {
        matches!(self, Self::VolumeFull | Self::LoginRefused { .. } | Self::RepositoryMissing { .. })
    }

    /// The best state that a pair with this concern can have.
    pub fn state(&self) -> ProtectionState {
        let moves = |kind: &RunKind| kind.takes_over() || kind.is_return();
        match self {
            Self::OldSiteWritable | Self::StandbyWritable => ProtectionState::TwoWriters,
            Self::WrongVolume | Self::CopyMissing { .. } | Self::StrayClone { .. } | Self::OldSiteNotFenced => {
                ProtectionState::Unprotected
            }
            Self::Outage | Self::ApprovalPending { .. } | Self::PublicNameFails => ProtectionState::Down,
            Self::SwitchUnconfirmed => ProtectionState::Unprotected,
            Self::Running { kind, .. } | Self::StepStuck { kind, .. } if moves(kind) => ProtectionState::Moving,
            Self::Running { kind, .. } if kind.is_isolated() => ProtectionState::Protected,
            Self::StepStuck { kind, .. } if kind.is_isolated() => ProtectionState::AtRisk,
            Self::Running { .. } | Self::StepStuck { .. } | Self::RunAbandoned { .. } => ProtectionState::Unprotected,
            Self::OnClone | Self::NotReplicated | Self::Rerouted | Self::StandbyDown => ProtectionState::Unprotected,
            Self::Interrupted => ProtectionState::Moving,
            Self::JudgedByPeer => ProtectionState::Unknown,
            Self::NotDrillable => ProtectionState::Protected,
            Self::SelfCheckFailed
            | Self::CleanupStuck { .. }
            | Self::VolumeFull
            | Self::LoginRefused { .. }
            | Self::RepositoryMissing { .. }
            | Self::ProbesNotUp
            | Self::StorageLinkDown
            | Self::ObserveOnly
            | Self::Paused
            | Self::NotReady { .. }
            | Self::Degraded { .. }
            | Self::NotAutomatic { .. }
            | Self::CopyInDoubt { .. }
            | Self::CopyDiffers { .. }
            | Self::CopyNotCompared
            | Self::NodeSilent
            | Self::NodeMayReturn { .. }
            | Self::CopyComparedAgain
            | Self::LossUnknown
            | Self::LossOverTarget { .. }
            | Self::PaceOverTarget { .. }
            | Self::RecoveryOverTarget { .. }
            | Self::RouteMismatch
            | Self::NeverDrilled
            | Self::DrillFailed { .. }
            | Self::DrillOverdue
            | Self::DrillOutdated
            | Self::RecoveryPointsFail
            | Self::NoRecoveryPoint => ProtectionState::AtRisk,
        }
    }
}

/// The targets of a pair, and the time that a recovery is expected to take. Times are in milliseconds.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Serialize, Deserialize, schemars::JsonSchema)]
pub struct Targets {
    /// `rpo_max`; none where no data moves.
    pub rpo_max_ms: Option<u64>,
    /// `rto_max`, if it is set.
    pub rto_max_ms: Option<u64>,
    /// None where this site does not stand by.
    pub recovery: Option<RecoveryEstimate>,
}

/// The expected time from the loss of the active site until users are served again, without the wait for an approval. Times
/// are in milliseconds.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, schemars::JsonSchema)]
pub struct RecoveryEstimate {
    /// Until the outage is confirmed: the probes and the hold-down.
    pub detection_ms: u64,
    /// From then until the route is switched.
    pub takeover_ms: u64,
    /// The TTL of the route, as it was read last.
    pub route_ttl_ms: u64,
    /// The sum.
    pub total_ms: u64,
    /// Whether the start time of Nexus is an assumption, because no drill has measured it.
    pub assumed: bool,
}
