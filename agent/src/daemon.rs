//! The event loop: takes events, lets the core decide, journals the decisions, and only then carries them out.
//!
//! In: [`Incoming`] messages. Out: records in the journal, then steps, notices, answers. The loop makes no choice of its
//! own: every `if` about the health of a site is in `understudy_core`. Start reading at [`Daemon::run`].

mod background;
pub mod check;
pub mod credentials;
pub mod disk;
mod halted;
mod leadership;
mod long_steps;
pub mod open_run;
pub mod reload;
pub mod runner;
pub mod settings;
pub mod watcher;

use std::collections::BTreeMap;
use std::mem::replace;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::AtomicBool;
use std::time::Duration;

use anyhow::{Context as _, bail};
use jiff::Timestamp;
use tokio::sync::{Notify, mpsc, oneshot};
use tokio::task::{JoinError, JoinSet};
use tokio_util::sync::CancellationToken;
use tokio_util::task::AbortOnDropHandle;
use understudy_actions::replicas::lease_refusal;
use understudy_config::Loaded;
use understudy_core::{
    Accepted, AlertKind, Command, DataEffect, DurablePair, Ending, Event, Notice, Now, OperatorCommand, PairId,
    PairName, Policy, Reading, Reason, Record, Refusal, Role, State, Ticket, Writes, resume, step,
};
use understudy_probes::clock;
use understudy_words::sites::Sites;
use understudy_words::text::no_such_pair;

use self::reload::Reloaded;
use self::runner::{Progress, Runner};
use self::watcher::Watcher;
use crate::monitor::probes::{Clients, Leases, Monitor, Prepared, Rules};
use crate::notices::Notices;
use crate::process::descriptors;
use crate::process::heartbeat::HeartbeatTask;
use crate::replica::{self, Change, Replica};
use crate::resources::handle::LoopRequest;
use crate::resources::inbox::{Inbox, Incoming};
use crate::resources::lease;
use crate::resources::pair::PairResources;
use crate::resources::status::TaskStatus;
use crate::store;
use crate::store::journal::{Journal, JournalError, earlier};
use crate::store::recording::Recorder;
use crate::telemetry::metrics::Metrics;
use crate::telemetry::observe::Observer;

/// Time between two ticks. The policy's `stall`, after which a pause of the daemon is noticed, is far longer.
const TICK: Duration = Duration::from_millis(250);

/// Questions and orders that are answered in one turn: as many as may wait for the loop.
const TOGETHER: usize = 64;

/// Why the loop ended.
#[derive(Debug, PartialEq, Eq)]
pub enum Ended {
    /// It was asked to.
    Stopped,
    /// The journal has failed. Only a new daemon can write it again.
    JournalBroken,
    /// A task beside the loop has failed. The platform starts a new daemon.
    TaskFailed(&'static str),
    /// The state that replicas share cannot be used, for this reason.
    StateUnusable(String),
}

/// What the daemon starts with.
pub struct Start {
    /// The checked configuration. It is shared, because a thousand pairs are large.
    pub loaded: Arc<Loaded>,
    /// Where it came from, for a reload.
    pub path: PathBuf,
    /// This program, which keeps promotes as a process of its own.
    pub program: PathBuf,
    /// Questions and orders of operators.
    pub asks: mpsc::Receiver<LoopRequest>,
    /// What is counted.
    pub metrics: Arc<Metrics>,
    /// What tasks post for `status`.
    pub status: Arc<TaskStatus>,
    /// Sees each record as soon as it is on disk.
    pub watcher: Watcher,
    /// Tells the daemon to end.
    pub stop: CancellationToken,
    /// Asks for a reload of the configuration (SIGHUP).
    pub reload: Arc<Notify>,
}

/// A daemon that has read its journal and is ready to run.
pub struct Daemon {
    start: Start,
    inbox: Inbox,
    messages: mpsc::Receiver<Incoming>,
    event_loop: EventLoop,
    heartbeat: HeartbeatTask,
    /// Signalled at each tick.
    ticked: Arc<Notify>,
    /// Reloads under way, one after the other, so that the last one reads the latest file.
    reading: JoinSet<anyhow::Result<Reloaded>>,
    /// Who waits for the result of that reload.
    wait_for_reading: Vec<ReloadReply>,
    /// Damage in earlier parts of the journal, once they were read.
    damage: oneshot::Receiver<JournalError>,
}

impl Daemon {
    /// Opens the journal and starts the probes. No step writes yet.
    ///
    /// # Errors
    /// Whatever prevents the start, with its fix.
    pub async fn open(start: Start) -> anyhow::Result<Self> {
        descriptors::allow_enough();
        let (inbox, messages) = Inbox::new();
        let (event_loop, damage) = EventLoop::open(&start, &inbox).await?;
        let heartbeat = HeartbeatTask::new(start.status.clone());
        let ticked = Arc::default();
        Ok(Self {
            start,
            inbox,
            messages,
            event_loop,
            heartbeat,
            ticked,
            reading: JoinSet::new(),
            wait_for_reading: Vec::new(),
            damage,
        })
    }

