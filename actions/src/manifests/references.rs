//! Finds the Secrets and ConfigMaps that Nexus' objects refer to, and the objects that belong to Nexus.
//!
//! In: objects as JSON. Out: names. Pure. Start reading at [`References::add`].

mod mention;

use std::collections::BTreeSet;

use serde_json::{Value, json};

pub use self::mention::{Mention, mentions};
pub use crate::k8s::nexus_container;
use crate::k8s::nexus_container::items;

/// Names of objects in the namespace of Nexus.
#[derive(Debug, Default)]
pub struct References {
    pub secrets: BTreeSet<String>,
    pub config_maps: BTreeSet<String>,
}

impl References {
    /// Adds the Secrets and ConfigMaps that `spec` names, wherever it does.
    pub fn add(&mut self, spec: &Value) {
        match spec {
            Value::Object(fields) => {
                for (key, value) in fields {
                    self.add_field(key, value);
                    self.add(value);
                }
            }
            Value::Array(items) => items.iter().for_each(|item| self.add(item)),
            _ => {}
        }
    }

    fn add_field(&mut self, key: &str, value: &Value) {
        let name = value.as_str().map(str::to_owned);
        let named = value["name"].as_str().map(str::to_owned);
        match key {
            "secretName" | "existingSecret" => self.secrets.extend(name),
            "secretRef" | "secretKeyRef" => self.secrets.extend(named),
            "imagePullSecrets" => {
                let list = value.as_array().into_iter().flatten();
                self.secrets.extend(list.filter_map(|one| one["name"].as_str().or(one.as_str())).map(str::to_owned));
            }
            "configMap" | "configMapRef" | "configMapKeyRef" => self.config_maps.extend(named),
            // A projected volume.
            "secret" => self.secrets.extend(named),
            // An annotation for an ingress controller. A certificate that is issued for a Service is left to its issuer.
            _ if key.contains('/') && !key.contains("serving-cert") => {
                let mut found = Vec::new();
                mention::walk(key, value, &mut found);
                for one in found {
                    if one.is_of_kind("Secret") {
                        self.secrets.insert(one.name);
                    } else if one.is_of_kind("ConfigMap") || key.ends_with("-headers") {
                        self.config_maps.insert(one.name);
                    }
                }
            }
            _ => {}
        }
    }
}

/// The host names that annotations ask external-dns for, at any depth, but not below `enabled: false`.
pub fn annotated_hosts(value: &Value) -> Vec<String> {
    let of_field = |(key, value): (&String, &Value)| match value.as_str() {
        Some(names) if key.starts_with("external-dns.") && key.ends_with("/hostname") => names
            .split(',')
            .map(|name| name.trim().trim_end_matches('.').to_lowercase())
            .filter(|name| !name.is_empty())
            .collect(),
        _ => annotated_hosts(value),
    };
    match value {
        Value::Object(fields) if value["enabled"] != false => fields.iter().flat_map(of_field).collect(),
        _ => items(value).flat_map(annotated_hosts).collect(),
    }
}

/// Whether `object` belongs to the Nexus `name`, by its own name or its labels.
pub fn is_part_of(object: &Value, name: &str) -> bool {
    let metadata = &object["metadata"];
    let label = |key: &str| metadata["labels"][key].as_str() == Some(name);
    let named = metadata["name"].as_str().is_some_and(|own| own.starts_with(&format!("{name}-")));
    named || label("app.kubernetes.io/instance") || label("release")
}

/// Whether the operator of the custom `resource` has made `object`, and so will at the other site.
pub fn is_made_for(object: &Value, resource: &Value) -> bool {
    let (metadata, name) = (&object["metadata"], resource["metadata"]["name"].as_str().unwrap_or_default());
    let owns = items(&metadata["ownerReferences"]).any(|one| one["kind"] == resource["kind"] && one["name"] == name);
    let is_of_release =
        super::helm::release_of(object) == Some(name) || metadata["labels"]["app.kubernetes.io/instance"] == name;
    !is_built_in(resource) && (owns || is_of_release)
}

/// Whether Kubernetes runs `resource` without an operator.
pub fn is_built_in(resource: &Value) -> bool {
    resource["apiVersion"] == "apps/v1" && (resource["kind"] == "StatefulSet" || resource["kind"] == "Deployment")
}

/// Whether `pod` is one of the Nexus with this `resource`. Only for a custom resource that is a guess.
pub fn is_pod_of(pod: &Value, resource: &Value) -> bool {
    match &resource["spec"]["selector"]["matchLabels"] {
        selector if is_built_in(resource) && selector.is_object() => has_labels(pod, selector),
        _ => is_part_of(pod, resource["metadata"]["name"].as_str().unwrap_or_default()),
    }
}

/// The labels by which the isolation of a prepared Nexus selects its pods. Without any it selects all pods of the namespace.
///
/// - `labels`: those of the pod at the active site. They show whether an operator labels what it makes with the name of its resource.
pub fn isolated_labels(resource: &Value, labels: &Value) -> Value {
    let name = &resource["metadata"]["name"];
    let candidates = match is_built_in(resource) {
        true => vec![resource["spec"]["selector"]["matchLabels"].clone()],
        false => vec![json!({ "app.kubernetes.io/instance": name }), json!({ "release": name })],
    };
    let pod = json!({ "metadata": { "labels": labels } });
    candidates.into_iter().find(|selector| has_labels(&pod, selector)).unwrap_or_else(|| json!({}))
}

