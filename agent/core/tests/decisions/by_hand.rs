//! People act by hand and restore old state. The sites outrank the journal (X9).

use understudy_core::*;

use self::simulation::Simulation;
use self::sites::{Act, Nexus};
use crate::common::*;

mod random;
mod simulation;
mod sites;
mod steps;

/// What the runbook's "Fail over without the daemon" does, and an upload afterwards.
const PUBLISH: [Act; 4] =
    [Act::Publish, Act::SetNexus(Site::Local, Nexus::Writable), Act::Route(Site::Local), Act::Upload];

const FAIL_BACK: [Act; 3] = [Act::SetNexus(Site::Remote, Nexus::Writable), Act::Route(Site::Remote), Act::Upload];

#[test]
fn a_clone_that_was_published_by_hand_is_adopted_and_returned() {
    for mark in [Some(ImageMark::Prepared), None] {
        let mut simulation = prepared();
        simulation.is_running = false;
        simulation.sites.clone.iter_mut().for_each(|clone| clone.mark = mark);
        simulation.act(&PUBLISH);

        simulation.start(simulation.backup());
        simulation.run(5);

        assert_eq!((simulation.role(), simulation.world.request()), (Role::AtLocal, None));
        assert_old_site_is_fenced_and_return_works(&mut simulation);
    }
}

#[test]
fn every_earlier_state_of_the_daemon_finds_the_clone_that_serves() {
    let records = taken_over().backup().len();
    for kept in 1..records {
        let mut simulation = taken_over();
        simulation.act(&[Act::Reachable(false)]);

        simulation.start(simulation.backup()[..kept].to_vec());
        simulation.run(40);

        assert_eq!(simulation.role(), Role::AtLocal, "with {kept} records");
        assert_old_site_is_fenced_and_return_works(&mut simulation);
    }
}

#[test]
fn a_clone_that_has_served_is_kept_when_the_old_site_comes_back_first() {
    let mut simulation = prepared();
    simulation.is_running = false;
    simulation.act(&PUBLISH);
    simulation.act(&[Act::Reachable(true), Act::SetNexus(Site::Local, Nexus::Stopped), Act::Route(Site::Remote)]);

    simulation.start(simulation.backup());
    simulation.run(40);

    assert_eq!((simulation.role(), simulation.world.durable().open_run()), (Role::AtRemote, None));
    let alert = simulation.alert(AlertKind::NotReady).expect("no failover can start");
    assert!(simulation.sites.clone.is_some() && alert.command == "understudy declare nexus remote", "{alert:?}");
    assert!(simulation.command(OperatorCommand::Drill { reason: "friday".into() }).is_err());
    simulation.recover();
}

#[test]
fn a_moved_claim_is_unprotected_at_the_next_reading_and_nothing_moves_the_old_image() {
    let mut simulation = Simulation::protected();

    simulation.act(&[Act::MoveClaim, Act::Upload]);
    simulation.run(3);

    let protection = simulation.world.view().protection;
    assert_eq!((protection.state, &protection.reasons[0]), (ProtectionState::Unprotected, &Concern::WrongVolume));
    let reason = String::from("maintenance");
    let switchover = OperatorCommand::Switchover { reason: reason.clone(), at_wall_ms: None, promote: false };
    for command in [OperatorCommand::Drill { reason }, switchover] {
        assert!(simulation.command(command).is_err_and(|refusal| refusal.to_string().contains("uses rbd/other")));
    }
    let points = simulation.world.records(|record| matches!(record, Record::PointBegun { .. }));
    simulation.run(30);
    assert_eq!(simulation.world.records(|record| matches!(record, Record::PointBegun { .. })), points);
}

#[test]
fn after_a_failback_by_hand_a_name_server_that_hangs_does_not_fence_production() {
    for at_clone in [Nexus::Stopped, Nexus::ReadOnly, Nexus::Writable] {
        let mut simulation = taken_over();
        simulation.act(&FAIL_BACK);
        simulation.act(&[Act::SetNexus(Site::Local, at_clone), Act::NameServer(false)]);

        simulation.run(60);

        assert_eq!(simulation.sites.serving(), Some(Site::Remote));
        simulation.recover();
    }
}

#[test]
fn a_failback_by_hand_is_followed_once_the_clone_takes_no_writes_and_return_is_refused_until_then() {
    let mut simulation = taken_over();
    simulation.act(&FAIL_BACK);
    simulation.run(30);
    assert_eq!(simulation.role(), Role::AtLocal);
    assert!(simulation.start_return().is_err_and(|refusal| refusal.to_string().contains("the route points to")));

    simulation.act(&[Act::SetNexus(Site::Local, Nexus::Stopped)]);
    simulation.run(5);

    assert_eq!(simulation.role(), Role::AtRemote);
}

