//! The step table: the rules for each step, in any run.
//!
//! The checker does not know the kinds of runs. It checks each step of a run against its row here, so a new kind of run
//! needs new rows and no new code. The table is deliberately separate from the core's plans, so that a bug in a plan
//! cannot hide itself. Start reading at [`rule`].

use std::time::Duration;

use understudy_core::{PlanPolicy, Purpose, Run, Step};

/// A precondition of a step, apart from the order of steps.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Need {
    /// The fence has ended. If the other site did not confirm it, a witness or an operator's consent is required (S6).
    Fence,
    /// The possible loss was read and is accepted (S8).
    Loss,
    /// `verify` was done recently and in this epoch (S9).
    Verify,
    /// All that a promote needs: a proof of the fence, a fresh recheck, complete copies (S2, S3, S6, X5).
    PointOfNoReturn,
    /// The old site has confirmed its fence, or was checked just now (S2, X4).
    Recheck,
    /// No copy is in doubt (X5).
    IntactCopies,
}

/// The row of a step.
pub struct Rule {
    /// Steps that must be done before it, if the run has them (S9).
    pub after: &'static [Step],
    /// Steps that must be done or skipped before it, if the run has them (S9).
    pub after_or_without: &'static [Step],
    /// Steps that a run with this step must also have, if the pair's policy requires them (S9).
    pub with: &'static [Step],
    /// What else must hold when it begins.
    pub needs: &'static [Need],
    /// It changes what the service runs on: such a run needs authority (S2).
    pub changes_service: bool,
    /// It moves the pair: once it has started, the run cannot be cancelled (S7).
    pub moves_pair: bool,
    /// It is never retried automatically (S10).
    pub once: bool,
    /// It does not touch production, and needs no approval (X3).
    pub prepares: bool,
    /// It only reads, and the core performs it itself.
    pub rechecks: bool,
    /// The daemon may repeat it after it was done, when its result is too old.
    pub may_be_renewed: bool,
    /// An operator may skip it, because safety does not depend on it (S7).
    pub may_be_skipped: bool,
}

const PLAIN: Rule = Rule {
    after: &[],
    after_or_without: &[],
    with: &[],
    needs: &[],
    changes_service: false,
    moves_pair: false,
    once: false,
    prepares: false,
    rechecks: false,
    may_be_renewed: false,
    may_be_skipped: false,
};
const RECHECK: Rule = Rule { rechecks: true, may_be_renewed: true, ..PLAIN };
const SKIPPABLE: Rule = Rule { may_be_skipped: true, ..PLAIN };
const PREPARES: Rule = Rule { prepares: true, ..PLAIN };

