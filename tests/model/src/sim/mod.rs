//! A deterministic simulation of failovers: the real core, plans and journal lines, with simulated time and faults from
//! a seed.
//!
//! In: a [`Case`], generated from a seed. Out: a [`CaseResult`] with the violation, the faults that had an effect, and
//! the ending. A case has one thread, one event queue, seeded random numbers and no real clock, so a seed always gives
//! the same result.
//!
//! `shell` is a small copy of the real shell, and `steps` are small copies of the actions. The world holds data, so
//! that lost writes and two writers are detected (`world`, `checks`). Every record that survives the crashes goes
//! through the invariant checker that also reads real journals.
//!
//! Start reading at [`run_case`].

pub mod case;
pub mod checks;
pub mod fault;
pub mod journal;
pub mod never_silent;
pub mod operator;
pub mod replicas;
pub mod rng;
pub mod run;
pub mod shell;
pub mod shrink;
pub mod standing_fence;
mod statements;
pub mod stats;
pub mod steps;
pub mod witness;
pub mod world;

use std::cmp::Reverse;
use std::collections::BinaryHeap;

use serde::{Deserialize, Serialize};
use understudy_core::{Event, Observation, OperatorCommand, Reading, Reason, RecoveryPoint, Step};

use self::case::{Case, FAULTS_END};
use self::checks::{CheckState, UNNOTICED};
use self::fault::{Fault, Kind, Until, When};
use self::journal::Journal;
use self::never_silent::OnCall;
use self::operator::{Act, Pager};
use self::replicas::{Peer, Shared};
use self::rng::Rng;
use self::shell::{Daemon, LeaseAtB};
use self::standing_fence::Exposure;
use self::stats::Stats;
use self::steps::{Promote, Sent, Wakeup, Write, WriteGrant};
use self::world::{FLAP_EVERY, RouteTarget, World};

/// Milliseconds since the case began.
pub type Ms = u64;

/// The wall clock when a case begins.
pub const WALL: i64 = 1_800_000_000_000;
/// No case ends before this: until then A may die.
const AT_LEAST: Ms = 30_000;
/// After the last fault the world must settle within this time (L2).
pub const SETTLES_WITHIN: Ms = 300_000;
/// The world counts as settled after being at rest for this long.
const SETTLED_FOR: Ms = 3_000;

/// What was violated.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Violation {
    /// Which invariant or check.
    pub invariant: String,
    /// The simulated time of the violation.
    pub at: Ms,
    /// A description of the violation.
    pub what: String,
}

/// The result of a case.
#[derive(Debug)]
pub struct CaseResult {
    /// The first violation.
    pub violation: Option<Violation>,
    /// The statistics.
    pub stats: Stats,
    /// The trace, if it was requested.
    pub trace: Vec<String>,
}

/// Runs a case to its end, with a trace if `tracing_on`.
#[must_use]
pub fn run_case(case: &Case, tracing_on: bool) -> CaseResult {
    let mut sim = Sim::new(case, tracing_on);
    sim.run();
    sim.end()
}

/// An event in the queue.
#[derive(Debug)]
enum SimEvent {
    Start,
    Second { generation: u32 },
    ProbeNow { generation: u32 },
    Elect { generation: u32 },
    Overlap { generation: u32 },
    Received { generation: u32, event: Box<Event> },
    Go { generation: u32, id: u32, wakeup: Wakeup },
    Send { generation: u32, id: u32, write: Write, grant: WriteGrant },
    Land { generation: u32, id: u32, sent: Sent },
    PromoteEnds(usize),
    PutBack,
    UpdateWriters,
    Flip,
    Snapshot,
    Point { generation: u32, point: RecoveryPoint, protected: Vec<RecoveryPoint>, upto: Ms },
    Rival,
    Operator { act: Box<Act>, tries: u8 },
    Begin(usize),
    End(usize),
}