    /// The progress of all running steps.
    pub fn progress(&self) -> Progress {
        self.event_loop.runner.progress()
    }

    /// Runs until it is asked to stop, or the journal has failed and its disk works again.
    ///
    /// # Errors
    /// If not even the start can be journaled.
    pub async fn run(mut self) -> anyhow::Result<Ended> {
        self.heartbeat.turn();
        self.event_loop.begin()?;
        self.heartbeat.follow(self.event_loop.loaded.config.heartbeat.as_ref());
        let mut replicating = self.event_loop.replica.clone().map(|replica| {
            AbortOnDropHandle::new(tokio::spawn(self.inbox.supervised("replica", replica::run(replica))))
        });
        let directory = self.event_loop.loaded.config.state.file.clone();
        let alerts = self.event_loop.notices.local.clone();
        let testing = disk::watch(directory.clone(), self.ticked.clone(), alerts, self.event_loop.replica.clone());
        let _testing = AbortOnDropHandle::new(tokio::spawn(self.inbox.supervised("disk", testing)));
        let ended = if self.event_loop.is_halted() { Ended::JournalBroken } else { self.work().await };
        self.heartbeat.stop();
        // A new daemon could not start on this disk, and nobody would report an outage.
        if ended == Ended::JournalBroken && self.event_loop.leads(PairId(0)) {
            self.event_loop.only_watch();
            drop(replicating.take());
            self.event_loop.changes = mpsc::channel(1).1;
            if let Some(replica) = &self.event_loop.replica {
                replica.resign().await;
            }
            tokio::select! {
                _ = self.work() => {}
                () = disk::until_usable(directory) => {}
            }
        }
        self.event_loop.runner.stop();
        // The next leader continues the leases of the pairs.
        self.event_loop.monitor.end(self.event_loop.replica.is_none()).await;
        self.event_loop.end_recording();
        self.event_loop.notices.settle().await;
        self.event_loop.share_deliveries();
        drop(replicating);
        self.event_loop.changes.close();
        if let Some(replica) = &self.event_loop.replica {
            replica.resign().await;
        }
        self.event_loop.notices.close().await;
        Ok(ended)
    }

    /// These tasks only send, so that the loop would never miss them.
    fn failed_sender(&self) -> Option<&'static str> {
        let senders =
            [("heartbeat", self.heartbeat.has_failed()), ("notifications", self.event_loop.notices.has_failed())];
        senders.into_iter().find_map(|(name, has_failed)| has_failed.then_some(name))
    }

