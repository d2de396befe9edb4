//! Recovery points, and the steps of a Nexus on a clone.

use understudy_core::note::MADE_BY;
use understudy_core::{
    Domain, Event, Failure, FenceOutcome, Finding, ImagePoint, RecoveryPoint, Retention, Step, millis, retention,
    signed,
};

use super::{Next, Task, Wakeup, Write, done, failed, found};
use crate::sim::fault::Kind;
use crate::sim::shell::PAIR;
use crate::sim::stats::TAKEN_OVER;
use crate::sim::{Ms, Sim, SimEvent};

/// From the start of the sync to the mirror snapshot.
const POINT_TAKES: Ms = 1_500;
/// The step `full-copy`.
const COPY_TAKES: Ms = 10_000;
/// `clone.keep`: the least that is allowed.
const KEEP: usize = 2;
/// `KEEP`, plus three protected points and the last points of cancelled switchovers.
const MAX_POINTS: usize = KEEP + 6;
/// The time to copy one minute of writes.
const LAST_POINT_WITHIN: Ms = 40_000;
/// How long the fence waits if A does not answer.
const FENCE_GIVES_UP: Ms = 3_000;

/// A clone at B.
#[derive(Debug, Clone, Copy)]
pub struct Clone {
    point: RecoveryPoint,
    /// Every write before this is in it.
    pub upto: Ms,
    up_at: Option<Ms>,
    /// Whether Nexus on it takes writes.
    pub released: bool,
}

impl Clone {
    /// Whether Nexus is up on it.
    #[must_use]
    pub fn is_up(&self, t: Ms) -> bool {
        self.up_at.is_some_and(|at| at <= t)
    }
}

