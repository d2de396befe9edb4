//! People act by hand, and the sites outrank the journal (X9). `tests/histories` plays such acts with the real steps.

use understudy_core::*;

use crate::common::*;

#[test]
fn a_clone_that_was_published_by_hand_is_adopted() {
    let mut world = prepared();
    let local = on_served_clone(&world, Writes::Accepted);

    read(&mut world, local, site(VolumeState::Unknown, Writes::NoAnswer), Routed::Here);

    assert_eq!((&world.durable().role, world.request()), (&Role::AtLocal, None));
}

#[test]
fn a_clone_that_has_served_is_kept_when_the_old_site_comes_back_first() {
    let mut world = prepared();
    let local = on_served_clone(&world, Writes::NoAnswer);

    read(&mut world, local, production(), Routed::There);

    assert!(matches!(ending(&world), Some(Ending::Abandoned { .. })) && !world.run_state().was_begun(Step::Discard));
    assert_eq!(world.durable().role, Role::AtRemote);
}

#[test]
fn a_moved_claim_is_unprotected_at_the_next_reading_and_nothing_moves_the_old_image() {
    let mut world = watching();
    let moved = site(VolumeState::Other { image: Some("rbd/other".into()) }, Writes::Accepted);

    read(&mut world, empty(), moved, Routed::There);

    let protection = world.view().protection;
    assert_eq!((protection.state, &protection.reasons[0]), (ProtectionState::Unprotected, &Concern::WrongVolume));
    let reason = String::from("maintenance");
    let switchover = OperatorCommand::Switchover { reason: reason.clone(), at_wall_ms: None, promote: false };
    for command in [OperatorCommand::Drill { reason }, switchover] {
        assert!(world.command(command).is_err_and(|refusal| refusal.to_string().contains("uses rbd/other")));
    }
}

#[test]
fn reprotect_beside_an_empty_nexus_needs_a_consent_also_after_a_restart() {
    let reprotect = |doubts: &[&str]| OperatorCommand::Reprotect {
        reason: "anew".into(),
        set_aside: None,
        copy_uploads: false,
        accept_doubts: doubts.iter().map(ToString::to_string).collect(),
    };
    for (identity, needs_consent) in [(Identity::Other, true), (Identity::Same, false)] {
        let mut world = watching();
        let moved = || site(VolumeState::Other { image: Some("rbd/other".into()) }, Writes::Accepted);
        read(&mut world, empty(), moved(), Routed::There);
        crate::causes::show(&mut world, &HealthReading { identity: Some(identity), ..HealthReading::default() }, 3);
        world.restart();
        world.run(10);
        read(&mut world, empty(), moved(), Routed::There);

        let refusal = world.command(reprotect(&[])).err().map(|refusal| refusal.to_string());

        assert_eq!(
            refusal.as_ref().map(|text| text.contains("--accept-doubt only-copy")),
            needs_consent.then_some(true)
        );
        assert!(!needs_consent || world.command(reprotect(&[Doubt::ONLY_COPY])).is_ok());
    }
}

#[test]
fn a_wrong_route_is_an_outage_and_changes_no_role() {
    let mut world = watching();

    for _ in 0..120 {
        read(&mut world, empty(), production(), Routed::Here);
    }

    let outage = world.durable().alerts.iter().find(|alert| alert.kind == AlertKind::Outage);
    assert!(outage.is_some_and(|alert| alert.advice.starts_with("Point the route back")), "{outage:?}");
    assert_eq!(world.durable().role, Role::AtRemote);
}

