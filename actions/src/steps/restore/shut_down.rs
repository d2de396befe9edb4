//! Step `shut-down`: stops Nexus at the active site gracefully, so that its image has all that it has acknowledged.

use super::target::Target;
use crate::{Context, StepDone, StepError};

/// Runs the step.
///
/// # Errors
/// [`StepError`] if the point is gone, or Nexus does not stop.
pub(crate) async fn run(ctx: &Context) -> Result<StepDone, StepError> {
    let target = Target::read(ctx).await?;
    let site = &target.site;
    if site.has_resource().await? {
        target.until_room(ctx).await?;
        site.save_resource().await?;
    }
    site.stop_for_move(ctx).await.map(StepDone::with_detail)
}
