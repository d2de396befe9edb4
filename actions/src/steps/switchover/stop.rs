//! Step `stop`: saves a copy of Nexus' resource, then stops Nexus at the source site.

use understudy_core::Step;

use super::side::Side;
use super::{BEGUN, has_begun, service};
use crate::{Context, StepDone, StepError};

pub(crate) async fn run(ctx: &Context) -> Result<StepDone, StepError> {
    let (from, _) = Side::both(ctx)?;
    if !has_begun(ctx, Step::Stop) {
        service::keep(&from).await?;
        ctx.gate.note(BEGUN, from.name().into()).await?;
    }
    service::stop(&from).await.map(StepDone::with_detail)
}
