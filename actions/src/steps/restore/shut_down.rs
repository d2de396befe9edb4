//! Step `shut-down`: stops Nexus at the active site gracefully, so that its image has all that it has acknowledged.

use understudy_core::Step;

use super::target::Target;
use crate::rbd::pool_space::{Needs, SURVEYED};
use crate::workload::data_version;
use crate::{Context, ReadContext, StepDone, StepError};

/// Refuses unless Nexus at the active site can be stopped. The survey tries the start.
pub(crate) async fn check(ctx: &ReadContext) -> Result<(), StepError> {
    ctx.remote().check_planned_stop().await
}

/// Runs the step.
///
/// # Errors
/// [`StepError`] if the point is gone, the pool lacks room, or Nexus does not stop.
pub(crate) async fn run(ctx: &Context) -> Result<StepDone, StepError> {
    let target = Target::read(ctx).await?;
    let site = &target.site;
    if site.has_resource().await? {
        // The trial of the point may have taken long.
        Needs::of(&[site, &ctx.local()], target.image, ctx.noted_by(Step::Survey, SURVEYED)?.unwrap_or(0))
            .check()
            .await?;
        target.until_room(ctx).await?;
        site.save_resource().await?;
        data_version::note_before_stop(ctx, site).await?;
        site.mark_version(ctx, target.image, &site.saved_resource()?).await?;
    }
    site.stop_for_move(ctx).await.map(StepDone::with_detail)
}
