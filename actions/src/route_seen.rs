//! To which site users are led now, as far as the route can be read. Start reading at [`leads`].

use futures::future::join_all;
use understudy_config::{Pair, RouteTarget};
use understudy_core::Site;

use crate::{Context, dns_update, route_switch, route_webhook};

/// Whether anything shows where the route of `pair` leads.
#[must_use]
pub fn is_readable(pair: &Pair) -> bool {
    pair.route.iter().any(can_be_read)
}

fn can_be_read(target: &RouteTarget) -> bool {
    !matches!(target, RouteTarget::Webhook(route) if route.read.is_none())
}

/// The site to which every target leads that can be read; none = to neither, not to the same, or one does not answer.
pub async fn leads(ctx: &Context) -> Option<Site> {
    each(ctx).await.into_iter().reduce(|one, other| one.filter(|_| one == other))?
}

/// Where each of these targets leads.
pub(crate) async fn each(ctx: &Context) -> Vec<Option<Site>> {
    join_all(ctx.pair.route.iter().filter(|target| can_be_read(target)).map(|target| of(ctx, target))).await
}

async fn of(ctx: &Context, target: &RouteTarget) -> Option<Site> {
    match target {
        RouteTarget::DnsUpdate(update) => dns_update::leads_to(ctx, update).await.ok(),
        RouteTarget::Webhook(route) => route_webhook::leads_to(ctx, &route.call, route.read.as_ref()?).await.ok()?,
        RouteTarget::Switch(switch) => route_switch::leads_to(ctx, switch).await.ok(),
    }
}
