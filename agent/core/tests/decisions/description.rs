//! L5: the description of a pair is true, and its next command works.

use std::time::Duration;

use understudy_core::*;

use crate::common::*;

/// The seconds in which the probes of [`policy`] report a change, and an alert follows.
const SETTLED: u64 = 30;

fn protection(world: &World) -> Protection {
    world.view().protection
}

/// Gives the offered command, and ends each step that it starts. Returns whether there was one.
fn follow_next(world: &mut World) -> bool {
    let described = protection(world);
    let Some(order) = described.order else { return false };
    let requests = world.records(|record| matches!(record, Record::Requested { .. }));
    let is_approval = matches!(order, OperatorCommand::Approve { .. });
    let answer = world.command(order);
    assert!(answer.is_ok(), "{:?} is refused: {answer:?}", described.next);
    if is_approval {
        world.standby = Reading::Up;
        world.second();
        world.play_until(None);
        assert_eq!(world.records(|record| matches!(record, Record::Requested { .. })), requests, "it asked again");
    }
    true
}

#[test]
fn after_a_failover_users_are_served_and_no_return_to_a_dead_site_is_offered() {
    for policy in [cloning(), routed()] {
        let is_routed = policy.pairs[0].plan.purpose == Purpose::Route;
        let mut world = World::with_a_point(policy);
        (world.sees, world.standby) = (DEAD, if is_routed { Reading::Up } else { DOWN });
        world.run(SETTLED);

        assert!(follow_next(&mut world));
        world.second();

        let described = protection(&world);
        assert_eq!((world.durable().role.clone(), described.state), (Role::AtLocal, ProtectionState::Unprotected));
        assert!(described.order.is_none() && described.advice.is_some_and(|advice| advice.starts_with("Wait until")));
        assert_eq!(described.reasons.contains(&Concern::OldSiteNotFenced), !is_routed);
    }
}

#[test]
fn one_late_reading_keeps_the_start_of_the_outage_and_advises_no_force() {
    let mut world = down_and_asked();
    let since = protection(&world).outage.expect("it is down").since_wall_ms;
    let about_outage =
        |record: &Record| matches!(record, Record::Alerted { alert, .. } if alert.kind == AlertKind::Outage);
    let messages = world.records(about_outage);

    world.sees.api = Reading::Unknown(Reason::Late);
    world.second();
    world.sees = DEAD;
    for _ in 0..SETTLED {
        let described = protection(&world);
        assert_eq!(described.outage.map(|outage| outage.since_wall_ms), Some(since));
        assert!(!described.advice.unwrap_or_default().contains("--force"));
        world.second();
    }

    assert_eq!(world.request().map(|request| request.down_since_wall_ms()), Some(since));
    assert_eq!(world.records(about_outage), messages);
}

#[test]
fn a_denial_for_some_time_is_followed_by_a_new_request() {
    let mut world = down_and_asked();
    let request = world.request().expect("it is open").id;

    world
        .command(OperatorCommand::Deny { request, reason: "not yet".into(), for_ms: Some(40_000) })
        .expect("it is open");
    world.run(35);
    assert_eq!(world.request(), None);
    assert!(protection(&world).advice.is_some_and(|advice| advice.ends_with("asks again in 5 s")));

    world.run(10);
    assert!(world.request().is_some());
}

#[test]
fn the_request_in_status_has_the_loss_of_now() {
    let mut world = down_and_asked();
    let loss = |world: &World| match world.view().request.expect("it is open").bound {
        LossBound::AtMost(ms) => ms,
        LossBound::Infinite => panic!("the loss is unknown"),
    };
    let first = loss(&world);

    world.run(10);

    assert!(loss(&world) >= first + 10_000);
}

