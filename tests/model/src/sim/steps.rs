//! The simulated steps: small copies of `actions/src`. They run one operation at a time, so that a crash or a lost
//! answer can fall between any two.
//!
//! In: an order of the core. Out: writes that land in the [`World`](super::world::World) after a delay, and the step's
//! result. Each step follows its original: what it reads first, what it journals before it writes, and which failures
//! are transient, unknown or permanent. A write needs a permit, lands even if the daemon has crashed, and its answer
//! may be lost. Start reading at `Sim::advance`.

mod on_clone;
mod promote;
mod quiesce;

use std::collections::BTreeMap;

use understudy_core::{
    CopyNote, Domain, Event, Failure, FenceOutcome, Finding, MirrorFacts, RunKind, Step, StepInput, StepResult, Ticket,
    millis,
};

use super::case::FenceBy;
use super::fault::Kind;
use super::shell::PAIR;
use super::world::{Image, RouteTarget};
use super::{Ms, Sim, SimEvent};

pub use on_clone::Clone;
pub use promote::{Process, Promote};

/// A call that is not answered is given up after this.
const CALL: Ms = 3_000;
/// The fence gives up if A does not answer for this long.
const GIVE_UP: Ms = 4_000;
/// A promote must start within this time after its grant.
const PROMPTLY: Ms = 2_000;
/// The timeout of the fence.
const FENCE_WITHIN: Ms = 8_000;
/// How long another client may have an image open.
const STRANGER: Ms = 8_000;
/// How long Nexus at B may take to answer a verify.
const VERIFY_WITHIN: Ms = 8_000;
/// How long the route check may take.
const ROUTE_CHECK_WITHIN: Ms = 15_000;

/// A step under way.
#[derive(Debug)]
pub struct Task {
    /// Its number.
    pub id: u32,
    /// Its order.
    pub input: StepInput,
    stage: u8,
    deadline: Ms,
    answered: Ms,
    sent: u32,
    left: Vec<usize>,
    /// What was noted last of each copy.
    copies: BTreeMap<usize, CopyNote>,
    no_grant: bool,
    /// It was cancelled and sends nothing more.
    withdrawn: bool,
}

/// A write under way to the world.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Write {
    /// Deletes the custom resource at A.
    DeleteAtA,
    /// A's images are demoted.
    DemoteAtA,
    /// rbd-mirror at B stops.
    StopMirror,
    /// rbd-mirror at B is blocklisted.
    Blocklist,
    /// The blocklist entry is removed.
    LiftBlocklist,
    /// rbd-mirror at B starts.
    StartMirror,
    /// Mirror snapshots of B's images.
    Schedule,
    /// Namespace, Secrets, volumes and claims.
    Restore,
    /// An image is promoted by a process of its own.
    StartPromote(usize),
    /// A snapshot of the promoted images.
    Undo,
    /// The custom resource at B.
    ApplyAtB,
    /// The nonce artifact.
    Nonce,
    /// A target of the route.
    Route(u8),
    /// Nexus at A becomes read-only.
    FreezeA,
    /// Nexus at A accepts writes again.
    ThawA,
    /// A recovery point of a read-only Nexus.
    LastPoint,
    /// A clone of the newest recovery point.
    Clone,
    /// Nexus on the clone.
    StartClone,
    /// Nexus on the clone accepts writes.
    Release,
    /// Nexus and its clone are removed.
    Discard,
}

impl Write {
    fn goes_to_a(self) -> bool {
        matches!(self, Write::DeleteAtA | Write::DemoteAtA | Write::FreezeA | Write::ThawA | Write::LastPoint)
    }

    fn needs_api_at_b(self) -> bool {
        matches!(self, Write::Restore | Write::ApplyAtB | Write::StartClone | Write::Release | Write::Discard)
    }
}

/// Permission for one write.
#[derive(Debug, Clone, Copy)]
pub struct WriteGrant {
    /// No write is sent after this, by our clock.
    until_boot_ms: Ms,
    /// When the lease that allows it ends.
    lease_ends: Ms,
}

/// A write on its way.
#[derive(Debug)]
pub struct Sent {
    write: Write,
    run: String,
    grant: WriteGrant,
    /// When its sender stops waiting for an answer.
    given_up: Ms,
}

