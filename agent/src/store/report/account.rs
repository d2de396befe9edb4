//! Makes the report of a run, record by record.
//!
//! In: the journal's entries, twice: once for [`Search`], which finds the run and the first sign of the outage that led to it, and
//! once for [`Account`]. Out: the [`Report`]. Neither keeps entries, so that they need no more memory than the report.

use std::collections::BTreeMap;

use understudy_core::{
    Authority, CopyStatus, Drill, DurablePair, Ending, Evidence, LossBound, Mode, Now, PairName, PairPolicy, Phase,
    Record, RequestId, Run, RunId, SiteNames, Step, StepEntry, StepStatus, legacy,
};
use understudy_words::records::{sentence, step_word};
use understudy_words::text::{between, ended_at};

use super::content::{Answered, Course, Loss, Moment, Outcome, Report, Stages, StepReport};
use super::interruption::Interruption;
use super::lost::LostArtifacts;
use super::old_site::OldSiteAccount;
use super::results::{Results, approver, loss_until, loss_until_takeover};
use crate::store::evidence::evidence_digest;
use crate::store::expected::step_ms;
use crate::store::journal::Entry;
use crate::store::outage::OutageSpan;

/// Where the report of a run stands in the journal.
pub struct RunRange {
    run: RunId,
    pair: PairName,
    /// Number of its first record: the first sign, or what came with the start.
    pub first: u64,
    /// Number of the record after its end; the highest one while it is open.
    pub end: u64,
    /// What the sites were called then.
    sites: SiteNames,
    /// The settings of the pair then.
    rules: Option<PairPolicy>,
    /// The TTL of its route then.
    route_ttl_s: u64,
}

/// Looks for a run.
pub struct Search<'a> {
    /// Which; none for the last.
    run: Option<&'a RunId>,
    leads: BTreeMap<PairName, Prelude>,
    /// The settings in force.
    rules: Vec<PairPolicy>,
    /// What was found so far.
    pub found: Option<RunRange>,
}

/// What the report of a run would begin with if one were started now.
struct Prelude {
    /// When the last record of the pair was written.
    at: Now,
    /// Number of the first record of that time: what changed together with a first sign belongs to the report.
    instant: u64,
    /// The same for the first sign of the current outage.
    sign: Option<u64>,
    outage: OutageSpan,
}

impl<'a> Search<'a> {
    /// For `run`, or else for the last one.
    pub fn of(run: Option<&'a RunId>) -> Self {
        Self { run, leads: BTreeMap::new(), rules: Vec::new(), found: None }
    }

    /// Takes in the next entry.
    pub fn see(&mut self, entry: &Entry) {
        let entry = entry.original();
        if let Record::PolicyLoaded { policy } = &entry.record {
            self.rules.clone_from(&policy.pairs);
        }
        let Some(pair) = entry.record.pair() else { return };
        let lead = self.leads.entry(pair.clone()).or_insert_with(|| Prelude {
            at: entry.at,
            instant: entry.seq,
            sign: None,
            outage: OutageSpan::default(),
        });
        if lead.at != entry.at {
            (lead.at, lead.instant) = (entry.at, entry.seq);
        }
        lead.outage.see(&entry);
        lead.sign = lead.outage.began().map(|_| lead.sign.unwrap_or(lead.instant));
        match &entry.record {
            // A preparation has a report only if it is named.
            Record::PreparationBegan { run, .. } if self.run != Some(&run.id) => {}
            Record::PreparationBegan { run, .. } | Record::RunStarted { run, .. }
                if self.run.is_none_or(|wanted| is_named(run, wanted)) =>
            {
                let first = lead.sign.unwrap_or(lead.instant);
                let rules = self.rules.iter().find(|rules| rules.name == *pair).cloned();
                let sites = rules.as_ref().map(|rules| rules.sites.clone()).unwrap_or_default();
                let (run, pair, route_ttl_s) = (run.id.clone(), pair.clone(), lead.outage.route_ttl_s());
                self.found = Some(RunRange { run, pair, first, end: u64::MAX, sites, rules, route_ttl_s });
            }
            Record::RunEnded { run, .. } => {
                self.found.iter_mut().filter(|found| found.run == *run).for_each(|found| found.end = entry.seq + 1);
            }
            _ => {}
        }
    }
}

