//! The copy is compared with the active site, and a failover knows the result (X5).

use std::time::Duration;

use understudy_core::*;

use crate::common::*;
use crate::copies::interrupted_with;

const OBJECTS: u64 = 100;

#[test]
fn a_pair_is_at_risk_until_its_whole_copy_is_compared_and_a_restart_forgets_nothing() {
    let mut world = World::with_a_point(comparing(cloning()));
    assert!(has(&world, &Concern::CopyNotCompared));

    end_round(&mut world, 60, &[]);
    assert!(has(&world, &Concern::CopyNotCompared));
    world.restart();
    world.run(10);
    assert_eq!(ordered(&world).images[0].1.as_ref().map(|known| known.unchecked.len()), Some(40));

    end_round(&mut world, 40, &[]);
    assert!(!has(&world, &Concern::CopyNotCompared));
    assert_eq!(copy(&world).proven, world.point);
}

#[test]
fn after_a_node_has_lost_ceph_the_pair_is_at_risk_until_all_of_the_copy_is_compared_again() {
    let mut world = proven();
    let before = world.point;
    let read = |world: &mut World, is_silent| {
        let sites =
            SitesReading { clients: Some(ClientsReading { is_silent, ..Default::default() }), ..Default::default() };
        world.event(Event::SitesRead {
            pair: PAIR,
            started_ms: world.now.boot_ms,
            sites: Box::new(sites),
            ttl_s: None,
        });
        world.run(2);
    };

    read(&mut world, true);
    world.run(25);
    read(&mut world, true);
    assert!(has(&world, &Concern::NodeSilent));
    read(&mut world, false);
    world.restart();
    next_point(&mut world);
    assert!(has(&world, &Concern::CopyComparedAgain) && !has(&world, &Concern::NodeSilent));
    let switchover = OperatorCommand::Switchover { reason: "test".into(), at_wall_ms: None, promote: false };
    assert!(world.command(switchover).is_err_and(|refusal| refusal.why.contains("may have lost Ceph")));

    end_round(&mut world, OBJECTS - 1, &[]);
    assert!(has(&world, &Concern::CopyComparedAgain));
    assert_eq!((copy(&world).state, copy(&world).proven), (CopyState::Incomplete, before));

    end_round(&mut world, 2, &[]);
    assert_eq!((copy(&world).state, copy(&world).proven), (CopyState::Equal, world.point));
    assert!(!has(&world, &Concern::CopyComparedAgain));
}

#[test]
fn a_difference_is_an_alert_and_ends_protected_until_a_later_point_is_equal() {
    let mut world = damaged();

    assert!(is_open(&world, Problem::DifferingCopy) && world.pages().contains(&PageKind::StaleCopy));
    assert_eq!(world.view().protection.next.as_deref(), Some("understudy repair nexus --wait"));
    let switchover = OperatorCommand::Switchover { reason: "test".into(), at_wall_ms: None, promote: false };
    assert!(world.command(switchover).is_err_and(|refusal| refusal.why.contains("understudy repair")));

    next_point(&mut world);
    end_round(&mut world, OBJECTS, &[]);
    assert!(!is_open(&world, Problem::DifferingCopy));
    assert_eq!(copy(&world).state, CopyState::Equal);
}

#[test]
fn only_an_operator_starts_a_repair_and_a_dry_run_writes_nothing() {
    let repairs = |world: &World| world.sent.iter().filter(|sent| matches!(sent, Command::RepairCopy { .. })).count();
    let repair = |dry_run| OperatorCommand::Repair { reason: "test".into(), dry_run };
    proven().command(repair(false)).expect_err("nothing differs");
    let mut world = damaged();
    world.run(60);

    world.command(repair(true)).expect("it would work");
    assert_eq!(repairs(&world), 0);
    world.command(repair(false)).expect("it works");
    world.command(repair(false)).expect_err("one is under way");
    assert_eq!(repairs(&world), 1);

    world.event(Event::CopyRepaired { pair: PAIR, written_bytes: 0, problem: Some("no access".into()) });
    assert_eq!(copy(&world).repair_problem.as_deref(), Some("no access"));
    world.command(OperatorCommand::Pause { for_ms: None, reason: "test".into() }).unwrap();
    world.command(repair(false)).expect_err("it is paused");
}

