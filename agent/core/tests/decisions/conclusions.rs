//! L8: a conclusion needs a reading for it, and none against it.

use understudy_core::*;

use crate::causes::show;
use crate::common::*;

const SILENT: Reading = Reading::Down(Reason::TimedOut);

#[test]
fn a_silent_ceph_beside_stored_uploads_is_a_cut_link_and_no_outage() {
    let mut world = with_uploads();
    world.sees.ceph = SILENT;

    show(&mut world, &HealthReading::default(), 60);

    let protection = world.view().protection;
    assert_eq!((protection.state, protection.action.act()), (ProtectionState::AtRisk, Some(&Act::RepairStorageLink)));
    assert_eq!(
        [Statement::CephDown, Statement::StorageLinkDown].map(|one| holds(&world, one)),
        [Some(false), Some(true)]
    );
    assert!(world.durable().alert(Problem::StorageLink).is_some());
    assert_eq!((outage_alerts(&world), world.verdict()), (0, Verdict::Suspect));
}

#[test]
fn the_read_only_mode_beside_a_cut_link_is_no_reason_for_a_failover() {
    let mut world = with_uploads();
    world.sees.ceph = SILENT;
    show(&mut world, &HealthReading::default(), 60);
    world.sees.web = Reading::Down(Reason::CanaryRefused);

    show(&mut world, &HealthReading { is_read_only: true, ..HealthReading::default() }, 60);

    let protection = world.view().protection;
    assert_eq!(
        (protection.action.act(), protection.offers_force),
        (Some(&Act::EndReadOnly { site: Site::Remote }), false)
    );
}

#[test]
fn ceph_is_down_if_uploads_hang_too() {
    let mut world = with_uploads();
    (world.sees.ceph, world.sees.web) = (SILENT, SILENT);

    show(&mut world, &HealthReading::default(), 30);

    assert_eq!((holds(&world, Statement::CephDown), world.verdict()), (Some(true), Verdict::StorageDown));
    assert!(matches!(world.view().protection.order, Some(OperatorCommand::Failover { accept_unfenced: Some(_), .. })));
}

#[test]
fn without_a_probe_that_uploads_a_sync_in_the_pod_decides() {
    // Without the right to run it, nothing speaks against the probe.
    for (sync, is_down) in [(Some(VolumeSync::Ended), false), (Some(VolumeSync::Hangs), true), (None, true)] {
        let mut world = World::healthy(policy());
        world.sees.ceph = SILENT;

        show(&mut world, &HealthReading { sync, ..HealthReading::default() }, 90);

        assert_eq!((holds(&world, Statement::CephDown), outage_alerts(&world) > 0), (Some(is_down), is_down));
    }
}

#[test]
fn only_a_snapshot_that_was_taken_after_ceph_fell_silent_shows_that_it_works() {
    for (taken_after_ms, is_down) in [(-10_000, true), (10_000, false)] {
        let mut world = World::healthy(policy());
        let taken_ms = world.now.wall_ms + taken_after_ms;
        (world.sees.ceph, world.advancing) = (SILENT, false);
        world.run(90);

        let image =
            ImageFacts { newest_complete: Some(world.newest + 1), source_time_ms: Some(taken_ms), ..world.image() };
        let facts = MirrorFacts { images: vec![image] };
        world.event(Event::MirrorRead { pair: PAIR, probe: 3, started_ms: world.now.boot_ms, facts });

        assert_eq!(holds(&world, Statement::CephDown), Some(is_down));
    }
}

#[test]
fn a_snapshot_from_the_moment_when_the_site_returns_does_not_show_that_ceph_works() {
    for (arrives_after_s, is_down) in [(0, true), (40, false)] {
        let mut world = World::healthy(policy());
        (world.sees, world.advancing) = (DEAD, false);
        world.run(90);
        world.sees = Sees { ceph: SILENT, ..ALIVE };
        world.run(arrives_after_s);

        world.newest += 1;
        let facts =
            MirrorFacts { images: vec![ImageFacts { source_time_ms: Some(world.now.wall_ms), ..world.image() }] };
        world.event(Event::MirrorRead { pair: PAIR, probe: 3, started_ms: world.now.boot_ms, facts });
        world.run(60);

        let is_open = |problem| world.durable().alert(problem).is_some();
        assert_eq!((is_open(Problem::Outage), is_open(Problem::StorageLink)), (is_down, !is_down));
    }
}

