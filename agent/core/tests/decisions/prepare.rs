//! What is done without approval, and when it is not: recovery points, and preparing Nexus on a clone (X3, X4).

use crate::common::*;
use understudy_core::*;

type Change = fn(&mut World);

#[test]
fn a_recovery_point_needs_storage_that_answers_and_write_permission() {
    let cases: [(&str, Change, bool); 6] = [
        ("all is well", |_| {}, true),
        ("a drill", |world| drop(world.command(OperatorCommand::Drill { reason: "friday".into() })), true),
        (
            "a reprotect",
            |world| {
                drop(world.command(OperatorCommand::Reprotect {
                    reason: "anew".into(),
                    set_aside: None,
                    copy_uploads: false,
                    accept_doubts: Vec::new(),
                }))
            },
            false,
        ),
        ("its storage is down", |world| world.sees.ceph = DOWN, false),
        ("no lease", |world| world.lease = false, false),
        ("observe", observe, false),
    ];
    for (case, change, taken) in cases {
        let mut world = World::with_a_point(cloning());
        world.event(Event::PointTaken { pair: PAIR, problem: None });

        change(&mut world);
        world.run(55);

        assert_eq!(points_taken(&world), usize::from(taken), "{case}");
    }
}

#[test]
fn recovery_points_neither_overlap_nor_come_early() {
    let mut world = World::with_a_point(cloning());
    world.run(70);
    assert_eq!(points_taken(&world), 0, "the first one is still being taken");

    for _ in 0..2 {
        world.event(Event::PointTaken { pair: PAIR, problem: Some("no pod".into()) });
        world.run(5);
    }

    assert_eq!((points_taken(&world), world.view().point_problem), (1, Some("no pod".into())));
}

#[test]
fn a_failed_point_of_the_former_image_does_not_count_for_a_new_one() {
    for ends_before_reload in [true, false] {
        let mut world = World::with_a_point(cloning());
        let fail = |world: &mut World| world.event(Event::PointTaken { pair: PAIR, problem: Some("no image".into()) });
        let mut policy = cloning();
        policy.pairs[0].images = vec!["rbd/new".into()];

        if ends_before_reload {
            fail(&mut world);
        }
        world.reload(policy);
        if !ends_before_reload {
            fail(&mut world);
        }

        assert_eq!(world.view().point_problem, None, "{ends_before_reload}");
    }
}

#[test]
fn only_our_own_snapshots_are_recovery_points() {
    let point = RecoveryPoint { taken_ms: 17 };

    assert_eq!(point.to_string(), "understudy-point-17");
    assert_eq!(RecoveryPoint::named("understudy-point-17"), Some(point));
    assert_eq!(["backup-17", "understudy-point--17", "understudy-point-"].map(RecoveryPoint::named), [None; 3]);
}

#[test]
fn nothing_is_prepared_in_observe_or_if_the_settings_say_so() {
    let unprepared: Change = |world| {
        let mut policy = cloning();
        policy.pairs[0].plan.clone.as_mut().expect("it clones").prepare = false;
        world.reload(policy);
    };
    for change in [observe, unprepared] {
        let mut world = World::with_a_point(cloning());
        change(&mut world);

        world.sees = DEAD;
        world.run(20);

        assert_eq!((world.verdict(), &world.durable().run), (Verdict::SiteDown, &None));
    }
}

#[test]
fn a_preparation_is_removed_when_the_suspicion_ends_and_does_not_restart() {
    let cases: [(Change, &str); 2] = [
        (observe, "the settings no longer ask for it"),
        (|world| world.sees = ALIVE, "nothing points to an outage any more"),
    ];
    for (change, why) in cases {
        let mut world = prepared();

        change(&mut world);
        world.run(4);

        assert_eq!(world.run_state().phase, Phase::RollingBack { why: why.into() });
        world.play_until(None);
        world.run(3);
        assert_eq!(world.durable().open_run(), None, "{why}");
    }
}

#[test]
fn a_preparation_outlasts_a_denial_for_as_long_as_the_outage() {
    let mut world = prepared();
    let request = world.request().expect("it is open").id;

    world.command(OperatorCommand::Deny { request, reason: "no".into(), for_ms: None }).expect("it is open");
    world.run(60);
    assert_eq!((world.request(), world.run_state().phase), (None, Phase::Forward));

    world.sees = ALIVE;
    world.run(4);
    assert!(matches!(world.run_state().phase, Phase::RollingBack { .. }));
}

