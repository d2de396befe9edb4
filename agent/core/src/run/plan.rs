//! The plans: one table for each kind of run.
//!
//! A row says what a step needs before it begins. For a failover this is the order of S9: nothing is promoted before the
//! fence, the quiesce and the second recheck; nothing that mounts a volume starts before every promote is confirmed and
//! every claim Bound; the route comes last.

use self::Guard::{Fenced, Free, Rechecked, Seen, Verified};
use self::Part::{Commit, Prepare, Settle, Undo};
use crate::model::Step::{
    Bound, Carry, CatchUp, Check, CleanPromote, Clear, Clone, ConsistencyPoint, Copy, CopyBack, Demote, Deploy,
    Discard, Fence, Flatten, HandOver, Hold, Home, LastPoint, MirrorBack, Preserve, Promote, PromoteRecheck, Quiesce,
    Recheck, Refence, Release, Replicate, Report, Restore, RollBack, Route, RouteCheck, Start, Stop, Survey, UndoPoint,
    Unfence, Verify,
};
use crate::model::{PlanPolicy, Purpose, Run, RunKind, Step, StepStatus};

/// Where a step stands in a run.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Part {
    /// Touches nothing of production and can be thrown away at any time.
    Prepare,
    /// Needs authority, and readings that were made for this run.
    Commit,
    /// Comes afterwards: users are served already.
    Settle,
    /// Only takes back what other steps have done, when the run stops.
    Undo,
}

/// What must be proven when a step begins, besides the steps before it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Guard {
    /// Nothing.
    Free,
    /// Nothing of the other site can write, or somebody accepted that it may (S6).
    Fenced,
    /// The same, and what the run rests on was checked just now (S2).
    Rechecked,
    /// Nexus was verified a short while ago (S9).
    Verified,
    /// The same, and the other site was checked just now (S2).
    Seen,
}

/// A row of a plan.
#[derive(Debug, Clone, Copy)]
pub struct Row {
    /// The step. `Route(0)` stands for each target of the route.
    pub step: Step,
    /// Whether the plan of a pair has it.
    has: fn(&PlanPolicy) -> bool,
    /// Which steps must be over before it begins. Those that the plan of the pair lacks are not waited for.
    pub needs: &'static [Step],
    /// Where it stands in the run.
    pub part: Part,
    /// What must be proven besides.
    pub guard: Guard,
    /// Whether an operator may leave it out: not what safety rests on.
    pub skippable: bool,
    /// The step that takes it back when the run stops before its point of no return.
    pub undone_by: Option<Step>,
}

const fn row(
    step: Step,
    has: fn(&PlanPolicy) -> bool,
    needs: &'static [Step],
    (part, guard): (Part, Guard),
    skippable: bool,
    undone_by: Option<Step>,
) -> Row {
    Row { step, has, needs, part, guard, skippable, undone_by }
}

/// Takes over by promoting the mirrored volumes.
#[rustfmt::skip]
const FAILOVER: &[Row] = &[
    //  step              in the plan if    needs                                          part and guard        skip   undone by
    row(Recheck,          |_| true,         &[],                                           (Prepare, Free),      false, None),
    row(Fence,            |_| true,         &[Recheck],                                    (Commit, Free),       false, None),
    row(ConsistencyPoint, |p| p.mirrored || p.aged, &[Fence],                              (Commit, Fenced),     false, None),
    row(Restore,          |p| p.kubernetes, &[Recheck],                                    (Commit, Free),       true,  None),
    row(Bound,            |p| p.kubernetes, &[Restore],                                    (Commit, Free),       false, None),
    // It may interrupt a copy, so that the promote must follow at once (X5). The fence may be asked for again.
    row(Quiesce,          |p| p.mirrored,   &[ConsistencyPoint, Fence, Bound],             (Commit, Fenced),     false, Some(MirrorBack)),
    row(PromoteRecheck,   |_| true,         &[Fence, ConsistencyPoint, Quiesce, Bound],    (Commit, Fenced),     false, None),
    row(Promote,          |_| true,         &[PromoteRecheck, Fence, Quiesce],             (Commit, Fenced),     false, None),
    row(UndoPoint,        |p| p.mirrored && p.undo_point, &[Promote],                      (Commit, Free),       true,  None),
    row(MirrorBack,       |p| p.mirrored,   &[Promote, UndoPoint],                         (Settle, Free),       true,  None),
    row(Deploy,           |p| p.kubernetes, &[Promote, UndoPoint, Bound],                  (Commit, Free),       true,  None),
    row(Verify,           |_| true,         &[Promote, Deploy],                            (Commit, Free),       false, None),
    row(Route(0),         |_| true,         &[Verify],                                     (Commit, Verified),   true,  None),
    row(RouteCheck,       |p| p.route_check, &[Verify, Route(0)],                          (Commit, Verified),   true,  None),
    row(Report,           |_| true,         &[Verify, Route(0), RouteCheck, MirrorBack],   (Settle, Free),       true,  None),
];

