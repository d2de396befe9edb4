//! Generates a case from a seed: the pair's policy, the environment, the operator, and the faults.
//!
//! In: a seed. Out: a [`Case`]. Each seed first selects which kinds of faults can occur, then faults of those kinds
//! (swarm testing). Rare combinations thus occur far more often than if every kind were always possible.
//!
//! Newer features (clock drift, storage hooks, late writes, a failing fence, a false witness) use separate generators
//! and are drawn last. [`Case::narrow`] omits them, so a stored seed still produces its original case.

use std::time::Duration;

use understudy_core::{
    ClonePolicy, Domain, DrillSchedule, Flap, Mode, PairPolicy, PlanPolicy, Policy, ProbePolicy, Purpose, SelfCheck,
    Site, SiteNames, Step, WitnessKind, WitnessPolicy, possible_steps,
};

use super::Ms;
use super::fault::{Fault, Kind, Until, When};
use super::rng::Rng;

/// The latest beginning of a fault.
const FAULTS_WITHIN: Ms = 90_000;
/// The longest fault that ends.
const FAULT_LASTS: Ms = 45_000;
/// No fault is active after this time, except permanent ones.
pub const FAULTS_END: Ms = 140_000;
/// The probe of the copy at B.
const MIRROR: &str = "peer";
/// The approximate number of boundaries in the first half of a case. Faults that target a step use [`in_a_step`].
const BOUNDARIES: u64 = 110;
/// Boundaries that a step passes.
const OF_A_STEP: u64 = 8;

/// How the fence is made.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum FenceBy {
    /// The custom resource at A is deleted.
    Workload,
    /// A's images are demoted.
    Demote,
    /// Nothing is configured.
    Nothing,
}

/// How the on-call operator behaves.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum OperatorKind {
    /// Answers correctly and in time.
    Prompt,
    /// Answers when it may be too late.
    Late,
    /// Sends every command twice.
    Twice,
    /// Names the wrong request, omits the consents, then tries again.
    Wrong,
    /// Denies the request.
    Denies,
    /// Does nothing.
    Never,
    /// Forces a failover without a request.
    Forces,
}

impl OperatorKind {
    /// Every kind.
    pub const ALL: [Self; 7] =
        [Self::Prompt, Self::Late, Self::Twice, Self::Wrong, Self::Denies, Self::Never, Self::Forces];

    /// A description for the statistics.
    pub fn words(self) -> &'static str {
        match self {
            Self::Prompt => "a question to a human who answers in time",
            Self::Late => "to one who answers when it may be too late",
            Self::Twice => "to one who says everything twice",
            Self::Wrong => "to one who answers wrongly at first",
            Self::Denies => "to one who says no",
            Self::Never => "to one who does nothing",
            Self::Forces => "to one who forces what is not asked",
        }
    }
}

/// The parameters of the world, apart from faults.
#[derive(Debug, Clone)]
pub struct Environment {
    /// What a snapshot of the running Nexus lacks.
    pub writeback_ms: Ms,
    /// Time between two mirror snapshots of A.
    pub snapshot_every: Ms,
    /// How long one takes to be copied.
    pub sync_takes: Ms,
    /// The one-way latency to A.
    pub latency: Ms,
    /// How the fence is made.
    pub fence: FenceBy,
    /// How long Nexus takes to start.
    pub nexus_starts: Ms,
    /// How long a promote takes.
    pub promote_takes: Ms,
    /// Time to live of the public name.
    pub ttl: Ms,
    /// How long the lease lasts.
    pub lease: Ms,
    /// A's clock minus ours.
    pub a_clock: i64,
    /// Whether the journal is stored as bytes, so that torn lines are parsed. Otherwise a torn line is dropped, which
    /// is three times as fast.
    pub bytes: bool,
    /// Records in a segment of the journal.
    pub segment: usize,
    /// The on-call operator.
    pub operator: OperatorKind,
    /// Whether the operator continues without a confirmed fence.
    pub accepts_unfenced: bool,
    /// How often stuck steps are tried again before the run is given up.
    pub retries: u32,
    /// How long until the operator acts.
    pub acts_after: Ms,
    /// Whether a second replica runs.
    pub replicas: bool,
}

/// The input of one simulation.
#[derive(Debug, Clone)]
pub struct Case {
    /// The seed that generated it.
    pub seed: u64,
    /// Whether [`Case::narrow`] generated it. The seed reproduces it only with the same function.
    pub narrow: bool,
    /// The policy of the core.
    pub policy: Policy,
    /// The world.
    pub environment: Environment,
    /// What goes wrong.
    pub faults: Vec<Fault>,
}

