//! The last part of the step `promote`: discards an object map that the promotion may have left wrong (X5).
//!
//! A forced promotion in the middle of a copy rolls back the data and the object map, but not always to the same snapshot. A client that
//! trusts the map then reads zeros where the image has data. Disabling and enabling the feature marks the maps of the image and of all its
//! snapshots as invalid, and Ceph ignores such maps.
//!
//! `rbd object-map rebuild` is not used. It visits every object, and it leaves the wrong map in the mirror snapshot of the promotion, so that
//! the next copy of the image lacks the same data. Start reading at [`reset_after`].
//!
//! # Source
//! Ceph 16.2.15: both calls together took 0.5 s for 2 TiB, and a rebuild took 14 s for 256 GiB.

use futures::future::join_all;
use understudy_clients::rbd::Cli;
use understudy_config::Rbd;
use understudy_core::{ImageName, ImagePoint, Note};

use crate::rbd::change_again;
use crate::rbd::images::{all, with_retries};
use crate::{Context, Site, StepDone, StepError};

/// Resets the map of each image that may have been rolled back, and adds that to the result of the promotion. Safe to repeat.
///
/// # Errors
/// [`StepError::Permanent`] if a map may still be wrong.
pub(crate) async fn reset_after(mut promoted: StepDone, ctx: &Context, settings: &Rbd) -> Result<StepDone, StepError> {
    // Of an image that something else has promoted, no complete copy is known.
    let was_in_sync = |point: &ImagePoint| point.newest_complete.is_some() && !point.mid_sync;
    let may_be_wrong =
        |image: &&ImageName| !ctx.input.points.iter().any(|point| point.image == **image && was_in_sync(point));
    let cli = Site::local_rbd(settings);
    let resets = ctx.input.images.iter().filter(may_be_wrong).map(|image| async move {
        let was_reset = reset(ctx, &cli, image).await.map_err(|error| {
            let what = format!(
                "{image} is primary, but its object map may be wrong and was not reset: do not mount it; retry"
            );
            StepError::permanent(what).because(error)
        })?;
        Ok(was_reset.then_some(image))
    });
    for image in all(join_all(resets).await)?.into_iter().flatten() {
        promoted.detail.push_str(&format!(
            "; the object map of {image} was reset, and mirroring is slower until `rbd object-map rebuild {image}`"
        ));
    }
    Ok(promoted)
}

/// Returns whether the image has an object map.
async fn reset(ctx: &Context, cli: &Cli<'_>, image: &ImageName) -> Result<bool, StepError> {
    let note = Note::<String>::text("").with_key(format!("object map of {image}"));
    if with_retries(|| cli.info(image)).await?.has_object_map {
        // An attempt that ends between the two calls leaves the feature disabled.
        ctx.note(note, &"reset".into()).await?;
        change_again(cli.disable_object_map(image), ctx.gate.permit().await?).await?;
    } else if !ctx.has_noted(ctx.input.step, note) {
        return Ok(false);
    }
    change_again(cli.enable_object_map(image), ctx.gate.permit().await?).await?;
    Ok(true)
}

#[cfg(test)]
mod tests;
