//! What the daemon has done to each site and has not undone yet: a stop, a read-only mode, a clone, a demotion.
//!
//! An entry belongs to the site, and not to the run that opened it. The note that a step journals before its effect opens the entry,
//! so an entry means "may have happened". Only its undo, a later reading of the site, or `declare` closes it. `outstanding/fold.rs` has
//! those rules. Start reading at [`Outstanding`].

mod fold;

use serde::{Deserialize, Serialize};

use super::kind::RunKind;
use super::names::{ImageName, RunId};
use super::note::{self, Notes};
use super::reading::Site;
use super::step::Step;

/// The prefix of the names of a clone's objects. The name of its run follows.
pub const CLONE_PREFIX: &str = "understudy-";

/// What the daemon has left at both sites.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize, schemars::JsonSchema)]
pub struct Outstanding {
    /// At the daemon's own site.
    #[serde(default, skip_serializing_if = "AtSite::is_empty")]
    pub local: AtSite,
    /// At the other site.
    #[serde(default, skip_serializing_if = "AtSite::is_empty")]
    pub remote: AtSite,
}

/// What the daemon has left at one site.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize, schemars::JsonSchema)]
pub struct AtSite {
    /// It has made Nexus read-only.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub read_only: Option<Restriction>,
    /// It has deleted the resource of Nexus, and has kept a copy of it. The read-only mode survives that.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub stopped: Option<Restriction>,
    /// It has made a clone.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub clone: Option<OwnClone>,
    /// It has demoted images.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub demoted: Option<Demoted>,
    /// A restore has written to the image, and Nexus was not started on it since.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub restored: Option<RestoredData>,
}

/// Who has stopped the writes of a Nexus, and why.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, schemars::JsonSchema)]
pub struct Restriction {
    /// The run. A fence keeps its copy of the resource in the folder of this run.
    pub by: RunId,
    /// Why.
    pub purpose: StopPurpose,
}

/// Why the daemon has stopped the writes of a Nexus.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, schemars::JsonSchema)]
#[serde(rename_all = "snake_case")]
pub enum StopPurpose {
    /// The fence of a failover, or the standing fence after it.
    Fence,
    /// The fence of a switchover to a clone. That Nexus worked until then.
    Switchover,
    /// A planned move in which the images of both sites swap their roles.
    SwapRoles,
    /// A restore to a recovery point.
    Restore,
    /// A return, for the last copy from its clone.
    HandOver,
    /// A return, to overwrite the image of the old site.
    Overwrite,
}

/// A clone at the daemon's own site. The full copies of a drill count as a clone.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, schemars::JsonSchema)]
pub struct OwnClone {
    /// The run whose name its objects carry.
    pub made_by: RunId,
    /// Whether a later run may remove it.
    pub state: CloneState,
    /// The name of its objects; none if only the run is known.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub name: Option<String>,
    /// Its image, if its volume is static.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub image: Option<ImageName>,
    /// Its provisioned volume, as JSON that only the steps read.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub volume: Option<String>,
    /// The images of the PVCs after the first, as JSON that only the steps read.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub more_images: Option<String>,
    /// The snapshot that it was made from.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub point: Option<String>,
    /// Whether that snapshot was chosen in place of the newest recovery point.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_point_chosen: bool,
    /// The version of the exported objects that its Nexus was started from.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub exports: Option<String>,
}

/// Whether a later run may remove a clone. That run still reads the site before it deletes anything (X9).
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, schemars::JsonSchema)]
#[serde(rename_all = "snake_case")]
pub enum CloneState {
    /// It was never released to users, so the next run that needs its names removes it.
    Prepared,
    /// It may have uploads of users. Only a return, a `stay` or `declare` ends this state (X8).
    Released,
    /// Users have left it. The next run removes its objects, and keeps its image.
    Retired,
}

/// Images that the daemon has demoted.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, schemars::JsonSchema)]
pub struct Demoted {
    /// The run.
    pub by: RunId,
    /// The images, as far as that run had read them.
    pub images: Vec<ImageName>,
    /// How the demotion can be undone.
    pub undo: DemotionUndo,
    /// The run that may have given newer data to the other site since. No later run may promote the images then (S7).
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub superseded_by: Option<RunId>,
}

/// How the daemon can make demoted images primary again.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, schemars::JsonSchema)]
#[serde(rename_all = "snake_case")]
pub enum DemotionUndo {
    /// It promotes them. Their copies were not promoted.
    Promote,
    /// It demotes their copies first, which the same move has promoted.
    SwapBack,
    /// It must not: a fence has demoted them (S7).
    Never,
}

/// What the start of Nexus must know of a restore that has written to the image.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize, schemars::JsonSchema)]
pub struct RestoredData {
    /// The recovery point.
    pub point: Option<String>,
    /// Whether the image was found equal to that point.
    pub is_complete: bool,
    /// Whether the trial of the point has found tasks that may delete files.
    pub has_tasks: bool,
    /// Whether those tasks were dealt with.
    pub are_tasks_suspended: bool,
    /// The version of Nexus that the trial has started, as JSON that only the steps read.
    pub tried_version: Option<String>,
}

impl Outstanding {
    /// Whether the daemon has left nothing at either site.
    pub fn is_empty(&self) -> bool {
        *self == Self::default()
    }

    /// What it has left at `site`.
    pub fn at(&self, site: Site) -> &AtSite {
        match site {
            Site::Local => &self.local,
            Site::Remote => &self.remote,
        }
    }

    fn at_mut(&mut self, site: Site) -> &mut AtSite {
        match site {
            Site::Local => &mut self.local,
            Site::Remote => &mut self.remote,
        }
    }

