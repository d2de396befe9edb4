//! The progress of a run, and operator commands for it: S2 (recheck), S7, S9–S12, L1, L2.

use crate::common::*;
use understudy_core::*;

#[test]
fn every_effect_has_an_intent_before_it() {
    let mut world = World::failing_over(policy());
    world.play_until(None);

    let mut intents = 0;
    for command in &world.sent {
        match command {
            Command::Journal(Record::Intent { step, .. }) if !step.is_recheck() => intents += 1,
            Command::RunStep { .. } => intents -= 1,
            _ => {}
        }
        assert!(intents >= 0, "an effect came before its intent");
    }
}

#[test]
fn a_sign_of_life_between_fence_and_promote_cancels_the_run_and_restores_the_mirror() {
    let mut world = World::failing_over(policy());
    world.play_until(Some(Step::Quiesce));

    world.sees.api = Reading::Up;
    world.second();
    world.play_until(None);

    assert!(matches!(ending(&world), Some(Ending::Stopped { .. })));
    assert_eq!(world.status(Step::Promote), StepStatus::Pending);
    assert!(matches!(world.status(Step::MirrorBack), StepStatus::Done { .. }));
    assert_eq!(world.durable().role, Role::AtRemote);
    assert!(world.pages().contains(&PageKind::Stopped));
}

#[test]
fn a_failed_self_check_at_the_point_of_no_return_cancels_the_run() {
    let mut world = World::failing_over(policy());
    world.play_until(Some(Step::Quiesce));

    world.fit = DOWN;
    world.done(Step::Quiesce);
    world.event(Event::SelfRead { check: 0, observation: world.observe(DOWN) });

    assert!(matches!(world.run_state().phase, Phase::RollingBack { .. }), "at once");
    world.play_until(None);
    assert!(matches!(ending(&world), Some(Ending::Stopped { .. })));
}

#[test]
fn a_daemon_started_at_the_point_of_no_return_gets_time_for_its_readings() {
    let mut world = World::failing_over(policy());
    world.play_until(Some(Step::Quiesce));
    world.done(Step::Quiesce);
    world.event(Event::Tick);

    world.restart();
    world.event(Event::Tick);

    assert_eq!(world.run_state().phase, Phase::Forward);
    world.play_until(None);
    assert_eq!(ending(&world), Some(Ending::Succeeded));
}

#[test]
fn a_stall_at_the_point_of_no_return_stops_the_run() {
    let mut world = World::failing_over(policy());
    world.play_until(Some(Step::Quiesce));
    world.done(Step::Quiesce);

    world.now = world.now + secs(5);
    world.event(Event::Tick);

    assert!(matches!(world.run_state().phase, Phase::RollingBack { .. }));
}

#[test]
fn the_promote_waits_for_readings_made_after_the_quiesce() {
    let mut world = World::failing_over(policy());
    world.play_until(Some(Step::Quiesce));

    world.done(Step::Quiesce);
    world.event(Event::Tick);

    assert!(is_running(&world, Step::PromoteRecheck));
    assert_eq!(world.status(Step::Promote), StepStatus::Pending);
    world.second();
    assert!(is_running(&world, Step::Promote));
}

#[test]
fn a_promote_is_never_retried_automatically() {
    for failure in [Failure::Transient, Failure::Unknown, Failure::Permanent] {
        let mut world = World::failing_over(policy());
        world.play_until(Some(Step::Promote));
        world.fail(Step::Promote, failure);

        world.run(20);

        assert!(is_stuck(&world, Step::Promote));
        assert_eq!(world.inputs().iter().filter(|o| o.step == Step::Promote).count(), 1);
        assert!(world.pages().contains(&PageKind::Stuck));
    }
}

