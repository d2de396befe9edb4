//! Runs everything that reads a pair all the time: probes, witnesses, leases and readiness, each as a task beside the event loop.
//!
//! In: what was [`Prepared`] from the configuration. Out: events, until the settings change. A probe that is the same under new
//! settings continues without a gap, and its readings still count. Start reading at [`Monitor::follow`].

mod pair_tasks;
mod prepared;
mod slot;

use std::ops::ControlFlow;
use std::sync::Arc;
use std::time::Duration;

use tokio::sync::watch;
use tokio_util::sync::CancellationToken;
use tokio_util::task::TaskTracker;
use understudy_config::{Config, Loaded};
use understudy_core::{Event, PairId, PairPolicy, Policy, Purpose, Reading, Reason, Site};
use understudy_probes::{
    BootClock, Grid, Periodic, Probe, ProbeResult, Round, Witness, WitnessResult, watch as watch_grid,
};

use self::pair_tasks::{PairTasks, READINESS_APART, Starter, spawn};
use self::prepared::PreparedPair;
use self::slot::ProbeSlot;
use crate::monitor::copy_age::CopyAge;
use crate::resources::inbox::Inbox;
use crate::resources::lease::{self, Lease};
use crate::resources::pair::PairResources;
use crate::resources::status::TaskStatus;
use crate::telemetry::metrics::{Metrics, ProbeSeries};

pub use self::prepared::{Clients, Leases, Prepared, ProbeRenewal};

/// How long the tasks may take to end.
const RELIEF: Duration = Duration::from_secs(3);
/// A probe with a longer period, such as that of a certificate, is also read at the start: its grid may begin an hour later.
const SELDOM: Duration = Duration::from_secs(60);
/// The same for a watched service, whose state people look at right after a start.
const SELDOM_IF_WATCHED: Duration = Duration::from_secs(15);

/// Everything that runs beside the loop for the pairs as configured.
pub struct Monitor {
    stop: CancellationToken,
    tasks: TaskTracker,
    inbox: Inbox,
    metrics: Arc<Metrics>,
    status: Arc<TaskStatus>,
    self_checks: ProbeSet,
    pairs: Vec<ProbeSet>,
    /// Whether the pair's lease is wanted, and the lease.
    leases: Vec<(watch::Sender<bool>, Lease)>,
    /// Cancelled when other settings come.
    settings: CancellationToken,
    /// Asks for the preflight checks out of turn.
    preflight: watch::Sender<()>,
}

/// The probes of one pair, or the self-checks. Their readings carry their position, which is valid for one configuration.
struct ProbeSet {
    cancel: CancellationToken,
    probes: Vec<Arc<ProbeSlot<Probe>>>,
    /// The positions of those that a recheck waits for.
    quorum: Vec<usize>,
    witnesses: Vec<Arc<ProbeSlot<Witness>>>,
    age: Option<Arc<ProbeSlot<CopyAge>>>,
}

/// Settings, and the rules that follow from them.
#[derive(Clone, Copy)]
pub struct Rules<'a> {
    /// As they were read.
    pub config: &'a Config,
    /// The core's policy.
    pub policy: &'a Policy,
}

impl<'a> Rules<'a> {
    /// Of these settings.
    pub fn of(loaded: &'a Loaded, policy: &'a Policy) -> Self {
        Self { config: &loaded.config, policy }
    }

    /// Whether all probes of the `n`th pair read the same things by the same rules, as the core compares them.
    fn watch_alike(&self, other: &Self, n: usize) -> bool {
        let [one, two] = [self, other].map(|rules| rules.policy.pairs.get(n));
        one.zip(two).is_some_and(|(one, two)| {
            one.name == two.name && (&one.probes, &one.witnesses, &one.aims) == (&two.probes, &two.witnesses, &two.aims)
        })
    }
}

impl Drop for Monitor {
    fn drop(&mut self) {
        self.stop.cancel();
    }
}

impl Monitor {
    /// A guard without tasks.
    pub fn new(inbox: &Inbox, metrics: &Arc<Metrics>, status: &Arc<TaskStatus>) -> Self {
        let stop = CancellationToken::new();
        let tasks = TaskTracker::new();
        tasks.close();
        Self {
            self_checks: ProbeSet::new(&stop),
            settings: stop.child_token(),
            stop,
            tasks,
            inbox: inbox.clone(),
            metrics: metrics.clone(),
            status: status.clone(),
            pairs: vec![],
            leases: vec![],
            preflight: watch::Sender::new(()),
        }
    }

