//! The core's entry point: takes an event, and returns the new state and commands.

use std::borrow::Borrow;
use std::collections::BTreeMap;

use crate::detect::own_network::Watched;
use crate::detect::readings::widen_clock_error;
use crate::detect::{Effects, Facts, MIN_CLOCK_JUMP_MS, SelfCheckState};
use crate::model::{
    Command, DurablePair, Event, Now, PairId, PairName, PairPolicy, Policy, Record, Site, Step, UNKNOWN_MS, Verdict,
};
use crate::pair::{Pair, PairState};

/// The complete state of the core. It is serializable, so a recording can start at any point.
#[derive(Debug, Clone, PartialEq, serde::Serialize, serde::Deserialize)]
pub struct State {
    #[serde(rename = "fitness")]
    pub(crate) self_check: SelfCheckState,
    pub(crate) pairs: Vec<PairState>,
    /// Pairs that are in the journal but not in the policy. Their state is kept.
    pub(crate) retired: BTreeMap<PairName, DurablePair>,
    /// When automatic failovers of any pair were decided, in milliseconds since the Unix epoch.
    pub(crate) automatic_wall_ms: Vec<i64>,
    /// The clocks at the last record before the restart, until [`resume`] has used them.
    pub(crate) left_off: Option<Now>,
}

impl State {
    /// An empty state.
    #[must_use]
    pub fn new(policy: &Policy, now: Now) -> Self {
        Self::restore(policy, std::iter::empty::<(Now, Record)>(), now)
    }

    /// Rebuilds the state from records, oldest first. Signals, hold-downs and self-checks are reset (S5). Roles, runs,
    /// pauses, blocks, the clock error and snapshot times are restored.
    #[must_use]
    pub fn restore<R: Borrow<Record>>(policy: &Policy, records: impl IntoIterator<Item = (Now, R)>, now: Now) -> Self {
        let mut durable: BTreeMap<PairName, DurablePair> = BTreeMap::new();
        let mut left_off: Option<Now> = None;
        let mut clock_jumps = ClockJumps::default();
        for (at, record) in records {
            let record = record.borrow();
            clock_jumps.see(left_off.replace(at), at, record);
            match (record.pair(), record) {
                (_, Record::Snapshot { pairs }) => durable.clone_from(pairs),
                (Some(name), _) => {
                    durable.entry(name.clone()).or_default().apply(record, at);
                    if restores_mirror(record) {
                        let others = durable.iter_mut().filter(|(other, _)| *other != name);
                        others.for_each(|(_, other)| other.note_mirror_restored());
                    }
                }
                (None, Record::Started { .. } | Record::SelfCheckFailure { why: Some(_) }) => {
                    durable.values_mut().for_each(DurablePair::invalidate_recheck);
                }
                // After a start no witness has answered yet, and after a reload it may be a different one.
                (None, Record::PolicyLoaded { .. }) => durable.values_mut().for_each(DurablePair::invalidate_witness),
                (None, _) => {}
            }
        }
        let pairs = policy.pairs.iter().map(|pair| {
            let known = durable.remove(&pair.name).unwrap_or_default();
            let mut state = PairState::restore(pair, known, now);
            state.clock_jump_ms = clock_jumps.unapplied(&pair.name);
            state
        });
        let pairs: Vec<PairState> = pairs.collect();
        let automatic = pairs.iter().map(|p| &p.durable).chain(durable.values());
        let automatic_wall_ms = automatic.flat_map(|d| d.automatic_wall_ms.iter().copied()).collect();
        Self { self_check: SelfCheckState::new(policy, now), pairs, retired: durable, automatic_wall_ms, left_off }
    }

