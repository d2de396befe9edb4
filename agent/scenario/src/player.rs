//! Plays a scenario with the real core and simulated time.
//!
//! Input: a [`Scenario`]. Output: [`Played`], with the failed expectations and a [`Chart`]. The player simulates the
//! daemon around the core (probes, lease, readiness, steps, restart from the journal), and decides nothing.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use understudy_core::{
    Command, Event, Notice, Now, Observation, PageKind, PairId, PairView, Policy, Reading, Reason, Record,
    RecoveryPoint, Refusal, State, StepInput, StepResult, Ticket, Verdict, WitnessReport, millis, resume, signed, step,
};
use understudy_words::records::sentence;
use understudy_words::sites::Sites;

use crate::chart::Chart;
use crate::expect::Actual;
use crate::scenario::{Change, CommandEntry, Expectation, Lease, Moment, Scenario};
use crate::values::{AT_ONCE, DaemonFault, STEP};
use crate::world::{World, equal_copies};

const TICK_MS: u64 = 250;
const READINESS_MS: u64 = 10_000;
/// The duration of a lease. It is renewed four times within this period.
const LEASE_MS: u64 = 30_000;
/// How long a recovery point takes.
const POINT: Duration = Duration::from_secs(1);
/// The delay of requested readings. One that begins in the same millisecond as the request would not count.
const ASKED_MS: u64 = 2;
/// When the simulated machine was booted.
const BOOTED_MS: u64 = 1_000_000;
/// Noon of the first day of 2026, UTC.
const NOON_MS: i64 = 1_767_268_800_000;

/// A failed expectation.
#[derive(Debug, Clone, PartialEq, Eq, serde::Serialize)]
pub struct Failure {
    /// Its line in the file.
    pub line: u64,
    /// When, in milliseconds from 0s.
    pub at_ms: i64,
    /// What was expected.
    pub expected: String,
    /// What was found.
    pub found: String,
}

/// A change of the verdict.
#[derive(Debug, Clone, PartialEq, Eq, serde::Serialize)]
pub struct VerdictChange {
    /// When, in milliseconds from 0s.
    pub at_ms: i64,
    /// The pair.
    pub pair: String,
    /// The new verdict.
    pub verdict: Verdict,
    /// The cause of the change.
    pub cause: String,
}

/// The result of playing a scenario.
#[derive(Debug, Clone)]
pub struct Played {
    /// The failed expectations, in time order.
    pub failures: Vec<Failure>,
    /// Every change of a verdict from 0s on.
    pub verdicts: Vec<VerdictChange>,
    /// What was seen.
    pub chart: Chart,
    /// Messages of records and notices, with their time from 0s.
    pub transcript: Vec<(i64, String)>,
    /// The positions in `transcript` of the many lines about rounds and gates. The chart shows their result.
    pub routine: BTreeSet<usize>,
    /// How many events the core took.
    pub events: u64,
}

/// Plays `story` from its beginning to its end.
#[must_use]
pub fn play(scenario: &Scenario) -> Played {
    Player::new(scenario).play()
}

/// What is read regularly.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Poll {
    SelfCheck(usize),
    Probe(usize, usize),
    Witness(usize, usize),
    Ready(usize),
    Clock(usize),
    Lease(usize),
}

enum Action {
    Moment(usize),
    Next(usize),
    Start,
    Poll { poll: Poll, again: bool, schedule: u32 },
    Arrive { event: Event, generation: u32 },
    Tick,
    Judge(usize),
}

impl Action {
    /// Within one millisecond, changes are applied first and expectations are checked last.
    fn rank(&self) -> u8 {
        match self {
            Action::Moment(_) => 0,
            Action::Start => 1,
            Action::Poll { .. } => 2,
            Action::Arrive { .. } => 3,
            Action::Tick => 4,
            Action::Next(_) | Action::Judge(_) => 5,
        }
    }
}

