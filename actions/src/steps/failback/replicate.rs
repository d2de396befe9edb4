//! Step `replicate`: waits until the recovery point with all of the clone's data is mirrored to this site. From then on
//! the old site may fail again at any moment, and the clone is no longer needed (X8).

use std::time::Duration;

use understudy_core::Step;

use super::hand_over::POINT;
use super::sites::ReturnSites;
use crate::rbd::snapshots;
use crate::{Context, StepDone, StepError};

/// The note that all data of the clone is at both sites.
pub(super) const REPLICATED: &str = "complete";

/// Uploads are refused meanwhile, so a mirror that stalls for this long cancels the return.
const STALL_LIMIT: Duration = Duration::from_secs(120);

/// Runs the step.
///
/// # Errors
/// [`StepError::Permanent`] if the point does not arrive.
pub(crate) async fn run(ctx: &Context) -> Result<StepDone, StepError> {
    let sites = ReturnSites::of(ctx).await?;
    let point = ctx
        .noted_by(Step::HandOver, POINT)
        .ok_or_else(|| StepError::permanent("hand-over has noted no recovery point"))?;
    sites.until_mirrored(point, STALL_LIMIT).await?;
    // A forced promotion in the middle of a copy falls back by one mirror snapshot, which must not be one of an unfinished pass (S8).
    let marker = snapshots::new_pass(0);
    sites.there.until_room(&sites.image, &sites.here).await?.send(&marker).await?;
    sites.until_mirrored(&marker, STALL_LIMIT).await?;
    ctx.gate.note(REPLICATED, point.to_owned()).await?;
    Ok(StepDone::with_detail(format!(
        "{}@{point} has all data of the clone, and is complete at {}",
        sites.image,
        sites.here.name()
    )))
}
