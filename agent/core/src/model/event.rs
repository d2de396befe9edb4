//! What happens, and what is to be done about it.

use serde::{Deserialize, Serialize};

use super::fence::Writers;
use super::mirror::MirrorFacts;
use super::names::{ImageName, PairId, PairName, RequestId, RunId, Ticket};
use super::notice::Notice;
use super::reading::{Observation, Site};
use super::record::Record;
use super::recovery::RecoveryPoint;
use super::result::{FenceOutcome, StepResult};
use super::run::StepOrder;
use super::step::Step;
use super::witness::{Speaker, WitnessReport};

/// What happened.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case", tag = "event")]
pub enum Event {
    /// Time went by; sent several times a second.
    Tick,
    /// A self-check was read.
    SelfRead {
        /// Its place in the policy.
        check: u16,
        /// What it said.
        observation: Observation,
    },
    /// A probe was read.
    Read {
        /// The pair.
        pair: PairId,
        /// The probe's place in the pair's policy.
        probe: u16,
        /// What it said.
        observation: Observation,
    },
    /// A probe found something that works now and will fail soon, or finds it no more.
    Warned {
        /// The pair.
        pair: PairId,
        /// The probe's place in the pair's policy.
        probe: u16,
        /// What, and what to do; none = nothing.
        warning: Option<String>,
    },
    /// The mirrored images were looked at.
    MirrorRead {
        /// The pair.
        pair: PairId,
        /// The `rbd_mirror` probe's place in the pair's policy.
        probe: u16,
        /// When the look began, in milliseconds of `Now::boot_ms`.
        started_ms: u64,
        /// What was seen.
        facts: MirrorFacts,
    },
    /// The remote clock was compared with ours.
    ClockCompared {
        /// The pair.
        pair: PairId,
        /// The greatest difference that the comparison allows for, in milliseconds.
        error_ms: u64,
    },
    /// A witness was read.
    WitnessRead {
        /// The pair.
        pair: PairId,
        /// The witness' place in the pair's policy.
        witness: u16,
        /// When the look began, in milliseconds of `Now::boot_ms`.
        started_ms: u64,
        /// What it said; a wrong signature, silence or garbage is [`WitnessReport::Absent`].
        report: WitnessReport,
        /// Who said it; none = nobody, or a witness of an older version, which does not tell.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        speaker: Option<Speaker>,
    },
    /// It was checked whether this site can take over.
    Readiness {
        /// The pair.
        pair: PairId,
        /// What is missing, each with its remedy; empty = ready.
        missing: Vec<String>,
    },
    /// The route was read.
    RouteRead {
        /// The pair.
        pair: PairId,
        /// The site to which it leads; none = to neither, or not each target to the same.
        leads: Option<Site>,
        /// The longest TTL of its DNS records, in seconds, if a target reports one.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        ttl_s: Option<u64>,
    },
    /// What a failover needs was tried.
    Tried {
        /// The pair.
        pair: PairId,
        /// What a failover would stop at, each with its remedy.
        broken: Vec<String>,
    },
    /// The exported objects were read.
    Exported {
        /// The pair.
        pair: PairId,
        /// The name of the version that a failover would use.
        version: String,
    },
    /// The pair's lease was taken, renewed or lost.
    Lease {
        /// The pair.
        pair: PairId,
        /// Held until then, in milliseconds of `Now::boot_ms`; none = not held.
        until_ms: Option<u64>,
        /// Who holds it, if not we.
        holder: Option<String>,
        /// The epoch that the lease itself carries while it is ours: higher than ours if another has held it meanwhile.
        epoch: Option<u64>,
    },
    /// A step asks to remember something before it goes on.
    StepNoted {
        /// The pair.
        pair: PairId,
        /// The run.
        run: RunId,
        /// The step.
        step: Step,
        /// What it is called.
        key: String,
        /// What it is.
        value: String,
        /// Who waits for the [`Command::Ack`].
        ticket: Ticket,
    },
    /// A try of a step ended.
    StepEnded {
        /// The pair.
        pair: PairId,
        /// The run.
        run: RunId,
        /// The step.
        step: Step,
        /// Which try.
        attempt: u32,
        /// How.
        result: StepResult,
    },
    /// A recovery point was taken, or could not be.
    PointTaken {
        /// The pair.
        pair: PairId,
        /// Why there is no new point, or one without a sync, and what to do; none = nothing is wrong.
        problem: Option<String>,
    },
    /// It was read which sites take writes.
    WritersRead {
        /// The pair.
        pair: PairId,
        /// When the reading began, in milliseconds of `Now::boot_ms`.
        started_ms: u64,
        /// What was read.
        writers: Writers,
    },
    /// An attempt to fence the old site again has ended.
    Refenced {
        /// The pair.
        pair: PairId,
        /// How.
        outcome: FenceOutcome,
    },
    /// An operator gave an order.
    Ordered {
        /// The pair.
        pair: PairId,
        /// Who: the peer's uid or the token's subject.
        by: String,
        /// What.
        order: Order,
        /// Who waits for the [`Command::Answer`].
        ticket: Ticket,
    },
}

