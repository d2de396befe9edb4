//! What a Nexus without an operator needs at the standby site, and no run creates there. Start reading at [`all`].

use std::net::IpAddr;

use kube::discovery::{Scope, pinned_kind};
use serde_json::{Value, json};
use understudy_config::CheckResult;
use understudy_core::CheckFault;

use super::drills::of_second_nexus;
use crate::ReadContext;
use crate::clones::private::published;
use crate::k8s::call::send_once;
use crate::k8s::object::{Object, run_of};
use crate::manifests::compare::{controller_of, includes};
use crate::manifests::helm;
use crate::manifests::manifest::Manifest;
use crate::manifests::related::{self, Stage, is_service_of, kind_of};
use crate::manifests::workload_objects::WorkloadObjects;
use crate::workload::{deploy, discover};

pub(super) async fn all(ctx: &ReadContext) -> Vec<CheckResult> {
    let (Some(client), Ok(objects)) = (&ctx.standby, deploy::load(ctx, None)) else { return Vec::new() };
    if !objects.is_workload() {
        return Vec::new();
    }
    let site = ctx.standby_site();
    let mut results = Vec::from_iter(unpublished(client, site, &objects).await);
    if ctx.pair.has_second_nexus() {
        results.extend(
            published_early(client, site, &objects).await.map(|found| of_second_nexus(ctx, found).named("isolation")),
        );
    }
    for one in &objects.related {
        let found = match Stage::of(one, &objects.namespace) {
            Stage::Never => Some(required(client, site, &objects.namespace, one).await),
            Stage::Publish => misfit(ctx, client, &objects.namespace, one).await,
            Stage::Record => stale_release(client, site, &objects, one).await,
            Stage::BeforePod => None,
        };
        results.extend(found.map(|found| found.named(format!("{} {}", one.kind, one.name))));
    }
    results
}

/// A warning if neither the export nor the standby site has a Service for Nexus.
async fn unpublished(client: &kube::Client, site: &str, objects: &WorkloadObjects) -> Option<CheckResult> {
    let has_service = |all: &[Manifest]| all.iter().any(|one| is_service_of(one, &objects.object));
    if has_service(&objects.related)
        || has_service(&discover::list(client, &objects.namespace, ("v1", "Service"), None).await.ok()?)
    {
        return None;
    }
    let warning =
        format!("no Service would lead to Nexus at {site}: run `understudy init` again, or add it to deploy.manifest");
    Some(CheckResult::warning(warning).named("Service"))
}

/// An error if something at the standby site would publish a prepared Nexus.
async fn published_early(client: &kube::Client, site: &str, objects: &WorkloadObjects) -> Option<CheckResult> {
    let labels = serde_json::from_value(objects.object["spec"]["template"]["metadata"]["labels"].clone()).ok()?;
    let what = published(client, &objects.namespace, &labels).await.ok()??;
    Some(match &what.controller {
        Some(controller) => CheckResult::error(format!(
            "{what} at {site} would publish a prepared Nexus before the approval: turn it off in {controller}, which makes it"
        )),
        None => CheckResult::error(format!(
            "{what} at {site} would publish a prepared Nexus before the approval: delete it"
        ))
        .with_fault(CheckFault::PublishesEarly {
            kind: what.kind,
            namespace: objects.namespace.clone(),
            name: what.name,
        }),
    })
}

/// A warning if the standby site has a record that Helm would take in place of the exported one.
async fn stale_release(
    client: &kube::Client,
    site: &str,
    objects: &WorkloadObjects,
    wanted: &Manifest,
) -> Option<CheckResult> {
    let found = discover::record(client, &objects.object).await.ok()??;
    let is_stale = helm::revision(&found) >= helm::revision(wanted) && found.object["data"] != wanted.object["data"];
    let release = objects.release()?;
    is_stale.then(|| {
        CheckResult::warning(format!(
            "{site} has another record of release {release}, which Helm would use after a failover: delete the Secrets with the labels {} there",
            helm::records_of(release)
        ))
    })
}

