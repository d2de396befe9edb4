//! Step `unfence`: undoes the fence of a cancelled run. Nexus is started again and accepts writes. Start reading at
//! [`run`].

use std::time::Duration;

use understudy_clients::nexus::NexusApi;
use understudy_core::Step;

use super::stop;
use crate::context::poller::Poller;
use crate::nexus::api_of;
use crate::nexus::read_only::{self, FROZEN};
use crate::{Context, StepDone, StepError};

/// How long the step waits for a Nexus that it has started. After that, the probes report it.
const START_WITHIN: Duration = Duration::from_secs(120);

/// Runs the step.
///
/// # Errors
/// [`StepError::Transient`] while that Nexus or its API server does not answer.
pub(crate) async fn run(ctx: &Context) -> Result<StepDone, StepError> {
    let site = ctx.active_site();
    let (was_frozen, was_stopped) = (ctx.noted_by(Step::Fence, FROZEN).is_some(), stop::start_again(ctx).await?);
    if !was_frozen && !was_stopped {
        return Ok(StepDone::with_detail(format!("Nexus at {site} was not made read-only by this run")));
    }
    let nexus = ctx.nexus()?;
    let api = api_of(&nexus.primary, nexus).await?;
    // A Nexus that did not answer before a takeover may not do so afterwards either.
    let is_up = was_stopped && (was_frozen || stop::was_begun(ctx)) && has_started(ctx, &api).await;
    if was_frozen {
        read_only::release(ctx, &api).await?;
    }
    let state = if was_frozen || is_up { "takes writes again" } else { "is starting again" };
    Ok(StepDone::with_detail(format!("Nexus at {site} {state}")))
}

async fn has_started(ctx: &Context, api: &NexusApi) -> bool {
    let mut poller = Poller::within(START_WITHIN);
    ctx.gate.progress(format!("waiting for Nexus at {} to start", ctx.active_site()));
    while api.version().await.is_err() {
        if !poller.next().await {
            return false;
        }
    }
    true
}