#[test]
fn a_takeover_prefers_a_proven_point_that_is_little_older_and_names_the_cost() {
    for (newer_by_ms, uses_proven) in [(60_000, true), (200_000, false)] {
        let mut world = proven();
        let proven = world.point.unwrap();
        world.run(200);
        let newest = RecoveryPoint { taken_ms: proven.taken_ms + newer_by_ms };
        world.point = Some(newest);

        let request = outage(&mut world);

        let (expected, cost_ms) = if uses_proven { (proven, 60_000) } else { (newest, 0) };
        assert_eq!(request.evidence.points[0].source_time_ms, Some(expected.taken_ms));
        assert_eq!(request.copy.map(|copy| (copy.uses_proven, copy.cost_ms)), Some((uses_proven, cost_ms)));
        assert_eq!(world.run_state().preference().map(|preference| preference.choose(newest)), Some(expected));
    }
}

#[test]
fn the_proven_point_is_kept_and_used_while_newer_ones_differ_until_an_operator_accepts_them() {
    let mut world = damaged();
    let proven = copy(&world).proven.expect("the point before the damage");
    for _ in 0..5 {
        next_point(&mut world);
        end_round(&mut world, OBJECTS, &[7]);
    }
    let mut protected = world.sent.iter().filter_map(|sent| match sent {
        Command::TakePoint { protected, .. } => Some(protected),
        _ => None,
    });
    assert!(protected.next_back().is_some_and(|points| points.contains(&proven)));

    assert_eq!(outage(&mut world).evidence.points[0].source_time_ms, Some(proven.taken_ms));
    world.done(Step::Clone);

    world.command(OperatorCommand::TrustCopy { image: "rbd/data".into(), reason: "too old".into() }).unwrap();
    world.play_until(Some(Step::Discard));
    world.done(Step::Discard);
    world.run(20);

    let request = world.request().expect("it asks again");
    assert_eq!(request.evidence.points[0].source_time_ms, world.point.map(|point| point.taken_ms));
    assert!(world.run_state().is_preparing() && !world.run_state().avoids_damage());
}

#[test]
fn a_ready_clone_of_the_proven_point_is_prepared_again_after_it_was_abandoned() {
    let mut world = damaged();
    outage(&mut world);
    [Step::Clone, Step::Start, Step::Check].into_iter().for_each(|step| world.done(step));

    world.command(OperatorCommand::Abandon { run: world.run_state().id, reason: "by mistake".into() }).unwrap();
    world.play_until(Some(Step::Clone));
    world.run(5);

    assert_eq!(
        world.request().map(|request| (request.kind, request.needs_loss_consent)),
        Some((RunKind::Takeover, false))
    );
}

#[test]
fn a_switchover_is_cancelled_by_a_difference_that_is_found_after_its_start() {
    let mut world = proven();
    next_point(&mut world);
    world.command(OperatorCommand::Switchover { reason: "work".into(), at_wall_ms: None, promote: false }).unwrap();

    end_round(&mut world, OBJECTS, &[7]);

    assert_ne!(world.run_state().phase, Phase::Forward);
    world.play_until(None);
    world.run(2);
    assert!(is_open(&world, Problem::DifferingCopy));
}

#[test]
fn a_copy_that_differs_and_has_no_proven_point_needs_a_consent() {
    for policy in [cloning(), policy()] {
        let mut world = World::with_a_point(comparing(policy));
        end_round(&mut world, OBJECTS, &[7]);

        let request = outage(&mut world);

        assert_eq!(request.bound, LossBound::Infinite);
        assert!(request.why_unknown.is_some_and(|why| why.contains("lacks data")));
        world.approve().expect_err("the loss is not accepted");
    }
}