/// Whether an object that no run creates exists at the standby site.
pub(super) async fn required(client: &kube::Client, site: &str, namespace: &str, wanted: &Manifest) -> CheckResult {
    let missing =
        || CheckResult::warning(format!("Nexus has it, and no failover creates it: create it at {site} in advance"));
    let unread = || {
        CheckResult::skipped(format!(
            "no failover creates it, and it cannot be read: make sure that it exists at {site}"
        ))
    };
    let kind = kind_of(&wanted.api_version, &wanted.kind);
    let (resource, about) = match send_once(pinned_kind(client, &kind)).await {
        Ok(found) => found,
        Err(fault) if fault.code() == Some(404) => return missing(),
        Err(_) => return unread(),
    };
    let namespace = (about.scope == Scope::Namespaced).then(|| wanted.namespace().unwrap_or(namespace));
    match Object::new(client, &resource, namespace, &wanted.name).get().await {
        Ok(Some(_)) => CheckResult::ok(format!("no failover creates it, and it exists at {site}")),
        Ok(None) => missing(),
        Err(_) => unread(),
    }
}

/// A warning about an object that is kept although it differs, or that has an address of the active site.
async fn misfit(ctx: &ReadContext, client: &kube::Client, namespace: &str, wanted: &Manifest) -> Option<CheckResult> {
    let site = ctx.standby_site();
    let spec = &wanted.object["spec"];
    if let Some(found) =
        related::at(client, namespace, wanted).get().await.ok()?.filter(|found| run_of(found).is_none())
    {
        let warning =
            format!("it exists at {site} with another spec, and a failover keeps it: delete it if it is a left-over");
        let found = json!(found);
        return (!includes(&found["spec"], spec) && controller_of(&found).is_none())
            .then(|| CheckResult::warning(warning));
    }
    let exported = WorkloadObjects::as_exported(&ctx.pair).ok()?.related;
    let exported = &exported.iter().find(|one| one.kind == wanted.kind && one.name == wanted.name)?.object;
    let unchanged = addresses(exported);
    let (key, _) = addresses(&wanted.object).into_iter().find(|one| unchanged.contains(one))?;
    let active = ctx.active_site();
    Some(CheckResult::warning(format!(
        "its {key} is that of {active}: unless {site} can use it, change it by deploy.patch"
    )))
}

/// The fields and annotations that name an address or a load balancer. A list of the clients that are let in holds at any site.
fn addresses(object: &Value) -> Vec<(&str, &Value)> {
    let is_address = |(key, value): &(&str, &Value)| {
        let first = value.as_str().and_then(|text| text.split(',').next()).unwrap_or_default();
        let is_of_clients = ["source", "list", "allow", "deny"].iter().any(|word| key.contains(word));
        first.parse::<IpAddr>().is_ok() && !is_of_clients
            || [
                "loadbalancer-id",
                "elb.id",
                "external-dns.alpha.kubernetes.io/target",
                "external-dns.kubernetes.io/target",
            ]
            .iter()
            .any(|end| key.ends_with(end))
    };
    let annotations = object["metadata"]["annotations"].as_object().into_iter().flatten();
    let annotations = annotations.map(|(key, value)| (key.as_str(), value)).filter(is_address);
    let fields = ["loadBalancerIP", "externalIPs"].into_iter().filter_map(|key| Some((key, object["spec"].get(key)?)));
    fields.chain(annotations).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_address_is_found_in_an_annotation_too() {
        let annotations = json!({
            "metallb.io/loadBalancerIPs": "10.1.0.20,fd00::20", "example.org/whitelist-source-range": "10.9.0.1", "example.org/size": "0",
        });
        let service = json!({ "metadata": { "annotations": annotations }, "spec": { "externalIPs": ["10.1.0.21"] } });

        let keys = Vec::from_iter(addresses(&service).into_iter().map(|(key, _)| key));

        assert_eq!(keys, ["externalIPs", "metallb.io/loadBalancerIPs"]);
    }
}
