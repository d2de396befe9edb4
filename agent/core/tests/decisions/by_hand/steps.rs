//! What each step does to the model of the sites. It asks the core's guards as the real step does; the rehearsals test that
//! the real step asks them.

use understudy_core::Failure::{Permanent, Transient};
use understudy_core::note::{KEEP_IMAGE, LEFTOVER};
use understudy_core::*;

use super::sites::{CloneState, Nexus, Sites};

type Outcome = Result<(), Failure>;

/// The key of the note that names the run which has made the clone.
pub const MAKER: &str = "run";

fn require(condition: bool, failure: Failure) -> Outcome {
    if condition { Ok(()) } else { Err(failure) }
}

impl Sites {
    pub fn perform(&mut self, input: &StepInput) -> Outcome {
        if input.kind.is_return() { self.perform_in_return(input) } else { self.perform_on_clone(input) }
    }

    /// Returns whether the old site has confirmed it.
    pub fn fence(&mut self) -> bool {
        if self.is_reachable && self.nexus == Nexus::Writable {
            self.nexus = Nexus::ReadOnly;
        }
        self.is_reachable
    }

    pub fn take_point(&mut self) -> Outcome {
        require(self.is_reachable, Transient)?;
        require(!self.reading().remote.volume.is_unprotected(), Permanent)?;
        self.point = self.image.clone();
        Ok(())
    }

    fn perform_on_clone(&mut self, input: &StepInput) -> Outcome {
        if input.kind == RunKind::Switchover && matches!(input.step, Step::Check | Step::Release | Step::Route(_)) {
            require(self.writes(Site::Remote) != Writes::Accepted, Permanent)?;
        }
        match input.step {
            Step::Clone => {
                self.remove_leftover(input)?;
                let new = CloneState {
                    run: input.run.clone(),
                    uploads: self.point.clone(),
                    mark: Some(ImageMark::Prepared),
                    is_isolated: true,
                    nexus: Nexus::Stopped,
                    frozen_by: None,
                };
                self.clone.get_or_insert(new);
                require(self.clone_of(&input.run)?.usage() != CloneUsage::Served, Transient)?;
            }
            Step::Start => {
                let clone = self.clone_of(&input.run)?;
                require(clone.usage() != CloneUsage::Served, Transient)?;
                clone.set_mode(Nexus::ReadOnly);
            }
            Step::Check => require(self.clone_of(&input.run)?.nexus != Nexus::Stopped, Permanent)?,
            Step::Fence => drop(self.fence()),
            Step::LastPoint => self.take_point()?,
            Step::Release => {
                let clone = self.clone_of(&input.run)?;
                clone.mark = Some(ImageMark::Released);
                clone.is_isolated = false;
                clone.set_mode(Nexus::Writable);
            }
            Step::Verify => require(self.writes(Site::Local) == Writes::Accepted, Transient)?,
            Step::Route(_) => self.switch_route(Site::Local)?,
            Step::Unfence if self.is_reachable && self.nexus == Nexus::ReadOnly => self.nexus = Nexus::Writable,
            Step::Discard => {
                self.remove_leftover(input)?;
                self.remove_preparation(&input.run)?;
            }
            _ => {}
        }
        Ok(())
    }

    fn perform_in_return(&mut self, input: &StepInput) -> Outcome {
        let routed = if input.notes.contains_key("survey/route-ignored") { Routed::Here } else { self.routed() };
        let surveyed = RunId::from(input.notes.get(&format!("survey/{MAKER}")).cloned().unwrap_or_default());
        if matches!(input.step, Step::Survey | Step::Carry | Step::Preserve | Step::CopyBack | Step::HandOver) {
            require(routed.spares_the_other_site() && self.is_reachable && self.moved.is_none(), Permanent)?;
            if input.step != Step::Survey {
                self.clone_of(&surveyed)?;
            }
        }
        match input.step {
            Step::Survey => require(self.writes(Site::Local) == Writes::Accepted, Permanent)?,
            Step::Carry => drop(self.fence()),
            Step::Preserve => {
                self.nexus = Nexus::Stopped;
                self.kept.extend(&self.image);
                self.overwritten.get_or_insert(self.image.clone());
            }
            Step::CopyBack => self.copy_back(&surveyed)?,
            Step::HandOver => {
                let clone = self.clone_of(&surveyed)?;
                require(clone.nexus != Nexus::Stopped, Transient)?;
                clone.nexus = Nexus::ReadOnly;
                clone.frozen_by = Some(input.run.clone());
                self.copy_back(&surveyed)?;
                self.overwritten = None;
            }
            Step::Home => {
                require(self.is_reachable && self.overwritten.is_none(), Permanent)?;
                self.nexus = Nexus::Writable;
            }
            Step::Replicate => self.take_point()?,
            Step::Verify => require(self.writes(Site::Remote) == Writes::Accepted, Transient)?,
            Step::Route(_) => {
                require(self.clone_of(&surveyed)?.frozen_by.as_ref() == Some(&input.run), Permanent)?;
                self.switch_route(Site::Remote)?;
            }
            Step::Discard => self.retire(&surveyed)?,
            Step::Refence if routed.spares_the_other_site() && self.clone_of(&surveyed).is_ok() => drop(self.fence()),
            Step::Unfence if routed != Routed::There => {
                self.clone
                    .iter_mut()
                    .filter(|clone| clone.frozen_by.is_some())
                    .for_each(|clone| clone.set_mode(Nexus::Writable));
            }
            _ => {}
        }
        Ok(())
    }

    fn clone_of(&mut self, run: &RunId) -> Result<&mut CloneState, Failure> {
        self.clone.as_mut().filter(|clone| clone.run == *run).ok_or(Permanent)
    }

    fn switch_route(&mut self, to: Site) -> Outcome {
        require(self.is_name_server_up, Transient)?;
        self.route = to;
        Ok(())
    }

    fn copy_back(&mut self, surveyed: &RunId) -> Outcome {
        require(self.overwritten.is_some(), Permanent)?;
        self.image = self.clone_of(surveyed)?.uploads.clone();
        Ok(())
    }

    fn remove_leftover(&mut self, input: &StepInput) -> Outcome {
        let note = |key: &str| input.notes.get(&format!("{LEFTOVER}{key}")).map(|value| RunId::from(value.as_str()));
        match (note(&format!("survey/{MAKER}")), note("clone/run")) {
            (Some(run), _) => self.retire(&run),
            (None, Some(run)) if note(KEEP_IMAGE).is_some() => self.retire(&run),
            (None, Some(run)) => self.remove_preparation(&run),
            (None, None) => Ok(()),
        }
    }

    /// Deletes the clone of `run` with its image.
    fn remove_preparation(&mut self, run: &RunId) -> Outcome {
        let Ok(clone) = self.clone_of(run) else { return Ok(()) };
        require(clone.usage() == CloneUsage::Prepared, Transient)?;
        self.clone = None;
        Ok(())
    }

    /// Deletes Nexus on the clone of `run`. The image is kept, or goes to the trash.
    fn retire(&mut self, run: &RunId) -> Outcome {
        let Some(clone) = self.clone.as_ref().filter(|clone| clone.run == *run) else { return Ok(()) };
        let nexus = (clone.nexus != Nexus::Stopped).then(|| self.writes(Site::Local));
        require(self.routed().has_left_the_clone(nexus) || clone.usage() == CloneUsage::Prepared, Transient)?;
        self.kept.extend(self.clone.take().into_iter().flat_map(|clone| clone.uploads));
        Ok(())
    }
}
