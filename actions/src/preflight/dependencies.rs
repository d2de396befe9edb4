//! What the standby site needs from the active site. A drill cannot find that: it runs while both are up.
//!
//! Only some addresses of the active site are known: those of its Nexus, and their networks. Start reading at [`all`].

use std::collections::BTreeSet;
use std::net::IpAddr;
use std::time::Duration;

use kube::Api;
use kube::api::{ApiResource, DynamicObject, GroupVersionKind};
use serde_json::Value;
use tokio::net::lookup_host;
use tokio::time::timeout;
use understudy_config::{CheckResult, Place};
use url::Url;

use super::hosts;
use crate::ReadContext;
use crate::k8s::watch::Watched;
use crate::route::backend::host;

const LOOKUP_WITHIN: Duration = Duration::from_secs(3);

/// The kinds that a failover or the operator of Nexus creates, beside its custom resource.
const CREATED: [&str; 10] = [
    "pods",
    "secrets",
    "configmaps",
    "services",
    "ingresses",
    "networkpolicies",
    "persistentvolumes",
    "persistentvolumeclaims",
    "statefulsets",
    "deployments",
];

pub(super) async fn all(ctx: &ReadContext) -> Vec<CheckResult> {
    let Some(client) = &ctx.standby else { return Vec::new() };
    let active = ActiveSite::of(ctx).await;
    let resolv_conf = tokio::fs::read_to_string("/etc/resolv.conf").await.unwrap_or_default();
    let mut results: Vec<CheckResult> = name_servers(ctx, &active, &resolv_conf).into_iter().collect();
    for kind in ["ValidatingWebhookConfiguration", "MutatingWebhookConfiguration"] {
        let resource = ApiResource::from_gvk(&GroupVersionKind::gvk("admissionregistration.k8s.io", "v1", kind));
        let all =
            Watched::<DynamicObject>::all(Api::all_with(client.clone(), &resource), &resource.plural).list().await;
        match all {
            Ok(all) => {
                for webhook in all.items.iter().flat_map(|one| one.data["webhooks"].as_array().into_iter().flatten()) {
                    results.extend(of_webhook(ctx, &active, webhook).await);
                }
            }
            Err(error) => {
                let why =
                    format!("{}: allow it to list {} at {}", error.with_causes(), resource.plural, ctx.standby_site());
                results.push(CheckResult::skipped(why).named("admission webhooks"));
                break;
            }
        }
    }
    results
}

/// What is known to fail with the active site.
pub(super) struct ActiveSite {
    /// The host names of Nexus: they lead there until the end of a failover.
    names: BTreeSet<String>,
    addresses: Vec<IpAddr>,
    of_standby: Vec<IpAddr>,
}

/// How sure it is that a machine belongs to the active site.
#[derive(Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Belongs {
    Unknown,
    /// It is in the same network, and the standby site is not.
    Likely,
    Surely,
}

impl ActiveSite {
    pub(super) async fn of(ctx: &ReadContext) -> Self {
        let mut site = Self { names: hosts::of_nexus(ctx).await, addresses: Vec::new(), of_standby: Vec::new() };
        if let Some(nexus) = &ctx.pair.nexus {
            site.names.extend(nexus.public.url.domain().map(host));
            (site.addresses, site.of_standby) =
                tokio::join!(addresses_of(&nexus.primary), addresses_of(&nexus.standby));
        }
        site
    }

    /// Whether the registry of a container image seems to be there.
    pub(super) async fn serves_image(&self, image: &str) -> Belongs {
        // Without a dot or a port, the first part of a name is a user of Docker Hub.
        let registry = image.split_once('/').map(|(first, _)| first).filter(|first| first.contains(['.', ':']));
        let Some(url) = registry.and_then(|registry| Url::parse(&format!("https://{registry}")).ok()) else {
            return Belongs::Unknown;
        };
        self.has_host(&url).await
    }

    async fn has_host(&self, url: &Url) -> Belongs {
        if url.domain().is_some_and(|name| self.names.contains(&host(name))) {
            return Belongs::Surely;
        }
        // One address elsewhere is enough to reach it.
        look_up(url).await.into_iter().map(|ip| self.has(ip)).min().unwrap_or(Belongs::Unknown)
    }

    fn has(&self, ip: IpAddr) -> Belongs {
        let is_near = |all: &[IpAddr]| all.iter().any(|other| share_network(ip, *other));
        match () {
            () if ip.is_loopback() => Belongs::Unknown,
            () if self.addresses.contains(&ip) && !self.of_standby.contains(&ip) => Belongs::Surely,
            () if is_near(&self.addresses) && !is_near(&self.of_standby) => Belongs::Likely,
            () => Belongs::Unknown,
        }
    }
}

/// By the usual sizes: /24 and /64.
fn share_network(one: IpAddr, other: IpAddr) -> bool {
    match (one, other) {
        (IpAddr::V4(one), IpAddr::V4(other)) => one.octets()[..3] == other.octets()[..3],
        (IpAddr::V6(one), IpAddr::V6(other)) => one.octets()[..8] == other.octets()[..8],
        _ => false,
    }
}

async fn addresses_of(place: &Place) -> Vec<IpAddr> {
    match place.connect_to {
        Some(to) => vec![to.ip],
        None => look_up(&place.url).await,
    }
}

async fn look_up(url: &Url) -> Vec<IpAddr> {
    let name = url.host_str().unwrap_or_default().trim_matches(['[', ']']);
    let found = timeout(LOOKUP_WITHIN, lookup_host((name, 0))).await;
    found.into_iter().flatten().flatten().map(|socket| socket.ip()).collect()
}

