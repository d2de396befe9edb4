//! Step `stop`: saves a copy of Nexus' resource, then stops Nexus at the source site. A return then holds a recovery point.

use understudy_core::Step;
use understudy_core::note::BEGUN;

use crate::exports::follow_upgrade;
use crate::rbd::{claims, held};
use crate::workload::{data_version, version};
use crate::{Context, Move, StepDone, StepError};

/// Refuses unless Nexus at the source site can take its last upload, and can be stopped and started again.
pub(crate) async fn check(Move { from, .. }: Move<'_>) -> Result<(), StepError> {
    if from.ctx.pair.nexus.is_some() {
        from.app().await?.check_last_upload().await?;
    }
    from.check_stop_and_start().await
}

pub(crate) async fn run(ctx: &Context) -> Result<StepDone, StepError> {
    let Move { from, .. } = ctx.direction().planned()?;
    if !ctx.has_noted(Step::Stop, BEGUN) {
        claims::refuse_unprotected(from.name(), &claims::volume_state(&from).await?)?;
        from.save_resource().await?;
        if ctx.input.kind.is_return() {
            follow_upgrade(ctx, understudy_clients::clock::timestamp()).await?;
        } else {
            version::refuse_upgraded(ctx, &from.saved_resource()?)?;
        }
        data_version::note_before_stop(ctx, &from).await?;
        if ctx.pair.nexus.is_some() {
            from.app().await?.upload_last(ctx).await?;
        }
        ctx.note(BEGUN, &from.name().into()).await?;
    }
    let stopped = from.stop_for_move(ctx).await?;
    if ctx.input.kind.is_return() && ctx.pair.takes_points() {
        held::hold_before_return(ctx).await?;
    }
    Ok(StepDone::with_detail(stopped))
}
