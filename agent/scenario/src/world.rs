//! The two simulated sites of a scenario: what each probe reads, what arrives at the standby site, how each step ends.
//!
//! In: [`Change`]s of the timeline. Out: readings, facts and results, when the player asks for them.

use std::collections::BTreeMap;
use std::time::Duration;

use understudy_core::{
    CompareInput, Compared, Comparison, Domain, FenceOutcome, Finding, ImageFacts, ImageName, ImagePoint, MirrorFacts,
    Now, ObjectSet, PairPolicy, Policy, ProbePolicy, Reading, Reason, RecoveryPoint, RoundResult, Routed, Site, Step,
    StepResult, WitnessReport, Writers, Writes, millis, signed,
};

use crate::file::Mirror;
use crate::scenario::{Change, Lease};
use crate::values::{AT_ONCE, STEP, ScriptedReading, ScriptedResult, WitnessAnswer};

/// Time between two snapshots, if the scenario does not say.
const EVERY: Duration = Duration::from_secs(60);
/// How much the clocks differ, if the scenario does not say, in milliseconds.
const CLOCK_ERROR_MS: u64 = 500;

/// A list of answers that repeats.
#[derive(Debug, Clone)]
struct Cycle<T> {
    words: Vec<T>,
    next: usize,
}

impl<T: Clone> Cycle<T> {
    fn of(word: T) -> Self {
        Self { words: vec![word], next: 0 }
    }

    fn next_value(&mut self) -> T {
        let word = self.words[self.next % self.words.len()].clone();
        self.next += 1;
        word
    }

    fn replace(&mut self, words: Vec<T>) {
        *self = Self { words, next: 0 };
    }
}

/// A round of the comparison that reads everything and finds no difference. It clears no interrupted copy: a scenario says who does.
pub fn equal_copies(input: CompareInput, now: Now) -> Vec<(ImageName, RoundResult)> {
    let of = Compared { image_id: String::new(), objects: 256, object_bytes: 4 << 20, snapshot: 0, point: input.point };
    let round = Comparison::begin_round(None, of, None, input.policy, now.wall_ms);
    let result = RoundResult::Done(Box::new(round.end(&(0..256).into(), &ObjectSet::default())));
    input.images.into_iter().map(|(image, _)| (image, result.clone())).collect()
}

/// Both sites, and the mirroring between them.
#[derive(Debug, Clone)]
pub struct World {
    own: Vec<Cycle<ScriptedReading>>,
    pairs: Vec<Pair>,
}

#[derive(Debug, Clone)]
struct Pair {
    probes: Vec<Cycle<ScriptedReading>>,
    witnesses: Vec<Cycle<WitnessAnswer>>,
    images: Vec<Image>,
    clock_error_ms: Option<u64>,
    lease: Lease,
    missing: Vec<String>,
    /// The results of the next attempts of each step; the last one repeats.
    steps: BTreeMap<Step, Vec<ScriptedResult>>,
    /// The scenario itself says what the probes of the standby site see.
    standby_is_scripted: bool,
    /// The remote site has confirmed a fence.
    is_fenced: bool,
}

/// The state of an image's copy at the standby site.
#[derive(Debug, Clone)]
struct Image {
    name: ImageName,
    newest: u64,
    source_ms: i64,
    next_ms: u64,
    every: Duration,
    stopped: bool,
    syncing: bool,
    complete: bool,
    times: bool,
    orphan: bool,
    /// The newest recovery point that has arrived, and one that comes with the next snapshot.
    points: [Option<RecoveryPoint>; 2],
}

impl World {
    /// Two healthy sites, of which the remote one is active.
    pub fn healthy(policy: &Policy, now: Now) -> Self {
        let up = Cycle::of(ScriptedReading::Up(AT_ONCE));
        Self {
            own: policy.self_checks.iter().map(|_| up.clone()).collect(),
            pairs: policy.pairs.iter().map(|rules| Pair::healthy(rules, now)).collect(),
        }
    }

