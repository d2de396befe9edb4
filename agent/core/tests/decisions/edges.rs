//! Boundary cases that no other test covers, found by cargo-mutants (`tests/mutants/README.md`).

use crate::common::*;
use understudy_core::*;

fn force(accept_unfenced: Option<&str>) -> OperatorCommand {
    OperatorCommand::Failover {
        force: true,
        reason: "we know better".into(),
        accept_unfenced: accept_unfenced.map(str::to_owned),
        accept_loss_ms: None,
        accept_doubts: Vec::new(),
    }
}

/// The site is down, and an operator has approved the failover without accepting an unconfirmed fence.
fn approved_without_consent(policy: Policy) -> World {
    let mut world = World::healthy(policy);
    world.sees = DEAD;
    world.run(20);
    let request = world.request().expect("it is asked").id;
    world
        .command(OperatorCommand::Approve {
            request,
            accept_unfenced: None,
            accept_loss_ms: None,
            reason: None,
            accept_doubts: Vec::new(),
        })
        .expect("it is good");
    world.second();
    world
}

fn confirm_fence(world: &mut World) {
    let outcome = FenceOutcome::Confirmed { how: "power is off".into(), at_wall_ms: world.now.wall_ms };
    let attempt = world.status(Step::Fence).attempt();
    let result = StepResult::Done { detail: "fenced".into(), finding: Finding::Fence(outcome) };
    world.end(Step::Fence, attempt, result);
}

/// An automatic run with a confirmed fence, in which all prerequisites of `promote-recheck` are done.
fn automatic_before_the_promote() -> World {
    let mut auto = policy();
    auto.pairs[0].mode = Mode::Auto;
    let mut world = World::healthy(auto);
    (world.sees, world.witness) = (DEAD, Says::Down);
    world.run(30);
    confirm_fence(&mut world);
    world.play_until(Some(Step::Quiesce));
    world
}

/// Time passes in which no probe is read and the self-check does not fail.
fn unread(world: &mut World, quarters: u32) {
    for _ in 0..quarters {
        world.now = world.now + std::time::Duration::from_millis(250);
        world.event(Event::SelfRead { check: 0, observation: world.observe(Reading::Up) });
        lease(world, 30_000);
        world.event(Event::Tick);
    }
}

fn lease(world: &mut World, for_ms: u64) {
    world.event(Event::Lease { pair: PAIR, until_ms: Some(world.now.boot_ms + for_ms), holder: None, epoch: None });
}

fn is_stopped(world: &World) -> bool {
    world.records(|r| matches!(r, Record::RunStopping { .. })) > 0
}

fn retried(world: &World, of: Step) -> usize {
    world.records(|r| matches!(r, Record::Retried { step, .. } if *step == of))
}

fn paged(world: &World, kind: PageKind) -> usize {
    world.pages().iter().filter(|page| **page == kind).count()
}

// The fence, and who may accept it unconfirmed.

#[test]
fn a_forced_run_with_the_api_down_continues_with_consent() {
    let mut world = World::healthy(policy());
    world.sees = DEAD;
    world.run(20);
    world.command(force(Some("power is off"))).expect("force skips the verdict");
    world.second();

    world.done(Step::Fence);

    assert!(is_running(&world, Step::ConsistencyPoint));
}

#[test]
fn a_forced_run_with_the_api_down_requests_consent() {
    let mut world = World::healthy(policy());
    world.sees = DEAD;
    world.run(20);
    world.command(force(None)).expect("force skips the verdict");
    world.second();

    world.done(Step::Fence);

    assert!(!is_stopped(&world));
    assert_eq!(world.request().expect("it is asked").request_kind, RequestKind::Unfenced);
}

#[test]
fn an_unfenced_request_is_void_when_a_witness_reports_down() {
    let mut world = approved_without_consent(policy());
    world.done(Step::Fence);
    assert_eq!(world.request().expect("it is asked").request_kind, RequestKind::Unfenced);

    world.witness = Says::Down;
    world.run(2);

    assert!(world.request().is_none());
    assert!(is_running(&world, Step::ConsistencyPoint));
}

