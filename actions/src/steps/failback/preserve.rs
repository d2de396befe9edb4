//! Step `preserve`: stops Nexus at the old site, and takes a snapshot of its image. Only an operator removes that
//! snapshot (X8).

use understudy_clients::clock::wall_ms;
use understudy_clients::rbd::writer::Writer;
use understudy_core::note::{DELETED, KEPT, MARKED};
use understudy_core::{ImageMark, KeptSnapshot, Note, Step};

use super::carry::UNWRITTEN;
use super::sites::ReturnSites;
use super::users;
use crate::context::under_lease;
use crate::rbd::marks;
use crate::rbd::mirror::Room;
use crate::rbd::transfer::not_written;
use crate::workload::data_version;
use crate::{Context, ReadContext, StepDone, StepError};

/// The note that `hand-over` removes the mark.
const UNMARKED: Note<bool> = Note::text("unmarked");

/// Refuses unless Nexus at the old site can be stopped.
pub(crate) async fn check(ctx: &ReadContext) -> Result<(), StepError> {
    ctx.remote().check_planned_stop().await
}

/// Runs the step.
///
/// # Errors
/// [`StepError`] if Nexus does not stop, or the snapshot cannot be taken.
pub(crate) async fn run(ctx: &Context) -> Result<StepDone, StepError> {
    users::confirm_on_clone(ctx).await?;
    let sites = ReturnSites::of(ctx).await?;
    // Once the image is overwritten, whatever starts Nexus there opens the newer data.
    match data_version::running(&sites.there).await {
        Some(old) => sites.refuse_older_operator(&old.writer).await?,
        // An earlier attempt has compared them.
        None if ctx.has_noted(Step::Preserve, DELETED) => {}
        None => sites.refuse_unproven_operator().await?,
    }
    sites.there.stop_for_move(ctx).await?;
    let remote = sites.there.rbd()?;
    // Without the mark, Nexus may have run on the image since an earlier attempt.
    let is_marked = marks::read(&remote, &sites.image).await? == Some(ImageMark::Overwriting);
    let kept = match ctx.noted(KEPT)?.filter(|_| is_marked) {
        Some(kept) => kept.to_string(),
        None => {
            let written = sites.while_reachable(sites.difference(None, None)).await?.written_there;
            if written > 0 && ctx.has_noted(Step::Carry, UNWRITTEN) {
                let there = sites.there.name();
                let warning = format!(
                    "{there} has written since `carry`: any uploads of that time are only in the kept snapshot"
                );
                ctx.warn(None, warning).await?;
            }
            let kept = KeptSnapshot { taken_s: wall_ms().unsigned_abs() / 1000, size_mib: written.div_ceil(1 << 20) };
            ctx.note(KEPT, &kept).await?;
            kept.to_string()
        }
    };
    let room = sites.until_room(ctx).await?;
    ctx.note(MARKED, &true).await?;
    marks::set(&remote, &sites.image, ImageMark::Overwriting, &*ctx.gate).await?;
    room.snapshot(&kept).await?;
    let image = &sites.image;
    let there = sites.there.name();
    let pair = &ctx.pair.name;
    Ok(StepDone::with_detail(format!(
        "{image}@{kept} keeps all that {there} had; after the return, `understudy inspect {pair} {kept}` opens it"
    )))
}

/// Refuses to write to an image that has lost its mark: Nexus may have run on it since the snapshot was kept (X9).
///
/// - `mark`: what was just read. Nexus must be proven to be stopped, because the mark may be set again.
pub(super) async fn confirm_marked(
    ctx: &Context,
    sites: &ReturnSites<'_>,
    mark: Option<ImageMark>,
) -> Result<(), StepError> {
    let remote = sites.there.rbd()?;
    if mark == Some(ImageMark::Overwriting) {
        return Ok(());
    }
    // Earlier releases set no mark.
    if !ctx.has_noted(Step::Preserve, MARKED) || ctx.has_noted(ctx.input.step, UNMARKED) {
        return marks::set(&remote, &sites.image, ImageMark::Overwriting, &*ctx.gate).await;
    }
    Err(StepError::permanent(format!(
        "{} at {} has lost its mark, so it may hold uploads that no snapshot keeps: abandon this run, and start another return",
        sites.image,
        sites.there.name()
    )))
}

/// Removes the mark from an image that equals the clone, and then takes the snapshot `name`.
pub(super) async fn clear_mark(
    ctx: &Context,
    sites: &ReturnSites<'_>,
    writer: Option<Writer<'_>>,
    room: Room<'_>,
    name: &str,
) -> Result<(), StepError> {
    ctx.note(UNMARKED, &true).await?;
    let Some(mut writer) = writer else {
        marks::clear(&sites.there.rbd()?, &sites.image, &*ctx.gate).await?;
        return room.snapshot(name).await;
    };
    let failed = not_written(sites.there.name());
    let work = async {
        writer.remove_metadata(marks::KEY, ctx.gate.permit().await?).await.map_err(failed)?;
        writer.take_snapshot(name, ctx.gate.permit().await?).await.map_err(failed)?;
        writer.close().await.map_err(failed)
    };
    under_lease::hold(&*ctx.gate, "the recovery point", sites.while_reachable(work)).await
}
