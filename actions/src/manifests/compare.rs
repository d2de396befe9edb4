//! Compares an existing object with the one of the bundle.
//!
//! In: both objects. Out: the relevant differences, without any secret. Pure. Start reading at [`differences`].

use std::collections::BTreeMap;

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use serde_json::{Value, json};

use crate::k8s::nexus_container::items;
use crate::manifests::ceph_csi::with_class;

/// Attributes that identify the Ceph cluster and the image of a volume.
const IDENTITY: [&str; 3] = ["clusterID", "pool", "imageName"];

/// The annotations of a certificate that cert-manager or OpenShift has issued.
const ISSUED: [&str; 3] = [
    "cert-manager.io/certificate-name",
    "service.beta.openshift.io/inject-cabundle",
    "service.beta.openshift.io/originating-service-name",
];

/// The annotations of controllers that write an object without owning it.
const WRITTEN_BY: [(&str, &str); 3] = [
    ("reconcile.external-secrets.io/data-hash", "external-secrets"),
    ("reflector.v1.k8s.emberstack.com/reflects", "reflector"),
    ("replicator.v1.mittwald.de/replicated-from-version", "kubernetes-replicator"),
];

/// Whether it is a certificate of which each site gets its own.
pub(crate) fn is_issued(object: &Value) -> bool {
    let metadata = &object["metadata"];
    ISSUED.iter().any(|key| metadata["annotations"][key].is_string())
        || metadata["labels"]["config.openshift.io/inject-trusted-cabundle"] == "true"
}

/// What maintains `object`, and would undo a change or a deletion.
pub(crate) fn controller_of(object: &Value) -> Option<String> {
    let metadata = &object["metadata"];
    match items(&metadata["ownerReferences"]).find(|owner| owner["controller"] == true) {
        Some(owner) => Some(format!("{} {}", owner["kind"].as_str()?, owner["name"].as_str()?)),
        None => {
            WRITTEN_BY.iter().find(|(key, _)| metadata["annotations"][key].is_string()).map(|(_, name)| (*name).into())
        }
    }
}

/// How `current` differs from `wanted`; empty = it can be used. The data of an object that a controller maintains is left to it.
pub(crate) fn differences(kind: &str, wanted: &Value, current: &Value) -> Vec<String> {
    let mut found = match kind {
        "PersistentVolume" => of_volumes(wanted, &with_class(current)),
        "PersistentVolumeClaim" => of_claims(wanted, &with_class(current)),
        "Secret" | "ConfigMap" if is_issued(current) || controller_of(current).is_some() => Vec::new(),
        "Secret" | "ConfigMap" => of_data(wanted, current),
        _ => Vec::new(),
    };
    if !current["metadata"]["deletionTimestamp"].is_null() {
        found.push("it is being deleted".into());
    }
    found
}

fn of_volumes(wanted: &Value, current: &Value) -> Vec<String> {
    let (wanted, current) = (&wanted["spec"], &current["spec"]);
    let mut found = of_sources(wanted, current);
    found.extend(of_texts(wanted, current, &["storageClassName"], ""));
    found.extend(of_texts(wanted, current, &["volumeMode"], "Filesystem"));
    let claim = |spec: &Value| {
        let text = |key: &str| spec["claimRef"][key].as_str().unwrap_or_default().to_owned();
        format!("{}/{}", text("namespace"), text("name"))
    };
    if !current["claimRef"].is_null() && claim(current) != claim(wanted) {
        found.push(format!("it is claimed by {}, not by {}", claim(current), claim(wanted)));
    }
    found
}

/// Where the data is. For ceph-csi the relevant attributes are known; for any other kind every setting counts.
fn of_sources(wanted: &Value, current: &Value) -> Vec<String> {
    let (Some(csi), Some(csi_now)) = (wanted.get("csi"), current.get("csi")) else {
        return of_other_sources(wanted, current);
    };
    let mut found = of_texts(csi, csi_now, &["driver", "volumeHandle", "fsType"], "");
    let attributes = (&csi["volumeAttributes"], &csi_now["volumeAttributes"]);
    found.extend(of_texts(attributes.0, attributes.1, &IDENTITY, ""));
    found
}

/// Settings of a PersistentVolume that do not say where the data is.
const NO_PLACE: [&str; 9] = [
    "accessModes",
    "capacity",
    "claimRef",
    "mountOptions",
    "nodeAffinity",
    "persistentVolumeReclaimPolicy",
    "storageClassName",
    "volumeAttributesClassName",
    "volumeMode",
];

fn of_other_sources(wanted: &Value, current: &Value) -> Vec<String> {
    let place = |spec: &Value| {
        let mut fields = spec.as_object().cloned().unwrap_or_default();
        fields.retain(|key, _| !NO_PLACE.contains(&key.as_str()));
        Value::Object(fields)
    };
    let (wanted, current) = (place(wanted), place(current));
    if includes(&current, &wanted) { Vec::new() } else { vec![format!("its source is {current}, not {wanted}")] }
}

/// Whether `whole` contains all of `part`. The server adds defaults, so they need not be equal.
pub(crate) fn includes(whole: &Value, part: &Value) -> bool {
    match (whole, part) {
        (Value::Object(whole), Value::Object(part)) => {
            part.iter().all(|(key, value)| whole.get(key).is_some_and(|now| includes(now, value)))
        }
        (whole, part) => whole == part,
    }
}

fn of_claims(wanted: &Value, current: &Value) -> Vec<String> {
    let (wanted, current) = (&wanted["spec"], &current["spec"]);
    let mut found = of_texts(wanted, current, &["volumeName", "storageClassName"], "");
    found.extend(of_texts(wanted, current, &["volumeMode"], "Filesystem"));
    found
}

/// Names the keys, never the values.
pub(crate) fn of_data(wanted: &Value, current: &Value) -> Vec<String> {
    let (wanted, current) = (data_of(wanted), data_of(current));
    let differ: Vec<_> = wanted.iter().filter(|(key, value)| current.get(*key) != Some(value)).collect();
    differ.into_iter().map(|(key, _)| format!("key {key} has another value")).collect()
}

/// `stringData` is another way to write `data`.
pub(crate) fn data_of(object: &Value) -> BTreeMap<String, Value> {
    let fields = |key: &str| object[key].as_object().cloned().unwrap_or_default();
    let mut data: BTreeMap<_, _> = fields("data").into_iter().chain(fields("binaryData")).collect();
    for (key, text) in fields("stringData") {
        data.insert(key, json!(STANDARD.encode(text.as_str().unwrap_or_default())));
    }
    data
}

fn of_texts(wanted: &Value, current: &Value, keys: &[&str], default: &str) -> Vec<String> {
    let text = |value: &Value, key: &str| value[key].as_str().unwrap_or(default).to_owned();
    let differ = keys.iter().filter(|key| text(wanted, key) != text(current, key));
    differ.map(|key| format!("{key} is {:?}, not {:?}", text(current, key), text(wanted, key))).collect()
}

#[cfg(test)]
mod tests;
