//! A small world: the core, the checker, and what is around them.

use std::time::Duration;

use understudy_checker::{Checker, JournalEntry, Violation};
use understudy_core::{
    Command, Domain, DurablePair, Event, Failure, FenceOutcome, Finding, ImageFacts, ImagePoint, MirrorFacts, Mode,
    Now, Observation, OperatorCommand, PairId, Phase, Policy, Reading, Reason, Record, RecoveryPoint, Role, Routed,
    Site, State, Step, StepResult, StepStatus, Ticket, WitnessReport, Writers, Writes, resume, step,
};

use super::digest::{START, digest};
use super::moves::{Act, CRASH, Condition, Move, RELOAD};
use super::scope::Scope;

const DOWN: Reading = Reading::Down(Reason::Refused);
/// As long as the lease lasts after each renewal.
const LEASE_MS: u64 = 6000;

/// What is around the core, and how much has gone wrong so far.
#[derive(Debug, Clone, PartialEq)]
struct Surroundings {
    dead: bool,
    died: bool,
    heard: bool,
    /// The self-check fails.
    unfit: bool,
    newest: u64,
    /// A copy is under way.
    syncing: bool,
    /// Steps that this daemon has started and whose result is pending. Steps of a crashed daemon report nothing.
    sent: Vec<(u32, Step)>,
    /// The pair and step that failed first: it may continue failing.
    failing: Option<(u32, Step)>,
    /// Seconds that went by while somebody else was to make the next move.
    waited: u8,
    /// The set of faults so far.
    faults: u32,
}

/// A world at one moment.
#[derive(Clone)]
pub struct World {
    state: State,
    checker: Checker,
    pub now: Now,
    around: Surroundings,
    /// What was journaled by the last move.
    pub records: Vec<(Now, Record)>,
    /// What was broken by it.
    pub violation: Option<Violation>,
}

impl World {
    /// A healthy world after a few seconds of probing.
    pub fn new(scope: &Scope) -> Self {
        let around = Surroundings {
            dead: false,
            died: false,
            heard: scope.witnessed,
            unfit: false,
            newest: 9,
            syncing: false,
            sent: vec![],
            failing: None,
            waited: 0,
            faults: 0,
        };
        let state = State::new(&scope.policy, START);
        let mut world =
            Self { state, checker: Checker::default(), now: START, around, records: vec![], violation: None };
        world.start(scope);
        for pair in 0..count(scope) {
            world.event(scope, Event::ClockCompared { pair: PairId(pair), error_ms: 500 });
        }
        (0..5).for_each(|_| world.second(scope, Condition::Calm));
        // A second snapshot, so that there is one before the newest.
        world.second(scope, Condition::Advance);
        world.judge();
        world
    }

    /// The digest that identifies this state.
    pub fn digest(&self) -> u128 {
        digest(self.now, &[&self.state.without_alerts(), &self.checker.without_counters(), &self.around])
    }

    /// The invariants that were checked by the last move, and how often.
    pub fn judged(&self) -> understudy_checker::Counts {
        self.checker.counts()
    }

    pub fn faults(&self) -> u32 {
        self.around.faults.count_ones()
    }

    fn durable(&self, pair: u32) -> &DurablePair {
        self.state.durable(PairId(pair)).expect("the pair is in the policy")
    }

    /// The same world without what the last move journaled.
    pub fn forgetting(self) -> Self {
        Self { records: vec![], ..self }
    }

    /// What may happen next.
    pub fn moves(&self, scope: &Scope) -> Vec<Move> {
        let mut moves = Vec::new();
        for act in self.conditions(scope).into_iter().map(Act::Second).chain([Act::Moment, Act::Restart, Act::Reload]) {
            moves.push(Move { pair: 0, act, crashes_after: None });
        }
        for pair in 0..count(scope) {
            moves.extend(self.acts(pair).into_iter().map(|act| Move { pair, act, crashes_after: None }));
        }
        let patient = self.around.waited < scope.patience || !self.others_turn();
        moves.retain(|one| self.may(scope, *one) && (patient || !is_waiting(one.act)));
        moves
    }

