//! Whether ceph-csi at the standby site can mount the volumes of the bundle.
//!
//! A restored volume names a driver, a Ceph cluster and a Secret. The API server accepts any value, so only a pod would
//! notice a mistake. The site's storage classes show which values are valid there. Start reading at [`all`].

use std::collections::BTreeMap;

use k8s_openapi::api::storage::v1::StorageClass;
use kube::Api;
use kube::api::ListParams;
use serde_json::Value;
use understudy_config::CheckResult;

use crate::ReadContext;
use crate::exports::dry_run;
use crate::k8s::call::read;

const NAME: &str = "volumes";

pub(super) async fn all(ctx: &ReadContext) -> Vec<CheckResult> {
    let (Some(client), Some(bundle)) = (&ctx.standby, dry_run::bundle(ctx)) else { return Vec::new() };
    let site = ctx.standby_site();
    let classes: Api<StorageClass> = Api::all(client.clone());
    let classes = match read("list the storage classes", classes.list(&ListParams::default())).await {
        Ok(classes) => classes.items,
        Err(error) => {
            let why = format!("{}: allow it to list storageclasses of storage.k8s.io at {site}", error.with_causes());
            return vec![CheckResult::skipped(why).named(NAME)];
        }
    };
    let faults = bundle.claims.iter().filter_map(|claim| {
        let csi = claim.volume.object.pointer("/spec/csi")?;
        Some(format!(
            "PersistentVolume {}: {}",
            claim.volume.name,
            keeps_lock(csi).or_else(|| fault(csi, &classes, site))?
        ))
    });
    let faults: Vec<String> = faults.collect();
    let found = match faults.is_empty() {
        true => CheckResult::ok("a storage class knows the driver, the Ceph cluster and the Secret of each".into()),
        false => CheckResult::error(faults.join("; ")),
    };
    vec![found.named(NAME)]
}

/// A kernel that never gives its lock away makes every snapshot fail. `mapOptions` is a list, or `krbd:LIST;nbd:LIST`.
fn keeps_lock(csi: &Value) -> Option<String> {
    let options = csi.pointer("/volumeAttributes/mapOptions")?.as_str()?;
    options.split([',', ';', ':']).any(|option| matches!(option.trim(), "exclusive" | "--exclusive")).then(|| {
        "its mapOptions have `exclusive`, so recovery points and mirror snapshots fail while Nexus runs: stop Nexus, and create the \
         volume again without that option"
            .into()
    })
}

/// Why no pod could mount the volume.
fn fault(csi: &Value, classes: &[StorageClass], site: &str) -> Option<String> {
    let text = |pointer: &str| csi.pointer(pointer).and_then(Value::as_str).unwrap_or_default();
    let driver = text("/driver");
    let same_driver: Vec<&StorageClass> = classes.iter().filter(|class| class.provisioner == driver).collect();
    if same_driver.is_empty() {
        let known = listed(classes.iter().map(|class| class.provisioner.as_str()));
        return Some(format!(
            "no storage class at {site} has its driver {driver}, only {known}: correct spec.csi.driver"
        ));
    }
    let cluster = text("/volumeAttributes/clusterID");
    let same_cluster: Vec<_> =
        same_driver.iter().filter(|class| of_class(class, "clusterID") == cluster).copied().collect();
    if !cluster.is_empty() && same_cluster.is_empty() {
        let known = listed(same_driver.iter().map(|class| of_class(class, "clusterID")));
        return Some(format!(
            "no storage class at {site} has its clusterID {cluster}, only {known}: set restore.cluster_id"
        ));
    }
    let secret = (text("/nodeStageSecretRef/namespace"), text("/nodeStageSecretRef/name"));
    let of_stage = |class: &&StorageClass| {
        let part = |part| of_class(class, &format!("csi.storage.k8s.io/node-stage-secret-{part}")).to_owned();
        (part("namespace"), part("name"))
    };
    let known: Vec<(String, String)> = same_cluster.iter().map(of_stage).filter(|(_, name)| !name.is_empty()).collect();
    if known.is_empty() || known.iter().any(|(namespace, name)| (namespace.as_str(), name.as_str()) == secret) {
        return None;
    }
    let known: Vec<String> = known.iter().map(|(namespace, name)| format!("{namespace}/{name}")).collect();
    Some(format!(
        "its nodeStageSecretRef is {}/{}, and the storage classes at {site} use {}: correct it in the bundle",
        secret.0,
        secret.1,
        listed(known.iter().map(String::as_str))
    ))
}

fn of_class<'a>(class: &'a StorageClass, key: &str) -> &'a str {
    class.parameters.as_ref().and_then(|all: &BTreeMap<String, String>| all.get(key)).map_or("", String::as_str)
}

fn listed<'a>(names: impl Iterator<Item = &'a str>) -> String {
    let names: std::collections::BTreeSet<&str> = names.filter(|name| !name.is_empty()).collect();
    if names.is_empty() { "none".into() } else { names.into_iter().collect::<Vec<_>>().join(", ") }
}

#[cfg(test)]
mod tests;
