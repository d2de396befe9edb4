//! Step `overwrite`: keeps the image in a pinned recovery point (X8), and makes it equal to the older one.
//!
//! The image has a mark from before the first write until after the comparison. An image without it is intact, whatever the journal
//! says, and is kept again before anything is written (X9). Start reading at [`run`].

use std::time::Duration;

use tokio::time::sleep;
use understudy_clients::clock::wall_ms;
use understudy_clients::rbd::objects::Image;
use understudy_clients::rbd::writer::Writer;
use understudy_clients::rbd_diff::{Extent, total};
use understudy_core::note::EQUAL;
use understudy_core::note::{ACCEPTED_MS, COPIED};
use understudy_core::{ImageMark, KeptSnapshot, Note, RecoveryPoint, Step};

use super::target::{STALL_LIMIT, Target};
use crate::context::under_lease;
use crate::rbd::block_copy::{Reached, Transfer};
use crate::rbd::mirror::Mirror;
use crate::rbd::transfer::{begin_attempt, while_reachable};
use crate::rbd::{clients, history, marks};
use crate::{Context, StepDone, StepError};

/// The note with the point that keeps what is overwritten.
const UNDO: Note<RecoveryPoint> = Note::point(understudy_core::note::UNDO_POINT);

/// No pod is created, mounts the volume and is gone again in less time.
const CHECKED_EVERY: Duration = Duration::from_secs(10);

/// A mirror that works makes room for a kept snapshot. One that makes no progress for this long must not keep Nexus down.
const KEPT_STALL_LIMIT: Duration = Duration::from_secs(20);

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
        let work = while_reachable(site, image, overwrite(ctx, &target, is_marked));
        undo = under_lease::hold(&*ctx.gate, "the copy", work).await?.or(undo);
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
            format!(
                "{image} at {there} equals {point}. It was partly overwritten before, so this run has no point that undoes it"
            )
        }
    }))
}

/// Returns the undo point, if this attempt has taken one. The scan comes before the mark, because it may take long: a Nexus that is
/// started meanwhile finds an intact image.
async fn overwrite(ctx: &Context, target: &Target<'_>, is_marked: bool) -> Result<Option<RecoveryPoint>, StepError> {
    let Target { site, image, info, point, .. } = target;
    confirm_stopped(target, is_marked).await?;
    let mut writer = begin_attempt(ctx, site, Image { name: image, info }).await?;
    if !is_marked && ctx.input.resumed && !is_accepted(ctx, point)? {
        return Err(StepError::permanent(
            "by now the restore would undo more than was accepted: abandon this run, and run `understudy restore` again",
        ));
    }
    let undo = if is_marked { None } else { Some(keep_intact(ctx, target).await?) };
    let ranges = while_stopped(target, is_marked, target.changes(ctx)).await?;
    if is_marked {
        keep_marked(ctx, target, total(&ranges)).await?;
    }
    let copied = ctx.noted(COPIED)?.filter(|_| is_marked).unwrap_or(0);
    ctx.note(COPIED, &copied).await?;
    if !is_marked {
        marks::set(&site.rbd()?, image, ImageMark::Overwriting, &*ctx.gate).await?;
    }
    let mut difference =
        while_stopped(target, true, copy_and_compare(ctx, target, &mut writer, &ranges, copied)).await?;
    // Nexus may have changed what an earlier attempt had copied.
    if let Some(offset) = difference.filter(|offset| *offset < copied) {
        difference = while_stopped(target, true, copy_and_compare(ctx, target, &mut writer, &ranges, offset)).await?;
    }
    let Some(offset) = difference else { return clients::confirm_closed(ctx, site).await.map(|()| undo) };
    ctx.note(COPIED, &offset).await?;
    Err(StepError::transient(format!(
        "{} at {} differs from {point} at offset {offset}, and is written again. Make sure that nothing there has it mounted",
        image,
        site.name()
    )))
}

/// The core no longer cancels the run when its consent is outdated.
fn is_accepted(ctx: &Context, point: &str) -> Result<bool, StepError> {
    let age_ms = RecoveryPoint::named(point).map(|point| wall_ms().abs_diff(point.taken_ms));
    Ok(age_ms <= ctx.noted_by(Step::Survey, ACCEPTED_MS)?)
}

