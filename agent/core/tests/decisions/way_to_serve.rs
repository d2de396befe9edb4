//! Damage, doubts, and the way out of each (L6).

use understudy_core::*;

use crate::causes::show;
use crate::common::*;

#[test]
fn a_doubt_keeps_the_prepared_nexus_and_only_its_own_name_accepts_it() {
    let mut world = prepared_with_a_doubt(cloning());
    let (run, request) = (world.run_state().id, world.request().expect("approval is requested"));
    assert_eq!((request.kind, &request.doubts), (RunKind::Takeover, &vec![doubt()]));
    assert!(next(&world).0.ends_with("--accept-doubt sample-1"), "{:?}", next(&world));

    for names in [&[][..], &["sample-2"], &["sample-1", "login"]] {
        let mut approval = request.approval();
        let OperatorCommand::Approve { accept_doubts, .. } = &mut approval else { panic!("{approval:?}") };
        *accept_doubts = names.iter().map(|name| (*name).to_owned()).collect();
        world.command(approval).expect_err("it does not name exactly that doubt");
    }
    world.force(None).expect_err("force accepts no doubt");
    type_next(&mut world);
    world.play_until(None);

    assert_eq!((world.run_state().id, &world.durable().role), (run, &Role::AtLocal));
    assert_eq!(world.run_state().accepted_doubts, [AcceptedDoubt { doubt: doubt(), by: "anna".into() }]);
    let verify = world.inputs().into_iter().find(|input| input.step == Step::Verify).unwrap();
    assert_eq!(verify.accepted_doubts, ["sample-1"]);
}

#[test]
fn auto_accepts_no_doubt() {
    let mut policy = cloning();
    policy.pairs[0].mode = Mode::Auto;
    let mut world = outage(policy);
    world.witness = Says::Down;
    world.play_until(Some(Step::Check));

    find_doubt(&mut world, Step::Check);
    world.run(30);

    assert!(!world.run_state().was_begun(Step::Release) && !world.run_state().has_ended());
    assert!(next(&world).0.ends_with("--accept-doubt sample-1"), "{:?}", next(&world));
}

#[test]
fn an_approval_before_the_check_does_not_cover_its_doubt() {
    let mut world = outage(cloning());
    type_next(&mut world);
    world.play_until(Some(Step::Check));

    find_doubt(&mut world, Step::Check);
    world.run(5);
    assert!(is_stuck(&world, Step::Check) && !world.run_state().was_begun(Step::Release));
    world.restart();
    world.run(20);
    assert_eq!(next(&world).0, format!("understudy retry {} check --accept-doubt sample-1", world.run_state().id));
}

#[test]
fn a_doubt_after_a_promotion_is_accepted_by_next_and_damage_offers_no_retry() {
    let mut world = World::witnessed(Step::Verify);
    find_doubt(&mut world, Step::Verify);
    assert!(world.inputs().iter().all(|input| !matches!(input.step, Step::Route(_))));
    type_next(&mut world);
    world.play_until(None);
    assert_eq!(world.durable().role, Role::AtLocal);

    let mut world = World::witnessed(Step::Verify);
    world.fail(Step::Verify, Failure::Damaged);
    let protection = world.view().protection;
    assert_eq!(protection.order, None);
    assert!(protection.advice.is_some_and(|advice| advice.contains("until the data is repaired")));
}

#[test]
fn a_doubt_does_not_cancel_a_restore_and_fails_a_drill() {
    let mut world = World::with_points(cloning(), &[60, 1]);
    world.command(restore(world.points[0], Some(86_400_000))).expect("the loss is accepted");
    world.play_until(Some(Step::Check));
    find_doubt(&mut world, Step::Check);
    world.second();
    type_next(&mut world);
    world.play_until(None);
    assert_eq!(ending(&world), Some(Ending::Succeeded));

    world.run(5);
    world.command(OperatorCommand::Drill { reason: "test".into() }).expect("the pair is healthy");
    world.play_until(Some(Step::Check));
    find_doubt(&mut world, Step::Check);
    world.play_until(None);
    assert!(matches!(ending(&world), Some(Ending::Stopped { .. })));
}

#[test]
fn a_promotion_says_why_it_is_offered_and_is_not_offered_if_nexus_would_not_start_on_it() {
    let mut world = outage(cloning());
    world.fail(Step::Clone, Failure::Permanent);
    clean_up(&mut world);
    let why = world.request().and_then(|request| request.why_this_way).expect("a promotion is offered");
    assert!(why.contains("failed at clone: it went wrong"), "{why}");

    let mut world = outage(cloning());
    world.play_until(Some(Step::Start));
    world.note(Step::Start, note::NOT_READY.key(), "true");
    world.fail(Step::Start, Failure::Permanent);
    clean_up(&mut world);
    assert_eq!(world.request(), None);
    type_next(&mut world);
    world.run(20);
    assert_eq!(world.request().map(|request| request.kind), Some(RunKind::Takeover));

    world.play_until(Some(Step::Start));
    world.note(Step::Start, note::NOT_READY.key(), "true");
    world.fail(Step::Start, Failure::Permanent);
    clean_up(&mut world);
    assert_eq!(world.request().map(|request| request.kind), Some(RunKind::Failover), "`next:` must not loop");
}

