//! Whether every host name of Nexus moves with the route: the public one, those of Docker connectors and of other Ingresses.
//!
//! Start reading at [`all`].

use std::collections::BTreeSet;

use k8s_openapi::api::networking::v1::Ingress;
use serde_json::{Value, json};
use understudy_config::{CheckResult, RouteTarget};

use crate::ReadContext;
use crate::k8s::watch::Watched;
use crate::manifests::entrance::Published;
use crate::manifests::references::{annotated_hosts, is_part_of};
use crate::manifests::workload_objects::WorkloadObjects;
use crate::route::backend::{Reading, host};
use crate::route::dns_update;
use crate::steps::route::route_check;
use crate::workload::deploy;

/// - `readings`: of each target of the route.
pub(super) async fn all(ctx: &ReadContext, readings: &[Reading]) -> Vec<CheckResult> {
    let Some(nexus) = &ctx.pair.nexus else { return Vec::new() };
    let public = nexus.public.url.domain().map(host);
    let mut hosts = of_nexus(ctx).await;
    hosts.extend(public.clone());
    if hosts.is_empty() || ctx.pair.route.is_empty() {
        return Vec::new();
    }
    let mut moved = BTreeSet::new();
    let mut unknown = Vec::new();
    for (n, (target, reading)) in ctx.pair.route.iter().zip(readings).enumerate() {
        // A target that cannot be read now is reported separately.
        let written = match target {
            RouteTarget::DnsUpdate(update) => Some(update.absolute_name()),
            RouteTarget::Switch(switch) => switch.with["name"].as_str().map(str::to_owned),
            RouteTarget::Webhook(_) => None,
        };
        if written.is_none() && reading.names.is_empty() {
            unknown.push(format!("route-{n}"));
        }
        moved.extend(written.iter().chain(&reading.names).map(|name| host(name)));
    }
    let (mut behind, mut assumed) = (Vec::new(), None);
    for name in &hosts {
        // A target without names is assumed to switch the public name.
        let is_meant = !unknown.is_empty() && Some(name) == public.as_ref();
        match moves(ctx, name, &moved).await {
            true => {}
            false if is_meant => assumed = Some(name),
            false => behind.push(name.as_str()),
        }
    }
    let names = behind.join(", ");
    let site = ctx.active_site();
    let found = if let Some(name) = assumed.filter(|_| behind.is_empty()) {
        CheckResult::skipped(format!(
            "the settings do not show whether {} moves {name}, or what else it moves",
            unknown.join(" or ")
        ))
    } else if behind.is_empty() {
        CheckResult::ok(format!("the route moves {}", hosts.iter().cloned().collect::<Vec<_>>().join(", ")))
    } else if unknown.is_empty() {
        CheckResult::warning(format!(
            "{names} would stay at {site}, because no target of the route moves it: add a target for each name, or make it a CNAME of one \
             that is moved"
        ))
    } else {
        CheckResult::warning(format!(
            "{names} would stay at {site} unless {} moves it, which the settings do not show: check that, or add a target for each name",
            unknown.join(" or ")
        ))
    };
    [found.named("host names")].into_iter().chain(others(ctx, &hosts, &moved).await).collect()
}

/// Warns of whom else a switch sends to the standby site.
async fn others(ctx: &ReadContext, hosts: &BTreeSet<String>, moved: &BTreeSet<String>) -> Option<CheckResult> {
    let mut others: Vec<String> = moved.difference(hosts).map(|name| format!("all that uses {name}")).collect();
    let url = &ctx.pair.nexus.as_ref()?.public.url;
    if url.path() != "/" {
        others.push(format!("all on {} that is not below {}", url.host_str()?, url.path()));
    }
    if let Ok(nexus) = deploy::load(ctx, None) {
        let is_moved = |one: &&Value| Published::of(&one["spec"]).hosts.iter().any(|name| moved.contains(&host(name)));
        let (_, foreign) = ingresses(ctx, &nexus).await;
        others.extend(
            foreign
                .iter()
                .filter(is_moved)
                .filter_map(|one| Some(format!("Ingress {}", one["metadata"]["name"].as_str()?))),
        );
    }
    let site = ctx.standby_site();
    let why = format!(
        "a switch also sends this to {site}: {}. Make sure that it works there, or give Nexus a name of its own",
        others.join("; ")
    );
    (!others.is_empty()).then(|| CheckResult::warning(why).named("shared names"))
}

/// Whether `name` is one of `moved`, is covered by a wildcard among them, or is an alias of one.
async fn moves(ctx: &ReadContext, name: &str, moved: &BTreeSet<String>) -> bool {
    let is_moved = |name: &str| {
        moved.contains(name) || moved.iter().filter_map(|one| one.strip_prefix('*')).any(|end| name.ends_with(end))
    };
    if is_moved(name) {
        return true;
    }
    let Ok(name) = dns_update::absolute(name) else { return false };
    let checked = ctx.pair.route_check.iter().flat_map(|check| check.authoritative.iter().chain(&check.resolvers));
    let servers: BTreeSet<_> = dns_update::all(ctx).map(|update| update.server).chain(checked.copied()).collect();
    let asked = servers.into_iter().map(|server| route_check::look_up(ctx, server, &name));
    let answers = futures::future::join_all(asked).await;
    answers.iter().flatten().flat_map(|found| &found.aliases).any(|alias| is_moved(&host(&alias.to_ascii())))
}