    async fn work(&mut self) -> Ended {
        let mut asked = Vec::new();
        let was_halted = self.event_loop.is_halted();
        let mut ticks = tokio::time::interval(TICK);
        ticks.set_missed_tick_behavior(tokio::time::MissedTickBehavior::Skip);
        loop {
            // By turns: a flood of questions must not delay the results of steps, nor the other way round.
            tokio::select! {
                () = self.start.stop.cancelled() => return Ended::Stopped,
                _ = ticks.tick() => match self.failed_sender() {
                    Some(name) => return Ended::TaskFailed(name),
                    None => {
                        self.event_loop.take(Incoming::Event(Event::Tick));
                        self.event_loop.share_deliveries();
                        self.ticked.notify_waiters();
                    }
                },
                Some(change) = self.event_loop.changes.recv() => {
                    if let Err(error) = self.event_loop.take_change(change, &self.start.path).await {
                        return Ended::StateUnusable(format!("{error:#}"));
                    }
                }
                1.. = self.start.asks.recv_many(&mut asked, TOGETHER) => self.event_loop.answer_all(&mut asked),
                Ok(damage) = &mut self.damage, if !self.damage.is_terminated() => self.event_loop.halt(&damage.into()),
                Some(message) = self.messages.recv() => match message {
                    Incoming::TaskFailed { name } => return Ended::TaskFailed(name),
                    message => self.event_loop.take(message),
                },
                () = self.start.reload.notified(), if self.reading.is_empty() && !was_halted => {
                    self.wait_for_reading.append(&mut self.event_loop.wait_for_reload);
                    self.reading.spawn_blocking(self.event_loop.reload_of(&self.start.path));
                }
                Some(read) = self.reading.join_next() => {
                    let result = self.event_loop.reload(read);
                    self.wait_for_reading.drain(..).for_each(|reply| give(reply, result.clone()));
                    self.heartbeat.follow(self.event_loop.loaded.config.heartbeat.as_ref());
                }
            }
            self.heartbeat.turn();
            if self.event_loop.is_halted() && !was_halted {
                return Ended::JournalBroken;
            }
        }
    }
}

/// The state, the journal and the outputs of the loop.
struct EventLoop {
    loaded: Arc<Loaded>,
    policy: Policy,
    /// Taken out and put back by each step.
    state: Option<State>,
    journal: Journal,
    runner: Runner,
    notices: Notices,
    /// Probes, leases, readiness: everything that runs beside the loop for the pairs as configured.
    monitor: Monitor,
    resources: Vec<PairResources>,
    /// Our name in the leases of the pairs.
    holder: String,
    observer: Observer,
    recorder: Recorder,
    metrics: Arc<Metrics>,
    watcher: Watcher,
    halted: Arc<AtomicBool>,
    waiting: BTreeMap<Ticket, Waiter>,
    tickets: u64,
    /// Asks for a reload.
    reload: Arc<Notify>,
    /// Who waits for the result of the next reload that begins.
    wait_for_reload: Vec<ReloadReply>,
    /// This daemon as one of several, if it is.
    replica: Option<Arc<Replica>>,
    changes: mpsc::Receiver<Change>,
    /// Why it runs by itself although the settings ask for high availability.
    unshared: Option<String>,
    /// Whether it has led since it last handed its alerts over.
    has_led: bool,
}

type ReloadReply = oneshot::Sender<Result<(), String>>;

enum Waiter {
    Answer(oneshot::Sender<Result<Accepted, Refusal>>),
    Ack(oneshot::Sender<bool>),
}