impl SimEvent {
    /// The generation of the daemon's process that the event needs, if it needs one.
    fn generation(&self) -> Option<u32> {
        match self {
            SimEvent::Second { generation }
            | SimEvent::ProbeNow { generation }
            | SimEvent::Elect { generation }
            | SimEvent::Overlap { generation }
            | SimEvent::Received { generation, .. }
            | SimEvent::Go { generation, .. }
            | SimEvent::Send { generation, .. } => Some(*generation),
            _ => None,
        }
    }
}

struct Scheduled {
    at: Ms,
    sequence: u64,
    what: SimEvent,
}

impl PartialEq for Scheduled {
    fn eq(&self, other: &Self) -> bool {
        (self.at, self.sequence) == (other.at, other.sequence)
    }
}

impl Eq for Scheduled {}

impl PartialOrd for Scheduled {
    fn partial_cmp(&self, other: &Self) -> Option<std::cmp::Ordering> {
        Some(self.cmp(other))
    }
}

impl Ord for Scheduled {
    fn cmp(&self, other: &Self) -> std::cmp::Ordering {
        (self.at, self.sequence).cmp(&(other.at, other.sequence))
    }
}

/// The state of a fault.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum FaultState {
    Scheduled,
    On,
    Over,
}

/// The step that was started last, until its outcome is journaled.
#[derive(Debug, Clone, Copy)]
struct RunningStep {
    step: Step,
    /// The boundaries that were passed before.
    since: u32,
    /// Whether an effect of it has landed.
    landed: bool,
}

/// A running simulation.
pub struct Sim<'p> {
    case: &'p Case,
    rng: Rng,
    queue: BinaryHeap<Reverse<Scheduled>>,
    scheduled: u64,
    world: World,
    daemon: Daemon,
    peer: Option<Peer>,
    shared: Shared,
    lease: LeaseAtB,
    rival_seen: Option<(u64, Ms)>,
    promotes: Vec<Promote>,
    pager: Pager,
    on_call: OnCall,
    contradictions: statements::Contradictions,
    exposure: Exposure,
    check_state: CheckState,
    stats: Stats,
    fault_states: Vec<FaultState>,
    boundaries: u32,
    under_way: Option<RunningStep>,
    tasks: u32,
    events: u64,
    /// When the consistency point was read last.
    point_read: Ms,
    /// When verify passed last.
    verified: Option<Ms>,
    settled_since: Option<Ms>,
    /// When the last fault began or ended.
    quiet_since: Ms,
    trace: Option<Vec<String>>,
}

impl<'p> Sim<'p> {
    fn new(case: &'p Case, tracing_on: bool) -> Self {
        let environment = &case.environment;
        Self {
            case,
            rng: Rng::new(case.seed, 2),
            queue: BinaryHeap::with_capacity(64),
            scheduled: 0,
            world: World::new(&case.policy.pairs[0].images, environment),
            daemon: Daemon::new(Journal::new(environment.bytes, environment.segment)),
            peer: None,
            shared: Shared::default(),
            lease: LeaseAtB { holder: 0, epoch: 0, version: 0, renewed: 0 },
            rival_seen: None,
            promotes: vec![],
            pager: Pager::default(),
            on_call: OnCall::new(case.seed),
            contradictions: statements::Contradictions::default(),
            exposure: Exposure::default(),
            check_state: CheckState::default(),
            stats: Stats::new(),
            fault_states: vec![FaultState::Scheduled; case.faults.len()],
            boundaries: 0,
            under_way: None,
            tasks: 0,
            events: 0,
            point_read: 0,
            verified: None,
            settled_since: None,
            quiet_since: 0,
            trace: tracing_on.then(Vec::new),
        }
    }

    fn at(&mut self, at: Ms, what: SimEvent) {
        self.scheduled += 1;
        self.queue.push(Reverse(Scheduled { at, sequence: self.scheduled, what }));
    }

    /// Adds a line to the trace, if it is on.
    fn say(&mut self, what: impl FnOnce() -> String) {
        if let Some(trace) = &mut self.trace {
            let output = what();
            if !output.is_empty() {
                trace.push(format!("{:>4}.{:03} {output}", self.world.t / 1000, self.world.t % 1000));
            }
        }
    }

