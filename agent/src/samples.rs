//! Records for tests: one of every kind.

use std::collections::BTreeMap;

use understudy_core::*;

/// The pair that every sample speaks of.
pub fn pair() -> PairName {
    "nexus".into()
}

/// The run that every sample speaks of.
pub fn run_id() -> RunId {
    "nexus-1".into()
}

/// `ms` after the machine's boot.
pub fn at(ms: u64) -> Now {
    Now { boot_ms: ms, wall_ms: 1_700_000_000_000 + i64::try_from(ms).unwrap(), boot_id: 1 }
}

pub fn started() -> Record {
    Record::Started { version: "0.1.0".into(), config_digest: "d1".into() }
}

pub fn snapshot() -> Record {
    let mut durable = DurablePair { run: Some(run()), request: Some(request()), ..DurablePair::default() };
    durable.times.learn(&"pool/image".into(), 7, 1_700_000_000_000);
    Record::Snapshot { pairs: BTreeMap::from([(pair(), durable)]) }
}

pub fn signal(probe: &str) -> Record {
    Record::Signal { pair: pair(), probe: probe.into(), from: Reading::Up, to: Reading::Down(Reason::Refused) }
}

pub fn verdict() -> Record {
    let cause = "web is Down(refused)".to_owned();
    Record::Verdict { pair: pair(), from: Verdict::Up, to: Verdict::Suspect, cause }
}

pub fn evidence() -> Evidence {
    Evidence {
        verdict: Verdict::SiteDown,
        down_since_wall_ms: 1_700_000_000_000,
        signals: vec![SignalEvidence {
            name: "web".into(),
            state: Reading::Down(Reason::Refused),
            since_wall_ms: 1_700_000_000_000,
        }],
        points: vec![point()],
        config_digest: "d1".into(),
    }
}

fn point() -> ImagePoint {
    ImagePoint {
        image: "pool/image".into(),
        newest_complete: Some(7),
        mid_sync: false,
        snapshot: Some(7),
        source_time_ms: Some(1_700_000_000_000),
    }
}

pub fn request() -> Request {
    Request {
        loss_if_down_ms: None,
        bound_on_clone: None,
        id: "nexus-1".into(),
        pair: pair(),
        request_kind: RequestKind::Failover,
        evidence: evidence(),
        asked: at(100),
        expires_ms: 900_100,
        expires_wall_ms: 1_700_000_900_100,
        bound: LossBound::AtMost(60_000),
        bound_at_expiry: LossBound::AtMost(960_000),
        needs_loss_consent: false,
        why_unknown: None,
        escalated: false,
        kind: RunKind::Failover,
        ready_since_wall_ms: None,
        route_ttl_s: None,
        obstacles: vec![],
        unproven: None,
        copy: None,
        outage: Some(understudy_core::OutageFacts {
            site: "gz".into(),
            since_wall_ms: 1_699_999_990_000,
            down: Domain::ALL.into(),
            cause: "Nexus, Kubernetes and Ceph at gz do not answer".into(),
        }),
        fence: Some(understudy_core::FenceOutlook::Unreachable),
        doubts: Vec::new(),
        why_this_way: None,
        full_volume: None,
    }
}

pub fn outage() -> Alert {
    let fault = ProbeFault { probe: "web".into(), reason: Reason::Refused, detail: None };
    let alert = Alert::new(AlertKind::Outage, at(0).wall_ms, format!("gz is down: {fault}"), "understudy status nexus");
    Alert { site: "gz".into(), faults: vec![fault], ..alert }
}

pub fn approved() -> Record {
    let answer = Answer::Approved { accept_unfenced: Some("power is off".into()), accept_loss_ms: None, reason: None };
    Record::Answered { pair: pair(), request: "nexus-1".into(), by: "uid 1000".into(), answer }
}