impl EventLoop {
    async fn open(start: &Start, inbox: &Inbox) -> anyhow::Result<(Self, oneshot::Receiver<JournalError>)> {
        let loaded = start.loaded.clone();
        let policy = loaded.policy();
        let directory = loaded.config.state.file.clone();
        let (journal, records) = Journal::open(&directory, loaded.config.state.segment_bytes)?;
        let state = State::restore(&policy, records, clock::now());
        if let Some(orphan) = state.orphaned().first() {
            bail!(
                "pair {orphan} has an open run in {}, but is missing in the configuration: add it again, then abandon the run",
                directory.display()
            );
        }
        open_run::still_fits(&state, &directory, &policy)?;
        earlier::refuse_known_damage(&directory)?;
        let (sound, damage) = earlier::check(directory.clone())?;
        let halted = Arc::new(AtomicBool::new(false));
        let program = start.program.clone();
        let recorder = Recorder::new(&directory, loaded.config.state.segment_bytes, &policy);
        let mut replica = None;
        let mut changes = mpsc::channel(1).1;
        let mut unshared = None;
        let standby = match loaded.config.high_availability {
            Some(_) => Clients::of(&loaded.config.clusters).await?.standby,
            None => None,
        };
        if let Some(secrets) = replica::secret_store(&loaded.config, standby.as_ref()).await {
            // Missing rights must not prevent a failover.
            unshared = lease_refusal(&secrets).await;
            if journal.last_seq() == 0 {
                replica::forget_positions(&directory)?;
            }
            if unshared.is_none() {
                let (one, its) =
                    Replica::new(loaded.clone(), secrets, lease::directory(&directory)?, journal.last_seq());
                start.status.replica.get_or_init(|| one.clone());
                (replica, changes) = (Some(one), its);
            }
        }
        let holder = match &replica {
            Some(replica) => replica.lease_holder(),
            None => leadership::leave(&directory).and_then(|()| lease::holder(&directory))?,
        };
        let runner = Runner::new(directory, program, inbox.clone(), halted.clone(), sound, replica.clone());
        let notices = Notices::new(&loaded, start.metrics.clone(), start.status.clone());
        let versions = credentials::versions_of(&loaded.config.credential_files());
        let prepared = Prepared::of(&loaded.config, &policy, &Leases::new(&holder)).await?;
        let mut monitor = Monitor::new(inbox, &start.metrics, &start.status);
        let resources = monitor.follow(prepared, None, Rules::of(&loaded, &policy));
        monitor.beside(
            "credentials",
            credentials::watch(loaded.clone(), monitor.renewal(), notices.local.clone(), versions),
        );
        let event_loop = Self {
            loaded,
            policy,
            state: Some(state),
            journal,
            runner,
            notices,
            monitor,
            resources,
            holder,
            observer: Observer::new(start.metrics.clone()),
            recorder,
            metrics: start.metrics.clone(),
            watcher: start.watcher.clone(),
            halted,
            waiting: BTreeMap::new(),
            tickets: 0,
            reload: start.reload.clone(),
            wait_for_reload: Vec::new(),
            replica,
            changes,
            unshared,
            has_led: false,
        };
        Ok((event_loop, damage))
    }

    fn state(&self) -> &State {
        self.state.as_ref().expect("the state is put back after each step")
    }

    /// Journals the start and takes up what was under way.
    fn begin(&mut self) -> anyhow::Result<()> {
        let now = clock::now();
        let started = Record::Started {
            version: env!("CARGO_PKG_VERSION").to_owned(),
            config_digest: self.policy.config_digest.clone(),
        };
        let mut state = self.state.take().expect("the state is put back after each step");
        let mut records = vec![started];
        if self.replica.is_some() {
            records.extend(state.start_as_follower(&self.policy, now));
        }
        self.journal.append(now, &records, true).context("failed to journal the start")?;
        let (state, commands) = resume(&self.policy, state, now);
        self.state = Some(state);
        self.follow_alerts();
        self.carry_out(now, commands);
        if self.replica.is_none() {
            self.lead(Vec::new())?;
        }
        if let Some(why) = self.unshared.take() {
            self.report_unshared(PairId(0), &format!("{why}. Then restart the daemon"));
        }
        Ok(())
    }

    /// Brings every receiver up to the open alerts.
    fn follow_alerts(&self) {
        let pairs = (0..).map(PairId).zip(&self.policy.pairs).filter(|(id, _)| self.leads(*id));
        let open = pairs.filter_map(|(id, rules)| Some((rules.name.as_str(), &self.state().durable(id)?.alerts[..])));
        self.notices.follow_all(open);
    }

    fn take(&mut self, message: Incoming) {
        match message {
            Incoming::Event(Event::Readiness { pair, .. }) if self.is_halted() => {
                self.step(Event::Readiness { pair, missing: halted::lack() });
            }
            seen @ (Incoming::Event(_) | Incoming::Seen { .. }) => {
                if let Some(event) = seen.into_event() {
                    self.step(event);
                }
            }
            Incoming::Note { pair, run, step, key, value, reply } => {
                let ticket = self.ticket(Waiter::Ack(reply));
                self.step(Event::StepNoted { pair, run, step, key, value, ticket });
            }
            Incoming::OldSiteWrote { pair, reply } => {
                give(reply, self.state().durable(pair).map_or(0, |durable| durable.old_site.writable_for_ms));
            }
            Incoming::StandsBy { pair, reply } => give(reply, self.stands_by(pair)),
            Incoming::IsAsked { pair, reply } => {
                give(reply, self.state().durable(pair).is_some_and(|durable| durable.request.is_some()))
            }
            Incoming::HealthQuery { pair, reply } => {
                give(reply, self.state().health_query(&self.policy, pair, clock::now()))
            }
            Incoming::Mappings { pair, reply } => {
                let known = self.state().durable(pair).into_iter().flat_map(|durable| durable.clients.known_mappings());
                give(reply, known.cloned().collect())
            }
            Incoming::TaskFailed { .. } => unreachable!("the loop ends on this message"),
            Incoming::Process { reply } => {
                // Everything before this was judged. The time that has passed is judged, too (S2).
                self.step(Event::Tick);
                give(reply, ());
            }
        }
    }