struct Player<'a> {
    scenario: &'a Scenario,
    policy: Policy,
    state: Option<State>,
    world: World,
    boot_ms: u64,
    /// How far the wall clock was moved.
    jumped_ms: i64,
    queue: BTreeMap<(u64, u8, u64), Action>,
    queued: u64,
    schedule: u32,
    generation: u32,
    /// The daemon does not run until then.
    stalled_until_ms: u64,
    held: Vec<bool>,
    journal: Vec<(Now, Record)>,
    sites: Sites,
    paged: Vec<Vec<PageKind>>,
    wrote: Vec<bool>,
    answers: BTreeMap<Ticket, Result<String, Refusal>>,
    tickets: u64,
    /// Which of `never` were met already.
    met: Vec<bool>,
    out: Played,
}

impl<'a> Player<'a> {
    fn new(scenario: &'a Scenario) -> Self {
        let policy = scenario.policy.clone();
        let now = now_at(BOOTED_MS, 0);
        let pairs = policy.pairs.len();
        Self {
            scenario,
            world: World::healthy(&policy, now),
            state: None,
            boot_ms: BOOTED_MS,
            jumped_ms: 0,
            queue: BTreeMap::new(),
            queued: 0,
            schedule: 0,
            generation: 0,
            stalled_until_ms: 0,
            held: vec![false; pairs],
            journal: vec![],
            sites: Sites::of(&policy),
            paged: vec![vec![]; pairs],
            wrote: vec![false; pairs],
            answers: BTreeMap::new(),
            tickets: 0,
            met: vec![false; scenario.never.len()],
            out: Played {
                failures: vec![],
                verdicts: vec![],
                chart: Chart::new(scenario),
                transcript: vec![],
                routine: BTreeSet::new(),
                events: 0,
            },
            policy,
        }
    }

    fn play(mut self) -> Played {
        self.push(BOOTED_MS, Action::Start);
        self.push(BOOTED_MS, Action::Tick);
        self.schedule_readings();
        for (n, moment) in self.scenario.moments.iter().enumerate() {
            let at = self.boot_of(moment.at);
            // Entries with the same time are applied in order, and each is checked before the next.
            let follows = n.checked_sub(1).is_some_and(|before| self.scenario.moments[before].at == moment.at);
            self.push(at, if follows { Action::Next(n) } else { Action::Moment(n) });
            self.push(at, Action::Judge(n));
        }
        let end = self.boot_of(self.scenario.until);
        while let Some(((at, ..), what)) = self.queue.pop_first() {
            if at > end {
                break;
            }
            self.boot_ms = at;
            self.happen(what);
        }
        self.out.failures.sort_by_key(|failure| (failure.at_ms, failure.line));
        self.out
    }

    fn boot_of(&self, at: Duration) -> u64 {
        BOOTED_MS + millis(self.scenario.healthy_before) + millis(at)
    }

    /// Milliseconds from 0s.
    fn at_ms(&self) -> i64 {
        signed(self.boot_ms) - signed(self.boot_of(Duration::ZERO))
    }

    fn now(&self) -> Now {
        now_at(self.boot_ms, self.jumped_ms)
    }

    fn push(&mut self, at_ms: u64, what: Action) {
        self.queued += 1;
        self.queue.insert((at_ms, what.rank(), self.queued), what);
    }

    /// Starts all periodic readings, each at its scheduled time.
    fn schedule_readings(&mut self) {
        self.schedule += 1;
        let mut polls: Vec<Poll> = (0..self.policy.self_checks.len()).map(Poll::SelfCheck).collect();
        for pair in 0..self.policy.pairs.len() {
            polls.extend(self.polls_of(pair));
            polls.extend([Poll::Ready(pair), Poll::Clock(pair)]);
        }
        for poll in polls {
            let at = self.boot_ms.next_multiple_of(self.period_ms(poll));
            self.push(at, Action::Poll { poll, again: true, schedule: self.schedule });
        }
    }

    fn polls_of(&self, pair: usize) -> Vec<Poll> {
        let rules = &self.policy.pairs[pair];
        let probes = (0..rules.probes.len()).map(|probe| Poll::Probe(pair, probe));
        probes.chain((0..rules.witnesses.len()).map(|witness| Poll::Witness(pair, witness))).collect()
    }

