//! Changes an object exported at the active site so that the API server of the standby site accepts it.
//!
//! In: a manifest, and the names that differ at the standby site. Out: the object without the fields that belong to its
//! old API server: uid, resourceVersion, status, owners, finalizers, bind annotations, the old claim. Pure. Start
//! reading at [`clean`].

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use serde_json::{Map, Value, json};
use understudy_config::Restore;

use crate::k8s::object::REVISION;
use crate::manifests::ceph_csi::{handle_for_standby, is_static, with_class};
use crate::manifests::manifest::{Fault, Manifest};

/// Prefixes of annotations that are valid only at the site of the export.
const FOREIGN_ANNOTATIONS: &[&str] = &[
    // Would make a claim without its volume `Lost`, and the binder would ignore it.
    "pv.kubernetes.io/bind-completed",
    "pv.kubernetes.io/bound-by-controller",
    "pv.kubernetes.io/migrated-to",
    "volume.kubernetes.io/selected-node",
    "volume.kubernetes.io/storage-provisioner",
    "volume.beta.kubernetes.io/",
    // csi-addons refuses a claim that names another VolumeReplication than its own.
    "replication.storage.openshift.io/",
    // Repeats the whole object, including a Secret's data.
    "kubectl.kubernetes.io/last-applied-configuration",
    "volumesnapshot.",
    REVISION,
];

/// The object, ready to be applied at the standby site. It keeps its name, its labels and all other annotations.
#[must_use]
pub fn clean(manifest: &Manifest) -> Value {
    let mut object = with_class(&manifest.object);
    if let Some(fields) = object.as_object_mut() {
        fields.remove("status");
        if manifest.kind == "Namespace" {
            fields.remove("spec");
        }
        let metadata = clean_metadata(fields.get("metadata"));
        fields.insert("metadata".into(), metadata);
    }
    let (parent, keys): (&str, &[&str]) = match manifest.kind.as_str() {
        // The source of the content does not exist at this site, and was copied long ago.
        "PersistentVolumeClaim" => ("/spec", &["dataSource", "dataSourceRef"]),
        // Each cluster allocates these itself. Node ports stay, because users may know them.
        "Service" if object["spec"]["clusterIP"] == "None" => ("/spec", &["clusterIPs", "ipFamilies"]),
        "Service" => ("/spec", &["clusterIP", "clusterIPs", "ipFamilies", "healthCheckNodePort"]),
        // The tokens of the old cluster.
        "ServiceAccount" => ("", &["secrets"]),
        _ => ("", &[]),
    };
    keys.iter().for_each(|key| remove(&mut object, parent, key));
    object
}

fn clean_metadata(metadata: Option<&Value>) -> Value {
    let mut kept = Map::new();
    for key in ["name", "namespace", "labels", "annotations"] {
        if let Some(value) = metadata.and_then(|m| m.get(key)).filter(|value| !value.is_null()) {
            kept.insert(key.into(), value.clone());
        }
    }
    if let Some(labels) = kept.get_mut("labels").and_then(Value::as_object_mut) {
        // Set by the server itself.
        labels.remove("kubernetes.io/metadata.name");
    }
    if let Some(annotations) = kept.get_mut("annotations").and_then(Value::as_object_mut) {
        annotations.retain(|key, _| !FOREIGN_ANNOTATIONS.iter().any(|foreign| key.starts_with(foreign)));
    }
    kept.retain(|_, value| value.as_object().is_none_or(|map| !map.is_empty()));
    Value::Object(kept)
}

