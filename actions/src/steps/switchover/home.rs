//! Step `home` of a return by promote: starts Nexus from the resource that the switchover saved.

use crate::rbd::held;
use crate::workload::choice::{Data, choose};
use crate::workload::start::{Saved, Until};
use crate::{Context, Move, ReadContext, StepDone, StepError};

/// Refuses unless the API server of the other site would accept the saved resource.
pub(crate) async fn check(ctx: &ReadContext) -> Result<(), StepError> {
    let to = ctx.remote();
    to.try_start(&choose(&to, to.saved_resource()?, Data::Own)?).await
}

pub(crate) async fn run(ctx: &Context) -> Result<StepDone, StepError> {
    let Move { to, .. } = ctx.direction().planned()?;
    held::release_or_warn(ctx, &to, true).await?;
    to.start(ctx, Saved::ByMove, Until::Ready).await.map(StepDone::with_detail)
}