/// A run is also found by the name of the request that started it. One of an earlier release may be that of another run, and is not.
fn is_named(run: &Run, name: &RunId) -> bool {
    let is_its_request = |request: &RequestId| {
        let in_new_form = request.parts().map(|(pair, number)| RequestId::numbered(&pair.into(), number));
        in_new_form.is_some_and(|request| request.as_str() == name.as_str())
    };
    run.id == *name || matches!(&run.authority, Authority::Approved { request, .. } if is_its_request(request))
}

/// What is known of a run so far.
pub struct Account {
    range: RunRange,
    pair: DurablePair,
    end: End,
    /// When the report began.
    began: Option<Now>,
    /// Number and time of the last record.
    last: Option<(u64, Now)>,
    outage: OutageSpan,
    /// The last drill before the run.
    drill: Option<Drill>,
    /// What the last approval request before the run rested on.
    evidence: Option<Evidence>,
    /// When the run got its authority, and what it could lose then.
    decided: Option<(i64, LossBound)>,
    /// Of a restore: the highest clock error until Nexus was stopped. The clock that has dated its point may have been corrected since.
    clock_error_ms: Option<u64>,
    tries: BTreeMap<Step, u32>,
    answers: Vec<Answered>,
    timeline: Vec<Moment>,
    old_site: OldSiteAccount,
}

#[derive(PartialEq, Eq)]
enum End {
    Open,
    /// The run has ended; the change of role may be the next record.
    Ended,
    Complete,
}

impl Account {
    /// Before the first entry of `range`.
    pub fn of(range: RunRange) -> Self {
        Self {
            outage: OutageSpan::with_route_ttl(range.route_ttl_s),
            range,
            pair: DurablePair::default(),
            end: End::Open,
            began: None,
            last: None,
            drill: None,
            evidence: None,
            decided: None,
            clock_error_ms: None,
            tries: BTreeMap::new(),
            answers: vec![],
            timeline: vec![],
            old_site: OldSiteAccount::default(),
        }
    }

    /// Takes in the next entry. Those before the report give the pair's state at its beginning.
    pub fn see(&mut self, written: &Entry) {
        let entry = &*written.original();
        self.old_site.see(entry, &self.range.pair, &self.range.run);
        if self.end == End::Complete {
            return;
        }
        self.last = Some((entry.seq, entry.at));
        if let Record::Snapshot { pairs } = &entry.record {
            self.pair = pairs.get(&self.range.pair).cloned().unwrap_or_default();
            return;
        }
        let pair = entry.record.pair();
        if pair.is_some_and(|pair| *pair != self.range.pair) {
            return;
        }
        if self.end == End::Ended {
            self.end = End::Complete;
            if !matches!(entry.record, Record::RoleChanged { .. }) {
                return;
            }
        }
        if pair.is_some() {
            self.pair.apply(&written.record, written.at);
        }
        if entry.seq >= self.range.first {
            self.add(entry);
        }
    }

    fn add(&mut self, entry: &Entry) {
        let began = *self.began.get_or_insert(entry.at);
        self.outage.see(entry);
        if self.run().is_some_and(|run| run.kind.is_restore() && !run.is_done(Step::ShutDown)) {
            self.clock_error_ms = self.clock_error_ms.max(self.pair.clock_error_ms);
        }
        match &entry.record {
            Record::Requested { request } if self.run().is_none_or(Run::is_preparing) => {
                self.evidence = Some(request.evidence.clone());
            }
            Record::RunStarted { run, .. } => {
                let end_ms = run.served_until_wall_ms.unwrap_or(entry.at.wall_ms);
                let loss = loss_until(run, &run.evidence.points, end_ms, self.pair.clock_error_ms);
                (self.drill, self.decided) = (self.pair.drill, Some((entry.at.wall_ms, loss)));
            }
            Record::Intent { run, step, .. } if *run == self.range.run => *self.tries.entry(*step).or_default() += 1,
            Record::RunEnded { run, .. } if *run == self.range.run => self.end = End::Ended,
            Record::Answered { request, by, answer, .. } => self.answers.push(Answered {
                request: request.clone(),
                by: by.clone(),
                at_wall_ms: entry.at.wall_ms,
                answer: answer.clone(),
            }),
            _ => {}
        }
        let is_automatic = self.range.rules.as_ref().is_none_or(|rules| rules.mode != Mode::Confirm);
        let is_of_auto = matches!(entry.record, Record::Shadow { .. } | Record::Blocked { .. });
        if let Some(what) = sentence(&entry.record, &self.range.sites).filter(|_| is_automatic || !is_of_auto) {
            let (after_ms, what) = (between(began, entry.at), legacy::without_measured_loss(&what));
            self.timeline.push(Moment { seq: entry.seq, at_wall_ms: entry.at.wall_ms, after_ms, what });
        }
    }