/// The steps of the samples' run.
pub fn steps() -> Vec<Step> {
    use Step::*;
    vec![
        Recheck,
        Fence,
        ConsistencyPoint,
        Quiesce,
        Restore,
        Bound,
        PromoteRecheck,
        Promote,
        UndoPoint,
        MirrorBack,
        Deploy,
        Verify,
        Route(0),
        RouteCheck,
        Report,
    ]
}

pub fn run() -> Run {
    let entry = |step| StepEntry {
        fault: None,
        step,
        began: None,
        unsure: None,
        unended: false,
        status: StepStatus::Pending,
        data_fault: None,
    };
    Run {
        removed_clone: None,
        operator_waits: understudy_core::OperatorWaits::default(),
        id: run_id(),
        kind: RunKind::default(),
        destination: sites().local,
        epoch: 1,
        authority: Authority::Approved { request: "nexus-1".into(), by: "uid 1000".into() },
        evidence: evidence(),
        started: at(200),
        life_since_ms: 100,
        accepted: LossBound::AtMost(960_000),
        writeback_ms: 35_000,
        skew_max_ms: 60_000,
        served_until_wall_ms: None,
        served_behind_fence: false,
        mirror_restored: false,
        recheck_invalid: false,
        verify_invalid: false,
        steps: steps().into_iter().map(entry).collect(),
        phase: Phase::Forward,
        fence: None,
        unfenced: None,
        points: vec![],
        bound: None,
        nonce: None,
        notes: BTreeMap::from([("promote/pid".to_owned(), "4711".to_owned())]),
        recheck_since_ms: None,
        copy: None,
        accepted_doubts: Vec::new(),
        doubts: Vec::new(),
    }
}

pub fn run_started() -> Record {
    Record::RunStarted { pair: pair(), run: Box::new(run()) }
}

pub fn intent(step: Step, attempt: u32) -> Record {
    let key = format!("nexus-1/{step}");
    Record::Intent { pair: pair(), run: run_id(), step, attempt, key, epoch: 1, lease_until_ms: Some(900_000) }
}

pub fn done(step: Step, attempt: u32, finding: Finding) -> Record {
    let result = StepResult::Done { detail: format!("{step} was read back"), finding };
    Record::Outcome { pair: pair(), run: run_id(), step, attempt, result, again_ms: None }
}

pub fn failed(step: Step, attempt: u32, again_ms: Option<u64>) -> Record {
    let result =
        StepResult::Failed { fault: None, failure: Failure::Transient, message: format!("{step} was refused") };
    Record::Outcome { pair: pair(), run: run_id(), step, attempt, result, again_ms }
}

fn looked(at_ms: u64) -> Finding {
    let reading = Reading::Down(Reason::Refused);
    Finding::Rechecked(vec![RecheckReading { probe: "web".into(), reading, started_ms: Some(at_ms), latency_ms: 1 }])
}

pub fn mirror_facts() -> MirrorFacts {
    MirrorFacts {
        images: vec![ImageFacts {
            newest_complete: Some(7),
            progress: Some((10, 10)),
            source_time_ms: Some(1_700_000_000_000),
            ..ImageFacts::named("pool/image".into())
        }],
    }
}

