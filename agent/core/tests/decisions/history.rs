//! Older recovery points: a restore, a takeover on one of them, pins, and what is known of each (X8, X9, X10).

use std::collections::BTreeSet;

use understudy_core::*;

use crate::causes::show;
use crate::common::*;

type Change = fn(&mut World);

const MINUTE_MS: u64 = 60_000;
const DAY_MS: u64 = 24 * 60 * MINUTE_MS;

#[test]
fn the_command_that_a_refusal_offers_is_accepted_and_lasts_for_the_run() {
    for no_check in [false, true] {
        let mut world = with_history();
        let reason = || "test".to_owned();
        let asked =
            OperatorCommand::Restore { reason: reason(), point: world.points[1], accept_loss_ms: None, no_check };
        let refusal = world.command(asked).expect_err("nothing is accepted").why;
        let offered: Vec<&str> = refusal.rsplit('`').nth(1).unwrap().split(' ').collect();
        let ["understudy", "restore", "nexus", point, "--accept-loss", loss, flags @ ..] = &offered[..] else {
            panic!("{refusal}")
        };
        assert_eq!(world.durable().run, None);
        wait(&mut world, 100);

        let typed = OperatorCommand::Restore {
            reason: reason(),
            point: RecoveryPoint::named(point).unwrap(),
            accept_loss_ms: Some(loss.strip_suffix('m').unwrap().parse::<u64>().unwrap() * MINUTE_MS),
            no_check: flags == ["--no-check"],
        };
        world.command(typed).expect("it was offered");
        wait(&mut world, 50);
        world.play_until(None);

        let run = world.run_state();
        assert_eq!((ending(&world), run.named_point()), (Some(Ending::Succeeded), Some(world.points[1])));
        assert_eq!(run.was_begun(Step::Check), !no_check);
    }
}

#[test]
fn a_restore_needs_a_consent_that_names_enough_and_a_point_that_exists() {
    let mut world = with_history();
    let point = world.points[2];

    for accepted in [60 * MINUTE_MS, ANY_LOSS] {
        assert!(world.command(restore(point, Some(accepted))).is_err_and(|no| no.why.contains("--accept-loss")));
    }
    let unlisted = RecoveryPoint { taken_ms: point.taken_ms + 1 };
    assert!(world.command(restore(unlisted, Some(DAY_MS))).is_err_and(|no| no.why.contains("has no")));
    assert_eq!(world.durable().run, None);
}

#[test]
fn a_consent_that_is_outdated_cancels_the_restore_before_anything_is_overwritten() {
    for (step, undo) in [(Step::Check, Step::Discard), (Step::ShutDown, Step::StartUp)] {
        let mut world = restoring_with_little_time(step);

        wait(&mut world, 30);
        world.play_until(None);

        assert!(matches!(ending(&world), Some(Ending::Stopped { why }) if why.contains("more than was accepted")));
        assert!(world.run_state().is_done(undo) && !world.run_state().was_begun(Step::Overwrite));
    }
}

#[test]
fn an_old_journal_does_not_stop_nexus_on_its_consent() {
    let mut world = restoring_with_little_time(Step::ShutDown);
    world.now = world.now + secs(3600);
    world.sent.clear();

    world.restart();
    // The lease comes before the first tick.
    world.read();
    world.play_until(None);

    assert_eq!(world.inputs().iter().map(|input| input.step).collect::<Vec<_>>(), [Step::StartUp]);
}

#[test]
fn a_copy_that_has_begun_outlasts_its_consent() {
    let mut world = restoring_with_little_time(Step::Overwrite);

    wait(&mut world, 30);
    world.play_until(None);

    assert_eq!(ending(&world), Some(Ending::Succeeded));
}

#[test]
fn nexus_is_not_shut_down_while_a_point_is_being_taken() {
    let mut world = restoring(Step::Check);
    world.run(60);
    assert_eq!(requested_points(&world).len(), 1);

    world.done(Step::Check);
    world.done(Step::Discard);
    world.run(5);
    assert!(!world.run_state().was_begun(Step::ShutDown));

    world.event(Event::PointTaken { pair: PAIR, problem: None });
    assert!(is_running(&world, Step::ShutDown));
}

