//! Valid journals pass, and exercise every rule.

use std::collections::BTreeSet;

use crate::journals::*;
use understudy_checker::{Checker, Invariant};
use understudy_core::*;

#[test]
fn failovers_of_each_authority_and_a_cancelled_one_are_valid() {
    for (told, journal) in
        [("approved", approved()), ("automatic", automatic()), ("forced", forced()), ("stopped", stopped())]
    {
        assert!(check_journal(&journal).is_ok(), "{told}: {:?}", check_journal(&journal));
    }
}

#[test]
fn every_invariant_is_exercised_by_these_journals() {
    let journals =
        [approved(), automatic(), forced(), stopped(), blind(), returned(), retried(), on_clone(), fenced_again()];

    let counts = journals.iter().flat_map(|journal| check_journal(journal).expect("each is sound"));
    let exercised: BTreeSet<Invariant> = counts.filter(|(_, n)| *n > 0).map(|(invariant, _)| invariant).collect();

    assert_eq!(exercised, BTreeSet::from(Invariant::ALL));
}

#[test]
fn an_empty_journal_breaks_no_rule_and_exercises_none() {
    assert_eq!(check_journal(&[]), Ok(Invariant::ALL.into_iter().map(|invariant| (invariant, 0)).collect()));
}

#[test]
fn a_failover_is_valid_however_often_the_daemon_crashes() {
    let told = || {
        let mut world = World::failing_over(policy());
        world.play_until(None);
        world
    };
    for cut in position(&told().journal, is_asked)..told().journal.len() {
        let mut world = told();
        let (at, _) = world.journal[cut];
        world.journal.truncate(cut);
        world.now = at + secs(1);
        world.restart();
        world.run(3);
        if world.request().is_some() {
            world.approve().expect("what was asked stands");
        }
        world.play_until(None);

        assert!(world.violation().is_none(), "killed before record {}: {:?}", cut + 1, world.violation());
    }
}

#[test]
fn a_journal_with_an_archived_head_is_checked_from_its_snapshot() {
    let mut world = World::failing_over(policy());
    world.play_until(Some(Step::Deploy));
    let snapshot = world.state.as_ref().expect("there is a state").snapshot(&world.policy);
    let cut = world.journal.len();
    world.play_until(None);
    let mut journal = vec![(world.journal[cut - 1].0, snapshot)];
    journal.extend_from_slice(&world.journal[cut..]);

    assert!(check_journal(&journal).is_ok(), "{:?}", check_journal(&journal));
    let mut whole = world.journal.clone();
    whole.insert(cut, journal[0].clone());
    assert!(check_journal(&whole).is_ok(), "{:?}", check_journal(&whole));
}

#[test]
fn the_derived_state_does_not_depend_on_sequence_numbers() {
    let journal = approved();
    let mut late = Checker::default();
    for mut entry in entries(&journal) {
        entry.seq += 1000;
        late.see(&entry).expect("the story is good");
    }

    assert_ne!(late, seen(&journal));
    assert_eq!(late.without_counters(), seen(&journal).without_counters());
}

/// The self-check fails for so long that an operator is paged.
fn blind() -> Journal {
    let mut policy = policy();
    policy.blind_page = secs(5);
    let mut world = World::healthy(policy);
    world.fit = DOWN;
    world.run(10);
    world.sees = DEAD;
    world.run(10);
    world.journal.clone()
}

/// The old primary serves again.
fn returned() -> Journal {
    let mut world = World::failing_over(policy());
    world.play_until(None);
    world.sees = ALIVE;
    world.run(20);
    world.journal.clone()
}

/// A step that fails, gets stuck, is retried and is skipped.
fn retried() -> Journal {
    let mut world = World::failing_over(policy());
    world.play_until(Some(Step::UndoPoint));
    let run = world.run_state().id;
    while !matches!(world.status(Step::UndoPoint), StepStatus::Stuck { .. }) {
        if matches!(world.status(Step::UndoPoint), StepStatus::Running { .. }) {
            world.fail(Step::UndoPoint, Failure::Transient);
        }
        world.second();
    }
    world
        .command(OperatorCommand::Retry { run: run.clone(), step: None, accept_doubts: Vec::new() })
        .expect("it is stuck");
    world.fail(Step::UndoPoint, Failure::Permanent);
    world.command(OperatorCommand::Skip { run, step: Step::UndoPoint, reason: "no room".into() }).expect("it is stuck");
    world.play_until(None);
    world.journal.clone()
}
