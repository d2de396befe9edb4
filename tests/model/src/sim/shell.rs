//! The simulated daemon: a small copy of the real shell around the real core.
//!
//! It copies these rules of `agent/src`:
//!
//! - Event loop: each event is handled at one point in time. All records of its commands are written in order before
//!   any command runs, with one flush at the end if a command has an effect or a record must be durable. If that fails,
//!   no command runs, every permit is refused, operators are notified, and the daemon exits. A start journals
//!   `Started`, restores the state from the records since the last snapshot, and resumes what was under way.
//! - Step runner: a new attempt of a step ends the old one. A result names its run, step and attempt. A step of an
//!   earlier process reports nothing, but the writes that it had sent still land.
//! - Probes: they run on a fixed schedule, and start and result are separate events. `ProbeNow` runs all probes 2 ms
//!   later. A probe that was under way while the process hung is `Late`.
//! - Lease: it is renewed every quarter of its duration, by compare-and-swap. It is taken from another holder only
//!   after it was seen unchanged for its full duration, which raises the epoch. A permit reads the lease again,
//!   requires our name and the order's epoch, writes a newer epoch into it, and keeps the margin.
//! - Copy age: the age hook's answer, without rounding.

use understudy_core::{
    Command, CopyTime, Domain, Event, MirrorFacts, Notice, Now, Observation, PairId, Reading, Reason, Record,
    SiteNames, State, Ticket, resume, step,
};

use super::fault::Kind;
use super::journal::{Disk, Journal};
use super::never_silent::is_about_an_alert;
use super::steps::Task;
use super::world::Drift;
use super::{Ms, Sim, SimEvent, WALL};

/// The pair of the case.
pub const PAIR: PairId = PairId(0);
/// Our identity as a lease holder.
pub const WE: u8 = 1;
/// Another holder.
pub const THEY: u8 = 2;

/// The lease at B.
#[derive(Debug, Clone, Copy)]
pub struct LeaseAtB {
    /// Who holds it; 0 = nobody.
    pub holder: u8,
    /// The epoch that it carries.
    pub epoch: u64,
    /// Its resourceVersion.
    pub version: u64,
    /// When it was written last.
    pub renewed: Ms,
}

/// The state of the lease holder.
#[derive(Debug, Clone, Copy, Default)]
pub struct LeaseHolder {
    /// Whether it is wanted.
    pub wanted: bool,
    /// When our last renewal expires, by our clock.
    pub until_boot_ms: Option<Ms>,
    /// Another holder's lease, and when it was first seen.
    seen: Option<(u64, Ms)>,
    next_turn: Ms,
}

/// The daemon's process and machine.
#[derive(Debug)]
pub struct Daemon {
    /// Counts starts and crashes. Events of an earlier generation are dropped.
    pub generation: u32,
    /// Whether it runs.
    pub runs: bool,
    /// The process hangs until this time.
    pub hangs_until: Ms,
    /// Since when it runs without a gap.
    pub awake_since: Ms,
    /// It refuses to start: its journal is damaged.
    pub refuses: Option<String>,
    /// Writes are no longer allowed.
    pub halted: bool,
    /// Which machine it runs on.
    pub machine: u64,
    /// Which boot of its machine, and when that was.
    pub boot: (u64, Ms),
    /// The offset of its wall clock.
    pub wall: i64,
    /// The drift of its clocks.
    pub drift: Drift,
    /// The source time of the copy that hooks promote.
    pub copy_time: CopyTime,
    /// The core.
    pub state: Option<State>,
    /// The daemon's journal.
    pub journal: Journal,
    /// The steps that run.
    pub tasks: Vec<Task>,
    /// The daemon's view of its lease.
    pub lease_holder: LeaseHolder,
    /// The core's answers to waiting callers, from the last event.
    pub acks: Vec<(Ticket, bool)>,
    /// The number of tickets issued.
    pub tickets: u64,
    /// The seconds of its schedule of probes.
    pub seconds: u64,
}

impl Daemon {
    /// A daemon that was never started.
    #[must_use]
    pub fn new(journal: Journal) -> Self {
        Self {
            generation: 0,
            runs: false,
            hangs_until: 0,
            awake_since: 0,
            refuses: None,
            halted: false,
            machine: 0,
            boot: (1, 0),
            wall: 0,
            drift: Drift::default(),
            copy_time: CopyTime::default(),
            state: None,
            journal,
            tasks: vec![],
            lease_holder: LeaseHolder::default(),
            acks: vec![],
            tickets: 0,
            seconds: 0,
        }
    }

