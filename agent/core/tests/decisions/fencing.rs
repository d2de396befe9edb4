//! The fence proof that a promotion needs, and the accepted loss (S6, S8).

use crate::common::*;
use understudy_core::*;

/// What the journal says right before the promote's intent.
fn proof(world: &World) -> Option<FenceProof> {
    let promote = |(_, r): &(Now, Record)| matches!(r, Record::Intent { step: Step::Promote, .. });
    let at = world.journal.iter().position(promote).expect("it was begun");
    match &world.journal[at - 1].1 {
        Record::FenceProven { proof, .. } => Some(proof.clone()),
        _ => None,
    }
}

#[test]
fn an_unconfirmed_fence_without_consent_waits_and_requests_approval() {
    let mut world = World::unfenced(policy());

    let request = world.request().expect("it is asked again");
    assert_eq!(request.request_kind, RequestKind::Unfenced);
    assert_eq!(world.status(Step::ConsistencyPoint), StepStatus::Pending);
    let plain = OperatorCommand::Approve {
        request: request.id.clone(),
        accept_unfenced: None,
        accept_loss_ms: None,
        reason: None,
        accept_doubts: Vec::new(),
    };
    assert!(world.command(plain).is_err());
    let accepted = OperatorCommand::Approve {
        request: request.id,
        accept_unfenced: Some("power is off".into()),
        accept_loss_ms: None,
        reason: None,
        accept_doubts: Vec::new(),
    };
    world.command(accepted).expect("it names the reason");

    assert!(is_running(&world, Step::ConsistencyPoint));
}

#[test]
fn the_second_request_includes_a_loss_that_is_not_yet_accepted() {
    let mut strict = policy();
    // The loss bound of the first request is within the limit; one second later it is not.
    strict.pairs[0].rpo_max = secs(186);
    let mut world = World::unfenced(strict);
    let request = world.request().expect("it is asked again");
    let LossBound::AtMost(bound) = request.bound_at_expiry else { panic!("the bound is known") };
    assert!(request.needs_loss_consent && bound > 186_000, "{request:?}");
    let accept = |accept_loss_ms| OperatorCommand::Approve {
        request: request.id.clone(),
        accept_unfenced: Some("power is off".into()),
        accept_loss_ms,
        reason: None,
        accept_doubts: Vec::new(),
    };

    let refusal = world.command(accept(None)).expect_err("the loss was not accepted");
    assert!(refusal.why.contains("--accept-loss"), "{refusal}");
    world.command(accept(Some(bound))).expect("the loss is accepted by name");

    assert_eq!(world.run_state().accepted, LossBound::AtMost(bound));
    assert!(is_running(&world, Step::ConsistencyPoint));
}

#[test]
fn an_unconfirmed_fence_that_is_not_accepted_in_time_ends_the_run() {
    let mut world = World::unfenced(policy());
    world.done(Step::Restore);
    world.done(Step::Quiesce);

    world.run(130);

    assert!(matches!(ending(&world), Some(Ending::Stopped { .. })));
    assert_eq!(world.status(Step::Quiesce), StepStatus::Pending);
    assert_eq!(world.status(Step::MirrorBack), StepStatus::Pending, "what was not quiesced is not brought back");
}

#[test]
fn a_third_site_witness_is_enough_for_an_unconfirmed_fence() {
    let mut auto = policy();
    auto.pairs[0].mode = Mode::Auto;
    let mut world = World::healthy(auto);
    (world.sees, world.witness) = (DEAD, Says::Down);
    world.run(30);

    world.done(Step::Fence);

    assert!(is_running(&world, Step::ConsistencyPoint));
    assert!(world.request().is_none());
}

#[test]
fn a_fence_that_fails_is_an_unconfirmed_fence() {
    for failure in [Failure::Permanent, Failure::Unknown] {
        let mut world = World::failing_over(policy());

        world.fail(Step::Fence, failure);

        assert!(matches!(world.run_state().fence, Some(FenceOutcome::Unconfirmed { .. })));
        assert!(is_running(&world, Step::ConsistencyPoint), "the approval had accepted it");
    }
}

