//! One pass of a return: makes the old site's image equal to a new snapshot of the clone, and verifies the result.
//!
//! The first pass writes every byte that either site has changed since the recovery point. Each later one writes what the clone has changed
//! since the pass before. The journal has the offset, so any replica can resume. Start reading at [`Passes::run`].

use serde::{Deserialize, Serialize};
use understudy_clients::rbd::blocks::Detail;
use understudy_clients::rbd::objects::Image;
use understudy_clients::rbd::writer::Writer;
use understudy_clients::rbd_diff::{Extent, union};
use understudy_clients::rbd_output::Info;
use understudy_core::{Note, Step};

use super::preserve;
use super::sites::{Of, ReturnSites};
use crate::context::{json_note, under_lease};
use crate::rbd::block_copy::{Reached, Transfer};
use crate::rbd::transfer::begin_attempt;
use crate::rbd::{change_again, marks, snapshots};
use crate::{Context, StepError};

/// The note of [`Passes`].
const NOTE: Note<Passes> = json_note("passes");

/// How much of both images a pass visits. Each compares what it has written.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(super) enum Kind {
    /// It ends with a snapshot at the old site, and asks every object there whether something else has written to it.
    #[default]
    Full,
    /// It leaves that to a later check, so its time does not depend on the distance.
    Quick,
    /// A quick pass that uses the clone's object map, if there is one. That is only right for the last one: before Linux 6.4 the map of a
    /// snapshot may lack a write that was in flight (Ceph issue 61472), and the next pass would miss it too.
    Last,
}

/// The result of [`Passes::check`].
pub(super) enum Checked {
    Equal,
    SnapshotGone,
    /// Only one of the images has changed the object at this offset.
    DiffersAt(u64),
}

/// The progress of a return.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
pub(super) struct Passes {
    /// The newest snapshot of the clone that the old site's image equals.
    pub equal: Option<String>,
    /// The snapshots of the clone from the last full pass until the one before `equal`. The old site has only the first.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    unchecked: Vec<String>,
    /// The pass that has started and is not verified yet.
    pub open: Option<Pass>,
    /// How many are complete.
    pub count: u32,
    /// How many bytes they have written.
    pub bytes: u64,
}

#[derive(Debug, Clone, Serialize, Deserialize)]
pub(super) struct Pass {
    /// The name of its snapshots.
    name: String,
    /// The snapshot of the old site's image before it.
    since: String,
    #[serde(default)]
    kind: Kind,
    /// The offset before which all is copied.
    #[serde(default)]
    copied: u64,
    /// The offset before which all is compared, once the copy is complete.
    #[serde(default)]
    compared: Option<u64>,
}

/// Both images at the start of a pass.
struct Images<'s> {
    /// The names of the snapshots at the old site.
    at_image: Vec<String>,
    clone: Info,
    image: Info,
    writer: Option<Writer<'s>>,
}

/// A pass that is complete.
pub(super) struct Written<'s> {
    pub bytes: u64,
    /// That of its attempt, with the image closed.
    pub writer: Option<Writer<'s>>,
}

enum Outcome {
    Equal { bytes: u64 },
    DiffersAt(u64),
}

impl<'s> Images<'s> {
    /// Refuses unless the old site's image may be written.
    async fn read(ctx: &Context, sites: &'s ReturnSites<'_>) -> Result<Self, StepError> {
        let local = sites.here.rbd()?;
        let remote = sites.there.rbd()?;
        let begin = async {
            let ((), info) =
                tokio::try_join!(sites.there.confirm_stopped(), async { Ok(remote.info(&sites.image).await?) })?;
            let writer = begin_attempt(ctx, &sites.there, Image { name: &sites.image, info: &info }).await?;
            Ok::<_, StepError>((info, writer))
        };
        // Side by side: over a long link each call takes a second, and uploads may be refused meanwhile.
        let (begun, mark, at_image, clone) = tokio::join!(
            begin,
            marks::read(&remote, &sites.image),
            snapshots::names(&remote, &sites.image),
            local.info(&sites.clone)
        );
        let (image, writer) = begun?;
        preserve::confirm_marked(ctx, sites, mark?).await?;
        Ok(Self { at_image: at_image?, clone: clone?, image, writer })
    }
}

