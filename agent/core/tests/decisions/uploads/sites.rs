//! Which uploads each image, clone and snapshot holds, and what each step does to them.

use std::collections::BTreeSet;

use understudy_core::note::{LEFT_BY, LEFTOVER};
use understudy_core::*;

use crate::common::*;

/// Uploads, each identified by the time of its acknowledgement.
type Uploads = BTreeSet<i64>;

/// A part of a return that is left out, to show that the checks can fail.
#[derive(Debug, Clone, Copy, PartialEq)]
pub enum Omitted {
    LastPass,
    KeptSnapshot,
    NewPoint,
}

#[derive(Debug, Clone, Copy, PartialEq)]
enum Nexus {
    Writable,
    ReadOnly,
    Stopped,
}

/// The volume of Nexus at the standby site.
struct Volume {
    uploads: Uploads,
    nexus: Nexus,
    /// A clone that `discard` removes, or else a promoted or flattened image.
    is_clone: bool,
    /// The run that made it.
    run: RunId,
    has_served: bool,
}

pub struct Sites {
    pub old_is_up: bool,
    omitted: Option<Omitted>,
    /// The image of the old site; none while it is partly overwritten.
    image: Option<Uploads>,
    nexus: Nexus,
    /// Its copy at the standby site.
    copy: Option<Uploads>,
    /// The newest recovery point that is complete there, and one that is on its way.
    point: Option<(RecoveryPoint, Uploads)>,
    coming: Option<(RecoveryPoint, Uploads)>,
    kept: Uploads,
    volume: Option<Volume>,
    route: Site,
    acknowledged: Uploads,
    /// The uploads within a loss that a failover has declared.
    excused: Uploads,
}

impl Sites {
    pub fn new(omitted: Option<Omitted>) -> Self {
        let none = Uploads::new;
        Self {
            old_is_up: true,
            omitted,
            image: Some(none()),
            nexus: Nexus::Writable,
            copy: Some(none()),
            point: None,
            coming: None,
            kept: none(),
            volume: None,
            route: Site::Remote,
            acknowledged: none(),
            excused: none(),
        }
    }

    /// A user uploads to the site that the route points to, and rbd-mirror copies the image as it is.
    pub fn upload(&mut self, now_ms: i64, standby_is_up: bool) {
        let taken_by = match (self.route, &mut self.volume) {
            (Site::Remote, _) if self.old_is_up && self.nexus == Nexus::Writable => self.image.as_mut(),
            (Site::Local, Some(volume)) if standby_is_up && volume.nexus == Nexus::Writable => {
                Some(&mut volume.uploads)
            }
            _ => None,
        };
        if let Some(uploads) = taken_by {
            uploads.insert(now_ms);
            self.acknowledged.insert(now_ms);
        }
        if self.old_is_up && standby_is_up {
            self.copy.clone_from(&self.image);
        }
    }

    /// What the probes see.
    pub fn show(&self, world: &mut World) {
        let serves = |nexus| if nexus == Nexus::Stopped { DOWN } else { Reading::Up };
        world.sees = if self.old_is_up { Sees { web: serves(self.nexus), ..ALIVE } } else { DEAD };
        world.standby = self.volume.as_ref().map_or(DOWN, |volume| serves(volume.nexus));
        world.point = self.point.as_ref().map(|(point, _)| *point);
    }

    pub fn take_point(&mut self, point: RecoveryPoint) -> Result<(), String> {
        let image = self.image.clone().filter(|_| self.old_is_up && self.nexus != Nexus::Stopped);
        self.point = Some((point, image.ok_or("no pod runs")?));
        Ok(())
    }

    pub fn check(&self) -> Result<(), String> {
        let here = self.volume.as_ref().map(|volume| &volume.uploads);
        let is_in = |uploads: Option<&Uploads>, upload: &i64| uploads.is_some_and(|uploads| uploads.contains(upload));
        let is_nowhere =
            |upload: &&i64| ![self.image.as_ref(), here, Some(&self.kept)].into_iter().any(|one| is_in(one, upload));
        if let Some(upload) = self.acknowledged.iter().find(is_nowhere) {
            return Err(format!("upload {upload} is nowhere"));
        }
        let served = match self.route {
            Site::Remote if self.nexus == Nexus::Stopped => return Ok(()),
            Site::Remote => self.image.as_ref(),
            Site::Local => here,
        };
        let missing = self.acknowledged.difference(&self.excused).find(|upload| !is_in(served, upload));
        missing.map_or(Ok(()), |upload| {
            Err(format!("upload {upload} is not served at {:?}, and no loss was named", self.route))
        })
    }