    fn end_recording(&mut self) {
        if !self.is_halted()
            && let Some(finished) = self.recorder.finish()
        {
            self.carry_out(clock::now(), vec![Command::Journal(finished)]);
        }
    }

    /// Orders come before questions, and all questions share one view, so that many of them delay nothing.
    fn answer_all(&mut self, asks: &mut Vec<LoopRequest>) {
        let mut looks = Vec::new();
        for ask in asks.drain(..) {
            match ask {
                LoopRequest::Alive { reply } => give(reply, ()),
                LoopRequest::View { reply } => looks.push(reply),
                LoopRequest::Command { reply, .. } if self.is_halted() => give(reply, Err(halted::refusal())),
                LoopRequest::Command { pair, by, command, reply } => self.command(&pair, by, command, reply),
                LoopRequest::Allowed { pair, reply } => {
                    let pair = self.pair_named(pair.as_str()).filter(|_| !self.is_halted());
                    let allowed = pair.map(|pair| self.state().allowed_commands(&self.policy, pair, clock::now()));
                    give(reply, allowed.unwrap_or_default());
                }
                LoopRequest::Reload { reply } if self.is_halted() => give(reply, Err(halted::refusal().why)),
                LoopRequest::Reload { reply } => {
                    self.wait_for_reload.push(reply);
                    self.reload.notify_one();
                }
                LoopRequest::Resources { pair, reply } => {
                    give(reply, self.resources.iter().find(|one| one.pair.name == pair.as_str()).cloned());
                }
                LoopRequest::Preflight => self.monitor.repeat_preflight(),
                LoopRequest::Note { record } => self.carry_out(clock::now(), vec![Command::Journal(record)]),
            }
        }
        if !looks.is_empty() {
            let mut view = self.state().view(&self.policy, clock::now());
            view.pairs.iter_mut().take(1).for_each(|first| first.alerts.extend(self.notices.local.open()));
            for (pair, settings) in view.pairs.iter_mut().zip(&self.loaded.config.pairs) {
                pair.url = settings.watched_url().map(|url| url.origin().ascii_serialization() + url.path());
            }
            let view = Arc::new(view);
            looks.into_iter().for_each(|reply| give(reply, view.clone()));
        }
    }

    /// A follower has the leader judge the command.
    fn command(
        &mut self,
        pair: &PairName,
        by: String,
        command: OperatorCommand,
        reply: oneshot::Sender<Result<Accepted, Refusal>>,
    ) {
        let Some(replica) = self.replica.clone().filter(|_| !self.leads(PairId(0))) else {
            return self.command_here(pair, by, command, reply);
        };
        let pair = pair.clone();
        tokio::spawn(async move { give(reply, replica::forward(&replica, pair, by, command).await) });
    }

    fn command_here(
        &mut self,
        pair: &PairName,
        by: String,
        command: OperatorCommand,
        reply: oneshot::Sender<Result<Accepted, Refusal>>,
    ) {
        let reply = match self.replica.clone().zip(self.pair_named(pair.as_str())) {
            Some((replica, pair)) => leadership::once_stored(replica, pair, reply),
            None => reply,
        };
        let ticket = self.ticket(Waiter::Answer(reply));
        if let Some(pair) = self.pair_named(pair.as_str()) {
            return self.step(Event::Commanded { pair, by, command, ticket });
        }
        let refusal =
            Refusal::new(no_such_pair(pair.as_str(), self.policy.pairs.iter().map(|pair| pair.name.as_str())));
        // A record needs a known pair: the first one stands for the daemon.
        let order = serde_json::to_string(&command).unwrap_or_default();
        let record = self.policy.pairs.first().map(|first| {
            Command::Journal(Record::Refused { pair: first.name.clone(), by, command: order, why: refusal.why.clone() })
        });
        let answer = Command::Answer { ticket, answer: Err(refusal) };
        self.carry_out(clock::now(), record.into_iter().chain([answer]).collect());
    }