    fn period_ms(&self, poll: Poll) -> u64 {
        let period = match poll {
            Poll::SelfCheck(check) => self.policy.self_checks[check].period,
            Poll::Probe(pair, probe) => self.policy.pairs[pair].probes[probe].period,
            Poll::Witness(pair, witness) => self.policy.pairs[pair].witnesses[witness].period,
            Poll::Clock(_) => Duration::from_secs(5),
            Poll::Ready(_) => Duration::from_millis(READINESS_MS),
            Poll::Lease(_) => Duration::from_millis(LEASE_MS / 4),
        };
        millis(period).max(1)
    }

    fn happen(&mut self, what: Action) {
        match what {
            Action::Moment(n) | Action::Next(n) => self.moment(n),
            Action::Start => self.start(),
            Action::Poll { poll, again, schedule } if schedule == self.schedule => self.poll(poll, again),
            Action::Arrive { event, generation } if generation == self.generation => self.arrive(event, generation),
            Action::Poll { .. } | Action::Arrive { .. } => {}
            Action::Tick => {
                self.push(self.boot_ms + TICK_MS, Action::Tick);
                if self.runs() {
                    self.take(Event::Tick);
                }
            }
            Action::Judge(n) => self.check_expectations(n),
        }
    }

    fn runs(&self) -> bool {
        self.state.is_some() && self.boot_ms >= self.stalled_until_ms
    }

    /// The daemon starts: it reads its journal and resumes.
    fn start(&mut self) {
        self.resume(State::restore(&self.policy, self.journal.iter().map(|(at, record)| (*at, record)), self.now()));
    }

    fn resume(&mut self, state: State) {
        let (state, commands) = resume(&self.policy, state, self.now());
        self.state = Some(state);
        self.carry_out(commands);
    }

    fn moment(&mut self, n: usize) {
        let scenario = self.scenario;
        let moment: &Moment = &scenario.moments[n];
        for change in &moment.changes {
            let now = self.now();
            self.world.change(&self.policy, change, now);
            match change {
                Change::WallClock(ms) => self.jumped_ms += ms,
                Change::Daemon(DaemonFault::Stalls(time)) => self.stalled_until_ms = self.boot_ms + millis(*time),
                Change::Daemon(DaemonFault::Restarts(after)) => {
                    self.state = None;
                    self.generation += 1;
                    self.held.fill(false);
                    self.push(self.boot_ms + millis(*after), Action::Start);
                }
                Change::Reload(policy) => self.reload(policy),
                _ => {}
            }
        }
        for entry in &moment.commands {
            self.send_command(entry);
        }
    }

    /// Readings and the lease are restarted, as in the daemon.
    fn reload(&mut self, policy: &Policy) {
        let now = self.now();
        self.world.reload_policy(&self.policy, policy, now);
        let before = std::mem::replace(&mut self.policy, policy.clone());
        self.schedule_readings();
        self.held.fill(false);
        if let Some(state) = self.state.take() {
            self.resume(state.reload(&before, &self.policy, now));
        }
    }

    fn send_command(&mut self, entry: &CommandEntry) {
        let answer = if self.runs() {
            self.tickets += 1;
            let ticket = Ticket(self.tickets);
            self.take(Event::Commanded {
                pair: entry.pair,
                by: entry.by.clone(),
                command: entry.command.clone(),
                ticket,
            });
            self.answers.remove(&ticket).unwrap_or_else(|| Err(Refusal::new("no answer")))
        } else {
            Err(Refusal::new("the daemon is not running"))
        };
        let (expected, found) = match (&entry.refused, answer) {
            (None, Ok(_)) => return,
            (Some(part), Err(refusal)) if crate::expect::says(&refusal.why, part) => return,
            (None, Err(refusal)) => ("the command is accepted".to_owned(), format!("refused: {}", refusal.why)),
            (Some(part), Err(refusal)) => (format!("refused: {part:?}"), format!("refused: {}", refusal.why)),
            (Some(part), Ok(answer)) => (format!("refused: {part:?}"), format!("accepted: {answer}")),
        };
        let at_ms = self.at_ms();
        self.out.failures.push(Failure { line: entry.line, at_ms, expected, found });
    }

