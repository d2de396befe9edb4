//! Detection, approval and the start of a run. Each test changes one thing in a valid journal (S1–S5, S8, S11, S12).

use crate::journals::*;
use understudy_checker::Invariant::{L3, S1, S2, S3, S4, S5, S8, S9, S11, S12, X2};
use understudy_core::*;

#[test]
fn a_run_without_an_approval_or_with_another_operators_breaks_s2() {
    breaks(&without(&approved(), is_answered), S2, "was not approved or is spent");

    let other = changed(&approved(), |record| {
        if let Record::Answered { by, .. } = record {
            *by = "bo".into()
        }
    });
    breaks(&other, S2, "was approved by bo, not by anna");
}

#[test]
fn an_approval_that_starts_a_second_run_breaks_s2() {
    let journal = approved();
    let first = run_of(&journal);
    let (id, epoch) = (first.id.clone(), first.epoch + 1);
    let second = Run { id: "nexus-9".into(), epoch: epoch + 1, ..first };
    let ending = Ending::Stopped { why: "so".into() };
    let begun = position(&journal, is_started) + 1;
    let role = |role, epoch| Record::RoleChanged { pair: name(), role, epoch };
    let again = vec![
        Record::RunStopping { pair: name(), run: id.clone(), why: "so".into() },
        Record::Paged { pair: Some(name()), kind: PageKind::Stopped },
        Record::RunEnded { pair: name(), run: id, ending },
        role(Role::AtRemote, epoch),
        journal[begun - 2].1.clone(),
        Record::RunStarted { pair: name(), run: Box::new(second) },
    ];
    let head = journal[..=begun].to_vec();

    breaks(&after(&head, |r| matches!(r, Record::RoleChanged { .. }), again), S2, "was not approved or is spent");
}

#[test]
fn an_answer_to_a_request_that_is_void_expired_or_older_than_a_restart_breaks_s2() {
    let journal = approved();
    let Record::Requested { request } = find(&journal, is_asked) else { panic!("nothing was asked") };
    let void = Record::Voided { pair: name(), request: request.id.clone(), why: "A lives".into() };
    breaks(&after(&journal, is_asked, vec![void]), S2, "was unknown, already answered, void");

    breaks(&after(&journal, is_asked, vec![started()]), S2, "older than a restart");

    let late = changed(&journal, |record| {
        if let Record::Requested { request } = record {
            request.expires_ms = request.asked.boot_ms
        }
    });
    breaks(&late, S2, "was approved after it had expired");
}

#[test]
fn a_second_answer_or_a_second_open_request_breaks_s2() {
    let journal = approved();
    breaks(&after(&journal, is_answered, vec![find(&journal, is_answered)]), S2, "was unknown, already answered");

    breaks(&after(&journal, is_asked, vec![find(&journal, is_asked)]), S2, "while another request was open");
}

#[test]
fn an_approval_of_what_has_changed_since_breaks_s2() {
    let journal = approved();
    let back = Reading::Unknown(Reason::Stale);
    let signal = |from, to| Record::Signal { pair: name(), probe: "web".into(), from, to };
    let changed_since = after(&journal, is_asked, vec![signal(DOWN, back)]);
    breaks(&changed_since, S2, "was approved although probe web has changed since");

    let anew = vec![
        Record::HoldDownBroken { pair: name(), cause: "so".into() },
        Record::Verdict { pair: name(), from: Verdict::SiteDown, to: Verdict::Suspect, cause: "so".into() },
    ];
    breaks(&after(&journal, is_asked, anew), S2, "was approved at verdict Some(Suspect)");

    let other = changed(&journal, |record| match record {
        Record::Requested { request } => request.evidence.config_digest = "other".into(),
        Record::RunStarted { run, .. } => run.evidence.config_digest = "other".into(),
        _ => {}
    });
    breaks(&other, S2, "was approved under another configuration");
}

