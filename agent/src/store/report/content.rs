//! What a report says, as data.

use schemars::JsonSchema;
use serde::Serialize;
use understudy_core::{
    AcceptedDoubt, Answer, Authority, CopyStatus, FenceOutcome, ImagePoint, LossBound, PairName, RequestId, RunId,
    RunKind, SiteNames, Step, Writes,
};

use super::interruption::Interruption;
use super::lost::{Basis, LostArtifacts};
use super::results::Results;

/// The report of one run.
#[derive(Debug, Clone, PartialEq, Serialize, JsonSchema)]
pub struct Report {
    /// The name of the run.
    pub run: RunId,
    /// Of which pair.
    pub pair: PairName,
    /// What its sites are called.
    #[serde(skip)]
    pub sites: SiteNames,
    /// What it was for.
    pub kind: RunKind,
    /// How it stands.
    pub outcome: Outcome,
    /// Why it stands so, if it did not succeed.
    pub why: Option<String>,
    /// What its steps warn of.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub warnings: Vec<String>,
    /// On whose authority.
    pub authority: Authority,
    /// The person who approved or started it.
    pub approver: Option<String>,
    /// Targets and results of a failover or a drill.
    pub targets: Option<Results>,
    /// What a failover has lost, as far as that has been found out.
    pub lost_artifacts: Option<LostArtifacts>,
    /// When it was started, in milliseconds since the Unix epoch.
    pub started_wall_ms: i64,
    /// When it ended.
    pub ended_wall_ms: Option<i64>,
    /// From the first sign of the outage to the end, by stage.
    pub stages: Stages,
    /// For how long a return, a switchover or a restore has affected users.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub interruption: Option<Interruption>,
    /// Each step of the plan.
    pub steps: Vec<StepReport>,
    /// What may be lost.
    pub loss: Loss,
    /// How much of the copy had been compared with the other site when the run began.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub copy: Option<CopyStatus>,
    /// How the fence ended.
    pub fence: Option<FenceOutcome>,
    /// What the site that the service has left did afterwards.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub old_site: Option<OldSiteReport>,
    /// How much of `verify` the cluster needed to publish Nexus, in milliseconds.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub published_after_ms: Option<u64>,
    /// The digest of the evidence that it rests on, as the notice of its approval request had it.
    pub evidence_sha256: String,
    /// Who answered what.
    pub answers: Vec<Answered>,
    /// Who accepted which doubt.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub accepted_doubts: Vec<AcceptedDoubt>,
    /// Everything of the pair from the first sign to the end.
    pub timeline: Vec<Moment>,
    /// What only the text and the page need.
    #[serde(skip)]
    pub(crate) course: Course,
}

/// What came before the run and after it.
#[derive(Debug, Clone, PartialEq)]
pub(crate) struct Course {
    /// When the outage began that it answers.
    pub outage_wall_ms: Option<i64>,
    /// When it got its authority. A prepared run has begun earlier.
    pub decided_wall_ms: i64,
    /// From its start until its end or until now, with the waits for an operator.
    pub took_ms: u64,
    pub moves_data: bool,
    pub is_past_no_return: bool,
    /// Whether it is an inspection that copies files back.
    pub is_recovery: bool,
    /// Whether a return has begun to change what only the old site had.
    pub is_returning: bool,
    /// What that return has reported of those uploads.
    pub carried: Option<String>,
    /// What it leaves changed, if it was cancelled.
    pub lasting_changes: Option<String>,
}

impl Report {
    /// Adds the lists that were made outside of the journal, and the loss that they show.
    pub(crate) fn add_lost(&mut self, mut lost: LostArtifacts) {
        let wrote_ms = self.targets.as_ref().and_then(|results| results.old_site_wrote_wall_ms);
        if let Some(list) = &mut lost.only_at_old_site
            && list.basis == Basis::Fenced
            && wrote_ms >= Some(list.at_wall_ms)
        {
            list.basis = Basis::Writable;
        }
        self.targets.iter_mut().for_each(|results| results.add_lost(&lost));
        self.lost_artifacts = Some(lost);
    }

