//! The possible loss of a promotion, and how the clocks of both sites affect it (S8).

use crate::common::*;
use understudy_core::*;

#[test]
fn a_stale_copy_closes_the_gate_and_only_a_named_loss_opens_it() {
    let mut strict = policy();
    strict.pairs[0].rpo_max = secs(60);
    let mut world = World::healthy(strict);
    world.sees = DEAD;
    world.run(30);
    let request = world.request().expect("it is asked, with its price");
    assert!(request.needs_loss_consent);

    let refusal = world.command(approve(request.id.clone())).expect_err("the loss was not accepted");
    assert!(refusal.why.contains("--accept-loss"), "{refusal}");
    let LossBound::AtMost(bound) = request.bound_at_expiry else { panic!("the bound is known") };
    let too_little = OperatorCommand::Approve {
        request: request.id.clone(),
        accept_unfenced: None,
        accept_loss_ms: Some(bound - 1),
        reason: None,
        accept_doubts: Vec::new(),
    };
    assert!(world.command(too_little).is_err());
    let enough = OperatorCommand::Approve {
        request: request.id,
        accept_unfenced: None,
        accept_loss_ms: Some(bound),
        reason: None,
        accept_doubts: Vec::new(),
    };

    world.command(enough).expect("the loss is accepted by name");
}

#[test]
fn an_unlimited_loss_never_stands_for_an_unknown_one_of_images_that_have_snapshots() {
    let mut world = down_and_asked();
    let request = world.request().expect("a request is open").id;
    let accept_unfenced = Some("power is off".into());

    world
        .command(OperatorCommand::Approve {
            request,
            accept_unfenced,
            accept_loss_ms: Some(ANY_LOSS),
            reason: None,
            accept_doubts: Vec::new(),
        })
        .expect("the bound is known");

    assert_eq!(world.run_state().accepted, LossBound::AtMost(u64::MAX), "an infinite bound exceeds it");
}

#[test]
fn an_unknown_loss_is_not_accepted_without_a_reason() {
    let mut world = World::new(policy());
    // The clocks were never compared, so the age of the copy is unknown.
    world.run(10);
    world.sees = DEAD;
    world.run(20);
    let request = world.request().expect("it is asked").id;

    let command = OperatorCommand::Approve {
        request,
        accept_unfenced: None,
        accept_loss_ms: Some(ANY_LOSS),
        reason: None,
        accept_doubts: Vec::new(),
    };

    assert!(world.command(command).is_err());
    assert_eq!(world.writes(), 0);
}

#[test]
fn with_a_sync_under_way_the_snapshot_before_the_newest_complete_one_counts() {
    let mut world = World::healthy(policy());
    world.run(90);
    // Snapshot 10 is known; 11 came a minute later and is complete; 12 is under way.
    let mut image = world.image();
    (image.newest_complete, image.source_time_ms) = (Some(11), Some(1_800_000_060_000));
    let facts = MirrorFacts { images: vec![image.clone()] };
    world.event(Event::MirrorRead { pair: PAIR, probe: 3, started_ms: world.now.boot_ms, facts });
    image.syncing = Some(12);
    let facts = MirrorFacts { images: vec![image] };
    world.event(Event::MirrorRead { pair: PAIR, probe: 3, started_ms: world.now.boot_ms, facts });

    let point = &world.view().points[0];

    assert!(point.mid_sync);
    assert_eq!((point.snapshot, point.source_time_ms), (Some(10), Some(1_800_000_000_000)));
}

#[test]
fn of_several_images_the_oldest_counts_and_their_skew_is_gated() {
    let mut world = World::healthy(policy());
    world.run(90);
    let look = |world: &mut World, second_ms: i64| {
        let mut other = world.image();
        (other.image, other.source_time_ms) = ("rbd/more".into(), Some(second_ms));
        let facts = MirrorFacts { images: vec![world.image(), other] };
        world.event(Event::MirrorRead { pair: PAIR, probe: 3, started_ms: world.now.boot_ms, facts });
        world.view().bound
    };

    let bound = look(&mut world, 1_800_000_030_000);
    let LossBound::AtMost(ms) = bound else { panic!("the bound is known") };
    assert_eq!(ms, u64::try_from(world.now.wall_ms - 1_800_000_000_000).expect("time goes on") + 35_500);

    assert_eq!(look(&mut world, 1_800_000_090_000), LossBound::Infinite);
}

