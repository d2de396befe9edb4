//! A run: the durable account of one move of a pair.

use std::collections::BTreeMap;
use std::time::Duration;

use serde::{Deserialize, Serialize};

use super::approval::Consent;
use super::evidence::Evidence;
use super::kind::RunKind;
use super::loss::LossBound;
use super::mirror::ImagePoint;
use super::names::{ImageName, RequestId, RunId};
use super::plan::Plan;
use super::reading::Domain;
use super::result::FenceOutcome;
use super::step::Step;
use super::time::Now;

/// The note of a run with the image of this site that an operator allows it to take out of use.
pub const SET_ASIDE: &str = "survey/set-aside";

/// The note of a run whose recovery point can not be used: its database is damaged.
pub const DAMAGED_POINT: &str = "start/damaged";

/// The note of a run that must clone an older recovery point than this one.
pub const OLDER_THAN: &str = "clone/older-than";

/// The note of a run with the snapshot that it clones instead of a recovery point.
pub const SNAPSHOT: &str = "clone/snapshot";

/// Notes whose keys begin with this are those of an earlier run, whose clone is still there. It has the names that this run needs, so
/// the first step that makes anything removes it.
pub const LEFTOVER: &str = "leftover/";

/// Among those: the name of that run.
pub const LEFT_BY: &str = "run";

/// Among those: its image may hold the only copy of something, and stays (X8).
pub const KEEP_IMAGE: &str = "keep-image";

/// Who skips a step, or ends a run, that is in the way of a failover.
pub const BY_OUTAGE: &str = "understudy";

/// A note whose key begins with this holds a number of seconds for which its step may wait, such as the grace period of
/// a pod. They are added to the step's time limit.
pub const WAITS: &str = "waits";

/// A note whose key begins with this holds a warning for operators, of a step that did not fail.
pub const WARNING: &str = "warning";

/// The note of `verify` with the milliseconds for which it waited until the cluster had published Nexus.
pub const PUBLISHED_AFTER: &str = "published-after-ms";

/// Who orders the drills that no operator has ordered.
pub const SCHEDULE: &str = "the schedule";

/// A durable run of a plan.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, schemars::JsonSchema)]
pub struct Run {
    /// Its name.
    pub id: RunId,
    /// What it is for.
    #[serde(default)]
    pub kind: RunKind,
    /// The name of the site that the service moves to; none = the settings do not name it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub destination: Option<String>,
    /// The epoch that each of its writes carries.
    pub epoch: u64,
    /// On whose word.
    pub authority: Authority,
    /// What was seen when it was started.
    pub evidence: Evidence,
    /// When.
    pub started: Now,
    /// A sign of life of the remote site later than this (in milliseconds of `Now::boot_ms`) stops the run before the
    /// promote: when the hold-down began.
    pub life_since_ms: u64,
    /// The loss bound that was accepted at the start.
    pub accepted: LossBound,
    /// What a block snapshot of a running Nexus lacks, in milliseconds, as the policy said at the start.
    pub writeback_ms: u64,
    /// How far the consistency points of several images may lie apart, in milliseconds, as the policy said at the start.
    #[serde(default = "any_skew")]
    pub skew_max_ms: u64,
    /// The last instant at which the remote site may have acknowledged a write, as it was known at the decision, in
    /// milliseconds since the Unix epoch: known only with a third-site witness that says Down, and as long as it
    /// does. A sign of life after that stops the run.
    #[serde(default)]
    pub served_until_wall_ms: Option<i64>,
    /// The remote site may have served since it was checked for this run: nobody watched it, since the daemon was
    /// away or failed its self-check, or it was seen alive. Other rules may look elsewhere. The recheck of before
    /// allows no promote, and the loss goes on growing.
    #[serde(default)]
    pub out_of_sight: bool,
    /// The remote Nexus was seen to serve behind the confirmed fence, which ends the loss no more.
    #[serde(default)]
    pub served_behind_fence: bool,
    /// Another pair has begun to bring back the rbd-mirror that both may share, since this run stopped it.
    #[serde(default)]
    pub mirror_let_in: bool,
    /// Another has led since `verify` was done: who knows what he did (S9).
    #[serde(default)]
    pub led_since_verify: bool,
    /// Its steps.
    pub steps: Vec<StepEntry>,
    /// Where it stands.
    pub phase: Phase,
    /// How the fence ended.
    pub fence: Option<FenceOutcome>,
    /// Who accepted an unconfirmed fence, and why.
    pub unfenced: Option<Consent>,
    /// What a promote would leave, read before the quiesce.
    pub points: Vec<ImagePoint>,
    /// The loss bound, as the consistency point and each recheck since made it.
    pub bound: Option<LossBound>,
    /// Path of the nonce artifact that `verify` uploaded.
    pub nonce: Option<String>,
    /// What steps asked to be remembered, by `STEP/KEY`.
    pub notes: BTreeMap<String, String>,
    /// When the recheck under way began, in milliseconds of `Now::boot_ms`.
    pub recheck_since_ms: Option<u64>,
}

