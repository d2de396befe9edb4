//! Overwrites an image, for a return or a restore: lists changes, copies them from a snapshot, and reads them back.
//!
//! Copy and comparison go by rising offsets, so one number says where to resume. Start reading at [`Transfer::copy`].

use std::time::Duration;

use tokio::time::sleep;
use understudy_clients::rbd::RbdError;
use understudy_clients::rbd::blocks::{Blocks, Changes, Detail};
use understudy_clients::rbd::objects::Image;
use understudy_clients::rbd_diff::{Block, Diff, Extent, total, union};
use understudy_core::ImageName;

use crate::context::estimate::{Estimate, size};
use crate::context::under_lease;
use crate::rbd::claims::images_of;
use crate::rbd::{change_again, clients};
use crate::{Context, Gatekeeper, ReadContext, Site, StepError};

/// One call of `rbd` writes about this many bytes. They are held in memory.
const BATCH: u64 = 32 << 20;

/// The position is saved at most this many times, which limits both the journal and the work that is repeated.
const SAVES: u64 = 200;

/// During long work a site is asked this often. It counts as unreachable after so many calls in a row without an answer.
const ASKED_EVERY: Duration = Duration::from_secs(15);
const MAX_UNANSWERED: u32 = 4;

pub(crate) struct Transfer<'a> {
    pub ctx: &'a Context,
    /// The site of `source`.
    pub from: &'a Site<'a>,
    /// The site of `image`, which is overwritten.
    pub to: &'a Site<'a>,
    pub source: Image<'a>,
    pub image: Image<'a>,
    /// The snapshot of the source that is copied.
    pub snapshot: &'a str,
    /// An earlier snapshot of the source that the image equals. Without one, every byte of the ranges is copied.
    pub equal: Option<&'a str>,
    /// A snapshot of the image from before the copy.
    pub before: &'a str,
    pub ranges: &'a [Extent],
    pub attempt: &'a Attempt,
}

/// One attempt to overwrite an image. Its writes land only until the next one begins, at any replica and in any run, or until [`revoke_writes`] (X11).
pub(crate) struct Attempt {
    /// None where Python does not run beside `rbd`.
    name: Option<String>,
}

impl Attempt {
    /// Ends all earlier attempts, and waits until nothing else can write to the image.
    pub async fn begin(ctx: &Context, site: &Site<'_>, image: Image<'_>) -> Result<Self, StepError> {
        let name = uuid::Uuid::new_v4().to_string();
        let begin = async {
            let change = site.rbd()?.begin_attempt(image, &name);
            let ended = under_lease::run(&*ctx.gate, ctx.gate.permit().await?, change).await?;
            match RbdError::unless_successful("python3", ended) {
                Ok(_) => Ok(Some(name.clone())),
                // A failure of a toolbox looks the same as a missing Python. It must not leave an earlier attempt valid.
                Err(error) if !error.is_silence() && !site.rbd()?.has_attempt(image).await => {
                    without_python(ctx, site, &error).await.map(|()| None)
                }
                Err(error) => {
                    Err(StepError::transient(format!("failed to end earlier writes to {}", image.name)).because(error))
                }
            }
        };
        let (name, ()) = tokio::try_join!(begin, clients::confirm_closed(ctx, site))?;
        Ok(Self { name })
    }
}

/// Ends the last attempt on the image of the active site, when no other one follows: a write of it may still be on its way (X11).
///
/// # Errors
/// [`StepError`] if that site does not answer, or has no Python beside `rbd`.
pub async fn revoke_writes(ctx: &ReadContext, gate: &dyn Gatekeeper) -> Result<(), StepError> {
    let site = ctx.remote();
    let cli = site.rbd()?;
    for name in &images_of(ctx) {
        let change = cli.begin_attempt(Image { name, info: &cli.info(name).await? }, &uuid::Uuid::new_v4().to_string());
        RbdError::unless_successful("python3", under_lease::run(gate, gate.permit().await?, change).await?)?;
    }
    Ok(())
}

async fn without_python(ctx: &Context, site: &Site<'_>, error: &RbdError) -> Result<(), StepError> {
    let warning = format!(
        "Python does not run beside `rbd` at {}, so a write of an interrupted attempt is only waited for, and not revoked",
        site.name()
    );
    tracing::warn!(pair = ctx.pair.name, "{warning}: {error}");
    if ctx.input.resumed { ctx.warn(Some("python"), warning).await.map(drop) } else { Ok(()) }
}

/// A copy or a comparison that is under way.
pub(crate) struct Cursor {
    source: Blocks,
    /// Only a comparison has one.
    target: Option<(Blocks, Option<Block>)>,
    /// All before this offset is done.
    pub offset: u64,
    /// In bytes.
    pub done: u64,
    all: u64,
    what: String,
    estimate: Estimate,
}

/// Why [`Transfer::copy`] or [`Transfer::compare`] has returned.
#[derive(Debug, PartialEq, Eq)]
pub(crate) enum Reached {
    /// An offset that is worth saving.
    Checkpoint,
    End,
    /// A difference at this offset.
    Difference(u64),
}

