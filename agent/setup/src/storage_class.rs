//! Chooses the storage class of a site for the copy of a volume, and gives the volume the driver and the Secrets of that class.
//!
//! Pure. Start reading at [`choose`].

use serde_json::{Value, json};

use crate::workload::Volume;

/// The Secrets of ceph-csi: how a volume refers to each, and how the parameters of a class do.
const SECRETS: [(&str, &str); 4] = [
    ("nodeStageSecretRef", "node-stage"),
    ("nodeExpandSecretRef", "node-expand"),
    ("controllerExpandSecretRef", "controller-expand"),
    ("controllerPublishSecretRef", "controller-publish"),
];

/// The class among `all` whose `clusterID` leads to the pool of `volume`, and to its RADOS namespace if it has one.
///
/// - `namespaces`: Rook's CephBlockPoolRadosNamespaces. Each has a `clusterID` of its own.
/// - `rook`: the namespace of Rook's Ceph cluster, which is the `clusterID` for images outside RADOS namespaces.
pub fn choose<'a>(all: &'a [Value], namespaces: &[Value], rook: Option<&str>, volume: &Volume) -> Option<&'a Value> {
    let (pool, wanted) = volume.pool.split_once('/').unwrap_or((&volume.pool, ""));
    // The RADOS namespace of a class, if it is known.
    let namespace_of = |class: &Value| {
        let id = class["parameters"]["clusterID"].as_str()?;
        let Some(found) = namespaces.iter().find(|one| one["status"]["info"]["clusterID"] == id) else {
            return (Some(id) == rook).then_some("");
        };
        let name = found["spec"]["name"].as_str().filter(|name| !name.is_empty());
        name.or(found["metadata"]["name"].as_str()).map(|name| if name == "<implicit>" { "" } else { name })
    };
    let fitting = all.iter().filter(|class| {
        class["provisioner"].as_str().is_some_and(|name| name.contains("rbd"))
            && class["parameters"]["pool"] == pool
            && namespace_of(class).is_none_or(|name| name == wanted)
    });
    fitting.min_by_key(|class| {
        let has_other_id = class["parameters"]["clusterID"].as_str() != volume.cluster_id.as_deref();
        let has_other_name = class["metadata"]["name"].as_str() != volume.class.as_deref();
        (namespace_of(class).is_none(), has_other_name, has_other_id)
    })
}

/// Changes a PersistentVolume so that the ceph-csi of `class` can mount it.
pub fn adapt(volume: &mut Value, class: &Value) {
    let csi = &mut volume["spec"]["csi"];
    csi["driver"] = class["provisioner"].clone();
    for (field, purpose) in SECRETS {
        let part = |part: &str| {
            let value = class["parameters"][format!("csi.storage.k8s.io/{purpose}-secret-{part}")].as_str();
            // Only the provisioner can fill in a template.
            value.filter(|value| !value.contains('$'))
        };
        if let (Some(name), Some(namespace)) = (part("name"), part("namespace")) {
            csi[field] = json!({ "name": name, "namespace": namespace });
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::takeover::tests::volume;

    fn class(name: &str, id: &str) -> Value {
        json!({ "metadata": { "name": name }, "provisioner": "rbd", "parameters": { "pool": "block", "clusterID": id } })
    }

    #[test]
    fn the_class_leads_to_the_rados_namespace_of_the_volume_and_to_no_other() {
        let all = [class("other", "hash-2"), class("plain", "rook"), class("team", "hash-1")];
        let of_rook = [("team", "hash-1"), ("other", "hash-2")]
            .map(|(name, id)| json!({ "metadata": { "name": name }, "status": { "info": { "clusterID": id } } }));
        for (pool, (name, id), namespaces, expected) in [
            ("block/team", ("team", "hash-1"), &[][..], Some("team")),
            ("block/team", ("at-gz", "hash-1"), &[], Some("team")),
            ("block/team", ("plain", "hash-of-gz"), &of_rook, Some("team")),
            ("block/third", ("team", "hash-of-gz"), &of_rook, None),
            ("block", ("team", "rook-of-gz"), &of_rook, Some("plain")),
            ("block", ("other", "rook-of-gz"), &[], Some("plain")),
        ] {
            let volume =
                Volume { pool: pool.into(), class: Some(name.into()), cluster_id: Some(id.into()), ..volume(false) };

            let found = choose(&all, namespaces, Some("rook"), &volume);

            assert_eq!(found.and_then(|class| class["metadata"]["name"].as_str()), expected, "{pool} {name} {id}");
        }
    }

    #[test]
    fn a_volume_gets_the_driver_and_the_secrets_of_the_class() {
        let mut class = class("plain", "rook");
        for (key, value) in
            [("stage-secret-name", "node"), ("stage-secret-namespace", "new"), ("expand-secret-name", "${pv.name}")]
        {
            class["parameters"][format!("csi.storage.k8s.io/node-{key}")] = json!(value);
        }
        let mut volume =
            json!({ "spec": { "csi": { "driver": "old.rbd", "nodeStageSecretRef": { "namespace": "old" } } } });

        adapt(&mut volume, &class);

        assert_eq!(
            volume["spec"]["csi"],
            json!({ "driver": "rbd", "nodeStageSecretRef": { "name": "node", "namespace": "new" } })
        );
    }
}