/// Of a run that was written down before runs knew of it: its consistency points were held to the policy alone.
fn any_skew() -> u64 {
    u64::MAX
}

impl Run {
    /// The plan of its kind.
    #[must_use]
    pub fn plan(&self) -> &'static Plan {
        self.kind.plan()
    }

    /// The entry of `step`, if the plan has it.
    #[must_use]
    pub fn entry(&self, step: Step) -> Option<&StepEntry> {
        self.steps.iter().find(|entry| entry.step == step)
    }

    pub(crate) fn entry_mut(&mut self, step: Step) -> Option<&mut StepEntry> {
        self.steps.iter_mut().find(|entry| entry.step == step)
    }

    /// Whether `step` is done or skipped; a step that the plan lacks counts as over.
    #[must_use]
    pub fn is_over(&self, step: Step) -> bool {
        self.entry(step).is_none_or(|entry| entry.status.is_over())
    }

    /// Whether `step` was begun at all.
    #[must_use]
    pub fn was_begun(&self, step: Step) -> bool {
        self.entry(step).is_some_and(|entry| entry.began.is_some())
    }

    /// Whether a try of `step` is to come, and its time has.
    #[must_use]
    pub fn is_due(&self, step: Step, now: Now) -> bool {
        match self.entry(step).map(|entry| &entry.status) {
            Some(StepStatus::Pending) => true,
            Some(StepStatus::Waiting { until_ms, .. }) => now.boot_ms >= *until_ms,
            _ => false,
        }
    }

    /// Whether `step` was tried before, and its next try is due.
    pub(crate) fn waits_again(&self, step: Step, now: Now) -> bool {
        self.was_begun(step) && self.is_due(step, now)
    }

    /// Whether a step was begun that can not be taken back: the run is not stopped any more.
    #[must_use]
    pub fn is_beyond_return(&self) -> bool {
        self.steps.iter().any(|entry| self.kind.has_no_return(entry.step) && entry.began.is_some())
    }

    /// The recheck that comes last before the point of no return.
    pub(crate) fn last_recheck(&self) -> Option<&StepEntry> {
        self.steps.iter().rfind(|entry| entry.step.is_recheck())
    }

    /// When the fence ended, however it did.
    #[must_use]
    pub fn fence_ended(&self) -> Option<Now> {
        match self.entry(Step::Fence).map(|entry| &entry.status) {
            Some(StepStatus::Done { at, .. }) => Some(*at),
            _ => None,
        }
    }

    /// When the fenced site itself confirmed the fence, if it did.
    #[must_use]
    pub fn fence_confirmed(&self) -> Option<Now> {
        self.fence_ended().filter(|_| matches!(self.fence, Some(FenceOutcome::Confirmed { .. })))
    }

    /// Since when Nexus is ready on its clone, if it is.
    #[must_use]
    pub fn ready_at(&self) -> Option<Now> {
        match self.entry(Step::Check).map(|entry| &entry.status) {
            Some(StepStatus::Done { at, .. }) => Some(*at),
            _ => None,
        }
    }

    /// Whether `step` is done, and not left out.
    #[must_use]
    pub fn is_done(&self, step: Step) -> bool {
        matches!(self.entry(step).map(|entry| &entry.status), Some(StepStatus::Done { .. }))
    }

    /// Whether an earlier release began it as a return that copies files, which cannot see everything.
    #[must_use]
    pub fn returns_by_files(&self) -> bool {
        self.entry(Step::HandOver).is_some() && self.entry(Step::CopyBack).is_none()
    }

    /// Whether nobody has said yes yet: it touches nothing of production, and can be thrown away at any time (X3).
    #[must_use]
    pub fn is_preparing(&self) -> bool {
        self.authority == Authority::Nobody
    }

    /// Whether it takes the service over, by somebody's authority.
    #[must_use]
    pub fn is_moving(&self) -> bool {
        self.kind.takes_over() && !self.is_preparing()
    }

    /// Whether the daemon has ordered it by itself.
    #[must_use]
    pub fn is_scheduled(&self) -> bool {
        matches!(&self.authority, Authority::Ordered { by, .. } if by == SCHEDULE)
    }

    /// What its steps have noted as [`WARNING`].
    pub fn warnings(&self) -> impl Iterator<Item = &str> {
        self.steps.iter().flat_map(|entry| self.noted(entry.step, WARNING))
    }

    /// The sum of what `step` has noted as [`WAITS`].
    pub(crate) fn waits(&self, step: Step) -> Duration {
        let seconds = self.noted(step, WAITS).filter_map(|seconds| seconds.parse().ok());
        Duration::from_secs(seconds.fold(0, u64::saturating_add))
    }

    fn noted(&self, step: Step, kind: &str) -> impl Iterator<Item = &str> {
        let prefix = format!("{step}/{kind}");
        self.notes.iter().filter(move |(key, _)| key.starts_with(&prefix)).map(|(_, value)| value.as_str())
    }

    /// Whether the run has ended.
    #[must_use]
    pub fn has_ended(&self) -> bool {
        matches!(self.phase, Phase::Ended { .. })
    }

    /// Makes times of an earlier boot or process harmless: waits are over, limits count from now, rechecks begin anew.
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

    /// Whether a promote may be at work: it runs, or was overdue, and nobody has seen it end.
    #[must_use]
    pub fn may_be_promoting(&self) -> bool {
        let at_work = |entry: &StepEntry| entry.unended || matches!(entry.status, StepStatus::Running { .. });
        self.entry(Step::Promote).is_some_and(at_work)
    }

    /// The promote, and its try, that an operator has because it was overdue, and that nobody has seen end.
    pub(crate) fn overdue_promote(&self) -> Option<(Step, u32)> {
        let entry = self.entry(Step::Promote).filter(|entry| entry.unended)?;
        matches!(entry.status, StepStatus::Stuck { .. }).then(|| (Step::Promote, entry.status.attempt()))
    }

    /// The steps on which an operator must act.
    pub fn stuck(&self) -> impl Iterator<Item = Step> + '_ {
        self.steps.iter().filter(|e| matches!(e.status, StepStatus::Stuck { .. })).map(|e| e.step)
    }

    /// The idempotency key of `step`: the same over every try and every restart.
    #[must_use]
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
    /// An operator, by his answer to a question.
    Approved {
        /// The request that was spent.
        request: RequestId,
        /// Who answered.
        by: String,
    },
    /// An operator, by an order that skips the verdict, but neither fence, nor RPO gate, nor order (S6–S9).
    Forced {
        /// Who ordered it.
        by: String,
        /// Why.
        reason: String,
    },
    /// An operator, by an order for a drill, a return or a stay; or the policy, for a drill that is due.
    Ordered {
        /// Who ordered it.
        by: String,
        /// Why.
        reason: String,
    },
    /// Nobody yet: the run prepares.
    Nobody,
}

