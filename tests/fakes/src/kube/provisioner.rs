//! The provisioner of ceph-csi.
//!
//! In: claims without a volume whose class exists, and released volumes with the policy `Delete`. Out: a volume with an empty image for
//! each such claim; such volumes are deleted with their images. Start at [`turn`].

use serde_json::{Value, json};

use super::Server;
use super::change::{self, PatchKind, WriteOptions};
use super::store::Store;
use crate::ceph::Ceph;
use crate::side::Side;

const MANAGER: &str = "csi-provisioner";

pub(super) fn turn(server: &Server, store: &mut Store, ceph: &Ceph, side: Side) {
    let of_kind = |kind: &str| -> Vec<Value> {
        store.all().map(|(_, object)| object).filter(|object| object["kind"] == kind).cloned().collect()
    };
    let (classes, volumes) = (of_kind("StorageClass"), of_kind("PersistentVolume"));
    for claim in of_kind("PersistentVolumeClaim") {
        let name = format!("pvc-{}", text(&claim["metadata"]["uid"]));
        let is_served =
            !claim["spec"]["volumeName"].is_null() || volumes.iter().any(|one| one["metadata"]["name"] == name);
        let class = classes.iter().find(|class| class["metadata"]["name"] == claim["spec"]["storageClassName"]);
        if let Some(class) = class.filter(|_| !is_served) {
            put(server, store, &volume(&name, &claim, class, &ceph.provision(side)));
            // The real binder acts on a new volume by itself; the fake one only on a change of the claim.
            let annotations = json!({ "volume.kubernetes.io/storage-provisioner": class["provisioner"] });
            let (name, namespace) = (&claim["metadata"]["name"], &claim["metadata"]["namespace"]);
            let metadata = json!({ "name": name, "namespace": namespace, "annotations": annotations });
            put(server, store, &json!({ "kind": claim["kind"], "metadata": metadata }));
        }
    }
    for volume in volumes {
        if volume["status"]["phase"] == "Released" && volume["spec"]["persistentVolumeReclaimPolicy"] == "Delete" {
            ceph.deprovision(side, text(&volume["spec"]["csi"]["volumeAttributes"]["imageName"]));
            let target =
                server.target("PersistentVolume", "", text(&volume["metadata"]["name"])).expect("a built-in kind");
            change::delete(store, &target, &Value::Null, &WriteOptions::of(MANAGER)).expect("it was just read");
        }
    }
}

fn volume(name: &str, claim: &Value, class: &Value, uuid: &str) -> Value {
    let (metadata, parameters) = (&claim["metadata"], &class["parameters"]);
    json!({
        "apiVersion": "v1", "kind": "PersistentVolume", "metadata": { "name": name },
        "spec": {
            "accessModes": claim["spec"]["accessModes"], "capacity": claim["spec"]["resources"]["requests"],
            "persistentVolumeReclaimPolicy": "Delete", "storageClassName": class["metadata"]["name"], "volumeMode": "Filesystem",
            "claimRef": { "namespace": metadata["namespace"], "name": metadata["name"], "uid": metadata["uid"] },
            "csi": {
                "driver": class["provisioner"], "fsType": "ext4",
                "volumeHandle": format!("0001-0009-rook-ceph-0000000000000002-{uuid}"),
                "volumeAttributes": {
                    "clusterID": parameters["clusterID"], "pool": parameters["pool"], "imageName": format!("csi-vol-{uuid}"),
                },
            },
        },
    })
}

fn put(server: &Server, store: &mut Store, object: &Value) {
    let metadata = &object["metadata"];
    let target = server.target(text(&object["kind"]), text(&metadata["namespace"]), text(&metadata["name"]));
    let write_options = WriteOptions { force: true, ..WriteOptions::of(MANAGER) };
    change::patch(store, &target.expect("a built-in kind"), PatchKind::Apply, object, &write_options)
        .expect("a valid object");
}

fn text(value: &Value) -> &str {
    value.as_str().unwrap_or_default()
}