/// The row of `step`.
pub fn rule(step: Step) -> Rule {
    use Step::*;
    match step {
        LastPoint => Rule { after: &[Fence], with: &[Fence, Clone], ..PLAIN },
        FullCopy => Rule { with: &[Clone, Discard], ..PREPARES },
        Clone => Rule { after: &[LastPoint, FullCopy, Survey], ..PREPARES },
        Start => Rule { after: &[Clone], may_be_renewed: true, ..PREPARES },
        Check => Rule { after: &[Start], may_be_renewed: true, ..PREPARES },
        Recheck => Rule { after: &[Check], ..RECHECK },
        Fence => Rule { after: &[Recheck], changes_service: true, may_be_renewed: true, ..PLAIN },
        ConsistencyPoint => Rule { after: &[Recheck, Fence], needs: &[Need::Fence], ..PLAIN },
        Restore => Rule { after: &[Recheck], ..SKIPPABLE },
        Bound => Rule { after_or_without: &[Restore], ..PLAIN },
        Quiesce => Rule {
            after: &[Fence, ConsistencyPoint],
            needs: &[Need::Fence, Need::Loss],
            changes_service: true,
            may_be_renewed: true,
            ..PLAIN
        },
        PromoteRecheck => {
            Rule { after: &[Fence, ConsistencyPoint, Quiesce, Bound], needs: &[Need::Fence, Need::Loss], ..RECHECK }
        }
        Promote => Rule {
            after: &[Fence, ConsistencyPoint, Quiesce, Bound, PromoteRecheck],
            with: &[
                Recheck,
                Fence,
                ConsistencyPoint,
                Quiesce,
                Restore,
                Bound,
                PromoteRecheck,
                MirrorBack,
                Deploy,
                Verify,
                RouteCheck,
            ],
            needs: &[Need::Fence, Need::Loss, Need::PointOfNoReturn],
            changes_service: true,
            moves_pair: true,
            once: true,
            ..PLAIN
        },
        Release => Rule {
            after: &[Check, Recheck, Fence],
            with: &[Clone, Start, Check, Recheck, Fence, Verify, RouteCheck],
            needs: &[Need::Fence, Need::Loss, Need::Recheck],
            changes_service: true,
            moves_pair: true,
            ..PLAIN
        },
        UndoPoint => Rule { after: &[Promote], ..SKIPPABLE },
        MirrorBack => Rule { after: &[Promote], after_or_without: &[UndoPoint], ..SKIPPABLE },
        Deploy => Rule { after: &[Promote, CleanPromote, Bound], after_or_without: &[UndoPoint], ..SKIPPABLE },
        CatchUp => Rule { after: &[Bound], ..PLAIN },
        Stop => Rule { after: &[CatchUp], with: &[CleanPromote], changes_service: true, ..PLAIN },
        Demote => Rule { after: &[Stop], with: &[CleanPromote], changes_service: true, ..PLAIN },
        CleanPromote => Rule {
            after: &[Stop, Demote],
            with: &[CatchUp, Stop, Demote, Verify, RouteCheck],
            needs: &[Need::IntactCopies],
            changes_service: true,
            ..PLAIN
        },
        RollBack => SKIPPABLE,
        Home => Rule { after: &[CleanPromote, HandOver], ..PLAIN },
        Survey => PREPARES,
        Hold => Rule { after: &[Start], ..PREPARES },
        Carry => Rule { after: &[Survey], ..SKIPPABLE },
        Preserve => Rule { after: &[Survey], after_or_without: &[Carry], ..PLAIN },
        CopyBack => Rule { after: &[Preserve], with: &[Survey, Preserve, HandOver, Replicate], ..PLAIN },
        Replicate => Rule { after: &[HandOver], ..PLAIN },
        Refence => SKIPPABLE,
        Clear => Rule { after: &[Survey, Carry], with: &[Survey], ..PLAIN },
        Copy => Rule { after: &[Clear], with: &[Clear], ..PLAIN },
        HandOver => {
            Rule { after: &[CopyBack], after_or_without: &[Carry], with: &[Home, Carry, Verify, RouteCheck], ..PLAIN }
        }
        ShutDown => Rule { after: &[Survey, Check], after_or_without: &[Discard], with: &[Survey, Overwrite], ..PLAIN },
        Overwrite => Rule { after: &[ShutDown], with: &[ShutDown, StartUp], ..PLAIN },
        StartUp => Rule { after: &[Overwrite], ..SKIPPABLE },
        Flatten => PLAIN,
        Unfence => SKIPPABLE,
        Discard => {
            Rule { after: &[Check, Hold, HandOver, Replicate, Verify], after_or_without: &[RouteCheck], ..SKIPPABLE }
        }
        Verify => Rule {
            after: &[Promote, CleanPromote, Release, Home, HandOver],
            after_or_without: &[Deploy],
            may_be_renewed: true,
            ..PLAIN
        },
        Route(_) => Rule {
            after: &[Promote, Release, HandOver, Replicate, Verify],
            needs: &[Need::Verify],
            changes_service: true,
            ..SKIPPABLE
        },
        RouteCheck => Rule { after: &[Promote, Verify], needs: &[Need::Verify], ..SKIPPABLE },
        Report => Rule {
            after: &[Promote, Verify, Flatten, Copy, Overwrite],
            after_or_without: &[RouteCheck, MirrorBack, Discard, StartUp],
            ..SKIPPABLE
        },
    }
}