impl Sim<'_> {
    /// The core has ordered a recovery point.
    pub fn request_point(&mut self, point: RecoveryPoint, protected: Vec<RecoveryPoint>, epoch: u64) {
        let problem = match self.permit(epoch) {
            Err(why) => Some(why),
            Ok(_) if !self.world.reaches_a() || !self.world.heard_of_a() => Some("A does not answer".into()),
            Ok(_) => None,
        };
        let generation = self.daemon.generation;
        let upto = self.world.t;
        let t = self.world.t;
        match problem {
            Some(problem) => {
                let event = Box::new(Event::PointTaken { pair: PAIR, problem: Some(problem) });
                self.at(t + POINT_TAKES, SimEvent::Received { generation, event });
            }
            None => self.at(t + POINT_TAKES, SimEvent::Point { generation, point, protected, upto }),
        }
    }

    /// Takes the point, even if the daemon has crashed since.
    pub fn take_point(&mut self, generation: u32, point: RecoveryPoint, protected: &[RecoveryPoint], upto: Ms) {
        let Retention { expired, may_take } = retention(&self.world.point_states(), KEEP, protected);
        let newest = self.world.images[0].point.map(|(newest, _)| newest);
        self.check_that(
            "world X8: the newest point at B stays",
            newest.is_none_or(|newest| !expired.contains(&newest)),
            || format!("{newest:?} expires, and B has no newer one"),
        );
        self.world.points_at_a.retain(|(point, _)| !expired.contains(point));
        let piled = self.world.points_at_a.len();
        self.check_that("world X8: points do not pile up", piled <= MAX_POINTS, || format!("A has {piled}"));
        // Without its API server the pod is not synced.
        let lacks = if self.world.faults.hit(Kind::ApiCrash) { self.case.environment.writeback_ms } else { 0 };
        let window = if lacks > 0 { millis(self.case.policy.pairs[0].writeback_window) } else { 0 };
        let point = RecoveryPoint { taken_ms: point.taken_ms - signed(window) };
        let a_wall = self.a_wall();
        let taken = may_take && self.world.point(point, upto.saturating_sub(lacks), &self.case.environment, a_wall);
        if self.daemon.generation == generation {
            let problem = (!taken).then(|| "the mirror lags, or A went down".to_owned());
            let event = Box::new(Event::PointTaken { pair: PAIR, problem });
            self.at(self.world.t + 1, SimEvent::Received { generation, event });
        }
    }

    pub(super) fn on_clone(&mut self, task: &mut Task, wakeup: Wakeup) -> Next {
        let step = task.input.step;
        let t = self.world.t;
        let clone = self.world.clone;
        if self.world.faults.hit(Kind::OwnApiDown) && step != Step::Unfence {
            return failed(Failure::Transient, "B's API server does not answer");
        }
        match (step, clone) {
            (Step::FullCopy, _) if task.deadline == 0 => {
                task.deadline = t + COPY_TAKES;
                Next::Wait(COPY_TAKES)
            }
            (Step::FullCopy, _) => done("copied"),
            (Step::Clone, Some(_)) if task.sent == 0 && has_leftover(task) => {
                task.sent += 1;
                Next::Send(Write::Discard)
            }
            (Step::Clone, Some(clone)) => {
                let image = self.world.images[0].name.clone();
                found("cloned", Finding::Cloned(vec![ImagePoint::cloned(image, clone.point)]))
            }
            (Step::Clone, None) if self.data_to_clone().is_none() => {
                failed(Failure::Permanent, "there is no recovery point")
            }
            (Step::Clone, None) if task.stage == 0 => {
                task.stage = 1;
                Next::Note(MADE_BY.key().into(), task.input.run.to_string())
            }
            (Step::Clone, None) => {
                task.sent += 1;
                Next::Send(Write::Clone)
            }
            (Step::Start, Some(clone)) if clone.is_up(t) => done("Nexus runs on the clone"),
            (Step::Start, _) if task.deadline == 0 => {
                task.deadline = t + millis(self.case.policy.pairs[0].plan.ready_within);
                Next::Send(Write::StartClone)
            }
            (Step::Start, _) if t >= task.deadline => failed(Failure::Permanent, "Nexus is not ready in time"),
            (Step::Start, _) => Next::Wait(1_000),
            (Step::Check, Some(clone)) if clone.is_up(t) => done("the right data"),
            (Step::Check, _) => failed(Failure::Transient, "Nexus on the clone does not answer"),
            (Step::Release, Some(clone)) if clone.released => done("it takes writes"),
            (Step::Release, _) => Next::Send(Write::Release),
            (Step::Discard, None) => done("gone"),
            (Step::Discard, Some(_)) => Next::Send(Write::Discard),
            (Step::Unfence, _) if !self.world.a_frozen || wakeup == Wakeup::Landed => done("A takes writes"),
            (Step::Unfence, _) => Next::Send(Write::ThawA),
            (Step::LastPoint, _) => self.last_point(task),
            (step, _) => failed(Failure::Permanent, format!("{step} is not played here")),
        }
    }

    /// The newest recovery point. Nothing is released on a full copy, so its age does not matter.
    fn data_to_clone(&self) -> Option<(RecoveryPoint, Ms)> {
        let copy = self.case.policy.pairs[0].plan.drills_on_copy.map(|_| (RecoveryPoint { taken_ms: 0 }, 0));
        self.world.images[0].point.or(copy)
    }

    /// Copies all of A's writes so far to B.
    fn last_point(&mut self, task: &mut Task) -> Next {
        let t = self.world.t;
        if task.deadline == 0 {
            task.deadline = t + LAST_POINT_WITHIN;
            return Next::Send(Write::LastPoint);
        }
        let since = task.deadline - LAST_POINT_WITHIN;
        match self.world.images[0].point {
            Some((_, upto)) if upto >= since => done("everything is here"),
            _ if t >= task.deadline => failed(Failure::Transient, "the last point does not arrive"),
            _ => Next::Wait(1_000),
        }
    }

    /// Nexus at A becomes read-only, if it answers.
    pub(super) fn freeze(&mut self, task: &mut Task) -> Next {
        let t = self.world.t;
        if task.deadline == 0 {
            task.deadline = t + FENCE_GIVES_UP;
        }
        let answers = self.world.reaches_a() && self.world.heard_of_a() && self.world.nexus_a_runs();
        if answers && self.world.a_frozen {
            let outcome = FenceOutcome::Confirmed { how: "A is read-only".into(), at_wall_ms: self.now().wall_ms };
            return found("A is read-only", Finding::Fence(outcome));
        }
        let is_given_up = !answers && task.input.silent.contains(&Domain::Service);
        if t >= task.deadline || task.sent >= 3 || is_given_up {
            let why = "Nexus at A does not answer".to_owned();
            return found(&why, Finding::Fence(FenceOutcome::Unconfirmed { why: why.clone() }));
        }
        if !answers {
            return Next::Wait(1_000);
        }
        task.sent += 1;
        Next::Send(Write::FreezeA)
    }

    pub(super) fn effect_on_clone(&mut self, write: Write) -> Result<(), Failure> {
        let t = self.world.t;
        let starts = self.case.environment.nexus_starts;
        match write {
            Write::Clone => {
                let Some((point, upto)) = self.data_to_clone() else { return Err(Failure::Permanent) };
                self.world.clone.get_or_insert(Clone { point, upto, up_at: None, released: false });
            }
            Write::StartClone => {
                let Some(clone) = &mut self.world.clone else { return Err(Failure::Permanent) };
                clone.up_at.get_or_insert(t + starts);
            }
            Write::Release => {
                let Some(clone) = &mut self.world.clone else { return Err(Failure::Permanent) };
                if !std::mem::replace(&mut clone.released, true) {
                    let upto = clone.upto;
                    self.stats.meet(TAKEN_OVER);
                    self.check_release(upto);
                }
            }
            Write::Discard => self.world.clone = None,
            Write::FreezeA => self.world.a_frozen = true,
            Write::ThawA => self.world.a_frozen = false,
            Write::LastPoint => {
                let point = RecoveryPoint { taken_ms: self.now().wall_ms };
                let a_wall = self.a_wall();
                if !self.world.point(point, t, &self.case.environment, a_wall) {
                    return Err(Failure::Transient);
                }
            }
            _ => {}
        }
        Ok(())
    }
}

/// Whether an earlier run has left its clone, which this one removes first.
pub(super) fn has_leftover(task: &Task) -> bool {
    task.input.outstanding.leftover_for(&task.input.run).is_some()
}