impl Passes {
    /// The state that this step has noted, or else the one of `copy-back`.
    pub fn noted(ctx: &Context) -> Result<Self, StepError> {
        Ok(ctx.noted(NOTE)?.or(ctx.noted_by(Step::CopyBack, NOTE)?).unwrap_or_default())
    }

    /// The state after the last pass of `hand-over`.
    pub fn handed_over(ctx: &Context) -> Result<Self, StepError> {
        Ok(ctx.noted_by(Step::HandOver, NOTE)?.unwrap_or_default())
    }

    /// Whether the old site has a snapshot of the last pass, and all its objects were checked.
    pub fn is_checked(&self) -> bool {
        self.unchecked.is_empty()
    }

    /// Completes the open pass, or makes a new one of this `kind`.
    ///
    /// # Errors
    /// [`StepError::Permanent`] if the images differ afterwards. The next pass then starts from the beginning.
    pub async fn run<'s>(
        &mut self,
        ctx: &Context,
        sites: &'s ReturnSites<'_>,
        kind: Kind,
    ) -> Result<Written<'s>, StepError> {
        // Reading may take long between two writes, and must end when the run does.
        under_lease::hold(&*ctx.gate, "the copy", sites.while_reachable(self.complete(ctx, sites, kind))).await
    }

    /// Checks the quick passes as a full one would.
    ///
    /// - `point`: the snapshot of the old site after the last of them.
    pub async fn check(&self, sites: &ReturnSites<'_>, point: &str) -> Result<Checked, StepError> {
        let Some(since) = self.unchecked.first() else { return Ok(Checked::Equal) };
        let names = snapshots::names(&sites.there.rbd()?, &sites.image).await?;
        if !names.contains(since) || !names.iter().any(|name| name == point) {
            return Ok(Checked::SnapshotGone);
        }
        let offset = sites.while_reachable(self.unequal_change(sites, Vec::new(), since, point)).await?;
        Ok(offset.map_or(Checked::Equal, Checked::DiffersAt))
    }

    async fn complete<'s>(
        &mut self,
        ctx: &Context,
        sites: &'s ReturnSites<'_>,
        kind: Kind,
    ) -> Result<Written<'s>, StepError> {
        let (mut images, (pass, ranges)) = if kind == Kind::Last && self.equal.is_some() {
            // Uploads are refused meanwhile. A failure of one must not kill a call of the other that has a lock.
            let (images, scanned) =
                tokio::join!(Box::pin(Images::read(ctx, sites)), Box::pin(self.scan(ctx, sites, kind, &[])));
            (images?, scanned?)
        } else {
            let images = Box::pin(Images::read(ctx, sites)).await?;
            let scanned = Box::pin(self.scan(ctx, sites, kind, &images.at_image)).await?;
            (images, scanned)
        };
        let result = match self.copy_and_compare(ctx, sites, &mut images, (pass.clone(), ranges)).await? {
            Outcome::Equal { bytes } => {
                self.unchecked.extend(self.equal.replace(pass.name));
                self.unchecked.retain(|_| pass.kind != Kind::Full);
                self.count += 1;
                self.bytes += bytes;
                Ok(Written { bytes, writer: images.writer })
            }
            Outcome::DiffersAt(offset) => {
                self.equal = None;
                self.unchecked.clear();
                Err(StepError::permanent(format!(
                    "{} at {} differs from what was written to it, at offset {offset}. Make sure that nothing there has it mounted; the next \
                     attempt copies all changes again",
                    sites.image,
                    sites.there.name()
                )))
            }
        };
        self.open = None;
        ctx.note(NOTE, self).await?;
        result
    }

    /// Takes the snapshots that a pass begins with, and returns where it must write. Only the first pass needs the old site for that.
    async fn scan(
        &mut self,
        ctx: &Context,
        sites: &ReturnSites<'_>,
        kind: Kind,
        at_image: &[String],
    ) -> Result<(Pass, Vec<Extent>), StepError> {
        let local = sites.here.rbd()?;
        let mut pass = self.begin(ctx, kind).await?;
        if self.equal.is_none() && !at_image.contains(&pass.since) {
            sites.until_room(ctx).await?.snapshot(&pass.since).await?;
        }
        // The offsets count only for the snapshot that they were reached with. After an older journal it may be gone.
        if (pass.copied > 0 || pass.compared.is_some())
            && !snapshots::names(&local, &sites.clone).await?.contains(&pass.name)
        {
            pass = Pass { copied: 0, compared: None, ..pass };
            self.save(ctx, &pass).await?;
        }
        snapshots::ensure(&local, &sites.clone, &pass.name, &*ctx.gate).await?;
        ctx.gate.progress(format!("pass {}: reading what has changed", self.count + 1));
        self.ranges(sites, &pass).await.map(|ranges| (pass, ranges))
    }

    async fn begin(&mut self, ctx: &Context, kind: Kind) -> Result<Pass, StepError> {
        if let Some(pass) = &self.open {
            // Writes may have been allowed again before its snapshot was taken.
            return Ok(Pass { kind: if pass.kind == Kind::Last { Kind::Quick } else { pass.kind }, ..pass.clone() });
        }
        let since = self.unchecked.first().or(self.equal.as_ref()).cloned().unwrap_or_else(|| snapshots::new_pass(0));
        let kind = if self.equal.is_some() { kind } else { Kind::Full };
        let pass = Pass { name: snapshots::new_pass(self.count + 1), since, kind, copied: 0, compared: None };
        self.save(ctx, &pass).await.map(|()| pass)
    }

    async fn save(&mut self, ctx: &Context, pass: &Pass) -> Result<(), StepError> {
        ctx.note(NOTE, &Self { open: Some(pass.clone()), ..self.clone() }).await?;
        self.open = Some(pass.clone());
        Ok(())
    }

    async fn copy_and_compare(
        &mut self,
        ctx: &Context,
        sites: &ReturnSites<'_>,
        Images { at_image, clone, image, writer }: &mut Images<'_>,
        (mut pass, ranges): (Pass, Vec<Extent>),
    ) -> Result<Outcome, StepError> {
        let local = sites.here.rbd()?;
        let remote = sites.there.rbd()?;
        // The claim was expanded here.
        if image.size < clone.size {
            change_again(remote.grow(&sites.image, clone.size), ctx.gate.permit().await?).await?;
        }
        let snapshot = pass.name.clone();
        let before = pass.since.clone();
        let equal = self.equal.clone();
        let transfer = Transfer {
            gate: &*ctx.gate,
            from: local,
            to: remote,
            site: sites.there.name(),
            source: Image { name: &sites.clone, info: clone },
            image: Image { name: &sites.image, info: image },
            snapshot: &snapshot,
            equal: equal.as_deref(),
            before: &before,
            ranges: &ranges,
            has_checksums: writer.is_some(),
        };
        // Where the image is read back, it connects during the copy.
        let mut cursor =
            transfer.start(format!("pass {}: compared", self.count + 1), pass.compared.unwrap_or(0)).await?;
        // Earlier releases took the snapshot at the old site as soon as the copy was complete.
        if pass.compared.is_none() && !at_image.contains(&pass.name) {
            let mut copied = transfer.start(format!("pass {}: copied", self.count + 1), pass.copied).await?;
            while transfer.copy(&mut copied, writer).await? == Reached::Checkpoint {
                pass.copied = copied.offset;
                self.save(ctx, &pass).await?;
            }
            cursor.use_sums_of(copied);
            if pass.copied > 0 {
                pass.compared = Some(0);
                self.save(ctx, &pass).await?;
            }
        }
        loop {
            match transfer.compare(&mut cursor).await? {
                Reached::Checkpoint => pass.compared = Some(cursor.offset),
                Reached::Difference(offset) => return Ok(Outcome::DiffersAt(offset)),
                Reached::End => break,
            }
            self.save(ctx, &pass).await?;
        }
        let equal = Outcome::Equal { bytes: cursor.done };
        if pass.kind != Kind::Full {
            return Ok(equal);
        }
        sites.until_room(ctx).await?.snapshot(&pass.name).await?;
        ctx.gate.progress(format!(
            "pass {}: checking that nothing else has written at {}",
            self.count + 1,
            sites.there.name()
        ));
        Ok(self.unequal_change(sites, ranges, &pass.since, &pass.name).await?.map_or(equal, Outcome::DiffersAt))
    }

    /// Where the pass must write.
    async fn ranges(&self, sites: &ReturnSites<'_>, pass: &Pass) -> Result<Vec<Extent>, StepError> {
        let Some(equal) = &self.equal else {
            return Ok(sites.difference(Some(&pass.name), Some(&pass.since)).await?.extents);
        };
        let detail = if pass.kind == Kind::Last { Detail::Objects } else { Detail::Bytes };
        let of = if pass.kind == Kind::Full { Of::Clone } else { Of::CloneQuickly(detail) };
        let changed = sites.changed(of, Some(equal), Some(&pass.name)).await?;
        Ok(union(changed, 0, u64::MAX))
    }

    /// The offset of an object that only one of the images has changed, between the snapshots `since` and `until` of the old site.
    ///
    /// - `ours`: the changes of the clone after `equal`.
    async fn unequal_change(
        &self,
        sites: &ReturnSites<'_>,
        mut ours: Vec<Extent>,
        since: &str,
        until: &str,
    ) -> Result<Option<u64>, StepError> {
        // Pass by pass: an object that was written and discarded again does not show in the changes of several.
        for (from, to) in self.unchecked.iter().zip(self.unchecked.iter().skip(1).chain(&self.equal)) {
            ours.extend(sites.changed(Of::Clone, Some(from), Some(to)).await?);
        }
        let theirs = sites.changed(Of::Image, Some(since), Some(until)).await?;
        Ok(first_in_only_one(&ours, &theirs, sites.there.rbd()?.info(&sites.image).await?.object_bytes))
    }
}

