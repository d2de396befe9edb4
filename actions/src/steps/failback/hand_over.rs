//! Step `hand-over`: Nexus on the clone stops accepting writes, and the last changes are copied. The old site's image
//! then equals the clone, and gets a recovery point. Start reading at [`run`].

use std::time::Duration;

use tokio::time::sleep;
use understudy_clients::clock::wall_ms;
use understudy_clients::nexus::{NexusApi, ReadOnly};
use understudy_core::{DB_FLUSH_MS, RecoveryPoint};

use super::pass::Passes;
use super::sites::{ReturnSites, size};
use crate::nexus::api_of;
use crate::nexus::read_only::{self, FROZEN};
use crate::rbd::recovery_point;
use crate::steps::switchover::service;
use crate::{Context, StepDone, StepError};

/// The note that Nexus on the clone is stopped, because it cannot be made read-only.
pub(super) const STOPPED: &str = "stopped";

/// The note with the recovery point.
pub(super) const POINT: &str = "point";

/// Runs the step.
///
/// # Errors
/// [`StepError`] if writes cannot be stopped, or the pass fails.
pub(crate) async fn run(ctx: &Context) -> Result<StepDone, StepError> {
    let (sites, mut passes, nexus) = (ReturnSites::of(ctx).await?, Passes::noted(ctx), ctx.nexus()?);
    // Someone may have released the read-only mode since an earlier attempt set it.
    if passes.open.is_some() {
        passes.run(ctx, &sites).await?;
    }
    let api = api_of(&nexus.standby, nexus).await?;
    let is_frozen = stop_writes(ctx, &sites, &api).await?;
    let point = RecoveryPoint { taken_ms: wall_ms() };
    let bytes = passes.run(ctx, &sites).await?;
    let room = sites.there.until_room(&sites.image, &sites.here).await?;
    if is_frozen && !matches!(read_only::state(&api).await?, ReadOnly::Frozen { .. }) {
        return Err(StepError::transient(format!("the read-only mode was released at {}", sites.here.name())));
    }
    sites.confirm_stopped().await?;
    room.send(&point.to_string()).await?;
    ctx.gate.note(POINT, point.to_string()).await?;
    Ok(StepDone::with_detail(format!(
        "{} at {} equals the clone; the last {} were copied and compared",
        sites.image,
        sites.there.name(),
        size(bytes)
    )))
}

/// Afterwards the clone holds all that Nexus has acknowledged. Returns whether it is read-only, and not stopped.
async fn stop_writes(ctx: &Context, sites: &ReturnSites, api: &NexusApi) -> Result<bool, StepError> {
    let here = sites.here.name();
    if ctx.noted(STOPPED).is_none() {
        if read_only::state(api).await? != ReadOnly::Absent {
            ctx.gate.note(FROZEN, format!("Nexus at {here}")).await?;
            read_only::freeze(ctx, api).await?;
            // The database flushes acknowledged writes to its file within this time.
            sleep(Duration::from_millis(DB_FLUSH_MS)).await;
            recovery_point::sync_pod(&ctx.bundle()?, here, ctx.standby()?).await?;
            return Ok(true);
        }
        service::keep(&sites.here).await?;
        ctx.gate.note(STOPPED, format!("Nexus at {here}")).await?;
    }
    service::stop(&sites.here).await.map(|_| false)
}
