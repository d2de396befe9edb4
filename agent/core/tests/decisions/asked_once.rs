//! One command is enough: what a request and an answer say, and which Nexus a forced failover finds (L5, X3).

use crate::common::*;
use understudy_core::*;

const CEPH_HANGS: Sees = Sees { api: Reading::Up, ..DEAD };

fn preparations(world: &World) -> usize {
    world.records(|record| matches!(record, Record::PreparationBegan { .. }))
}

fn changes(world: &World) -> Vec<Vec<String>> {
    let obstacles = |sent: &Command| match sent {
        Command::Notify { notice: Notice::RequestChanged { request }, .. } => Some(request.obstacles.clone()),
        _ => None,
    };
    world.sent.iter().filter_map(obstacles).collect()
}

#[test]
fn an_approval_without_a_needed_consent_names_the_second_command_and_that_wait_is_no_time_of_the_run() {
    let mut world = down_and_asked();
    let request = world.request().expect("it is open");
    assert!(request.consents().unfenced);

    let answer = world.command(approve(request.id)).expect("it is accepted, as in earlier releases");

    world.play_until(Some(Step::Fence));
    world.done(Step::Fence);
    while let Some(step) = world.run_state().running().map(|(step, ..)| step).next() {
        if step.is_recheck() { world.second() } else { world.done(step) }
    }
    let second = world.request().expect("the run waits");
    assert!(answer.contains("THE RUN WILL WAIT") && answer.contains(&second.approve_command()), "{answer}");
    let before_ms = world.run_state().waited_ms(world.now);
    world.run(44);
    world.command(second.approval()).expect("it has every consent");
    world.run(5);
    assert_eq!(world.run_state().waited_ms(world.now) - before_ms, 44_000);
}

#[test]
fn the_offered_approval_says_nothing_of_a_wait() {
    let mut world = down_and_asked();

    let answer = world.command(world.request().expect("it is open").approval()).expect("it has every consent");

    assert!(!answer.contains("WAIT"), "{answer}");
}

#[test]
fn an_open_request_follows_its_obstacles_and_receivers_hear_of_each_change() {
    let mut world = down_and_asked();
    let id = world.request().expect("it is open").id;
    let obstacles = |world: &World| world.view().request.map(|request| (request.id, request.obstacles));

    world.event(Event::Tried { pair: PAIR, risks: Vec::new(), broken: vec![failed_check("route-0: 403", None)] });
    assert_eq!(obstacles(&world), Some((id.clone(), vec!["route-0: 403".to_owned()])));

    world.event(Event::Tried { pair: PAIR, risks: Vec::new(), broken: Vec::new() });
    assert_eq!((obstacles(&world), changes(&world).len()), (Some((id, Vec::new())), 1), "the second notice waits");
    world.run(31);
    assert_eq!(changes(&world), [vec!["route-0: 403".to_owned()], Vec::new()]);
}

#[test]
fn a_forced_failover_continues_the_nexus_that_was_prepared_for_it_and_auto_does_not() {
    let mut policy = cloning();
    policy.pairs[0].mode = Mode::Auto;
    let mut world = World::with_a_point(policy);
    (world.sees, world.advancing) = (CEPH_HANGS, false);
    world.run(30);
    world.play_until(Some(Step::Check));
    world.done(Step::Check);
    world.run(60);
    let prepared = world.run_state();
    assert!(prepared.is_preparing() && prepared.ready_at().is_some(), "{prepared:?}");

    world.force(None).expect("it is offered");

    let run = world.run_state();
    assert!(run.id == prepared.id && run.is_done(Step::Check) && !run.is_over(Step::Recheck), "{run:?}");
}

#[test]
fn a_ceph_that_hangs_again_and_again_starts_nexus_four_times_in_an_hour() {
    let mut world = World::with_a_point(cloning());

    for _ in 0..8 {
        world.sees = CEPH_HANGS;
        world.run(40);
        world.sees = ALIVE;
        for _ in 0..4 {
            world.run(30);
            world.play_until(None);
        }
        assert_eq!(world.durable().open_run(), None, "the preparation ends with its reason");
    }

    assert_eq!(preparations(&world), 4);
}

#[test]
fn a_forced_failover_does_not_use_a_clone_that_may_lack_uploads() {
    let mut world = World::with_a_point(cloning());
    world.sees = CEPH_HANGS;
    world.run(30);
    world.play_until(Some(Step::Check));
    world.done(Step::Check);
    let outdated = world.run_state().id;

    world.sees = Sees { web: DOWN, ..ALIVE };
    world.run(3);
    let newer = RecoveryPoint { taken_ms: world.now.wall_ms - 1000 };
    world.list([&world.points[..], &[newer]].concat());
    world.run(1);
    world.force(None).expect("it is allowed");

    let run = world.run_state();
    assert!(run.id != outdated && !run.is_done(Step::Clone), "{run:?}");
}
