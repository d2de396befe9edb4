//! Steps `refence` and `unfence` of a return that was cancelled: the old site takes no writes, and the clone takes them again.

use std::sync::Arc;
use std::time::Duration;

use tokio::time::Instant;
use understudy_core::{Step, StepOrder};

use super::hand_over::STOPPED;
use crate::nexus::read_only::{self, FROZEN};
use crate::rbd::verdict::Verdict;
use crate::steps::fence::freeze::freeze;
use crate::steps::fence::workload;
use crate::steps::on_clone::Clone;
use crate::steps::switchover::service;
use crate::steps::switchover::side::Side;
use crate::steps::workload::verify::api_of;
use crate::{Context, StepDone, StepError};

/// Users may be waiting for `unfence`, which comes next. A pod that is still terminating then is reached by nobody.
const STOP_WITHIN: Duration = Duration::from_secs(10);

/// Step `refence`. A site that does not answer is not waited for.
///
/// # Errors
/// Only if the lease is lost or the journal is not writable.
pub(crate) async fn refence(ctx: &Context) -> Result<StepDone, StepError> {
    if !Clone::is_noted_by(ctx, Step::Survey) {
        return Ok(StepDone::saying("nothing was changed"));
    }
    if let Some(Verdict::Confirmed(how)) = freeze(ctx, ctx.nexus()?).await? {
        return Ok(StepDone::saying(how));
    }
    let mut gracefully = ctx.clone();
    Arc::make_mut(&mut gracefully.pair).fence.polite = Some(understudy_config::Span(2 * STOP_WITHIN));
    Ok(StepDone::saying(match workload::stop(&gracefully, Instant::now() + STOP_WITHIN).await? {
        Verdict::Confirmed(how) => how,
        Verdict::Shown(why) | Verdict::Said(why) | Verdict::Unconfirmed(why) | Verdict::Incomplete(why) => {
            let warning = format!("fencing of {} is not confirmed: {why}", ctx.active_site());
            ctx.gate.note("warning", warning.clone()).await?;
            warning
        }
    }))
}

/// Step `unfence`.
///
/// # Errors
/// [`StepError::Transient`] while Nexus on the clone does not answer.
pub(crate) async fn unfence(ctx: &Context) -> Result<StepDone, StepError> {
    let (here, nexus) = (ctx.standby_site(), ctx.nexus()?);
    if ctx.noted_by(Step::HandOver, STOPPED).is_some() {
        // The resource must keep the mark of the run that made the clone, or no later `discard` would remove it.
        let order = StepOrder { run: Clone::of(ctx)?.run.as_str().into(), ..(*ctx.order).clone() };
        let (side, _) = Side::both(&Context { order: Arc::new(order), ..ctx.clone() })?;
        return service::start(&side).await.map(StepDone::saying);
    }
    if ctx.noted_by(Step::HandOver, FROZEN).is_none() {
        return Ok(StepDone::saying(format!("Nexus at {here} was not made read-only by this run")));
    }
    read_only::release(ctx, &api_of(&nexus.standby, nexus).await?).await?;
    Ok(StepDone::saying(format!("Nexus at {here} takes writes again")))
}
