//! The objects with which a drill tries the way in at the standby site: copies of those that publish Nexus, under a made-up name.
//!
//! Pure. No copy has a real host name, so no DNS controller can publish one. Start reading at [`Trial::of`].

use std::collections::{BTreeMap, BTreeSet};

use serde_json::{Map, Value, json};

use crate::k8s::nexus_container::items;
use crate::manifests::network_policy::opens;
use crate::manifests::references::has_labels;

/// The port of the trial's own Service.
const PORT: u16 = 80;

/// Labels and annotations with these parts would have a copy published, get a certificate for it, or give it to Helm or GitOps.
pub(super) const NOT_COPIED: [&str; 11] = [
    "external-dns",
    "cert-manager",
    "acme",
    "certresolver",
    "tls.domains",
    "helm",
    "argocd",
    "fluxcd",
    "app.kubernetes.io",
    "kubectl",
    "understudy",
];

/// Alauda's load balancer finds a certificate in another namespace by this annotation: `HOST=NAMESPACE/SECRET,...`.
const ALB_TLS: &str = "alb.networking.cpaas.io/tls";

/// The ends of the annotations with which the certificate cannot be seen before the real name is published, and why.
const CERTIFICATE_LATER: [(&str, &str); 5] = [
    ("cert-manager.io/issuer", "cert-manager issues it after a failover"),
    ("cert-manager.io/cluster-issuer", "cert-manager issues it after a failover"),
    ("kubernetes.io/tls-acme", "cert-manager issues it after a failover"),
    ("router.tls.certresolver", "Traefik requests it after a failover"),
    (ALB_TLS, "the load balancer shows it only for a published name"),
];

/// external-dns ignores an object that names another controller. From 0.22 on it reads the second key.
pub(super) const DNS_CONTROLLER: &str = "external-dns.alpha.kubernetes.io/controller";
pub(super) const NEW_DNS_CONTROLLER: &str = "external-dns.kubernetes.io/controller";

/// How users reach Nexus, and what the copies are called.
pub(crate) struct Wanted<'a> {
    /// The host names that users have.
    pub hosts: &'a [&'a str],
    pub port: u16,
    /// The path of the request.
    pub path: &'a str,
    /// The labels of the prepared pod.
    pub labels: &'a BTreeMap<String, String>,
    pub name: &'a str,
    pub made_up_host: &'a str,
}

/// What a drill creates for a few seconds.
#[derive(Debug)]
pub(crate) struct Trial {
    /// The object that it stands for, such as `Ingress nexus`.
    pub title: String,
    pub service: Value,
    /// An Ingress or an HTTPRoute. None for a node port.
    pub route: Option<Value>,
    /// The rules of a NetworkPolicy that let the request in: those of the policies that select Nexus after a failover, if any does.
    pub allowed: Vec<Value>,
    /// Why a wrong certificate may still be replaced.
    pub certificate_later: Option<&'static str>,
}

