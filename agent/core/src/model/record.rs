//! The entries of the journal.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use super::alert::{Alert, AlertKind};
use super::approval::{Answer, Consent, Request};
use super::durable::{DurablePair, PlannedSwitchover};
use super::fence::{Writers, Writes};
use super::gate::GateState;
use super::loss::LossBound;
use super::names::{ImageName, PairName, RequestId, RunId};
use super::notice::PageKind;
use super::policy::Policy;
use super::reading::Reading;
use super::recovery::RecoveryPoint;
use super::result::{FenceOutcome, FenceProof, StepResult};
use super::role::{Pause, Role};
use super::run::{Ending, Run};
use super::step::Step;
use super::verdict::Verdict;
use super::witness::{Speaker, WitnessSays};

/// One entry of the journal.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case", tag = "record")]
pub enum Record {
    /// The daemon began to run.
    Started {
        /// Its version.
        version: String,
        /// Digest of the configuration.
        config_digest: String,
    },
    /// The rules by which it judges from here on: at every start and every change of the configuration.
    Ruled {
        /// Without secrets and addresses.
        policy: Box<Policy>,
    },
    /// The state so far; opens a new segment of the journal.
    Snapshot {
        /// Of every pair.
        pairs: BTreeMap<PairName, DurablePair>,
    },
    /// A self-check changed its state.
    SelfCheck {
        /// Which.
        check: String,
        /// From.
        from: Reading,
        /// To.
        to: Reading,
    },
    /// Our self-check began or ceased to fail.
    Doubt {
        /// Why; none = no more.
        why: Option<String>,
    },
    /// A signal changed its state.
    Signal {
        /// The pair.
        pair: PairName,
        /// The probe.
        probe: String,
        /// From.
        from: Reading,
        /// To.
        to: Reading,
    },
    /// A witness says something else than before.
    Witness {
        /// The pair.
        pair: PairName,
        /// Which.
        witness: String,
        /// What it says now.
        says: WitnessSays,
        /// Who said it last; none = it does not tell.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        speaker: Option<Speaker>,
    },
    /// A sign of life of the remote site while a hold-down runs, or a run that it must stop (S4).
    Life {
        /// The pair.
        pair: PairName,
        /// What showed it.
        what: String,
        /// Of its Nexus, behind a confirmed fence: what it takes from now on is lost with a promote (S8).
        #[serde(default, skip_serializing_if = "std::ops::Not::not")]
        behind_fence: bool,
    },
    /// The verdict changed.
    Verdict {
        /// The pair.
        pair: PairName,
        /// From.
        from: Verdict,
        /// To.
        to: Verdict,
        /// Why.
        cause: String,
    },
    /// The hold-down began.
    HoldDownBegan {
        /// The pair.
        pair: PairName,
    },
    /// A round of the hold-down was witnessed.
    Round {
        /// The pair.
        pair: PairName,
        /// Which one, from 1.
        number: u32,
        /// Held so far, in milliseconds.
        held_ms: u64,
    },
    /// The hold-down ended without a verdict.
    HoldDownBroken {
        /// The pair.
        pair: PairName,
        /// Why.
        cause: String,
    },
    /// What `auto` would have done here, written in every mode.
    Shadow {
        /// The pair.
        pair: PairName,
        /// Whether it would have acted.
        would_act: bool,
        /// The first gate that was closed.
        decided_by: Option<String>,
    },
    /// The gates were asked.
    Gates {
        /// The pair.
        pair: PairName,
        /// At which point.
        at: Step,
        /// Each with its answer.
        gates: Vec<GateState>,
    },
    /// An operator was asked.
    Requested {
        /// What.
        request: Box<Request>,
    },
    /// The request was asked again, louder.
    Escalated {
        /// The pair.
        pair: PairName,
        /// Which.
        request: RequestId,
    },
    /// An operator answered; the question is closed.
    Answered {
        /// The pair.
        pair: PairName,
        /// Which.
        request: RequestId,
        /// Who.
        by: String,
        /// What.
        answer: Answer,
    },
    /// A request became void.
    Voided {
        /// The pair.
        pair: PairName,
        /// Which.
        request: RequestId,
        /// Why.
        why: String,
    },
    /// An order or answer was refused.
    Refused {
        /// The pair.
        pair: PairName,
        /// Who gave it.
        by: String,
        /// What it was.
        order: String,
        /// Why it was refused.
        why: String,
    },
    /// A run was started.
    RunStarted {
        /// The pair.
        pair: PairName,
        /// The run.
        run: Box<Run>,
    },
    /// A run prepares, by nobody's authority: it touches nothing of production (X3). [`Record::RunStarted`] of the same run
    /// follows if somebody says yes.
    PreparationBegan {
        /// The pair.
        pair: PairName,
        /// The run.
        run: Box<Run>,
    },
    /// A recovery point is about to be taken.
    PointBegun {
        /// The pair.
        pair: PairName,
        /// Which.
        point: RecoveryPoint,
        /// The points that must not expire (X8); none = an earlier release expired them by count.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        protected: Option<Vec<RecoveryPoint>>,
    },
    /// No recovery point is complete at this site any more.
    PointsLost {
        /// The pair.
        pair: PairName,
    },
    /// A recovery point is complete at this site.
    PointArrived {
        /// The pair.
        pair: PairName,
        /// Which.
        point: RecoveryPoint,
    },
    /// A step is about to act.
    Intent {
        /// The pair.
        pair: PairName,
        /// The run.
        run: RunId,
        /// The step.
        step: Step,
        /// Which try, from 1.
        attempt: u32,
        /// Idempotency key.
        key: String,
        /// The epoch that its writes carry.
        epoch: u64,
        /// Until when the lease was ours, in milliseconds of `Now::boot_ms` (S1).
        lease_until_ms: Option<u64>,
    },
    /// A step asked to remember something before it goes on.
    Noted {
        /// The pair.
        pair: PairName,
        /// The run.
        run: RunId,
        /// The step.
        step: Step,
        /// What it is called.
        key: String,
        /// What it is.
        value: String,
    },
    /// A try of a step ended.
    Outcome {
        /// The pair.
        pair: PairName,
        /// The run.
        run: RunId,
        /// The step.
        step: Step,
        /// Which try.
        attempt: u32,
        /// How.
        result: StepResult,
        /// If it will be tried again: when, in milliseconds of `Now::boot_ms`.
        again_ms: Option<u64>,
    },
    /// An operator must act on a step.
    Stuck {
        /// The pair.
        pair: PairName,
        /// The run.
        run: RunId,
        /// The step.
        step: Step,
        /// Why.
        message: String,
    },
    /// An operator ordered another try.
    Retried {
        /// The pair.
        pair: PairName,
        /// The run.
        run: RunId,
        /// The step.
        step: Step,
        /// Who.
        by: String,
    },
    /// An operator left a step out.
    Skipped {
        /// The pair.
        pair: PairName,
        /// The run.
        run: RunId,
        /// The step.
        step: Step,
        /// Who.
        by: String,
        /// Why.
        reason: String,
    },
    /// An operator accepted that the fence is not confirmed.
    UnfencedAccepted {
        /// The pair.
        pair: PairName,
        /// The run.
        run: RunId,
        /// Who and why.
        consent: Consent,
        /// The loss that goes with it.
        accepted: LossBound,
    },
    /// A run stops before the promote; what was quiesced is brought back.
    RunStopping {
        /// The pair.
        pair: PairName,
        /// The run.
        run: RunId,
        /// Why.
        why: String,
    },
    /// A run is over.
    RunEnded {
        /// The pair.
        pair: PairName,
        /// The run.
        run: RunId,
        /// How.
        ending: Ending,
    },
    /// Another place is the active one.
    RoleChanged {
        /// The pair.
        pair: PairName,
        /// Now.
        role: Role,
        /// The epoch from here on.
        epoch: u64,
    },
    /// The route leads to the other site, and no run of ours has led it there: that site counts as the active one.
    /// [`Record::RoleChanged`] follows.
    RouteFollowed {
        /// The pair.
        pair: PairName,
        /// Now.
        role: Role,
        /// Whether somebody has moved the service; else this daemon has learnt where it always was.
        moved: bool,
    },
    /// We lead the pair after another did: the lease that we took carries a higher epoch than ours (S1).
    Led {
        /// The pair.
        pair: PairName,
        /// The epoch from here on, of an open run too.
        epoch: u64,
    },
    /// What allows the promotion or the release that follows (S6).
    FenceProven {
        /// The pair.
        pair: PairName,
        /// The run.
        run: RunId,
        /// What.
        proof: FenceProof,
    },
    /// No new intent from here on.
    Paused {
        /// The pair.
        pair: PairName,
        /// Who, why, how long.
        pause: Pause,
    },
    /// The pause ended.
    Resumed {
        /// The pair.
        pair: PairName,
        /// Who; none = by itself.
        by: Option<String>,
    },
    /// No automatic failover until an operator lifts it.
    Blocked {
        /// The pair.
        pair: PairName,
        /// When the block period is over, in milliseconds since the Unix epoch.
        until_wall_ms: i64,
    },
    /// An operator has planned a switchover, or it is planned no more.
    SwitchoverPlanned {
        /// The pair.
        pair: PairName,
        /// When it is to begin, and on whose word; none = not any more.
        plan: Option<PlannedSwitchover>,
        /// Why it was planned, or is not any more.
        why: String,
    },
    /// A failover uses another version of the exported objects from here on.
    Exported {
        /// The pair.
        pair: PairName,
        /// The name of the version.
        version: String,
    },
    /// An operator lifted the block.
    Unblocked {
        /// The pair.
        pair: PairName,
        /// Who.
        by: String,
    },
    /// When the remote site took one of its snapshots.
    SourceTime {
        /// The pair.
        pair: PairName,
        /// The image.
        image: ImageName,
        /// The primary's id of the snapshot.
        snapshot: u64,
        /// In milliseconds since the Unix epoch, by the primary's clock.
        time_ms: i64,
    },
    /// The time that is claimed for a snapshot lies ahead of our clock by more than the two were seen apart: the
    /// remote clock was set since. Nothing that is claimed for it, or for one before it, is believed later on (S8).
    SourceTimeRefused {
        /// The pair.
        pair: PairName,
        /// The image.
        image: ImageName,
        /// The primary's id of the snapshot.
        snapshot: u64,
        /// What was claimed, in milliseconds since the Unix epoch, by the primary's clock.
        time_ms: i64,
    },
    /// A copy that was interrupted counts as whole again (X5).
    CopyTrusted {
        /// The pair.
        pair: PairName,
        /// The image.
        image: ImageName,
        /// Who said so; none = it was copied anew, as its new id shows.
        by: Option<String>,
        /// On what evidence.
        reason: String,
    },
    /// How far the remote clock and ours may differ, measured while that site is up.
    ClockError {
        /// The pair.
        pair: PairName,
        /// In milliseconds; none = our own clock was set by nobody knows how much, until the remote one is measured anew.
        error_ms: Option<u64>,
    },
    /// Every probe of the pair was Up for the first time.
    SeenAlive {
        /// The pair.
        pair: PairName,
    },
    /// The remote Nexus serves again, or its image is primary again, although the local images may be primaries.
    OldPrimaryReturned {
        /// The pair.
        pair: PairName,
        /// What was seen.
        seen: String,
    },
    /// The site that the service has left answers otherwise than before whether it takes writes (X7).
    OldSiteRead {
        /// The pair.
        pair: PairName,
        /// What it answers.
        writes: Writes,
        /// The change happened after this, in milliseconds since the Unix epoch.
        after_wall_ms: i64,
    },
    /// The site that the service has left takes writes, and is about to be fenced again (X7).
    RefenceBegun {
        /// The pair.
        pair: PairName,
        /// The reading that allows it.
        writers: Writers,
        /// The epoch that its writes carry.
        epoch: u64,
        /// Until when the lease was ours, in milliseconds of `Now::boot_ms` (S1).
        lease_until_ms: Option<u64>,
    },
    /// That attempt has ended.
    RefenceEnded {
        /// The pair.
        pair: PairName,
        /// How.
        outcome: FenceOutcome,
    },
    /// Somebody was paged.
    Paged {
        /// The pair; none = the daemon itself.
        pair: Option<PairName>,
        /// What for.
        kind: PageKind,
    },
    /// An alert opened, or has other texts from here on.
    Alerted {
        /// The pair.
        pair: PairName,
        /// The alert as it is now.
        alert: Box<Alert>,
    },
    /// The cause of an alert is over.
    AlertResolved {
        /// The pair.
        pair: PairName,
        /// The alert's kind.
        kind: AlertKind,
        /// The alert's subject.
        #[serde(default, skip_serializing_if = "String::is_empty")]
        subject: String,
    },
    /// New alerts are held back from here on.
    Silenced {
        /// The pair.
        pair: PairName,
        /// Who, why, how long.
        silence: Pause,
    },
    /// The silence ended.
    SilenceEnded {
        /// The pair.
        pair: PairName,
        /// Who ended it; none = its time is over.
        by: Option<String>,
    },
    /// Readings are recorded apart; this is the digest of a finished segment.
    Recording {
        /// The segment's file name.
        segment: String,
        /// Its SHA-256, hexadecimal.
        sha256: String,
    },
}

