//! A run that resumes after a restart, a pause or a lost lease uses new readings (S2, S4, S6, S10).

use understudy_core::*;

use crate::common::*;

/// Every prefix of the journal of a run.
fn prefixes(world: &World) -> impl Iterator<Item = &[(Now, Record)]> {
    (0..=world.journal.len()).map(|n| &world.journal[..n])
}

/// The daemon stops, and restarts after the given number of seconds. Meanwhile the active site changed to the state in
/// `sees`.
fn restart_after(world: &mut World, seconds: u64, sees: Sees) {
    world.now = world.now + secs(seconds);
    world.sees = sees;
    world.sent.clear();
    world.restart();
    world.event(Event::Lease { pair: PAIR, until_ms: Some(world.now.boot_ms + 30_000), holder: None, epoch: None });
    world.event(Event::Tick);
}

/// The daemon crashed a minute ago, right after it journaled the recheck before the promotion.
fn held_up_after_the_recheck() -> World {
    let mut world = World::failing_over(policy());
    world.play_until(Some(Step::Promote));
    forget_all_after_the_recheck(&mut world);
    world.now = world.now + secs(60);
    world
}

fn forget_all_after_the_recheck(world: &mut World) {
    let passed = |(_, r): &(Now, Record)| matches!(r, Record::Outcome { step: Step::PromoteRecheck, .. });
    let at = world.journal.iter().position(passed).expect("it passed");
    world.journal.truncate(at + 1);
}

fn steps_sent(world: &World) -> Vec<Step> {
    world.inputs().iter().map(|input| input.step).collect()
}

#[test]
fn a_fence_is_not_resumed_if_the_site_came_back_meanwhile() {
    let mut world = World::failing_over(policy());
    assert!(is_running(&world, Step::Fence));

    restart_after(&mut world, 3600, ALIVE);
    world.run(10);
    world.play_until(None);

    assert_eq!(steps_sent(&world), []);
    assert!(matches!(ending(&world), Some(Ending::Stopped { .. })));
    assert_eq!(world.durable().role, Role::AtRemote);
}

#[test]
fn a_fence_is_resumed_as_soon_as_the_site_is_seen_down() {
    let mut world = World::failing_over(policy());

    restart_after(&mut world, 60, DEAD);
    assert_eq!(steps_sent(&world), []);
    world.run(10);

    assert!(steps_sent(&world).contains(&Step::Fence));
    world.play_until(None);
    assert_eq!(ending(&world), Some(Ending::Succeeded));
}

#[test]
fn an_interrupted_quiesce_is_undone_if_the_site_came_back_meanwhile() {
    let mut world = World::failing_over(policy());
    world.play_until(Some(Step::Quiesce));

    restart_after(&mut world, 3600, ALIVE);
    world.run(10);
    world.play_until(None);

    assert_eq!(steps_sent(&world), [Step::MirrorBack]);
    assert!(matches!(ending(&world), Some(Ending::Stopped { .. })));
}

#[test]
fn a_cancelled_run_resumes_only_its_rollback() {
    let mut world = World::failing_over(policy());
    let run = world.run_state().id;
    world.command(OperatorCommand::Abandon { run, reason: "A is back".into() }).expect("it can still be");
    assert!(is_running(&world, Step::Fence), "what is under way ends first");

    restart_after(&mut world, 60, DEAD);
    world.run(5);

    assert_eq!(steps_sent(&world), []);
    assert!(matches!(ending(&world), Some(Ending::Stopped { .. })));
}

#[test]
fn a_rollback_resumes_after_a_restart() {
    let mut world = World::failing_over(policy());
    world.play_until(Some(Step::Quiesce));
    let run = world.run_state().id;
    world.command(OperatorCommand::Abandon { run, reason: "A is back".into() }).expect("it can still be");
    world.done(Step::Quiesce);
    assert!(is_running(&world, Step::MirrorBack));

    restart_after(&mut world, 60, DEAD);

    assert_eq!(steps_sent(&world), [Step::MirrorBack]);
}

