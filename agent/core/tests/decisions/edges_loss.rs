//! More boundary cases found by cargo-mutants, as in `edges.rs`: the loss bound, the clocks and the fence.

use understudy_core::*;

use crate::common::*;

fn ms(bound: LossBound) -> u64 {
    let LossBound::AtMost(ms) = bound else { panic!("it is known") };
    ms
}

fn read(probe: u16, reading: Reading) -> impl Fn(&World) -> Event {
    move |world| Event::Read { pair: PAIR, probe, observation: world.observe(reading) }
}

/// A forced failover that does not accept an unconfirmed fence.
fn force(world: &mut World) {
    let command = OperatorCommand::Failover {
        force: true,
        reason: "r".into(),
        accept_unfenced: None,
        accept_loss_ms: None,
        accept_doubts: Vec::new(),
    };
    world.command(command).expect("force skips the verdict");
    world.second();
}

// The possible loss.

/// Ways to lose the witness in the middle of a run that depends on it.
type Gone = fn(&mut World);

#[test]
fn without_a_witness_the_loss_keeps_growing_after_a_recheck() {
    let falls_silent: Gone = |world| world.witness = Says::Nothing;
    let is_not_heard_after_a_restart: Gone = |world| {
        world.witness = Says::Nothing;
        world.restart();
    };
    let is_left_out_of_the_settings: Gone = |world| {
        let mut rules = world.policy.clone();
        rules.pairs[0].witnesses.clear();
        world.reload(rules);
    };
    for (n, gone) in [falls_silent, is_not_heard_after_a_restart, is_left_out_of_the_settings].iter().enumerate() {
        let mut world = World::witnessed(Step::Quiesce);
        gone(&mut world);
        world.run(5);
        world.play_until(Some(Step::Promote));
        world.fail(Step::Promote, Failure::Refused);
        world.run(3600);

        let run = world.run_state().id;
        world.command(OperatorCommand::Retry { run, step: None, accept_doubts: Vec::new() }).expect("it is stuck");
        world.run(3);

        let last = world.inputs().last().map(|input| input.step);
        assert_eq!(last, Some(Step::MirrorBack), "case {n}: nobody has accepted to lose an hour of A's writes");
    }
}

#[test]
fn the_loss_ends_one_period_after_our_last_up_reading_if_the_witness_reported_down_earlier() {
    let mut world = World::healthy(policy());
    world.witness = Says::Down;
    world.run(20);
    let alive_wall_ms = world.now.wall_ms;
    world.sees = DEAD;
    world.run(20);

    let age = u64::try_from(alive_wall_ms + 1_000 - 1_800_000_000_000).expect("time goes on");
    assert_eq!(ms(world.view().bound), age + 500 + 35_000);
}

#[test]
fn writes_while_no_witness_answered_count_as_lost() {
    let mut world = World::witnessed(Step::Quiesce);
    let before = ms(world.run_state().bound.expect("it was read"));

    world.witness = Says::Nothing;
    world.run(20);
    world.play_until(Some(Step::Promote));

    let then = ms(world.run_state().bound.expect("it was read"));
    assert!(then >= before + 20_000, "{before} ms before, {then} ms then");
}

#[test]
fn the_loss_of_a_run_is_fixed_once_it_has_promoted() {
    let mut world = World::failing_over(policy());
    world.play_until(Some(Step::Deploy));
    let before = world.run_state().bound;
    world.run(20);
    world.done(Step::Deploy);

    assert_eq!(world.run_state().bound, before);
}

#[test]
fn the_loss_of_a_forced_run_also_grows_with_a_flapping_site() {
    let mut world = World::healthy(policy());
    for _ in 0..2 {
        world.sees.web = DOWN;
        world.run(4);
        world.sees.web = Reading::Up;
        world.run(4);
    }
    (world.sees, world.witness) = (DEAD, Says::Down);
    world.run(20);
    assert!(world.view().hold.is_none(), "it flaps");
    world.force(None).expect("force skips the verdict");
    world.play_until(Some(Step::Quiesce));
    let before = ms(world.run_state().bound.expect("it was read"));

    world.after(250, read(0, Reading::Up));
    world.run(5);
    world.play_until(Some(Step::Promote));

    let then = ms(world.run_state().bound.expect("it was read"));
    assert!(then >= before + 20_000, "{before} ms before, {then} ms then");
}

#[test]
fn an_image_that_is_a_copy_again_ignores_its_earlier_promotion() {
    let mut world = World::incomplete_failover(true);
    assert!(matches!(world.view().bound, LossBound::AtMost(_)));

    (world.primary, world.newest) = (false, 9);
    world.run(1);

    assert_eq!(world.view().bound, LossBound::Infinite, "nobody knows of when snapshot 9 is, or one before it");
}

