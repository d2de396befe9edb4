//! A recovery point has its time from the daemon's clock. Correcting that clock must not make the point look younger (S8).

use crate::common::*;
use understudy_core::*;

const HOUR_MS: u64 = 3_600_000;

#[test]
fn a_point_keeps_its_age_however_the_clock_that_dated_it_is_corrected() {
    let set_back: fn(&mut World) = |world| world.now.wall_ms -= signed(HOUR_MS);
    let rebooted: fn(&mut World) = |world| {
        reboot(world, -signed(HOUR_MS));
        world.restart();
    };
    // Slewing moves both clocks of a machine, so only the comparison shows it.
    let slewed: fn(&mut World) = |_| {};
    for correct in [set_back, rebooted, slewed] {
        let mut world = World::with_a_point(cloning());
        compare(&mut world, HOUR_MS + 500);

        correct(&mut world);
        compare(&mut world, 500);
        world.restart();
        compare(&mut world, 500);

        assert!(matches!(world.view().bound, LossBound::AtMost(ms) if ms > HOUR_MS), "{}", world.view().bound);
    }
}

#[test]
fn the_error_of_a_corrected_clock_ends_once_new_points_have_superseded_the_old_ones() {
    let mut world = World::with_a_point(cloning());
    world.now.wall_ms -= signed(HOUR_MS);
    compare(&mut world, 900);

    for _ in 0..8 {
        assert!(world.durable().clock_error_ms > Some(HOUR_MS));
        world.point = Some(RecoveryPoint { taken_ms: world.now.wall_ms });
        compare(&mut world, 500);
    }

    assert_eq!(world.durable().clock_error_ms, Some(900), "the largest that was measured meanwhile");
}

#[test]
fn an_older_point_with_a_later_time_than_a_newer_one_has_an_unknown_loss() {
    let mut world = World::with_points(cloning(), &[90, 10, 60, 1]);
    let [sound, ahead] = [world.points[0], world.points[1]];
    let mut bound_on = |point| {
        let chosen = Record::PointChosen { pair: world.policy.pairs[0].name.clone(), point: Some(point), by: None };
        world.journal.push((world.now, chosen));
        world.sees = DEAD;
        world.restart();
        world.run(2);
        world.view().bound
    };

    assert_ne!(bound_on(sound), LossBound::Infinite);
    assert_eq!(bound_on(ahead), LossBound::Infinite);
}

fn compare(world: &mut World, error_ms: u64) {
    world.run(2);
    world.event(Event::ClockCompared { pair: PAIR, error_ms });
}
