//! Whether the standby site has what lies between the public name and the pod of Nexus, where no failover creates it.
//!
//! What the exported objects refer to is read from them after `deploy.patch`. Only `init` has the rights to search all kinds at the
//! active site, so the rest is what it has noted. Start reading at [`all`].

use std::collections::BTreeSet;

use k8s_openapi::api::networking::v1::IngressClass;
use kube::{Api, ResourceExt};
use serde_json::Value;
use understudy_config::{CheckResult, Severity};

use super::related::required;
use crate::ReadContext;
use crate::k8s::object::Object;
use crate::k8s::watch::Watched;
use crate::manifests::manifest::Manifest;
use crate::manifests::references::{References, mentions};
use crate::manifests::related::{Need, is_open_type, named};
use crate::manifests::workload_objects::WorkloadObjects;
use crate::workload::deploy;

pub(super) async fn all(ctx: &ReadContext) -> Vec<CheckResult> {
    let (Some(client), Ok(objects)) = (&ctx.standby, deploy::load(ctx, None)) else { return Vec::new() };
    let (site, namespace) = (ctx.standby_site(), &objects.namespace);
    let deployed = objects.after_failover(client).await;
    let mut results = classes(ctx, client, &deployed).await;
    results.extend(closed(ctx, &objects));
    for one in needed(ctx, &objects, &deployed).await {
        let mut found = required(client, site, namespace, &one).await;
        if found.severity == Severity::Warning && Need::of(&one) == Some(Need::Publishes) && ctx.pair.has_second_nexus()
        {
            found = CheckResult::warning(format!(
                "it leads to Nexus, and no failover creates it. At {site} it would publish a prepared Nexus, so let the operator make \
                 it from the resource of Nexus instead, and run `understudy init` again"
            ));
        }
        results.push(found.named(format!("{} {}", one.kind, one.name)));
    }
    results
}

/// What must exist in advance: the objects that `init` has noted, gateways, and Secrets that an export leaves to their controller.
async fn needed(ctx: &ReadContext, objects: &WorkloadObjects, deployed: &[Value]) -> Vec<Manifest> {
    let namespace = &objects.namespace;
    let mentioned: Vec<_> = deployed.iter().flat_map(mentions).collect();
    let mut all = objects.required.clone();
    all.retain(|one| Need::of(one) != Some(Need::Named) || mentioned.iter().any(|other| other.names(namespace, one)));
    if !objects.is_workload() {
        return all;
    }
    let gateways = mentioned.iter().filter(|one| one.is_of_kind("Gateway"));
    let mut more: Vec<Manifest> = gateways
        .map(|one| {
            named("gateway.networking.k8s.io/v1", "Gateway", one.namespace.as_deref().or(Some(namespace)), &one.name)
        })
        .collect();
    let mut data = References::default();
    deployed.iter().for_each(|one| data.add(one));
    if let (Some(active), Ok(bundle)) = (&ctx.primary, ctx.bundle()) {
        for name in data.secrets.iter().filter(|name| bundle.before.iter().all(|item| item.name != **name)) {
            if let Ok(Some(_)) = Object::core(active, namespace, "Secret", name).get().await {
                more.push(named("v1", "Secret", Some(namespace), name));
            }
        }
    }
    for one in more {
        if !all.iter().chain(&objects.related).any(|known| known.kind == one.kind && known.name == one.name) {
            all.push(one);
        }
    }
    all
}

/// Whether the standby site has each ingress class that `deployed` asks for.
async fn classes(ctx: &ReadContext, client: &kube::Client, deployed: &[Value]) -> Vec<CheckResult> {
    let mentioned = deployed.iter().flat_map(mentions).filter(|one| one.is_of_kind("IngressClass"));
    let wanted: BTreeSet<String> = mentioned.map(|one| one.name).collect();
    if wanted.is_empty() {
        return Vec::new();
    }
    let site = ctx.standby_site();
    let known: Vec<String> =
        match Watched::<IngressClass>::all(Api::all(client.clone()), "the ingress classes").list().await {
            Ok(listed) => listed.items.iter().map(ResourceExt::name_any).collect(),
            Err(error) => {
                let why = format!("{}: allow it to list ingressclasses at {site}", error.with_causes());
                return vec![CheckResult::skipped(why).named("ingress class")];
            }
        };
    // A URL with a port may lead past the Ingress, and the annotation for a class works without an IngressClass.
    let url = ctx.pair.nexus.as_ref().map(|nexus| &nexus.public.url).filter(|url| url.port().is_none());
    let is_certain = |class: &str| {
        let parts = [
            format!(r#""ingressClassName":"{class}""#),
            format!("{:?}", url.and_then(|url| url.domain()).unwrap_or("?")),
        ];
        !known.is_empty() && deployed.iter().any(|one| parts.iter().all(|part| one.to_string().contains(part)))
    };
    let of_class = |class: &String| {
        if known.contains(class) {
            return CheckResult::ok(format!("the class {class} exists at {site}"));
        }
        let known = if known.is_empty() { "none".into() } else { known.join(", ") };
        let why = format!(
            "an Ingress of Nexus asks for the class {class}, and {site} has only {known}: install that controller there, or change the \
             class by deploy.patch"
        );
        if is_certain(class) { CheckResult::error(why) } else { CheckResult::warning(why) }
    };
    wanted.iter().map(|class| of_class(class).named("ingress class")).collect()
}

/// A warning if Nexus has Services, and nothing is known that leads to them from outside its cluster.
fn closed(ctx: &ReadContext, objects: &WorkloadObjects) -> Option<CheckResult> {
    let is_open = |one: &Manifest| match one.kind.as_str() {
        "Service" => one.text("/spec/type").is_some_and(is_open_type) || one.object["spec"]["externalIPs"].is_array(),
        kind => kind.contains("Ingress") || kind.contains("Route"),
    };
    let pod = objects.object["spec"]["template"]["spec"].to_string();
    let is_on_node = pod.contains(r#""hostPort""#) || pod.contains(r#""hostNetwork":true"#);
    let has_way = is_on_node || !objects.required.is_empty() || objects.related.iter().any(is_open);
    if has_way || objects.related.iter().all(|one| one.kind != "Service") {
        return None;
    }
    let warning = format!(
        "nothing that a failover creates leads from outside to the Services of Nexus: make sure that something at {} publishes {}",
        ctx.standby_site(),
        ctx.pair.nexus.as_ref()?.public.url.host_str()?
    );
    Some(CheckResult::warning(warning).named("way in"))
}

#[cfg(test)]
mod tests;