    /// Runs `work` until the settings change.
    pub fn beside(&self, name: &'static str, work: impl Future<Output = ()> + Send + 'static) {
        self.spawn(name, &self.settings, work);
    }

    /// What replaces the probes of the settings in force.
    pub fn renewal(&self) -> ProbeRenewal {
        let slots = |set: &ProbeSet| (set.probes.clone(), set.witnesses.clone());
        ProbeRenewal { self_checks: self.self_checks.probes.clone(), pairs: self.pairs.iter().map(slots).collect() }
    }

    /// Repeats the preflight checks of the pairs that have failed them.
    pub fn repeat_preflight(&self) {
        self.preflight.send_replace(());
    }

    /// Follows these settings from now on. This can neither fail nor wait, because the event loop stands still meanwhile.
    ///
    /// - `before`: the settings that were in force, if there were any.
    /// - Returns what the steps of each pair need.
    pub fn follow(&mut self, prepared: Prepared, before: Option<Rules<'_>>, now: Rules<'_>) -> Vec<PairResources> {
        let Prepared { standby, self_checks, pairs } = prepared;
        self.settings.cancel();
        self.settings = self.stop.child_token();
        if before.is_some_and(|before| before.config.self_checks == now.config.self_checks) {
            self.self_checks.replace(self_checks, vec![]);
        } else {
            self.self_checks = self.watch_ourselves(self_checks);
        }
        self.pairs.truncate(pairs.len());
        self.leases.truncate(pairs.len());
        let (mut resources, mut readiness) = (Vec::new(), Vec::new());
        for (n, pair) in pairs.into_iter().enumerate() {
            let id = PairId(u32::try_from(n).unwrap_or(u32::MAX));
            let of_pair = pair.resources.clone();
            match self.pairs.get(n) {
                Some(watch) if before.is_some_and(|before| before.watch_alike(&now, n)) => {
                    watch.replace(pair.probes, pair.witnesses);
                }
                Some(_) => self.pairs[n] = self.watch_pair(id, pair, now.policy),
                None => self.pairs.push(self.watch_pair(id, pair, now.policy)),
            }
            let was_here = before.and_then(|before| before.config.pairs.get(n));
            match was_here.is_some_and(|pair| pair.name == of_pair.pair.name) {
                true => self.keep_lease(id, &of_pair),
                false => self.add_lease(id, &of_pair),
            }
            of_pair.lease.set_client(standby.as_ref(), &of_pair.pair);
            readiness.push(PairTasks::of(id, &now.policy.pairs[n], of_pair.clone()));
            resources.push(of_pair);
        }
        let starter = Starter {
            tasks: self.tasks.clone(),
            inbox: self.inbox.clone(),
            settings: self.settings.clone(),
            status: self.status.clone(),
            preflight: self.preflight.subscribe(),
        };
        self.beside("start of the pairs", starter.start_all(readiness));
        resources
    }

    fn spawn(&self, name: &'static str, cancel: &CancellationToken, work: impl Future<Output = ()> + Send + 'static) {
        spawn(&self.tasks, &self.inbox, name, cancel, work);
    }

    /// Keeps the lease from the next command on: the new settings may want no lease.
    fn keep_lease(&mut self, id: PairId, resources: &PairResources) {
        if let Some((wanted, lease)) = self.leases.get_mut(id.at()) {
            wanted.send_replace(false);
            *lease = resources.lease.clone();
        }
    }

    /// The task of a pair that had this position ends with its sender.
    fn add_lease(&mut self, id: PairId, resources: &PairResources) {
        let (wanted, wants) = watch::channel(false);
        let keeping =
            lease::keep(id, resources.lease.clone(), resources.pair.limits.lease.0, wants, self.inbox.clone());
        self.spawn("lease", &self.stop, keeping);
        let entry = (wanted, resources.lease.clone());
        match self.leases.get_mut(id.at()) {
            Some(old) => *old = entry,
            None => self.leases.push(entry),
        }
    }