#[test]
fn a_run_on_other_evidence_than_was_approved_breaks_s2() {
    let journal = with_run(&approved(), |run| run.evidence.points.clear());

    breaks(&journal, S2, "has other evidence");
}

#[test]
fn a_run_without_gates_or_with_a_closed_one_breaks_s2() {
    let journal = approved();
    let at_start = position(&journal, is_started) - 1;
    let mut unasked = journal.clone();
    unasked.remove(at_start);
    breaks(&unasked, S2, "was started without asking the gates");

    let mut closed = journal;
    if let Record::Gates { gates, .. } = &mut closed[at_start].1 {
        gates[1].open = false
    }
    breaks(&closed, S2, "although gate mode was closed");
}

#[test]
fn a_run_in_a_pause_or_in_observe_breaks_s2() {
    let pause = Pause { by: "anna".into(), reason: "so".into(), until_wall_ms: None };
    let paused = after(&approved(), is_answered, vec![Record::Paused { pair: name(), pause }]);
    breaks(&paused, S2, "was started in a pause");

    let observed = under(&forced(), |policy| policy.pairs[0].mode = Mode::Observe);
    breaks(&observed, S2, "was started in observe");
    let asked = under(&approved(), |policy| policy.pairs[0].mode = Mode::Observe);
    breaks(&asked, S2, "was requested in observe");
}

#[test]
fn a_pause_that_expires_early_breaks_s2() {
    let pause = Pause { by: "anna".into(), reason: "so".into(), until_wall_ms: None };
    let journal = after(
        &approved(),
        is_asked,
        vec![Record::Paused { pair: name(), pause }, Record::Resumed { pair: name(), by: None }],
    );

    breaks(&journal, S2, "a pause expired early");

    let mut world = World::healthy(policy());
    world.command(OperatorCommand::Pause { for_ms: Some(600_000), reason: "so".into() }).expect("it can be paused");
    world.now = world.now + secs(600);
    world.restart();
    world.run(2);
    check_journal(&world.journal).expect("it has lasted its time");
    let by_the_wall = |(at, record): &(Now, Record)| match record {
        Record::Started { .. } | Record::PolicyLoaded { .. } | Record::Resumed { .. } => {
            at.boot_ms - 1_000_000 > 100_000
        }
        _ => false,
    };
    let from = world.journal.iter().position(by_the_wall).expect("it was restarted");
    let mut set_forward = world.journal.clone();
    set_forward[from..].iter_mut().for_each(|(at, _)| at.boot_ms -= 300_000);
    breaks(&set_forward, S2, "a pause expired early");
}

#[test]
fn a_forced_run_without_an_operator_name_breaks_s2() {
    let journal = with_run(&forced(), |run| run.authority = Authority::Forced { by: "anna".into(), reason: "".into() });

    breaks(&journal, S2, "names neither who nor why");
}

#[test]
fn an_automatic_failover_of_a_pair_that_was_never_seen_healthy_breaks_s2() {
    let journal = without(&automatic(), |r| matches!(r, Record::SeenAlive { .. }));

    breaks(&journal, S2, "never seen healthy");
}

#[test]
fn an_automatic_run_without_a_continuous_witness_report_breaks_s2() {
    let journal = automatic();
    let silent = without(&journal, |r| matches!(r, Record::Witness { .. }));
    breaks(&silent, S2, "no third-site witness has said Down throughout");

    let at = position(&journal, is_site_down);
    let short = Record::Witness { pair: name(), witness: "third".into(), says: WitnessSays::Absent, speaker: None };
    let again = Record::Witness { pair: name(), witness: "third".into(), says: WitnessSays::Down, speaker: None };
    let broken = after(&journal[..at + 20], is_round(4), vec![short, again]);
    breaks(&broken, S2, "no third-site witness has said Down throughout");

    let elsewhere = under(&journal, |policy| policy.pairs[0].witnesses[0].kind = WitnessKind::PrimarySite);
    breaks(&elsewhere, S2, "no third-site witness has said Down throughout");

    let asked = under(&journal, |policy| policy.pairs[0].mode = Mode::Confirm);
    breaks(&asked, S2, "an automatic run in confirm");
}