#[test]
fn points_go_on_during_the_proof_keep_the_target_and_pause_until_nexus_is_back() {
    let mut world = restoring(Step::Survey);

    wait(&mut world, 55);
    assert!(matches!(&requested_points(&world)[..], [(protected, _)] if protected.contains(&world.points[2])));

    for step in [Step::ShutDown, Step::Overwrite, Step::StartUp] {
        world.play_until(Some(step));
        wait(&mut world, 65);
    }
    assert_eq!(requested_points(&world).len(), 1);

    world.play_until(None);
    world.second();
    assert_eq!(requested_points(&world).len(), 2);
}

#[test]
fn a_restore_that_is_cancelled_starts_nexus_again() {
    let abandon: Change = |world| {
        let run = world.run_state().id;
        world.command(OperatorCommand::Abandon { run, reason: "wrong point".into() }).expect("it is open");
    };
    for cancel in [abandon, |world| world.fail(Step::ShutDown, Failure::Permanent)] {
        let mut world = restoring(Step::ShutDown);

        cancel(&mut world);
        world.play_until(None);

        assert!(matches!(ending(&world), Some(Ending::Stopped { .. })));
        assert!(world.run_state().is_done(Step::StartUp) && !world.run_state().was_begun(Step::Overwrite));
    }
}

#[test]
fn a_fault_right_after_a_restore_gets_its_remedy_and_a_slow_start_does_not() {
    let mut world = restoring(Step::StartUp);
    world.play_until(None);
    world.sees.web = DOWN;
    let pod = Some(PodReading { fault: Some(PodFault::Restarting), ..PodReading::default() });

    show(&mut world, &HealthReading { pod, ..HealthReading::default() }, 70);
    let alert = world.durable().alert(Problem::Outage).unwrap();
    assert!(alert.advice.contains("a restore has just started Nexus"), "{alert:?}");
    show(&mut world, &HealthReading { logged: Some(LoggedFault::OutOfHeap), ..HealthReading::default() }, 70);

    assert_eq!(world.view().protection.action.act(), Some(&Act::RaiseMemory { site: Site::Remote }));
    let alert = world.durable().alert(Problem::Outage).unwrap();
    assert!(alert.cause.contains("Java memory"), "{alert:?}");
}

#[test]
fn nexus_keeps_running_if_it_does_not_start_on_the_point() {
    let mut world = restoring(Step::Start);
    world.sees.web = DOWN;
    wait(&mut world, 20);

    find_damaged(&mut world);
    world.play_until(None);

    assert!(world.run_state().is_done(Step::Discard) && !world.run_state().was_begun(Step::ShutDown));
    assert_eq!(world.durable().chosen, None);
}

#[test]
fn an_outage_in_any_step_of_a_restore_leads_to_a_takeover() {
    use Step::{Check, Clone, Discard, Overwrite, ShutDown, Start, StartUp, Survey};
    for step in [Survey, Clone, Start, Check, Discard, ShutDown, Overwrite, StartUp] {
        let mut world = restoring(step);
        let id = world.run_state().id;

        world.sees = DEAD;
        world.run(20);
        for _ in 0..15 {
            let run = world.run_state();
            match run.running().next().filter(|_| run.id == id && !run.has_ended()) {
                Some((Discard, ..)) => world.done(Discard),
                Some((step, ..)) => world.fail(step, Failure::Transient),
                None => world.second(),
            }
        }

        assert_eq!(offered(&world), (RunKind::Takeover, world.point), "{step}");
        world.approve().expect("the request is good");
        world.play_until(None);
        assert_eq!(world.durable().role, Role::AtLocal, "{step}");
    }
}

#[test]
fn a_takeover_steps_back_point_by_point_and_each_request_names_the_loss() {
    let mut world = in_an_outage();

    for (older, minutes) in [(2, 60), (1, 120)] {
        find_damaged(&mut world);
        settle(&mut world);

        assert_eq!(offered(&world), (RunKind::Takeover, Some(world.points[older])));
        assert!(world.request().unwrap().bound.exceeds(LossBound::AtMost(minutes * MINUTE_MS)));
    }

    world.approve().expect_err("the loss is over the limit");
    take_over(&mut world);
    assert_eq!((world.run_state().cloned_point(), world.durable().chosen), (Some(world.points[1]), None));
}

