//! The plans: for each kind of run its properties and a table of its steps.
//!
//! A row says what a step needs before it begins. For a failover this is the order of S9: nothing is promoted before the
//! fence, the quiesce and the second recheck; nothing that mounts a volume starts before every promote is confirmed and
//! every claim Bound; the route comes last.

use strum::VariantArray as _;

use self::Guard::{Fenced, Free, Rechecked, Verified, VerifiedAndRechecked};
use self::Part::{Commit, Prepare, Settle, Undo};
use super::kind::RunKind;
use super::policy::PlanPolicy;
use super::purpose::Purpose;
use super::reading::Site;
use super::step::Step::{
    self, Bound, Carry, CatchUp, Check, CleanPromote, Clear, Clone, ConsistencyPoint, Copy, CopyBack, Demote, Deploy,
    Discard, Fence, Flatten, FullCopy, HandOver, Hold, Home, LastPoint, MirrorBack, Overwrite, Preserve, Promote,
    PromoteRecheck, Quiesce, Recheck, Refence, Release, Replicate, Report, Restore, RollBack, Route, RouteCheck,
    ShutDown, Start, StartUp, Stop, Survey, UndoPoint, Unfence, Verify,
};

/// What a kind of run does.
#[derive(Debug, Clone, Copy)]
pub struct Plan {
    /// Its steps, in an order in which each comes after all that it needs.
    pub rows: &'static [Row],
    /// The site that it makes the active one; none = the active site stays.
    pub destination: Option<Site>,
    /// Whether it moves a service that is up, so that signs of life are expected.
    pub planned: bool,
    /// What it does with the data.
    pub data: DataEffect,
    /// How its step `fence` stops writes.
    pub fence: FenceMethod,
    /// The step that cannot be undone. Once it has started, the run cannot be cancelled.
    pub no_return: Option<Step>,
    /// The first step of a planned run that stops, deletes or overwrites something at a site. It begins by checking what it and the
    /// later steps need, as `survey` does (X13). A run that ends an outage has none, because no check may hold it up (L6).
    pub first_harm: Option<Step>,
}

/// What a run does with the data.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum DataEffect {
    /// Nothing: only the route is switched.
    Untouched,
    /// Promotes the mirrored images by force.
    ForcedPromote,
    /// Serves users from a clone of a recovery point.
    Clone,
    /// Starts an isolated Nexus on a clone of a recovery point, to prove that a takeover would work.
    TrialClone,
    /// Starts an isolated Nexus on a clone of a recovery point or a kept snapshot, for an operator to read.
    InspectedClone,
    /// Demotes the images at one site, and then promotes them at the other.
    SwapRoles,
    /// Copies the changes of the clone back to the original image.
    CopyBack,
    /// Makes the clone an independent image.
    Flatten,
    /// Mirrors another image than before to this site.
    NewMirror,
    /// Overwrites the image of the active site with one of its recovery points.
    Restore,
    /// Nothing: Nexus is started on it again.
    Restart,
}

/// How the old site is kept from taking writes.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum FenceMethod {
    /// The plan has no step `fence`.
    NotFenced,
    /// Every configured way: the workload is stopped, the images are demoted, the hooks run.
    Everything,
    /// The mildest way that works: read-only mode, else the workload is stopped, else the hooks run. The images keep their role.
    Mildest,
    /// Only in a way that loses no upload: read-only mode, else a graceful stop.
    Lossless,
}

/// The stage of a run to which a step belongs.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Part {
    /// Does not touch production, and can be discarded at any time.
    Prepare,
    /// Needs authority, and readings that were made for this run.
    Commit,
    /// Comes afterwards: users are served already.
    Settle,
    /// Only undoes other steps, when the run is cancelled.
    Undo,
}

