//! The state as people and programs read it: `status`, `why`, the API.

mod allowed;
mod assess;
mod estimate;
mod next;
mod past;
mod recovery_points;

use serde::{Deserialize, Serialize};

pub use self::estimate::estimate_recovery;
pub use self::past::JournalView;
pub use self::recovery_points::{HistoryView, PointComparison, PointView};
use crate::decide::approval::as_of_now;
use crate::decide::drills::drill_status;
use crate::decide::gates::read_gates;
use crate::decide::{DrillStatus, Initiator};
use crate::detect::{DomainState, Facts, MIN_ROUNDS, Signal};
use crate::model::{
    Alert, CopyStatus, Domain, Drill, GateState, HealthQuery, ImageName, ImagePoint, LossBound, MirrorFacts, Mode, Now,
    OperatorCommand, Outstanding, PairId, Pause, PlannedSwitchover, Policy, Protection, Purpose, Reading,
    RecoveryPoint, Request, Role, Run, RunKind, Site, SiteNames, SitesReading, Targets, Verdict, WitnessKind,
    WitnessReport, millis,
};
use crate::step::State;

/// Everything, at one moment.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, schemars::JsonSchema)]
pub struct View {
    /// The time of this view.
    pub now: Now,
    /// Why our self-check fails, if it does.
    #[serde(rename = "doubt")]
    pub self_check_failure: Option<String>,
    /// Our self-checks.
    pub self_checks: Vec<SignalView>,
    /// The pairs.
    pub pairs: Vec<PairView>,
}

impl View {
    /// Whether no pair has anything to move.
    pub fn only_watches(&self) -> bool {
        self.pairs.iter().all(|pair| pair.purpose == Purpose::Watch)
    }
}

/// A signal.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, schemars::JsonSchema)]
pub struct SignalView {
    /// The probe's name.
    pub name: String,
    /// Which place it looks at; none = ourselves.
    pub site: Option<Site>,
    /// What it speaks about; none = ourselves.
    pub domain: Option<Domain>,
    /// Whether it can vote Down.
    pub votes: bool,
    /// Its state after fall/rise.
    pub state: Reading,
    /// For how long, in milliseconds.
    pub for_ms: u64,
    /// The last reading.
    pub last: Reading,
    /// How old it is, in milliseconds; none = never read.
    pub age_ms: Option<u64>,
    /// How long it took, in milliseconds.
    pub latency_ms: u32,
    /// Changes between Up and Down within the flap window.
    pub changes: usize,
    /// What it had to say.
    pub detail: Option<String>,
}

/// A witness.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, schemars::JsonSchema)]
pub struct WitnessView {
    /// The name of the witness.
    pub name: String,
    /// Where it stands.
    pub kind: WitnessKind,
    /// What it said last.
    pub report: WitnessReport,
    /// How long ago, in milliseconds; none = never.
    pub age_ms: Option<u64>,
    /// Why it does not count, or not as what the file says, and what to do.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub remark: Option<String>,
}

/// A hold-down.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, schemars::JsonSchema)]
pub struct HoldView {
    /// Held so far, in milliseconds.
    pub held_ms: u64,
    /// To be held, in milliseconds.
    pub needed_ms: u64,
    /// Rounds witnessed.
    pub rounds: u32,
    /// Rounds needed.
    pub rounds_needed: u32,
}