#[test]
fn no_consent_is_requested_for_a_running_or_accepted_fence() {
    let mut world = approved_without_consent(policy());
    world.run(5);
    assert!(world.request().is_none(), "it has not ended");

    let mut world = World::failing_over(policy());
    world.done(Step::Fence);
    world.run(5);
    assert!(world.request().is_none(), "it was accepted");
}

#[test]
fn no_consent_is_requested_while_paused_or_for_a_cancelled_run() {
    let asked =
        |r: &Record| matches!(r, Record::Requested { request } if request.request_kind == RequestKind::Unfenced);
    let mut world = approved_without_consent(policy());
    world.command(OperatorCommand::Pause { for_ms: None, reason: "wait".into() }).expect("it can be paused");
    world.done(Step::Fence);
    world.run(3);
    assert_eq!(world.records(asked), 0);
    world.command(OperatorCommand::Resume).expect("it is paused");
    assert_eq!(world.records(asked), 1);

    let mut world = approved_without_consent(policy());
    world.witness = Says::Down;
    world.run(2);
    world.done(Step::Fence);
    world.play_until(Some(Step::Quiesce));
    world.witness = Says::Nothing;
    let run = world.run_state().id;
    world.command(OperatorCommand::Abandon { run, reason: "A is back".into() }).expect("it can still be");
    world.run(3);
    assert_eq!(world.records(asked), 0);
}

#[test]
fn no_consent_is_requested_for_a_fence_accepted_in_advance() {
    let asked =
        |r: &Record| matches!(r, Record::Requested { request } if request.request_kind == RequestKind::Unfenced);
    let mut world = World::failing_over(policy());

    world.play_until(None);

    assert_eq!(world.records(asked), 0);
}

// The rechecks.

#[test]
fn a_recheck_skipped_by_force_records_no_readings() {
    let mut world = World::healthy(policy());
    world.sees = DEAD;
    world.run(20);
    world.command(force(Some("power is off"))).expect("force skips the verdict");
    world.second();

    let claimed = |r: &Record| {
        let Record::Outcome { step: Step::Recheck, result: StepResult::Done { finding, .. }, .. } = r else {
            return false;
        };
        matches!(finding, Finding::Rechecked(_))
    };
    assert_eq!(world.records(claimed), 0);
    assert!(is_running(&world, Step::Fence));
}

#[test]
fn a_standby_that_is_not_ready_any_more_stops_the_run_before_its_promote() {
    let mut world = World::failing_over(policy());
    world.play_until(Some(Step::Quiesce));
    world.missing = vec!["rbd-mirror is not there".into()];
    world.second();

    world.done(Step::Quiesce);
    world.run(3);

    assert!(is_stopped(&world));
}

#[test]
fn a_run_whose_pair_is_set_to_observe_is_stopped_before_its_promote() {
    let mut world = World::failing_over(policy());
    world.play_until(Some(Step::Quiesce));
    let mut observe = policy();
    observe.pairs[0].mode = Mode::Observe;
    world.reload(observe);
    world.second();

    world.done(Step::Quiesce);
    world.run(3);

    assert!(is_stopped(&world));
}

#[test]
fn an_automatic_run_is_stopped_before_its_promote_when_its_pair_is_set_to_confirm() {
    let mut world = automatic_before_the_promote();
    world.reload(policy());
    world.second();

    world.done(Step::Quiesce);
    world.run(3);

    assert!(is_stopped(&world));
    world.done(Step::MirrorBack);
    world.run(30);
    assert!(world.request().is_some(), "a human is asked instead");
}

#[test]
fn an_automatic_run_is_stopped_before_its_promote_when_its_witness_is_silent() {
    let mut world = automatic_before_the_promote();
    world.witness = Says::Nothing;
    world.second();

    world.done(Step::Quiesce);
    world.run(8);

    assert!(is_stopped(&world));
}

#[test]
fn an_automatic_run_goes_to_its_end_when_its_witness_says_down() {
    let mut world = automatic_before_the_promote();
    unread(&mut world, 1);

    world.play_until(None);

    assert_eq!(ending(&world), Some(Ending::Succeeded));
}

