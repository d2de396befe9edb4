//! Boundary cases of pages, and of ticks that do not fall exactly on a limit, found by cargo-mutants as in `edges.rs`.

use crate::common::*;
use understudy_core::*;

fn paged(world: &World, kind: PageKind) -> usize {
    world.pages().iter().filter(|page| **page == kind).count()
}

fn signs_of_life(world: &World) -> usize {
    world.records(|r| matches!(r, Record::SignOfLife { .. }))
}

/// What the last page says.
fn advice(world: &World) -> String {
    let mut pages = world.sent.iter().filter_map(|c| match c {
        Command::Notify { notice: Notice::Page { message, .. }, .. } => Some(message.clone()),
        _ => None,
    });
    pages.next_back().expect("somebody was paged")
}

/// Takes all readings for the given time, at instants that are no multiple of any limit.
fn unevenly(world: &mut World, seconds: u64) {
    for _ in 0..=seconds * 1000 / 700 {
        world.after(700, |_| Event::Tick);
        world.read();
    }
}

fn both_primary(world: &mut World) {
    let facts = MirrorFacts { images: vec![ImageFacts { primary: true, peer_primary: true, ..world.image() }] };
    world.event(Event::MirrorRead { pair: PAIR, probe: 3, started_ms: world.now.boot_ms, facts });
}

fn tried_again(world: &mut World, step: Step) {
    let run = world.run_state().id;
    world.command(OperatorCommand::Retry { run, step: None, accept_doubts: Vec::new() }).expect("it is stuck");
    world.run(2);
    world.fail(step, Failure::Permanent);
}

#[test]
fn advice_is_given_only_when_a_second_promote_attempt_has_failed() {
    for (step, told) in [(Step::Promote, true), (Step::Deploy, false)] {
        let mut world = World::failing_over(policy());
        world.play_until(Some(step));
        world.fail(step, Failure::Permanent);
        assert!(!advice(&world).contains("abandon"), "{}", advice(&world));

        tried_again(&mut world, step);

        assert_eq!(advice(&world).contains("abandon"), told, "{}", advice(&world));
    }
}

#[test]
fn a_run_without_its_lease_is_reported_at_uneven_ticks() {
    let mut world = World::failing_over(policy());
    world.lease = false;
    world.event(Event::Lease { pair: PAIR, until_ms: None, holder: Some("other".into()), epoch: None });
    world.done(Step::Fence);
    world.done(Step::Restore);
    world.sent.clear();

    unevenly(&mut world, 70);

    assert_eq!(paged(&world, PageKind::Stuck), 1);
}

#[test]
fn the_mirror_is_restored_at_uneven_ticks() {
    let mut world = World::failing_over(policy());
    world.play_until(Some(Step::Quiesce));
    world.fail(Step::Quiesce, Failure::Unknown);
    world.sees = ALIVE;
    world.read();
    world.done(Step::Restore);

    unevenly(&mut world, 10);

    assert!(is_running(&world, Step::MirrorBack), "{:?}", world.run_state().steps);
}

#[test]
fn two_primaries_are_reported_again_at_uneven_readings() {
    let mut world = World::failing_over(policy());
    world.play_until(Some(Step::Deploy));
    world.fail(Step::Deploy, Failure::Permanent);
    world.run(61);
    both_primary(&mut world);
    assert_eq!(paged(&world, PageKind::OldPrimaryReturned), 1);

    unevenly(&mut world, 70);
    both_primary(&mut world);

    assert_eq!(paged(&world, PageKind::OldPrimaryReturned), 2);
}

#[test]
fn a_serving_old_site_is_reported_after_a_reboot_during_a_run() {
    let mut world = World::failing_over(policy());
    world.play_until(Some(Step::Deploy));
    world.fail(Step::Deploy, Failure::Permanent);
    world.now = Now { boot_ms: 20_000, wall_ms: world.now.wall_ms + 60_000, boot_id: world.now.boot_id + 1 };
    world.restart();
    world.run(5);
    assert_eq!(paged(&world, PageKind::OldPrimaryReturned), 0);

    world.sees = ALIVE;
    world.run(5);

    assert_eq!(paged(&world, PageKind::OldPrimaryReturned), 1);
}

#[test]
fn an_old_site_that_never_stopped_serving_is_reported_once_the_promote_starts() {
    let mut world = World::healthy(policy());
    world.sees = Sees { web: Reading::Up, api: DOWN, ceph: DOWN };
    world.run(20);
    world.force(None).expect("force skips the verdict");
    world.play_until(Some(Step::Quiesce));
    world.done(Step::Restore);
    world.done(Step::Quiesce);
    world.done(Step::Quiesce);
    world.after(250, |world| Event::Read { pair: PAIR, probe: 1, observation: world.observe(DOWN) });
    assert!(is_running(&world, Step::Promote), "{:?}", world.run_state().steps);
    world.after(250, |_| Event::Tick);
    assert_eq!(paged(&world, PageKind::OldPrimaryReturned), 0, "that was before it");

    world.second();

    assert_eq!(paged(&world, PageKind::OldPrimaryReturned), 1);
}

#[test]
fn a_sign_of_life_is_not_recorded_again_for_a_run_that_it_has_cancelled() {
    let mut world = World::failing_over(policy());
    world.play_until(Some(Step::Quiesce));
    world.sees = ALIVE;
    world.run(3);
    assert!(matches!(world.run_state().phase, Phase::RollingBack { .. }));
    let before = signs_of_life(&world);

    world.run(20);

    assert!(matches!(world.run_state().phase, Phase::RollingBack { .. }));
    assert_eq!(signs_of_life(&world), before);
}

