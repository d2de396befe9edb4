//! Checks of the simulated world that do not rely on the journal, and the invariant checker, which is fed the journal.
//!
//! The checker sees only records. The checks here also know where each write landed, which sites accepted writes at the
//! same time, which writes were lost, whether A was reachable when a promote was sent, and whether the world settled.
//! Start reading at [`Sim::check_data`].

use std::collections::BTreeMap;
use std::fmt;

use understudy_checker::Checker;
use understudy_core::{
    DurablePair, Ending, FenceProof, LossBound, Mode, PageKind, Phase, Record, Role, Run, RunKind, Step, StepInput,
    StepResult, Verdict, WitnessKind, millis,
};

use super::case::OperatorKind;
use super::fault::{Kind, Until, When};
use super::shell::{PAIR, WE};
use super::stats::DRILLED;
use super::steps::{Process, Write};
use super::world::{Image, RouteTarget, WRITE_EVERY};
use super::{Ms, RunningStep, Sim, Violation};

/// If A is up for this long, the daemon must have seen it: a probe every 2 s, plus the time to send a promote.
const SURELY_SEEN: Ms = 5_000;
/// A prompt operator answers so long before the request expires.
const ANSWERS_EARLY: Ms = 10_000;
/// The time between two probes.
const ONE_PROBE: Ms = 2_000;
/// If A serves while B is active, that must be reported within this time.
const REPORTED_WITHIN: Ms = 12_000;
/// A smaller forward step of A's clock between a snapshot and its copy is indistinguishable from a late copy.
pub const UNNOTICED: Ms = 60_000;
/// A route may be under way this long after its step was allowed.
const ROUTE_TRAVELS: Ms = 4_000;

/// The allowed offset between A's clock and ours, plus the error of measuring it.
const CLOCKS_APART: Ms = 4_000;
/// The error of a 20 s lease on a clock that is off by 2 %.
const CLOCKS_PART: Ms = 400;

/// What the checks remember.
#[derive(Debug)]
pub struct CheckState {
    /// The first violation.
    pub violation: Option<Violation>,
    /// Somebody else changed the route.
    pub route_moved: bool,
    /// When the daemon or a witness last saw a sign of life from A.
    pub a_seen_at: Ms,
    checker: Checker,
    fed: usize,
    counts: BTreeMap<&'static str, u64>,
    /// The verdict of the daemon.
    pub verdict: Verdict,
    proof: Option<FenceProof>,
    /// What allowed the last promote.
    promoted_with: Option<FenceProof>,
    forced: bool,
    witness_was_blindfold: bool,
    promised: Option<LossBound>,
    /// An operator has accepted an unknown loss.
    accepts_unknown: bool,
    /// The bound ends when a witness last saw A.
    ends_when_seen: bool,
    unreachable: Unreachable,
    /// Since when A was unreachable, as of the consistency point.
    seen_until: Option<Ms>,
    third_sees_since: Option<Ms>,
    /// Since when a witness at a third site has reported that A serves.
    reported_alive_since: Option<Ms>,
    visible_since: Option<Ms>,
    serving_since: Option<Ms>,
    both: bool,
    returned: bool,
    /// The undo steps that were skipped because of an outage. Operators were notified of what is left.
    not_undone: Vec<Step>,
}

/// Why the world has not settled. It is computed after every event but seldom printed.
#[derive(Debug)]
pub enum Unsettled<'a> {
    /// A fixed reason.
    Of(&'static str),
    /// A run that neither waits for an operator nor has ended.
    OfRun(&'a Run),
    /// A verdict that is not yet reported.
    OfVerdict(Verdict),
}

impl fmt::Display for Unsettled<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Of(what) => f.write_str(what),
            Self::OfRun(run) => write!(f, "run {} is under way: {:?}", run.id, statuses(run)),
            Self::OfVerdict(verdict) => write!(f, "the verdict is {verdict}"),
        }
    }
}

/// Since when A is unreachable. A return too short to be seen for certain does not count.
#[derive(Debug, Default)]
struct Unreachable {
    since: Option<Ms>,
    again: Option<Ms>,
}

impl Unreachable {
    fn set(&mut self, unreachable: bool, t: Ms) {
        if !unreachable {
            self.again = self.again.or(Some(t));
        } else {
            self.since = self.since_when(t).or(Some(t));
            self.again = None;
        }
    }