#[test]
fn only_a_failover_on_damaged_data_warns_that_its_loss_is_unknown() {
    let unproven = |policy| {
        let mut world = World::with_a_point(comparing(policy));
        end_round(&mut world, OBJECTS, &[7]);
        world
    };
    for (mut world, is_damaged) in [(unproven(cloning()), true), (unproven(policy()), true), (damaged(), false)] {
        let request = outage(&mut world).id;

        let (accept_unfenced, reason) = (Some("power is off".into()), Some("better than nothing".into()));
        let (accept_loss_ms, accept_doubts) = (Some(u64::MAX), Vec::new());
        world
            .command(OperatorCommand::Approve { request, accept_unfenced, accept_loss_ms, reason, accept_doubts })
            .unwrap();
        world.play_until(None);

        let run = world.run_state();
        assert_eq!(run.possible_loss().map(|loss| loss == LossBound::Infinite), Some(is_damaged));
        assert_eq!(run.warnings().any(|warning| warning.contains("lacks data")), is_damaged);
    }
}

#[test]
fn a_takeover_after_trust_copy_warns_and_makes_the_return_copy_everything() {
    let mut world = damaged();
    world.command(OperatorCommand::TrustCopy { image: "rbd/data".into(), reason: "too old".into() }).unwrap();
    outage(&mut world);

    world.approve().unwrap();
    world.play_until(None);

    assert!(world.inputs().iter().any(|input| input.step == Step::Clone && input.is_copy_suspect));
    assert_eq!(world.run_state().possible_loss(), Some(LossBound::Infinite));
    assert!(world.run_state().follow_ups().any(|warning| warning.contains("trust-copy")));
}

#[test]
fn a_second_request_does_not_limit_the_loss_on_damaged_data() {
    let mut world = World::with_a_point(comparing(cloning()));
    end_round(&mut world, OBJECTS, &[7]);
    let request = outage(&mut world).id;
    let (accept_loss_ms, reason) = (Some(u64::MAX), Some("better than nothing".into()));

    world
        .command(OperatorCommand::Approve {
            request,
            accept_unfenced: None,
            accept_loss_ms,
            reason,
            accept_doubts: Vec::new(),
        })
        .unwrap();
    world.play_until(Some(Step::Fence));
    world.done(Step::Fence);
    world.run(5);

    let request = world.view().request.map(|request| (request.request_kind, request.bound));
    assert_eq!(request, Some((RequestKind::Unfenced, LossBound::Infinite)));
}

#[test]
fn a_drill_on_damaged_data_has_an_unknown_loss() {
    let mut world = World::with_a_point(comparing(cloning()));
    end_round(&mut world, OBJECTS, &[7]);

    world.command(OperatorCommand::Drill { reason: "test".into() }).unwrap();
    world.play_until(None);

    assert_eq!(world.run_state().possible_loss(), Some(LossBound::Infinite));
}

#[test]
fn an_outage_is_asked_about_while_a_round_hangs() {
    let mut world = World::with_a_point(comparing(cloning()));

    assert_eq!(outage(&mut world).copy.map(|copy| copy.state), Some(CopyState::Incomplete));
}

#[test]
fn a_comparison_that_keeps_failing_is_an_alert_and_ends_protected() {
    let mut world = proven();
    for _ in 0..world.policy.blind_page.as_secs() + 5 {
        let results = vec![("rbd/data".into(), RoundResult::Failed("no python3".into()))];
        world.event(Event::CopyCompared { pair: PAIR, results });
        world.second();
    }
    assert!(is_open(&world, Problem::FailingComparison) && has(&world, &Concern::CopyNotCompared));

    next_point(&mut world);
    end_round(&mut world, OBJECTS, &[]);
    assert!(!is_open(&world, Problem::FailingComparison));
}

#[test]
fn a_round_that_failed_in_an_outage_is_no_alert_afterwards() {
    let mut world = proven();
    let healthy = world.sees;
    let results = vec![("rbd/data".into(), RoundResult::Failed("no answer".into()))];
    world.event(Event::CopyCompared { pair: PAIR, results });
    outage(&mut world);
    world.run(world.policy.blind_page.as_secs());

    world.sees = healthy;
    world.run(60);

    assert!(world.request().is_none(), "the outage is over");
    assert!(!is_open(&world, Problem::FailingComparison));
}