/// Nothing shows whether Nexus has run since the last attempt. The image may be a mixture, so it must not become a recovery point.
async fn keep_marked(ctx: &Context, Target { site, image, .. }: &Target<'_>, bytes: u64) -> Result<(), StepError> {
    let standby = ctx.local();
    let kept = KeptSnapshot { taken_s: wall_ms().unsigned_abs() / 1000, size_mib: bytes.div_ceil(1 << 20) };
    let fate = match Mirror::of(site, &standby, image, &*ctx.gate)?.until_room(KEPT_STALL_LIMIT).await {
        Ok(room) => {
            room.snapshot(&kept.to_string()).await?;
            format!("{image}@{kept} at {} keeps that state until you remove it", site.name())
        }
        Err(error) if error.is_permanent() => {
            "No snapshot keeps that state, because the mirror has no room for one".to_owned()
        }
        Err(error) => return Err(error),
    };
    let warning = format!("Nexus may have run on the partly overwritten image. {fate}");
    ctx.warn(Some(&kept.taken_s.to_string()), warning).await.map(drop)
}

/// Takes the pinned point. The pin comes first, so that the point never exists without it.
async fn keep_intact(ctx: &Context, Target { site, image, .. }: &Target<'_>) -> Result<RecoveryPoint, StepError> {
    let standby = ctx.local();
    let room = Mirror::of(site, &standby, image, &*ctx.gate)?.until_room(STALL_LIMIT).await?;
    let undo = RecoveryPoint { taken_ms: wall_ms() };
    ctx.note(UNDO, &undo).await?;
    // The image is still intact, so the new point takes the place of that of an earlier attempt.
    let pins: Vec<_> = ctx.noted(UNDO)?.map(|earlier| (earlier, false)).into_iter().chain([(undo, true)]).collect();
    history::change_pins(&site.rbd()?, image, &pins, |_| true, &*ctx.gate).await?;
    room.send(&undo.to_string()).await?;
    Ok(undo)
}

/// The copy resumes at `copied`. The comparison always covers all changes, because Nexus may have run between two attempts.
/// Returns an offset at which the image differs.
async fn copy_and_compare(
    ctx: &Context,
    target: &Target<'_>,
    writer: &mut Option<Writer<'_>>,
    ranges: &[Extent],
    copied: u64,
) -> Result<Option<u64>, StepError> {
    let Target { site, image, info, point, .. } = target;
    let image = Image { name: image, info };
    let transfer = Transfer {
        gate: &*ctx.gate,
        from: site.rbd()?,
        to: site.rbd()?,
        site: site.name(),
        source: image,
        image,
        snapshot: point,
        equal: None,
        before: point,
        ranges,
        has_checksums: writer.is_some(),
    };
    let mut copy = transfer.start("copied".into(), copied).await?;
    loop {
        let reached = transfer.copy(&mut copy, writer).await?;
        ctx.note(COPIED, &copy.offset).await?;
        if reached == Reached::End {
            break;
        }
    }
    let mut cursor = transfer.start("compared".into(), 0).await?;
    cursor.use_sums_of(copy);
    loop {
        match transfer.compare(&mut cursor).await? {
            Reached::Checkpoint => {}
            Reached::End => return Ok(None),
            Reached::Difference(offset) => return Ok(Some(offset)),
        }
    }
}

/// Awaits `work`, and fails if Nexus is started meanwhile: it would write where the scan or the comparison has been already.
async fn while_stopped<T>(
    target: &Target<'_>,
    is_marked: bool,
    work: impl Future<Output = Result<T, StepError>>,
) -> Result<T, StepError> {
    let until_started = async {
        loop {
            sleep(CHECKED_EVERY).await;
            if let Err(started @ StepError::Permanent { .. }) = confirm_stopped(target, is_marked).await {
                return started;
            }
        }
    };
    let result = tokio::select! {
        result = Box::pin(work) => result?,
        started = until_started => return Err(started),
    };
    confirm_stopped(target, is_marked).await.map(|()| result)
}

async fn confirm_stopped(Target { site, image, .. }: &Target<'_>, is_marked: bool) -> Result<(), StepError> {
    if is_marked {
        site.confirm_stopped().await?;
    }
    let left = if is_marked { None } else { site.remaining_workload().await? };
    let Some(left) = left else { return clients::refuse_mapped(site, image).await };
    Err(StepError::permanent(format!(
        "Nexus at {} was started, and its image has no mark of a restore: {left}. Users may work there, so abandon this run. \
         Before another restore, suspend what creates Nexus, such as Argo CD",
        site.name()
    )))
}
