//! Step `demote`: demotes the images at the source site, and waits until the destination has all of their data.

use understudy_core::Step;
use understudy_core::note::BEGUN;

use super::roles;
use crate::{Context, Move, StepDone, StepError};

pub(crate) async fn run(ctx: &Context) -> Result<StepDone, StepError> {
    let Move { from, to } = ctx.direction().planned()?;
    if ctx.has_noted(Step::Demote, BEGUN) {
        roles::refuse_restarted(ctx, &from).await?;
    }
    // Something may have started it again while the daemon was down.
    from.stop_for_move(ctx).await?;
    ctx.note(BEGUN, &from.name().into()).await?;
    roles::demote(ctx, &from).await?;
    roles::refuse_restarted(ctx, &from).await?;
    roles::until_complete(ctx, &from, &to).await?;
    Ok(StepDone::with_detail(format!(
        "the images at {} are demoted, and {} has all of their data",
        from.name(),
        to.name()
    )))
}