    /// One periodic reading. There is none while the daemon is down, and one during a stall is late.
    fn poll(&mut self, poll: Poll, again: bool) {
        if again {
            let at = self.boot_ms + self.period_ms(poll);
            self.push(at, Action::Poll { poll, again, schedule: self.schedule });
        }
        if self.state.is_none() {
            return;
        }
        if self.boot_ms < self.stalled_until_ms {
            if let Some(late) = late(poll, self.boot_ms) {
                self.push(self.stalled_until_ms, Action::Arrive { event: late, generation: self.generation });
            }
            return;
        }
        if let Some((event, after)) = self.read(poll) {
            self.push(self.boot_ms + millis(after), Action::Arrive { event, generation: self.generation });
        }
    }

    fn read(&mut self, poll: Poll) -> Option<(Event, Duration)> {
        let now = self.now();
        let started_ms = self.boot_ms;
        let seen = |reading, after: Duration| Observation {
            reading,
            started_ms,
            latency_ms: u32::try_from(after.as_millis()).unwrap_or(u32::MAX),
            detail: None,
        };
        match poll {
            Poll::SelfCheck(check) => {
                let (reading, after) = self.world.read_self_check(check, self.policy.self_checks[check].timeout)?;
                Some((Event::SelfRead { check: number(check), observation: seen(reading, after) }, after))
            }
            Poll::Probe(pair, probe) => {
                let rules = &self.policy.pairs[pair];
                let rule = &rules.probes[probe];
                let (reading, after) = self.world.read_probe(pair, probe, rule.timeout)?;
                let id = pair_id(pair);
                let number = number(probe);
                let event = if rule.votes {
                    Event::Read { pair: id, probe: number, observation: seen(reading, after) }
                } else {
                    let facts = self.world.mirror(pair, rules, now);
                    Event::MirrorRead { pair: id, probe: number, started_ms, facts }
                };
                Some((event, after))
            }
            Poll::Witness(pair, witness) => {
                let report = self.world.witness_report(pair, witness);
                let witness = number(witness);
                Some((Event::WitnessRead { pair: pair_id(pair), witness, started_ms, report, speaker: None }, AT_ONCE))
            }
            Poll::Ready(pair) => {
                Some((Event::Readiness { pair: pair_id(pair), missing: self.world.missing(pair) }, AT_ONCE))
            }
            Poll::Clock(pair) => {
                let error_ms = self.world.clock_error_ms(pair, &self.policy.pairs[pair])?;
                Some((Event::ClockCompared { pair: pair_id(pair), error_ms }, AT_ONCE))
            }
            Poll::Lease(pair) => {
                let (until_ms, holder) = match self.world.lease(pair) {
                    Lease::Ours => (Some(self.boot_ms + LEASE_MS), None),
                    Lease::Lost => (None, None),
                    Lease::Of(holder) => (None, Some(holder.clone())),
                };
                Some((Event::Lease { pair: pair_id(pair), until_ms, holder, epoch: None }, AT_ONCE))
            }
        }
    }

    fn arrive(&mut self, event: Event, generation: u32) {
        if self.boot_ms < self.stalled_until_ms {
            self.push(self.stalled_until_ms, Action::Arrive { event: mark_late(event), generation });
        } else if self.state.is_some() {
            if let Event::StepEnded { pair, step, result: StepResult::Done { .. }, .. } = &event {
                self.world.carried_out(pair.at(), &self.policy.pairs[pair.at()], *step);
            }
            self.take(event);
        }
    }

    fn take(&mut self, event: Event) {
        let Some(state) = self.state.take() else { return };
        self.out.events += 1;
        let every_second = matches!(event, Event::Tick) && self.boot_ms.is_multiple_of(1000);
        let (state, commands) = step(&self.policy, state, event, self.now());
        self.state = Some(state);
        if !commands.is_empty() {
            self.carry_out(commands);
            self.observe();
        } else if every_second && !self.scenario.never.is_empty() {
            self.observe();
        }
    }