#[test]
fn a_witness_report_from_the_start_of_the_recheck_does_not_count() {
    let mut world = automatic_before_the_promote();
    world.done(Step::Quiesce);

    // The probes continue, but the witness does not answer again.
    for _ in 0..2 {
        unread(&mut world, 4);
        for probe in 0..3 {
            world.event(Event::Read { pair: PAIR, probe, observation: world.observe(DOWN) });
        }
    }

    assert!(is_running(&world, Step::PromoteRecheck));
}

#[test]
fn a_recheck_waits_for_new_self_check_readings() {
    let mut world = World::failing_over(policy());
    world.play_until(Some(Step::Quiesce));
    world.done(Step::Quiesce);

    for probe in 0..3 {
        world.now = world.now + std::time::Duration::from_millis(300);
        lease(&mut world, 30_000);
        world.event(Event::Read { pair: PAIR, probe, observation: world.observe(DOWN) });
    }
    assert!(is_running(&world, Step::PromoteRecheck));
    world.event(Event::SelfRead { check: 0, observation: world.observe(Reading::Up) });

    assert!(is_running(&world, Step::Promote), "the looks need not be made at one moment");
}

#[test]
fn an_unreadable_domain_is_not_needed_if_the_quorum_is_smaller() {
    let mut two = policy();
    two.pairs[0].at_least = 2;
    let mut world = World::healthy(two);
    world.sees = Sees { ceph: UNKNOWN, ..DEAD };
    world.run(20);
    world.approve().expect("the request is good");

    world.play_until(None);

    assert_eq!(ending(&world), Some(Ending::Succeeded));
}

#[test]
fn after_a_reboot_a_promote_does_not_start_on_the_earlier_recheck() {
    let mut world = World::failing_over(policy());
    world.play_until(Some(Step::Promote));
    world.sent.clear();
    (world.now.boot_id, world.now.boot_ms) = (world.now.boot_id + 1, 10_000);

    world.restart();
    world.second();

    let inputs = world.inputs();
    assert_eq!(
        inputs.iter().map(|input| (input.step, input.start_before_ms)).collect::<Vec<_>>(),
        [(Step::Promote, Some(0))]
    );
}

/// How many quarters of a second a recheck waits for readings that never come.
fn recheck_wait(policy: Policy) -> u32 {
    let mut world = World::healthy(policy);
    world.sees = DEAD;
    world.run(40);
    // Between two scheduled readings, so that none begins at the same time as the recheck.
    unread(&mut world, 1);
    world.approve().expect("the request is good");
    (1..200)
        .find(|_| {
            unread(&mut world, 1);
            is_stopped(&world)
        })
        .expect("it does not wait for ever")
}

#[test]
fn a_recheck_waits_for_two_slowest_readings_plus_the_self_check_delay() {
    assert_eq!(recheck_wait(policy()), 4 * (2 * (1 + 1) + 1) + 1);

    let mut slow = policy();
    slow.pairs[0].probes.iter_mut().for_each(|probe| probe.period = secs(2));
    assert_eq!(recheck_wait(slow), 4 * (2 * (2 + 1) + 1) + 1);

    let mut slow = policy();
    slow.self_checks[0].period = secs(2);
    assert_eq!(recheck_wait(slow), 4 * (2 * (2 + 1) + 1) + 1);
}

// Notes and results of steps.

#[test]
fn a_note_of_a_step_that_is_not_under_way_is_refused() {
    let mut world = World::failing_over(policy());
    world.done(Step::Fence);
    let run = world.run_state().id;
    let note = |step| Event::StepNoted {
        pair: PAIR,
        run: run.clone(),
        step,
        key: "pid".into(),
        value: "7".into(),
        ticket: Ticket(900),
    };

    world.event(note(Step::Fence));
    assert_eq!(world.records(|r| matches!(r, Record::Noted { .. })), 0);
    assert!(world.sent.contains(&Command::Ack { ticket: Ticket(900), go_on: false }));

    world.event(note(Step::ConsistencyPoint));
    assert_eq!(world.records(|r| matches!(r, Record::Noted { .. })), 1);
}

