//! Step `mirror-back`: restores the local rbd-mirror to its state before the quiesce, and adds the snapshot schedule
//! for the reverse direction.
//!
//! It runs after the promotion, and when a run is cancelled before it. In: the notes of the step `quiesce`. Out: our
//! addresses removed from the blocklist, rbd-mirror started again, Rook's operator enabled again, and a schedule of
//! mirror snapshots on a promoted image. Each part reads first, so it is safe to repeat. Start reading at [`run`].

use understudy_config::Rbd;

use crate::promotion::attempt::refuse_if_any_runs;
use crate::rbd::interrupted::note_late_interruptions;
use crate::rbd::quiesce_notes::has_begun;
use crate::rbd::{blocklist, schedule};
use crate::steps::storage::quiesce;
use crate::{Context, Site, StepDone, StepError};

/// Reverts the step `quiesce`.
///
/// # Errors
/// [`StepError`] if something cannot be reverted now.
pub(crate) async fn run(ctx: &Context, settings: &Rbd) -> Result<StepDone, StepError> {
    refuse_if_any_runs(ctx)?;
    let cli = Site::local_rbd(settings);
    if has_begun(ctx) {
        note_late_interruptions(ctx, &cli).await?;
    }
    // First, because rbd-mirror could not connect otherwise.
    let lifted = blocklist::lift(ctx, &cli).await?;
    let started = quiesce::start_again(ctx, settings).await?;
    quiesce::remove_skip_label(ctx, settings).await?;
    let mut detail = format!("{lifted} addresses off the blocklist; {started}");
    for image in &ctx.input.images {
        if let Some(interval) = schedule::ensure(ctx, &cli, image, settings.schedule.as_deref()).await? {
            detail.push_str(&format!("; mirror snapshots each {interval} of {image}"));
        }
    }
    Ok(StepDone::with_detail(detail))
}

#[cfg(test)]
mod tests;