#[test]
fn a_repeated_failure_is_paged_although_one_probe_was_never_up() {
    let mut observe = policy();
    observe.pairs[0].mode = Mode::Observe;
    let service = Sees { web: DOWN, ceph: UNKNOWN, ..ALIVE };
    for (dies, kind) in [(DEAD, PageKind::SiteDown), (service, PageKind::ServiceDown)] {
        let mut world = World::healthy(observe.clone());
        for _ in 0..2 {
            world.sees = dies;
            world.run(60);
            world.sees = Sees { ceph: UNKNOWN, ..ALIVE };
            world.run(60);
        }

        assert_eq!(paged(&world, kind), 2, "{kind:?}");
    }
}

#[test]
fn a_lasting_outage_is_paged_once_despite_failed_self_checks() {
    let storage = Sees { ceph: DOWN, ..ALIVE };
    for (dies, kind) in [(Sees { web: DOWN, ..ALIVE }, PageKind::ServiceDown), (storage, PageKind::StorageDown)] {
        let mut world = World::healthy(policy());
        for pages in 1..=2 {
            world.sees = dies;
            world.run(30);
            world.fit = DOWN;
            world.run(5);
            world.fit = Reading::Up;
            world.run(30);
            assert_eq!(paged(&world, kind), pages, "{kind:?}");

            // One probe is never Up.
            world.sees = Sees { api: UNKNOWN, ..ALIVE };
            world.run(30);
        }
    }
}

#[test]
fn an_outage_is_paged_although_the_last_recovery_was_seen_during_a_failed_self_check() {
    let mut observe = policy();
    observe.pairs[0].mode = Mode::Observe;
    let mut world = World::healthy(observe);
    world.sees = DEAD;
    world.run(60);

    world.fit = DOWN;
    world.run(5);
    world.sees = ALIVE;
    world.run(5);
    world.fit = Reading::Up;
    world.run(10);
    world.sees = DEAD;
    world.run(60);

    assert_eq!(paged(&world, PageKind::SiteDown), 2);
}

#[test]
fn a_gate_that_closes_after_a_request_is_paged_again() {
    let mut world = World::healthy(policy());
    world.event(Event::Lease { pair: PAIR, until_ms: None, holder: Some("other".into()), epoch: None });
    (world.sees, world.lease) = (DEAD, false);
    world.run(60);
    assert_eq!(paged(&world, PageKind::SiteDown), 1, "the lease is another's");
    assert!(advice(&world).contains("can start: lease: "), "{}", advice(&world));

    world.lease = true;
    world.second();
    assert!(world.request().is_some());
    world.missing = vec!["the pool is full".into()];
    world.run(200);
    assert!(advice(&world).contains("can start: readiness: the pool is full"), "{}", advice(&world));
    world.run(7000);

    assert_eq!(paged(&world, PageKind::SiteDown), 2);
}

#[test]
fn a_required_domain_without_a_voter_is_reported_like_an_inconclusive_one() {
    let mut policy = policy();
    let rules = &mut policy.pairs[0];
    rules.at_least = 3;
    rules.probes.retain(|probe| probe.domain != Domain::Storage);
    let mut world = World::healthy(policy);

    world.run(600);

    assert_eq!(paged(&world, PageKind::Blind), 1);
    assert!(advice(&world).contains("too few domains have a probe"), "{}", advice(&world));
}

#[test]
fn a_warning_is_paged_once_a_week_until_its_cause_is_gone() {
    const DAY: u64 = 24 * 3600;
    let mut world = World::healthy(policy());
    let mut warn = |days: u64, warning: Option<&str>| {
        world.now = world.now + std::time::Duration::from_secs(days * DAY);
        world.event(Event::Warned { pair: PAIR, probe: 0, warning: warning.map(str::to_owned) });
        paged(&world, PageKind::Warning)
    };

    assert_eq!(warn(0, None), 0);
    assert_eq!(warn(0, Some("it expires in 13 days")), 1);
    assert_eq!(warn(1, Some("it expires in 12 days")), 1);
    assert_eq!(warn(6, Some("it expires in 6 days")), 2);
    assert_eq!(warn(0, None), 2);
    assert_eq!(warn(0, Some("it expires in 13 days")), 3);
}

#[test]
fn a_preflight_failure_is_paged_once_and_blocks_automatic_failover() {
    let mut world = World::healthy(auto());
    let tried = |world: &mut World, broken: &[&str]| {
        let broken = broken.iter().map(|text| crate::common::failed_check(text, None)).collect();
        world.event(Event::Tried { pair: PAIR, risks: Vec::new(), broken });
    };

    tried(&mut world, &["lease: 403"]);
    tried(&mut world, &["lease: 403"]);
    assert_eq!(world.pages(), [PageKind::Warning]);
    tried(&mut world, &["lease: 403", "route-0: 403"]);
    assert_eq!(world.pages(), [PageKind::Warning; 2], "more than before is news");
    let readiness = |gates: &[GateState]| gates.iter().find(|gate| gate.gate == Gate::Readiness).unwrap().open;
    assert_eq!((readiness(&world.view().automatic), readiness(&world.view().gates)), (false, true));

    tried(&mut world, &[]);
    assert!(readiness(&world.view().automatic) && world.view().broken.is_empty());
}

#[test]
fn refused_exports_put_the_pair_at_risk_and_close_no_gate() {
    let mut world = World::healthy(auto());
    let findings = vec!["exports: refused".to_owned()];

    world.event(Event::Tried {
        pair: PAIR,
        risks: vec![crate::common::failed_check(&findings[0], None)],
        broken: Vec::new(),
    });

    assert_eq!(world.view().protection.reasons[0], understudy_core::Concern::Degraded { findings });
    assert!(world.view().automatic.iter().all(|gate| gate.open || gate.gate != Gate::Readiness));
}
