//! Everything that the advice depends on: what the sites hold, where the route points, and what operators have ordered.
//!
//! `decide/situation.rs` reads it, and `advise/` turns it into a [`Next`](super::Next).

use std::time::Duration;

use super::check::CheckFault;
use super::doubt::Doubt;
use super::fence::Writes;
use super::gate::GateState;
use super::health::{Cause, HealthReading};
use super::kind::RunKind;
use super::names::{ImageName, RunId};
use super::next::Offer;
use super::policy::PairPolicy;
use super::protection::Concern;
use super::reading::{Reason, Site};
use super::recovery::RecoveryPoint;
use super::result::StepFault;
use super::sites::{TargetReading, VolumeState};
use super::step::Step;

/// A pair at one moment.
pub(crate) struct Situation<'a> {
    pub rules: &'a PairPolicy,
    pub users: Users<'a>,
    pub second_writer: Option<SecondWriter>,
    pub question: Option<Question>,
    pub intent: Intent,
    pub left: LeftByDaemon,
    pub local: SiteState<'a>,
    pub remote: SiteState<'a>,
    pub route: RouteState<'a>,
    pub data: DataState<'a>,
    pub failover: FailoverState,
    pub health: HealthState<'a>,
}

impl Situation<'_> {
    /// What `site` is called.
    pub fn name(&self, site: Site) -> &str {
        self.rules.sites.name(site, self.intent.active.unwrap_or(Site::Remote))
    }

    /// The names of this site and of the other one.
    pub fn names(&self) -> (&str, &str) {
        (self.name(Site::Local), self.name(Site::Remote))
    }

    pub fn at(&self, site: Site) -> &SiteState<'_> {
        match site {
            Site::Local => &self.local,
            Site::Remote => &self.remote,
        }
    }
}

/// Whether users get the service.
#[derive(Debug, Clone, Copy)]
pub(crate) enum Users<'a> {
    /// They do, or a run is moving it. The concerns are those that decide the state of the pair, the most important first.
    Served(&'a [&'a Concern]),
    /// They do not, or an outage is being confirmed.
    NotServed,
}

/// Why two sites may take writes.
#[derive(Debug, Clone)]
pub(crate) enum SecondWriter {
    /// Nexus takes writes at the site that the service has left.
    OldSite(FenceState),
    /// Nexus takes writes at the site that should stand by.
    Standby,
    /// An image is primary at both sites, and Nexus at the old one takes no writes as far as is known.
    Image,
}

/// What the standing fence does about a Nexus at the old site.
#[derive(Debug, Clone)]
pub(crate) enum FenceState {
    /// It is being applied.
    Applying,
    /// It has failed for this reason, and is tried again.
    Failing(String),
    /// It is not applied, for this reason.
    Withheld(String),
    /// Users work here, and it would be applied once an operator has declared this site active.
    Unauthorised(String),
    /// The pair has none, or it has not read the sites yet.
    Unread,
}

/// What waits for an operator.
#[derive(Debug, Clone)]
pub(crate) enum Question {
    /// An approval request, with the command that approves it.
    Approval(Offer),
    Stuck(StuckStep),
}

/// A step that needs an operator.
#[derive(Debug, Clone)]
pub(crate) struct StuckStep {
    pub run: RunId,
    pub step: Step,
    pub cause: StuckCause,
}

#[derive(Debug, Clone)]
pub(crate) enum StuckCause {
    /// The run needs the mirrored image, which is gone.
    ImageGone,
    /// Users have worked at the other site again, and a recovery point is newer than the clone.
    NewerPoint,
    Doubts(Vec<Doubt>),
    /// A restore has these doubts, and one of them says that it may not bring the files back.
    OverdueTasks(Vec<Doubt>),
    /// The data is damaged. The run may be one that can be given up for a recovery point.
    Damage {
        has_other_way: bool,
    },
    /// A retry would start nothing, for this reason. It may still read the result of an overdue promotion.
    NotRetried {
        why: String,
        reads_result: bool,
    },
    /// A target of the route was not switched to the site with this name.
    Route {
        to: String,
        /// Whether the old site has taken writes since the takeover began. The approval did not cover their loss.
        has_old_site_served: bool,
    },
    /// Any other failure.
    Failed {
        may_skip: bool,
        may_cancel: bool,
    },
}

