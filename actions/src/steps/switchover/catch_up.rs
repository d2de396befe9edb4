//! Step `catch-up`: finds what would block the move while users are still served, and leaves little to copy afterwards.

use super::roles;
use crate::rbd::replications::of_claims;
use crate::workload::way_back;
use crate::{Context, Move, Site, StepDone, StepError};

pub(crate) async fn run(ctx: &Context) -> Result<StepDone, StepError> {
    let Move { from, to } = ctx.direction().planned()?;
    if ctx.input.kind.is_return() {
        ctx.way_back().route()?;
        if ctx.pair.nexus.is_none() {
            let site = to.name();
            return Err(StepError::permanent(format!(
                "without `nexus` in the settings nothing can verify {site}: request a switchover from a daemon at {site}"
            )));
        }
        if let Some(warning) = way_back::check(&ctx.way_back(), &to.saved_resource()?).await? {
            ctx.warn(Some("release"), warning).await?;
        }
    }
    refuse_existing(&to).await?;
    // The promotion will have to read them.
    of_claims(&to).await?;
    roles::catch_up(ctx, &from, &to).await?;
    Ok(StepDone::with_detail(format!("{} is in sync, and rbd-mirror runs at both sites", to.name())))
}

/// Refuses if Nexus exists at the destination: a failed move must be able to stop it again, and must only stop its own.
async fn refuse_existing(site: &Site<'_>) -> Result<(), StepError> {
    let workload = site.workload().await?;
    let Some(left) = workload.observe().await?.left(&workload) else { return site.may_stop().await };
    let at = site.name();
    let delete = format!("kubectl -n {} delete {}", workload.resource.namespace, workload.nexus);
    Err(StepError::permanent(format!("{at} has a Nexus already: {left}. If it is unused, run `{delete}` there")))
}
