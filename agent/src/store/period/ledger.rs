//! Adds up the time that each pair spends in each state, record by record, and collects its events.
//!
//! Between the last record of a daemon and its next start nothing was observed. Start reading at [`Ledger::see`].

use std::collections::{BTreeMap, VecDeque};

use understudy_core::{
    AlertKind, FenceOutcome, JournalView, PairName, Phase, ProtectionState, Purpose, Record, SiteNames, Writes, millis,
};
use understudy_words::text::{between, ended_at};

use super::content::{Approval, DAY_MS, Day, Outage, PairPeriod, PeriodReport, RecordRef, RunSummary};
use crate::store::downtime::Downtimes;
use crate::store::journal::Entry;
use crate::store::outage::{OutageSpan, OutageTimes};
use crate::store::report::{Results, approver};

/// Without a record, a state changes only as a copy or a drill grows old. That is checked this often.
const STEP_MS: i64 = 60_000;
/// Each list of a pair holds at most this many events.
const MAX_EVENTS: usize = 2000;
/// Far more changes of state than lie between a first failure and its alert.
const MAX_STRETCHES: usize = 128;

/// The period as far as it has been read.
#[derive(Debug, Clone)]
pub struct Ledger {
    from_ms: i64,
    to_ms: i64,
    only: Option<PairName>,
    view: JournalView,
    downtimes: Downtimes,
    pairs: BTreeMap<PairName, Tally>,
    /// Number and time of the last record.
    last: (u64, i64),
    range: Option<[RecordRef; 2]>,
}

#[derive(Debug, Clone, Default)]
struct Tally {
    sites: SiteNames,
    purpose: Purpose,
    /// Up to when its time is counted.
    until_ms: i64,
    days: BTreeMap<i64, Day>,
    outages: Vec<Outage>,
    runs: Vec<RunSummary>,
    approvals: Vec<Approval>,
    omitted: u64,
    outage: Option<Outage>,
    span: OutageSpan,
    /// The record that started the open run.
    run: Option<u64>,
    /// The same for the last run that has taken over.
    last_move: Option<u64>,
    losses: Vec<(i64, Option<u64>)>,
    /// What was counted last of a watched service, oldest first. A later record may correct it.
    stretches: VecDeque<Stretch>,
}

/// Observed time in one state, within one day.
#[derive(Debug, Clone, Copy)]
struct Stretch {
    from_ms: i64,
    to_ms: i64,
    state: ProtectionState,
}

/// The recent past of a pair, for the web UI.
#[derive(Debug, Clone, Default)]
pub struct Recent {
    /// When the journal was read.
    pub until_ms: i64,
    pub days: Vec<Day>,
    /// For the last day: the highest possible loss from each time until the next one.
    pub losses: Vec<(i64, Option<u64>)>,
    pub outages: Vec<Outage>,
    pub runs: Vec<RunSummary>,
    /// The current outage, or the one that the last run has ended.
    pub outage: Option<OutageTimes>,
}

impl Ledger {
    /// For the time from `from_ms` until `to_ms`, and for one pair or all.
    pub fn new(from_ms: i64, to_ms: i64, only: Option<&str>) -> Self {
        let view = JournalView::default();
        let pairs = BTreeMap::new();
        Self {
            from_ms,
            to_ms: to_ms.max(from_ms),
            only: only.map(Into::into),
            view,
            downtimes: Downtimes::default(),
            pairs,
            last: (0, 0),
            range: None,
        }
    }

    /// Moves the period forward, and forgets the days before it.
    pub fn slide(&mut self, from_ms: i64, to_ms: i64) {
        (self.from_ms, self.to_ms) = (from_ms, to_ms);
        self.pairs.values_mut().for_each(|tally| tally.days.retain(|day, _| *day >= from_ms));
    }

    /// The number of the last record that it has taken.
    pub fn last_seq(&self) -> u64 {
        self.last.0
    }

