//! Routing traffic to another site without moving data: the approval, the recheck, and the return.

use crate::common::*;
use understudy_core::*;

/// The active site is down, and approval is requested.
fn asked() -> World {
    let mut world = World::healthy(routed());
    world.sees = DEAD;
    world.run(20);
    world
}

/// Approves without accepting any extra risk.
fn approve_request(world: &mut World) {
    let request = world.request().expect("an operator is asked");
    assert!(!request.needs_loss_consent, "nothing can be lost");
    world.command(approve(request.id)).expect("a plain yes is enough");
}

#[test]
fn an_approval_routes_traffic_here_and_a_return_routes_it_back() {
    let mut world = asked();

    approve_request(&mut world);
    let steps: Vec<String> = world.run_state().steps.iter().map(|entry| entry.step.to_string()).collect();
    world.play_until(None);

    assert_eq!(steps, ["recheck", "verify", "route-0", "route-1", "route-check", "report"]);
    assert_eq!((ending(&world), world.durable().role.clone()), (Some(Ending::Succeeded), Role::AtLocal));

    world.sees = ALIVE;
    world.run(20);
    world
        .command(OperatorCommand::Return { reason: "A is repaired".into(), copy_uploads: false })
        .expect("users can be led back");
    let steps: Vec<String> = world.run_state().steps.iter().map(|entry| entry.step.to_string()).collect();
    world.play_until(None);

    assert_eq!(steps, ["verify", "route-0", "route-1", "route-check", "report"]);
    assert_eq!((ending(&world), world.durable().role.clone()), (Some(Ending::Succeeded), Role::AtRemote));
    assert_eq!(world.violation(), None);
}

#[test]
fn the_request_names_the_ttl_that_was_read_last() {
    let mut world = World::healthy(routed());
    world.event(Event::RouteRead { pair: PAIR, leads: Some(Site::Remote), targets: vec![], ttl_s: Some(86_400) });
    world.event(Event::RouteRead { pair: PAIR, leads: None, targets: vec![], ttl_s: None });

    world.sees = DEAD;
    world.run(20);

    assert_eq!(world.request().unwrap().route_ttl_s, Some(86_400));
}

#[test]
fn a_site_that_is_back_before_the_route_switch_keeps_its_traffic() {
    let mut world = asked();
    approve_request(&mut world);
    world.play_until(Some(Step::Verify));

    world.sees = ALIVE;
    world.run(5);
    world.done(Step::Verify);

    assert!(matches!(ending(&world), Some(Ending::Stopped { .. })), "{:?}", world.run_state().phase);
    assert_eq!(world.durable().role, Role::AtRemote);
    assert!(!world.run_state().was_begun(Step::Route(0)));
    assert_eq!(world.violation(), None);
}

#[test]
fn the_route_is_switched_only_on_recent_readings() {
    let mut world = asked();
    approve_request(&mut world);
    world.play_until(Some(Step::Verify));

    // Verify takes a long time, so the readings before it become old.
    world.run(30);
    world.done(Step::Verify);

    assert!(!world.run_state().was_begun(Step::Route(0)), "{:?}", world.run_state().steps);
    world.run(3);
    assert!(is_running(&world, Step::Route(0)), "{:?}", world.run_state().steps);
    assert_eq!(world.violation(), None);
}

#[test]
fn a_restart_during_the_route_switch_resumes_it() {
    let mut world = asked();
    approve_request(&mut world);
    world.play_until(Some(Step::Route(0)));

    world.restart();
    world.run(10);
    world.play_until(None);

    assert_eq!(ending(&world), Some(Ending::Succeeded));
    assert_eq!(world.violation(), None);
}

#[test]
fn what_moves_data_is_refused() {
    let mut world = World::healthy(routed());

    for command in [OperatorCommand::Drill { reason: "try".into() }, OperatorCommand::Stay { reason: "stay".into() }] {
        let refusal = world.command(command).expect_err("there is no data");

        assert!(refusal.why.contains("moves no data"), "{}", refusal.why);
    }
}

#[test]
fn the_checker_accepts_a_reroute_only_for_a_pair_without_data() {
    let mut world = asked();
    approve_request(&mut world);
    world.play_until(None);
    let journal = world.journal.clone();

    for (_, record) in &mut world.journal {
        if let Record::PolicyLoaded { policy } = record {
            std::sync::Arc::make_mut(policy).pairs[0].plan.purpose = Purpose::Failover;
        }
    }
    let violation = world.violation();
    world.journal = journal;

    assert!(format!("{violation:?}").contains("switches the route without moving the data"), "{violation:?}");
}

#[test]
fn a_route_that_is_pointed_back_to_the_dead_site_is_an_outage_at_its_next_reading() {
    let mut world = asked();
    approve_request(&mut world);
    world.play_until(None);
    world.standby = Reading::Up;
    let mut outage_after = |site| {
        world.event(Event::RouteRead { pair: PAIR, leads: Some(site), targets: vec![], ttl_s: None });
        world.run(10);
        world.durable().alert(Problem::Outage).is_some()
    };

    assert_eq!([Site::Local, Site::Remote, Site::Local].map(&mut outage_after), [false, true, false]);
    assert_eq!(world.durable().role, Role::AtLocal);
}

#[test]
fn the_report_of_a_return_waits_for_the_route_also_without_a_route_check() {
    let mut policy = routed();
    policy.pairs[0].plan.route_check = false;
    let mut world = World::failing_over(policy);
    world.play_until(None);
    world.sees = ALIVE;
    world.run(20);

    world.command(OperatorCommand::Return { reason: "repaired".into(), copy_uploads: false }).expect("it is up");

    assert!(is_running(&world, Step::Verify) && !is_running(&world, Step::Report));
}