    /// Applies a new policy. A pair with unchanged probes keeps its signals, and a hold-down continues only if it does
    /// not get shorter (S5). Open approval requests become void, because their evidence contains the configuration's
    /// digest. A running plan is not changed.
    #[must_use]
    pub fn reload(self, old: &Policy, new: &Policy, now: Now) -> Self {
        let State { self_check, mut pairs, mut retired, automatic_wall_ms, left_off } = self;
        // The states that keep their position stay in their memory: moving thousands of them would hold the daemon up.
        let both = || old.pairs.iter().zip(&new.pairs);
        let kept = both().take_while(|(before, rules)| before.name == rules.name).count().min(pairs.len());
        let others = pairs.split_off(kept).into_iter().zip(&old.pairs[kept..]);
        let mut known: BTreeMap<PairName, (PairState, &PairPolicy)> =
            others.map(|(state, rules)| (rules.name.clone(), (state, rules))).collect();
        let mut pairs: Vec<PairState> =
            pairs.into_iter().zip(both()).map(|(state, (before, rules))| state.reloaded(before, rules, now)).collect();
        pairs.extend(new.pairs[kept..].iter().map(|rules| match known.remove(&rules.name) {
            Some((state, before)) => state.reloaded(before, rules, now),
            None => PairState::restore(rules, retired.remove(&rules.name).unwrap_or_default(), now),
        }));
        retired.extend(known.into_iter().map(|(name, (state, _))| (name, state.durable)));
        let self_check = if old.self_checks == new.self_checks { self_check } else { self_check.reloaded(new, now) };
        Self { self_check, pairs, retired, automatic_wall_ms, left_off }
    }

    /// Ends the alerts of the pairs that a reload from `old` has removed. Returns the records for that.
    pub fn resolve_removed(&mut self, old: &Policy, now: Now) -> Vec<Record> {
        let mut records = Vec::new();
        for rules in &old.pairs {
            let Some(durable) = self.retired.get_mut(&rules.name) else { continue };
            for alert in durable.alerts.clone() {
                let record =
                    Record::AlertResolved { pair: rules.name.clone(), kind: alert.kind, subject: alert.subject };
                durable.apply(&record, now);
                records.push(record);
            }
        }
        records
    }

    /// Pairs that are no longer configured although a run of theirs is open.
    #[must_use]
    pub fn orphaned(&self) -> Vec<&PairName> {
        self.retired.iter().filter(|(_, d)| d.open_run().is_some()).map(|(name, _)| name).collect()
    }

    /// The durable state of every pair: the first record of a new journal segment.
    #[must_use]
    pub fn snapshot(&self, policy: &Policy) -> Record {
        let known =
            policy.pairs.iter().zip(&self.pairs).map(|(pair, state)| (pair.name.clone(), state.durable.clone()));
        let mut pairs = self.retired.clone();
        pairs.extend(known);
        Record::Snapshot { pairs }
    }

    /// With replicas, a daemon starts as a follower of every pair. Returns the records for that; call it before [`resume`].
    pub fn start_as_follower(&mut self, policy: &Policy, now: Now) -> Vec<Record> {
        self.follow_from(0, policy, now)
    }

    /// The same for the pairs from position `first` on, which a reload has added.
    pub fn follow_from(&mut self, first: usize, policy: &Policy, now: Now) -> Vec<Record> {
        let follow = |(rules, pair): (&PairPolicy, &mut PairState)| {
            let record = Record::Following { pair: rules.name.clone(), leader: None };
            pair.durable.apply(&record, now);
            record
        };
        policy.pairs.iter().zip(&mut self.pairs).skip(first).map(follow).collect()
    }

    /// The same state without the alerts and their inputs. It produces the same decisions.
    #[must_use]
    pub fn without_alerts(&self) -> Self {
        let mut state = self.clone();
        for pair in &mut state.pairs {
            (pair.durable.alerts, pair.watch.inputs) = Default::default();
        }
        state
    }

    /// Whether a pair is healthy and has no open run.
    #[must_use]
    pub fn is_quiet(&self, pair: PairId) -> bool {
        self.pairs.get(pair.at()).is_some_and(|of| of.watch.verdict == Verdict::Up && of.durable.open_run().is_none())
    }

    /// The durable state of one pair.
    #[must_use]
    pub fn durable(&self, pair: PairId) -> Option<&DurablePair> {
        self.pairs.get(pair.at()).map(|state| &state.durable)
    }
}

