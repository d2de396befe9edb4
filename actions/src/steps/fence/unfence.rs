//! Step `unfence`: undoes the fence of a cancelled run. Nexus is started again and accepts writes. Start reading at
//! [`run`].

use std::time::Duration;

use understudy_core::note::FROZEN;
use understudy_core::{ImageName, RunKind, Step};

use crate::workload::start::{Saved, Until};
use crate::workload::stop::{BEYOND_GRACE, DELETED, is_stopped_by_fence};
use crate::{Context, StepDone, StepError};

/// How long the step waits for a Nexus that it has started. After that, the probes report it.
const START_WITHIN: Duration = Duration::from_secs(120);

/// Runs the step.
///
/// # Errors
/// [`StepError::Transient`] while that Nexus or its API server does not answer.
pub(crate) async fn run(ctx: &Context) -> Result<StepDone, StepError> {
    let remote = ctx.remote();
    let site = remote.name();
    let was_frozen = ctx.has_noted(Step::Fence, FROZEN);
    let was_stopped = ctx.has_noted(Step::Fence, DELETED);
    if ctx.input.kind == RunKind::Restart
        && let Some(image) = demoted(ctx).await?
    {
        return Err(StepError::permanent(format!("{image} is not primary at {site}: promote it there")));
    }
    if was_stopped {
        remote.start(ctx, Saved::ByFence, Until::Created(BEYOND_GRACE)).await?;
    } else if !was_frozen {
        return Ok(StepDone::with_detail(format!("Nexus at {site} was not made read-only by this run")));
    }
    let app = remote.app().await?.on_older_data();
    // A Nexus that did not answer before a takeover may not do so afterwards either.
    let is_up = was_stopped && (was_frozen || is_stopped_by_fence(ctx)) && app.has_started(ctx, START_WITHIN).await;
    if was_frozen {
        app.release(ctx).await?;
    }
    let state = if was_frozen || is_up { "takes writes again" } else { "is starting again" };
    Ok(StepDone::with_detail(format!("Nexus at {site} {state}")))
}

/// An image that the fence of a cancelled promotion has demoted. Only one whose `rbd` is at hand can be.
async fn demoted(ctx: &Context) -> Result<Option<&ImageName>, StepError> {
    let remote = ctx.remote();
    let Ok(cli) = remote.rbd() else { return Ok(None) };
    for image in &ctx.input.images {
        if cli.info(image).await?.mirroring.is_some_and(|mirroring| !mirroring.primary) {
            return Ok(Some(image));
        }
    }
    Ok(None)
}
