//! Converts the state that releases up to 0.4.0 have stored in snapshots and Secrets. They had no [`Outstanding`], but copied notes from
//! run to run. Their records need no conversion: the fold reads them as they are. Start reading at [`OlderNotes::outstanding`].

use std::collections::BTreeMap;

use serde::Deserialize;

use super::texts::has_left_restricted;
use crate::model::actor::Actor;
use crate::model::names::RunId;
use crate::model::note::{self, Notes};
use crate::model::outstanding::{
    AtSite, CloneState, Demoted, DemotionUndo, Outstanding, OwnClone, RestoredData, Restriction, StopPurpose,
};
use crate::model::role::Role;
use crate::model::run::{Run, StepStatus};
use crate::model::step::Step;

/// The prefix with which a run inherited the notes of a clone that was left over, and of a Nexus that a return had stopped.
const LEFTOVER: &str = "leftover/";

/// The maps of notes that an earlier release kept between runs, by `STEP/KEY`.
#[derive(Deserialize)]
pub(crate) struct OlderNotes {
    /// Of a run that ended without removing its clone.
    #[serde(default)]
    leftover: BTreeMap<String, String>,
    /// Of a run that ended while Nexus at the active site was stopped or read-only.
    #[serde(default)]
    stopped: BTreeMap<String, String>,
}

impl OlderNotes {
    /// What is outstanding in a state with these maps.
    ///
    /// - `fence_notes`: the notes of all fences since the other site was last up.
    pub(crate) fn outstanding(
        &self,
        role: &Role,
        run: Option<&Run>,
        fence_notes: &BTreeMap<String, String>,
    ) -> Outstanding {
        let mut outstanding = Outstanding::default();
        outstanding.local.clone = self.leftover_clone();
        let Some(run) = run else { return outstanding };
        let between_runs = self.stopped_site(run);
        outstanding.remote = between_runs.clone();
        if matches!(role, Role::Moving { .. }) && outstanding.remote.is_empty() {
            outstanding.remote = fenced_site(Notes::of(fence_notes), &run.id);
        }
        if run.kind.continues_on_clone() {
            add_inherited(&mut outstanding, run);
        }
        self.replay_steps(&mut outstanding, run);
        if *role != Role::AtRemote {
            if run.has_ended() && *role == Role::AtLocal {
                outstanding.set_clone_state(CloneState::Released);
            }
        } else if run.has_ended() {
            // The maps include the readings and declarations since the end of the run, and its notes do not.
            outstanding.remote = between_runs;
            outstanding.set_clone_state(CloneState::Released);
            outstanding.local.clone = self.leftover_clone().or(outstanding.local.clone);
        } else if run.kind.is_return() && run.is_past_no_return() {
            outstanding.set_clone_state(CloneState::Retired);
        }
        outstanding
    }

    /// The clone of an earlier run that `run` has removed.
    pub(crate) fn removed_clone(&self, run: &Run) -> Option<RunId> {
        let made_by = run.notes.get(&format!("{LEFTOVER}{}", note::MADE_BY.key_of(Step::Clone)))?;
        let has_own_clone = run.noted(Step::Clone, &note::MADE_BY).is_some_and(|maker| maker == run.id.as_str());
        (self.leftover.is_empty() || has_own_clone).then(|| made_by.as_str().into())
    }

    fn leftover_clone(&self) -> Option<OwnClone> {
        let notes = Notes::of(&self.leftover);
        let (made, surveyed) = (OwnClone::noted(notes, Step::Clone), OwnClone::noted(notes, Step::Survey));
        let is_retired = surveyed.is_some() || self.leftover.contains_key("keep-image");
        let state = if is_retired { CloneState::Retired } else { CloneState::Prepared };
        let clone = made.filter(|made| surveyed.as_ref().is_none_or(|found| found.made_by == made.made_by));
        clone.or(surveyed).map(|clone| OwnClone { state, ..clone })
    }

    /// The maps name only the run of a fence. An undo step of the open run must not take the other entries for its own.
    fn stopped_site(&self, last: &Run) -> AtSite {
        let notes = Notes::of(&self.stopped);
        let unknown = || if last.has_ended() { last.id.clone() } else { RunId::from("unknown") };
        let by = self.stopped.get("fence/stopped-by").map_or_else(unknown, |run| run.as_str().into());
        let mut site = fenced_site(notes, &by);
        let restriction = |purpose| Some(Restriction { by: unknown(), purpose });
        if notes.has(Step::Stop, &note::BEGUN) {
            site.stopped = restriction(StopPurpose::SwapRoles);
        }
        if notes.has(Step::Demote, &note::BEGUN) {
            let is_promoted = notes.has(Step::CleanPromote, &note::BEGUN);
            let undo = if is_promoted { DemotionUndo::SwapBack } else { DemotionUndo::Promote };
            let images = last.evidence.points.iter().map(|point| point.image.clone()).collect();
            site.demoted = Some(Demoted { by: unknown(), images, undo, superseded_by: None });
        }
        if notes.has(Step::ShutDown, &note::DELETED) {
            site.stopped = restriction(StopPurpose::Restore);
            site.restored = Some(RestoredData::noted(notes));
        }
        site
    }

    /// Applies what the steps of the last run have done, in their order.
    fn replay_steps(&self, outstanding: &mut Outstanding, run: &Run) {
        for entry in run.steps.iter().filter(|entry| entry.began.is_some()) {
            let step = entry.step;
            outstanding.begin_step(run, step);
            let prefix = format!("{step}/");
            for (name, value) in &run.notes {
                let is_inherited = !run.has_ended() && self.stopped.get(name) == Some(value) && step == Step::Fence;
                if let Some(key) = name.strip_prefix(&prefix).filter(|_| !is_inherited) {
                    outstanding.open_by_note(run, step, key);
                }
            }
            match &entry.status {
                StepStatus::Done { detail, .. } if has_left_restricted(detail) => {}
                StepStatus::Done { .. } => outstanding.finish_step(run, step),
                StepStatus::Skipped { by, .. } if *by != Actor::Daemon => outstanding.finish_undo(run, step),
                _ => {}
            }
        }
    }
}

fn fenced_site(notes: Notes<'_>, by: &RunId) -> AtSite {
    let is_graceful = notes.has(Step::Fence, &note::GRACE);
    let purpose = if is_graceful { StopPurpose::Switchover } else { StopPurpose::Fence };
    let restriction = |note| notes.has(Step::Fence, note).then(|| Restriction { by: by.clone(), purpose });
    AtSite { read_only: restriction(&note::FROZEN), stopped: restriction(&note::DELETED), ..AtSite::default() }
}

/// A return and a `stay` inherited the notes of the takeover, and those of an earlier hand-over.
fn add_inherited(outstanding: &mut Outstanding, run: &Run) {
    let notes = Notes::of(&run.notes);
    if let Some(clone) = OwnClone::noted(notes, Step::Clone) {
        outstanding.remote = fenced_site(notes, &clone.made_by);
        outstanding.local.clone = Some(OwnClone { state: CloneState::Released, ..clone });
    }
    let restriction = Restriction { by: run.id.clone(), purpose: StopPurpose::HandOver };
    let is_stopped = run.notes.contains_key(&format!("{LEFTOVER}{}", note::STOPPED.key_of(Step::HandOver)));
    outstanding.local.stopped = is_stopped.then(|| restriction.clone());
    outstanding.local.read_only = notes.has(Step::HandOver, &note::FROZEN).then_some(restriction);
}