/// Prepares a cleaned volume for the standby site: it is retained when its claim is deleted, reserved for its claim by
/// name, and uses the names of the standby site.
///
/// A claimRef without uid reserves the volume for that claim only; it binds as fast as a volume without claimRef
/// (measured on 1.36).
///
/// # Errors
/// [`Fault`] if the volume lacks a field that a setting replaces.
pub(crate) fn volume_for_standby(volume: &mut Value, claim: (&str, &str), restore: &Restore) -> Result<(), Fault> {
    let name = volume["metadata"]["name"].as_str().unwrap_or_default().to_owned();
    let (namespace, claim) = claim;
    let spec = &mut volume["spec"];
    spec["persistentVolumeReclaimPolicy"] = json!("Retain");
    spec["claimRef"] =
        json!({ "apiVersion": "v1", "kind": "PersistentVolumeClaim", "namespace": namespace, "name": claim });
    if let Some(class) = &restore.storage_class {
        spec["storageClassName"] = json!(class);
    }
    if let Some(cluster) = &restore.cluster_id {
        set_attribute(spec, &name, "clusterID", ("cluster_id", cluster))?;
    }
    if let Some(pool) = &restore.pool {
        let old = spec.pointer("/csi/volumeAttributes/pool").cloned();
        set_attribute(spec, &name, "pool", ("pool", pool))?;
        // The journal is in the same pool, unless it was configured otherwise.
        let journal = spec.pointer("/csi/volumeAttributes/journalPool").cloned();
        if journal.is_some() && journal == old {
            set_attribute(spec, &name, "journalPool", ("pool", pool))?;
        }
    }
    // The handle of a static volume is the name of its image.
    if (restore.cluster_id.is_some() || restore.pool_id.is_some()) && !is_static(spec) {
        let handle = spec.pointer("/csi/volumeHandle").and_then(Value::as_str).unwrap_or_default();
        let handle = handle_for_standby(handle, restore.cluster_id.as_deref(), restore.pool_id).ok_or_else(|| {
            let message = format!(
                "PersistentVolume {name}: restore.cluster_id and restore.pool_id need a volumeHandle in the format of ceph-csi"
            );
            Fault::new(message, "remove both settings, and write the volumeHandle of the standby site into the manifest")
        })?;
        spec["csi"]["volumeHandle"] = json!(handle);
    }
    Ok(())
}

fn set_attribute(spec: &mut Value, volume: &str, key: &str, (setting, value): (&str, &str)) -> Result<(), Fault> {
    let attribute = spec.pointer_mut(&format!("/csi/volumeAttributes/{key}")).ok_or_else(|| {
        let message = format!(
            "PersistentVolume {volume} has no spec.csi.volumeAttributes.{key} that restore.{setting} could replace"
        );
        Fault::new(message, "add it to the manifest, or remove the setting")
    })?;
    *attribute = json!(value);
    Ok(())
}

/// Fields whose values must be text. The API server's error message may repeat the value.
const TEXTS: [&str; 6] =
    ["/metadata/labels", "/metadata/annotations", "/data", "/stringData", "/binaryData", "/spec/csi/volumeAttributes"];

/// Refuses values of the wrong type that an API server would refuse, such as a label or a password that YAML reads as a
/// number.
///
/// - `is_core`: whether `data` and `spec` are the fields of a Kubernetes kind.
pub(crate) fn check_texts(manifest: &Manifest, object: &Value, is_core: bool) -> Result<(), Fault> {
    let fields = TEXTS.iter().filter(|field| is_core || field.starts_with("/metadata"));
    for (field, values) in fields.filter_map(|field| Some((field, object.pointer(field)?))) {
        let name = field[1..].replace('/', ".");
        let Some(values) = values.as_object() else {
            return Err(Fault::new(format!("{manifest}: {name} is not a map"), "write KEY: VALUE lines below it"));
        };
        let encoded = field == &"/binaryData" || (field == &"/data" && manifest.kind == "Secret");
        for (key, value) in values.iter().filter(|(_, value)| !value.is_null()) {
            let Some(text) = value.as_str() else {
                return Err(Fault::new(format!("{manifest}: {name}.{key} is not text"), "put its value in quotes"));
            };
            if encoded && STANDARD.decode(text.replace(['\r', '\n'], "")).is_err() {
                let message = format!("{manifest}: {name}.{key} is not base64");
                return Err(Fault::new(message, "encode it, or move the plain value to stringData"));
            }
        }
    }
    Ok(())
}

fn remove(object: &mut Value, parent: &str, key: &str) {
    if let Some(parent) = object.pointer_mut(parent).and_then(Value::as_object_mut) {
        parent.remove(key);
    }
}

#[cfg(test)]
mod tests;