    /// Carries out a step. False = it fails for now.
    pub fn run(&mut self, run: &Run, step: Step, now_ms: i64) -> Result<bool, String> {
        let is_return = run.kind.is_return();
        let needs_old_site = match step {
            Step::Fence | Step::LastPoint | Step::CatchUp | Step::Stop | Step::Demote | Step::RollBack => true,
            Step::Survey
            | Step::Carry
            | Step::Preserve
            | Step::CopyBack
            | Step::HandOver
            | Step::Home
            | Step::Replicate => true,
            Step::Unfence => !is_return,
            Step::Verify | Step::RouteCheck | Step::CleanPromote => is_return,
            _ => false,
        };
        if needs_old_site && !self.old_is_up {
            return Ok(false);
        }
        if matches!(step, Step::Clone | Step::Restore | Step::Discard)
            && let Some(left_by) = run.notes.get(&format!("{LEFTOVER}{LEFT_BY}"))
        {
            let removed = self.volume.take_if(|volume| volume.run.as_str() == left_by);
            let is_kept = Notes::of(&run.notes).leftover().keeps_image();
            self.kept.extend(removed.filter(|_| is_kept).into_iter().flat_map(|volume| volume.uploads));
        }
        match run.kind {
            RunKind::Return => Ok(self.returns(run, step, now_ms)),
            kind if kind.swaps_roles() => Ok(self.swaps(run, step)),
            _ => self.takes_over(run, step, now_ms),
        }
    }

    fn takes_over(&mut self, run: &Run, step: Step, now_ms: i64) -> Result<bool, String> {
        let volume = |uploads, is_clone| Volume {
            uploads,
            nexus: Nexus::Stopped,
            is_clone,
            run: run.id.clone(),
            has_served: false,
        };
        match step {
            Step::Fence if self.nexus == Nexus::Writable => self.nexus = Nexus::ReadOnly,
            Step::Unfence if self.nexus == Nexus::ReadOnly => self.nexus = Nexus::Writable,
            Step::LastPoint => return Ok(self.take_point(RecoveryPoint { taken_ms: now_ms }).is_ok()),
            Step::Clone | Step::Restore if self.volume.as_ref().is_some_and(|volume| volume.run != run.id) => {
                return Ok(false);
            }
            Step::Clone => {
                let Some((_, uploads)) = self.point.clone() else { return Ok(false) };
                self.volume = Some(volume(uploads, true));
            }
            Step::Promote => {
                self.volume = Some(volume(self.copy.clone().ok_or("a partly overwritten copy was promoted")?, false))
            }
            Step::Release | Step::Deploy => self.serve(),
            Step::Route(_) => self.take_over(run, now_ms)?,
            Step::Flatten => match &mut self.volume {
                Some(volume) if volume.has_served => volume.is_clone = false,
                _ => return Ok(false),
            },
            Step::Discard => drop(self.volume.take_if(|volume| volume.run == run.id)),
            _ => {}
        }
        Ok(true)
    }

    /// The uploads that the new site lacks must be within the loss that the run has declared.
    fn take_over(&mut self, run: &Run, now_ms: i64) -> Result<(), String> {
        let here = self.volume.as_ref().map(|volume| volume.uploads.clone()).unwrap_or_default();
        let lost: Uploads =
            self.acknowledged.difference(&here).filter(|one| !self.excused.contains(one)).copied().collect();
        // An old site that is back before the route is switched takes more. Its fence was not confirmed, and that was accepted.
        let named_at = run
            .steps
            .iter()
            .filter(|entry| entry.step.is_recheck())
            .filter_map(|entry| entry.began)
            .map(|at| at.wall_ms)
            .min();
        let age = lost.first().map_or(0, |oldest| named_at.unwrap_or(now_ms) - oldest);
        match run.bound {
            _ if run.kind.is_switchover() && !lost.is_empty() => return Err(format!("a switchover loses {lost:?}")),
            Some(LossBound::AtMost(named)) if age > signed(named) => {
                return Err(format!("{age} ms are lost, {named} were named"));
            }
            _ => {}
        }
        self.excused.extend(lost);
        self.route = Site::Local;
        Ok(())
    }