/// What must be proven when a step begins, besides the steps before it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Guard {
    /// Nothing.
    Free,
    /// The other site cannot write, or an operator has accepted that it might (S6).
    Fenced,
    /// Like `Fenced`, and the recheck is recent (S2).
    Rechecked,
    /// Nexus was verified a short while ago (S9).
    Verified,
    /// Like `Verified`, and the recheck is recent (S2).
    VerifiedAndRechecked,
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
    /// The stage that it belongs to.
    pub part: Part,
    /// Its additional precondition.
    pub guard: Guard,
    /// Whether an operator may skip it. Steps that safety depends on cannot be skipped.
    pub skippable: bool,
    /// The step that undoes it if the run is cancelled before its point of no return.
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
const FAILOVER: Plan = Plan {
    destination: Some(Site::Local), planned: false, data: DataEffect::ForcedPromote, fence: FenceMethod::Everything, no_return: Some(Promote),
    first_harm: None,
    rows: &[
    //  step              in the plan if    needs                                          part and guard        skip   undone by
    row(Recheck,          |_| true,         &[],                                           (Prepare, Free),      false, None),
    row(Fence,            |_| true,         &[Recheck],                                    (Commit, Free),       false, None),
    row(ConsistencyPoint, |p| p.mirrored || p.aged, &[Fence],                              (Commit, Fenced),     false, None),
    row(Restore,          |p| p.kubernetes, &[Recheck],                                    (Commit, Free),       true,  None),
    row(Bound,            |p| p.kubernetes, &[Restore],                                    (Commit, Free),       false, None),
    // It may interrupt a copy, so the promotion must follow at once (X5). The fence may have to be repeated first.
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
]};

/// Takes over on a clone. The preparation needs no approval, and the fence starts only when the clone is ready to
/// serve.
#[rustfmt::skip]
const TAKEOVER: Plan = Plan {
    destination: Some(Site::Local), planned: false, data: DataEffect::Clone, fence: FenceMethod::Mildest, no_return: Some(Release),
    first_harm: None,
    rows: &[
    row(Clone,            has_points,       &[],                                           (Prepare, Free),      false, Some(Discard)),
    row(Start,            has_points,       &[Clone],                                      (Prepare, Free),      false, None),
    row(Check,            has_points,       &[Start],                                      (Prepare, Free),      false, None),
    row(Recheck,          |_| true,         &[Check],                                      (Commit, Free),       false, None),
    row(Fence,            |_| true,         &[Recheck],                                    (Commit, Free),       false, Some(Unfence)),
    row(Release,          has_points,       &[Recheck, Fence],                             (Commit, Rechecked),  false, None),
    row(Verify,           |_| true,         &[Release],                                    (Commit, Free),       false, None),
    row(Route(0),         |_| true,         &[Verify],                                     (Commit, Verified),   true,  None),
    row(RouteCheck,       |p| p.route_check, &[Verify, Route(0)],                          (Commit, Verified),   true,  None),
    row(Report,           |_| true,         &[Verify, Route(0), RouteCheck],               (Settle, Free),       true,  None),
    row(Unfence,          has_points,       &[],                                           (Undo, Free),         true,  None),
    row(Discard,          has_points,       &[],                                           (Undo, Free),         true,  None),
]};

/// The preparation of a takeover, without touching production. A pair that promotes gets full copies in place of a clone.
#[rustfmt::skip]
const DRILL: Plan = Plan {
    destination: None, planned: false, data: DataEffect::TrialClone, fence: FenceMethod::NotFenced, no_return: None,
    first_harm: None,
    rows: &[
    row(FullCopy,         |p| p.drills_on_copy.is_some(), &[],                             (Prepare, Free),      false, Some(Discard)),
    row(Clone,            drilled,          &[FullCopy],                                   (Prepare, Free),      false, Some(Discard)),
    row(Start,            drilled,          &[Clone],                                      (Prepare, Free),      false, None),
    row(Check,            drilled,          &[Start],                                      (Prepare, Free),      false, None),
    row(Discard,          drilled,          &[Check],                                      (Settle, Free),       true,  None),
    row(Report,           |_| true,         &[Discard],                                    (Settle, Free),       true,  None),
]};

/// Opens a recovery point, or a snapshot that a return has kept.
#[rustfmt::skip]
const INSPECT: Plan = Plan {
    destination: None, planned: false, data: DataEffect::InspectedClone, fence: FenceMethod::NotFenced, no_return: None,
    first_harm: None,
    rows: &[
    row(Clone,            has_points,       &[],                                           (Prepare, Free),      false, Some(Discard)),
    row(Start,            has_points,       &[Clone],                                      (Prepare, Free),      false, None),
    row(Hold,             has_points,       &[Start],                                      (Prepare, Free),      false, None),
    row(Discard,          has_points,       &[Hold],                                       (Settle, Free),       true,  None),
    row(Report,           |_| true,         &[Discard],                                    (Settle, Free),       true,  None),
]};

