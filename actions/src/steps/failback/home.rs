//! Step `home`: Nexus starts at the old site, on its own claim, and takes writes. Users are still routed to the clone. Start reading at
//! [`run`].

use tokio::time::{Instant, timeout_at};
use understudy_clients::nexus::{NexusApi, Writable};

use crate::context::poller::Poller;
use crate::nexus::api_of;
use crate::nexus::read_only::release;
use crate::steps::switchover::service;
use crate::steps::switchover::side::Side;
use crate::{Context, StepDone, StepError};

/// Runs the step.
///
/// # Errors
/// [`StepError::Permanent`] if that Nexus does not become ready.
pub(crate) async fn run(ctx: &Context) -> Result<StepDone, StepError> {
    let ((_, there), nexus) = (Side::both(ctx)?, ctx.nexus()?);
    let (api, within) = (api_of(&nexus.primary, nexus).await?, service::within(&there));
    let deadline = Instant::now() + within;
    service::start(&there).await?;
    // Another attempt would make users wait as long again.
    let late = || StepError::permanent(format!("Nexus at {} took no writes within {within:?}", there.name()));
    match timeout_at(deadline, until_writable(ctx, &api, deadline)).await {
        Ok(Ok(true)) => Ok(StepDone::with_detail(format!("Nexus at {} takes writes", there.name()))),
        Ok(Err(error)) => Err(error),
        Ok(Ok(false)) | Err(_) => Err(late()),
    }
}

async fn until_writable(ctx: &Context, api: &NexusApi, deadline: Instant) -> Result<bool, StepError> {
    let mut poller = Poller::until(deadline);
    loop {
        match api.writable().await {
            Ok(Writable::Yes) => return Ok(true),
            // The read-only mode was copied with the clone's data.
            Ok(Writable::Frozen { .. }) => {
                release(ctx, api).await?;
                poller = Poller::until(deadline);
            }
            Ok(Writable::NotNow) | Err(_) => {
                ctx.gate.progress(format!("waiting for Nexus at {} to start", ctx.active_site()))
            }
        }
        // A cancelled run gets no permit. That ends the wait, so users can upload to the clone again at once.
        ctx.gate.permit().await?;
        if !poller.next().await {
            return Ok(false);
        }
    }
}
