//! Tracks mirror copies that were interrupted (X5).
//!
//! rbd-mirror resumes an interrupted copy one object too late, and then reports it as complete. So a step journals a
//! note before it interrupts a copy. The image stays marked until it is promoted, copied again, or compared with the
//! other site.
//!
//! # Source
//! Ceph 16.2.15: the object whose number is `last_copied_object_number` may keep its old bytes.

use std::collections::BTreeMap;
use std::fmt;
use std::str::FromStr;

use serde::{Deserialize, Serialize};

use super::mirror::ImageFacts;
use super::names::{ImageName, RunId};

/// The note that `quiesce` makes for an image whose copy it may interrupt, under [`CopyNote::key`].
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum CopyNote {
    /// The copy was complete after all when rbd-mirror was stopped.
    Intact,
    /// It was interrupted, or is about to be.
    Interrupted(InterruptedCopy),
}

/// A copy that was interrupted.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct InterruptedCopy {
    /// The image's id, which changes with a resync. Empty if Ceph did not report it.
    pub image_id: String,
    /// The snapshot that was being copied, by the primary's id.
    pub snapshot: u64,
    /// The number of the first object that may be old.
    pub object: u64,
    /// rbd-mirror may have resumed it since. From then on the copy is in doubt, whatever Ceph reports.
    pub resumed: bool,
}

impl CopyNote {
    const PREFIX: &str = "copy of ";
    const WHOLE: &str = "whole";

    /// The key of the note about `image`.
    #[must_use]
    pub fn key(image: &ImageName) -> String {
        format!("{}{image}", Self::PREFIX)
    }

    /// The image that a note with `key` is about; none = it is another kind of note.
    #[must_use]
    pub fn image(key: &str) -> Option<ImageName> {
        key.strip_prefix(Self::PREFIX).map(ImageName::from)
    }
}

impl fmt::Display for CopyNote {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            CopyNote::Intact => f.write_str(Self::WHOLE),
            CopyNote::Interrupted(InterruptedCopy { image_id, snapshot, object, resumed }) => {
                let how = if *resumed { "resumed" } else { "interrupted" };
                write!(f, "{how} snapshot {snapshot} object {object} image {image_id}")
            }
        }
    }
}

/// A note that was written by another version.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{0:?} is no note about a copy")]
pub struct NoCopyNote(pub String);

impl FromStr for CopyNote {
    type Err = NoCopyNote;

    fn from_str(text: &str) -> Result<Self, NoCopyNote> {
        let unknown = || NoCopyNote(text.to_owned());
        if text == Self::WHOLE {
            return Ok(CopyNote::Intact);
        }
        let words: Vec<&str> = text.split(' ').collect();
        let [how @ ("interrupted" | "resumed"), "snapshot", snapshot, "object", object, "image", image_id] = words[..]
        else {
            return Err(unknown());
        };
        Ok(CopyNote::Interrupted(InterruptedCopy {
            image_id: image_id.to_owned(),
            snapshot: snapshot.parse().map_err(|_| unknown())?,
            object: object.parse().map_err(|_| unknown())?,
            resumed: how == "resumed",
        }))
    }
}

/// The interrupted copies of a pair that were not promoted, copied again or compared since.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct Interrupted(BTreeMap<ImageName, Mark>);

/// The mark on an image whose copy was interrupted.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Mark {
    /// The run that interrupted it first.
    pub run: RunId,
    /// Where the copy was.
    pub copy: InterruptedCopy,
}

impl Mark {
    /// Whether `facts` show that rbd-mirror has resumed the copy.
    fn is_behind(&self, facts: &ImageFacts) -> bool {
        let InterruptedCopy { snapshot, object, .. } = self.copy;
        let position = facts.syncing.map(|syncing| (syncing, facts.progress.map_or(0, |(copied, _)| copied)));
        facts.newest_complete >= Some(snapshot) || position > Some((snapshot, object))
    }
}

impl Interrupted {
    /// Whether there is none.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// The images whose copies were interrupted, with their marks.
    pub fn marks(&self) -> impl Iterator<Item = (&ImageName, &Mark)> {
        self.0.iter()
    }

    /// Whether the copy of `image` was interrupted.
    #[must_use]
    pub fn is_marked(&self, image: &ImageName) -> bool {
        self.0.contains_key(image)
    }

    /// Applies a note from the step `quiesce` of `run`.
    pub(crate) fn take(&mut self, run: &RunId, key: &str, note: &str) {
        let Some(image) = CopyNote::image(key) else { return };
        match (note.parse(), self.0.get_mut(&image)) {
            (Ok(CopyNote::Interrupted(copy)), None) => {
                self.0.insert(image, Mark { run: run.clone(), copy });
            }
            (Ok(CopyNote::Interrupted(copy)), Some(mark)) if mark.run == *run => {
                mark.copy = InterruptedCopy { resumed: copy.resumed || mark.copy.resumed, ..copy };
            }
            // A copy that an earlier run interrupted has resumed if its position has changed.
            (Ok(CopyNote::Interrupted(copy)), Some(mark)) => {
                mark.copy.resumed |= (copy.snapshot, copy.object) != (mark.copy.snapshot, mark.copy.object);
            }
            (Ok(CopyNote::Intact), Some(mark)) if mark.run == *run && !mark.copy.resumed => drop(self.0.remove(&image)),
            (Ok(CopyNote::Intact), Some(mark)) => mark.copy.resumed = true,
            (Ok(CopyNote::Intact), None) | (Err(_), _) => {}
        }
    }

    /// rbd-mirror may now resume every copy.
    pub(crate) fn resume(&mut self) {
        self.0.values_mut().for_each(|mark| mark.copy.resumed = true);
    }

    /// The image was promoted, copied again or compared.
    pub(crate) fn forget(&mut self, image: &ImageName) {
        self.0.remove(image);
    }

    /// Clears the marks of all images.
    pub(crate) fn forget_all(&mut self) {
        self.0.clear();
    }

    /// The mark of an image whose copy may lack an object, whatever Ceph reports.
    ///
    /// - `open`: the open run. Its own marks count only once they are noted as resumed.
    #[must_use]
    pub fn in_doubt_mark(&self, facts: &ImageFacts, open: Option<&RunId>) -> Option<&Mark> {
        self.0.get(&facts.image).filter(|mark| mark.copy.resumed || open != Some(&mark.run) && mark.is_behind(facts))
    }

    /// Whether the image was copied again since, which gives it a new id.
    #[must_use]
    pub fn is_resynced(&self, facts: &ImageFacts) -> bool {
        let id = self.0.get(&facts.image).map(|mark| &mark.copy.image_id).filter(|id| !id.is_empty());
        let other = id.is_some_and(|id| facts.id.as_ref().is_some_and(|now| now != id));
        other && facts.newest_complete.is_some()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_note_reads_back_as_it_was_written() {
        let copy = InterruptedCopy { image_id: "1083aa8bb7ec".into(), snapshot: 90, object: 3, resumed: false };
        for note in [
            CopyNote::Intact,
            CopyNote::Interrupted(copy.clone()),
            CopyNote::Interrupted(InterruptedCopy { image_id: String::new(), resumed: true, ..copy }),
        ] {
            assert_eq!(note.to_string().parse(), Ok(note));
        }
        assert!("interrupted snapshot x object 3 image 1".parse::<CopyNote>().is_err());
    }

    #[test]
    fn a_key_names_its_image_and_no_other_key_does() {
        let image = ImageName::from("rbd/data");

        assert_eq!(CopyNote::image(&CopyNote::key(&image)), Some(image));
        assert_eq!(CopyNote::image("blocklisted"), None);
    }
}