    /// Whether nothing will happen by itself: each pair waits for a step's end, for an operator, or for A to die.
    fn others_turn(&self) -> bool {
        let mut pairs = (0..).map_while(|n| Some((n, self.state.durable(PairId(n))?)));
        pairs.all(|(n, pair)| match pair.open_run() {
            None => !self.around.died || pair.request.is_some() || pair.role == Role::AtLocal,
            Some(run) => {
                let outside = run.running().any(|(step, ..)| self.around.sent.contains(&(n, step)));
                outside || pair.request.is_some() || pair.pause.is_some() || run.stuck().next().is_some()
            }
        })
    }

    /// Each kind of fault once in a case, and no more of them than the scope has. A step that has failed may continue failing.
    fn may(&self, scope: &Scope, one: Move) -> bool {
        let again = matches!(one.act, Act::Failed(step, _) if self.around.failing == Some((one.pair, step)));
        one.act.fault().is_none_or(|fault| again || self.may_happen(scope, fault))
    }

    fn may_happen(&self, scope: &Scope, fault: u32) -> bool {
        self.around.faults & (1 << fault) == 0 && self.faults() < scope.faults
    }

    /// Whether the daemon may die here.
    pub fn may_die(&self, scope: &Scope) -> bool {
        self.may_happen(scope, CRASH)
    }

    fn conditions(&self, scope: &Scope) -> Vec<Condition> {
        let mut conditions = vec![
            Condition::Calm,
            Condition::Unsure,
            Condition::Doubt,
            Condition::Stall,
            Condition::Jump,
            Condition::LeaseLost,
            Condition::LeaseAcquired,
        ];
        conditions.extend([Condition::NotReady, Condition::Unfit]);
        if self.around.dead {
            conditions.extend([Condition::Returns, Condition::Blip]);
        } else if !self.around.died {
            conditions.push(Condition::Dies);
        }
        if scope.policy.pairs[0].plan.mirrored {
            conditions.push(Condition::Syncs);
            conditions.extend(self.around.dead.then_some(Condition::Advance));
        }
        if scope.policy.pairs[0].plan.standing_fence && self.durable(0).role != Role::AtRemote {
            conditions.push(Condition::Writable);
        }
        if self.around.heard {
            conditions.extend([Condition::WitnessAlive, Condition::WitnessSilent]);
        }
        conditions
    }

    fn acts(&self, pair: u32) -> Vec<Act> {
        let durable = self.durable(pair);
        let mut acts = vec![Act::Pause, Act::Rest, Act::Force];
        if durable.pause.is_some() {
            acts.push(Act::Resume);
        }
        if durable.request.is_some() {
            acts.extend([Act::Approve { unfenced: true }, Act::Approve { unfenced: false }, Act::Deny]);
        }
        if durable.blocked_until_wall_ms.is_some() {
            acts.push(Act::Unblock);
        }
        let Some(run) = durable.open_run() else {
            acts.extend(self.around.died.then_some(Act::Failover));
            return acts;
        };
        acts.push(Act::Abandon);
        if run.stuck().next().is_some() {
            acts.push(Act::Retry);
        }
        acts.extend(run.stuck().map(Act::Skip));
        for (step, ..) in run.running().filter(|(step, ..)| self.around.sent.contains(&(pair, *step))) {
            acts.push(Act::Done(step));
            acts.extend([Failure::Unknown, Failure::Permanent].map(|failure| Act::Failed(step, failure)));
            if step == Step::Promote {
                acts.push(Act::Failed(step, Failure::NotBegun));
            }
            if step == Step::Fence {
                acts.push(Act::Fenced);
            }
        }
        acts
    }

