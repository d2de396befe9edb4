use std::sync::Arc;

use understudy_core::SiteNames;

use serde_json::json;

use super::*;
use crate::testing::kube::{Reply, Shelf, bundle, server};
use crate::testing::{pair, secret_file};

const NEXUS: &str = "
{ apiVersion: apps/v1, kind: Deployment, metadata: { name: nexus }, spec: { template: { metadata: { labels: { app: nexus } } } } }
---
{ apiVersion: v1, kind: Service, metadata: { name: web }, spec: { selector: { app: nexus } } }
";

#[tokio::test]
async fn a_class_that_the_standby_lacks_is_named_until_a_patch_changes_it() {
    let patch = "{ kind: Ingress, metadata: { name: public }, spec: { ingressClassName: traefik } }";
    for (host, patch, expected) in [
        ("nexus.example.net", "", Severity::Error),
        ("docker.example.net", "", Severity::Warning),
        ("nexus.example.net", patch, Severity::Ok),
    ] {
        let results = tried(&ingress(&format!("ingressClassName: nginx, rules: [{{ host: {host} }}]")), patch).await;

        assert_eq!(shown(&results), [("ingress class", expected)], "{results:?}");
        assert!(results[0].message.contains("traefik"));
    }
}

#[tokio::test]
async fn what_init_has_noted_is_looked_for_at_the_standby() {
    let noted =
        |kind: &str, name: &str, need: Need| need.mark(&named("v1", kind, Some("nexus-dr"), name)).object.to_string();
    let objects = [
        noted("Service", "login", Need::Used),
        noted("Service", "proxy", Need::Used),
        noted("Secret", "old", Need::Named),
    ];

    let results = tried(&objects.join("\n---\n"), "").await;

    assert_eq!(shown(&results), [("Service login", Severity::Ok), ("Service proxy", Severity::Warning)]);
}

#[tokio::test]
async fn a_gateway_and_a_secret_that_is_left_to_its_controller_must_exist() {
    let route = "{ apiVersion: gateway.networking.k8s.io/v1, kind: HTTPRoute, metadata: { name: public }, spec: { parentRefs: [{ name: main }] } }";
    let secrets = ingress("tls: [{ secretName: root }, { secretName: issued }, { secretName: nowhere }]");

    let results = tried(&format!("{route}\n---\n{secrets}"), "").await;

    assert_eq!(shown(&results), [("Gateway main", Severity::Warning), ("Secret issued", Severity::Warning)]);
}

#[tokio::test]
async fn services_to_which_nothing_leads_are_named() {
    assert_eq!(shown(&tried("", "").await), [("way in", Severity::Warning)]);
    assert_eq!(tried("", "{ kind: Service, metadata: { name: web }, spec: { type: NodePort } }").await, []);
}

fn ingress(spec: &str) -> String {
    format!("{{ apiVersion: networking.k8s.io/v1, kind: Ingress, metadata: {{ name: public }}, spec: {{ {spec} }} }}")
}

fn shown(results: &[CheckResult]) -> Vec<(&str, Severity)> {
    results.iter().map(|result| (result.key.as_str(), result.severity)).collect()
}

/// The active site has the Secret `issued`. The standby site has the class `traefik` and the Service `login`.
async fn tried(more: &str, patch: &str) -> Vec<CheckResult> {
    let ((_files, settings), manifest) = (bundle(), secret_file(&format!("{NEXUS}---\n{more}")));
    let (active, standby) = (Shelf::default(), Shelf::default());
    active.put("/api/v1/namespaces/nexus-dr/secrets/issued", json!({ "metadata": { "name": "issued" } }));
    standby.put("/api/v1/namespaces/nexus-dr/services/login", json!({ "metadata": { "name": "login" } }));
    let classes = json!({ "metadata": {}, "items": [{ "metadata": { "name": "traefik" } }] });
    standby.put("/apis/networking.k8s.io/v1/ingressclasses", classes);
    let kinds = [("services", "Service"), ("secrets", "Secret")]
        .map(|(name, kind)| json!({ "name": name, "singularName": "", "kind": kind, "namespaced": true, "verbs": [] }));
    let (standby, _) = server(move |asked| match asked.path.as_str() {
        "/api/v1" => Reply::ok(json!({ "groupVersion": "v1", "resources": kinds })),
        _ => standby.answer(asked),
    });
    let place = "{ url: 'http://nexus.example.net' }";
    let pair = pair(&format!(
        "{settings} nexus: {{ primary: {place}, standby: {place}, public: {place} }}, deploy: {{ manifest: '{}', patch: [{patch}] }},",
        manifest.path().display()
    ));
    let primary = Some(server(move |asked| active.answer(asked)).0);
    all(&ReadContext { primary, standby: Some(standby), ..ReadContext::new(Arc::new(pair), SiteNames::default()) })
        .await
}