/// Takes over on a clone. What is prepared needs nobody's yes; the fence begins only when something here is ready to serve.
#[rustfmt::skip]
const TAKEOVER: &[Row] = &[
    row(Clone,            cloned,           &[],                                           (Prepare, Free),      false, Some(Discard)),
    row(Start,            cloned,           &[Clone],                                      (Prepare, Free),      false, None),
    row(Check,            cloned,           &[Start],                                      (Prepare, Free),      false, None),
    row(Recheck,          |_| true,         &[Check],                                      (Commit, Free),       false, None),
    row(Fence,            |_| true,         &[Recheck],                                    (Commit, Free),       false, Some(Unfence)),
    row(Release,          cloned,           &[Recheck, Fence],                             (Commit, Rechecked),  false, None),
    row(Verify,           |_| true,         &[Release],                                    (Commit, Free),       false, None),
    row(Route(0),         |_| true,         &[Verify],                                     (Commit, Verified),   true,  None),
    row(RouteCheck,       |p| p.route_check, &[Verify, Route(0)],                          (Commit, Verified),   true,  None),
    row(Report,           |_| true,         &[Verify, Route(0), RouteCheck],               (Settle, Free),       true,  None),
    row(Unfence,          cloned,           &[],                                           (Undo, Free),         true,  None),
    row(Discard,          cloned,           &[],                                           (Undo, Free),         true,  None),
];

/// The same without any of production.
#[rustfmt::skip]
const DRILL: &[Row] = &[
    row(Clone,            cloned,           &[],                                           (Prepare, Free),      false, Some(Discard)),
    row(Start,            cloned,           &[Clone],                                      (Prepare, Free),      false, None),
    row(Check,            cloned,           &[Start],                                      (Prepare, Free),      false, None),
    row(Discard,          cloned,           &[Check],                                      (Settle, Free),       true,  None),
    row(Report,           |_| true,         &[Discard],                                    (Settle, Free),       true,  None),
];

/// Opens a snapshot that a return has kept.
#[rustfmt::skip]
const INSPECT: &[Row] = &[
    row(Clone,            cloned,           &[],                                           (Prepare, Free),      false, Some(Discard)),
    row(Start,            cloned,           &[Clone],                                      (Prepare, Free),      false, None),
    row(Hold,             cloned,           &[Start],                                      (Prepare, Free),      false, None),
    row(Discard,          cloned,           &[Hold],                                       (Settle, Free),       true,  None),
    row(Report,           |_| true,         &[Discard],                                    (Settle, Free),       true,  None),
];

