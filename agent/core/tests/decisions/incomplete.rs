//! An incomplete failover: what the abandoned run promoted, and what a later run may lose (S8, S12).

use crate::common::*;
use understudy_core::*;

#[test]
fn a_later_run_loses_no_more_of_an_image_than_the_run_that_promoted_it() {
    let mut world = World::incomplete_failover(true);
    let LossBound::AtMost(first) = world.run_state().bound.expect("the first run read it") else {
        panic!("it is known")
    };
    let LossBound::AtMost(now) = world.view().bound else { panic!("it is known still") };
    assert!(now > first, "A may have gone on: {now}");

    world.force(None).expect("it is within the limit");
    world.play_until(None);

    assert_eq!(ending(&world), Some(Ending::Succeeded));
    let point = &world.run_state().points[0];
    assert_eq!((point.snapshot, point.source_time_ms), (Some(10), Some(1_800_000_000_000)));
    assert!(world.durable().promoted.is_empty(), "it is over");
}

#[test]
fn what_an_abandoned_run_promoted_survives_a_restart() {
    let mut world = World::incomplete_failover(true);
    world.restart();
    world.run(3);

    assert!(matches!(world.view().bound, LossBound::AtMost(_)), "{:?}", world.view().bound);
    world.force(None).expect("it is within the limit");
}

#[test]
fn the_loss_of_an_image_that_no_run_was_seen_to_promote_is_unknown() {
    let mut world = World::incomplete_failover(false);

    assert_eq!(world.view().bound, LossBound::Infinite);
    let refused = world.force(Some(86_400_000)).expect_err("whoever promoted it, it was no run");
    assert!(refused.why.contains("gate rpo is closed"), "{refused}");
}

#[test]
fn the_loss_of_an_externally_promoted_image_is_unknown() {
    let mut world = World::healthy(policy());
    world.primary = true;
    world.run(1);

    assert_eq!(world.view().bound, LossBound::Infinite);
}

#[test]
fn the_loss_of_an_externally_promoted_image_is_unknown_although_it_lists_copies() {
    let mut world = World::healthy(policy());
    let image = ImageFacts { primary: true, ..world.image() };
    let facts = MirrorFacts { images: vec![image] };
    world.event(Event::MirrorRead { pair: PAIR, probe: 3, started_ms: world.now.boot_ms, facts });

    assert_eq!(world.view().bound, LossBound::Infinite);
}

#[test]
fn a_promote_that_was_seen_running_counts_as_having_promoted_its_image() {
    let mut world = World::failing_over(policy());
    world.play_until(Some(Step::Promote));
    let run = world.run_state().id;
    let (step, key, value) = (Step::Promote, "rbd/data".into(), "{}".into());
    world.event(Event::StepNoted { pair: PAIR, run: run.clone(), step, key, value, ticket: Ticket(900) });
    world.fail(Step::Promote, Failure::Permanent);
    world.command(OperatorCommand::Abandon { run, reason: "it does not get on".into() }).expect("it is stuck");
    world.primary = true;
    world.run(3);

    world.force(None).expect("it is within the limit");
    world.play_until(None);

    assert_eq!(ending(&world), Some(Ending::Succeeded));
}

#[test]
fn quiesce_notes_pass_to_later_runs_until_the_mirror_is_restored() {
    let note = |world: &mut World, value: &str| {
        let (run, key) = (world.run_state().id, "replicas".to_owned());
        let (step, value) = (Step::Quiesce, value.to_owned());
        world.event(Event::StepNoted { pair: PAIR, run, step, key, value, ticket: Ticket(902) });
    };
    let mut world = World::failing_over(policy());
    world.play_until(Some(Step::Quiesce));
    note(&mut world, "2");
    world.play_until(Some(Step::MirrorBack));
    world.fail(Step::MirrorBack, Failure::Permanent);
    let run = world.run_state().id;
    world.command(OperatorCommand::Abandon { run, reason: "it does not get on".into() }).expect("it is stuck");
    world.primary = true;
    world.restart();
    world.run(3);

    world.force(None).expect("it is within the limit");
    assert_eq!(world.run_state().notes.get("quiesce/replicas").map(String::as_str), Some("2"));
    world.play_until(None);

    assert_eq!(ending(&world), Some(Ending::Succeeded));
    assert!(world.durable().quiesce_notes.is_empty(), "it was brought back");
}

#[test]
fn an_image_that_is_a_copy_again_no_longer_counts_as_promoted() {
    let mut world = World::incomplete_failover(true);
    world.primary = false;
    world.sees.api = Reading::Up;
    world.run(3);
    world.force(None).expect("there is a copy");
    world.second();
    let finding = Finding::Fence(FenceOutcome::Confirmed { how: "no pod".into(), at_wall_ms: world.now.wall_ms });
    world.end(Step::Fence, 1, StepResult::Done { detail: "fenced".into(), finding });
    world.done(Step::ConsistencyPoint);
    world.play_until(Some(Step::Quiesce));
    world.fail(Step::Quiesce, Failure::Permanent);
    let run = world.run_state().id;
    world.command(OperatorCommand::Abandon { run, reason: "not now".into() }).expect("nothing was promoted");
    world.play_until(None);

    world.primary = true;
    world.run(3);

    assert_eq!(world.view().bound, LossBound::Infinite);
}

#[test]
fn an_incomplete_failover_learns_an_unknown_clock_error() {
    let mut world = World::incomplete_failover(true);
    world.now = Now { boot_ms: 20_000, wall_ms: world.now.wall_ms + 10_000, boot_id: world.now.boot_id + 1 };
    world.restart();
    world.run(3);
    assert_eq!(world.view().bound, LossBound::Infinite, "our clock was set back");

    world.event(Event::ClockCompared { pair: PAIR, error_ms: 500 });

    world.force(None).expect("A lives and its clock was compared");
}
