//! Copies ranges of a snapshot into an image, and compares them. Reading and writing overlap, in bounded memory.
//!
//! Both go by rising offsets, so one number says where to resume. The caller must drop them when the lease ends. Start reading at
//! [`Transfer::copy`].

use understudy_clients::rbd::blocks::Blocks;
use understudy_clients::rbd::objects::{CALLS_AT_ONCE, Image, MAX_RANGES, Sum};
use understudy_clients::rbd::writer::Writer;
use understudy_clients::rbd::{Cli, RbdError};
use understudy_clients::rbd_diff::{Block, Diff, Extent, total, union};

use crate::context::estimate::{Estimate, size};
use crate::context::under_lease;
use crate::rbd::transfer::not_written;
use crate::{Gatekeeper, StepError};

/// One permit covers about this many bytes. They are held in memory.
const BATCH: u64 = 32 << 20;

/// The position is saved at most this many times, which limits both the journal and the work that is repeated.
const SAVES: u64 = 200;

/// The OSDs are asked for the checksums of about this many bytes at once.
const COMPARED_AT_ONCE: u64 = 2 << 30;

/// A copy keeps at most so many checksums for its comparison: 24 MiB.
const MAX_SUMS: usize = 1 << 20;

/// One copy.
pub struct Transfer<'a> {
    pub gate: &'a dyn Gatekeeper,
    /// The Ceph of `source`.
    pub from: Cli<'a>,
    /// The Ceph of `image`, which is overwritten, and the name of its site.
    pub to: Cli<'a>,
    pub site: &'a str,
    pub source: Image<'a>,
    pub image: Image<'a>,
    /// The snapshot of the source that is copied.
    pub snapshot: &'a str,
    /// An earlier snapshot of the source that the image equals. Without one, every byte of the ranges is copied.
    pub equal: Option<&'a str>,
    /// A snapshot of the image from before the copy.
    pub before: &'a str,
    pub ranges: &'a [Extent],
    /// Whether the helper runs at the site of the image.
    pub has_checksums: bool,
}

/// A copy or a comparison that is under way.
pub struct Cursor {
    source: Blocks,
    is_begun: bool,
    /// Of a copy: the sums of all that it has read, unless it has resumed or they are too many.
    copied: Option<Vec<Sum>>,
    /// Of a comparison: those sums, in place of the source.
    known: std::vec::IntoIter<Sum>,
    /// Of a comparison: the image if it is read back, or else the sums of the source that are not compared yet.
    target: Option<(Blocks, Option<Block>)>,
    sums: Vec<Sum>,
    /// How far the source is read.
    read_until: u64,
    /// All before this offset is done.
    pub offset: u64,
    /// The bytes that were read.
    pub done: u64,
    all: u64,
    what: String,
    estimate: Estimate,
}

/// Why [`Transfer::copy`] or [`Transfer::compare`] has returned.
#[derive(Debug, PartialEq, Eq)]
pub enum Reached {
    /// An offset that is worth saving.
    Checkpoint,
    End,
    /// A difference at this offset.
    Difference(u64),
}

