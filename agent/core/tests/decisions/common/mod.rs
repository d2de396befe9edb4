//! A simulated world that feeds readings, commands and step results into the core, with simulated time.

#![allow(dead_code, reason = "each test file uses its own part of the world")]

use std::time::Duration;

use understudy_checker::{JournalEntry, Violation};
use understudy_core::*;

mod policy;
pub use policy::*;

pub const PAIR: PairId = PairId(0);

/// The readings of the three voters.
#[derive(Clone, Copy)]
pub struct Sees {
    pub web: Reading,
    pub api: Reading,
    pub ceph: Reading,
}

pub const DOWN: Reading = Reading::Down(Reason::Refused);
pub const UNKNOWN: Reading = Reading::Unknown(Reason::Unmapped);
pub const ALIVE: Sees = Sees { web: Reading::Up, api: Reading::Up, ceph: Reading::Up };
pub const DEAD: Sees = Sees { web: DOWN, api: DOWN, ceph: DOWN };

/// The reports that the witness can be set to give.
#[derive(Clone, Copy, PartialEq)]
pub enum Says {
    Nothing,
    Down,
    Up,
    Blind,
}

fn started(policy: &Policy) -> Record {
    Record::Started { version: "test".into(), config_digest: policy.config_digest.clone() }
}

/// The journal of every test must satisfy every invariant.
impl Drop for World {
    fn drop(&mut self) {
        if !std::thread::panicking() {
            let violation = self.violation();
            assert!(violation.is_none(), "{violation:?}: {}", self.tail());
        }
    }
}

#[derive(Clone)]
pub struct World {
    pub policy: Policy,
    pub state: Option<State>,
    pub now: Now,
    pub sees: Sees,
    pub standby: Reading,
    pub fit: Reading,
    pub witness: Says,
    /// The identity that the witness reports.
    pub speaker: Option<Speaker>,
    pub lease: bool,
    pub missing: Vec<String>,
    pub journal: Vec<(Now, Record)>,
    pub sent: Vec<Command>,
    pub newest: u64,
    pub syncing: Option<u64>,
    /// Whether the image is primary at the standby site. It then has no copied snapshots.
    pub primary: bool,
    /// Whether the active site takes a mirror snapshot every 10 s.
    pub advancing: bool,
    /// The newest recovery point that is complete at the standby site.
    pub point: Option<RecoveryPoint>,
    /// All of them, oldest first. Empty in tests that need only the newest.
    pub points: Vec<RecoveryPoint>,
    /// Whether the image is gone at the standby site, so that those are only held.
    pub is_gone: bool,
    tickets: u64,
}

impl World {
    pub fn new(policy: Policy) -> Self {
        let now = Now { boot_ms: 1_000_000, wall_ms: 1_800_000_000_000, boot_id: 7 };
        let state = State::new(&policy, now);
        let started = started(&policy);
        let mut world = Self {
            policy,
            state: None,
            now,
            sees: ALIVE,
            standby: DOWN,
            fit: Reading::Up,
            witness: Says::Nothing,
            speaker: None,
            lease: true,
            missing: vec![],
            journal: vec![(now, started)],
            sent: vec![],
            newest: 10,
            syncing: None,
            primary: false,
            advancing: false,
            point: None,
            points: vec![],
            is_gone: false,
            tickets: 0,
        };
        world.resume(state);
        world
    }

    /// A world in which everything was Up for a while, and the clocks and snapshots were measured.
    pub fn healthy(policy: Policy) -> Self {
        let mut world = Self::new(policy);
        world.event(Event::ClockCompared { pair: PAIR, error_ms: 500 });
        world.run(10);
        world.sent.clear();
        world
    }

    /// The pair is healthy, and has a recovery point that is five seconds old.
    pub fn with_a_point(policy: Policy) -> Self {
        let mut world = Self::healthy(policy);
        world.point = Some(RecoveryPoint { taken_ms: world.now.wall_ms - 5000 });
        world.run(2);
        world
    }

