//! Step `roll-back`: undoes a cancelled move, so that Nexus runs at the source site again.

use understudy_core::{Site, Step};

use super::{BEGUN, roles};
use crate::route::current;
use crate::workload::start::{Saved, Until};
use crate::{Context, Move, StepDone, StepError};

pub(crate) async fn run(ctx: &Context) -> Result<StepDone, StepError> {
    let Move { from, to } = ctx.direction().planned()?;
    if !ctx.has_noted(Step::Stop, BEGUN) {
        return Ok(StepDone::with_detail(format!("Nexus at {} was not stopped by this run", from.name())));
    }
    // An operator, or the daemon of the other site, has completed the move meanwhile (X6).
    if current::each(ctx).await.contains(&Some(if to.is_local { Site::Local } else { Site::Remote })) {
        let run = &ctx.input.run;
        let from = from.name();
        let to = to.name();
        return Err(StepError::permanent(format!(
            "traffic is already routed to {to}, so nothing is stopped there: `understudy skip {run} roll-back --reason route-was-switched` \
             leaves the service at {to}; or switch the route back to {from}, then retry"
        )));
    }
    if ctx.has_noted(Step::CleanPromote, BEGUN) {
        roles::until_followed(ctx, &to, &from).await?;
        to.stop_for_move(ctx).await?;
        roles::demote(ctx, &to).await?;
        roles::until_complete(ctx, &to, &from).await?;
    } else if ctx.has_noted(Step::Demote, BEGUN) {
        roles::is_untouched(ctx, &to, &from).await?;
    }
    if ctx.has_noted(Step::Demote, BEGUN) {
        roles::promote(ctx, &from).await?;
    }
    from.start(ctx, Saved::ByMove, Until::Ready).await.map(StepDone::with_detail)
}