    fn since_when(&self, t: Ms) -> Option<Ms> {
        self.since.filter(|_| self.again.is_none_or(|again| t - again < SURELY_SEEN))
    }
}

impl Default for CheckState {
    fn default() -> Self {
        let names = [
            "world S1: writes within the lease",
            "world S1: writes sent and landed in time",
            "world S1: a follower does nothing",
            "world S2: no promote beside an A in sight",
            "world S2: no write in observe",
            "world S4: no promote beside an A that a witness sees",
            "world S6: proof before a forced promote",
            "world S6: one writer of data",
            "world S6: the mirror is brought back",
            "world S8: lost writes within the bound",
            "world X3: what was prepared is gone",
            "world X4: no release beside an A in sight",
            "world X5: only a whole copy is promoted unasked",
            "world X7: the old site is fenced again",
            "world X7: the active site is not fenced",
            "world X8: the newest point at B stays",
            "world X8: points do not pile up",
            "world S9: deploy on promoted images",
            "world S9: route to verified data",
            "world S9: B serves at the end",
            "world S10: intent on disk before the effect",
            "world S10: one promote at a time",
            "world S12: a returned A is told",
            "world L2: the world settles",
            "world L2: a plain failover succeeds",
            "world L2: in auto it needs no human",
            "world L4: an outage is alerted",
            "world L4: its alert ends with it",
            "world L4: two writers are alerted",
            "world L4: no standby is alerted",
            "world L4: an old copy is alerted",
            "world L4: a failed self-check is alerted",
            "world L5: Down means that users are not served",
            "world L5: Protected means that users are served",
            "world L5: Protected means one writer",
            "world L5: a request names at least the true loss",
            "world L5: a return is offered only to a site that is up",
            "world L5: the next command is accepted",
        ];
        Self {
            violation: None,
            route_moved: false,
            a_seen_at: 0,
            checker: Checker::default(),
            fed: 0,
            counts: names.into_iter().map(|name| (name, 0)).collect(),
            verdict: Verdict::Suspect,
            proof: None,
            promoted_with: None,
            forced: false,
            witness_was_blindfold: false,
            promised: None,
            accepts_unknown: false,
            ends_when_seen: false,
            unreachable: Unreachable::default(),
            seen_until: None,
            third_sees_since: Some(0),
            reported_alive_since: None,
            visible_since: None,
            serving_since: Some(0),
            both: false,
            returned: false,
            not_undone: Vec::new(),
        }
    }
}

impl CheckState {
    /// Goes on with the journal of another replica: its checker, and how many records that has seen.
    pub fn swap_checker(&mut self, (checker, fed): &mut (Checker, usize)) {
        std::mem::swap(&mut self.checker, checker);
        std::mem::swap(&mut self.fed, fed);
    }

    /// How often each check applied.
    #[must_use]
    pub fn counts(&self) -> BTreeMap<String, u64> {
        let own = self.counts.iter().map(|(name, n)| ((*name).to_owned(), *n));
        let theirs = self.checker.counts().into_iter().map(|(invariant, n)| (format!("checker {invariant}"), n));
        own.chain(theirs).collect()
    }
}

