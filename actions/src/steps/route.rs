//! Step `route-N`: switches one target of the route. If it fails while traffic is split between the sites, its message
//! says which name points where.

pub mod route_check;

use understudy_config::RouteTarget;

use crate::route::{current, dns_update, switch, webhook};
use crate::{Context, StepDone, StepError};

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
