//! Step `clean-promote`: promotes the images at the destination, without force.

use understudy_core::Step;
use understudy_core::note::BEGUN;

use super::roles;
use crate::rbd::schedule;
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
    let configured = ctx.pair.storage.rbd().and_then(|rbd| rbd.schedule.as_deref()).filter(|_| to.is_local);
    for image in &ctx.input.images {
        schedule::ensure(ctx, &to.rbd()?, image, configured).await?;
    }
    Ok(StepDone::with_detail(format!("the images at {} are primary", to.name())))
}
