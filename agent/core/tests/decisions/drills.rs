//! Automatic drills, what they prove, and how they yield to an outage.

use crate::common::*;
use understudy_core::*;

const MINUTE: u64 = 60;
const HOUR: u64 = 3600;
const DAY: u64 = 24 * HOUR;

#[test]
fn settings_that_ask_for_no_drill_begin_none() {
    let mut world = World::with_a_point(cloning());
    world.command(drill()).expect("all is well");
    fail(&mut world);
    export(&mut world, "1");
    export(&mut world, "2");

    wait(&mut world, 40 * DAY);

    assert_eq!((reasons(&world), status(&world).due_wall_ms), (vec!["friday".to_owned()], None));
}

#[test]
fn the_first_drill_follows_the_first_recovery_point_or_waits_for_its_turn() {
    assert_eq!(reasons(&World::with_a_point(weekly(false))), ["drill_every"]);

    let mut world = World::with_a_point(weekly(true));
    // Later recovery points do not move it.
    world.point = Some(RecoveryPoint { taken_ms: world.now.wall_ms + 1000 });
    begins_after(&mut world, 7 * DAY, "drill_every");
}

#[test]
fn a_successful_drill_is_repeated_each_week() {
    let mut world = drilled();
    assert_eq!((status(&world).state, status(&world).next), (DrillState::Passed, None));

    begins_after(&mut world, 7 * DAY, "drill_every");
}

#[test]
fn a_failed_drill_is_repeated_later_each_time_but_at_least_daily() {
    let mut world = World::with_a_point(weekly(false));
    for hours in [1, 2, 4, 8, 16, 24, 24] {
        fail(&mut world);
        let DrillStatus { state, reason, next, .. } = status(&world);
        assert_eq!(state, DrillState::Failed);
        assert!(reason.ends_with("failed at start: it went wrong"), "{reason}");
        assert!(next.is_some_and(|next| next.contains("understudy drill nexus")));

        begins_after(&mut world, hours * HOUR, "drill_retry");
    }

    world.play_until(None);
    assert_eq!(status(&world).state, DrillState::Passed);
    begins_after(&mut world, 7 * DAY, "drill_every");
}

#[test]
fn a_cancelled_drill_is_repeated_and_changes_no_result() {
    for (mut world, state) in [(drilled(), DrillState::Passed), (failed(), DrillState::Failed)] {
        world.command(drill()).expect("all is well");

        world
            .command(OperatorCommand::Abandon { run: world.run_state().id, reason: "not now".into() })
            .expect("it is open");
        world.play_until(None);

        assert_eq!(status(&world).state, state);
        wait(&mut world, 2 * HOUR);
        assert_eq!(reasons(&world).last().map(String::as_str), Some("drill_retry"));
    }
}

#[test]
fn only_another_version_of_the_exports_is_a_change() {
    let mut world = drilled();

    export(&mut world, "1");
    wait(&mut world, DAY);
    export(&mut world, "1");
    assert_eq!(status(&world).state, DrillState::Passed);

    export(&mut world, "2");
    assert_eq!(status(&world).state, DrillState::Outdated);
    begins_after(&mut world, 15 * MINUTE, "drill_on_change");
    world.play_until(None);
    assert_eq!(status(&world).state, DrillState::Passed);
}

#[test]
fn exports_that_keep_changing_are_drilled_at_a_bounded_rate() {
    let mut world = drilled();
    export(&mut world, "first");
    wait(&mut world, DAY);
    let mut drilled_after_minutes = Vec::new();

    for round in 1..=60 {
        export(&mut world, &round.to_string());
        wait(&mut world, 10 * MINUTE);
        drilled_after_minutes.extend(world.durable().open_run().map(|_| round * 10));
        world.play_until(None);
    }

    assert_eq!(drilled_after_minutes, [120, 480]);
}

#[test]
fn a_drill_does_not_prove_what_changed_while_it_ran() {
    let mut world = World::with_a_point(weekly(false));
    export(&mut world, "1");

    export(&mut world, "2");
    world.play_until(None);

    assert_eq!(status(&world).state, DrillState::Outdated);
}

#[test]
fn a_drill_grows_old_and_closes_no_gate() {
    let mut world = World::with_a_point(cloning());
    assert_eq!(status(&world).state, DrillState::Never);
    world.command(drill()).expect("all is well");
    world.play_until(None);

    wait(&mut world, 29 * DAY);
    assert_eq!(status(&world).state, DrillState::Passed);
    wait(&mut world, DAY);
    assert_eq!(status(&world).state, DrillState::Overdue);

    world.sees = DEAD;
    world.run(20);
    assert!(world.request().is_some());
}

#[test]
fn a_drill_by_a_clock_that_was_far_ahead_does_not_end_the_schedule() {
    let mut world = drilled();

    reboot(&mut world, -365 * 86_400_000);
    world.restart();
    world.run(10);

    assert_eq!(reasons(&world).len(), 2);
}

