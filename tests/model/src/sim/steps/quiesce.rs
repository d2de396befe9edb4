//! The quiesce: waits for copies that can still complete, journals those that it interrupts, and stops rbd-mirror.

use understudy_core::{CopyNote, Failure, Finding, MirrorFacts};

use super::{Next, STRANGER, Task, Write, failed, found};
use crate::sim::world::Image;
use crate::sim::{Ms, Sim};

/// A copy under way is waited for so long.
const COPY_WITHIN: Ms = 5_000;

impl Sim<'_> {
    /// While A's storage answers, a copy under way is waited for.
    pub(super) fn wait_for_copies(&mut self, task: &mut Task) -> Option<Next> {
        self.world.sync();
        if task.deadline == 0 {
            task.deadline = self.world.t + COPY_WITHIN;
        }
        let copying = self.world.images.iter().any(|image| image.syncing.is_some());
        (task.input.other_storage_up && copying && self.world.t < task.deadline).then_some(Next::Wait(500))
    }

    pub(super) fn quiesce(&mut self, task: &mut Task) -> Next {
        if task.stage == 0 {
            if let Some(wait) = self.wait_for_copies(task) {
                return wait;
            }
            if let Some(note) = self.note_copies(task) {
                return note;
            }
        }
        task.stage += 1;
        let stopped = format!("stopped for {}", task.input.run);
        match task.stage {
            1 if task.input.notes.get("quiesce/command") == Some(&stopped) => {
                task.stage = 3;
                self.quiesce(task)
            }
            1 => Next::Note("command".into(), "stopping".into()),
            2 => Next::Send(Write::StopMirror),
            3 => Next::Note("command".into(), stopped),
            4 => Next::Note("blocklisted".into(), "[\"10.2.0.1:0/77\"]".into()),
            5 => {
                task.deadline = self.world.t + STRANGER;
                Next::Send(Write::Blocklist)
            }
            _ => self.see_none_left(task),
        }
    }

    /// Journals the next copy that is under way, or whose result differs from its note.
    fn note_copies(&self, task: &mut Task) -> Option<Next> {
        let images = self.world.images.iter().enumerate();
        let concerned = images.filter(|(n, image)| image.syncing.is_some() || task.copies.contains_key(n));
        let mut notes = concerned.map(|(n, image)| (n, image, image.copy_note()));
        let (n, image, note) = notes.find(|(n, _, note)| task.copies.get(n) != Some(note))?;
        task.copies.insert(n, note.clone());
        Some(Next::Note(CopyNote::key(&image.name), note.to_string()))
    }

    /// Journals the next copy that was interrupted by a stop whose answer was lost.
    pub(super) fn note_late(&self, task: &mut Task) -> Option<Next> {
        let known = |image: &Image| task.input.notes.get(&format!("quiesce/{}", CopyNote::key(&image.name)));
        let intact = |image: &Image| known(image).is_none_or(|note| *note == CopyNote::Intact.to_string());
        let late =
            |(n, image): &(usize, &Image)| image.syncing.is_some() && intact(image) && !task.copies.contains_key(n);
        let (n, image) = self.world.images.iter().enumerate().find(late)?;
        let note = image.copy_note();
        task.copies.insert(n, note.clone());
        Some(Next::Note(CopyNote::key(&image.name), note.to_string()))
    }

    fn see_none_left(&mut self, task: &mut Task) -> Next {
        if self.world.mirror_runs && !self.world.mirror_refused {
            task.sent += 1;
            return if task.sent > 5 {
                failed(Failure::Transient, "rbd-mirror keeps coming back")
            } else {
                Next::Send(Write::Blocklist)
            };
        }
        if !self.world.is_open() {
            // What became of the copies in the end.
            if let Some(note) = self.note_copies(task) {
                return note;
            }
            let images = self.world.images.iter().map(|image| image.facts(false)).collect();
            return found("rbd-mirror stopped; no watcher left", Finding::Mirror(MirrorFacts { images }));
        }
        if self.world.t >= task.deadline {
            return failed(Failure::Permanent, "a workload has an image open");
        }
        Next::Wait(500)
    }
}
