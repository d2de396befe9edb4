//! When alerts open and end, what they say, and what a silence holds back.

use understudy_core::*;

use crate::common::*;

fn open(world: &World, kind: AlertKind) -> Option<Alert> {
    world.durable().alerts.iter().find(|alert| alert.kind == kind).cloned()
}

fn outages_resolved(world: &World) -> usize {
    world.records(|record| matches!(record, Record::AlertResolved { kind: AlertKind::Outage, .. }))
}

#[test]
fn a_start_a_restart_and_single_failed_readings_open_no_alert() {
    for policy in [watched(), routed()] {
        let mut world = World::new(policy);
        world.standby = Reading::Up;

        for _ in 0..60 {
            world.sees = DEAD;
            world.second();
            world.sees = ALIVE;
            world.run(9);
        }
        world.restart();
        world.run(20);

        assert_eq!(world.records(|record| matches!(record, Record::Alerted { .. })), 0, "{:?}", world.durable().alerts);
    }
}

#[test]
fn an_outage_stays_the_same_alert_across_a_restart_and_ends_with_the_first_readings_after_one() {
    let mut world = World::healthy(watched());
    world.sees = DEAD;
    world.run(30);
    let before = open(&world, AlertKind::Outage).expect("it is down");

    world.restart();
    world.run(30);
    assert_eq!((open(&world, AlertKind::Outage), outages_resolved(&world)), (Some(before), 0));

    world.sees = ALIVE;
    world.restart();
    world.run(5);
    assert_eq!((open(&world, AlertKind::Outage), outages_resolved(&world)), (None, 1));
}

#[test]
fn an_unproven_site_outage_is_alerted_with_its_cause_and_next_command() {
    for (reason, words) in [(Reason::Unreachable, "no route to the host"), (Reason::LocalDns, "cannot be resolved")] {
        let (mut world, unknown) = (World::healthy(routed()), Reading::Unknown(reason));

        world.sees = Sees { web: unknown, api: unknown, ceph: unknown };
        world.run(20);

        let alert = open(&world, AlertKind::Outage).expect("users are not served");
        assert!(alert.cause.contains(words), "{alert:?}");
        assert_eq!((alert.command.as_str(), world.request()), ("understudy status nexus", None));
    }
}

#[test]
fn a_crash_loop_is_one_outage() {
    let mut world = World::healthy(watched());
    world.sees = DEAD;
    world.run(20);
    world.sees = ALIVE;
    world.second();

    for _ in 0..10 {
        world.sees = DEAD;
        world.run(20);
        world.sees = ALIVE;
        world.run(5);
    }

    assert!(open(&world, AlertKind::Outage).is_some_and(|alert| alert.cause.contains("keeps failing")));
    assert_eq!(outages_resolved(&world), 0);
}

#[test]
fn a_switchover_that_ends_before_the_probes_have_followed_it_is_no_outage() {
    let mut world = World::healthy(swapping());
    world
        .command(OperatorCommand::Switchover { reason: "work".into(), at_wall_ms: None, promote: false })
        .expect("all is up");
    world.play_until(Some(Step::Verify));
    (world.sees.web, world.standby) = (DOWN, DOWN);
    world.run(5);
    world.standby = Reading::Up;

    world.play_until(None);
    world.run(20);

    assert_eq!((open(&world, AlertKind::Outage), outages_resolved(&world), world.pages()), (None, 0, vec![]));
}

#[test]
fn a_stuck_run_is_an_alert_in_addition_to_the_outage() {
    let mut world = World::incomplete_failover(true);

    world.run(30);

    assert!(open(&world, AlertKind::Stuck).is_some() && open(&world, AlertKind::Outage).is_some());
}

#[test]
fn a_standby_that_would_not_serve_is_an_alert_and_is_named_in_the_request() {
    let mut world = World::healthy(routed());
    world.standby = Reading::Down(Reason::ServerError);
    world.run(20);
    assert!(open(&world, AlertKind::NotReady).is_some_and(|alert| alert.cause.contains("would not serve")));

    world.sees = DEAD;
    world.run(20);

    let obstacles = world.request().expect("the operator decides").obstacles;
    assert!(obstacles.len() == 1 && obstacles[0].contains("would not serve"), "{obstacles:?}");
    let protection = world.view().protection;
    assert!(protection.order.is_none() && protection.advice.is_some_and(|advice| advice.starts_with("Do not approve")));
}

#[test]
fn a_forced_switch_says_that_it_waits_for_its_standby_and_then_that_it_was_cancelled() {
    for is_down in [false, true] {
        let mut world = World::healthy(routed());
        world.standby = Reading::Down(Reason::ServerError);
        if is_down {
            world.sees = DEAD;
        }
        world.run(20);
        let advice = |world: &World| world.view().protection.advice.unwrap_or_default();

        world.force(None).expect("the operator decides");
        world.run(1);
        assert!(advice(&world).starts_with("The run cannot switch the route"), "{}", advice(&world));

        world.play_until(Some(Step::Verify));
        world.command(OperatorCommand::Abandon { run: world.run_state().id, reason: "no standby".into() }).unwrap();
        assert!(advice(&world).starts_with("Wait: the run was cancelled"), "{}", advice(&world));
    }
}

#[test]
fn a_silence_holds_an_outage_back_until_it_ends_and_survives_a_restart() {
    let mut world = World::healthy(watched());
    world.command(OperatorCommand::Silence { for_ms: 100_000, reason: "upgrade".into() }).expect("it has a length");
    world.sees = DEAD;
    world.run(30);
    world.restart();
    world.run(30);
    let is_sent = |world: &World| Outbox::<()>::default().sync_alerts("nexus", &world.durable().alerts, 0);
    assert_eq!((is_sent(&world), world.pages(), world.view().silence.is_some()), (false, vec![], true));

    world.run(45);

    assert_eq!((is_sent(&world), world.pages(), world.view().silence), (true, vec![PageKind::SiteDown], None));
}

#[test]
fn a_rejected_delivery_blocks_only_those_about_the_same_alert() {
    let [outage, stuck] = [AlertKind::Outage, AlertKind::Stuck].map(|kind| Alert::new(kind, 0, "cause", "command"));
    let mut outbox = Outbox::<()>::default();
    outbox.sync_alerts("nexus", [&outage, &stuck], 0);
    let first = outbox.next_delivery().expect("two wait").number;

    (0..3).for_each(|_| outbox.mark_rejected(first));

    assert_eq!(outbox.next_delivery().map(|letter| &letter.payload), Some(&Payload::Firing(stuck)));
    assert_eq!(outbox.drop_outdated(i64::MAX, |_| true), 0, "an open alert is never given up");
}