    fn carry_out(&mut self, commands: Vec<Command>) {
        for command in commands {
            match command {
                Command::Journal(record) => self.append_record(record),
                Command::ProbeNow { pair } => self.probe_now(pair.at()),
                Command::OverlapProbes { pair } => self.overlap(pair.at()),
                // Every switch of a scenario is read back.
                Command::ReadPublicName { .. } => {}
                Command::ReadWriters { pair, .. } => {
                    let writers = self.world.writers(pair.at(), &self.policy.pairs[pair.at()]);
                    self.soon(Event::WritersRead { pair, started_ms: self.boot_ms, writers }, AT_ONCE);
                }
                Command::Refence { pair, .. } => {
                    let outcome = self.world.refence(pair.at(), self.now());
                    self.soon(Event::Refenced { pair, outcome }, STEP);
                }
                Command::HoldLease { pair } => self.hold_lease(pair.at()),
                Command::RunStep { pair, input } => self.run_step(pair.at(), &input),
                Command::Notify { pair, notice } => self.notify(pair.as_ref().map(|pair| pair.as_str()), notice),
                Command::TakePoint { pair, point, .. } => self.take_point(pair, point),
                Command::Answer { ticket, answer } => {
                    drop(self.answers.insert(ticket, answer.map(|accepted| accepted.text)))
                }
                Command::CompareCopy { pair, input } => {
                    let results = equal_copies(*input, self.now());
                    self.soon(Event::CopyCompared { pair, results }, AT_ONCE);
                }
                // No copy of a scenario differs, and it has no older points.
                Command::RepairCopy { .. }
                | Command::RevokeWrites { .. }
                | Command::MeasurePoints { .. }
                | Command::Ack { .. }
                | Command::Withdraw { .. } => {}
            }
        }
    }

    fn append_record(&mut self, record: Record) {
        let at_ms = self.at_ms();
        let pair = record.pair().and_then(|name| self.policy.pairs.iter().position(|pair| pair.name == *name));
        if let (Some(pair), Record::Intent { step, .. }) = (pair, &record) {
            self.wrote[pair] |= !step.is_recheck();
        }
        self.sites.learn(&record);
        if let Some(line) = sentence(&record, self.sites.of_pair(record.pair())) {
            let named = record.pair().filter(|_| self.policy.pairs.len() > 1);
            if matches!(record, Record::Round { .. } | Record::Gates { .. }) {
                self.out.routine.insert(self.out.transcript.len());
            }
            self.out.transcript.push((at_ms, named.map_or(line.clone(), |pair| format!("{pair}: {line}"))));
        }
        if let Record::Verdict { pair, to, cause, .. } = &record
            && at_ms >= 0
        {
            let pair = pair.to_string();
            let cause = cause.clone();
            self.out.verdicts.push(VerdictChange { at_ms, pair, verdict: *to, cause });
        }
        self.journal.push((self.now(), record));
    }

    fn probe_now(&mut self, pair: usize) {
        let own = (0..self.policy.self_checks.len()).map(Poll::SelfCheck);
        let polls: Vec<Poll> = own.chain(self.polls_of(pair)).collect();
        for poll in polls {
            self.push(self.boot_ms + ASKED_MS, Action::Poll { poll, again: false, schedule: self.schedule });
        }
    }

    /// Only a probe that times out benefits from extra readings. Skipping the others keeps their lists of answers
    /// intact.
    fn overlap(&mut self, pair: usize) {
        for probe in self.world.timing_out(pair, &self.policy.pairs[pair]) {
            self.push(
                self.boot_ms,
                Action::Poll { poll: Poll::Probe(pair, probe), again: false, schedule: self.schedule },
            );
        }
    }

    fn soon(&mut self, event: Event, after: Duration) {
        self.push(self.boot_ms + millis(after), Action::Arrive { event, generation: self.generation });
    }

    fn hold_lease(&mut self, pair: usize) {
        if !std::mem::replace(&mut self.held[pair], true) {
            self.push(self.boot_ms, Action::Poll { poll: Poll::Lease(pair), again: true, schedule: self.schedule });
        }
    }

    fn run_step(&mut self, pair: usize, input: &StepInput) {
        let now = self.now();
        let ended = self.world.run(pair, &self.policy.pairs[pair], input.step, now);
        if let Some((result, after)) = ended {
            let run = input.run.clone();
            let step = input.step;
            let attempt = input.attempt;
            let event = Event::StepEnded { pair: pair_id(pair), run, step, attempt, result };
            self.push(self.boot_ms + millis(after), Action::Arrive { event, generation: self.generation });
        }
    }

    fn take_point(&mut self, pair: PairId, point: RecoveryPoint) {
        let now = self.now();
        let problem = self.world.take_point(pair.at(), &self.policy.pairs[pair.at()], point, now);
        self.soon(Event::PointTaken { pair, problem }, POINT);
    }