/// A pair.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, schemars::JsonSchema)]
pub struct PairView {
    /// The name of the pair.
    pub name: String,
    /// Whether it is protected, why, and what to do.
    #[serde(default)]
    pub protection: Protection,
    /// Its targets, and the expected time to recover.
    #[serde(default)]
    pub targets: Targets,
    /// What its two sites are called.
    #[serde(default)]
    pub sites: SiteNames,
    /// The address of a service that is only watched, without login and query.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub url: Option<String>,
    /// What it is there for.
    #[serde(default, skip_serializing_if = "Purpose::is_failover")]
    pub purpose: Purpose,
    /// What may be done without an operator.
    pub mode: Mode,
    /// Which place is active.
    pub role: Role,
    /// The epoch of the pair.
    pub epoch: u64,
    /// What we believe of the active site.
    pub verdict: Verdict,
    /// For how long, in milliseconds.
    pub verdict_for_ms: u64,
    /// State of each domain of the active site.
    pub domains: Vec<(Domain, DomainState)>,
    /// The probes.
    pub signals: Vec<SignalView>,
    /// The witnesses.
    pub witnesses: Vec<WitnessView>,
    /// The hold-down, if one runs or is complete.
    pub hold: Option<HoldView>,
    /// The last sign of life of the remote site, and how long ago it was, in milliseconds.
    pub life: Option<(String, u64)>,
    /// The newest reading of PVCs, images, Nexus and the route; none = there is none yet, or the pair has no images.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub reading: Option<ReadingView>,
    /// Where the mark of a restore or a return was found: `a` = on the image at the other site, `b` = only on its copy at this site.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub overwrite_mark: Option<Site>,
    /// What a promote would leave.
    pub points: Vec<ImagePoint>,
    /// The mirrored images as last seen.
    pub mirror: Option<MirrorFacts>,
    /// Images whose copy may lack an object, whatever Ceph calls it (X5): the pair is not ready.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub copies_in_doubt: Vec<ImageName>,
    /// How much of the copy was compared with the active site; none where this site does not stand by with mirrored images.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub copy: Option<CopyStatus>,
    /// What a failover would stop at, as it was tried last, each with its remedy.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub broken: Vec<String>,
    /// The loss bound now.
    pub bound: LossBound,
    /// How far the remote clock and ours may differ, in milliseconds; none = never measured.
    pub clock_error_ms: Option<u64>,
    /// Every gate between now and a failover that an operator approves; none where nothing can be moved.
    pub gates: Vec<GateState>,
    /// Every gate between now and an automatic failover.
    pub automatic: Vec<GateState>,
    /// What is still needed before a failover.
    pub would_flip: Vec<String>,
    /// The open approval request.
    pub request: Option<Request>,
    /// The run under way, or the last one.
    pub run: Option<Run>,
    /// What the daemon has done to each site and has not undone yet.
    #[serde(default, skip_serializing_if = "Outstanding::is_empty")]
    pub outstanding: Outstanding,
    /// The commands of the web UI that the daemon would accept now. They are only filled in for the page of one pair.
    #[serde(skip)]
    pub allowed: Vec<OperatorCommand>,
    /// How a yes would take the service over now.
    #[serde(default)]
    pub takeover: RunKind,
    /// The newest recovery point that is complete at this site.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub point: Option<RecoveryPoint>,
    /// All recovery points that are complete at this site.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub history: Option<HistoryView>,
    /// Why no recovery point could be taken, the last time.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub point_problem: Option<String>,
    /// The time between two recovery points that is really reached, in milliseconds.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub points_every_ms: Option<u64>,
    /// The last drill that has succeeded.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub drill: Option<Drill>,
    /// What the drills prove; none where this site does not stand by with a copy of the data.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub drill_status: Option<DrillStatus>,
    /// A switchover that is to begin later.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub planned: Option<PlannedSwitchover>,
    /// A pause in force.
    pub pause: Option<Pause>,
    /// A recovery block in force, until when it would be over, in milliseconds since the Unix epoch.
    pub blocked_until_wall_ms: Option<i64>,
    /// The open alerts, oldest first. Those of the daemon itself are with the first pair.
    #[serde(default)]
    pub alerts: Vec<Alert>,
    /// A silence in force.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub silence: Option<Pause>,
}

/// A reading of both sites.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, schemars::JsonSchema)]
pub struct ReadingView {
    /// How long ago it began, in milliseconds.
    pub age_ms: u64,
    /// What it has found.
    pub sites: SitesReading,
}

impl State {
    /// The state as it is read from outside.
    #[must_use]
    pub fn view(&self, policy: &Policy, now: Now) -> View {
        let self_check = policy.self_checks.iter().zip(&self.self_check.signals);
        let self_checks = self_check.map(|(check, signal)| SignalView::of(&check.name, None, signal, 0, now));
        View {
            now,
            self_check_failure: self.self_check.failure().map(|_| self.self_check.why(policy)),
            self_checks: self_checks.collect(),
            pairs: (0..policy.pairs.len()).filter_map(|n| self.pair_view(n, policy, now)).collect(),
        }
    }

