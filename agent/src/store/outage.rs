//! One start and one end for an outage, which all reports share. Runs that are cancelled within it do not end it.
//!
//! Start reading at [`OutageSpan::see`].

use std::collections::{BTreeMap, BTreeSet};

use understudy_core::{AlertKind, Ending, Evidence, Now, Reading, Record, Step, StepResult, Verdict};
use understudy_words::text::between;

use crate::store::journal::Entry;

/// The probes of a site that is lost fail one after the other. A verdict about one part in this time has not named that outage yet.
const SITE_FAILS_WITHIN_MS: u64 = 60_000;

/// What the records of one pair say of its current outage, and of the last run that has taken over.
#[derive(Debug, Clone, Default)]
pub struct OutageSpan {
    current: Current,
    takeover: Option<Takeover>,
    /// The TTL of the route, as it was last read.
    route_ttl_s: u64,
}

#[derive(Debug, Clone, Default)]
struct Current {
    /// When the pair ceased to be healthy.
    first_sign: Option<Now>,
    /// The first failed reading, as the alert has it.
    alerted: Option<Now>,
    /// When the outage was known: by a verdict, its alert or a request.
    known: Option<Now>,
    /// A hold-down has begun. Journals of the first release have no alerts.
    is_suspected: bool,
    recent: RecentSigns,
    /// The TTL of the route that the approval request has named; none without a request.
    route_ttl_s: Option<u64>,
    /// The first hold-down since the last sign of life.
    held_ms: Option<i64>,
    /// For each probe that has become Up, the first hold-down after that.
    held_after_up_ms: BTreeMap<String, Option<i64>>,
}

/// The latest series of signs of an outage. A series ends when there has been no sign for [`SITE_FAILS_WITHIN_MS`].
#[derive(Debug, Clone, Default)]
struct RecentSigns {
    /// The times of the first sign and the last sign; none if the series has ended.
    span: Option<[Now; 2]>,
    /// A verdict that says down is a sign for as long as it lasts, and so is a hold-down.
    is_down: bool,
    is_held: bool,
}

#[derive(Debug, Clone)]
struct Takeover {
    /// None if the run answers no outage: users were served when it began.
    outage_began: Option<Now>,
    known: Option<Now>,
    run_began: Now,
    down_since_ms: Option<i64>,
    /// A prepared run has begun before its approval.
    started_ms: i64,
    route_ttl_s: u64,
    unswitched: BTreeSet<Step>,
    served: Option<Now>,
    has_ended: bool,
}

/// The course of an outage so far, in milliseconds since the Unix epoch.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct OutageTimes {
    pub began_ms: i64,
    pub known_ms: Option<i64>,
    pub started_ms: Option<i64>,
    /// When every route was switched.
    pub served_ms: Option<i64>,
}

fn says_down(verdict: Verdict) -> bool {
    matches!(verdict, Verdict::SiteDown | Verdict::ServiceDown | Verdict::StorageDown)
}

/// The time `wall_ms`, which lies before `at`, on both clocks.
fn earlier(at: Now, wall_ms: i64) -> Now {
    let before_ms = u64::try_from(at.wall_ms.saturating_sub(wall_ms)).unwrap_or(0);
    Now { boot_ms: at.boot_ms.saturating_sub(before_ms), wall_ms, ..at }
}

impl RecentSigns {
    fn lasts(&self) -> bool {
        self.is_down || self.is_held
    }

    fn follow(&mut self, record: &Record, at: Now) {
        let has_lasted = self.lasts();
        self.span = self.span.filter(|[_, last]| has_lasted || between(*last, at) <= SITE_FAILS_WITHIN_MS);
        let is_new_sign = match record {
            Record::Verdict { from, to, .. } => {
                self.is_down = says_down(*to);
                // A restart ends a hold-down without a record of its own.
                self.is_held &= *to != Verdict::Blind;
                self.is_down || *from == Verdict::Up
            }
            Record::HoldDownBegan { .. } | Record::HoldDownBroken { .. } => {
                self.is_held = matches!(record, Record::HoldDownBegan { .. });
                self.is_held
            }
            // A failed probe never begins a series, because probes of the standby site are Down also while users are served.
            Record::Signal { to, .. } => self.span.is_some() && to.is_down(),
            Record::PreparationBegan { .. } | Record::Requested { .. } => true,
            _ => false,
        };
        if has_lasted || is_new_sign {
            self.span = Some([self.span.map_or(at, |[first, _]| first), at]);
        }
    }
}

