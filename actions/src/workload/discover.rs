//! Finds the related objects of a StatefulSet or Deployment at a site. `init` and the exports call the same function.
//!
//! It only reads. Start reading at [`related`].

use futures::future::try_join_all;
use kube::ResourceExt;
use kube::api::{ApiResource, DynamicObject};
use serde_json::{Value, json};

use crate::StepError;
use crate::k8s::call::is_unknown_kind;
use crate::k8s::object::collection;
use crate::k8s::watch::Watched;
use crate::manifests::manifest::Manifest;
use crate::manifests::references::References;
use crate::manifests::related::{KINDS, Stage, kind_of, name_only, select};
use crate::manifests::{bundle, helm};

const RBAC: &str = "rbac.authorization.k8s.io/v1";

/// What belongs to a resource.
#[derive(Debug, Default)]
pub struct Found {
    /// As the API server has them. Those that no run creates have only their kind and name.
    pub related: Vec<Manifest>,
    /// The Secrets and ConfigMaps that they name, and those of the release.
    pub data: References,
}

/// Reads what belongs to `resource`, a StatefulSet or Deployment as the API server has it.
///
/// # Errors
/// If the API server does not answer or refuses, or the record of the release cannot be read.
pub async fn related(client: &kube::Client, resource: &Value) -> Result<Found, StepError> {
    let namespace = resource["metadata"]["namespace"].as_str().unwrap_or_default();
    let kinds = KINDS.into_iter().chain([(RBAC, "RoleBinding")]);
    let all = try_join_all(kinds.map(|kind| list(client, namespace, kind, None))).await?.concat();
    let mut found = Found::default();
    for one in select(resource, all) {
        if Stage::of(&one, namespace) == Stage::Never {
            found.add_name(&one);
        } else {
            found.data.add(&one.object);
            found.related.push(one);
        }
    }
    let Some(record) = record(client, resource).await? else { return Ok(found) };
    let unreadable =
        || StepError::permanent(format!("Secret {} is no record of a release of Helm 3 or 4", record.name));
    for one in helm::contents(&record).ok_or_else(unreadable)? {
        let is_here = one.namespace().is_none_or(|own| own == namespace);
        match one.kind.as_str() {
            "Secret" if is_here => drop(found.data.secrets.insert(one.name)),
            "ConfigMap" if is_here => drop(found.data.config_maps.insert(one.name)),
            // These have done their work, or are restored with the volumes.
            kind if matches!(kind, "Job" | "Pod") || bundle::KINDS.contains(&kind) => {}
            kind if resource["kind"] == kind && resource["metadata"]["name"] == one.name => {}
            _ if Stage::of(&one, namespace) == Stage::Never => found.add_name(&one),
            _ => {}
        }
    }
    found.related.push(record);
    Ok(found)
}

impl Found {
    fn add_name(&mut self, manifest: &Manifest) {
        if !self.related.iter().any(|known| known.kind == manifest.kind && known.name == manifest.name) {
            self.related.push(name_only(manifest));
        }
    }
}

/// The current record of the release of `resource`, if Helm has installed it and keeps its records in Secrets.
pub(crate) async fn record(client: &kube::Client, resource: &Value) -> Result<Option<Manifest>, StepError> {
    let Some(release) = helm::release_of(resource) else { return Ok(None) };
    let namespace = resource["metadata"]["namespace"].as_str().unwrap_or_default();
    // Each earlier revision has a copy of the chart.
    let selector = format!("{},status!=superseded", helm::records_of(release));
    list(client, namespace, ("v1", "Secret"), Some(selector)).await.map(helm::current)
}

/// The objects of one kind in a namespace; none if the server does not have the kind.
pub(crate) async fn list(
    client: &kube::Client,
    namespace: &str,
    (api_version, kind): (&str, &str),
    selector: Option<String>,
) -> Result<Vec<Manifest>, StepError> {
    let resource = ApiResource::from_gvk(&kind_of(api_version, kind));
    let what = &resource.plural;
    let what = format!("the {what} of namespace {namespace}");
    match Watched::all(collection(client, &resource, Some(namespace)), what).labelled(selector).list().await {
        Ok(listed) => Ok(listed.items.iter().map(|found| manifest(api_version, kind, found)).collect()),
        Err(error) if is_unknown_kind(&error) => Ok(Vec::new()),
        Err(error) => Err(error),
    }
}

/// The items of a list have neither version nor kind.
pub(crate) fn manifest(api_version: &str, kind: &str, found: &DynamicObject) -> Manifest {
    let mut object = json!(found);
    object["apiVersion"] = json!(api_version);
    object["kind"] = json!(kind);
    Manifest { file: String::new(), api_version: api_version.into(), kind: kind.into(), name: found.name_any(), object }
}
