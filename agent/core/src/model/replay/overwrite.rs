//! Derives the [`Overwrite`] of a pair from the records of its restores and returns.

use crate::model::durable::DurablePair;
use crate::model::overwrite::Overwrite;
use crate::model::record::Record;
use crate::model::result::StepResult;
use crate::model::sites::VolumeState;
use crate::model::step::Step;
use crate::model::time::Now;

impl DurablePair {
    /// Called when the rest of the state has `record` already.
    pub(super) fn fold_overwrite(&mut self, record: &Record, at: Now) {
        match record {
            Record::Intent { step: Step::Overwrite | Step::CopyBack, .. } => self.begin_overwrite(),
            Record::Outcome { step: Step::Overwrite | Step::HandOver, result: StepResult::Done { .. }, .. } => {
                self.end_overwrite(at);
            }
            // The run has ended before it set the mark, or an operator has rolled the image back.
            Record::VolumesRead { volumes, .. }
                if !matches!(volumes.remote, VolumeState::Unknown | VolumeState::Overwritten { .. })
                    && self.open_run().is_none_or(|run| !run.kind.is_restore() && !run.kind.is_return()) =>
            {
                self.end_overwrite(at);
            }
            _ => {}
        }
    }

    /// An earlier overwrite counts as a part of this one, unless the copy is two snapshots past it: a promotion may go back by one.
    fn begin_overwrite(&mut self) {
        // The pair has one image. Other times are of an image that it had earlier.
        let of_image = self.times.0.values().max_by_key(|times| times.values().next_back());
        let mut known = of_image.into_iter().flatten().rev().map(|(snapshot, taken_ms)| (*snapshot, *taken_ms));
        let (newest, before) = (known.next(), known.next());
        let is_past =
            |earlier: &Overwrite| before.is_some_and(|(_, taken_ms)| earlier.is_before(taken_ms, self.clock_error_ms));
        let last_intact = match self.overwrite.filter(|earlier| !is_past(earlier)) {
            Some(earlier) => earlier.last_intact,
            None => newest.map(|(snapshot, _)| snapshot),
        };
        self.overwrite = Some(Overwrite { last_intact, ended_wall_ms: None });
    }

    fn end_overwrite(&mut self, at: Now) {
        if let Some(overwrite) = &mut self.overwrite {
            overwrite.ended_wall_ms.get_or_insert(at.wall_ms);
        }
        // The step has removed the mark that the last reading found.
        if matches!(self.volumes.remote, VolumeState::Overwritten { .. }) {
            self.volumes.remote = VolumeState::Unknown;
        }
    }
}