#[test]
fn after_a_cut_link_only_storage_that_hangs_shows_that_ceph_is_down() {
    let mut world = with_uploads();
    world.sees.ceph = SILENT;
    show(&mut world, &HealthReading::default(), 300);
    let failed_ms = world.now.wall_ms;
    world.sees.web = DOWN;
    world.restart();
    show(&mut world, &HealthReading::default(), 300);
    assert_eq!(holds(&world, Statement::CephDown), Some(false));

    show(&mut world, &HealthReading { sync: Some(VolumeSync::Hangs), ..HealthReading::default() }, 5);

    assert_eq!(holds(&world, Statement::CephDown), Some(true));
    assert!(world.durable().alert(Problem::Outage).unwrap().since_wall_ms >= failed_ms);
}

#[test]
fn a_restart_of_nexus_pages_only_if_it_outlasts_the_hold_down() {
    let settings = policy();
    let [earliest, latest] = settings.pairs[0].alert_delays(&settings).unwrap().map(|delay| delay.as_secs());
    for (seconds, is_paged) in [(earliest - 1, false), (latest, true)] {
        let mut world = World::healthy(settings.clone());
        world.sees.web = DOWN;
        show(&mut world, &HealthReading::default(), seconds);
        let has_paged = outage_alerts(&world) > 0;
        world.sees.web = Reading::Up;

        show(&mut world, &HealthReading::default(), 30);

        assert_eq!([has_paged, outage_alerts(&world) > 0], [is_paged; 2], "{seconds} s");
    }
}

#[test]
fn errors_of_the_database_are_no_outage_while_uploads_are_stored() {
    for (mut world, is_outage) in [(with_uploads(), false), (World::healthy(policy()), true)] {
        show(&mut world, &HealthReading { database_fails: true, ..HealthReading::default() }, 30);

        assert_eq!((holds(&world, Statement::DatabaseFails), outage_alerts(&world) > 0), (Some(is_outage), is_outage));
    }
}

#[test]
fn the_first_error_stays_until_its_outage_has_ended() {
    let logged = |text: &str| HealthReading {
        first_error: Some(LoggedError { text: text.into(), wall_ms: Some(1), is_warning: false }),
        ..HealthReading::default()
    };
    let shown = |world: &World| world.view().protection.first_error.map(|error| error.text);
    let mut world = World::healthy(policy());
    world.sees.web = DOWN;
    show(&mut world, &logged("first"), 20);
    show(&mut world, &logged("later"), 20);
    assert_eq!(shown(&world).as_deref(), Some("first"));
    world.sees.web = Reading::Up;
    show(&mut world, &HealthReading::default(), 90);
    world.sees.web = DOWN;

    show(&mut world, &HealthReading::default(), 30);

    assert_eq!((world.view().protection.state, shown(&world)), (ProtectionState::Down, None));
}

#[test]
fn an_outage_that_no_probe_has_seen_leaves_no_error_to_the_next_one() {
    let mut world = World::healthy(policy());
    let first_error = Some(LoggedError { text: "denied".into(), wall_ms: None, is_warning: true });
    show(
        &mut world,
        &HealthReading { unwritable_store: Some("blobs".into()), first_error, ..HealthReading::default() },
        20,
    );
    assert!(world.view().protection.first_error.is_some());
    show(&mut world, &HealthReading::default(), 1);
    world.sees.web = DOWN;
    world.run(5);

    show(&mut world, &HealthReading::default(), 30);

    assert_eq!(world.view().protection.first_error, None);
}

/// A healthy pair whose probe of Nexus uploads an artifact.
fn with_uploads() -> World {
    let mut settings = policy();
    settings.pairs[0].probes[0].uploads = true;
    World::healthy(settings)
}

/// None if nothing supports the statement.
fn holds(world: &World, statement: Statement) -> Option<bool> {
    world.view().protection.conclusions.iter().find(|one| one.statement == statement).map(|one| one.holds)
}

fn outage_alerts(world: &World) -> usize {
    world.records(|record| matches!(record, Record::Alerted { alert, .. } if alert.problem() == Problem::Outage))
}