impl Authority {
    /// Whether the verdict does not bind this run.
    #[must_use]
    pub fn is_forced(&self) -> bool {
        matches!(self, Authority::Forced { .. })
    }
}

/// Where a run stands as a whole.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, schemars::JsonSchema)]
#[serde(rename_all = "snake_case", tag = "phase")]
pub enum Phase {
    /// Going on.
    Forward,
    /// Stopped before the promote; the mirror is brought back before the run ends.
    BringingBack {
        /// Why it stopped.
        why: String,
    },
    /// Over.
    Ended {
        /// When.
        at: Now,
        /// How.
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
        /// Why.
        why: String,
    },
    /// Given up by an operator after the promotion: the pair stays `Moving`.
    Abandoned {
        /// Who.
        by: String,
        /// Why.
        reason: String,
    },
}

/// A step of a run.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, schemars::JsonSchema)]
pub struct StepEntry {
    /// Which one.
    pub step: Step,
    /// When its first try began.
    pub began: Option<Now>,
    /// When a try ended last of which nobody knows all that it has sent.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub unsure: Option<Now>,
    /// A try was overdue, and nobody has seen it end yet: it may still be at work.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub unended: bool,
    /// Where it stands.
    pub status: StepStatus,
}

impl StepEntry {
    /// One that was not begun.
    pub(crate) fn new(step: Step) -> Self {
        Self { step, began: None, unsure: None, unended: false, status: StepStatus::Pending }
    }
}

