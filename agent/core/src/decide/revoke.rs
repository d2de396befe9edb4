//! Keeps a write of an overwrite that was given up from landing late (X11). Start reading at [`revoke_writes`].

use super::idle::has_write_permission;
use crate::detect::Effects;
use crate::model::{Command, DurablePair, Run, Step, StepStatus, VolumeState};

/// The steps that overwrite the image at the other site.
const OVERWRITING: [Step; 3] = [Step::CopyBack, Step::HandOver, Step::Overwrite];

/// Called after every event. The need follows from the journal, so the revocation is repeated after a restart, after a pause, and
/// when that site's Ceph is back.
pub(crate) fn revoke_writes(pair: &mut Effects<'_>) {
    let is_due = is_overwrite_given_up(pair.durable) && pair.is_storage_up() && has_write_permission(pair);
    let was_due = pair.set_revoked(is_due);
    if is_due && !was_due {
        pair.send(Command::RevokeWrites { pair: pair.id, epoch: pair.durable.epoch });
    }
}

/// Whether no attempt follows that would end the last one.
fn is_overwrite_given_up(durable: &DurablePair) -> bool {
    let is_unfinished = |run: &Run, step| run.was_begun(step) && !run.is_done(step);
    let is_tried = |run: &Run, step| {
        run.entry(step).is_some_and(|one| matches!(one.status, StepStatus::Running { .. } | StepStatus::Waiting { .. }))
    };
    match durable.open_run().filter(|run| run.kind.is_return() || run.kind.is_restore()) {
        Some(run) => OVERWRITING.into_iter().any(|step| is_unfinished(run, step) && !is_tried(run, step)),
        None => {
            matches!(durable.volumes.remote, VolumeState::Overwritten { .. })
                || durable.run.iter().any(|run| OVERWRITING.into_iter().any(|step| is_unfinished(run, step)))
        }
    }
}
