use serde_json::json;

use super::*;

fn class(name: &str, provisioner: &str, cluster: &str) -> StorageClass {
    let object = json!({
        "apiVersion": "storage.k8s.io/v1", "kind": "StorageClass", "metadata": { "name": name }, "provisioner": provisioner,
        "parameters": {
            "clusterID": cluster,
            "csi.storage.k8s.io/node-stage-secret-name": "rook-csi-rbd-node",
            "csi.storage.k8s.io/node-stage-secret-namespace": "rook-ceph",
        },
    });
    serde_json::from_value(object).unwrap()
}

fn volume(driver: &str, cluster: &str, secret: (&str, &str)) -> Value {
    json!({
        "driver": driver, "volumeHandle": "h-1", "volumeAttributes": { "clusterID": cluster },
        "nodeStageSecretRef": { "namespace": secret.0, "name": secret.1 },
    })
}

#[test]
fn a_volume_that_no_storage_class_of_the_site_would_know_is_reported_with_the_setting() {
    const RBD: &str = "rook-ceph.rbd.csi.ceph.com";
    let classes = [class("block", RBD, "rook-ceph"), class("local", "rancher.io/local-path", "")];
    let right = ("rook-ceph", "rook-csi-rbd-node");
    let told = |volume: Value| fault(&volume, &classes, "sh");

    assert_eq!(told(volume(RBD, "rook-ceph", right)), None);
    let cases = [
        (
            volume("rbd.csi.ceph.com", "rook-ceph", right),
            "no storage class at sh has its driver rbd.csi.ceph.com, only ",
        ),
        (
            volume(RBD, "ceph-gz", right),
            "no storage class at sh has its clusterID ceph-gz, only rook-ceph: set restore.cluster_id",
        ),
        (
            volume(RBD, "rook-ceph", ("ceph", "csi")),
            "its nodeStageSecretRef is ceph/csi, and the storage classes at sh use rook-ceph/",
        ),
    ];
    for (volume, wanted) in cases {
        let told = told(volume).expect("it cannot be mounted");
        assert!(told.starts_with(wanted), "{told}");
    }
}

#[test]
fn a_map_option_that_keeps_the_lock_is_a_fault() {
    for (options, is_fault) in [
        ("exclusive", true),
        ("krbd:queue_depth=1024,exclusive;nbd:try-netlink", true),
        ("lock_on_read,queue_depth=1024", false),
    ] {
        let csi = serde_json::json!({ "volumeAttributes": { "mapOptions": options } });

        assert_eq!(keeps_lock(&csi).is_some(), is_fault, "{options}");
    }
}
