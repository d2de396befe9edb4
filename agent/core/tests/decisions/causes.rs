//! L7: an outage at a site that is up gets its cause and its remedy, and ends only when users are served.

use understudy_core::*;

use crate::common::*;

const REFUSED: Reading = Reading::Unknown(Reason::Unauthorized);
const SITE: Site = Site::Remote;

#[test]
fn each_cause_has_its_remedy_and_no_failover_that_would_copy_it() {
    let logged = |fault| HealthReading { logged: Some(fault), ..with_free(50, 50) };
    let pod = |fault| HealthReading {
        pod: Some(PodReading { fault: Some(fault), ..PodReading::default() }),
        ..with_free(50, 50)
    };
    let (site, container, repair) = (SITE, || "nexus".to_owned(), || Act::RepairService { site: SITE });
    for (reading, cause, act, may_fail_over) in [
        (with_free(0, 50), "volume is full", Act::EnlargeVolume { site }, false),
        (with_free(50, 0), "out of inodes", Act::EnlargeVolume { site }, false),
        (logged(LoggedFault::NoSpace), "not recovered", Act::RestartNexus { site }, false),
        (logged(LoggedFault::DatabaseClosed), "has closed", Act::RestartNexus { site }, false),
        (logged(LoggedFault::DatabaseDamaged), "is damaged", Act::RestoreData, false),
        (logged(LoggedFault::OutOfHeap), "Java memory", Act::RaiseMemory { site }, false),
        (HealthReading { is_read_only: true, ..with_free(50, 50) }, "read-only mode", Act::EndReadOnly { site }, false),
        (
            pod(PodFault::OutOfMemory { container: container(), limit: None }),
            "memory",
            Act::RaiseMemory { site },
            false,
        ),
        (pod(PodFault::Crashes { container: container(), exit_code: 1 }), "crashes", repair(), false),
        (pod(PodFault::NoImage { image: container(), is_wrong: true }), "cannot pull", repair(), false),
        (pod(PodFault::NoImage { image: container(), is_wrong: false }), "cannot pull", repair(), true),
        (pod(PodFault::Unschedulable { why: "tainted".into() }), "tainted", repair(), true),
        (
            HealthReading { works_only_inside: true, ..with_free(50, 50) },
            "in its pod",
            Act::RepairIngress { site },
            true,
        ),
        (
            pod(PodFault::KilledByProbe { container: container(), probe: "liveness".into() }),
            "liveness",
            Act::RelaxProbe { site },
            false,
        ),
        (
            pod(PodFault::NotMounted { why: "in use".into(), kind: MountFault::InUse }),
            "cannot mount",
            Act::RepairMount { site },
            true,
        ),
        (
            pod(PodFault::NotMounted { why: "fsck".into(), kind: MountFault::Damaged }),
            "cannot mount",
            Act::RestoreData,
            false,
        ),
        (pod(PodFault::NotCreated { why: "no Secret".into() }), "no Secret", repair(), true),
        (pod(PodFault::NodeLost { node: "worker".into() }), "Node worker", Act::ReleaseNode { site }, true),
        (HealthReading { hangs_inside: true, ..with_free(50, 50) }, "hangs", Act::RestartNexus { site }, true),
        (HealthReading::default(), "is down", repair(), true),
        (
            HealthReading { fence_obstacle: Some("owned".into()), ..HealthReading::default() },
            "is down",
            repair(),
            false,
        ),
    ] {
        let mut world = World::healthy(policy());
        world.sees.web = DOWN;

        show(&mut world, &reading, 30);

        let described = world.view().protection;
        assert!(world.durable().alert(Problem::Outage).unwrap().cause.contains(cause), "{cause}: {described:?}");
        assert_eq!((described.action.act(), described.offers_force), (Some(&act), may_fail_over), "{cause}");
    }
}

#[test]
fn the_errors_of_an_unknown_cause_are_shown_and_not_journaled() {
    let mut world = World::healthy(policy());
    world.sees.web = DOWN;

    show(&mut world, &HealthReading { errors: vec!["Task failed".into()], ..HealthReading::default() }, 30);

    assert_eq!(world.view().protection.errors, ["Task failed"]);
    assert_eq!(world.records(|record| format!("{record:?}").contains("Task failed")), 0);
}

