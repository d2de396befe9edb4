use std::collections::BTreeMap;

use understudy_config::Cluster;
use understudy_core::Reading::{self, Down, Unknown, Up};

use super::*;
use crate::Probe;
use crate::testing::{Identity, Reply, Server, config, kubeconfig, nobody};

const DATE: (&str, &str) = ("date", "Sun, 20 Dec 2026 08:50:00 GMT");

fn pool(mirroring: &str) -> String {
    format!(r#"{{"kind":"CephBlockPool","metadata":{{"name":"myblock"}},"status":{{"phase":"Ready"{mirroring}}}}}"#)
}

fn summary(health: &str, checked: &str) -> String {
    pool(&format!(
        r#","mirroringStatus":{{"summary":{{"health":"{health}","daemon_health":"OK","image_health":"{health}","states":{{"replaying":1}}}},"lastChecked":"{checked}"}}"#
    ))
}

/// A cluster with only these objects.
async fn measure(objects: &[(&str, u16, String)], storage: &str) -> (Measurement, Vec<String>) {
    let identity = Identity::of(&["127.0.0.1"]);
    let objects: BTreeMap<String, Reply> =
        objects.iter().map(|(path, code, body)| ((*path).to_owned(), Reply::of(*code, &[DATE], body))).collect();
    let missing = Reply::of(404, &[DATE], r#"{"kind":"Status","reason":"NotFound"}"#);
    let server = Server::secure(&identity, move |asked| objects.get(&asked.path).unwrap_or(&missing).clone()).await;
    let access = kubeconfig(&server.address.to_string(), &identity, "token: t0ken");
    let mut config = config(nobody().await, "", "rook: { pool: myblock }");
    config.clusters.primary = Some(Cluster::Kubeconfig(access.path().to_owned()));
    let pair = &mut config.pairs[0];
    pair.namespace = Some("nexus-dr".into());
    if !storage.is_empty() {
        pair.storage = serde_json::from_str(storage).unwrap();
    }
    let probe = crate::testing::probe(&config).await.unwrap();
    let seen = probe.measure().await.observation;
    let asked = server.asked();
    assert!(asked.iter().all(|asked| asked.header("authorization") == Some("Bearer t0ken")));
    let measurement = Measurement { reading: seen.reading, detail: seen.detail, ..Measurement::up() };
    (measurement, asked.into_iter().map(|asked| asked.path).collect())
}

const POOL: &str = "/apis/ceph.rook.io/v1/namespaces/rook-ceph/cephblockpools/myblock";
const DAEMONS: &str = "/apis/ceph.rook.io/v1/namespaces/rook-ceph/cephrbdmirrors";

#[tokio::test]
async fn every_state_of_the_pool_has_its_reading() {
    let unmapped = Unknown(Reason::Unmapped);
    let newer = pool(r#","mirroringStatus":{"summary":{"health":"OK","states":null,"image_states":{"syncing":2}}}"#);
    let table: [(u16, String, Reading, &str); 13] = [
        (200, summary("OK", "2026-12-20T08:49:30Z"), Up, "mirror OK: daemons OK, images OK (1 replaying)"),
        (200, summary("OK", "2026-12-20T08:40:00Z"), Unknown(Reason::Stale), "10 min ago"),
        (200, summary("OK", ""), Up, "mirror OK"),
        (200, newer, Up, "(2 syncing)"),
        (200, summary("WARNING", "2026-12-20T08:49:30Z"), unmapped, "images WARNING"),
        (200, summary("ERROR", "2026-12-20T08:49:30Z"), unmapped, "mirror ERROR"),
        (200, pool(r#","mirroringStatus":{"details":"exit status 22"}"#), unmapped, "exit status 22"),
        (200, pool(""), unmapped, "mirroring is off"),
        (200, r#"{"kind":"CephBlockPool"}"#.into(), unmapped, "mirroring is off"),
        (200, "<html>".into(), Unknown(Reason::Unparsable), "no CephBlockPool"),
        (401, "{}".into(), Unknown(Reason::Unauthorized), "401"),
        (403, "{}".into(), Unknown(Reason::Forbidden), "403"),
        (404, "404 page not found".into(), unmapped, "no Rook"),
    ];
    for (code, body, reading, words) in table {
        let (measurement, _) = measure(&[(POOL, code, body.clone())], "").await;

        assert_eq!(measurement.reading, reading, "{code} {body}");
        assert!(
            measurement.detail.as_ref().is_some_and(|detail| detail.contains(words)),
            "{code} {body}: {measurement:?}"
        );
    }
}

#[tokio::test]
async fn the_daemons_and_the_volumes_replications_are_reported_beside_the_pool() {
    let storage = r#"{"volume_replication":{"class":"c","rbd":{"images":["myblock/a"]},
        "volumes":[{"claim":"nexus-data"},{"claim":"blobs","name":"blobs-dr"},{"claim":"gone"}]}}"#;
    let replication = "/apis/replication.storage.openshift.io/v1alpha1/namespaces/nexus-dr/volumereplications";
    let (data, blobs) = (format!("{replication}/nexus-data"), format!("{replication}/blobs-dr"));
    let objects = [
        (POOL, 200, summary("OK", "2026-12-20T08:49:30Z")),
        (DAEMONS, 200, r#"{"items":[{"metadata":{"name":"a"},"status":{"phase":"Ready"}}]}"#.into()),
        (&data, 200, r#"{"status":{"state":"Primary","lastSyncTime":"2026-12-20T08:49:00Z"}}"#.into()),
        // As csi-addons 0.5 writes it.
        (&blobs, 200, r#"{"spec":{"autoResync":true},"status":{"state":"Primary"}}"#.into()),
    ];

    let (measurement, asked) = measure(&objects, storage).await;

    let words = "mirror OK: daemons OK, images OK (1 replaying); CephRBDMirror a Ready; \
                 nexus-data Primary, synced 2026-12-20T08:49:00Z; blobs-dr Primary, autoResync: true \
                 (set it to false)";
    assert_eq!((measurement.reading, measurement.detail.as_deref()), (Up, Some(words)));
    assert_eq!(asked.len(), 5);
}

#[tokio::test]
async fn an_api_server_that_is_gone_is_reported_as_such() {
    let identity = Identity::of(&["127.0.0.1"]);
    let access = kubeconfig(&nobody().await.to_string(), &identity, "token: t0ken");
    let mut config = config(nobody().await, "", "rook: { pool: myblock }");
    config.clusters.primary = Some(Cluster::Kubeconfig(access.path().to_owned()));

    let probe: Probe = crate::testing::probe(&config).await.unwrap();

    assert_eq!(probe.measure().await.observation.reading, Down(Reason::Refused));
    assert!(!config.pairs[0].probes[0].votes(), "and nobody counts it");
}