    /// The pair is healthy, and has recovery points that are so many minutes old. None is being taken.
    pub fn with_points(policy: Policy, minutes: &[i64]) -> Self {
        let mut world = Self::healthy(policy);
        let now_ms = world.now.wall_ms;
        world.list(minutes.iter().map(|age| RecoveryPoint { taken_ms: now_ms - age * 60_000 }).collect());
        world.event(Event::PointTaken { pair: PAIR, problem: None });
        world.run(2);
        world
    }

    /// Sets the recovery points that the next readings show.
    pub fn list(&mut self, points: Vec<RecoveryPoint>) {
        self.point = points.last().copied();
        self.points = points;
    }

    fn resume(&mut self, state: State) {
        let (state, commands) = resume(&self.policy, state, self.now);
        self.state = Some(state);
        self.keep(commands);
    }

    /// Kills the daemon and starts it again from its journal.
    pub fn restart(&mut self) {
        let state = State::restore(&self.policy, self.journal.clone(), self.now);
        self.journal.push((self.now, started(&self.policy)));
        self.resume(state);
    }

    /// Reloads the policy, as the daemon does.
    pub fn reload(&mut self, policy: Policy) {
        let state = self.state.take().expect("the state is put back after each step");
        let state = state.reload(&self.policy, &policy, self.now);
        self.policy = policy;
        self.resume(state);
    }

    /// The invariant that the journal breaks so far, if any.
    pub fn violation(&self) -> Option<Violation> {
        let seen = |(seq, (at, record)): (u64, &(Now, Record))| JournalEntry { seq, at: *at, record: record.clone() };
        understudy_checker::check((1..).zip(&self.journal).map(seen)).err()
    }

    pub fn event(&mut self, event: Event) {
        let state = self.state.take().expect("the state is put back after each step");
        let (state, commands) = step(&self.policy, state, event, self.now);
        self.state = Some(state);
        self.assert_ends_are_reported(&commands);
        self.keep(commands);
    }

    /// Whoever was notified of the start of a run is notified of its end.
    fn assert_ends_are_reported(&self, commands: &[Command]) {
        for command in commands {
            let Command::Journal(Record::RunEnded { run: id, .. }) = command else { continue };
            let is_start =
                |c: &Command| matches!(c, Command::Notify { notice: Notice::RunStarted { run, .. }, .. } if run == id);
            let is_end =
                |c: &Command| matches!(c, Command::Notify { notice: Notice::RunEnded { run, .. }, .. } if run == id);
            assert!(!self.sent.iter().any(is_start) || commands.iter().any(is_end), "the end of {id} is not reported");
        }
    }

    fn keep(&mut self, commands: Vec<Command>) {
        for command in commands {
            if let Command::Journal(record) = &command {
                self.journal.push((self.now, record.clone()));
            }
            self.sent.push(command);
        }
    }

    pub fn observe(&self, reading: Reading) -> Observation {
        Observation { reading, started_ms: self.now.boot_ms, latency_ms: 1, detail: None }
    }

    /// One second with all its readings.
    pub fn second(&mut self) {
        for _ in 0..4 {
            self.now = self.now + Duration::from_millis(250);
            self.event(Event::Tick);
        }
        self.read();
    }

    /// Every probe, self-check and witness once, now.
    pub fn read(&mut self) {
        if self.lease {
            self.event(Event::Lease {
                pair: PAIR,
                until_ms: Some(self.now.boot_ms + 30_000),
                holder: None,
                epoch: None,
            });
        }
        self.event(Event::Readiness { pair: PAIR, missing: self.missing.clone() });
        self.event(Event::SelfRead { check: 0, observation: self.observe(self.fit) });
        for (probe, reading) in [(0, self.sees.web), (1, self.sees.api), (2, self.sees.ceph), (4, self.standby)] {
            self.event(Event::Read { pair: PAIR, probe, observation: self.observe(reading) });
        }
        self.read_mirror();
        self.read_witness();
    }