/// The wall-clock jumps found in the records, and how much of them each pair's clock error already includes. A crash
/// may come between the first record after a jump and the record that widens the error (S8).
#[derive(Default)]
struct ClockJumps {
    sum_ms: u64,
    /// The number of jumps of unknown size.
    unknown: u32,
    applied: BTreeMap<PairName, (u64, u32)>,
}

impl ClockJumps {
    fn see(&mut self, before: Option<Now>, at: Now, record: &Record) {
        let by = before.map_or(0, |before| at.clock_jump_since(before));
        if by == UNKNOWN_MS {
            self.unknown += 1;
        } else if by > MIN_CLOCK_JUMP_MS {
            self.sum_ms = self.sum_ms.saturating_add(by);
        }
        if let Record::ClockError { pair, .. } = record {
            self.applied.insert(pair.clone(), (self.sum_ms, self.unknown));
        }
    }

    fn unapplied(&self, pair: &PairName) -> u64 {
        let (sum_ms, unknown) = self.applied.get(pair).copied().unwrap_or_default();
        if self.unknown > unknown { UNKNOWN_MS } else { self.sum_ms - sum_ms }
    }
}

/// Applies one event to the state.
///
/// Pure: the same policy, state, event and time always give the same result. The commands must be executed in order.
#[must_use]
pub fn step(policy: &Policy, mut state: State, event: Event, now: Now) -> (State, Vec<Command>) {
    let mut out = Vec::new();
    // The first event after a start or a change of the self-checks may be a lease that opens the last gate. No
    // self-check has passed by then, so it must be evaluated first (S3).
    let unsettled = !state.self_check.has_begun() || state.self_check.failure().is_some();
    let jump_ms = state.self_check.watch_clocks(policy, now);
    let one = match event {
        Event::SelfRead { check, observation } => {
            state.self_check.read(policy, usize::from(check), observation, now, &mut out);
            None
        }
        mut event => event.pair_mut().copied().map(|pair| (pair, event)),
    };
    let all = one.is_none();
    if all {
        watch_own_network(policy, &mut state, now, &mut out);
    }
    if all || unsettled || state.self_check.failure().is_some() {
        let was_cut_off = state.self_check.is_cut_off();
        state.self_check.settle(policy, now, &mut out);
        // A silence of every pair covers the alert of the self-check, and so its page.
        if out.iter().any(|command| matches!(command, Command::Notify { .. }))
            && state.pairs.iter().all(|pair| pair.durable.silence.is_some())
        {
            out.retain(|command| !matches!(command, Command::Notify { .. }));
        }
        if was_cut_off && state.self_check.failure().is_none() {
            read_watched_anew(policy, &mut state, now, &mut out);
        }
    }
    if out.iter().any(|command| matches!(command, Command::Journal(Record::SelfCheckFailure { why: Some(_) }))) {
        state.pairs.iter_mut().for_each(|pair| pair.durable.invalidate_recheck());
    }
    if jump_ms > 0 {
        for id in ids(policy) {
            visit(policy, &mut state, id, now, &mut out, |mut pair| widen_clock_error(&mut pair.context, jump_ms));
        }
    }
    match one {
        Some((id, event)) => visit(policy, &mut state, id, now, &mut out, |mut pair| pair.handle_event(event)),
        None => {
            for id in ids(policy) {
                visit(policy, &mut state, id, now, &mut out, |mut pair| pair.settle());
            }
        }
    }
    for by in out.iter().filter_map(|command| match command {
        Command::Journal(record) if restores_mirror(record) => record.pair(),
        _ => None,
    }) {
        let others = state.pairs.iter_mut().zip(&policy.pairs).filter(|(_, rules)| rules.name != *by);
        others.for_each(|(other, _)| other.durable.note_mirror_restored());
    }
    // The leader reports what concerns the whole daemon.
    if state.pairs.first().is_some_and(|pair| !pair.durable.leadership.leads()) {
        out.retain(|command| !matches!(command, Command::Notify { .. }));
    }
    (state, out)
}