#[test]
fn a_request_ends_where_the_loss_would_pass_the_limit_and_asks_for_no_consent() {
    let mut policy = policy();
    let LossBound::AtMost(loss_ms) = down_and_asked().request().expect("it is open").bound else { panic!("unknown") };
    let pair = &mut policy.pairs[0];
    pair.approval_ttl = Duration::from_secs(900);
    pair.rpo_max = Duration::from_millis(loss_ms + 600_000);
    let mut world = World::healthy(policy);

    world.sees = DEAD;
    world.run(20);

    let request = world.request().expect("it is open");
    assert!(!request.needs_loss_consent && !request.approve_command().contains("--accept-loss"), "{request:?}");
    assert!(request.expires_ms - request.asked.boot_ms <= 600_000);
}

#[test]
fn a_failover_after_a_denial_uses_the_prepared_clone() {
    let mut world = World::with_a_point(cloning());
    world.sees = DEAD;
    world.run(20);
    let request = world.request().expect("it is open").id;
    world.command(OperatorCommand::Deny { request, reason: "no".into(), for_ms: None }).expect("it is open");
    world.run(20);
    let prepared = world.run_state().id.clone();

    let reason = "decided after all".to_owned();
    world
        .command(OperatorCommand::Failover {
            force: false,
            reason,
            accept_unfenced: None,
            accept_loss_ms: None,
            accept_doubts: Vec::new(),
        })
        .expect("gz is down");

    assert_eq!((world.run_state().kind, &world.run_state().id), (RunKind::Takeover, &prepared));
}

#[test]
fn a_clone_is_offered_again_when_a_denial_is_lifted() {
    let mut world = World::with_a_point(cloning());
    world.sees = DEAD;
    world.run(20);
    let request = world.request().expect("it is open").id;
    world.command(OperatorCommand::Deny { request, reason: "no".into(), for_ms: None }).expect("it is open");
    world.run(20);

    world.command(protection(&world).order.expect("it is offered")).expect("it is denied");
    world.run(5);

    assert_eq!(world.request().map(|request| request.kind), Some(RunKind::Takeover));
}

#[test]
fn nobody_is_told_to_wait_for_readings_that_stay_late() {
    let mut world = World::with_a_point(cloning());
    world.sees = DEAD;
    world.run(20);

    for second in 0..200 {
        world.sees.api = if second % 6 == 0 { Reading::Unknown(Reason::Late) } else { DOWN };
        world.second();
    }

    assert!(world.request().is_none());
    assert_eq!(protection(&world).action.act(), Some(&Act::CheckNetwork));
}

#[test]
fn a_switch_is_unprotected_as_soon_as_the_probe_of_its_standby_is_down() {
    let mut world = World::healthy(routed());
    world.standby = Reading::Up;
    world.run(SETTLED);
    assert_eq!(protection(&world).state, ProtectionState::Protected);

    world.standby = DOWN;
    world.run(3);

    assert_eq!(protection(&world).reasons.first(), Some(&Concern::StandbyDown));
}

#[test]
fn late_readings_that_count_as_flapping_advise_no_force_and_keep_the_prepared_clone() {
    let mut world = World::with_a_point(cloning());
    world.sees = DEAD;
    world.run(20);
    [Step::Clone, Step::Start, Step::Check].into_iter().for_each(|step| world.done(step));
    let prepared = world.run_state().id;

    for second in 0..50 {
        world.sees.api = if second < 30 && second % 6 == 0 { Reading::Unknown(Reason::Late) } else { DOWN };
        world.second();
        let described = protection(&world);
        assert!(!described.offers_force && !described.advice.unwrap_or_default().contains("--force"), "{second}");
    }

    assert_eq!(world.request(), None, "the gate stays closed while the probe counts as flapping");
    assert!(world.run_state().id == prepared && world.run_state().phase == Phase::Forward);
}

#[test]
fn a_failed_self_check_in_an_outage_is_named_instead_of_a_request() {
    let mut world = down_and_asked();

    world.fit = DOWN;
    world.run(5);

    assert!(protection(&world).advice.is_some_and(|advice| advice.contains("self-check")));
}