#[test]
fn a_step_that_became_overdue_before_resuming_waits_for_an_operator() {
    let mut world = World::failing_over(policy());
    world.command(OperatorCommand::Pause { for_ms: None, reason: "wait".into() }).expect("it can be paused");
    restart_after(&mut world, 10, DEAD);
    world.run(120);
    assert!(matches!(world.status(Step::Fence), StepStatus::Stuck { .. }));
    assert!(world.pages().contains(&PageKind::Stuck));

    world.command(OperatorCommand::Resume).expect("it is paused");
    world.run(10);

    assert_eq!(steps_sent(&world), []);
}

#[test]
fn an_overdue_step_does_not_end_twice_when_the_run_is_abandoned() {
    let mut world = World::failing_over(policy());
    world.command(OperatorCommand::Pause { for_ms: None, reason: "wait".into() }).expect("it can be");
    restart_after(&mut world, 5, DEAD);
    world.run(120);
    assert!(is_stuck(&world, Step::Fence));

    let run = world.run_state().id;
    world.command(OperatorCommand::Abandon { run, reason: "too late".into() }).expect("it can still be");

    let ends = world.records(|record| matches!(record, Record::Outcome { step: Step::Fence, .. }));
    assert_eq!(ends, 0, "nobody has heard of it");
    assert!(matches!(ending(&world), Some(Ending::Stopped { .. })));
}

#[test]
fn a_reading_from_before_a_pause_passes_no_recheck_after_it() {
    let mut world = World::failing_over(policy());
    world.play_until(Some(Step::Quiesce));
    world.done(Step::Quiesce);
    assert!(is_running(&world, Step::PromoteRecheck));
    world.command(OperatorCommand::Pause { for_ms: None, reason: "wait".into() }).expect("it can be paused");
    world.second();

    // Every probe except that of Ceph is read again.
    for _ in 0..60 {
        world.now = world.now + secs(1);
        world.event(Event::Tick);
        world.event(Event::Lease { pair: PAIR, until_ms: Some(world.now.boot_ms + 30_000), holder: None, epoch: None });
        world.event(Event::SelfRead { check: 0, observation: world.observe(Reading::Up) });
        for probe in [0, 1] {
            world.event(Event::Read { pair: PAIR, probe, observation: world.observe(DOWN) });
        }
    }
    world.command(OperatorCommand::Resume).expect("it is paused");

    assert_eq!(world.status(Step::Promote), StepStatus::Pending);
}

#[test]
fn a_promote_that_never_started_is_rechecked_before_its_retry() {
    let mut world = World::failing_over(policy());
    world.play_until(Some(Step::Promote));
    let first = world.inputs().pop().expect("it was sent").start_before_ms.expect("a promote has a limit");
    assert!(first > world.now.boot_ms);

    restart_after(&mut world, 60, DEAD);
    let input = world.inputs().pop().expect("an earlier try may live: it is looked for at once");
    assert!(input.resumed && input.start_before_ms.expect("a limit") < world.now.boot_ms, "{input:?}");
    world.fail(Step::Promote, Failure::NotBegun);
    assert!(!is_running(&world, Step::Promote), "the recheck comes first");
    world.run(5);

    let input = world.inputs().pop().expect("it is tried again");
    assert_eq!((input.step, input.attempt), (Step::Promote, 2));
    assert!(input.start_before_ms > Some(world.now.boot_ms));
}

#[test]
fn a_sign_of_life_cancels_a_run_whose_promote_never_started() {
    let mut world = World::failing_over(policy());
    world.play_until(Some(Step::Promote));

    restart_after(&mut world, 3600, ALIVE);
    world.fail(Step::Promote, Failure::NotBegun);
    world.run(5);
    world.play_until(None);

    assert!(matches!(ending(&world), Some(Ending::Stopped { .. })));
    assert!(matches!(world.status(Step::MirrorBack), StepStatus::Done { .. }), "what was quiesced is brought back");
}

#[test]
fn a_promote_that_never_starts_in_time_is_stuck_after_a_few_attempts() {
    let mut world = World::failing_over(policy());
    world.play_until(Some(Step::Promote));

    for _ in 0..3 {
        world.fail(Step::Promote, Failure::NotBegun);
        world.run(5);
    }

    assert!(matches!(world.status(Step::Promote), StepStatus::Stuck { .. }));
    assert!(world.pages().contains(&PageKind::Stuck));
}