    fn pair_named(&self, name: &str) -> Option<PairId> {
        let at = self.policy.pairs.iter().position(|pair| pair.name.as_str() == name)?;
        u32::try_from(at).ok().map(PairId)
    }

    fn ticket(&mut self, waiter: Waiter) -> Ticket {
        self.tickets += 1;
        let ticket = Ticket(self.tickets);
        self.waiting.insert(ticket, waiter);
        ticket
    }

    /// Each event is recorded with the time by which it is judged, so that it can be replayed.
    fn step(&mut self, event: Event) {
        let now = clock::now();
        let state = self.state.as_ref().expect("the state is put back after each step");
        if !self.is_halted()
            && let Some(finished) = self.recorder.record(now, &event, self.journal.last_seq(), state)
        {
            self.carry_out(now, vec![Command::Journal(finished)]);
        }
        let state = self.state.take().expect("the state is put back after each step");
        let (state, commands) = step(&self.policy, state, event, now);
        self.state = Some(state);
        if !commands.is_empty() {
            self.carry_out(now, commands);
        }
    }

    fn carry_out(&mut self, now: Now, commands: Vec<Command>) {
        let left = understudy_core::carry_out(self, now, commands);
        if self.is_halted() {
            self.act_without_journal(left);
        }
    }

    fn write_down(&mut self, now: Now, records: &[Record], sync: bool) -> anyhow::Result<()> {
        let last = records.len() - 1;
        for (n, record) in records.iter().enumerate() {
            let one = std::slice::from_ref(record);
            let flush = sync && n == last;
            // The flush blocks this thread; probes and steps go on on the others.
            let flushed = store::blocking(|| self.journal.append(now, one, flush))?;
            if let Some(took) = flushed {
                self.metrics.journal_flushed(took);
            }
            self.watcher.see(record);
            // A closed database refuses every login, so one more is due when Nexus answers again.
            let is_back = matches!(
                record,
                Record::Signal { from: Reading::Down(_), to: Reading::Unknown(Reason::Unauthorized), .. }
            );
            if is_back
                || matches!(record, Record::RoleChanged { .. } | Record::RunEnded { .. } | Record::Elected { .. })
            {
                understudy_clients::nexus::logins::end_pauses();
            }
            // After a restart no record names the kind of the open run.
            if let Record::Intent { pair, run, .. } = record
                && let Some(id) = self.pair_named(pair.as_str())
                && let Some(open) =
                    self.state().durable(id).and_then(DurablePair::open_run).filter(|open| open.id == *run)
            {
                let open = open.clone();
                self.observer.open(pair.as_str(), &open);
            }
            self.observer.observe(now, record);
        }
        self.share(now, records);
        if self.journal.is_full() {
            let snapshot = self.state().snapshot(&self.policy);
            store::blocking(|| self.journal.rotate(now, &snapshot))?;
        }
        Ok(())
    }