#[test]
fn an_early_approval_does_not_cover_the_older_point() {
    let approve: fn(&mut World) -> _ = World::approve;
    for start in [approve, |world| world.force(None)] {
        let mut world = in_an_outage();
        start(&mut world).expect("the site is down");

        find_damaged(&mut world);
        settle(&mut world);

        assert_eq!(offered(&world), (RunKind::Takeover, Some(world.points[2])));
        assert!(world.run_state().is_preparing());
        take_over(&mut world);
    }
}

#[test]
fn a_forced_failover_from_a_ruined_nexus_steps_back_and_needs_a_new_consent() {
    let mut world = with_history();
    world.sees.web = DOWN;
    wait(&mut world, 20);
    world.force(None).expect("it is forced");

    find_damaged(&mut world);
    settle(&mut world);

    world.force(None).expect_err("the loss is over the limit");
    world.force(Some(DAY_MS)).expect("the loss is accepted");
    world.play_until(Some(Step::Fence));
    world.confirm_fence();
    world.play_until(None);
    assert_eq!((world.run_state().cloned_point(), &world.durable().role), (Some(world.points[2]), &Role::AtLocal));
}

#[test]
fn a_restart_does_not_forget_which_points_are_damaged() {
    let mut world = in_an_outage();
    find_damaged(&mut world);

    world.restart();
    world.run(20);
    settle(&mut world);

    assert_eq!(offered(&world), (RunKind::Takeover, Some(world.points[2])));
    take_over(&mut world);
}

#[test]
fn no_promotion_is_requested_when_every_point_is_damaged() {
    let mut world = in_an_outage();

    for point in world.points.clone().into_iter().rev() {
        assert_eq!(offered(&world), (RunKind::Takeover, Some(point)));
        find_damaged(&mut world);
        settle(&mut world);
    }

    assert_eq!((world.request(), world.durable().open_run()), (None, None));
    let advice = world.view().protection.advice.unwrap();
    assert!(advice.contains("the same damage") && advice.contains("--force"), "{advice}");
    world.force(Some(DAY_MS)).expect("an operator may still promote");
}

#[test]
fn a_point_that_may_lack_data_is_the_last_resort_and_its_loss_is_unknown() {
    for (has_sound_point, cloned) in [(true, 0), (false, 1)] {
        let mut world = World::with_points(comparing(), &[120, 60, 1]);
        let points = world.points.clone();
        compare(&mut world, points[1], has_sound_point.then_some(points[0]), &[7]);
        compare(&mut world, points[2], Some(points[2]), &[]);
        world.sees = DEAD;
        world.run(20);

        find_damaged(&mut world);
        settle(&mut world);

        assert_eq!(offered(&world), (RunKind::Takeover, Some(points[cloned])));
        assert_eq!(world.request().unwrap().bound != LossBound::Infinite, has_sound_point);
    }
}

#[test]
fn an_older_point_from_before_the_clock_was_set_back_needs_a_larger_consent() {
    for (set_back_ms, is_known) in [(5000, true), (3_600_000, false)] {
        let mut world = with_history();
        let point = RecoveryPoint { taken_ms: world.points[3].taken_ms - set_back_ms };
        world
            .journal
            .push((world.now, Record::PointBegun { pair: "nexus".into(), point, protected: None, healthy: None }));
        world.restart();
        world.run(5);
        let restore = OperatorCommand::Restore {
            reason: "test".into(),
            point: world.points[1],
            accept_loss_ms: None,
            no_check: false,
        };
        let refusal = world.command(restore).expect_err("it has no consent").why;
        assert!(refusal.contains(if is_known { "the last 2 h" } else { "the last 3 h" }), "{refusal}");
        world.sees = DEAD;
        world.run(20);
        assert_ne!(world.request().unwrap().bound, LossBound::Infinite);

        use_point(&mut world, 1).expect("the site is down");
        settle(&mut world);

        assert_eq!(world.request().unwrap().bound != LossBound::Infinite, is_known);
    }
}

