//! What a Nexus without an operator needs at the standby site, and no run creates there. Start reading at [`all`].

use kube::discovery::{Scope, pinned_kind};
use serde_json::json;
use understudy_config::CheckResult;

use crate::ReadContext;
use crate::k8s::call::send_once;
use crate::k8s::object::{Object, run_of};
use crate::manifests::compare::includes;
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
    for one in &objects.related {
        let found = match Stage::of(one, &objects.namespace) {
            Stage::Never => Some(required(client, site, &objects.namespace, one).await),
            Stage::Publish => misfit(ctx, client, &objects.namespace, one).await,
            Stage::BeforePod | Stage::Record => None,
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

async fn required(client: &kube::Client, site: &str, namespace: &str, wanted: &Manifest) -> CheckResult {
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
        return (!includes(&json!(found)["spec"], spec)).then(|| CheckResult::warning(warning));
    }
    let exported = WorkloadObjects::as_exported(&ctx.pair).ok()?.related;
    let exported = &exported.iter().find(|one| one.kind == wanted.kind && one.name == wanted.name)?.object["spec"];
    let key =
        ["loadBalancerIP", "externalIPs"].into_iter().find(|key| !spec[key].is_null() && spec[key] == exported[key])?;
    let active = ctx.active_site();
    Some(CheckResult::warning(format!(
        "its {key} is that of {active}: unless {site} can use it, change it by deploy.patch"
    )))
}