    /// The clone that a run may remove to get its names, unless that run has made it.
    pub fn removable_clone(&self) -> Option<&OwnClone> {
        self.local.clone.as_ref().filter(|clone| clone.state != CloneState::Released)
    }

    /// The clone of an earlier run that `run` must remove before it creates anything.
    pub fn leftover_for(&self, run: &RunId) -> Option<&OwnClone> {
        self.removable_clone().filter(|clone| clone.made_by != *run)
    }

    /// Whether a return has stopped uploads to the clone at this site.
    pub fn is_clone_restricted(&self) -> bool {
        self.local.restrictions().any(|one| one.purpose == StopPurpose::HandOver)
    }

    /// The site at which `step` of this run lets Nexus take writes again; none if the step has nothing to undo.
    ///
    /// The step asks this before it acts, and the fold when it is done, so the two cannot disagree. A cancelled run undoes only what
    /// it has done itself. A restart undoes the rest, after a reading has shown that this makes no second writer (X9).
    pub fn resumed_by(&self, kind: RunKind, run: &RunId, step: Step) -> Option<Site> {
        let is_ours = |by: &RunId| kind == RunKind::Restart || by == run;
        let has = |site, purposes: &[StopPurpose]| {
            self.at(site).restrictions().any(|one| purposes.contains(&one.purpose) && is_ours(&one.by))
        };
        let (site, has_work) = match step {
            Step::Carry | Step::Flatten | Step::Unfence if kind.continues_on_clone() => {
                (Site::Local, self.is_clone_restricted())
            }
            Step::Unfence => (Site::Remote, has(Site::Remote, &[StopPurpose::Fence, StopPurpose::Switchover])),
            Step::RollBack => {
                let site = source_of(kind);
                (site, has(site, &[StopPurpose::SwapRoles]) || self.demotion_to_undo(kind, run).is_some())
            }
            Step::StartUp => (Site::Remote, has(Site::Remote, &[StopPurpose::Restore])),
            _ => return None,
        };
        has_work.then_some(site)
    }

    /// How the step `roll-back` of this run makes the images of its source site primary again; none if it must leave them alone.
    pub fn demotion_to_undo(&self, kind: RunKind, run: &RunId) -> Option<DemotionUndo> {
        let demoted = self.at(source_of(kind)).demoted.as_ref()?;
        // A move that is cancelled at its route switch still knows that no user has reached its destination.
        let is_ours = demoted.by == *run || kind == RunKind::Restart && demoted.superseded_by.is_none();
        (is_ours && demoted.undo != DemotionUndo::Never).then_some(demoted.undo)
    }
}

/// The site that a run of this kind takes the service from.
fn source_of(kind: RunKind) -> Site {
    if kind.is_return() { Site::Local } else { Site::Remote }
}

impl Demoted {
    /// Whether a restart would undo it in this way.
    pub(crate) fn awaits(&self, undo: DemotionUndo) -> bool {
        self.undo == undo && self.superseded_by.is_none()
    }
}

impl AtSite {
    /// Whether the daemon has left nothing here.
    pub fn is_empty(&self) -> bool {
        *self == Self::default()
    }

    /// The read-only mode and the stop, whichever there is.
    pub fn restrictions(&self) -> impl Iterator<Item = &Restriction> {
        self.read_only.iter().chain(&self.stopped)
    }

    /// Whether something other than a clone is outstanding: all that a Nexus which takes writes disproves.
    pub fn hinders_writes(&self) -> bool {
        self.restrictions().next().is_some() || self.demoted.is_some() || self.restored.is_some()
    }
}

impl OwnClone {
    /// A clone of which only the run is known.
    pub fn of_run(made_by: RunId, state: CloneState) -> Self {
        Self {
            made_by,
            state,
            name: None,
            image: None,
            volume: None,
            more_images: None,
            point: None,
            is_point_chosen: false,
            exports: None,
        }
    }

    /// The clone that `step` has noted. The step `clone` makes one; `survey` and `flatten` find one that serves users.
    pub fn noted(notes: Notes<'_>, step: Step) -> Option<Self> {
        let text = |note| notes.text_of(step, &note);
        let image = text(note::CLONE_IMAGE);
        // Earlier releases noted the image and the run, or the image alone.
        let name = text(note::CLONE_NAME).or_else(|| Some(image.as_ref()?.rsplit('/').next()?.to_owned()));
        let made_by = text(note::MADE_BY).or_else(|| Some(name.as_ref()?.strip_prefix(CLONE_PREFIX)?.to_owned()))?;
        Some(Self {
            made_by: made_by.into(),
            state: if step == Step::Clone { CloneState::Prepared } else { CloneState::Released },
            name,
            image: image.map(Into::into),
            volume: text(note::CLONE_VOLUME),
            more_images: text(note::MORE_IMAGES),
            point: text(note::POINT),
            is_point_chosen: notes.has(step, &note::SNAPSHOT),
            exports: notes.get(step, &note::EXPORTS).ok().flatten().map(|(_, version)| version),
        })
    }
}

impl RestoredData {
    /// What a restore with these notes has done so far.
    pub fn noted(notes: Notes<'_>) -> Self {
        Self {
            point: notes.text_of(Step::Clone, &note::SNAPSHOT),
            is_complete: notes.has(Step::Overwrite, &note::EQUAL),
            has_tasks: notes.has(Step::Check, &note::HAS_TASKS),
            are_tasks_suspended: notes.has(Step::StartUp, &note::SUSPENDED),
            tried_version: notes.text_of(Step::Start, &note::TRIED_VERSION),
        }
    }
}
