//! Step `stop`: saves a copy of Nexus' resource, then stops Nexus at the source site.

use understudy_core::Step;

use super::side::Side;
use super::{BEGUN, has_begun, service};
use crate::nexus::{api_of, last_write};
use crate::rbd::claims;
use crate::{Context, StepDone, StepError};

pub(crate) async fn run(ctx: &Context) -> Result<StepDone, StepError> {
    let (from, _) = Side::both(ctx)?;
    if !has_begun(ctx, Step::Stop) {
        let state = claims::volume_state(ctx, &ctx.bundle()?, from.ctx.standby()?, Some(from.cli())).await?;
        claims::refuse_unprotected(from.name(), &state)?;
        service::keep(&from).await?;
        if let Some(nexus) = &ctx.pair.nexus {
            let place = if from.is_local { &nexus.standby } else { &nexus.primary };
            last_write::upload(ctx, &api_of(place, nexus).await?, from.name()).await?;
        }
        ctx.gate.note(BEGUN, from.name().into()).await?;
    }
    service::stop(&from).await.map(StepDone::with_detail)
}
