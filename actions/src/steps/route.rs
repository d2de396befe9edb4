//! Step `route-N`: switches one target of the route. If it fails while traffic is split between the sites, its message
//! says which name points where.

pub mod route_check;

use understudy_config::{RouteTarget, RouteWebhook};

use crate::route::{current, dns_update, switch, webhook};
use crate::{Context, Move, ReadContext, StepDone, StepError};

/// Refuses unless each target that can be read points to one of the sites, and may be switched as far as that can be tried.
pub(crate) async fn check(direction: Move<'_>) -> Result<(), StepError> {
    for target in direction.route()?.iter() {
        match target {
            RouteTarget::Webhook(RouteWebhook { call, read: Some(read), .. }) => {
                webhook::points_to(&direction, call, read).await.map(drop)?
            }
            RouteTarget::Webhook(_) => {}
            RouteTarget::DnsUpdate(target) => dns_update::check(&direction, target).await?,
            RouteTarget::Switch(target) => switch::check(&direction, target).await?,
        }
    }
    Ok(())
}

/// Fails unless each name server that the step `route-check` queries knows the name.
pub(crate) async fn check_name_servers(ctx: &ReadContext) -> Result<(), StepError> {
    let failed = |(name, found): (String, Result<String, StepError>)| {
        found.map(drop).map_err(|error| StepError::transient(name).because(error))
    };
    route_check::dry_run_check(ctx).await.into_iter().try_for_each(failed)
}

pub(crate) async fn run(ctx: &Context, number: u8) -> Result<StepDone, StepError> {
    let route = ctx.direction().route()?;
    let mut result = match route.get(usize::from(number)) {
        Some(RouteTarget::Webhook(target)) => webhook::run(ctx, target).await,
        Some(RouteTarget::DnsUpdate(target)) => dns_update::run(ctx, target).await,
        Some(RouteTarget::Switch(target)) => switch::run(ctx, target).await,
        None => Err(StepError::permanent(format!(
            "the settings have no route {number} any more: put it back, then retry, or skip the step"
        ))),
    };
    // The targets are switched in order, so nothing has moved while the first one fails.
    if let Err(StepError::Transient { what, .. } | StepError::Unknown { what, .. } | StepError::Permanent { what, .. }) =
        &mut result
        && number > 0
        && let Some(account) = current::account(ctx, &route).await
    {
        *what = format!("the route is only partly switched ({account}): {what}");
    }
    result
}