/// An operator's order.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, schemars::JsonSchema)]
#[serde(rename_all = "snake_case", tag = "order", deny_unknown_fields)]
pub enum Order {
    /// Yes to a request.
    Approve {
        /// Which.
        request: RequestId,
        /// Go on even if the fence is not confirmed, for this reason.
        accept_unfenced: Option<String>,
        /// The loss accepted, in milliseconds, where the bound is over the limit.
        accept_loss_ms: Option<u64>,
        /// Why, where an unknown loss is accepted.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        reason: Option<String>,
    },
    /// No to a request.
    Deny {
        /// Which.
        request: RequestId,
        /// Why.
        reason: String,
    },
    /// Start a failover without waiting for a request.
    Failover {
        /// Skip the verdict, not the fence, the RPO gate or the order.
        force: bool,
        /// Why.
        reason: String,
        /// Go on even if the fence is not confirmed, for this reason.
        accept_unfenced: Option<String>,
        /// The loss accepted, in milliseconds, where the bound is over the limit.
        accept_loss_ms: Option<u64>,
    },
    /// Try a stuck step again.
    Retry {
        /// The run.
        run: RunId,
        /// The step; none = every stuck one.
        step: Option<Step>,
    },
    /// Leave a stuck step out.
    Skip {
        /// The run.
        run: RunId,
        /// The step.
        step: Step,
        /// Why.
        reason: String,
    },
    /// Give a run up.
    Abandon {
        /// The run.
        run: RunId,
        /// Why.
        reason: String,
    },
    /// Record no new intent.
    Pause {
        /// For how long; none = until `resume`.
        for_ms: Option<u64>,
        /// Why.
        reason: String,
    },
    /// End the pause.
    Resume,
    /// Hold new alerts back during planned work.
    Silence {
        /// For how long, in milliseconds.
        for_ms: u64,
        /// Why.
        reason: String,
    },
    /// End the silence early.
    EndSilence,
    /// Lift the recovery block.
    Unblock,
    /// A copy that was interrupted was compared with the other site, or copied anew, and is whole.
    TrustCopy {
        /// The image.
        image: ImageName,
        /// On what evidence.
        reason: String,
    },
    /// Start Nexus on a clone, check it, and take it all away again.
    Drill {
        /// Why.
        reason: String,
    },
    /// Bring the service back to the site that it was taken over from.
    Return {
        /// Why.
        reason: String,
    },
    /// Move the service here from a site that is up, without any loss.
    Switchover {
        /// Why.
        reason: String,
        /// When, in milliseconds since the Unix epoch; none = now.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        at_wall_ms: Option<i64>,
        /// By promote, although the pair takes over on a clone.
        #[serde(default, skip_serializing_if = "std::ops::Not::not")]
        promote: bool,
    },
    /// Start an isolated Nexus on a snapshot that a return has kept.
    Inspect {
        /// Why.
        reason: String,
        /// Its name.
        snapshot: String,
        /// For how long, in milliseconds.
        for_ms: u64,
    },
    /// Do not begin the switchover that is planned.
    CancelSwitchover {
        /// Why.
        reason: String,
    },
    /// Keep the service at this site.
    Stay {
        /// Why.
        reason: String,
    },
    /// Make this site a standby again: what it has is set aside, and it gets a copy of what the active site has.
    Reprotect {
        /// Why.
        reason: String,
        /// The image of this site that will not be used any more.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        set_aside: Option<ImageName>,
    },
}