impl Transfer<'_> {
    /// - `what`: the beginning of its progress message.
    ///
    /// # Errors
    /// [`StepError`] if the source does not answer.
    pub async fn start(&self, what: String, offset: u64) -> Result<Cursor, StepError> {
        let rest = union(self.ranges.to_vec(), offset, u64::MAX);
        let all = total(self.ranges);
        let done = all - total(&rest);
        let mut source = self.from.read_ranges(self.source, Some(self.snapshot), self.equal, rest).await?;
        // A cursor for more may wait for so long that a load balancer cuts its `kubectl exec`.
        if all <= BATCH && !self.compares_sums() {
            source.start()?;
        }
        let estimate = Estimate::since(done);
        Ok(Cursor {
            source,
            is_begun: false,
            copied: (offset == 0 && self.compares_sums()).then(Vec::new),
            known: Vec::new().into_iter(),
            target: None,
            sums: Vec::new(),
            read_until: offset,
            offset,
            done,
            all,
            what,
            estimate,
        })
    }

    /// At a checkpoint, writes after its offset are still under way. At the end the image is closed.
    ///
    /// - `writer`: that of the attempt. Without one, `rbd` writes.
    ///
    /// # Errors
    /// [`StepError`] if a site fails, or the lease is lost.
    pub async fn copy(&self, cursor: &mut Cursor, writer: &mut Option<Writer<'_>>) -> Result<Reached, StepError> {
        let failed = not_written(self.site);
        cursor.source.start()?;
        // It opens the image while the first bytes are read.
        if let Some(writer) = writer.as_mut().filter(|_| !cursor.is_begun && cursor.done < cursor.all) {
            writer.open(self.gate.permit().await?).await.map_err(failed)?;
            cursor.is_begun = true;
        }
        let checkpoint = cursor.next_checkpoint();
        while cursor.done < checkpoint {
            let Some(diff) = cursor.next_diff(self.image.info.object_bytes).await? else {
                if let Some(writer) = writer {
                    writer.close().await.map_err(failed)?;
                }
                cursor.offset = cursor.read_until;
                return Ok(Reached::End);
            };
            let permit = self.gate.permit().await?;
            if let Some(writer) = writer {
                let stored_until = writer.send(diff, cursor.read_until, permit).await.map_err(failed)?;
                cursor.offset = stored_until.unwrap_or(cursor.offset);
            } else {
                let change = self.to.write(self.image.name, diff);
                let name = change.name().to_owned();
                RbdError::unless_successful(&name, under_lease::run(self.gate, permit, change).await?)
                    .map_err(failed)?;
                cursor.offset = cursor.read_until;
            }
            cursor.show(self.gate);
        }
        Ok(Reached::Checkpoint)
    }

    fn compares_sums(&self) -> bool {
        self.has_checksums && !self.image.info.is_striped && self.image.info.object_bytes > 0
    }

    /// Of the image only checksums cross the link, where its OSDs can be asked for them. The source is read again, unless the cursor
    /// has [the sums of the copy](Cursor::use_sums_of).
    ///
    /// # Errors
    /// [`StepError`] if a site fails.
    pub async fn compare(&self, cursor: &mut Cursor) -> Result<Reached, StepError> {
        if !std::mem::replace(&mut cursor.is_begun, true) {
            cursor.estimate = Estimate::since(cursor.done);
        }
        let info = self.image.info;
        if !self.compares_sums() {
            return self.read_back(cursor).await;
        }
        let checkpoint = cursor.next_checkpoint();
        while cursor.done < checkpoint {
            let (sums, until) = (std::mem::take(&mut cursor.sums), cursor.read_until);
            let (difference, next) = tokio::try_join!(
                self.to.first_difference(self.image, &sums),
                cursor.next_sums(self.gate, info.object_bytes)
            )?;
            match difference {
                Some(offset) => return Ok(Reached::Difference(offset)),
                None if next.is_empty() => return Ok(Reached::End),
                None => (cursor.offset, cursor.sums) = (until, next),
            }
        }
        Ok(Reached::Checkpoint)
    }

    /// Each byte of the source must be among the changes of the image.
    async fn read_back(&self, cursor: &mut Cursor) -> Result<Reached, StepError> {
        let checkpoint = cursor.next_checkpoint();
        let (mut target, mut current) = match cursor.target.take() {
            Some(target) => target,
            None => {
                let rest = union(self.ranges.to_vec(), cursor.offset, u64::MAX);
                (self.to.read_ranges(self.image, None, Some(self.before), rest).await?, None)
            }
        };
        while cursor.done < checkpoint {
            let Some(block) = cursor.next().await? else { return Ok(Reached::End) };
            let mut offset = block.offset;
            while offset < block.extent().end() {
                while current.as_ref().is_none_or(|found: &Block| found.extent().end() <= offset) {
                    let Some(next) = target.next().await? else { return Ok(Reached::Difference(offset)) };
                    current = Some(next);
                }
                match current.as_ref().and_then(|found| equal_until(&block, found, offset)) {
                    Some(end) => offset = end,
                    None => return Ok(Reached::Difference(offset)),
                }
            }
            cursor.offset = cursor.read_until;
            cursor.show(self.gate);
        }
        cursor.target = Some((target, current));
        Ok(Reached::Checkpoint)
    }
}

