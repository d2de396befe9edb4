//! A takeover on a clone: the preparation, the approval, drills, and the return (X3, X4).

use understudy_core::*;

use crate::common::*;

/// The active site is down, and approval is requested.
fn asked() -> World {
    let mut world = World::with_a_point(cloning());
    world.sees = DEAD;
    world.run(4);
    world.play_until(Some(Step::Clone));
    world
}

fn begun(world: &World) -> Vec<Step> {
    let intents = world.journal.iter().filter_map(|(_, record)| match record {
        Record::Intent { step, .. } => Some(*step),
        _ => None,
    });
    intents.collect()
}

/// The prepared steps have ended, and nothing more is under way.
fn prepare(world: &mut World) {
    for step in [Step::Clone, Step::Start, Step::Check] {
        world.done(step);
    }
}

#[test]
fn nexus_is_prepared_during_the_hold_down_and_nothing_follows_without_approval() {
    let mut world = asked();
    assert!(world.request().is_none(), "the hold-down is not over");

    prepare(&mut world);
    world.run(30);

    assert_eq!(begun(&world), [Step::Clone, Step::Start, Step::Check]);
    let request = world.request().expect("a human is asked");
    assert_eq!((request.kind, request.ready_since_wall_ms.is_some()), (RunKind::Takeover, true));
}

#[test]
fn after_approval_the_same_run_continues_with_a_recheck_and_a_fence() {
    let mut world = asked();
    prepare(&mut world);
    world.run(12);
    let prepared = world.run_state().id;

    world.approve().expect("the request is good");
    world.play_until(Some(Step::Fence));
    world.run(3);
    world.play_until(None);

    assert_eq!((world.run_state().id, &world.durable().role), (prepared, &Role::AtLocal));
    let steps = begun(&world);
    let place = |step| steps.iter().rposition(|begun| *begun == step).expect("it was begun");
    assert!(
        place(Step::Fence) < place(Step::Recheck),
        "the fence took a while, so that A is looked at again: {steps:?}"
    );
    assert!(place(Step::Recheck) < place(Step::Release) && place(Step::Release) < place(Step::Route(0)));
    assert!(!steps.contains(&Step::Promote));
}

#[test]
fn an_early_approval_waits_until_nexus_is_ready() {
    let mut world = asked();
    world.run(12);

    world.approve().expect("the request is good");
    world.run(5);

    assert_eq!(begun(&world), [Step::Clone]);
    world.play_until(None);
    assert_eq!(world.durable().role, Role::AtLocal);
}

#[test]
fn a_false_alarm_leaves_nothing_and_sends_no_page() {
    let mut world = asked();
    prepare(&mut world);

    world.sees = ALIVE;
    world.run(10);
    world.play_until(None);

    assert!(matches!(world.run_state().phase, Phase::Ended { ending: Ending::Stopped { .. }, .. }));
    assert_eq!(begun(&world).last(), Some(&Step::Discard));
    assert_eq!((world.pages(), &world.durable().role), (vec![], &Role::AtRemote));
}

#[test]
fn a_failed_preparation_is_removed_and_a_promotion_is_requested() {
    let mut world = asked();
    world.done(Step::Clone);
    world.fail(Step::Start, Failure::Permanent);
    world.run(10);
    world.play_until(Some(Step::Start));
    world.run(12);

    assert_eq!(world.request().expect("a human is asked").kind, RunKind::Failover);
    assert_eq!(begun(&world), [Step::Clone, Step::Start, Step::Discard]);
}

#[test]
fn once_the_clone_takes_writes_a_site_that_returns_stops_nothing() {
    let mut world = asked();
    prepare(&mut world);
    world.run(12);
    world.approve().expect("the request is good");
    world.play_until(Some(Step::Release));
    world.done(Step::Release);

    world.sees = ALIVE;
    world.run(10);
    world.play_until(None);

    assert_eq!(world.durable().role, Role::AtLocal);
    assert!(world.pages().contains(&PageKind::OldPrimaryReturned));
}

#[test]
fn a_drill_cleans_up_and_ends_at_once_when_an_outage_is_suspected() {
    let drill = || OperatorCommand::Drill { reason: "friday".into() };
    let refusal = World::healthy(cloning()).command(drill()).expect_err("there is no recovery point");
    assert!(refusal.to_string().contains("there is no recovery point"), "{refusal}");

    let mut world = World::with_a_point(cloning());
    world.command(drill()).expect("all is well");
    world.play_until(None);
    assert_eq!(begun(&world), [Step::Clone, Step::Start, Step::Check, Step::Discard, Step::Report]);
    assert!(world.durable().drill.is_some() && world.durable().role == Role::AtRemote);

    let mut world = World::with_a_point(cloning());
    world.command(drill()).expect("all is well");
    world.second();
    world.sees = DEAD;
    world.run(4);
    assert!(matches!(world.run_state().phase, Phase::RollingBack { .. }));
}

