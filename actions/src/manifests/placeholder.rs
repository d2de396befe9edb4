//! The Ingress and the Service that stay while an operator has deleted its own. Pure. Start reading at [`ingress`].
//!
//! They lead to the pod of Nexus like the originals, so they do no harm beside them. Their path is longer, because ingress-nginx
//! refuses two Ingresses with the same host and path.

use serde_json::{Value, json};

use super::entrance::{DNS_CONTROLLER, NEW_DNS_CONTROLLER, NOT_COPIED};
use crate::k8s::nexus_container::items;

/// The name of the resource of Nexus follows.
pub(crate) const PREFIX: &str = "understudy-stopped-";

/// The copy of `original` for the artifacts below `base`, and the name of the Service that it needs a copy of. None if it does not
/// lead one of `hosts` there, or changes paths.
pub(crate) fn ingress(original: &Value, name: &str, hosts: &[&str], base: &str) -> Option<(Value, String)> {
    let mut annotations = original["metadata"]["annotations"].as_object().into_iter().flatten();
    if annotations.any(|(key, _)| key.contains("rewrite") || key.contains("regex")) {
        return None;
    }
    let wanted = format!("{}/repository", base.trim_end_matches('/'));
    let backend_of = |rule: &Value| {
        let mut paths = items(&rule["http"]["paths"]);
        // Other paths may lead elsewhere, and the copy would outrank some of them.
        let only = paths.next().filter(|_| paths.next().is_none())?;
        wanted.starts_with(only["path"].as_str().unwrap_or_default()).then(|| only["backend"]["service"].clone())
    };
    let rules = || items(&original["spec"]["rules"]);
    let backend = backend_of(rules().find(|rule| hosts.iter().any(|host| rule["host"] == *host))?)?;
    let paths = json!([{ "path": wanted, "pathType": "Prefix", "backend": { "service": { "name": name, "port": backend["port"] } } }]);
    let same = rules().filter(|rule| backend_of(rule).as_ref() == Some(&backend));
    let mut spec = only(&original["spec"], &["ingressClassName", "tls"]);
    spec["rules"] = same.map(|rule| json!({ "host": rule["host"], "http": { "paths": paths } })).collect();
    let copy = json!({ "apiVersion": "networking.k8s.io/v1", "kind": "Ingress", "metadata": metadata(original, name), "spec": spec });
    Some((copy, backend["name"].as_str()?.to_owned()))
}

/// The copy of a Service, without a node port or a load balancer. None if it selects no pods.
pub(crate) fn service(original: &Value, name: &str) -> Option<Value> {
    let port = |port| only(port, &["name", "port", "targetPort", "protocol", "appProtocol"]);
    let spec = json!({ "selector": original["spec"].get("selector")?, "ports": Value::from_iter(items(&original["spec"]["ports"]).map(port)) });
    Some(json!({ "apiVersion": "v1", "kind": "Service", "metadata": metadata(original, name), "spec": spec }))
}

fn only(object: &Value, keys: &[&str]) -> Value {
    keys.iter().filter_map(|key| Some((*key, object.get(key)?.clone()))).collect()
}

/// It keeps what configures the controller, such as a login or the largest upload.
fn metadata(original: &Value, name: &str) -> Value {
    let kept = |field: &str| {
        let mut all = original["metadata"][field].as_object().cloned().unwrap_or_default();
        all.retain(|key, _| !NOT_COPIED.iter().any(|part| key.contains(part)));
        all
    };
    let mut annotations = kept("annotations");
    annotations.extend([DNS_CONTROLLER, NEW_DNS_CONTROLLER].map(|key| (key.to_owned(), json!("understudy"))));
    json!({ "name": name, "labels": kept("labels"), "annotations": annotations })
}

#[test]
fn the_copy_keeps_the_login_and_the_certificate_and_belongs_to_no_release() {
    let paths = json!([{ "path": "/", "backend": { "service": { "name": "web", "port": { "number": 80 } } } }]);
    let mut original = json!({
        "metadata": { "annotations": { "nginx/auth-url": "https://n.example/auth", "meta.helm.sh/release-name": "n" } },
        "spec": { "tls": [{ "secretName": "tls" }], "rules": [{ "host": "n.example", "http": { "paths": paths } }] },
    });

    let (copy, service) = ingress(&original, "copy", &["n.example"], "/nexus/").unwrap();

    let (path, annotations) =
        (&copy["spec"]["rules"][0]["http"]["paths"][0], copy["metadata"]["annotations"].to_string());
    assert_eq!((path["path"].as_str(), service.as_str()), (Some("/nexus/repository"), "web"));
    assert_eq!(copy["spec"]["tls"], original["spec"]["tls"]);
    assert!(annotations.contains("auth-url") && !annotations.contains("helm"), "{annotations}");
    assert_eq!(ingress(&original, "copy", &["docker.example"], "/"), None);
    original["metadata"]["annotations"]["nginx/rewrite-target"] = json!("/$1");
    assert_eq!(ingress(&original, "copy", &["n.example"], "/"), None);
}