#[test]
fn a_failed_step_is_retried_after_a_delay_without_a_page() {
    let mut world = World::failing_over(policy());
    world.done(Step::Fence);
    world.sent.clear();

    world.fail(Step::ConsistencyPoint, Failure::Transient);

    let StepStatus::Waiting { attempt: 2, until_ms, .. } = world.status(Step::ConsistencyPoint) else {
        panic!("{:?}", world.status(Step::ConsistencyPoint));
    };
    assert!(until_ms > world.now.boot_ms);
    assert_eq!(paged(&world, PageKind::Stuck), 0);
}

#[test]
fn the_result_of_an_earlier_attempt_does_not_end_a_later_one() {
    let mut world = World::failing_over(policy());
    world.done(Step::Fence);
    world.fail(Step::ConsistencyPoint, Failure::Transient);
    world.run(3);
    assert_eq!(world.status(Step::ConsistencyPoint).attempt(), 2);
    assert!(is_running(&world, Step::ConsistencyPoint));

    let failed = StepResult::Failed { fault: None, failure: Failure::Permanent, message: "late".into() };
    world.end(Step::ConsistencyPoint, 1, failed);

    assert!(is_running(&world, Step::ConsistencyPoint));
}

#[test]
fn the_late_result_of_a_stuck_attempt_is_reported_but_not_that_of_an_earlier_one() {
    let mut world = World::failing_over(policy());
    world.done(Step::Fence);
    world.fail(Step::ConsistencyPoint, Failure::Transient);
    world.run(70);
    assert!(is_stuck(&world, Step::ConsistencyPoint));
    let stuck = |world: &World| world.records(|r| matches!(r, Record::Stuck { .. }));
    let before = stuck(&world);
    let done = || StepResult::Done { detail: "read".into(), finding: Finding::Nothing };

    world.end(Step::ConsistencyPoint, 1, done());
    assert_eq!(stuck(&world), before);
    world.end(Step::ConsistencyPoint, 2, done());

    assert_eq!(stuck(&world), before + 1);
    assert!(is_stuck(&world, Step::ConsistencyPoint));
}

#[test]
fn a_sign_of_life_after_the_promote_has_started_changes_nothing() {
    let mut world = World::failing_over(policy());
    world.play_until(Some(Step::Promote));

    world.sees = ALIVE;
    world.run(3);

    assert!(is_running(&world, Step::Promote));
    assert!(!is_stopped(&world));
}

#[test]
fn a_deploy_may_take_as_long_as_its_workload_may_need_and_not_longer() {
    let mut world = World::failing_over(policy());
    world.play_until(Some(Step::Deploy));

    world.run(120);
    assert!(is_running(&world, Step::Deploy));
    world.second();

    assert!(is_stuck(&world, Step::Deploy));
}

#[test]
fn a_step_is_overdue_at_any_tick_after_its_limit() {
    let mut world = World::failing_over(policy());
    world.now = world.now + secs(60);
    world.event(Event::Tick);
    assert!(is_running(&world, Step::Fence), "at the limit it is not yet");

    world.now = world.now + secs(7);
    world.event(Event::Tick);

    assert!(is_stuck(&world, Step::Fence));
}

// Rollback.

#[test]
fn a_rollback_waits_for_the_lease_and_for_the_end_of_a_pause() {
    let mut world = World::failing_over(policy());
    world.play_until(Some(Step::Quiesce));
    world.command(OperatorCommand::Pause { for_ms: None, reason: "wait".into() }).expect("it can be paused");
    let run = world.run_state().id;
    world.command(OperatorCommand::Abandon { run, reason: "A is back".into() }).expect("it can still be");
    world.done(Step::Quiesce);
    world.run(3);
    assert_eq!(world.status(Step::MirrorBack), StepStatus::Pending, "it is paused");

    world.lease = false;
    lease(&mut world, 0);
    world.command(OperatorCommand::Resume).expect("it is paused");
    world.run(3);
    assert_eq!(world.status(Step::MirrorBack), StepStatus::Pending, "the lease is gone");

    world.lease = true;
    world.second();
    assert!(is_running(&world, Step::MirrorBack));
}

