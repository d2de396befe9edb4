//! Step `unfence` of a cancelled return: Nexus on the clone accepts writes again.

use std::sync::Arc;

use understudy_core::{Routed, Step, StepInput};

use super::hand_over::STOPPED;
use super::users;
use crate::nexus::api_of;
use crate::nexus::read_only::{self, FROZEN};
use crate::steps::on_clone::CloneRef;
use crate::steps::switchover::service;
use crate::steps::switchover::side::Side;
use crate::{Context, StepDone, StepError};

/// # Errors
/// [`StepError::Transient`] while Nexus on the clone does not answer.
pub(crate) async fn run(ctx: &Context) -> Result<StepDone, StepError> {
    let (here, nexus) = (ctx.standby_site(), ctx.nexus()?);
    if users::routed(ctx).await == Routed::There {
        let there = ctx.active_site();
        return Ok(StepDone::with_detail(format!("the route points to {there}, so Nexus at {here} is left as it is")));
    }
    if ctx.noted_by(Step::HandOver, STOPPED).is_some() {
        // The resource must keep the mark of the run that made the clone, or no later `discard` would remove it.
        let input = StepInput { run: CloneRef::of(ctx)?.run.as_str().into(), ..(*ctx.input).clone() };
        let (side, _) = Side::both(&Context { input: Arc::new(input), ..ctx.clone() })?;
        return service::start(&side).await.map(StepDone::with_detail);
    }
    if ctx.noted_by(Step::HandOver, FROZEN).is_none() {
        return Ok(StepDone::with_detail(format!("Nexus at {here} was not made read-only by this run")));
    }
    read_only::release(ctx, &api_of(&nexus.standby, nexus).await?).await?;
    Ok(StepDone::with_detail(format!("Nexus at {here} takes writes again")))
}
