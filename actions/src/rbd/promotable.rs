//! Checks whether a promotion would leave one complete generation of an image's data (X5).
//!
//! In the middle of a copy the content of the image is a mixture. For an ordinary copy a forced promotion rolls back the
//! partial data; for the copy of a demotion it keeps the mixture, with and without force, and exits with 0. A user's
//! snapshot below the copy in progress makes each forced promotion crash. During the first two copies of an image there is
//! nothing to roll back to (X5).
//!
//! In: the state of an image. Out: nothing, or a [`StepError`] with the possible ways to continue. Start reading at
//! [`check`].

use futures::future::join_all;
use understudy_clients::rbd::Cli;
use understudy_clients::rbd_output::{Snapshot, crashes_a_promote, may_roll_back_to_nothing};
use understudy_config::Storage;
use understudy_core::{ImageFacts, ImagePoint, Step};

use crate::rbd::images::{all, with_retries};
use crate::rbd::quiesce_notes::has_begun;
use crate::{Context, StepError};

/// Describes how to get the last complete generation.
const MANUAL: &str = "docs/on-call.md, \"A copy that must not be promoted\"";

/// Checked before a copy is interrupted for a promotion that would then be refused.
///
/// # Errors
/// Those of [`check`].
pub(crate) async fn check_all(ctx: &Context, cli: &Cli<'_>, images: &[ImageFacts]) -> Result<(), StepError> {
    all(join_all(images.iter().map(|facts| check(ctx, cli, facts))).await).map(drop)
}

/// Checked right before a promotion, by `rbd` or by csi-addons.
///
/// # Errors
/// [`StepError::Permanent`] if the copy must not be promoted in its current state, and [`StepError::Damaged`] if it may be empty.
pub(crate) async fn check(ctx: &Context, cli: &Cli<'_>, facts: &ImageFacts) -> Result<(), StepError> {
    if facts.primary || facts.syncing.is_none() && facts.newest_complete.is_some() {
        return Ok(());
    }
    not_half_demoted(ctx, facts)?;
    let snapshots = with_retries(|| cli.snapshots(&facts.image)).await?;
    not_empty(ctx, cli, facts, &snapshots).await?;
    crashes_nothing(ctx, cli, facts, &snapshots).await
}

/// Refuses an image that may hold nothing after a promotion. An accepted loss is no consent to that: the promotion would also remove the
/// snapshot that has the data.
async fn not_empty(ctx: &Context, cli: &Cli<'_>, facts: &ImageFacts, snapshots: &[Snapshot]) -> Result<(), StepError> {
    let image = &facts.image;
    // The core names a snapshot only if it has seen two complete copies. Of a newer state it learns before the promotion.
    let is_unnamed = |point: &ImagePoint| {
        point.image == *image
            && point.mid_sync
            && point.newest_complete == facts.newest_complete
            && point.snapshot.is_none()
    };
    let is_unproven = facts.newest_complete.is_none() || ctx.input.points.iter().any(is_unnamed);
    if !is_unproven || !may_roll_back_to_nothing(&with_retries(|| cli.info(image)).await?, snapshots) {
        return Ok(());
    }
    Err(StepError::Damaged(format!(
        "{image} is a new copy, and a promote before its second copy is complete may leave an empty image. If the storage of {site} answers, \
         abandon this run and wait for the copy. If it is lost, see {MANUAL}",
        site = ctx.active_site()
    )))
}

/// Refuses an image with only a part of the active site's demotion.
fn not_half_demoted(ctx: &Context, facts: &ImageFacts) -> Result<(), StepError> {
    if !facts.half_demoted {
        return Ok(());
    }
    let image = &facts.image;
    let progress = facts.progress.map_or_else(String::new, |(copied, of)| format!(", {copied} of {of} objects so far"));
    let then = match ctx.input.step == Step::Promote || has_begun(ctx) {
        true => "abandon this run, which starts rbd-mirror again, wait until the copy is complete, and start a new one",
        false => "wait until the copy is complete, then retry",
    };
    Err(StepError::permanent(format!(
        "{image} has received only a part of what {site} wrote before it was demoted{progress}: a promote, with or without force, would leave a \
         mixture of two generations. If the storage of {site} answers, {then}. If it is lost, see {MANUAL}",
        site = ctx.active_site()
    )))
}

async fn crashes_nothing(
    ctx: &Context,
    cli: &Cli<'_>,
    facts: &ImageFacts,
    snapshots: &[Snapshot],
) -> Result<(), StepError> {
    let image = &facts.image;
    let Some(snapshot) = crashes_a_promote(snapshots) else { return Ok(()) };
    let remedy = match &ctx.pair.storage {
        Storage::VolumeReplication(_) => {
            format!(
                "the release of ceph-csi's client cannot be read; if it is a newer one, make sure that rbd-mirror at {} is stopped, \
             set replicationState: primary in the VolumeReplication by hand, then retry",
                ctx.standby_site()
            )
        }
        Storage::Rbd(_) | Storage::Hooks(_) | Storage::None => {
            let release = with_retries(|| cli.release()).await?;
            if release.promotes_past_any_snapshot() {
                return Ok(());
            }
            format!("this one is {release}: name a newer `rbd` in storage.rbd.rbd, reload, then retry")
        }
    };
    Err(StepError::permanent(format!(
        "snapshot {} of {image} is between the copy in progress and the last complete one, where a forced promote crashes in each \
         client of Ceph before 18.2.5 and 19.2.3; {remedy}. For other ways see {MANUAL}. Never run `rbd mirror image disable \
         --force {image}`: it crashes too, and leaves mirroring half disabled",
        snapshot.name
    )))
}

#[cfg(test)]
mod tests;
