//! Something else has moved the service: the role follows the route, and nothing is written (S12).

use crate::common::*;
use understudy_core::*;

/// For the given number of seconds, the route is read and points to the given site.
fn route_points_to(world: &mut World, site: Site, seconds: u64) {
    for _ in 0..seconds / 20 {
        world.event(Event::RouteRead { pair: PAIR, leads: Some(site), targets: vec![], ttl_s: None });
        world.run(20);
    }
}

#[test]
fn the_daemon_at_the_site_that_the_route_points_to_becomes_active() {
    let mut new = World::new(policy());
    route_points_to(&mut new, Site::Local, 20);
    assert_eq!((&new.durable().role, new.writes()), (&Role::AtLocal, 0));

    let mut guarding = World::healthy(policy());
    route_points_to(&mut guarding, Site::Local, 60);
    assert_eq!(guarding.durable().role, Role::AtRemote, "a moment is no proof");
    route_points_to(&mut guarding, Site::Local, 20);
    assert_eq!(guarding.durable().role, Role::AtLocal);
    assert!(guarding.pages().contains(&PageKind::Warning));
}

#[test]
fn a_service_that_was_routed_back_by_hand_is_protected_again() {
    let mut world = World::failing_over(policy());
    world.play_until(None);
    assert_eq!(world.durable().role, Role::AtLocal);
    world.sees = ALIVE;

    route_points_to(&mut world, Site::Remote, 100);
    assert_eq!((&world.durable().role, world.durable().seen_alive), (&Role::AtRemote, true));
    assert!(world.pages().contains(&PageKind::Warning), "whoever did not know is told");

    world.sees = DEAD;
    world.run(60);
    assert!(world.request().is_some(), "and asked when it is lost again");
}

#[test]
fn a_skipped_route_switch_is_ignored_until_the_route_has_pointed_to_the_active_site() {
    let mut world = World::failing_over(policy());
    world.play_until(Some(Step::Route(0)));
    world.fail(Step::Route(0), Failure::Permanent);
    let run = world.run_state().id;
    world.command(OperatorCommand::Skip { run, step: Step::Route(0), reason: "by hand".into() }).expect("it is stuck");
    world.play_until(None);
    world.sees = ALIVE;

    route_points_to(&mut world, Site::Remote, 100);
    assert_eq!(world.durable().role, Role::AtLocal);
    assert!(world.pages().contains(&PageKind::Warning), "whoever forgot it is told");

    route_points_to(&mut world, Site::Local, 20);
    route_points_to(&mut world, Site::Remote, 100);
    assert_eq!(world.durable().role, Role::AtRemote, "somebody has moved it since");
}

fn taking_over_on_a_clone() -> World {
    let mut world = World::with_a_point(cloning());
    world.sees = DEAD;
    world.run(16);
    world.approve().expect("the request is good");
    world.play_until(Some(Step::Verify));
    world
}

#[test]
fn the_route_does_not_end_a_run() {
    let mut world = taking_over_on_a_clone();

    route_points_to(&mut world, Site::Local, 100);

    assert!(matches!(world.durable().role, Role::Moving { .. }));
}

#[test]
fn what_users_have_uploaded_to_a_clone_is_not_forgotten() {
    let mut world = taking_over_on_a_clone();
    world.play_until(None);

    route_points_to(&mut world, Site::Remote, 100);

    assert_eq!(world.durable().role, Role::AtLocal);
    assert!(world.pages().contains(&PageKind::Warning), "`return` is recommended");
}

#[test]
fn a_clone_that_was_deleted_does_not_keep_the_role_from_following_the_route() {
    let mut false_alarm = World::with_a_point(cloning());
    false_alarm.sees = DEAD;
    false_alarm.run(4);
    let mut returned = taking_over_on_a_clone();
    returned.play_until(None);
    returned.sees = ALIVE;
    returned.run(5);
    returned
        .command(OperatorCommand::Return { reason: "it is back".into(), copy_uploads: false })
        .expect("it runs on a clone");

    for mut world in [false_alarm, returned] {
        world.sees = ALIVE;
        world.run(5);
        world.play_until(None);
        route_points_to(&mut world, Site::Local, 100);
        assert_eq!(world.durable().role, Role::AtLocal);

        route_points_to(&mut world, Site::Remote, 100);

        assert_eq!(world.durable().role, Role::AtRemote);
    }
}

#[test]
fn a_kept_clone_is_not_forgotten_when_traffic_is_routed_to_it_again() {
    let mut world = taking_over_on_a_clone();
    world.sees = ALIVE;
    world.run(5);
    world.play_until(None);
    world
        .command(OperatorCommand::Return { reason: "it is back".into(), copy_uploads: false })
        .expect("it runs on a clone");
    world.play_until(Some(Step::Discard));
    world.fail(Step::Discard, Failure::Permanent);
    world
        .command(OperatorCommand::Skip { run: world.run_state().id, step: Step::Discard, reason: "keep it".into() })
        .expect("it is stuck");
    world.play_until(None);

    route_points_to(&mut world, Site::Local, 100);

    assert!(world.durable().runs_on_a_clone());
}

#[test]
fn a_nexus_that_serves_at_the_other_site_is_paged_only_if_the_service_was_moved_from_there() {
    for (mut world, paged) in [(World::new(policy()), false), (World::healthy(policy()), true)] {
        route_points_to(&mut world, Site::Local, 100);

        assert_eq!(world.pages().contains(&PageKind::OldPrimaryReturned), paged);
    }
}

#[test]
fn a_site_that_is_left_behind_without_a_swap_of_its_images_is_sent_to_reprotect() {
    let mut both = cloning();
    both.pairs[0].plan.demotes = true;
    for (policy, primary) in [(policy(), false), (swapping(), true), (both, false)] {
        let mut world = World::failing_over(policy);
        world.play_until(None);
        (world.sees, world.primary) = (ALIVE, primary);

        route_points_to(&mut world, Site::Remote, 100);

        assert!(format!("{:?}", world.sent).contains("`understudy reprotect nexus`"));
    }
}
