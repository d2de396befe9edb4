//! What a cancelled run leaves changed. Its alert, its last notice, the advice and the report all take their words from here (L5).

use crate::model::note::{CHECKED, DELETED, HERE, KEPT, MADE_BY, MARKED};
use crate::model::{Notes, Run, RunKind, Site, SiteNames, Step, StepStatus};

impl Run {
    /// What it has changed that no step undoes if it is cancelled now. None if there is no such change.
    pub fn lasting_changes(&self, sites: &SiteNames) -> Option<String> {
        let active = if self.kind.continues_on_clone() { Site::Local } else { Site::Remote };
        let (here, there) = (sites.name(Site::Local, active), sites.name(Site::Remote, active));
        match self.kind {
            RunKind::Return => self.changes_of_return(here, there),
            RunKind::Reprotect if !Notes::of(&self.notes).has(Step::Survey, &HERE) => self
                .was_begun(Step::Copy)
                .then(|| format!("Any mirroring that it has enabled at {there} stays. It has deleted no data")),
            RunKind::Reprotect if self.was_begun(Step::Copy) => {
                Some(format!("Nexus at {here} stays deleted with its PVC, and its image stays set aside"))
            }
            RunKind::Reprotect if self.has_touched(Step::Clear) => Some(format!(
                "Nexus at {here} and its PVC may be deleted, and are not created again. Its image is kept"
            )),
            RunKind::Reprotect => self.copied_uploads(here, there),
            RunKind::Stay if Notes::of(&self.notes).has(Step::Flatten, &MADE_BY) => {
                Some("The data that it has copied into the clone stays, and a return may have to copy all data".into())
            }
            _ if self.is_recovery() && self.was_begun(Step::Hold) => {
                Some("The files that it has copied stay, and the same command copies the rest".into())
            }
            _ => None,
        }
    }

    /// What becomes of its work if it is cancelled now.
    pub(crate) fn fate_of_changes(&self, sites: &SiteNames) -> String {
        let has_only_surveyed = self.steps.iter().all(|entry| entry.began.is_none() || entry.step == Step::Survey);
        let otherwise = if has_only_surveyed { "It has changed nothing" } else { "Its changes are undone" };
        self.lasting_changes(sites).unwrap_or_else(|| otherwise.into())
    }

    fn changes_of_return(&self, here: &str, there: &str) -> Option<String> {
        let image = if self.is_done(Step::HandOver) {
            format!("The image at {there} stays overwritten with the data of {here}, and gets no later uploads")
        } else if self.was_begun(Step::CopyBack) {
            format!("Nexus at {there} stays stopped, and its image may be partly overwritten: do not start Nexus on it")
        } else if Notes::of(&self.notes).has(Step::Preserve, &MARKED) {
            format!("Nexus at {there} stays stopped, and its image stays marked for a return: do not start Nexus on it")
        } else if self.has_touched(Step::Preserve) {
            return Some(format!(
                "Nexus at {there} may be stopped, and is not started again. This run has overwritten nothing"
            ));
        } else {
            return self.copied_uploads(there, here);
        };
        Some(match self.noted(Step::Preserve, &KEPT).filter(|_| self.is_done(Step::Preserve)) {
            Some(kept) => format!("{image}. The snapshot {kept} keeps what it had before this run"),
            None => image,
        })
    }

    fn copied_uploads(&self, from: &str, to: &str) -> Option<String> {
        self.was_begun(Step::Carry).then(|| {
            format!("Any files that it has copied from {from} to {to} stay. It has deleted and overwritten no volume")
        })
    }

    /// Whether `step`, which stops a Nexus, may have done so. One that is stuck without a note has not got past its checks.
    fn has_touched(&self, step: Step) -> bool {
        let is_stuck = self.entry(step).is_some_and(|entry| matches!(entry.status, StepStatus::Stuck { .. }));
        let notes = Notes::of(&self.notes);
        self.was_begun(step) && (!is_stuck || notes.has(step, &DELETED) || notes.has(step, &CHECKED))
    }
}