    pub fn read_witness(&mut self) {
        let report = match self.witness {
            Says::Nothing => WitnessReport::Absent { why: "silent".into() },
            Says::Blind => WitnessReport::Blind,
            Says::Down => WitnessReport::Sees { domains: vec![(Domain::Service, DOWN), (Domain::ControlPlane, DOWN)] },
            Says::Up => WitnessReport::Sees { domains: vec![(Domain::Service, Reading::Up)] },
        };
        let speaker = self.speaker.clone().filter(|_| self.witness != Says::Nothing);
        self.event(Event::WitnessRead { pair: PAIR, witness: 0, started_ms: self.now.boot_ms, report, speaker });
    }

    pub fn read_mirror(&mut self) {
        if self.advancing && self.now.boot_ms.is_multiple_of(10_000) {
            self.newest += 1;
        }
        let facts = MirrorFacts { images: vec![self.image()] };
        self.event(Event::MirrorRead { pair: PAIR, probe: 3, started_ms: self.now.boot_ms, facts });
    }

    pub fn image(&self) -> ImageFacts {
        if self.is_gone {
            return ImageFacts { gone: true, ..ImageFacts::named("rbd/data".into()) }.with_held(&self.points);
        }
        let alive = self.sees.ceph.is_up();
        ImageFacts {
            primary: self.primary,
            newest_complete: (!self.primary).then_some(self.newest),
            syncing: self.syncing,
            // The snapshot before the first reading is as old as this world.
            source_time_ms: (alive && !self.primary).then_some(1_800_000_000_000),
            recovery: self.point,
            points: self.points.clone(),
            ..ImageFacts::named("rbd/data".into())
        }
    }

    pub fn run(&mut self, seconds: u64) {
        for _ in 0..seconds {
            self.second();
        }
    }

    pub fn command(&mut self, command: OperatorCommand) -> Result<String, Refusal> {
        self.tickets += 1;
        let ticket = Ticket(self.tickets);
        self.event(Event::Commanded { pair: PAIR, by: "anna".into(), command, ticket });
        let answer = self.sent.iter().rev().find_map(|command| match command {
            Command::Answer { ticket: given, answer } if *given == ticket => Some(answer.clone()),
            _ => None,
        });
        answer.expect("every order is answered").map(|accepted| accepted.text)
    }

    pub fn approve(&mut self) -> Result<String, Refusal> {
        let request = self.request().expect("a request is open").id;
        self.command(OperatorCommand::Approve {
            request,
            accept_unfenced: Some("power is off, says Bo".into()),
            accept_loss_ms: None,
            reason: None,
            accept_doubts: Vec::new(),
        })
    }

    pub fn durable(&self) -> &DurablePair {
        self.state.as_ref().and_then(|s| s.durable(PAIR)).expect("the pair is in the policy")
    }

    pub fn view(&self) -> PairView {
        let mut view = self.state.as_ref().expect("there is a state").view(&self.policy, self.now);
        view.pairs.remove(0)
    }

    pub fn allowed_commands(&self) -> Vec<OperatorCommand> {
        self.state.as_ref().expect("there is a state").allowed_commands(&self.policy, PAIR, self.now)
    }

    pub fn verdict(&self) -> Verdict {
        self.view().verdict
    }

    pub fn request(&self) -> Option<Request> {
        self.durable().request.clone()
    }

    pub fn run_state(&self) -> Run {
        self.durable().run.clone().expect("there is a run")
    }

    pub fn status(&self, step: Step) -> StepStatus {
        self.run_state().entry(step).expect("the plan has the step").status.clone()
    }

    /// A run that was abandoned after its promotion had made the image primary, or had only started.
    pub fn incomplete_failover(done: bool) -> Self {
        let mut world = Self::failing_over(policy());
        let given_up = if done { Step::Deploy } else { Step::Promote };
        world.play_until(Some(given_up));
        world.fail(given_up, Failure::Permanent);
        let run = world.run_state().id;
        world.command(OperatorCommand::Abandon { run, reason: "it does not get on".into() }).expect("it is stuck");
        world.primary = true;
        world.run(3);
        world
    }

