//! The progress of a run. Each test changes one thing in a valid journal (S1–S4, S6–S10, X2, L1, L2).

use crate::journals::*;
use understudy_checker::Invariant;
use understudy_checker::Invariant::{L1, L2, S1, S2, S3, S4, S5, S6, S7, S8, S9, S10, S11, X2};
use understudy_core::*;

#[test]
fn a_write_at_another_epoch_or_without_a_lease_breaks_s1() {
    let with = |wanted: Step, other: fn(&mut u64, &mut Option<u64>)| {
        changed(&approved(), |record| {
            if let Record::Intent { step, epoch, lease_until_ms, .. } = record
                && *step == wanted
            {
                other(epoch, lease_until_ms)
            }
        })
    };

    breaks(&with(Step::Deploy, |epoch, _| *epoch -= 1), S1, "deploy was begun at epoch 0, it is 1");
    breaks(&with(Step::Promote, |_, until| *until = None), S1, "promote was begun without a lease");
    breaks(
        &with(Step::Route(0), |_, until| *until = until.map(|ms| ms - 26_000)),
        S1,
        "route-0 was begun without a lease",
    );
}

#[test]
fn a_write_at_the_old_epoch_after_another_lease_holder_breaks_s1() {
    let led = Record::LeaseTakenOver { pair: name(), epoch: 5 };

    breaks(&after(&approved(), is_outcome(Step::Deploy), vec![led]), S1, "verify was begun at epoch 1, it is 5");
}

#[test]
fn a_recheck_that_passes_without_gates_or_with_a_closed_one_breaks_s2() {
    let is_gate = |r: &Record| matches!(r, Record::Gates { at: Step::PromoteRecheck, .. });
    breaks(&without(&approved(), is_gate), S2, "promote-recheck passed without asking the gates");

    let closed = changed(&approved(), |record| {
        if let Record::Gates { at: Step::PromoteRecheck, gates, .. } = record {
            gates[0].open = false
        }
    });
    breaks(&closed, S2, "promote-recheck passed although gate");
}

fn with_readings(change: impl Fn(&mut Vec<RecheckReading>)) -> Journal {
    changed(&approved(), |record| {
        if let Record::Outcome {
            step: Step::PromoteRecheck,
            result: StepResult::Done { finding: Finding::Rechecked(readings), .. },
            ..
        } = record
        {
            change(readings)
        }
    })
}

#[test]
fn a_recheck_on_old_readings_or_none_breaks_s2() {
    let old = with_readings(|readings| readings[0].started_ms = readings[0].started_ms.map(|ms| ms - 10_000));
    breaks(&old, S2, "promote-recheck passed with 2 of 3 domains read Down since it began");

    breaks(&with_readings(Vec::clear), S2, "passed with 0 of 3 domains");

    let unread = changed(&approved(), |record| {
        if let Record::Outcome { step: Step::Recheck, result: StepResult::Done { finding, .. }, .. } = record {
            *finding = Finding::Nothing
        }
    });
    breaks(&unread, S2, "recheck passed without readings");
}

#[test]
fn a_recheck_with_an_up_reading_breaks_s4() {
    let alive = |policy: &mut Policy| policy.pairs[0].at_least = 2;
    let journal = with_readings(|readings| readings[0].reading = Reading::Up);

    breaks(&under(&journal, alive), S4, "promote-recheck passed although probe web is Up");
}

#[test]
fn an_automatic_run_whose_witness_fell_silent_breaks_s2() {
    let silent = Record::Witness { pair: name(), witness: "third".into(), says: WitnessSays::Absent, speaker: None };
    let is_gates = |r: &Record| matches!(r, Record::Gates { at: Step::PromoteRecheck, .. });

    breaks(
        &after(&automatic(), is_gates, vec![silent]),
        S2,
        "promote-recheck of an automatic run passed without a witness",
    );
}

/// The journal with everything from the promotion on delayed by `ms`.
fn promote_later(later: fn(&mut Now)) -> Journal {
    let mut journal = approved();
    let at = position(&journal, |r| matches!(r, Record::FenceProven { .. }));
    journal[at..].iter_mut().for_each(|(now, record)| {
        later(now);
        if let Record::Intent { lease_until_ms, .. } = record {
            *lease_until_ms = Some(u64::MAX)
        }
    });
    journal
}