    fn run(&mut self) {
        for n in 0..self.case.faults.len() {
            if let When::At(at) = self.case.faults[n].begins {
                self.at(at, SimEvent::Begin(n));
            }
        }
        let every = self.case.environment.snapshot_every;
        self.at(every, SimEvent::Snapshot);
        if self.case.environment.replicas {
            self.add_peer();
        }
        self.start();
        while let Some(Reverse(next)) = self.queue.pop() {
            self.world.t = next.at;
            self.dispatch(next.what);
            if self.check_state.violation.is_some() {
                return;
            }
            if self.world.t >= AT_LEAST && self.has_settled() {
                return self.check_end();
            }
            if self.world.t > self.quiet_since.max(FAULTS_END) + SETTLES_WITHIN {
                let why = self.unsettled().map_or_else(String::new, |unsettled_by| unsettled_by.to_string());
                return self.violate("L2", format!("the world does not settle: {why}"));
            }
        }
    }

    fn dispatch(&mut self, what: SimEvent) {
        if let Some(generation) = what.generation() {
            if generation != self.daemon.generation {
                return;
            }
            if self.world.t < self.daemon.hangs_until {
                self.world.faults.note_effect(Kind::Freeze);
                return self.at(self.daemon.hangs_until, late(what));
            }
        }
        match what {
            SimEvent::Start => self.start(),
            SimEvent::Second { generation } => self.second(generation),
            SimEvent::ProbeNow { generation } => self.probe_now(generation),
            SimEvent::Elect { generation } => self.elect(generation),
            SimEvent::Overlap { .. } => self.probe_a(),
            SimEvent::Received { event, .. } => self.take(*event),
            SimEvent::Go { generation, id, wakeup } => self.go(generation, id, wakeup),
            SimEvent::Send { generation, id, write, grant } => self.send_now(generation, id, write, grant),
            SimEvent::Land { generation, id, sent } => self.land(generation, id, &sent),
            SimEvent::PromoteEnds(n) => self.end_promote(n),
            SimEvent::PutBack => {
                if self.world.faults.on(Kind::OperatorRecreates) {
                    self.say(|| "somebody puts the custom resource at A back".into());
                    (self.world.cr_at_a, self.world.cr_put_back) = (true, true);
                    self.world.update_writers();
                    self.check_data();
                }
            }
            SimEvent::UpdateWriters => {
                self.world.update_writers();
                self.check_data();
            }
            SimEvent::Flip => {
                self.world.update_writers();
                if self.world.faults.on(Kind::Flaps) {
                    self.at(self.world.t + FLAP_EVERY, SimEvent::Flip);
                }
            }
            SimEvent::Snapshot => {
                let a_wall = self.a_wall();
                self.world.snapshot(&self.case.environment, a_wall);
                self.at(self.world.t + self.case.environment.snapshot_every, SimEvent::Snapshot);
            }
            SimEvent::Point { generation, point, protected, upto } => {
                self.take_point(generation, point, &protected, upto)
            }
            SimEvent::Rival => self.rival(),
            SimEvent::Operator { act, tries } => self.operator_acts(*act, tries),
            SimEvent::Begin(n) => self.begin(n),
            SimEvent::End(n) => self.end_fault(n),
        }
    }

    /// Passes a boundary of an effect and triggers the faults that wait for it. Returns true if that ended the daemon's
    /// process.
    fn boundary(&mut self, generation: u32) -> bool {
        let number = self.boundaries;
        self.boundaries += 1;
        let here = self.under_way.map(|begun| (begun.step, number - begun.since));
        for n in 0..self.case.faults.len() {
            let Fault { begins, ends, .. } = self.case.faults[n];
            let due = begins == When::Boundary(number) || here.is_some_and(|(step, n)| begins == When::In(step, n));
            let over = ends == Until::Boundary(number) || here.is_some_and(|(step, n)| ends == Until::In(step, n));
            if due && self.fault_states[n] == FaultState::Scheduled {
                self.begin(n);
            } else if over && self.fault_states[n] == FaultState::On {
                self.end_fault(n);
            }
        }
        self.daemon.generation != generation
    }