#[test]
fn an_automatic_run_within_the_block_or_beyond_the_limit_breaks_s11() {
    let blocked = Record::Blocked { pair: name(), until_wall_ms: 0 };
    breaks(&after(&automatic(), is_site_down, vec![blocked]), S11, "within the recovery block");

    breaks(&under(&automatic(), |policy| policy.automatic_max = 0), S11, "at most 0 may be");
}

#[test]
fn a_second_run_while_one_is_open_breaks_s11() {
    let journal = approved();
    let second = Run { id: "nexus-9".into(), epoch: 9, ..run_of(&journal) };
    let begins = vec![Record::RunStarted { pair: name(), run: Box::new(second) }];

    breaks(&after(&journal, |r| matches!(r, Record::Blocked { .. }), begins), S11, "while another one is open");
}

#[test]
fn a_block_lifted_without_an_operator_breaks_s11() {
    let lifted = Record::Unblocked { pair: name(), by: "".into() };
    let journal = after(&approved(), |r| matches!(r, Record::Blocked { .. }), vec![lifted]);

    breaks(&journal, S11, "the recovery block was lifted without an operator");
}

#[test]
fn an_epoch_that_does_not_rise_breaks_s1() {
    breaks(&with_run(&approved(), |run| run.epoch = 0), S1, "does not raise the epoch");

    let role = changed(&approved(), |record| {
        if let Record::RoleChanged { epoch, .. } = record {
            *epoch += 1
        }
    });
    breaks(&role, S1, "the role is recorded at epoch");

    let led = Record::LeaseTakenOver { pair: name(), epoch: 1 };
    let journal = after(&approved(), |r| matches!(r, Record::Blocked { .. }), vec![led]);
    breaks(&journal, S1, "the lease was taken over at epoch 1, ours is 1");
}

#[test]
fn a_down_verdict_during_a_failed_self_check_breaks_s3() {
    breaks(&after(&approved(), is_round(9), vec![self_check_failure()]), S3, "own-api is Down");
    breaks(&after(&approved(), is_answered, vec![self_check_failure()]), S3, "was started during a failed self-check");
    let is_api = |r: &Record| matches!(r, Record::Signal { probe, to, .. } if probe == "api" && to.is_down());
    let early = after(&approved(), is_api, vec![self_check_failure()]);
    breaks(&early, S3, "a hold-down began during a failed self-check");
}

#[test]
fn a_self_check_that_is_not_up_counts_as_failed_without_a_failure_record() {
    let bad = Record::SelfCheck { check: "own-api".into(), from: Reading::Up, to: DOWN };
    let journal = after(&approved(), is_round(3), vec![bad]);

    breaks(&journal, S3, "self-check own-api is not Up");
}

#[test]
fn an_unreported_long_self_check_failure_breaks_l3() {
    let mut world = World::healthy(policy());
    world.policy.blind_page = secs(5);
    world.reload(world.policy.clone());
    world.fit = DOWN;
    world.run(4);
    world.sees = DEAD;
    world.run(6);
    let blind = world.journal.clone();
    assert!(check_journal(&blind).is_ok(), "{:?}", check_journal(&blind));

    let journal = without(&blind, |r| matches!(r, Record::Paged { pair: None, .. }));
    breaks(&journal, L3, "the self-check has failed for");
}

#[test]
fn an_unreported_unreadable_quorum_breaks_l3() {
    let mut world = World::healthy(policy());
    world.sees.api = UNKNOWN;
    world.run(310);
    world.sees.web = DOWN;
    world.run(4);
    check_journal(&world.journal).expect("it is told");

    let untold = without(&world.journal, |r| matches!(r, Record::Paged { kind: PageKind::Blind, .. }));
    breaks(&untold, L3, "the quorum has been unreadable for 31");
}