    fn pair_view(&self, n: usize, policy: &Policy, now: Now) -> Option<PairView> {
        let protection = self.protection(policy, PairId(u32::try_from(n).ok()?), now)?;
        self.on_copy(n, policy, now, |pair| PairView::of(pair, protection))
    }

    /// The description of one pair.
    #[must_use]
    pub fn protection(&self, policy: &Policy, pair: PairId, now: Now) -> Option<Protection> {
        self.on_copy(pair.at(), policy, now, next::describe)
    }

    /// The commands that the daemon would accept now for one pair, of those that need no further input.
    #[must_use]
    pub fn allowed_commands(&self, policy: &Policy, pair: PairId, now: Now) -> Vec<OperatorCommand> {
        self.on_copy(pair.at(), policy, now, allowed::commands).unwrap_or_default()
    }

    /// What is to be read of the Nexus that serves users.
    #[must_use]
    pub fn health_query(&self, policy: &Policy, pair: PairId, now: Now) -> Option<HealthQuery> {
        self.on_copy(pair.at(), policy, now, |pair| pair.health_query())?
    }

    /// Calls `work` with a copy of a pair's state, so that nothing changes.
    fn on_copy<T>(&self, n: usize, policy: &Policy, now: Now, work: impl FnOnce(&Facts<'_>) -> T) -> Option<T> {
        let mut pair = self.pairs.get(n)?.clone();
        let facts = Facts {
            id: PairId(u32::try_from(n).unwrap_or(u32::MAX)),
            rules: policy.pairs.get(n)?,
            policy,
            self_check: &self.self_check,
            automatic_wall_ms: &self.automatic_wall_ms,
            others: &|_| None,
            now,
            durable: &mut pair.durable,
            watch: &mut pair.watch,
        };
        Some(work(&facts))
    }
}

impl PairView {
    fn of(pair: &Facts<'_>, protection: Protection) -> Self {
        let rules = pair.rules;
        let now = pair.now;
        let durable = &pair.durable;
        let watch = &pair.watch;
        let seen = watch.seen.assess(rules, durable.role.active_site(), now);
        let signals = rules.probes.iter().zip(&watch.seen.signals);
        let witnesses = rules.witnesses.iter().zip(&watch.seen.witnesses).enumerate();
        Self {
            name: rules.name.to_string(),
            protection,
            targets: estimate::targets(pair),
            sites: rules.sites.clone(),
            url: None,
            purpose: rules.plan.purpose,
            mode: rules.mode,
            role: durable.role.clone(),
            epoch: durable.epoch,
            verdict: watch.verdict,
            verdict_for_ms: millis(now.since(watch.verdict_since.boot_ms)),
            domains: Domain::ALL.into_iter().zip(seen.domains).collect(),
            signals: signals
                .map(|(p, s)| {
                    let place = Some((p.site, p.domain, p.votes));
                    SignalView::of(&p.name, place, s, s.changes_within(&rules.flap, now), now)
                })
                .collect(),
            witnesses: witnesses
                .map(|(n, (w, state))| WitnessView {
                    name: w.name.clone(),
                    kind: w.kind,
                    report: state.report.clone(),
                    age_ms: state.last_started_ms.map(|at| millis(now.since(at))),
                    remark: watch.seen.remark(pair.policy, rules, n),
                })
                .collect(),
            hold: watch.hold.map(|hold| HoldView {
                held_ms: millis(now.since(hold.since.boot_ms)),
                needed_ms: millis(rules.hold_down),
                rounds: hold.rounds,
                rounds_needed: MIN_ROUNDS,
            }),
            life: watch.seen.life_source(rules).map(|(what, at)| (what.to_string(), millis(now.since(at)))),
            reading: watch
                .sites
                .newest
                .clone()
                .map(|(at_ms, sites)| ReadingView { age_ms: millis(now.since(at_ms)), sites }),
            overwrite_mark: pair.overwrite_mark(),
            points: pair.points(),
            mirror: watch.seen.mirror.as_ref().map(|(_, facts)| facts.clone()),
            copies_in_doubt: copies_in_doubt(pair),
            copy: pair.copy_status(),
            bound: pair.bound(),
            clock_error_ms: durable.clock_error_ms,
            broken: pair.obstacles(|_| true),
            gates: gates(pair, Initiator::Operator { accept_loss_ms: None }),
            automatic: gates(pair, Initiator::Automatic),
            would_flip: would_flip(pair),
            request: durable.request.clone().map(|request| as_of_now(pair, request)),
            run: durable.run.clone(),
            outstanding: durable.outstanding.clone(),
            allowed: Vec::new(),
            takeover: pair.run_kind(),
            point: durable.point.filter(|_| rules.plan.clone.is_some()),
            history: HistoryView::of(pair),
            point_problem: watch.points.problem.clone(),
            // A point that an operator has asked for comes out of turn.
            points_every_ms: watch
                .points
                .every_ms()
                .map(|ms| ms.max(rules.plan.clone.as_ref().map_or(0, |clone| millis(clone.every)))),
            drill: durable.drill,
            drill_status: drill_status(pair),
            planned: durable.planned.clone(),
            pause: durable.pause.clone(),
            blocked_until_wall_ms: durable.blocked_until_wall_ms,
            alerts: durable.alerts.clone(),
            silence: durable.silence.clone(),
        }
    }
}

fn gates(pair: &Facts<'_>, asking: Initiator) -> Vec<GateState> {
    if pair.is_only_watched() { Vec::new() } else { read_gates(pair, asking) }
}

fn copies_in_doubt(pair: &Facts<'_>) -> Vec<ImageName> {
    let images = pair.watch.seen.mirror.iter().flat_map(|(_, facts)| &facts.images);
    images.filter(|image| pair.durable.in_doubt_mark(image).is_some()).map(|image| image.image.clone()).collect()
}

/// What would still have to happen before a failover is asked for.
fn would_flip(pair: &Facts<'_>) -> Vec<String> {
    let rules = pair.rules;
    let now = pair.now;
    let seen = &pair.watch.seen;
    let mut flips = Vec::new();
    if let Some(failure) = pair.self_check_failure() {
        flips.push(format!("the self-check succeeds again: {failure}"));
    }
    let assessment = seen.assess(rules, Site::Remote, now);
    if !assessment.quorum_down {
        let not_down = seen.quorum(rules).filter(|(_, s)| !s.state.is_down());
        let names: Vec<String> = not_down.map(|(p, s)| format!("{} ({})", p.name, s.state)).collect();
        flips.push(match rules.at_least {
            0 | 1 => format!("every probe of one domain is Down; not Down are: {}", names.join(", ")),
            count => format!("at least {count} domains must be Down; these probes are not Down: {}", names.join(", ")),
        });
    }
    if assessment.flapping {
        flips.push(format!("every signal keeps its state for {} s: one is flapping", rules.flap.quiet.as_secs()));
    }
    if let Some((what, at)) = seen.life_source(rules)
        && now.since(at) < rules.veto_within
    {
        flips.push(format!("no sign of life for {} s; the last came from {what}", rules.veto_within.as_secs()));
    }
    if let Some(hold) = pair.watch.hold {
        let left = rules.hold_down.saturating_sub(now.since(hold.since.boot_ms));
        if !left.is_zero() || hold.rounds < MIN_ROUNDS {
            let seconds = left.as_secs();
            let rounds = hold.rounds.min(MIN_ROUNDS);
            flips.push(format!("{seconds} s more of hold-down, {rounds} of {MIN_ROUNDS} rounds witnessed"));
        }
    } else {
        flips.push(format!("{} s of hold-down, witnessed without a break", rules.hold_down.as_secs()));
    }
    flips
}

impl SignalView {
    fn of(name: &str, place: Option<(Site, Domain, bool)>, signal: &Signal, changes: usize, now: Now) -> Self {
        Self {
            name: name.to_owned(),
            site: place.map(|(site, ..)| site),
            domain: place.map(|(_, domain, _)| domain),
            votes: place.is_some_and(|(.., votes)| votes),
            state: signal.shown_state(),
            for_ms: millis(now.since(signal.since.boot_ms)),
            last: signal.last,
            age_ms: signal.last_started_ms.map(|at| millis(now.since(at))),
            latency_ms: signal.latency_ms,
            changes,
            detail: signal.detail.as_deref().map(str::to_owned),
        }
    }
}
