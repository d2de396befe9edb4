//! What Helm stores about a release, and which fields of an object it must own. Pure. Start reading at `contents`.
//!
//! # Source
//! Helm 3 and 4: `pkg/storage/driver/secrets.go` and `util.go` for the record, `pkg/action/validate.go` for the annotation.

use std::io::Read as _;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use flate2::read::GzDecoder;
use kube::ResourceExt as _;
use kube::api::DynamicObject;
use serde::Deserialize;
use serde_json::{Value, json};

use crate::k8s::call::OURS;
use crate::k8s::change::FIELD_MANAGER;
use crate::manifests::manifest::Manifest;

/// The field manager of Helm. Helm 4 applies on the server, and fails where it would change a field of another manager.
pub(crate) const MANAGER: &str = "helm";
const RELEASE: &str = "meta.helm.sh/release-name";
/// A record has at most 1 MiB while it is compressed.
const MAX_RECORD_BYTES: u64 = 32 << 20;

/// The name of the release that `object` is part of.
#[must_use]
pub fn release_of(object: &Value) -> Option<&str> {
    object["metadata"]["annotations"][RELEASE].as_str()
}

/// Whether we have given up the fields of an object of a release.
pub(crate) fn is_left_to_helm(object: &DynamicObject) -> bool {
    let mut ours = object.managed_fields().iter().filter(|fields| fields.manager.as_deref() == Some(FIELD_MANAGER));
    ours.all(|fields| json!(fields.fields_v1)["f:metadata"]["f:annotations"][format!("f:{RELEASE}")].is_null())
}

/// Whether `helm uninstall` would leave it.
pub(crate) fn is_kept(object: &Value) -> bool {
    object["metadata"]["annotations"]["helm.sh/resource-policy"] == "keep"
}

/// Whether it is the Secret with one revision of a release.
pub(crate) fn is_record(object: &Value) -> bool {
    object["type"] == "helm.sh/release.v1"
}

/// The label selector of the records of a release.
pub(crate) fn records_of(release: &str) -> String {
    format!("owner=helm,name={release}")
}

/// The revision of a record.
#[must_use]
pub fn revision(record: &Manifest) -> Option<u64> {
    record.text("/metadata/labels/version")?.parse().ok()
}

/// The record that `helm upgrade` starts from: the newest that is deployed, or else the newest that has failed.
pub(crate) fn current(records: Vec<Manifest>) -> Option<Manifest> {
    let has = |record: &Manifest, status: &str| record.text("/metadata/labels/status") == Some(status);
    let ended = records.into_iter().filter(|record| has(record, "deployed") || has(record, "failed"));
    ended.max_by_key(|record| (has(record, "deployed"), revision(record)))
}

/// The objects of a release as its chart has rendered them, without hooks. `None` if the record cannot be read.
pub(crate) fn contents(record: &Manifest) -> Option<Vec<Manifest>> {
    #[derive(Deserialize)]
    struct Release {
        #[serde(default)]
        manifest: String,
    }
    // Kubernetes encodes once more what Helm has encoded.
    let packed = STANDARD.decode(STANDARD.decode(record.text("/data/release")?).ok()?).ok()?;
    let mut text = Vec::new();
    GzDecoder::new(&packed[..]).take(MAX_RECORD_BYTES).read_to_end(&mut text).ok()?;
    let release: Release = serde_json::from_slice(&text).ok()?;
    Some(release.manifest.split("\n---").filter_map(document).collect())
}

/// `None` for one without an object.
fn document(text: &str) -> Option<Manifest> {
    // Helm accepts a chart that writes a label twice.
    let options = serde_saphyr::options! { duplicate_keys: serde_saphyr::DuplicateKeyPolicy::LastWins };
    let object: Value = serde_saphyr::from_str_with_options(text, options).ok()?;
    let field = |pointer: &str| Some(object.pointer(pointer)?.as_str()?.to_owned());
    let (api_version, kind, name) = (field("/apiVersion")?, field("/kind")?, field("/metadata/name")?);
    Some(Manifest { file: String::new(), api_version, kind, name, object })
}

/// The fields of one object, by who is to own them.
pub(crate) struct Shares {
    pub(crate) helm: Value,
    pub(crate) ours: Value,
}

/// Helm removes a field of its own that the chart does not render. So our annotations stay ours, and so does all of a claim that cannot
/// be changed, such as the name of its volume.
pub(crate) fn shares(object: &Value) -> Shares {
    let mut helm = object.clone();
    let mut ours = json!({
        "apiVersion": object["apiVersion"], "kind": object["kind"], "metadata": { "name": object["metadata"]["name"] },
    });
    if let Some(annotations) = helm["metadata"]["annotations"].as_object_mut() {
        let own = annotations.iter().filter(|(key, _)| key.starts_with(OURS));
        ours["metadata"]["annotations"] = own.map(|(key, value)| (key.clone(), value.clone())).collect();
        annotations.retain(|key, _| !key.starts_with(OURS));
    }
    if object["kind"] == "PersistentVolumeClaim" {
        ours["spec"] = helm["spec"].take();
        helm["spec"] = json!({ "resources": ours["spec"].as_object_mut().and_then(|spec| spec.remove("resources")) });
    }
    Shares { helm, ours }
}