/// Goes back from a clone. Users cannot upload from `hand-over` to `route-0`, which waits until both sites have all of the clone (X8).
#[rustfmt::skip]
const RETURN: &[Row] = &[
    row(Survey,           moves_data,       &[],                                           (Prepare, Free),      false, Some(Refence)),
    row(Carry,            moves_data,       &[Survey],                                     (Commit, Free),       true,  None),
    row(Preserve,         moves_data,       &[Carry],                                      (Commit, Free),       false, None),
    row(CopyBack,         moves_data,       &[Preserve],                                   (Commit, Free),       false, None),
    row(HandOver,         moves_data,       &[CopyBack],                                   (Commit, Free),       false, Some(Unfence)),
    row(Home,             moves_data,       &[HandOver],                                   (Commit, Free),       false, None),
    row(Replicate,        moves_data,       &[HandOver],                                   (Commit, Free),       false, None),
    row(Verify,           |_| true,         &[Home, Replicate],                            (Commit, Free),       false, None),
    row(Route(0),         |_| true,         &[Verify],                                     (Commit, Verified),   true,  None),
    row(RouteCheck,       |p| p.route_check, &[Verify, Route(0)],                          (Commit, Verified),   true,  None),
    row(Discard,          moves_data,       &[Verify, Route(0), RouteCheck],               (Settle, Free),       true,  None),
    row(Report,           |_| true,         &[RouteCheck, Discard],                        (Settle, Free),       true,  None),
    row(Refence,          moves_data,       &[],                                           (Undo, Free),         true,  None),
    row(Unfence,          |_| true,         &[],                                           (Undo, Free),         true,  None),
];

/// Moves a service that is up. Users download all the time, and can not upload from `fence` to `route-0`.
#[rustfmt::skip]
const SWITCHOVER: &[Row] = &[
    row(Fence,            cloned,           &[],                                           (Commit, Free),       false, Some(Unfence)),
    row(LastPoint,        cloned,           &[Fence],                                      (Commit, Fenced),     false, None),
    row(Clone,            cloned,           &[LastPoint],                                  (Commit, Free),       false, Some(Discard)),
    row(Start,            cloned,           &[Clone],                                      (Commit, Free),       false, None),
    row(Check,            cloned,           &[Start],                                      (Commit, Free),       false, None),
    row(Release,          cloned,           &[Check, Fence],                               (Commit, Fenced),     false, None),
    row(Verify,           |_| true,         &[Release],                                    (Commit, Free),       false, None),
    row(Route(0),         |_| true,         &[Verify],                                     (Commit, Verified),   true,  None),
    row(RouteCheck,       |p| p.route_check, &[Verify, Route(0)],                          (Commit, Verified),   true,  None),
    row(Report,           |_| true,         &[Verify, Route(0), RouteCheck],               (Settle, Free),       true,  None),
    row(Unfence,          cloned,           &[],                                           (Undo, Free),         true,  None),
    row(Discard,          cloned,           &[],                                           (Undo, Free),         true,  None),
];

/// Moves a service that is up, where no clone can be made. Users have no Nexus from `stop` to `route-0`.
#[rustfmt::skip]
const SWITCHOVER_BY_PROMOTE: &[Row] = &[
    row(Restore,          |p| p.kubernetes, &[],                                           (Commit, Free),       false, None),
    row(Bound,            |p| p.kubernetes, &[Restore],                                    (Commit, Free),       false, None),
    row(CatchUp,          |p| p.demotes,    &[Bound],                                      (Commit, Free),       false, None),
    row(Stop,             |p| p.demotes,    &[CatchUp],                                    (Commit, Free),       false, Some(RollBack)),
    row(Demote,           |p| p.demotes,    &[Stop],                                       (Commit, Free),       false, None),
    row(CleanPromote,     |p| p.demotes,    &[Demote],                                     (Commit, Free),       false, None),
    row(Deploy,           |p| p.kubernetes, &[CleanPromote],                               (Commit, Free),       false, None),
    row(Verify,           |_| true,         &[Deploy],                                     (Commit, Free),       false, None),
    row(Route(0),         |_| true,         &[Verify],                                     (Commit, Verified),   true,  None),
    row(RouteCheck,       |p| p.route_check, &[Verify, Route(0)],                          (Commit, Verified),   true,  None),
    row(Report,           |_| true,         &[Verify, Route(0), RouteCheck],               (Settle, Free),       true,  None),
    row(RollBack,         |p| p.demotes,    &[],                                           (Undo, Free),         true,  None),
];

