//! Where each target of the route leads now, and whether it may be switched.
//!
//! Start reading at [`all`].

use understudy_config::RouteTarget;

use super::proof::{Found, Proof};
use crate::{Context, dns_update, route_check, route_switch, route_webhook};

pub(super) async fn all(ctx: &Context) -> Vec<Proof> {
    let mut proofs = Vec::new();
    for (n, target) in ctx.pair.route.iter().enumerate() {
        let tried = match target {
            RouteTarget::DnsUpdate(update) => dns_update::try_out(ctx, update).await.map(Some),
            RouteTarget::Webhook(route) => route_webhook::try_out(ctx, route).await,
            RouteTarget::Switch(switch) => route_switch::try_out(ctx, switch).await.map(Some),
        };
        let name = format!("route-{n}");
        proofs.push(match tried.transpose() {
            None => Proof::new(name, Found::Untried("nothing reads it back: add `read`, and it is tried".into())),
            Some(tried) => Proof::here(name, tried),
        });
    }
    for (name, tried) in route_check::try_out(ctx).await {
        proofs.push(Proof::here(name, tried));
    }
    proofs
}
