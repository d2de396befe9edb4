//! Step `clean-promote`: promotes the images at the destination, without force.

use super::side::Side;
use super::{BEGUN, roles};
use crate::steps::storage::mirror_back;
use crate::{Context, StepDone, StepError};

pub(crate) async fn run(ctx: &Context) -> Result<StepDone, StepError> {
    let (from, to) = Side::both(ctx)?;
    // Ceph also promotes a copy that is old or incomplete, without force (S6, X5).
    roles::until_complete(&from, &to).await?;
    ctx.gate.note(BEGUN, to.name().into()).await?;
    roles::promote(&to).await?;
    if let Some(interval) = ctx.pair.storage.rbd().and_then(|rbd| rbd.schedule.as_ref()).filter(|_| to.is_local) {
        for image in &ctx.input.images {
            mirror_back::schedule(ctx, &to.cli(), image, interval).await?;
        }
    }
    Ok(StepDone::with_detail(format!("the images at {} are primary", to.name())))
}