/// One record of every kind, in no meaningful order.
pub fn every_kind() -> Vec<Record> {
    let gate = GateState { gate: Gate::Rpo, open: true, value: "60.0 s of 15m".into() };
    let pause = Pause { by: "uid 1000".into(), reason: "upgrade".into(), until_wall_ms: Some(1_700_000_000_000) };
    vec![
        started(),
        snapshot(),
        Record::SelfCheck { check: "own-api".into(), from: Reading::Up, to: Reading::Unknown(Reason::Stale) },
        Record::SelfCheckFailure { why: Some("stalled for 3 s".into()) },
        signal("web"),
        verdict(),
        Record::RouteTtl { pair: pair(), ttl_s: 60 },
        Record::HoldDownBegan { pair: pair() },
        Record::Round { pair: pair(), number: 1, held_ms: 5000 },
        Record::HoldDownBroken { pair: pair(), cause: "web is Up".into() },
        Record::Shadow { pair: pair(), would_act: false, decided_by: Some("witness".into()) },
        Record::Gates { pair: pair(), at: Step::PromoteRecheck, gates: vec![gate] },
        Record::Requested { request: Box::new(request()) },
        Record::Escalated { pair: pair(), request: "nexus-1".into() },
        Record::ObstaclesChanged {
            pair: pair(),
            request: "nexus-1".into(),
            obstacles: vec!["sh would not serve".into()],
        },
        approved(),
        Record::Voided { pair: pair(), request: "nexus-1".into(), why: "web is Up".into() },
        Record::Refused { pair: pair(), by: "uid 7".into(), command: "approve".into(), why: "expired".into() },
        run_started(),
        intent(Step::Route(0), 1),
        Record::Noted { pair: pair(), run: run_id(), step: Step::Promote, key: "pid".into(), value: "4711".into() },
        done(Step::ConsistencyPoint, 1, Finding::Mirror(mirror_facts())),
        failed(Step::Deploy, 1, Some(5000)),
        Record::Stuck { pair: pair(), run: run_id(), step: Step::Deploy, message: "not ready".into() },
        Record::Retried { pair: pair(), run: run_id(), step: Step::Deploy, by: "uid 1000".into() },
        Record::Skipped {
            pair: pair(),
            run: run_id(),
            step: Step::Deploy,
            by: "uid 1000".into(),
            reason: "done by hand".into(),
        },
        Record::UnfencedAccepted {
            pair: pair(),
            run: run_id(),
            consent: Consent { by: "uid 1000".into(), reason: "power is off".into() },
            accepted: LossBound::AtMost(960_000),
        },
        Record::RunStopping { pair: pair(), run: run_id(), why: "A lives".into() },
        Record::RunEnded { pair: pair(), run: run_id(), ending: Ending::Succeeded },
        Record::RoleChanged { pair: pair(), role: Role::Moving { run: run_id() }, epoch: 1 },
        Record::RouteFollowed { pair: pair(), role: Role::AtLocal, moved: true },
        Record::VolumesRead {
            pair: pair(),
            volumes: understudy_core::Volumes {
                local: understudy_core::VolumeState::Absent,
                remote: understudy_core::VolumeState::Other { image: Some("rbd/new".into()) },
                examined: None,
                lacked_login: false,
                is_mark_of_copy: false,
            },
        },
        Record::ClientsRead {
            pair: pair(),
            clients: understudy_core::Clients {
                absence: Some(understudy_core::Absence {
                    since_wall_ms: 1,
                    has_pod: true,
                    is_gap: true,
                    is_seen_late: false,
                }),
                ..Default::default()
            },
        },
        Record::RouteConfirmed { pair: pair() },
        Record::WritesResumed { pair: pair(), site: Site::Remote },
        Record::RefenceNoted { pair: pair(), run: run_id(), key: "frozen".into() },
        Record::Overruled { pair: pair(), run: run_id() },
        Record::RouteNotSwitched { pair: pair(), run: run_id() },
        Record::Declared {
            pair: pair(),
            role: Role::AtRemote,
            consent: Consent { by: "uid 1000".into(), reason: "users are back".into() },
            unused_clone: Some(run_id()),
        },
        Record::LeaseTakenOver { pair: pair(), epoch: 3 },
        Record::Following { pair: pair(), leader: Some("first".into()) },
        Record::Copied {
            pair: pair(),
            shared: Box::new(understudy_core::SharedRecord {
                number: 1,
                replica: "first".into(),
                at: at(1),
                record: Record::Unblocked { pair: pair(), by: "uid 1000".into() },
            }),
        },
        Record::Adopted { pair: pair(), last: 1, state: Box::default() },
        Record::Elected { pair: pair(), predecessor: None, state: Box::default() },
        Record::FenceProven { pair: pair(), run: run_id(), proof: FenceProof::Witnessed { witness: "third".into() } },
        Record::Alerted { pair: pair(), alert: Box::new(outage()) },
        Record::AlertResolved { pair: pair(), kind: AlertKind::Outage, subject: String::new() },
        Record::Silenced { pair: pair(), silence: pause.clone() },
        Record::SilenceEnded { pair: pair(), by: None },
        Record::Paused { pair: pair(), pause },
        Record::Resumed { pair: pair(), by: None },
        Record::Blocked { pair: pair(), until_wall_ms: 1_700_000_000_000 },
        Record::Unblocked { pair: pair(), by: "uid 1000".into() },
        Record::SourceTime { pair: pair(), image: "pool/image".into(), snapshot: 7, time_ms: 1_700_000_000_000 },
        Record::SourceTimeRefused { pair: pair(), image: "pool/image".into(), snapshot: 8, time_ms: 1_700_003_600_000 },
        Record::ImageIdentified { pair: pair(), image: "pool/image".into(), id: "1083aa8bb7ec".into() },
        Record::ClockError { pair: pair(), error_ms: Some(20) },
        Record::SeenAlive { pair: pair() },
        Record::PointsLost { pair: pair() },
        Record::OldSiteRead { pair: pair(), writes: Writes::Accepted, after_wall_ms: 1_700_000_000_000 },
        Record::RefenceBegun { pair: pair(), writers: Writers::default(), epoch: 2, lease_until_ms: None },
        Record::RefenceEnded { pair: pair(), outcome: FenceOutcome::Unconfirmed { why: "no answer".into() } },
        Record::OldPrimaryReturned { pair: pair(), seen: "web is Up".into(), is_image_only: false },
        Record::PolicyLoaded { policy: policy().into() },
        Record::Witness { pair: pair(), witness: "third".into(), says: WitnessSays::Down, speaker: None },
        Record::SignOfLife { pair: pair(), what: "probe web".into(), behind_fence: false },
        Record::Paged { pair: Some(pair()), kind: PageKind::Stuck },
        Record::Recording { segment: "recording-000001.jsonl".into(), sha256: "00".into() },
    ]
}

