//! Interrupted copies and partly copied demotions are not promoted without consent (X5).

use crate::common::*;
use understudy_core::*;

/// The run notes that it interrupts the copy of snapshot 11.
fn interrupt(world: &mut World) {
    let copy = InterruptedCopy { image_id: "1083".into(), snapshot: 11, object: 57, resumed: false };
    note(world, &CopyNote::Interrupted(copy));
}

fn note(world: &mut World, note: &CopyNote) {
    let (run, key) = (world.run_state().id, CopyNote::key(&"rbd/data".into()));
    let (step, value) = (Step::Quiesce, note.to_string());
    world.event(Event::StepNoted { pair: PAIR, run, step, key, value, ticket: Ticket(903) });
}

/// A run interrupted the copy of an image, and was cancelled because the other site was back. Ceph later reports the
/// copy as complete.
fn interrupted() -> World {
    interrupted_with(policy())
}

pub fn interrupted_with(policy: Policy) -> World {
    let mut world = World::failing_over(policy);
    world.play_until(Some(Step::Quiesce));
    interrupt(&mut world);
    world.done(Step::Quiesce);
    world.sees = ALIVE;
    world.run(3);
    world.play_until(None);
    assert!(matches!(ending(&world), Some(Ending::Stopped { .. })));
    world.newest = 11;
    world.run(10);
    world
}

fn rpo(world: &World) -> GateState {
    world.view().gates.into_iter().find(|gate| gate.gate == Gate::Rpo).expect("it is one of the gates")
}

#[test]
fn a_copy_interrupted_by_a_cancelled_run_is_in_doubt_until_compared() {
    let mut world = interrupted();

    let stopped = world.sent.iter().any(|command| {
        matches!(command, Command::Notify { notice: Notice::Page { kind: PageKind::Stopped, message }, .. }
            if message.contains("rbd/data was interrupted"))
    });
    assert!(stopped, "the page names the copy");
    assert!(!rpo(&world).open && rpo(&world).value.contains("may lack object 57"), "{}", rpo(&world).value);
    world.restart();
    world.run(10);
    assert!(!rpo(&world).open, "a restart forgets nothing");
    assert_eq!(world.view().copies_in_doubt, ["rbd/data".into()]);

    let trust = |reason: &str| OperatorCommand::TrustCopy { image: "rbd/data".into(), reason: reason.into() };
    world.command(trust(" ")).expect_err("on what evidence?");
    world.command(trust("object 57 is the same at both sites")).expect("it is marked");

    assert!(rpo(&world).open && world.view().copies_in_doubt.is_empty(), "{}", rpo(&world).value);
    world.command(trust("again")).expect_err("there is nothing to clear");
}

#[test]
fn the_request_names_a_copy_in_doubt_and_an_operator_can_accept_it() {
    let mut world = interrupted();
    world.sees = DEAD;
    world.run(20);

    let request = world.request().expect("it is asked all the same");
    assert!(request.why_unknown.as_ref().is_some_and(|why| why.contains("may lack object 57")), "{request:?}");
    world.command(approve(request.id.clone())).expect_err("a plain yes does not accept it");
    let reason = Some("the other site is lost".into());
    let accept_unfenced = Some("power is off, says Bo".into());
    let yes = OperatorCommand::Approve {
        request: request.id,
        accept_unfenced,
        accept_loss_ms: Some(ANY_LOSS),
        reason,
        accept_doubts: Vec::new(),
    };
    world.command(yes).expect("who and why are known");
    world.play_until(None);

    assert_eq!(ending(&world), Some(Ending::Succeeded));
    assert!(world.durable().interrupted.is_empty(), "what was promoted is no copy any more");
}

#[test]
fn an_image_that_was_copied_again_is_no_longer_in_doubt() {
    let mut world = interrupted();
    let anew = |world: &World| ImageFacts { id: Some("2094".into()), ..world.image() };

    let facts = MirrorFacts { images: vec![ImageFacts { newest_complete: None, syncing: Some(12), ..anew(&world) }] };
    world.event(Event::MirrorRead { pair: PAIR, probe: 3, started_ms: world.now.boot_ms, facts });
    world.event(Event::Tick);
    assert!(!world.durable().interrupted.is_empty(), "the first copy is still under way");
    let facts = MirrorFacts { images: vec![anew(&world)] };
    world.event(Event::MirrorRead { pair: PAIR, probe: 3, started_ms: world.now.boot_ms, facts });
    world.event(Event::Tick);

    assert!(world.durable().interrupted.is_empty());
}

#[test]
fn a_copy_that_was_complete_when_the_mirror_was_stopped_is_not_in_doubt() {
    let mut world = World::failing_over(policy());
    world.play_until(Some(Step::Quiesce));
    interrupt(&mut world);
    note(&mut world, &CopyNote::Intact);

    assert!(world.durable().interrupted.is_empty());
}