#[test]
fn a_promote_on_an_old_recheck_or_one_of_an_earlier_boot_breaks_s2() {
    breaks(&promote_later(|at| at.boot_ms += 1000), S2, "a recheck that is too old");
    breaks(&promote_later(|at| at.boot_id += 1), S2, "a recheck that is too old");
    assert!(check_journal(&promote_later(|at| at.boot_ms += 500)).is_ok());
}

#[test]
fn a_step_in_a_pause_breaks_s2() {
    let pause = Pause { by: "anna".into(), reason: "so".into(), until_wall_ms: None };
    let paused = Record::Paused { pair: name(), pause };

    breaks(&after(&approved(), is_outcome(Step::Restore), vec![paused]), S2, "was begun in a pause");
}

#[test]
fn a_promote_during_a_failed_self_check_breaks_s3_and_one_in_observe_breaks_s2() {
    breaks(
        &after(&approved(), is_outcome(Step::PromoteRecheck), vec![self_check_failure()]),
        S3,
        "the promote was begun during a failed self-check",
    );

    let mut observe = policy();
    observe.pairs[0].mode = Mode::Observe;
    let ruled = Record::PolicyLoaded { policy: observe.into() };
    breaks(&after(&approved(), is_outcome(Step::PromoteRecheck), vec![ruled]), S2, "the promote was begun in observe");
}

#[test]
fn a_sign_of_life_that_does_not_stop_the_run_breaks_s4() {
    let life = || vec![Record::SignOfLife { pair: name(), what: "witness third".into(), behind_fence: false }];
    breaks(
        &after(&approved(), is_outcome(Step::Restore), life()),
        S4,
        "was begun although witness third showed a sign of life",
    );

    let beyond = after(&approved(), is_intent(Step::Promote), life());
    assert!(check_journal(&beyond).is_ok(), "a promote cannot be called back: {:?}", check_journal(&beyond));
}

#[test]
fn a_fence_without_an_outcome_breaks_l1_and_one_that_is_left_out_breaks_s6() {
    let nothing = changed(&approved(), |record| {
        if let Record::Outcome { step: Step::Fence, result: StepResult::Done { finding, .. }, .. } = record {
            *finding = Finding::Nothing
        }
    });
    breaks(&nothing, L1, "the fence ended without an outcome");

    let failed = changed(&approved(), |record| {
        if let Record::Outcome { step: Step::Fence, result, .. } = record {
            *result = StepResult::Failed { fault: None, failure: Failure::Transient, message: "no route".into() }
        }
    });
    breaks(&failed, L1, "a fence that failed holds the run up");
}

#[test]
fn an_unconfirmed_fence_without_witness_or_consent_breaks_s6() {
    let nobody = |journal: &[(Now, Record)]| {
        let journal = with_run(journal, |run| run.unfenced = None);
        changed(&journal, |record| {
            if let Record::Answered { answer: Answer::Approved { accept_unfenced, .. }, .. } = record {
                *accept_unfenced = None
            }
        })
    };
    breaks(
        &nobody(&approved()),
        S6,
        "consistency-point was begun on an unconfirmed fence without a witness or consent",
    );

    let made_up = with_run(&approved(), |run| {
        run.unfenced = Some(Consent { by: "bo".into(), reason: "so".into() });
    });
    breaks(&made_up, S6, "a consent to an unconfirmed fence that no operator gave");
    let automatic = with_run(&automatic(), |run| {
        run.unfenced = Some(Consent { by: "understudy".into(), reason: "two sites".into() });
    });
    breaks(&automatic, S6, "a consent to an unconfirmed fence that no operator gave");
}

#[test]
fn a_promote_without_a_proof_or_with_an_untrue_one_breaks_s6() {
    let is_proof = |r: &Record| matches!(r, Record::FenceProven { .. });
    breaks(&without(&approved(), is_proof), S6, "without a fence proof");

    for untrue in [
        FenceProof::Confirmed,
        FenceProof::Witnessed { witness: "third".into() },
        FenceProof::Accepted(Consent { by: "bo".into(), reason: "so".into() }),
    ] {
        let journal = changed(&approved(), |record| {
            if let Record::FenceProven { proof, .. } = record {
                *proof = untrue.clone()
            }
        });
        breaks(&journal, S6, "do not support the fence proof");
    }
}