#[test]
fn use_point_replaces_the_preparation_and_the_request() {
    let cases: [&[usize]; 4] = [&[1], &[1, 1], &[1, 0], &[3]];
    for choices in cases {
        let mut world = in_an_outage();

        // The later ones come while the preparation is being removed.
        for choice in choices {
            use_point(&mut world, *choice).expect("the site is down");
        }
        settle(&mut world);

        let chosen = choices.last().map(|last| world.points[*last]);
        assert_eq!(offered(&world), (RunKind::Takeover, chosen), "{choices:?}");
        take_over(&mut world);
        assert_eq!(world.run_state().cloned_point(), chosen);
    }
}

#[test]
fn choosing_the_same_point_again_does_not_lead_to_a_promotion() {
    let cases: [(&str, Change); 3] = [
        ("it is being cloned", |_| {}),
        ("another was chosen in between", |world| drop(use_point(world, 0))),
        ("its clone has failed", |world| {
            world.fail(Step::Clone, Failure::Permanent);
            settle(world);
            assert_eq!(world.request(), None);
        }),
    ];
    for (case, before) in cases {
        let mut world = in_an_outage();
        use_point(&mut world, 1).expect("the site is down");
        settle(&mut world);
        before(&mut world);

        use_point(&mut world, 1).expect("the site is down");
        settle(&mut world);

        assert_eq!(offered(&world), (RunKind::Takeover, Some(world.points[1])), "{case}");
    }
}

#[test]
fn a_request_does_not_outlast_the_choice_of_a_newer_point() {
    let mut world = in_an_outage();
    use_point(&mut world, 0).expect("the site is down");
    settle(&mut world);
    world.fail(Step::Clone, Failure::Permanent);

    use_point(&mut world, 2).expect("the site is down");
    settle(&mut world);

    assert_eq!(offered(&world), (RunKind::Takeover, Some(world.points[2])));
}

#[test]
fn a_chosen_point_outranks_a_promotion_that_would_lose_less() {
    let mut world = World::with_points(cloning(), &[120, 60]);
    world.sees = DEAD;
    world.run(20);
    assert_eq!(offered(&world).0, RunKind::Failover);

    use_point(&mut world, 0).expect("the site is down");
    settle(&mut world);

    assert_eq!(offered(&world), (RunKind::Takeover, Some(world.points[0])));
}

#[test]
fn a_choice_ends_with_its_outage() {
    let mut world = in_an_outage();
    use_point(&mut world, 0).expect("the site is down");
    settle(&mut world);

    world.sees = ALIVE;
    world.run(10);
    world.play_until(None);
    wait(&mut world, 700);
    assert!(use_point(&mut world, 0).is_err_and(|refusal| refusal.why.contains("understudy restore")));

    world.sees = DEAD;
    world.run(20);
    assert_eq!(world.run_state().named_point(), None);
    assert_eq!(world.durable().chosen, None);
}

#[test]
fn inspecting_an_old_point_changes_neither_the_newest_one_nor_the_drilled_ones() {
    let mut world = with_history();
    let arrivals = |world: &World| world.records(|record| matches!(record, Record::PointArrived { .. }));
    let snapshot = world.points[0].to_string();

    world
        .command(OperatorCommand::Inspect {
            reason: "test".into(),
            snapshot,
            for_ms: 1000,
            recover: None,
            dry_run: false,
        })
        .expect("it is listed");
    world.play_until(None);
    world.second();

    assert_eq!(world.run_state().cloned_point(), Some(world.points[0]));
    assert_eq!((world.durable().point, arrivals(&world)), (world.point, 1));
    assert!(shown(&world).iter().all(|one| !one.drilled));
}

#[test]
fn only_a_drill_that_has_passed_marks_its_point_and_a_restart_keeps_that() {
    let mut world = with_history();
    let drilled = |world: &World| shown(world).iter().map(|one| one.drilled).collect::<Vec<_>>();
    world.command(OperatorCommand::Drill { reason: "test".into() }).expect("all is well");
    world.play_until(Some(Step::Check));
    world.fail(Step::Check, Failure::Permanent);
    world.play_until(None);
    world.second();
    assert_eq!(drilled(&world), [false; 4]);

    world.command(OperatorCommand::Drill { reason: "test".into() }).expect("all is well");
    world.play_until(None);
    world.second();
    world.restart();
    wait(&mut world, 5);

    assert_eq!(drilled(&world), [false, false, false, true]);
    assert_eq!(requested_points(&world).pop().and_then(|(_, input)| input.drilled), world.point);
}