#[test]
fn a_quorum_that_is_not_down_breaks_s4() {
    let is_api = |r: &Record| matches!(r, Record::Signal { probe, to, .. } if probe == "api" && to.is_down());
    breaks(&without(&approved(), is_api), S4, "a hold-down began with 2 of 3 domains Down");

    let lost = changed(&approved(), |record| {
        if is_api(record)
            && let Record::Signal { to, .. } = record
        {
            *to = Reading::Unknown(Reason::Tls)
        }
    });
    breaks(&lost, S4, "with 2 of 3 domains Down");

    let stale = Record::Signal { pair: name(), probe: "api".into(), from: DOWN, to: Reading::Unknown(Reason::Stale) };
    breaks(&after(&approved(), is_round(2), vec![stale]), S4, "a round was witnessed with 2 of 3");
}

#[test]
fn an_ignored_sign_of_life_breaks_s4() {
    let life = || vec![Record::SignOfLife { pair: name(), what: "probe peer".into(), behind_fence: false }];

    breaks(
        &after(&approved(), is_round(2), life()),
        S4,
        "a round was witnessed although probe peer showed a sign of life",
    );
    breaks(&after(&approved(), is_site_down, life()), S4, "was requested although probe peer showed a sign of life");
    breaks(
        &after(&approved(), is_asked, life()),
        S4,
        "an approval was taken although probe peer showed a sign of life",
    );
    breaks(
        &after(&automatic(), is_site_down, life()),
        S4,
        "a run was started although probe peer showed a sign of life",
    );
}

#[test]
fn a_verdict_without_witnessed_hold_down_breaks_s5() {
    let first = position(&approved(), is_round(1));
    let short: Journal = {
        let journal = approved();
        let mut short = journal[..first + 2].to_vec();
        short.extend(journal.iter().skip(position(&journal, is_site_down)).cloned());
        short
    };
    breaks(&short, S5, "after 2 of 3 witnessed rounds");

    breaks(&without(&approved(), is_round(2)), S5, "round 3 does not continue a hold-down");

    let broken = Record::HoldDownBroken { pair: name(), cause: "web is Up".into() };
    breaks(&after(&approved(), is_round(3), vec![broken]), S5, "round 4 does not continue a hold-down");

    breaks(&after(&approved(), is_round(3), vec![started()]), S5, "round 4 does not continue a hold-down");
}

#[test]
fn a_hold_down_shorter_than_the_policy_breaks_s5() {
    let longer = under(&approved(), |policy| policy.pairs[0].hold_down = secs(30));
    breaks(&longer, S5, "of 30000 ms of hold-down");

    let claimed = changed(&approved(), |record| {
        if let Record::Round { held_ms, .. } = record {
            *held_ms += 1
        }
    });
    breaks(&claimed, S5, "claims 1001 ms of hold-down");
}

#[test]
fn a_gap_between_two_rounds_breaks_s5() {
    let journal = approved();
    let at = position(&journal, is_round(3));
    let mut stalled = journal.clone();
    for (time, record) in &mut stalled[at..] {
        *time = *time + secs(10);
        if let Record::Round { held_ms, .. } = record {
            *held_ms += 10_000
        }
    }
    breaks(&stalled, S5, "round 3 came 11000 ms after the one before");

    breaks(&under(&journal, |policy| policy.pairs[0].probes[0].period = secs(5)), S5, "the grid is 5000 ms");
}

#[test]
fn a_reload_that_shortens_a_running_hold_down_breaks_s5() {
    let mut shorter = policy();
    shorter.pairs[0].hold_down = secs(4);
    let journal = after(&approved(), is_round(2), vec![Record::PolicyLoaded { policy: shorter.into() }]);

    breaks(&journal, S5, "round 3 does not continue a hold-down");
}