    fn dispatch(&mut self, command: Command) {
        match command {
            Command::Journal(record) => {
                self.runner.see(&record);
                self.notices.see(&record);
                if let Record::Alerted { pair, .. } | Record::AlertResolved { pair, .. } = &record
                    && let Some(durable) = self.pair_named(pair.as_str()).and_then(|pair| self.state().durable(pair))
                {
                    self.notices.follow(pair.as_str(), &durable.alerts);
                }
                if self.has_another_image(&record) {
                    self.reload.notify_one();
                }
            }
            Command::ProbeNow { pair } => self.monitor.probe_now(pair),
            Command::HoldLease { pair } => self.monitor.hold_lease(pair),
            Command::OverlapProbes { pair } => self.monitor.overlap(pair),
            Command::TakePoint { pair, point, protected, history, epoch } => {
                if let Some(resources) = self.resources.get(pair.at()) {
                    self.runner.background(pair, epoch, resources).take_point(point, protected, history);
                }
            }
            Command::MeasurePoints { pair, from, to } => {
                if let Some(resources) = self.resources.get(pair.at()) {
                    self.runner.background(pair, 0, resources).measure(from, to);
                }
            }
            Command::CompareCopy { pair, input } => {
                if let Some(resources) = self.resources.get(pair.at()) {
                    self.runner.background(pair, 0, resources).compare(*input);
                }
            }
            Command::RepairCopy { pair, images, epoch } => {
                if let Some(resources) = self.resources.get(pair.at()) {
                    self.runner.background(pair, epoch, resources).repair(images);
                }
            }
            Command::RevokeWrites { pair, epoch } => {
                if let Some(resources) = self.resources.get(pair.at()) {
                    self.runner.background(pair, epoch, resources).revoke_writes();
                }
            }
            Command::ReadPublicName { pair } => {
                if let Some(resources) = self.resources.get(pair.at()) {
                    self.runner.background(pair, 0, resources).read_public_name();
                }
            }
            Command::ReadWriters { pair, answers } => {
                if let Some(resources) = self.resources.get(pair.at()) {
                    self.runner.background(pair, 0, resources).read_writers(answers);
                }
            }
            Command::Refence { pair, input } => {
                if let Some(resources) = self.resources.get(pair.at()) {
                    self.runner.background(pair, input.epoch, resources).refence(*input);
                }
            }
            Command::RunStep { pair, input } => {
                if let Some(resources) = self.resources.get(pair.at()) {
                    let span = self.observer.span(&input.run, input.step);
                    self.runner.start(pair, resources, *input, self.run_began(pair), span);
                }
            }
            Command::Withdraw { pair, step } => self.runner.withdraw(pair, step),
            // Another replica may lead by now, and reports its own verdicts.
            Command::Notify { notice: Notice::VerdictChanged { .. }, .. } if self.is_isolated() => {}
            Command::Notify { pair, notice } => self.notices.send(clock::now(), pair.as_ref(), notice),
            Command::Ack { ticket, go_on } => {
                if let Some(Waiter::Ack(reply)) = self.waiting.remove(&ticket) {
                    give(reply, go_on);
                }
            }
            Command::Answer { ticket, answer } => {
                if let Some(Waiter::Answer(reply)) = self.waiting.remove(&ticket) {
                    give(reply, answer);
                }
            }
        }
    }

    /// When the open run of a pair began.
    fn run_began(&self, pair: PairId) -> Timestamp {
        let run = self.state().durable(pair).and_then(|durable| durable.open_run());
        run.and_then(|run| Timestamp::from_millisecond(run.started.wall_ms).ok()).unwrap_or(Timestamp::MAX)
    }

    /// Whether this replica leads, the other site is the active one, and nothing is being moved or tried.
    fn stands_by(&self, pair: PairId) -> bool {
        // After an abandoned move, users may work there again.
        let is_active = |durable: &DurablePair| match durable.role {
            Role::Moving { .. } => durable.old_site.writes == Writes::Accepted,
            Role::AtRemote | Role::AtLocal => durable.role == Role::AtRemote,
        };
        let stands_by = |durable: &DurablePair| is_active(durable) && durable.open_run().is_none();
        self.leads(pair) && self.state().durable(pair).is_some_and(stands_by)
    }

    /// Whether a pair uses another image from now on.
    fn has_another_image(&self, record: &Record) -> bool {
        let Record::RunEnded { pair, ending: Ending::Succeeded, .. } = record else { return false };
        let durable = self.pair_named(pair.as_str()).and_then(|pair| self.state().durable(pair));
        durable.and_then(|durable| durable.run.as_ref()).is_some_and(|run| run.plan().data == DataEffect::NewMirror)
    }

    /// The part of a reload that goes on beside the loop.
    fn reload_of(&self, path: &Path) -> impl FnOnce() -> anyhow::Result<Reloaded> + use<> {
        let path = path.to_owned();
        let before = self.loaded.clone();
        let kept = self.resources.iter().map(|of| (of.pair.name.clone(), of.lease.clone())).collect();
        let leases = Leases { holder: self.holder.clone(), kept };
        move || reload::read(&path, &before, &leases)
    }