#[test]
fn a_promote_refused_before_it_started_can_be_rolled_back() {
    let mut world = World::failing_over(policy());
    world.play_until(Some(Step::Promote));

    world.fail(Step::Promote, Failure::Refused);
    world.run(30);

    assert!(is_stuck(&world, Step::Promote), "it is a human's, and nothing is looked at for it meanwhile");
    assert!(world.pages().contains(&PageKind::Stuck));
    assert_eq!(world.records(|r| matches!(r, Record::Retried { .. })), 0);
    let run = world.run_state().id;
    world.command(OperatorCommand::Retry { run, step: None, accept_doubts: Vec::new() }).expect("it is stuck");
    world.run(3);
    assert!(is_running(&world, Step::Promote), "rechecked, and begun");
    world.fail(Step::Promote, Failure::Refused);
    world.sees = ALIVE;
    world.run(5);
    world.play_until(None);

    assert!(matches!(ending(&world), Some(Ending::Stopped { .. })));
    assert!(matches!(world.status(Step::MirrorBack), StepStatus::Done { .. }), "what was quiesced is brought back");
}

fn withdrawals(world: &World) -> usize {
    world.sent.iter().filter(|c| matches!(c, Command::Withdraw { pair: PAIR, step: Step::Promote })).count()
}

#[test]
fn a_pending_promote_is_withdrawn_once_when_the_site_is_up_and_the_run_is_cancelled() {
    let mut world = World::failing_over(policy());
    world.play_until(Some(Step::Promote));
    assert_eq!(withdrawals(&world), 0);

    world.sees.web = Reading::Up;
    world.run(5);
    assert_eq!(withdrawals(&world), 1);
    world.fail(Step::Promote, Failure::NotBegun);
    world.play_until(None);

    assert!(matches!(ending(&world), Some(Ending::Stopped { .. })));
}

#[test]
fn a_pending_promote_is_withdrawn_when_the_self_check_fails() {
    let mut world = World::failing_over(policy());
    world.play_until(Some(Step::Promote));

    world.fit = DOWN;
    world.run(2);

    assert_eq!(withdrawals(&world), 1);
}

#[test]
fn a_long_wait_for_the_lease_is_reported_once_for_each_loss() {
    let mut world = World::failing_over(policy());
    let lost = |world: &mut World, seconds| {
        world.lease = false;
        world.event(Event::Lease { pair: PAIR, until_ms: None, holder: Some("other".into()), epoch: None });
        for running in world.run_state().running().map(|(step, ..)| step).collect::<Vec<_>>() {
            world.done(running);
        }
        world.sent.clear();
        world.run(seconds);
        world.pages().iter().filter(|kind| **kind == PageKind::Stuck).count()
    };

    assert_eq!(lost(&mut world, 55), 0);
    assert_eq!(lost(&mut world, 30), 1);
    world.lease = true;
    world.second();

    assert_eq!(lost(&mut world, 70), 1);
}

#[test]
fn an_answer_after_the_expiry_is_refused_even_before_the_next_tick() {
    let mut world = World::unfenced(policy());
    let request = world.request().expect("the fence is asked for");
    let left = request.expires_ms - world.now.boot_ms;
    world.run(left / 1000 - 1);

    world.now = world.now + secs(1);
    let late = OperatorCommand::Approve {
        request: request.id,
        accept_unfenced: Some("power is off".into()),
        accept_loss_ms: None,
        reason: None,
        accept_doubts: Vec::new(),
    };
    world.command(late).expect_err("it has expired");

    assert!(world.run_state().unfenced.is_none());
}

#[test]
fn a_stuck_step_whose_page_was_lost_in_a_crash_is_reported_again() {
    let mut world = World::failing_over(policy());
    world.play_until(Some(Step::Promote));
    world.fail(Step::Promote, Failure::Permanent);
    world.sent.clear();

    world.restart();

    assert!(world.pages().contains(&PageKind::Stuck), "{:?}", world.pages());
}

#[test]
fn an_unfenced_request_voided_by_a_restart_is_reissued() {
    let mut world = World::unfenced(policy());
    assert_eq!(world.request().expect("it is asked").request_kind, RequestKind::Unfenced);

    world.restart();
    assert!(world.request().is_none());
    world.second();

    assert_eq!(world.request().expect("it is asked again").request_kind, RequestKind::Unfenced);
}

