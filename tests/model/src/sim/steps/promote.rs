//! The promote, which runs in a separate process that can succeed, hang or crash, and the step that starts it and
//! checks its result.

use understudy_core::{Failure, StepInput, StepResult};

use super::{Next, Task, Wakeup, Write, done, failed};
use crate::sim::fault::Kind;
use crate::sim::world::Image;
use crate::sim::{Ms, Sim, SimEvent};

/// A promote process, which outlives the daemon.
#[derive(Debug)]
pub struct Promote {
    /// The index of the image.
    pub image: usize,
    /// Of which run.
    pub run: String,
    /// The state of the process.
    pub state: Process,
    /// The attempt in which its result was reported to an operator.
    pub judged: Option<u32>,
    /// Whether it hangs.
    pub hangs: bool,
}

/// The state of a process.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Process {
    /// It is running.
    Runs,
    /// It exited with a result.
    Ended,
    /// It is gone without a result.
    Died,
}

impl Sim<'_> {
    pub(super) fn start_promote(&mut self, image: usize, run: &str) {
        self.check_copy(image);
        self.check_promote(image, run);
        self.stats.promotes += 1;
        self.stats.promotes_by_hooks += u64::from(self.case.by_hooks());
        let hangs = self.world.faults.hit(Kind::PromoteHangs) || (!self.case.by_hooks() && self.world.is_open());
        let promote = Promote { image, run: run.into(), state: Process::Runs, judged: None, hangs };
        self.promotes.push(promote);
        let n = self.promotes.len() - 1;
        if !hangs {
            let slow = if self.world.faults.hit(Kind::PromoteSlow) { self.rng.between(8_000, 30_000) } else { 0 };
            let ends = self.world.t + self.case.environment.promote_takes + slow;
            self.at(ends, SimEvent::PromoteEnds(n));
        }
    }

    /// A promote ends by itself.
    pub fn end_promote(&mut self, n: usize) {
        let promote = &mut self.promotes[n];
        if promote.state != Process::Runs {
            return;
        }
        promote.state = Process::Ended;
        let image = promote.image;
        if self.world.faults.hit(Kind::PromoteCrash) {
            return self.say(|| format!("  world: the promote of image {image} ends, and nothing happened"));
        }
        if self.world.faults.hit(Kind::PromoteHalf) {
            let by_name = self.rng.chance(50);
            self.say(|| format!("  world: the promote of image {image} dies half-way"));
            return self.leave_half(image, by_name);
        }
        self.finish_promote(image);
    }

    fn finish_promote(&mut self, image: usize) {
        self.say(|| format!("  world: image {image} is primary at B"));
        self.world.images[image].promote();
        if !self.case.policy.pairs[0].plan.kubernetes && self.world.nexus_b_up_at.is_none() {
            // Somebody else starts Nexus as soon as it has its volume.
            let up_at = self.world.t + self.case.environment.nexus_starts;
            self.world.nexus_b_up_at = Some(up_at);
            self.at(up_at, SimEvent::UpdateWriters);
        }
        self.world.update_writers();
        self.check_loss(image);
        self.check_data();
    }

    fn leave_half(&mut self, image: usize, by_name: bool) {
        let image = &mut self.world.images[image];
        if image.by_hooks {
            // The status hook only reports that the copy is not primary.
        } else if by_name {
            image.primary_b = true;
            image.half = true;
        } else {
            image.orphan = true;
        }
    }

    /// The machine that the promotes run on loses power.
    pub fn lose_processes(&mut self) {
        for n in 0..self.promotes.len() {
            if self.promotes[n].state == Process::Runs {
                self.promotes[n].state = Process::Died;
                let image = self.promotes[n].image;
                match self.rng.below(4) {
                    0 => self.finish_promote(image),
                    1 => self.leave_half(image, false),
                    2 => self.leave_half(image, true),
                    _ => {}
                }
            }
        }
    }

    /// If an attempt ends without a promote and the run has never started one, a rollback is still possible.
    pub(super) fn promote(&mut self, task: &mut Task, wakeup: Wakeup) -> Next {
        let next = self.try_promote(task, wakeup);
        let begun = self.promotes.iter().any(|p| p.run == task.input.run.as_str()) || elsewhere(task).is_some();
        match next {
            Next::End(StepResult::Failed { failure: Failure::Permanent, message, .. }) if !begun => {
                failed(Failure::Refused, message)
            }
            Next::End(StepResult::Failed { message, .. }) if !begun => failed(Failure::NotBegun, message),
            Next::End(StepResult::Failed { failure: Failure::NotBegun, message, .. }) => {
                failed(Failure::Permanent, message)
            }
            next => next,
        }
    }

    fn try_promote(&mut self, task: &mut Task, wakeup: Wakeup) -> Next {
        const PAUSE: Ms = 250;
        let ours = |p: &Promote| p.run == task.input.run.as_str();
        match task.stage {
            0 => {
                if self.promotes.iter().any(|p| ours(p) && p.state == Process::Runs) {
                    return Next::Wait(PAUSE);
                }
                if let Some(why) = self.judge(&task.input) {
                    return failed(Failure::Permanent, why);
                }
                let images = &self.world.images;
                if images.iter().all(|image| image.primary_b) {
                    return done("every image is primary");
                }
                if elsewhere(task) == Some(task.input.attempt) {
                    return failed(Failure::Permanent, "the previous leader may have started a promotion");
                }
                if let Some(why) = self.earlier_run_promotes() {
                    return failed(Failure::Permanent, why);
                }
                if self.now().boot_ms >= task.input.start_before_ms.unwrap_or(u64::MAX) {
                    return failed(Failure::NotBegun, "what it was to rest on is too old by now");
                }
                let images = &self.world.images;
                task.left = (0..images.len()).filter(|n| !images[*n].primary_b).rev().collect();
                if let Some(why) = self.may_not_promote(task) {
                    return failed(Failure::Permanent, why);
                }
                task.stage = 1;
                self.try_promote(task, Wakeup::Timer)
            }
            1 => {
                task.no_grant |= wakeup == Wakeup::NoGrant;
                match task.left.pop() {
                    Some(image) => Next::Send(Write::StartPromote(image)),
                    None => {
                        task.stage = 2;
                        Next::Note("rbd/data".into(), "{\"folder\":\"runs\"}".into())
                    }
                }
            }
            // A promote that runs is waited for whatever the journal says.
            _ if self.promotes.iter().any(|p| ours(p) && p.state == Process::Runs) => Next::Wait(PAUSE),
            _ => match self.judge(&task.input) {
                Some(why) => failed(Failure::Permanent, why),
                None if task.no_grant => failed(Failure::Transient, "no leave to promote every image"),
                None => done("every image is primary"),
            },
        }
    }

    /// Reports what is wrong with a finished promote and the images. An operator must act from here on.
    fn judge(&mut self, input: &StepInput) -> Option<String> {
        let mut wrong = None;
        for promote in &mut self.promotes {
            let spent = promote.judged.is_some_and(|attempt| attempt < input.attempt);
            if promote.run != input.run.as_str() || promote.state == Process::Runs || spent {
                continue;
            }
            let image = &self.world.images[promote.image];
            if !image.primary_b || image.half || image.orphan {
                promote.judged = Some(input.attempt);
                wrong = Some(format!("the promote of {} ended: it is not primary", image.name));
            }
        }
        let unclean = self.world.images.iter().find(|image| image.orphan || image.half);
        wrong.or_else(|| unclean.map(|image| format!("{} is not clean", image.name)))
    }

    /// No promote may start while one of any run is still running.
    fn earlier_run_promotes(&self) -> Option<String> {
        let runs = self.promotes.iter().find(|p| p.state == Process::Runs)?;
        Some(format!("nothing was promoted: the promote of image {} by {} still runs", runs.image, runs.run))
    }

    fn may_not_promote(&mut self, task: &Task) -> Option<String> {
        // With storage hooks, the hooks are responsible for other users of the copy.
        if task.left.is_empty() || self.case.by_hooks() {
            return None;
        }
        self.world.sync();
        if self.world.is_open() {
            return Some("nothing was promoted: still open".into());
        }
        let images = &self.world.images;
        if images.iter().any(Image::is_half_demoted) {
            return Some("nothing was promoted: only a part of A's demotion is here".into());
        }
        let changed = task.left.iter().any(|n| !images[*n].is_copy_of(&task.input.points))
            && !images.iter().all(Image::is_left_by_a_demotion);
        changed.then(|| "nothing was promoted: the copy changed since it was read".into())
    }
}

/// The attempt that was under way at another replica.
fn elsewhere(task: &Task) -> Option<u32> {
    task.input.notes.get("promote/at-other-replica")?.parse().ok()
}