#[test]
fn a_rollback_is_retried_after_a_delay() {
    let mut world = World::failing_over(policy());
    world.play_until(Some(Step::Quiesce));
    let run = world.run_state().id;
    world.command(OperatorCommand::Abandon { run, reason: "A is back".into() }).expect("it can still be");
    world.done(Step::Quiesce);
    assert!(is_running(&world, Step::MirrorBack));

    world.fail(Step::MirrorBack, Failure::Transient);
    assert!(matches!(world.status(Step::MirrorBack), StepStatus::Waiting { .. }));
    world.run(3);

    assert!(is_running(&world, Step::MirrorBack));
    assert_eq!(world.status(Step::MirrorBack).attempt(), 2);
}

// Proofs that are renewed.

fn another_daemon_held_the_lease(world: &mut World) {
    let (until_ms, epoch) = (Some(world.now.boot_ms + 30_000), Some(world.durable().epoch + 5));
    world.event(Event::Lease { pair: PAIR, until_ms, holder: None, epoch });
}

#[test]
fn a_pending_verify_is_not_renewed_after_another_lease_holder() {
    let mut world = World::failing_over(policy());
    world.play_until(Some(Step::Promote));

    another_daemon_held_the_lease(&mut world);

    assert_eq!(retried(&world, Step::Verify), 0);
    assert_eq!(retried(&world, Step::PromoteRecheck), 0, "the promote is beyond its recheck");
}

#[test]
fn a_verify_whose_routes_are_switched_is_not_made_again_however_old_it_grows() {
    let mut world = World::failing_over(policy());
    world.play_until(Some(Step::Report));

    world.run(100);

    assert_eq!(retried(&world, Step::Verify), 0);
}

#[test]
fn what_was_proven_is_not_renewed_for_routes_that_are_switched() {
    let mut world = World::failing_over(policy());
    world.play_until(Some(Step::Report));

    another_daemon_held_the_lease(&mut world);

    assert_eq!(retried(&world, Step::Verify), 0);
}

#[test]
fn the_end_of_a_run_is_reported_once_across_restarts() {
    let changes = |r: &Record| matches!(r, Record::RoleChanged { .. });
    let mut world = World::failing_over(policy());
    world.play_until(None);
    let told = world.records(changes);

    world.restart();
    world.second();

    assert_eq!(world.records(changes), told);
}

// Operator commands.

#[test]
fn a_stuck_safety_step_cannot_be_skipped() {
    for step in [Step::ConsistencyPoint, Step::Quiesce, Step::Bound, Step::Promote, Step::Verify] {
        let mut world = World::failing_over(policy());
        world.play_until(Some(step));
        world.fail(step, Failure::Permanent);
        assert!(is_stuck(&world, step), "{step}");
        let run = world.run_state().id;

        let refusal =
            world.command(OperatorCommand::Skip { run, step, reason: "I say so".into() }).expect_err("it is needed");

        assert!(refusal.why.contains("the safety of the data depends on it"), "{}", refusal.why);
    }
}

#[test]
fn a_command_for_a_run_that_is_not_open_is_refused_and_journaled() {
    let mut world = World::failing_over(policy());
    let refused = |r: &Record| matches!(r, Record::Refused { command, .. } if command == "abandon nexus-77");

    let other = OperatorCommand::Abandon { run: RunId::from("nexus-77"), reason: "a mistake".into() };
    world.command(other).expect_err("it is not open");

    assert_eq!(world.records(refused), 1);
    assert!(!is_stopped(&world));
}

#[test]
fn a_recheck_interrupted_by_a_restart_is_the_next_attempt() {
    let mut world = approved_without_consent(policy());
    confirm_fence(&mut world);
    world.play_until(Some(Step::Quiesce));
    world.done(Step::Quiesce);
    assert!(is_running(&world, Step::PromoteRecheck));
    let attempt = world.status(Step::PromoteRecheck).attempt();

    world.restart();
    world.second();

    assert_eq!(world.status(Step::PromoteRecheck).attempt(), attempt + 1);
}