impl Record {
    /// The pair it speaks of.
    #[must_use]
    pub fn pair(&self) -> Option<&PairName> {
        match self {
            Record::Started { .. }
            | Record::Ruled { .. }
            | Record::Snapshot { .. }
            | Record::SelfCheck { .. }
            | Record::Doubt { .. }
            | Record::Recording { .. } => None,
            Record::Requested { request } => Some(&request.pair),
            Record::Paged { pair, .. } => pair.as_ref(),
            Record::Signal { pair, .. }
            | Record::Witness { pair, .. }
            | Record::Life { pair, .. }
            | Record::Verdict { pair, .. }
            | Record::HoldDownBegan { pair }
            | Record::Round { pair, .. }
            | Record::HoldDownBroken { pair, .. }
            | Record::Shadow { pair, .. }
            | Record::Gates { pair, .. }
            | Record::Escalated { pair, .. }
            | Record::Answered { pair, .. }
            | Record::Voided { pair, .. }
            | Record::Refused { pair, .. }
            | Record::RunStarted { pair, .. }
            | Record::PreparationBegan { pair, .. }
            | Record::PointBegun { pair, .. }
            | Record::PointArrived { pair, .. }
            | Record::PointsLost { pair }
            | Record::OldSiteRead { pair, .. }
            | Record::RefenceBegun { pair, .. }
            | Record::RefenceEnded { pair, .. }
            | Record::Intent { pair, .. }
            | Record::Noted { pair, .. }
            | Record::Outcome { pair, .. }
            | Record::Stuck { pair, .. }
            | Record::Retried { pair, .. }
            | Record::Skipped { pair, .. }
            | Record::UnfencedAccepted { pair, .. }
            | Record::Led { pair, .. }
            | Record::FenceProven { pair, .. }
            | Record::RunStopping { pair, .. }
            | Record::RunEnded { pair, .. }
            | Record::RoleChanged { pair, .. }
            | Record::RouteFollowed { pair, .. }
            | Record::Paused { pair, .. }
            | Record::Resumed { pair, .. }
            | Record::Blocked { pair, .. }
            | Record::SwitchoverPlanned { pair, .. }
            | Record::Exported { pair, .. }
            | Record::Unblocked { pair, .. }
            | Record::SourceTime { pair, .. }
            | Record::SourceTimeRefused { pair, .. }
            | Record::CopyTrusted { pair, .. }
            | Record::ClockError { pair, .. }
            | Record::SeenAlive { pair }
            | Record::Alerted { pair, .. }
            | Record::AlertResolved { pair, .. }
            | Record::Silenced { pair, .. }
            | Record::SilenceEnded { pair, .. }
            | Record::OldPrimaryReturned { pair, .. } => Some(pair),
        }
    }
}