/// The step that must undo `step` before a cancelled run ends.
///
/// - `has`: whether the run has a step.
pub fn undone_by(step: Step, has: impl Fn(Step) -> bool) -> Option<Step> {
    match step {
        Step::Quiesce => Some(Step::MirrorBack),
        Step::Stop => Some(Step::RollBack),
        Step::FullCopy | Step::Clone => Some(Step::Discard),
        Step::HandOver => Some(Step::Unfence),
        Step::ShutDown => Some(Step::StartUp),
        // A cancelled run on a clone leaves no change at the old site.
        Step::Fence if has(Step::Clone) => Some(Step::Unfence),
        Step::Survey if has(Step::CopyBack) => Some(Step::Refence),
        _ => None,
    }
}

/// Whether `earlier` is a target of the route that is switched before `step`.
pub fn route_before(earlier: Step, step: Step) -> bool {
    match (earlier, step) {
        (Step::Route(a), Step::Route(b)) => a < b,
        (Step::Route(_), Step::RouteCheck | Step::Discard | Step::Report) => true,
        _ => false,
    }
}

/// A step that `run` lacks although its other steps and the pair's policy require it.
pub fn lacking(run: &Run, plan: Option<&PlanPolicy>) -> Option<Step> {
    // A switchover relies on its confirmed fence alone, and has no recheck.
    let planned = run.entry(Step::LastPoint).is_some();
    let missing = |step: &Step| run.entry(*step).is_none() && !(planned && *step == Step::Recheck);
    let with = run.steps.iter().flat_map(|entry| rule(entry.step).with).copied();
    // A run that only switches the route checks both sites before, and the route afterwards.
    let reroutes = plan.is_some_and(|plan| plan.purpose == Purpose::Route);
    let routing: &[Step] = if reroutes { &[Step::Verify, Step::Route(0), Step::RouteCheck] } else { &[] };
    let with = with.chain(routing.iter().copied());
    let fixed = with.filter(|step| is_asked_for(*step, plan)).find(missing);
    let moves = has(run, |rule| rule.moves_pair) || run.entry(Step::Demote).is_some();
    let targets = plan.filter(|_| reroutes || moves).map_or(0, |plan| plan.routes.len());
    fixed.or_else(|| (0..targets).filter_map(|n| u8::try_from(n).ok()).map(Step::Route).find(missing))
}

fn is_asked_for(step: Step, plan: Option<&PlanPolicy>) -> bool {
    match step {
        Step::ConsistencyPoint | Step::Quiesce | Step::MirrorBack => plan.is_some_and(|plan| plan.mirrored),
        Step::Restore | Step::Bound | Step::Deploy => plan.is_some_and(|plan| plan.kubernetes),
        Step::RouteCheck => plan.is_some_and(|plan| plan.route_check),
        _ => true,
    }
}

/// Whether `is` holds for the row of any step of `run`.
pub fn has(run: &Run, is: impl Fn(&Rule) -> bool) -> bool {
    run.steps.iter().any(|entry| is(&rule(entry.step)))
}

/// How long an attempt of `step` may take before an operator must be notified (L2).
pub fn limit(step: Step, plan: &PlanPolicy) -> Duration {
    match step {
        Step::Promote => plan.promote_overdue,
        Step::Deploy | Step::Start | Step::Release | Step::Home | Step::Stop | Step::ShutDown | Step::StartUp => {
            plan.ready_within.saturating_add(plan.step_overdue)
        }
        _ if copies_data(step) => Duration::from_secs(24 * 3600),
        _ => plan.step_overdue,
    }
}

/// Whether the duration of `step` depends on the amount of data.
pub fn copies_data(step: Step) -> bool {
    matches!(
        step,
        Step::Survey
            | Step::Carry
            | Step::HandOver
            | Step::Preserve
            | Step::CopyBack
            | Step::Replicate
            | Step::Flatten
            | Step::LastPoint
            | Step::Copy
            | Step::FullCopy
            | Step::Overwrite
            | Step::CatchUp
            | Step::Demote
            | Step::RollBack
    )
}
