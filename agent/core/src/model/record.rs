//! The entries of the journal.

use std::collections::BTreeMap;
use std::sync::Arc;

use serde::{Deserialize, Serialize};

use super::actor::Actor;
use super::alert::{Alert, AlertKind};
use super::approval::{Answer, Consent, Request};
use super::clients::Clients;
use super::comparison::Comparison;
use super::doubt::Doubt;
use super::durable::{DurablePair, PlannedSwitchover};
use super::fence::{Writers, Writes};
use super::gate::GateState;
use super::loss::LossBound;
use super::names::{ImageName, PairName, RequestId, RunId};
use super::notice::PageKind;
use super::policy::Policy;
use super::reading::{Reading, Site};
use super::recovery::RecoveryPoint;
use super::recovery_points::History;
use super::result::{FenceOutcome, FenceProof, StepResult};
use super::role::{Pause, Role};
use super::run::{Ending, Run};
use super::sites::Volumes;
use super::step::Step;
use super::time::Now;
use super::verdict::Verdict;
use super::witness::{Speaker, WitnessSays};

/// One entry of the journal.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case", tag = "record")]
pub enum Record {
    /// The daemon began to run.
    Started {
        /// The version of the daemon.
        version: String,
        /// Digest of the configuration.
        config_digest: String,
    },
    /// The policy that applies from here on. Written at every start and every reload.
    #[serde(rename = "ruled")]
    PolicyLoaded {
        /// Without secrets and addresses. It is shared, because a copy of thousands of pairs would hold the event loop up.
        policy: Arc<Policy>,
    },
    /// The state so far; opens a new segment of the journal.
    Snapshot {
        /// Of every pair.
        pairs: BTreeMap<PairName, DurablePair>,
    },
    /// A self-check changed its state.
    SelfCheck {
        /// The name of the check.
        check: String,
        /// From.
        from: Reading,
        /// To.
        to: Reading,
    },
    /// The daemon's self-check began to fail, or has recovered.
    #[serde(rename = "doubt")]
    SelfCheckFailure {
        /// Why it fails; none = it has recovered.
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
    /// The report of a witness has changed.
    Witness {
        /// The pair.
        pair: PairName,
        /// The name of the witness.
        witness: String,
        /// Its new report.
        says: WitnessSays,
        /// Who answered last; none if the witness does not identify itself.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        speaker: Option<Speaker>,
    },
    /// The remote site showed a sign of life during a hold-down, or during a run that must then be cancelled (S4).
    #[serde(rename = "life")]
    SignOfLife {
        /// The pair.
        pair: PairName,
        /// What showed it.
        what: String,
        /// Its Nexus serves despite a confirmed fence. A promotion loses what it accepts from now on (S8).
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
        /// The cause of the change.
        cause: String,
    },
    /// The TTL of the route was read for the first time since the start, or has changed. It is a part of the time to recover.
    RouteTtl {
        /// The pair.
        pair: PairName,
        /// In seconds.
        ttl_s: u64,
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
        /// The cause of the interruption.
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
    /// The gates were evaluated.
    Gates {
        /// The pair.
        pair: PairName,
        /// The step for which they were evaluated.
        at: Step,
        /// The state of each gate.
        gates: Vec<GateState>,
    },
    /// Approval was requested.
    Requested {
        /// The request.
        request: Box<Request>,
    },
    /// An unanswered request was escalated.
    Escalated {
        /// The pair.
        pair: PairName,
        /// The request.
        request: RequestId,
    },
    /// The known problems at which the failover of an open request would stop have changed.
    ObstaclesChanged {
        /// The pair.
        pair: PairName,
        /// The request.
        request: RequestId,
        /// All of them from now on.
        obstacles: Vec<String>,
    },
    /// An operator answered, which closes the request.
    Answered {
        /// The pair.
        pair: PairName,
        /// The request.
        request: RequestId,
        /// The operator who answered.
        by: String,
        /// The answer.
        answer: Answer,
    },
    /// A request became void.
    Voided {
        /// The pair.
        pair: PairName,
        /// The request.
        request: RequestId,
        /// Why the request no longer holds.
        why: String,
    },
    /// An operator's command was refused.
    Refused {
        /// The pair.
        pair: PairName,
        /// Who sent it.
        by: String,
        /// The command.
        #[serde(rename = "order")]
        command: String,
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
    /// A preparation has started without approval. It does not touch production (X3). If it is approved,
    /// [`Record::RunStarted`] follows for the same run.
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
        /// The recovery point.
        point: RecoveryPoint,
        /// The points that must not expire (X8); none = an earlier release expired them by count.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        protected: Option<Vec<RecoveryPoint>>,
        /// The newest point that was complete here while Nexus worked.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        healthy: Option<RecoveryPoint>,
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
        /// The recovery point.
        point: RecoveryPoint,
    },
    /// What is known of the recovery points has changed.
    HistoryChanged {
        /// The pair.
        pair: PairName,
        /// All that is known now.
        history: Box<History>,
    },
    /// An operator has a recovery point taken, which is pinned once it has arrived.
    PointRequested {
        /// The pair.
        pair: PairName,
        /// The earliest time of that point, in milliseconds since the Unix epoch.
        from_ms: i64,
        /// Who, and why.
        consent: Consent,
    },
    /// An operator pins a recovery point, or unpins it.
    PinRequested {
        /// The pair.
        pair: PairName,
        /// The recovery point.
        point: RecoveryPoint,
        /// Whether it is to be pinned.
        pinned: bool,
        /// Who, and why.
        consent: Consent,
    },
    /// A failover uses this point, which is complete at this site.
    PointChosen {
        /// The pair.
        pair: PairName,
        /// The recovery point; none = the newest again.
        point: Option<RecoveryPoint>,
        /// Who has chosen it, and why; none = the daemon.
        by: Option<Consent>,
    },
    /// A step is about to act.
    Intent {
        /// The pair.
        pair: PairName,
        /// The run.
        run: RunId,
        /// The step.
        step: Step,
        /// The number of the attempt, from 1.
        attempt: u32,
        /// Idempotency key.
        key: String,
        /// The epoch that its writes carry.
        epoch: u64,
        /// Until when the lease was ours, in milliseconds of `Now::boot_ms` (S1).
        lease_until_ms: Option<u64>,
    },
    /// A step journaled a note before it continued.
    Noted {
        /// The pair.
        pair: PairName,
        /// The run.
        run: RunId,
        /// The step.
        step: Step,
        /// The key of the note.
        key: String,
        /// The value of the note.
        value: String,
    },
    /// An attempt of a step has ended.
    Outcome {
        /// The pair.
        pair: PairName,
        /// The run.
        run: RunId,
        /// The step.
        step: Step,
        /// The number of the attempt.
        attempt: u32,
        /// The result.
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
        /// Why the step is stuck.
        message: String,
    },
    /// A step is retried.
    Retried {
        /// The pair.
        pair: PairName,
        /// The run.
        run: RunId,
        /// The step.
        step: Step,
        /// The operator who retried the step.
        by: Actor,
    },
    /// A step was skipped.
    Skipped {
        /// The pair.
        pair: PairName,
        /// The run.
        run: RunId,
        /// The step.
        step: Step,
        /// The operator who skipped the step.
        by: Actor,
        /// The reason, for the journal.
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
        /// The loss that was accepted with it.
        accepted: LossBound,
    },
    /// An operator has accepted what a check has doubted.
    DoubtsAccepted {
        /// The pair.
        pair: PairName,
        /// The run.
        run: RunId,
        /// The operator.
        by: String,
        /// The doubts.
        doubts: Vec<Doubt>,
    },
    /// A run is cancelled before its point of no return, and its changes will be undone.
    RunStopping {
        /// The pair.
        pair: PairName,
        /// The run.
        run: RunId,
        /// Why the run is cancelled.
        why: String,
    },
    /// A run is over.
    RunEnded {
        /// The pair.
        pair: PairName,
        /// The run.
        run: RunId,
        /// How the run ended.
        ending: Ending,
    },
    /// The role of the pair has changed.
    RoleChanged {
        /// The pair.
        pair: PairName,
        /// The new role.
        role: Role,
        /// The epoch from here on.
        epoch: u64,
    },
    /// Something else has switched the route to the other site, which now counts as active. [`Record::RoleChanged`]
    /// follows.
    RouteFollowed {
        /// The pair.
        pair: PairName,
        /// The new role.
        role: Role,
        /// Whether the service was moved. If not, this daemon has only learned where it always ran.
        moved: bool,
    },
    /// A reading has found other volumes than the one before it (X9).
    VolumesRead {
        /// The pair.
        pair: PairName,
        /// What is known now.
        volumes: Volumes,
    },
    /// A reading has found other clients of the images at the other site than the one before it (X11).
    ClientsRead {
        /// The pair.
        pair: PairName,
        /// What is known now.
        clients: Clients,
    },
    /// A reading shows that Nexus at the active site takes writes, so nothing that the daemon has done there hinders it any more.
    WritesResumed {
        /// The pair.
        pair: PairName,
        /// The site.
        site: Site,
    },
    /// The route points to the active site, after its switch was skipped or not confirmed, or an operator declared that site active.
    RouteConfirmed {
        /// The pair.
        pair: PairName,
    },
    /// The open run is about to end without undoing anything, because the sites or an operator contradict it (X9).
    Overruled {
        /// The pair.
        pair: PairName,
        /// The run.
        run: RunId,
    },
    /// A return has not switched the route, so it can be cancelled again.
    RouteNotSwitched {
        /// The pair.
        pair: PairName,
        /// The run.
        run: RunId,
    },
    /// An operator has said which site is active. [`Record::RoleChanged`] follows.
    Declared {
        /// The pair.
        pair: PairName,
        /// The role from now on.
        role: Role,
        /// Who, and why.
        consent: Consent,
        /// The run whose clone at this site is out of use from now on. Its image is kept.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        unused_clone: Option<RunId>,
    },
    /// We acquired the lease after another daemon held it: the lease carries a higher epoch than ours (S1).
    #[serde(rename = "led")]
    LeaseTakenOver {
        /// The pair.
        pair: PairName,
        /// The epoch from here on, also for an open run.
        epoch: u64,
    },
    /// This replica only probes from here on. With replicas, every start begins so.
    Following {
        /// The pair.
        pair: PairName,
        /// The replica that leads; none = not known yet.
        leader: Option<String>,
    },
    /// A record of the leader.
    Copied {
        /// The pair.
        pair: PairName,
        /// The record, with its origin.
        shared: Box<SharedRecord>,
    },
    /// The leader's state, where the copied records do not lead to it.
    Adopted {
        /// The pair.
        pair: PairName,
        /// The number of the last shared record that it includes.
        last: u64,
        /// The state.
        state: Box<DurablePair>,
    },
    /// This replica leads from here on.
    Elected {
        /// The pair.
        pair: PairName,
        /// Whose state it continues from; none = its own.
        predecessor: Option<Predecessor>,
        /// The state that the new leader starts with.
        state: Box<DurablePair>,
    },
    /// What allows the promotion or the release that follows (S6).
    FenceProven {
        /// The pair.
        pair: PairName,
        /// The run.
        run: RunId,
        /// The proof.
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
        /// Who ended it; none = it expired.
        by: Option<String>,
    },
    /// No automatic failover until an operator lifts it.
    Blocked {
        /// The pair.
        pair: PairName,
        /// When the block period is over, in milliseconds since the Unix epoch.
        until_wall_ms: i64,
    },
    /// A switchover was scheduled, or its schedule was cancelled.
    SwitchoverPlanned {
        /// The pair.
        pair: PairName,
        /// The schedule; none = it was cancelled.
        plan: Option<PlannedSwitchover>,
        /// Why it was scheduled or cancelled.
        why: String,
    },
    /// A failover uses another version of the exported objects from here on.
    Exported {
        /// The pair.
        pair: PairName,
        /// The name of the version.
        version: String,
    },
    /// Nexus at the other site runs from another container image than before.
    ImageSeen {
        /// The pair.
        pair: PairName,
        /// The image.
        image: String,
    },
    /// An operator lifted the block.
    Unblocked {
        /// The pair.
        pair: PairName,
        /// The operator who lifted the block.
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
    /// The reported time of a snapshot is ahead of our clock by more than the clock error, so the remote clock was
    /// changed. Later reports for this snapshot and earlier ones are ignored (S8).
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
    /// The id of an image at this site was read for the first time, or has changed. After a change the times of its earlier
    /// snapshots say nothing about it: a resync has replaced it (X5).
    ImageIdentified {
        /// The pair.
        pair: PairName,
        /// The image.
        image: ImageName,
        /// The id of the image.
        id: String,
    },
    /// A round of the comparison of the copy with the active site has ended (X5).
    Compared {
        /// The pair.
        pair: PairName,
        /// The image.
        image: ImageName,
        /// What is known now.
        comparison: Box<Comparison>,
    },
    /// The objects in which the copy differs are about to be written again at the active site.
    RepairBegun {
        /// The pair.
        pair: PairName,
        /// Who has asked for it, and why.
        consent: Consent,
    },
    /// That has ended.
    RepairEnded {
        /// The pair.
        pair: PairName,
        /// How much was written.
        written_bytes: u64,
        /// Why it is incomplete.
        problem: Option<String>,
    },
    /// A copy that was interrupted or that differs counts as intact again (X5).
    CopyTrusted {
        /// The pair.
        pair: PairName,
        /// The image.
        image: ImageName,
        /// Who declared it; none = the image was copied again or compared.
        by: Option<String>,
        /// The evidence.
        reason: String,
    },
    /// How far the remote clock and ours may differ, measured while that site is up.
    ClockError {
        /// The pair.
        pair: PairName,
        /// In milliseconds; none = our clock was changed by an unknown amount, and the error must be measured again.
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
        /// Whether only its image is primary, and its Nexus was not seen to serve.
        #[serde(default, skip_serializing_if = "std::ops::Not::not")]
        is_image_only: bool,
    },
    /// The old site has changed its answer to whether it accepts writes (X7).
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
    /// That attempt is about to make Nexus read-only, or to stop it.
    RefenceNoted {
        /// The pair.
        pair: PairName,
        /// The run whose folder gets the copy of the resource.
        run: RunId,
        /// The key of the note, as the step `fence` has it.
        key: String,
    },
    /// That attempt has ended.
    RefenceEnded {
        /// The pair.
        pair: PairName,
        /// The result.
        outcome: FenceOutcome,
    },
    /// An operator was paged.
    Paged {
        /// The pair; none = the daemon itself.
        pair: Option<PairName>,
        /// The subject of the page.
        kind: PageKind,
    },
    /// An alert opened, or its text changed.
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
        /// Who ended it; none = it expired.
        by: Option<String>,
    },
    /// The digest of a finished segment of the recording, in which readings are stored separately.
    Recording {
        /// The segment's file name.
        segment: String,
        /// Its SHA-256, hexadecimal.
        sha256: String,
    },
}

impl Record {
    /// Whether the record cannot be learnt again by reading, so that it needs a flush of its own.
    pub fn needs_flush(&self) -> bool {
        !matches!(
            self,
            Record::Signal { .. }
                | Record::SelfCheck { .. }
                | Record::Witness { .. }
                | Record::SourceTime { .. }
                | Record::ImageIdentified { .. }
                | Record::CopyTrusted { .. }
                | Record::ClockError { .. }
                | Record::PointArrived { .. }
                | Record::Following { .. }
                | Record::Copied { .. }
                | Record::Adopted { .. }
        )
    }

    /// The pair that the record is about.
    pub fn pair(&self) -> Option<&PairName> {
        match self {
            Record::Started { .. }
            | Record::PolicyLoaded { .. }
            | Record::Snapshot { .. }
            | Record::SelfCheck { .. }
            | Record::SelfCheckFailure { .. }
            | Record::Recording { .. } => None,
            Record::Requested { request } => Some(&request.pair),
            Record::Paged { pair, .. } => pair.as_ref(),
            Record::Signal { pair, .. }
            | Record::Witness { pair, .. }
            | Record::SignOfLife { pair, .. }
            | Record::Verdict { pair, .. }
            | Record::RouteTtl { pair, .. }
            | Record::HoldDownBegan { pair }
            | Record::Round { pair, .. }
            | Record::HoldDownBroken { pair, .. }
            | Record::Shadow { pair, .. }
            | Record::Gates { pair, .. }
            | Record::Escalated { pair, .. }
            | Record::ObstaclesChanged { pair, .. }
            | Record::Answered { pair, .. }
            | Record::Voided { pair, .. }
            | Record::Refused { pair, .. }
            | Record::RunStarted { pair, .. }
            | Record::PreparationBegan { pair, .. }
            | Record::PointBegun { pair, .. }
            | Record::PointArrived { pair, .. }
            | Record::PointsLost { pair }
            | Record::HistoryChanged { pair, .. }
            | Record::PointRequested { pair, .. }
            | Record::PinRequested { pair, .. }
            | Record::PointChosen { pair, .. }
            | Record::OldSiteRead { pair, .. }
            | Record::RefenceBegun { pair, .. }
            | Record::RefenceNoted { pair, .. }
            | Record::RefenceEnded { pair, .. }
            | Record::WritesResumed { pair, .. }
            | Record::Intent { pair, .. }
            | Record::Noted { pair, .. }
            | Record::Outcome { pair, .. }
            | Record::Stuck { pair, .. }
            | Record::Retried { pair, .. }
            | Record::Skipped { pair, .. }
            | Record::UnfencedAccepted { pair, .. }
            | Record::DoubtsAccepted { pair, .. }
            | Record::LeaseTakenOver { pair, .. }
            | Record::Following { pair, .. }
            | Record::Copied { pair, .. }
            | Record::Adopted { pair, .. }
            | Record::Elected { pair, .. }
            | Record::FenceProven { pair, .. }
            | Record::RunStopping { pair, .. }
            | Record::RunEnded { pair, .. }
            | Record::RoleChanged { pair, .. }
            | Record::RouteFollowed { pair, .. }
            | Record::VolumesRead { pair, .. }
            | Record::ClientsRead { pair, .. }
            | Record::RouteConfirmed { pair }
            | Record::Overruled { pair, .. }
            | Record::RouteNotSwitched { pair, .. }
            | Record::Declared { pair, .. }
            | Record::Paused { pair, .. }
            | Record::Resumed { pair, .. }
            | Record::Blocked { pair, .. }
            | Record::SwitchoverPlanned { pair, .. }
            | Record::Exported { pair, .. }
            | Record::ImageSeen { pair, .. }
            | Record::Unblocked { pair, .. }
            | Record::SourceTime { pair, .. }
            | Record::SourceTimeRefused { pair, .. }
            | Record::ImageIdentified { pair, .. }
            | Record::Compared { pair, .. }
            | Record::RepairBegun { pair, .. }
            | Record::RepairEnded { pair, .. }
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

/// A record of the leader's journal, on its way to a follower.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct SharedRecord {
    /// Counts the shared records of a pair, across all leaders.
    pub number: u64,
    /// The replica that wrote it.
    pub replica: String,
    /// When, by that replica's clocks.
    pub at: Now,
    /// What it wrote.
    pub record: Record,
}

/// The replica whose state a new leader continues from.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Predecessor {
    /// The name of the replica.
    pub replica: String,
    /// The number of the last record of its journal that the state includes.
    pub seq: u64,
    /// The hash of that record.
    pub hash: String,
}
