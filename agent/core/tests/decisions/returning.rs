//! The old primary serves again. Each return after the promotion is reported, in any state of the pair (S12).

use crate::common::*;
use understudy_core::*;

fn moved() -> World {
    let mut world = World::failing_over(policy());
    world.play_until(None);
    world.standby = Reading::Up;
    world.run(10);
    world.sent.clear();
    world
}

fn reported(world: &World) -> usize {
    world.pages().iter().filter(|page| **page == PageKind::OldPrimaryReturned).count()
}

#[test]
fn a_second_return_of_the_old_primary_is_reported_again() {
    let mut world = moved();
    world.sees = ALIVE;
    world.run(10);
    assert_eq!(reported(&world), 1);

    world.sees = DEAD;
    world.run(90);
    assert_eq!(reported(&world), 1);
    world.sees = ALIVE;
    world.run(10);

    assert_eq!(reported(&world), 2);
}

#[test]
fn a_flapping_old_primary_is_one_return() {
    let mut world = moved();
    for _ in 0..20 {
        world.sees = ALIVE;
        world.run(5);
        world.sees = DEAD;
        world.run(5);
    }

    assert!(reported(&world) <= 2, "{} pages", reported(&world));

    world.run(90);
    world.sees = ALIVE;
    let before = reported(&world);
    world.run(10);
    assert_eq!(reported(&world), before + 1, "it was silent for long");
}

#[test]
fn a_serving_old_site_is_reported_while_a_run_is_stuck_after_its_promote() {
    for behind in [Step::Promote, Step::Deploy, Step::Verify] {
        let mut world = World::failing_over(policy());
        world.play_until(Some(behind));
        world.fail(behind, Failure::Permanent);
        world.run(5);
        assert!(is_stuck(&world, behind));
        assert_eq!(reported(&world), 0);

        world.sees = ALIVE;
        world.run(10);

        assert_eq!(reported(&world), 1, "{behind}");
        assert!(matches!(world.durable().role, Role::Moving { .. }));
    }
}

#[test]
fn a_serving_old_site_is_reported_during_an_incomplete_failover() {
    let mut world = World::failing_over(policy());
    world.play_until(Some(Step::Deploy));
    let run = world.run_state().id;
    world.command(OperatorCommand::Abandon { run, reason: "by hand".into() }).expect("it can be");
    world.restart();
    world.run(10);
    assert_eq!(reported(&world), 0);

    world.sees = ALIVE;
    world.run(10);

    assert_eq!(world.verdict(), Verdict::Up, "of A, which is what is watched");
    assert_eq!(reported(&world), 1);
}

#[test]
fn a_site_that_is_up_before_the_promote_has_not_returned() {
    let mut world = World::failing_over(policy());
    world.play_until(Some(Step::Quiesce));
    world.sees = ALIVE;
    world.run(3);
    world.play_until(None);
    world.run(10);

    assert_eq!(world.durable().role, Role::AtRemote);
    assert_eq!(reported(&world), 0);
}

#[test]
fn a_crash_between_the_record_of_a_return_and_its_page_does_not_lose_the_page() {
    let mut world = moved();
    world.sees = ALIVE;
    world.run(10);
    let at =
        world.journal.iter().position(|(_, r)| matches!(r, Record::OldPrimaryReturned { .. })).expect("it is told");
    world.journal.truncate(at + 1);
    world.sent.clear();

    world.restart();
    world.run(10);

    assert_eq!(reported(&world), 1);
}

#[test]
fn two_primaries_are_also_reported_during_an_incomplete_failover() {
    let mut world = World::failing_over(policy());
    world.play_until(Some(Step::Deploy));
    world.fail(Step::Deploy, Failure::Permanent);
    let look = |world: &mut World| {
        let facts = MirrorFacts { images: vec![ImageFacts { primary: true, peer_primary: true, ..world.image() }] };
        world.event(Event::MirrorRead { pair: PAIR, probe: 3, started_ms: world.now.boot_ms, facts });
    };

    look(&mut world);
    assert_eq!(reported(&world), 0, "what was known of A's daemon when it died is no news");
    world.run(61);
    look(&mut world);
    assert_eq!(reported(&world), 1);

    world.run(70);
    look(&mut world);
    assert_eq!(reported(&world), 2, "for a minute it was not so");
}

#[test]
fn a_newly_started_nexus_is_not_reported_down_from_earlier_readings() {
    let mut slow = policy();
    slow.pairs[0].probes[4].rise = 5;
    let mut world = World::failing_over(slow);
    world.play_until(Some(Step::Verify));
    world.standby = Reading::Up;
    world.second();
    world.play_until(None);
    assert_eq!(ending(&world), Some(Ending::Succeeded));

    world.run(10);
    assert!(!world.pages().contains(&PageKind::StandbyDown), "{:?}", world.pages());
    world.standby = DOWN;
    world.run(5);

    assert!(world.pages().contains(&PageKind::StandbyDown));
}