pub fn signal_view(name: &str, state: Reading) -> SignalView {
    SignalView {
        name: name.into(),
        site: Some(Site::Remote),
        domain: Some(Domain::Service),
        votes: true,
        state,
        for_ms: 61_000,
        last: state,
        age_ms: Some(1500),
        latency_ms: 12,
        changes: 0,
        detail: Some("connection refused".into()),
    }
}

/// One pair in the middle of a hold-down.
pub fn view() -> View {
    let gates = vec![
        GateState { gate: Gate::Verdict, open: false, value: "Suspect, needs SiteDown".into() },
        GateState { gate: Gate::Rpo, open: true, value: "loss bound 60.0 s, limit 900.0 s".into() },
    ];
    View {
        now: at(1000),
        self_check_failure: None,
        self_checks: vec![SignalView { site: None, domain: None, votes: false, ..signal_view("own-api", Reading::Up) }],
        pairs: vec![PairView {
            allowed: vec![
                understudy_core::OperatorCommand::Pause { for_ms: None, reason: "test".into() },
                understudy_core::OperatorCommand::Silence { for_ms: 1, reason: "test".into() },
            ],
            outstanding: Default::default(),
            name: "nexus".into(),
            protection: protection(vec![Concern::ProbesNotUp]),
            url: None,
            targets: Targets {
                rpo_max_ms: Some(900_000),
                rto_max_ms: Some(300_000),
                recovery: Some(RecoveryEstimate {
                    detection_ms: 100_000,
                    takeover_ms: 85_000,
                    route_ttl_ms: 30_000,
                    total_ms: 215_000,
                    assumed: true,
                }),
            },
            sites: sites(),
            purpose: Purpose::Failover,
            mode: Mode::Confirm,
            role: Role::AtRemote,
            epoch: 0,
            verdict: Verdict::Suspect,
            verdict_for_ms: 30_000,
            domains: vec![(Domain::Service, DomainState::Down), (Domain::Storage, DomainState::NoVoter)],
            signals: vec![signal_view("web", Reading::Down(Reason::Refused))],
            witnesses: vec![WitnessView {
                name: "third".into(),
                kind: WitnessKind::ThirdSite,
                report: WitnessReport::Blind,
                age_ms: Some(2000),
                remark: None,
            }],
            hold: Some(HoldView { held_ms: 45_000, needed_ms: 90_000, rounds: 2, rounds_needed: 3 }),
            life: Some(("peer".into(), 70_000)),
            points: vec![point()],
            mirror: Some(mirror_facts()),
            reading: None,
            broken: vec![],
            copies_in_doubt: vec![],
            overwrite_mark: None,
            copy: None,
            bound: LossBound::AtMost(60_000),
            clock_error_ms: Some(20),
            automatic: gates.clone(),
            gates,
            would_flip: vec!["45 s more of hold-down, 2 of 3 rounds witnessed".into()],
            request: None,
            run: None,
            takeover: RunKind::Failover,
            point: None,
            history: None,
            point_problem: None,
            points_every_ms: None,
            drill: None,
            drill_status: None,
            planned: None,
            pause: None,
            blocked_until_wall_ms: None,
            alerts: vec![],
            silence: None,
        }],
    }
}