    fn notify(&mut self, pair: Option<&str>, notice: Notice) {
        let at_ms = self.at_ms();
        if let Notice::Page { kind, message } = notice {
            for (n, rules) in self.policy.pairs.iter().enumerate() {
                if pair.is_none_or(|named| rules.name.as_str() == named) {
                    self.paged[n].push(kind);
                }
            }
            self.out.transcript.push((at_ms, format!("PAGE: {message}")));
        }
    }

    /// Adds the current state to the chart, and checks the `never` expectations.
    fn observe(&mut self) {
        let Some(state) = &self.state else { return };
        let view = state.view(&self.policy, self.now());
        let at_ms = self.at_ms();
        self.out.chart.add(at_ms, &view);
        if at_ms < 0 {
            return;
        }
        for (n, never) in self.scenario.never.iter().enumerate() {
            let Some(pair) = view.pairs.get(never.pair).filter(|_| !self.met[n]) else { continue };
            let seen = self.actual(never.pair, pair);
            if never.checks.iter().all(|check| check.found(&seen).is_none()) {
                self.met[n] = true;
                let expected = format!("never: {}", joined(never));
                self.out.failures.push(Failure {
                    line: never.line,
                    at_ms,
                    expected,
                    found: "this is the case now".into(),
                });
            }
        }
    }

    fn actual<'s>(&'s self, pair: usize, view: &'s PairView) -> Actual<'s> {
        Actual {
            pair: view,
            at_ms: self.at_ms(),
            paged: &self.paged[pair],
            told: &self.out.transcript,
            wrote: self.wrote[pair],
        }
    }

    fn check_expectations(&mut self, n: usize) {
        let Some(wanted) = &self.scenario.moments[n].expect else { return };
        let at_ms = self.at_ms();
        let fail = |expected: String, found: String| Failure { line: wanted.line, at_ms, expected, found };
        let Some(state) = &self.state else {
            self.out.failures.push(fail(joined(wanted), "the daemon is not running".into()));
            return;
        };
        let view = state.view(&self.policy, self.now());
        let seen = self.actual(wanted.pair, &view.pairs[wanted.pair]);
        let checks = wanted.checks.iter();
        let failed: Vec<Failure> =
            checks.filter_map(|check| Some(fail(check.to_string(), check.found(&seen)?))).collect();
        self.out.failures.extend(failed);
    }
}

fn joined(wanted: &Expectation) -> String {
    wanted.checks.iter().map(ToString::to_string).collect::<Vec<_>>().join(", ")
}

fn now_at(boot_ms: u64, jumped_ms: i64) -> Now {
    Now { boot_ms, wall_ms: NOON_MS + signed(boot_ms) + jumped_ms, boot_id: 1 }
}

fn pair_id(pair: usize) -> PairId {
    PairId(u32::try_from(pair).unwrap_or(u32::MAX))
}

fn number(n: usize) -> u16 {
    u16::try_from(n).unwrap_or(u16::MAX)
}

const LATE: Reading = Reading::Unknown(Reason::Late);

/// The reading of a round during which the daemon was stalled.
fn late(poll: Poll, started_ms: u64) -> Option<Event> {
    let observation = Observation { reading: LATE, started_ms, latency_ms: 0, detail: None };
    match poll {
        Poll::SelfCheck(check) => Some(Event::SelfRead { check: number(check), observation }),
        Poll::Probe(pair, probe) => Some(Event::Read { pair: pair_id(pair), probe: number(probe), observation }),
        Poll::Witness(pair, witness) => {
            let report = WitnessReport::Absent { why: "the daemon was stalled".into() };
            Some(Event::WitnessRead {
                pair: pair_id(pair),
                witness: number(witness),
                started_ms,
                report,
                speaker: None,
            })
        }
        Poll::Ready(_) | Poll::Clock(_) | Poll::Lease(_) => None,
    }
}

/// A reading that ended while the daemon was stalled is late.
fn mark_late(mut event: Event) -> Event {
    if let Event::Read { observation, .. } | Event::SelfRead { observation, .. } = &mut event {
        observation.reading = LATE;
    }
    event
}