#[test]
fn a_return_whose_route_is_stuck_gives_users_their_uploads_back() {
    for is_route_readable in [true, false] {
        let mut simulation = taken_over();
        simulation.start_return().expect("it runs on a clone");
        simulation.run_until(Step::Route(0));
        simulation.held = None;
        simulation.act(&[Act::NameServer(false)]);
        simulation.run(20);
        assert!(is_stuck(&simulation.world, Step::Route(0)) && simulation.sites.serving().is_none());

        simulation.act(&[Act::NameServer(is_route_readable)]);
        simulation.run(3);
        let abandon =
            OperatorCommand::Abandon { run: simulation.world.run_state().id, reason: "no name server".into() };
        if is_route_readable { simulation.command(abandon) } else { simulation.declare(Site::Local) }
            .expect("it is stuck");
        simulation.run(10);

        assert_eq!((simulation.sites.serving(), simulation.sites.nexus), (Some(Site::Local), Nexus::ReadOnly));
        simulation.act(&[Act::Upload, Act::NameServer(true)]);
        simulation.run(3);
        simulation.return_home();
    }
}

#[test]
fn declare_warns_of_an_image_that_a_return_has_begun_to_overwrite() {
    let mut simulation = taken_over();
    simulation.start_return().expect("it runs on a clone");
    simulation.run_until(Step::CopyBack);

    let answer = simulation.declare(Site::Remote).expect("it ends any state");

    assert!(answer.contains("Do not start Nexus") && !answer.contains("start it"), "{answer}");
}

#[test]
fn a_nexus_that_runs_without_its_claim_is_not_forgotten_while_it_is_silent() {
    let known = Volumes { local: VolumeState::Absent, remote: VolumeState::Other { image: None } };
    let after = |nexus| {
        known.updated(&SitesReading {
            remote: SiteReading { volume: VolumeState::Mirrored, nexus },
            ..SitesReading::default()
        })
    };

    assert_eq!((after(Writes::NoAnswer), after(Writes::Accepted).remote), (known.clone(), VolumeState::Mirrored));
}

#[test]
fn a_wrong_route_is_an_outage_at_the_next_reading_and_changes_no_role() {
    let mut simulation = Simulation::protected();

    simulation.act(&[Act::Route(Site::Local)]);
    simulation.run(3);

    let advice = &simulation.alert(AlertKind::Outage).expect("users have no Nexus").advice;
    assert!(advice.starts_with("Point the route back"), "{advice}");
    simulation.run(120);
    assert_eq!(simulation.role(), Role::AtRemote);
    simulation.act(&[Act::Route(Site::Remote)]);
    simulation.run(15);
    assert_eq!(simulation.world.durable().alerts, []);
}

#[test]
fn a_route_that_points_back_to_the_fenced_site_is_an_outage_too() {
    let mut simulation = taken_over();

    simulation.act(&[Act::Route(Site::Remote)]);
    simulation.run(60);

    assert_eq!(simulation.role(), Role::AtLocal);
    assert!(simulation.alert(AlertKind::Outage).is_some_and(|alert| alert.advice.starts_with("Point the route back")));
}

#[test]
fn a_second_writer_at_the_standby_is_reported() {
    let mut simulation = prepared();
    simulation.act(&[Act::Publish, Act::SetNexus(Site::Local, Nexus::Writable), Act::Reachable(true)]);

    simulation.run(15);

    assert_eq!(simulation.world.view().protection.state, ProtectionState::TwoWriters);
}

#[test]
fn only_the_isolation_proves_that_a_clone_has_never_served() {
    use CloneUsage::{Prepared, Served, Unmarked};
    let isolated =
        CloneEvidence { mark: Some(ImageMark::Prepared), is_isolated: true, has_nexus: true, is_open: false };
    let table = [
        (isolated, Prepared),
        (CloneEvidence { mark: None, ..isolated }, Prepared),
        (CloneEvidence { mark: Some(ImageMark::Released), ..isolated }, Served),
        (CloneEvidence { is_open: true, ..isolated }, Served),
        (CloneEvidence { is_isolated: false, has_nexus: false, ..isolated }, Served),
        (CloneEvidence { mark: None, is_isolated: false, ..isolated }, Served),
        (CloneEvidence { mark: None, is_isolated: false, has_nexus: false, is_open: false }, Unmarked),
    ];
    for (evidence, expected) in table {
        assert_eq!(evidence.usage(), expected, "{evidence:?}");
    }
}

/// The active site is cut off, Nexus is prepared, and approval is requested.
fn prepared() -> Simulation {
    let mut simulation = Simulation::protected();
    simulation.act(&[Act::Reachable(false)]);
    simulation.run(20);
    assert!(simulation.world.request().is_some());
    simulation
}

/// Users work on the clone, and the old site is back and fenced.
fn taken_over() -> Simulation {
    let mut simulation = prepared();
    simulation.approve().expect("the request is good");
    simulation.run(15);
    simulation.act(&[Act::Upload, Act::Reachable(true)]);
    simulation.run(5);
    assert_eq!((simulation.role(), simulation.sites.nexus), (Role::AtLocal, Nexus::ReadOnly));
    simulation
}

fn assert_old_site_is_fenced_and_return_works(simulation: &mut Simulation) {
    simulation.act(&[Act::Reachable(true), Act::SetNexus(Site::Remote, Nexus::Writable)]);
    simulation.run(5);
    assert_eq!((simulation.sites.serving(), simulation.sites.nexus), (Some(Site::Local), Nexus::ReadOnly));
    simulation.return_home();
}