    /// The run as it stands.
    pub fn run(&self) -> Option<&Run> {
        self.pair.run.as_ref().filter(|run| run.id == self.range.run)
    }

    /// The number that the next record will have.
    pub fn next_seq(&self) -> u64 {
        self.last.map_or(1, |(seq, _)| seq + 1)
    }

    /// The report; none if the run was never started.
    pub fn report(mut self) -> Option<Report> {
        let state = self.pair.run.take().filter(|run| run.id == self.range.run)?;
        let state = &state;
        let approved = self.evidence.as_ref().filter(|_| matches!(state.authority, Authority::Approved { .. }));
        let (decided_wall_ms, at_decision) = self.decided.unwrap_or((state.started.wall_ms, LossBound::Infinite));
        let mut targets = Results::of(state, self.range.rules.as_ref(), &self.outage, self.pair.clock_error_ms);
        targets.iter_mut().for_each(|results| results.old_site_wrote_wall_ms = self.old_site.wrote_wall_ms);
        Some(Report {
            course: Course {
                outage_wall_ms: self
                    .outage
                    .answered()
                    .filter(|_| !state.plan().planned && state.is_moving())
                    .map(|at| at.wall_ms),
                decided_wall_ms,
                took_ms: between(state.started, self.end_of(state)),
                moves_data: self
                    .range
                    .rules
                    .as_ref()
                    .map_or(!state.kind.only_routes(), |rules| rules.plan.purpose.is_failover()),
                is_past_no_return: state.is_past_no_return(),
                is_recovery: state.is_recovery(),
                is_returning: self.old_site.is_returning,
                carried: self.old_site.carried.clone(),
                lasting_changes: match state.phase {
                    Phase::RollingBack { .. } | Phase::Ended { ending: Ending::Stopped { .. }, .. } => {
                        state.lasting_changes(&self.range.sites)
                    }
                    Phase::Forward | Phase::Ended { .. } => None,
                },
            },
            run: state.id.clone(),
            kind: state.kind,
            outcome: outcome_of(state),
            why: why_of(state),
            warnings: state
                .warnings()
                .chain(state.steps.iter().find_map(warning_in_detail))
                .map(str::to_owned)
                .collect(),
            authority: state.authority.clone(),
            approver: approver(&state.authority),
            targets,
            lost_artifacts: LostArtifacts::pending(state),
            started_wall_ms: state.started.wall_ms,
            ended_wall_ms: ended_at(state).map(|at| at.wall_ms),
            stages: self.stages(state),
            interruption: Interruption::of(state),
            steps: state.steps.iter().map(|entry| self.step(entry, state)).collect(),
            copy: state.copy.clone().map(|copy| {
                // The step `clone` may have found a newer point.
                let proven = copy.proven.map(|point| point.taken_ms);
                let is_cloned = state.points.iter().all(|point| point.source_time_ms == proven);
                CopyStatus { uses_proven: copy.uses_proven && is_cloned, ..copy }
            }),
            loss: Loss {
                accepted: state.accepted,
                at_decision,
                bound: self.bound(state),
                points: state.points.clone(),
                clock_error_ms: self.clock_error_ms(),
            },
            fence: state.fence.clone(),
            old_site: self.old_site.report(),
            published_after_ms: state.noted(Step::Verify, &understudy_core::note::PUBLISHED_AFTER_MS),
            evidence_sha256: evidence_digest(approved.unwrap_or(&state.evidence)),
            answers: self.answers,
            accepted_doubts: state.accepted_doubts.clone(),
            timeline: self.timeline,
            sites: self.range.sites,
            pair: self.range.pair,
        })
    }