#[test]
fn a_fence_blocked_by_our_lease_or_journal_is_retried_a_limited_number_of_times() {
    let mut world = World::failing_over(policy());

    for again in [true, true, false] {
        assert!(is_running(&world, Step::Fence));
        world.fail(Step::Fence, Failure::Transient);
        assert_eq!(world.run_state().fence.is_none(), again, "nobody has asked A yet");
        world.run(5);
    }

    assert!(matches!(world.run_state().fence, Some(FenceOutcome::Unconfirmed { .. })));
    assert!(is_running(&world, Step::ConsistencyPoint), "the approval had accepted it");
}

/// The active site's Ceph is down, and its API server has confirmed the fence of a forced run.
fn fenced_by_force() -> World {
    let mut world = World::healthy(policy());
    world.sees = Sees { web: Reading::Up, api: Reading::Up, ceph: DOWN };
    world.run(20);
    let force = OperatorCommand::Failover {
        force: true,
        reason: "Ceph is gone".into(),
        accept_unfenced: None,
        accept_loss_ms: None,
        accept_doubts: Vec::new(),
    };
    world.command(force).expect("force skips the verdict");
    world.second();
    world.confirm_fence();
    world
}

#[test]
fn a_forced_run_is_cancelled_if_the_site_serves_despite_its_confirmed_fence() {
    let mut world = fenced_by_force();

    world.play_until(None);

    assert!(
        matches!(ending(&world), Some(Ending::Stopped { why }) if why.contains("still serves behind its confirmed fence"))
    );
    assert_eq!(world.records(|r| matches!(r, Record::Intent { step: Step::Promote, .. })), 0);
}

#[test]
fn a_forced_run_waits_for_a_reading_that_the_old_site_does_not_serve() {
    let mut world = fenced_by_force();
    world.sees.web = DOWN;
    world.play_until(Some(Step::Quiesce));
    world.done(Step::Quiesce);
    world.done(Step::Quiesce);
    assert!(is_running(&world, Step::PromoteRecheck), "{:?}", world.run_state().steps);

    for _ in 0..3 {
        world.now = world.now + secs(1);
        world.event(Event::Tick);
    }
    assert!(is_running(&world, Step::PromoteRecheck), "nobody has looked at A");
    world.second();

    assert!(is_running(&world, Step::Promote));
}

#[test]
fn a_forced_run_ends_if_the_old_site_is_never_read() {
    let mut world = fenced_by_force();
    world.sees.web = DOWN;
    world.play_until(Some(Step::Quiesce));
    world.done(Step::Quiesce);
    world.done(Step::Quiesce);

    for _ in 0..8 {
        world.now = world.now + secs(1);
        world.event(Event::Tick);
    }

    assert!(
        matches!(world.run_state().phase, Phase::RollingBack { why } if why.contains("no probe could check the active site"))
    );
}

#[test]
fn an_old_fence_is_confirmed_again_before_the_promote_if_the_site_is_reachable() {
    for (api, anew) in [(Reading::Up, true), (DOWN, false)] {
        let mut world = fenced_by_force();
        world.sees = Sees { web: DOWN, api, ceph: DOWN };
        world.play_until(Some(Step::Quiesce));
        world.command(OperatorCommand::Pause { for_ms: None, reason: "wait".into() }).expect("it can be paused");
        world.done(Step::Quiesce);
        world.run(70);
        world.command(OperatorCommand::Resume).expect("it is paused");
        world.run(3);

        assert_eq!(is_running(&world, Step::Fence), anew);
        if anew {
            assert!(!is_running(&world, Step::Promote));
            world.run(3);
            world.confirm_fence();
        }
        world.play_until(None);
        assert_eq!(ending(&world), Some(Ending::Succeeded));
        assert_eq!(world.records(|r| matches!(r, Record::Intent { step: Step::Fence, .. })), 1 + usize::from(anew));
    }
}

