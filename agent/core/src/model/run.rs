//! The durable state of a run.

use std::collections::BTreeMap;
use std::time::Duration;

use serde::{Deserialize, Serialize};

use super::actor::Actor;
use super::approval::Consent;
use super::comparison::{CopyStatus, Preference};
use super::doubt::{AcceptedDoubt, DataFault, Doubt};
use super::evidence::Evidence;
use super::kind::RunKind;
use super::loss::LossBound;
use super::mirror::ImagePoint;
use super::names::{RequestId, RunId};
use super::note::{self, Note, Notes};
use super::plan::Plan;
use super::reading::Site;
use super::recovery::RecoveryPoint;
use super::result::{FenceOutcome, StepFault};
use super::step::Step;
use super::time::Now;
use super::waits::OperatorWaits;

/// A durable run of a plan.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, schemars::JsonSchema)]
pub struct Run {
    /// The name of the run.
    pub id: RunId,
    /// What it is for.
    #[serde(default)]
    pub kind: RunKind,
    /// The name of the site that the service moves to; none = the settings do not name it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub destination: Option<String>,
    /// The epoch that each of its writes carries.
    pub epoch: u64,
    /// Who authorized it.
    pub authority: Authority,
    /// The evidence at its start.
    pub evidence: Evidence,
    /// When it started.
    pub started: Now,
    /// The start of the hold-down, in milliseconds of `Now::boot_ms`. A later sign of life of the remote site cancels
    /// the run before the promotion.
    pub life_since_ms: u64,
    /// The loss bound that was accepted at the start.
    pub accepted: LossBound,
    /// What a block snapshot of a running Nexus lacks, in milliseconds, as the policy said at the start.
    pub writeback_ms: u64,
    /// How far the consistency points of several images may lie apart, in milliseconds, as the policy said at the start.
    #[serde(default = "any_skew")]
    pub skew_max_ms: u64,
    /// The last instant at which the remote site may have acknowledged a write, as known at the decision, in
    /// milliseconds since the Unix epoch. It is known only while a third-site witness reports Down. A later sign of
    /// life cancels the run.
    #[serde(default)]
    pub served_until_wall_ms: Option<i64>,
    /// The remote site may have served since this run's recheck: it showed a sign of life, or it was not monitored
    /// because of a restart, a failed self-check or a reload. The earlier recheck allows no promotion, and the possible
    /// loss keeps growing.
    #[serde(rename = "out_of_sight", default)]
    pub recheck_invalid: bool,
    /// The remote Nexus served despite the confirmed fence, so the fence no longer ends the loss window.
    #[serde(default)]
    pub served_behind_fence: bool,
    /// After this run stopped rbd-mirror, another pair that may share it has started to restore it.
    #[serde(rename = "mirror_let_in", default)]
    pub mirror_restored: bool,
    /// Another daemon has held the lease since `verify` was done, and may have changed anything (S9).
    #[serde(rename = "led_since_verify", default)]
    pub verify_invalid: bool,
    /// The steps of the run.
    pub steps: Vec<StepEntry>,
    /// The phase of the run.
    pub phase: Phase,
    /// How the fence ended.
    pub fence: Option<FenceOutcome>,
    /// Who accepted an unconfirmed fence, and why.
    pub unfenced: Option<Consent>,
    /// What a promote would leave, read before the quiesce.
    pub points: Vec<ImagePoint>,
    /// The loss bound, from the age of the data, and updated by each recheck. It ignores damage of the copy, unlike the bound in the report.
    pub bound: Option<LossBound>,
    /// Path of the nonce artifact that `verify` uploaded.
    pub nonce: Option<String>,
    /// The notes of its steps, by `STEP/KEY`.
    pub notes: BTreeMap<String, String>,
    /// When the recheck under way began, in milliseconds of `Now::boot_ms`.
    pub recheck_since_ms: Option<u64>,
    /// How much of the copy had been compared with the active site when a failover or a drill began.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub copy: Option<CopyStatus>,
    /// The doubts of its last check that nobody has accepted.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub doubts: Vec<Doubt>,
    /// The doubts that operators have accepted.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub accepted_doubts: Vec<AcceptedDoubt>,
    /// The run whose clone this run has removed. A reading that began before the removal may still show that clone.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub removed_clone: Option<RunId>,
    /// The time in which it has waited for an operator.
    #[serde(default, skip_serializing_if = "OperatorWaits::is_empty")]
    pub operator_waits: OperatorWaits,
}