/// The hosts in the resource of Nexus, and those of its Ingresses at the active site if these may be listed.
pub(super) async fn of_nexus(ctx: &ReadContext) -> BTreeSet<String> {
    let mut hosts = BTreeSet::new();
    let Ok(nexus) = deploy::load(ctx, None) else { return hosts };
    collect(&nexus.object["spec"], false, &mut hosts);
    for spec in nexus.related.iter().map(|one| &one.object["spec"]) {
        collect(spec, true, &mut hosts);
        hosts.extend(spec["hostnames"].as_array().into_iter().flatten().filter_map(Value::as_str).map(host));
    }
    let (own, _) = ingresses(ctx, &nexus).await;
    own.iter().for_each(|one| collect(&one["spec"], true, &mut hosts));
    let all = nexus.related.iter().map(|one| &one.object).chain(&own).chain([&nexus.object]);
    hosts.extend(all.flat_map(annotated_hosts));
    hosts
}

/// The Ingresses in the namespace at the active site: those of Nexus, and the others.
async fn ingresses(ctx: &ReadContext, nexus: &WorkloadObjects) -> (Vec<Value>, Vec<Value>) {
    let Some(client) = &ctx.primary else { return Default::default() };
    let listed = Watched::<Ingress>::of_namespace(client, "ingresses", &nexus.namespace).list().await;
    let all = listed.map(|list| list.items).unwrap_or_default();
    // The same rule as in `init`.
    let is_own = |one: &Value| {
        let mut names = nexus.related.iter().map(|related| &related.name).chain([&nexus.name]);
        all.len() == 1 || is_part_of(one, &nexus.name) || names.any(|name| one["metadata"]["name"] == *name)
    };
    all.iter().map(|one| json!(one)).partition(is_own)
}

/// The values of `host` below a key that publishes something: that of a database or a mail server is no name of Nexus.
fn collect(value: &Value, is_published: bool, hosts: &mut BTreeSet<String>) {
    match value {
        Value::Object(fields) if value["enabled"] != false => {
            hosts.extend(value["host"].as_str().filter(|name| is_published && name.contains('.')).map(host));
            for (key, field) in fields {
                collect(field, is_published || matches!(key.as_str(), "ingress" | "docker"), hosts);
            }
        }
        Value::Array(items) => items.iter().for_each(|item| collect(item, is_published, hosts)),
        _ => {}
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use understudy_core::Step;

    use understudy_config::Severity;

    use super::*;
    use crate::testing::dns::NameServer;
    use crate::testing::{context, pair};

    /// The public name is `www`; `nexus` is the name of a Docker connector.
    async fn found(route: &str) -> CheckResult {
        let directory = tempfile::tempdir().unwrap();
        let manifest = directory.path().join("nexus.json");
        let values = json!({
            "ingress": { "host": "www.example.net" }, "database": { "host": "db.example.net" },
            "nexus": { "docker": { "registries": [{ "host": "nexus.example.net" }, { "enabled": false, "host": "old.example.net" }] } },
        });
        let metadata = json!({ "name": "nexus", "namespace": "nexus-dr" });
        let nexus = json!({ "apiVersion": "example.org/v1", "kind": "Nexus", "metadata": metadata, "spec": { "helmValues": values } });
        std::fs::write(&manifest, nexus.to_string()).unwrap();
        let place = "{ url: 'http://www.example.net' }";
        let pair = pair(&format!(
            "namespace: nexus-dr, nexus: {{ primary: {place}, standby: {place}, public: {place} }}, deploy: {{ manifest: '{}' }}, route: [{route}],",
            manifest.display()
        ));
        let readings = vec![Reading::default(); pair.route.len()];
        all(&context(pair, Step::Recheck, &Arc::default()), &readings).await.remove(0)
    }

    #[tokio::test]
    async fn a_name_that_no_target_moves_is_named_unless_it_is_an_alias_of_one_that_moves() {
        let server = NameServer::start(&["10.1.0.20"], 60).await;
        let update = |name: &str| {
            format!(
                "{{ dns_update: {{ server: '{}', zone: example.net, name: {name}, from: [10.1.0.20], to: [10.2.0.20], key_name: k, \
                 tsig: 'env:NONE' }} }}",
                server.address
            )
        };
        let all = CheckResult::ok("the route moves nexus.example.net, www.example.net".into()).named("host names");

        let one = found(&update("www")).await;
        let unknown = found("{ webhook: { url: 'http://lb.invalid' } }").await;
        let both = found(&format!("{}, {}", update("www"), update("nexus"))).await;
        server.set_alias("www.example.net.").await;
        let by_alias = found(&update("www")).await;

        assert!(
            matches!(&one, CheckResult { severity: Severity::Warning, message: why, .. } if why.starts_with("nexus.example.net would stay at gz, because")),
            "{one:?}"
        );
        assert!(
            matches!(&unknown, CheckResult { severity: Severity::Warning, message: why, .. } if why.starts_with("nexus.example.net would stay at gz unless route-0"))
        );
        assert_eq!((both, by_alias), (all.clone(), all));
    }
}