#[test]
fn an_orphan_of_an_unfinished_promote_has_no_bound() {
    let mut world = World::healthy(policy());
    let mut image = world.image();
    image.orphan = true;

    let facts = MirrorFacts { images: vec![image] };
    world.event(Event::MirrorRead { pair: PAIR, probe: 3, started_ms: world.now.boot_ms, facts });

    assert_eq!(world.view().bound, LossBound::Infinite);
}

#[test]
fn the_loss_if_the_site_is_down_does_not_grow_with_a_restart() {
    let mut world = World::healthy(policy());
    world.sees = DEAD;
    world.run(20);
    let before = world.request().unwrap().loss_if_down_ms.expect("no witness has settled the loss");

    world.now = world.now + secs(3600);
    world.restart();
    world.run(20);

    let after = world.request().unwrap().loss_if_down_ms.expect("no witness has settled the loss");
    assert!(after.abs_diff(before) < 5000, "{before} ms before, {after} ms after");
}

#[test]
fn setting_the_clock_back_during_an_outage_does_not_shrink_the_loss() {
    let mut world = World::healthy(policy());
    world.sees = DEAD;
    world.run(20);
    let LossBound::AtMost(before) = world.view().bound else { panic!("the bound is known") };
    let set_back_ms = 600_000;

    world.now.wall_ms -= set_back_ms;
    world.run(20);

    let LossBound::AtMost(after) = world.view().bound else { panic!("the bound is known") };
    assert!(after >= before + 20_000, "{before} ms before, {after} ms after");
}

#[test]
fn a_wall_clock_that_is_set_back_while_the_daemon_is_down_makes_no_loss_look_smaller() {
    let mut world = World::healthy(policy());
    world.sees = DEAD;
    world.run(20);
    let LossBound::AtMost(before) = world.view().bound else { panic!("the bound is known") };

    world.now = world.now + secs(30);
    world.now.wall_ms -= 600_000;
    world.restart();
    world.run(20);

    let LossBound::AtMost(after) = world.view().bound else { panic!("the bound is known") };
    assert!(after >= before + 50_000, "{before} ms before, {after} ms after");
}

#[test]
fn the_error_from_a_clock_jump_ends_with_a_new_measurement() {
    let mut world = World::healthy(policy());
    world.now.wall_ms += 60_000;
    world.run(1);
    assert_eq!(world.durable().clock_error_ms, Some(60_500));

    world.event(Event::ClockCompared { pair: PAIR, error_ms: 700 });

    assert_eq!(world.durable().clock_error_ms, Some(700));
}

#[test]
fn a_snapshot_from_the_future_has_an_unknown_time() {
    let mut world = World::healthy(policy());
    let mut image = world.image();
    let ahead_ms = |ms: i64| Some(1_800_000_000_000 + 11_000 + 500 + ms);
    world.run(1);

    // A time from a wrong clock stays ignored after that time has passed.
    for (snapshot, ms, known) in [(11, 1, false), (11, 0, false), (12, 0, true)] {
        (image.newest_complete, image.source_time_ms) = (Some(snapshot), ahead_ms(ms));
        let facts = MirrorFacts { images: vec![image.clone()] };
        world.event(Event::MirrorRead { pair: PAIR, probe: 3, started_ms: world.now.boot_ms, facts });

        assert_eq!(world.durable().times.get(&image.image, snapshot).is_some(), known, "{snapshot}");
    }
}

/// A demotion at the active site leaves one last snapshot, whose time the mirror status does not report (CEPH,
/// 3-planned).
#[test]
fn a_snapshot_of_unknown_time_is_no_older_than_the_previous_one() {
    let mut world = World::healthy(policy());
    let before = world.view().bound;
    let last = ImageFacts { newest_complete: Some(11), source_time_ms: None, ..world.image() };
    let facts = MirrorFacts { images: vec![last] };

    world.event(Event::MirrorRead { pair: PAIR, probe: 3, started_ms: world.now.boot_ms, facts });

    assert!(matches!(before, LossBound::AtMost(_)), "{before}");
    assert_eq!(world.view().bound, before);
}