impl Case {
    /// The case of a seed.
    pub fn of(seed: u64) -> Self {
        let mut case = Self { narrow: false, ..Self::narrow(seed) };
        let mut rng = Rng::new(seed, 3);
        if rng.chance(20) {
            case.faults.extend(drifts(&mut rng));
        }
        if rng.chance(15) {
            store_by_hooks(&mut case, rng.chance(60));
        }
        if rng.chance(10) {
            case.faults.push(fault(&mut rng, &[Kind::LateWrites]));
        }
        if rng.chance(10) {
            // Missing rights at A are missing from the start.
            case.faults.push(Fault { kind: Kind::FenceFails, begins: When::At(0), ends: Until::Ever, amount: 0 });
        }
        if rng.chance(15) {
            probe_storage_seldom(&mut case);
        }
        let steps = possible_steps(&case.policy.pairs[0].plan);
        if rng.chance(40) {
            case.faults.push(in_a_step(&mut rng, &steps));
        }
        if rng.chance(10)
            && let Some(site) = case.faults.first_mut()
        {
            // A is back at the worst moment.
            site.ends = Until::In(rng.pick(&steps), boundary_of(&mut rng));
        }
        if rng.chance(15) {
            case.faults.extend(no_third_site(&mut rng));
        }
        if rng.chance(35) {
            take_over_on_a_clone(&mut case, &mut rng);
        }
        drill_on_a_copy(&mut case);
        if rng.chance(10) { case.with_replicas() } else { case }
    }

    /// The same with two replicas, whose leader is lost up to three times.
    pub fn with_replicas(mut self) -> Self {
        let mut rng = Rng::new(self.seed, 44);
        let plan = &self.policy.pairs[0].plan;
        if std::mem::replace(&mut self.environment.replicas, true) {
            return self;
        }
        let steps = [&possible_steps(plan)[..], if plan.clone.is_some() { &STEPS_ON_A_CLONE } else { &[] }].concat();
        // A drift begins and ends on one machine.
        self.faults.retain(|fault| fault.kind != Kind::ClockDrifts);
        for _ in 0..=rng.below(3) {
            let begins = match rng.chance(60) {
                true => When::In(rng.pick(&steps), boundary_of(&mut rng)),
                false => When::At(rng.below(FAULTS_WITHIN)),
            };
            let kind = rng.pick(&[Kind::LeaderKilled, Kind::LeaderStalls, Kind::LeaderCutOff]);
            self.faults.push(Fault { kind, begins, ends: Until::For(0), amount: 0 });
        }
        self
    }

    /// The case of a seed, without the newer features.
    pub fn narrow(seed: u64) -> Self {
        let mut rng = Rng::new(seed, 1);
        let environment = environment(&mut rng);
        let policy = policy(&mut rng, &environment);
        let faults = faults(&mut rng);
        Self { seed, narrow: true, policy, environment, faults }
    }

    /// Whether the pair's storage is promoted by hooks, and not images that `rbd` mirrors.
    pub fn by_hooks(&self) -> bool {
        !self.policy.pairs[0].plan.mirrored
    }

    /// The same with only some of its faults.
    pub fn with(&self, faults: Vec<Fault>) -> Self {
        Self { faults, ..self.clone() }
    }
}

/// The steps of a takeover on a clone that no other run has.
const STEPS_ON_A_CLONE: [Step; 7] =
    [Step::Clone, Step::Start, Step::Check, Step::Release, Step::Discard, Step::Unfence, Step::LastPoint];

/// Every step that a case may have.
pub fn steps() -> Vec<Step> {
    let mut plan = Case::narrow(0).policy.pairs.remove(0).plan;
    (plan.kubernetes, plan.undo_point, plan.route_check) = (true, true, true);
    // `start-up` follows a restore, which the seeded histories of the core play.
    possible_steps(&plan).into_iter().filter(|step| *step != Step::StartUp).chain(STEPS_ON_A_CLONE.to_vec()).collect()
}