#[test]
fn an_unaccepted_loss_breaks_s8() {
    let unnamed = with_run(&approved(), |run| run.accepted = LossBound::AtMost(901_000));
    breaks(&unnamed, S8, "counts as accepted, but no operator accepted it");

    let unknown = with_run(&approved(), |run| run.accepted = LossBound::Infinite);
    breaks(&unknown, S8, "counts as accepted, but no operator accepted it");

    let quiet = changed(&approved(), |record| {
        if let Record::Requested { request } = record {
            request.bound_at_expiry = LossBound::AtMost(901_000)
        }
    });
    breaks(&quiet, S8, "states incorrectly whether 901.0 s is over the limit");
}

#[test]
fn an_approval_without_the_required_loss_consent_breaks_s8() {
    let dear = changed(&approved(), |record| {
        if let Record::Requested { request } = record {
            (request.bound_at_expiry, request.needs_loss_consent) = (LossBound::AtMost(901_000), true)
        }
    });

    breaks(&dear, S8, "was approved without accepting the loss of 901.0 s");
}

#[test]
fn a_run_on_a_snapshot_of_unknown_time_breaks_s8() {
    let is_time = |r: &Record| matches!(r, Record::SourceTime { .. });
    breaks(&without(&approved(), is_time), S8, "whose time was never recorded");

    let overwritten = changed(&approved(), |record| match record {
        Record::Requested { request } => request.evidence.points[0].mid_sync = true,
        Record::RunStarted { run, .. } => run.evidence.points[0].mid_sync = true,
        _ => {}
    });
    breaks(&overwritten, S8, "that a sync overwrites");

    let unmeasured = without(&approved(), |r| matches!(r, Record::ClockError { .. }));
    breaks(&unmeasured, S8, "at a loss of unknown, beyond 900.0 s");

    breaks(&under(&approved(), |policy| policy.pairs[0].rpo_max = secs(50)), S8, "is over the limit");
}

#[test]
fn a_plan_without_a_safety_step_breaks_s9() {
    for step in [Step::Fence, Step::Quiesce, Step::Bound, Step::PromoteRecheck, Step::Verify, Step::Route(1)] {
        let journal = with_run(&approved(), |run| run.steps.retain(|entry| entry.step != step));

        breaks(&journal, S9, &format!("lacks {step}"));
    }
}

#[test]
fn an_automatic_failback_breaks_s12() {
    let mut journal = approved();
    let (at, epoch) = (journal.last().expect("it is not empty").0, run_of(&journal).epoch + 1);
    journal.push((at, Record::RoleChanged { pair: name(), role: Role::AtRemote, epoch }));
    breaks(&journal, S12, "became AtA although no run moved it from AtB");

    let early = Record::RoleChanged { pair: name(), role: Role::AtLocal, epoch: epoch - 1 };
    breaks(&after(&approved(), is_outcome(Step::Verify), vec![early]), S12, "became AtB although no run moved it");
}

#[test]
fn a_run_or_a_hold_down_while_this_site_is_active_breaks_s12() {
    let mut journal = approved();
    let at = journal.last().expect("it is not empty").0;
    let again = Run { id: "nexus-9".into(), epoch: 9, ..run_of(&journal) };
    journal.push((at, Record::RunStarted { pair: name(), run: Box::new(again) }));
    breaks(&journal, S12, "was started from AtB");

    journal.pop();
    journal.push((at, Record::HoldDownBegan { pair: name() }));
    breaks(&journal, S12, "although this site is the active one");
}

#[test]
fn an_unreported_return_of_the_old_primary_breaks_s12() {
    let mut world = World::failing_over(policy());
    world.play_until(None);
    world.sees = ALIVE;
    world.standby = Reading::Up;
    world.run(5);
    world.standby = DOWN;
    world.run(5);
    let is_told = |r: &Record| matches!(r, Record::OldPrimaryReturned { .. });
    let journal = without(&world.journal, is_told);
    let journal = without(&journal, |r| matches!(r, Record::Paged { kind: PageKind::OldPrimaryReturned, .. }));

    breaks(&journal, S12, "serves again, and this was not reported");
}