#[test]
fn an_overdue_promote_is_stuck_and_paged_and_its_late_end_waits_for_an_operator() {
    let mut world = World::failing_over(policy());
    world.play_until(Some(Step::Promote));
    world.run(31);
    assert!(is_stuck(&world, Step::Promote));
    assert!(world.pages().contains(&PageKind::Stuck));

    world.end(Step::Promote, 1, StepResult::Done { detail: "promoted".into(), finding: Finding::Nothing });
    assert!(is_stuck(&world, Step::Promote));
    let run = world.run_state().id;
    world.command(OperatorCommand::Retry { run, step: None, accept_doubts: Vec::new() }).expect("it is stuck");
    world.second();

    let input = world.inputs().pop().expect("it is run again");
    assert_eq!((input.step, input.attempt, input.resumed), (Step::Promote, 2, true));
}

#[test]
fn attempts_are_bounded_and_each_retry_reads_the_actual_state() {
    let mut world = World::failing_over(policy());
    world.play_until(Some(Step::Deploy));

    for _ in 0..3 {
        world.fail(Step::Deploy, Failure::Unknown);
        world.run(10);
    }

    let tries: Vec<_> = world.inputs().into_iter().filter(|o| o.step == Step::Deploy).collect();
    assert_eq!(tries.iter().map(|o| o.resumed).collect::<Vec<_>>(), [false, true, true]);
    assert!(tries.iter().all(|o| o.key == tries[0].key));
    assert!(is_stuck(&world, Step::Deploy));
}

#[test]
fn a_stuck_step_stops_its_successors_and_the_run_does_not_report_success() {
    let mut world = World::failing_over(policy());
    world.play_until(Some(Step::Verify));

    world.fail(Step::Verify, Failure::Permanent);
    world.run(300);

    assert_eq!(world.status(Step::Route(0)), StepStatus::Pending);
    assert_eq!(ending(&world), None);
    assert!(matches!(world.durable().role, Role::Moving { .. }));
}

#[test]
fn safety_steps_cannot_be_skipped_and_others_only_when_stuck() {
    let mut world = World::failing_over(policy());
    let run = world.run_state().id;
    let skip = |step| OperatorCommand::Skip { run: run.clone(), step, reason: "I say so".into() };
    for step in [
        Step::Recheck,
        Step::Fence,
        Step::ConsistencyPoint,
        Step::Quiesce,
        Step::Bound,
        Step::PromoteRecheck,
        Step::Promote,
        Step::Verify,
    ] {
        let refused = world.command(skip(step)).expect_err("it may not be skipped").to_string();
        assert!(refused.ends_with("cannot be skipped: the safety of the data depends on it"), "{step}: {refused}");
    }
    world.play_until(Some(Step::UndoPoint));
    assert!(world.command(skip(Step::UndoPoint)).is_err(), "it is under way");
    world.fail(Step::UndoPoint, Failure::Permanent);

    world.command(skip(Step::UndoPoint)).expect("it is stuck and may be skipped");
    world.play_until(None);

    assert_eq!(ending(&world), Some(Ending::Succeeded));
}

#[test]
fn nothing_that_mounts_a_volume_starts_before_every_promote_is_confirmed() {
    let mut world = World::failing_over(policy());
    world.play_until(Some(Step::Promote));
    world.run(10);

    assert_eq!(world.status(Step::Deploy), StepStatus::Pending);
    assert_eq!(world.status(Step::UndoPoint), StepStatus::Pending);
}

#[test]
fn a_route_step_expires_with_its_verification() {
    let mut world = World::failing_over(policy());
    world.play_until(Some(Step::Route(0)));
    let StepStatus::Done { at, .. } = world.status(Step::Verify) else { panic!("it is verified") };
    let until = (at + world.policy.pairs[0].plan.verify_valid).boot_ms;

    let last = |world: &World| world.inputs().pop().map(|input| (input.step, input.start_before_ms));
    assert_eq!(last(&world), Some((Step::Route(0), Some(until))));

    world.restart();
    world.run(5);
    assert_eq!(last(&world), Some((Step::Route(0), Some(until))), "nor does it last longer for who takes it up again");
}

