//! A follower only probes, and a new leader continues from the stored state with its own hold-down (S1, S5, S8, S10).

use understudy_core::*;

use crate::common::*;

/// A replica on another machine, which has copied the state of `leader`.
fn follower_of(leader: &World) -> World {
    let mut world = World::new(leader.policy.clone());
    (world.now.boot_id, world.now.wall_ms, world.newest) = (7, leader.now.wall_ms, leader.newest);
    world.event(Event::Following { pair: PAIR, leader: "first".into() });
    world.sees = leader.sees;
    copy(&mut world, leader);
    world.sent.clear();
    world
}

fn copy(world: &mut World, leader: &World) {
    let event = world.durable().catch_up(PAIR, Vec::new(), 1, &leader.durable().shared());
    event.into_iter().for_each(|event| world.event(event));
}

fn elect(world: &mut World, clock_apart_ms: u64) {
    let predecessor = Some(Predecessor { replica: "first".into(), seq: 9, hash: "ab".into() });
    world.event(Event::Elected { pair: PAIR, predecessor, clock_apart_ms });
}

#[test]
fn a_follower_reaches_its_own_verdict_and_neither_asks_nor_alerts_nor_takes_commands() {
    let mut world = follower_of(&World::healthy(auto()));
    world.run(10);

    (world.sees, world.witness) = (DEAD, Says::Down);
    world.run(300);

    assert_eq!(world.verdict(), Verdict::SiteDown);
    assert_eq!(world.sent.iter().find(|command| command.has_effect()), None);
    assert!(world.request().is_none() && world.durable().alerts.is_empty() && world.durable().run.is_none());
    assert!(world.command(OperatorCommand::Unblock).unwrap_err().why.contains("does not lead"));
}

#[test]
fn a_new_leader_keeps_the_hold_down_that_it_has_witnessed_and_asks_at_once_in_a_new_epoch() {
    let leader = World::healthy(policy());
    let mut world = follower_of(&leader);
    world.run(10);
    world.sees = DEAD;
    world.run(60);

    elect(&mut world, 0);
    world.run(1);

    assert!(world.request().is_some());
    assert!(!format!("{:?}", world.sent).contains("no failover can start"), "it has not waited for the pair's lease");
    assert_eq!(world.records(|r| matches!(r, Record::HoldDownBegan { .. })), 1);
    assert_eq!(world.durable().epoch, leader.durable().epoch + 1);
}

#[test]
fn a_new_leader_pages_once_for_a_verdict_that_it_reached_as_a_follower() {
    let storage = Sees { ceph: DOWN, ..ALIVE };
    for (sees, kind) in [(Sees { web: DOWN, ..ALIVE }, PageKind::ServiceDown), (storage, PageKind::StorageDown)] {
        let mut world = follower_of(&World::healthy(policy()));
        world.run(10);
        world.sees = sees;
        world.run(60);

        elect(&mut world, 0);
        world.run(60);

        assert_eq!(world.pages(), [kind]);
    }
}

#[test]
fn the_request_of_the_predecessor_cannot_be_approved() {
    let leader = down_and_asked();
    let mut world = follower_of(&leader);

    elect(&mut world, 0);

    assert!(world.command(approve(leader.request().unwrap().id)).is_err());
}

#[test]
fn the_possible_loss_grows_by_how_far_the_two_clocks_may_differ() {
    let leader = World::healthy(policy());
    for (apart_ms, error_ms) in [(40_000, leader.durable().clock_error_ms.map(|ms| ms + 40_000)), (UNKNOWN_MS, None)] {
        let mut world = follower_of(&leader);

        elect(&mut world, apart_ms);

        assert_eq!(world.durable().clock_error_ms, error_ms);
    }
}

#[test]
fn a_new_leader_finishes_the_run_without_repeating_a_step_that_is_done() {
    let mut leader = World::failing_over(policy());
    leader.play_until(Some(Step::Deploy));
    let mut world = follower_of(&leader);
    world.primary = true;
    world.run(5);

    elect(&mut world, 0);
    world.run(1);
    let resumed: Vec<(Step, bool)> = world.inputs().iter().map(|input| (input.step, input.resumed)).collect();
    world.play_until(None);

    assert_eq!(resumed, [(Step::MirrorBack, true), (Step::Deploy, true)]);
    assert_eq!(world.records(|r| matches!(r, Record::Intent { step: Step::Promote | Step::Fence, .. })), 0);
    assert_eq!(ending(&world), Some(Ending::Succeeded));
}

#[test]
fn a_promotion_that_was_under_way_at_the_predecessor_is_only_read() {
    let mut leader = World::failing_over(policy());
    leader.play_until(Some(Step::Promote));
    let mut world = follower_of(&leader);

    elect(&mut world, 0);
    world.run(1);

    let sent = world.inputs().into_iter().find(|input| input.step == Step::Promote).unwrap();
    assert_eq!(sent.start_before_ms, Some(0));
    assert_eq!(sent.notes["promote/at-other-replica"], sent.attempt.to_string());
}

#[test]
fn a_follower_that_restarts_has_the_copied_state_and_still_follows() {
    let leader = down_and_asked();
    let mut world = follower_of(&leader);

    world.restart();
    world.run(5);

    assert_eq!(world.durable().shared(), *leader.durable());
    assert!(!world.durable().leadership.leads());
}