#[test]
fn an_unreported_second_return_or_one_during_an_incomplete_failover_breaks_s12() {
    let is_told = |r: &Record| {
        matches!(r, Record::OldPrimaryReturned { .. } | Record::Paged { kind: PageKind::OldPrimaryReturned, .. })
    };
    let mut world = World::failing_over(policy());
    world.play_until(None);
    world.standby = Reading::Up;
    for sees in [ALIVE, DEAD, ALIVE] {
        world.sees = sees;
        world.run(90);
    }
    world.standby = DOWN;
    world.run(5);
    let first = world.journal.iter().position(|(_, r)| is_told(r)).expect("it is told");
    let mut journal = world.journal.split_off(first + 2);
    journal.retain(|(_, r)| !is_told(r));
    let journal: Vec<_> = world.journal.drain(..).chain(journal).collect();
    breaks(&journal, S12, "serves again, and this was not reported");

    let mut world = World::failing_over(policy());
    world.play_until(Some(Step::Deploy));
    world.fail(Step::Deploy, Failure::Permanent);
    world.sees = ALIVE;
    world.run(90);
    let run = world.run_state().id;
    world.command(OperatorCommand::Retry { run, step: None, accept_doubts: Vec::new() }).expect("it is stuck");
    breaks(&without(&world.journal, is_told), S12, "serves again, and this was not reported");
}

#[test]
fn a_transition_from_the_wrong_state_breaks_x2() {
    let signal = changed(&approved(), |record| {
        if let Record::Signal { from, .. } = record {
            *from = Reading::Unknown(Reason::Tls)
        }
    });
    breaks(&signal, X2, "changes from Unknown(tls), which was not its state");

    let gap = without(&approved(), |r| matches!(r, Record::Verdict { to: Verdict::Suspect, .. }));
    breaks(&gap, X2, "the verdict changes from Suspect, which was not its state");
}

#[test]
fn a_loss_by_a_clock_that_was_set_back_over_a_reboot_breaks_s8() {
    let mut world = World::healthy(policy());
    world.now = Now { boot_ms: 20_000, wall_ms: world.now.wall_ms + 60_000, boot_id: world.now.boot_id + 1 };
    let before = world.journal.len();
    world.restart();
    world.sees = DEAD;
    world.run(20);
    world.approve().expect("the request is good");
    world.play_until(None);
    let sound = world.journal.clone();
    check_journal(&sound).expect("the clock went on");

    let mut set_back = sound;
    set_back[..before].iter_mut().for_each(|(at, _)| at.wall_ms += 3_600_000);
    breaks(&set_back, S8, "was started at a loss of unknown");
}

#[test]
fn an_automatic_run_after_a_denial_breaks_s2() {
    let mut world = World::healthy(automatic_policy());
    world.sees = DEAD;
    world.run(20);
    world.witness = Says::Down;
    world.run(20);
    let denied = changed(&world.journal, |record| {
        if let Record::Voided { pair, request, .. } = record {
            let answer = Answer::Denied { reason: "they are mending it".into(), for_ms: None };
            *record = Record::Answered { pair: pair.clone(), request: request.clone(), by: "anna".into(), answer };
        }
    });

    breaks(&denied, S2, "although an operator declined");
}

#[test]
fn a_run_that_uses_a_refused_snapshot_time_breaks_s8() {
    let is_time = |r: &Record| matches!(r, Record::SourceTime { .. });
    let journal = approved();
    let Record::SourceTime { pair, image, time_ms, .. } = find(&journal, is_time) else { panic!("no time was learnt") };
    let clocks = |error_ms| Record::ClockError { pair: name(), error_ms: Some(error_ms) };
    let before = vec![
        Record::SourceTime { pair: pair.clone(), image: image.clone(), snapshot: 9, time_ms },
        Record::SourceTimeRefused { pair, image, snapshot: 10, time_ms: i64::MAX },
        clocks(400),
        clocks(500),
    ];

    let refused = after(&journal, |r| matches!(r, Record::ClockError { .. }), before);

    breaks(&refused, S8, "whose time was never recorded");
}