/// Takes the active site back to a recovery point. Users have no Nexus from `shut-down` to `start-up`.
#[rustfmt::skip]
const RESTORE: Plan = Plan {
    destination: None, planned: true, data: DataEffect::Restore, fence: FenceMethod::NotFenced, no_return: Some(Overwrite),
    first_harm: Some(ShutDown),
    rows: &[
    row(Survey,           cloned,           &[],                                           (Prepare, Free),      false, None),
    row(Clone,            cloned,           &[Survey],                                     (Prepare, Free),      false, Some(Discard)),
    row(Start,            cloned,           &[Clone],                                      (Prepare, Free),      false, None),
    row(Check,            cloned,           &[Start],                                      (Prepare, Free),      false, None),
    row(Discard,          cloned,           &[Check],                                      (Commit, Free),       true,  None),
    row(ShutDown,         cloned,           &[Survey, Discard],                            (Commit, Free),       false, Some(StartUp)),
    row(Overwrite,        cloned,           &[ShutDown],                                   (Commit, Free),       false, None),
    row(StartUp,          cloned,           &[Overwrite],                                  (Commit, Free),       true,  None),
    row(Report,           |_| true,         &[StartUp],                                    (Settle, Free),       true,  None),
]};

/// The same without the proof, such as to undo a restore when Nexus did not start before it.
#[rustfmt::skip]
const RESTORE_UNCHECKED: Plan = Plan {
    rows: &[
    row(Survey,           cloned,           &[],                                           (Prepare, Free),      false, None),
    row(ShutDown,         cloned,           &[Survey],                                     (Commit, Free),       false, Some(StartUp)),
    row(Overwrite,        cloned,           &[ShutDown],                                   (Commit, Free),       false, None),
    row(StartUp,          cloned,           &[Overwrite],                                  (Commit, Free),       true,  None),
    row(Report,           |_| true,         &[StartUp],                                    (Settle, Free),       true,  None),
], ..RESTORE };

/// The undo steps that an earlier run has left. Each does nothing unless the notes of that run ask for it.
#[rustfmt::skip]
const RESTART: Plan = Plan {
    destination: None, planned: false, data: DataEffect::Restart, fence: FenceMethod::NotFenced, no_return: None,
    first_harm: None,
    rows: &[
    row(RollBack,         |p| p.demotes,    &[],                                           (Commit, Free),       true,  None),
    row(StartUp,          |_| true,         &[RollBack],                                   (Commit, Free),       true,  None),
    row(Unfence,          |_| true,         &[StartUp],                                    (Commit, Free),       true,  None),
]};

/// Goes back from a clone. Users cannot upload from `hand-over` to `route-0`. The clone stays until both sites have all of it (X8).
/// `verify` waits for `replicate` only if this site has no recovery point from `copy-back`: see [`Run::is_ready`](super::Run::is_ready).
#[rustfmt::skip]
const RETURN: Plan = Plan {
    destination: Some(Site::Remote), planned: true, data: DataEffect::CopyBack, fence: FenceMethod::NotFenced, no_return: Some(Route(0)),
    first_harm: Some(Preserve),
    rows: &[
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
    row(Discard,          moves_data,       &[Replicate, Verify, Route(0), RouteCheck],    (Settle, Free),       true,  None),
    row(Report,           |_| true,         &[Verify, Route(0), RouteCheck, Discard],      (Settle, Free),       true,  None),
    row(Refence,          moves_data,       &[],                                           (Undo, Free),         true,  None),
    row(Unfence,          |_| true,         &[],                                           (Undo, Free),         true,  None),
]};

/// Moves a service that is up. Downloads always work; uploads fail from `fence` to `route-0`.
#[rustfmt::skip]
const SWITCHOVER: Plan = Plan {
    destination: Some(Site::Local), planned: true, data: DataEffect::Clone, fence: FenceMethod::Lossless, no_return: Some(Release),
    first_harm: Some(Fence),
    rows: &[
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
]};