#[test]
fn a_preparation_outlasts_a_broken_hold_down_by_one_hold_down() {
    let mut world = prepared();

    world.sees = Sees { api: DOWN, ..ALIVE };
    world.run(8);
    assert_eq!((world.view().hold, world.run_state().phase), (None, Phase::Forward));

    world.run(6);
    assert!(is_running(&world, Step::Discard));
}

#[test]
fn auto_takes_over_on_a_clone_and_requests_approval_for_a_promotion() {
    let [mut with, mut without] = [World::with_a_point, World::healthy].map(|world| world(with_mode(Mode::Auto)));

    for world in [&mut with, &mut without] {
        (world.sees, world.witness) = (DEAD, Says::Down);
        world.run(20);
    }

    assert!(matches!(with.run_state(), Run { kind: RunKind::Takeover, authority: Authority::Automatic { .. }, .. }));
    assert_eq!((without.request().map(|request| request.kind), without.writes()), (Some(RunKind::Failover), 0));
}

#[test]
fn the_possible_loss_is_that_of_the_point_which_was_cloned() {
    let mut world = World::with_a_point(cloning());
    let taken = |world: &World| world.view().points.iter().map(|point| point.source_time_ms).collect::<Vec<_>>();
    let known = world.point.expect("there is one").taken_ms;
    world.sees = DEAD;
    world.run(4);
    assert_eq!(taken(&world), [Some(known)]);

    // The step finds a point that no probe has read yet.
    world.point = Some(RecoveryPoint { taken_ms: known + 1000 });
    world.done(Step::Clone);
    assert_eq!(world.durable().point, world.point);

    world.point = Some(RecoveryPoint { taken_ms: known + 2000 });
    world.read_mirror();
    assert_eq!(taken(&world), [Some(known + 1000)]);
}

#[test]
fn a_clone_takes_no_writes_without_a_fence_proof() {
    let mut world = prepared();
    world.command(approve(world.request().expect("it is open").id)).expect("it is good");
    world.play_until(Some(Step::Fence));

    world.done(Step::Fence);
    world.run(5);

    assert!(!world.run_state().was_begun(Step::Release));
    assert_eq!(world.request().map(|request| request.request_kind), Some(RequestKind::Unfenced));
    let rechecks = world.records(|record| matches!(record, Record::Intent { step: Step::Recheck, .. }));
    assert_eq!(rechecks, 1, "nothing is checked again while an operator thinks");
}

#[test]
fn a_release_must_begin_at_once_unless_the_fence_is_confirmed() {
    let unconfirmed: Change = |world| world.done(Step::Fence);
    for (fence, within_ms) in [(unconfirmed, Some(4000)), (World::confirm_fence, None)] {
        let mut world = prepared();
        world.approve().expect("the request is good");
        world.play_until(Some(Step::Fence));

        fence(&mut world);

        let input = world.inputs().pop().expect("it goes on");
        assert_eq!((input.step, input.start_before_ms), (Step::Release, within_ms.map(|ms| world.now.boot_ms + ms)));
    }
}

#[test]
fn after_a_confirmed_fence_a_recovered_site_does_not_cancel_the_takeover() {
    let mut world = prepared();
    world.approve().expect("the request is good");
    world.play_until(Some(Step::Fence));
    world.lease = false;
    world.run(30);
    world.confirm_fence();

    world.sees = ALIVE;
    world.run(5);
    assert!(!world.run_state().was_begun(Step::Release));
    world.lease = true;
    world.play_until(None);

    assert_eq!(ending(&world), Some(Ending::Succeeded));
}

#[test]
fn an_external_route_switch_ends_the_preparation_before_the_role_follows() {
    let mut world = prepared();
    let read = |world: &mut World| {
        world.event(Event::RouteRead { pair: PAIR, leads: Some(Site::Local), targets: vec![], ttl_s: None })
    };
    read(&mut world);
    world.run(61);

    read(&mut world);
    assert!(is_running(&world, Step::Discard) && world.durable().role == Role::AtRemote);
    world.play_until(None);
    read(&mut world);

    assert_eq!((&world.durable().role, world.request()), (&Role::AtLocal, None));
}

/// The site is down, Nexus is ready on its clone, and approval is requested.
fn prepared() -> World {
    let mut world = World::with_a_point(cloning());
    world.sees = DEAD;
    world.run(20);
    world.play_until(Some(Step::Check));
    world.done(Step::Check);
    world
}

fn with_mode(mode: Mode) -> Policy {
    let mut policy = cloning();
    policy.pairs[0].mode = mode;
    policy
}

fn observe(world: &mut World) {
    world.reload(with_mode(Mode::Observe));
}

fn points_taken(world: &World) -> usize {
    world.sent.iter().filter(|sent| matches!(sent, Command::TakePoint { .. })).count()
}