#[test]
fn an_interrupted_copy_is_trusted_only_after_all_of_it_was_compared_anew() {
    let mut world = interrupted_with(comparing(policy()));
    // This round was ordered before the interruption.
    world.newest = 10;
    end_round(&mut world, OBJECTS, &[]);
    world.newest = 11;
    world.run(301);

    end_round(&mut world, OBJECTS - 1, &[]);
    assert_eq!(world.view().copies_in_doubt.len(), 1);
    end_round(&mut world, 1, &[]);
    assert_eq!(world.view().copies_in_doubt, []);
}

#[test]
fn a_first_round_that_never_ends_opens_an_alert() {
    let mut policy = cloning();
    policy.pairs[0].plan.compare = Some(ComparePolicy { within: Duration::from_secs(600) });
    let mut world = World::with_a_point(policy);

    world.run(500);
    let is_early = is_open(&world, Problem::FailingComparison);
    world.run(400);

    assert!(!is_early && is_open(&world, Problem::FailingComparison));
}

fn comparing(mut policy: Policy) -> Policy {
    policy.pairs[0].plan.compare = Some(ComparePolicy { within: Duration::from_secs(7 * 24 * 3600) });
    policy
}

fn proven() -> World {
    let mut world = World::with_a_point(comparing(cloning()));
    end_round(&mut world, OBJECTS, &[]);
    world
}

/// The point after the proven one lacks object 7.
fn damaged() -> World {
    let mut world = proven();
    next_point(&mut world);
    end_round(&mut world, OBJECTS, &[7]);
    world
}

fn next_point(world: &mut World) {
    world.event(Event::PointTaken { pair: PAIR, problem: None });
    world.run(60);
    world.point = Some(RecoveryPoint { taken_ms: world.now.wall_ms });
    world.run(2);
}

fn ordered(world: &World) -> CompareInput {
    let input = world.sent.iter().rev().find_map(|sent| match sent {
        Command::CompareCopy { input, .. } => Some((**input).clone()),
        _ => None,
    });
    // `World::healthy` forgets what was sent.
    let policy = world.policy.pairs[0].plan.compare.unwrap();
    input.unwrap_or(CompareInput {
        point: None,
        images: vec![("rbd/data".into(), None)],
        policy,
        clients: Default::default(),
    })
}

/// Ends the round after it has read `count` objects. Object 7 changes with each point.
fn end_round(world: &mut World, count: u64, differing: &[u64]) {
    let CompareInput { point, mut images, policy, clients } = ordered(world);
    let (image, mut known) = images.remove(0);
    if let Some(known) = known.as_mut().filter(|known| known.is_before_gap(&clients)) {
        *known = known.after_gap(Gap { wall_ms: clients.gap_wall_ms.unwrap(), snapshot: 0 }, world.now.wall_ms);
    }
    let of =
        Compared { image_id: "1083".into(), objects: OBJECTS, object_bytes: 4 << 20, snapshot: world.newest, point };
    let is_new = known.as_ref().is_some_and(|known| known.point != point);
    let changed = point.map(|_| is_new.then_some(7).into_iter().collect());
    let round = Comparison::begin_round(known.as_ref(), of, changed, policy, world.now.wall_ms);
    let checked = round.queue().take(usize::try_from(count).unwrap()).collect();
    let result = RoundResult::Done(Box::new(round.end(&checked, &differing.iter().copied().collect())));
    world.event(Event::CopyCompared { pair: PAIR, results: vec![(image, result)] });
    world.run(2);
}

fn outage(world: &mut World) -> Request {
    world.sees = DEAD;
    world.run(20);
    world.request().expect("the site is down")
}

fn copy(world: &World) -> CopyStatus {
    world.view().copy.expect("it stands by")
}

fn has(world: &World, concern: &Concern) -> bool {
    world.view().protection.reasons.contains(concern)
}

fn is_open(world: &World, problem: Problem) -> bool {
    world.durable().alert(problem).is_some()
}