    /// The world after `one`.
    pub fn after(&self, scope: &Scope, one: Move) -> Self {
        let mut world = self.clone();
        world.checker = world.checker.without_counters();
        world.records.clear();
        if is_waiting(one.act) && self.others_turn() {
            world.around.waited += 1;
        }
        let faults = one.act.fault().into_iter().chain(one.crashes_after.map(|_| CRASH));
        world.around.faults |= faults.fold(0, |set, fault| set | 1 << fault);
        if let Act::Failed(step, _) = one.act {
            world.around.failing = Some((one.pair, step));
        }
        world.act(scope, one);
        if let Some(written) = one.crashes_after {
            world.die(scope, self, usize::from(written));
        }
        world.judge();
        world.judge_idleness(scope, self, one);
        world
    }

    fn act(&mut self, scope: &Scope, one: Move) {
        let request = self.durable(one.pair).request.as_ref().map(|request| request.id.clone());
        let run = self.durable(one.pair).open_run().map(|run| run.id.clone());
        let reason = || "so".to_owned();
        let command = match (one.act, request, run) {
            (Act::Second(condition), ..) => return self.second(scope, condition),
            (Act::Moment, ..) => {
                self.now = self.now + Duration::from_secs(1);
                return;
            }
            (Act::Restart, ..) => return self.start(scope),
            (Act::Reload, ..) => return self.reload(scope),
            (Act::Approve { unfenced }, Some(request), _) => OperatorCommand::Approve {
                request,
                accept_unfenced: unfenced.then(reason),
                accept_loss_ms: None,
                reason: None,
                accept_doubts: Vec::new(),
            },
            (Act::Deny, Some(request), _) => OperatorCommand::Deny { request, reason: reason(), for_ms: None },
            (Act::Failover | Act::Force, ..) => {
                let force = one.act == Act::Force;
                OperatorCommand::Failover {
                    force,
                    reason: reason(),
                    accept_unfenced: None,
                    accept_loss_ms: None,
                    accept_doubts: Vec::new(),
                }
            }
            (Act::Pause | Act::Rest, ..) => {
                OperatorCommand::Pause { for_ms: (one.act == Act::Rest).then_some(2000), reason: reason() }
            }
            (Act::Resume, ..) => OperatorCommand::Resume,
            (Act::Unblock, ..) => OperatorCommand::Unblock,
            (Act::Abandon, _, Some(run)) => OperatorCommand::Abandon { run, reason: reason() },
            (Act::Retry, _, Some(run)) => OperatorCommand::Retry { run, step: None, accept_doubts: Vec::new() },
            (Act::Skip(step), _, Some(run)) => OperatorCommand::Skip { run, step, reason: reason() },
            (Act::Done(step), ..) => return self.end(scope, one.pair, step, self.done(one.pair, step)),
            (Act::Fenced, ..) => {
                let outcome = FenceOutcome::Confirmed { how: "off".into(), at_wall_ms: self.now.wall_ms };
                return self.end(scope, one.pair, Step::Fence, done(Finding::Fence(outcome)));
            }
            (Act::Failed(step, failure), ..) => {
                return self.end(
                    scope,
                    one.pair,
                    step,
                    StepResult::Failed { fault: None, failure, message: "it failed".into() },
                );
            }
            (Act::Approve { .. } | Act::Deny | Act::Abandon | Act::Retry | Act::Skip(_), ..) => return,
        };
        let (pair, by, ticket) = (PairId(one.pair), "anna".to_owned(), Ticket(1));
        self.event(scope, Event::Commanded { pair, by, command, ticket });
    }

    fn done(&self, pair: u32, step: Step) -> StepResult {
        done(match step {
            Step::Fence => Finding::Fence(FenceOutcome::Unconfirmed { why: "no answer".into() }),
            Step::ConsistencyPoint => Finding::Mirror(self.facts()),
            Step::Clone => {
                let point = |point| ImagePoint::cloned("rbd/data".into(), point);
                Finding::Cloned(self.durable(pair).point.into_iter().map(point).collect())
            }
            Step::Verify => Finding::Nonce("nonce".into()),
            _ => Finding::Nothing,
        })
    }