/// The pair of [`view`] with three recovery points, of which the second is chosen, and a kept snapshot.
pub fn with_history() -> PairView {
    let point = |taken_ms, compared, is_first, mib: Option<u64>| PointView {
        point: RecoveryPoint { taken_ms },
        compared,
        drilled: is_first,
        pinned: is_first,
        held_only: false,
        changed_bytes: mib.map(|mib| mib << 20),
    };
    let points = vec![
        point(1_699_992_800_500, PointComparison::Equal, true, Some(300)),
        point(1_699_996_400_500, PointComparison::Differs, false, Some(12)),
        point(1_699_999_940_500, PointComparison::NotCompared, false, None),
    ];
    let pool =
        |site, gib: u64| PoolSpace { site, free_bytes: gib << 30, total_bytes: 100 << 30, keep_free_percent: 15 };
    let pools = vec![pool(Site::Remote, 50), pool(Site::Local, 10)];
    let history = HistoryView { pins: Vec::new(), chosen: Some(points[1].point), points, pools, held_bytes: None };
    let mut mirror = mirror_facts();
    mirror.images[0].kept = vec![KeptSnapshot { taken_s: 1_699_913_600, size_mib: 12 }];
    PairView { history: Some(history), mirror: Some(mirror), ..view().pairs.remove(0) }
}

/// Records as entries of a journal, numbered from 1.
pub fn entries(records: Vec<(Now, Record)>) -> Vec<crate::store::journal::Entry> {
    let entry = |(seq, (at, record))| crate::store::journal::Entry {
        seq,
        at,
        record,
        hash: String::new(),
        prev: String::new(),
    };
    (1..).zip(records).map(entry).collect()
}

/// The gates as asked at `step`, all open.
pub fn open_gates(step: Step) -> Record {
    let open = |gate| GateState { gate, open: true, value: "open".into() };
    let gates = vec![open(Gate::Verdict), open(Gate::Mode), open(Gate::Rpo)];
    Record::Gates { pair: pair(), at: step, gates }
}

