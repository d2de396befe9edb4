//! Two pairs that share one rbd-mirror: neither restores it while the other needs it stopped (S9).

use crate::common::*;
use understudy_core::*;

const OTHER: PairId = PairId(1);

/// Two pairs that are both failing over. The test ends each step itself.
struct Two {
    policy: Policy,
    state: State,
    now: Now,
    out: Vec<Command>,
    journal: Vec<(Now, Record)>,
}

impl Two {
    fn failing_over() -> Self {
        let mut rules = policy();
        rules.pairs.push(PairPolicy { name: "other".into(), ..rules.pairs[0].clone() });
        let now = Now { boot_ms: 1_000_000, wall_ms: 1_800_000_000_000, boot_id: 7 };
        let mut two = Self { state: State::new(&rules, now), policy: rules, now, out: vec![], journal: vec![] };
        for pair in [PAIR, OTHER] {
            two.event(Event::ClockCompared { pair, error_ms: 500 });
        }
        two.run(10, ALIVE);
        two.run(20, DEAD);
        for pair in [PAIR, OTHER] {
            let force = OperatorCommand::Failover {
                force: true,
                reason: "both are dead".into(),
                accept_unfenced: Some("power is off".into()),
                accept_loss_ms: None,
                accept_doubts: Vec::new(),
            };
            two.event(Event::Commanded { pair, by: "anna".into(), command: force, ticket: Ticket(1) });
        }
        two.run(2, DEAD);
        two
    }

    fn event(&mut self, event: Event) {
        let (state, out) = step(&self.policy, self.state.clone(), event, self.now);
        self.state = state;
        self.keep(out);
    }

    fn keep(&mut self, out: Vec<Command>) {
        let records = out.iter().filter_map(|command| match command {
            Command::Journal(record) => Some((self.now, record.clone())),
            _ => None,
        });
        self.journal.extend(records);
        self.out.extend(out);
    }

    /// Kills the daemon and starts it again from its journal.
    fn restart(&mut self) {
        let state = State::restore(&self.policy, self.journal.clone(), self.now);
        let (state, out) = resume(&self.policy, state, self.now);
        self.state = state;
        self.keep(out);
    }

    fn run(&mut self, seconds: u64, sees: Sees) {
        for _ in 0..4 * seconds {
            self.now = self.now + std::time::Duration::from_millis(250);
            self.event(Event::Tick);
            self.event(Event::SelfRead { check: 0, observation: self.seen(Reading::Up) });
            for pair in [PAIR, OTHER] {
                let until_ms = Some(self.now.boot_ms + 30_000);
                self.event(Event::Lease { pair, until_ms, holder: None, epoch: None });
                self.event(Event::Readiness { pair, missing: vec![] });
                for (probe, reading) in [(0, sees.web), (1, sees.api), (2, sees.ceph)] {
                    self.event(Event::Read { pair, probe, observation: self.seen(reading) });
                }
                self.event(Event::MirrorRead { pair, probe: 3, started_ms: self.now.boot_ms, facts: facts() });
            }
        }
    }

    fn seen(&self, reading: Reading) -> Observation {
        Observation { reading, started_ms: self.now.boot_ms, latency_ms: 1, detail: None }
    }

    fn status(&self, pair: PairId, step: Step) -> StepStatus {
        let run = self.state.durable(pair).and_then(|durable| durable.run.clone()).expect("it runs");
        run.entry(step).expect("the plan has it").status.clone()
    }

    fn runs(&self, pair: PairId, step: Step) -> bool {
        matches!(self.status(pair, step), StepStatus::Running { .. })
    }

    fn done(&mut self, pair: PairId, step: Step) {
        let finding = match step {
            Step::Fence => Finding::Fence(FenceOutcome::Unconfirmed { why: "A does not answer".into() }),
            Step::ConsistencyPoint => Finding::Mirror(facts()),
            _ => Finding::Nothing,
        };
        let run = self.state.durable(pair).and_then(|durable| durable.run.clone()).expect("it runs").id;
        let attempt = self.status(pair, step).attempt();
        let result = StepResult::Done { detail: "done".into(), finding };
        self.event(Event::StepEnded { pair, run, step, attempt, result });
    }

    fn fail(&mut self, pair: PairId, step: Step, failure: Failure) {
        let run = self.state.durable(pair).and_then(|durable| durable.run.clone()).expect("it runs").id;
        let attempt = self.status(pair, step).attempt();
        let result = StepResult::Failed { fault: None, failure, message: "it went wrong".into() };
        self.event(Event::StepEnded { pair, run, step, attempt, result });
    }

