//! A recovery point counts only when it is complete at the standby site (X8).

use understudy_core::*;

use crate::common::*;

#[test]
fn points_are_taken_whenever_the_storage_answers() {
    for (sees, is_taken) in [
        (Sees { api: DOWN, ..ALIVE }, true),
        (Sees { web: DOWN, ..ALIVE }, true),
        (Sees { ceph: DOWN, ..ALIVE }, false),
    ] {
        let mut world = World::with_a_point(cloning());
        world.sees = sees;
        world.run(5);
        world.sent.clear();

        take_points(&mut world, 130, None);

        assert_eq!(!protected(&world).is_empty(), is_taken);
    }
}

#[test]
fn the_newest_complete_point_and_the_last_one_of_a_healthy_nexus_are_protected() {
    let mut world = World::with_a_point(cloning());
    let healthy = world.point.unwrap();
    world.sees = Sees { web: DOWN, ..ALIVE };
    world.run(5);
    let newest = RecoveryPoint { taken_ms: world.now.wall_ms };
    world.point = Some(newest);

    take_points(&mut world, 70, None);

    assert_eq!(protected(&world).last(), Some(&vec![healthy, newest]));
}

#[test]
fn the_last_point_of_a_healthy_nexus_stays_protected_after_a_restart_in_the_outage() {
    let mut world = World::with_a_point(cloning());
    let healthy = world.point.unwrap();
    world.sees = Sees { web: DOWN, ..ALIVE };
    world.run(5);
    let newest = RecoveryPoint { taken_ms: world.now.wall_ms };
    world.point = Some(newest);
    world.list(vec![healthy, newest]);
    take_points(&mut world, 70, None);

    world.restart();
    world.sent.clear();
    take_points(&mut world, 130, None);

    assert_eq!(protected(&world).last(), Some(&vec![healthy, newest]));
}

#[test]
fn a_point_that_is_gone_is_not_named_any_more() {
    let mut world = World::with_a_point(cloning());

    world.point = None;
    world.second();

    assert_eq!(world.durable().point, None);
    assert_eq!(world.view().takeover, RunKind::Failover);
}

#[test]
fn points_that_keep_failing_are_an_alert_until_one_succeeds() {
    let is_open =
        |world: &World| world.durable().alerts.iter().any(|alert| alert.is_about(AlertKind::StaleCopy, "points"));
    let mut world = World::with_a_point(cloning());

    let patience = world.policy.blind_page.as_secs();
    take_points(&mut world, patience + 5, Some("the mirror lags"));
    assert!(is_open(&world));
    assert!(world.pages().contains(&PageKind::StaleCopy));

    take_points(&mut world, 70, None);
    assert!(!is_open(&world));
}

#[test]
fn a_postponed_point_is_a_fault_only_when_the_newest_one_misses_the_limit() {
    let mut world = World::with_a_point(cloning());
    let limit_ms = signed(millis(world.policy.pairs[0].rpo_max));
    let mut postpone_at_age = |age_ms: i64| {
        world.point = Some(RecoveryPoint { taken_ms: world.now.wall_ms - age_ms });
        world.second();
        world.event(Event::PointPostponed { pair: PAIR });
        world.view().point_problem
    };

    assert_eq!(postpone_at_age(limit_ms - 5000), None);
    assert!(postpone_at_age(limit_ms).is_some_and(|why| why.contains("has not caught up")));
}

#[test]
fn a_pace_that_misses_the_limit_twice_is_a_risk_also_while_the_newest_point_is_fresh() {
    let mut world = World::with_a_point(cloning());
    let limit_s = world.policy.pairs[0].rpo_max.as_secs();
    let mut arrive_after = |seconds: u64| {
        world.run(seconds);
        world.point = Some(RecoveryPoint { taken_ms: world.now.wall_ms });
        world.second();
        let view = world.view();
        (view.points_every_ms, view.protection.reasons.iter().any(|one| matches!(one, Concern::PaceOverTarget { .. })))
    };
    arrive_after(1);
    arrive_after(59);

    assert_eq!(arrive_after(limit_s), (Some((60 + limit_s + 1) * 500), false));
    assert_eq!(arrive_after(limit_s), (Some((limit_s + 1) * 1000), true));
    assert_eq!(arrive_after(59), (Some((60 + limit_s + 1) * 500), false));
}

#[test]
fn a_postponed_point_is_tried_again_after_the_period() {
    let mut world = World::with_a_point(cloning());
    world.point = Some(RecoveryPoint { taken_ms: world.now.wall_ms });
    world.run(61);
    world.sent.clear();

    world.event(Event::PointPostponed { pair: PAIR });
    world.run(61);

    assert_eq!(protected(&world).len(), 1);
}

#[test]
fn a_promotion_is_requested_if_it_loses_much_less_than_the_clone() {
    for (point_age_ms, is_copying, kind) in
        [(60_000, false, RunKind::Takeover), (600_000, false, RunKind::Failover), (600_000, true, RunKind::Takeover)]
    {
        let mut world = World::healthy(cloning());
        world.point = Some(RecoveryPoint { taken_ms: world.now.wall_ms - point_age_ms });
        world.syncing = is_copying.then_some(11);
        world.run(2);

        world.sees = DEAD;
        world.run(20);

        let request = world.request().unwrap();
        assert_eq!(request.kind, kind, "{point_age_ms}");
        assert_eq!(request.bound_on_clone.is_some_and(|on_clone| on_clone.exceeds(request.bound)), kind.is_failover());
    }
}

/// Every attempt ends within a second.
fn take_points(world: &mut World, seconds: u64, problem: Option<&str>) {
    for _ in 0..seconds {
        world.event(Event::PointTaken { pair: PAIR, problem: problem.map(str::to_owned) });
        world.second();
    }
}

fn protected(world: &World) -> Vec<Vec<RecoveryPoint>> {
    let of = |command: &Command| match command {
        Command::TakePoint { protected, .. } => Some(protected.clone()),
        _ => None,
    };
    world.sent.iter().filter_map(of).collect()
}