/// The names of the other pods in the namespace of Nexus: those that its isolation would cut off, and those that it spares.
///
/// - `selector`: from [`isolated_labels`].
/// - `claims`: those of Nexus.
pub fn neighbours(pods: &[Value], resource: &Value, selector: &Value, claims: &[&str]) -> [Vec<String>; 2] {
    let is_own = |pod: &Value| {
        let mounts = |volume: &Value| claims.iter().any(|claim| volume["persistentVolumeClaim"]["claimName"] == *claim);
        items(&pod["spec"]["volumes"]).any(mounts) || !is_built_in(resource) && has_labels(pod, selector)
    };
    let (mut cut_off, mut spared) = (Vec::new(), Vec::new());
    for pod in pods.iter().filter(|pod| !is_own(pod)) {
        if !matches!(pod["status"]["phase"].as_str(), Some("Succeeded" | "Failed")) {
            let is_selected =
                pod["spec"]["hostNetwork"] != true && (*selector == json!({}) || has_labels(pod, selector));
            let list = if is_selected { &mut cut_off } else { &mut spared };
            list.extend(pod["metadata"]["name"].as_str().map(str::to_owned));
        }
    }
    [cut_off, spared]
}

/// Gives a StatefulSet or Deployment the digest of the Nexus that runs in one of `pods`, if its tag moves.
pub fn pin_image(resource: &mut Value, pods: &[Value]) {
    let running = pods.iter().filter(|pod| pod["status"]["phase"] == "Running" && is_pod_of(pod, resource));
    let pinned: Vec<String> = running.filter_map(nexus_container::pinned_image).collect();
    if is_built_in(resource) {
        nexus_container::pin(&mut resource["spec"]["template"]["spec"], pinned);
    }
}

/// Whether `object` has all of these `labels`, and there are some.
pub fn has_labels(object: &Value, labels: &Value) -> bool {
    let has = |(key, value): (&String, &Value)| object["metadata"]["labels"][key] == *value;
    labels.as_object().is_some_and(|labels| !labels.is_empty() && labels.iter().all(has))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_a_pod_names_is_found() {
        let mut found = References::default();
        let spec = json!({
            "imagePullSecrets": [{ "name": "pull" }],
            "containers": [{ "env": [{ "valueFrom": { "secretKeyRef": { "name": "root", "key": "password" } } }], "envFrom": [{ "configMapRef": { "name": "env" } }] }],
            "volumes": [{ "secret": { "secretName": "licence" } }, { "configMap": { "name": "settings" } }],
        });

        found.add(&spec);

        assert_eq!(found.secrets, BTreeSet::from(["licence", "pull", "root"].map(str::to_owned)));
        assert_eq!(found.config_maps, BTreeSet::from(["env", "settings"].map(str::to_owned)));
    }

    #[test]
    fn the_isolation_spares_every_pod_that_labels_tell_from_nexus() {
        let pod = |name: &str, labels: Value| json!({ "metadata": { "name": name, "labels": labels } });
        let mut nexus = pod("nexus-0", json!({ "app": "tools" }));
        nexus["spec"] = json!({ "volumes": [{ "persistentVolumeClaim": { "claimName": "data" } }] });
        let mut ended = pod("job", json!({ "app": "tools" }));
        ended["status"] = json!({ "phase": "Succeeded" });
        let pods = [nexus, ended, pod("build", json!({})), pod("wiki", json!({ "app": "tools" }))];
        let spec = json!({ "selector": { "matchLabels": { "app": "tools" } } });
        let built_in = json!({ "apiVersion": "apps/v1", "kind": "Deployment", "spec": spec });
        let custom = json!({ "kind": "Nexus", "metadata": { "name": "nexus" } });
        for (resource, labels, expected) in [
            (&built_in, json!({ "app": "tools", "version": "3" }), ["wiki", "build"]),
            (&custom, json!({ "app.kubernetes.io/instance": "nexus" }), ["", "build wiki"]),
            (&custom, json!({ "app": "tools" }), ["build wiki", ""]),
            (&built_in, json!({}), ["build wiki", ""]),
        ] {
            let found = neighbours(&pods, resource, &isolated_labels(resource, &labels), &["data"]);

            assert_eq!(found.map(|names| names.join(" ")), expected, "{labels}");
        }
    }

    #[test]
    fn what_an_annotation_names_is_found() {
        let mut found = References::default();
        let annotations = json!({
            "example.org/auth-tls-secret": "tools/authority", "example.org/auth-secret": "users", "example.org/auth-secret-type": "map",
            "example.org/custom-headers": "tools/headers", "example.org/client-secret": "Not a name",
        });

        found.add(&json!({ "metadata": { "annotations": annotations } }));

        assert_eq!(Vec::from_iter(found.secrets), ["authority", "users"]);
        assert_eq!(Vec::from_iter(found.config_maps), ["headers"]);
    }
}