#[test]
fn a_run_journaled_without_a_skew_limit_has_none() {
    let world = World::failing_over(policy());
    let mut run = serde_json::to_value(world.run_state()).expect("it is written down");
    run.as_object_mut().expect("it has fields").remove("skew_max_ms").expect("it is one of them");

    let run: Run = serde_json::from_value(run).expect("it is read");

    assert_eq!(run.skew_max_ms, u64::MAX);
}

#[test]
fn no_stale_copy_is_reported_while_the_site_is_down() {
    let mut short = policy();
    short.pairs[0].rpo_max = secs(60);
    let mut world = World::healthy(short);
    world.sees = DEAD;
    world.run(420);

    assert!(!world.view().bound.within(secs(60)));
    assert!(!world.pages().contains(&PageKind::StaleCopy), "{:?}", world.pages());
}

// The clocks.

#[test]
fn a_clock_jump_is_counted_once_across_a_restart() {
    let mut world = World::healthy(policy());
    world.now.wall_ms -= 10_000;
    world.event(Event::Tick);
    assert_eq!(world.durable().clock_error_ms, Some(10_500));

    world.restart();

    assert_eq!(world.durable().clock_error_ms, Some(10_500));
}

#[test]
fn an_incomplete_failover_keeps_the_clock_error() {
    let mut world = World::incomplete_failover(true);

    world.event(Event::ClockCompared { pair: PAIR, error_ms: 90_000 });

    assert_eq!(world.durable().clock_error_ms, Some(500));
}

#[test]
fn a_loss_that_is_known_blames_no_clock() {
    let world = World::healthy(policy());

    let gates = world.view().gates;

    let rpo = gates.iter().find(|gate| gate.gate == Gate::Rpo).expect("it is asked");
    assert!(!rpo.value.contains("clock"), "{}", rpo.value);
}

#[test]
fn a_daemon_that_has_just_started_has_not_stalled() {
    let mut world = World::new(policy());

    world.after(10_000, |world| Event::SelfRead { check: 0, observation: world.observe(Reading::Up) });

    assert_eq!(world.records(|r| matches!(r, Record::SelfCheckFailure { why: Some(_) })), 0);
}

// The fence and the readings after it.

#[test]
fn a_witness_is_enough_for_a_forced_run_when_the_site_is_down() {
    let mut world = World::healthy(policy());
    (world.sees, world.witness) = (DEAD, Says::Down);
    world.run(20);
    force(&mut world);

    world.done(Step::Fence);

    assert!(is_running(&world, Step::ConsistencyPoint));
}

#[test]
fn one_answer_from_an_api_that_did_not_confirm_the_fence_cancels_a_forced_run() {
    let mut world = World::healthy(policy());
    world.sees = DEAD;
    world.run(20);
    world.force(None).expect("force skips the verdict");
    world.play_until(Some(Step::Quiesce));

    world.after(250, read(1, Reading::Up));

    assert_eq!(world.records(|r| matches!(r, Record::RunStopping { .. })), 1);
}

/// A forced run in its recheck. The remote API server confirmed the fence 59 seconds ago, so the fence is repeated in
/// one second.
fn rechecking_after_a_fence() -> World {
    let mut world = World::healthy(policy());
    world.sees = Sees { web: Reading::Up, api: Reading::Up, ceph: DOWN };
    world.run(20);
    force(&mut world);
    world.confirm_fence();
    let fenced = world.now;
    world.sees.web = DOWN;
    world.play_until(Some(Step::Quiesce));
    while world.now.since(fenced.boot_ms) < secs(59) {
        world.second();
    }
    for step in [Step::Restore, Step::Bound, Step::Quiesce] {
        world.done(step);
    }
    assert!(is_running(&world, Step::PromoteRecheck), "{:?}", world.run_state().steps);
    world
}

#[test]
fn a_reading_from_before_a_renewed_fence_does_not_count() {
    let mut world = rechecking_after_a_fence();
    world.after(1_000, |_| Event::Tick);
    assert!(is_running(&world, Step::Fence), "the first word is a minute old");
    world.after(250, read(0, DOWN));
    world.after(250, |_| Event::Tick);

    world.confirm_fence();
    assert!(!is_running(&world, Step::Promote));
    world.second();

    assert!(is_running(&world, Step::Promote));
}

#[test]
fn a_recheck_that_ends_as_the_fence_expires_is_repeated_after_the_next_fence() {
    let mut world = rechecking_after_a_fence();
    world.after(500, read(1, Reading::Up));
    world.after(500, read(0, DOWN));
    assert!(matches!(world.status(Step::PromoteRecheck), StepStatus::Done { .. }));
    assert!(is_running(&world, Step::Fence), "the first word is a minute old");
    world.after(250, |_| Event::Tick);

    world.confirm_fence();
    assert!(!is_running(&world, Step::Promote));
    world.second();

    assert!(is_running(&world, Step::Promote));
}