#[test]
fn the_points_between_the_proven_one_and_a_difference_stay_suspect() {
    use PointComparison::{Differs, Equal, NotCompared};
    let mut world = World::with_points(comparing(), &[240, 180, 120, 60, 1]);
    let points = world.points.clone();
    let compared = |world: &World| shown(world).iter().map(|one| one.compared).collect::<Vec<_>>();

    compare(&mut world, points[1], Some(points[1]), &[]);
    compare(&mut world, points[3], Some(points[1]), &[7]);
    compare(&mut world, points[4], Some(points[4]), &[]);
    assert_eq!(compared(&world), [NotCompared, Equal, Differs, Differs, Equal]);

    world.restart();
    world.run(2);
    assert_eq!(compared(&world), [NotCompared, Equal, Differs, Differs, Equal]);
}

#[test]
fn points_that_come_and_go_are_not_journaled_as_history() {
    let mut world = World::with_points(comparing(), &[60, 0]);
    let oldest = world.points[0];
    let changes = |world: &World| world.records(|record| matches!(record, Record::HistoryChanged { .. }));
    compare(&mut world, oldest, Some(oldest), &[]);
    assert_eq!(changes(&world), 1);

    for _ in 0..5 {
        wait(&mut world, 60);
        let newest = RecoveryPoint { taken_ms: world.now.wall_ms };
        world.list(vec![oldest, world.point.unwrap(), newest]);
        world.second();
        read_history(&mut world, HistoryReading::default());
        compare(&mut world, newest, Some(newest), &[]);
    }

    assert!(shown(&world).iter().all(|one| one.compared == PointComparison::Equal));
    assert_eq!(changes(&world), 1);
}

#[test]
fn a_pin_is_sent_at_once_and_with_each_point_until_the_site_has_it() {
    let mut world = with_history();
    let point = world.points[0];
    let pins = |world: &World| requested_points(world).into_iter().map(|(_, input)| input.pins).collect::<Vec<_>>();

    world.command(OperatorCommand::Pin { reason: "upgrade".into(), point, pinned: true }).expect("it is listed");
    world.second();
    world.event(Event::PointTaken { pair: PAIR, problem: Some("rbd has timed out".into()) });
    world.run(60);
    assert!(!shown(&world)[0].pinned);
    read_history(&mut world, HistoryReading { pinned: BTreeSet::from([point]), ..HistoryReading::default() });
    wait(&mut world, 62);

    assert_eq!(pins(&world), [vec![(point, true)], vec![(point, true)], vec![]]);
    assert!(shown(&world)[0].pinned);
}

#[test]
fn a_pool_that_is_short_of_room_is_an_alert_until_it_has_room() {
    let mut world = with_history();

    for (free_bytes, is_short) in [(20, false), (19, true), (50, false)] {
        let pools = vec![PoolSpace { site: Site::Local, free_bytes, total_bytes: 100, keep_free_percent: 20 }];
        read_history(&mut world, HistoryReading { pools, ..HistoryReading::default() });

        assert_eq!(has_pool_alert(&world), is_short, "{free_bytes}");
    }
}

#[test]
fn a_pool_that_cannot_be_read_is_an_alert_only_after_a_while() {
    let mut world = with_history();

    read_history(&mut world, HistoryReading { problem: Some("no ceph".into()), ..HistoryReading::default() });
    assert!(!has_pool_alert(&world));

    let patience = world.policy.blind_page.as_secs();
    wait(&mut world, patience);
    assert!(has_pool_alert(&world));
}

fn with_history() -> World {
    World::with_points(cloning(), &[180, 120, 60, 1])
}

fn comparing() -> Policy {
    let mut policy = cloning();
    policy.pairs[0].plan.compare = Some(ComparePolicy { within: secs(7 * 24 * 3600) });
    policy
}