    fn end(&mut self, scope: &Scope, pair: u32, step: Step, result: StepResult) {
        let Some(run) = self.durable(pair).open_run() else { return };
        let Some(StepStatus::Running { attempt, .. }) = run.entry(step).map(|entry| entry.status.clone()) else {
            return;
        };
        let run = run.id.clone();
        self.around.sent.retain(|sent| *sent != (pair, step));
        self.event(scope, Event::StepEnded { pair: PairId(pair), run, step, attempt, result });
    }

    fn second(&mut self, scope: &Scope, condition: Condition) {
        match condition {
            Condition::Dies => (self.around.dead, self.around.died) = (true, true),
            Condition::Returns => self.around.dead = false,
            Condition::Advance => self.around.newest += 1,
            Condition::WitnessSilent => self.around.heard = false,
            Condition::Syncs => self.around.syncing = true,
            Condition::Unfit => self.around.unfit = true,
            _ => {}
        }
        self.now = self.now + Duration::from_secs(if condition == Condition::Stall { 3 } else { 1 });
        if condition == Condition::Jump {
            self.now.wall_ms += 10_000;
        }
        self.event(scope, Event::Tick);
        let fit = if self.around.unfit || condition == Condition::Doubt { DOWN } else { Reading::Up };
        self.event(scope, Event::SelfRead { check: 0, observation: self.observe(fit) });
        for pair in 0..count(scope) {
            self.probe(scope, pair, condition);
        }
        self.event(scope, Event::Tick);
    }

    fn probe(&mut self, scope: &Scope, n: u32, condition: Condition) {
        let (pair, started_ms) = (PairId(n), self.now.boot_ms);
        let until_ms = (condition != Condition::LeaseLost).then_some(started_ms + LEASE_MS);
        let epoch = (condition == Condition::LeaseAcquired).then(|| self.durable(n).epoch + 1);
        self.event(scope, Event::Lease { pair, until_ms, holder: None, epoch });
        let missing = if condition == Condition::NotReady { vec!["a Secret".to_owned()] } else { vec![] };
        self.event(scope, Event::Readiness { pair, missing });
        let rules = &scope.policy.pairs[n as usize];
        for (probe, known) in (0..).zip(&rules.probes).filter(|(_, known)| known.votes) {
            let reading = match condition {
                Condition::Blip if known.name == "disk" => Reading::Up,
                Condition::Unsure if known.name == "disk" => Reading::Unknown(Reason::Tls),
                _ if self.around.dead && known.site == Site::Remote => DOWN,
                _ => Reading::Up,
            };
            self.event(scope, Event::Read { pair, probe, observation: self.observe(reading) });
        }
        let mirror = rules.probes.iter().position(|probe| !probe.votes).and_then(|at| u16::try_from(at).ok());
        if let Some(probe) = mirror {
            self.event(scope, Event::MirrorRead { pair, probe, started_ms, facts: self.facts() });
        }
        let report = self.report(condition);
        self.event(scope, Event::WitnessRead { pair, witness: 0, started_ms, report, speaker: None });
        if condition == Condition::Writable {
            self.read_second_writer(scope, pair);
        }
    }

    /// Both sites take writes. If the old site is fenced for it, the fence holds.
    fn read_second_writer(&mut self, scope: &Scope, pair: PairId) {
        let writers = Writers { remote: Writes::Accepted, local: Writes::Accepted, route: Routed::Here };
        self.event(scope, Event::WritersRead { pair, started_ms: self.now.boot_ms, writers });
        if self.records.iter().any(|(_, record)| matches!(record, Record::RefenceBegun { .. })) {
            let outcome = FenceOutcome::Confirmed { how: "read-only".into(), at_wall_ms: self.now.wall_ms };
            self.event(scope, Event::Refenced { pair, outcome });
        }
    }