#[test]
fn an_old_fence_does_not_allow_a_promote_if_the_site_writes_again() {
    let mut world = fenced_by_force();
    world.sees.web = DOWN;
    world.play_until(Some(Step::Quiesce));
    world.command(OperatorCommand::Pause { for_ms: None, reason: "wait".into() }).expect("it can be paused");
    world.done(Step::Quiesce);
    world.run(70);
    world.command(OperatorCommand::Resume).expect("it is paused");
    world.run(3);

    world.done(Step::Fence);
    world.run(5);

    assert!(matches!(ending(&world), Some(Ending::Stopped { .. })) || !is_running(&world, Step::Promote));
    assert_eq!(world.records(|r| matches!(r, Record::Intent { step: Step::Promote, .. })), 0);
}

#[test]
fn without_a_confirmed_fence_the_loss_grows_until_the_promote() {
    let mut world = World::failing_over(policy());
    world.play_until(Some(Step::Quiesce));
    let read = world.run_state().bound.expect("it was read");
    world.command(OperatorCommand::Pause { for_ms: None, reason: "wait".into() }).expect("it can be paused");
    world.done(Step::Quiesce);
    world.run(300);
    world.command(OperatorCommand::Resume).expect("it is paused");

    world.play_until(None);

    let then = world.run_state().bound.expect("it was read");
    assert!(then.exceeds(read), "{then} after {read}");
    assert!(matches!(ending(&world), Some(Ending::Stopped { why }) if why.contains("possible loss")));
}

#[test]
fn images_whose_copies_lie_too_far_apart_in_the_run_have_no_bound_together() {
    for (apart_ms, stops) in [(59_000, false), (61_000, true)] {
        let mut world = World::failing_over(policy());
        world.done(Step::Fence);
        let image = |name: &str, newest, source_time_ms| ImageFacts {
            image: name.into(),
            newest_complete: Some(newest),
            source_time_ms: Some(source_time_ms),
            ..world.image()
        };
        let at = 1_800_000_000_000;
        let images = vec![image("rbd/data", world.newest, at), image("rbd/blobs", 5, at - apart_ms)];

        let finding = Finding::Mirror(MirrorFacts { images });
        world.end(Step::ConsistencyPoint, 1, StepResult::Done { detail: "read".into(), finding });

        assert_eq!(world.run_state().bound == Some(LossBound::Infinite), stops);
        assert_eq!(matches!(world.run_state().phase, Phase::RollingBack { .. }), stops);
    }
}

#[test]
fn a_loss_greater_than_accepted_stops_the_run_before_the_quiesce() {
    let mut world = World::failing_over(policy());
    world.done(Step::Fence);

    // Another sync is under way now, and the snapshot before the newest one is unknown.
    world.syncing = Some(11);
    world.done(Step::ConsistencyPoint);
    world.play_until(None);

    assert!(matches!(ending(&world), Some(Ending::Stopped { why }) if why.contains("possible loss")));
    assert_eq!(world.status(Step::Quiesce), StepStatus::Pending);
}

#[test]
fn a_confirmed_fence_ends_the_loss_window() {
    let mut world = World::failing_over(policy());
    let at_wall_ms = world.now.wall_ms - 10_000;
    let finding = Finding::Fence(FenceOutcome::Confirmed { how: "power is off".into(), at_wall_ms });
    world.end(Step::Fence, 1, StepResult::Done { detail: "fenced".into(), finding });

    world.done(Step::ConsistencyPoint);

    let Some(LossBound::AtMost(bound)) = world.run_state().bound else { panic!("the bound is known") };
    assert_eq!(bound, u64::try_from(at_wall_ms - 1_800_000_000_000).expect("time goes on") + 35_500);
}

#[test]
fn force_skips_the_verdict_but_a_running_api_must_confirm_the_fence() {
    let mut world = World::healthy(policy());
    world.sees = Sees { web: Reading::Up, api: Reading::Up, ceph: DOWN };
    world.run(20);
    let plain = OperatorCommand::Failover {
        force: false,
        reason: "now".into(),
        accept_unfenced: None,
        accept_loss_ms: None,
        accept_doubts: Vec::new(),
    };
    assert!(world.command(plain).is_err());
    let accept_unfenced = Some("never mind".to_owned());
    let force = OperatorCommand::Failover {
        force: true,
        reason: "Ceph is gone".into(),
        accept_unfenced,
        accept_loss_ms: None,
        accept_doubts: Vec::new(),
    };
    world.command(force).expect("force skips the verdict");
    world.second();

    world.done(Step::Fence);
    world.play_until(None);

    assert!(matches!(ending(&world), Some(Ending::Stopped { why }) if why.contains("did not confirm the fence")));
}