/// A restore to the point of an hour ago has reached `step`.
fn restoring(step: Step) -> World {
    restoring_with(step, DAY_MS)
}

/// Its consent holds for less than 20 s.
fn restoring_with_little_time(step: Step) -> World {
    restoring_with(step, 60 * MINUTE_MS + 20_000)
}

fn restoring_with(step: Step, accepted_ms: u64) -> World {
    let mut world = with_history();
    world.command(restore(world.points[2], Some(accepted_ms))).expect("the loss is accepted");
    world.play_until(Some(step));
    world
}

/// The active site is down, the newest point is being cloned, and approval is requested.
fn in_an_outage() -> World {
    let mut world = with_history();
    world.sees = DEAD;
    world.run(20);
    world
}

/// Nexus does not start on the clone of the open run.
fn find_damaged(world: &mut World) {
    world.play_until(Some(Step::Start));
    let point = world.run_state().cloned_point().expect("it is cloned");
    world.note(Step::Start, note::DAMAGED.key(), &point.to_string());
    world.fail(Step::Start, Failure::Permanent);
}

/// Ends the removal of a clone, if one is under way. What follows it has begun afterwards.
fn settle(world: &mut World) {
    world.run(world.policy.pairs[0].plan.lease_margin.as_secs() + 1);
    if world.durable().open_run().is_some_and(|run| run.was_begun(Step::Discard)) {
        world.done(Step::Discard);
    }
    world.run(2);
}

fn use_point(world: &mut World, index: usize) -> Result<String, Refusal> {
    world.command(OperatorCommand::UsePoint { reason: "test".into(), point: world.points[index] })
}

/// The kind of the open request, and the recovery point that it names.
fn offered(world: &World) -> (RunKind, Option<RecoveryPoint>) {
    let request = world.request().expect("approval is requested");
    (request.kind, request.evidence.points[0].source_time_ms.map(|taken_ms| RecoveryPoint { taken_ms }))
}

fn take_over(world: &mut World) {
    let request = world.request().expect("approval is requested").id;
    let accept_unfenced = Some("power is off".into());
    world
        .command(OperatorCommand::Approve {
            request,
            accept_unfenced,
            accept_loss_ms: Some(DAY_MS),
            reason: None,
            accept_doubts: Vec::new(),
        })
        .expect("the loss is accepted");
    world.play_until(None);
    world.second();
    assert_eq!(world.durable().role, Role::AtLocal);
}

/// Time passes, and each recovery point is taken within its second.
fn wait(world: &mut World, seconds: u64) {
    for _ in 0..seconds {
        world.second();
        world.event(Event::PointTaken { pair: PAIR, problem: None });
    }
}

/// A round of the comparison has read `point`.
fn compare(world: &mut World, point: RecoveryPoint, proven: Option<RecoveryPoint>, differing: &[u64]) {
    let now_ms = world.now.wall_ms;
    let comparison = Comparison {
        objects: 100,
        object_bytes: 4 << 20,
        at_wall_ms: now_ms,
        pass_wall_ms: now_ms,
        whole_wall_ms: Some(now_ms),
        point: Some(point),
        proven,
        differing: differing.iter().copied().collect(),
        ..Comparison::default()
    };
    let results = vec![("rbd/data".into(), RoundResult::Done(Box::new(comparison)))];
    world.event(Event::CopyCompared { pair: PAIR, results });
    world.second();
}

fn read_history(world: &mut World, reading: HistoryReading) {
    world.event(Event::HistoryRead { pair: PAIR, reading });
    world.second();
}

/// The protected points and the input of each recovery point that was requested.
fn requested_points(world: &World) -> Vec<(Vec<RecoveryPoint>, HistoryInput)> {
    let of = |command: &Command| match command {
        Command::TakePoint { protected, history, .. } => Some((protected.clone(), history.clone())),
        _ => None,
    };
    world.sent.iter().filter_map(of).collect()
}

fn shown(world: &World) -> Vec<PointView> {
    world.view().history.expect("there are points").points
}

fn has_pool_alert(world: &World) -> bool {
    world.durable().alerts.iter().any(|alert| alert.kind == AlertKind::PoolSpace)
}