#[test]
fn a_run_killed_after_any_record_goes_on_and_reaches_the_same_end() {
    let mut whole = World::failing_over(policy());
    whole.play_until(None);
    let started = whole.journal.iter().position(|(_, r)| matches!(r, Record::RunStarted { .. })).expect("it started");

    for journal in prefixes(&whole).skip(started + 1) {
        let mut world = World::new(policy());
        (world.sees, world.now) = (DEAD, whole.now);
        world.journal = journal.to_vec();
        world.restart();
        world.run(3);
        if world.durable().open_run().is_some() {
            world.play_until(None);
        }

        let last = journal.last().map(|(_, record)| record.clone());
        assert_eq!(ending(&world), Some(Ending::Succeeded), "killed after {last:?}");
        assert!(matches!(world.durable().role, Role::AtLocal | Role::Moving { .. }), "killed after {last:?}");
    }
}

#[test]
fn a_crash_after_the_end_of_a_run_loses_no_notification() {
    let mut whole = World::failing_over(policy());
    whole.play_until(None);
    let reported = |r: &Record| matches!(r, Record::RoleChanged { .. });
    let changes = whole.journal.iter().enumerate().filter(|(_, (_, r))| reported(r)).map(|(at, _)| at);

    for at in changes {
        let mut world = World::new(policy());
        (world.sees, world.now) = (DEAD, whole.now);
        world.journal = whole.journal[..at].to_vec();
        world.restart();

        let expected = &whole.journal[at].1;
        assert!(world.journal[at..].iter().any(|(_, r)| r == expected), "{expected:?} is not told");
    }
}

#[test]
fn an_interrupted_step_reads_the_actual_state_after_a_restart() {
    let mut world = World::failing_over(policy());
    world.play_until(Some(Step::Promote));
    world.sent.clear();

    world.restart();
    world.second();

    let inputs = world.inputs();
    assert_eq!(inputs.len(), 1);
    assert_eq!((inputs[0].step, inputs[0].attempt, inputs[0].resumed), (Step::Promote, 1, true));
}

#[test]
fn a_restart_waits_for_the_lease_before_it_goes_on() {
    let mut world = World::failing_over(policy());
    world.play_until(Some(Step::UndoPoint));
    (world.lease, world.sent) = (false, vec![]);

    world.restart();
    world.run(5);
    assert_eq!(world.inputs(), []);
    world.lease = true;
    world.second();

    assert_eq!(world.inputs().len(), 1);
}

/// Only a reading can show whether a promotion has started, and reading needs no write permission.
#[test]
fn a_promote_that_never_started_before_a_restart_can_be_rolled_back_after_any_pause() {
    let mut world = World::failing_over(policy());
    world.play_until(Some(Step::Promote));
    world.command(OperatorCommand::Pause { for_ms: None, reason: "who is at it?".into() }).expect("it is not paused");
    (world.lease, world.sent) = (false, vec![]);

    world.restart();
    world.run(600);
    assert!(is_stuck(&world, Step::Promote) && world.inputs().is_empty(), "B cannot be read");
    world.lease = true;
    world.second();
    assert_eq!(world.inputs().iter().map(|o| o.start_before_ms).collect::<Vec<_>>(), [Some(0)], "it is only looked at");
    world.fail(Step::Promote, Failure::NotBegun);
    world.sees = ALIVE;
    world.run(10);
    world.command(OperatorCommand::Resume).expect("it is paused");
    world.play_until(None);

    assert_eq!(world.durable().role, Role::AtRemote);
}

