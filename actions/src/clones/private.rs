//! Keeps a prepared Nexus unpublished: no Ingress with a real host name, no NodePort, no LoadBalancer.
//!
//! [`unpublished`] changes the chart values that publish Nexus, and none that changes the pod, so reverting them after
//! the approval restarts nothing. [`published`] reads what the chart has actually created. Anything else must be
//! handled by `clone.private`. A StatefulSet or Deployment needs neither: its Services do not exist yet.

use std::collections::BTreeMap;
use std::fmt;

use k8s_openapi::api::core::v1::Service;
use k8s_openapi::api::networking::v1::Ingress;
use kube::ResourceExt;
use serde_json::{Map, Value, json};

use crate::StepError;
use crate::clones::isolation::is_of_drill;
use crate::k8s::watch::Watched;
use crate::manifests::compare::controller_of;
use crate::manifests::references::is_built_in;
use crate::manifests::related::is_open_type;

/// The keys below which charts describe external access, which `enabled` turns on or off.
const WAYS_IN: [&str; 4] = ["ingress", "httproute", "gateway", "route"];

/// Prefixes, in lower case, of the fields that the API server refuses in a ClusterIP Service.
const ONLY_IF_PUBLISHED: [&str; 5] =
    ["nodeport", "loadbalancer", "externaltrafficpolicy", "healthchecknodeport", "allocateloadbalancernodeports"];

/// A suffix for host names that never resolves.
///
/// # Source
/// RFC 6761, section 6.4.
pub(crate) const NO_HOST: &str = ".understudy.invalid";

/// `object` as it may run before the approval.
pub(crate) fn unpublished(object: &Value, private: &Value) -> Value {
    let mut object = object.clone();
    if !is_built_in(&object)
        && let Some(spec) = object.get_mut("spec")
    {
        hide(spec, false);
    }
    json_patch::merge(&mut object, private);
    object
}

/// - `is_service`: whether `value` is directly below a key `service`.
fn hide(value: &mut Value, is_service: bool) {
    match value {
        Value::Object(fields) => {
            if publishes_a_service(fields, is_service) {
                fields.insert("type".into(), json!("ClusterIP"));
                fields.retain(|key, _| !ONLY_IF_PUBLISHED.iter().any(|field| key.to_lowercase().starts_with(field)));
            }
            // The Ingress of a Docker connector can be switched off only together with a port of the pod.
            let registries = fields.get_mut("registries").and_then(Value::as_array_mut).into_iter().flatten();
            for registry in registries.filter(|registry| registry.get("port").is_some()) {
                if let Some(Value::String(host)) = registry.get_mut("host") {
                    host.push_str(NO_HOST);
                }
            }
            for (key, field) in fields {
                let is_way_in = WAYS_IN.iter().any(|way| key.to_lowercase().starts_with(way));
                if is_way_in && field.get("enabled") == Some(&json!(true)) {
                    field["enabled"] = json!(false);
                }
                match field {
                    Value::Object(services) if key == "service" => {
                        services.values_mut().for_each(|service| hide(service, true));
                        hide(field, true);
                    }
                    _ => hide(field, false),
                }
            }
        }
        Value::Array(items) => items.iter_mut().for_each(|item| hide(item, false)),
        Value::Null | Value::Bool(_) | Value::Number(_) | Value::String(_) => {}
    }
}

/// Without a `type` the default of the chart counts, and that of Alauda's and Sonatype's is NodePort.
fn publishes_a_service(fields: &Map<String, Value>, is_service: bool) -> bool {
    if let Some(service_type) = fields.get("type").and_then(Value::as_str) {
        return is_open_type(service_type);
    }
    let is_enabled = fields.get("enabled") == Some(&json!(true));
    (is_service && (is_enabled || fields.contains_key("nodePort"))) || (is_enabled && fields.contains_key("registries"))
}

/// A Service or Ingress.
pub(crate) struct Publisher {
    pub(crate) kind: String,
    pub(crate) name: String,
    pub(crate) controller: Option<String>,
}

impl Publisher {
    fn of(object: &Value) -> Self {
        let [kind, name] = [&object["kind"], &object["metadata"]["name"]].map(|text| text.as_str().unwrap_or_default());
        Self { kind: kind.to_owned(), name: name.to_owned(), controller: controller_of(object) }
    }
}

impl fmt::Display for Publisher {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} {}", self.kind, self.name)
    }
}