    /// Forces a failover, accepting the given loss.
    pub fn force(&mut self, accept_loss_ms: Option<u64>) -> Result<String, Refusal> {
        let accept_unfenced = Some("power is off, says Bo".into());
        self.command(OperatorCommand::Failover {
            force: true,
            reason: "go on".into(),
            accept_unfenced,
            accept_loss_ms,
            accept_doubts: Vec::new(),
        })
    }

    /// The steps that the core has started and that have no result yet.
    pub fn inputs(&self) -> Vec<StepInput> {
        let sent = self.sent.iter().filter_map(|c| match c {
            Command::RunStep { input, .. } => Some((**input).clone()),
            _ => None,
        });
        sent.collect()
    }

    pub fn end(&mut self, step: Step, attempt: u32, result: StepResult) {
        let run = self.run_state().id;
        self.event(Event::StepEnded { pair: PAIR, run, step, attempt, result });
    }

    pub fn done(&mut self, step: Step) {
        let run = self.run_state();
        if step == Step::Clone && !run.notes.contains_key("clone/run") {
            self.note(step, "run", run.id.as_str());
        }
        if run.kind.is_return() && step == Step::Stop {
            self.note(step, "begun", "B");
        }
        if step == Step::HandOver && !run.notes.keys().any(|key| key.starts_with("hand-over/")) {
            self.note(step, "frozen", "Nexus at B");
        }
        let finding = match step {
            Step::Fence => Finding::Fence(FenceOutcome::Unconfirmed { why: "A does not answer".into() }),
            Step::ConsistencyPoint => Finding::Mirror(MirrorFacts { images: vec![self.image()] }),
            Step::Clone => {
                let preference = self.run_state().preference();
                let point = self.point.map(|newest| preference.map_or(newest, |preference| preference.choose(newest)));
                let point = self.run_state().named_point().or(point);
                Finding::Cloned(point.map(|point| ImagePoint::cloned("rbd/data".into(), point)).into_iter().collect())
            }
            Step::Verify => Finding::Nonce("dr-canary/nonce".into()),
            _ => Finding::Nothing,
        };
        let attempt = self.status(step).attempt();
        self.end(step, attempt, StepResult::Done { detail: "done".into(), finding });
    }

    pub fn note(&mut self, step: Step, key: &str, value: &str) {
        let (run, key, value) = (self.run_state().id, key.into(), value.into());
        self.event(Event::StepNoted { pair: PAIR, run, step, key, value, ticket: Ticket(0) });
    }

    pub fn fail(&mut self, step: Step, failure: Failure) {
        let attempt = self.status(step).attempt();
        self.end(step, attempt, StepResult::Failed { fault: None, failure, message: "it went wrong".into() });
    }

    /// Ends every running step with success, up to but excluding `until`, with readings in between.
    pub fn play_until(&mut self, until: Option<Step>) {
        for _ in 0..200 {
            let Some(run) = self.durable().open_run() else { return };
            let running: Vec<Step> = run.running().map(|(s, ..)| s).filter(|s| !s.is_recheck()).collect();
            if running.iter().any(|s| Some(*s) == until) {
                return;
            }
            match running.first() {
                Some(step) => self.done(*step),
                None => self.second(),
            }
        }
        panic!("the run does not get on: {:?}", self.run_state().steps);
    }

    /// Sends `event` after `ms` milliseconds have passed.
    pub fn after(&mut self, ms: u64, event: impl FnOnce(&World) -> Event) {
        self.now = self.now + Duration::from_millis(ms);
        let event = event(self);
        self.event(event);
    }

    /// The fence ends, confirmed by the active site.
    pub fn confirm_fence(&mut self) {
        let outcome = FenceOutcome::Confirmed { how: "no pod, no attachment".into(), at_wall_ms: self.now.wall_ms };
        let result = StepResult::Done { detail: "fenced".into(), finding: Finding::Fence(outcome) };
        self.end(Step::Fence, self.status(Step::Fence).attempt(), result);
    }

