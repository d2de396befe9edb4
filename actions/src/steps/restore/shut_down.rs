//! Step `shut-down`: stops Nexus at the active site gracefully, so that its image has all that it has acknowledged.

use super::target::Target;
use crate::{Context, StepDone, StepError};

/// Runs the step.
///
/// # Errors
/// [`StepError`] if the point is gone, or Nexus does not stop.
pub(crate) async fn run(ctx: &Context) -> Result<StepDone, StepError> {
    let site = Target::read(ctx).await?.site;
    if site.has_resource().await? {
        site.save_resource().await?;
    }
    site.stop_for_move(ctx).await.map(StepDone::with_detail)
}
