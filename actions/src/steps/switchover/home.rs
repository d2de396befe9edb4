//! Step `home` of a return by promote: starts Nexus from the resource that the switchover saved.

use crate::rbd::held;
use crate::workload::start::{Saved, Until};
use crate::{Context, Move, StepDone, StepError};

pub(crate) async fn run(ctx: &Context) -> Result<StepDone, StepError> {
    let Move { to, .. } = ctx.direction().planned()?;
    held::release_or_warn(ctx, &to, true).await?;
    to.start(ctx, Saved::ByMove, Until::Ready).await.map(StepDone::with_detail)
}