    /// Ends each step in turn, and lets the core recheck in between.
    fn play(&mut self, pair: PairId, steps: &[Step]) {
        for step in steps {
            if !self.runs(pair, *step) {
                self.run(3, DEAD);
            }
            assert!(self.runs(pair, *step), "{step} of {pair:?} is {:?}", self.status(pair, *step));
            self.done(pair, *step);
        }
    }
}

fn facts() -> MirrorFacts {
    let image = ImageFacts {
        newest_complete: Some(10),
        source_time_ms: Some(1_800_000_000_000),
        ..ImageFacts::named("rbd/data".into())
    };
    MirrorFacts { images: vec![image] }
}

const UNTIL_QUIESCE: &[Step] = &[Step::Fence, Step::ConsistencyPoint, Step::Restore, Step::Bound];
const UNTIL_PROMOTE: &[Step] = &[Step::Quiesce, Step::Promote];

#[test]
fn the_mirror_is_not_restored_while_another_pair_needs_it_stopped() {
    let mut two = Two::failing_over();
    two.play(PAIR, UNTIL_QUIESCE);
    two.play(OTHER, UNTIL_QUIESCE);
    two.play(OTHER, &[Step::Quiesce]);

    two.play(PAIR, UNTIL_PROMOTE);
    two.play(PAIR, &[Step::UndoPoint]);
    two.run(5, DEAD);
    assert_eq!(two.status(PAIR, Step::MirrorBack), StepStatus::Pending, "the other is between quiesce and promote");
    two.play(OTHER, &[Step::Promote]);
    two.run(1, DEAD);

    assert!(two.runs(PAIR, Step::MirrorBack));
}

#[test]
fn a_pair_that_waits_for_an_operator_before_its_promote_blocks_no_other() {
    for (stuck, before) in [(Step::Quiesce, &[][..]), (Step::Promote, &[Step::Quiesce][..])] {
        let mut two = Two::failing_over();
        two.play(PAIR, UNTIL_QUIESCE);
        two.play(OTHER, UNTIL_QUIESCE);
        two.play(OTHER, before);
        if !two.runs(OTHER, stuck) {
            two.run(3, DEAD);
        }
        two.fail(OTHER, stuck, Failure::Permanent);

        two.play(PAIR, UNTIL_PROMOTE);
        two.play(PAIR, &[Step::UndoPoint]);
        two.run(1, DEAD);

        assert!(two.runs(PAIR, Step::MirrorBack), "{stuck} of the other is stuck");
    }
}

#[test]
fn a_pair_stops_the_mirror_again_if_another_pair_has_restored_it() {
    for restarts in [false, true] {
        let mut two = Two::failing_over();
        two.play(PAIR, UNTIL_QUIESCE);
        two.play(OTHER, UNTIL_QUIESCE);
        two.play(OTHER, &[Step::Quiesce]);
        two.run(3, DEAD);
        two.fail(OTHER, Step::Promote, Failure::Refused);
        two.play(PAIR, UNTIL_PROMOTE);
        two.play(PAIR, &[Step::UndoPoint, Step::MirrorBack]);
        if restarts {
            two.restart();
        }
        two.run(3, DEAD);
        assert!(matches!(two.status(OTHER, Step::Quiesce), StepStatus::Done { .. }), "not while a human is waited for");

        let run = two.state.durable(OTHER).and_then(|durable| durable.run.clone()).expect("it runs").id;
        let retry = OperatorCommand::Retry { run, step: None, accept_doubts: Vec::new() };
        two.event(Event::Commanded { pair: OTHER, by: "anna".into(), command: retry, ticket: Ticket(2) });
        two.run(1, DEAD);

        assert!(two.runs(OTHER, Step::Quiesce), "restarts: {restarts}");
        two.play(OTHER, &[Step::Quiesce, Step::Promote]);
    }
}

