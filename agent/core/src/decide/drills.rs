//! Drills: when one starts automatically, how it yields to an outage, and what the recent ones prove.
//!
//! No gate of a failover depends on a drill. Start reading at [`PairContext::reconcile_drill`] and
//! [`PairContext::drill_status`].

use std::time::Duration;

use serde::{Deserialize, Serialize};

use super::start::begin;
use crate::detect::PairContext;
use crate::model::{
    Actor, Authority, DrillFailure, DrillSchedule, Mode, PageKind, Phase, Record, Role, Run, RunKind, Site, Step,
    StepStatus, Verdict, backoff, millis, signed,
};
use crate::run::RunState;

const HOUR: Duration = Duration::from_secs(3600);
const DAY: Duration = Duration::from_secs(24 * 3600);

/// Without `drill_every`, a drill counts as recent for this long.
const RECENT: Duration = Duration::from_secs(30 * 24 * 3600);

/// A drill follows a change once the exported objects have not changed for this long: longer than the default time
/// between two exports, so that the changes of one upgrade share a drill.
const SETTLED: Duration = Duration::from_secs(15 * 60);

/// Objects that keep changing are drilled this long after their first change.
const SETTLES_WITHIN: Duration = Duration::from_secs(2 * 3600);

/// Changes start no drill within this time after another drill.
const CHANGES_APART: Duration = Duration::from_secs(6 * 3600);

/// What the drills of a pair prove.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, schemars::JsonSchema)]
pub struct DrillStatus {
    /// In one word.
    pub state: DrillState,
    /// Why no drill can run, if the state is `impossible`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub obstacle: Option<DrillObstacle>,
    /// Whether drills run on full copies of the images, because the pair takes over by a promotion.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub on_copy: bool,
    /// The drill that failed, if the state is `failed`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub failure: Option<DrillFailure>,
    /// The state in a sentence.
    pub reason: String,
    /// What to do; none = nothing.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub next: Option<String>,
    /// When the next drill starts automatically if the pair is healthy, in milliseconds since the Unix epoch.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub due_wall_ms: Option<i64>,
    /// The warnings of the last drill that succeeded.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub warnings: Vec<String>,
    /// What that drill could not prove, and why.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub unproven: Option<String>,
}

impl DrillStatus {
    /// Whether the pair has `takeover: promote`.
    pub fn is_of_promotion(&self) -> bool {
        self.on_copy || self.obstacle == Some(DrillObstacle::Promote)
    }
}

/// Whether a takeover is proven by a drill.
#[derive(
    Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, schemars::JsonSchema, strum::Display, strum::VariantArray,
)]
#[serde(rename_all = "snake_case")]
#[strum(serialize_all = "snake_case")]
pub enum DrillState {
    /// A recent drill succeeded with the objects that a failover would use.
    Passed,
    /// No drill has succeeded.
    Never,
    /// A drill failed, and none has succeeded since.
    Failed,
    /// The last success is too old.
    Overdue,
    /// The exported objects or the image of Nexus changed after the last success.
    Outdated,
    /// No drill can run.
    Impossible,
}

/// Why no drill can run.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, schemars::JsonSchema)]
#[serde(rename_all = "snake_case")]
pub enum DrillObstacle {
    /// The pair has `takeover: promote`, and lacks `clone.drill_on_copy`.
    Promote,
    /// The pair has `mode: observe`.
    Observe,
    /// There is nothing to clone.
    NoRecoveryPoint,
}

