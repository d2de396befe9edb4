//! Which record opens an entry of [`Outstanding`], and which one closes it.
//!
//! | entry | opened by the note of | closed by its undo |
//! |---|---|---|
//! | Nexus at the other site is read-only or stopped | `fence`, `stop`, `shut-down`, `carry`, `preserve`, `refence` | `unfence`, `roll-back`, `start-up`, `home` |
//! | Nexus at this site is read-only or stopped | `hand-over`, `stop` | `unfence`, `carry`, `flatten`, `roll-back`; or its removal |
//! | a clone | `clone`, `survey`, `flatten` | `discard`, `flatten`, `clear`; or the next run that needs its names |
//! | demoted images | `demote`, `fence` | `roll-back`, or a promotion there |
//!
//! An operator who skips an undo has done it by hand. A skip by the daemon closes nothing. Readings and `declare` are at the end of
//! this file. Start reading at [`Outstanding::open_by_note`].

use super::{
    AtSite, CloneState, Demoted, DemotionUndo, Outstanding, OwnClone, RestoredData, Restriction, StopPurpose, source_of,
};
use crate::model::kind::RunKind;
use crate::model::names::RunId;
use crate::model::note::{self, Notes};
use crate::model::reading::Site;
use crate::model::run::Run;
use crate::model::sites::{CloneUsage, VolumeState};
use crate::model::step::Step;

impl Outstanding {
    /// Applies the note `key` of `step`. `run` has the note already.
    pub(crate) fn open_by_note(&mut self, run: &Run, step: Step, key: &str) {
        if let Some((site, purpose)) = restricted_by(run.kind, step) {
            self.open_restriction(site, key, Restriction { by: run.id.clone(), purpose });
        }
        let source = source_of(run.kind);
        match step {
            Step::Fence if key == note::DEMOTED.key() => self.open_demotion(source, run, DemotionUndo::Never),
            Step::Demote if key == note::BEGUN.key() => self.open_demotion(source, run, DemotionUndo::Promote),
            Step::CleanPromote if key == note::BEGUN.key() => self.open_demotion(source, run, DemotionUndo::SwapBack),
            Step::Carry | Step::Flatten if key == note::RESUMED.key() => self.local.close_restrictions(),
            Step::Clone => self.open_clone(run, step),
            Step::Survey | Step::Flatten if run.kind.continues_on_clone() => self.open_clone(run, step),
            Step::Overwrite | Step::StartUp if run.was_begun(Step::Overwrite) => self.open_restore(run),
            Step::StartUp if key == note::SUSPENDED.key() => {
                self.remote.restored.iter_mut().for_each(|restored| restored.are_tasks_suspended = true);
            }
            _ => {}
        }
    }

    /// Applies a note with which a step, or the standing fence, announces that it stops the writes at `site`.
    pub(crate) fn open_restriction(&mut self, site: Site, key: &str, restriction: Restriction) {
        let at = self.at_mut(site);
        if key == note::FROZEN.key() {
            at.read_only = Some(restriction);
        } else if [note::DELETED.key(), note::STOPPED.key(), note::BEGUN.key()].contains(&key) {
            at.stopped = Some(restriction);
        }
    }

    fn open_demotion(&mut self, site: Site, run: &Run, undo: DemotionUndo) {
        let images = run.evidence.points.iter().map(|point| point.image.clone()).collect();
        let demoted = &mut self.at_mut(site).demoted;
        // A fence finds nothing to demote where an unfinished switchover has done so, and that switchover can still be undone.
        if undo != DemotionUndo::Never || demoted.is_none() {
            *demoted = Some(Demoted { by: run.id.clone(), images, undo, superseded_by: None });
        }
    }

    fn open_clone(&mut self, run: &Run, step: Step) {
        let Some(noted) = OwnClone::noted(Notes::of(&run.notes), step) else { return };
        let known = self.local.clone.as_ref().filter(|known| known.made_by == noted.made_by);
        match known {
            // The step `clone` has removed what was here before, with its Nexus.
            None if step == Step::Clone => self.local.close_restrictions(),
            // The step that has made the clone knows more about it than one that finds it.
            Some(known) if step != Step::Clone && (known.point.is_some() || noted.name.is_none()) => {
                return self.set_clone_state(CloneState::Released);
            }
            None | Some(_) => {}
        }
        self.local.clone = Some(noted);
    }

    /// From here on the stopped Nexus belongs to this restore, whoever has stopped it: it must start on the data of this one.
    fn open_restore(&mut self, run: &Run) {
        self.remote.restored = Some(RestoredData::noted(Notes::of(&run.notes)));
        if let Some(stopped) = &mut self.remote.stopped {
            *stopped = Restriction { by: run.id.clone(), purpose: StopPurpose::Restore };
        }
    }

    /// Applies the intent of `step`, which is journaled before its effect.
    pub(crate) fn begin_step(&mut self, run: &Run, step: Step) {
        if step == Step::Release {
            self.set_clone_state(CloneState::Released);
        }
        if step == Step::Overwrite {
            self.open_restore(run);
        }
        let Some(destination) = run.plan().destination.filter(|_| run.kind.has_no_return(step)) else { return };
        // The destination may have newer data from now on, so a late roll-back must leave the images alone.
        if let Some(demoted) = &mut self.at_mut(destination.other()).demoted {
            demoted.superseded_by.get_or_insert_with(|| run.id.clone());
        }
        // Until now a roll-back would have stopped and demoted the destination again.
        if run.kind.swaps_roles() {
            self.close_by_writes(destination);
        }
    }

