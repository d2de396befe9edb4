//! Step `demote`: demotes the images at the source site, and waits until the destination has all of their data.

use super::side::Side;
use super::{BEGUN, roles, service};
use crate::{Context, StepDone, StepError};

pub(crate) async fn run(ctx: &Context) -> Result<StepDone, StepError> {
    let (from, to) = Side::both(ctx)?;
    // Something may have started it again while the daemon was down.
    service::stop(&from).await?;
    ctx.gate.note(BEGUN, from.name().into()).await?;
    roles::demote(&from).await?;
    roles::until_complete(&from, &to).await?;
    Ok(StepDone::with_detail(format!(
        "the images at {} are demoted, and {} has all of their data",
        from.name(),
        to.name()
    )))
}