/// A warning if every name server of this machine seems to be at the active site.
fn name_servers(ctx: &ReadContext, active: &ActiveSite, resolv_conf: &str) -> Option<CheckResult> {
    let servers = resolv_conf.lines().filter_map(|line| line.strip_prefix("nameserver")?.trim().parse::<IpAddr>().ok());
    let servers: Vec<IpAddr> = servers.collect();
    servers.iter().map(|ip| active.has(*ip)).min().filter(|least| *least != Belongs::Unknown)?;
    let servers: Vec<String> = servers.iter().map(ToString::to_string).collect();
    let warning = format!(
        "the name servers of this machine ({}) seem to be at {}, so no name resolves in an outage: add one at {}, also for its nodes",
        servers.join(", "),
        ctx.active_site(),
        ctx.standby_site()
    );
    Some(CheckResult::warning(warning).named("name servers"))
}

/// Names a webhook outside the cluster without which the API server refuses an object of a failover.
async fn of_webhook(ctx: &ReadContext, active: &ActiveSite, webhook: &Value) -> Option<CheckResult> {
    let url = Url::parse(webhook["clientConfig"]["url"].as_str()?).ok()?;
    let plural = ctx.pair.deploy.as_ref().and_then(|deploy| deploy.plural.as_deref()).unwrap_or("nexuses");
    let is_created = |kind: &Value| {
        kind.as_str().is_some_and(|kind| matches!(kind, "*" | "*/*") || kind == plural || CREATED.contains(&kind))
    };
    let applies = |rule: &Value| {
        let any =
            |key: &str, is_it: &dyn Fn(&Value) -> bool| rule[key].as_array().is_some_and(|all| all.iter().any(is_it));
        any("resources", &is_created) && any("operations", &|verb| verb == "*" || verb == "CREATE")
    };
    if webhook["failurePolicy"] == "Ignore" || !webhook["rules"].as_array()?.iter().any(applies) {
        return None;
    }
    let (name, server) = (webhook["name"].as_str()?, url.host_str()?);
    let (here, there) = (ctx.standby_site(), ctx.active_site());
    // Selectors may spare the namespace of Nexus.
    let is_for_all = ["namespaceSelector", "objectSelector", "matchConditions"]
        .iter()
        .all(|key| webhook[*key].as_object().map_or(webhook[*key].is_null(), serde_json::Map::is_empty));
    let found = match active.has_host(&url).await {
        Belongs::Surely if is_for_all => CheckResult::error(format!(
            "{name} at {here} calls {server}, which is at {there}, so a failover would be refused: move it, or set failurePolicy: Ignore"
        )),
        _ => CheckResult::warning(format!(
            "{name} at {here} calls {server}, outside the cluster: make sure that it works without {there}, or a failover may be refused"
        )),
    };
    Some(found.named("admission webhooks"))
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use serde_json::json;
    use understudy_config::Severity;
    use understudy_core::Step;

    use super::*;
    use crate::testing::{context, pair};

    fn active() -> ActiveSite {
        let (addresses, of_standby) = (vec![[10, 1, 0, 20].into()], vec![[10, 2, 0, 20].into()]);
        ActiveSite { names: ["docker.example.net".to_owned()].into(), addresses, of_standby }
    }

    #[tokio::test]
    async fn a_webhook_is_broken_only_if_it_surely_refuses_a_failover() {
        let ctx = context(pair(""), Step::Recheck, &Arc::default());
        let rules = |kind: &str| json!([{ "operations": ["CREATE"], "resources": [kind] }]);
        for (key, value, expected) in [
            ("namespaceSelector", json!({}), Some(Severity::Error)),
            ("namespaceSelector", json!({ "matchLabels": { "checked": "true" } }), Some(Severity::Warning)),
            ("clientConfig", json!({ "url": "https://10.3.0.1/" }), Some(Severity::Warning)),
            ("clientConfig", json!({ "service": { "name": "policy" } }), None),
            ("failurePolicy", json!("Ignore"), None),
            ("rules", rules("cronjobs"), None),
        ] {
            let mut webhook = json!({ "name": "policy", "clientConfig": { "url": "https://10.1.0.20:8443/" }, "rules": rules("statefulsets") });
            webhook[key] = value;

            let found = of_webhook(&ctx, &active(), &webhook).await;

            assert_eq!(found.map(|found| found.severity), expected, "{webhook}");
        }
    }

    #[tokio::test]
    async fn an_image_comes_from_the_active_site_by_a_name_of_nexus_or_by_its_network() {
        for (image, expected) in [
            ("docker.example.net:8443/nexus3:3.76.0", Belongs::Surely),
            ("10.1.0.7:11443/devops/nexus3", Belongs::Likely),
            ("10.2.0.7:11443/devops/nexus3", Belongs::Unknown),
            ("sonatype/nexus3", Belongs::Unknown),
        ] {
            assert_eq!(active().serves_image(image).await, expected, "{image}");
        }
    }

    #[test]
    fn one_name_server_elsewhere_is_enough() {
        let ctx = context(pair(""), Step::Recheck, &Arc::default());
        let warns = |text: &str| name_servers(&ctx, &active(), text).is_some();

        assert!(warns("search example.net\nnameserver 10.1.0.53\n"));
        assert!(!warns("nameserver 10.1.0.53\nnameserver\t10.2.0.53\n") && !warns(""));
    }
}