    /// Whether it went on although the old site did not confirm its fence.
    pub fn is_unfenced(&self) -> bool {
        matches!(self.fence, Some(FenceOutcome::Unconfirmed { .. }))
    }
}

/// What the old site has answered when it was asked whether it takes writes.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, JsonSchema)]
pub struct OldSiteReport {
    /// Its last answer.
    pub writes: Writes,
    /// For how long at most both sites could take writes, in milliseconds. It includes the time in which the old site was not
    /// fenced and did not answer.
    pub two_writers_ms: u64,
    /// The part of that in which it was seen to take writes.
    pub observed_ms: u64,
    /// If it is not known to be fenced yet: when that time first began, in milliseconds since the Unix epoch. `two_writers_ms` then grows.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub open_since_wall_ms: Option<i64>,
}

/// How a run stands.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, serde::Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
pub enum Outcome {
    /// It is under way.
    UnderWay,
    /// A step is stuck: an operator must act.
    Stuck,
    /// It has done what it was for.
    Succeeded,
    /// Stopped before its point of no return.
    Stopped,
    /// Abandoned after the promotion had begun.
    Abandoned,
}

/// How long each stage took, in milliseconds; none for a stage that was not reached.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, JsonSchema)]
pub struct Stages {
    /// From the first signal that was not Up until the outage was known: by the verdict, its alert or an approval request.
    pub detection_ms: Option<u64>,
    /// From then until the run was started, and each later wait of the run for an operator.
    pub decision_ms: Option<u64>,
    /// From the start of the run until its end, or until now, without the waits that are part of `decision_ms`.
    pub run_ms: u64,
    /// All of it.
    pub total_ms: u64,
}

/// One step.
#[derive(Debug, Clone, PartialEq, Serialize, JsonSchema)]
pub struct StepReport {
    /// The name of the step.
    pub step: Step,
    /// Where it stands, in one word.
    pub state: &'static str,
    /// From the start of the run to its first try, in milliseconds.
    pub began_after_ms: Option<u64>,
    /// How long before the start of the run it was prepared.
    #[serde(skip)]
    pub began_before_ms: u64,
    /// From its first try to done, without the time in which it waited to be repeated, in milliseconds.
    pub took_ms: Option<u64>,
    /// How long it was expected to take; none = that depends on the amount of data.
    pub expected_ms: Option<u64>,
    /// How often it was tried.
    pub tries: u32,
    /// What it found, or why it is not done.
    pub detail: String,
}

impl StepReport {
    /// Its distance from the start of the run: a sign, and milliseconds.
    pub(crate) fn began(&self) -> Option<(char, u64)> {
        self.began_after_ms.map(|ms| if self.began_before_ms > 0 { ('-', self.began_before_ms) } else { ('+', ms) })
    }
}

/// What may be lost.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, JsonSchema)]
pub struct Loss {
    /// What was accepted at the start.
    pub accepted: LossBound,
    /// What was possible at that moment.
    pub at_decision: LossBound,
    /// As it was calculated last before the promotion.
    pub bound: Option<LossBound>,
    /// The snapshot of each image that the standby site goes on from.
    pub points: Vec<ImagePoint>,
    /// By how much the times of the snapshots may differ from the clock of the old site, in milliseconds; null if that was never measured.
    pub clock_error_ms: Option<u64>,
}

/// An answer to an approval request.
#[derive(Debug, Clone, PartialEq, Serialize, JsonSchema)]
pub struct Answered {
    /// Which approval request.
    pub request: RequestId,
    /// The operator who answered.
    pub by: String,
    /// When, in milliseconds since the Unix epoch.
    pub at_wall_ms: i64,
    /// The operator's answer.
    pub answer: Answer,
}

/// Something that happened.
#[derive(Debug, Clone, PartialEq, Serialize, JsonSchema)]
pub struct Moment {
    /// Number of the journal's record.
    pub seq: u64,
    /// When, in milliseconds since the Unix epoch.
    pub at_wall_ms: i64,
    /// Counted from the first sign, in milliseconds.
    pub after_ms: u64,
    /// In one sentence.
    pub what: String,
}