impl PairContext<'_> {
    /// Begins a drill that is due, and keeps an open one from delaying the handling of an outage (X1).
    pub(crate) fn reconcile_drill(&mut self, memory: &mut RunState) {
        let Some(run) = self.durable.open_run() else { return self.begin_due_drill() };
        if !run.kind.is_isolated() {
            return;
        }
        // An operator may start a drill while Nexus is down, to see whether a forced failover would work.
        let is_down = matches!(self.watch.verdict, Verdict::ServiceDown | Verdict::StorageDown);
        if run.phase == Phase::Forward && (self.watch.hold.is_some() || is_down && run.is_scheduled()) {
            memory.stop(self, "an outage is suspected");
        }
        // A full copy may take hours.
        let is_copying =
            self.durable.open_run().is_some_and(|run| run.running().any(|(step, ..)| step == Step::FullCopy));
        if is_copying && self.durable.planned.as_ref().is_some_and(|plan| plan.at_wall_ms <= self.now.wall_ms) {
            memory.stop(self, "a planned switchover is due");
        }
        self.retry_drill_cleanup();
        self.report_outage();
    }

    /// Records the version of the exported objects that a failover would use, if it has changed.
    pub(crate) fn take_exports(&mut self, version: String) {
        if self.durable.drills.exports.as_ref() != Some(&version) {
            self.journal(Record::Exported { pair: self.name(), version });
        }
    }

    /// Records the image of the pod, if it has changed. An operator may choose another one for the same objects.
    pub(crate) fn take_image(&mut self, image: String) {
        if self.durable.drills.image.as_ref() != Some(&image) {
            self.journal(Record::ImageSeen { pair: self.name(), image });
        }
    }

    fn begin_due_drill(&mut self) {
        let Some((due, reason)) = self.next_drill() else { return };
        // A planned switchover waits only a few minutes for another run.
        let move_is_near = self.durable.planned.as_ref().is_some_and(|plan| plan.at_wall_ms < self.ahead(HOUR));
        let is_calm =
            self.watch.hold.is_none() && self.watch.verdict == Verdict::Up && self.unprotected_volume().is_none();
        let has_copy = self.watch.seen.mirror.is_some() && self.missing_copy().is_none();
        if due <= self.now.wall_ms && is_calm && has_copy && !move_is_near && self.is_idle() {
            begin(
                self,
                RunKind::Drill,
                Authority::Commanded { by: Actor::Schedule, reason: reason.into() },
                Vec::new(),
            );
        }
    }

    /// When the next drill is due, in milliseconds since the Unix epoch, and the setting that asks for it.
    fn next_drill(&self) -> Option<(i64, &'static str)> {
        let DrillSchedule { every, triggers: policy } =
            self.rules.plan.drill_schedule().filter(|_| !self.lacks_point_to_drill())?;
        let drills = &self.durable.drills;
        let regular = every.and_then(|every| {
            let run = self.durable.run.as_ref().filter(|run| run.kind.is_drill());
            let last = [run.map(|run| run.started.wall_ms), self.durable.drill.map(|drill| drill.at_wall_ms)];
            match last.into_iter().flatten().map(|at| self.after(at, every)).max() {
                None if policy.defer_first => drills.first_point_wall_ms.map(|at| self.after(at, every)),
                None => Some(self.now.wall_ms),
                due => due,
            }
        });
        let retry = policy.retry.filter(|_| drills.misses > 0).zip(drills.ended_wall_ms);
        let retry = retry.map(|(first, ended)| self.after(ended, backoff(first, drills.misses).min(first.max(DAY))));
        // The first full copy may need room that an operator has yet to provide.
        let awaits_operator =
            self.rules.plan.drills_on_copy.is_some() && policy.defer_first && drills.ended_wall_ms.is_none();
        let change =
            drills.changes.filter(|changes| policy.on_change && !changes.tried && !awaits_operator).map(|changes| {
                let settled =
                    self.after(changes.last_wall_ms, SETTLED).min(self.after(changes.first_wall_ms, SETTLES_WITHIN));
                drills.ended_wall_ms.map_or(settled, |ended| settled.max(self.after(ended, CHANGES_APART)))
            });
        let all = [(regular, "drill_every"), (retry, "drill_retry"), (change, "drill_on_change")];
        all.into_iter().filter_map(|(due, setting)| Some((due?, setting))).min_by_key(|(due, _)| *due)
    }

    /// The time `span` after `at`. If `at` is far in the future, it came from a wrong clock, and the result is now.
    fn after(&self, at: i64, span: Duration) -> i64 {
        if at > self.ahead(DAY) { self.now.wall_ms } else { at.saturating_add(signed(millis(span))) }
    }

    fn ahead(&self, span: Duration) -> i64 {
        self.now.wall_ms.saturating_add(signed(millis(span)))
    }

    /// A drill whose `discard` is stuck stays open and blocks other drills. So the step is retried automatically, and
    /// at once when an outage is suspected, because the leftovers use the names that a failover needs (X3).
    fn retry_drill_cleanup(&mut self) {
        let Some(run) = self.durable.open_run().filter(|_| self.durable.pause.is_none() && self.holds_lease()) else {
            return;
        };
        let Some(StepStatus::Stuck { since, .. }) = run.entry(Step::Discard).map(|entry| &entry.status) else { return };
        let retry = self.rules.plan.drill_schedule().and_then(|schedule| schedule.triggers.retry);
        let is_due = match self.watch.hold {
            Some(hold) => since.wall_ms < hold.since.wall_ms,
            None => retry.is_some_and(|retry| self.after(since.wall_ms, retry) <= self.now.wall_ms),
        };
        if is_due {
            let pair = self.name();
            let run = run.id.clone();
            let step = Step::Discard;
            let by = Actor::Schedule;
            self.journal(Record::Retried { pair, run, step, by });
        }
    }

    /// Pages about an outage at once. The approval request has to wait until the drill is removed.
    fn report_outage(&mut self) {
        let is_removing = |run: &&Run| !run.is_over(Step::Discard) && self.watch.verdict == Verdict::SiteDown;
        let Some(run) = self.durable.open_run().filter(is_removing) else { return };
        let (remote, local) = (self.site(Site::Remote), self.site(Site::Local));
        let message = format!(
            "{remote} is down. Drill {} is still being removed at {local}, and a failover can start as soon as it is gone: see \
             `understudy status`",
            run.id
        );
        self.page_once(PageKind::SiteDown, message);
    }

    /// What the drills prove; none where this site does not stand by with a copy of the data.
    pub(crate) fn drill_status(&self) -> Option<DrillStatus> {
        if !self.rules.plan.purpose.is_failover() || self.durable.role != Role::AtRemote {
            return None;
        }
        let drills = &self.durable.drills;
        let open = self.durable.open_run().filter(|run| run.kind.is_drill());
        let obstacle = self.drill_obstacle();
        let failure = open.and_then(DrillFailure::of).or_else(|| drills.failure.clone()).filter(|_| obstacle.is_none());
        let drill = format!("`understudy drill {} --wait`", self.rules.name);
        let (state, reason, next) = match (obstacle, &failure, self.durable.drill) {
            (Some(obstacle), ..) => {
                let (reason, next) = self.describe_obstacle(obstacle);
                (DrillState::Impossible, reason, format!("{next}, then run {drill}"))
            }
            (None, Some(DrillFailure { run, why }), _) => {
                let again = match open.filter(|open| open.id == *run) {
                    Some(_) => format!("`understudy retry {run}`"),
                    None => drill,
                };
                let next = format!("fix the cause (`understudy report {run}`), then run {again}");
                (DrillState::Failed, format!("drill {run} failed at {why}"), next)
            }
            (None, None, last) => {
                let (state, reason) = match last {
                    None => (DrillState::Never, "no drill has succeeded yet"),
                    Some(_) if drills.changes.is_some() => (
                        DrillState::Outdated,
                        "the exported objects or the image of Nexus have changed since the last successful drill",
                    ),
                    Some(last) if self.after(last.at_wall_ms, self.recent()) <= self.now.wall_ms => {
                        (DrillState::Overdue, "the last successful drill is too old")
                    }
                    Some(_) => (DrillState::Passed, "the last drill succeeded"),
                };
                let next = open.map_or(format!("run {drill}"), |run| format!("wait for drill {}", run.id));
                (state, reason.to_owned(), next)
            }
        };
        let is_planned = obstacle.is_none() && open.is_none() && self.durable.pause.is_none();
        Some(DrillStatus {
            state,
            obstacle,
            on_copy: self.rules.plan.drills_on_copy.is_some(),
            failure,
            reason,
            next: (state != DrillState::Passed).then_some(next),
            due_wall_ms: self.next_drill().filter(|_| is_planned).map(|(due, _)| due),
            warnings: drills.warnings.clone(),
            unproven: drills.unproven.clone(),
        })
    }

    /// For how long a drill counts. The next one has a day to succeed.
    fn recent(&self) -> Duration {
        self.rules.plan.drill_schedule().and_then(|schedule| schedule.every).map_or(RECENT, |every| every + DAY)
    }

    /// A drill on full copies takes its own snapshots.
    pub(super) fn lacks_point_to_drill(&self) -> bool {
        self.rules.plan.clone.is_some() && (self.durable.point.is_none() || self.durable.history.is_clone_refused)
    }

    fn drill_obstacle(&self) -> Option<DrillObstacle> {
        match () {
            () if self.rules.plan.drill_schedule().is_none() => Some(DrillObstacle::Promote),
            () if self.rules.mode == Mode::Observe => Some(DrillObstacle::Observe),
            () if self.lacks_point_to_drill() => Some(DrillObstacle::NoRecoveryPoint),
            () => None,
        }
    }

    /// The obstacle in a sentence, and what removes it.
    fn describe_obstacle(&self, obstacle: DrillObstacle) -> (String, String) {
        let name = &self.rules.name;
        let local = self.site(Site::Local);
        match (obstacle, &self.watch.points.problem) {
            (DrillObstacle::Promote, _) => (
                "the pair takes over by a promotion, and has no drills".into(),
                "set `clone: { drill_on_copy: true }` and reload".into(),
            ),
            (DrillObstacle::Observe, _) => {
                ("mode is observe, and a drill writes".into(), "set `mode: confirm` and reload".into())
            }
            (DrillObstacle::NoRecoveryPoint, Some(why)) => (
                format!("there is no recovery point at {local}: {why}"),
                format!("fix the cause (`understudy preflight {name}`)"),
            ),
            (DrillObstacle::NoRecoveryPoint, None) => (
                format!("there is no recovery point at {local} yet"),
                "wait for the first one, which is taken as soon as the storage of the active site answers".into(),
            ),
        }
    }
}
