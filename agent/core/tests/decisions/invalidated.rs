//! A restart, a failed self-check, a reload or another lease holder invalidates earlier readings (S2, S3, S6, S8, S9).

use crate::common::*;
use understudy_core::*;

/// A policy under which a recheck is valid for 20 s, so that only later events can invalidate it.
fn slow() -> Policy {
    let mut slow = policy();
    slow.pairs[0].probes.iter_mut().for_each(|probe| probe.period = secs(20));
    slow
}

/// A run whose promotion was just sent to the shell, and has not started yet.
fn promoting() -> World {
    let mut world = World::healthy(slow());
    world.sees = DEAD;
    world.run(120);
    world.approve().expect("the request is good");
    world.play_until(Some(Step::Promote));
    world
}

fn lease(world: &World, epoch: Option<u64>) -> Event {
    Event::Lease { pair: PAIR, until_ms: Some(world.now.boot_ms + 30_000), holder: None, epoch }
}

fn other_checks() -> Vec<SelfCheck> {
    vec![SelfCheck { name: "neutral".into(), group: None, period: secs(1), timeout: secs(1) }]
}

#[test]
fn the_self_check_fails_at_the_first_event_after_a_start() {
    let mut world = World::new(policy());

    world.event(lease(&world, None));

    assert_eq!(world.verdict(), Verdict::Blind);
}

#[test]
fn a_promote_sent_before_a_restart_starts_nothing_after_it() {
    let mut world = promoting();
    world.sent.clear();

    world.restart();
    world.event(lease(&world, None));
    assert_eq!(
        world.inputs().iter().map(|o| (o.step, o.start_before_ms)).collect::<Vec<_>>(),
        [(Step::Promote, Some(0))]
    );
    world.fail(Step::Promote, Failure::NotBegun);
    assert!(!is_running(&world, Step::Promote), "on the recheck of before");

    world.run(3);
    assert!(is_running(&world, Step::Promote));
}

#[test]
fn an_unstarted_promote_is_not_retried_on_a_recheck_from_before_a_reload() {
    let mut world = promoting();
    let mut observe = slow();
    observe.pairs[0].mode = Mode::Observe;

    world.reload(observe);
    world.fail(Step::Promote, Failure::NotBegun);
    assert!(!is_running(&world, Step::Promote));
    world.run(3);

    assert_eq!(world.records(|r| matches!(r, Record::RunStopping { .. })), 1);
}

/// A recheck starts extra readings, so the slow one may be the only one that the active site answered.
#[test]
fn a_sign_of_life_counts_although_a_later_reading_was_answered_first() {
    let slow_look = |world: &World| Observation {
        reading: Reading::Up,
        started_ms: world.now.boot_ms - 200,
        ..world.observe(DOWN)
    };
    let mut world = promoting();
    world.sent.clear();

    world.event(Event::Read { pair: PAIR, probe: 0, observation: slow_look(&world) });
    assert!(world.sent.iter().any(|c| matches!(c, Command::Withdraw { step: Step::Promote, .. })), "it is called off");

    let mut world = World::witnessed(Step::Quiesce);
    let report = WitnessReport::Sees { domains: vec![(Domain::Service, Reading::Up)] };
    let started_ms = world.now.boot_ms - 200;
    world.event(Event::WitnessRead { pair: PAIR, witness: 0, started_ms, report, speaker: None });
    assert_eq!(world.records(|r| matches!(r, Record::RunStopping { .. })), 1);
}

#[test]
fn an_unstarted_promote_is_not_retried_on_a_recheck_from_before_a_failed_self_check() {
    let mut world = promoting();
    world.fit = DOWN;
    world.second();
    world.fit = Reading::Up;
    world.run(3);

    world.fail(Step::Promote, Failure::NotBegun);

    assert!(!is_running(&world, Step::Promote));
}

#[test]
fn a_clock_jump_during_a_reload_of_the_self_checks_is_noticed() {
    let mut world = World::healthy(policy());
    let before = world.durable().clock_error_ms.expect("it was measured");
    let mut other = policy();
    other.self_checks = other_checks();

    world.now.wall_ms += 10_000;
    world.reload(other);
    world.event(Event::Tick);

    assert_eq!(world.durable().clock_error_ms, Some(before + 10_000));
}

#[test]
fn a_self_check_failure_across_a_reload_is_reported_once_and_in_time() {
    let mut world = World::healthy(policy());
    let mut other = policy();
    other.self_checks = other_checks();
    world.fit = DOWN;
    world.run(290);

    world.reload(other);
    world.run(20);
    assert_eq!(world.records(|r| matches!(r, Record::Paged { pair: None, kind: PageKind::Blind })), 1);

    world.reload(policy());
    world.run(20);
    assert_eq!(world.records(|r| matches!(r, Record::Paged { pair: None, kind: PageKind::Blind })), 1);
    assert_eq!(world.violation(), None);
}