    /// Applies a reload. New probes see a healthy site.
    pub fn reload_policy(&mut self, before: &Policy, policy: &Policy, now: Now) {
        let fresh = World::healthy(policy, now);
        let old = std::mem::replace(self, fresh);
        for (n, check) in policy.self_checks.iter().enumerate() {
            if let Some(was) = before.self_checks.iter().position(|c| c.name == check.name) {
                self.own[n] = old.own[was].clone();
            }
        }
        for (n, rules) in policy.pairs.iter().enumerate() {
            let Some(was) = before.pairs.iter().position(|pair| pair.name == rules.name) else { continue };
            self.pairs[n].take_over(rules, &before.pairs[was], &old.pairs[was]);
        }
    }

    /// Applies a change from the timeline.
    pub fn change(&mut self, policy: &Policy, change: &Change, now: Now) {
        match change {
            Change::SelfCheck { check, readings } => self.own[*check].replace(readings.clone()),
            Change::Probe { pair, probe, readings } => {
                let state = &mut self.pairs[*pair];
                let is_local = policy.pairs[*pair].probes[*probe].site == Site::Local;
                state.standby_is_scripted |= is_local;
                state.is_fenced &= is_local;
                state.probes[*probe].replace(readings.clone());
            }
            Change::Witness { pair, witness, says } => self.pairs[*pair].witnesses[*witness].replace(says.clone()),
            Change::Mirror { pair, image, mirror } => {
                for (n, state) in self.pairs[*pair].images.iter_mut().enumerate() {
                    if image.is_none_or(|one| one == n) {
                        state.change(mirror, now);
                    }
                }
            }
            Change::ClockError { pair, error_ms } => self.pairs[*pair].clock_error_ms = *error_ms,
            Change::Lease { pair, lease } => self.pairs[*pair].lease = lease.clone(),
            Change::Missing { pair, missing } => self.pairs[*pair].missing.clone_from(missing),
            Change::Step { pair, step, results } => drop(self.pairs[*pair].steps.insert(*step, results.clone())),
            // These happen to the daemon, not to its world.
            Change::WallClock(_) | Change::Daemon(_) | Change::Reload(_) => {}
        }
    }

    /// What a self-check sees now, and after which time; none = no reading.
    pub fn read_self_check(&mut self, check: usize, timeout: Duration) -> Option<(Reading, Duration)> {
        read(self.own[check].next_value(), timeout)
    }

    /// What a probe sees now, and after which time; none = no reading.
    pub fn read_probe(&mut self, pair: usize, probe: usize, timeout: Duration) -> Option<(Reading, Duration)> {
        read(self.pairs[pair].probes[probe].next_value(), timeout)
    }

    /// What a witness answers now.
    pub fn witness_report(&mut self, pair: usize, witness: usize) -> WitnessReport {
        let sees = |domains: Vec<Domain>, reading| WitnessReport::Sees {
            domains: domains.into_iter().map(|domain| (domain, reading)).collect(),
        };
        match self.pairs[pair].witnesses[witness].next_value() {
            WitnessAnswer::Up(domains) => sees(domains, Reading::Up),
            WitnessAnswer::Down(domains) => sees(domains, Reading::Down(Reason::Refused)),
            WitnessAnswer::Unknown => {
                sees(vec![Domain::Service, Domain::ControlPlane], Reading::Unknown(Reason::Unmapped))
            }
            WitnessAnswer::Blind => WitnessReport::Blind,
            WitnessAnswer::Silent(why) => WitnessReport::Absent { why },
        }
    }

    /// The mirrored images as they are at the standby site now.
    pub fn mirror(&mut self, pair: usize, rules: &PairPolicy, now: Now) -> MirrorFacts {
        let storage_up = self.is_storage_up(pair, rules);
        let images = &mut self.pairs[pair].images;
        images.iter_mut().for_each(|image| image.arrive(storage_up, now));
        MirrorFacts { images: images.iter().map(|image| image.facts(storage_up)).collect() }
    }

