//! The objects that belong to a StatefulSet or Deployment of Nexus, and when a run creates each. An operator makes them itself.
//!
//! Pure. Start reading at [`Stage`] and `select`.

use kube::api::{ApiResource, GroupVersionKind};
use serde_json::{Value, json};

use crate::k8s::nexus_container::items;
use crate::k8s::object::Object;
use crate::manifests::helm;
use crate::manifests::manifest::Manifest;
use crate::manifests::references::has_labels;

/// The kinds that a run creates beside the resource of Nexus. `deploy/chart/templates/related.yaml` has the rights for them.
pub(crate) const KINDS: [(&str, &str); 5] = [
    ("v1", "ServiceAccount"),
    ("v1", "Service"),
    ("networking.k8s.io/v1", "Ingress"),
    ("networking.k8s.io/v1", "NetworkPolicy"),
    ("gateway.networking.k8s.io/v1", "HTTPRoute"),
];

/// When a run creates an object.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Stage {
    /// Before the pod, which needs it.
    BeforePod,
    /// After the approval, because it lets traffic in.
    Publish,
    /// Last: Helm's record of the release. Until then no `helm upgrade` can publish a prepared Nexus.
    Record,
    /// Never: a role, a cluster-wide object, or any other kind. `preflight` names it.
    Never,
}

impl Stage {
    /// That of an object of the Nexus in `namespace`.
    pub fn of(manifest: &Manifest, namespace: &str) -> Self {
        let kind = (manifest.api_version.as_str(), manifest.kind.as_str());
        match kind.1 {
            _ if manifest.namespace().is_some_and(|own| own != namespace) => Self::Never,
            _ if helm::is_record(&manifest.object) => Self::Record,
            _ if !KINDS.contains(&kind) => Self::Never,
            "ServiceAccount" => Self::BeforePod,
            _ => Self::Publish,
        }
    }
}

/// Why an object that no run creates must exist at the standby site. `init` notes it in `deploy.manifest`, and every export keeps the note.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Need {
    /// An exported object refers to it. The need ends when a patch or an upgrade changes that.
    Named,
    /// It is a Service or an Ingress that would publish a prepared Nexus.
    Publishes,
    /// Users or the pod need it in another way.
    Used,
}

impl Need {
    const ANNOTATION: &str = "understudy/required";

    fn word(self) -> &'static str {
        match self {
            Self::Named => "named",
            Self::Publishes => "publishes",
            Self::Used => "used",
        }
    }

    /// That with which `manifest` is marked.
    pub fn of(manifest: &Manifest) -> Option<Self> {
        let word = manifest.object["metadata"]["annotations"][Self::ANNOTATION].as_str()?;
        Some([Self::Named, Self::Publishes].into_iter().find(|need| need.word() == word).unwrap_or(Self::Used))
    }

    /// The kind and the name of `manifest`, with this mark.
    pub fn mark(self, manifest: &Manifest) -> Manifest {
        let mut marked = name_only(manifest);
        marked.object["metadata"]["annotations"] = json!({ Self::ANNOTATION: self.word() });
        marked
    }
}

pub(crate) fn kind_of(api_version: &str, kind: &str) -> GroupVersionKind {
    let (group, version) = api_version.rsplit_once('/').unwrap_or(("", api_version));
    GroupVersionKind::gvk(group, version, kind)
}

/// Where an object of one of the [`KINDS`], or of the core API, is at an API server.
pub(crate) fn at(client: &kube::Client, namespace: &str, manifest: &Manifest) -> Object {
    let resource = ApiResource::from_gvk(&kind_of(&manifest.api_version, &manifest.kind));
    Object::new(client, &resource, Some(namespace), &manifest.name)
}

/// Those of `all` objects of its namespace that belong to `resource`: the objects of its Helm release, the service account of its
/// pod with its bindings, and what leads to that pod.
pub(crate) fn select(resource: &Value, mut all: Vec<Manifest>) -> Vec<Manifest> {
    all.retain(|one| !is_of_daemon(one) && !is_generated(one));
    let release = helm::release_of(resource);
    let pod = &resource["spec"]["template"];
    let account = pod["spec"]["serviceAccountName"].as_str().filter(|name| *name != "default");
    let services: Vec<String> =
        all.iter().filter(|one| is_service_of(one, resource)).map(|one| one.name.clone()).collect();
    let hosts: Vec<Value> = all
        .iter()
        .filter(|one| leads_to(&one.object["spec"], &services))
        .flat_map(|one| items(&one.object["spec"]["hostnames"]).cloned())
        .collect();
    all.retain(|one| {
        let spec = &one.object["spec"];
        release.is_some() && helm::release_of(&one.object) == release
            || match one.kind.as_str() {
                "ServiceAccount" => account == Some(&one.name),
                "RoleBinding" => items(&one.object["subjects"]).any(|subject| {
                    subject["kind"] == "ServiceAccount" && account.is_some_and(|name| subject["name"] == name)
                }),
                "Service" | "NetworkPolicy" => lets_traffic_in(one, resource),
                "HTTPRoute" if is_redirect(spec) => items(&spec["hostnames"]).any(|host| hosts.contains(host)),
                _ => leads_to(spec, &services),
            }
    });
    all
}