    fn returns(&mut self, run: &Run, step: Step, now_ms: i64) -> bool {
        let Some(clone) = self.volume.as_mut().filter(|volume| volume.is_clone && volume.has_served) else {
            return matches!(step, Step::Discard | Step::Refence | Step::Report);
        };
        match step {
            Step::Carry if self.nexus != Nexus::Stopped => {
                self.nexus = Nexus::ReadOnly;
                // Some formats cannot be copied.
                let is_copied = |upload: &&i64| *upload % 2000 == 0 || !self.excused.contains(upload);
                clone.uploads.extend(self.image.iter().flatten().filter(is_copied));
            }
            Step::Preserve => {
                self.nexus = Nexus::Stopped;
                self.kept.extend(self.image.iter().flatten().filter(|_| self.omitted != Some(Omitted::KeptSnapshot)));
            }
            Step::CopyBack => {
                self.point = Some((RecoveryPoint { taken_ms: now_ms }, clone.uploads.clone()));
                self.image = Some(clone.uploads.clone()).filter(|_| self.omitted == Some(Omitted::LastPass))
            }
            Step::HandOver => {
                clone.nexus = Nexus::ReadOnly;
                let image = self
                    .image
                    .take()
                    .filter(|_| self.omitted == Some(Omitted::LastPass))
                    .unwrap_or(clone.uploads.clone());
                (self.coming, self.image) = (Some((RecoveryPoint { taken_ms: now_ms }, image.clone())), Some(image));
            }
            Step::Home => self.nexus = Nexus::Writable,
            Step::Replicate if self.omitted != Some(Omitted::NewPoint) => {
                self.point.clone_from(&self.coming);
                self.copy.clone_from(&self.image);
            }
            Step::Route(_) => self.route = Site::Remote,
            Step::Discard => {
                let is_safe = self.point.as_ref().is_some_and(|(_, point)| point.is_superset(&clone.uploads));
                if !is_safe {
                    // Counts as lost: the old site may be gone the next moment.
                    self.image = None;
                }
                self.volume = None;
            }
            Step::Refence if self.old_is_up && self.nexus == Nexus::Writable && run.is_done(Step::Survey) => {
                self.nexus = Nexus::ReadOnly;
            }
            Step::Unfence => clone.nexus = Nexus::Writable,
            _ => {}
        }
        // The next run that needs its names removes what this one leaves.
        if let Some(clone) = self.volume.as_mut().filter(|_| step == Step::Route(0)) {
            clone.run = run.id.clone();
        }
        true
    }

    /// A planned move by promote, in either direction.
    fn swaps(&mut self, run: &Run, step: Step) -> bool {
        let is_return = run.kind.is_return();
        match step {
            Step::Restore => return self.volume.is_none(),
            Step::Stop if is_return => self.volume.iter_mut().for_each(|volume| volume.nexus = Nexus::Stopped),
            Step::Stop => self.nexus = Nexus::Stopped,
            Step::Demote if !is_return => self.copy.clone_from(&self.image),
            Step::CleanPromote if is_return => self.image = self.volume.as_ref().map(|volume| volume.uploads.clone()),
            Step::CleanPromote => {
                let uploads = self.copy.clone().unwrap_or_default();
                self.volume = Some(Volume {
                    uploads,
                    nexus: Nexus::Stopped,
                    is_clone: false,
                    run: run.id.clone(),
                    has_served: false,
                });
            }
            Step::Deploy => self.serve(),
            Step::Home => self.nexus = Nexus::Writable,
            Step::Route(_) if is_return => (self.route, self.volume) = (Site::Remote, None),
            Step::Route(_) => self.route = Site::Local,
            Step::RollBack if is_return => {
                self.nexus = Nexus::Stopped;
                self.serve();
            }
            Step::RollBack => (self.nexus, self.volume) = (Nexus::Writable, None),
            _ => {}
        }
        true
    }

    fn serve(&mut self) {
        self.volume.iter_mut().for_each(|volume| (volume.nexus, volume.has_served) = (Nexus::Writable, true));
    }
}
