//! The site that the service has left is fenced again whenever it takes writes, and no other site is (X7).

use understudy_core::*;

use crate::common::*;

const TWO_WRITERS: Writers = Writers { remote: Writes::Accepted, local: Writes::Accepted, route: Routed::Here };
const READ_ONLY: Writers = Writers { remote: Writes::Refused, local: Writes::Unknown, route: Routed::Unknown };
const SILENT: Writers = Writers { remote: Writes::NoAnswer, ..READ_ONLY };

#[test]
fn an_old_site_that_takes_writes_is_fenced_again_each_time_after_every_kind_of_move() {
    for mut world in [promoted(), taken_over(), switched_over()] {
        for times in 1..=2 {
            read(&mut world, TWO_WRITERS);
            assert_eq!(fences(&world), times, "{:?}", world.run_state().kind);
            assert!(has_two_writers(&world));

            end_fence(&mut world, true);
            assert!(has_two_writers(&world), "an order is no evidence");

            read(&mut world, READ_ONLY);
            assert!(!has_two_writers(&world));
            assert_eq!(fences(&world), times);
        }
    }
}

#[test]
fn a_read_only_old_site_raises_no_alert_and_is_left_alone() {
    let mut world = taken_over();
    world.sees = ALIVE;

    for _ in 0..10 {
        read(&mut world, READ_ONLY);
    }

    assert_eq!(fences(&world), 0);
    assert!(!world.pages().contains(&PageKind::OldPrimaryReturned));
}

#[test]
fn an_old_site_that_only_a_probe_reaches_is_reported_once() {
    let mut world = taken_over();
    world.sees = ALIVE;

    for _ in 0..10 {
        read(&mut world, SILENT);
    }

    assert_eq!(world.pages().iter().filter(|page| **page == PageKind::OldPrimaryReturned).count(), 1);
}

#[test]
fn a_site_that_its_own_daemon_may_have_made_active_is_not_fenced() {
    for writers in [
        Writers { route: Routed::There, ..TWO_WRITERS },
        Writers { route: Routed::Unknown, ..TWO_WRITERS },
        Writers { local: Writes::Refused, ..TWO_WRITERS },
        Writers { local: Writes::NoAnswer, ..TWO_WRITERS },
    ] {
        let mut world = promoted();

        read(&mut world, writers);

        assert_eq!(fences(&world), 0, "{writers:?}");
        assert_eq!(has_two_writers(&world), writers.local != Writes::Refused, "{writers:?}");
    }
}

#[test]
fn a_clone_has_no_copy_so_that_only_the_route_keeps_the_old_site_from_being_fenced() {
    for (route, expected) in [(Routed::Unknown, 1), (Routed::There, 0)] {
        let mut world = taken_over();

        read(&mut world, Writers { route, local: Writes::NoAnswer, ..TWO_WRITERS });

        assert_eq!(fences(&world), expected, "{route:?}");
    }
}

#[test]
fn a_pause_and_observe_stop_the_fence_and_the_alert_says_so() {
    let (mut paused, mut observing) = (promoted(), promoted());
    paused.command(OperatorCommand::Pause { for_ms: None, reason: "I need it".into() }).unwrap();
    let mut policy = observing.policy.clone();
    policy.pairs[0].mode = Mode::Observe;
    observing.reload(policy);

    for (mut world, why) in [(paused, "During the pause"), (observing, "observe")] {
        read(&mut world, TWO_WRITERS);

        assert_eq!(fences(&world), 0);
        let alert = world.durable().alerts.iter().find(|alert| alert.kind == AlertKind::OldPrimaryReturned).unwrap();
        assert!(alert.advice.contains(why), "{}", alert.advice);
    }
}

#[test]
fn a_fence_without_effect_is_repeated_ever_more_slowly() {
    let mut world = promoted();

    for _ in 0..120 {
        read(&mut world, TWO_WRITERS);
        end_fence(&mut world, true);
    }

    assert!((6..=12).contains(&fences(&world)), "{}", fences(&world));
}

#[test]
fn the_fence_stands_after_a_restart_and_ends_with_a_return() {
    let mut world = taken_over();
    world.restart();
    world.run(2);
    read(&mut world, TWO_WRITERS);
    end_fence(&mut world, false);
    assert_eq!(fences(&world), 1);

    world.sees = ALIVE;
    world.run(5);
    world.command(OperatorCommand::Return { reason: "it is repaired".into(), copy_uploads: false }).unwrap();
    world.play_until(Some(Step::Verify));
    read(&mut world, TWO_WRITERS);

    assert_eq!(fences(&world), 1);
}

#[test]
fn the_time_with_two_writers_counts_from_the_reading_before_to_the_reading_after() {
    let mut world = promoted();

    for writers in [SILENT, TWO_WRITERS, TWO_WRITERS, READ_ONLY, READ_ONLY] {
        read(&mut world, writers);
    }

    assert_eq!(world.durable().old_site.overlap_ms(world.now.wall_ms), 3_000);
}

fn fencing(mut policy: Policy) -> Policy {
    policy.pairs[0].plan.standing_fence = true;
    policy
}

fn promoted() -> World {
    finished(World::failing_over(fencing(policy())))
}

fn taken_over() -> World {
    let mut world = World::with_a_point(fencing(cloning()));
    world.sees = DEAD;
    world.run(20);
    world.approve().unwrap();
    finished(world)
}

fn switched_over() -> World {
    let mut world = World::with_a_point(fencing(cloning()));
    world
        .command(OperatorCommand::Switchover { reason: "maintenance".into(), at_wall_ms: None, promote: false })
        .unwrap();
    world.confirm_fence();
    finished(world)
}

fn finished(mut world: World) -> World {
    world.play_until(None);
    world.standby = Reading::Up;
    world.run(3);
    assert_eq!(world.durable().role, Role::AtLocal);
    world
}

fn read(world: &mut World, writers: Writers) {
    world.second();
    world.event(Event::WritersRead { pair: PAIR, started_ms: world.now.boot_ms, writers });
}

fn end_fence(world: &mut World, is_confirmed: bool) {
    let outcome = match is_confirmed {
        true => FenceOutcome::Confirmed { how: "read-only".into(), at_wall_ms: world.now.wall_ms },
        false => FenceOutcome::Unconfirmed { why: "403".into() },
    };
    world.after(1, |_| Event::Refenced { pair: PAIR, outcome });
}

fn fences(world: &World) -> usize {
    world.sent.iter().filter(|command| matches!(command, Command::Refence { .. })).count()
}

fn has_two_writers(world: &World) -> bool {
    world.durable().alerts.iter().any(|alert| alert.kind == AlertKind::OldPrimaryReturned)
}
