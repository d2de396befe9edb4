//! Step `mirror-back`: restores the local rbd-mirror to its state before the quiesce, and adds the snapshot schedule
//! for the reverse direction.
//!
//! It runs after the promotion, and when a run is cancelled before it. In: the notes of the step `quiesce`. Out: our
//! addresses removed from the blocklist, rbd-mirror started again, Rook's operator enabled again, and a schedule of
//! mirror snapshots on a promoted image. Each part reads first, so it is safe to repeat. Start reading at [`run`].

use futures::future::try_join_all;
use understudy_config::Rbd;

use crate::promotion::attempt::refuse_if_any_runs;
use crate::rbd::blocklist;
use crate::rbd::interrupted::note_late_interruptions;
use crate::rbd::quiesce_notes::has_begun;
use crate::rbd::snapshots::schedule;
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
    if let Some(interval) = &settings.schedule {
        let scheduled = try_join_all(ctx.input.images.iter().map(|image| schedule(ctx, &cli, image, interval))).await?;
        let scheduled: Vec<String> = scheduled.into_iter().flatten().collect();
        if !scheduled.is_empty() {
            detail.push_str(&format!("; mirror snapshots each {interval} of {}", scheduled.join(", ")));
        }
    }
    Ok(StepDone::with_detail(detail))
}

#[cfg(test)]
mod tests;
