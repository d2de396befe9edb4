//! The site that traffic is routed to now, as far as the route can be read. Start reading at [`now`].

use std::time::Duration;

use futures::StreamExt;
use futures::future::join_all;
use futures::stream::FuturesUnordered;
use tokio::time::{Instant, timeout, timeout_at};
use understudy_clients::http::shown_call;
use understudy_config::{Pair, RouteTarget};
use understudy_core::{Routed, Site, TargetReading};

use crate::route::backend::{BEFORE, Caller, End, Reading};
use crate::route::{dns_update, switch, webhook};
use crate::{Context, ReadContext, StepError};

/// The error message of a failed step waits at most this long for the other targets.
const ACCOUNT_WITHIN: Duration = Duration::from_secs(3);

/// The combined state of the targets that can be read.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct RouteState {
    /// The site that every target points to; `None` if they disagree, point to neither site, or one does not respond.
    pub leads: Option<Site>,
    /// Where it points according to the targets that respond.
    pub routed: Routed,
    /// Each of them by itself.
    pub targets: Vec<TargetReading>,
    /// The longest TTL that a target reports.
    pub ttl: Option<Duration>,
}

/// Whether any target of `pair` can be read.
#[must_use]
pub fn is_readable(pair: &Pair) -> bool {
    pair.route.iter().any(RouteTarget::is_readable)
}

/// Reads every target that can be read.
pub async fn now(ctx: &ReadContext) -> RouteState {
    let all = readings(Caller::outside_a_run(&ctx.takeover())).await;
    let leads = all.iter().map(|one| one.site.map(site_of)).reduce(|one, other| one.filter(|_| one == other)).flatten();
    let routed =
        if all.is_empty() { Routed::Unreadable } else { routed(all.iter().filter_map(|one| one.site).collect()) };
    let readable = ctx.pair.route.iter().enumerate().filter(|(_, target)| target.is_readable());
    let targets = readable.zip(&all).map(|((position, target), reading)| TargetReading {
        position,
        name: names(target, reading),
        site: reading.site.map(site_of),
    });
    RouteState { leads, routed, targets: targets.collect(), ttl: all.iter().filter_map(|one| one.ttl).max() }
}

/// Where the route points, according to the targets that respond in time. One may be at the site that is down.
pub(crate) async fn by_those_that_answer(ctx: &ReadContext) -> Routed {
    if !is_readable(&ctx.pair) {
        return Routed::Unreadable;
    }
    let deadline = Instant::now() + ACCOUNT_WITHIN;
    let direction = ctx.takeover();
    let caller = Caller::outside_a_run(&direction);
    let mut readings: FuturesUnordered<_> = ctx.pair.route.iter().map(|target| of(caller, target)).collect();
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

/// The settings describe the route of a takeover, which leads to this site.
fn site_of(end: End) -> Site {
    if end == End::To { Site::Local } else { Site::Remote }
}

fn routed(sites: Vec<End>) -> Routed {
    match [End::To, End::From].map(|site| sites.contains(&site)) {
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
    let caller = Caller { direction: &ctx.takeover(), input: Some(&ctx.input), before: None };
    readings(caller).await.into_iter().map(|one| one.site.map(site_of)).collect()
}

/// Describes which name of `route` points where, unless all still point to the site that the service leaves.
pub(crate) async fn account(ctx: &Context, route: &[RouteTarget]) -> Option<String> {
    let direction = ctx.direction();
    // A DNS update has another kind of note, which no other target needs.
    let before = ctx.noted(BEFORE).ok().flatten();
    let caller = Caller { direction: &direction, input: Some(&ctx.input), before: before.as_ref() };
    let read = |target| async move { timeout(ACCOUNT_WITHIN, of(caller, target)).await.unwrap_or_default() };
    let all = join_all(route.iter().map(read)).await;
    let states = route.iter().zip(&all).map(|(target, reading)| {
        let name = names(target, reading);
        match reading.site {
            Some(End::To) => format!("{name} points to {}", direction.to.name()),
            Some(End::From) => format!("{name} points to {}", direction.from.name()),
            None => format!("{name} points to neither site, or cannot be read"),
        }
    });
    all.iter().any(|one| one.site != Some(End::From)).then(|| states.collect::<Vec<_>>().join("; "))
}

/// The names that a target serves, or else its own.
fn names(target: &RouteTarget, reading: &Reading) -> String {
    match target {
        _ if !reading.names.is_empty() => reading.names.join(", "),
        RouteTarget::DnsUpdate(update) => update.absolute_name(),
        RouteTarget::Webhook(route) => shown_call(&route.call.url),
        RouteTarget::Switch(switch) => switch::name(switch),
    }
}

async fn readings(caller: Caller<'_>) -> Vec<Reading> {
    let route = &caller.direction.ctx().pair.route;
    join_all(route.iter().filter(|target| target.is_readable()).map(|target| of(caller, target))).await
}

async fn of(caller: Caller<'_>, target: &RouteTarget) -> Reading {
    let read = match target {
        RouteTarget::DnsUpdate(update) => dns_update::read(caller.direction, update).await,
        RouteTarget::Switch(switch) => switch::read(caller, switch).await,
        RouteTarget::Webhook(route) => {
            webhook::points_to(caller.direction, route).await.map(|site| Reading { site, ..Reading::default() })
        }
    };
    read.unwrap_or_default()
}
