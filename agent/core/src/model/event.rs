//! The core's input (events) and output (commands for the shell).

use serde::{Deserialize, Serialize};

use super::account::AccountFault;
use super::check::FailedCheck;
use super::comparison::{CompareInput, Comparison, RoundResult};
use super::durable::DurablePair;
use super::fence::Writers;
use super::health::HealthReading;
use super::legacy;
use super::mirror::MirrorFacts;
use super::names::{ImageName, PairId, PairName, RunId, Ticket};
use super::notice::Notice;
use super::operator::{Accepted, OperatorCommand};
use super::public_name::PublicName;
use super::reading::{Observation, Site};
use super::record::{Predecessor, Record, SharedRecord};
use super::recovery::RecoveryPoint;
use super::recovery_points::{HistoryInput, HistoryReading, PoolSpace};
use super::result::{FenceOutcome, StepResult};
use super::sites::{SitesReading, TargetReading};
use super::step::Step;
use super::step_input::StepInput;
use super::witness::{Speaker, WitnessReport};

/// An input of the core.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case", tag = "event")]
pub enum Event {
    /// Time has passed; sent several times a second.
    Tick,
    /// A self-check was read.
    SelfRead {
        /// Its index in the policy.
        check: u16,
        /// The result.
        observation: Observation,
    },
    /// A probe was read.
    Read {
        /// The pair.
        pair: PairId,
        /// The probe's index in the pair's policy.
        probe: u16,
        /// The result.
        observation: Observation,
    },
    /// A probe found something that works now and will fail soon, or no longer finds it.
    Warned {
        /// The pair.
        pair: PairId,
        /// The probe's index in the pair's policy.
        probe: u16,
        /// The problem and its fix; none = no warning.
        warning: Option<String>,
    },
    /// The state of the mirrored images was read.
    MirrorRead {
        /// The pair.
        pair: PairId,
        /// The index of the `rbd_mirror` probe in the pair's policy.
        probe: u16,
        /// When the reading began, in milliseconds of `Now::boot_ms`.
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
        /// The index of the witness in the pair's policy.
        witness: u16,
        /// When the query began, in milliseconds of `Now::boot_ms`.
        started_ms: u64,
        /// Its report. A wrong signature, no answer or an invalid one is [`WitnessReport::Absent`].
        report: WitnessReport,
        /// Who answered; none = no answer, or a witness of an older version that does not identify itself.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        speaker: Option<Speaker>,
    },
    /// The readiness of this site to take over was checked.
    Readiness {
        /// The pair.
        pair: PairId,
        /// What is missing, each with its remedy; empty = ready.
        missing: Vec<String>,
    },
    /// Both sites and the route were read.
    SitesRead {
        /// The pair.
        pair: PairId,
        /// When the reading began, in milliseconds of `Now::boot_ms`.
        started_ms: u64,
        /// What was found.
        sites: Box<SitesReading>,
        /// The longest TTL of the route's DNS records, in seconds, if a target reports one.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        ttl_s: Option<u64>,
    },
    /// The public name was asked, as [`Command::ReadPublicName`] has requested.
    PublicNameRead {
        /// The pair.
        pair: PairId,
        /// When the reading began, in milliseconds of `Now::boot_ms`.
        started_ms: u64,
        /// What it has shown.
        reading: PublicName,
    },
    /// The route of a pair without claims and images was read.
    RouteRead {
        /// The pair.
        pair: PairId,
        /// The site that it points to; none = neither site, or the targets disagree.
        leads: Option<Site>,
        /// Each target that can be read.
        #[serde(default, skip_serializing_if = "Vec::is_empty")]
        targets: Vec<TargetReading>,
        /// The longest TTL of its DNS records, in seconds, if a target reports one.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        ttl_s: Option<u64>,
    },
    /// A preflight has finished.
    Tried {
        /// The pair.
        pair: PairId,
        /// The problems at which a failover would stop, each with its fix.
        #[serde(deserialize_with = "legacy::failed_checks")]
        broken: Vec<FailedCheck>,
        /// The problems in spite of which it would serve users.
        #[serde(default, skip_serializing_if = "Vec::is_empty", deserialize_with = "legacy::failed_checks")]
        risks: Vec<FailedCheck>,
    },
    /// A pod of Nexus is ready at the other site.
    ImageRead {
        /// The pair.
        pair: PairId,
        /// Its container image.
        image: String,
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
        /// The holder, if it is another daemon.
        holder: Option<String>,
        /// The epoch stored in the lease while we hold it. It is higher than ours if another daemon has held the lease
        /// since.
        epoch: Option<u64>,
    },
    /// Another replica leads.
    Following {
        /// The pair.
        pair: PairId,
        /// The name of the leader.
        leader: String,
    },
    /// The leader has stored a new state.
    LeaderStored {
        /// The pair.
        pair: PairId,
        /// Its records that this replica lacks, oldest first.
        records: Vec<SharedRecord>,
        /// The number of its last shared record.
        last: u64,
        /// Its state; none = the records lead to it.
        state: Option<Box<DurablePair>>,
    },
    /// This replica leads from now on.
    Elected {
        /// The pair.
        pair: PairId,
        /// Whose state it has copied last; none = it continues from its own.
        predecessor: Option<Predecessor>,
        /// How far the predecessor's clock may differ from ours, in milliseconds.
        clock_apart_ms: u64,
    },
    /// The state cannot be stored for other replicas.
    StoreFailed {
        /// The pair.
        pair: PairId,
        /// The cause and its fix.
        why: String,
    },
    /// A step wants a note journaled before it continues.
    StepNoted {
        /// The pair.
        pair: PairId,
        /// The run.
        run: RunId,
        /// The step.
        step: Step,
        /// The key of the note.
        key: String,
        /// The value of the note.
        value: String,
        /// Who waits for the [`Command::Ack`].
        ticket: Ticket,
    },
    /// An attempt of a step has ended.
    StepEnded {
        /// The pair.
        pair: PairId,
        /// The run.
        run: RunId,
        /// The step.
        step: Step,
        /// The number of the attempt.
        attempt: u32,
        /// The result.
        result: StepResult,
    },
    /// A recovery point was taken, or could not be.
    PointTaken {
        /// The pair.
        pair: PairId,
        /// Why there is no new point, or one without a sync, and what to do; none = nothing is wrong.
        problem: Option<String>,
    },
    /// No recovery point was taken, because the mirror has not caught up.
    PointPostponed {
        /// The pair.
        pair: PairId,
    },
    /// The pins and the pools were read, before a recovery point.
    HistoryRead {
        /// The pair.
        pair: PairId,
        /// What was found.
        reading: HistoryReading,
    },
    /// The pool of the pair's images was read at one site.
    PoolRead {
        /// The pair.
        pair: PairId,
        /// What was found.
        pool: PoolSpace,
    },
    /// The pod, the volume and the identity of the serving Nexus were read.
    HealthRead {
        /// The pair.
        pair: PairId,
        /// Where.
        site: Site,
        /// When the reading began, in milliseconds of `Now::boot_ms`.
        started_ms: u64,
        /// What was found.
        reading: Box<HealthReading>,
    },
    /// The daemon's user, repository and task in the serving Nexus were read.
    AccountRead {
        /// The pair.
        pair: PairId,
        /// Where.
        site: Site,
        /// What is wrong, if anything.
        fault: Option<AccountFault>,
    },
    /// A measurement of an older recovery point has ended.
    PointsMeasured {
        /// The pair.
        pair: PairId,
        /// The point.
        from: RecoveryPoint,
        /// The next one.
        to: RecoveryPoint,
        /// How much has changed between them, in bytes; none = it has failed.
        bytes: Option<u64>,
    },
    /// A round of the comparison has ended.
    CopyCompared {
        /// The pair.
        pair: PairId,
        /// The result for each image.
        results: Vec<(ImageName, RoundResult)>,
    },
    /// A repair of the copy has ended.
    CopyRepaired {
        /// The pair.
        pair: PairId,
        /// How much it has written.
        written_bytes: u64,
        /// Why it is incomplete, and what to do.
        problem: Option<String>,
    },
    /// The daemon has read which sites accept writes.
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
        /// The result.
        outcome: FenceOutcome,
    },
    /// An operator sent a command.
    #[serde(rename = "ordered")]
    Commanded {
        /// The pair.
        pair: PairId,
        /// Who: the peer's uid or the token's subject.
        by: String,
        /// The command.
        #[serde(rename = "order")]
        command: OperatorCommand,
        /// Who waits for the [`Command::Answer`].
        ticket: Ticket,
    },
}

