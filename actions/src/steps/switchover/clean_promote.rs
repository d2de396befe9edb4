//! Step `clean-promote`: promotes the images at the destination, without force.

use understudy_core::Step;

use super::{BEGUN, roles};
use crate::rbd::snapshots;
use crate::{Context, Move, StepDone, StepError};

pub(crate) async fn run(ctx: &Context) -> Result<StepDone, StepError> {
    let Move { from, to } = ctx.direction().planned()?;
    // Ceph also promotes a copy that is old or incomplete, without force (S6, X5).
    roles::until_complete(ctx, &from, &to).await?;
    if !ctx.has_noted(Step::CleanPromote, BEGUN) {
        roles::refuse_restarted(ctx, &from).await?;
    }
    ctx.note(BEGUN, &to.name().into()).await?;
    roles::promote(ctx, &to).await?;
    if let Some(interval) = ctx.pair.storage.rbd().and_then(|rbd| rbd.schedule.as_ref()).filter(|_| to.is_local) {
        for image in &ctx.input.images {
            snapshots::schedule(ctx, &to.rbd()?, image, interval).await?;
        }
    }
    Ok(StepDone::with_detail(format!("the images at {} are primary", to.name())))
}