fn environment(rng: &mut Rng) -> Environment {
    use OperatorKind::{Denies, Forces, Late, Never, Prompt, Twice, Wrong};
    let operators =
        [Prompt, Prompt, Prompt, Prompt, Prompt, Prompt, Twice, Twice, Late, Late, Wrong, Wrong, Denies, Never, Forces];
    let operator = rng.pick(&operators);
    Environment {
        writeback_ms: rng.pick(&[0, 5_000, 20_000, 32_000]),
        snapshot_every: rng.pick(&[5_000, 10_000, 30_000]),
        sync_takes: rng.pick(&[500, 2_000, 8_000]),
        latency: rng.pick(&[1, 5, 40]),
        fence: rng.pick(&[FenceBy::Workload, FenceBy::Workload, FenceBy::Demote, FenceBy::Nothing]),
        nexus_starts: rng.between(1_000, 12_000),
        promote_takes: rng.between(300, 4_000),
        ttl: rng.pick(&[2_000, 10_000]),
        lease: rng.pick(&[15_000, 20_000]),
        a_clock: i64::try_from(rng.below(4_000)).unwrap_or_default() - 2_000,
        bytes: rng.chance(12),
        segment: if rng.chance(25) { usize::try_from(rng.between(8, 60)).unwrap_or(60) } else { usize::MAX },
        operator,
        accepts_unfenced: rng.chance(80),
        retries: u32::try_from(rng.below(4)).unwrap_or_default(),
        acts_after: rng.between(1_000, 20_000),
        replicas: false,
    }
}

fn secs(n: u64) -> Duration {
    Duration::from_secs(n)
}

fn probe(name: &str, site: Site, domain: Domain, votes: bool) -> ProbePolicy {
    ProbePolicy {
        name: name.into(),
        site,
        domain,
        votes,
        host: None,
        uploads: false,
        period: secs(2),
        timeout: secs(1),
        fall: 2,
        rise: 2,
    }
}

fn policy(rng: &mut Rng, environment: &Environment) -> Policy {
    let mode = rng.pick(&[
        Mode::Confirm,
        Mode::Confirm,
        Mode::Confirm,
        Mode::Confirm,
        Mode::Auto,
        Mode::Auto,
        Mode::Auto,
        Mode::Observe,
    ]);
    let witnesses = match rng.below(5) {
        0 | 1 => vec![("third", WitnessKind::ThirdSite)],
        2 => vec![("beside", WitnessKind::PrimarySite)],
        3 => vec![("third", WitnessKind::ThirdSite), ("beside", WitnessKind::PrimarySite)],
        _ => vec![],
    };
    let witness = |(name, kind): (&str, WitnessKind)| WitnessPolicy {
        name: name.into(),
        kind,
        period: secs(2),
        timeout: secs(1),
    };
    let images = if rng.chance(25) { vec!["rbd/data".into(), "rbd/blobs".into()] } else { vec!["rbd/data".into()] };
    let check = |name: &str| SelfCheck { name: name.into(), group: None, period: secs(2), timeout: secs(1) };
    let kubernetes = rng.chance(85);
    Policy {
        config_digest: "digest".into(),
        site: "standby-b".into(),
        self_checks: vec![check("own-api"), check("neutral")],
        stall: secs(3),
        clock_jump: secs(2),
        suspend_for: secs(2),
        blind_page: secs(20),
        automatic_max: 1,
        automatic_window: secs(3600),
        pairs: vec![PairPolicy {
            name: "nexus".into(),
            sites: SiteNames::default(),
            mode,
            probes: vec![
                probe("web", Site::Remote, Domain::Service, true),
                probe("api", Site::Remote, Domain::ControlPlane, true),
                probe("ceph", Site::Remote, Domain::Storage, true),
                probe(MIRROR, Site::Remote, Domain::Storage, false),
                probe("standby", Site::Local, Domain::Service, true),
            ],
            witnesses: witnesses.into_iter().map(witness).collect(),
            aims: String::new(),
            at_least: if rng.chance(75) { 3 } else { 2 },
            of: Domain::ALL.to_vec(),
            hold_down: secs(rng.pick(&[7, 10, 20])),
            veto_within: secs(rng.pick(&[4, 6])),
            flap: Flap { changes: 4, window: secs(60), quiet: secs(10) },
            rpo_max: secs(rng.pick(&[60, 120, 600])),
            writeback_window: secs(35),
            skew_max: secs(60),
            rto_max: None,
            approval_ttl: secs(rng.pick(&[20, 40])),
            recovery_block: secs(3600),
            images,
            plan: PlanPolicy {
                purpose: Purpose::Failover,
                mirrored: true,
                aged: false,
                kubernetes,
                demotes: false,
                undo_point: rng.chance(70),
                routes: vec!["webhook".into(), "dns".into()],
                route_check: rng.chance(70),
                attempts: 3,
                retry_after: secs(1),
                step_overdue: secs(30),
                ready_within: secs(20),
                promote_overdue: secs(15),
                verify_valid: secs(20),
                lease_margin: secs(if environment.lease > 15_000 { 6 } else { 4 }),
                standing_fence: true,
                reads_sites: true,
                fence_hooks: false,
                fence_stops: false,
                compare: None,
                overlap: Some(secs(1)),
                clone: None,
                drills_on_copy: None,
                holds_hourly: false,
            },
        }],
    }
}