#[test]
fn a_route_is_not_switched_on_an_old_verification() {
    let mut world = World::failing_over(policy());
    world.play_until(Some(Step::Route(0)));
    world.fail(Step::Route(0), Failure::Permanent);
    world.run(90);
    let run = world.run_state().id;

    world
        .command(OperatorCommand::Retry { run, step: Some(Step::Route(0)), accept_doubts: Vec::new() })
        .expect("it is stuck");
    world.second();

    assert!(is_running(&world, Step::Verify), "{:?}", world.status(Step::Verify));
    world.done(Step::Verify);
    assert!(is_running(&world, Step::Route(0)));
}

#[test]
fn abandon_before_the_promote_restores_the_mirror() {
    let mut world = World::failing_over(policy());
    world.play_until(Some(Step::Quiesce));
    let run = world.run_state().id;

    world.command(OperatorCommand::Abandon { run, reason: "A will be back".into() }).expect("it can still be");
    world.play_until(None);

    assert!(matches!(world.status(Step::MirrorBack), StepStatus::Done { .. }));
    assert_eq!(world.durable().role, Role::AtRemote);
}

#[test]
fn abandon_after_the_promote_leaves_the_failover_incomplete_and_pages() {
    let mut world = World::failing_over(policy());
    world.play_until(Some(Step::Deploy));
    let run = world.run_state().id;

    world.command(OperatorCommand::Abandon { run, reason: "by hand".into() }).expect("it can be");
    world.run(60);

    assert!(matches!(world.durable().role, Role::Moving { .. }));
    assert!(matches!(ending(&world), Some(Ending::Abandoned { .. })));
    assert_eq!(world.records(|r| matches!(r, Record::RunStarted { .. })), 1);
}

#[test]
fn abandon_says_what_to_remove_before_another_run_can_succeed() {
    let mut plain = policy();
    plain.pairs[0].plan.mirrored = false;
    for (rules, must_go) in [(policy(), true), (plain, false)] {
        let mut world = World::failing_over(rules);
        world.play_until(Some(Step::Deploy));
        let run = world.run_state().id;

        let answer = world.command(OperatorCommand::Abandon { run, reason: "by hand".into() }).expect("it can be");

        let gate = world.view().gates.into_iter().find(|gate| gate.gate == Gate::Role).expect("it is asked");
        for said in [answer, gate.value] {
            assert!(
                said.contains("only `understudy failover nexus --force --reason after-abandon` continues"),
                "{said}"
            );
            assert_eq!(said.contains("deployed at the standby site already, first delete"), must_go, "{said}");
            assert_eq!(said.contains("Keep its PVC and PersistentVolume"), must_go, "{said}");
        }
    }
}

#[test]
fn a_running_promote_cannot_be_abandoned() {
    let mut world = World::failing_over(policy());
    world.play_until(Some(Step::Promote));
    let run = world.run_state().id;

    assert!(world.command(OperatorCommand::Abandon { run, reason: "stop".into() }).is_err());
}

#[test]
fn a_pause_lets_the_running_step_end_and_records_no_new_intent() {
    let mut world = World::failing_over(policy());
    world.command(OperatorCommand::Pause { for_ms: None, reason: "wait".into() }).expect("it can be paused");
    let intents = world.records(|r| matches!(r, Record::Intent { .. }));

    world.done(Step::Fence);
    world.done(Step::Restore);
    world.restart();
    world.run(30);
    assert_eq!(world.records(|r| matches!(r, Record::Intent { .. })), intents);

    world.command(OperatorCommand::Resume).expect("it is paused");
    world.run(2);
    assert!(is_running(&world, Step::ConsistencyPoint));
}