/// Moves a service that is up, where no clone can be made. Users have no Nexus from `stop` to `route-0`.
#[rustfmt::skip]
const SWITCHOVER_BY_PROMOTE: Plan = Plan {
    destination: Some(Site::Local), planned: true, data: DataEffect::SwapRoles, fence: FenceMethod::NotFenced, no_return: Some(Route(0)),
    first_harm: Some(Stop),
    rows: &[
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
]};

/// The reverse of a switchover by promotion. The volumes and claims of the other site still exist.
#[rustfmt::skip]
const RETURN_BY_PROMOTE: Plan = Plan {
    destination: Some(Site::Remote), planned: true, data: DataEffect::SwapRoles, fence: FenceMethod::NotFenced, no_return: Some(Route(0)),
    first_harm: Some(Stop),
    rows: &[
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
]};

/// Stays on the clone.
#[rustfmt::skip]
const STAY: Plan = Plan {
    destination: None, planned: false, data: DataEffect::Flatten, fence: FenceMethod::NotFenced, no_return: None,
    first_harm: None,
    rows: &[
    row(Flatten,          |_| true,         &[],                                           (Settle, Free),       false, None),
    row(Report,           |_| true,         &[Flatten],                                    (Settle, Free),       true,  None),
]};

/// Makes this site a standby again. Users are served elsewhere all the time.
#[rustfmt::skip]
const REPROTECT: Plan = Plan {
    destination: None, planned: false, data: DataEffect::NewMirror, fence: FenceMethod::NotFenced, no_return: None,
    first_harm: Some(Clear),
    rows: &[
    row(Survey,           |_| true,         &[],                                           (Prepare, Free),      false, None),
    row(Carry,            cloned,           &[Survey],                                     (Commit, Free),       false, None),
    row(Clear,            |_| true,         &[Survey, Carry],                              (Commit, Free),       false, None),
    row(Copy,             |_| true,         &[Clear],                                      (Settle, Free),       false, None),
    row(Report,           |_| true,         &[Copy],                                       (Settle, Free),       true,  None),
]};

/// Routes traffic to this site. The point of no return is the first target of the route.
#[rustfmt::skip]
const REROUTE: Plan = Plan {
    destination: Some(Site::Local), planned: false, data: DataEffect::Untouched, fence: FenceMethod::NotFenced, no_return: Some(Route(0)),
    first_harm: None,
    rows: &[
    row(Recheck,          |_| true,         &[],                                           (Prepare, Free),      false, None),
    row(Verify,           |_| true,         &[Recheck],                                    (Commit, Free),       false, None),
    row(Route(0),         |_| true,         &[Verify],                                     (Commit, VerifiedAndRechecked), true,  None),
    row(RouteCheck,       |p| p.route_check, &[Verify, Route(0)],                          (Commit, Verified),   true,  None),
    row(Report,           |_| true,         &[Verify, Route(0), RouteCheck],               (Settle, Free),       true,  None),
]};

fn moves_data(pair: &PlanPolicy) -> bool {
    pair.purpose.is_failover()
}

fn cloned(pair: &PlanPolicy) -> bool {
    pair.clone.is_some()
}

fn has_points(pair: &PlanPolicy) -> bool {
    pair.takes_points()
}

fn drilled(pair: &PlanPolicy) -> bool {
    pair.drill_schedule().is_some()
}

impl RunKind {
    /// Its plan.
    pub fn plan(self) -> &'static Plan {
        match self {
            RunKind::Failover => &FAILOVER,
            RunKind::Takeover => &TAKEOVER,
            RunKind::Drill => &DRILL,
            RunKind::Inspect => &INSPECT,
            RunKind::Restore => &RESTORE,
            RunKind::RestoreUnchecked => &RESTORE_UNCHECKED,
            RunKind::Restart => &RESTART,
            RunKind::Return => &RETURN,
            RunKind::Switchover => &SWITCHOVER,
            RunKind::Stay => &STAY,
            RunKind::Reprotect => &REPROTECT,
            RunKind::Reroute => &REROUTE,
            RunKind::SwitchoverByPromote => &SWITCHOVER_BY_PROMOTE,
            RunKind::ReturnByPromote => &RETURN_BY_PROMOTE,
        }
    }

    /// The row of `step`; none = no run of this kind has it.
    pub fn row(self, step: Step) -> Option<&'static Row> {
        self.plan().rows.iter().find(|row| row.step == step.in_tables())
    }

    /// The steps that a run of this kind has for a pair.
    pub fn steps(self, pair: &PlanPolicy) -> Vec<Step> {
        let rows = self.plan().rows.iter().filter(|row| row.part != Undo && (row.has)(pair));
        rows.flat_map(|row| match row.step {
            Route(_) => (0..pair.routes.len()).map(|n| Route(u8::try_from(n).unwrap_or(u8::MAX))).collect(),
            step => vec![step],
        })
        .collect()
    }
}