impl Trial {
    /// - `deployed`: the Services, Ingresses, HTTPRoutes and NetworkPolicies, as they are after a failover.
    ///
    /// # Errors
    /// Why the way cannot be tried.
    pub(crate) fn of(deployed: &[Value], wanted: &Wanted<'_>) -> Result<Self, String> {
        let of_kind = |kind: &'static str| deployed.iter().filter(move |one| one["kind"] == kind);
        let pod = json!({ "metadata": { "labels": wanted.labels } });
        let services = || of_kind("Service").filter(|one| has_labels(&pod, &one["spec"]["selector"]));
        let ports = || services().flat_map(|one| items(&one["spec"]["ports"]).map(move |port| (one, port)));
        let trial = |of: &Value, port: &Value, route: Option<Value>| {
            let target = port.get("targetPort").unwrap_or(&port["port"]);
            let mut spec = json!({ "selector": wanted.labels, "ports": [{ "port": PORT, "targetPort": target }] });
            if route.is_none() {
                (spec["type"], spec["ports"][0]["nodePort"]) = (json!("NodePort"), json!(wanted.port));
            }
            let metadata = json!({ "name": wanted.name, "annotations": { DNS_CONTROLLER: "understudy", NEW_DNS_CONTROLLER: "understudy" } });
            let applies = |spec: &&Value| opens(spec, wanted.labels, "Ingress").is_some();
            let policies: Vec<_> = of_kind("NetworkPolicy").map(|one| &one["spec"]).filter(applies).collect();
            let allowed = match policies.is_empty() {
                true => vec![json!({ "ports": [{ "port": target }] })],
                false => policies.into_iter().flat_map(|spec| items(&spec["ingress"])).cloned().collect(),
            };
            let keys = || of["metadata"]["annotations"].as_object().into_iter().flat_map(Map::keys);
            let later = CERTIFICATE_LATER.into_iter().find(|(end, _)| keys().any(|key| key.ends_with(end)));
            Self {
                title: format!("{} {}", text(&of["kind"]), text(&of["metadata"]["name"])),
                service: json!({ "apiVersion": "v1", "kind": "Service", "metadata": metadata, "spec": spec }),
                route,
                allowed,
                certificate_later: later.map(|(_, why)| why),
            }
        };
        if let Some((service, port)) = ports().find(|(_, port)| port["nodePort"] == wanted.port) {
            return Ok(trial(service, port, None));
        }
        // The port of a Service of Nexus that a backend of an Ingress or an HTTPRoute names.
        let port_of = |backend: &Value| {
            let port = &backend["port"];
            let is_named = |one: &Value| match port.get("name") {
                Some(name) => one["name"] == *name,
                None => one["port"] == *port.get("number").unwrap_or(port),
            };
            ports().find(|(service, one)| service["metadata"]["name"] == backend["name"] && is_named(one))
        };
        for one in of_kind("Ingress").chain(of_kind("HTTPRoute")) {
            if let Some((spec, backend)) =
                if one["kind"] == "Ingress" { ingress(one, wanted) } else { route(one, wanted) }
                && let Some((_, port)) = port_of(backend)
            {
                return Ok(trial(one, port, Some(copy(one, spec, wanted))));
            }
        }
        Err(match services().find(|one| one["spec"]["type"] == "LoadBalancer") {
            Some(one) => {
                format!("Service {} needs a load balancer, and a drill asks for none", text(&one["metadata"]["name"]))
            }
            None => "no Ingress, HTTPRoute or node port that a failover creates leads from the URL to Nexus".into(),
        })
    }
}

/// The spec of the copy of an Ingress, and the backend of the original.
fn ingress<'a>(original: &'a Value, wanted: &Wanted<'_>) -> Option<(Value, &'a Value)> {
    let spec = &original["spec"];
    let rule = items(&spec["rules"]).find(|rule| rule["host"].is_null() || wanted.is_at(&rule["host"]))?;
    let path = items(&rule["http"]["paths"]).max_by_key(|path| wanted.fit(text(&path["path"])))?;
    let backend = json!({ "service": { "name": wanted.name, "port": { "number": PORT } } });
    let paths = json!([{ "path": path["path"], "pathType": path["pathType"], "backend": backend }]);
    let mut copy = json!({ "rules": [{ "host": wanted.made_up_host, "http": { "paths": paths } }] });
    if let Some(class) = spec.get("ingressClassName") {
        copy["ingressClassName"] = class.clone();
    }
    let is_secured = |tls: &&Value| tls["hosts"].is_null() || items(&tls["hosts"]).any(|host| wanted.is_at(host));
    if let Some(mut tls) = items(&spec["tls"]).find(is_secured).cloned() {
        tls["hosts"] = json!([wanted.made_up_host]);
        copy["tls"] = json!([tls]);
    }
    Some((copy, &path["backend"]["service"]))
}

/// The same for an HTTPRoute.
fn route<'a>(original: &'a Value, wanted: &Wanted<'_>) -> Option<(Value, &'a Value)> {
    let spec = &original["spec"];
    let is_named = spec["hostnames"].is_null() || items(&spec["hostnames"]).any(|host| wanted.is_at(host));
    let fit = |rule: &&Value| {
        let paths = items(&rule["matches"]).map(|one| text(&one["path"]["value"]));
        paths.map(|path| wanted.fit(path)).max().unwrap_or_else(|| wanted.fit(""))
    };
    let rule = items(&spec["rules"]).filter(|rule| is_named && rule["backendRefs"][0].is_object()).max_by_key(fit)?;
    let mut copy = rule.clone();
    copy["backendRefs"] = json!([{ "name": wanted.name, "port": PORT }]);
    let spec = json!({ "parentRefs": spec["parentRefs"], "hostnames": [wanted.made_up_host], "rules": [copy] });
    Some((spec, &rule["backendRefs"][0]))
}