    /// Takes the next entry. One that it has taken before is ignored.
    pub fn see(&mut self, entry: &Entry) {
        let record = &entry.record;
        let at_ms = entry.at.wall_ms;
        if entry.seq <= self.last.0 {
            return;
        }
        match record.pair() {
            Some(name) => self.count(name, at_ms, true),
            None if matches!(record, Record::Started { .. }) => self.count_gap(at_ms),
            None => self.count_all(at_ms, true),
        }
        self.last = (entry.seq, at_ms);
        if (self.from_ms..self.to_ms).contains(&at_ms) {
            let here = || RecordRef { seq: entry.seq, hash: entry.hash.clone() };
            self.range.get_or_insert_with(|| [here(), here()])[1] = here();
        }
        self.view.apply(record, entry.at);
        if let Record::PolicyLoaded { policy } = record {
            for rules in policy.pairs.iter().filter(|rules| self.only.as_ref().is_none_or(|only| *only == rules.name)) {
                let new = || Tally { until_ms: at_ms, ..Tally::default() };
                let tally = self.pairs.entry(rules.name.clone()).or_insert_with(new);
                (tally.sites, tally.purpose) = (rules.sites.clone(), rules.plan.purpose);
            }
        }
        let changed_ms = self.downtimes.see(entry);
        if let Some((name, changed_ms)) = record.pair().zip(changed_ms)
            && let Some((tally, state)) = self.pairs.get_mut(name).zip(self.downtimes.state(name))
        {
            tally.count_again(changed_ms, state);
        }
        self.collect(&entry.original(), changed_ms);
    }

    /// The report, with the time since the last record.
    pub fn report(mut self, period: &str, is_running: bool) -> PeriodReport {
        if is_running {
            self.count_all(self.to_ms, true);
        } else {
            self.count_gap(self.to_ms);
        }
        for name in self.pairs.keys().cloned().collect::<Vec<_>>() {
            self.close_run(&name);
            self.close_outage(&name, None);
        }
        let pairs = self.pairs.into_iter().filter(|(_, tally)| !tally.days.is_empty());
        PeriodReport {
            period: period.into(),
            from_wall_ms: self.from_ms,
            to_wall_ms: self.to_ms,
            journal: self.range,
            pairs: pairs.map(|(name, tally)| tally.into_period(name, self.to_ms.abs_diff(self.from_ms))).collect(),
        }
    }

    /// The recent past of each pair, by its name.
    pub fn recent(&self) -> BTreeMap<String, Recent> {
        let mut ledger = self.clone();
        ledger.count_all(self.to_ms, true);
        let of = |(name, tally): (&PairName, &mut Tally)| {
            (name.clone(), (std::mem::take(&mut tally.losses), tally.span.times()))
        };
        let mut more: BTreeMap<_, _> = ledger.pairs.iter_mut().map(of).collect();
        let of = |PairPeriod { pair, days, outages, runs, .. }| {
            let (losses, outage) = more.remove(&pair).unwrap_or_default();
            (pair.to_string(), Recent { until_ms: self.to_ms, days, losses, outages, runs, outage })
        };
        ledger.report("", true).pairs.into_iter().map(of).collect()
    }

    /// The daemon ran until its last record, and not from then until `until_ms`.
    fn count_gap(&mut self, until_ms: i64) {
        self.count_all(self.last.1, true);
        self.count_all(until_ms, false);
    }

    fn count_all(&mut self, until_ms: i64, observed: bool) {
        for name in self.pairs.keys().cloned().collect::<Vec<_>>() {
            self.count(&name, until_ms, observed);
        }
    }