/// The default for runs journaled before this field existed. Only the policy limited their skew.
fn any_skew() -> u64 {
    u64::MAX
}

impl Run {
    /// What `step` has noted. The core cannot fail, so here a note that cannot be read counts as missing. For a step it is an error.
    pub fn noted<T>(&self, step: Step, note: &Note<T>) -> Option<T> {
        Notes::of(&self.notes).get(step, note).ok().flatten()
    }

    /// The site at which it has failed because Nexus there is, or may be, older than the data.
    pub fn older_nexus(&self) -> Option<Site> {
        let (step, _) = self.step_fault()?;
        Some(if self.kind.is_return() || step == Step::StartUp { Site::Remote } else { Site::Local })
    }

    /// The first step that is stuck, if the cause of its failure is known.
    pub(crate) fn step_fault(&self) -> Option<(Step, StepFault)> {
        let step = self.stuck().next()?;
        Some((step, self.entry(step)?.fault?))
    }

    /// Which recovery point it clones, if not the newest.
    pub fn preference(&self) -> Option<Preference> {
        self.noted(Step::Clone, &note::PREFERRED)
    }

    /// The recovery point that it was told to use in place of the newest.
    pub fn named_point(&self) -> Option<RecoveryPoint> {
        RecoveryPoint::named(&self.noted(Step::Clone, &note::SNAPSHOT)?)
    }

    /// The recovery point that it has cloned.
    pub fn cloned_point(&self) -> Option<RecoveryPoint> {
        Some(RecoveryPoint { taken_ms: self.points.first()?.source_time_ms? })
    }

