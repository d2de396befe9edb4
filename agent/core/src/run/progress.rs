//! The progress of a run through its plan: which steps may start, and which must be undone.

use crate::model::note::{COPIED_BACK, DRY_RUN, INCOMPLETE, MADE_BY, RECOVER};
use crate::model::{DataFault, Notes, Row, Run, RunKind, Step, StepStatus};

impl Run {
    /// The row of `step` in the plan of this run.
    pub(crate) fn row(&self, step: Step) -> Option<&'static Row> {
        self.kind.row(step)
    }

    /// Whether all that `step` needs is over. The targets of the route are switched one after the other.
    pub fn is_ready(&self, step: Step) -> bool {
        let Some(row) = self.row(step) else { return false };
        let every_target =
            || self.steps.iter().filter(|e| matches!(e.step, Step::Route(_))).all(|e| e.status.is_over());
        let next_target = !matches!(step, Step::Route(n) if n > 0 && !self.is_over(Step::Route(n - 1)));
        let is_met = |need: &Step| match need {
            Step::Route(_) => every_target(),
            // The mirror may need long for the last changes. An outage meanwhile finds a recent recovery point, and the clone is kept.
            Step::Replicate if step == Step::Verify && Notes::of(&self.notes).has(Step::CopyBack, &COPIED_BACK) => true,
            need => self.is_over(*need),
        };
        next_target && row.needs.iter().all(is_met)
    }

    /// Whether a step that writes to a site is still to come, or under way.
    pub fn has_writes_left(&self) -> bool {
        self.steps.iter().any(|entry| !entry.status.is_over() && entry.step != Step::Report)
    }

    /// Whether an operator may skip `step`.
    pub fn may_be_skipped(&self, step: Step) -> bool {
        self.row(step).is_some_and(|row| row.skippable)
    }

    /// The started steps that must be undone if the run is cancelled, each with its undo step.
    pub(crate) fn pending_undo(&self) -> impl Iterator<Item = (Step, Step)> + '_ {
        let begun = self.steps.iter().filter(|entry| entry.began.is_some());
        let undone = begun.filter_map(|entry| Some((entry.step, self.row(entry.step)?.undone_by?)));
        undone.filter(|(_, by)| !self.entry(*by).is_some_and(|entry| entry.status.is_over()))
    }

    /// Whether `step` undoes another step.
    pub(crate) fn undoes(&self, step: Step) -> bool {
        self.plan().rows.iter().any(|row| row.undone_by == Some(step))
    }

    /// Whether a permanent failure of `step` cancels the run automatically. Nothing can follow a failed preparation. In
    /// a planned move, users should not wait for an operator while the old site can serve them. A doubt cancels only a drill or a
    /// switchover, which nobody may be watching (L6).
    pub fn is_cancelled_by(&self, step: Step) -> bool {
        if self.data_fault(step) == Some(DataFault::Doubt) && !self.kind.is_drill() && !self.kind.is_switchover() {
            return false;
        }
        let planned = self.kind.is_switchover() || self.kind.swaps_roles() || self.was_begun(Step::HandOver);
        // A retry would find no pod to compare, because the fence stops it. The next return starts one.
        let is_too_old = step == Step::Preserve && self.older_nexus().is_some();
        // It has copied nothing, and an open run would hide the remedy for a service that is elsewhere or down.
        let has_no_clone = step == Step::Flatten && !Notes::of(&self.notes).has(step, &MADE_BY);
        step.is_preparation()
            || is_too_old
            || has_no_clone
            || step == Step::ShutDown
            || planned && !self.is_past_no_return() && !self.undoes(step)
    }

    /// The first stuck step that does not cancel the run, and so waits for an operator.
    pub fn step_for_operator(&self) -> Option<Step> {
        self.stuck().find(|step| !self.is_cancelled_by(*step))
    }

    /// Whether it is an inspection whose Nexus has started, so that ending it early is no failure.
    pub(crate) fn is_sound_inspection(&self) -> bool {
        self.kind == RunKind::Inspect
            && self.was_begun(Step::Hold)
            && self.fatal_failure().is_none()
            && !self.is_recovery()
    }

    /// Whether it is an inspection that copies lost files back.
    pub fn is_recovery(&self) -> bool {
        Notes::of(&self.notes).has(Step::Hold, &RECOVER)
    }

    /// Whether it is such an inspection, and no dry run.
    pub fn copies_files_back(&self) -> bool {
        self.is_recovery() && !Notes::of(&self.notes).has(Step::Hold, &DRY_RUN)
    }

    /// Whether it is a recovery after which files are still missing.
    pub fn is_incomplete(&self) -> bool {
        Notes::of(&self.notes).has(Step::Hold, &INCOMPLETE)
    }

    /// Why the run cannot continue, if such a step has failed.
    pub(crate) fn fatal_failure(&self) -> Option<String> {
        self.steps.iter().find_map(|entry| match &entry.status {
            StepStatus::Stuck { .. } if !self.is_cancelled_by(entry.step) => None,
            StepStatus::Stuck { .. }
                if entry.step.is_preparation() && !self.kind.is_return() && !self.is_recovery() =>
            {
                Some("it could not be prepared".into())
            }
            StepStatus::Stuck { message, .. } => Some(format!("{} failed: {message}", entry.step)),
            _ => None,
        })
    }
}