#[test]
fn a_pair_that_cannot_be_drilled_says_why() {
    let mut observing = cloning();
    observing.pairs[0].mode = Mode::Observe;
    let mut unlicensed = World::healthy(cloning());
    unlicensed.event(Event::PointTaken { pair: PAIR, problem: Some("Nexus Pro has no licence".into()) });

    for (world, obstacle, words) in [
        (World::healthy(policy()), DrillObstacle::Promote, "drill_on_copy"),
        (World::with_a_point(observing), DrillObstacle::Observe, "mode: confirm"),
        (World::healthy(cloning()), DrillObstacle::NoRecoveryPoint, "wait for the first"),
        (unlicensed, DrillObstacle::NoRecoveryPoint, "Nexus Pro has no licence"),
    ] {
        let status = status(&world);
        assert_eq!((status.state, status.obstacle), (DrillState::Impossible, Some(obstacle)));
        assert!(format!("{status:?}").contains(words), "{status:?}");
    }
}

#[test]
fn a_pair_that_promotes_is_drilled_on_a_copy_whose_time_is_not_part_of_the_estimate() {
    let mut policy = policy();
    policy.pairs[0].plan.drills_on_copy = Some(DrillSchedule { every: Some(secs(7 * DAY)), ..Default::default() });
    let mut world = World::healthy(policy);
    assert_eq!(status(&world).state, DrillState::Never);

    world.run(600);
    assert!(is_running(&world, Step::FullCopy));
    world.play_until(None);

    let status = status(&world);
    assert_eq!((status.state, status.on_copy), (DrillState::Passed, true));
    assert!(world.view().drill.is_some_and(|drill| drill.ready_after_ms < 60_000));
}

#[test]
fn a_change_starts_no_full_copy_before_the_first_drill_of_an_operator() {
    let mut policy = policy();
    let triggers = DrillPolicy { defer_first: true, on_change: true, retry: None };
    policy.pairs[0].plan.drills_on_copy = Some(DrillSchedule { every: Some(secs(7 * DAY)), triggers });
    let mut world = World::healthy(policy);

    for version in ["first", "second"] {
        world.event(Event::Exported { pair: PAIR, version: version.into() });
    }

    assert_eq!(status(&world).due_wall_ms, None);
}

#[test]
fn another_image_of_the_pod_outdates_the_drill_also_across_a_restart() {
    let mut world = World::with_a_point(weekly(false));
    world.play_until(None);

    let states = ["nexus3:3.71.0", "nexus3:3.71.0", "nexus3:3.76.0"].map(|image| {
        world.restart();
        world.event(Event::ImageRead { pair: PAIR, image: image.into() });
        status(&world).state
    });

    assert_eq!(states, [DrillState::Passed, DrillState::Passed, DrillState::Outdated]);
}

#[test]
fn the_warnings_of_a_drill_stand_until_the_next_one_succeeds() {
    let mut world = World::with_a_point(weekly(false));
    world.play_until(Some(Step::Start));
    world.note(Step::Start, "warning-chown", "chown took 9 min");
    world.note(Step::Start, "other", "no warning");
    world.play_until(None);
    world.restart();
    assert_eq!(status(&world).warnings, ["chown took 9 min"]);

    wait(&mut world, 7 * DAY);
    world.play_until(None);

    assert_eq!(status(&world).warnings, [""; 0]);
}

#[test]
fn no_automatic_drill_starts_in_the_hour_before_a_planned_switchover() {
    let mut world = failed();
    let at_wall_ms = Some(world.now.wall_ms + 90 * 60_000);
    world
        .command(OperatorCommand::Switchover { reason: "maintenance".into(), at_wall_ms, promote: false })
        .expect("that time is to come");

    wait(&mut world, 70 * MINUTE);

    assert_eq!(world.durable().open_run(), None);
}

#[test]
fn an_outage_is_paged_during_drill_cleanup_and_approval_is_requested_after_it() {
    let mut world = World::with_a_point(weekly(false));
    world.play_until(Some(Step::Discard));

    world.sees = DEAD;
    world.run(20);
    let pages = world.pages().into_iter().filter(|kind| *kind == PageKind::SiteDown);
    assert_eq!((pages.count(), world.request()), (1, None));

    world.done(Step::Discard);
    world.event(Event::Tick);
    assert_eq!(world.request().map(|request| request.kind), Some(RunKind::Takeover));
    assert!(is_running(&world, Step::Clone));
}

#[test]
fn a_drill_that_cannot_be_removed_is_tried_once_more_in_an_outage_and_then_left_to_the_failover() {
    let mut world = World::with_a_point(cloning());
    world.command(drill()).expect("all is well");
    world.play_until(Some(Step::Discard));
    world.fail(Step::Discard, Failure::Permanent);
    assert!(status(&world).next.is_some_and(|next| next.contains("understudy retry nexus-1")));
    world.run(10);

    world.sees = DEAD;
    world.run(5);
    assert!(is_running(&world, Step::Discard));
    world.fail(Step::Discard, Failure::Permanent);
    world.run(16);

    assert!(world.request().is_some() && is_running(&world, Step::Clone));
    let left = world.durable().outstanding.leftover_for(&world.run_state().id);
    assert_eq!(left.map(|clone| clone.made_by.as_str()), Some("nexus-1"));
}

