//! The commands of operators.

use serde::{Deserialize, Serialize};

use super::names::{ImageName, RequestId, RunId};
use super::recovery::RecoveryPoint;
use super::step::Step;

/// What the journal has for a reason that was left out.
pub const NO_REASON: &str = "no reason given";

/// The answer to a command that the daemon has accepted.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Accepted {
    /// What the daemon has done, in a sentence.
    pub text: String,
    /// The run that the command has started.
    pub run: Option<RunId>,
}

impl<T: Into<String>> From<T> for Accepted {
    /// The answer to a command that starts no run.
    fn from(text: T) -> Self {
        Self { text: text.into(), run: None }
    }
}

/// An operator's command.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, schemars::JsonSchema)]
#[serde(rename = "Order", rename_all = "snake_case", tag = "order", deny_unknown_fields)]
pub enum OperatorCommand {
    /// Approve a request.
    Approve {
        /// The request.
        request: RequestId,
        /// The reason to continue even if the fence is not confirmed.
        accept_unfenced: Option<String>,
        /// The loss accepted, in milliseconds, where the bound is over the limit.
        accept_loss_ms: Option<u64>,
        /// The names of the doubts that are accepted. Each open one must be named.
        #[serde(default, skip_serializing_if = "Vec::is_empty")]
        accept_doubts: Vec<String>,
        /// Why. An unknown loss is accepted only with a reason.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        reason: Option<String>,
    },
    /// Deny a request.
    Deny {
        /// The request.
        request: RequestId,
        /// The reason, for the journal.
        reason: String,
        /// Ask again after this time, in milliseconds; none = not in this outage.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        for_ms: Option<u64>,
    },
    /// Start a failover without waiting for a request.
    Failover {
        /// Skip the verdict. The fence, the RPO gate and the order of steps still apply.
        force: bool,
        /// The reason, for the journal.
        reason: String,
        /// The reason to continue even if the fence is not confirmed.
        accept_unfenced: Option<String>,
        /// The loss accepted, in milliseconds, where the bound is over the limit.
        accept_loss_ms: Option<u64>,
        /// The names of the doubts that are accepted. Each open one must be named.
        #[serde(default, skip_serializing_if = "Vec::is_empty")]
        accept_doubts: Vec<String>,
    },
    /// Retry a stuck step.
    Retry {
        /// The run.
        run: RunId,
        /// The step; none = every stuck one.
        step: Option<Step>,
        /// The names of the doubts that are accepted. Each open one must be named.
        #[serde(default, skip_serializing_if = "Vec::is_empty")]
        accept_doubts: Vec<String>,
    },
    /// Skip a stuck step.
    Skip {
        /// The run.
        run: RunId,
        /// The step.
        step: Step,
        /// The reason, for the journal.
        reason: String,
    },
    /// Abandon a run.
    Abandon {
        /// The run.
        run: RunId,
        /// The reason, for the journal.
        reason: String,
    },
    /// Start no new step.
    Pause {
        /// For how long; none = until `resume`.
        for_ms: Option<u64>,
        /// The reason, for the journal.
        reason: String,
    },
    /// End the pause.
    Resume,
    /// Hold new alerts back during planned work.
    Silence {
        /// For how long, in milliseconds.
        for_ms: u64,
        /// The reason, for the journal.
        reason: String,
    },
    /// End the silence early.
    EndSilence,
    /// Lift the recovery block.
    Unblock,
    /// Write the objects in which the copy differs again at the active site, so that they are copied again.
    Repair {
        /// The reason, for the journal.
        reason: String,
        /// Only say what would be written.
        #[serde(default, skip_serializing_if = "std::ops::Not::not")]
        dry_run: bool,
    },
    /// Accept a copy that was interrupted or that differs, as it is.
    TrustCopy {
        /// The image.
        image: ImageName,
        /// The evidence.
        reason: String,
    },
    /// Start Nexus on a clone, check it, and remove it again.
    Drill {
        /// The reason, for the journal.
        reason: String,
    },
    /// Bring the service back to the site that it was taken over from.
    Return {
        /// The reason, for the journal.
        reason: String,
        /// Copy the uploads that only the old site has, also after a failover to an older recovery point.
        #[serde(default, skip_serializing_if = "std::ops::Not::not")]
        copy_uploads: bool,
    },
    /// Move the service here from a site that is up, without any loss.
    Switchover {
        /// The reason, for the journal.
        reason: String,
        /// When, in milliseconds since the Unix epoch; none = now.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        at_wall_ms: Option<i64>,
        /// Use a promotion, although the pair takes over on a clone.
        #[serde(default, skip_serializing_if = "std::ops::Not::not")]
        promote: bool,
    },
    /// Start an isolated Nexus on a recovery point, or on a snapshot that a return has kept.
    Inspect {
        /// The reason, for the journal.
        reason: String,
        /// The name of the snapshot.
        snapshot: String,
        /// For how long, in milliseconds.
        for_ms: u64,
        /// `REPOSITORY` or `REPOSITORY/PATH`: copy what the active site has lost there back to it, and end then.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        recover: Option<String>,
        /// Only count and list those files.
        #[serde(default, skip_serializing_if = "std::ops::Not::not")]
        dry_run: bool,
    },
    /// Take a recovery point with all uploads so far, and pin it once it has arrived.
    PinNow {
        /// The reason, for the journal.
        reason: String,
    },
    /// Keep a recovery point until it is unpinned, or unpin it.
    Pin {
        /// The reason, for the journal.
        reason: String,
        /// The recovery point.
        point: RecoveryPoint,
        /// False unpins it.
        pinned: bool,
    },
    /// Have a failover in this outage use this recovery point.
    UsePoint {
        /// The reason, for the journal.
        reason: String,
        /// The recovery point.
        point: RecoveryPoint,
    },
    /// Take the active site back to a recovery point.
    Restore {
        /// The reason, for the journal.
        reason: String,
        /// The recovery point.
        point: RecoveryPoint,
        /// For how long a time the changes may be undone, in milliseconds. Without it the refusal says what a restore would do.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        accept_loss_ms: Option<u64>,
        /// Do not try Nexus on the point first, and do not wait for it afterwards.
        #[serde(default, skip_serializing_if = "std::ops::Not::not")]
        no_check: bool,
    },
    /// Cancel the scheduled switchover.
    CancelSwitchover {
        /// The reason, for the journal.
        reason: String,
    },
    /// Keep the service at this site.
    Stay {
        /// The reason, for the journal.
        reason: String,
    },
    /// Make this site a standby again: its image is set aside, and it gets a new copy from the active site.
    Reprotect {
        /// The reason, for the journal.
        reason: String,
        /// The image of this site that will not be used any more.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        set_aside: Option<ImageName>,
        /// Copy the uploads that only the old site has, also after a failover to an older recovery point.
        #[serde(default, skip_serializing_if = "std::ops::Not::not")]
        copy_uploads: bool,
        /// The names of the doubts that are accepted. A refusal names the one that is needed.
        #[serde(default, skip_serializing_if = "Vec::is_empty")]
        accept_doubts: Vec<String>,
    },
    /// Say which site is active. It ends the open run, and deletes nothing.
    Declare {
        /// The name of the site; or `local` for the daemon's own, `remote` for the other.
        site: String,
        /// The reason, for the journal.
        reason: String,
    },
}