impl Event {
    /// The pair that it is about, to read or to change.
    pub fn pair_mut(&mut self) -> Option<&mut PairId> {
        match self {
            Event::Tick | Event::SelfRead { .. } => None,
            Event::Read { pair, .. }
            | Event::Warned { pair, .. }
            | Event::MirrorRead { pair, .. }
            | Event::ClockCompared { pair, .. }
            | Event::WitnessRead { pair, .. }
            | Event::Readiness { pair, .. }
            | Event::Tried { pair, .. }
            | Event::ImageRead { pair, .. }
            | Event::Exported { pair, .. }
            | Event::SitesRead { pair, .. }
            | Event::RouteRead { pair, .. }
            | Event::PublicNameRead { pair, .. }
            | Event::PointTaken { pair, .. }
            | Event::PointPostponed { pair }
            | Event::HistoryRead { pair, .. }
            | Event::PoolRead { pair, .. }
            | Event::HealthRead { pair, .. }
            | Event::AccountRead { pair, .. }
            | Event::PointsMeasured { pair, .. }
            | Event::CopyCompared { pair, .. }
            | Event::CopyRepaired { pair, .. }
            | Event::WritersRead { pair, .. }
            | Event::Refenced { pair, .. }
            | Event::Lease { pair, .. }
            | Event::Following { pair, .. }
            | Event::LeaderStored { pair, .. }
            | Event::Elected { pair, .. }
            | Event::StoreFailed { pair, .. }
            | Event::StepNoted { pair, .. }
            | Event::StepEnded { pair, .. }
            | Event::Commanded { pair, .. } => Some(pair),
        }
    }
}