#[test]
fn a_forced_run_breaks_s6_if_a_running_api_does_not_confirm_the_fence() {
    let journal = changed(&forced(), |record| match record {
        Record::Outcome { step: Step::Fence, result: StepResult::Done { finding, .. }, .. } => {
            *finding = Finding::Fence(FenceOutcome::Unconfirmed { why: "it hangs".into() });
        }
        Record::RunStarted { run, .. } => {
            run.unfenced = Some(Consent { by: "anna".into(), reason: "I see it is off".into() });
        }
        _ => {}
    });

    breaks(&journal, S6, "was begun although the other site is up and did not confirm the fence");
}

#[test]
fn a_forced_run_that_did_not_check_that_the_old_site_stopped_serving_breaks_s6() {
    let with_readings = |change: fn(&mut Vec<RecheckReading>)| {
        changed(&forced(), move |record| {
            if let Record::Outcome {
                step: Step::PromoteRecheck,
                result: StepResult::Done { finding: Finding::Rechecked(readings), .. },
                ..
            } = record
            {
                change(readings)
            }
        })
    };

    for change in [
        Vec::clear as fn(&mut Vec<RecheckReading>),
        |readings| readings[0].reading = Reading::Up,
        |readings| readings[0].started_ms = readings[0].started_ms.map(|ms| ms - 10_000),
    ] {
        breaks(&with_readings(change), S6, "although probe web finds the other site up, or was not read");
    }
}

#[test]
fn a_promote_on_an_old_fence_of_a_reachable_site_breaks_s6() {
    let young = under(&forced(), |policy| policy.pairs[0].plan.verify_valid = secs(0));

    breaks(&young, S6, "on an old fence although the other site was reachable");
}

#[test]
fn an_unfenced_acceptance_without_an_approval_breaks_s6() {
    let consent = Consent { by: "anna".into(), reason: "so".into() };
    let accepted =
        Record::UnfencedAccepted { pair: name(), run: run_of(&approved()).id, consent, accepted: LossBound::AtMost(1) };

    breaks(&after(&approved(), is_outcome(Step::Fence), vec![accepted]), S6, "did not answer so");
}

#[test]
fn a_cancelled_run_restores_the_mirror_and_does_nothing_else() {
    let journal = stopped();
    let intent = find(&approved(), is_intent(Step::UndoPoint));
    let is_paged = |r: &Record| matches!(r, Record::Paged { kind: PageKind::Stopped, .. });
    breaks(&after(&journal, is_paged, vec![intent]), S6, "undo-point was begun in a run that stops");

    let is_back = |r: &Record| is_intent(Step::MirrorBack)(r) || is_outcome(Step::MirrorBack)(r);
    breaks(&without(&journal, is_back), S6, "ended without mirror-back");
}

#[test]
fn an_invalid_cancel_abandon_or_skip_breaks_s7() {
    let id = run_of(&approved()).id;
    let stopping = Record::RunStopping { pair: name(), run: id.clone(), why: "A lives".into() };
    let late = after(&approved(), is_intent(Step::Promote), vec![stopping]);
    breaks(&late, S7, "stopped after its promote had begun");

    let ending = Ending::Abandoned { by: "anna".into(), reason: "so".into() };
    let early = Record::RunEnded { pair: name(), run: id.clone(), ending };
    breaks(&after(&approved(), is_outcome(Step::Restore), vec![early.clone()]), S7, "before its promote had begun");
    breaks(&after(&approved(), is_intent(Step::Promote), vec![early]), S10, "with its promote under way");

    let skip = |step| Record::Skipped { pair: name(), run: id.clone(), step, by: "anna".into(), reason: "so".into() };
    breaks(&after(&approved(), is_outcome(Step::Deploy), vec![skip(Step::Verify)]), S7, "safety depends on it");
    let unfailed = after(&approved(), is_outcome(Step::Promote), vec![skip(Step::Deploy)]);
    breaks(&unfailed, S7, "deploy was skipped although it had not failed");
}

