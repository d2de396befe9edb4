//! Checks each target of the route: its current value, the permission to switch it, and how soon clients would follow.
//!
//! Start reading at [`all`].

use std::collections::BTreeSet;
use std::net::IpAddr;
use std::time::Duration;

use futures::future::join_all;
use hickory_proto::rr::{RData, RecordType};
use tokio::time::timeout;
use understudy_config::{CheckResult, DnsUpdate, RouteTarget, Span};
use understudy_core::{Mode, PublicName};

use super::{hosts, write_back};
use crate::context::check::at_standby;
use crate::route::backend::{DryRunResult, Reading};
use crate::route::{dns_update, public_name, switch, webhook};
use crate::steps::route::route_check;
use crate::{ReadContext, StepError};

/// A TTL up to this never causes a warning: few DNS services offer less.
const SHORT_TTL: Duration = Duration::from_secs(60);

/// About what a failover needs after the hold-down to start Nexus.
const NEXUS_STARTS: Duration = Duration::from_secs(120);

/// For the system's resolver.
const RESOLVE_WITHIN: Duration = Duration::from_secs(3);

pub(super) async fn all(ctx: &ReadContext) -> Vec<CheckResult> {
    let (mut results, readings) = of_targets(ctx).await;
    let (public, servers, hidden, hosts, rivals) = tokio::join!(
        public_name(ctx),
        route_check::dry_run_check(ctx),
        hidden_primary(ctx),
        hosts::all(ctx, &readings),
        write_back::all(ctx, &readings)
    );
    results.extend(servers.into_iter().map(|(name, tried)| at_standby(name, tried)));
    results.into_iter().chain(public).chain(hidden).chain(hosts).chain(rivals).collect()
}

/// The results of the targets, and what each has answered.
pub(super) async fn of_targets(ctx: &ReadContext) -> (Vec<CheckResult>, Vec<Reading>) {
    let (mut results, mut readings) = (Vec::new(), Vec::new());
    for (n, tried) in
        join_all(ctx.pair.route.iter().map(|target| dry_run_check(ctx, target))).await.into_iter().enumerate()
    {
        let name = format!("route-{n}");
        let mut reading = Reading::default();
        match tried {
            Ok(None) => {
                results.push(
                    CheckResult::skipped("nothing reads it back: add `read`, and it is tried".into()).named(&name),
                );
                results.push(CheckResult::skipped(how_to_try(ctx)).named(format!("{name} write")));
            }
            Ok(Some(trial)) => {
                let warnings = trial.warning.into_iter().chain(long_ttl(ctx, &trial.reading));
                results.push(CheckResult::ok(trial.detail).named(&name));
                results.extend(warnings.map(|warning| CheckResult::warning(warning).named(format!("{name} records"))));
                if !trial.is_write_tried {
                    results.push(CheckResult::skipped(how_to_try(ctx)).named(format!("{name} write")));
                }
                reading = trial.reading;
            }
            Err(error) => results.push(at_standby(name, Err(error))),
        }
        readings.push(reading);
    }
    (results, readings)
}

/// How an operator can try a write. It names only commands that this pair accepts, and none that leave it without a way back.
fn how_to_try(ctx: &ReadContext) -> String {
    let (pair, name) = (&ctx.pair, &ctx.pair.name);
    let way = match pair.route_back() {
        Err(why) => format!("a trial needs a way back, and {why}"),
        Ok(_) if pair.mode == Some(Mode::Observe) => "the mode observe allows no switch".into(),
        Ok(_) if !pair.purpose().is_failover() => {
            format!("try `understudy failover {name} --force --reason test` once, and then `understudy return {name}`")
        }
        Ok(_) if pair.can_switch_over() => format!("try `understudy switchover {name}` once"),
        Ok(_) => "try the same change by hand once, with the daemon's login".into(),
    };
    format!("only a switch shows whether the daemon may change it: {way}")
}

/// Without a reading of its own, only the public name confirms a switch.
async fn public_name(ctx: &ReadContext) -> Option<CheckResult> {
    if ctx.pair.route_check.is_some() || ctx.pair.route.iter().all(RouteTarget::is_readable) {
        return None;
    }
    let seen = public_name::read(&ctx.pair).await;
    let text = seen.describe(&ctx.sites);
    let found = match seen {
        PublicName::Answers { .. } => CheckResult::ok(text),
        PublicName::Fails { .. } => CheckResult::warning(format!(
            "{text}. If that stays so after a switch, it has an alert: add `read` or `route_check`"
        )),
        PublicName::NotConfigured => {
            CheckResult::warning(format!("{text}, so nothing confirms a switch: add `read` or `route_check`"))
        }
    };
    Some(found.named("public name"))
}