/// Whether the core has journaled a note of `step`.
fn note(world: &mut World, step: Step) -> bool {
    let run = world.run_state().id;
    let (key, value) = ("pid".to_owned(), "1".to_owned());
    world.event(Event::StepNoted { pair: PAIR, run, step, key, value, ticket: Ticket(901) });
    let answer = world.sent.iter().rev().find_map(|c| match c {
        Command::Ack { ticket: Ticket(901), go_on } => Some(*go_on),
        _ => None,
    });
    answer.expect("it is answered")
}

#[test]
fn a_note_is_refused_while_paused_so_that_nothing_is_sent() {
    let mut world = World::failing_over(policy());
    assert!(note(&mut world, Step::Fence));
    world.command(OperatorCommand::Pause { for_ms: None, reason: "wait".into() }).expect("it can be paused");

    assert!(!note(&mut world, Step::Fence));
}

#[test]
fn the_process_of_a_promote_is_noted_while_paused_since_it_runs_already() {
    let mut world = World::failing_over(policy());
    world.play_until(Some(Step::Promote));
    world.command(OperatorCommand::Pause { for_ms: None, reason: "wait".into() }).expect("it can be paused");

    assert!(note(&mut world, Step::Promote));
}

#[test]
fn a_late_result_of_a_finished_step_changes_nothing() {
    let mut world = World::failing_over(policy());
    world.done(Step::Fence);
    let before = world.durable().clone();

    world.end(Step::Fence, 1, StepResult::Failed { fault: None, failure: Failure::Permanent, message: "late".into() });

    assert_eq!(*world.durable(), before);
}

#[test]
fn every_write_of_a_run_carries_its_epoch_and_each_change_of_role_raises_it() {
    let mut world = World::failing_over(policy());
    let epoch = world.run_state().epoch;
    world.play_until(None);

    assert!(world.inputs().iter().all(|o| o.epoch == epoch));
    assert!(world.durable().epoch > epoch);
}

#[test]
fn writes_get_a_new_epoch_after_another_lease_holder() {
    let mut world = World::failing_over(policy());
    let before = world.run_state().epoch;

    let until_ms = Some(world.now.boot_ms + 30_000);
    world.event(Event::Lease { pair: PAIR, until_ms, holder: None, epoch: Some(before + 4) });
    world.sent.clear();
    world.play_until(None);

    assert!(world.inputs().iter().all(|o| o.epoch == before + 4), "of those that are sent from here on");
    let led = |r: &Record| matches!(r, Record::LeaseTakenOver { epoch, .. } if *epoch == before + 4);
    assert_eq!(world.journal.iter().filter(|(_, r)| led(r)).count(), 1);
    assert!(world.durable().epoch > before + 4);
}

#[test]
fn verify_is_repeated_before_the_route_switch_after_another_lease_holder() {
    let mut world = World::failing_over(policy());
    world.play_until(Some(Step::Route(0)));
    world.fail(Step::Route(0), Failure::Transient);

    let until_ms = Some(world.now.boot_ms + 30_000);
    let epoch = Some(world.durable().epoch + 1);
    world.sent.clear();
    world.event(Event::Lease { pair: PAIR, until_ms, holder: None, epoch });
    world.run(3);

    let begun: Vec<Step> = world.inputs().iter().map(|input| input.step).collect();
    assert_eq!(begun, [Step::Verify]);
}

#[test]
fn a_lease_of_an_epoch_that_we_know_changes_nothing() {
    let mut world = World::failing_over(policy());
    let before = world.durable().clone();

    let until_ms = Some(world.now.boot_ms + 30_000);
    world.event(Event::Lease { pair: PAIR, until_ms, holder: None, epoch: Some(before.epoch) });

    assert_eq!(*world.durable(), before);
}