/// It keeps the labels and annotations by which a controller selects and configures the original.
fn copy(original: &Value, spec: Value, wanted: &Wanted<'_>) -> Value {
    let kept = |field: &str| -> Map<String, Value> {
        let mut all = original["metadata"][field].as_object().cloned().unwrap_or_default();
        all.retain(|key, value| {
            let is_alias = key.contains("alias") || key.contains("host");
            let names_us = wanted.hosts.iter().any(|host| text(value).contains(host));
            !is_alias && !names_us && !NOT_COPIED.iter().any(|part| key.contains(part))
        });
        all
    };
    let mut metadata = json!({ "name": wanted.name, "labels": kept("labels"), "annotations": kept("annotations") });
    metadata["annotations"][DNS_CONTROLLER] = json!("understudy");
    metadata["annotations"][NEW_DNS_CONTROLLER] = json!("understudy");
    let mut secrets =
        text(&original["metadata"]["annotations"][ALB_TLS]).split(',').filter_map(|one| one.split_once('='));
    if let Some((_, secret)) = secrets.find(|(host, _)| wanted.is_at(&json!(host.trim()))) {
        metadata["annotations"][ALB_TLS] = json!(format!("{}={secret}", wanted.made_up_host));
    }
    json!({ "apiVersion": original["apiVersion"], "kind": original["kind"], "metadata": metadata, "spec": spec })
}

impl Wanted<'_> {
    /// Ranks the path of a rule: the longest prefix of the request is best. Of the others, which may be patterns, the shortest is.
    fn fit(&self, path: &str) -> (bool, usize) {
        if self.path.starts_with(path) { (true, path.len()) } else { (false, usize::MAX - path.len()) }
    }

    /// Whether the host of a rule, which may be a wildcard, is one of ours.
    fn is_at(&self, host: &Value) -> bool {
        let host = text(host);
        self.hosts.iter().any(|ours| host.strip_prefix('*').map_or(*ours == host, |domain| ours.ends_with(domain)))
    }
}

/// The values of the keys `nodePort` and `host`, at any depth, but not below `enabled: false`.
#[derive(Debug, Default)]
pub(crate) struct Published {
    pub ports: BTreeSet<String>,
    pub hosts: BTreeSet<String>,
}

impl Published {
    pub(crate) fn of(spec: &Value) -> Self {
        let mut found = Self::default();
        found.add(spec);
        found
    }

    pub(crate) fn add(&mut self, value: &Value) {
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

/// Gives an Ingress that an operator has made at the active site the values that `deploy.patch` changes in its custom resource.
pub(crate) fn follow_patch(ingress: &mut Value, exported: &Value, patched: &Value) {
    match (exported, patched) {
        _ if exported == patched => {}
        (Value::String(old), Value::String(_)) if !old.is_empty() => replace(ingress, old, patched),
        (Value::Array(old), Value::Array(new)) => {
            old.iter().zip(new).for_each(|(old, new)| follow_patch(ingress, old, new))
        }
        (_, Value::Object(fields)) => {
            for (key, new) in fields.iter().filter(|(key, new)| exported[*key] != **new) {
                if key == "ingress" && new["enabled"] == false {
                    *ingress = Value::Null;
                } else if key == "ingressClassName" {
                    ingress["spec"][key] = new.clone();
                } else {
                    follow_patch(ingress, &exported[key], new);
                }
            }
        }
        _ => {}
    }
}

fn replace(value: &mut Value, old: &str, new: &Value) {
    match value {
        Value::String(text) if text == old => *value = new.clone(),
        Value::Array(items) => items.iter_mut().for_each(|item| replace(item, old, new)),
        Value::Object(fields) => fields.values_mut().for_each(|field| replace(field, old, new)),
        _ => {}
    }
}

fn text(value: &Value) -> &str {
    value.as_str().unwrap_or_default()
}

#[cfg(test)]
mod tests;