impl Current {
    fn follow_hold(&mut self, record: &Record, at_ms: i64) {
        match record {
            Record::HoldDownBegan { .. } => self
                .held_after_up_ms
                .values_mut()
                .chain([&mut self.held_ms])
                .for_each(|held| *held = held.or(Some(at_ms))),
            Record::SignOfLife { .. } => self.held_ms = None,
            Record::Signal { probe, to: Reading::Up, .. } => drop(self.held_after_up_ms.insert(probe.clone(), None)),
            _ => {}
        }
    }

    fn follow_knowledge(&mut self, record: &Record, at: Now) {
        let is_known = match record {
            Record::Verdict { to, .. } => says_down(*to),
            Record::Alerted { alert, .. } => alert.kind == AlertKind::Outage && self.held_ms.is_none(),
            Record::Requested { .. } => true,
            Record::HoldDownBegan { .. } => {
                self.known = self.known.filter(|known| between(*known, at) > SITE_FAILS_WITHIN_MS);
                false
            }
            _ => false,
        };
        self.known = self.known.or(is_known.then_some(at));
    }

    /// An inconclusive probe or a cut link can keep a pair Suspect for weeks while users are served. So a run that starts
    /// without an alert answers an outage only if that still lasts: a verdict says down, a hold-down is running, or a probe in
    /// the evidence of the run has recently become Down.
    fn forget_old_signs(&mut self, evidence: &Evidence, at: Now) {
        if self.alerted.is_none() {
            let down = evidence.signals.iter().filter(|signal| signal.state.is_down());
            let first_failure = down
                .map(|signal| earlier(at, signal.since_wall_ms))
                .filter(|since| between(*since, at) <= SITE_FAILS_WITHIN_MS)
                .min_by_key(|since| since.wall_ms);
            let series = self.recent.span.filter(|_| self.recent.lasts() || first_failure.is_some());
            self.first_sign = self.first_sign.and(series.map(|[first, _]| first).or(first_failure));
            self.known = self.known.filter(|known| self.first_sign.is_some_and(|sign| sign.wall_ms <= known.wall_ms));
        }
    }

    fn down_since_ms(&self, evidence: &Evidence) -> Option<i64> {
        let mut of_quorum = evidence.signals.iter().filter_map(|signal| self.held_after_up_ms.get(&signal.name));
        of_quorum.try_fold(self.held_ms?, |latest, held| Some(latest.max((*held)?)))
    }
}

impl OutageSpan {
    /// For a part of the journal that begins after the record of the route's TTL.
    pub fn with_route_ttl(route_ttl_s: u64) -> Self {
        Self { route_ttl_s, ..Self::default() }
    }

    /// The TTL of the route in seconds, as it was last read.
    pub fn route_ttl_s(&self) -> u64 {
        self.route_ttl_s
    }