#[test]
fn a_returning_old_primary_is_reported_once_and_nothing_is_written() {
    let mut world = World::failing_over(policy());
    world.play_until(None);
    world.standby = Reading::Up;
    world.run(10);
    let writes = world.writes();
    world.sent.clear();

    world.sees = ALIVE;
    world.run(300);

    assert_eq!(world.pages(), [PageKind::OldPrimaryReturned]);
    assert_eq!(world.writes(), writes);
    assert_eq!(world.durable().role, Role::AtLocal);
}

#[test]
fn two_primaries_are_reported_even_if_the_old_site_does_not_serve() {
    let mut world = World::failing_over(policy());
    world.play_until(None);
    world.standby = Reading::Up;
    let look = |world: &mut World, peer_primary| {
        let facts = MirrorFacts { images: vec![ImageFacts { primary: true, peer_primary, ..world.image() }] };
        world.event(Event::MirrorRead { pair: PAIR, probe: 3, started_ms: world.now.boot_ms, facts });
    };
    world.run(10);
    world.sent.clear();

    look(&mut world, true);
    assert_eq!(world.pages(), [], "what was known of A's daemon when it died is no news");
    world.run(60);
    look(&mut world, false);
    assert_eq!(world.pages(), []);
    look(&mut world, true);
    world.run(10);
    look(&mut world, true);

    assert_eq!(world.pages(), [PageKind::OldPrimaryReturned], "once");
    assert_eq!(world.durable().role, Role::AtLocal);
}

#[test]
fn after_the_failover_this_site_is_monitored() {
    let mut world = World::failing_over(policy());
    world.play_until(None);
    world.standby = Reading::Up;
    world.run(10);
    assert_eq!(world.verdict(), Verdict::Up);
    world.sent.clear();

    world.standby = DOWN;
    world.run(120);

    assert_eq!(world.verdict(), Verdict::ServiceDown);
    assert_eq!(world.pages(), [PageKind::StandbyDown]);
    assert_eq!(world.records(|r| matches!(r, Record::RunStarted { .. })), 1);
}

#[test]
fn with_this_site_active_even_force_starts_no_other_failover() {
    let mut world = World::failing_over(policy());
    world.play_until(None);
    let force = OperatorCommand::Failover {
        force: true,
        reason: "again".into(),
        accept_unfenced: None,
        accept_loss_ms: None,
        accept_doubts: Vec::new(),
    };

    let refusal = world.command(force).expect_err("there is nowhere to fail over to");

    assert!(refusal.why.contains("this site is active"), "{refusal}");
}

#[test]
fn a_plan_without_kubernetes_or_mirror_leaves_those_steps_out() {
    let mut plain = policy();
    (plain.pairs[0].plan.mirrored, plain.pairs[0].plan.kubernetes) = (false, false);
    (plain.pairs[0].plan.route_check, plain.pairs[0].plan.routes) = (false, vec!["webhook".into()]);

    let steps = possible_steps(&plain.pairs[0].plan);

    assert_eq!(
        steps,
        [Step::Recheck, Step::Fence, Step::PromoteRecheck, Step::Promote, Step::Verify, Step::Route(0), Step::Report]
    );
}

#[test]
fn each_step_comes_after_all_that_it_needs() {
    let steps = possible_steps(&policy().pairs[0].plan);

    for (n, step) in steps.iter().enumerate() {
        for need in RunKind::Failover.row(*step).or(RunKind::Restart.row(*step)).expect("a plan has it").needs {
            let at = steps.iter().rposition(|s| s == need);
            assert!(at.is_none_or(|at| at < n), "{step} before {need}");
        }
    }
}

#[test]
fn names_of_steps_are_read_back() {
    for step in possible_steps(&policy().pairs[0].plan) {
        assert_eq!(step.to_string().parse::<Step>(), Ok(step));
    }
    assert!("route-x".parse::<Step>().is_err());
}