impl Transfer<'_> {
    /// - `what`: the beginning of its progress message.
    pub fn start(&self, what: String, offset: u64) -> Result<Cursor, StepError> {
        let rest = union(self.ranges.to_vec(), offset, u64::MAX);
        let all = total(self.ranges);
        let done = all - total(&rest);
        let source = self.from.rbd()?.read_ranges(self.source, Some(self.snapshot), self.equal, rest);
        Ok(Cursor { source, target: None, offset, done, all, what, estimate: Estimate::since(done) })
    }

    pub async fn copy(&self, cursor: &mut Cursor) -> Result<Reached, StepError> {
        let checkpoint = cursor.next_checkpoint();
        while cursor.done < checkpoint {
            let mut diff = Diff::default();
            let mut bytes = 0;
            while bytes < BATCH
                && let Some(block) = cursor.next().await?
            {
                diff.push(&block);
                bytes += block.extent().length;
            }
            if bytes > 0 {
                self.write(diff).await?;
            }
            cursor.show(self.ctx);
            if bytes < BATCH {
                return Ok(Reached::End);
            }
        }
        Ok(Reached::Checkpoint)
    }

    /// Each byte of the source must be among the changes of the image.
    pub async fn compare(&self, cursor: &mut Cursor) -> Result<Reached, StepError> {
        let checkpoint = cursor.next_checkpoint();
        let (mut target, mut current) = match cursor.target.take() {
            Some(target) => target,
            None => {
                let rest = union(self.ranges.to_vec(), cursor.offset, u64::MAX);
                (self.to.rbd()?.read_ranges(self.image, None, Some(self.before), rest), None)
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
            cursor.show(self.ctx);
        }
        cursor.target = Some((target, current));
        Ok(Reached::Checkpoint)
    }

    async fn write(&self, diff: Diff) -> Result<(), StepError> {
        let Self { ctx, to, image, attempt, .. } = self;
        let change = match &attempt.name {
            Some(attempt) => to.rbd()?.write_in_attempt(*image, attempt, diff),
            None => to.rbd()?.write(image.name, diff),
        };
        let name = change.name().to_owned();
        let written = under_lease::run(&*ctx.gate, ctx.gate.permit().await?, change).await?;
        let failed = |error| StepError::unknown(format!("failed to write to {}", to.name())).because(error);
        RbdError::unless_successful(&name, written).map(drop).map_err(failed)
    }
}

impl Cursor {
    fn next_checkpoint(&self) -> u64 {
        self.done + (self.all / SAVES).max(2 * BATCH)
    }

    /// The next bytes of the source after the offset.
    async fn next(&mut self) -> Result<Option<Block>, StepError> {
        while let Some(block) = self.source.next().await? {
            let bytes = part(&block, self.offset, u64::MAX);
            if !bytes.is_empty() {
                let rest = Block { offset: block.offset.max(self.offset), bytes: bytes.to_vec() };
                self.offset = rest.extent().end();
                self.done += rest.extent().length;
                return Ok(Some(rest));
            }
        }
        Ok(None)
    }

    fn show(&self, ctx: &Context) {
        let Self { what, done, all, estimate, .. } = self;
        ctx.gate.progress(format!(
            "{what} {} of {}{}",
            size(*done),
            size(*all.max(done)),
            estimate.time_left(*done, *all)
        ));
    }
}

/// The changes of an image between the snapshots `since` and `at`: from the beginning without the first, until now without the second.
pub(crate) struct Scan<'a> {
    pub site: &'a Site<'a>,
    pub image: &'a ImageName,
    pub since: Option<&'a str>,
    pub at: Option<&'a str>,
    pub detail: Detail,
}

impl Scan<'_> {
    /// - `by_listing`: whether the objects of a clone may be listed, in place of asking each one.
    pub async fn run(self, by_listing: bool, show: &(dyn Fn(String) + Sync)) -> Result<Vec<Extent>, StepError> {
        let Self { site, image: name, since, at, detail } = self;
        let cli = site.rbd()?;
        let info = cli.info(name).await?;
        let estimate = Estimate::since(0);
        let progress = |offset| {
            let site = site.name();
            let left = estimate.time_left(offset, info.size);
            show(format!("reading what has changed at {site}: {} of {}{left}", size(offset), size(info.size)));
        };
        let changes = Changes { image: Image { name, info: &info }, at, since, detail, progress: &progress };
        Ok(if by_listing { cli.changed_in_clone(changes).await? } else { cli.changed(changes).await? })
    }
}

/// Awaits `work` while Ceph at `site` answers. A scan by `rbd` prints nothing, so its silence shows no cut link.
pub(crate) async fn while_reachable<T>(
    site: &Site<'_>,
    image: &ImageName,
    work: impl Future<Output = Result<T, StepError>>,
) -> Result<T, StepError> {
    let cli = site.rbd()?;
    let until_silent = async {
        let mut unanswered = 0;
        while unanswered < MAX_UNANSWERED {
            sleep(ASKED_EVERY).await;
            let is_silent = cli.info(image).await.is_err_and(|error| error.is_silence());
            unanswered = if is_silent { unanswered + 1 } else { 0 };
        }
    };
    tokio::select! {
        ended = Box::pin(work) => ended,
        () = until_silent => Err(StepError::unknown(format!("Ceph at {} does not answer", site.name()))),
    }
}

/// Refuses unless `image` can be written at `site`. It writes an empty diff, which changes nothing.
pub(crate) async fn try_write(ctx: &Context, site: &Site<'_>, image: &ImageName) -> Result<(), StepError> {
    let empty = site.rbd()?.write(image, Diff::default());
    change_again(empty, ctx.gate.permit().await?).await.map_err(|error| {
        if matches!(error, StepError::NoLease(_)) {
            return error;
        }
        let what = format!("`rbd import-diff` must work at {}; through `kubectl exec` it needs `-i`", site.name());
        StepError::permanent(what).because(error)
    })
}

/// Whether parts of the image can be read at the site. Without Python beside `rbd`, each read visits all of it.
pub(crate) async fn reads_ranges(at: &Site<'_>, name: &ImageName) -> Result<bool, StepError> {
    let cli = at.rbd()?;
    let image = Image { name, info: &cli.info(name).await? };
    let mut blocks = cli.read_ranges(image, None, None, vec![Extent { offset: 0, length: 512 }]);
    blocks.next().await?;
    Ok(!blocks.uses_rbd)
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