/// The Service or Ingress that publishes a pod with `labels`, if there is one.
pub(crate) async fn published(
    client: &kube::Client,
    namespace: &str,
    labels: &BTreeMap<String, String>,
) -> Result<Option<Publisher>, StepError> {
    let mut services = Watched::<Service>::of_namespace(client, "services", namespace).list().await?.items;
    services.retain(|service| selects(service, labels) && !is_of_drill(service));
    let is_outside =
        |service: &&Service| service.spec.as_ref().and_then(|spec| spec.type_.as_deref()).is_some_and(is_open_type);
    if let Some(service) = services.iter().find(is_outside) {
        return Ok(Some(Publisher::of(&json!(service))));
    }
    let ingresses = Watched::<Ingress>::of_namespace(client, "ingresses", namespace).list().await?.items;
    let names: Vec<String> = services.iter().map(ResourceExt::name_any).collect();
    let found = ingresses.iter().find(|ingress| routes_to(ingress, &names));
    Ok(found.map(|ingress| Publisher::of(&json!(ingress))))
}

fn selects(service: &Service, labels: &BTreeMap<String, String>) -> bool {
    let selector = service.spec.as_ref().and_then(|spec| spec.selector.as_ref());
    selector.is_some_and(|selector| {
        !selector.is_empty() && selector.iter().all(|(key, value)| labels.get(key) == Some(value))
    })
}

/// Whether a host name that users may have is routed to one of `services`.
fn routes_to(ingress: &Ingress, services: &[String]) -> bool {
    let Some(spec) = &ingress.spec else { return false };
    let rules = spec.rules.iter().flatten();
    let real = rules.filter(|rule| !rule.host.as_deref().is_some_and(|host| host.ends_with(NO_HOST)));
    let paths = real.flat_map(|rule| &rule.http).flat_map(|http| &http.paths);
    let mut backends = paths.map(|path| &path.backend).chain(&spec.default_backend);
    backends.any(|backend| backend.service.as_ref().is_some_and(|service| services.contains(&service.name)))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn nothing_that_publishes_the_name_is_left_and_everything_else_is() {
        let object = json!({ "kind": "Nexus", "spec": {
            "externalURL": "http://nexus.example.net",
            "helmValues": {
                "ingress": { "enabled": true, "hostRepo": "nexus.example.net" },
                "service": { "nexus": {
                    "enabled": true, "type": "NodePort", "nodePort": 30081, "port": 80, "externalTrafficPolicy": "Local",
                } },
                "updateStrategy": { "type": "OnDelete" },
            },
        } });

        let private = unpublished(&object, &json!({ "spec": { "externalURL": null } }));

        let wanted = json!({ "kind": "Nexus", "spec": { "helmValues": {
            "ingress": { "enabled": false, "hostRepo": "nexus.example.net" },
            "service": { "nexus": { "enabled": true, "type": "ClusterIP", "port": 80 } },
            "updateStrategy": { "type": "OnDelete" },
        } } });
        assert_eq!(private, wanted);
    }

    #[test]
    fn default_node_ports_and_docker_hosts_are_hidden_and_the_ports_of_the_pod_stay() {
        let object = json!({ "spec": {
            "service": { "annotations": { "a": "b" }, "nexus": { "enabled": true, "nodePort": 30081 } },
            "nexus": { "docker": { "enabled": true, "registries": [{ "host": "docker.example.net", "port": 5000 }] } },
        } });

        let private = unpublished(&object, &json!({}));

        let registries = json!([{ "host": "docker.example.net.understudy.invalid", "port": 5000 }]);
        let wanted = json!({ "spec": {
            "service": { "annotations": { "a": "b" }, "nexus": { "enabled": true, "type": "ClusterIP" } },
            "nexus": { "docker": { "enabled": true, "type": "ClusterIP", "registries": registries } },
        } });
        assert_eq!(private, wanted);
    }

    #[test]
    fn an_ingress_publishes_unless_all_its_hosts_are_invalid() {
        let backend = json!({ "service": { "name": "nexus" } });
        let rule =
            |host: Value| json!({ "host": host, "http": { "paths": [{ "pathType": "Prefix", "backend": backend }] } });
        let table = [
            (json!({ "rules": [rule(json!("docker.example.net.understudy.invalid"))] }), false),
            (json!({ "rules": [rule(json!("docker.example.net"))] }), true),
            (json!({ "rules": [rule(Value::Null)] }), true),
            (json!({ "defaultBackend": backend }), true),
        ];
        for (spec, expected) in table {
            let ingress = serde_json::from_value(json!({ "spec": spec })).unwrap();

            assert_eq!(routes_to(&ingress, &["nexus".into()]), expected, "{spec}");
            assert!(!routes_to(&ingress, &["other".into()]));
        }
    }
}