#[test]
fn the_old_site_is_fenced_only_while_the_route_shows_that_users_are_not_there() {
    for is_route_stuck in [false, true] {
        for (route, expected) in [(Routed::Here, true), (Routed::Unknown, false), (Routed::There, false)] {
            let mut world = prepared();
            world.approve().expect("the request is good");
            world.play_until(is_route_stuck.then_some(Step::Route(0)));
            if is_route_stuck {
                world.fail(Step::Route(0), Failure::Permanent);
            }
            world.standby = Reading::Up;
            world.run(3);

            let writers = Writers { remote: Writes::Accepted, local: Writes::Accepted, route };
            world.event(Event::WritersRead { pair: PAIR, started_ms: world.now.boot_ms, writers });

            let is_fenced = world.sent.iter().any(|command| matches!(command, Command::Refence { .. }));
            assert_eq!(is_fenced, expected, "{route:?}, stuck: {is_route_stuck}");
        }
    }
}

#[test]
fn the_copy_is_compared_beside_a_stuck_takeover_only_while_users_work_at_the_old_site() {
    for (route, expected) in [(Routed::There, true), (Routed::Here, false)] {
        let mut world = prepared();
        world.approve().expect("the request is good");
        world.play_until(Some(Step::Route(0)));
        world.fail(Step::Route(0), Failure::Permanent);
        world.policy.pairs[0].plan.compare = Some(ComparePolicy { within: std::time::Duration::from_secs(86_400) });
        world.sees = ALIVE;

        for _ in 0..20 {
            let local = on_served_clone(&world, Writes::Accepted);
            read(&mut world, local, production(), route);
        }

        assert_eq!(world.sent.iter().any(|sent| matches!(sent, Command::CompareCopy { .. })), expected, "{route:?}");
    }
}

#[test]
fn a_route_that_gives_no_answer_lets_no_site_be_overwritten_and_no_writable_clone_be_removed() {
    assert!(!Routed::Unknown.spares_the_other_site() && !Routed::There.spares_the_other_site());
    for route in [Routed::Here, Routed::Unknown, Routed::Unreadable] {
        assert!(!route.has_left_the_clone(Some(Writes::Accepted)), "{route:?}");
        assert!(route.has_left_the_clone(Some(Writes::Refused)), "{route:?}");
    }
}

#[test]
fn a_nexus_that_runs_without_its_claim_is_not_forgotten_while_it_is_silent() {
    let known =
        Volumes { local: VolumeState::Absent, remote: VolumeState::Other { image: None }, ..Volumes::default() };
    let after =
        |nexus| known.updated(&SitesReading { remote: site(VolumeState::Mirrored, nexus), ..SitesReading::default() });

    assert_eq!((after(Writes::NoAnswer), after(Writes::Accepted).remote), (known.clone(), VolumeState::Mirrored));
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

fn watching() -> World {
    let mut policy = cloning();
    let plan = &mut policy.pairs[0].plan;
    (plan.reads_sites, plan.standing_fence, plan.routes) = (true, true, vec!["dns".into()]);
    let mut world = World::with_a_point(policy);
    read(&mut world, empty(), production(), Routed::There);
    world
}

/// The active site is down, Nexus is prepared, and approval is requested.
fn prepared() -> World {
    let mut world = watching();
    world.sees = DEAD;
    world.run(20);
    world.done(Step::Clone);
    assert!(world.request().is_some());
    world
}

fn site(volume: VolumeState, nexus: Writes) -> SiteReading {
    SiteReading { volume, nexus, ..SiteReading::default() }
}

fn empty() -> SiteReading {
    site(VolumeState::Absent, Writes::NoAnswer)
}

fn production() -> SiteReading {
    site(VolumeState::Mirrored, Writes::Accepted)
}

fn on_served_clone(world: &World, nexus: Writes) -> SiteReading {
    let (image, run) = ("rbd/clone".into(), world.run_state().id);
    site(
        VolumeState::Clone(FoundClone { image, run, usage: CloneUsage::Served, is_isolated: false, point: None }),
        nexus,
    )
}

fn read(world: &mut World, local: SiteReading, remote: SiteReading, route: Routed) {
    world.second();
    let sites = Box::new(SitesReading { local, remote, route, is_route_unanimous: true, ..SitesReading::default() });
    world.event(Event::SitesRead { pair: PAIR, started_ms: world.now.boot_ms, sites, ttl_s: None });
}