    /// The active site takes snapshots while its storage is up; where no probe reads the storage, while any of its probes is Up.
    fn is_storage_up(&self, pair: usize, rules: &PairPolicy) -> bool {
        let probes = rules.probes.iter().zip(&self.pairs[pair].probes);
        let voters: Vec<(&ProbePolicy, bool)> = probes
            .filter(|(rule, _)| rule.votes && rule.site == Site::Remote)
            .map(|(rule, cycle)| (rule, cycle.words.iter().any(|word| matches!(word, ScriptedReading::Up(_)))))
            .collect();
        let mut storage = voters.iter().filter(|(rule, _)| rule.domain == Domain::Storage).peekable();
        if storage.peek().is_some() { storage.all(|(_, up)| *up) } else { voters.iter().any(|(_, up)| *up) }
    }

    /// Takes a recovery point at the active site. Returns what was wrong.
    pub fn take_point(&mut self, pair: usize, rules: &PairPolicy, point: RecoveryPoint, now: Now) -> Option<String> {
        // First deliver the earlier points that have arrived by now.
        self.mirror(pair, rules, now);
        if !self.is_storage_up(pair, rules) {
            return Some("the active site does not answer".into());
        }
        let is_synced = self.is_up(pair, rules, Domain::ControlPlane) != Some(false);
        let dated_back = if is_synced { 0 } else { signed(millis(rules.writeback_window)) };
        let point = RecoveryPoint { taken_ms: point.taken_ms - dated_back };
        self.pairs[pair].images.iter_mut().for_each(|image| image.points[1] = Some(point));
        (!is_synced).then(|| "the last one was taken without a sync: the API server does not answer".into())
    }

    /// Whether a probe of the remote site in `domain` is ever Up; none = there is no such probe.
    fn is_up(&self, pair: usize, rules: &PairPolicy, domain: Domain) -> Option<bool> {
        let probes = rules.probes.iter().zip(&self.pairs[pair].probes);
        let of_domain = probes.filter(|(rule, _)| rule.votes && rule.site == Site::Remote && rule.domain == domain);
        of_domain.map(|(_, cycle)| cycle.words.iter().any(|word| matches!(word, ScriptedReading::Up(_)))).max()
    }

    /// The probes of the remote site that only time out, by their positions.
    pub fn timing_out(&self, pair: usize, rules: &PairPolicy) -> Vec<usize> {
        let times_out = |scripted: &ScriptedReading| matches!(scripted, ScriptedReading::Down(reason) if Reading::Down(*reason).is_timeout());
        let is_wanted = |n: &usize| {
            let rule = &rules.probes[*n];
            rule.votes && rule.site == Site::Remote && self.pairs[pair].probes[*n].words.iter().all(times_out)
        };
        (0..rules.probes.len()).filter(is_wanted).collect()
    }

    /// Who takes writes after the service has moved. A Nexus whose probe is Up does, unless it has confirmed a fence since the
    /// scenario last changed that probe.
    pub fn writers(&self, pair: usize, rules: &PairPolicy) -> Writers {
        let remote = match self.is_up(pair, rules, Domain::Service) {
            Some(true) if self.pairs[pair].is_fenced => Writes::Refused,
            Some(true) => Writes::Accepted,
            Some(false) => Writes::NoAnswer,
            None => Writes::Unknown,
        };
        Writers { remote, local: Writes::Unknown, route: Routed::Unreadable }
    }

    /// The standing fence succeeds, because it is tried only on a site that answers.
    pub fn refence(&mut self, pair: usize, now: Now) -> FenceOutcome {
        self.pairs[pair].is_fenced = true;
        FenceOutcome::Confirmed { how: "Nexus is read-only".into(), at_wall_ms: now.wall_ms }
    }

    /// The difference of the clocks, which can be read while Nexus at the active site answers.
    pub fn clock_error_ms(&self, pair: usize, rules: &PairPolicy) -> Option<u64> {
        let mut probes = rules.probes.iter().zip(&self.pairs[pair].probes);
        let answers = probes.any(|(rule, cycle)| {
            rule.site == Site::Remote
                && rule.domain == Domain::Service
                && matches!(cycle.words[0], ScriptedReading::Up(_))
        });
        self.pairs[pair].clock_error_ms.filter(|_| answers)
    }