#[test]
fn a_wall_clock_that_is_set_back_while_the_daemon_starts_makes_no_loss_look_smaller() {
    let mut world = World::healthy(policy());
    world.sees = DEAD;
    world.run(20);
    let LossBound::AtMost(before) = world.view().bound else { panic!("the bound is known") };

    world.restart();
    world.now.wall_ms -= 600_000;
    world.run(20);

    let LossBound::AtMost(after) = world.view().bound else { panic!("the bound is known") };
    assert!(after >= before + 20_000, "{before} ms before, {after} ms after");
}

#[test]
fn a_clock_jump_survives_a_crash_before_the_error_is_journaled() {
    let mut world = World::healthy(policy());
    world.now.wall_ms -= 600_000;
    // The process that noticed the jump wrote only its first record.
    let started = Record::Started { version: "test".into(), config_digest: "digest".into() };
    world.journal.push((world.now, started));

    world.restart();

    assert_eq!(world.durable().clock_error_ms, Some(600_500));
}

#[test]
fn the_loss_ends_no_earlier_than_the_witness_began_to_say_down_without_a_gap() {
    let mut world = World::healthy(policy());
    (world.sees, world.witness) = (DEAD, Says::Down);
    world.run(20);
    let bound = |world: &World| match world.view().bound {
        LossBound::AtMost(ms) => ms,
        LossBound::Infinite => panic!("the bound is known"),
    };
    let continuous = bound(&world);

    world.witness = Says::Nothing;
    world.run(1);
    world.witness = Says::Down;
    world.run(1);

    assert!(bound(&world) >= continuous + 20_000, "{continuous} ms before the gap, {} ms after it", bound(&world));
}

#[test]
fn a_wall_clock_that_is_set_back_over_a_reboot_leaves_a_loss_that_no_number_accepts() {
    let mut world = World::healthy(policy());
    world.sees = DEAD;
    world.run(20);
    assert_ne!(world.view().bound, LossBound::Infinite);

    // Twenty seconds after the boot, the wall clock is only ten seconds later than before.
    reboot(&mut world, 10_000);
    world.restart();
    world.run(20);

    assert_eq!((world.view().bound, world.durable().clock_error_ms), (LossBound::Infinite, None));
    let request = world.request().expect("it is asked").id;
    let accept_loss_ms = Some(3_600_000);
    let command = OperatorCommand::Approve {
        request,
        accept_unfenced: Some("power is off, says Bo".into()),
        accept_loss_ms,
        reason: None,
        accept_doubts: Vec::new(),
    };
    assert!(world.command(command).expect_err("no number accepts it").why.contains("--accept-loss unknown"));
}

#[test]
fn the_clock_error_after_a_reboot_is_known_again_once_measured() {
    let mut world = World::healthy(policy());
    reboot(&mut world, -600_000);
    world.restart();
    assert_eq!(world.durable().clock_error_ms, None);
    world.restart();
    assert_eq!(world.durable().clock_error_ms, None, "it is on record");

    world.event(Event::ClockCompared { pair: PAIR, error_ms: 600_000 });
    world.restart();

    assert_eq!(world.durable().clock_error_ms, Some(600_000));
}

#[test]
fn a_clock_that_advances_across_a_reboot_is_trusted() {
    let mut world = World::healthy(policy());
    reboot(&mut world, 30_000);
    world.restart();

    assert_eq!(world.durable().clock_error_ms, Some(500));
}

#[test]
fn a_clock_change_across_a_reboot_survives_a_crash_before_it_is_journaled() {
    let mut world = World::healthy(policy());
    reboot(&mut world, -600_000);
    let started = Record::Started { version: "test".into(), config_digest: "digest".into() };
    world.journal.push((world.now, started));

    world.restart();

    assert_eq!(world.durable().clock_error_ms, None);
}