/// The offset of the first object that only one of two lists touches. Ceph may report more of an object than was written.
fn first_in_only_one(ours: &[Extent], theirs: &[Extent], object_bytes: u64) -> Option<u64> {
    let size = object_bytes.max(1);
    let [ours, theirs] = [ours, theirs].map(|extents| {
        let whole =
            |one: &Extent| Extent { offset: one.offset / size, length: one.end().div_ceil(size) - one.offset / size };
        union(extents.iter().map(whole).collect(), 0, u64::MAX)
    });
    let same = ours.iter().zip(&theirs).take_while(|(one, other)| one == other).count();
    let object = match (ours.get(same), theirs.get(same)) {
        (Some(one), Some(other)) if one.offset == other.offset => one.end().min(other.end()),
        (one, other) => one.into_iter().chain(other).map(|extent| extent.offset).min()?,
    };
    Some(object * size)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_object_that_only_one_image_has_changed_is_found() {
        let extents =
            |all: &[(u64, u64)]| all.iter().map(|&(offset, length)| Extent { offset, length }).collect::<Vec<_>>();
        for (theirs, offset) in [
            (&[(12, 3), (41, 15)][..], None),
            (&[(10, 10), (40, 10), (50, 1)], None),
            (&[(12, 3), (20, 1), (41, 15)], Some(20)),
            (&[(12, 3), (41, 15), (90, 1)], Some(90)),
            (&[(12, 3), (41, 2)], Some(50)),
            (&[], Some(10)),
        ] {
            assert_eq!(first_in_only_one(&extents(&[(12, 3), (41, 15)]), &extents(theirs), 10), offset, "{theirs:?}");
        }
    }

    #[test]
    fn an_open_pass_of_an_earlier_release_is_a_full_one_that_starts_over() {
        let stored = r#"{"bytes":5,"count":1,"equal":"a","open":{"name":"b","since":"a"}}"#;

        let passes: Passes = serde_json::from_str(stored).unwrap();

        assert!(passes.is_checked());
        assert!(matches!(passes.open, Some(Pass { kind: Kind::Full, copied: 0, compared: None, .. })));
    }
}