fn faults(rng: &mut Rng) -> Vec<Fault> {
    let mut faults = Vec::new();
    // Most cases begin with a real or apparent outage of A.
    if rng.chance(90) {
        let kind = rng.pick(&[
            Kind::SiteCrash,
            Kind::SiteCrash,
            Kind::SiteCrash,
            Kind::SiteCrash,
            Kind::SiteCut,
            Kind::SiteCut,
            Kind::CutThere,
            Kind::CutBack,
            Kind::SiteFreezes,
            Kind::CephCrash,
        ]);
        let begins = rng.between(12_000, 25_000);
        let ends = match rng.below(10) {
            0..=5 => Until::Ever,
            6 | 7 => Until::For(rng.between(10_000, 110_000)),
            _ => Until::Boundary(boundary(rng)),
        };
        faults.push(Fault { kind, begins: When::At(begins), ends, amount: 0 });
        // The entire site is cut off, also from the witness.
        if kind == Kind::SiteCut && rng.chance(50) {
            faults.push(Fault { kind: Kind::WitnessCut, begins: When::At(begins), ends, amount: 0 });
        }
    }
    let known = Kind::ALL.iter().copied().filter(|kind| !Kind::LATER.contains(kind));
    let exist: Vec<Kind> = known.filter(|_| rng.chance(18)).collect();
    if exist.is_empty() {
        return faults;
    }
    for _ in 0..rng.below(6) {
        faults.push(fault(rng, &exist));
    }
    faults
}

fn fault(rng: &mut Rng, exist: &[Kind]) -> Fault {
    let kind = rng.pick(exist);
    let begins = match kind {
        // An armed fault waits for the promote.
        Kind::PromoteHangs | Kind::PromoteSlow | Kind::PromoteCrash | Kind::PromoteHalf => When::At(0),
        _ if rng.chance(55) => When::Boundary(boundary(rng)),
        _ => When::At(rng.between(1_000, FAULTS_WITHIN)),
    };
    let ends = match begins {
        When::At(0) => Until::For(FAULTS_END),
        _ => Until::For(rng.between(1_000, FAULT_LASTS)),
    };
    let amount = match kind {
        Kind::ClockStep | Kind::ClockStepA => {
            let by: i64 = rng.pick(&[500, 3_000, 30_000, 600_000, 3_600_000]);
            if rng.chance(50) { by } else { -by }
        }
        _ => 0,
    };
    Fault { kind, begins, ends, amount }
}

/// Drift of our clock, A's, or both. A kernel corrects up to 500 ppm; larger values model a faulty hypervisor.
fn drifts(rng: &mut Rng) -> Vec<Fault> {
    let which = rng.pick(&[&[Kind::ClockDrifts][..], &[Kind::ClockDriftsA], &[Kind::ClockDrifts, Kind::ClockDriftsA]]);
    let drift = |&kind: &Kind| {
        let by: i64 = rng.pick(&[500, 5_000, 20_000]);
        Fault {
            kind,
            begins: if rng.chance(40) { When::At(0) } else { When::At(rng.between(1_000, FAULTS_WITHIN)) },
            ends: Until::For(rng.between(5_000, FAULTS_END)),
            amount: if rng.chance(50) { by } else { -by },
        }
    };
    which.iter().map(drift).collect()
}

/// A host at B answers at the witness's address, in place of the real witness.
fn no_third_site(rng: &mut Rng) -> [Fault; 2] {
    let kind = rng.pick(&[Kind::WitnessIsUs, Kind::WitnessAtB]);
    let begins = When::At(if rng.chance(60) { 0 } else { rng.between(1_000, FAULTS_WITHIN) });
    let ends = Until::For(if rng.chance(60) { FAULTS_END } else { rng.between(5_000, FAULTS_END) });
    [kind, Kind::WitnessSilent].map(|kind| Fault { kind, begins, ends, amount: 0 })
}