#[test]
fn a_promote_beyond_the_accepted_loss_breaks_s8() {
    let journal = with_run(&approved(), |run| run.accepted = LossBound::AtMost(40_000));
    breaks(&journal, S8, "quiesce was begun although the loss bound exceeds what was accepted");

    let points = |change: fn(&mut ImageFacts)| {
        changed(&approved(), move |record| {
            if let Record::Outcome { result: StepResult::Done { finding: Finding::Mirror(facts), .. }, .. } = record {
                change(&mut facts.images[0])
            }
        })
    };
    breaks(&points(|image| image.syncing = Some(11)), S8, "quiesce was begun although the loss bound exceeds");
    breaks(&points(|image| image.newest_complete = Some(3)), S8, "quiesce was begun although the loss bound exceeds");
    breaks(&points(|image| image.orphan = true), S8, "quiesce was begun although the loss bound exceeds");
    let skewed = with_run(&approved(), |run| run.skew_max_ms = 0);
    assert!(check_journal(&skewed).is_ok(), "one image is not apart from itself");
    let apart = changed(&approved(), |record| {
        if let Record::Outcome { result: StepResult::Done { finding: Finding::Mirror(facts), .. }, .. } = record {
            facts.images.push(ImageFacts {
                image: "rbd/db".into(),
                newest_complete: Some(9),
                ..facts.images[0].clone()
            });
        }
    });
    let older =
        Record::SourceTime { pair: name(), image: "rbd/db".into(), snapshot: 9, time_ms: 1_800_000_000_000 - 61_000 };
    breaks(
        &after(&apart, is_outcome(Step::Fence), vec![older]),
        S8,
        "quiesce was begun although the loss bound exceeds",
    );
}

#[test]
fn a_primary_image_that_no_run_promoted_breaks_s8() {
    let primary = changed(&approved(), |record| {
        if let Record::Outcome { result: StepResult::Done { finding: Finding::Mirror(facts), .. }, .. } = record {
            facts.images[0].primary = true
        }
    });
    breaks(&primary, S8, "quiesce was begun although the loss bound exceeds");

    let mut world = World::incomplete_failover(true);
    world.force(None).expect("it is within the limit");
    world.play_until(None);
    let sound = world.journal.clone();
    check_journal(&sound).expect("the first run has promoted it");
    let other = |record: &mut Record| {
        if let Record::Outcome { result: StepResult::Done { finding: Finding::Mirror(facts), .. }, .. } = record {
            facts.images[0].image = "rbd/other".into();
        }
    };
    let second = position(&sound, |r| matches!(r, Record::RunEnded { .. }));
    let strange = [&sound[..second + 1], &changed(&sound[second + 1..], other)].concat();
    breaks(&strange, S8, "quiesce was begun although the loss bound exceeds");

    let is_promoted = |r: &Record| matches!(r, Record::Outcome { step: Step::Promote, .. });
    let mut in_vain = sound;
    let at = position(&in_vain, is_promoted);
    let failed = |record: &mut Record| {
        if let Record::Outcome { step: Step::Promote, result, .. } = record {
            *result = StepResult::Failed { fault: None, failure: Failure::Permanent, message: "it died".into() };
        }
    };
    let page = Record::Paged { pair: Some(name()), kind: PageKind::Stuck };
    let to_the_end: Journal = without(&in_vain[at + 1..second], |r| {
        matches!(r, Record::Intent { .. } | Record::Outcome { .. } | Record::Stuck { .. } | Record::Paged { .. })
    });
    let mut head = changed(&in_vain[..=at], failed);
    head.push((in_vain[at].0, page));
    in_vain = [&head, &to_the_end, &in_vain[second..]].concat();
    breaks(&in_vain, S8, "quiesce was begun although the loss bound exceeds");
}

#[test]
fn a_run_without_the_quiesce_notes_of_an_earlier_run_breaks_s6() {
    let mut world = World::failing_over(policy());
    world.play_until(Some(Step::Quiesce));
    let (run, key, value) = (world.run_state().id, "replicas".to_owned(), "2".to_owned());
    world.event(Event::StepNoted { pair: PAIR, run, step: Step::Quiesce, key, value, ticket: Ticket(902) });
    world.play_until(Some(Step::MirrorBack));
    world.fail(Step::MirrorBack, Failure::Permanent);
    let run = world.run_state().id;
    world.command(OperatorCommand::Abandon { run, reason: "it does not get on".into() }).expect("it is stuck");
    world.primary = true;
    world.run(3);
    world.force(None).expect("it is within the limit");
    check_journal(&world.journal).expect("it knows");

    let forgetful = with_run(&world.journal, |run| run.notes.clear());
    breaks(&forgetful, S6, "lacks a quiesce note of an earlier run: quiesce/replicas");
}

