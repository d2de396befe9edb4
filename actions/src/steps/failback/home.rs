//! Step `home`: Nexus starts at the old site, on its own claim, and takes writes. Users are still routed to the clone. Start reading at
//! [`run`].

use std::time::Duration;

use tokio::time::{Instant, timeout_at};

use crate::nexus::health;
use crate::workload::start::{Saved, Until};
use crate::{Context, ReadContext, Site, StepDone, StepError};

/// Refuses if the pod of Nexus at the old site shows that it cannot start there. The survey tries its resource.
pub(crate) async fn check(ctx: &ReadContext) -> Result<(), StepError> {
    ctx.remote().check_pod_can_start().await
}

/// Runs the step.
///
/// # Errors
/// [`StepError::Permanent`] if that Nexus does not become ready.
pub(crate) async fn run(ctx: &Context) -> Result<StepDone, StepError> {
    let there = ctx.way_back().planned()?.to;
    let app = there.app().await?;
    let within = there.start_limit();
    let deadline = Instant::now() + within;
    there.start(ctx, Saved::ByMove, Until::Ready).await?;
    match timeout_at(deadline, there.while_it_can_start(Box::pin(app.release_once_started(ctx, deadline)))).await {
        Ok(Ok(true)) => Ok(StepDone::with_detail(format!("Nexus at {} takes writes", there.name()))),
        Ok(Err(error)) => Err(error),
        // Another attempt would make users wait as long again.
        Ok(Ok(false)) | Err(_) => Err(StepError::permanent(why_late(&there, within).await)),
    }
}

/// The cancelled run stops that Nexus again, so nothing can find the cause later.
async fn why_late(there: &Site<'_>, within: Duration) -> String {
    let name = there.name();
    if Box::pin(health::works_only_inside(there)).await {
        format!(
            "Nexus at {name} works in its pod, but its address does not lead to it. The cause is its ingress controller, its Ingress, its \
             Service, or the network up to them"
        )
    } else {
        format!("Nexus at {} took no writes within {within:?}", there.name())
    }
}
