//! Step `copy`: mirrors the active site's image to this site, and waits until the copy is complete.
//!
//! It then records the image's name for the daemon. Start reading at [`run`].

use std::time::Duration;

use tokio::time::Instant;
use understudy_clients::rbd::Cli;
use understudy_core::ImageName;

use super::{active, image_there, standby};
use crate::context::estimate::Estimate;
use crate::context::poller::Poller;
use crate::rbd::claims::{image_at, images_of};
use crate::rbd::images::{exists, read};
use crate::rbd::pool_space::{Needs, SURVEYED};
use crate::rbd::{change_again, images_in_use, schedule};
use crate::{Context, ReadContext, StepDone, StepError};

/// rbd-mirror records how far it is all the time. This leaves room for its restart, or a short break of the link.
const STALL_LIMIT: Duration = Duration::from_secs(1800);

/// rbd-mirror looks for new images every 30 s.
const BEGINS_WITHIN: Duration = Duration::from_secs(180);

/// Fails if the pool lacks room. An operator can make room after `clear`, by deleting the image that was set aside.
pub(crate) async fn check(ctx: &ReadContext) -> Result<(), StepError> {
    let Some(there) = image_at(&images_of(ctx), ctx.primary()?, &ctx.bundle()?).await? else { return Ok(()) };
    let remote = ctx.remote_rbd_to_write()?;
    let whole = room_for(ctx, &there, remote.info(&there).await?.size);
    whole.or_measured(async { Ok(remote.used(&there).await?) }).await?.check().await.map(drop)
}

fn room_for<'a>(ctx: &'a ReadContext, image: &ImageName, bytes: u64) -> Needs<'a> {
    let advice = "delete what is no longer needed there, such as the image that was set aside, then retry";
    Needs { advice, ..Needs::of(&[&ctx.local()], image, bytes) }
}

/// Runs the step.
///
/// # Errors
/// [`StepError::Permanent`] if there is no room, or no copy begins.
pub(crate) async fn run(ctx: &Context) -> Result<StepDone, StepError> {
    let there = image_there(ctx)?;
    let local = standby(ctx)?;
    let remote = active(ctx)?;
    let began = Instant::now();
    let mut needs = room_for(ctx, &there, ctx.noted(SURVEYED)?.unwrap_or(0));
    if !exists(&local, &there).await? {
        let measured = async {
            ctx.gate.progress(format!("measuring how much of {there} is used"));
            Ok(remote.used(&there).await?)
        };
        let whole = room_for(ctx, &there, remote.info(&there).await?.size);
        needs = whole.or_measured(measured).await?;
        needs.confirm(ctx).await?;
        // A later attempt finds the image, and watches the pool with the same margin.
        ctx.note(SURVEYED, &needs.writes.iter().map(|(.., bytes)| bytes).sum()).await?;
    }
    if remote.info(&there).await?.mirroring.is_none() {
        ctx.gate.progress(format!("enabling the mirror of {there} at {}", ctx.active_site()));
        change_again(remote.enable_mirroring(&there), ctx.gate.permit().await?).await?;
    }
    needs.watch(Box::pin(until_complete(ctx, &local, &there, began))).await?;
    // Each recovery point of a pair that clones brings its own mirror snapshot.
    if !ctx.uses_clone() {
        schedule::ensure(ctx, &remote, &there, None).await?;
    }
    // The daemon does not follow a cancelled run to the new image, so its next start must not either.
    ctx.gate.check_cancelled().await?;
    let written = images_in_use::write(&ctx.state, &ctx.pair, std::slice::from_ref(&there));
    written.map_err(|error| StepError::NotNoted(format!("the image in use: {error}")))?;
    let site = ctx.standby_site();
    let took = began.elapsed().as_secs();
    Ok(StepDone::with_detail(format!("{site} has a complete copy of {there} after {took} s")))
}

async fn until_complete(ctx: &Context, local: &Cli<'_>, image: &ImageName, began: Instant) -> Result<(), StepError> {
    let site = ctx.standby_site();
    let mut poller = Poller::within(STALL_LIMIT);
    let mut last_copied = 0;
    let mut estimate = None;
    loop {
        let mut message = format!("waiting until rbd-mirror at {site} begins to copy {image}");
        let mut is_there = false;
        if exists(local, image).await? {
            let info = local.info(image).await?;
            // The image exists a moment before mirroring is enabled on it.
            if info.mirroring.is_some() {
                let (_, facts) = read(local, image, None).await?;
                if facts.primary {
                    return Err(StepError::permanent(format!("{image} is primary at {site}, too: it is not a copy")));
                }
                if facts.newest_complete.is_some() {
                    return Ok(());
                }
                is_there = facts.syncing.is_some();
                if let Some((copied, of)) = facts.progress.filter(|(copied, _)| *copied > 0) {
                    let left = estimate.get_or_insert_with(|| Estimate::since(copied)).time_left(copied, of);
                    message = format!("{copied} of {of} objects copied{left}");
                    if std::mem::replace(&mut last_copied, copied) != copied {
                        poller.extend(STALL_LIMIT);
                    }
                }
            }
        }
        if !is_there && began.elapsed() > BEGINS_WITHIN {
            return Err(StepError::permanent(format!(
                "rbd-mirror at {site} has not begun to copy {image}: see that it runs, and that it knows {} as a peer (`rbd mirror pool \
                 status`), then retry",
                ctx.active_site()
            )));
        }
        ctx.gate.progress(message);
        // A failover waits for the end of this step.
        ctx.gate.check_cancelled_locally()?;
        if !poller.next().await {
            return Err(StepError::transient(format!("the copy of {image} has made no progress for {STALL_LIMIT:?}")));
        }
    }
}