/// A failover as the journal tells it, from the first sign to the change of role.
pub fn failover() -> Vec<(Now, Record)> {
    let verdict = |from, to| Record::Verdict { pair: pair(), from, to, cause: "the story goes so".into() };
    let round = |number, held_ms| Record::Round { pair: pair(), number, held_ms };
    let consent = Consent { by: "uid 1000".into(), reason: "power is off".into() };
    let accepted = LossBound::AtMost(960_000);
    let time_ms = 1_700_000_000_000;
    let mut policy = policy();
    policy.pairs[0].sites = sites();
    let mut story = vec![
        (at(0), started()),
        (at(0), Record::PolicyLoaded { policy: policy.into() }),
        (at(10), Record::SourceTime { pair: pair(), image: "pool/image".into(), snapshot: 7, time_ms }),
        (at(11), Record::ClockError { pair: pair(), error_ms: Some(20) }),
        (at(1000), signal("web")),
        (at(1000), verdict(Verdict::Up, Verdict::Suspect)),
        (at(2000), Record::HoldDownBegan { pair: pair() }),
        (at(5000), round(1, 3000)),
        (at(8000), round(2, 6000)),
        (at(11_000), round(3, 9000)),
        (at(12_000), verdict(Verdict::Suspect, Verdict::SiteDown)),
        (at(12_000), Record::Requested { request: Box::new(request()) }),
        (at(15_000), approved()),
        (at(15_000), open_gates(Step::Recheck)),
        (at(15_000), Record::RunStarted { pair: pair(), run: Box::new(Run { started: at(15_000), ..run() }) }),
        (at(15_000), Record::RoleChanged { pair: pair(), role: Role::Moving { run: run_id() }, epoch: 1 }),
        (at(15_000), Record::Blocked { pair: pair(), until_wall_ms: 1_700_003_600_000 }),
        (at(15_100), intent(Step::Recheck, 1)),
        (at(15_200), open_gates(Step::Recheck)),
        (at(15_200), done(Step::Recheck, 1, looked(15_150))),
        (at(15_200), intent(Step::Fence, 1)),
        (
            at(16_200),
            done(Step::Fence, 1, Finding::Fence(FenceOutcome::Unconfirmed { why: "A does not answer".into() })),
        ),
        (at(16_200), Record::UnfencedAccepted { pair: pair(), run: run_id(), consent, accepted }),
    ];
    let mut clock = 16_200;
    for step in steps().into_iter().skip(2) {
        let finding = match step {
            Step::ConsistencyPoint => Finding::Mirror(mirror_facts()),
            Step::PromoteRecheck => looked(clock + 250),
            Step::Verify => Finding::Nonce("understudy/nonce".into()),
            _ => Finding::Nothing,
        };
        story.push((at(clock), intent(step, 1)));
        if step.is_recheck() {
            story.push((at(clock + 500), open_gates(step)));
        }
        story.push((at(clock + 500), done(step, 1, finding)));
        clock += 500;
    }
    story.push((at(clock), Record::RunEnded { pair: pair(), run: run_id(), ending: Ending::Succeeded }));
    story.push((at(clock), Record::RoleChanged { pair: pair(), role: Role::AtLocal, epoch: 2 }));
    story
}

/// What the samples' sites are called.
pub fn sites() -> SiteNames {
    SiteNames { remote: Some("gz".into()), local: Some("sh".into()) }
}

/// One pair with one probe.
pub fn policy() -> Policy {
    let second = std::time::Duration::from_secs(1);
    let probe = ProbePolicy {
        name: "web".into(),
        site: Site::Remote,
        domain: Domain::Service,
        votes: true,
        host: None,
        uploads: false,
        period: second,
        timeout: second,
        fall: 3,
        rise: 2,
    };
    let plan = PlanPolicy {
        purpose: Purpose::Failover,
        mirrored: true,
        aged: false,
        kubernetes: true,
        demotes: false,
        undo_point: true,
        routes: vec!["webhook".into()],
        route_check: true,
        attempts: 3,
        retry_after: second,
        step_overdue: 60 * second,
        ready_within: 60 * second,
        promote_overdue: 60 * second,
        verify_valid: 60 * second,
        lease_margin: 5 * second,
        standing_fence: false,
        reads_sites: false,
        fence_hooks: false,
        fence_stops: false,
        compare: None,
        overlap: None,
        clone: None,
        drills_on_copy: None,
        holds_hourly: false,
    };
    Policy {
        config_digest: "d1".into(),
        site: String::new(),
        self_checks: vec![],
        stall: second,
        clock_jump: second,
        suspend_for: second,
        blind_page: second,
        automatic_max: 1,
        automatic_window: second,
        pairs: vec![PairPolicy {
            name: pair(),
            sites: SiteNames::default(),
            mode: Mode::Confirm,
            probes: vec![probe],
            witnesses: vec![],
            aims: String::new(),
            at_least: 1,
            of: vec![Domain::Service],
            hold_down: 10 * second,
            veto_within: 3 * second,
            flap: Flap { changes: 4, window: 600 * second, quiet: 60 * second },
            rpo_max: 900 * second,
            writeback_window: 35 * second,
            skew_max: 60 * second,
            rto_max: None,
            approval_ttl: 900 * second,
            recovery_block: 3600 * second,
            images: vec!["pool/image".into()],
            plan,
        }],
    }
}

