//! Step `roll-back`: undoes a cancelled move, so that Nexus runs at the source site again.

use understudy_core::{Site, Step};

use super::side::Side;
use super::{has_begun, roles, service};
use crate::steps::route::current;
use crate::{Context, StepDone, StepError};

pub(crate) async fn run(ctx: &Context) -> Result<StepDone, StepError> {
    let (from, to) = Side::both(ctx)?;
    if !has_begun(ctx, Step::Stop) {
        return Ok(StepDone::with_detail(format!("Nexus at {} was not stopped by this run", from.name())));
    }
    // An operator, or the daemon of the other site, has completed the move meanwhile (X6).
    if current::each(ctx).await.contains(&Some(if to.is_local { Site::Local } else { Site::Remote })) {
        let (run, from, to) = (&ctx.input.run, from.name(), to.name());
        return Err(StepError::permanent(format!(
            "traffic is already routed to {to}, so nothing is stopped there: `understudy skip {run} roll-back` leaves the service at {to}; \
             or switch the route back to {from}, then retry"
        )));
    }
    if has_begun(ctx, Step::CleanPromote) {
        roles::until_followed(&to, &from).await?;
        service::stop(&to).await?;
        roles::demote(&to).await?;
        roles::until_complete(&to, &from).await?;
    } else if has_begun(ctx, Step::Demote) {
        roles::is_untouched(&to, &from).await?;
    }
    if has_begun(ctx, Step::Demote) {
        roles::promote(&from).await?;
    }
    service::start(&from).await.map(StepDone::with_detail)
}