#[test]
fn times_from_a_clock_that_was_corrected_since_count_as_oldest_possible() {
    let mut world = World::healthy(policy());
    world.event(Event::ClockCompared { pair: PAIR, error_ms: 600_000 });
    world.newest += 1;
    world.run(3);
    // The active site's clock is set back to ours. It keeps reporting the old times for its existing snapshots.
    world.event(Event::ClockCompared { pair: PAIR, error_ms: 500 });
    world.run(3);
    let known = world.durable().times.get(&"rbd/data".into(), world.newest).expect("it was learnt");
    assert_eq!(known, 1_800_000_000_000 - 599_500);
    world.restart();
    assert_eq!(world.durable().times.get(&"rbd/data".into(), world.newest), Some(known));
    world.run(3);
    assert_eq!(world.durable().times.get(&"rbd/data".into(), world.newest), Some(known));

    // The next snapshot has a time from the corrected clock.
    world.newest += 1;
    world.run(3);
    assert_eq!(world.durable().times.get(&"rbd/data".into(), world.newest), Some(1_800_000_000_000));
}

#[test]
fn a_time_reported_before_the_clocks_were_compared_is_checked_afterwards() {
    for (error_ms, known) in [(500, false), (3_600_000, true)] {
        let mut world = World::new(policy());
        let ahead = Some(world.now.wall_ms + 3_000_000);
        let image = ImageFacts { source_time_ms: ahead, ..world.image() };
        let facts = MirrorFacts { images: vec![image] };
        world.event(Event::MirrorRead { pair: PAIR, probe: 3, started_ms: world.now.boot_ms, facts });
        assert!(world.durable().times.get(&"rbd/data".into(), world.newest).is_some());

        world.event(Event::ClockCompared { pair: PAIR, error_ms });

        assert_eq!(world.durable().times.get(&"rbd/data".into(), world.newest).is_some(), known);
    }
}

/// The image's newest snapshot, with the reported time `time_ms`.
fn claim(world: &mut World, time_ms: i64) {
    let image = ImageFacts { source_time_ms: Some(time_ms), ..world.image() };
    let facts = MirrorFacts { images: vec![image] };
    world.event(Event::MirrorRead { pair: PAIR, probe: 3, started_ms: world.now.boot_ms, facts });
}

fn learnt(world: &World) -> Option<i64> {
    world.durable().times.get(&"rbd/data".into(), world.newest)
}

#[test]
fn a_refused_time_stays_refused_when_the_clock_error_shrinks() {
    let mut world = World::healthy(policy());
    world.event(Event::ClockCompared { pair: PAIR, error_ms: 600_000 });
    world.newest += 1;
    let ahead = world.now.wall_ms + 3_000_000;
    claim(&mut world, ahead);
    assert_eq!(learnt(&world), None);

    world.event(Event::ClockCompared { pair: PAIR, error_ms: 500 });
    claim(&mut world, 1_800_000_000_000);

    assert_eq!(learnt(&world), None);
}

#[test]
fn a_discarded_time_is_not_accepted_later() {
    let mut world = World::new(policy());
    let ahead = world.now.wall_ms + 3_000_000;
    claim(&mut world, ahead);
    world.event(Event::ClockCompared { pair: PAIR, error_ms: 500 });

    claim(&mut world, 1_800_000_000_000);

    assert_eq!(learnt(&world), None);
}

#[test]
fn a_loss_that_is_unknown_for_lack_of_a_clock_comparison_names_cause_and_fix() {
    let mut world = World::healthy(policy());
    world.sees = DEAD;
    world.run(20);
    reboot(&mut world, 10_000);
    world.restart();
    world.run(20);

    let command = OperatorCommand::Failover {
        force: true,
        reason: "go".into(),
        accept_unfenced: None,
        accept_loss_ms: None,
        accept_doubts: Vec::new(),
    };
    let refused = world.command(command).expect_err("the loss is unknown").why;

    assert!(refused.contains("another machine") && refused.contains("--accept-loss unknown"), "{refused}");
    let command = OperatorCommand::Failover {
        force: true,
        reason: "the site burns".into(),
        accept_unfenced: None,
        accept_loss_ms: Some(ANY_LOSS),
        accept_doubts: Vec::new(),
    };
    world.command(command).expect("an operator can always decide");
    world.play_until(Some(Step::Verify));
}