    /// Takes a new configuration, whole or not at all. Running steps keep what they were started with.
    ///
    /// # Errors
    /// Why it is refused. That is also an alert, because the daemon may not start with these settings either.
    fn reload(&mut self, read: Result<anyhow::Result<Reloaded>, JoinError>) -> Result<(), String> {
        let result = read.map_err(anyhow::Error::from).flatten().and_then(|fresh| self.follow(fresh));
        match &result {
            Ok(()) => tracing::info!(digest = %self.policy.config_digest, "configuration reloaded"),
            Err(error) => tracing::error!("configuration not reloaded, the old one stays in force: {error:#}"),
        }
        self.notices.local.set(AlertKind::Settings, result.as_ref().err().map(reload::refused));
        result.map_err(|error| format!("not reloaded, and the old settings stay in force: {error:#}"))
    }

    fn follow(&mut self, fresh: Reloaded) -> anyhow::Result<()> {
        let Reloaded { loaded, policy, encoded, prepared, versions } = fresh;
        let (known, leads) = (self.policy.pairs.len(), self.leads(PairId(0)));
        // A replica also reloads for new images, perhaps while these settings were read.
        let kept = self.policy.pairs.iter().zip(&policy.pairs).filter(|(old, new)| old.name == new.name);
        if self.replica.is_some() && kept.count() < known {
            bail!("the pairs have changed during this reload: reload again");
        }
        open_run::fits(self.state(), &self.loaded.config, &loaded.config)?;
        open_run::may_observe(self.state(), &self.policy, &policy)?;
        let before = Rules::of(&self.loaded, &self.policy);
        let resources = self.monitor.follow(prepared, Some(before), Rules::of(&loaded, &policy));
        let resources = replace(&mut self.resources, resources);
        let watching = credentials::watch(loaded.clone(), self.monitor.renewal(), self.notices.local.clone(), versions);
        self.monitor.beside("credentials", watching);
        if let Some((replica, client)) =
            self.replica.as_ref().zip(self.resources.first().and_then(|of| of.standby.as_ref()))
        {
            replica.set_client(client);
        }
        let now = clock::now();
        let state = self.state.take().expect("the state is put back after each step");
        let mut state = state.reload(&self.policy, &policy, now);
        let resolved = state.resolve_removed(&self.policy, now);
        let mut following = Vec::new();
        if let Some(replica) = self.replica.as_ref().filter(|_| policy.pairs.len() > known) {
            replica.add_pairs(&loaded, leads);
            following = state.follow_from(known, &policy, now);
        }
        let (state, mut commands) = resume(&policy, state, now);
        // The first command journals the new policy. Each record must come under a policy that has its pair.
        commands.splice(1..1, following.into_iter().map(Command::Journal));
        commands.splice(0..0, resolved.into_iter().map(Command::Journal));
        commands.extend(self.recorder.change_policy(encoded).map(Command::Journal));
        self.state = Some(state);
        // Readings of replaced probes are dropped, and one of them may have been a sign of life: no promote begins on such a gap (S2).
        self.runner.withdraw_promotes();
        self.runner.withdraw_background();
        self.notices.reload(&loaded, Sites::of(&policy));
        let old = (resources, replace(&mut self.policy, policy), replace(&mut self.loaded, loaded));
        // Freeing thousands of pairs would hold the loop up.
        tokio::task::spawn_blocking(move || drop(old));
        self.follow_alerts();
        self.carry_out(now, commands);
        if leads {
            self.lead_added();
        }
        Ok(())
    }
}

impl understudy_core::Shell for EventLoop {
    fn write(&mut self, now: Now, records: Vec<Record>, flush: bool) {
        if let Err(error) = self.write_down(now, &records, flush) {
            self.halt(&error);
        }
    }

    fn may_act(&self) -> bool {
        !self.is_halted()
    }

    fn act(&mut self, command: Command) {
        self.dispatch(command);
    }
}

/// Answers a caller, who may have gone.
fn give<T>(reply: oneshot::Sender<T>, answer: T) {
    if reply.send(answer).is_err() {
        tracing::debug!("the caller did not wait for the answer");
    }
}

#[cfg(test)]
mod tests;