    /// The plan of its kind.
    pub fn plan(&self) -> &'static Plan {
        self.kind.plan()
    }

    /// The entry of `step`, if the plan has it.
    pub fn entry(&self, step: Step) -> Option<&StepEntry> {
        self.steps.iter().find(|entry| entry.step == step)
    }

    pub(crate) fn entry_mut(&mut self, step: Step) -> Option<&mut StepEntry> {
        self.steps.iter_mut().find(|entry| entry.step == step)
    }

    /// Whether `step` is done or skipped; a step that the plan lacks counts as over.
    pub fn is_over(&self, step: Step) -> bool {
        self.entry(step).is_none_or(|entry| entry.status.is_over())
    }

    /// Whether it has ended so recently that probes may not show yet what it has done.
    pub(crate) fn has_just_ended(&self, now: Now) -> bool {
        const PROBED_WITHIN: Duration = Duration::from_secs(30);
        matches!(self.phase, Phase::Ended { at, .. } if at.boot_id == now.boot_id && now.since(at.boot_ms) < PROBED_WITHIN)
    }

    /// Whether `step` was begun at all.
    pub fn was_begun(&self, step: Step) -> bool {
        self.entry(step).is_some_and(|entry| entry.began.is_some())
    }

    /// Whether an attempt of `step` is pending and due.
    pub fn is_due(&self, step: Step, now: Now) -> bool {
        match self.entry(step).map(|entry| &entry.status) {
            Some(StepStatus::Pending) => true,
            Some(StepStatus::Waiting { until_ms, .. }) => now.boot_ms >= *until_ms,
            _ => false,
        }
    }

    /// Whether `step` was attempted before, and its next attempt is due.
    pub(crate) fn waits_again(&self, step: Step, now: Now) -> bool {
        self.was_begun(step) && self.is_due(step, now)
    }

    /// Whether an irreversible step has started, so that the run can no longer be cancelled.
    pub fn is_past_no_return(&self) -> bool {
        self.steps.iter().any(|entry| self.kind.has_no_return(entry.step) && entry.began.is_some())
    }

    /// The recheck that comes last before the point of no return.
    pub(crate) fn last_recheck(&self) -> Option<&StepEntry> {
        self.steps.iter().rfind(|entry| entry.step.is_recheck())
    }

    /// When the fence ended, with any outcome.
    pub fn fence_ended(&self) -> Option<Now> {
        match self.entry(Step::Fence).map(|entry| &entry.status) {
            Some(StepStatus::Done { at, .. }) => Some(*at),
            _ => None,
        }
    }

    /// When the fenced site itself confirmed the fence, if it did.
    pub fn fence_confirmed(&self) -> Option<Now> {
        self.fence_ended().filter(|_| matches!(self.fence, Some(FenceOutcome::Confirmed { .. })))
    }

    /// Since when Nexus is ready on its clone, if it is.
    pub fn ready_at(&self) -> Option<Now> {
        self.done_at(Step::Check)
    }

    pub(crate) fn done_at(&self, step: Step) -> Option<Now> {
        match self.entry(step).map(|entry| &entry.status) {
            Some(StepStatus::Done { at, .. }) => Some(*at),
            _ => None,
        }
    }

    /// Whether it clones an older recovery point because the newer ones differ.
    pub fn avoids_damage(&self) -> bool {
        self.preference().is_some_and(|preference| preference.within_ms.is_none())
    }

    /// Whether its data may lack more than its age suggests. `bound` follows from that age alone.
    pub fn is_loss_unknown(&self) -> bool {
        self.noted(Step::Recheck, &note::LOSS_UNKNOWN).is_some()
    }

    /// The possible loss that is shown to people; none until the run has read the time of its data.
    pub fn possible_loss(&self) -> Option<LossBound> {
        self.bound.map(|bound| if self.is_loss_unknown() { LossBound::Infinite } else { bound })
    }

    /// How long it took until Nexus was ready, without what only a drill copies and reads.
    pub fn ready_after_ms(&self) -> Option<u64> {
        let read_ms = self.noted(Step::Check, &note::READ_MS).unwrap_or(0);
        let ready = self.ready_at()?;
        let began = self.done_at(Step::FullCopy).unwrap_or(self.started);
        let passed_ms = match ready.boot_id == began.boot_id {
            true => ready.boot_ms.saturating_sub(began.boot_ms),
            false => ready.wall_ms.abs_diff(began.wall_ms),
        };
        Some(passed_ms.saturating_sub(read_ms))
    }

    /// Whether `step` is done, as opposed to skipped.
    pub fn is_done(&self, step: Step) -> bool {
        matches!(self.entry(step).map(|entry| &entry.status), Some(StepStatus::Done { .. }))
    }

    /// Whether an earlier release started it as a file-based return, which can miss data.
    pub fn returns_by_files(&self) -> bool {
        self.entry(Step::HandOver).is_some() && self.entry(Step::CopyBack).is_none()
    }

    /// Whether it has no approval yet. It then does not touch production, and can be discarded at any time (X3).
    pub fn is_preparing(&self) -> bool {
        self.authority == Authority::Unapproved
    }

    /// Whether it takes the service over, and is authorized to.
    pub fn is_moving(&self) -> bool {
        self.kind.takes_over() && !self.is_preparing()
    }

    /// Whether the daemon started it on its own schedule.
    pub fn is_scheduled(&self) -> bool {
        matches!(self.authority, Authority::Commanded { by: Actor::Schedule, .. })
    }

    /// Those of its warnings that an operator must act on.
    pub fn follow_ups(&self) -> impl Iterator<Item = &str> {
        self.steps.iter().flat_map(|entry| Notes::of(&self.notes).texts(entry.step, &note::FOLLOW_UP))
    }

    /// What its steps have noted as [`note::WARNING`].
    pub fn warnings(&self) -> impl Iterator<Item = &str> {
        self.steps.iter().flat_map(|entry| Notes::of(&self.notes).texts(entry.step, &note::WARNING))
    }

    /// The sum of what `step` has noted as [`note::WAITS`].
    pub(crate) fn waits(&self, step: Step) -> Duration {
        let seconds = Notes::of(&self.notes).texts(step, &note::WAITS).filter_map(|seconds| seconds.parse().ok());
        Duration::from_secs(seconds.fold(0, u64::saturating_add))
    }

    /// Whether the run has ended.
    pub fn has_ended(&self) -> bool {
        matches!(self.phase, Phase::Ended { .. })
    }

    /// For how long it has waited for an answer, a `retry` or the end of a pause until `now`, in milliseconds.
    pub fn waited_ms(&self, now: Now) -> u64 {
        self.operator_waits.total_ms(now)
    }

    /// How long the attempts of `step` have taken until `end`, in milliseconds. None if it has not begun.
    pub fn step_ms(&self, step: Step, end: Now) -> Option<u64> {
        let idle_ms = self.operator_waits.idle_ms(step).unwrap_or(0);
        Some(end.ms_after(self.entry(step)?.began?).saturating_sub(idle_ms))
    }

    /// Whether `step` was repeated after it was done or stuck.
    pub(crate) fn was_repeated(&self, step: Step) -> bool {
        self.operator_waits.idle_ms(step).is_some()
    }

    /// Resets the times from an earlier boot or process: waits end, time limits count from now, and rechecks start
    /// again.
    pub(crate) fn rebase(&mut self, now: Now) {
        for entry in &mut self.steps {
            match &mut entry.status {
                StepStatus::Running { attempt, .. } if entry.step.is_recheck() => {
                    let attempt = *attempt + 1;
                    entry.status = StepStatus::Waiting { attempt, until_ms: now.boot_ms, message: "restarted".into() };
                }
                StepStatus::Waiting { until_ms, .. } => *until_ms = now.boot_ms,
                StepStatus::Running { since, .. } => *since = now,
                StepStatus::Pending
                | StepStatus::Done { .. }
                | StepStatus::Stuck { .. }
                | StepStatus::Skipped { .. } => {}
            }
        }
        if self.started.boot_id != now.boot_id {
            self.life_since_ms = 0;
        }
    }

    /// The steps that are under way.
    pub fn running(&self) -> impl Iterator<Item = (Step, u32, Now)> + '_ {
        self.steps.iter().filter_map(|entry| match entry.status {
            StepStatus::Running { attempt, since } => Some((entry.step, attempt, since)),
            _ => None,
        })
    }

    /// Whether a promotion may be in progress: it is running, or it was overdue and was not seen to end.
    pub fn may_be_promoting(&self) -> bool {
        let at_work = |entry: &StepEntry| entry.unended || matches!(entry.status, StepStatus::Running { .. });
        self.entry(Step::Promote).is_some_and(at_work)
    }

    /// The step and attempt of a promotion that is stuck because it was overdue, and was not seen to end.
    pub(crate) fn overdue_promote(&self) -> Option<(Step, u32)> {
        let entry = self.entry(Step::Promote).filter(|entry| entry.unended)?;
        matches!(entry.status, StepStatus::Stuck { .. }).then(|| (Step::Promote, entry.status.attempt()))
    }

    /// The steps on which an operator must act.
    pub fn stuck(&self) -> impl Iterator<Item = Step> + '_ {
        self.steps.iter().filter(|e| matches!(e.status, StepStatus::Stuck { .. })).map(|e| e.step)
    }

    /// What the last attempt of `step` has found in the data.
    pub fn data_fault(&self, step: Step) -> Option<DataFault> {
        self.entry(step)?.data_fault
    }

    /// The first step that is stuck, and its message.
    pub(crate) fn failure(&self) -> Option<(Step, &str)> {
        self.steps.iter().find_map(|entry| match &entry.status {
            StepStatus::Stuck { message, .. } => Some((entry.step, message.as_str())),
            _ => None,
        })
    }

    /// The idempotency key of `step`: the same for every attempt and across restarts.
    pub fn key(&self, step: Step) -> String {
        format!("{}/{step}", self.id)
    }
}