/// What operators have ordered, and what the daemon is doing.
#[derive(Debug, Clone)]
pub(crate) struct Intent {
    /// The active site; none if a move has passed its point of no return, and no run continues it.
    pub active: Option<Site>,
    /// The site that users should be routed to. A run switches the route before it changes the active site.
    pub serving: Site,
    /// Whether an operator has declared the active site.
    pub is_declared: bool,
    pub is_paused: bool,
    pub activity: Activity,
    /// Whether a step of the open run waits for an operator.
    pub is_stuck: bool,
    /// Whether the open run was cancelled, and is being undone.
    pub is_cancelled: bool,
    /// Whether the open run moves the service back to the other site.
    pub is_returning: bool,
}

/// What the advice needs of [`Outstanding`](super::Outstanding).
#[derive(Debug, Clone)]
pub(crate) struct LeftByDaemon {
    /// Whether a run has left Nexus at the other site stopped or read-only, and the daemon could undo that.
    pub can_restart: bool,
    /// Whether a run may be the reason that Nexus at this site is stopped or read-only.
    pub may_restrict_here: bool,
    /// Whether a return has stopped the uploads to this site, and the service is still here.
    pub uploads: Option<StoppedUploads>,
}

/// Uploads that a return has stopped. It has to finish, or be undone.
#[derive(Debug, Clone)]
pub(crate) struct StoppedUploads {
    /// Whether Nexus is stopped, and not only read-only.
    pub is_nexus_stopped: bool,
    /// The step at which the open run waits for an operator.
    pub stuck: Option<StuckStep>,
}

impl Intent {
    /// Whether a run is open that needs no operator.
    pub fn is_running(&self) -> bool {
        !matches!(self.activity, Activity::Idle | Activity::Restored) && !self.is_stuck
    }
}

/// What the daemon is doing.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Activity {
    Idle,
    /// A run is moving the service.
    Moving,
    Restoring,
    /// It starts a Nexus that it had stopped, or will once a pause has ended.
    Restarting,
    /// A restore has just started Nexus.
    Restored,
    /// A drill or an inspection uses the names that a failover needs.
    Trying(RunId),
    /// Another run is open.
    Running,
}

/// What is known of one site.
#[derive(Debug, Clone)]
pub(crate) struct SiteState<'a> {
    /// Where its claim led when it last answered.
    pub volume: &'a VolumeState,
    /// What its Nexus answers.
    pub nexus: Writes,
    /// Whether users could work there, by the reading or else by the probes.
    pub serves: Option<bool>,
    pub demotion: Demotion,
    /// Whether its Kubernetes and Ceph answer.
    pub is_up: bool,
}

/// Whether an image at a site is mirrored and not primary.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Demotion {
    No,
    /// The site cannot be read, and the images here suggest it.
    Suspected,
    Read,
}

/// Where users are sent.
#[derive(Debug, Clone)]
pub(crate) struct RouteState<'a> {
    /// The site that all targets which answer point to.
    pub site: Option<Site>,
    pub targets: &'a [TargetReading],
    /// The site that a target points to, if it cannot serve although the active site could.
    pub misrouted_to: Option<Site>,
    /// Whether the daemon makes the site that the route points to the active one by itself.
    pub is_followed: bool,
}

impl RouteState<'_> {
    /// The targets that point to `site`.
    pub fn pointing_to(&self, site: Site) -> impl Iterator<Item = &TargetReading> {
        self.targets.iter().filter(move |target| target.site == Some(site))
    }

    /// Whether some users are sent to `site`.
    pub fn leads_to(&self, site: Site) -> bool {
        self.site == Some(site) || self.pointing_to(site).next().is_some()
    }
}

/// Where the data is.
#[derive(Debug, Clone)]
pub(crate) struct DataState<'a> {
    /// Whether the pair's sites are read, and were not since the last start, move or run.
    pub is_unread: bool,
    /// What this site has of a move that no run continues.
    pub left: Left,
    /// If the claim of a clone that has stayed is in the way of a failover: the site that users were last seen to use.
    pub beside_stayed_clone: Option<Site>,
    /// An image that is primary at this site.
    pub promoted: Option<&'a ImageName>,
    /// An image at this site that is demoted, and cannot follow the other one.
    pub split: Option<&'a ImageName>,
    /// Whether the other site has taken uploads since the service left it; none if the journal has no such move.
    pub has_remote_uploads: Option<bool>,
    /// Whether its volume is deleted, and a held point is newer than the clone.
    pub has_newer_point: bool,
    /// Whether this site has no copy, because the other one has deleted its image or does not mirror it.
    pub is_copy_gone: bool,
    /// Whether the copy is gone, and nothing shows that the other site still has the volume.
    pub is_deleted: bool,
    /// Whether the copy is gone, and Nexus fails on a new volume that may have the data.
    pub is_new_volume_unread: bool,
    /// Whether Nexus at the other site has shown its data on a volume that is not mirrored.
    pub has_moved_to_other_volume: bool,
    /// The recovery point that a failover would start on while the copy is gone.
    pub held_point: Option<HeldPoint>,
    /// The restore that finishes a partly overwritten image.
    pub restore: Option<Offer>,
    /// Whether a node at the other site has lost Ceph, and has not released the volume.
    pub is_node_silent: bool,
    /// Only the copy has shown the mark of an overwrite, so the image itself may be intact.
    pub is_only_copy_marked: bool,
    /// Why the service cannot return from its clone.
    pub why_no_return: Option<String>,
    /// Where the last run has found a Nexus that is older than the data.
    pub older_nexus: Option<Site>,
    /// Whether no recovery point has arrived since a restore has overwritten the image.
    pub awaits_point: bool,
    /// The last run, if it was cancelled and has ended.
    pub cancelled: Option<CancelledRun>,
}