impl Cursor {
    /// Lets a comparison that has not begun use the checksums of a copy that has reached its end, if that has all of them.
    pub fn use_sums_of(&mut self, copy: Self) {
        if let Some(sums) = copy.copied {
            (self.source, self.known) = (Blocks::default(), sums.into_iter());
        }
    }

    fn next_checkpoint(&self) -> u64 {
        self.done + (self.all / SAVES).max(2 * BATCH)
    }

    /// The next bytes of the source.
    async fn next(&mut self) -> Result<Option<Block>, RbdError> {
        while let Some(mut block) = self.source.next().await? {
            if block.offset < self.read_until {
                block = Block { offset: self.read_until, bytes: part(&block, self.read_until, u64::MAX).to_vec() };
            }
            if !block.bytes.is_empty() {
                self.read_until = block.extent().end();
                self.done += block.extent().length;
                return Ok(Some(block));
            }
        }
        Ok(None)
    }

    async fn next_diff(&mut self, object_bytes: u64) -> Result<Option<Diff>, RbdError> {
        let (mut diff, before) = (Diff::default(), self.done);
        while self.done < before + BATCH
            && let Some(block) = self.next().await?
        {
            diff.push(&block);
            self.copied.take_if(|sums| sums.len() >= MAX_SUMS);
            if let Some(sums) = &mut self.copied {
                sums.extend(Sum::of(&block, object_bytes));
            }
        }
        Ok((self.done > before).then_some(diff))
    }

    async fn next_sums(&mut self, gate: &dyn Gatekeeper, object_bytes: u64) -> Result<Vec<Sum>, RbdError> {
        let (mut sums, end) = (Vec::new(), self.done + COMPARED_AT_ONCE);
        let has_room = |sums: &[Sum], done: u64| sums.len() < CALLS_AT_ONCE * MAX_RANGES && done < end;
        self.show(gate);
        while has_room(&sums, self.done)
            && let Some(sum) = self.known.next()
        {
            (self.read_until, self.done) = (sum.range.end(), self.done + sum.range.length);
            sums.push(sum);
        }
        while has_room(&sums, self.done)
            && let Some(block) = self.next().await?
        {
            sums.extend(Sum::of(&block, object_bytes));
            self.show(gate);
        }
        Ok(sums)
    }

    fn show(&self, gate: &dyn Gatekeeper) {
        let Self { what, done, all, estimate, .. } = self;
        gate.progress(format!("{what} {} of {}{}", size(*done), size(*all.max(done)), estimate.time_left(*done, *all)));
    }
}

/// The bytes of `block` between two offsets of the image.
fn part(block: &Block, from: u64, to: u64) -> &[u8] {
    let index =
        |offset: u64| usize::try_from(offset.saturating_sub(block.offset)).unwrap_or(usize::MAX).min(block.bytes.len());
    &block.bytes[index(from)..index(to)]
}

/// Where the first of both blocks ends, if they are equal from `offset` until there.
fn equal_until(expected: &Block, found: &Block, offset: u64) -> Option<u64> {
    let end = expected.extent().end().min(found.extent().end());
    (found.offset <= offset && part(expected, offset, end) == part(found, offset, end)).then_some(end)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn blocks_are_compared_where_they_overlap_and_a_gap_is_a_difference() {
        let block = |offset, text: &str| Block { offset, bytes: text.into() };
        for (found, from, until) in [
            (block(10, "abcd"), 10, Some(14)),
            (block(8, "..abcd.."), 10, Some(14)),
            (block(10, "ab"), 10, Some(12)),
            (block(12, "cd"), 12, Some(14)),
            (block(10, "abXd"), 10, None),
            (block(12, "cd"), 10, None),
            (block(20, "abcd"), 10, None),
        ] {
            assert_eq!(equal_until(&block(10, "abcd"), &found, from), until, "{found:?}");
        }
    }
}