#[test]
fn fence_notes_pass_to_later_runs_until_the_site_has_fully_recovered() {
    let mut world = World::healthy(policy());
    world.sees = Sees { web: Reading::Up, api: Reading::Up, ceph: DOWN };
    world.run(20);
    let force = || OperatorCommand::Failover {
        force: true,
        reason: "r".into(),
        accept_unfenced: None,
        accept_loss_ms: None,
        accept_doubts: Vec::new(),
    };
    world.command(force()).expect("force skips the verdict");
    world.second();
    let run = world.run_state().id;
    let (key, value) = ("forced".to_owned(), "pod a-1".to_owned());
    world.event(Event::StepNoted { pair: PAIR, run, step: Step::Fence, key, value, ticket: Ticket(901) });
    world.done(Step::Fence);
    world.play_until(None);
    assert!(matches!(ending(&world), Some(Ending::Stopped { .. })));

    world.command(force()).expect("force skips the verdict");

    assert_eq!(world.run_state().notes.get("fence/forced").map(String::as_str), Some("pod a-1"));

    world.done(Step::Fence);
    world.play_until(None);
    world.sees = Sees { web: Reading::Up, api: Reading::Up, ceph: Reading::Up };
    world.run(20);
    world.command(force()).expect("force skips the verdict");

    assert!(world.run_state().notes.is_empty(), "A was well since: its pods are others");
}

#[test]
fn snapshots_taken_by_a_fenced_site_keep_the_loss_bounded() {
    let mut world = World::healthy(policy());
    world.sees = Sees { web: DOWN, api: Reading::Up, ceph: Reading::Up };
    world.run(20);
    let force = OperatorCommand::Failover {
        force: true,
        reason: "r".into(),
        accept_unfenced: None,
        accept_loss_ms: None,
        accept_doubts: Vec::new(),
    };
    world.command(force).expect("force skips the verdict");
    world.second();
    // One snapshot is seen by the probe, and the one after it by the step alone.
    world.newest += 1;
    world.read_mirror();
    let at_wall_ms = world.now.wall_ms;
    let finding = Finding::Fence(FenceOutcome::Confirmed { how: "no pod, no attachment".into(), at_wall_ms });
    world.end(Step::Fence, 1, StepResult::Done { detail: "fenced".into(), finding });
    world.newest += 1;

    world.play_until(None);

    assert_eq!(ending(&world), Some(Ending::Succeeded));
    assert!(matches!(world.run_state().bound, Some(LossBound::AtMost(_))));
    let learnt = |r: &Record| matches!(r, Record::SourceTime { snapshot, .. } if *snapshot == world.newest - 1);
    assert_eq!(world.records(learnt), 1, "the probe's looks count during a run too");
}

#[test]
fn a_forced_run_continues_when_a_running_site_confirms_the_fence() {
    let mut world = fenced_by_force();
    world.sees.web = DOWN;

    world.play_until(None);

    assert_eq!(ending(&world), Some(Ending::Succeeded));
    assert_eq!(proof(&world), Some(FenceProof::Confirmed));
}

#[test]
fn what_allows_the_forced_promote_is_journaled_right_before_it() {
    let mut accepted = World::failing_over(policy());
    accepted.play_until(None);
    let mut auto = policy();
    auto.pairs[0].mode = Mode::Auto;
    let mut witnessed = World::healthy(auto);
    (witnessed.sees, witnessed.witness) = (DEAD, Says::Down);
    witnessed.run(30);
    witnessed.play_until(None);

    let Some(FenceProof::Accepted(consent)) = proof(&accepted) else { panic!("{:?}", proof(&accepted)) };
    assert!(!consent.by.is_empty());
    assert_eq!(proof(&witnessed), Some(FenceProof::Witnessed { witness: "third".into() }));
}