    /// Applies the result that `step` has had no effect.
    pub(crate) fn withdraw_step(&mut self, run: &Run, step: Step) {
        if step == Step::Release {
            self.set_clone_state(CloneState::Prepared);
        }
        if run.kind.has_no_return(step) && !run.is_past_no_return() {
            for demoted in [&mut self.local.demoted, &mut self.remote.demoted].into_iter().flatten() {
                demoted.superseded_by.take_if(|by| *by == run.id);
            }
        }
    }

    /// Applies the success of `step`.
    pub(crate) fn finish_step(&mut self, run: &Run, step: Step) {
        match step {
            // A `carry` notes when the clone takes uploads again. That of an earlier release has only started its Nexus.
            Step::Carry if run.kind.is_return() => self.local.stopped = None,
            Step::Unfence if run.noted(step, &note::LEFT_RESTRICTED) == Some(true) => {}
            Step::Restore | Step::Discard if self.leftover_for(&run.id).is_some() => self.close_clone(),
            Step::Flatten => self.close_clone(),
            Step::Clear => self.local = AtSite::default(),
            Step::Promote => self.local.demoted = None,
            Step::Deploy if !run.kind.swaps_roles() => self.local.close_restrictions(),
            Step::Home if !run.kind.swaps_roles() => self.close_by_writes(Site::Remote),
            _ => self.finish_undo(run, step),
        }
    }

    /// Applies an undo step that is done, or that an operator has skipped.
    pub(crate) fn finish_undo(&mut self, run: &Run, step: Step) {
        let has_clone = |clone: &OwnClone| clone.made_by == run.id || run.kind.continues_on_clone();
        if step == Step::Discard && self.local.clone.as_ref().is_some_and(has_clone) {
            return self.close_clone();
        }
        let has_restored = step == Step::StartUp && run.is_done(Step::Overwrite);
        match self.resumed_by(run.kind, &run.id, step) {
            // A skipped `carry` has copied no uploads, and says nothing about the clone.
            Some(_) if step == Step::Carry => {}
            Some(site) if step == Step::Unfence => self.at_mut(site).close_restrictions(),
            Some(site) => self.close_by_writes(site),
            None if has_restored => self.close_by_writes(Site::Remote),
            None => {}
        }
    }

    /// Applies evidence that Nexus at `site` takes writes, or an operator's word that it is the operator's own business.
    pub(crate) fn close_by_writes(&mut self, site: Site) {
        let at = self.at_mut(site);
        *at = AtSite { clone: at.clone.take(), ..AtSite::default() };
    }

    /// Applies a reading of the PVC at this site.
    pub(crate) fn read_volume(&mut self, volume: &VolumeState) {
        let (Some(found), Some(known)) = (volume.served_clone(), &self.local.clone) else { return };
        let is_same = found.run == known.made_by;
        match known.state {
            CloneState::Prepared if is_same && found.usage == CloneUsage::Served => {
                self.set_clone_state(CloneState::Released);
            }
            // The journal is older than the clone that serves.
            CloneState::Released if !is_same => self.local.clone = None,
            CloneState::Prepared | CloneState::Released | CloneState::Retired => {}
        }
    }

    /// Users work at this site, by the route or by `declare`. No run may remove its clone any more.
    pub(crate) fn keep_clone(&mut self, volume: &VolumeState) {
        self.set_clone_state(CloneState::Released);
        self.read_volume(volume);
    }

    /// An operator has declared the other site active beside the clone of the run `made_by`.
    pub(crate) fn set_clone_aside(&mut self, made_by: &RunId) {
        match &mut self.local.clone {
            Some(clone) if clone.made_by == *made_by => clone.state = CloneState::Retired,
            other => *other = Some(OwnClone::of_run(made_by.clone(), CloneState::Retired)),
        }
    }

    pub(crate) fn set_clone_state(&mut self, state: CloneState) {
        self.local.clone.iter_mut().for_each(|clone| clone.state = state);
    }

    /// The Nexus of a clone goes with it, or takes writes if the clone has become an ordinary volume.
    fn close_clone(&mut self) {
        self.local.clone = None;
        self.local.close_restrictions();
    }
}

impl AtSite {
    fn close_restrictions(&mut self) {
        (self.read_only, self.stopped) = (None, None);
    }
}

/// The site whose writes `step` stops in a run of this kind, and why. The steps that remove a Nexus for good leave nothing to undo.
fn restricted_by(kind: RunKind, step: Step) -> Option<(Site, StopPurpose)> {
    Some(match step {
        Step::Fence if kind.is_switchover() => (Site::Remote, StopPurpose::Switchover),
        Step::Fence => (Site::Remote, StopPurpose::Fence),
        Step::Stop => (source_of(kind), StopPurpose::SwapRoles),
        Step::ShutDown => (Site::Remote, StopPurpose::Restore),
        Step::HandOver => (Site::Local, StopPurpose::HandOver),
        Step::Carry | Step::Preserve | Step::Refence if kind.is_return() => (Site::Remote, StopPurpose::Overwrite),
        _ => return None,
    })
}
