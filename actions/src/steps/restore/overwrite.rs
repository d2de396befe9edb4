//! Step `overwrite`: keeps the image in a pinned recovery point (X8), and makes it equal to the older one.
//!
//! The image has a mark from before the first write until after the comparison. An image without it is intact, whatever the journal
//! says, and is kept again before anything is written (X9). Start reading at [`run`].

use std::time::Duration;

use understudy_clients::clock::wall_ms;
use understudy_clients::rbd::objects::Image;
use understudy_core::note::ACCEPTED_MS;
use understudy_core::{ImageMark, Note, RecoveryPoint, Step};

use super::target::Target;
use crate::context::estimate::size;
use crate::context::under_lease;
use crate::rbd::mirror::Mirror;
use crate::rbd::transfer::{Reached, Transfer, while_reachable};
use crate::rbd::{history, marks};
use crate::{Context, StepDone, StepError};

/// The note with the point that keeps what is overwritten.
const UNDO: Note<RecoveryPoint> = Note::point("undo-point");

/// The note with the offset before which all is written. It first appears just before the first write.
const COPIED: Note<u64> = Note::text("copied");

/// The note that the image has been equal to the point.
pub(super) const EQUAL: Note<bool> = Note::text("equal");

/// How long the step waits for a mirror that makes no progress. Users have no Nexus meanwhile.
const STALL_LIMIT: Duration = Duration::from_secs(120);

/// Runs the step.
///
/// # Errors
/// [`StepError::Permanent`] if Nexus was started, and [`StepError::Transient`] if the image differs afterwards.
pub(crate) async fn run(ctx: &Context) -> Result<StepDone, StepError> {
    let target = Target::read(ctx).await?;
    let Target { site, image, point, .. } = &target;
    let cli = site.rbd()?;
    let is_marked = marks::read(&cli, image).await? == Some(ImageMark::Overwriting);
    let mut undo = ctx.noted(UNDO)?;
    if is_marked || ctx.noted(EQUAL)? != Some(true) {
        let mut copied = ctx.noted(COPIED)?.unwrap_or(0);
        confirm_stopped(&target, is_marked).await?;
        if !is_marked {
            refuse_outdated(ctx, point)?;
            undo = Some(keep(ctx, &target).await?);
            if copied > 0 {
                copied = 0;
                ctx.note(COPIED, &copied).await?;
            }
            marks::set(&cli, image, ImageMark::Overwriting, &*ctx.gate).await?;
        }
        ctx.note(COPIED, &copied).await?;
        let work = while_reachable(site, image, copy_and_compare(ctx, &target, copied));
        under_lease::hold(&*ctx.gate, "the copy", work).await?;
        ctx.note(EQUAL, &true).await?;
        marks::clear(&cli, image, &*ctx.gate).await?;
    }
    let pair = &ctx.pair.name;
    let there = site.name();
    Ok(StepDone::with_detail(match undo {
        Some(undo) => format!(
            "{image} at {there} equals {point}. `understudy restore {pair} {undo}` undoes that; `understudy unpin {pair} {undo}` \
             frees its space"
        ),
        None => {
            format!("{image} at {there} equals {point}. It was partly overwritten before, so that state was not kept")
        }
    }))
}

/// The core no longer cancels the run, but an intact image may have served since an earlier attempt.
fn refuse_outdated(ctx: &Context, point: &str) -> Result<(), StepError> {
    let age_ms = RecoveryPoint::named(point).map(|point| wall_ms().abs_diff(point.taken_ms));
    if !ctx.input.resumed || age_ms <= ctx.noted_by(Step::Survey, ACCEPTED_MS)? {
        return Ok(());
    }
    Err(StepError::permanent(
        "by now the restore would undo more than was accepted: abandon this run, and run `understudy restore` again",
    ))
}

/// Takes the pinned point. The pin comes first, so that the point never exists without it.
async fn keep(ctx: &Context, Target { site, image, .. }: &Target<'_>) -> Result<RecoveryPoint, StepError> {
    let standby = ctx.local();
    let room = Mirror::of(site, &standby, image, &*ctx.gate)?.until_room(STALL_LIMIT).await?;
    let undo = RecoveryPoint { taken_ms: wall_ms() };
    // Until something was written, the new point has all that the one of an earlier attempt has.
    let replaced = ctx.noted(UNDO)?.filter(|_| !ctx.has_noted(ctx.input.step, COPIED));
    ctx.note(UNDO, &undo).await?;
    let pins: Vec<_> = replaced.map(|point| (point, false)).into_iter().chain([(undo, true)]).collect();
    history::change_pins(&site.rbd()?, image, &pins, |_| true, &*ctx.gate).await?;
    room.send(&undo.to_string()).await?;
    Ok(undo)
}

/// The copy resumes at `copied`. The comparison always reads all changes, because Nexus may have run between two attempts.
async fn copy_and_compare(ctx: &Context, target: &Target<'_>, copied: u64) -> Result<(), StepError> {
    let Target { site, image, info, point, .. } = target;
    let ranges = &target.changes(ctx).await?;
    let image = Image { name: image, info };
    let transfer = Transfer {
        ctx,
        from: site,
        to: site,
        source: image,
        image,
        snapshot: point,
        equal: None,
        before: point,
        ranges,
    };
    let mut cursor = transfer.start("copied".into(), copied)?;
    loop {
        confirm_stopped(target, true).await?;
        let reached = transfer.copy(&mut cursor).await?;
        ctx.note(COPIED, &cursor.offset).await?;
        if reached == Reached::End {
            break;
        }
    }
    let mut cursor = transfer.start("compared".into(), 0)?;
    loop {
        match transfer.compare(&mut cursor).await? {
            Reached::Checkpoint => {}
            Reached::End => break,
            Reached::Difference(offset) => {
                ctx.note(COPIED, &offset).await?;
                return Err(StepError::transient(format!(
                    "{} at {} differs from {point} at offset {offset}, and is written again. Make sure that nothing there has it \
                     mounted",
                    image.name,
                    site.name()
                )));
            }
        }
    }
    ctx.gate.progress(format!("{} copied and compared", size(cursor.done)));
    confirm_stopped(target, true).await
}

async fn confirm_stopped(Target { site, .. }: &Target<'_>, is_marked: bool) -> Result<(), StepError> {
    if is_marked {
        return site.confirm_stopped().await;
    }
    let Some(left) = site.remaining_workload().await? else { return Ok(()) };
    Err(StepError::permanent(format!(
        "Nexus at {} was started, and its image has no mark of a restore: {left}. Users may work there, so abandon this run. \
         Before another restore, suspend what creates Nexus, such as Argo CD",
        site.name()
    )))
}
