//! Drills: when one starts automatically, how it yields to an outage, and what the recent ones prove.
//!
//! No gate of a failover depends on a drill. Start reading at [`reconcile_drill`] and
//! [`drill_status`].

use std::time::Duration;

use serde::{Deserialize, Serialize};

use super::idle::is_idle;
use super::start::begin;
use crate::detect::{Effects, Facts};
use crate::model::{
    Actor, Authority, DrillFailure, DrillSchedule, Mode, PageKind, PairPolicy, Phase, Record, Role, Run, RunKind, Site,
    Step, StepStatus, Verdict, backoff, millis, signed,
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

/// Begins a drill that is due, and keeps an open one from delaying the handling of an outage (X1).
pub(crate) fn reconcile_drill(pair: &mut Effects<'_>, memory: &mut RunState) {
    let Some(run) = pair.durable.open_run() else { return begin_due_drill(pair) };
    if !run.kind.is_isolated() {
        return;
    }
    // An operator may start a drill while Nexus is down, to see whether a forced failover would work.
    let is_down = matches!(pair.watch.verdict, Verdict::ServiceDown | Verdict::StorageDown);
    if run.phase == Phase::Forward && (pair.watch.hold.is_some() || is_down && run.is_scheduled()) {
        memory.stop(pair, "an outage is suspected");
    }
    // A full copy may take hours.
    let is_copying = pair.durable.open_run().is_some_and(|run| run.running().any(|(step, ..)| step == Step::FullCopy));
    if is_copying && pair.durable.planned.as_ref().is_some_and(|plan| plan.at_wall_ms <= pair.now.wall_ms) {
        memory.stop(pair, "a planned switchover is due");
    }
    retry_drill_cleanup(pair);
    report_outage(pair);
}

/// Records the version of the exported objects that a failover would use, if it has changed.
pub(crate) fn apply_exports(pair: &mut Effects<'_>, version: String) {
    if pair.durable.drills.exports.as_ref() != Some(&version) {
        pair.journal(Record::Exported { pair: pair.name(), version });
    }
}

/// Records the image of the pod, if it has changed. An operator may choose another one for the same objects.
pub(crate) fn apply_image(pair: &mut Effects<'_>, image: String) {
    if pair.durable.drills.image.as_ref() != Some(&image) {
        pair.journal(Record::ImageSeen { pair: pair.name(), image });
    }
}

fn begin_due_drill(pair: &mut Effects<'_>) {
    let Some((due, reason)) = next_drill(pair) else { return };
    // A planned switchover waits only a few minutes for another run.
    let move_is_near = pair.durable.planned.as_ref().is_some_and(|plan| plan.at_wall_ms < ahead(pair, HOUR));
    let is_calm = pair.watch.hold.is_none() && pair.watch.verdict == Verdict::Up && pair.unprotected_volume().is_none();
    let has_copy = pair.watch.seen.mirror.is_some() && pair.missing_copy().is_none();
    if due <= pair.now.wall_ms && is_calm && has_copy && !move_is_near && is_idle(pair) {
        begin(pair, RunKind::Drill, Authority::Commanded { by: Actor::Schedule, reason: reason.into() }, Vec::new());
    }
}

/// When the next drill is due, in milliseconds since the Unix epoch, and the setting that asks for it.
fn next_drill(pair: &Facts<'_>) -> Option<(i64, &'static str)> {
    let DrillSchedule { every, triggers: policy } =
        pair.rules.plan.drill_schedule().filter(|_| !lacks_point_to_drill(pair))?;
    let drills = &pair.durable.drills;
    let regular = every.and_then(|every| {
        let run = pair.durable.run.as_ref().filter(|run| run.kind.is_drill());
        let last = [run.map(|run| run.started.wall_ms), pair.durable.drill.map(|drill| drill.at_wall_ms)];
        match last.into_iter().flatten().map(|at| after(pair, at, every)).max() {
            None if policy.defer_first => drills.first_point_wall_ms.map(|at| after(pair, at, every)),
            None => Some(pair.now.wall_ms),
            due => due,
        }
    });
    let retry = policy.retry.filter(|_| drills.misses > 0).zip(drills.ended_wall_ms);
    let retry = retry.map(|(first, ended)| after(pair, ended, backoff(first, drills.misses).min(first.max(DAY))));
    // The first full copy may need room that an operator has yet to provide.
    let awaits_operator =
        pair.rules.plan.drills_on_copy.is_some() && policy.defer_first && drills.ended_wall_ms.is_none();
    let change =
        drills.changes.filter(|changes| policy.on_change && !changes.tried && !awaits_operator).map(|changes| {
            let settled =
                after(pair, changes.last_wall_ms, SETTLED).min(after(pair, changes.first_wall_ms, SETTLES_WITHIN));
            drills.ended_wall_ms.map_or(settled, |ended| settled.max(after(pair, ended, CHANGES_APART)))
        });
    let all = [(regular, "drill_every"), (retry, "drill_retry"), (change, "drill_on_change")];
    all.into_iter().filter_map(|(due, setting)| Some((due?, setting))).min_by_key(|(due, _)| *due)
}

/// The time `span` after `at`. If `at` is far in the future, it came from a wrong clock, and the result is now.
fn after(pair: &Facts<'_>, at: i64, span: Duration) -> i64 {
    if at > ahead(pair, DAY) { pair.now.wall_ms } else { at.saturating_add(signed(millis(span))) }
}

fn ahead(pair: &Facts<'_>, span: Duration) -> i64 {
    pair.now.wall_ms.saturating_add(signed(millis(span)))
}

/// A drill whose `discard` is stuck stays open and blocks other drills. So the step is retried automatically, and
/// at once when an outage is suspected, because the leftovers use the names that a failover needs (X3).
fn retry_drill_cleanup(effects: &mut Effects<'_>) {
    let Some(run) = effects.durable.open_run().filter(|_| effects.durable.pause.is_none() && effects.holds_lease())
    else {
        return;
    };
    let Some(StepStatus::Stuck { since, .. }) = run.entry(Step::Discard).map(|entry| &entry.status) else { return };
    let retry = effects.rules.plan.drill_schedule().and_then(|schedule| schedule.triggers.retry);
    let is_due = match effects.watch.hold {
        Some(hold) => since.wall_ms < hold.since.wall_ms,
        None => retry.is_some_and(|retry| after(effects, since.wall_ms, retry) <= effects.now.wall_ms),
    };
    if is_due {
        let pair = effects.name();
        let run = run.id.clone();
        let step = Step::Discard;
        let by = Actor::Schedule;
        effects.journal(Record::Retried { pair, run, step, by });
    }
}

/// Pages about an outage at once. The approval request has to wait until the drill is removed.
fn report_outage(pair: &mut Effects<'_>) {
    let is_removing = |run: &&Run| !run.is_over(Step::Discard) && pair.watch.verdict == Verdict::SiteDown;
    let Some(run) = pair.durable.open_run().filter(is_removing) else { return };
    let (remote, local) = (pair.site(Site::Remote), pair.site(Site::Local));
    let message = format!(
        "{remote} is down. Drill {} is still being removed at {local}, and a failover can start as soon as it is gone: see \
         `understudy status`",
        run.id
    );
    pair.page_once(PageKind::SiteDown, message);
}

/// What the drills prove; none where this site does not stand by with a copy of the data.
pub(crate) fn drill_status(pair: &Facts<'_>) -> Option<DrillStatus> {
    if !pair.rules.plan.purpose.is_failover() || pair.durable.role != Role::AtRemote {
        return None;
    }
    let drills = &pair.durable.drills;
    let open = pair.durable.open_run().filter(|run| run.kind.is_drill());
    let obstacle = drill_obstacle(pair);
    let failure = open.and_then(DrillFailure::of).or_else(|| drills.failure.clone()).filter(|_| obstacle.is_none());
    let drill = format!("`understudy drill {} --wait`", pair.rules.name);
    let (state, reason, next) = match (obstacle, &failure, pair.durable.drill) {
        (Some(obstacle), ..) => {
            let (reason, next) = describe_obstacle(pair, obstacle);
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
                Some(last) if after(pair, last.at_wall_ms, recent(pair.rules)) <= pair.now.wall_ms => {
                    (DrillState::Overdue, "the last successful drill is too old")
                }
                Some(_) => (DrillState::Passed, "the last drill succeeded"),
            };
            let next = open.map_or(format!("run {drill}"), |run| format!("wait for drill {}", run.id));
            (state, reason.to_owned(), next)
        }
    };
    let is_planned = obstacle.is_none() && open.is_none() && pair.durable.pause.is_none();
    Some(DrillStatus {
        state,
        obstacle,
        on_copy: pair.rules.plan.drills_on_copy.is_some(),
        failure,
        reason,
        next: (state != DrillState::Passed).then_some(next),
        due_wall_ms: next_drill(pair).filter(|_| is_planned).map(|(due, _)| due),
        warnings: drills.warnings.clone(),
        unproven: drills.unproven.clone(),
    })
}

/// For how long a drill counts. The next one has a day to succeed.
fn recent(rules: &PairPolicy) -> Duration {
    rules.plan.drill_schedule().and_then(|schedule| schedule.every).map_or(RECENT, |every| every + DAY)
}

/// A drill on full copies takes its own snapshots.
pub(super) fn lacks_point_to_drill(pair: &Facts<'_>) -> bool {
    pair.rules.plan.clone.is_some() && (pair.durable.point.is_none() || pair.durable.history.is_clone_refused)
}

fn drill_obstacle(pair: &Facts<'_>) -> Option<DrillObstacle> {
    match () {
        () if pair.rules.plan.drill_schedule().is_none() => Some(DrillObstacle::Promote),
        () if pair.rules.mode == Mode::Observe => Some(DrillObstacle::Observe),
        () if lacks_point_to_drill(pair) => Some(DrillObstacle::NoRecoveryPoint),
        () => None,
    }
}

/// The obstacle in a sentence, and what removes it.
fn describe_obstacle(pair: &Facts<'_>, obstacle: DrillObstacle) -> (String, String) {
    let name = &pair.rules.name;
    let local = pair.site(Site::Local);
    match (obstacle, &pair.watch.points.problem) {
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