#[test]
fn return_and_stay_work_after_a_clone_but_not_after_a_promote() {
    let mut world = asked();
    prepare(&mut world);
    world.run(12);
    world.approve().expect("the request is good");
    world.play_until(None);
    world.sees = ALIVE;
    world.run(5);

    world
        .command(OperatorCommand::Return { reason: "A is back".into(), copy_uploads: true })
        .expect("the service runs on a clone");
    assert!(Notes::of(&world.run_state().notes).has(Step::Survey, &note::COPY_UPLOADS));
    world.play_until(None);

    assert_eq!(world.durable().role, Role::AtRemote);
    let mut promoted = World::failing_over(policy());
    promoted.play_until(None);
    for command in [
        OperatorCommand::Return { reason: "back".into(), copy_uploads: false },
        OperatorCommand::Stay { reason: "here".into() },
    ] {
        promoted.command(command).expect_err("nothing leads back from a promote");
    }
}

#[test]
fn the_pool_that_nexus_uses_is_watched_after_a_takeover() {
    let mut world = asked();
    let has_alert = |world: &mut World, free_bytes| {
        let pool = PoolSpace { site: Site::Local, free_bytes, total_bytes: 100, keep_free_percent: 15 };
        world.event(Event::PoolRead { pair: PAIR, pool });
        world.run(1);
        world.durable().alerts.iter().any(|alert| alert.kind == AlertKind::PoolSpace)
    };
    assert!(!has_alert(&mut world, 14), "Nexus does not use it yet");
    prepare(&mut world);
    world.run(12);
    world.approve().expect("the request is good");
    world.play_until(None);
    world.sees = ALIVE;

    assert_eq!([14, 15].map(|free_bytes| has_alert(&mut world, free_bytes)), [true, false]);
}

#[test]
fn a_point_is_taken_each_minute_while_healthy_and_none_in_observe() {
    let taken = |world: &World| world.sent.iter().filter(|sent| matches!(sent, Command::TakePoint { .. })).count();
    let mut world = World::with_a_point(cloning());
    for _ in 0..3 {
        world.event(Event::PointTaken { pair: PAIR, problem: None });
        world.run(60);
    }
    assert_eq!(taken(&world), 3);

    let mut observing = cloning();
    observing.pairs[0].mode = Mode::Observe;
    let mut world = World::with_a_point(observing);
    world.run(100);
    assert_eq!(taken(&world), 0);
}

/// An operator has accepted the unconfirmed fence, and the release has started.
fn releasing_unfenced() -> World {
    let mut world = asked();
    prepare(&mut world);
    world.run(12);
    world.approve().expect("the request is good");
    world.play_until(Some(Step::Fence));
    world.fail(Step::Fence, Failure::Permanent);
    world.run(3);
    assert!(is_running(&world, Step::Release));
    world
}

#[test]
fn a_retried_release_needs_a_new_fence() {
    let mut world = releasing_unfenced();
    world.fail(Step::Release, Failure::Transient);
    world.sees = ALIVE;
    world.run(10);

    assert!(is_running(&world, Step::Fence) && !is_running(&world, Step::Release));
    world.confirm_fence();
    world.play_until(None);
    assert_eq!(world.durable().role, Role::AtLocal);
}

#[test]
fn a_release_needs_an_operator_if_the_site_is_back_and_refuses_its_fence() {
    let mut world = releasing_unfenced();
    world.restart();
    world.sees = ALIVE;
    world.run(10);

    assert!(is_running(&world, Step::Fence), "what was under way is not simply sent again");
    world.fail(Step::Fence, Failure::Permanent);

    assert!(is_stuck(&world, Step::Release) && world.pages().contains(&PageKind::Stuck));
}

/// The active site is up, an operator has started a switchover, and the fence has ended.
fn switching_over(confirmed: bool) -> World {
    let mut world = World::with_a_point(cloning());
    world
        .command(OperatorCommand::Switchover { reason: "maintenance".into(), at_wall_ms: None, promote: false })
        .expect("A is up");
    assert!(is_running(&world, Step::Fence) && matches!(world.durable().role, Role::Moving { .. }));
    if confirmed {
        world.confirm_fence()
    } else {
        world.done(Step::Fence)
    }
    world.second();
    world
}