/// Properties derived from the plan.
impl RunKind {
    /// Whether it takes over by a forced promotion.
    pub fn is_failover(&self) -> bool {
        self.plan().data == DataEffect::ForcedPromote
    }

    /// Whether it takes over on a clone from a site that is down.
    pub fn is_takeover(self) -> bool {
        self.serves_from_clone() && !self.plan().planned
    }

    /// Whether users are served from a clone afterwards.
    pub fn serves_from_clone(self) -> bool {
        self.plan().data == DataEffect::Clone
    }

    /// Whether it switches the route and moves no data.
    pub fn only_routes(self) -> bool {
        self.plan().data == DataEffect::Untouched
    }

    /// Whether it makes this site the active one.
    pub fn takes_over(self) -> bool {
        self.plan().destination == Some(Site::Local)
    }

    /// Whether it moves the service here from a site that is up.
    pub fn is_switchover(self) -> bool {
        self.takes_over() && self.plan().planned
    }

    /// Whether it makes the other site the active one again.
    pub fn is_return(self) -> bool {
        self.plan().destination == Some(Site::Remote)
    }

    /// Whether it proves that a takeover would work.
    pub fn is_drill(self) -> bool {
        self.plan().data == DataEffect::TrialClone
    }

    /// Whether it starts an isolated Nexus in addition to the active one, and removes it again.
    pub fn is_isolated(self) -> bool {
        matches!(self.plan().data, DataEffect::TrialClone | DataEffect::InspectedClone)
    }

    /// Whether it takes the active site back to a recovery point.
    pub fn is_restore(self) -> bool {
        self.plan().data == DataEffect::Restore
    }

    /// Whether it works on the clone that an earlier run has made.
    pub fn continues_on_clone(self) -> bool {
        matches!(self.plan().data, DataEffect::CopyBack | DataEffect::Flatten)
    }

    /// Whether the images of both sites swap their roles in it.
    pub fn swaps_roles(self) -> bool {
        self.plan().data == DataEffect::SwapRoles
    }

    /// The words for a run of this kind that was cancelled before its point of no return.
    pub fn cancelled(self) -> &'static str {
        if self.is_failover() { "cancelled before the promotion" } else { "cancelled" }
    }

    /// Whether `step` cannot be undone in such a run.
    pub fn has_no_return(self, step: Step) -> bool {
        self.plan().no_return == Some(step.in_tables())
    }
}

impl Step {
    /// Whether an operator may skip it in a run of some kind.
    pub fn is_ever_skippable(self) -> bool {
        RunKind::VARIANTS.iter().filter_map(|kind| kind.row(self)).any(|row| row.skippable)
    }
}

/// The steps that runs of any kind may have for a pair, each once.
pub fn possible_steps(pair: &PlanPolicy) -> Vec<Step> {
    let mut steps = Vec::new();
    let kinds = RunKind::VARIANTS.iter().copied().filter(|kind| match pair.purpose {
        Purpose::Watch => false,
        Purpose::Route => matches!(kind, RunKind::Reroute | RunKind::Return),
        Purpose::Failover if *kind == RunKind::Restart => pair.kubernetes,
        Purpose::Failover if kind.swaps_roles() => pair.demotes,
        Purpose::Failover if kind.is_drill() => drilled(pair),
        Purpose::Failover if matches!(kind, RunKind::Takeover | RunKind::Inspect | RunKind::Stay) => {
            pair.takes_points()
        }
        Purpose::Failover => !kind.only_routes() && (kind.is_failover() || pair.clone.is_some()),
    });
    for step in kinds.flat_map(|kind| kind.steps(pair)) {
        if !steps.contains(&step) {
            steps.push(step);
        }
    }
    steps
}