    /// Who holds the lease.
    pub fn lease(&self, pair: usize) -> &Lease {
        &self.pairs[pair].lease
    }

    /// What the standby site lacks.
    pub fn missing(&self, pair: usize) -> Vec<String> {
        self.pairs[pair].missing.clone()
    }

    /// Runs a step: how it ends, and after which time; none = it hangs.
    pub fn run(&mut self, pair: usize, rules: &PairPolicy, step: Step, now: Now) -> Option<(StepResult, Duration)> {
        let (after, finding) = match self.next_result(pair, step) {
            ScriptedResult::Hangs => return None,
            ScriptedResult::Fails(failure, message) => {
                return Some((StepResult::Failed { fault: None, failure, message }, STEP));
            }
            ScriptedResult::Done(after) => (after, Finding::Nothing),
            ScriptedResult::Fence { confirmed: true } => {
                self.pairs[pair].is_fenced = true;
                let outcome = FenceOutcome::Confirmed { how: "no pod, no attachment".into(), at_wall_ms: now.wall_ms };
                (STEP, Finding::Fence(outcome))
            }
            ScriptedResult::Fence { confirmed: false } => {
                (STEP, Finding::Fence(FenceOutcome::Unconfirmed { why: "no answer".into() }))
            }
        };
        self.pairs[pair].is_fenced |= step == Step::Refence;
        // It ends when a recovery point with all data of the clone is complete here.
        if step == Step::Replicate {
            let point = RecoveryPoint { taken_ms: now.wall_ms };
            self.pairs[pair].images.iter_mut().for_each(|image| image.points = [Some(point), None]);
        }
        let finding = match step {
            Step::ConsistencyPoint => Finding::Mirror(self.mirror(pair, rules, now)),
            Step::Verify => Finding::Nonce("dr-canary/nonce".into()),
            Step::Clone => {
                let images = self.mirror(pair, rules, now).images.into_iter();
                Finding::Cloned(images.filter_map(|of| Some(ImagePoint::cloned(of.image, of.recovery?))).collect())
            }
            _ => finding,
        };
        Some((StepResult::Done { detail: String::new(), finding }, after))
    }

    fn next_result(&mut self, pair: usize, step: Step) -> ScriptedResult {
        match self.pairs[pair].steps.get_mut(&step) {
            Some(results) if results.len() > 1 => results.remove(0),
            Some(last) => last[0].clone(),
            None if step == Step::Fence => ScriptedResult::Fence { confirmed: false },
            None => ScriptedResult::Done(STEP),
        }
    }

    /// A step was done: Nexus at the standby site serves once it is deployed, unless the scenario says otherwise.
    pub fn carried_out(&mut self, pair: usize, rules: &PairPolicy, step: Step) {
        let last = if rules.plan.kubernetes { Step::Deploy } else { Step::Promote };
        let state = &mut self.pairs[pair];
        if ![last, Step::Release].contains(&step) || state.standby_is_scripted {
            return;
        }
        for (rule, cycle) in rules.probes.iter().zip(&mut state.probes) {
            if rule.site == Site::Local {
                cycle.replace(vec![ScriptedReading::Up(AT_ONCE)]);
            }
        }
    }
}

impl Pair {
    fn healthy(rules: &PairPolicy, now: Now) -> Self {
        let scripted = |probe: &ProbePolicy| match probe.site {
            Site::Remote => Cycle::of(ScriptedReading::Up(AT_ONCE)),
            Site::Local => Cycle::of(ScriptedReading::Down(Reason::Refused)),
        };
        Self {
            probes: rules.probes.iter().map(scripted).collect(),
            witnesses: rules
                .witnesses
                .iter()
                .map(|_| Cycle::of(WitnessAnswer::Up(vec![Domain::Service, Domain::ControlPlane])))
                .collect(),
            images: rules.images.iter().map(|name| Image::new(name, now)).collect(),
            clock_error_ms: Some(CLOCK_ERROR_MS),
            lease: Lease::Ours,
            missing: vec![],
            steps: BTreeMap::new(),
            standby_is_scripted: false,
            is_fenced: false,
        }
    }

