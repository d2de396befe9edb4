//! X12: the daemon reports what has become of its user, repository and task in Nexus, and how much of a full volume is its own.

use understudy_core::*;

use crate::causes::show;
use crate::common::*;

#[test]
fn a_removed_user_or_repository_is_named_with_the_command_that_restores_it() {
    let user = || "understudy".to_owned();
    let repository = || "dr-canary".to_owned();
    for (fault, problem, concern) in [
        (AccountFault::LoginRefused { user: user() }, Problem::RefusedLogin, Concern::LoginRefused { user: user() }),
        (
            AccountFault::RepositoryMissing { repository: repository() },
            Problem::MissingRepository,
            Concern::RepositoryMissing { repository: repository() },
        ),
    ] {
        let mut world = with_named_sites();

        read(&mut world, Some(fault));

        let protection = world.view().protection;
        assert_eq!((protection.state, protection.reasons.first()), (ProtectionState::AtRisk, Some(&concern)));
        assert_eq!(protection.action.act(), Some(&Act::RenewAccount { site: Site::Remote }));
        assert!(
            world.durable().alert(problem).unwrap().advice.contains("--active gz=KUBECONFIG --standby sh=KUBECONFIG")
        );
        read(&mut world, None);
        assert_eq!(world.durable().alerts, []);
    }
}

#[test]
fn settings_that_init_has_not_written_get_the_steps_of_the_manual() {
    let mut world = World::healthy(policy());

    read(&mut world, Some(AccountFault::RepositoryMissing { repository: "dr-canary".into() }));

    assert!(world.durable().alert(Problem::MissingRepository).unwrap().advice.contains("docs/manual-setup.md"));
}

#[test]
fn canaries_that_nothing_frees_are_a_warning_that_outlasts_a_restart_and_a_refused_login() {
    let mut world = with_named_sites();
    let before = world.view().protection.state;

    read(&mut world, Some(AccountFault::SharedStore { repository: "dr-canary".into(), store: "default".into() }));

    assert_eq!(world.view().protection.state, before);
    world.restart();
    world.run(5);
    read(&mut world, Some(AccountFault::LoginRefused { user: "understudy".into() }));
    let alert = world.durable().alert(Problem::GrowingCanaries).unwrap();
    assert!(alert.severity == AlertSeverity::Warning && alert.advice.contains("init --renew"), "{alert:?}");
    assert!(world.durable().alert(Problem::VolumeSpace).is_none());
}

#[test]
fn a_login_that_an_empty_nexus_refuses_is_no_removed_user() {
    let mut world = World::healthy(policy());
    show(&mut world, &HealthReading { identity: Some(Identity::Other), ..HealthReading::default() }, 60);

    read(&mut world, Some(AccountFault::LoginRefused { user: "understudy".into() }));
    show(&mut world, &HealthReading { identity: Some(Identity::Same), ..HealthReading::default() }, 300);

    assert_eq!(world.records(|record| matches!(record, Record::Alerted { alert, .. } if alert.subject == "login")), 0);
    assert!(
        world.records(|record| matches!(record, Record::Alerted { alert, .. } if alert.kind == AlertKind::Outage)) > 0
    );
}

#[test]
fn the_warning_of_a_full_volume_says_how_much_the_canaries_take() {
    let mut world = World::healthy(policy());
    let free = Some(FreeSpace { bytes_percent: 60, inodes_percent: 8 });
    let canary_space =
        Some(CanarySpace { files: 280_000, bytes_percent: 21, inodes_percent: 85, is_in_shared_store: true });
    let claim = Some(ClaimSpace { bytes: 5 << 30, free, ..ClaimSpace::default() });

    show(&mut world, &HealthReading { claim, canary_space, ..HealthReading::default() }, 2);

    let advice = &world.durable().alert(Problem::VolumeSpace).unwrap().advice;
    assert!(advice.contains("about 280000 files: 85 % of the inodes") && advice.contains("init --renew"), "{advice}");
}

#[test]
fn a_blob_store_that_stays_unwritable_is_an_outage_although_canaries_are_written() {
    let mut world = World::healthy(policy());
    let unwritable =
        HealthReading { unwritable_store: Some("/nexus-data/blobs/default".into()), ..HealthReading::default() };

    show(&mut world, &unwritable, 1);
    show(&mut world, &HealthReading::default(), 60);
    assert!(world.durable().alert(Problem::Outage).is_none());
    show(&mut world, &unwritable, 60);

    let alert = world.durable().alert(Problem::Outage).unwrap();
    assert!(alert.cause.contains("cannot write to its blob store in /nexus-data/blobs/default"), "{alert:?}");
    assert!(!world.view().protection.offers_force);
}

fn read(world: &mut World, fault: Option<AccountFault>) {
    world.event(Event::AccountRead { pair: PAIR, site: Site::Remote, fault });
    world.run(2);
}

fn with_named_sites() -> World {
    let mut settings = policy();
    settings.pairs[0].sites = SiteNames { remote: Some("gz".into()), local: Some("sh".into()) };
    World::healthy(settings)
}