/// An action for the shell. Commands run in order, and a [`Command::Journal`] is on disk before a later one starts.
#[derive(Debug, Clone, PartialEq)]
pub enum Command {
    /// Append a record, and sync it if a command with an effect follows.
    Journal(Record),
    /// Read now, outside the schedule: every probe, self-check and witness that the pair's decision depends on.
    ProbeNow {
        /// The pair.
        pair: PairId,
    },
    /// Ask the public name as a user would, and answer with [`Event::PublicNameRead`].
    ReadPublicName {
        /// The pair.
        pair: PairId,
    },
    /// Start an extra reading of each quorum probe, in parallel with those under way. It may be dropped under load.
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
        input: Box<StepInput>,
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
        /// The recovery point.
        point: RecoveryPoint,
        /// The points that must not expire (X8).
        protected: Vec<RecoveryPoint>,
        /// What concerns the older points.
        history: HistoryInput,
        /// The epoch that each write carries.
        epoch: u64,
    },
    /// Read how much has changed between two recovery points at this site, and report by [`Event::PointsMeasured`].
    MeasurePoints {
        /// The pair.
        pair: PairId,
        /// The older point.
        from: RecoveryPoint,
        /// The next one.
        to: RecoveryPoint,
    },
    /// Compare the copy with the active site for one round, and report by [`Event::CopyCompared`].
    CompareCopy {
        /// The pair.
        pair: PairId,
        /// What to compare.
        input: Box<CompareInput>,
    },
    /// Write the objects that differ again at the active site, and report by [`Event::CopyRepaired`].
    RepairCopy {
        /// The pair.
        pair: PairId,
        /// The images that differ, with what is known of them.
        images: Vec<(ImageName, Comparison)>,
        /// The epoch that each write carries.
        epoch: u64,
    },
    /// Run a step, and report by [`Event::StepEnded`].
    RunStep {
        /// The pair.
        pair: PairId,
        /// The step's input.
        input: Box<StepInput>,
    },
    /// Keep the writes that a step has sent to the image of the other site from landing late. It has no result.
    RevokeWrites {
        /// The pair.
        pair: PairId,
        /// The epoch that the change carries.
        epoch: u64,
    },
    /// Start nothing more in this attempt, if that is still possible. The attempt ends and reports what it has started.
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
        /// The event.
        notice: Notice,
    },
    /// Tell a waiting step that its note is on disk.
    Ack {
        /// The waiting step.
        ticket: Ticket,
        /// Whether the step may continue.
        go_on: bool,
    },
    /// Answer an operator's command.
    Answer {
        /// The waiting caller.
        ticket: Ticket,
        /// The result of the command.
        answer: Result<Accepted, Refusal>,
    },
}

/// Why an operator's command was refused.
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
    pub fn has_effect(&self) -> bool {
        !matches!(
            self,
            Command::Journal(_)
                | Command::ProbeNow { .. }
                | Command::OverlapProbes { .. }
                | Command::ReadWriters { .. }
                | Command::ReadPublicName { .. }
                | Command::CompareCopy { .. }
                | Command::MeasurePoints { .. }
        )
    }
}