#[test]
fn an_unread_consistency_point_breaks_s8() {
    let journal = changed(&approved(), |record| {
        if let Record::Outcome { result: StepResult::Done { finding, .. }, .. } = record
            && matches!(finding, Finding::Mirror(_))
        {
            *finding = Finding::Nothing
        }
    });

    breaks(&journal, S8, "quiesce was begun before the possible loss was read");
}

#[test]
fn a_step_before_its_prerequisites_breaks_s9() {
    for (early, need) in [
        (Step::Fence, Step::Recheck),
        (Step::Quiesce, Step::ConsistencyPoint),
        (Step::Promote, Step::Bound),
        (Step::Deploy, Step::Promote),
        (Step::Verify, Step::Deploy),
        (Step::Route(0), Step::Verify),
        (Step::Route(1), Step::Route(0)),
        (Step::RouteCheck, Step::Route(1)),
    ] {
        let journal = approved();
        let intent = find(&journal, is_intent(early));
        let before = after(&journal, is_intent(need), vec![intent]);

        breaks(&before, S9, &format!("{early} was begun before"));
    }
}

#[test]
fn a_route_on_an_old_verify_or_one_of_another_epoch_breaks_s9() {
    let quick = under(&approved(), |policy| policy.pairs[0].plan.verify_valid = secs(0));
    breaks(&quick, S9, "route-0 relies on a verify that is too old");

    let journal = approved();
    let at = position(&journal, is_outcome(Step::Verify));
    let mut led = journal[..=at].to_vec();
    led.push((journal[at].0, Record::LeaseTakenOver { pair: name(), epoch: 5 }));
    led.extend(journal[at + 1..].iter().cloned().map(|(at, mut record)| {
        if let Record::Intent { epoch, .. } = &mut record {
            *epoch = 5
        }
        (at, record)
    }));
    breaks(&led, S9, "route-0 relies on a verify of epoch 1, it is 5");
}

#[test]
fn a_step_without_an_intent_or_with_an_outcome_of_another_attempt_breaks_s10() {
    breaks(&without(&approved(), is_intent(Step::Deploy)), S10, "attempt 1 of deploy ended without an intent");

    let other = changed(&approved(), |record| {
        if let Record::Outcome { step: Step::Deploy, attempt, .. } = record {
            *attempt = 2
        }
    });
    breaks(&other, S10, "attempt 2 of deploy ended without an intent");
}

fn again(step: Step, tried: u32) -> Record {
    match find(&approved(), is_intent(step)) {
        Record::Intent { pair, run, key, epoch, lease_until_ms, .. } => {
            Record::Intent { pair, run, step, attempt: tried, key, epoch, lease_until_ms }
        }
        other => panic!("{other:?} is no intent"),
    }
}

#[test]
fn a_second_attempt_before_the_first_has_an_outcome_breaks_s10() {
    let journal = after(&approved(), is_intent(Step::Deploy), vec![again(Step::Deploy, 2)]);

    breaks(&journal, S10, "attempt 2 of deploy was begun while an earlier one had no outcome");
}

#[test]
fn an_automatically_retried_promote_breaks_s10() {
    breaks(&after(&approved(), is_intent(Step::Promote), vec![again(Step::Promote, 2)]), S6, "without a fence proof");

    let will_be = changed(&approved(), |record| {
        if let Record::Outcome { step: Step::Promote, result, again_ms, .. } = record {
            *result = StepResult::Failed { fault: None, failure: Failure::Unknown, message: "it hangs".into() };
            *again_ms = Some(1)
        }
    });
    breaks(&will_be, S10, "a promote that failed will be repeated");

    let run = run_of(&approved()).id;
    let by = "understudy: it takes long".into();
    let retried = Record::Retried { pair: name(), run, step: Step::Promote, by };
    breaks(&after(&approved(), is_intent(Step::Promote), vec![retried]), S10, "retried promote");
}

#[test]
fn a_step_after_a_restart_without_a_new_recheck_breaks_s2() {
    let started = Record::Started { version: "test".into(), config_digest: "digest".into() };
    let journal = after(&approved(), is_outcome(Step::Fence), vec![started]);

    breaks(&journal, S2, "was begun after a restart, before the other site was checked again");
}