#[test]
fn a_pause_that_keeps_nexus_stopped_is_named() {
    let mut world = interrupted_restore();
    world.command(OperatorCommand::Pause { for_ms: None, reason: "test".into() }).expect("it is not paused");

    world.sees = Sees { web: DOWN, ..ALIVE };
    world.run(60);

    assert_eq!(next(&world).1, OperatorCommand::Resume);
}

#[test]
fn what_production_has_lost_counts_right_after_a_run_too() {
    let mut world = World::with_points(cloning(), &[60, 1]);
    world.command(OperatorCommand::Drill { reason: "test".into() }).expect("the pair is healthy");
    world.play_until(None);
    let broken = ["error: nexus artifacts: a.jar is missing", "error: restore: a PVC is in the way"].map(String::from);

    let checks = vec![
        crate::common::failed_check(&broken[0], Some(understudy_core::CheckFault::LostByProduction)),
        crate::common::failed_check(&broken[1], None),
    ];
    world.event(Event::Tried { pair: PAIR, risks: Vec::new(), broken: checks });

    assert_eq!(world.view().broken, broken[..1]);
}

#[test]
fn a_marked_copy_is_never_promoted_however_old_the_recovery_point_is() {
    let mut world = World::with_points(cloning(), &[120, 60]);
    read(&mut world, VolumeState::Overwritten { image: "rbd/data".into() });

    world.sees = DEAD;
    world.run(20);

    assert_eq!(world.request().map(|request| request.kind), Some(RunKind::Takeover));
    world.fail(Step::Clone, Failure::Permanent);
    clean_up(&mut world);
    assert_eq!(world.request(), None);
}

#[test]
fn a_fault_right_after_a_restart_by_the_daemon_gets_its_remedy() {
    let mut world = interrupted_restore();
    world.restart();
    world.sees = Sees { web: DOWN, ..ALIVE };
    for _ in 0..60 {
        read(&mut world, VolumeState::Mirrored);
        world.play_until(None);
        world.second();
    }
    assert!(world.view().protection.action.act().is_none(), "it waits for the start");

    show(&mut world, &HealthReading { logged: Some(LoggedFault::OutOfHeap), ..HealthReading::default() }, 5);

    assert_eq!(world.view().protection.action.act(), Some(&Act::RaiseMemory { site: Site::Remote }));
}

#[test]
fn a_stuck_start_of_nexus_gets_the_remedy_of_its_known_cause_before_the_retry() {
    let mut restoring = World::with_points(cloning(), &[60, 1]);
    restoring.command(restore(restoring.points[0], Some(86_400_000))).expect("the loss is accepted");
    let mut restarting = interrupted_restore();
    restarting.restart();
    restarting.sees = Sees { web: DOWN, ..ALIVE };
    for _ in 0..60 {
        if restarting.run_state().kind != RunKind::Restart {
            read(&mut restarting, VolumeState::Mirrored);
            restarting.play_until(Some(Step::StartUp));
            restarting.second();
        }
    }

    for (mut world, kind) in [(restoring, RunKind::Restore), (restarting, RunKind::Restart)] {
        world.play_until(Some(Step::StartUp));
        assert_eq!(world.run_state().kind, kind);
        world.sees.web = DOWN;
        world.fail(Step::StartUp, Failure::Permanent);
        let warns_of_skip = |text: &str| text.contains("understudy skip") && text.contains("may delete restored files");
        let without_cause = world.view().protection.advice.unwrap_or_default();
        assert!(warns_of_skip(&without_cause), "{without_cause}");
        show(&mut world, &HealthReading { works_only_inside: true, ..HealthReading::default() }, 70);

        let Protection { action, next, advice, .. } = world.view().protection;
        let advice = advice.unwrap_or_default();
        assert!(advice.contains("is repaired, run `understudy retry") && warns_of_skip(&advice), "{advice}");
        assert_eq!(action.act(), Some(&Act::RepairIngress { site: Site::Remote }), "{kind:?}");
        assert!(matches!(action.offer().map(|offer| &offer.order), Some(OperatorCommand::Retry { .. })), "{action:?}");
        assert_eq!(next.as_deref(), Some("understudy status nexus --verbose"), "scripts read that line");
    }
}