/// Who has started a run.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, schemars::JsonSchema)]
#[serde(rename_all = "snake_case")]
pub enum Authority {
    /// The policy, with a third-site witness that says Down.
    Automatic {
        /// The witness' name.
        witness: String,
    },
    /// An operator, by approving a request.
    Approved {
        /// The request that was used.
        request: RequestId,
        /// The operator who approved.
        by: String,
    },
    /// An operator, by a forced failover. It skips the verdict, but not the fence, the RPO gate or the order of steps
    /// (S6–S9).
    Forced {
        /// Who sent the command.
        by: String,
        /// The reason, for the journal.
        reason: String,
    },
    /// An operator, by a command such as `drill`, `return` or `stay`; or the schedule, for a drill that is due.
    #[serde(rename = "ordered")]
    Commanded {
        /// Who sent the command.
        by: Actor,
        /// The reason, for the journal.
        reason: String,
    },
    /// No authority yet: the run is only being prepared.
    #[serde(rename = "nobody")]
    Unapproved,
}

impl Authority {
    /// Whether this run ignores the verdict.
    pub fn is_forced(&self) -> bool {
        matches!(self, Authority::Forced { .. })
    }
}

/// The phase of a run.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, schemars::JsonSchema)]
#[serde(rename_all = "snake_case", tag = "phase")]
pub enum Phase {
    /// It is running.
    Forward,
    /// It was cancelled before its point of no return, and undoes its changes before it ends.
    #[serde(rename = "bringing_back")]
    RollingBack {
        /// Why it was cancelled.
        why: String,
    },
    /// It has ended.
    Ended {
        /// When the run ended.
        at: Now,
        /// How the run ended.
        ending: Ending,
    },
}

