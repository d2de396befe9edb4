//! Step `discard`: deletes a clone that users never had, with Nexus and all that was created for it.

use super::full_copy;
use crate::clones::removal::{WITHIN, as_preparation, leftover, remove};
use crate::clones::{CloneRef, isolation};
use crate::{Context, StepDone, StepError};

/// Runs the step for a run that has not released its clone.
///
/// # Errors
/// [`StepError`] if the clone may have served, or something of it is left.
pub(crate) async fn run(ctx: &Context) -> Result<StepDone, StepError> {
    // Ceph may not answer for a long time, and the way in must not stay open meanwhile.
    if let Some(clone) = CloneRef::noted(ctx.notes())?.filter(|_| ctx.input.kind.is_drill())
        && let Ok(bundle) = clone.bundle(ctx)
    {
        isolation::close(ctx, &clone, &bundle).await?;
    }
    leftover(ctx).await?;
    // A failover may be waiting, and needs none of these names.
    if ctx.pair.drills_on_copy()
        && ctx.input.kind.is_drill()
        && let Err(error) = full_copy::clean_up(ctx).await
    {
        ctx.warn(Some("copy"), format!("a copy or a snapshot is left until the next drill: {}", error.with_causes()))
            .await?;
    }
    let Some(clone) = CloneRef::noted(ctx.notes())? else { return Ok(StepDone::with_detail("nothing was made")) };
    let (clone, fate) = as_preparation(ctx, clone).await?;
    remove(ctx, &clone, fate, WITHIN).await.map(StepDone::with_detail)
}