    fn take_over(&mut self, rules: &PairPolicy, before: &PairPolicy, old: &Pair) {
        let fresh = std::mem::replace(self, old.clone());
        let named = |name: &str| before.probes.iter().position(|probe| probe.name == name);
        let probes = rules.probes.iter().zip(fresh.probes);
        self.probes = probes.map(|(rule, new)| named(&rule.name).map_or(new, |was| old.probes[was].clone())).collect();
        let heard = |name: &str| before.witnesses.iter().position(|witness| witness.name == name);
        let witnesses = rules.witnesses.iter().zip(fresh.witnesses);
        self.witnesses =
            witnesses.map(|(rule, new)| heard(&rule.name).map_or(new, |was| old.witnesses[was].clone())).collect();
        let images = fresh.images.into_iter();
        self.images =
            images.map(|new| old.images.iter().find(|was| was.name == new.name).cloned().unwrap_or(new)).collect();
    }
}

impl Image {
    fn new(name: &ImageName, now: Now) -> Self {
        Self {
            name: name.clone(),
            newest: 10,
            source_ms: now.wall_ms,
            next_ms: now.boot_ms + millis(EVERY),
            every: EVERY,
            stopped: false,
            syncing: false,
            complete: true,
            times: true,
            orphan: false,
            points: [None; 2],
        }
    }

    /// Every snapshot that was taken until now has arrived, if the storage is up.
    fn arrive(&mut self, storage_up: bool, now: Now) {
        while self.next_ms <= now.boot_ms {
            if storage_up && !self.stopped && !self.syncing {
                self.newest += 1;
                self.source_ms = now.wall_ms - signed(now.boot_ms - self.next_ms);
                let [here, coming] = self.points;
                self.points = [coming.or(here), None];
            }
            self.next_ms += millis(self.every).max(1);
        }
    }

    fn facts(&self, storage_up: bool) -> ImageFacts {
        let newest = self.complete.then_some(self.newest);
        ImageFacts {
            newest_complete: newest,
            syncing: self.syncing.then_some(self.newest + 1),
            source_time_ms: newest.filter(|_| self.times && storage_up).map(|_| self.source_ms),
            orphan: self.orphan,
            recovery: self.points[0],
            ..ImageFacts::named(self.name.clone())
        }
    }

    fn change(&mut self, to: &Mirror, now: Now) {
        if let Some(every) = to.every {
            self.every = every.0;
            self.next_ms = now.boot_ms + millis(every.0);
        }
        if let Some(age) = to.age {
            self.newest += 1;
            self.source_ms = now.wall_ms - signed(millis(age.0));
            self.stopped = true;
        }
        self.stopped = to.stopped.unwrap_or(self.stopped);
        self.syncing = to.syncing.unwrap_or(self.syncing);
        self.complete = to.complete.unwrap_or(self.complete);
        self.times = to.times.unwrap_or(self.times);
        self.orphan = to.orphan.unwrap_or(self.orphan);
    }
}

/// A reading ends at its timeout at the latest.
fn read(scripted: ScriptedReading, timeout: Duration) -> Option<(Reading, Duration)> {
    match scripted {
        ScriptedReading::Up(after) if after > timeout => Some((Reading::Down(Reason::TimedOut), timeout)),
        ScriptedReading::Up(after) => Some((Reading::Up, after)),
        ScriptedReading::Down(reason @ (Reason::TimedOut | Reason::StorageSilent)) => {
            Some((Reading::Down(reason), timeout))
        }
        ScriptedReading::Down(reason) => Some((Reading::Down(reason), Duration::from_millis(1))),
        ScriptedReading::Unknown(reason) => Some((Reading::Unknown(reason), Duration::from_millis(1))),
        ScriptedReading::Silent => None,
    }
}