fn watch_own_network(policy: &Policy, state: &mut State, now: Now, out: &mut Vec<Command>) {
    let pairs = policy.pairs.iter().zip(&state.pairs);
    let pairs = pairs.map(|(rules, PairState { durable, watch, .. })| Watched { rules, durable, watch });
    out.extend(
        state.self_check.own_network.update(policy, pairs, now).into_iter().map(|pair| Command::ProbeNow { pair }),
    );
}

/// What a watched service has shown while our own network failed says nothing about it. Each gets a new hold-down.
fn read_watched_anew(policy: &Policy, state: &mut State, now: Now, out: &mut Vec<Command>) {
    for ((pair, rules), PairState { watch, .. }) in ids(policy).zip(&policy.pairs).zip(&mut state.pairs) {
        let is_up =
            watch.seen.voters(rules, Site::Remote).all(|(_, signal)| signal.state.is_up() && signal.last.is_up());
        if !is_up && rules.probes.iter().any(|probe| probe.host.is_some()) {
            watch.forget_readings(rules, now);
            watch.inputs.timers.clear();
            out.push(Command::ProbeNow { pair });
        }
    }
}

fn ids(policy: &Policy) -> impl Iterator<Item = PairId> {
    (0..u32::try_from(policy.pairs.len()).unwrap_or(u32::MAX)).map(PairId)
}

/// Calls `does` with the pair and its context, if a pair with this id exists.
fn visit(
    policy: &Policy,
    state: &mut State,
    id: PairId,
    now: Now,
    out: &mut Vec<Command>,
    does: impl FnOnce(Pair<'_>),
) {
    let State { self_check, pairs, automatic_wall_ms, .. } = state;
    let Some((before, [pair, after @ ..])) = pairs.split_at_mut_checked(id.at()) else { return };
    let Some(rules) = policy.pairs.get(id.at()) else { return };
    let known = pair.durable.automatic_wall_ms.len();
    let (before, after) = (&*before, &*after);
    let others = |n: usize| {
        let other = if n < id.at() { before.get(n) } else { after.get(n.checked_sub(id.at() + 1)?) };
        other.map(|pair| &pair.durable)
    };
    let PairState { durable, watch, decision, run, .. } = pair;
    let facts = Facts { id, rules, policy, self_check, automatic_wall_ms, others: &others, now, durable, watch };
    let context = Effects::new(facts, out);
    does(Pair { context, decision, run });
    // The next pair's decision counts this one.
    // The state of another replica may have fewer.
    automatic_wall_ms.extend(pair.durable.automatic_wall_ms.iter().skip(known));
}

/// Whether a pair starts to restore the rbd-mirror that others may share.
fn restores_mirror(record: &Record) -> bool {
    matches!(record, Record::Intent { step: Step::MirrorBack, .. })
}

/// Journals the policy, and resumes what was under way at the end of the records: acquires leases, resolves steps with
/// an unknown outcome, and voids open approval requests.
#[must_use]
pub fn resume(policy: &Policy, mut state: State, now: Now) -> (State, Vec<Command>) {
    let mut out = vec![Command::Journal(Record::PolicyLoaded { policy: policy.clone().into() })];
    let jump_ms = state.left_off.take().map_or(0, |left_off| now.clock_jump_since(left_off));
    for id in ids(policy) {
        let Some(unapplied) = state.pairs.get_mut(id.at()).map(|pair| std::mem::take(&mut pair.clock_jump_ms)) else {
            continue;
        };
        let durable = &mut state.pairs[id.at()].durable;
        durable.invalidate_witness();
        // A recheck made under another policy is invalid (S2).
        durable.invalidate_recheck();
        visit(policy, &mut state, id, now, &mut out, |mut pair| {
            widen_clock_error(&mut pair.context, jump_ms.saturating_add(unapplied));
            pair.resume(false);
        });
    }
    (state, out)
}
