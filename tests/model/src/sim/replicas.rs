//! A second replica with its own clocks, journal and checker. The leader is killed, stalls or is cut off, and the other one takes over.
//!
//! The daemon of the case is the replica that leads or is about to. The other one, the [`Peer`], gets the same readings, and none of its
//! commands is carried out: it has no permit. State is stored before each write and answer, and otherwise once a second, so a leader
//! may lose its last records. Start reading at `Sim::lose_leader`.

use understudy_checker::Checker;
use understudy_core::{
    Command, DurablePair, Event, Now, Predecessor, Reading, Reason, Record, SharedRecord, State, resume, step,
};

use super::fault::Kind;
use super::journal::{Disk, Journal};
use super::shell::{Daemon, PAIR};
use super::{Ms, Sim, SimEvent};

/// The leader's Lease, and the time to notice its end.
const ELECTION: (Ms, Ms) = (10_000, 13_000);
/// The error of comparing two clocks by that of the API server.
const CLOCK_READINGS: Ms = 2_000;

/// The replica that does not act.
#[derive(Debug)]
pub struct Peer {
    daemon: Daemon,
    checker: (Checker, usize),
    /// It has led, and stalls or is cut off until then.
    away: Option<(Kind, Ms)>,
}

/// What the API server has stored, and what the leader has still to store.
#[derive(Debug, Default)]
pub struct Shared {
    stored: Option<Stored>,
    log: Vec<(u64, SharedRecord)>,
    /// The daemon of the case waits for its election.
    is_electing: bool,
    machines: u64,
}

#[derive(Debug)]
struct Stored {
    /// The machine that has written it, and how far its wall clock was off.
    by: (u64, i64),
    state: DurablePair,
    records: usize,
}