/// What is to be done. Commands are carried out in order; a [`Command::Journal`] is on disk before anything behind it
/// is begun.
#[derive(Debug, Clone, PartialEq)]
pub enum Command {
    /// Write down, and sync if anything with an effect follows.
    Journal(Record),
    /// Look now, apart from the grid: every probe, self-check and witness that the pair's decision rests on.
    ProbeNow {
        /// The pair.
        pair: PairId,
    },
    /// Start one more reading of each probe of the quorum, beside those under way. It may be left out under load.
    OverlapProbes {
        /// The pair.
        pair: PairId,
    },
    /// Read which sites take writes, and report by [`Event::WritersRead`].
    ReadWriters {
        /// The pair.
        pair: PairId,
        /// Whether a probe gets answers from the old site: then this site and the route are read, too, unless it is read-only.
        answers: bool,
    },
    /// Fence the site that the service has left again, and report by [`Event::Refenced`].
    Refence {
        /// The pair.
        pair: PairId,
        /// The last run, whose authority and objects it uses.
        order: Box<StepOrder>,
    },
    /// Take the pair's lease and keep it.
    HoldLease {
        /// The pair.
        pair: PairId,
    },
    /// Take a recovery point at the active site, and report by [`Event::PointTaken`].
    TakePoint {
        /// The pair.
        pair: PairId,
        /// Which.
        point: RecoveryPoint,
        /// The points that must not expire (X8).
        protected: Vec<RecoveryPoint>,
        /// The epoch that each write carries.
        epoch: u64,
    },
    /// Run a step, and report by [`Event::StepEnded`].
    RunStep {
        /// The pair.
        pair: PairId,
        /// What it is told.
        order: Box<StepOrder>,
    },
    /// Begin nothing more of this step's try, if that can still be: it ends by itself and says what it has begun.
    Withdraw {
        /// The pair.
        pair: PairId,
        /// The step.
        step: Step,
    },
    /// Notify people.
    Notify {
        /// The pair; none = the daemon itself.
        pair: Option<PairName>,
        /// What.
        notice: Notice,
    },
    /// Tell whoever waits that what he asked to remember is on disk.
    Ack {
        /// Who.
        ticket: Ticket,
        /// Whether the step may go on.
        go_on: bool,
    },
    /// Tell whoever gave an order what became of it.
    Answer {
        /// Who.
        ticket: Ticket,
        /// What became of it.
        answer: Result<String, Refusal>,
    },
}

/// Why an order was refused.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error, Serialize, Deserialize)]
#[error("{why}")]
pub struct Refusal {
    /// What is wrong, and what would help.
    pub why: String,
}

impl Refusal {
    /// A refusal that says `why`.
    pub fn new(why: impl Into<String>) -> Self {
        Self { why: why.into() }
    }
}

impl Command {
    /// Whether the journal must be on disk before it is carried out.
    #[must_use]
    pub fn has_effect(&self) -> bool {
        !matches!(
            self,
            Command::Journal(_)
                | Command::ProbeNow { .. }
                | Command::OverlapProbes { .. }
                | Command::ReadWriters { .. }
        )
    }
}