    fn clock_error_ms(&self) -> Option<u64> {
        self.pair.clock_error_ms.map(|ms| ms.max(self.clock_error_ms.unwrap_or(0)))
    }

    /// Users go on working after a restore has cloned its point, until it has stopped Nexus.
    fn bound(&self, run: &Run) -> Option<LossBound> {
        let bound = loss_until_takeover(run)?;
        match run.entry(Step::ShutDown).map(|entry| &entry.status) {
            None => Some(bound),
            Some(StepStatus::Done { at, .. }) => Some(loss_until(run, &run.points, at.wall_ms, self.clock_error_ms())),
            Some(_) => None,
        }
    }

    /// When `run` has ended, or else the time of the last record.
    fn end_of(&self, run: &Run) -> Now {
        ended_at(run).or(self.last.map(|(_, at)| at)).unwrap_or(run.started)
    }

    fn stages(&self, run: &Run) -> Stages {
        let end = self.end_of(run);
        // An outage that the run has caused is no stage before it. The records of a takeover may begin with an old sign that it does not answer.
        let first = self
            .outage
            .answered()
            .or(self.outage.began().filter(|began| began.wall_ms <= run.started.wall_ms))
            .filter(|_| !run.plan().planned)
            .or(self.began.filter(|_| !run.kind.takes_over()))
            .unwrap_or(run.started);
        let known = self.outage.known_before_run().filter(|_| !run.plan().planned);
        let waited_ms = known.map_or(0, |_| run.waited_ms(end));
        Stages {
            detection_ms: known.map(|at| between(first, at)),
            decision_ms: known.map(|at| between(at, run.started) + waited_ms),
            run_ms: between(run.started, end).saturating_sub(waited_ms),
            total_ms: between(first, end),
        }
    }

    fn step(&self, entry: &StepEntry, run: &Run) -> StepReport {
        let (done, detail) = match &entry.status {
            StepStatus::Pending | StepStatus::Running { .. } => (None, String::new()),
            StepStatus::Waiting { message, .. } | StepStatus::Stuck { message, .. } => (None, message.clone()),
            StepStatus::Done { at, detail } => (Some(*at), legacy::without_measured_loss(detail)),
            StepStatus::Skipped { by, reason } => (None, format!("by {by}: {reason}")),
        };
        StepReport {
            step: entry.step,
            state: step_word(&entry.status),
            began_after_ms: entry.began.map(|began| between(run.started, began)),
            began_before_ms: entry.began.map_or(0, |began| between(began, run.started)),
            took_ms: done.and_then(|done| run.step_ms(entry.step, done)),
            expected_ms: step_ms(entry.step, run, self.drill),
            tries: self.tries.get(&entry.step).copied().unwrap_or(0),
            detail,
        }
    }
}

/// Releases before 0.4.0 had this warning among the details of a step.
fn warning_in_detail(entry: &StepEntry) -> Option<&'static str> {
    matches!(&entry.status, StepStatus::Done { detail, .. } if legacy::has_canary_warning(detail))
        .then_some("the newest canary was older than the possible loss explains")
}

fn outcome_of(run: &Run) -> Outcome {
    match &run.phase {
        Phase::Ended { ending: Ending::Succeeded, .. } => Outcome::Succeeded,
        Phase::Ended { ending: Ending::Stopped { .. }, .. } => Outcome::Stopped,
        Phase::Ended { ending: Ending::Abandoned { .. }, .. } => Outcome::Abandoned,
        Phase::Forward | Phase::RollingBack { .. } if run.stuck().next().is_some() => Outcome::Stuck,
        Phase::Forward | Phase::RollingBack { .. } => Outcome::UnderWay,
    }
}

fn why_of(run: &Run) -> Option<String> {
    match &run.phase {
        Phase::Ended { ending: Ending::Stopped { why }, .. } | Phase::RollingBack { why } => Some(why.clone()),
        Phase::Ended { ending: Ending::Abandoned { by, reason }, .. } => Some(format!("{by}: {reason}")),
        Phase::Ended { ending: Ending::Succeeded, .. } | Phase::Forward => None,
    }
}
