//! Step `roll-back`: undoes a cancelled move, so that Nexus runs at the source site again.

use understudy_core::{DemotionUndo, Site};

use super::roles;
use crate::rbd::held;
use crate::rbd::images::exists;
use crate::route::current;
use crate::{Context, Move, StepDone, StepError};

pub(crate) async fn run(ctx: &Context) -> Result<StepDone, StepError> {
    let Move { from, to } = ctx.direction().planned()?;
    if !from.is_to_be_resumed(ctx) {
        return Ok(StepDone::with_detail(format!("Nexus at {} was not stopped by this run", from.name())));
    }
    // An operator, or the daemon of the other site, has completed the move meanwhile (X6).
    if current::each(ctx).await.contains(&Some(if to.is_local { Site::Local } else { Site::Remote })) {
        let run = &ctx.input.run;
        let from = from.name();
        let to = to.name();
        return Err(StepError::permanent(format!(
            "traffic is already routed to {to}, so nothing is stopped there: `understudy skip {run} roll-back --reason route-was-switched` \
             leaves the service at {to}; or switch the route back to {from}, then retry"
        )));
    }
    // A deleted image is not primary, and has no data to wait for.
    let demotion = ctx.input.outstanding.demotion_to_undo(ctx.input.kind, &ctx.input.run);
    let has_demoted = demotion.is_some();
    let may_be_promoted = has_demoted && !is_deleted(ctx, &to).await;
    if may_be_promoted && demotion == Some(DemotionUndo::SwapBack) {
        roles::until_followed(ctx, &to, &from).await?;
        to.stop_for_move(ctx).await?;
        roles::demote(ctx, &to).await?;
        roles::until_complete(ctx, &to, &from).await?;
    } else if may_be_promoted {
        roles::is_untouched(ctx, &to, &from).await?;
    }
    if has_demoted {
        roles::promote(ctx, &from).await?;
    }
    held::release_after_return(ctx).await?;
    from.resume_writes(ctx).await.map(StepDone::with_detail)
}

/// Whether the Ceph of `site` says that it has none of the images.
async fn is_deleted(ctx: &Context, site: &crate::Site<'_>) -> bool {
    let Ok(cli) = site.rbd() else { return false };
    for image in &ctx.input.images {
        if !matches!(exists(&cli, image).await, Ok(false)) {
            return false;
        }
    }
    true
}
