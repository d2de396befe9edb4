//! A switchover by promotion, and its return. Until the route switch starts, every failure is rolled back automatically
//! (S6, S7).

use crate::common::*;
use understudy_core::*;

/// The run has just begun.
fn commanded(kind: RunKind) -> World {
    let mut world = World::healthy(swapping());
    world.command(switchover()).expect("both sites are up");
    if kind.is_return() {
        world.play_until(None);
        world
            .command(OperatorCommand::Return { reason: "done".into(), copy_uploads: false })
            .expect("it was moved here");
    }
    assert_eq!(world.run_state().kind, kind);
    world
}

fn switchover() -> OperatorCommand {
    OperatorCommand::Switchover { reason: "maintenance".into(), at_wall_ms: None, promote: false }
}

/// Each step of both directions, with the roles before and after the run.
fn every_step() -> impl Iterator<Item = (RunKind, Step, [Role; 2])> {
    let ways = [
        (RunKind::SwitchoverByPromote, [Role::AtRemote, Role::AtLocal]),
        (RunKind::ReturnByPromote, [Role::AtLocal, Role::AtRemote]),
    ];
    ways.into_iter().flat_map(|(kind, roles)| {
        kind.steps(&swapping().pairs[0].plan).into_iter().map(move |step| (kind, step, roles.clone()))
    })
}

#[test]
fn a_restart_in_any_step_completes_the_move_without_a_page() {
    for (kind, step, [_, after]) in every_step() {
        let mut world = commanded(kind);
        world.play_until(Some(step));

        world.restart();
        world.run(3);
        world.play_until(None);

        assert_eq!((ending(&world), &world.durable().role), (Some(Ending::Succeeded), &after), "{kind:?} {step}");
        assert_eq!((world.pages(), world.violation()), (vec![], None), "{kind:?} {step}");
    }
}

#[test]
fn after_a_return_nexus_counts_as_down_only_when_it_is_read_so_again() {
    let mut world = commanded(RunKind::ReturnByPromote);
    (world.sees.web, world.standby) = (DOWN, Reading::Up);
    world.run(5);

    world.play_until(None);
    world.event(Event::Tick);
    let by_old_readings = (world.verdict(), world.pages());
    world.run(1);

    assert_eq!(by_old_readings, (Verdict::Suspect, vec![]));
    assert_eq!((world.verdict(), world.pages()), (Verdict::ServiceDown, vec![PageKind::ServiceDown]));
}

#[test]
fn nobody_is_asked_to_start_the_nexus_that_a_return_has_stopped() {
    let mut world = commanded(RunKind::ReturnByPromote);
    world.play_until(Some(Step::CleanPromote));
    (world.sees.web, world.standby) = (DOWN, DOWN);
    world.run(90);
    let moving = world.view().protection;

    world.fail(Step::CleanPromote, Failure::Permanent);
    world.play_until(Some(Step::RollBack));
    world.run(1);

    for protection in [moving, world.view().protection] {
        assert_eq!(
            (protection.state, protection.action),
            (ProtectionState::Down, Next::Wait { until: Until::RunEnds })
        );
    }
}

#[test]
fn both_alerts_name_the_rollback_of_a_return_once_it_is_stuck() {
    let mut world = commanded(RunKind::ReturnByPromote);
    world.play_until(Some(Step::CleanPromote));
    (world.sees.web, world.standby) = (DOWN, DOWN);
    world.fail(Step::CleanPromote, Failure::Permanent);
    world.play_until(Some(Step::RollBack));
    world.run(20);

    world.fail(Step::RollBack, Failure::Permanent);
    world.run(70);

    for problem in [Problem::Outage, Problem::StuckRun] {
        let text = world.view().alerts.iter().find(|alert| alert.problem() == problem).unwrap().full_text();
        assert!(text.contains("roll-back"), "{text}");
    }
    let stuck = |world: &World| world.view().alerts.into_iter().find(|alert| alert.problem() == Problem::StuckRun);
    let (before, Next::Run { offer }) = (stuck(&world), world.view().protection.action) else { panic!("no retry") };
    world.command(offer.order).expect("it is offered");
    world.run(2);
    assert_eq!(stuck(&world), before, "the retry has sent the alert again");
}

#[test]
fn a_failure_rolls_back_until_the_route_switch_and_waits_for_an_operator_afterwards() {
    for (kind, step, [before, _]) in every_step() {
        let mut world = commanded(kind);
        world.play_until(Some(step));

        world.fail(step, Failure::Permanent);

        if matches!(step, Step::Route(_) | Step::RouteCheck | Step::Report) {
            world.run(30);
            assert!(is_stuck(&world, step) && world.run_state().phase == Phase::Forward, "{kind:?} {step}");
            continue;
        }
        world.restart();
        world.play_until(None);
        // Nexus at this site never answers its probe in this world.
        let pages: Vec<PageKind> = world.pages().into_iter().filter(|kind| *kind != PageKind::StandbyDown).collect();
        assert_eq!(pages, [PageKind::Stuck, PageKind::Stopped], "{kind:?} {step}");
        let (run, why) = (world.run_state(), format!("{step} failed: it went wrong"));
        assert_eq!((ending(&world), &world.durable().role), (Some(Ending::Stopped { why }), &before));
        assert_eq!(run.is_done(Step::RollBack), run.was_begun(Step::Stop), "{kind:?} {step}");
        assert_eq!(world.violation(), None);
    }
}

#[test]
fn a_site_lost_during_the_move_is_failed_over_although_the_rollback_is_stuck() {
    let mut world = commanded(RunKind::SwitchoverByPromote);
    world.play_until(Some(Step::Demote));
    world.sees = DEAD;
    world.fail(Step::Demote, Failure::Permanent);
    world.play_until(Some(Step::RollBack));
    world.fail(Step::RollBack, Failure::Permanent);
    world.run(60);

    assert_eq!(world.request().map(|request| request.kind), Some(RunKind::Failover));
    assert_eq!(world.violation(), None);
}

#[test]
fn a_switchover_is_refused_if_the_settings_cannot_demote() {
    let mut world = World::healthy(policy());

    let refusal = world.command(switchover()).expect_err("nothing can be demoted");

    assert!(refusal.why.contains("fence.demote"), "{refusal:?}");
}

#[test]
fn a_site_whose_images_the_other_daemon_has_demoted_follows_the_route_and_is_not_sent_to_reprotect() {
    let mut world = commanded(RunKind::SwitchoverByPromote);
    world.play_until(None);

    for _ in 0..5 {
        world.event(Event::RouteRead { pair: PAIR, leads: Some(Site::Remote), targets: vec![], ttl_s: None });
        world.run(20);
    }

    let told = format!("{:?}", world.sent);
    assert!(told.contains("`understudy switchover") && !told.contains("reprotect"));
    world.command(switchover()).expect("it stands by");
}
