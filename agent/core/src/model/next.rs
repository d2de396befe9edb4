//! What an operator should do next. `advise/` makes it; every screen, the alerts and the operator of the tests use it (L5).

use serde::{Deserialize, Serialize};

use super::gate::Gate;
use super::operator::OperatorCommand;
use super::reading::Site;

/// What to do next. Each command in it that changes something was tried on a copy of the state.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize, schemars::JsonSchema)]
#[serde(rename_all = "snake_case", tag = "do")]
pub enum Next {
    /// No command and no act would help now.
    #[default]
    Nothing,
    /// Run a command.
    Run {
        /// The command.
        offer: Offer,
    },
    /// Do something that no command of this daemon does.
    ByHand {
        /// What to do.
        act: Act,
        /// The command to run afterwards.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        then: Option<Offer>,
    },
    /// Only an operator can tell which is right: the act, which loses no data, or the command.
    Choose {
        /// What to do by hand.
        act: Act,
        /// The command to run instead.
        or: Offer,
    },
    /// Wait.
    Wait {
        /// What ends the wait.
        until: Until,
    },
}

impl Next {
    /// The command that is to be run now.
    pub fn command(&self) -> Option<&Offer> {
        if let Self::Run { offer } = self { Some(offer) } else { None }
    }

    /// The command that it names, also for later or as an alternative.
    pub fn offer(&self) -> Option<&Offer> {
        match self {
            Self::Run { offer } | Self::Choose { or: offer, .. } => Some(offer),
            Self::ByHand { then, .. } => then.as_ref(),
            Self::Wait { .. } | Self::Nothing => None,
        }
    }

    /// What it asks an operator to do by hand.
    pub fn act(&self) -> Option<&Act> {
        match self {
            Self::ByHand { act, .. } | Self::Choose { act, .. } => Some(act),
            Self::Run { .. } | Self::Wait { .. } | Self::Nothing => None,
        }
    }
}

/// A command that changes something.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, schemars::JsonSchema)]
pub struct Offer {
    /// As it is typed.
    pub command: String,
    /// As `POST /v1/orders` takes it.
    pub order: OperatorCommand,
}

/// Something that an operator does by hand.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, schemars::JsonSchema)]
#[serde(rename_all = "snake_case", tag = "name")]
pub enum Act {
    /// Find out why the service is down, and repair it.
    RepairService {
        /// Where.
        site: Site,
    },
    /// Enlarge the PVC of Nexus.
    EnlargeVolume {
        /// Where.
        site: Site,
    },
    /// Delete the pod of Nexus, so that it starts again.
    RestartNexus {
        /// Where.
        site: Site,
    },
    /// Upgrade Nexus, or the operator that chooses its version.
    UpgradeNexus {
        /// Where.
        site: Site,
    },
    /// Give Nexus more memory.
    RaiseMemory {
        /// Where.
        site: Site,
    },
    /// End the read-only mode of Nexus.
    EndReadOnly {
        /// Where.
        site: Site,
    },
    /// Repair what lies between the address of the site and the pod of Nexus.
    RepairIngress {
        /// Where.
        site: Site,
    },
    /// Give Nexus more time in its startup probe or liveness probe.
    RelaxProbe {
        /// Where.
        site: Site,
    },
    /// Repair what keeps the volume from being attached or mounted.
    RepairMount {
        /// Where.
        site: Site,
    },
    /// Make the directory of a blob store writable for Nexus.
    RepairBlobStore {
        /// Where.
        site: Site,
    },
    /// Bring the node of Nexus back, or power it off and mark it as out of service, so that Nexus starts on another node.
    ReleaseNode {
        /// Where.
        site: Site,
    },
    /// Repair the network from this site to Ceph at the other one.
    RepairStorageLink,
    /// Go back to a recovery point or a backup from before the damage.
    RestoreData,
    /// Repair or restart the node at the other site that has lost Ceph.
    RepairNode,
    /// Start Nexus, or end its read-only mode.
    StartNexus {
        /// Where.
        site: Site,
    },
    /// Make Nexus read-only, or stop it.
    StopNexus {
        /// Where.
        site: Site,
    },
    /// Delete the NetworkPolicy that isolates Nexus on the clone at this site, and end its read-only mode.
    PublishClone,
    /// Switch the route.
    SwitchRoute {
        /// The site that it must point to.
        to: Site,
        /// The positions in `route` of the targets that point elsewhere; empty if that is not known.
        targets: Vec<usize>,
    },
    /// Check whether the daemon at the other site is moving the service, and wait for it if so.
    CheckOtherDaemon,
    /// Find out at which site users have worked last, and declare that one active.
    FindActiveSite,
    /// Promote the images of the pair.
    PromoteImage {
        /// Where.
        site: Site,
    },
    /// Roll the partly overwritten image at the other site back to a snapshot, with Nexus stopped.
    RollBackImage,
    /// Bring the deleted volume back from the trash or from a backup.
    RecoverVolume,
    /// Check the data at the other site: whether Nexus has its artifacts, or whether its image is partly overwritten.
    CheckData,
    /// Run `understudy reprotect` at the other site.
    ReprotectOtherSite,
    /// Make a Secret or ConfigMap at this site equal to the one at the active site, or delete it.
    ReplaceObject {
        /// `Secret` or `ConfigMap`.
        kind: String,
        /// Its namespace.
        namespace: String,
        /// Its name.
        object: String,
    },
    /// Delete a Service or an Ingress at this site that would publish a prepared Nexus.
    DeleteObject {
        /// `Service` or `Ingress`.
        kind: String,
        /// Its namespace.
        namespace: String,
        /// Its name.
        object: String,
    },
    /// Repair the damaged data.
    RepairData,
    /// Fix the cause that the report of the failed drill names.
    FixDrill,
    /// Correct the daemon's password, and run `understudy reload`.
    CorrectPassword,
    /// Run `understudy init --renew`, which restores the daemon's user, repository and task in Nexus.
    RenewAccount {
        /// Where Nexus serves.
        site: Site,
    },
    /// Check the network between the sites.
    CheckNetwork,
    /// Fix what the daemon's self-check fails for.
    FixSelfCheck,
    /// Open a gate of the failover.
    OpenGate {
        /// The gate.
        gate: Gate,
    },
    /// Remove the reason for which the daemon refuses the remedy, or for which its last run has failed.
    RemoveObstacle,
}

/// What ends a wait.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, schemars::JsonSchema)]
#[serde(rename_all = "snake_case", tag = "event")]
pub enum Until {
    /// The open run ends, or a step of it needs an operator.
    RunEnds,
    /// Nexus, which is starting, serves again. Otherwise the advice changes when the start is overdue.
    NexusStarts,
    /// The outage is confirmed, or ends.
    OutageConfirmed,
    /// A failover that was put off is requested again.
    AskedAgain {
        /// The time that is left, in milliseconds.
        in_ms: u64,
    },
    /// Both sites are read again.
    SitesRead,
    /// The site that the route points to becomes the active one.
    RouteFollowed,
    /// The fence of the old site takes effect, or fails.
    Fenced,
    /// The first recovery point after a restore has arrived.
    PointArrives,
    /// The other site is up again. Users are served meanwhile.
    SiteUp,
}