    fn report(&self, condition: Condition) -> WitnessReport {
        let sees = |reading| WitnessReport::Sees {
            domains: vec![(Domain::Service, reading), (Domain::ControlPlane, reading)],
        };
        match self.around {
            _ if condition == Condition::WitnessAlive => sees(Reading::Up),
            Surroundings { heard: false, .. } => WitnessReport::Absent { why: "silent".into() },
            Surroundings { dead: true, .. } => sees(DOWN),
            Surroundings { .. } => sees(Reading::Up),
        }
    }

    fn facts(&self) -> MirrorFacts {
        // A takes a snapshot each second. The first ones seen predate this world.
        let source_ms = 1000 * i64::try_from(self.around.newest).unwrap_or(0) - 20_000;
        let image = ImageFacts {
            newest_complete: Some(self.around.newest),
            syncing: self.around.syncing.then_some(self.around.newest + 1),
            source_time_ms: Some(START.wall_ms + source_ms),
            recovery: Some(RecoveryPoint { taken_ms: START.wall_ms + source_ms }),
            ..ImageFacts::named("rbd/data".into())
        };
        MirrorFacts { images: vec![image] }
    }

    fn observe(&self, reading: Reading) -> Observation {
        Observation { reading, started_ms: self.now.boot_ms, latency_ms: 0, detail: None }
    }

    /// The daemon starts, from what is on disk.
    fn start(&mut self, scope: &Scope) {
        let snapshot = self.state.snapshot(self.rules(scope));
        self.start_from(scope, vec![(self.now, snapshot)]);
    }

    fn start_from(&mut self, scope: &Scope, records: Vec<(Now, Record)>) {
        let rules = self.rules(scope);
        let state = State::restore(rules, records, self.now);
        let config_digest = rules.config_digest.clone();
        self.records.push((self.now, Record::Started { version: "small".into(), config_digest }));
        let (state, commands) = resume(rules, state, self.now);
        self.state = state;
        self.around.sent.clear();
        self.keep(commands);
    }

