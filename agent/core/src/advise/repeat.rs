//! The advice after a planned run that a failed step has cancelled. The same command would fail in the same way, so the repair comes
//! first (L5).

use super::advice::Advice;
use crate::model::{Act, CancelledRun, Next, OperatorCommand, RunKind, Site, Situation, VolumeState};

/// Corrects an `advice` that repeats the command of the last run.
pub(super) fn after_cancelled_run(situation: &Situation<'_>, advice: Advice) -> Advice {
    let (Some(run), Next::Run { offer }) = (&situation.data.cancelled, &advice.next) else { return advice };
    if !is_repeated_by(run, &offer.order) {
        return advice;
    }
    let (id, command) = (&run.id, &offer.command);
    let repair = run.failure.as_ref().map(|(step, message)| {
        format!(
            "Run {id} was cancelled at {step}: {message}. Repair that first, unless it has ended. Then run `{command}`"
        )
    });
    let next = match repair {
        Some(_) => Next::ByHand { act: Act::RemoveObstacle, then: Some(offer.clone()) },
        None => advice.next,
    };
    // A return that is refused changes nothing, but the one before it may have.
    let is_overwritten = run.kind.is_return() && matches!(situation.remote.volume, VolumeState::Overwritten { .. });
    let overwritten =
        || format!("The image at {} is partly overwritten: do not start Nexus on it", situation.name(Site::Remote));
    let changes = run.lasting_changes.clone().or_else(|| is_overwritten.then(overwritten));
    let sentences = [Some(advice.text).filter(|text| !text.is_empty()), changes, repair];
    Advice { next, text: sentences.into_iter().flatten().collect::<Vec<_>>().join(". "), ..advice }
}

fn is_repeated_by(run: &CancelledRun, order: &OperatorCommand) -> bool {
    match order {
        OperatorCommand::Return { .. } => run.kind.is_return(),
        OperatorCommand::Stay { .. } => run.kind == RunKind::Stay,
        OperatorCommand::Reprotect { set_aside, .. } => run.kind == RunKind::Reprotect && *set_aside == run.set_aside,
        // Without its trial a restore may get further.
        OperatorCommand::Restore { point, no_check, .. } => {
            let kind = if *no_check { RunKind::RestoreUnchecked } else { RunKind::Restore };
            run.kind == kind && run.point == Some(*point)
        }
        _ => false,
    }
}
