use serde_json::json;
use understudy_actions::manifest::read_bytes;

use super::*;
use crate::pod::Pod;

/// The Service of Nexus, and a build server that uses Nexus and has a name of its own.
const ALWAYS: &str = "
{ apiVersion: v1, kind: Service, metadata: { name: web, ownerReferences: [{ kind: Nexus, name: nexus }] }, spec: { selector: { app: nexus } } }
---
{ apiVersion: v1, kind: Service, metadata: { name: build }, spec: { selector: { app: build } } }
---
{ apiVersion: apps/v1, kind: StatefulSet, metadata: { name: build }, spec: { serviceName: web, template: { metadata: { labels: { app: build } } } } }
---
{ apiVersion: networking.k8s.io/v1, kind: Ingress, metadata: { name: build },
  spec: { rules: [{ host: build.nexus.example.net, backend: { service: { name: build } } }] } }
";

#[test]
fn an_unknown_kind_and_what_it_names_are_required_unless_a_controller_makes_it() {
    let objects = "
{ apiVersion: traefik.io/v1alpha1, kind: IngressRoute, metadata: { name: door },
  spec: { routes: [{ services: [{ name: web }], middlewares: [{ name: limit }] }], tls: { secretName: tls } } }
---
{ apiVersion: route.openshift.io/v1, kind: Route, metadata: { name: made, ownerReferences: [{ controller: true }] },
  spec: { to: { kind: Service, name: web } } }
---
{ apiVersion: traefik.io/v1alpha1, kind: Middleware, metadata: { name: limit } }
---
{ apiVersion: traefik.io/v1alpha1, kind: Middleware, metadata: { name: unused } }
---
{ apiVersion: v1, kind: Secret, metadata: { name: tls }, data: { key: aHVzaA== } }";

    assert_eq!(
        found("Deployment", objects, &["web"]),
        ["IngressRoute door Used", "Middleware limit Used", "Secret tls Used"]
    );
}

#[test]
fn a_proxy_is_found_from_the_public_name() {
    let objects = "
{ apiVersion: networking.k8s.io/v1, kind: Ingress, metadata: { name: door },
  spec: { rules: [{ host: nexus.example.net, backend: { service: { name: login } } }] } }
---
{ apiVersion: v1, kind: Service, metadata: { name: login }, spec: { selector: { app: login } } }
---
{ apiVersion: apps/v1, kind: Deployment, metadata: { name: proxy }, spec: { template: { metadata: { labels: { app: login } } } } }";

    assert_eq!(
        found("Deployment", objects, &["web"]),
        ["Ingress door Used", "Service login Used", "Deployment proxy Used"]
    );
}

#[test]
fn of_an_exported_ingress_only_what_it_names_is_required_and_an_operator_exports_none() {
    let objects = "
{ apiVersion: networking.k8s.io/v1, kind: Ingress, spec: { defaultBackend: { service: { name: web } } },
  metadata: { name: door, annotations: { example.org/router.middlewares: edge-to-https@kubernetescrd } } }
---
{ apiVersion: traefik.io/v1alpha1, kind: Middleware, metadata: { name: to-https, namespace: edge } }";

    assert_eq!(found("Deployment", objects, &["web", "door"]), ["Middleware to-https Named"]);
    assert_eq!(
        found("Nexus", objects, &[]),
        ["Ingress door Publishes", "Service web Used", "Middleware to-https Used"]
    );
}

/// What is required of `objects`, if Nexus is of this `kind`.
fn found(kind: &str, objects: &str, exported: &[&str]) -> Vec<String> {
    let mut all = read_bytes("objects", format!("{ALWAYS}---{objects}").as_bytes()).unwrap();
    all.iter_mut()
        .filter(|one| one.namespace().is_none())
        .for_each(|one| one.object["metadata"]["namespace"] = json!("tools"));
    let pod = json!({ "metadata": { "labels": { "app": "nexus" } } });
    let object = json!({ "apiVersion": "apps/v1", "kind": kind, "spec": { "template": pod } });
    let nexus = Workload {
        namespace: "tools".into(),
        name: "nexus".into(),
        group: String::new(),
        plural: String::new(),
        object,
    };
    let related = all.iter().filter(|one| exported.contains(&one.name.as_str())).cloned().collect();
    let parts = Parts { pod: Pod(pod), related, ..Parts::default() };

    let required = required(&trace(&all, &nexus, &parts, "nexus.example.net"), &nexus, &parts);

    assert!(required.iter().all(|one| one.object.get("spec").or(one.object.get("data")).is_none()));
    required.iter().map(|one| format!("{} {} {:?}", one.kind, one.name, Need::of(one).unwrap())).collect()
}
