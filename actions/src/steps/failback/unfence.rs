//! Step `unfence` of a cancelled return: Nexus on the clone accepts writes again.

use understudy_core::note::{FROZEN, STOPPED};
use understudy_core::{Routed, Step};

use super::users;
use crate::clones::CloneRef;
use crate::workload::start::{Saved, Until};
use crate::{Context, StepDone, StepError};

/// # Errors
/// [`StepError::Transient`] while Nexus on the clone does not answer.
pub(crate) async fn run(ctx: &Context) -> Result<StepDone, StepError> {
    let here = ctx.standby_site();
    if users::routed(ctx).await == Routed::There {
        let there = ctx.active_site();
        return Ok(StepDone::with_detail(format!("the route points to {there}, so Nexus at {here} is left as it is")));
    }
    if ctx.has_noted(Step::HandOver, STOPPED) {
        let saved = Saved::OfClone { made_by: &CloneRef::of(ctx)?.run };
        return ctx.local().start(ctx, saved, Until::Ready).await.map(StepDone::with_detail);
    }
    if !ctx.has_noted(Step::HandOver, FROZEN) {
        return Ok(StepDone::with_detail(format!("Nexus at {here} was not made read-only by this run")));
    }
    ctx.local().app().await?.release(ctx).await?;
    Ok(StepDone::with_detail(format!("Nexus at {here} takes writes again")))
}