/// Storage that hooks promote: there are no images and no mirror, and the loss is bounded only if a hook reports the
/// age of the copy.
fn store_by_hooks(case: &mut Case, aged: bool) {
    let rules = &mut case.policy.pairs[0];
    rules.images.clear();
    (rules.plan.mirrored, rules.plan.aged, rules.plan.undo_point) = (false, aged, false);
    rules.probes.retain(|probe| aged || probe.name.as_str() != MIRROR);
    if case.environment.fence == FenceBy::Demote {
        case.environment.fence = FenceBy::Workload;
    }
}

/// A pair that takes recovery points, and starts Nexus on a clone of one. Another fault may hit one of its steps.
fn take_over_on_a_clone(case: &mut Case, rng: &mut Rng) {
    let rules = &mut case.policy.pairs[0];
    if !rules.plan.mirrored || !rules.plan.kubernetes {
        return;
    }
    rules.images.truncate(1);
    rules.plan.clone = Some(ClonePolicy {
        every: secs(10),
        prepare: rng.chance(80),
        drill_every: None,
        drills: understudy_core::DrillPolicy::default(),
    });
    if rng.chance(50) {
        case.faults.push(in_a_step(rng, &STEPS_ON_A_CLONE));
    }
    if rng.chance(20) {
        let begins = When::At(rng.between(8_000, FAULTS_WITHIN));
        case.faults.push(Fault { kind: Kind::OperatorDrills, begins, ends: Until::Ever, amount: 0 });
    }
    if rng.chance(20) {
        let begins = When::At(rng.between(8_000, FAULTS_WITHIN));
        case.faults.push(Fault { kind: Kind::OperatorSwitches, begins, ends: Until::Ever, amount: 0 });
    }
    // One drill at the first recovery point. It draws no random numbers, so that other seeds keep their cases.
    if case.faults.len().is_multiple_of(4) {
        case.policy.pairs[0].plan.clone.iter_mut().for_each(|clone| clone.drill_every = Some(secs(7 * 24 * 3600)));
    }
}

/// Some of the pairs that promote are drilled as soon as they can. It has random numbers of its own, so that other seeds keep their cases.
fn drill_on_a_copy(case: &mut Case) {
    let mut rng = Rng::new(case.seed, 57);
    let plan = &mut case.policy.pairs[0].plan;
    if plan.clone.is_none() && plan.mirrored && plan.kubernetes && case.seed.is_multiple_of(11) {
        plan.drills_on_copy = Some(DrillSchedule { every: Some(secs(7 * 24 * 3600)), ..DrillSchedule::default() });
        case.faults.push(in_a_step(&mut rng, &[Step::FullCopy, Step::Clone, Step::Start, Step::Check, Step::Discard]));
    }
}

/// The slowest probe of the quorum runs every ten seconds. A recheck is valid for that long, so more can happen between
/// it and the promote. The other values satisfy `check`.
fn probe_storage_seldom(case: &mut Case) {
    let rules = &mut case.policy.pairs[0];
    for probe in rules.probes.iter_mut().filter(|probe| probe.name == "ceph") {
        probe.period = secs(10);
    }
    (rules.hold_down, rules.veto_within) = (secs(30), secs(21));
}

/// A fault of the daemon or its dependencies between any two effects of a step.
fn in_a_step(rng: &mut Rng, steps: &[Step]) -> Fault {
    let kind = rng.pick(&[
        Kind::Crash,
        Kind::Crash,
        Kind::Crash,
        Kind::PowerLoss,
        Kind::PowerLoss,
        Kind::Freeze,
        Kind::DiskFull,
        Kind::DiskError,
        Kind::OwnApiDown,
        Kind::LostAnswers,
        Kind::Rival,
        Kind::OperatorPauses,
    ]);
    let begins = When::In(rng.pick(steps), boundary_of(rng));
    Fault { kind, begins, ends: Until::For(rng.between(1_000, FAULT_LASTS)), amount: 0 }
}

fn boundary_of(rng: &mut Rng) -> u32 {
    u32::try_from(rng.below(OF_A_STEP)).unwrap_or_default()
}

fn boundary(rng: &mut Rng) -> u32 {
    u32::try_from(rng.below(BOUNDARIES)).unwrap_or_default()
}