    /// Counts the time of a pair up to `until_ms`. A clock that was set back counts no time twice.
    fn count(&mut self, name: &PairName, until_ms: i64, observed: bool) {
        let Some(tally) = self.pairs.get_mut(name) else { return };
        let mut at_ms = tally.until_ms.max(self.from_ms);
        let end_ms = until_ms.min(self.to_ms);
        tally.until_ms = tally.until_ms.max(end_ms);
        let Some(rpo_max_ms) = self.view.settings_of(name).map(|rules| millis(rules.rpo_max)) else { return };
        let step_ms = if observed && tally.purpose.is_failover() { STEP_MS } else { DAY_MS };
        while at_ms < end_ms {
            let wall_ms = at_ms - at_ms.rem_euclid(DAY_MS);
            let next_ms = (at_ms + step_ms).min(wall_ms + DAY_MS).min(end_ms);
            let day = tally.days.entry(wall_ms).or_insert_with(|| Day { wall_ms, ..Day::default() });
            // By the end of the step, where the copy is oldest: a doubtful minute does not count as protected.
            match observed.then(|| self.downtimes.state(name).or_else(|| self.view.state_at(name, next_ms))).flatten() {
                None => day.unobserved_ms += next_ms.abs_diff(at_ms),
                Some(state) => {
                    *day.time_ms.entry(state).or_default() += next_ms.abs_diff(at_ms);
                    let loss = self.view.possible_loss_ms(name, next_ms).filter(|_| state > ProtectionState::Moving);
                    if loss > day.max_loss_ms {
                        (day.max_loss_ms, day.rpo_max_ms) = (loss, Some(rpo_max_ms));
                    }
                    if tally.purpose == Purpose::Watch {
                        tally.note_stretch(Stretch { from_ms: at_ms, to_ms: next_ms, state });
                    }
                }
            }
            if tally.purpose.is_failover() && next_ms > self.to_ms - DAY_MS {
                tally.note_loss(at_ms, self.view.possible_loss_ms(name, next_ms).filter(|_| observed));
            }
            at_ms = next_ms;
        }
    }

    /// - `changed_ms`: when a watched service has failed or recovered, if the entry shows that.
    fn collect(&mut self, entry: &Entry, changed_ms: Option<i64>) {
        let Some((name, tally)) = entry.record.pair().and_then(|name| Some((name, self.pairs.get_mut(name)?))) else {
            return;
        };
        let seq = entry.seq;
        let at_wall_ms = entry.at.wall_ms;
        tally.span.see(entry);
        match &entry.record {
            Record::RunStarted { run, .. } => {
                (tally.run, tally.last_move) = (Some(seq), run.is_moving().then_some(seq).or(tally.last_move))
            }
            Record::RunEnded { .. } => self.close_run(name),
            Record::OldSiteRead { writes: Writes::Accepted, .. } => {
                let last = tally
                    .runs
                    .iter_mut()
                    .rfind(|run| run.kind.takes_over())
                    .filter(|run| Some(run.seq) == tally.last_move);
                last.and_then(|run| run.targets.as_mut())
                    .into_iter()
                    .for_each(|results| results.old_site_wrote_wall_ms = Some(at_wall_ms));
            }
            Record::Alerted { alert, .. } if alert.kind == AlertKind::Outage => {
                let site = alert.site.clone();
                let cause = alert.cause.clone();
                tally.outage.get_or_insert(Outage { seq, site, cause, at_wall_ms: alert.since_wall_ms, took_ms: None });
            }
            Record::AlertResolved { kind: AlertKind::Outage, .. } => {
                self.close_outage(name, Some(changed_ms.unwrap_or(at_wall_ms).min(at_wall_ms)))
            }
            Record::Answered { request, by, answer, .. } if (self.from_ms..self.to_ms).contains(&at_wall_ms) => {
                let request = request.clone();
                let by = by.clone();
                let answer = answer.clone();
                push(&mut tally.approvals, &mut tally.omitted, Approval { seq, request, at_wall_ms, by, answer });
            }
            _ => {}
        }
    }

    fn close_outage(&mut self, name: &PairName, end_ms: Option<i64>) {
        let Some(tally) = self.pairs.get_mut(name) else { return };
        let overlaps = |outage: &Outage| outage.at_wall_ms < self.to_ms && end_ms.is_none_or(|end| end > self.from_ms);
        if let Some(outage) = tally.outage.take().filter(overlaps) {
            let took_ms = end_ms.map(|end| u64::try_from(end.saturating_sub(outage.at_wall_ms)).unwrap_or(0));
            push(&mut tally.outages, &mut tally.omitted, Outage { took_ms: outage.took_ms.or(took_ms), ..outage });
        }
    }