#[test]
fn an_overdue_promote_is_checked_after_a_restart_and_when_a_retry_was_held_back() {
    let overdue = || {
        let mut world = World::failing_over(policy());
        world.play_until(Some(Step::Promote));
        world.run(400);
        assert!(is_stuck(&world, Step::Promote), "it is overdue");
        world
    };
    let looks = |world: &World| world.inputs().iter().map(|o| (o.attempt, o.start_before_ms)).collect::<Vec<_>>();

    let mut restarted = overdue();
    restarted.sent.clear();
    restarted.restart();
    restarted.second();
    assert_eq!(looks(&restarted), [(1, Some(0))]);

    let mut held = overdue();
    held.command(OperatorCommand::Pause { for_ms: None, reason: "wait".into() }).expect("it is not paused");
    let run = held.run_state().id;
    held.command(OperatorCommand::Retry { run, step: None, accept_doubts: Vec::new() }).expect("it is stuck");
    held.end(
        Step::Promote,
        1,
        StepResult::Failed { fault: None, failure: Failure::NotBegun, message: "too late".into() },
    );
    held.sees = ALIVE;
    held.sent.clear();
    held.run(2);
    assert_eq!(looks(&held), [(1, Some(0))]);
    held.fail(Step::Promote, Failure::NotBegun);
    held.command(OperatorCommand::Resume).expect("it is paused");
    held.run(2);
    held.play_until(None);
    assert_eq!(held.durable().role, Role::AtRemote);
}

#[test]
fn an_overdue_promote_that_never_started_can_be_rolled_back() {
    let mut world = World::failing_over(policy());
    world.play_until(Some(Step::Promote));
    world.run(400);
    assert!(is_stuck(&world, Step::Promote), "it is overdue");

    world.fail(Step::Promote, Failure::NotBegun);
    world.sees = ALIVE;
    world.run(2);
    world.play_until(None);

    assert_eq!(world.durable().role, Role::AtRemote);
}

/// The lease may be the first event after a start, while the earlier recheck is still recent.
#[test]
fn no_promote_begins_after_a_restart_before_the_self_checks_were_read() {
    let mut world = World::failing_over(policy());
    world.play_until(Some(Step::Promote));
    forget_all_after_the_recheck(&mut world);

    world.restart();
    world.event(Event::Lease { pair: PAIR, until_ms: Some(world.now.boot_ms + 30_000), holder: None, epoch: None });
    assert_eq!(world.status(Step::Promote), StepStatus::Pending);

    world.run(10);
    assert!(is_running(&world, Step::Promote));
}

#[test]
fn a_self_check_failure_after_a_crash_between_recheck_and_promote_cancels_the_run() {
    let mut slow = policy();
    slow.pairs[0].probes.iter_mut().for_each(|probe| probe.period = secs(20));
    let mut world = World::healthy(slow);
    world.sees = DEAD;
    world.run(120);
    world.approve().expect("the request is good");
    world.play_until(Some(Step::Promote));
    forget_all_after_the_recheck(&mut world);
    world.restart();

    world.fit = DOWN;
    world.run(3);

    assert!(!world.run_state().was_begun(Step::Promote));
    assert_eq!(world.records(|r| matches!(r, Record::RunStopping { .. })), 1);
}

#[test]
fn a_promote_that_was_held_up_after_its_recheck_is_rechecked_first() {
    let mut world = held_up_after_the_recheck();
    let recheck = world.journal.len() - 1;
    world.restart();
    world.event(Event::Lease { pair: PAIR, until_ms: Some(world.now.boot_ms + 30_000), holder: None, epoch: None });
    assert_eq!(world.status(Step::Promote), StepStatus::Pending, "on readings of a minute ago");

    world.run(10);
    assert!(is_running(&world, Step::Promote), "{:#?}", &world.journal[recheck..]);
}

#[test]
fn a_sign_of_life_while_the_promote_is_delayed_cancels_the_run() {
    let mut world = held_up_after_the_recheck();
    world.sees = ALIVE;
    world.restart();
    world.run(5);
    world.play_until(None);

    assert!(matches!(ending(&world), Some(Ending::Stopped { .. })));
    assert_eq!(world.status(Step::Promote), StepStatus::Pending);
}

#[test]
fn an_unstarted_promote_is_not_made_if_the_site_may_have_served_beyond_the_accepted_loss() {
    let mut world = World::failing_over(policy());
    world.play_until(Some(Step::Promote));

    restart_after(&mut world, 3600, DEAD);
    world.fail(Step::Promote, Failure::NotBegun);
    world.run(5);
    world.play_until(None);

    let Some(Ending::Stopped { why }) = ending(&world) else { panic!("it goes on: {:?}", world.run_state().phase) };
    assert!(why.contains("possible loss"), "{why}");
}

