//! The checker checks a run by its steps, so the same table applies to runs that are not failovers.

use crate::journals::*;
use understudy_checker::Invariant::{S9, S10, S12};
use understudy_core::*;

/// Starts Nexus at the standby site while the active site is healthy, and changes nothing at the active site.
fn drill(steps: &[Step]) -> Journal {
    let mut world = World::healthy(policy());
    world.run(3);
    let (mut journal, now) = (world.journal.clone(), world.now);
    let mut run = run_of(&approved());
    run.authority = Authority::Forced { by: "anna".into(), reason: "quarterly drill".into() };
    run.steps.retain(|entry| steps.contains(&entry.step));
    let (id, epoch) = (run.id.clone(), run.epoch);
    journal.push((now, Record::RunStarted { pair: name(), run: Box::new(run) }));
    for step in steps.iter().copied() {
        let (key, lease_until_ms) = (format!("{id}/{step}"), Some(u64::MAX));
        let finding = if step == Step::Fence { Finding::Fence(unfenced()) } else { Finding::Nothing };
        let result = StepResult::Done { detail: String::new(), finding };
        journal.extend([
            (now, Record::Intent { pair: name(), run: id.clone(), step, attempt: 1, key, epoch, lease_until_ms }),
            (now, Record::Outcome { pair: name(), run: id.clone(), step, attempt: 1, result, again_ms: None }),
        ]);
    }
    journal.push((now, Record::RunEnded { pair: name(), run: id, ending: Ending::Succeeded }));
    journal
}

fn unfenced() -> FenceOutcome {
    FenceOutcome::Unconfirmed { why: "no answer".into() }
}

const DRILL: [Step; 5] = [Step::Restore, Step::Bound, Step::Deploy, Step::Verify, Step::Report];

#[test]
fn a_run_that_changes_nothing_of_the_service_needs_no_outage_and_moves_no_pair() {
    let journal = drill(&DRILL);
    assert_eq!(check_journal(&journal).err(), None);

    let at = journal[journal.len() - 1].0;
    let moved = [&journal[..], &[(at, Record::RoleChanged { pair: name(), role: Role::AtLocal, epoch: 2 })]].concat();
    breaks(&moved, S12, "the pair became AtB although no run moved it");
}

#[test]
fn a_drill_has_the_same_step_order_and_each_step_ends() {
    breaks(&drill(&[Step::Deploy, Step::Bound]), S9, "deploy was begun before bound was done");

    breaks(&without(&drill(&DRILL), is_outcome(Step::Report)), S10, "succeeded although report is not over");
}

#[test]
fn a_run_that_changes_the_service_and_moves_no_pair_breaks_s9() {
    breaks(&drill(&[Step::Fence]), S9, "changes the service and moves no pair");
}

#[test]
fn a_copy_is_promoted_without_force_only_after_the_demotion_has_arrived() {
    let mut world = World::healthy(swapping());
    world
        .command(OperatorCommand::Switchover { reason: "maintenance".into(), at_wall_ms: None, promote: false })
        .expect("both sites are up");
    world.play_until(None);
    let journal = world.journal.clone();

    breaks(&without(&journal, is_outcome(Step::Stop)), S9, "demote was begun before stop was done");
    breaks(&without(&journal, is_outcome(Step::Demote)), S9, "clean-promote was begun before demote was done");
}