#[test]
fn nexus_is_started_again_when_its_site_answers_unless_its_image_has_a_mark() {
    for is_marked in [false, true] {
        let mut world = interrupted_restore();
        world.restart();

        world.sees = Sees { web: DOWN, ..ALIVE };
        for _ in 0..60 {
            let image = "rbd/data".into();
            read(&mut world, if is_marked { VolumeState::Overwritten { image } } else { VolumeState::Mirrored });
            let running = world.durable().open_run().and_then(|run| run.running().next()).map(|(step, ..)| step);
            running.into_iter().for_each(|step| world.done(step));
            world.second();
        }

        let starts =
            world.inputs().into_iter().filter(|input| input.step == Step::StartUp && input.kind == RunKind::Restart);
        assert_eq!(starts.count(), usize::from(!is_marked));
        if is_marked {
            assert!(next(&world).0.starts_with(&format!("understudy restore nexus {}", world.points[0])));
            type_next(&mut world);
        }
    }
}

/// An outage has ended a restore that had stopped Nexus.
fn interrupted_restore() -> World {
    let mut world = World::with_points(cloning(), &[60, 1]);
    world.command(restore(world.points[0], Some(86_400_000))).expect("the loss is accepted");
    world.play_until(Some(Step::ShutDown));
    world.note(Step::ShutDown, note::DELETED.key(), "Nexus");
    world.play_until(Some(Step::Overwrite));
    world.sees = DEAD;
    world.run(40);
    assert_eq!(world.run_state().kind, RunKind::Takeover);
    world
}

fn doubt() -> Doubt {
    Doubt { name: "sample-1".into(), text: "raw/a.jar is missing".into() }
}

fn outage(policy: Policy) -> World {
    let mut world = World::with_points(policy, &[60, 1]);
    world.sees = DEAD;
    world.run(20);
    world
}

fn prepared_with_a_doubt(policy: Policy) -> World {
    let mut world = outage(policy);
    world.play_until(Some(Step::Check));
    find_doubt(&mut world, Step::Check);
    world.run(2);
    world
}

fn find_doubt(world: &mut World, step: Step) {
    world.end(step, world.status(step).attempt(), StepResult::Doubted { detail: String::new(), doubts: vec![doubt()] });
}

#[test]
fn after_a_deletion_next_leads_to_the_newest_held_point() {
    let mut world = World::with_points(cloning(), &[120, 60, 1]);
    (world.is_gone, world.sees.web) = (true, DOWN);
    world.run(120);
    read(&mut world, VolumeState::Absent);

    assert!(world.durable().alert(Problem::MissingCopy).is_some());
    assert!(world.view().history.unwrap().points.iter().all(|point| point.held_only));
    assert!(world.command(restore(world.points[0], Some(ANY_LOSS))).is_err_and(|no| no.why.contains("inspect")));
    type_next(&mut world);

    assert_eq!(world.run_state().noted(Step::Clone, &note::HELD_POINT), world.point);
}

#[test]
fn a_copy_that_is_gone_beside_a_working_nexus_is_made_again_and_nothing_is_offered_without_a_point() {
    let mut world = World::healthy(cloning());
    world.is_gone = true;
    world.run(5);
    assert_eq!(next(&world).0, "understudy reprotect nexus --wait");

    read(&mut world, VolumeState::Other { image: Some("rbd/empty".into()) });
    assert_eq!(world.view().protection.order, None, "GitOps may have installed an empty Nexus");

    world.sees.web = DOWN;
    world.run(30);
    read(&mut world, VolumeState::Absent);

    assert!(world.view().protection.advice.unwrap().contains("no recovery point"));
    assert!(world.force(Some(ANY_LOSS)).is_err_and(|no| no.why.contains("no copy")));
}

#[test]
fn a_run_that_is_stuck_without_its_image_is_to_be_abandoned() {
    let mut world = World::with_points(cloning(), &[120, 60, 1]);
    world.command(restore(world.points[1], Some(24 * 3_600_000))).unwrap();
    world.play_until(Some(Step::Overwrite));
    world.is_gone = true;
    world.run(2);
    world.fail(Step::Overwrite, Failure::Permanent);

    assert!(next(&world).0.starts_with("understudy abandon"), "{:?}", next(&world));
}

/// Ends the removal of a clone.
pub fn clean_up(world: &mut World) {
    world.run(world.policy.pairs[0].plan.lease_margin.as_secs() + 1);
    world.done(Step::Discard);
    world.run(2);
}

fn read(world: &mut World, volume: VolumeState) {
    let sites = SitesReading {
        local: SiteReading { volume: VolumeState::Absent, nexus: Writes::NoAnswer, ..SiteReading::default() },
        remote: SiteReading { volume, nexus: Writes::NoAnswer, ..SiteReading::default() },
        route: Routed::There,
        is_route_unanimous: true,
        ..SitesReading::default()
    };
    world.event(Event::SitesRead { pair: PAIR, started_ms: world.now.boot_ms, sites: Box::new(sites), ttl_s: None });
}

fn next(world: &World) -> (String, OperatorCommand) {
    let protection = world.view().protection;
    protection.next.clone().zip(protection.order.clone()).unwrap_or_else(|| panic!("{protection:?}"))
}

fn type_next(world: &mut World) {
    world.command(next(world).1).expect("it was offered");
}