    fn close_run(&mut self, name: &PairName) {
        let Some(tally) = self.pairs.get_mut(name) else { return };
        let Some(seq) = tally.run.take() else { return };
        let run = self.view.stored(name).and_then(|stored| stored.run.as_ref());
        let Some(run) = run.filter(|run| (self.from_ms..self.to_ms).contains(&run.started.wall_ms)) else { return };
        let summary = RunSummary {
            seq,
            run: run.id.clone(),
            kind: run.kind,
            authority: run.authority.clone(),
            approver: approver(&run.authority),
            at_wall_ms: run.started.wall_ms,
            took_ms: ended_at(run).map(|at| between(run.started, at)),
            ending: match &run.phase {
                Phase::Ended { ending, .. } => Some(ending.clone()),
                Phase::Forward | Phase::RollingBack { .. } => None,
            },
            unfenced: matches!(run.fence, Some(FenceOutcome::Unconfirmed { .. })),
            recovers: run.copies_files_back(),
            ready_after_ms: run.ready_after_ms(),
            targets: Results::of(
                run,
                self.view.settings_of(name),
                &tally.span,
                self.view.stored(name).and_then(|stored| stored.clock_error_ms),
            ),
        };
        for outage in tally.outage.iter_mut().chain(tally.outages.last_mut()) {
            outage.took_ms = tally.span.recovery_from(outage.at_wall_ms).or(outage.took_ms);
        }
        push(&mut tally.runs, &mut tally.omitted, summary);
    }
}

fn push<T>(list: &mut Vec<T>, omitted: &mut u64, event: T) {
    if list.len() < MAX_EVENTS {
        list.push(event);
    } else {
        *omitted += 1;
    }
}

impl Tally {
    fn note_stretch(&mut self, next: Stretch) {
        let is_same_day = next.from_ms % DAY_MS != 0;
        match self.stretches.back_mut() {
            Some(last) if is_same_day && (last.to_ms, last.state) == (next.from_ms, next.state) => {
                last.to_ms = next.to_ms
            }
            _ => self.stretches.push_back(next),
        }
        if self.stretches.len() > MAX_STRETCHES {
            self.stretches.pop_front();
        }
    }

    /// Moves the time that was observed since `since_ms` to `state`.
    fn count_again(&mut self, since_ms: i64, state: ProtectionState) {
        let kept = self.stretches.partition_point(|stretch| stretch.to_ms <= since_ms);
        for old in self.stretches.split_off(kept) {
            let from_ms = old.from_ms.max(since_ms);
            let ms = old.to_ms.abs_diff(from_ms);
            if let Some(day) = self.days.get_mut(&(from_ms - from_ms.rem_euclid(DAY_MS))) {
                day.time_ms.entry(old.state).and_modify(|sum| *sum = sum.saturating_sub(ms));
                *day.time_ms.entry(state).or_default() += ms;
                day.time_ms.retain(|_, sum| *sum > 0);
            }
            if old.from_ms < from_ms {
                self.note_stretch(Stretch { to_ms: from_ms, ..old });
            }
            self.note_stretch(Stretch { from_ms, state, ..old });
        }
    }

    /// The steps grow to five minutes with the time that is covered, so that a new daemon shows its first minutes in detail.
    fn note_loss(&mut self, at_ms: i64, loss_ms: Option<u64>) {
        let step_ms = self.losses.first().map_or(0, |(first_ms, _)| (at_ms - first_ms) / 60).clamp(500, 300_000);
        match self.losses.last_mut().filter(|(last_ms, _)| at_ms - last_ms < step_ms) {
            Some((_, highest)) => *highest = loss_ms.max(*highest),
            None => self.losses.push((at_ms, loss_ms)),
        }
        let expired = self.losses.iter().skip(1).take_while(|(next_ms, _)| *next_ms < at_ms - DAY_MS).count();
        self.losses.drain(..expired);
    }

    fn into_period(self, pair: PairName, period_ms: u64) -> PairPeriod {
        let mut time_ms = BTreeMap::new();
        for (state, ms) in self.days.values().flat_map(|day| &day.time_ms) {
            *time_ms.entry(*state).or_default() += ms;
        }
        let Self { sites, purpose, days, outages, runs, approvals, omitted, .. } = self;
        let unobserved_ms = period_ms.saturating_sub(time_ms.values().sum());
        let days = days.into_values().collect();
        PairPeriod { pair, sites, purpose, time_ms, unobserved_ms, days, outages, runs, approvals, omitted }
    }
}