#[test]
fn writes_during_a_failed_self_check_count_as_lost() {
    let mut world = World::witnessed(Step::Quiesce);
    let before = world.run_state().bound.expect("it was read");

    world.now = world.now + secs(30);
    // Nothing shows that the witness was silent in between: its report is the first event.
    world.read_witness();
    world.run(10);
    world.play_until(Some(Step::Promote));

    let (LossBound::AtMost(before), Some(LossBound::AtMost(after))) = (before, world.run_state().bound) else {
        panic!("both are known")
    };
    assert!(after >= before + 30_000, "{before} ms before, {after} ms after");
}

#[test]
fn an_interrupted_switch_resumes_only_after_a_recent_verify() {
    let mut world = World::failing_over(policy());
    world.play_until(Some(Step::Route(0)));

    restart_after(&mut world, 120, DEAD);
    world.run(3);

    assert_eq!(steps_sent(&world), [Step::Verify]);
    world.done(Step::Verify);
    assert_eq!(steps_sent(&world).last(), Some(&Step::Route(0)));
}

/// A route step is running whose switch cannot be read back. The daemon notes `what`, and is then down for two minutes.
fn restarted_in_an_unread_switch(what: SentUnread) -> World {
    let mut world = World::failing_over(policy());
    world.play_until(Some(Step::Route(0)));
    let (run, step) = (world.run_state().id, Step::Route(0));
    let (key, value) = ("sent".into(), what.to_string());
    world.event(Event::StepNoted { pair: PAIR, run, step, key, value, ticket: Ticket(99) });

    restart_after(&mut world, 120, DEAD);
    world.run(60);
    world
}

#[test]
fn a_switch_that_cannot_be_read_back_is_not_resent_without_an_operator() {
    let (step, under_way) = (Step::Route(0), SentUnread::UnderWay);
    let mut world = restarted_in_an_unread_switch(under_way);

    assert!(is_stuck(&world, step), "{:?}", world.status(step));
    assert!(!steps_sent(&world).contains(&step));

    let run = world.run_state().id;
    world.command(OperatorCommand::Retry { run, step: Some(step), accept_doubts: Vec::new() }).expect("it is stuck");
    world.run(5);
    world.play_until(Some(step));

    let input = world.inputs().pop().expect("the human ordered it");
    let sent = understudy_core::Notes::of(&input.notes).get(step, &understudy_core::note::SENT).unwrap().unwrap();
    assert!(!sent.needs_operator(input.attempt), "one retry is enough: {sent:?} in try {}", input.attempt);
}

#[test]
fn a_refused_switch_resumes_automatically_after_a_restart() {
    let mut world = restarted_in_an_unread_switch(SentUnread::Refused);

    assert!(!is_stuck(&world, Step::Route(0)), "nobody has to look where it leads");
    world.play_until(Some(Step::Route(0)));
    assert_eq!(steps_sent(&world).last(), Some(&Step::Route(0)));
}

#[test]
fn a_promote_retry_right_after_a_restart_waits_for_a_reading_of_the_site() {
    let mut world = World::failing_over(policy());
    world.play_until(Some(Step::Promote));
    world.fail(Step::Promote, Failure::Permanent);
    let run = world.run_state().id;

    restart_after(&mut world, 60, ALIVE);
    world
        .command(OperatorCommand::Retry { run, step: Some(Step::Promote), accept_doubts: Vec::new() })
        .expect("it is stuck");
    assert_eq!(steps_sent(&world), []);
    world.run(5);

    assert_eq!(steps_sent(&world), []);
    assert!(is_stuck(&world, Step::Promote), "{:?}", world.status(Step::Promote));
}

#[test]
fn a_retried_promote_starts_nothing_new_after_a_restart() {
    let mut world = World::failing_over(policy());
    world.play_until(Some(Step::Promote));
    world.fail(Step::Promote, Failure::Permanent);
    let run = world.run_state().id;
    world
        .command(OperatorCommand::Retry { run, step: Some(Step::Promote), accept_doubts: Vec::new() })
        .expect("it is stuck");
    world.second();
    let input = world.inputs().pop().expect("it is tried again");
    assert!(input.start_before_ms > Some(world.now.boot_ms), "a human ordered it just now");

    restart_after(&mut world, 60, ALIVE);
    let input = world.inputs().pop().expect("what may live is looked for");

    assert!(input.start_before_ms < Some(world.now.boot_ms), "{input:?}");
}