impl Sim<'_> {
    /// Starts a replica with an empty directory on a new machine.
    pub(super) fn add_peer(&mut self) {
        let (environment, policy, t) = (&self.case.environment, &self.case.policy, self.world.t);
        self.shared.machines += 1;
        let mut daemon = Daemon::new(Journal::new(environment.bytes, usize::MAX));
        (daemon.machine, daemon.boot, daemon.runs) = (self.shared.machines, (1_000 * self.shared.machines, t), true);
        daemon.wall = i64::try_from(self.rng.below(6_000)).unwrap_or_default() - 3_000;
        let now = daemon.now(t);
        let mut state = State::new(policy, now);
        let started = Record::Started { version: "peer".into(), config_digest: policy.config_digest.clone() };
        let records = [vec![started], state.start_as_follower(policy, now)].concat();
        let (state, commands) = resume(policy, state, now);
        daemon.state = Some(state);
        self.peer = Some(Peer { daemon, checker: Default::default(), away: None });
        self.peer_writes(now, records.into_iter().map(Command::Journal).chain(commands).collect());
    }

    /// The peer's own probes show the same.
    pub(super) fn show_peer(&mut self, event: &Event) {
        let (t, leader_ms) = (self.world.t, self.now().boot_ms);
        let Some(peer) = &self.peer else { return };
        let away = peer.away.filter(|(_, until)| t < *until).map(|(kind, _)| kind);
        let own = |ms: &mut u64| *ms = (*ms + peer.daemon.now(t).boot_ms).saturating_sub(leader_ms);
        let mut event = event.clone();
        match &mut event {
            _ if away == Some(Kind::LeaderStalls) => return,
            Event::SelfRead { observation, .. } | Event::Read { observation, .. } => own(&mut observation.started_ms),
            Event::MirrorRead { started_ms, .. } | Event::WitnessRead { started_ms, .. } => own(started_ms),
            Event::Tick | Event::Readiness { .. } => {}
            _ => return,
        }
        if let (Event::SelfRead { check: 0, observation }, Some(_)) = (&mut event, away) {
            observation.reading = Reading::Down(Reason::TimedOut);
        }
        self.peer_takes(event);
    }

    fn peer_takes(&mut self, event: Event) {
        let Some(peer) = &mut self.peer else { return };
        let (now, Some(state)) = (peer.daemon.now(self.world.t), peer.daemon.state.take()) else { return };
        let (state, commands) = step(&self.case.policy, state, event, now);
        let leads = state.durable(PAIR).is_some_and(|durable| durable.leadership.leads());
        peer.daemon.state = Some(state);
        let acts = commands.iter().find(|command| !leads && command.has_effect());
        self.check_that("world S1: a follower does nothing", acts.is_none(), || format!("{acts:?}"));
        self.peer_writes(now, commands);
    }

    fn peer_writes(&mut self, now: Now, commands: Vec<Command>) {
        let Some(Peer { daemon, checker: (checker, fed), .. }) = &mut self.peer else { return };
        for command in commands {
            if let Command::Journal(record) = command {
                daemon.journal.append(now, record, true, Disk::Good).expect("the peer's disk works");
            }
        }
        let broken = daemon.journal.kept[*fed..].iter().find_map(|kept| checker.see(kept).err());
        *fed = daemon.journal.kept.len();
        if let Some(violation) = broken {
            self.violate(&format!("checker {}", violation.invariant), format!("at the peer: {violation}"));
        }
    }

    /// A leader that has stalled or was cut off keeps its state, so it also journals the `rest` of the event's records.
    pub(super) fn finish_writing(&mut self, machine: u64, now: Now, rest: impl Iterator<Item = Record>) {
        if self.peer.as_ref().is_some_and(|peer| peer.daemon.machine == machine) {
            self.peer_writes(now, rest.map(Command::Journal).collect());
        }
    }

    fn leads(&self) -> bool {
        self.durable().is_some_and(|durable| durable.leadership.leads())
    }

    /// Takes a record that the daemon has journaled.
    pub(super) fn share(&mut self, at: Now, record: &Record) {
        if self.peer.is_some() && record.pair().is_some() && self.leads() {
            let (machine, number) = (self.daemon.machine, self.shared.log.len() as u64 + 1);
            let shared = SharedRecord { number, replica: machine.to_string(), at, record: record.clone() };
            self.shared.log.push((machine, shared));
        }
    }

    /// The leader stores its state, if the API server answers.
    pub(super) fn store(&mut self) {
        if self.peer.is_none() || !self.leads() || self.world.faults.on(Kind::OwnApiDown) {
            return;
        }
        let (by, records) = ((self.daemon.machine, self.daemon.wall), self.shared.log.len());
        self.shared.stored = self.durable().map(|durable| Stored { by, state: durable.shared(), records });
    }

    /// The event that brings `daemon` to the stored state, if another one has written it.
    fn catch_up(&self, daemon: &Daemon) -> Option<Event> {
        let stored = self.shared.stored.as_ref().filter(|stored| stored.by.0 != daemon.machine)?;
        let durable = daemon.state.as_ref()?.durable(PAIR)?;
        let lacks = |(by, shared): &&(u64, SharedRecord)| {
            *by != daemon.machine && shared.number > durable.copied && !shared.record.is_observation()
        };
        let records = self.shared.log[..stored.records].iter().filter(lacks).map(|(_, shared)| shared.clone());
        durable.catch_up(PAIR, records.collect(), stored.records as u64, &stored.state)
    }

    /// Called each second.
    pub(super) fn replicate(&mut self) {
        self.store();
        let is_there = |peer: &Peer| peer.away.is_none_or(|(_, until)| self.world.t >= until);
        if !self.peer.as_ref().is_some_and(is_there) || !self.leads() || self.world.faults.on(Kind::OwnApiDown) {
            return;
        }
        self.peer_takes(Event::Following { pair: PAIR, leader: self.daemon.machine.to_string() });
        if let Some(event) = self.peer.as_ref().and_then(|peer| self.catch_up(&peer.daemon)) {
            self.peer_takes(event);
        }
        self.peer.iter_mut().for_each(|peer| peer.away = None);
    }

    /// The peer becomes the daemon of the case, and is elected once the Lease has expired.
    pub(super) fn lose_leader(&mut self, kind: Kind) {
        let t = self.world.t;
        if !self.leads() || self.shared.stored.is_none() || t < self.daemon.hangs_until {
            return;
        }
        self.daemon.journal.flushed = self.daemon.journal.kept.len();
        self.feed_checker();
        let Some(peer) = self.peer.as_mut().filter(|peer| peer.away.is_none()) else { return };
        self.world.faults.note_effect(kind);
        let (generation, elected) = (self.daemon.generation + 1, t + self.rng.between(ELECTION.0, ELECTION.1));
        std::mem::swap(&mut self.daemon, &mut peer.daemon);
        self.check_state.swap_checker(&mut peer.checker);
        peer.daemon.tasks.clear();
        peer.away = Some((kind, elected + self.rng.between(1_000, 20_000)));
        (self.daemon.generation, self.daemon.seconds) = (generation, peer.daemon.seconds);
        (self.daemon.lease_holder, self.daemon.awake_since) = (Default::default(), elected);
        self.shared.log.truncate(self.shared.stored.as_ref().map_or(0, |stored| stored.records));
        self.check_state.verdict = self.daemon.state.as_ref().map_or(self.check_state.verdict, |state| {
            state.view(&self.case.policy, self.daemon.now(t)).pairs[0].verdict
        });
        if kind == Kind::LeaderKilled {
            self.lose_processes();
            self.add_peer();
        }
        self.at(t + 1, SimEvent::Second { generation });
        self.await_election(elected);
    }

    pub(super) fn await_election(&mut self, at: Ms) {
        self.shared.is_electing = true;
        self.at(at, SimEvent::Elect { generation: self.daemon.generation });
    }

    /// Whether no replica leads at the moment.
    pub(super) fn is_electing(&self) -> bool {
        self.shared.is_electing
    }

    pub(super) fn elect(&mut self, generation: u32) {
        if self.world.faults.on(Kind::OwnApiDown) {
            self.daemon.awake_since = self.world.t;
            return self.at(self.world.t + 500, SimEvent::Elect { generation });
        }
        if let Some(event) = self.catch_up(&self.daemon) {
            self.take(event);
        }
        if self.daemon.generation != generation {
            return;
        }
        let other = self.shared.stored.as_ref().map(|stored| stored.by).filter(|by| by.0 != self.daemon.machine);
        let predecessor = other.map(|by| Predecessor { replica: by.0.to_string(), seq: 0, hash: String::new() });
        let clock_apart_ms = other.map_or(0, |by| by.1.abs_diff(self.daemon.wall) + CLOCK_READINGS);
        (self.shared.is_electing, self.daemon.awake_since) = (false, self.world.t);
        self.take(Event::Elected { pair: PAIR, predecessor, clock_apart_ms });
        self.repeat_lost_resume();
    }
}