/// The same in the other direction: the volumes and claims of that site are still there.
#[rustfmt::skip]
const RETURN_BY_PROMOTE: &[Row] = &[
    row(CatchUp,          |p| p.demotes,    &[],                                           (Commit, Free),       false, None),
    row(Stop,             |p| p.demotes,    &[CatchUp],                                    (Commit, Free),       false, Some(RollBack)),
    row(Demote,           |p| p.demotes,    &[Stop],                                       (Commit, Free),       false, None),
    row(CleanPromote,     |p| p.demotes,    &[Demote],                                     (Commit, Free),       false, None),
    row(Home,             |_| true,         &[CleanPromote],                               (Commit, Free),       false, None),
    row(Verify,           |_| true,         &[Home],                                       (Commit, Free),       false, None),
    row(Route(0),         |_| true,         &[Verify],                                     (Commit, Verified),   true,  None),
    row(RouteCheck,       |p| p.route_check, &[Verify, Route(0)],                          (Commit, Verified),   true,  None),
    row(Report,           |_| true,         &[Verify, Route(0), RouteCheck],               (Settle, Free),       true,  None),
    row(RollBack,         |p| p.demotes,    &[],                                           (Undo, Free),         true,  None),
];

/// Stays on the clone.
#[rustfmt::skip]
const STAY: &[Row] = &[
    row(Flatten,          |_| true,         &[],                                           (Settle, Free),       false, None),
    row(Report,           |_| true,         &[Flatten],                                    (Settle, Free),       true,  None),
];

/// Makes this site a standby again. Users are served elsewhere all the time.
#[rustfmt::skip]
const REPROTECT: &[Row] = &[
    row(Survey,           |_| true,         &[],                                           (Prepare, Free),      false, None),
    row(Carry,            cloned,           &[Survey],                                     (Commit, Free),       false, None),
    row(Clear,            |_| true,         &[Survey, Carry],                              (Commit, Free),       false, None),
    row(Copy,             |_| true,         &[Clear],                                      (Settle, Free),       false, None),
    row(Report,           |_| true,         &[Copy],                                       (Settle, Free),       true,  None),
];

/// Leads users to this site. What can not be taken back is the first target of the route.
#[rustfmt::skip]
const REROUTE: &[Row] = &[
    row(Recheck,          |_| true,         &[],                                           (Prepare, Free),      false, None),
    row(Verify,           |_| true,         &[Recheck],                                    (Commit, Free),       false, None),
    row(Route(0),         |_| true,         &[Verify],                                     (Commit, Seen),       true,  None),
    row(RouteCheck,       |p| p.route_check, &[Verify, Route(0)],                          (Commit, Verified),   true,  None),
    row(Report,           |_| true,         &[Verify, Route(0), RouteCheck],               (Settle, Free),       true,  None),
];

fn moves_data(pair: &PlanPolicy) -> bool {
    pair.purpose.is_failover()
}

fn cloned(pair: &PlanPolicy) -> bool {
    pair.clone.is_some()
}

impl RunKind {
    /// Its plan, in an order in which each step comes after all that it needs.
    #[must_use]
    pub fn plan(self) -> &'static [Row] {
        match self {
            RunKind::Failover => FAILOVER,
            RunKind::Takeover => TAKEOVER,
            RunKind::Drill => DRILL,
            RunKind::Inspect => INSPECT,
            RunKind::Return => RETURN,
            RunKind::Switchover => SWITCHOVER,
            RunKind::Stay => STAY,
            RunKind::Reprotect => REPROTECT,
            RunKind::Reroute => REROUTE,
            RunKind::SwitchoverByPromote => SWITCHOVER_BY_PROMOTE,
            RunKind::ReturnByPromote => RETURN_BY_PROMOTE,
        }
    }

    /// The row of `step`; none = no run of this kind has it.
    #[must_use]
    pub fn row(self, step: Step) -> Option<&'static Row> {
        let step = if let Route(_) = step { Route(0) } else { step };
        self.plan().iter().find(|row| row.step == step)
    }

    /// The steps that a run of this kind has for a pair.
    #[must_use]
    pub fn steps(self, pair: &PlanPolicy) -> Vec<Step> {
        let rows = self.plan().iter().filter(|row| row.part != Undo && (row.has)(pair));
        rows.flat_map(|row| match row.step {
            Route(_) => (0..pair.routes.len()).map(|n| Route(u8::try_from(n).unwrap_or(u8::MAX))).collect(),
            step => vec![step],
        })
        .collect()
    }
}

