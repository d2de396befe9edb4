//! A recheck does not wait for timeouts, and a site that answers still cancels the run (S2).

use std::time::Duration;

use understudy_core::*;

use crate::common::*;

const TIMEOUT: Reading = Reading::Down(Reason::TimedOut);
const FROZEN: Sees = Sees { web: TIMEOUT, api: TIMEOUT, ceph: TIMEOUT };

#[test]
fn probes_overlap_only_while_a_recheck_is_near() {
    let mut world = World::healthy(overlapping());
    world.run(10);
    assert_eq!(overlaps(&world), 0);

    let mut world = asked(FROZEN);
    let before = overlaps(&world);
    world.run(10);
    assert_eq!(overlaps(&world) - before, 5);

    world.approve().unwrap();
    world.play_until(Some(Step::Promote));
    let before = overlaps(&world);
    world.run(10);
    assert_eq!(overlaps(&world), before);
}

#[test]
fn a_site_that_only_times_out_is_rechecked_in_half_a_second() {
    let mut world = approved(FROZEN);

    world.after(497, |_| Event::Tick);
    assert!(is_running(&world, Step::Recheck));

    world.after(1, |_| Event::Tick);
    assert!(world.run_state().is_done(Step::Recheck));
}

#[test]
fn a_site_that_answers_at_the_moment_of_the_approval_cancels_the_run() {
    let mut world = approved(FROZEN);

    world.after(400, |world| Event::Read { pair: PAIR, probe: 1, observation: world.observe(Reading::Up) });

    assert!(matches!(ending(&world), Some(Ending::Stopped { .. })));
    assert_eq!(world.writes(), 0);
}

#[test]
fn a_probe_that_fails_at_once_is_read_again() {
    let mut world = approved(Sees { api: DOWN, ..FROZEN });

    world.after(600, |_| Event::Tick);

    assert!(is_running(&world, Step::Recheck));
}

#[test]
fn a_site_that_was_slow_gets_more_time_to_answer() {
    let mut world = World::healthy(overlapping());
    for probe in 0..3 {
        world.event(Event::Read {
            pair: PAIR,
            probe,
            observation: Observation { latency_ms: 250, ..world.observe(Reading::Up) },
        });
    }
    world.sees = FROZEN;
    world.run(20);
    approve_and_check_ourselves(&mut world);

    world.after(600, |_| Event::Tick);
    assert!(is_running(&world, Step::Recheck));

    world.after(150, |_| Event::Tick);
    assert!(world.run_state().is_done(Step::Recheck));
}

#[test]
fn the_fence_does_not_wait_for_what_is_silent_only_if_that_was_accepted() {
    let error = Reading::Down(Reason::ServerError);
    for (is_accepted, web, expected) in [
        (true, TIMEOUT, &Domain::ALL[..]),
        (true, error, &[Domain::ControlPlane, Domain::Storage]),
        (false, TIMEOUT, &[]),
    ] {
        let mut world = asked(Sees { web, ..FROZEN });
        let request = world.request().unwrap().id;
        if is_accepted { world.approve() } else { world.command(approve(request)) }.unwrap();

        world.second();

        let fence = world.inputs().into_iter().find(|input| input.step == Step::Fence).unwrap();
        assert_eq!(fence.silent, expected);
    }
}

fn overlapping() -> Policy {
    let mut policy = policy();
    (policy.pairs[0].plan.overlap, policy.pairs[0].plan.standing_fence) = (Some(Duration::from_secs(2)), true);
    policy
}

fn asked(sees: Sees) -> World {
    let mut world = World::healthy(overlapping());
    world.sees = sees;
    world.run(20);
    world
}

fn approved(sees: Sees) -> World {
    let mut world = asked(sees);
    approve_and_check_ourselves(&mut world);
    world
}

/// Takes 2 ms.
fn approve_and_check_ourselves(world: &mut World) {
    world.approve().unwrap();
    world.after(2, |world| Event::SelfRead { check: 0, observation: world.observe(Reading::Up) });
}

fn overlaps(world: &World) -> usize {
    world.sent.iter().filter(|command| matches!(command, Command::OverlapProbes { .. })).count()
}