#[test]
fn a_switchover_uses_a_last_recovery_point_and_can_return() {
    let mut world = switching_over(true);

    world.play_until(None);

    let steps = begun(&world);
    assert_eq!(steps[..4], [Step::Fence, Step::LastPoint, Step::Clone, Step::Start]);
    assert!(!steps.contains(&Step::Recheck), "nothing rests on an outage");
    assert_eq!((&world.durable().role, world.durable().runs_on_a_clone()), (&Role::AtLocal, true));
    world.run(30);
    assert!(!world.pages().contains(&PageKind::OldPrimaryReturned), "A is up, as everybody knows");
    world.command(OperatorCommand::Return { reason: "done".into(), copy_uploads: false }).expect("it runs on a clone");
}

#[test]
fn a_service_that_cannot_be_made_read_only_is_not_moved() {
    let mut world = switching_over(false);

    world.play_until(None);

    assert_eq!(begun(&world), [Step::Fence, Step::Unfence]);
    assert_eq!(world.durable().role, Role::AtRemote);
}

#[test]
fn a_planned_switchover_begins_at_its_time_once_and_may_be_dropped() {
    let mut world = World::with_a_point(cloning());
    let at = |world: &World, seconds: i64| Some(world.now.wall_ms + seconds * 1000);
    let command = |at_wall_ms| OperatorCommand::Switchover { reason: "tonight".into(), at_wall_ms, promote: false };
    assert!(world.command(command(at(&world, -1))).is_err(), "that time is over");
    world.command(command(at(&world, 20))).expect("A is up");
    world.command(OperatorCommand::CancelSwitchover { reason: "not tonight".into() }).expect("one is planned");
    world.run(30);
    assert_eq!((begun(&world).len(), &world.durable().planned), (0, &None));

    world.command(command(at(&world, 20))).expect("A is up");
    world.run(15);
    world.restart();
    assert!(begun(&world).is_empty() && world.view().planned.is_some());
    world.run(30);

    assert_eq!(begun(&world), [Step::Fence]);
    assert!(world.durable().planned.is_none());
}

#[test]
fn a_planned_switchover_from_a_site_that_is_down_is_reported_and_not_started() {
    let mut world = World::with_a_point(cloning());
    let at_wall_ms = Some(world.now.wall_ms + 10_000);
    world
        .command(OperatorCommand::Switchover { reason: "tonight".into(), at_wall_ms, promote: false })
        .expect("A is up");
    world.sees = DEAD;

    world.run(75);

    assert!(!begun(&world).contains(&Step::Fence) && world.durable().planned.is_none());
    assert!(world.pages().contains(&PageKind::Warning));
}

#[test]
fn reprotect_needs_another_active_site_and_consent_to_touch_the_image() {
    let mut world = World::with_a_point(cloning());
    let command = |image: Option<&str>| OperatorCommand::Reprotect {
        copy_uploads: false,
        reason: "for good".into(),
        set_aside: image.map(Into::into),
        accept_doubts: Vec::new(),
    };
    world.command(command(None)).expect("A is active");
    world.fail(Step::Survey, Failure::Permanent);
    world.run(5);
    assert_eq!(begun(&world), [Step::Survey]);
    assert!(matches!(ending(&world), Some(Ending::Stopped { .. })));

    world.command(command(Some("p/old"))).expect("A is active");
    assert_eq!(world.inputs().last().map(|input| input.notes["survey/set-aside"].clone()), Some("p/old".into()));
    world.play_until(None);

    let steps = begun(&world);
    assert_eq!(steps[1..], [Step::Survey, Step::Carry, Step::Clear, Step::Copy, Step::Report]);
    assert_eq!((&world.durable().role, world.durable().point), (&Role::AtRemote, None));

    let mut here = switching_over(true);
    here.play_until(None);
    assert!(here.command(command(None)).is_err(), "this site is active");
}

#[test]
fn a_recovery_point_with_a_damaged_database_gives_way_to_an_older_one() {
    let mut world = asked();
    world.done(Step::Clone);
    let point = "understudy-point-5";
    world.note(Step::Start, "damaged", point);
    world.fail(Step::Start, Failure::Permanent);
    world.run(10);
    world.play_until(Some(Step::Clone));
    world.run(12);

    let again = world.inputs().into_iter().rfind(|input| input.step == Step::Clone).expect("it is tried again");
    assert_eq!((again.notes.get("clone/older-than").map(String::as_str), again.attempt), (Some(point), 1));
    assert_eq!(world.request().map(|request| request.kind), Some(RunKind::Takeover));
    prepare(&mut world);
    world.approve().expect("the request is good");
    world.play_until(None);
    assert_eq!(world.durable().role, Role::AtLocal);
}

#[test]
fn a_last_recovery_point_that_fails_lets_the_old_site_take_uploads_again() {
    let mut world = switching_over(true);

    world.fail(Step::LastPoint, Failure::Permanent);
    world.play_until(None);

    assert_eq!(begun(&world), [Step::Fence, Step::LastPoint, Step::Unfence]);
    assert_eq!(world.durable().role, Role::AtRemote);
}