    fn watch_ourselves(&self, probes: Vec<Arc<Probe>>) -> ProbeSet {
        let mut watch = ProbeSet::new(&self.stop);
        for (n, probe) in probes.into_iter().enumerate() {
            let check = position(n);
            let grid = Grid::scattered(probe.period(), n);
            let events = move |look: ProbeResult, _| {
                [Some(Event::SelfRead { check, observation: look.observation }), None, None]
            };
            watch.probes.push(self.slot(probe, grid, &watch.cancel, events));
        }
        watch
    }

    fn watch_pair(&self, id: PairId, pair: PreparedPair, policy: &Policy) -> ProbeSet {
        let PreparedPair { probes, witnesses, age, .. } = pair;
        let rules = &policy.pairs[id.at()];
        let first_witness = probes.len();
        let mut watch = ProbeSet::new(&self.stop);
        for (n, probe) in probes.into_iter().enumerate() {
            let grid = Grid::scattered(probe.period(), place_of(id, n));
            let events = counted(&self.metrics, id, rules, n, rules.probes[n].site);
            let slot = self.slot(probe, grid, &watch.cancel, events);
            if rules.probes[n].site == Site::Remote
                && rules.probes[n].votes
                && rules.of.contains(&rules.probes[n].domain)
            {
                watch.quorum.push(n);
            }
            if rules.probes[n].period > if rules.plan.purpose == Purpose::Watch { SELDOM_IF_WATCHED } else { SELDOM } {
                let slot = slot.clone();
                self.beside("probe", async move {
                    tokio::time::sleep(READINESS_APART * id.0).await;
                    slot.now.notify_one();
                });
            }
            watch.probes.push(slot);
        }
        for (n, witness) in witnesses.into_iter().enumerate() {
            let at = position(n);
            let grid = Grid::scattered(witness.period(), place_of(id, first_witness + n));
            let events = move |WitnessResult { started_ms, report, speaker }, _| {
                [Some(Event::WitnessRead { pair: id, witness: at, started_ms, report, speaker }), None, None]
            };
            watch.witnesses.push(self.slot(witness, grid, &watch.cancel, events));
        }
        if let Some(age) = age {
            // Its position is after those of the configured probes.
            let turn = place_of(id, first_witness + watch.witnesses.len());
            let grid = Grid::scattered(rules.probes[first_witness].period, turn);
            let events = counted(&self.metrics, id, rules, first_witness, Site::Local);
            watch.age = Some(self.slot(age, grid, &watch.cancel, events));
        }
        watch
    }

    /// Reads on the grid, and in addition whenever asked; neither delays the other.
    ///
    /// - `events`: makes them of each reading, and of how many rounds were missed before it.
    fn slot<L: Periodic + 'static>(
        &self,
        who: Arc<L>,
        grid: Grid,
        cancel: &CancellationToken,
        events: impl Fn(L::Seen, u64) -> [Option<Event>; 3] + Send + Sync + 'static,
    ) -> Arc<ProbeSlot<L>> {
        let slot = ProbeSlot::of(who);
        let inbox = self.inbox.of_monitor(cancel.clone());
        let report = Arc::new(move |look, missed| send_events(&inbox, events(look, missed)));
        let on_grid = slot.clone();
        let asked = slot.clone();
        let report_round = report.clone();
        self.spawn("probe", cancel, async move {
            watch_grid(&*on_grid, grid, &BootClock, move |round: Round<L::Seen>| {
                report_round(round.result, round.missed);
                ControlFlow::Continue(())
            })
            .await;
        });
        self.spawn("probe", cancel, async move { asked.read_on_request(|seen| report(seen, 0)).await });
        slot
    }

    /// Reads everything now on which a decision about the pair depends.
    pub fn probe_now(&self, pair: PairId) {
        self.self_checks.probe_now();
        self.pairs.get(pair.at()).into_iter().for_each(ProbeSet::probe_now);
    }

    /// Starts one more reading of each probe of the pair's quorum, unless too many are under way.
    pub fn overlap(&self, pair: PairId) {
        let Some(set) = self.pairs.get(pair.at()) else { return };
        set.quorum.iter().for_each(|n| set.probes[*n].overlap.notify_one());
    }

    /// Takes the pair's lease and keeps it.
    pub fn hold_lease(&self, pair: PairId) {
        if let Some((lease, _)) = self.leases.get(pair.at()) {
            lease.send_replace(true);
        }
    }

    /// Stops renewing the leases: another replica does.
    pub fn drop_leases(&self) {
        self.leases.iter().for_each(|(wanted, _)| _ = wanted.send_replace(false));
    }

    /// Ends every task, within a limit.
    pub async fn end(&self, release_leases: bool) {
        self.stop.cancel();
        if tokio::time::timeout(RELIEF, self.tasks.wait()).await.is_err() {
            tracing::warn!("some probes were still running when the daemon stopped");
        }
        if release_leases {
            futures::future::join_all(self.leases.iter().map(|(_, lease)| lease::release(lease))).await;
        }
    }
}