/// Where a step stands.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, schemars::JsonSchema)]
#[serde(rename_all = "snake_case", tag = "state")]
pub enum StepStatus {
    /// Not begun.
    Pending,
    /// Under way.
    Running {
        /// Which try, from 1.
        attempt: u32,
        /// Since when.
        since: Now,
    },
    /// Failed, to be tried again.
    Waiting {
        /// Which try comes next.
        attempt: u32,
        /// When, in milliseconds of `Now::boot_ms`.
        until_ms: u64,
        /// Why the last one failed.
        message: String,
    },
    /// Confirmed by a reading.
    Done {
        /// When.
        at: Now,
        /// For the report.
        detail: String,
    },
    /// An operator must act: `retry`, `skip` or `abandon`.
    Stuck {
        /// Since when.
        since: Now,
        /// Which try it was.
        attempt: u32,
        /// Why.
        message: String,
    },
    /// Left out by an operator.
    Skipped {
        /// Who.
        by: String,
        /// Why.
        reason: String,
    },
}

impl StepStatus {
    /// The try that the state speaks of.
    #[must_use]
    pub fn attempt(&self) -> u32 {
        match self {
            StepStatus::Running { attempt, .. } | StepStatus::Stuck { attempt, .. } => *attempt,
            StepStatus::Waiting { attempt, .. } => attempt.saturating_sub(1),
            StepStatus::Pending | StepStatus::Done { .. } | StepStatus::Skipped { .. } => 0,
        }
    }

    /// Whether successors may start.
    #[must_use]
    pub fn is_over(&self) -> bool {
        matches!(self, StepStatus::Done { .. } | StepStatus::Skipped { .. })
    }
}

/// What a step is told when it is run.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct StepOrder {
    /// The run.
    pub run: RunId,
    /// What it is for.
    #[serde(default)]
    pub kind: RunKind,
    /// The step.
    pub step: Step,
    /// Which try, from 1.
    pub attempt: u32,
    /// The epoch that each write carries.
    pub epoch: u64,
    /// The same over every try and every restart.
    pub key: String,
    /// An earlier try may have had its effect: read the world before anything is sent.
    pub resumed: bool,
    /// The pair's images.
    pub images: Vec<ImageName>,
    /// What the consistency point said.
    pub points: Vec<ImagePoint>,
    /// Path of the nonce artifact, once `verify` uploaded it.
    pub nonce: Option<String>,
    /// What earlier tries and steps asked to be remembered, by `STEP/KEY`.
    pub notes: BTreeMap<String, String>,
    /// The loss bound that was named, for the report and the age of the surviving canary.
    pub bound: Option<LossBound>,
    /// Of a promote: nothing is started after that, in milliseconds of `Now::boot_ms`; what runs is waited for. Of a
    /// target of the route, and of a release: nothing is written after that.
    pub start_before_ms: Option<u64>,
    /// The storage of the other site answers, so that a copy under way can still become complete and is waited for (X5).
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub other_storage_up: bool,
    /// Of a fence that may stay unconfirmed: the domains of the other site that no probe gets an answer from. These are not waited
    /// for; the standing fence takes over when they answer (X7).
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub silent: Vec<Domain>,
}