#[test]
fn only_a_promote_that_never_started_may_be_retried_automatically() {
    let not_begun = |step: Step| {
        changed(&approved(), |record| {
            if let Record::Outcome { step: ended, result, again_ms, .. } = record
                && *ended == step
            {
                *result = StepResult::Failed {
                    fault: None,
                    failure: Failure::NotBegun,
                    message: "the recheck is too old".into(),
                };
                *again_ms = Some(1)
            }
        })
    };

    breaks(&not_begun(Step::Deploy), S10, "deploy reports a failure that only a promotion can have");
    breaks(&not_begun(Step::Promote), S9, "was begun before promote was done");
}

#[test]
fn more_attempts_than_the_policy_allows_break_s11() {
    let mut world = World::failing_over(policy());
    world.play_until(Some(Step::Deploy));
    world.fail(Step::Deploy, Failure::Transient);
    world.run(2);
    world.fail(Step::Deploy, Failure::Unknown);
    let journal = world.journal.clone();
    assert!(check_journal(&journal).is_ok());

    breaks(&under(&journal, |policy| policy.pairs[0].plan.attempts = 2), S11, "after 2 attempts, the limit is 2");
    let hopeless = changed(&journal, |record| {
        if let Record::Outcome { result: StepResult::Failed { failure, .. }, .. } = record {
            *failure = Failure::Permanent
        }
    });
    breaks(&hopeless, S11, "although that cannot help");
}

#[test]
fn another_idempotency_key_breaks_s10() {
    let journal = changed(&approved(), |record| {
        if let Record::Intent { step: Step::Route(0), key, .. } = record {
            key.push('x')
        }
    });

    breaks(&journal, S10, "route-0 has the key");
}

#[test]
fn a_note_of_a_step_that_is_not_under_way_breaks_s10() {
    let run = run_of(&approved()).id;
    let note = Record::Noted { pair: name(), run, step: Step::Promote, key: "pid".into(), value: "4711".into() };

    breaks(&after(&approved(), is_outcome(Step::Promote), vec![note]), S10, "promote remembered something");
}

#[test]
fn a_run_that_succeeds_with_a_step_left_breaks_s10_and_anything_after_it_too() {
    let is_report = |r: &Record| is_intent(Step::Report)(r) || is_outcome(Step::Report)(r);
    breaks(&without(&approved(), is_report), S10, "succeeded although report is not over");

    let is_end = |r: &Record| matches!(r, Record::RoleChanged { role: Role::AtLocal, .. });
    breaks(&after(&approved(), is_end, vec![again(Step::Route(0), 2)]), S1, "it is 2");
    let late = Record::Stuck { pair: name(), run: run_of(&approved()).id, step: Step::Report, message: "so".into() };
    breaks(&after(&approved(), is_end, vec![late]), S10, "is not open");
}

#[test]
fn an_unreported_overdue_step_breaks_l2() {
    let mut world = World::failing_over(policy());
    world.play_until(Some(Step::Promote));
    world.run(40);
    world.sees = ALIVE;
    world.run(5);
    let journal = world.journal.clone();
    assert!(check_journal(&journal).is_ok(), "{:?}", check_journal(&journal));

    let is_told = |r: &Record| matches!(r, Record::Stuck { .. } | Record::Paged { kind: PageKind::Stuck, .. });
    breaks(&without(&journal, is_told), L2, "promote is under way for");
    let unpaged = without(&journal, |r| matches!(r, Record::Paged { kind: PageKind::Stuck, .. }));
    breaks(&unpaged, L2, "no page Stuck follows");
}

#[test]
fn an_unrecorded_role_change_breaks_x2_unless_the_daemon_crashed() {
    let is_told = |r: &Record| matches!(r, Record::RoleChanged { .. });
    breaks(&without(&approved(), is_told), X2, "the role change of a run is not recorded");

    let died = after(&until(&approved(), is_started), is_started, vec![started()]);
    assert!(check_journal(&died).is_ok());
}

#[test]
fn a_snapshot_that_differs_from_the_records_breaks_x2() {
    let journal = approved();
    let (at, snapshot) = durable(&journal);
    let with = |change: fn(&mut DurablePair)| {
        let (mut other, mut journal) = (snapshot.clone(), journal.clone());
        change(&mut other);
        journal.push((at, Record::Snapshot { pairs: [(name(), other)].into() }));
        journal
    };

    assert!(check_journal(&with(|_| {})).is_ok(), "{:?}", check_journal(&with(|_| {})));
    breaks(&with(|durable| durable.role = Role::AtRemote), X2, "the role in the snapshot of nexus");
    breaks(&with(|durable| durable.epoch += 1), X2, "the epoch in the snapshot of nexus");
    breaks(&with(|durable| durable.blocked_until_wall_ms = None), X2, "the block in the snapshot of nexus");
    breaks(&with(|durable| durable.run = None), X2, "the run in the snapshot of nexus");
}