#[test]
fn a_self_check_failure_ends_when_all_self_checks_are_removed() {
    let mut world = World::healthy(policy());
    world.fit = DOWN;
    world.run(5);
    let mut trusting = policy();
    trusting.self_checks.clear();

    world.reload(trusting);
    world.run(5);

    assert_eq!(world.records(|r| matches!(r, Record::SelfCheckFailure { why: None })), 2, "after the start, and now");
    assert_eq!(world.violation(), None);
}

#[test]
fn a_crash_right_after_a_lease_change_does_not_keep_the_old_verify() {
    let mut world = World::failing_over(policy());
    world.play_until(Some(Step::Route(0)));
    world.event(lease(&world, Some(world.durable().epoch + 1)));
    let led =
        world.journal.iter().position(|(_, r)| matches!(r, Record::LeaseTakenOver { .. })).expect("another has led");
    world.journal.truncate(led + 1);
    world.sent.clear();

    world.restart();
    world.run(3);

    let begun: Vec<Step> = world.inputs().iter().map(|input| input.step).collect();
    assert_eq!(begun, [Step::Verify]);
}

#[test]
fn a_promote_is_rechecked_after_another_lease_holder() {
    let mut world = promoting();
    let rechecks = |world: &World| world.records(|r| matches!(r, Record::Retried { step: Step::PromoteRecheck, .. }));
    assert_eq!(rechecks(&world), 0);

    world.event(lease(&world, Some(world.durable().epoch + 1)));
    world.fail(Step::Promote, Failure::NotBegun);

    assert_eq!(rechecks(&world), 1, "the recheck holds for 20 s, but not over another's lead");
}

#[test]
fn a_second_route_target_needs_a_new_verify_after_another_lease_holder() {
    let mut world = World::failing_over(policy());
    world.play_until(Some(Step::Verify));
    world.done(Step::Verify);
    assert!(is_running(&world, Step::Route(0)));
    world.event(lease(&world, Some(world.durable().epoch + 1)));
    if is_running(&world, Step::MirrorBack) {
        world.done(Step::MirrorBack);
    }

    world.done(Step::Route(0));
    world.second();

    assert!(is_running(&world, Step::Verify) && !is_running(&world, Step::Route(1)), "{:?}", world.run_state().steps);
}

/// A pair that is verified over HTTP alone leaves no nonce.
#[test]
fn a_repeated_verify_after_another_lease_holder_counts_with_any_finding() {
    let mut world = World::failing_over(policy());
    world.play_until(Some(Step::Route(0)));
    world.fail(Step::Route(0), Failure::Transient);
    world.event(lease(&world, Some(world.durable().epoch + 1)));
    assert!(is_running(&world, Step::Verify));

    let attempt = world.status(Step::Verify).attempt();
    world.end(Step::Verify, attempt, StepResult::Done { detail: "done".into(), finding: Finding::Nothing });
    world.run(3);

    assert!(is_running(&world, Step::Route(0)), "{:?}", world.run_state().steps);
}

#[test]
fn a_forced_promote_after_a_restart_waits_for_a_reading_of_the_api_that_confirmed_its_fence() {
    let mut world = World::healthy(policy());
    world.sees = Sees { web: DOWN, api: Reading::Up, ceph: DOWN };
    world.run(20);
    let command = OperatorCommand::Failover {
        force: true,
        reason: "r".into(),
        accept_unfenced: None,
        accept_loss_ms: None,
        accept_doubts: Vec::new(),
    };
    world.command(command).expect("A's API fences");
    world.second();
    world.confirm_fence();
    world.play_until(Some(Step::Promote));
    world.fail(Step::Promote, Failure::Refused);
    world.now = world.now + secs(3600);

    world.restart();
    let run = world.run_state().id;
    world.command(OperatorCommand::Retry { run, step: None, accept_doubts: Vec::new() }).expect("it is stuck");
    for event in [lease(&world, None), Event::Readiness { pair: PAIR, missing: vec![] }] {
        world.event(event);
    }
    world.after(1, |world| Event::Read { pair: PAIR, probe: 0, observation: world.observe(DOWN) });
    assert!(!is_running(&world, Step::Promote), "on a fence of an hour ago");

    world.run(3);
    assert!(is_running(&world, Step::Fence), "{:?}", world.run_state().steps);
}
