//! Whether the node ports and host names of Nexus are free at the standby site.
//!
//! A prepared Nexus is not published, so a drill would not find a conflict. It would only show after the fence. Start
//! reading at [`all`].

use std::collections::BTreeSet;

use k8s_openapi::api::core::v1::Service;
use k8s_openapi::api::networking::v1::Ingress;
use kube::{Api, ResourceExt};
use serde_json::{Value, json};
use understudy_config::CheckResult;

use crate::k8s::watch::Watched;
use crate::manifests::references::is_part_of;
use crate::manifests::workload_objects::WorkloadObjects;
use crate::workload::deploy;
use crate::{ReadContext, StepError};

pub(super) async fn all(ctx: &ReadContext) -> Vec<CheckResult> {
    let (Some(client), Ok(resource)) = (&ctx.standby, deploy::load(ctx, None)) else { return Vec::new() };
    let mut wanted = Published::of(&resource.object["spec"]);
    resource.related.iter().for_each(|one| wanted.add(&one.object["spec"]));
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
        let is_own = namespace == nexus.namespace && (is_related || is_part_of(&object, &nexus.name));
        let shared = shared(Published::of(&object["spec"])).filter(|_| !is_own)?;
        Some((shared, format!("{namespace}/{}", one.name_any())))
    })
}

/// The values of the keys `nodePort` and `host`, at any depth, but not below `enabled: false`.
#[derive(Debug, Default)]
struct Published {
    ports: BTreeSet<String>,
    hosts: BTreeSet<String>,
}

impl Published {
    fn of(spec: &Value) -> Self {
        let mut found = Self::default();
        found.add(spec);
        found
    }

    fn add(&mut self, value: &Value) {
        match value {
            Value::Object(fields) if value["enabled"] != false => {
                if value["type"] != "ClusterIP" {
                    let port = &value["nodePort"];
                    self.ports.extend(port.as_u64().map(|port| port.to_string()).or(port.as_str().map(Into::into)));
                }
                self.hosts.extend(value["host"].as_str().map(str::to_owned));
                fields.values().for_each(|field| self.add(field));
            }
            Value::Array(items) => items.iter().for_each(|item| self.add(item)),
            _ => {}
        }
    }
}