    fn begin(&mut self, n: usize) {
        if self.fault_states[n] != FaultState::Scheduled {
            return;
        }
        let fault = self.case.faults[n];
        self.say(|| format!("FAULT: {}", fault.kind));
        self.quiet_since = self.world.t;
        self.settled_since = None;
        if fault.kind.is_moment() {
            self.fault_states[n] = FaultState::Over;
            return self.happen(fault);
        }
        self.fault_states[n] = FaultState::On;
        self.world.begin(fault.kind);
        match fault.ends {
            Until::For(ms) => {
                let limit = FAULTS_END.max(self.world.t + 1_000);
                self.at((self.world.t + ms).min(limit), SimEvent::End(n));
                if fault.kind == Kind::Freeze {
                    self.daemon.hangs_until = self.daemon.hangs_until.max(self.world.t + ms.min(15_000));
                    self.daemon.awake_since = self.daemon.hangs_until;
                }
            }
            Until::Boundary(_) | Until::In(..) => self.at(FAULTS_END.max(self.world.t + 1_000), SimEvent::End(n)),
            Until::Ever => {}
        }
        match fault.kind {
            Kind::ClockDrifts | Kind::ClockDriftsA => self.drift(fault.kind, fault.amount),
            Kind::Flaps => self.at(self.world.t + FLAP_EVERY, SimEvent::Flip),
            Kind::Rival => self.at(self.world.t, SimEvent::Rival),
            Kind::OperatorPauses => self.pause(true),
            _ => {}
        }
        self.check_data();
    }

    fn end_fault(&mut self, n: usize) {
        if self.fault_states[n] != FaultState::On {
            return;
        }
        self.fault_states[n] = FaultState::Over;
        let Fault { kind, amount, .. } = self.case.faults[n];
        self.say(|| format!("OVER: {kind}"));
        self.quiet_since = self.world.t;
        self.settled_since = None;
        self.world.end(kind);
        self.end_problems();
        self.forget_contradictions();
        match kind {
            Kind::ClockDrifts | Kind::ClockDriftsA => self.drift(kind, -amount),
            Kind::OperatorPauses => self.pause(false),
            Kind::PromoteHangs => self.wake_promotes(),
            Kind::Rival => self.at(self.world.t, SimEvent::Rival),
            _ => {}
        }
        self.check_data();
    }

    /// Applies an instantaneous fault.
    fn happen(&mut self, fault: Fault) {
        let kind = fault.kind;
        match kind {
            Kind::Crash | Kind::PowerLoss if self.daemon.runs => {
                self.world.faults.note_effect(kind);
                let back = self.rng.between(500, 20_000);
                self.crash(kind == Kind::PowerLoss, back);
            }
            Kind::ClockStep if self.shows(fault.amount) => {
                self.world.faults.note_effect(kind);
                self.daemon.wall += fault.amount;
            }
            Kind::LeaderKilled | Kind::LeaderStalls | Kind::LeaderCutOff => self.lose_leader(kind),
            Kind::ClockStepA => {
                self.world.faults.note_effect(kind);
                self.world.a_clock += fault.amount;
                // A clock step that is large enough to be noticed must not mask a smaller one.
                let forward = u64::try_from(fault.amount).ok().filter(|by| *by < UNNOTICED).unwrap_or(0);
                self.world.a_clock_unmeasured = Some(self.world.a_clock_unmeasured.unwrap_or(0) + forward);
            }
            Kind::OperatorDrills | Kind::OperatorSwitches => {
                self.pager.pending += 1;
                let reason = "friday".to_owned();
                let command = match kind {
                    Kind::OperatorDrills => OperatorCommand::Drill { reason },
                    _ => OperatorCommand::Switchover { reason, at_wall_ms: None, promote: false },
                };
                let act = Box::new(Act::Give(command));
                self.at(self.world.t, SimEvent::Operator { act, tries: 0 });
                self.world.faults.note_effect(kind);
            }
            Kind::OperatorMovesRoute => {
                self.world.faults.note_effect(kind);
                self.world.route[0] = RouteTarget::Elsewhere;
                self.check_state.route_moved = true;
            }
            Kind::MirrorRestarts => {
                // It returns with a new instance id, which is not blocklisted.
                let stopped = !self.world.mirror_runs || self.world.mirror_refused;
                if stopped {
                    self.world.faults.note_effect(kind);
                    (self.world.mirror_runs, self.world.mirror_refused) = (true, false);
                }
            }
            _ => {}
        }
    }

