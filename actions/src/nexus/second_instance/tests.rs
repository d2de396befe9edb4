use k8s_openapi::api::core::v1::Pod;
use serde_json::{Value, json};

use super::*;
use crate::testing::kube::{Reply, bundle, server};
use crate::testing::nexus::FakeNexus;
use crate::testing::{nobody, pair};

#[test]
fn a_blob_store_is_on_the_volume_if_the_nearest_mount_above_it_is_a_claim_of_the_pair() {
    let layout = layout(json!({}));

    for path in ["default", "../other", "/nexus-data/blobs/a", "/nexus-data/blobs/nfs-not"] {
        assert_eq!(layout.outside_the_volume(path), None, "{path}");
    }
    for (path, directory) in [
        ("/mnt/blobs", "/mnt/blobs"),
        ("/nexus-data-2/a", "/nexus-data-2/a"),
        ("../../tmp/a", "/tmp/a"),
        ("nfs/a", "/nexus-data/blobs/nfs/a"),
    ] {
        assert_eq!(layout.outside_the_volume(path), Some(directory.into()), "{path}");
    }
}

#[test]
fn the_pod_shows_an_external_database_without_its_url() {
    let variable = |name: &str, value: &str| json!({ "env": [{ "name": name, "value": value }] });
    let secret = json!({ "secretKeyRef": { "name": "db", "key": "url" } });
    for (container, expected) in [
        (json!({}), None),
        (variable("NEXUS_DATASTORE_NEXUS_JDBCURL", "jdbc:h2:file:/nexus-data/db/nexus"), None),
        (
            variable(
                "INSTALL4J_ADD_VM_PARAMS",
                "-Xmx2g -Dnexus.datastore.nexus.jdbcUrl=jdbc:postgresql://db/n?password=x",
            ),
            Some("the variable INSTALL4J_ADD_VM_PARAMS"),
        ),
        (
            json!({ "env": [{ "name": "NEXUS_DATASTORE_NEXUS_JDBCURL", "valueFrom": secret }] }),
            Some("the variable NEXUS_DATASTORE_NEXUS_JDBCURL"),
        ),
        (json!({ "args": ["-Dnexus.datastore.nexus.jdbcUrl=jdbc:postgresql://db/n"] }), Some("the command")),
    ] {
        assert_eq!(layout(container).external_database().as_deref(), expected);
    }
}

#[tokio::test]
async fn pro_postgresql_and_shared_blobs_are_found_also_where_the_header_is_hidden() {
    type Change = fn(&mut crate::testing::nexus::Inside);
    let cases: [(Change, Option<&str>); 5] = [
        (|_| (), None),
        (|nexus| nexus.edition = Some("PRO"), Some("licensed: true")),
        (|nexus| nexus.uses_postgresql = true, Some("is PostgreSQL")),
        (|nexus| nexus.store = "S3", Some("blob store default is in S3")),
        (|nexus| nexus.store_path = "/mnt/blobs", Some("is in /mnt/blobs, outside the volume")),
    ];
    for (change, expected) in cases {
        let (nexus, state) = (FakeNexus::start().await, tempfile::tempdir().unwrap());
        nexus.inside().server = "nginx";
        change(&mut nexus.inside());

        let why = refused(&nexus.url(), json!({}), state.path()).await;

        assert_eq!(why.is_some(), expected.is_some(), "{why:?}");
        assert!(why.clone().unwrap_or_default().contains(expected.unwrap_or_default()), "{why:?}");
    }
}

#[tokio::test]
async fn where_nexus_does_not_show_its_database_the_pod_does() {
    let (nexus, state) = (FakeNexus::start().await, tempfile::tempdir().unwrap());
    nexus.inside().edition = None;
    let container = json!({ "env": [{ "name": "NEXUS_DATASTORE_NEXUS_JDBCURL", "value": "jdbc:postgresql://db/n" }] });

    let why = refused(&nexus.url(), container, state.path()).await.unwrap();

    assert!(why.contains("NEXUS_DATASTORE_NEXUS_JDBCURL of its pod") && why.ends_with("takeover: promote"), "{why}");
}

#[tokio::test]
async fn a_refusal_is_kept_while_nexus_does_not_answer_and_ends_when_its_cause_does() {
    let (nexus, state) = (FakeNexus::start().await, tempfile::tempdir().unwrap());
    let silent = format!("http://{}", nobody().await);
    let ask = async |url: &str| refused(url, json!({}), state.path()).await.is_some();
    assert!(!ask(&silent).await);

    nexus.inside().uses_postgresql = true;
    assert!(ask(&nexus.url()).await && ask(&silent).await);

    nexus.inside().uses_postgresql = false;
    assert!(!ask(&nexus.url()).await && !ask(&silent).await);
}

async fn refused(url: &str, container: Value, state: &Path) -> Option<String> {
    let ((_files, settings), place) = (bundle(), format!("{{ url: '{url}' }}"));
    let pair =
        pair(&format!("{settings} takeover: clone, nexus: {{ primary: {place}, standby: {place}, public: {place} }},"));
    let (active, _) = server(move |_| Reply::list(vec![pod(container.clone())]));
    refusal(&pair, "gz", &active, state).await
}

pub(crate) fn layout(container: Value) -> Layout {
    Layout::of(&serde_json::from_value::<Pod>(pod(container)).unwrap(), &["data"]).unwrap()
}

/// The pod of Nexus, with another volume below its blobs.
pub(crate) fn pod(mut container: Value) -> Value {
    container["name"] = json!("nexus");
    container["volumeMounts"] =
        json!([{ "name": "own", "mountPath": "/nexus-data" }, { "name": "nfs", "mountPath": "/nexus-data/blobs/nfs" }]);
    let claim = |name: &str, claim: &str| json!({ "name": name, "persistentVolumeClaim": { "claimName": claim } });
    let mut metadata = crate::testing::kube::nexus_pod_metadata();
    metadata["namespace"] = json!("nexus-dr");
    json!({
        "metadata": metadata,
        "spec": {
            "nodeName": "a-1", "terminationGracePeriodSeconds": 120, "containers": [container],
            "volumes": [claim("own", "data"), claim("nfs", "shared")],
        },
        "status": { "phase": "Running" },
    })
}
