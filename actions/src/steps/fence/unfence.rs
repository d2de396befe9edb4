//! Step `unfence`: undoes the fence of a cancelled run. Nexus is started again and accepts writes. Start reading at
//! [`run`].

use understudy_core::{ImageName, RunKind};

use crate::{Context, StepDone, StepError};

/// Runs the step.
///
/// # Errors
/// [`StepError::Transient`] while that Nexus or its API server does not answer.
pub(crate) async fn run(ctx: &Context) -> Result<StepDone, StepError> {
    let remote = ctx.remote();
    let site = remote.name();
    if ctx.input.kind == RunKind::Restart
        && let Some(image) = demoted(ctx).await?
    {
        return Err(StepError::permanent(format!("{image} is not primary at {site}: promote it there")));
    }
    if !remote.is_to_be_resumed(ctx) {
        return Ok(StepDone::with_detail(format!("Nexus at {site} was not made read-only by this run")));
    }
    remote.resume_writes(ctx).await.map(StepDone::with_detail)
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