#[test]
fn with_a_witness_that_says_down_the_loss_is_counted_to_the_last_sign_of_life_in_the_run_too() {
    let mut auto = policy();
    auto.pairs[0].mode = Mode::Auto;
    let mut world = World::healthy(auto);
    world
        .command(OperatorCommand::Pause { for_ms: Some(3_600_000), reason: "maintenance".into() })
        .expect("it can be paused");
    (world.sees, world.witness) = (DEAD, Says::Down);
    world.run(3500);
    while world.durable().run.is_none() {
        world.second();
    }

    world.play_until(None);

    let run = world.run_state();
    assert!(matches!(run.phase, Phase::Ended { ending: Ending::Succeeded, .. }), "{:?}", run.phase);
    let Some(LossBound::AtMost(bound)) = run.bound else { panic!("the bound is known") };
    assert!(bound < 100_000, "A has not served for the hour since: {bound}");
}

#[test]
fn cancelling_a_forced_run_leaves_an_incomplete_failover_incomplete() {
    let mut world = World::failing_over(policy());
    world.play_until(Some(Step::Promote));
    world.fail(Step::Promote, Failure::Permanent);
    let first = world.run_state().id;
    world
        .command(OperatorCommand::Abandon { run: first.clone(), reason: "it does not get on".into() })
        .expect("it is stuck");
    world.sees.api = Reading::Up;
    world.run(5);
    let command = OperatorCommand::Failover {
        force: true,
        reason: "again".into(),
        accept_unfenced: None,
        accept_loss_ms: None,
        accept_doubts: Vec::new(),
    };
    world.command(command).expect("force goes on from half-way");
    world.second();

    world.done(Step::Fence);
    world.done(Step::Restore);
    world.run(5);

    assert!(world.durable().open_run().is_none(), "A lives and does not confirm the fence, so the second run stops");
    assert_eq!(world.durable().role, Role::Moving { run: first });
    world.restart();
    assert!(matches!(world.durable().role, Role::Moving { .. }));
}

/// A pair whose storage has no images and reports the age of its copy.
fn aged() -> Policy {
    let mut rules = policy();
    (rules.pairs[0].plan.mirrored, rules.pairs[0].plan.aged) = (false, true);
    rules
}

#[test]
fn a_copy_with_a_reported_age_has_a_bound_before_and_during_the_run() {
    let mut world = World::healthy(aged());
    world.sees = DEAD;
    world.run(20);
    let asked = world.request().expect("it is open");
    assert!(matches!(asked.bound_at_expiry, LossBound::AtMost(_)), "{:?}", asked.bound_at_expiry);
    world.approve().expect("no word about the loss is needed");
    world.second();

    world.play_until(None);

    assert_eq!(ending(&world), Some(Ending::Succeeded));
    assert!(matches!(world.run_state().bound, Some(LossBound::AtMost(_))));
    assert!(world.run_state().entry(Step::Quiesce).is_none());
}

#[test]
fn a_copy_whose_age_becomes_unknown_cancels_the_run_unless_any_loss_was_accepted() {
    for (accept_loss_ms, goes_on) in [(None, false), (Some(u64::MAX), true)] {
        let mut world = World::healthy(aged());
        world.sees = DEAD;
        world.run(20);
        let (request, accept_unfenced) = (world.request().expect("it is open").id, Some("power is off".into()));
        world
            .command(OperatorCommand::Approve {
                request,
                accept_unfenced,
                accept_loss_ms,
                reason: None,
                accept_doubts: Vec::new(),
            })
            .expect("it is good");
        world.second();
        world.done(Step::Fence);

        let unknown = ImageFacts { newest_complete: None, source_time_ms: None, ..world.image() };
        let finding = Finding::Mirror(MirrorFacts { images: vec![unknown] });
        world.end(Step::ConsistencyPoint, 1, StepResult::Done { detail: "unknown".into(), finding });
        world.play_until(None);

        let ended = ending(&world);
        assert_eq!(ended == Some(Ending::Succeeded), goes_on, "{ended:?}");
        assert_eq!(
            matches!(&ended, Some(Ending::Stopped { why }) if why.contains("possible loss")),
            !goes_on,
            "{ended:?}"
        );
    }
}

