//! Notes the copies that this run interrupts, so that no later promote relies on them (X5).
//!
//! A resumed copy may lack one object, and nothing at this site shows it. So each copy in progress is noted before
//! anything that may interrupt it, and checked again when rbd-mirror was blocked and when it has stopped. An image that
//! stays in sync has no note. The core decides about copies of earlier runs.
//!
//! In: the state of the images. Out: notes by [`CopyNote::key`]. Start reading at [`Copies::note`].

use std::collections::BTreeMap;

use understudy_clients::rbd::Cli;
use understudy_core::{CopyNote, ImageFacts, ImageName, InterruptedCopy, Note, Step};

use crate::rbd::{blocklist, images};
use crate::{Context, StepError};

/// The copies that are noted as interrupted.
pub(crate) struct Copies<'a> {
    ctx: &'a Context,
    noted: BTreeMap<ImageName, InterruptedCopy>,
}

impl<'a> Copies<'a> {
    /// Those of earlier attempts and runs.
    pub(crate) fn noted(ctx: &'a Context) -> Result<Self, StepError> {
        Ok(Self { ctx, noted: noted(ctx)? })
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.noted.is_empty()
    }

    /// The interrupted copies for the report, if there are any.
    pub(crate) fn detail(&self) -> String {
        let one = |(image, copy): (&ImageName, &InterruptedCopy)| {
            format!("; copy of {image} interrupted at object {}, snapshot {}", copy.object, copy.snapshot)
        };
        self.noted.iter().map(one).collect()
    }

    /// Notes the changes since the last state of the images.
    ///
    /// - `interrupted`: the noted copies were interrupted before the images were read, so a copy that has progressed
    ///   since was resumed.
    pub(crate) async fn note(&mut self, images: &[ImageFacts], interrupted: bool) -> Result<(), StepError> {
        // For a primary it no longer matters how its copy ended.
        for facts in images.iter().filter(|facts| !facts.primary) {
            let Some(note) = next_note(self.noted.get(&facts.image), under_way(facts), interrupted) else { continue };
            self.ctx.note(note_of(&facts.image), &note).await?;
            match note {
                CopyNote::Intact => self.noted.remove(&facts.image),
                CopyNote::Interrupted(copy) => self.noted.insert(facts.image.clone(), copy),
            };
        }
        Ok(())
    }
}

/// A stop whose response was lost may have interrupted a copy that started later. That copy is noted before rbd-mirror
/// resumes it.
pub(crate) async fn note_late_interruptions(ctx: &Context, cli: &Cli<'_>) -> Result<(), StepError> {
    let images = images::read_all(cli, &ctx.input.images).await?;
    let copied = images.iter().any(|facts| under_way(facts).is_some());
    if !copied || blocklist::opened(cli, &ctx.input.images).await?.iter().any(|open| open.mirror) {
        return Ok(());
    }
    Copies::noted(ctx)?.note(&images, true).await
}

fn note_of(image: &ImageName) -> Note<CopyNote> {
    Note::text("").with_key(CopyNote::key(image))
}

/// The new note for an image; `None` if the old one is still correct.
fn next_note(noted: Option<&InterruptedCopy>, now: Option<InterruptedCopy>, interrupted: bool) -> Option<CopyNote> {
    match (noted, now) {
        (None, now) => now.map(CopyNote::Interrupted),
        (Some(noted), _) if noted.resumed => None,
        (Some(noted), now) if now.as_ref() == Some(noted) => None,
        (Some(noted), _) if interrupted => {
            Some(CopyNote::Interrupted(InterruptedCopy { resumed: true, ..noted.clone() }))
        }
        (Some(_), Some(now)) => Some(CopyNote::Interrupted(now)),
        (Some(_), None) => Some(CopyNote::Intact),
    }
}

/// The copy in progress of an image, as it would be interrupted now.
pub(crate) fn under_way(facts: &ImageFacts) -> Option<InterruptedCopy> {
    let snapshot = facts.syncing.filter(|_| !facts.primary)?;
    let object = facts.progress.map_or(0, |(copied, _)| copied);
    Some(InterruptedCopy { image_id: facts.id.clone().unwrap_or_default(), snapshot, object, resumed: false })
}

/// What the step `quiesce` of this run, or of an earlier one, has noted.
///
/// # Errors
/// [`StepError::Permanent`] if a note cannot be parsed.
pub(crate) fn noted(ctx: &Context) -> Result<BTreeMap<ImageName, InterruptedCopy>, StepError> {
    let mut copies = BTreeMap::new();
    for image in &ctx.input.images {
        if let Some(CopyNote::Interrupted(copy)) = ctx.noted_by(Step::Quiesce, note_of(image))? {
            copies.insert(image.clone(), copy);
        }
    }
    Ok(copies)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_copy_that_went_on_after_it_was_interrupted_is_in_doubt_and_stays_so() {
        let at = |object| InterruptedCopy { image_id: "1".into(), snapshot: 6, object, resumed: false };
        let in_doubt = InterruptedCopy { resumed: true, ..at(3) };
        let table = [
            // Columns: the old note, the current state, whether it was interrupted before this read, the new note.
            (None, None, true, None),
            (None, Some(at(3)), false, Some(CopyNote::Interrupted(at(3)))),
            (None, Some(at(3)), true, Some(CopyNote::Interrupted(at(3)))),
            (Some(at(3)), Some(at(3)), true, None),
            (Some(at(3)), Some(at(5)), false, Some(CopyNote::Interrupted(at(5)))),
            (Some(at(3)), None, false, Some(CopyNote::Intact)),
            (Some(at(3)), Some(at(5)), true, Some(CopyNote::Interrupted(in_doubt.clone()))),
            (Some(at(3)), None, true, Some(CopyNote::Interrupted(in_doubt.clone()))),
            (Some(in_doubt.clone()), None, false, None),
            (Some(in_doubt), Some(at(5)), true, None),
        ];
        for (noted, now, interrupted, due) in table {
            let case = format!("{noted:?} {now:?} {interrupted}");

            assert_eq!(next_note(noted.as_ref(), now, interrupted), due, "{case}");
        }
    }
}