    /// The daemon's clocks.
    #[must_use]
    pub fn now(&self, t: Ms) -> Now {
        // A machine that is off counts nothing.
        let since_boot = t.saturating_sub(self.boot.1);
        let wall = WALL + i64::try_from(t).unwrap_or(i64::MAX) + self.wall + self.drift.wall(t);
        let boot_ms = (since_boot + 1_000).saturating_add_signed(self.drift.boot(t));
        Now { boot_ms, wall_ms: wall, boot_id: self.boot.0 }
    }
}

/// One process of the simulated daemon, while it carries out the commands of one event.
struct Process<'s, 'a> {
    sim: &'s mut Sim<'a>,
    generation: u32,
    has_failed: bool,
}

impl understudy_core::Shell for Process<'_, '_> {
    fn write(&mut self, now: Now, records: Vec<Record>, flush: bool) {
        self.has_failed = !self.sim.persist(now, records, flush);
    }

    fn may_act(&self) -> bool {
        !self.has_failed && self.sim.daemon.generation == self.generation
    }

    fn act(&mut self, command: Command) {
        self.sim.act(command);
    }
}

impl Sim<'_> {
    /// The daemon's clocks, now.
    pub fn now(&self) -> Now {
        self.daemon.now(self.world.t)
    }

    /// The platform starts the daemon.
    pub fn start(&mut self) {
        let now = self.now();
        let opened = self.daemon.journal.open();
        let mut state = match opened.map(|records| State::restore(&self.case.policy, records, now)) {
            Ok(state) => state,
            Err(fails) => {
                self.say(|| format!("the daemon refuses to start: {}", fails.0));
                self.stats.refused_starts += 1;
                self.daemon.refuses = Some(fails.0);
                return;
            }
        };
        let generation = self.daemon.generation + 1;
        self.daemon.generation = generation;
        self.daemon.runs = true;
        self.daemon.awake_since = self.world.t.max(self.daemon.hangs_until);
        self.daemon.halted = false;
        self.daemon.lease_holder = LeaseHolder::default();
        self.daemon.copy_time = CopyTime::default();
        self.daemon.seconds = self.rng.below(4);
        let started = Record::Started {
            version: env!("CARGO_PKG_VERSION").into(),
            config_digest: self.case.policy.config_digest.clone(),
        };
        // Do not rotate at this record: a snapshot now would lack what resuming finds out.
        let follows = self.peer.is_some().then(|| state.start_as_follower(&self.case.policy, now));
        if !self.persist(now, [vec![started], follows.unwrap_or_default()].concat(), true) {
            return;
        }
        if self.peer.is_some() {
            self.await_election(self.world.t + 50);
        }
        let (state, commands) = resume(&self.case.policy, state, now);
        self.daemon.state = Some(state);
        let first = self.world.t + 1 + self.rng.below(400);
        self.at(first, SimEvent::Second { generation });
        self.carry_out(now, commands);
    }

    /// Kills the daemon now. With `power`, its machine loses power too.
    pub fn crash(&mut self, power: bool, back_after: Ms) {
        if !self.daemon.runs {
            return;
        }
        self.stats.crashes += 1;
        if let Some(begun) = self.under_way {
            let [ends, after_effects] = self.stats.ended_in.entry(begun.step.to_string()).or_default();
            *ends += 1;
            *after_effects += u64::from(begun.landed);
        }
        self.daemon.generation += 1;
        self.daemon.runs = false;
        self.daemon.state = None;
        self.daemon.tasks.clear();
        let back = self.world.t + back_after;
        if power {
            let tail = self.daemon.journal.lose_power(&mut self.rng);
            self.stats.meet(tail.words());
            self.daemon.boot = (self.daemon.boot.0 + 1, back.saturating_sub(500).max(self.world.t));
            self.daemon.drift.reboot(self.world.t, self.daemon.boot.1);
            self.lose_processes();
        }
        self.at(back, SimEvent::Start);
    }

    /// Passes an event to the core and runs the resulting commands.
    pub fn take(&mut self, event: Event) {
        let now = self.now();
        let Some(state) = self.daemon.state.take() else { return };
        self.show_peer(&event);
        self.events += 1;
        let (state, commands) = step(&self.case.policy, state, event, now);
        self.daemon.state = Some(state);
        if !commands.is_empty() {
            self.carry_out(now, commands);
        }
    }

    fn carry_out(&mut self, now: Now, commands: Vec<Command>) {
        let generation = self.daemon.generation;
        understudy_core::carry_out(&mut Process { sim: self, generation, has_failed: false }, now, commands);
    }

    /// Whether every record is written, and flushed where it must be. The daemon may have ended meanwhile.
    fn persist(&mut self, now: Now, records: Vec<Record>, flush: bool) -> bool {
        let generation = self.daemon.generation;
        let last = records.len() - 1;
        let has_boundary = flush && !records.iter().all(is_about_an_alert);
        let machine = self.daemon.machine;
        let mut records = records.into_iter().enumerate();
        while let Some((n, record)) = records.next() {
            if flush && !is_about_an_alert(&record) && self.boundary(generation) {
                self.finish_writing(machine, now, std::iter::once(record).chain(records.map(|(_, record)| record)));
                return false;
            }
            self.say(|| {
                understudy_words::records::sentence(&record, &SiteNames::default())
                    .map_or_else(String::new, |output| format!("  {output}"))
            });
            self.note_record(&record);
            self.share(now, &record);
            let disk = self.disk();
            if let Err(fails) = self.daemon.journal.append(now, record, flush && n == last, disk) {
                self.halt(&fails.0);
                return false;
            }
        }
        if flush {
            self.feed_checker();
        }
        if self.daemon.journal.is_full() {
            let snapshot = self.daemon.state.as_ref().map(|state| state.snapshot(&self.case.policy));
            let disk = self.disk();
            if let Some(snapshot) = snapshot
                && let Err(fails) = self.daemon.journal.rotate(now, snapshot, disk)
            {
                self.halt(&fails.0);
                return false;
            }
            self.feed_checker();
        }
        !(has_boundary && self.boundary(generation))
    }

    fn disk(&mut self) -> Disk {
        if self.world.faults.on(Kind::DiskFull) {
            Disk::Full
        } else if self.world.faults.on(Kind::DiskError) {
            Disk::NoFlush
        } else {
            Disk::Good
        }
    }

    /// The journal has failed: all writes stop, and the process exits.
    fn halt(&mut self, why: &str) {
        self.world.faults.hit(Kind::DiskFull);
        self.world.faults.hit(Kind::DiskError);
        self.say(|| format!("the daemon writes nothing any more: {why}"));
        self.daemon.halted = true;
        self.crash(false, 5_000);
    }

    fn act(&mut self, command: Command) {
        match command {
            Command::Journal(record) if is_about_an_alert(&record) => return,
            Command::Journal(_) => {}
            Command::ProbeNow { .. } => {
                let generation = self.daemon.generation;
                self.at(self.world.t + 2, SimEvent::ProbeNow { generation });
            }
            Command::HoldLease { .. } => {
                if !self.daemon.lease_holder.wanted {
                    self.daemon.lease_holder.wanted = true;
                    self.turn();
                }
            }
            // These pass no boundary. Otherwise faults would trigger earlier, and stored seeds would change their
            // cases.
            Command::OverlapProbes { .. } => {
                return self.at(self.world.t + 1, SimEvent::Overlap { generation: self.daemon.generation });
            }
            // Its policy has no comparison.
            Command::CompareCopy { .. }
            | Command::RepairCopy { .. }
            | Command::RevokeWrites { .. }
            | Command::MeasurePoints { .. } => {}
            // Its route is always read back.
            Command::ReadPublicName { .. } => {}
            Command::ReadWriters { .. } => return self.read_writers(),
            Command::Refence { input, .. } => self.refence(&input),
            Command::TakePoint { point, protected, epoch, .. } => self.request_point(point, protected, epoch),
            Command::RunStep { input, .. } => self.start_task(*input),
            Command::Notify { notice, .. } => self.notify(notice),
            Command::Withdraw { step, .. } => self.withdraw(step),
            Command::Ack { ticket, go_on } => {
                self.store();
                self.daemon.acks.push((ticket, go_on));
            }
            Command::Answer { answer, .. } => {
                self.store();
                self.answered(answer.is_ok());
            }
        }
        let generation = self.daemon.generation;
        self.boundary(generation);
    }

    /// One second of the daemon: a tick, and the probes that are due.
    pub fn second(&mut self, generation: u32) {
        self.daemon.seconds += 1;
        self.at(self.world.t + 1_000, SimEvent::Second { generation });
        self.take(Event::Tick);
        self.replicate();
        self.check_alerts();
        self.check_statements();
        self.check_standing_fence();
        let probe_rounds: [fn(&mut Self); 2] = [Self::probe_site_a, Self::probe_others];
        let due = usize::try_from(self.daemon.seconds % 2).unwrap_or_default();
        if self.daemon.generation == generation {
            probe_rounds[due](self);
        }
        let lease_holder = self.daemon.lease_holder;
        if self.daemon.generation == generation && lease_holder.wanted && self.now().boot_ms >= lease_holder.next_turn {
            self.turn();
        }
    }

    /// Runs every probe now, outside the schedule.
    pub fn probe_now(&mut self, generation: u32) {
        self.probe_others();
        if self.daemon.generation == generation {
            self.probe_site_a();
        }
    }

    fn probe_site_a(&mut self) {
        let generation = self.daemon.generation;
        self.probe_a();
        if self.daemon.generation == generation {
            self.poll_witnesses();
        }
    }

    /// The probes of the quorum.
    pub(super) fn probe_a(&mut self) {
        let generation = self.daemon.generation;
        for (probe, domain) in [(0, Domain::Service), (1, Domain::ControlPlane), (2, Domain::Storage)] {
            let (reading, takes) = self.world.probe(domain, &mut self.rng);
            if reading.is_up() {
                self.check_state.a_seen_at = self.world.t;
            }
            let started_ms = self.now().boot_ms;
            let latency_ms = u32::try_from(takes).unwrap_or(u32::MAX);
            let observation = Observation { latency_ms, ..seen(reading, started_ms) };
            let event = Event::Read { pair: PAIR, probe, observation };
            self.receive(takes, event);
            if self.daemon.generation != generation {
                return;
            }
            if probe == 1 && reading.is_up() && self.daemon.seconds % 8 < 2 {
                self.compare_clocks();
            }
        }
    }

    /// Delivers a probe's result to the event loop after a delay.
    fn receive(&mut self, takes: Ms, event: Event) {
        if takes < 50 {
            return self.take(event);
        }
        let generation = self.daemon.generation;
        self.at(self.world.t + takes, SimEvent::Received { generation, event: Box::new(event) });
    }

    fn compare_clocks(&mut self) {
        self.world.a_clock_unmeasured = None;
        let apart = self.a_wall().abs_diff(self.now().wall_ms);
        // The answer's date counts whole seconds.
        let error_ms = apart + 1_000 + self.case.environment.latency;
        self.take(Event::ClockCompared { pair: PAIR, error_ms });
    }

    /// A's wall clock.
    pub fn a_wall(&self) -> i64 {
        let t = self.world.t;
        WALL + i64::try_from(t).unwrap_or(i64::MAX) + self.world.a_clock + self.world.a_drift.wall(t)
    }

    fn probe_others(&mut self) {
        let generation = self.daemon.generation;
        let started_ms = self.now().boot_ms;
        let own = if self.world.faults.hit(Kind::OwnApiDown) { Reading::Down(Reason::Refused) } else { Reading::Up };
        let out = if self.world.faults.hit(Kind::NeutralDown) { Reading::Down(Reason::TimedOut) } else { Reading::Up };
        for (check, reading) in [(0, own), (1, out)] {
            self.take(Event::SelfRead { check, observation: seen(reading, started_ms) });
            if self.daemon.generation != generation {
                return;
            }
        }
        let standby = if self.world.nexus_b_serves() { Reading::Up } else { Reading::Down(Reason::Refused) };
        let probe = u16::try_from(self.case.policy.pairs[0].probes.len() - 1).unwrap_or(u16::MAX);
        self.take(Event::Read { pair: PAIR, probe, observation: seen(standby, started_ms) });
        let reports = !self.world.faults.hit(Kind::StatusSilent);
        self.world.sync();
        if self.daemon.generation == generation
            && let Some(facts) = self.probe_copy(reports)
        {
            self.take(Event::MirrorRead { pair: PAIR, probe: 3, started_ms, facts });
        }
        if self.daemon.generation == generation && self.daemon.seconds % 8 < 2 {
            let missing =
                if self.world.faults.on(Kind::OwnApiDown) { vec!["B's API server is down".into()] } else { vec![] };
            self.take(Event::Readiness { pair: PAIR, missing });
        }
    }

    /// The images at B, or the age of the copy that hooks promote; `None` if no hook reports it.
    fn probe_copy(&mut self, reports: bool) -> Option<MirrorFacts> {
        let plan = &self.case.policy.pairs[0].plan;
        if plan.mirrored {
            return Some(MirrorFacts { images: self.world.images.iter().map(|i| i.facts(reports)).collect() });
        }
        if !plan.aged || !reports {
            return None;
        }
        let mut facts = self.copy_facts(reports);
        facts.images.first()?.source_time_ms?;
        let at_ms = self.now().boot_ms;
        for image in &mut facts.images {
            let Some(as_of_ms) = image.source_time_ms else { continue };
            let steady = self.daemon.copy_time.read(at_ms, as_of_ms);
            (image.source_time_ms, image.newest_complete) = (Some(steady), u64::try_from(steady).ok());
        }
        Some(facts)
    }

    /// What the age hook says.
    pub fn copy_facts(&self, reports: bool) -> MirrorFacts {
        let wall_ms = self.now().wall_ms;
        MirrorFacts { images: self.world.images.iter().map(|i| i.age_facts(wall_ms, reports)).collect() }
    }

    /// One attempt to acquire or renew the lease.
    fn turn(&mut self) {
        let lasts = self.case.environment.lease;
        let boot_ms = self.now().boot_ms;
        self.daemon.lease_holder.next_turn = boot_ms + lasts / 4;
        if self.world.faults.hit(Kind::OwnApiDown) {
            return;
        }
        let t = self.world.t;
        let lease = &mut self.lease;
        let event = if !may_take(lease, WE, &mut self.daemon.lease_holder.seen, boot_ms, lasts) {
            Event::Lease { pair: PAIR, until_ms: None, holder: Some("another".into()), epoch: None }
        } else {
            let epoch = if lease.holder == WE || lease.version == 0 { lease.epoch } else { lease.epoch + 1 };
            *lease = LeaseAtB { holder: WE, epoch, version: lease.version + 1, renewed: t };
            self.daemon.lease_holder.until_boot_ms = Some(boot_ms + lasts);
            Event::Lease { pair: PAIR, until_ms: Some(boot_ms + lasts), holder: None, epoch: Some(epoch) }
        };
        self.take(event);
    }

    /// Grants one write in `epoch`.
    ///
    /// # Errors
    /// The reason for the refusal.
    pub fn permit(&mut self, epoch: u64) -> Result<Ms, String> {
        if self.daemon.halted {
            return Err("the journal takes no records".into());
        }
        if self.daemon.lease_holder.until_boot_ms.is_none() {
            return Err("the lease is not ours".into());
        }
        if self.world.faults.hit(Kind::OwnApiDown) {
            return Err("the lease cannot be read".into());
        }
        self.store();
        let t = self.world.t;
        let lasts = self.case.environment.lease;
        let boot_ms = self.now().boot_ms;
        if self.lease.holder != WE {
            self.daemon.lease_holder.until_boot_ms = None;
            return Err("the lease is held by another".into());
        }
        if self.lease.epoch > epoch {
            return Err(format!("the lease is at epoch {}", self.lease.epoch));
        }
        if self.lease.epoch < epoch {
            self.lease = LeaseAtB { holder: WE, epoch, version: self.lease.version + 1, renewed: t };
            self.daemon.lease_holder.until_boot_ms = Some(boot_ms + lasts);
        }
        let left = self.daemon.lease_holder.until_boot_ms.unwrap_or(0).saturating_sub(boot_ms);
        let margin = understudy_core::millis(self.case.policy.pairs[0].plan.lease_margin);
        if left <= margin { Err("the lease ends too soon".into()) } else { Ok(left) }
    }

    /// The rival tries to take the lease. It follows every rule and makes no other writes.
    pub fn rival(&mut self) {
        let t = self.world.t;
        let lasts = self.case.environment.lease;
        if !self.world.faults.on(Kind::Rival) {
            if self.lease.holder == THEY {
                self.lease.holder = 0;
                self.lease.version += 1;
            }
            return;
        }
        self.at(t + lasts / 4, SimEvent::Rival);
        if may_take(&self.lease, THEY, &mut self.rival_seen, t, lasts) {
            let epoch = if self.lease.holder == THEY { self.lease.epoch } else { self.lease.epoch + 1 };
            if self.lease.holder != THEY {
                self.world.faults.note_effect(Kind::Rival);
                self.say(|| format!("another daemon takes the lease, epoch {epoch}"));
            }
            self.lease = LeaseAtB { holder: THEY, epoch, version: self.lease.version + 1, renewed: t };
        }
    }

    fn notify(&mut self, notice: Notice) {
        self.say(|| format!("  notice: {}", super::operator::words(&notice)));
        self.notify_operator(&notice);
    }
}

/// Whether the lease is ours, free, or was seen unchanged for its full duration.
fn may_take(lease: &LeaseAtB, who: u8, seen: &mut Option<(u64, Ms)>, t: Ms, lasts: Ms) -> bool {
    if lease.holder == who || lease.holder == 0 {
        return true;
    }
    match *seen {
        Some((version, since)) if version == lease.version => t - since > lasts,
        _ => {
            *seen = Some((lease.version, t));
            false
        }
    }
}

fn seen(reading: Reading, started_ms: Ms) -> Observation {
    Observation { reading, started_ms, latency_ms: 1, detail: None }
}