#[test]
fn a_run_that_waits_for_the_promotion_of_another_pair_is_reported_once_and_names_it() {
    for stops in [false, true] {
        let mut two = Two::failing_over();
        two.play(PAIR, UNTIL_QUIESCE);
        two.play(OTHER, UNTIL_QUIESCE);
        two.play(OTHER, &[Step::Quiesce]);
        two.run(5, DEAD);
        if stops {
            two.play(PAIR, &[Step::Quiesce]);
            let run = two.state.durable(PAIR).and_then(|durable| durable.run.clone()).expect("it runs").id;
            let abandon = OperatorCommand::Abandon { run, reason: "no".into() };
            two.event(Event::Commanded { pair: PAIR, by: "anna".into(), command: abandon, ticket: Ticket(3) });
        } else {
            two.play(PAIR, UNTIL_PROMOTE);
            two.play(PAIR, &[Step::UndoPoint]);
        }
        two.out.clear();

        two.run(600, DEAD);

        let told = two.out.iter().filter_map(|command| match command {
            Command::Notify { notice: Notice::Page { kind: PageKind::Stuck, message }, .. } => Some(message.as_str()),
            _ => None,
        });
        let told: Vec<&str> = told.filter(|message| message.contains(" waits for the run of pair ")).collect();
        assert!(
            matches!(told[..], [one] if one.contains("mirror-back waits for the run of pair other")),
            "{stops}: {told:?}"
        );
    }
}

#[test]
fn a_pair_that_is_paused_before_its_promotion_keeps_no_other_from_restoring_the_mirror() {
    let mut two = Two::failing_over();
    two.play(PAIR, UNTIL_QUIESCE);
    two.play(OTHER, UNTIL_QUIESCE);
    let pause = OperatorCommand::Pause { for_ms: None, reason: "wait".into() };
    two.event(Event::Commanded { pair: OTHER, by: "anna".into(), command: pause, ticket: Ticket(2) });
    two.play(OTHER, &[Step::Quiesce]);

    two.play(PAIR, UNTIL_PROMOTE);
    two.play(PAIR, &[Step::UndoPoint]);
    two.run(5, DEAD);

    let run = |pair| two.state.durable(pair).and_then(|durable| durable.run.clone()).expect("it runs");
    assert!(run(PAIR).was_begun(Step::MirrorBack) && !run(OTHER).was_begun(Step::Promote));
}

#[test]
fn nothing_is_quiesced_while_another_pair_restores_the_mirror() {
    let mut two = Two::failing_over();
    two.play(PAIR, UNTIL_QUIESCE);
    two.play(PAIR, UNTIL_PROMOTE);
    two.play(PAIR, &[Step::UndoPoint]);
    two.run(1, DEAD);
    assert!(two.runs(PAIR, Step::MirrorBack));

    two.play(OTHER, UNTIL_QUIESCE);
    two.run(5, DEAD);
    assert_eq!(two.status(OTHER, Step::Quiesce), StepStatus::Pending);
    two.done(PAIR, Step::MirrorBack);
    two.run(1, DEAD);

    assert!(two.runs(OTHER, Step::Quiesce));
}

#[test]
fn a_rollback_also_waits_for_the_promote_of_the_other_pair() {
    let mut two = Two::failing_over();
    for pair in [PAIR, OTHER] {
        two.play(pair, UNTIL_QUIESCE);
        two.play(pair, &[Step::Quiesce]);
    }
    let run = two.state.durable(PAIR).and_then(|durable| durable.run.clone()).expect("it runs").id;
    let abandon = OperatorCommand::Abandon { run, reason: "it does not get on".into() };
    two.event(Event::Commanded { pair: PAIR, by: "anna".into(), command: abandon, ticket: Ticket(2) });
    two.run(5, DEAD);
    assert_eq!(two.status(PAIR, Step::MirrorBack), StepStatus::Pending);

    two.play(OTHER, &[Step::Promote]);
    two.run(1, DEAD);

    assert!(two.runs(PAIR, Step::MirrorBack));
}

#[test]
fn a_promote_that_is_overdue_keeps_the_mirror_away_until_it_was_seen_to_end() {
    let mut two = Two::failing_over();
    two.play(OTHER, UNTIL_QUIESCE);
    two.play(OTHER, &[Step::Quiesce]);
    two.run(35, DEAD);
    assert!(matches!(two.status(OTHER, Step::Promote), StepStatus::Stuck { .. }), "it is overdue, and still at work");

    two.play(PAIR, UNTIL_QUIESCE);
    two.play(PAIR, UNTIL_PROMOTE);
    two.play(PAIR, &[Step::UndoPoint]);
    two.run(5, DEAD);
    assert_eq!(two.status(PAIR, Step::MirrorBack), StepStatus::Pending);
    two.fail(OTHER, Step::Promote, Failure::Permanent);
    two.run(1, DEAD);

    assert!(two.runs(PAIR, Step::MirrorBack));
}