impl ProbeSet {
    fn new(stop: &CancellationToken) -> Self {
        Self { cancel: stop.child_token(), probes: vec![], quorum: vec![], witnesses: vec![], age: None }
    }

    /// Replaces the probes from the next round on, position by position. The hook for the copy's age stays the same.
    fn replace(&self, probes: Vec<Arc<Probe>>, witnesses: Vec<Arc<Witness>>) {
        self.probes.iter().zip(probes).for_each(|(slot, probe)| slot.replace(probe));
        self.witnesses.iter().zip(witnesses).for_each(|(slot, witness)| slot.replace(witness));
    }

    fn probe_now(&self) {
        self.probes.iter().for_each(|slot| slot.now.notify_one());
        self.witnesses.iter().for_each(|slot| slot.now.notify_one());
        self.age.iter().for_each(|slot| slot.now.notify_one());
    }
}

impl Drop for ProbeSet {
    fn drop(&mut self) {
        self.cancel.cancel();
    }
}

fn position(n: usize) -> u16 {
    u16::try_from(n).unwrap_or(u16::MAX)
}

/// A number of its own for each probe of each pair, which gives the phase of its grid.
fn place_of(pair: PairId, n: usize) -> usize {
    /// More probes than any pair has.
    const LOOKS: usize = 64;
    (pair.at() + 1) * LOOKS + n
}

/// Counts each reading of the `n`th probe of a pair, and makes its events.
fn counted(
    metrics: &Arc<Metrics>,
    id: PairId,
    rules: &PairPolicy,
    n: usize,
    site: Site,
) -> impl Fn(ProbeResult, u64) -> [Option<Event>; 3] + use<> {
    let (pair, probe): (Arc<str>, Arc<str>) = (rules.name.as_str().into(), rules.probes[n].name.as_str().into());
    let metrics = metrics.clone();
    let series = ProbeSeries::default();
    move |look, missed| {
        let seen = &look.observation;
        // A mirror probe that has read everything has its answer; what follows from it is judged by the core.
        let answer = if look.mirror.is_some() { Reading::Up } else { seen.reading };
        metrics.recent.take(&pair, &probe, seen, answer);
        metrics.probe_read(&series, &pair, &probe, Duration::from_millis(seen.latency_ms.into()), seen.reading);
        let late = missed + u64::from(seen.reading == Reading::Unknown(Reason::Late));
        if late > 0 {
            metrics.probe_late(&pair, &probe, late);
        }
        events_of(id, position(n), site, look)
    }
}

/// A mirror probe gives facts about images, every other probe a reading, and some also the time at the active site. The clock of
/// Nexus at the standby site says nothing about that.
fn events_of(pair: PairId, probe: u16, site: Site, look: ProbeResult) -> [Option<Event>; 3] {
    let clock = look.clock_error_ms.filter(|_| site == Site::Remote);
    let clock = clock.map(|error_ms| Event::ClockCompared { pair, error_ms });
    let warned = look.warning.map(|warning| Event::Warned { pair, probe, warning });
    let seen = match look.mirror {
        Some(facts) => Event::MirrorRead { pair, probe, started_ms: look.observation.started_ms, facts },
        None => Event::Read { pair, probe, observation: look.observation },
    };
    [Some(seen), clock, warned]
}

/// A probe never waits for the event loop. A loop that is thousands of events behind hangs, and systemd's watchdog notices.
fn send_events(inbox: &Inbox, events: [Option<Event>; 3]) {
    for event in events.into_iter().flatten() {
        if !inbox.event_now(event) {
            tracing::error!("the event loop is overloaded: a reading was lost");
        }
    }
}

#[cfg(test)]
mod tests;