/// A run that was cancelled, with the arguments of its command.
#[derive(Debug, Clone)]
pub(crate) struct CancelledRun {
    pub id: RunId,
    pub kind: RunKind,
    pub point: Option<RecoveryPoint>,
    pub set_aside: Option<ImageName>,
    /// The step whose failure has cancelled it, and its message.
    pub failure: Option<(Step, String)>,
    /// The cause of that failure, if it is known.
    pub fault: Option<StepFault>,
    /// What it has left changed.
    pub lasting_changes: Option<String>,
}

/// What a move has left at this site.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Left {
    Nothing,
    /// A clone that has never served.
    UnusedClone,
    /// A clone that may have uploads.
    ServedClone,
    /// An image that is primary.
    PromotedImage,
}

/// A recovery point that outlives its image.
#[derive(Debug, Clone, Copy)]
pub(crate) struct HeldPoint {
    pub point: RecoveryPoint,
    /// The possible loss, and the one that the command accepts, in minutes; none if it is unknown.
    pub minutes: Option<(u64, u64)>,
}

/// The Nexus that users are routed to.
#[derive(Debug, Clone)]
pub(crate) struct HealthState<'a> {
    /// The newest reading, if it is recent.
    pub reading: Option<&'a HealthReading>,
    /// What would explain an outage.
    pub cause: Option<Cause<'a>>,
    /// Whether its claim was just read to lead to the image that it should have.
    pub is_on_own_volume: bool,
    /// The restore to the last recovery point from when it worked.
    pub restore: Option<Offer>,
}

/// Whether a failover is to be expected.
#[derive(Debug, Clone)]
pub(crate) struct FailoverState {
    pub evidence: Proof,
    /// Whether the quorum says that the whole site is down.
    pub is_site_down: bool,
    /// Whether the probes of the active site all succeed.
    pub is_active_up: bool,
    /// Whether a fence could not see the volume being released, so that a forced failover must accept that.
    pub needs_unfenced: bool,
    pub denial: Option<Denial>,
    /// Why the standby of a switch would not serve.
    pub standby_fault: Option<String>,
    /// The findings of the preflight checks that change the advice.
    pub faults: Vec<CheckFault>,
    /// The loss that a forced failover must accept.
    pub consent: LossConsent,
    /// The doubts that it would wait for, unless its command accepts them.
    pub doubts: Vec<Doubt>,
    /// The recovery point whose clone has failed, and is the only way left.
    pub failed_point: Option<RecoveryPoint>,
}

/// What the probes prove in an outage.
#[derive(Debug, Clone)]
pub(crate) enum Proof {
    /// The service is only watched. This is why its first probe fails.
    Watched(Option<Reason>),
    /// Nothing, because the self-check fails.
    SelfCheckFails,
    /// Only Nexus is down.
    ServiceDown,
    /// Kubernetes answers, and Nexus fails because Ceph is down or its node has lost Ceph.
    StorageLost { is_ceph_up: bool },
    /// Ceph does not answer here, and nothing shows that Nexus fails.
    StorageDown,
    /// The whole site is down, or that is being confirmed. A gate may be closed.
    SiteDown { closed: Option<GateState>, is_requested: bool },
    /// Nexus answers, and refuses the daemon's login.
    LoginRefused,
    /// Not enough for a failover, for this reason.
    Unproven(String),
}

#[derive(Debug, Clone, Copy)]
pub(crate) enum Denial {
    /// The daemon asks again after this time.
    Deferred(Duration),
    /// It does not ask again in this outage.
    Denied,
}

/// The value of `--accept-loss`.
#[derive(Debug, Clone, Copy)]
pub(crate) enum LossConsent {
    NotNeeded,
    Minutes(u64),
    Unknown,
}