    /// The site is down, an operator has approved, the witness keeps reporting Down, and the run has reached `step`.
    pub fn witnessed(step: Step) -> Self {
        let mut world = Self::healthy(policy());
        (world.sees, world.witness) = (DEAD, Says::Down);
        world.run(20);
        world.approve().expect("the request is good");
        world.second();
        world.play_until(Some(step));
        world
    }

    /// The site is down, an operator has approved, and the run is at its first write.
    pub fn failing_over(policy: Policy) -> Self {
        let mut world = Self::healthy(policy);
        world.sees = DEAD;
        world.run(20);
        world.approve().expect("the request is good");
        world.second();
        world
    }

    /// Like [`failing_over`](Self::failing_over), but the fence has ended unconfirmed, and no operator has accepted
    /// that.
    pub fn unfenced(policy: Policy) -> Self {
        let mut world = Self::healthy(policy);
        world.sees = DEAD;
        world.run(20);
        let request = world.request().expect("it is open").id;
        world
            .command(OperatorCommand::Approve {
                request,
                accept_unfenced: None,
                accept_loss_ms: None,
                reason: None,
                accept_doubts: Vec::new(),
            })
            .expect("it is good");
        world.second();
        world.done(Step::Fence);
        world
    }

    /// The last records, for the message of a failed test.
    fn tail(&self) -> String {
        let last = self.violation().map_or(self.journal.len(), |v| usize::try_from(v.seq).unwrap_or(0));
        let from = last.saturating_sub(12);
        let line = |(at, record): &(Now, Record)| format!("\n{} {record:?}", at.boot_ms);
        self.journal[from..last].iter().map(line).collect()
    }

    pub fn pages(&self) -> Vec<PageKind> {
        let pages = self.sent.iter().filter_map(|c| match c {
            Command::Notify { notice: Notice::Page { kind, .. }, .. } => Some(*kind),
            _ => None,
        });
        pages.collect()
    }

    pub fn records(&self, wanted: impl Fn(&Record) -> bool) -> usize {
        self.journal.iter().filter(|(_, record)| wanted(record)).count()
    }

    /// The intents of steps that write: all but the rechecks.
    pub fn writes(&self) -> usize {
        self.records(|r| matches!(r, Record::Intent { step, .. } if !step.is_recheck()))
    }
}

/// How the run ended, if it did.
pub fn ending(world: &World) -> Option<Ending> {
    match world.run_state().phase {
        Phase::Ended { ending, .. } => Some(ending),
        Phase::Forward | Phase::RollingBack { .. } => None,
    }
}

pub fn is_running(world: &World, step: Step) -> bool {
    matches!(world.status(step), StepStatus::Running { .. })
}

pub fn is_stuck(world: &World, step: Step) -> bool {
    matches!(world.status(step), StepStatus::Stuck { .. })
}

/// A world whose active site is down, with an open approval request.
pub fn down_and_asked() -> World {
    let mut world = World::healthy(policy());
    world.sees = DEAD;
    world.run(20);
    assert!(world.request().is_some());
    world
}

/// An approval that accepts no extra risk.
pub fn approve(request: RequestId) -> OperatorCommand {
    OperatorCommand::Approve {
        request,
        accept_unfenced: None,
        accept_loss_ms: None,
        reason: None,
        accept_doubts: Vec::new(),
    }
}

/// A restore that tries Nexus on `point` first.
pub fn restore(point: RecoveryPoint, accept_loss_ms: Option<u64>) -> OperatorCommand {
    OperatorCommand::Restore { reason: "the database is damaged".into(), point, accept_loss_ms, no_check: false }
}

/// The machine reboots, and its wall clock advances by `wall_ms`.
pub fn reboot(world: &mut World, wall_ms: i64) {
    world.now = Now { boot_ms: 20_000, wall_ms: world.now.wall_ms + wall_ms, boot_id: world.now.boot_id + 1 };
}

/// A failed preflight check with this line, which begins with its name.
pub fn failed_check(text: &str, fault: Option<understudy_core::CheckFault>) -> understudy_core::FailedCheck {
    understudy_core::FailedCheck { name: text.split(':').next().unwrap_or_default().into(), text: text.into(), fault }
}
