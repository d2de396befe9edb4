//! The site that traffic is routed to now, as far as the route can be read. Start reading at [`now`].

use std::time::Duration;

use futures::StreamExt;
use futures::future::join_all;
use futures::stream::FuturesUnordered;
use tokio::time::{Instant, timeout, timeout_at};
use understudy_clients::http::shown_call;
use understudy_config::{Pair, RouteTarget};
use understudy_core::{Routed, Site, StepInput};

use crate::steps::route::backend::Reading;
use crate::steps::route::{dns_update, switch, webhook};
use crate::{Context, ReadContext, StepError};

/// The error message of a failed step waits at most this long for the other targets.
const ACCOUNT_WITHIN: Duration = Duration::from_secs(3);

/// The combined state of the targets that can be read.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct RouteState {
    /// The site that every target points to; `None` if they disagree, point to neither site, or one does not respond.
    pub leads: Option<Site>,
    /// Where it points according to the targets that respond.
    pub routed: Routed,
    /// The longest TTL that a target reports.
    pub ttl: Option<Duration>,
}

/// Whether any target of `pair` can be read.
#[must_use]
pub fn is_readable(pair: &Pair) -> bool {
    pair.route.iter().any(can_be_read)
}

fn can_be_read(target: &RouteTarget) -> bool {
    !matches!(target, RouteTarget::Webhook(route) if route.read.is_none())
}

/// Reads every target that can be read.
pub async fn now(ctx: &ReadContext) -> RouteState {
    let all = readings(ctx, None).await;
    let leads = all.iter().map(|one| one.site).reduce(|one, other| one.filter(|_| one == other)).flatten();
    let routed =
        if all.is_empty() { Routed::Unreadable } else { routed(all.iter().filter_map(|one| one.site).collect()) };
    RouteState { leads, routed, ttl: all.iter().filter_map(|one| one.ttl).max() }
}

/// Where the route points, according to the targets that respond in time. One may be at the site that is down.
pub(crate) async fn by_those_that_answer(ctx: &ReadContext) -> Routed {
    if !is_readable(&ctx.pair) {
        return Routed::Unreadable;
    }
    let deadline = Instant::now() + ACCOUNT_WITHIN;
    let mut readings: FuturesUnordered<_> = ctx.pair.route.iter().map(|target| of(ctx, None, target)).collect();
    let mut sites = Vec::new();
    // No fence is applied without an answer, so the first one is waited for.
    while let Some(reading) = match sites.is_empty() {
        true => readings.next().await,
        false => timeout_at(deadline, readings.next()).await.unwrap_or_default(),
    } {
        sites.extend(reading.site);
    }
    routed(sites)
}

fn routed(sites: Vec<Site>) -> Routed {
    match [Site::Local, Site::Remote].map(|site| sites.contains(&site)) {
        [true, false] => Routed::Here,
        [false, true] => Routed::There,
        _ => Routed::Unknown,
    }
}

/// The error of a step that must know where users are.
pub(crate) fn unknown() -> StepError {
    StepError::transient(
        "it is unknown where users work: the route cannot be read, or its targets do not point to one site",
    )
}

/// The site that each readable target points to.
pub(crate) async fn each(ctx: &Context) -> Vec<Option<Site>> {
    readings(ctx, Some(&ctx.input)).await.into_iter().map(|one| one.site).collect()
}

/// Describes which name points where, unless all targets point to the active site.
pub(crate) async fn account(ctx: &Context) -> Option<String> {
    let read =
        |target| async move { timeout(ACCOUNT_WITHIN, of(ctx, Some(&ctx.input), target)).await.unwrap_or_default() };
    let all = join_all(ctx.pair.route.iter().map(read)).await;
    let said = ctx.pair.route.iter().zip(&all).map(|(target, reading)| {
        let name = if reading.names.is_empty() { name(target) } else { reading.names.join(", ") };
        match reading.site {
            Some(Site::Local) => format!("{name} points to {}", ctx.standby_site()),
            Some(Site::Remote) => format!("{name} points to {}", ctx.active_site()),
            None => format!("{name} points to neither site, or cannot be read"),
        }
    });
    all.iter().any(|one| one.site != Some(Site::Remote)).then(|| said.collect::<Vec<_>>().join("; "))
}

fn name(target: &RouteTarget) -> String {
    match target {
        RouteTarget::DnsUpdate(update) => update.absolute_name(),
        RouteTarget::Webhook(route) => shown_call(&route.call.url),
        RouteTarget::Switch(switch) => switch::name(switch),
    }
}

async fn readings(ctx: &ReadContext, input: Option<&StepInput>) -> Vec<Reading> {
    join_all(ctx.pair.route.iter().filter(|target| can_be_read(target)).map(|target| of(ctx, input, target))).await
}

async fn of(ctx: &ReadContext, input: Option<&StepInput>, target: &RouteTarget) -> Reading {
    let read = match target {
        RouteTarget::DnsUpdate(update) => dns_update::read(ctx, update).await,
        RouteTarget::Switch(switch) => switch::read(ctx, input, switch).await,
        RouteTarget::Webhook(route) => {
            let Some(read) = &route.read else { return Reading::default() };
            webhook::points_to(ctx, &route.call, read).await.map(|site| Reading { site, ..Reading::default() })
        }
    };
    read.unwrap_or_default()
}