/// `None` if nothing reads it.
async fn dry_run_check(ctx: &ReadContext, target: &RouteTarget) -> Result<Option<DryRunResult>, StepError> {
    match target {
        RouteTarget::DnsUpdate(update) => dns_update::dry_run_check(ctx, update).await.map(Some),
        RouteTarget::Switch(switch) => switch::dry_run_check(ctx, switch).await.map(Some),
        RouteTarget::Webhook(route) => {
            let detail = webhook::dry_run_check(ctx, route).await?;
            Ok(detail.map(|detail| DryRunResult {
                is_write_tried: false,
                detail,
                warning: None,
                reading: Reading::default(),
            }))
        }
    }
}

/// Warns of a TTL that would keep users away for longer than the failover itself.
fn long_ttl(ctx: &ReadContext, reading: &Reading) -> Option<String> {
    let start = if ctx.pair.purpose().is_failover() { NEXUS_STARTS } else { Duration::ZERO };
    let failover = ctx.pair.hold_down.0 + start;
    let ttl = reading.ttl.filter(|ttl| *ttl > failover.max(SHORT_TTL))?;
    let name = reading.names.first().map_or("the record", String::as_str);
    Some(format!(
        "{name} has a TTL of {}: after a switch, resolvers may send users to {} for that long, while the failover itself takes about {}. \
         Lower the TTL to 60 s now",
        Span(ttl),
        ctx.active_site(),
        Span(failover)
    ))
}

/// Clients do not query a hidden primary, so its answer does not show that they follow the switch.
async fn hidden_primary(ctx: &ReadContext) -> Option<CheckResult> {
    let check = ctx.pair.route_check.as_ref()?;
    let name = route_check::name(ctx, check).ok()?;
    let update = dns_update::all(ctx).find(|update| dns_update::leads(update, &name))?;
    if check.authoritative.is_empty() || check.authoritative.iter().any(|server| *server != update.server) {
        return None;
    }
    let listed = name_servers(update).await?;
    if listed.is_empty() || listed.contains(&update.server.ip()) {
        return None;
    }
    let listed: Vec<String> = listed.iter().map(|ip| format!("'{}'", std::net::SocketAddr::new(*ip, 53))).collect();
    let why = format!(
        "{} is not in the NS records of {}, so it seems to be a hidden primary. A switch reaches users only when the secondaries have \
         it: write route_check: {{ authoritative: [{}] }}, without those at {}",
        update.server,
        update.zone,
        listed.join(", "),
        ctx.active_site()
    );
    Some(CheckResult::warning(why).named("secondaries"))
}

/// The addresses of the servers that the zone names.
async fn name_servers(update: &DnsUpdate) -> Option<BTreeSet<IpAddr>> {
    let server = dns_update::Server::of(update).ok()?;
    let zone = dns_update::absolute(&update.zone).ok()?;
    let mut addresses = BTreeSet::new();
    for record in server.records(&zone, RecordType::NS).await.ok()? {
        let RData::NS(name) = record else { continue };
        if zone.zone_of(&name.0) {
            addresses.extend(server.look_up(&name.0).await.ok()?.addresses);
        } else {
            let resolved = timeout(RESOLVE_WITHIN, tokio::net::lookup_host((name.0.to_ascii(), 53))).await;
            addresses.extend(resolved.ok()?.ok()?.map(|address| address.ip()));
        }
    }
    Some(addresses)
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use understudy_config::{Pair, Storage};
    use understudy_core::SiteNames;

    use super::*;
    use crate::testing::{pair, yaml};

    #[test]
    fn the_advice_to_try_a_write_names_only_commands_that_the_pair_accepts() {
        let advice = |keys: &str, change: fn(&mut Pair)| {
            let mut pair =
                Pair { route: yaml(&format!("[{{ webhook: {{ url: 'http://lb/', {keys} }} }}]")), ..pair("") };
            pair.storage = Storage::None;
            change(&mut pair);
            how_to_try(&ReadContext::new(Arc::new(pair), SiteNames::default()))
        };
        let both_ways = "from: a, to: b";

        let of_switch = advice(both_ways, |pair| pair.name = "www".into());
        let others = [
            advice("", |_| {}),
            advice(both_ways, |pair| pair.mode = Some(Mode::Observe)),
            advice(both_ways, |pair| pair.storage = yaml("{ rbd: { images: [pool/image] } }")),
        ];

        assert!(
            of_switch
                .contains("`understudy failover www --force --reason test` once, and then `understudy return www`")
        );
        assert!(others.iter().all(|advice| !advice.contains("`understudy")), "{others:#?}");
    }
}