impl Sim<'_> {
    /// Something was violated; the first one counts.
    pub fn violate(&mut self, invariant: &str, what: impl Into<String>) {
        if self.check_state.violation.is_none() {
            self.check_state.violation =
                Some(Violation { invariant: invariant.into(), at: self.world.t, what: what.into() });
        }
    }

    pub(super) fn check_that(&mut self, check: &'static str, holds: bool, what: impl FnOnce() -> String) {
        *self.check_state.counts.entry(check).or_default() += 1;
        if !holds {
            self.violate(check, what());
        }
    }

    /// Gives the checker what is on disk by now.
    pub fn feed_checker(&mut self) {
        let journal = &self.daemon.journal;
        let mut broken = None;
        for kept in &journal.kept[self.check_state.fed..journal.flushed] {
            if let Err(violation) = self.check_state.checker.see(kept) {
                broken = Some(violation);
                break;
            }
        }
        self.check_state.fed = self.daemon.journal.flushed;
        if let Some(violation) = broken {
            self.violate(&format!("checker {}", violation.invariant), violation.to_string());
        }
    }

    /// Tracks the records as they are written.
    pub fn note_record(&mut self, record: &Record) {
        match record {
            Record::Started { .. } => self.check_state.verdict = Verdict::Suspect,
            Record::Verdict { to, .. } => self.check_state.verdict = *to,
            Record::FenceProven { proof, .. } => self.check_state.proof = Some(proof.clone()),
            Record::RunStarted { run, .. } => {
                self.check_state.forced = run.authority.is_forced();
                self.check_state.ends_when_seen = run.served_until_wall_ms.is_some();
                self.check_state.accepts_unknown = run.accepted == LossBound::Infinite;
                self.check_state.proof = None;
            }
            Record::UnfencedAccepted { accepted, .. } => {
                self.check_state.accepts_unknown |= *accepted == LossBound::Infinite;
            }
            Record::RunEnded { ending: Ending::Succeeded, .. }
                if self.durable().and_then(|of| of.run.as_ref()).is_some_and(|run| run.kind == RunKind::Drill) =>
            {
                self.stats.meet(DRILLED);
            }
            Record::Skipped { step, by, .. } if *by == understudy_core::Actor::Daemon => {
                self.check_state.not_undone.push(*step)
            }
            Record::OldPrimaryReturned { .. } => self.check_state.returned = true,
            // The standing fence usually ends the writes before the check at the end would notice them.
            Record::RefenceEnded { .. } => {
                let reported = self.check_state.returned;
                self.check_that("world S12: a returned A is told", reported, || {
                    "A was fenced again, and it is not reported".into()
                });
            }
            Record::Intent { step, .. } => {
                self.under_way = Some(RunningStep { step: *step, since: self.boundaries, landed: false });
            }
            Record::Outcome { step: Step::Recheck, result: StepResult::Done { .. }, .. } if self.is_on_a_clone() => {
                self.note_point();
                self.under_way = None;
            }
            Record::Outcome { step, .. } => self.under_way = self.under_way.filter(|begun| begun.step != *step),
            _ => {}
        }
    }

    /// A step is about to run.
    pub fn check_input(&mut self, input: &StepInput) {
        let journal = &self.daemon.journal;
        let intended = journal.kept[..journal.flushed].iter().rev().any(|kept| {
            matches!(&kept.record, Record::Intent { run, step, attempt, .. }
                if *run == input.run && *step == input.step && *attempt == input.attempt)
        });
        // A segment that was rotated away holds the intent of a step that is resumed; its snapshot knows of it.
        let intended = intended || input.resumed;
        self.check_that("world S10: intent on disk before the effect", intended, || {
            format!("{} try {} runs without an intent on disk", input.step, input.attempt)
        });
        if matches!(input.step, Step::Promote | Step::Release) {
            self.check_state.promised = input.bound;
        }
    }

    /// A write is about to be sent.
    pub fn check_write(&mut self, input: &StepInput, write: Write) {
        let t = self.world.t;
        let lease = self.lease;
        let within =
            lease.holder == WE && lease.epoch == input.epoch && t < lease.renewed + self.case.environment.lease;
        self.check_that("world S1: writes within the lease", within, || {
            format!("{write:?} of epoch {} is sent under {lease:?}", input.epoch)
        });
        let observes = self.case.policy.pairs[0].mode == Mode::Observe;
        self.check_that("world S2: no write in observe", !observes, || format!("{write:?} is sent in observe"));
        match write {
            Write::Release => self.check_release_sent(),
            Write::ApplyAtB => {
                let promoted = self.world.images.iter().all(|image| image.primary_b && !image.half && !image.orphan);
                self.check_that("world S9: deploy on promoted images", promoted && self.world.restored, || {
                    "Nexus is deployed before every image is promoted".into()
                });
            }
            Write::Route(_) => {
                let valid = millis(self.case.policy.pairs[0].plan.verify_valid) + ROUTE_TRAVELS;
                let verified = self.verified.is_some_and(|at| t - at <= valid);
                self.check_that("world S9: route to verified data", verified, || {
                    "the route is switched without a verify that is young".into()
                });
            }
            _ => {}
        }
    }

    /// A write must be sent before its lease ends, and lands at most one call timeout later.
    pub fn check_lease(&mut self, write: Write, ends: Ms, call: Ms) {
        let late = self.world.t.saturating_sub(ends);
        self.check_that("world S1: writes sent and landed in time", late <= call + CLOCKS_PART, || {
            format!("{write:?} comes {late} ms after the end of its lease")
        });
    }

    /// A promote is about to run.
    pub fn check_promote(&mut self, image: usize, run: &str) {
        let witness = self.case.policy.pairs[0].witnesses.iter().any(|w| w.kind == WitnessKind::ThirdSite);
        // If A was down at the decision, it may come back, because it was not fenced. The same holds if the witness
        // could not see it.
        let recently = |since: Option<Ms>| since.is_none_or(|since| self.world.t - since < SURELY_SEEN);
        self.check_state.witness_was_blindfold =
            witness && (recently(self.check_state.third_sees_since) || recently(self.world.taken_a.since));
        self.check_state.promoted_with = self.check_state.proof.clone();
        let earlier = self.promotes.iter().filter(|p| p.image == image);
        let alone = earlier.clone().all(|p| p.state != Process::Runs && (p.run != run || p.judged.is_some()));
        self.check_that("world S10: one promote at a time", alone, || {
            format!("image {image} is promoted again, and the earlier promote was not reported")
        });
        let proven = self.check_state.proof.is_some();
        self.check_that("world S6: proof before a forced promote", proven, || "nothing allows this promote".into());
        let seen_for = self.check_state.visible_since.map_or(0, |since| self.world.t - since);
        let unreachable = seen_for <= SURELY_SEEN || self.check_state.forced;
        self.check_that("world S2: no promote beside an A in sight", unreachable, || {
            format!("A is alive and in sight since {seen_for} ms")
        });
        let reported_for = self.check_state.reported_alive_since.map_or(0, |since| self.world.t - since);
        let untold = reported_for <= SURELY_SEEN || self.check_state.forced;
        self.check_that("world S4: no promote beside an A that a witness sees", untold, || {
            format!("a witness has reported for {reported_for} ms that A serves")
        });
    }

    fn is_on_a_clone(&self) -> bool {
        self.durable().and_then(DurablePair::open_run).is_some_and(|run| run.kind == RunKind::Takeover)
    }

    /// The release is sent to Nexus on the clone. It cannot be recalled.
    fn check_release_sent(&mut self) {
        let recently = |since: Option<Ms>| since.is_none_or(|since| self.world.t - since < SURELY_SEEN);
        self.check_state.witness_was_blindfold =
            recently(self.check_state.third_sees_since) || recently(self.world.taken_a.since);
        let seen_for = self.check_state.visible_since.map_or(0, |since| self.world.t - since);
        let allowed = seen_for <= SURELY_SEEN || self.check_state.forced || self.world.a_frozen;
        self.check_that("world X4: no release beside an A in sight", allowed, || {
            format!("A is alive and in sight since {seen_for} ms, and takes writes")
        });
    }

    /// Nexus on the clone takes writes from now on.
    pub fn check_release(&mut self, upto: Ms) {
        self.check_state.promoted_with = self.check_state.proof.clone();
        self.check_lost(upto);
    }

    /// The consistency point is read.
    pub fn note_point(&mut self) {
        self.point_read = self.world.t;
        self.check_state.seen_until = self.check_state.unreachable.since_when(self.world.t);
    }

    /// Checks the copy on which a promote starts.
    pub fn check_copy(&mut self, image: usize) {
        let Image { by_hooks, lacks_object, .. } = self.world.images[image];
        let intact = !self.world.images[image].is_half_demoted() && (!lacks_object || self.check_state.accepts_unknown);
        self.check_that("world X5: only a whole copy is promoted unasked", by_hooks || intact, || {
            format!("image {image} is being promoted on a copy that is incomplete")
        });
    }

    /// Checks the lost writes after a successful promote.
    pub fn check_loss(&mut self, image: usize) {
        self.check_lost(self.world.images[image].content.unwrap_or_default());
    }

    /// - `content`: every write before this time is there.
    fn check_lost(&mut self, content: Ms) {
        // A may have kept running after it became unreachable. The witness vouches that such a site is down, so later
        // writes are outside the bound (S8).
        let end = self.check_state.seen_until.filter(|_| self.check_state.ends_when_seen);
        let end = end.unwrap_or(Ms::MAX).min(self.point_read);
        let taken = &self.world.taken_a;
        let first = taken.first_within(content, end);
        let periods = taken.past.iter().copied().chain(taken.since.map(|since| (since, self.world.t)));
        let mut periods: Vec<_> = periods.filter(|(since, _)| *since < end).collect();
        // So are writes during a return that was shorter than one probe period and went unseen.
        if self.check_state.ends_when_seen {
            let seen_at = self.check_state.a_seen_at;
            periods.pop_if(|(since, until)| (*until).min(end) - *since < ONE_PROBE && seen_at < *since);
        }
        let last = periods.last().map_or(0, |(_, until)| (*until).min(end));
        let lost = first.map_or(0, |first| last.saturating_sub(first) + WRITE_EVERY);
        // A step of A's clock that could not be measured before the outage is outside the bound (S8).
        let unmeasured = self.world.a_clock_unmeasured.filter(|by| *by < UNNOTICED).unwrap_or(0);
        // So is the error of a slow clock over that time. For a promote the write-back window covers it.
        let off = [self.daemon.drift, self.world.a_drift].map(|drift| drift.wall(self.world.t).unsigned_abs());
        let slow = if self.is_on_a_clone() { off.iter().sum() } else { 0 };
        let within = match self.check_state.promised {
            Some(LossBound::AtMost(bound)) => lost <= bound + unmeasured + slow,
            // If no hook reports the copy's age, an operator has accepted any loss.
            Some(LossBound::Infinite) | None => self.case.by_hooks() || self.check_state.accepts_unknown,
        };
        let promised = self.check_state.promised;
        self.check_that("world S8: lost writes within the bound", within, || {
            format!("the writes of {lost} ms are lost, the bound was {promised:?}")
        });
    }

    /// Something changed that data depend on.
    pub fn check_data(&mut self) {
        let t = self.world.t;
        let visible = self.a_is_visible();
        self.check_state.visible_since = if visible { self.check_state.visible_since.or(Some(t)) } else { None };
        let third = !self.world.faults.on(Kind::WitnessCut) && !self.world.a_is_still();
        self.check_state.third_sees_since = if third { self.check_state.third_sees_since.or(Some(t)) } else { None };
        self.check_state.unreachable.set(!visible && !third, t);
        let witnesses = &self.case.policy.pairs[0].witnesses;
        let reports = witnesses.iter().any(|w| w.kind == WitnessKind::ThirdSite)
            && ![Kind::WitnessCut, Kind::WitnessSilent, Kind::WitnessBlind]
                .iter()
                .any(|kind| self.world.faults.on(*kind));
        let reported = reports && self.world.a_takes_writes();
        self.check_state.reported_alive_since =
            if reported { self.check_state.reported_alive_since.or(Some(t)) } else { None };
        let serves = self.a_serves_visibly();
        self.check_state.serving_since = if serves { self.check_state.serving_since.or(Some(t)) } else { None };
        let both = self.world.a_takes_writes() && self.world.nexus_b_serves();
        if both && !self.check_state.both {
            let allowed = match &self.check_state.promoted_with {
                Some(FenceProof::Accepted(_)) => true,
                Some(FenceProof::Witnessed { .. }) => self.check_state.witness_was_blindfold,
                Some(FenceProof::Confirmed) => self.world.cr_put_back,
                None => false,
            };
            let proof = self.check_state.promoted_with.clone();
            self.check_that("world S6: one writer of data", allowed, || {
                format!("A and B take writes at the same time, although {proof:?}")
            });
        }
        self.check_state.both = both;
    }

    fn is_reachable(&self) -> bool {
        let f = &self.world.faults;
        let cut = [Kind::SiteCut, Kind::CutThere, Kind::CutBack, Kind::ProbeErrors, Kind::SlowNetwork];
        !self.world.a_is_still() && !cut.into_iter().any(|kind| f.on(kind))
    }

    fn a_is_visible(&self) -> bool {
        let f = &self.world.faults;
        self.is_reachable() && (!f.on(Kind::ApiCrash) || !f.on(Kind::CephCrash))
    }

    fn a_serves_visibly(&self) -> bool {
        let f = &self.world.faults;
        self.is_reachable()
            && self.world.cr_at_a
            && !self.world.a_frozen
            && !f.on(Kind::NexusCrash)
            && !f.on(Kind::Flaps)
    }

    pub(super) fn durable(&self) -> Option<&DurablePair> {
        self.daemon.state.as_ref().and_then(|state| state.durable(PAIR))
    }

    /// What must still happen before the world has settled.
    pub fn unsettled(&self) -> Option<Unsettled<'_>> {
        let daemon = &self.daemon;
        if daemon.refuses.is_some() {
            return None;
        }
        if !daemon.runs || self.world.t < daemon.hangs_until || self.is_electing() {
            return Some(Unsettled::Of("the daemon does not run"));
        }
        if self.pager.pending > 0 {
            return Some(Unsettled::Of("an operator is about to act"));
        }
        let durable = self.durable()?;
        if durable.pause.is_some() {
            return Some(Unsettled::Of("the pair is paused"));
        }
        match durable.open_run() {
            // It waits for an approval, like the request.
            Some(run) if run.is_preparing() && run.running().next().is_none() && run.stuck().next().is_none() => {
                self.unsettled_at_a(durable)
            }
            Some(run) => {
                let stuck = run.stuck().next().is_some();
                let paged = self.pager.pages.iter().any(|(_, kind)| *kind == PageKind::Stuck);
                let acts = run.running().any(|(step, ..)| !(step.is_recheck() && run.phase != Phase::Forward));
                let still = !acts && self.daemon.tasks.is_empty();
                let waits = matches!(run.phase, Phase::Forward | Phase::RollingBack { .. }) && stuck && paged;
                (!(waits && still)).then_some(Unsettled::OfRun(run))
            }
            None => match durable.role {
                Role::AtLocal if self.is_about_to_report() => {
                    Some(Unsettled::Of("an A that serves is about to be reported"))
                }
                Role::AtLocal if self.exposure.since.is_some() => Some(Unsettled::Of("A is about to be fenced again")),
                Role::AtLocal | Role::Moving { .. } => None,
                Role::AtRemote => self.unsettled_at_a(durable),
            },
        }
    }

    /// A running daemon reports that A serves once it has seen it.
    fn is_about_to_report(&self) -> bool {
        let since = self.check_state.serving_since.map(|since| since.max(self.daemon.awake_since));
        !self.check_state.returned && since.is_some_and(|since| self.world.t - since <= REPORTED_WITHIN)
    }

    fn unsettled_at_a(&self, durable: &DurablePair) -> Option<Unsettled<'_>> {
        let paged = |kind| self.pager.pages.iter().any(|(_, of)| *of == kind);
        let reported = match self.check_state.verdict {
            Verdict::Up => true,
            Verdict::SiteDown => durable.request.is_some() || self.pager.asked.is_some() || paged(PageKind::SiteDown),
            Verdict::ServiceDown => paged(PageKind::ServiceDown),
            Verdict::StorageDown => paged(PageKind::StorageDown),
            // If only some probes see A, no decision is due.
            Verdict::Suspect => self.world.t > self.quiet_since + 60_000 && self.a_is_disputed(),
            Verdict::Blind => false,
        };
        (!reported).then_some(Unsettled::OfVerdict(self.check_state.verdict))
    }

    fn a_is_disputed(&self) -> bool {
        let f = &self.world.faults;
        let partly = [Kind::CutThere, Kind::CutBack, Kind::SiteCut, Kind::CephCrash, Kind::ApiCrash, Kind::NexusCrash];
        partly.into_iter().any(|kind| f.on(kind))
            || !self.world.cr_at_a
            || self.world.images.iter().any(|i| !i.primary_a)
    }

    /// Checks the final state once the world has settled.
    pub fn check_end(&mut self) {
        self.check_that("world L2: the world settles", true, String::new);
        let Some(durable) = self.durable() else {
            return self.ended("the daemon refuses to start");
        };
        let role = durable.role.clone();
        let open = durable.open_run().is_some();
        let stopped = durable.run.is_some();
        let planned = durable.run.as_ref().is_some_and(|run| run.kind == RunKind::Switchover);
        match role {
            Role::AtRemote if stopped => self.ended("A is active, a run was stopped"),
            Role::AtRemote => self.ended("A is active"),
            Role::Moving { .. } if open => self.ended("stuck and paged"),
            Role::Moving { .. } => self.ended("given up half-way"),
            Role::AtLocal => self.ended("B is active"),
        }
        if role == Role::AtLocal {
            let well = self.world.nexus_b_serves() && self.world.route == [RouteTarget::ToB; 2];
            let moved = self.check_state.route_moved;
            self.check_that("world S9: B serves at the end", well || moved, || "B is active and does not serve".into());
            // After a switchover the old site is expected to be up.
            let serves_again =
                self.check_state.serving_since.is_some_and(|since| self.world.t - since > REPORTED_WITHIN);
            if serves_again && !planned {
                let reported = self.check_state.returned;
                self.check_that("world S12: a returned A is told", reported, || {
                    "A serves again, and it is not reported".into()
                });
            }
        }
        if role == Role::AtRemote && stopped && !open {
            let back = self.world.mirror_runs && !self.world.mirror_refused
                || self.check_state.not_undone.contains(&Step::MirrorBack);
            self.check_that("world S6: the mirror is brought back", back, || "rbd-mirror at B was left stopped".into());
        }
        if role == Role::AtRemote && !open {
            // The next run removes a clone that the journal names as left.
            let is_left = self.durable().is_some_and(|pair| pair.outstanding.removable_clone().is_some());
            let gone = (self.world.clone.is_none() || is_left)
                && (!self.world.a_frozen || self.check_state.not_undone.contains(&Step::Unfence));
            self.check_that("world X3: what was prepared is gone", gone, || {
                "A is active, and a clone is left at B, or A was left read-only".into()
            });
        }
        if self.is_plain() {
            self.check_that("world L2: a plain failover succeeds", role == Role::AtLocal, || {
                "A is dead, the human prompt, nothing else is wrong, and B is not active".into()
            });
        }
        if self.is_plain_in_auto() {
            let commands = self.stats.commands + self.stats.commands_refused;
            // This one answers the alert of the outage, which may come before the hold-down is complete.
            let unaided = commands == 0 || self.case.environment.operator == OperatorKind::Forces;
            self.check_that("world L2: in auto it needs no human", role == Role::AtLocal && unaided, || {
                format!("A is dead, the witness says so, nothing else is wrong; {commands} orders, and now {role:?}")
            });
        }
    }

    fn ended(&mut self, how: &str) {
        *self.stats.endings.entry(how.to_owned()).or_default() += 1;
    }

    /// Whether the case has only a site outage and an operator who answers correctly.
    fn is_plain(&self) -> bool {
        let rules = &self.case.policy.pairs[0];
        let environment = &self.case.environment;
        // If the operator answers just before the expiry, the fence alone may exceed the accepted loss, and approval is
        // requested again. A standby that is not prepared must start first.
        let starts = if rules.plan.clone.is_some() { environment.nexus_starts } else { 0 };
        let in_time = environment.acts_after + starts + ANSWERS_EARLY < millis(rules.approval_ttl);
        let willing = environment.operator == OperatorKind::Prompt && environment.accepts_unfenced && in_time;
        rules.mode == Mode::Confirm && willing && self.is_only_dead()
    }

    /// Whether the case has only a site outage that a witness confirms, with a loss that passes every gate.
    fn is_plain_in_auto(&self) -> bool {
        let rules = &self.case.policy.pairs[0];
        let environment = &self.case.environment;
        let witnessed = rules.witnesses.iter().any(|w| w.kind == WitnessKind::ThirdSite);
        // A promote during a copy falls back to the generation before the newest complete one.
        let copies = 3 * (environment.snapshot_every + environment.sync_takes * self.world.images.len() as Ms);
        // A may have stayed up for one period of the slowest probe after it was last seen.
        let unreachable = rules.probes.iter().map(|probe| millis(probe.period)).max().unwrap_or_default();
        let loss = copies + unreachable + millis(rules.writeback_window) + CLOCKS_APART;
        let bounded = loss <= millis(rules.rpo_max) && (rules.plan.mirrored || rules.plan.aged);
        // Without a recovery point there is nothing to clone, and only an operator may choose a promote instead.
        let prepared = rules.plan.clone.is_none() || self.durable().is_some_and(|pair| pair.point.is_some());
        rules.mode == Mode::Auto && witnessed && bounded && prepared && self.is_only_dead()
    }

    fn is_only_dead(&self) -> bool {
        let [fault] = self.case.faults[..] else { return false };
        let dead = fault.kind == Kind::SiteCrash && fault.ends == Until::Ever && fault.begins != When::Boundary(0);
        dead && !self.world.images.iter().any(Image::is_in_first_copy)
    }
}

fn statuses(run: &Run) -> Vec<String> {
    use understudy_core::StepStatus as S;
    let open = run.steps.iter().filter(|entry| !entry.status.is_over());
    let word = |status: &S| match status {
        S::Pending => "pending",
        S::Running { .. } => "running",
        S::Waiting { .. } => "waiting",
        S::Stuck { .. } => "stuck",
        S::Done { .. } | S::Skipped { .. } => "over",
    };
    open.map(|entry| format!("{} {}", entry.step, word(&entry.status))).collect()
}