#[test]
fn the_removal_of_a_drill_is_tried_again_like_a_drill() {
    let mut world = World::with_a_point(weekly(false));
    world.play_until(Some(Step::Discard));
    world.fail(Step::Discard, Failure::Permanent);

    wait(&mut world, HOUR - MINUTE);
    assert!(is_stuck(&world, Step::Discard));
    wait(&mut world, MINUTE);
    world.play_until(None);

    assert_eq!(status(&world).state, DrillState::Passed);
}

#[test]
fn a_scheduled_drill_ends_when_nexus_is_down_and_a_manual_one_continues() {
    let mut commanded = World::with_a_point(cloning());
    commanded.command(drill()).expect("all is well");

    for (mut world, goes_on) in [(World::with_a_point(weekly(false)), false), (commanded, true)] {
        world.sees.web = DOWN;
        crate::causes::show(&mut world, &HealthReading::default(), 6);

        assert_eq!((world.verdict(), world.run_state().phase == Phase::Forward), (Verdict::ServiceDown, goes_on));
    }
}

#[test]
fn a_manual_drill_yields_to_an_offered_failover_unless_it_was_started_in_the_outage() {
    for is_started_in_outage in [false, true] {
        let mut world = World::with_a_point(cloning());
        if is_started_in_outage {
            world.sees.web = DOWN;
            crate::causes::show(&mut world, &HealthReading::default(), 20);
        }
        world.command(drill()).expect("the standby is healthy");
        world.sees.web = DOWN;

        crate::causes::show(&mut world, &HealthReading::default(), 20);

        assert_eq!(world.run_state().phase == Phase::Forward, is_started_in_outage);
        let is_end_offered = matches!(
            world.view().protection.action.offer(),
            Some(Offer { order: OperatorCommand::Abandon { .. }, .. })
        );
        assert_eq!(is_end_offered, is_started_in_outage);
    }
}

#[test]
fn a_step_is_not_overdue_during_the_waits_that_it_has_announced() {
    for (step, limit) in [(Step::Clone, 60), (Step::Start, 120), (Step::Check, 60), (Step::Discard, 60)] {
        let mut world = World::with_a_point(weekly(false));
        world.play_until(Some(step));
        for (key, seconds) in [("waits-grace", "30"), ("waits-grace", "30"), ("waits-probes", "10"), ("waits", "x")] {
            world.note(step, key, seconds);
        }

        world.run(limit + 37);
        assert!(is_running(&world, step), "{step}");
        world.run(4);
        assert!(is_stuck(&world, step), "{step}");
    }
}

/// As `understudy init` writes it.
fn weekly(defer_first: bool) -> Policy {
    let mut policy = cloning();
    let clone = policy.pairs[0].plan.clone.as_mut().expect("it clones");
    clone.drill_every = Some(secs(7 * DAY));
    clone.drills = DrillPolicy { defer_first, on_change: true, retry: Some(secs(HOUR)) };
    policy
}

fn drilled() -> World {
    let mut world = World::with_a_point(weekly(false));
    world.play_until(None);
    world
}

fn failed() -> World {
    let mut world = World::with_a_point(weekly(false));
    fail(&mut world);
    world
}

fn fail(world: &mut World) {
    world.play_until(Some(Step::Start));
    world.fail(Step::Start, Failure::Permanent);
    world.play_until(None);
}

/// The daemon is stopped, and runs again for the last seconds: a schedule must follow from the journal alone.
fn wait(world: &mut World, seconds: u64) {
    world.now = world.now + secs(seconds - 10);
    world.restart();
    world.run(10);
}

fn begins_after(world: &mut World, seconds: u64, reason: &str) {
    let due = status(world).due_wall_ms.expect("one is due");
    assert!((due - world.now.wall_ms).unsigned_abs().abs_diff(seconds * 1000) < 5000, "{reason}");
    wait(world, seconds - 30);
    assert_eq!(world.durable().open_run(), None, "{reason}");
    wait(world, 30);
    assert!(world.durable().open_run().is_some(), "{reason}");
    assert_eq!(reasons(world).last().map(String::as_str), Some(reason));
}

fn export(world: &mut World, version: &str) {
    world.event(Event::Exported { pair: PAIR, version: version.into() });
}

fn status(world: &World) -> DrillStatus {
    world.view().drill_status.expect("the pair stands by")
}

/// Why each drill was begun.
fn reasons(world: &World) -> Vec<String> {
    let reasons = world.journal.iter().filter_map(|(_, record)| match record {
        Record::RunStarted { run, .. } => match &run.authority {
            Authority::Commanded { reason, .. } => Some(reason.clone()),
            _ => None,
        },
        _ => None,
    });
    reasons.collect()
}

fn drill() -> OperatorCommand {
    OperatorCommand::Drill { reason: "friday".into() }
}