fn durable(journal: &[(Now, Record)]) -> (Now, DurablePair) {
    let mut durable = DurablePair::default();
    journal.iter().filter(|(_, r)| r.pair().is_some()).for_each(|(at, record)| durable.apply(record, *at));
    (journal.last().expect("it is not empty").0, durable)
}

#[test]
fn a_record_that_is_missing_and_a_clock_that_goes_back_break_x2() {
    let mut gap = entries(&approved());
    gap.remove(5);
    let violation = understudy_checker::check(gap).expect_err("a record is missing");
    assert_eq!((violation.invariant, violation.seq), (X2, 7));

    let mut back = approved();
    back[9].0.boot_ms -= 5000;
    breaks(&back, X2, "the monotonic clock went back");
}

#[test]
fn the_entries_up_to_a_violation_are_the_shortest_prefix_that_shows_it() {
    let journal = without(&approved(), is_outcome(Step::Verify));
    let violation = check_journal(&journal).expect_err("it is broken");
    let prefix = usize::try_from(violation.seq).expect("it is small");

    assert_eq!(check_journal(&journal[..prefix]), Err(violation.clone()));
    assert!(check_journal(&journal[..prefix - 1]).is_ok());
    assert_eq!(violation.to_string(), format!("record {prefix} breaks S9: route-0 was begun before verify was done"));
}

#[test]
fn every_invariant_has_a_name_and_a_promise_of_its_own() {
    let names: std::collections::BTreeSet<String> = Invariant::ALL.iter().map(ToString::to_string).collect();
    let promises: std::collections::BTreeSet<&str> = Invariant::ALL.iter().map(|one| one.promise()).collect();

    assert_eq!((names.len(), promises.len()), (Invariant::ALL.len(), Invariant::ALL.len()));
}

#[test]
fn an_invariant_that_was_never_checked_is_counted_as_zero() {
    let journal = approved();
    let run = position(&journal, |record| matches!(record, Record::RunStarted { .. }));
    let counts = check_journal(&journal[..run]).expect("it is sound");

    assert!(counts.keys().eq(Invariant::ALL.iter()), "{counts:?}");
    assert!(counts[&S5] > 0 && counts[&S9] == 0, "{counts:?}");
}

#[test]
fn a_forced_run_that_did_not_probe_the_api_after_an_unconfirmed_fence_breaks_s6() {
    let mut world = World::healthy(policy());
    world.sees = DEAD;
    world.run(20);
    world.force(None).expect("the loss is within the limit");
    world.play_until(Some(Step::Promote));
    let blind = changed(&world.journal, |record| {
        if let Record::Outcome { step: Step::PromoteRecheck, result: StepResult::Done { finding, .. }, .. } = record {
            *finding = Finding::Nothing
        }
    });

    breaks(&blind, S6, "although probe api finds the other site up, or was not read");
}

#[test]
fn repeating_verify_or_fence_while_waiting_for_an_operator_breaks_s11() {
    for (step, stuck) in [(Step::Verify, Step::Route(0)), (Step::Fence, Step::Bound)] {
        let mut world = World::failing_over(policy());
        world.play_until(Some(stuck));
        world.fail(stuck, Failure::Permanent);
        let mut journal = world.journal.clone();
        let by = understudy_core::Actor::Renewal("it is old".into());
        journal.push((world.now, Record::Retried { pair: name(), run: world.run_state().id, step, by }));

        breaks(&journal, S11, "is repeated automatically while the run waits for an operator");
    }
}

#[test]
fn a_prepared_run_that_touches_production_before_approval_breaks_x3() {
    let whole = on_clone();
    let begun = whole[position(&whole, is_intent(Step::Recheck))].1.clone();
    let mut journal = until(&whole, is_outcome(Step::Check));
    let at = journal.last().expect("it has records").0;
    journal.push((at, begun));

    breaks(&journal, Invariant::X3, "before the approval");
}

#[test]
fn a_clone_of_a_point_that_was_never_complete_breaks_x4() {
    let journal = without(&on_clone(), |record| matches!(record, Record::PointArrived { .. }));

    breaks(&journal, Invariant::X4, "never complete here");
}
