use std::net::SocketAddr;
use std::sync::Arc;

use axum::Router;
use http::HeaderMap;
use understudy_core::Step;

use super::*;
use crate::testing::kube::{Reply, Shelf, bundle, server};
use crate::testing::{Gate, context, nobody, pair, serve};

const NAMESPACE: &str = "/api/v1/namespaces/nexus-dr";
const COPY: &str = "/apis/networking.k8s.io/v1/namespaces/nexus-dr/ingresses/understudy-nexus-7-failover-sh-way";

const OBJECTS: &str = "
{ apiVersion: apps/v1, kind: Deployment, metadata: { name: nexus }, spec: {} }
---
{ apiVersion: v1, kind: Service, metadata: { name: web }, spec: { selector: { app: nexus }, ports: [{ port: 8081 }] } }
---
{ apiVersion: networking.k8s.io/v1, kind: Ingress, metadata: { name: web }, spec: { ingressClassName: nginx, rules: [{ host: nexus.example.net,
  http: { paths: [{ path: /, pathType: Prefix, backend: { service: { name: web, port: { number: 8081 } } } }] } }] } }
";

#[tokio::test]
async fn a_request_passes_a_copy_of_the_ingress_which_is_gone_afterwards() {
    let shelf = Shelf::default();
    let address = controller(&shelf, StatusCode::OK).await;

    let (result, notes) = drill(&shelf, address, true).await;

    assert_eq!((result.unwrap().as_str(), notes), ("a request reached Nexus through Ingress web", 0));
    assert_eq!(shelf.at(COPY), None);
}

#[tokio::test]
async fn a_login_in_front_of_nexus_and_missing_rights_are_noted_and_fail_no_drill() {
    for (status, has_rights, expected) in
        [(StatusCode::FOUND, true, "Ingress web answers with 302"), (StatusCode::OK, false, "init --renew")]
    {
        let shelf = Shelf::default();
        let address = controller(&shelf, status).await;

        let (result, notes) = drill(&shelf, address, has_rights).await;

        let line = result.unwrap();
        assert!(line.starts_with("not proven that users") && line.contains(expected) && notes == 1, "{line}");
    }
}

#[tokio::test(start_paused = true)]
async fn a_controller_that_does_not_run_fails_the_drill() {
    let shelf = Shelf::default();

    let (result, _) = drill(&shelf, nobody().await, true).await;

    let error = result.unwrap_err();
    assert!(error.is_permanent() && error.to_string().contains("start the ingress controller"), "{error}");
    assert_eq!(shelf.at(COPY), None);
}

#[tokio::test(start_paused = true)]
async fn a_gateway_that_does_not_serve_the_made_up_name_is_not_proven_unless_it_is_down() {
    let route = "{ apiVersion: gateway.networking.k8s.io/v1, kind: HTTPRoute, metadata: { name: web }, spec: { \
        parentRefs: [{ name: edge }], hostnames: [nexus.example.net], rules: [{ backendRefs: [{ name: web, port: 8081 }] }] } }";
    let objects = format!("{}---\n{route}", OBJECTS.rsplit_once("---").unwrap().0);
    // Short timers keep the paused clock from passing a time limit while a real connection is made.
    tokio::spawn(async {
        let mut ticks = tokio::time::interval(Duration::from_millis(10));
        loop {
            ticks.tick().await;
        }
    });

    let (named, _) = drill_of(&objects, &Shelf::default(), serve(Router::new()).await, true).await;
    let (down, _) = drill_of(&objects, &Shelf::default(), nobody().await, true).await;

    assert!(named.unwrap().contains("may have a host name"));
    assert!(down.unwrap_err().to_string().contains("does not answer"));
}

/// Answers `status` for the host of the copy, and 404 for any other.
async fn controller(shelf: &Shelf, status: StatusCode) -> SocketAddr {
    let shelf = shelf.clone();
    serve(Router::new().fallback(move |headers: HeaderMap| async move {
        let host = headers["host"].to_str().unwrap();
        let is_known = shelf.at(COPY).is_some_and(|copy| copy["spec"]["rules"][0]["host"] == host);
        if is_known && !headers.contains_key("authorization") { status } else { StatusCode::NOT_FOUND }
    }))
    .await
}

/// The result, and how many notes say that something is not proven.
async fn drill(shelf: &Shelf, address: SocketAddr, has_rights: bool) -> (Result<String, StepError>, usize) {
    drill_of(OBJECTS, shelf, address, has_rights).await
}

async fn drill_of(
    objects: &str,
    shelf: &Shelf,
    address: SocketAddr,
    has_rights: bool,
) -> (Result<String, StepError>, usize) {
    let ((_directory, restore), manifest) = (bundle(), tempfile::NamedTempFile::new().unwrap());
    std::fs::write(&manifest, objects).unwrap();
    let container = json!({ "name": "nexus", "image": "nexus3", "ports": [{ "containerPort": 8081 }], "volumeMounts": [{ "name": "data", "mountPath": "/nexus-data" }] });
    let volume = json!({ "name": "data", "persistentVolumeClaim": { "claimName": "data" } });
    let mut metadata = crate::testing::kube::nexus_pod_metadata();
    metadata["labels"]["app"] = json!("nexus");
    let pod = json!({
        "metadata": metadata,
        "spec": { "containers": [container], "volumes": [volume] }, "status": { "phase": "Running" },
    });
    shelf.put(&format!("{NAMESPACE}/pods/nexus-0"), pod);
    let held = shelf.clone();
    let (client, _) = server(move |asked| match has_rights || !asked.path.contains("-way") {
        true => {
            if let Some(mut route) = held.at(&asked.path).filter(|found| found["kind"] == "HTTPRoute") {
                route["status"] = json!({ "parents": [{ "conditions": [{ "type": "Accepted", "status": "True" }] }] });
                held.put(&asked.path, route);
            }
            held.answer(asked)
        }
        false => Reply::status(403, "Forbidden", "User \"understudy\" cannot get it", json!({})),
    });
    let place = format!("{{ url: 'http://nexus.example.net', connect_to: '{address}' }}");
    let settings = format!(
        "{restore} deploy: {{ manifest: '{}' }}, nexus: {{ primary: {place}, standby: {place}, public: {place} }},",
        manifest.path().display()
    );
    let gate = Arc::<Gate>::default();
    let ctx = context(pair(&settings), Step::Check, &gate).with(|read| read.standby = Some(client));

    let result = prove(&ctx, &CloneRef::named(&ctx, ctx.input.run.as_str()), &ctx.bundle().unwrap(), true).await;

    (result, gate.notes().iter().filter(|(key, _)| key == UNPROVEN.key()).count())
}