/// The steps that runs of any kind may have for a pair, each once.
#[must_use]
pub fn possible_steps(pair: &PlanPolicy) -> Vec<Step> {
    let mut steps = Vec::new();
    let kinds = RunKind::ALL.into_iter().filter(|kind| match pair.purpose {
        Purpose::Watch => false,
        Purpose::Route => matches!(kind, RunKind::Reroute | RunKind::Return),
        Purpose::Failover if kind.swaps_roles() => pair.demotes,
        Purpose::Failover => *kind != RunKind::Reroute && (kind.is_failover() || pair.clone.is_some()),
    });
    for step in kinds.flat_map(|kind| kind.steps(pair)) {
        if !steps.contains(&step) {
            steps.push(step);
        }
    }
    steps
}

impl Run {
    /// The row of `step` in the plan of this run.
    pub(crate) fn row(&self, step: Step) -> Option<&'static Row> {
        self.kind.row(step)
    }

    /// Whether all that `step` needs is over. The targets of the route are switched one after the other.
    #[must_use]
    pub fn is_ready(&self, step: Step) -> bool {
        let Some(row) = self.row(step) else { return false };
        let every_target = || self.steps.iter().filter(|e| matches!(e.step, Route(_))).all(|e| e.status.is_over());
        let next_target = !matches!(step, Route(n) if n > 0 && !self.is_over(Route(n - 1)));
        next_target
            && row.needs.iter().all(|need| if let Route(_) = need { every_target() } else { self.is_over(*need) })
    }

    /// Whether an operator may leave `step` out.
    #[must_use]
    pub fn may_be_skipped(&self, step: Step) -> bool {
        self.row(step).is_some_and(|row| row.skippable)
    }

    /// The steps that were begun and are taken back when the run stops, each with the one that does it.
    pub(crate) fn owed(&self) -> impl Iterator<Item = (Step, Step)> + '_ {
        let begun = self.steps.iter().filter(|entry| entry.began.is_some());
        let undone = begun.filter_map(|entry| Some((entry.step, self.row(entry.step)?.undone_by?)));
        undone.filter(|(_, by)| !self.entry(*by).is_some_and(|entry| entry.status.is_over()))
    }

    /// Whether `step` takes back another one.
    pub(crate) fn undoes(&self, step: Step) -> bool {
        self.kind.plan().iter().any(|row| row.undone_by == Some(step))
    }

    /// Whether the run is cancelled by itself when `step` fails for good. Nothing can follow a failed preparation; and in a planned
    /// move users would wait for an operator, although the old site can serve them.
    #[must_use]
    pub fn is_cancelled_by(&self, step: Step) -> bool {
        let planned = self.kind.is_switchover() || self.kind.swaps_roles() || self.was_begun(HandOver);
        step.is_preparation() || planned && !self.is_beyond_return() && !self.undoes(step)
    }

    /// Why the run can not go on, if such a step has failed.
    pub(crate) fn spoilt(&self) -> Option<String> {
        self.steps.iter().find_map(|entry| match &entry.status {
            StepStatus::Stuck { .. } if entry.step.is_preparation() && !self.kind.is_return() => {
                Some("it could not be prepared".into())
            }
            StepStatus::Stuck { message, .. } if self.is_cancelled_by(entry.step) => {
                Some(format!("{} failed: {message}", entry.step))
            }
            _ => None,
        })
    }
}
