//! The steps that bring Nexus up at the standby site, in their order: `restore`, `bound`, `deploy`.

use crate::rbd::held;
use crate::workload::deploy::{self, Ready};
use crate::workload::{bound, data_version, restore};
use crate::{Context, ReadContext, StepDone, StepError};

/// Step `restore`.
///
/// # Errors
/// [`StepError::Permanent`] names each object that differs, and how.
pub(crate) async fn restore(ctx: &Context) -> Result<StepDone, StepError> {
    if ctx.pair.restore.is_none() {
        return Ok(StepDone::with_detail("the pair has no restore.bundle: nothing to restore"));
    }
    restore::put(ctx, &ctx.bundle()?).await
}

/// Step `bound`.
///
/// # Errors
/// [`StepError::Permanent`] with the binder's message if a claim stays unbound or is bound to something else.
pub(crate) async fn bound(ctx: &Context) -> Result<StepDone, StepError> {
    if ctx.pair.restore.is_none() {
        return Ok(StepDone::with_detail("the pair has no restore.bundle: nothing to wait for"));
    }
    bound::wait(ctx, &ctx.bundle()?).await
}

/// Refuses unless the API server of this site would accept what the step `deploy` applies.
pub(crate) async fn check_deploy(ctx: &ReadContext) -> Result<(), StepError> {
    let workload = ctx.local().workload().await?;
    workload.nexus.try_apply(ctx.standby_site(), &workload.resource.object).await
}

/// Step `deploy`.
///
/// # Errors
/// [`StepError::Permanent`] if it does not become ready in time, or if no pod mounts the restored volume.
pub(crate) async fn deploy(ctx: &Context) -> Result<StepDone, StepError> {
    held::release_or_warn(ctx, &ctx.local(), true).await?;
    if ctx.pair.deploy.is_none() {
        return Ok(StepDone::with_detail("the pair has no deploy.manifest: nothing to deploy"));
    }
    if ctx.input.kind.is_failover() {
        Box::pin(data_version::note_late_upgrade(ctx, &ctx.local())).await?;
    }
    ctx.local().remove_placeholder(ctx, false).await;
    let bundle = ctx.pair.restore.as_ref().map(|_| ctx.bundle()).transpose()?;
    deploy::until_ready(ctx, &deploy::load(ctx, bundle.as_ref())?, bundle.as_ref(), Ready::Serving).await
}
