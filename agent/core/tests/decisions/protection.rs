//! The protection state of a pair, both live and as replayed from the journal.

use crate::common::*;
use understudy_core::ProtectionState::*;
use understudy_core::*;

/// The state and its reasons, after checking that the journal gives the same state.
fn protection(world: &World) -> Protection {
    let (now, mut past) = (world.view().protection, JournalView::default());
    world.journal.iter().for_each(|(at, record)| past.apply(record, *at));
    assert_eq!(past.state_at(&world.policy.pairs[0].name, world.now.wall_ms), Some(now.state), "{now:?}");
    now
}

fn drilled(policy: Policy) -> World {
    let mut world = World::with_a_point(policy);
    world.command(OperatorCommand::Drill { reason: "friday".into() }).expect("the pair is healthy");
    world.play_until(None);
    world.run(2);
    world
}

#[test]
fn a_pair_is_at_risk_until_a_drill_has_proven_it() {
    let before = protection(&World::with_a_point(cloning()));
    assert_eq!((before.state, before.reasons), (AtRisk, vec![Concern::NeverDrilled]));
    assert_eq!(before.next.as_deref(), Some("understudy drill nexus --wait"));

    let Protection { state, reasons, advice, next, .. } = protection(&drilled(cloning()));
    assert_eq!((state, reasons, advice, next), (Protected, vec![], None, None));
}

#[test]
fn a_pair_that_cannot_be_drilled_is_protected_with_a_remark() {
    let Protection { state, reasons, next, .. } = protection(&World::healthy(policy()));

    assert_eq!((state, reasons, next), (Protected, vec![Concern::NotDrillable], None));
}

#[test]
fn a_pair_that_would_miss_a_target_is_at_risk() {
    let expected = drilled(cloning()).view().targets.recovery.expect("it stands by");
    let mut tight = cloning();
    tight.pairs[0].rto_max = Some(std::time::Duration::from_millis(expected.total_ms));
    let mut world = drilled(tight);
    assert_eq!((protection(&world).state, expected.assumed), (Protected, false));

    world.event(Event::RouteRead { pair: PAIR, leads: None, targets: vec![], ttl_s: Some(300) });
    let over = Concern::RecoveryOverTarget { expected_ms: expected.total_ms + 300_000, target_ms: expected.total_ms };
    assert_eq!(protection(&world).reasons, [over]);

    let mut world = drilled(cloning());
    world.run(world.policy.pairs[0].rpo_max.as_secs());
    assert!(matches!(protection(&world).reasons[..], [Concern::LossOverTarget { .. }]));
}

#[test]
fn what_keeps_a_failover_from_starting_is_a_risk() {
    let mut world = World::healthy(policy());
    world.command(OperatorCommand::Pause { for_ms: None, reason: "upgrade".into() }).expect("it is not paused");
    let paused = protection(&world);
    assert_eq!((paused.state, paused.next.as_deref()), (AtRisk, Some("understudy resume nexus")));

    let mut world = World::healthy(policy());
    world.missing = vec!["a file is missing".into()];
    world.run(2);
    assert_eq!(world.view().protection.reasons[0], Concern::NotReady { findings: world.missing.clone() });
}

#[test]
fn a_failover_goes_from_down_to_unprotected_and_two_writers() {
    let asked = protection(&down_and_asked());
    assert!(asked.state == Down && asked.next.is_some_and(|next| next.starts_with("understudy approve nexus-")));

    let mut world = World::failing_over(policy());
    world.play_until(Some(Step::Deploy));
    assert_eq!(protection(&world).state, Down, "nobody is served yet");

    world.fail(Step::Deploy, Failure::Permanent);
    let (stuck, run) = (protection(&world), world.run_state().id);
    assert_eq!((stuck.state, stuck.next), (Down, Some(format!("understudy retry {run} deploy"))));

    world.command(OperatorCommand::Retry { run, step: None, accept_doubts: Vec::new() }).expect("it is stuck");
    world.play_until(None);
    world.standby = Reading::Up;
    world.run(30);
    let moved = protection(&world);
    assert_eq!((moved.state, &moved.reasons[0]), (Unprotected, &Concern::NotReplicated));

    world.sees = ALIVE;
    world.run(10);
    assert_eq!(protection(&world).state, TwoWriters);
}

#[test]
fn a_watchdog_is_up_down_or_unknown() {
    assert_eq!(protection(&World::new(watched())).state, Unknown);
    let mut world = World::healthy(watched());
    assert_eq!(protection(&world).state, Up);

    world.sees = DEAD;
    world.run(120);

    assert_eq!(protection(&world).state, Down);
}
