//! A restore. Each test changes one thing in a valid journal (S7, X8).

use crate::journals::*;
use understudy_checker::Invariant::{S7, X8};
use understudy_core::*;

#[test]
fn a_restore_that_undoes_more_than_was_accepted_breaks_s7() {
    let (key, too_little) = note::ACCEPTED_MS.entry(Step::Survey, &3_599_000);

    let over = with_run(&restored(), |run| drop(run.notes.insert(key.clone(), too_little.clone())));
    let unasked = with_run(&restored(), |run| drop(run.notes.remove(&key)));

    breaks(&over, S7, "would undo more than an operator has accepted");
    breaks(&unasked, S7, "would undo more than an operator has accepted");
}

#[test]
fn a_recovery_point_of_an_image_that_is_being_overwritten_breaks_x8() {
    let journal = restored();
    let Record::PointArrived { point, .. } = find(&journal, |record| matches!(record, Record::PointArrived { .. }))
    else {
        unreachable!("it was searched for")
    };
    let begun = || vec![Record::PointBegun { pair: name(), point, protected: Some(vec![point]), healthy: None }];

    let during_the_proof = after(&journal, is_intent(Step::Survey), begun());
    let during_the_copy = after(&journal, is_intent(Step::Overwrite), begun());

    assert_eq!(check_journal(&during_the_proof).err(), None);
    breaks(&during_the_copy, X8, "begun during a restore");
}

/// The active site has gone back by an hour.
fn restored() -> Journal {
    let mut world = World::with_points(cloning(), &[60, 1]);
    world.command(restore(world.points[0], Some(4_000_000))).expect("the loss is accepted");
    world.play_until(None);
    world.journal.clone()
}
