//! Step `replicate`: waits until the recovery point with all of the clone's data is mirrored to this site. From then on
//! the old site may fail again at any moment, and the clone is no longer needed (X8).

use std::time::Duration;

use understudy_core::{Note, RecoveryPoint, Step};

use super::hand_over::POINT;
use super::sites::ReturnSites;
use crate::rbd::snapshots;
use crate::{Context, StepDone, StepError};

/// The note that all data of the clone is at both sites.
pub(super) const REPLICATED: Note<RecoveryPoint> = Note::point("complete");

/// Uploads are refused meanwhile, so a mirror that stalls for this long cancels the return.
const STALL_LIMIT: Duration = Duration::from_secs(120);

/// Runs the step.
///
/// # Errors
/// [`StepError::Permanent`] if the point does not arrive.
pub(crate) async fn run(ctx: &Context) -> Result<StepDone, StepError> {
    let sites = ReturnSites::of(ctx).await?;
    let noted = ctx.noted_by(Step::HandOver, POINT)?;
    let mut point = noted.ok_or_else(|| StepError::permanent("hand-over has noted no recovery point"))?;
    while !sites.until_mirrored(ctx, &point.to_string(), STALL_LIMIT).await? {
        // No user has written since, so another snapshot holds the same uploads.
        point.taken_ms += 1;
        sites.until_room(ctx).await?.send(&point.to_string()).await?;
    }
    // A forced promotion in the middle of a copy falls back by one mirror snapshot, which must not be one of an unfinished pass (S8).
    let marker = snapshots::new_pass(0);
    sites.until_room(ctx).await?.send(&marker).await?;
    sites.until_mirrored(ctx, &marker, STALL_LIMIT).await?;
    ctx.note(REPLICATED, &point).await?;
    Ok(StepDone::with_detail(format!(
        "{}@{point} has all data of the clone, and is complete at {}",
        sites.image,
        sites.here.name()
    )))
}