/// Whether `manifest` is a Service that selects the pods of `resource`.
pub(crate) fn is_service_of(manifest: &Manifest, resource: &Value) -> bool {
    manifest.kind == "Service" && has_labels(&resource["spec"]["template"], &manifest.object["spec"]["selector"])
}

/// Whether a controller has made it, and so will at the other site too.
pub fn is_generated(manifest: &Manifest) -> bool {
    items(&manifest.object["metadata"]["ownerReferences"]).any(|owner| owner["controller"] == true)
}

/// Whether it is a Service or a NetworkPolicy for the pods of `resource`. A policy that selects every pod belongs to the namespace.
pub(crate) fn lets_traffic_in(manifest: &Manifest, resource: &Value) -> bool {
    let selector = &manifest.object["spec"]["podSelector"]["matchLabels"];
    is_service_of(manifest, resource)
        || manifest.kind == "NetworkPolicy" && has_labels(&resource["spec"]["template"], selector)
}

/// The first of the related objects that runs pods of its own: the release is then not only that of Nexus.
pub fn other_workload(related: &[Manifest]) -> Option<&Manifest> {
    related.iter().find(|one| matches!(one.kind.as_str(), "StatefulSet" | "Deployment" | "DaemonSet"))
}

/// Whether a Service of this type is reached from outside its cluster.
pub fn is_open_type(service_type: &str) -> bool {
    matches!(service_type, "NodePort" | "LoadBalancer")
}

pub(crate) fn is_of_daemon(manifest: &Manifest) -> bool {
    manifest.name == "understudy"
        || manifest.name.starts_with("understudy-")
        || manifest.object["metadata"]["labels"]["app.kubernetes.io/name"] == "understudy"
}

/// Only the kind and the name, for an object that no run creates.
pub(crate) fn name_only(manifest: &Manifest) -> Manifest {
    let Manifest { file, api_version, kind, name, .. } = manifest;
    Manifest { file: file.clone(), ..named(api_version, kind, manifest.namespace(), name) }
}

/// An object of which nothing else is known.
pub fn named(api_version: &str, kind: &str, namespace: Option<&str>, name: &str) -> Manifest {
    let mut object = json!({ "apiVersion": api_version, "kind": kind, "metadata": { "name": name } });
    if let Some(namespace) = namespace {
        object["metadata"]["namespace"] = json!(namespace);
    }
    Manifest { file: String::new(), api_version: api_version.into(), kind: kind.into(), name: name.into(), object }
}

/// Whether the spec of an HTTPRoute has no backend, as one that only redirects to https.
pub fn is_redirect(spec: &Value) -> bool {
    items(&spec["rules"]).all(|rule| items(&rule["backendRefs"]).next().is_none())
}

/// Whether the spec of an Ingress or an HTTPRoute has one of `services` as a backend.
fn leads_to(spec: &Value, services: &[String]) -> bool {
    let is_one = |backend: &Value| services.iter().any(|name| backend["name"] == **name);
    match spec {
        Value::Object(fields) => {
            is_one(&spec["service"])
                || items(&spec["backendRefs"]).any(is_one)
                || fields.values().any(|field| leads_to(field, services))
        }
        Value::Array(list) => list.iter().any(|item| leads_to(item, services)),
        _ => false,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_route_that_only_redirects_belongs_to_nexus_if_it_has_one_of_its_names() {
        let with = |kind: &str, name: &str, spec: Value| Manifest {
            object: json!({ "spec": spec }),
            ..named("v1", kind, None, name)
        };
        let route = |name, host: &str, backends: Value| {
            with("HTTPRoute", name, json!({ "hostnames": [host], "rules": [{ "backendRefs": backends }] }))
        };
        let all = vec![
            with("Service", "web", json!({ "selector": { "app": "nexus" } })),
            route("main", "nexus.example.net", json!([{ "name": "web" }])),
            route("redirect", "nexus.example.net", json!([])),
            route("of-wiki", "wiki.example.net", json!([])),
        ];

        let found = select(&json!({ "spec": { "template": { "metadata": { "labels": { "app": "nexus" } } } } }), all);

        assert_eq!(Vec::from_iter(found.into_iter().map(|one| one.name)), ["web", "main", "redirect"]);
    }
}
