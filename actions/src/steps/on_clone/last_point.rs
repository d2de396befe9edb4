//! Step `last-point`: takes a recovery point after Nexus has stopped accepting uploads, and waits until it is mirrored.
//! The move then loses nothing.
//!
//! Start reading at [`run`].

use std::time::Duration;

use tokio::time::sleep;
use understudy_clients::clock::wall_ms;
use understudy_core::{DB_FLUSH_MS, PointState, RecoveryPoint};

use crate::context::poller::Poller;
use crate::rbd::{claims, mirror};
use crate::workload::stop::is_stopped_by_fence;
use crate::workload::version;
use crate::{Context, ReadContext, StepDone, StepError, recovery_point};

/// rbd-mirror records how far it is all the time. This leaves room for its restart.
const STALL_LIMIT: Duration = Duration::from_secs(900);

/// Refuses unless Nexus uses the mirrored image, and rbd-mirror runs at this site.
pub(crate) async fn check(ctx: &ReadContext) -> Result<(), StepError> {
    claims::refuse_unprotected(ctx.active_site(), &claims::at_active_site(ctx).await?)?;
    mirror::check_running(&ctx.local()).await
}

/// Runs the step.
///
/// # Errors
/// [`StepError`] if it cannot be taken, or its copy stalls.
pub(crate) async fn run(ctx: &Context) -> Result<StepDone, StepError> {
    let [image] = &ctx.input.images[..] else {
        return Err(StepError::permanent("only a pair with one image can be cloned"));
    };
    let site = ctx.active_site();
    claims::refuse_unprotected(site, &claims::at_active_site(ctx).await?)?;
    let is_stopped = is_stopped_by_fence(ctx);
    if !is_stopped {
        // The database flushes acknowledged writes to its file within this time.
        sleep(Duration::from_millis(DB_FLUSH_MS)).await;
    }
    let point = RecoveryPoint { taken_ms: wall_ms() };
    ctx.gate.progress(format!("taking the last recovery point at {site}"));
    if is_stopped {
        // No pod is left to sync, and none is needed: the volume was unmounted.
        if let Some(left) = ctx.remote().remaining_workload().await? {
            return Err(StepError::permanent(format!("Nexus at {site} was started again: {left}")));
        }
        recovery_point::send(ctx, point, &*ctx.gate).await?;
    } else {
        recovery_point::take_last(ctx, point).await?;
        // A read-only Nexus can be upgraded too. The settings need not give access to its resource.
        if let Ok(Some(current)) = async { ctx.remote().workload().await?.current().await }.await {
            version::refuse_upgraded(ctx, &serde_json::json!(current))?;
        }
    }
    let mut poller = Poller::within(STALL_LIMIT);
    let mut last_position = None;
    loop {
        let inventory = recovery_point::Inventory::read(ctx).await?;
        if last_position.replace(inventory.position) != Some(inventory.position) {
            poller.extend(STALL_LIMIT);
        }
        match inventory.points.iter().find(|(other, _)| *other == point) {
            Some((_, PointState::Complete)) => break,
            Some((_, PointState::Pending)) => {}
            // The next attempt takes another one.
            _ => return Err(StepError::transient(format!("rbd-mirror has passed over {image}@{point}"))),
        }
        ctx.gate.progress(format!("copying the last uploads to {}", ctx.standby_site()));
        ctx.gate.check_cancelled().await?;
        if !poller.next().await {
            // Users cannot upload, and another attempt would make them wait as long again.
            return Err(StepError::permanent(format!("the copy of {image} has made no progress for {STALL_LIMIT:?}")));
        }
    }
    Ok(StepDone::with_detail(format!("{image}@{point} holds everything, and is complete at {}", ctx.standby_site())))
}
