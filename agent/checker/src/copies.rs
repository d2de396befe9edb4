//! Tracks copies that a run's quiesce has interrupted. Once rbd-mirror resumes such a copy, it may lack an object (X5).

use std::collections::BTreeMap;

use understudy_core::{CopyNote, ImageName, RunId};

/// The interrupted copies, by image.
#[derive(Debug, Clone, PartialEq, Default)]
pub struct Copies(BTreeMap<ImageName, Interrupted>);

#[derive(Debug, Clone, PartialEq)]
struct Interrupted {
    by: RunId,
    resumed: bool,
}

impl Copies {
    /// Applies a note from the quiesce of `run`.
    pub fn note(&mut self, run: &RunId, key: &str, value: &str) {
        let (Some(image), Ok(note)) = (CopyNote::image(key), value.parse()) else { return };
        let known = self.0.get(&image).cloned();
        match (note, known) {
            (CopyNote::Intact, Some(known)) if known.by == *run && !known.resumed => drop(self.0.remove(&image)),
            (CopyNote::Interrupted(copy), None) => {
                self.0.insert(image, Interrupted { by: run.clone(), resumed: copy.resumed });
            }
            (CopyNote::Interrupted(copy), Some(known)) if known.by == *run => {
                self.0.insert(image, Interrupted { resumed: known.resumed || copy.resumed, ..known });
            }
            // Only the core can find out whether a copy that an earlier run interrupted has resumed since.
            _ => {}
        }
    }

    /// Restores the state of `image` from a journal snapshot.
    pub fn take_over(&mut self, image: &ImageName, by: &RunId, resumed: bool) {
        self.0.insert(image.clone(), Interrupted { by: by.clone(), resumed });
    }

    /// rbd-mirror may now resume every copy.
    pub fn resume(&mut self) {
        self.0.values_mut().for_each(|copy| copy.resumed = true);
    }

    pub fn forget(&mut self, image: &ImageName) {
        self.0.remove(image);
    }

    pub fn retain(&mut self, which: impl Fn(&ImageName) -> bool) {
        self.0.retain(|image, _| which(image));
    }

    /// An image whose copy may lack an object.
    pub fn in_doubt(&self) -> Option<&ImageName> {
        self.0.iter().find(|(_, copy)| copy.resumed).map(|(image, _)| image)
    }

    pub fn is_in_doubt(&self, image: &ImageName) -> bool {
        self.0.get(image).is_some_and(|copy| copy.resumed)
    }

    /// Whether `others` are the same images.
    pub fn are_of<'a>(&self, others: impl Iterator<Item = &'a ImageName>) -> bool {
        self.0.keys().eq(others)
    }
}