#[test]
fn a_retried_promote_pages_and_waits_if_the_site_came_back() {
    let mut world = World::failing_over(policy());
    world.play_until(Some(Step::Promote));
    world.fail(Step::Promote, Failure::Permanent);
    world.sees = ALIVE;
    world.run(2);
    let (inputs, pages) = (world.inputs().len(), world.pages().len());

    let run = world.run_state().id;
    world.command(OperatorCommand::Retry { run, step: None, accept_doubts: Vec::new() }).expect("it is stuck");
    world.run(5);

    assert!(matches!(world.status(Step::Promote), StepStatus::Stuck { .. }), "{:?}", world.status(Step::Promote));
    assert_eq!(world.inputs().len(), inputs, "nothing is sent");
    assert!(world.pages()[pages..].contains(&PageKind::Stuck), "{:?}", world.pages());
}

#[test]
fn a_retried_promote_pages_and_waits_without_its_witness() {
    let mut rules = policy();
    rules.pairs[0].mode = Mode::Auto;
    let mut world = World::healthy(rules);
    (world.sees, world.witness) = (DEAD, Says::Down);
    world.run(20);
    world.play_until(Some(Step::Promote));
    world.fail(Step::Promote, Failure::Permanent);
    world.witness = Says::Nothing;
    world.run(10);

    let run = world.run_state().id;
    world.command(OperatorCommand::Retry { run, step: None, accept_doubts: Vec::new() }).expect("it is stuck");
    world.run(5);

    assert!(matches!(world.status(Step::Promote), StepStatus::Stuck { .. }), "{:?}", world.status(Step::Promote));
}

/// A promotion that has failed, and that an operator retries after the given number of seconds.
fn tried_again_after(seconds: u64) -> World {
    let mut world = World::failing_over(policy());
    world.play_until(Some(Step::Promote));
    world.fail(Step::Promote, Failure::Permanent);
    world.now = world.now + secs(seconds);
    world.run(10);
    world.sent.clear();
    let run = world.run_state().id;
    world.command(OperatorCommand::Retry { run, step: None, accept_doubts: Vec::new() }).expect("it is stuck");
    world
}

#[test]
fn a_retried_promote_waits_for_new_readings() {
    let mut world = tried_again_after(0);
    assert!(world.inputs().is_empty(), "nobody has looked at A");

    world.second();

    let input = world.inputs().pop().expect("A is still dead");
    assert!(input.start_before_ms > Some(world.now.boot_ms));
}

#[test]
fn a_retried_promote_starts_nothing_new_beyond_the_accepted_loss() {
    let mut world = tried_again_after(3600);
    world.second();

    let input = world.inputs().pop().expect("what lives is waited for, and what is done is read");
    assert_eq!((input.step, input.start_before_ms), (Step::Promote, Some(0)));
    world.sent.clear();
    world.fail(Step::Promote, Failure::Permanent);
    let reported = |c: &Command| matches!(c, Command::Notify { notice: Notice::Page { message, .. }, .. } if message.contains("abandon"));
    assert!(world.sent.iter().any(reported), "there is a way on: {:?}", world.sent);
}

#[test]
fn a_verify_is_not_repeated_while_its_route_waits_for_an_operator() {
    let mut world = World::failing_over(policy());
    world.play_until(Some(Step::Route(0)));
    world.fail(Step::Route(0), Failure::Permanent);

    world.run(200);

    assert_eq!(world.records(|r| matches!(r, Record::Retried { .. })), 0);
}

#[test]
fn the_mirror_is_restored_only_when_an_unanswered_quiesce_can_no_longer_take_effect() {
    let mut world = World::failing_over(policy());
    world.play_until(Some(Step::Quiesce));
    world.fail(Step::Quiesce, Failure::Unknown);
    let margin = policy().pairs[0].plan.lease_margin.as_secs();

    world.sees = ALIVE;
    world.read();
    world.run(margin - 1);
    assert_eq!(world.status(Step::MirrorBack), StepStatus::Pending, "it would be stopped by what comes late");
    world.run(3);

    assert!(is_running(&world, Step::MirrorBack));
}