#[test]
fn a_fence_is_repeated_only_after_the_operator_has_retried() {
    let mut world = fenced_by_force();
    world.sees.web = DOWN;
    world.play_until(Some(Step::Quiesce));
    world.fail(Step::Quiesce, Failure::Permanent);

    world.run(200);
    assert_eq!(world.records(|r| matches!(r, Record::Retried { .. })), 0);
    let run = world.run_state().id;
    world.command(OperatorCommand::Retry { run, step: None, accept_doubts: Vec::new() }).expect("it is stuck");
    world.second();

    assert!(is_running(&world, Step::Fence));
}

#[test]
fn force_fences_again_what_serves_again_after_a_reboot() {
    let mut world = fenced_by_force();
    world.sees.web = DOWN;
    world.now.boot_id += 1;
    world.restart();
    world.run(2);
    world.sees.web = Reading::Up;
    world.run(20);

    let StepStatus::Done { detail, .. } = world.status(Step::Recheck) else { panic!("{:?}", world.run_state().steps) };
    assert!(!detail.contains("does not answer"), "{detail}");
    assert!(is_running(&world, Step::Fence), "{:?}", world.run_state().steps);
}

#[test]
fn after_a_restart_a_forced_run_probes_the_api_that_did_not_confirm_its_fence() {
    let mut world = World::healthy(policy());
    world.sees = DEAD;
    world.run(20);
    world.force(None).expect("the loss is within the limit");
    world.play_until(Some(Step::Quiesce));
    world.sees.api = Reading::Up;
    world.restart();
    world.done(Step::Quiesce);
    world.second();

    assert_eq!(world.records(|r| matches!(r, Record::Intent { step: Step::Promote, .. })), 0);
    world.play_until(None);
    assert!(matches!(ending(&world), Some(Ending::Stopped { why }) if why.contains("did not confirm the fence")));
}

#[test]
fn a_forced_run_ignores_the_witness_if_its_own_probes_find_the_site_up() {
    let mut world = World::healthy(policy());
    (world.sees, world.witness) = (Sees { web: Reading::Up, api: DOWN, ceph: DOWN }, Says::Down);
    world.run(20);
    let command = OperatorCommand::Failover {
        force: true,
        reason: "r".into(),
        accept_unfenced: None,
        accept_loss_ms: None,
        accept_doubts: Vec::new(),
    };
    world.command(command).expect("force skips the verdict");
    world.second();

    world.done(Step::Fence);
    world.run(10);

    assert_eq!(world.status(Step::ConsistencyPoint), StepStatus::Pending);
    assert_eq!(world.request().map(|request| request.request_kind), Some(RequestKind::Unfenced), "a human is asked");
}

#[test]
fn the_loss_of_a_forced_run_grows_while_the_site_is_seen_up() {
    let mut world = World::healthy(policy());
    (world.sees, world.witness) = (DEAD, Says::Down);
    world.run(200);
    world.force(None).expect("the loss ended when A was seen last");
    world.play_until(Some(Step::Quiesce));

    world.sees.web = Reading::Up;
    world.run(2);
    world.play_until(None);

    assert!(matches!(ending(&world), Some(Ending::Stopped { why }) if why.contains("possible loss")));
}

/// A run with a confirmed fence whose promotion is stuck.
fn stuck_behind_a_confirmed_fence() -> World {
    let mut world = World::failing_over(policy());
    world.confirm_fence();
    world.play_until(Some(Step::Promote));
    world.fail(Step::Promote, Failure::Permanent);
    world
}

/// The active site fails again, and the operator retries the promotion. Returns what the core sends.
fn retried_after_another_outage(world: &mut World) -> StepInput {
    world.sees = DEAD;
    world.run(600);
    world.sent.clear();
    let run = world.run_state().id;
    world.command(OperatorCommand::Retry { run, step: None, accept_doubts: Vec::new() }).expect("it is stuck");
    world.run(5);
    world.inputs().pop().expect("it is sent, if only to read what is done")
}

