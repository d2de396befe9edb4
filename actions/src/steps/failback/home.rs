//! Step `home`: Nexus starts at the old site, on its own claim, and takes writes. Users are still routed to the clone. Start reading at
//! [`run`].

use tokio::time::{Instant, timeout_at};

use crate::workload::start::{Saved, Until};
use crate::{Context, ReadContext, StepDone, StepError};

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
    // Another attempt would make users wait as long again.
    let late = || StepError::permanent(format!("Nexus at {} took no writes within {within:?}", there.name()));
    match timeout_at(deadline, there.while_it_can_start(Box::pin(app.release_once_started(ctx, deadline)))).await {
        Ok(Ok(true)) => Ok(StepDone::with_detail(format!("Nexus at {} takes writes", there.name()))),
        Ok(Err(error)) => Err(error),
        Ok(Ok(false)) | Err(_) => Err(late()),
    }
}
