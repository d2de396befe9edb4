//! Copies that are not intact. Each test changes one thing in a valid journal (X5).

use crate::journals::*;
use understudy_checker::Invariant::X5;
use understudy_core::*;

/// The quiesce's note for the first image, whose copy was interrupted and has resumed.
fn in_doubt(journal: &Journal) -> Record {
    let Record::Intent { run, step, .. } = find(journal, is_intent(Step::Quiesce)) else { unreachable!() };
    let copy = InterruptedCopy { image_id: String::new(), snapshot: 7, object: 3, resumed: true };
    let key = CopyNote::key(&"pool/image".into());
    Record::Noted { pair: name(), run, step, key, value: CopyNote::Interrupted(copy).to_string() }
}

#[test]
fn a_promote_on_a_copy_that_was_interrupted_breaks_x5_unless_any_loss_was_accepted() {
    let journal = approved();
    let noted = after(&journal, is_intent(Step::Quiesce), vec![in_doubt(&journal)]);

    breaks(&noted, X5, "on the copy of pool/image, which was interrupted");
}

#[test]
fn a_promote_on_a_partly_copied_demotion_breaks_x5() {
    // This holds whatever loss was accepted.
    let half = changed(&approved(), |record| match record {
        Record::Outcome { result: StepResult::Done { finding: Finding::Mirror(facts), .. }, .. } => {
            facts.images[0].half_demoted = true;
        }
        Record::RunStarted { run, .. } => run.accepted = LossBound::Infinite,
        Record::Answered { answer: Answer::Approved { accept_loss_ms, reason, .. }, .. } => {
            (*accept_loss_ms, *reason) = (Some(ANY_LOSS), Some("the site is lost".into()));
        }
        _ => {}
    });

    breaks(&half, X5, "only a part of the demotion");
}