    /// Takes the next record of the pair.
    pub fn see(&mut self, Entry { record, at, .. }: &Entry) {
        let current = &mut self.current;
        current.follow_hold(record, at.wall_ms);
        current.follow_knowledge(record, *at);
        current.recent.follow(record, *at);
        let takeover = self.takeover.as_mut().filter(|run| !run.has_ended);
        match (record, takeover) {
            (Record::Verdict { to: Verdict::Up, .. }, _) if current.alerted.is_none() => *current = Current::default(),
            // After a run or a start of the daemon, the pair may not have been Up.
            (
                Record::Verdict { from: Verdict::Up, .. }
                | Record::Verdict { to: Verdict::ServiceDown | Verdict::StorageDown, .. },
                _,
            ) => {
                current.first_sign.get_or_insert(*at);
            }
            (Record::HoldDownBegan { .. } | Record::PreparationBegan { .. } | Record::Requested { .. }, _) => {
                // The daemon may have started during the outage.
                current.first_sign.get_or_insert(*at);
                current.is_suspected = true;
                if let Record::Requested { request } = record {
                    current.route_ttl_s = Some(request.route_ttl_s.unwrap_or(0));
                }
            }
            (Record::Alerted { alert, .. }, takeover) if alert.kind == AlertKind::Outage => {
                let began = *current.alerted.get_or_insert(earlier(*at, alert.since_wall_ms));
                if let Some(run) = takeover.filter(|run| run.served.is_none()) {
                    if began.wall_ms < run.run_began.wall_ms {
                        run.outage_began = Some(began);
                    } else if run.known.is_none() {
                        // The run has caused this outage, and answers none.
                        run.outage_began = None;
                    }
                }
            }
            (Record::RouteTtl { ttl_s, .. }, _) => self.route_ttl_s = *ttl_s,
            (Record::AlertResolved { kind: AlertKind::Outage, .. }, _) => *current = Current::default(),
            (Record::RunStarted { run, .. }, _) => {
                current.forget_old_signs(&run.evidence, *at);
                let routes = run.steps.iter().map(|entry| entry.step).filter(|step| matches!(step, Step::Route(_)));
                self.takeover = run.kind.takes_over().then(|| Takeover {
                    outage_began: current.alerted.or(current.first_sign),
                    run_began: run.started,
                    down_since_ms: current.down_since_ms(&run.evidence),
                    known: current.known,
                    started_ms: at.wall_ms,
                    route_ttl_s: current.route_ttl_s.unwrap_or(self.route_ttl_s),
                    unswitched: routes.collect(),
                    served: None,
                    has_ended: false,
                });
            }
            // A run that has skipped a switch, or has none, serves once it has reported.
            (Record::Outcome { step, result: StepResult::Done { .. }, .. }, Some(run)) => {
                let is_served = run.unswitched.remove(step) && run.unswitched.is_empty() || *step == Step::Report;
                run.served = run.served.or(is_served.then_some(*at));
            }
            (Record::RunEnded { ending, .. }, takeover) => {
                if takeover.is_some() && *ending == Ending::Succeeded
                    || !current.is_suspected && current.alerted.is_none()
                {
                    *current = Current::default();
                }
                takeover.into_iter().for_each(|run| run.has_ended = true);
            }
            _ => {}
        }
    }

    /// When the outage began that lasts now, or is suspected.
    pub fn began(&self) -> Option<Now> {
        self.current.alerted.or(self.current.first_sign)
    }

    /// Those of the outage that the last run answers, or else of the current one.
    pub fn times(&self) -> Option<OutageTimes> {
        let Some(run) = self.takeover.as_ref().filter(|run| !run.has_ended || run.served.is_some()) else {
            let (began_ms, known_ms) = (self.began()?.wall_ms, self.current.known.map(|at| at.wall_ms));
            return Some(OutageTimes { began_ms, known_ms, started_ms: None, served_ms: None });
        };
        let (began_ms, served_ms) = (run.outage_began?.wall_ms, run.served.map(|at| at.wall_ms));
        Some(OutageTimes {
            began_ms,
            known_ms: run.known.map(|at| at.wall_ms),
            started_ms: Some(run.started_ms),
            served_ms,
        })
    }

    /// When the outage began that the last run answers.
    pub fn answered(&self) -> Option<Now> {
        self.takeover.as_ref()?.outage_began
    }

    /// When that outage was known.
    pub fn known_before_run(&self) -> Option<Now> {
        self.takeover.as_ref()?.known
    }

    /// Since when its site had been down without a sign of life. A late probe or a restart begins only the hold-down again.
    pub fn down_since_ms(&self) -> Option<i64> {
        self.takeover.as_ref()?.down_since_ms
    }

    /// From the start of that outage until the run had switched every route, plus the route's TTL. None until then.
    pub fn recovery_ms(&self) -> Option<u64> {
        let run = self.takeover.as_ref()?;
        let until_served = between(run.outage_began.unwrap_or(run.run_began), run.served?);
        Some(until_served.saturating_add(run.route_ttl_s.saturating_mul(1000)))
    }

    /// The same, if the last run has ended the outage that began at `wall_ms`. Its alert ends a few readings later.
    pub fn recovery_from(&self, wall_ms: i64) -> Option<u64> {
        self.recovery_ms().filter(|_| self.answered().is_some_and(|began| began.wall_ms == wall_ms))
    }
}
