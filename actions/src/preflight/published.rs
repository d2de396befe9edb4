//! Whether the node ports and host names of Nexus are free at the standby site.
//!
//! A drill tries only the way to the URL of Nexus, so another conflict would only show after the fence. Start
//! reading at [`all`].

use std::time::Duration;

use k8s_openapi::api::core::v1::Service;
use k8s_openapi::api::networking::v1::Ingress;
use kube::{Api, ResourceExt};
use serde_json::json;
use tokio::time::timeout;
use understudy_config::CheckResult;

use crate::clones::isolation::is_of_drill;
use crate::k8s::watch::Watched;
use crate::manifests::entrance::Published;
use crate::manifests::placeholder;
use crate::manifests::references::is_part_of;
use crate::manifests::workload_objects::WorkloadObjects;
use crate::workload::deploy;
use crate::{ReadContext, StepError};

/// The other site may be down, which its own checks report.
const PLACEHOLDER_WITHIN: Duration = Duration::from_secs(2);

pub(super) async fn all(ctx: &ReadContext) -> Vec<CheckResult> {
    let mut results = conflicts(ctx).await;
    for site in [ctx.remote(), ctx.local()] {
        let stray = timeout(PLACEHOLDER_WITHIN, site.stray_placeholder()).await.ok().flatten();
        results.extend(stray.map(|what| CheckResult::warning(what).named("ports and hosts")));
    }
    results
}

async fn conflicts(ctx: &ReadContext) -> Vec<CheckResult> {
    let (Some(client), Ok(resource)) = (&ctx.standby, deploy::load(ctx, None)) else { return Vec::new() };
    let wanted = resource.published();
    if wanted.ports.is_empty() && wanted.hosts.is_empty() {
        return Vec::new();
    }
    let site = ctx.standby_site();
    let found = conflict(client, site, &resource, &wanted).await.unwrap_or_else(|error| {
        CheckResult::skipped(format!(
            "{}: allow it to list services and ingresses in all namespaces at {site}",
            error.with_causes()
        ))
    });
    vec![found.named("ports and hosts")]
}

async fn conflict(
    client: &kube::Client,
    site: &str,
    nexus: &WorkloadObjects,
    wanted: &Published,
) -> Result<CheckResult, StepError> {
    let services = Watched::<Service>::all(Api::all(client.clone()), "the services").list().await?.items;
    if let Some((port, service)) =
        taken(&services, nexus, |used| used.ports.intersection(&wanted.ports).next().cloned())
    {
        return Ok(CheckResult::error(format!(
            "Service {service} at {site} has node port {port}, which Nexus needs: free it, or change it by deploy.patch"
        )));
    }
    let ingresses = Watched::<Ingress>::all(Api::all(client.clone()), "the ingresses").list().await?.items;
    Ok(match taken(&ingresses, nexus, |used| used.hosts.intersection(&wanted.hosts).next().cloned()) {
        // Some ingress controllers merge two Ingresses for one host.
        Some((host, ingress)) => CheckResult::warning(format!(
            "Ingress {ingress} at {site} has the host {host} of Nexus, so that of Nexus may be refused or ignored: remove it"
        )),
        None => CheckResult::ok(format!("nothing else at {site} has them")),
    })
}

/// The first object in `all` that is not part of Nexus and for which `shared` finds a conflict: the conflict and the
/// object's name.
fn taken<K: ResourceExt + serde::Serialize>(
    all: &[K],
    nexus: &WorkloadObjects,
    shared: impl Fn(Published) -> Option<String>,
) -> Option<(String, String)> {
    all.iter().find_map(|one| {
        let object = json!(one);
        let namespace = one.namespace().unwrap_or_default();
        let is_related = nexus.related.iter().any(|related| related.name == one.name_any());
        let is_own = namespace == nexus.namespace
            && (is_related
                || is_of_drill(one)
                || one.name_any().starts_with(placeholder::PREFIX)
                || is_part_of(&object, &nexus.name));
        let shared = shared(Published::of(&object["spec"])).filter(|_| !is_own)?;
        Some((shared, format!("{namespace}/{}", one.name_any())))
    })
}