/// What drills prove, with every text.
pub fn drill_status(state: understudy_core::DrillState) -> understudy_core::DrillStatus {
    understudy_core::DrillStatus {
        state,
        on_copy: false,
        obstacle: None,
        failure: None,
        reason: "the reason".into(),
        next: Some("the command".into()),
        due_wall_ms: Some(0),
        warnings: vec!["chown took long".into()],
        unproven: Some("that users would reach Nexus".into()),
    }
}

/// The protection of the samples' pair if it has these reasons.
pub fn protection(reasons: Vec<Concern>) -> Protection {
    let state = reasons.iter().map(Concern::state).min().unwrap_or(ProtectionState::Protected);
    let see = reasons.contains(&Concern::ProbesNotUp).then(|| "understudy why nexus".to_owned());
    Protection { state, next: see, reasons, ..Protection::default() }
}

/// The service runs on a clone, and can return.
pub fn on_clone(pair: &mut PairView) {
    pair.protection = protection(vec![Concern::OnClone]);
    offer(pair, "understudy return nexus", OperatorCommand::Return { reason: NO_REASON.into(), copy_uploads: false });
}

/// Makes `order` the next command of `pair`.
fn offer(pair: &mut PairView, command: &str, order: OperatorCommand) {
    (pair.protection.next, pair.protection.order) = (Some(command.into()), Some(order.clone()));
    pair.protection.action = Next::Run { offer: Offer { command: command.into(), order } };
}

/// A file or state directory that an earlier release has written: see `tests/program/stored.rs`.
pub fn stored(name: &str) -> std::path::PathBuf {
    std::path::Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/format-1").join(name)
}

/// Asserts that `read` has every value of the JSON text `written`. It may have more fields.
pub fn assert_intact(written: &[u8], read: &impl serde::Serialize) {
    use serde_json::Value;
    fn compare(written: &Value, read: &Value, at: &str) {
        match (written, read) {
            (Value::Object(fields), _) => {
                fields.iter().for_each(|(key, value)| compare(value, &read[key], &format!("{at}/{key}")));
            }
            (Value::Array(items), Value::Array(others)) if items.len() == others.len() => {
                items.iter().zip(others).for_each(|(item, other)| compare(item, other, at));
            }
            _ => assert_eq!(written, read, "{at}"),
        }
    }
    compare(&serde_json::from_slice(written).unwrap(), &serde_json::to_value(read).unwrap(), "");
}

/// A copy that is compared and equal.
pub fn copy() -> understudy_core::CopyStatus {
    let point = Some(understudy_core::RecoveryPoint { taken_ms: 2 });
    understudy_core::CopyStatus {
        state: understudy_core::CopyState::Equal,
        at_wall_ms: Some(2),
        whole_wall_ms: Some(1),
        total_bytes: 20 << 30,
        unchecked_bytes: 0,
        differing_bytes: 0,
        point,
        proven: point,
        uses_proven: true,
        cost_ms: 0,
        problem: None,
        repairing: false,
        repair_problem: None,
    }
}

/// Gives `pair` this open approval request.
pub fn ask(pair: &mut PairView, request: Request) {
    pair.protection = protection(vec![Concern::ApprovalPending { request: request.id.clone() }]);
    offer(pair, &request.approve_command(), request.approval());
    pair.request = Some(request);
}
