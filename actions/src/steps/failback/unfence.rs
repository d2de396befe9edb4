//! Step `unfence` of a cancelled return: Nexus on the clone accepts writes again.

use understudy_core::Routed;
use understudy_core::note::LEFT_RESTRICTED;

use super::users;
use crate::{Context, StepDone, StepError};

/// # Errors
/// [`StepError::Transient`] while Nexus on the clone does not answer.
pub(crate) async fn run(ctx: &Context) -> Result<StepDone, StepError> {
    let local = ctx.local();
    let here = local.name();
    if !local.is_to_be_resumed(ctx) {
        return Ok(StepDone::with_detail(format!("Nexus at {here} was not made read-only by this run")));
    }
    let is_routed_away = users::routed(ctx).await == Routed::There;
    ctx.note(LEFT_RESTRICTED, &is_routed_away).await?;
    if is_routed_away {
        let there = ctx.active_site();
        return Ok(StepDone::with_detail(format!("the route points to {there}, so Nexus at {here} is left as it is")));
    }
    local.resume_writes(ctx).await.map(StepDone::with_detail)
}