#[test]
fn a_copy_that_resumed_after_its_run_was_abandoned_is_in_doubt() {
    let mut world = World::failing_over(policy());
    world.play_until(Some(Step::Quiesce));
    interrupt(&mut world);
    world.done(Step::Quiesce);
    world.play_until(Some(Step::Promote));
    world.fail(Step::Promote, Failure::Permanent);
    let run = world.run_state().id;
    world.command(OperatorCommand::Abandon { run, reason: "it does not get on".into() }).expect("it is stuck");

    let stands = ImageFacts { syncing: Some(11), progress: Some((57, 256)), ..world.image() };
    let went_on = ImageFacts { progress: Some((58, 256)), ..stands.clone() };
    let complete = ImageFacts { newest_complete: Some(11), ..world.image() };

    assert!(world.durable().in_doubt_mark(&stands).is_none());
    assert!(world.durable().in_doubt_mark(&went_on).is_some(), "somebody has let rbd-mirror go on");
    assert!(world.durable().in_doubt_mark(&complete).is_some());
}

#[test]
fn the_loss_of_a_partly_copied_demotion_is_unknown() {
    let mut world = World::healthy(policy());
    world.newest += 1;
    world.run(3);
    let copying = |half_demoted: bool, world: &mut World| {
        let image = ImageFacts { syncing: Some(world.newest + 1), half_demoted, ..world.image() };
        let facts = MirrorFacts { images: vec![image] };
        world.event(Event::MirrorRead { pair: PAIR, probe: 3, started_ms: world.now.boot_ms, facts });
        rpo(world)
    };

    let (ordinary, demotion) = (copying(false, &mut world), copying(true, &mut world));

    assert!(ordinary.open, "the copy before it is whole: {}", ordinary.value);
    assert!(!demotion.open && demotion.value.contains("a mixture"), "{}", demotion.value);
}

#[test]
fn no_loss_is_named_from_the_times_of_an_image_that_a_resync_has_replaced() {
    let mut world = World::healthy(policy());
    let copying = |world: &mut World, id: &str, newest: u64, started_ms: u64| {
        let (id, newest_complete, syncing) = (Some(id.into()), Some(newest), Some(newest + 1));
        let facts = MirrorFacts { images: vec![ImageFacts { id, newest_complete, syncing, ..world.image() }] };
        world.event(Event::MirrorRead { pair: PAIR, probe: 3, started_ms, facts });
        rpo(world)
    };
    let now_ms = world.now.boot_ms;
    assert!(copying(&mut world, "1083", 20, now_ms).open, "the first id that is read changes nothing");

    let second_copy = copying(&mut world, "2094", 22, now_ms);
    assert!(!second_copy.open && second_copy.value.contains("an empty image"), "{}", second_copy.value);

    copying(&mut world, "1083", 21, now_ms - 1);
    assert!(!copying(&mut world, "2094", 22, now_ms).open, "a late reading of the old image brings no time back");
    assert_eq!(world.records(|record| matches!(record, Record::ImageIdentified { .. })), 2);
    assert!(copying(&mut world, "2094", 23, now_ms).open, "two complete copies were seen");
}

#[test]
fn a_resync_that_only_a_step_has_seen_leaves_the_loss_unknown() {
    let mut world = World::failing_over(policy());
    let facts = MirrorFacts { images: vec![ImageFacts { id: Some("1083".into()), ..world.image() }] };
    world.event(Event::MirrorRead { pair: PAIR, probe: 3, started_ms: world.now.boot_ms, facts });
    world.play_until(Some(Step::Quiesce));
    let anew = ImageFacts { id: Some("2094".into()), newest_complete: Some(20), syncing: Some(21), ..world.image() };

    let finding = Finding::Mirror(MirrorFacts { images: vec![anew] });
    world.end(Step::Quiesce, 1, StepResult::Done { detail: "done".into(), finding });

    assert_eq!(world.run_state().points[0].source_time_ms, None);
}

#[test]
fn what_the_quiesce_found_last_is_what_a_promote_would_leave() {
    let mut world = World::failing_over(policy());
    world.play_until(Some(Step::Quiesce));
    let newer = ImageFacts { newest_complete: Some(12), source_time_ms: Some(1_800_000_005_000), ..world.image() };

    let finding = Finding::Mirror(MirrorFacts { images: vec![newer] });
    world.end(Step::Quiesce, 1, StepResult::Done { detail: "done".into(), finding });

    assert_eq!(world.run_state().points[0].snapshot, Some(12));
}

#[test]
fn a_copy_is_waited_for_only_while_the_storage_of_the_other_site_answers() {
    let quiesce = |sees: Sees| {
        let mut world = World::healthy(policy());
        world.sees = sees;
        world.run(20);
        world.force(None).expect("the loss is within the limit");
        world.second();
        world.confirm_fence();
        world.play_until(Some(Step::Quiesce));
        world.inputs().into_iter().find(|input| input.step == Step::Quiesce).expect("it was sent").other_storage_up
    };

    assert!(quiesce(Sees { ceph: Reading::Up, ..DEAD }));
    assert!(!quiesce(DEAD));
}

#[test]
fn no_switchover_promotes_a_copy_in_doubt() {
    let mut world = interrupted();
    world.reload(swapping());
    world.run(10);

    let refusal = world
        .command(OperatorCommand::Switchover { reason: "maintenance".into(), at_wall_ms: None, promote: false })
        .unwrap_err();

    assert!(refusal.why.contains("A copy in doubt"), "{refusal:?}");
}