    /// Whether the daemon can notice a step of its wall clock by `amount`. Across a reboot it can only if the new boot
    /// seems older than its last record. A smaller step looks like downtime, and S8 does not cover it.
    fn shows(&self, amount: i64) -> bool {
        let Some(last) = self.daemon.journal.kept.last() else { return true };
        let booted = self.daemon.now(self.daemon.boot.1.max(self.world.t));
        let began = booted.wall_ms + amount - i64::try_from(booted.boot_ms).unwrap_or(i64::MAX);
        last.at.boot_id == booted.boot_id || began < last.at.wall_ms
    }

    /// A clock's rate changes.
    fn drift(&mut self, kind: Kind, ppm: i64) {
        let t = self.world.t;
        let drift = if kind == Kind::ClockDrifts { &mut self.daemon.drift } else { &mut self.world.a_drift };
        if drift.change(t, ppm) {
            self.world.faults.note_effect(kind);
        }
    }

    fn wake_promotes(&mut self) {
        for n in 0..self.promotes.len() {
            if self.promotes[n].hangs && self.rng.chance(50) {
                let after = self.rng.between(100, 5_000);
                self.at(self.world.t + after, SimEvent::PromoteEnds(n));
            }
        }
    }

    fn pause(&mut self, begins: bool) {
        let command = if begins {
            OperatorCommand::Pause { for_ms: None, reason: "wait".into() }
        } else {
            OperatorCommand::Resume
        };
        if begins {
            self.world.faults.note_effect(Kind::OperatorPauses);
        }
        self.pager.pending += 1;
        self.at(self.world.t, SimEvent::Operator { act: Box::new(Act::Give(command)), tries: 0 });
    }

    /// Whether everything is at rest.
    fn has_settled(&mut self) -> bool {
        let on = self.fault_states.iter().zip(&self.case.faults);
        let coming = on.filter(|(fault_state, fault)| match fault_state {
            FaultState::Scheduled => matches!(fault.begins, When::At(_)),
            FaultState::On => fault.ends != Until::Ever && !fault.kind.is_armed(),
            FaultState::Over => false,
        });
        if coming.count() > 0 || self.unsettled().is_some() {
            self.settled_since = None;
            return false;
        }
        let since = *self.settled_since.get_or_insert(self.world.t);
        self.world.t >= since + SETTLED_FOR
    }

    fn end(mut self) -> CaseResult {
        if let Some(violation) = self.check_state.violation.clone() {
            self.say(|| format!("VIOLATED {}: {}", violation.invariant, violation.what));
        }
        self.stats.close(&self.world.faults.effective, self.events, self.check_state.counts());
        CaseResult { violation: self.check_state.violation, stats: self.stats, trace: self.trace.unwrap_or_default() }
    }
}

/// A result that arrives late because the process hung is inconclusive.
fn late(what: SimEvent) -> SimEvent {
    match what {
        SimEvent::Received { generation, event } => match *event {
            Event::Read { pair, probe, observation } => {
                let observation = Observation { reading: Reading::Unknown(Reason::Late), ..observation };
                SimEvent::Received { generation, event: Box::new(Event::Read { pair, probe, observation }) }
            }
            other => SimEvent::Received { generation, event: Box::new(other) },
        },
        other => other,
    }
}