/// How a run ended.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, schemars::JsonSchema)]
#[serde(rename_all = "snake_case", tag = "ending")]
pub enum Ending {
    /// The service has moved.
    Succeeded,
    /// Cancelled before the promotion; the active site is the same.
    Stopped {
        /// Why the run was cancelled.
        why: String,
    },
    /// Abandoned by an operator after the promotion: the pair stays `Moving`.
    Abandoned {
        /// The operator who abandoned the run.
        by: Actor,
        /// The reason, for the journal.
        reason: String,
    },
}

/// A step of a run.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, schemars::JsonSchema)]
pub struct StepEntry {
    /// The step.
    pub step: Step,
    /// When its first attempt began.
    pub began: Option<Now>,
    /// The end of the last attempt whose effects are not fully known.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub unsure: Option<Now>,
    /// An attempt was overdue and was not seen to end, so it may still be running.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub unended: bool,
    /// What its last attempt has found in the data.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub data_fault: Option<DataFault>,
    /// The cause of the failure of its last attempt, if that is known.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub fault: Option<StepFault>,
    /// The state of the step.
    pub status: StepStatus,
}

impl StepEntry {
    /// One that was not begun.
    pub(crate) fn new(step: Step) -> Self {
        Self {
            step,
            began: None,
            unsure: None,
            unended: false,
            data_fault: None,
            fault: None,
            status: StepStatus::Pending,
        }
    }
}

/// The state of a step.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, schemars::JsonSchema)]
#[serde(rename_all = "snake_case", tag = "state")]
pub enum StepStatus {
    /// Not begun.
    Pending,
    /// Under way.
    Running {
        /// The number of the attempt, from 1.
        attempt: u32,
        /// When the attempt began.
        since: Now,
    },
    /// Failed, to be tried again.
    Waiting {
        /// The number of the next attempt.
        attempt: u32,
        /// When, in milliseconds of `Now::boot_ms`.
        until_ms: u64,
        /// Why the last one failed.
        message: String,
    },
    /// Confirmed by a reading.
    Done {
        /// When the step ended.
        at: Now,
        /// For the report.
        detail: String,
    },
    /// An operator must act: `retry`, `skip` or `abandon`.
    Stuck {
        /// When the step got stuck.
        since: Now,
        /// The number of the attempt.
        attempt: u32,
        /// Why the step is stuck.
        message: String,
    },
    /// Skipped by an operator.
    Skipped {
        /// The operator who skipped the step.
        by: Actor,
        /// The reason, for the journal.
        reason: String,
    },
}

impl StepStatus {
    /// The number of the attempt that this state refers to.
    pub fn attempt(&self) -> u32 {
        match self {
            StepStatus::Running { attempt, .. } | StepStatus::Stuck { attempt, .. } => *attempt,
            StepStatus::Waiting { attempt, .. } => attempt.saturating_sub(1),
            StepStatus::Pending | StepStatus::Done { .. } | StepStatus::Skipped { .. } => 0,
        }
    }

    /// Whether successors may start.
    pub fn is_over(&self) -> bool {
        matches!(self, StepStatus::Done { .. } | StepStatus::Skipped { .. })
    }
}