#[test]
fn a_claim_that_has_grown_under_a_crashing_nexus_is_not_enlarged_again() {
    let mut world = World::healthy(policy());
    world.sees.web = DOWN;
    for (bytes, act) in [(100, Act::EnlargeVolume { site: SITE }), (150, Act::RestartNexus { site: SITE })] {
        let claim = Some(ClaimSpace { bytes, ..ClaimSpace::default() });

        show(&mut world, &HealthReading { claim, logged: Some(LoggedFault::NoSpace), ..HealthReading::default() }, 30);

        assert_eq!(world.view().protection.action.act(), Some(&act));
    }
}

#[test]
fn a_filling_volume_is_a_warning_and_then_critical_and_does_not_flap() {
    let mut world = World::healthy(policy());
    let (warning, critical) = (Some(AlertSeverity::Warning), Some(AlertSeverity::Critical));
    for (free, severity) in [(10, None), (9, warning), (11, warning), (2, critical), (4, critical), (35, None)] {
        show(&mut world, &with_free(free, 50), 2);

        let alert = world.durable().alert(Problem::VolumeSpace);
        assert_eq!(alert.map(|alert| alert.severity), severity, "{free} %");
        assert!(alert.is_none_or(|alert| alert.advice.contains(r#"{"storage":"150Gi"}"#)));
        assert_eq!(world.view().protection.reasons.contains(&Concern::VolumeFull), severity == critical);
    }
}

#[test]
fn the_approval_request_says_that_its_data_is_full_also_after_a_restart() {
    for (free, is_full) in [(1, true), (50, false)] {
        let mut world = World::healthy(policy());
        show(&mut world, &with_free(free, 50), 2);
        world.sees = DEAD;

        world.restart();
        world.run(60);

        assert_eq!(world.request().unwrap().full_volume.is_some(), is_full);
    }
}

#[test]
fn another_nexus_is_an_outage_although_every_probe_is_up() {
    let mut world = World::healthy(policy());
    for (identity, is_down) in [(Some(Identity::Other), true), (None, true), (Some(Identity::Same), false)] {
        show(&mut world, &HealthReading { identity, ..HealthReading::default() }, 10);

        assert_eq!(world.view().protection.state == ProtectionState::Down, is_down, "{identity:?}");
        assert_eq!(world.durable().alert(Problem::Outage).is_some(), is_down, "{identity:?}");
    }
}

#[test]
fn a_refused_login_neither_begins_an_outage_nor_ends_one() {
    let unexamined = Reading::Unknown(Reason::WrongIdentity);
    for (readings, is_down) in [
        (&[REFUSED][..], false),
        (&[DOWN, REFUSED], true),
        (&[DOWN, unexamined], true),
        (&[DOWN, REFUSED, Reading::Up], false),
        // That probe did not work before the outage either.
        (&[REFUSED, DOWN, REFUSED], false),
    ] {
        let mut settings = policy();
        settings.pairs[0].probes[2].domain = Domain::Service;
        let mut world = World::healthy(settings);

        for reading in readings {
            world.sees.web = *reading;
            world.run(60);
        }

        assert_eq!(world.durable().alert(Problem::Outage).is_some(), is_down, "{readings:?}");
    }
}

fn with_free(bytes_percent: u64, inodes_percent: u64) -> HealthReading {
    let free = Some(FreeSpace { bytes_percent, inodes_percent });
    HealthReading {
        claim: Some(ClaimSpace { bytes: 100 << 30, free, ..ClaimSpace::default() }),
        ..HealthReading::default()
    }
}

pub fn show(world: &mut World, reading: &HealthReading, seconds: u64) {
    for _ in 0..seconds {
        let (started_ms, reading) = (world.now.boot_ms, Box::new(reading.clone()));
        world.event(Event::HealthRead { pair: PAIR, site: SITE, started_ms, reading });
        world.second();
    }
}
