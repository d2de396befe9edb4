//! Keeps a write of an overwrite that was given up from landing late (X11). Start reading at [`PairContext::revoke_writes`].

use crate::detect::PairContext;
use crate::model::{Command, Run, Step, StepStatus, VolumeState};

/// The steps that overwrite the image at the other site.
const OVERWRITING: [Step; 3] = [Step::CopyBack, Step::HandOver, Step::Overwrite];

impl PairContext<'_> {
    /// Called after every event. The need follows from the journal, so the revocation is repeated after a restart, after a pause, and
    /// when that site's Ceph is back.
    pub(crate) fn revoke_writes(&mut self) {
        let is_due = self.is_overwrite_given_up() && self.is_storage_up() && self.has_write_permission();
        let was_due = std::mem::replace(&mut self.watch.has_revoked, is_due);
        if is_due && !was_due {
            self.out.push(Command::RevokeWrites { pair: self.id, epoch: self.durable.epoch });
        }
    }

    /// Whether no attempt follows that would end the last one.
    fn is_overwrite_given_up(&self) -> bool {
        let is_unfinished = |run: &Run, step| run.was_begun(step) && !run.is_done(step);
        let is_tried = |run: &Run, step| {
            run.entry(step)
                .is_some_and(|one| matches!(one.status, StepStatus::Running { .. } | StepStatus::Waiting { .. }))
        };
        match self.durable.open_run().filter(|run| run.kind.is_return() || run.kind.is_restore()) {
            Some(run) => OVERWRITING.into_iter().any(|step| is_unfinished(run, step) && !is_tried(run, step)),
            None => {
                matches!(self.durable.volumes.remote, VolumeState::Overwritten { .. })
                    || self.durable.run.iter().any(|run| OVERWRITING.into_iter().any(|step| is_unfinished(run, step)))
            }
        }
    }
}
