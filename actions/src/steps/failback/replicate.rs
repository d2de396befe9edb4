//! Step `replicate`: waits until the recovery point with all of the clone's data is mirrored to this site, and checks the last passes.
//! From then on the clone is no longer needed (X8). Both visit every object, so the route does not wait for them.

use understudy_clients::rbd::blocks::MANY_OBJECTS;
use understudy_clients::rbd_output::recovery_points;
use understudy_core::{Note, RecoveryPoint, Routed, Step};

use super::hand_over::POINT;
use super::pass::{Checked, Passes};
use super::sites::ReturnSites;
use super::users;
use crate::context::under_lease;
use crate::rbd::mirror::has_unsent;
use crate::rbd::snapshots;
use crate::{Context, StepDone, StepError};

/// The note that all data of the clone is at both sites.
pub(super) const REPLICATED: Note<RecoveryPoint> = Note::point("complete");

/// The note that the check of the last passes has failed, or could not be made. The clone is then kept.
pub(super) const UNPROVEN: Note<bool> = Note::text("unproven");

/// Runs the step.
///
/// # Errors
/// [`StepError::Permanent`] if the point does not arrive, or the image has other changes than the clone.
pub(crate) async fn run(ctx: &Context) -> Result<StepDone, StepError> {
    let sites = ReturnSites::of(ctx).await?;
    let noted = ctx.noted_by(Step::HandOver, POINT)?;
    let handed_over = noted.ok_or_else(|| StepError::permanent("hand-over has noted no recovery point"))?;
    // While this step was stuck, later points may have replaced that one.
    let arrived = recovery_points(&sites.here.rbd()?.snapshots(&sites.image).await?);
    let point = match arrived.last().filter(|newest| **newest >= handed_over) {
        Some(newest) => *newest,
        None => {
            if has_unsent(&sites.there.rbd()?.snapshots(&sites.image).await?) {
                yield_to_nexus(ctx, &sites).await?;
                sites.until_room(ctx).await?.mirror_snapshot().await?;
            }
            sites.until_point_arrives(ctx, handed_over).await?
        }
    };
    under_lease::hold(&*ctx.gate, "the copy", check(ctx, &sites, handed_over)).await?;
    // A forced promotion in the middle of a copy falls back by one mirror snapshot, which must not be one of an unfinished pass (S8).
    // Once the route is switched, the next recovery point serves for that.
    if users::routed(ctx).await != Routed::There {
        let marker = snapshots::new_pass(0);
        sites.until_room(ctx).await?.send(&marker).await?;
        sites.until_mirrored(ctx, &marker).await?;
    }
    ctx.note(REPLICATED, &point).await?;
    Ok(StepDone::with_detail(format!(
        "{}@{point} has all data of the clone, and is complete at {}",
        sites.image,
        sites.here.name()
    )))
}

/// The mirror's scan of a large image would slow the start of Nexus, which users are waiting for.
async fn yield_to_nexus(ctx: &Context, sites: &ReturnSites<'_>) -> Result<(), StepError> {
    let info = sites.here.rbd()?.info(&sites.image).await?;
    if info.objects >= MANY_OBJECTS && !info.has_object_map {
        sites.there.app().await?.has_started(ctx, sites.there.start_limit()).await;
    }
    Ok(())
}

async fn check(ctx: &Context, sites: &ReturnSites<'_>, point: RecoveryPoint) -> Result<(), StepError> {
    let there = sites.there.name();
    ctx.gate.progress(format!("checking that nothing else has written at {}", sites.there.name()));
    match Passes::handed_over(ctx)?.check(sites, &point.to_string()).await? {
        Checked::Equal => Ok(()),
        Checked::SnapshotGone => {
            ctx.note(UNPROVEN, &true).await?;
            let warning = "the last passes were read back, but not checked for other writers: their snapshots are gone";
            ctx.warn(None, warning.into()).await.map(drop)
        }
        Checked::DiffersAt(offset) => {
            ctx.note(UNPROVEN, &true).await?;
            Err(StepError::permanent(format!(
                "{} at {there} was not equal to the clone at offset {offset} when Nexus started on it, so its file system may be \
                 damaged. The clone is kept",
                sites.image
            )))
        }
    }
}