#[test]
fn a_confirmed_fence_no_longer_ends_the_loss_once_the_site_has_served_again() {
    let mut world = stuck_behind_a_confirmed_fence();

    // The active site is switched on, and off again an hour later.
    world.sees = ALIVE;
    world.run(3600);
    let behind = |record: &Record| matches!(record, Record::SignOfLife { behind_fence: true, .. });
    assert_eq!(world.records(behind), 1, "it is told once");

    let again = retried_after_another_outage(&mut world);
    assert_eq!((again.step, again.start_before_ms), (Step::Promote, Some(0)), "nobody has accepted to lose that hour");
}

/// A witness reports its conclusion, which lags behind its readings.
#[test]
fn a_witness_that_sees_the_site_serve_long_after_the_fence_counts_unless_it_only_lags() {
    let behind = |record: &Record| matches!(record, Record::SignOfLife { behind_fence: true, .. });
    for (seconds, told) in [(2, 0), (60, 1)] {
        let api = WitnessReport::Sees { domains: vec![(Domain::ControlPlane, Reading::Up)] };
        let mut world = stuck_behind_a_confirmed_fence();

        world.run(seconds);
        world.event(Event::WitnessRead {
            pair: PAIR,
            witness: 0,
            started_ms: world.now.boot_ms,
            report: api,
            speaker: None,
        });
        assert_eq!(world.records(behind), 0, "an API server takes no writes of users");
        world.witness = Says::Up;
        world.read_witness();

        assert_eq!(world.records(behind), told, "after {seconds} s");
    }
}

#[test]
fn a_sign_of_life_without_writes_after_a_confirmed_fence_adds_no_loss() {
    let mut world = stuck_behind_a_confirmed_fence();

    world.sees.api = Reading::Up;
    world.run(3600);

    let again = retried_after_another_outage(&mut world);
    assert!(again.start_before_ms > Some(world.now.boot_ms - 10_000), "{:?}", again.start_before_ms);
    let called_off = |world: &World| world.sent.iter().any(|c| matches!(c, Command::Withdraw { .. }));
    assert!(!called_off(&world), "what lived an hour ago says nothing against it");

    world.sees.api = Reading::Up;
    world.run(5);
    assert!(called_off(&world));
}

#[test]
fn a_retried_promote_counts_the_writes_since_the_site_was_seen_up() {
    let mut world = World::healthy(policy());
    (world.sees, world.witness) = (DEAD, Says::Down);
    world.run(200);
    world.force(None).expect("the loss ended when A was seen last");
    world.play_until(Some(Step::Promote));
    world.fail(Step::Promote, Failure::Permanent);

    world.sees.web = Reading::Up;
    world.run(2);
    let run = world.run_state().id;
    world.command(OperatorCommand::Retry { run, step: None, accept_doubts: Vec::new() }).expect("it is stuck");
    world.run(5);

    let again = world.inputs().pop().expect("it is sent, to read what is done");
    assert_eq!((again.step, again.start_before_ms), (Step::Promote, Some(0)), "nothing more may be begun");
}

#[test]
fn beside_an_api_server_that_answers_a_consent_counts_only_for_a_nexus_that_was_told_to_stop_and_does_not_serve() {
    for (is_told, web, goes_on) in
        [(true, DOWN, true), (true, UNKNOWN, true), (false, DOWN, false), (true, Reading::Up, false)]
    {
        let mut policy = policy();
        policy.pairs[0].plan.standing_fence = true;
        let mut world = World::healthy(policy);
        world.sees = Sees { api: Reading::Up, ..DEAD };
        world.run(20);
        world.force(None).expect("it is forced");
        world.second();
        assert!(world.inputs().iter().any(|input| input.step == Step::Fence && input.has_lost_storage));

        if is_told {
            world.note(Step::Fence, note::TOLD_TO_STOP.key(), world.run_state().id.as_str());
        }
        world.sees.web = web;
        world.second();
        world.done(Step::Fence);
        if goes_on {
            world.play_until(Some(Step::Promote));
        }

        assert_eq!(world.run_state().phase == Phase::Forward, goes_on, "{is_told}, {web:?}");
    }
}