    /// The current policy.
    fn rules<'a>(&self, scope: &'a Scope) -> &'a Policy {
        if self.around.faults & (1 << RELOAD) == 0 { &scope.policy } else { &scope.observing }
    }

    fn reload(&mut self, scope: &Scope) {
        let state = std::mem::replace(&mut self.state, State::new(&scope.policy, self.now));
        let state = state.reload(&scope.policy, &scope.observing, self.now);
        let (state, commands) = resume(&scope.observing, state, self.now);
        self.state = state;
        self.keep(commands);
    }

    /// The daemon dies with the first `written` records of this move on disk, and starts from them.
    fn die(&mut self, scope: &Scope, before: &World, written: usize) {
        self.records.truncate(written);
        let mut records = vec![(before.now, before.state.snapshot(before.rules(scope)))];
        records.extend(self.records.iter().cloned());
        self.start_from(scope, records);
        // After this start the lease is the first event; after `Act::Restart` a tick is.
        for n in 0..count(scope) {
            let until_ms = Some(self.now.boot_ms + LEASE_MS);
            self.event(scope, Event::Lease { pair: PairId(n), until_ms, holder: None, epoch: None });
        }
    }

    fn event(&mut self, scope: &Scope, event: Event) {
        let state = std::mem::replace(&mut self.state, State::new(&scope.policy, self.now));
        let (state, commands) = step(self.rules(scope), state, event, self.now);
        self.state = state;
        self.keep(commands);
    }

    fn keep(&mut self, commands: Vec<Command>) {
        for command in commands {
            match command {
                Command::Journal(record) => self.records.push((self.now, record)),
                Command::RunStep { pair, input } if !self.around.sent.contains(&(pair.0, input.step)) => {
                    self.around.sent.push((pair.0, input.step));
                }
                _ => {}
            }
        }
    }

    fn judge(&mut self) {
        for (seq, (at, record)) in (1..).zip(&self.records) {
            let seen = JournalEntry { seq, at: *at, record: record.clone() };
            if let Err(violation) = self.checker.see(&seen) {
                self.violation = Some(violation);
                return;
            }
        }
    }

    /// A run that waits for nothing while time passes is stuck (L2).
    fn judge_idleness(&mut self, scope: &Scope, before: &World, one: Move) {
        // In `observe`, an open run waits for an operator to change the mode.
        let is_held = self.rules(scope).pairs.iter().all(|rules| rules.mode == Mode::Observe);
        if one.act != Act::Second(Condition::Calm) || !self.records.is_empty() || self.violation.is_some() || is_held {
            return;
        }
        let pairs = (0..).map_while(|n| self.state.durable(PairId(n)).zip(before.state.durable(PairId(n))));
        let idle = pairs.clone().find(|(now, then)| waits_for_nothing(now) && waits_for_nothing(then));
        if let Some((pair, _)) = idle
            && !self.brings_back_soon(scope, pair)
            && !pairs.clone().any(|(other, _)| has_the_mirror(other) && !waits_for_nothing(other))
        {
            let run = pair.open_run().map(|run| run.id.to_string()).unwrap_or_default();
            let what = format!("run {run} is open, waits for nothing, and nothing happens");
            self.violation = Some(Violation { invariant: understudy_checker::Invariant::L2, seq: 0, what });
        }
    }

    /// A rollback waits one lease margin for a quiesce that may still land, and then continues by itself (S6).
    fn brings_back_soon(&self, scope: &Scope, pair: &DurablePair) -> bool {
        let goes_back = pair.open_run().is_some_and(|run| matches!(run.phase, Phase::RollingBack { .. }));
        let margin = scope.policy.pairs.iter().map(|rules| rules.plan.lease_margin).max().unwrap_or_default();
        let mut later = self.clone();
        let goes_on = |(_, record): &(Now, Record)| matches!(record, Record::Intent { .. } | Record::RunEnded { .. });
        goes_back
            && (0..=margin.as_secs()).any(|_| {
                later.second(scope, Condition::Calm);
                later.records.iter().any(goes_on)
            })
    }
}

/// Whether the move counts as waiting. The second in which A goes down and the one without readings do not count, so
/// that even a case without waiting covers decisions right after a limit.
fn is_waiting(act: Act) -> bool {
    matches!(act, Act::Second(_)) && act != Act::Second(Condition::Dies)
}

/// Whether the shared rbd-mirror is stopped or being restarted for this pair. The other pairs wait for it.
fn has_the_mirror(pair: &DurablePair) -> bool {
    pair.open_run().is_some_and(|run| run.was_begun(Step::Quiesce) && !run.is_over(Step::MirrorBack))
}

fn waits_for_nothing(pair: &DurablePair) -> bool {
    let Some(run) = pair.open_run() else { return false };
    // A prepared standby waits for an approval, or for the other site.
    if run.is_preparing() && run.ready_at().is_some() {
        return false;
    }
    let waits = |status: &StepStatus| {
        matches!(status, StepStatus::Running { .. } | StepStatus::Waiting { .. } | StepStatus::Stuck { .. })
    };
    let ended = matches!(run.phase, Phase::Ended { .. });
    let busy = run.steps.iter().any(|entry| waits(&entry.status));
    !ended && !busy && pair.pause.is_none() && pair.request.is_none()
}

fn done(finding: Finding) -> StepResult {
    StepResult::Done { detail: "done".into(), finding }
}

fn count(scope: &Scope) -> u32 {
    u32::try_from(scope.policy.pairs.len()).unwrap_or(0)
}