/// An input of a step.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Wakeup {
    /// Time went by.
    Timer,
    /// Whether its note reached the disk.
    Noted(bool),
    /// Its write landed and was acknowledged.
    Landed,
    /// No answer.
    Lost,
    /// An error answer.
    Failed(Failure),
    /// No permit.
    NoGrant,
}

enum Next {
    Wait(Ms),
    Send(Write),
    Note(String, String),
    End(StepResult),
}

fn done(detail: &str) -> Next {
    found(detail, Finding::Nothing)
}

fn found(detail: &str, finding: Finding) -> Next {
    Next::End(StepResult::Done { detail: detail.into(), finding })
}

fn failed(failure: Failure, message: impl Into<String>) -> Next {
    Next::End(StepResult::Failed { fault: None, failure, message: message.into() })
}

impl Sim<'_> {
    /// Starts an attempt of a step, and ends any earlier one.
    pub fn start_task(&mut self, input: StepInput) {
        self.daemon.tasks.retain(|task| task.input.step != input.step);
        self.check_input(&input);
        self.tasks += 1;
        let (id, t) = (self.tasks, self.world.t);
        let task = Task {
            id,
            input,
            stage: 0,
            deadline: 0,
            answered: t,
            sent: 0,
            left: vec![],
            copies: BTreeMap::new(),
            no_grant: false,
            withdrawn: false,
        };
        self.daemon.tasks.push(task);
        let generation = self.daemon.generation;
        self.at(t + 1, SimEvent::Go { generation, id, wakeup: Wakeup::Timer });
    }

    /// Cancels the step's attempt: it sends nothing more.
    pub fn withdraw(&mut self, step: Step) {
        self.daemon.tasks.iter_mut().filter(|task| task.input.step == step).for_each(|task| task.withdrawn = true);
    }

    fn grant(&mut self, task: &Task, write: Write) -> Result<WriteGrant, String> {
        if task.withdrawn {
            return Err("it was called off".into());
        }
        let until = self.now().boot_ms + self.permit(task.input.epoch)?;
        let lease_ends = self.lease.renewed + self.case.environment.lease;
        let until_boot_ms = match write {
            // The supervisor of a promote also enforces when the order's checks expire, and that the grant is used at
            // once.
            Write::StartPromote(_) => {
                let begins = self.now().boot_ms + PROMPTLY;
                until.min(begins).min(task.input.start_before_ms.unwrap_or(Ms::MAX))
            }
            _ => until.min(task.input.start_before_ms.unwrap_or(Ms::MAX)),
        };
        // A step sends nothing with an expired grant. For a promote, its supervisor enforces this.
        if until_boot_ms <= self.now().boot_ms && !matches!(write, Write::StartPromote(_)) {
            return Err("it leaves no time".into());
        }
        Ok(WriteGrant { until_boot_ms, lease_ends })
    }

    /// A step continues.
    pub fn go(&mut self, generation: u32, id: u32, wakeup: Wakeup) {
        let mut wakeup = wakeup;
        loop {
            let Some(mut task) = self.task(id) else { return };
            let next = self.advance(&mut task, wakeup);
            match next {
                Next::Wait(ms) => {
                    self.daemon.tasks.push(task);
                    self.at(self.world.t + ms, SimEvent::Go { generation, id, wakeup: Wakeup::Timer });
                    return;
                }
                Next::Note(key, value) => {
                    let (run, step) = (task.input.run.clone(), task.input.step);
                    self.daemon.tasks.push(task);
                    self.daemon.tickets += 1;
                    let ticket = Ticket(self.daemon.tickets);
                    self.take(Event::StepNoted { pair: PAIR, run, step, key, value, ticket });
                    if self.daemon.generation != generation {
                        return;
                    }
                    let acks = std::mem::take(&mut self.daemon.acks);
                    let go_on = acks.iter().any(|(given, go_on)| *given == ticket && *go_on);
                    wakeup = Wakeup::Noted(go_on);
                }
                Next::Send(write) => {
                    // Pending readings are handled before the grant, and may cancel this attempt.
                    self.daemon.tasks.push(task);
                    self.take(Event::Tick);
                    let Some(task) = self.task(id) else { return };
                    let why = match self.grant(&task, write) {
                        Ok(grant) => {
                            self.check_write(&task.input, write);
                            self.daemon.tasks.push(task);
                            return self.send(generation, id, write, grant);
                        }
                        Err(why) => format!("no write permission: {why}"),
                    };
                    if task.input.step != Step::Promote {
                        return self.end_task(generation, &task, failed(Failure::Transient, why));
                    }
                    self.daemon.tasks.push(task);
                    self.say(|| format!("  {why}"));
                    wakeup = Wakeup::NoGrant;
                }
                next @ Next::End(_) => return self.end_task(generation, &task, next),
            }
        }
    }

    /// Takes a running attempt out of the task list.
    fn task(&mut self, id: u32) -> Option<Task> {
        let at = self.daemon.tasks.iter().position(|task| task.id == id)?;
        Some(self.daemon.tasks.swap_remove(at))
    }

    fn end_task(&mut self, generation: u32, task: &Task, next: Next) {
        let Next::End(result) = next else { return };
        // The effect has happened, and its outcome is not journaled.
        if self.boundary(generation) {
            return;
        }
        let (run, step, attempt) = (task.input.run.clone(), task.input.step, task.input.attempt);
        self.take(Event::StepEnded { pair: PAIR, run, step, attempt, result });
    }

    fn send(&mut self, generation: u32, id: u32, write: Write, grant: WriteGrant) {
        // The write is granted but not yet sent.
        if self.boundary(generation) {
            return;
        }
        if self.world.t < self.daemon.hangs_until {
            self.world.faults.note_effect(Kind::Freeze);
            return self.at(self.daemon.hangs_until, SimEvent::Send { generation, id, write, grant });
        }
        self.send_now(generation, id, write, grant);
    }

    /// Sends a write, unless its grant expired during the delay.
    pub fn send_now(&mut self, generation: u32, id: u32, write: Write, grant: WriteGrant) {
        let left = grant.until_boot_ms.saturating_sub(self.now().boot_ms);
        if left == 0 {
            return self.go(generation, id, Wakeup::NoGrant);
        }
        self.check_lease(write, grant.lease_ends, 0);
        let t = self.world.t;
        let arrives = if write.goes_to_a() { self.world.reaches_a() } else { true };
        let refused = write.needs_api_at_b() && self.world.faults.hit(Kind::OwnApiDown);
        if !arrives {
            return self.at(t + CALL, SimEvent::Go { generation, id, wakeup: Wakeup::Lost });
        }
        if refused {
            return self.at(t + 1, SimEvent::Go { generation, id, wakeup: Wakeup::Failed(Failure::Transient) });
        }
        let Some(task) = self.daemon.tasks.iter().find(|task| task.id == id) else { return };
        let run = task.input.run.as_str().to_owned();
        let travels = if write.goes_to_a() { self.case.environment.latency } else { 1 };
        let given_up = t + travels + CALL.min(left);
        let lands = t + self.delay(write).unwrap_or(travels);
        if lands > given_up {
            self.at(given_up, SimEvent::Go { generation, id, wakeup: Wakeup::Lost });
        }
        self.at(lands, SimEvent::Land { generation, id, sent: Sent { write, run, grant, given_up } });
    }

    /// How long a late write is under way: `config` allows no call that lasts longer than the lease's margin.
    fn delay(&mut self, write: Write) -> Option<Ms> {
        let remote = !matches!(write, Write::StartPromote(_));
        if !remote || !self.world.faults.on(Kind::LateWrites) || !self.rng.chance(60) {
            return None;
        }
        self.world.faults.note_effect(Kind::LateWrites);
        Some(self.rng.between(100, millis(self.case.policy.pairs[0].plan.lease_margin)))
    }

    /// A write reaches its target, even if its sender has crashed.
    pub fn land(&mut self, generation: u32, id: u32, sent: &Sent) {
        let Sent { write, ref run, grant, given_up } = *sent;
        let t = self.world.t;
        self.check_lease(write, grant.lease_ends, millis(self.case.policy.pairs[0].plan.lease_margin));
        let local = matches!(write, Write::StartPromote(_));
        let error = if local { None } else { self.error_answer(write) };
        let mut answer = error.map_or(Wakeup::Landed, Wakeup::Failed);
        let lands = error.is_none_or(|failure| failure == Failure::Unknown && self.rng.chance(50));
        if lands {
            if let Err(failure) = self.effect(write, run) {
                answer = Wakeup::Failed(failure);
            }
            self.world.update_writers();
            self.check_data();
        }
        let lost = (write.goes_to_a() && !self.world.heard_of_a())
            || (!local && self.world.faults.on(Kind::LostAnswers) && self.rng.chance(60));
        if lost && lands {
            self.world.faults.hit(Kind::LostAnswers);
        }
        if let Some(begun) = self.under_way.as_mut().filter(|_| lands) {
            begun.landed = true;
        }
        // The effect has landed, and its sender does not know.
        if self.daemon.generation == generation && self.boundary(generation) {
            return;
        }
        // A sender that has given up gets no answer.
        if t <= given_up {
            let (wakeup, at) = if lost { (Wakeup::Lost, given_up) } else { (answer, t + 1) };
            self.at(at, SimEvent::Go { generation, id, wakeup });
        }
    }

    fn error_answer(&mut self, write: Write) -> Option<Failure> {
        const AT_B: [(Kind, Failure); 3] = [
            (Kind::ErrorTransient, Failure::Transient),
            (Kind::ErrorUnknown, Failure::Unknown),
            (Kind::ErrorPermanent, Failure::Permanent),
        ];
        let (kind, failure) = if write.goes_to_a() {
            let fails = self.world.faults.on(Kind::FenceFails) && self.rng.chance(80);
            fails.then(|| (Kind::FenceFails, self.rng.pick(&AT_B).1))
        } else {
            AT_B.into_iter().find(|(kind, _)| self.world.faults.on(*kind) && self.rng.chance(60))
        }?;
        self.world.faults.note_effect(kind);
        Some(failure)
    }

    fn effect(&mut self, write: Write, run: &str) -> Result<(), Failure> {
        self.say(|| format!("  world: {write:?} lands"));
        let a_wall_ms = self.a_wall();
        let world = &mut self.world;
        match write {
            Write::DeleteAtA => {
                world.cr_at_a = false;
                if world.faults.hit(Kind::OperatorRecreates) {
                    self.at(self.world.t + 1_500, SimEvent::PutBack);
                }
            }
            Write::DemoteAtA => world.demote(&self.case.environment, a_wall_ms),
            Write::StopMirror => {
                world.interrupt();
                world.mirror_runs = false;
            }
            Write::Blocklist => {
                world.interrupt();
                world.mirror_refused = true;
            }
            Write::LiftBlocklist => world.mirror_refused = false,
            Write::StartMirror => world.mirror_runs = true,
            Write::Schedule => world.schedule = true,
            Write::Restore => world.restored = true,
            Write::Undo => world.images.iter_mut().for_each(|image| image.undo = true),
            Write::ApplyAtB => {
                let up_at = world.t + self.case.environment.nexus_starts;
                if world.nexus_b_up_at.is_none() {
                    world.nexus_b_up_at = Some(up_at);
                    self.at(up_at, SimEvent::UpdateWriters);
                }
            }
            Write::Nonce => world.nonce = world.nexus_b_serves(),
            Write::Route(n) => {
                let target = &mut world.route[usize::from(n)];
                // Compare-and-set: the route may have changed since it was read.
                if *target != RouteTarget::ToA {
                    return Err(Failure::Transient);
                }
                *target = RouteTarget::ToB;
            }
            Write::StartPromote(image) => self.start_promote(image, run),
            Write::FreezeA
            | Write::ThawA
            | Write::LastPoint
            | Write::Clone
            | Write::StartClone
            | Write::Release
            | Write::Discard => {
                return self.effect_on_clone(write);
            }
        }
        Ok(())
    }

    /// The next operation of a step.
    fn advance(&mut self, task: &mut Task, wakeup: Wakeup) -> Next {
        let step = task.input.step;
        match wakeup {
            Wakeup::Noted(false) if step != Step::Promote => {
                return failed(Failure::Transient, "failed to journal a note: the run is paused or was stopped");
            }
            Wakeup::NoGrant if step != Step::Promote => {
                return failed(Failure::Transient, "no write permission: the lease leaves no time");
            }
            // An error from A does not fail the step: it reads the state again and retries.
            Wakeup::Failed(_) if step == Step::Fence => return Next::Wait(1_000),
            Wakeup::Lost if step != Step::Fence => return failed(Failure::Unknown, format!("{step}: no answer")),
            Wakeup::Failed(failure) => return failed(failure, format!("{step}: an error answer")),
            _ => {}
        }
        match step {
            Step::Recheck | Step::PromoteRecheck => failed(Failure::Permanent, "the core's own step"),
            Step::Fence if matches!(task.input.kind, RunKind::Takeover | RunKind::Switchover) => self.freeze(task),
            Step::Fence => self.fence(task),
            Step::ConsistencyPoint => self.consistency_point(task),
            Step::Quiesce => self.quiesce(task),
            Step::Restore if self.world.clone.is_some() && on_clone::has_leftover(task) => Next::Send(Write::Discard),
            Step::Restore => self.restore(wakeup),
            Step::Bound => self.bound(task),
            Step::Promote => self.promote(task, wakeup),
            Step::UndoPoint => self.undo_point(),
            Step::Deploy => self.deploy(task),
            Step::Verify => self.verify(task, wakeup),
            Step::Route(n) => self.route(n, wakeup),
            Step::RouteCheck => self.route_check(task),
            Step::MirrorBack => self.mirror_back(task),
            Step::Report => done(""),
            Step::FullCopy
            | Step::Clone
            | Step::Start
            | Step::Check
            | Step::Release
            | Step::Discard
            | Step::Unfence
            | Step::LastPoint => self.on_clone(task, wakeup),
            Step::Home
            | Step::Carry
            | Step::Preserve
            | Step::CopyBack
            | Step::HandOver
            | Step::Replicate
            | Step::Refence
            | Step::Hold
            | Step::ShutDown
            | Step::Overwrite
            | Step::StartUp
            | Step::Flatten
            | Step::Survey
            | Step::Clear
            | Step::Copy
            | Step::CatchUp
            | Step::Stop
            | Step::Demote
            | Step::CleanPromote
            | Step::RollBack => failed(Failure::Permanent, format!("{step} is not played here")),
        }
    }

    fn fence(&mut self, task: &mut Task) -> Next {
        let unconfirmed = |why: &str| {
            let outcome = FenceOutcome::Unconfirmed { why: why.into() };
            found(&format!("not confirmed: {why}"), Finding::Fence(outcome))
        };
        let t = self.world.t;
        if task.deadline == 0 {
            (task.deadline, task.answered) = (t + FENCE_WITHIN, t);
        }
        let by = self.case.environment.fence;
        let (dead, domain) = match by {
            FenceBy::Nothing => return unconfirmed("the pair's settings name no fence"),
            FenceBy::Workload => (Kind::ApiCrash, Domain::ControlPlane),
            FenceBy::Demote => (Kind::CephCrash, Domain::Storage),
        };
        let answers = self.world.reaches_a() && self.world.heard_of_a() && !self.world.faults.hit(dead);
        if !answers {
            let is_given_up = task.sent == 0 && task.input.silent.contains(&domain);
            let over = t >= task.answered + GIVE_UP || t >= task.deadline || is_given_up;
            return if over { unconfirmed("A does not answer") } else { Next::Wait(1_000) };
        }
        task.answered = t;
        let stopped = match by {
            FenceBy::Workload => !self.world.cr_at_a,
            _ => self.world.images.iter().all(|image| !image.primary_a),
        };
        if stopped {
            let at_wall_ms = self.now().wall_ms;
            let outcome = FenceOutcome::Confirmed { how: "A itself says so".into(), at_wall_ms };
            return found("A itself says so", Finding::Fence(outcome));
        }
        if t >= task.deadline || task.sent >= 5 {
            return unconfirmed("it did not stop in time");
        }
        task.sent += 1;
        Next::Send(if by == FenceBy::Workload { Write::DeleteAtA } else { Write::DemoteAtA })
    }

    fn consistency_point(&mut self, task: &mut Task) -> Next {
        if task.stage == 0 {
            task.stage = 1;
            return Next::Wait(150);
        }
        if let Some(wait) = self.wait_for_copies(task) {
            return wait;
        }
        if self.world.images.iter().any(Image::is_half_demoted) {
            return failed(Failure::Permanent, "only a part of A's demotion is here");
        }
        if self.world.images.iter().any(|image| image.orphan) {
            return failed(Failure::Permanent, "a forced promote of an image did not finish");
        }
        let reports = !self.world.faults.hit(Kind::StatusSilent);
        self.note_point();
        let facts = if self.case.by_hooks() {
            self.copy_facts(reports)
        } else {
            MirrorFacts { images: self.world.images.iter().map(|image| image.facts(reports)).collect() }
        };
        found("read", Finding::Mirror(facts))
    }

    fn restore(&mut self, wakeup: Wakeup) -> Next {
        if self.world.faults.hit(Kind::OwnApiDown) {
            return failed(Failure::Transient, "B's API server does not answer");
        }
        if self.world.restored || wakeup == Wakeup::Landed {
            done("as it should be")
        } else {
            Next::Send(Write::Restore)
        }
    }

    fn bound(&mut self, task: &mut Task) -> Next {
        if task.stage == 0 {
            task.stage = 1;
            return Next::Wait(700);
        }
        if self.world.faults.hit(Kind::OwnApiDown) {
            return failed(Failure::Transient, "B's API server does not answer");
        }
        if self.world.restored { done("Bound") } else { failed(Failure::Transient, "not Bound in time") }
    }

    fn undo_point(&mut self) -> Next {
        if self.world.images.iter().all(|image| image.undo) { done("kept") } else { Next::Send(Write::Undo) }
    }

    fn deploy(&mut self, task: &mut Task) -> Next {
        if self.world.faults.hit(Kind::OwnApiDown) {
            return failed(Failure::Transient, "B's API server does not answer");
        }
        let t = self.world.t;
        if task.deadline == 0 {
            task.deadline = t + millis(self.case.policy.pairs[0].plan.ready_within);
            return Next::Send(Write::ApplyAtB);
        }
        if self.world.nexus_b_serves() {
            return done("Nexus runs");
        }
        self.world.faults.hit(Kind::NexusBDies);
        if t >= task.deadline { failed(Failure::Permanent, "Nexus is not ready in time") } else { Next::Wait(1_000) }
    }

    fn verify(&mut self, task: &mut Task, wakeup: Wakeup) -> Next {
        let t = self.world.t;
        if task.deadline == 0 {
            task.deadline = t + VERIFY_WITHIN;
        }
        if !self.world.nexus_b_serves() {
            self.world.faults.hit(Kind::NexusBDies);
            let over = t >= task.deadline;
            return if over { failed(Failure::Transient, "verify did not end in time") } else { Next::Wait(1_000) };
        }
        if wakeup != Wakeup::Landed {
            return Next::Send(Write::Nonce);
        }
        self.verified = Some(t);
        found("the right data", Finding::Nonce("dr-canary/nonce".into()))
    }

    fn route(&mut self, n: u8, wakeup: Wakeup) -> Next {
        match (self.world.route[usize::from(n)], wakeup) {
            (RouteTarget::ToB, _) => done("points to B"),
            (RouteTarget::Elsewhere, _) => failed(Failure::Permanent, "it points to neither A nor B"),
            (RouteTarget::ToA, Wakeup::Landed) => failed(Failure::Unknown, "it took the switch and points to A"),
            (RouteTarget::ToA, _) => Next::Send(Write::Route(n)),
        }
    }

    fn route_check(&mut self, task: &mut Task) -> Next {
        let t = self.world.t;
        if task.deadline == 0 {
            task.deadline = t + ROUTE_CHECK_WITHIN;
        }
        let world = &mut self.world;
        let (cached, until) = world.cached;
        // A resolver queries again when its answer has expired.
        if t >= until && !world.faults.hit(Kind::StaleResolver) {
            world.cached = (world.route[1], t + self.case.environment.ttl);
        }
        let forgotten = cached == RouteTarget::ToB || world.cached.0 == RouteTarget::ToB;
        let proven =
            world.route.iter().all(|target| *target == RouteTarget::ToB) && world.nonce && world.nexus_b_serves();
        if proven && forgotten {
            return done("proven from outside");
        }
        if t >= task.deadline {
            failed(Failure::Transient, "the route is not proven in time")
        } else {
            Next::Wait(1_000)
        }
    }

    fn mirror_back(&mut self, task: &mut Task) -> Next {
        let stopped = task.input.notes.contains_key("quiesce/command");
        if stopped
            && !self.world.mirror_runs
            && let Some(note) = self.note_late(task)
        {
            return note;
        }
        let world = &self.world;
        let promoted = world.images.iter().all(|image| image.primary_b && !image.half);
        if world.mirror_refused && task.input.notes.contains_key("quiesce/blocklisted") {
            Next::Send(Write::LiftBlocklist)
        } else if stopped && !world.mirror_runs {
            Next::Send(Write::StartMirror)
        } else if promoted && !world.schedule {
            Next::Send(Write::Schedule)
        } else {
            done("rbd-mirror as before")
        }
    }
}
