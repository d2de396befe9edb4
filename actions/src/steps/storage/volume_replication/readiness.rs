//! Finds in advance what would prevent csi-addons at the standby site from promoting the pair.
//!
//! In: the settings and the API server of the standby site. Out: the first fault, or warnings about problems that do
//! not prevent a promotion. Only reads. Start reading at [`fitness`].

use k8s_openapi::api::core::v1::PersistentVolumeClaim;
use understudy_config::{Pair, VolumeReplication};

use super::*;

/// Warnings about a csi-addons that would accept the request.
///
/// # Errors
/// The first fault: the promotion would refuse it too.
pub(crate) async fn fitness(
    pair: &Pair,
    settings: &VolumeReplication,
    site: &str,
    client: Option<&kube::Client>,
) -> Result<Vec<String>, String> {
    // A missing client is reported where clients are created.
    let Some(client) = client else { return Ok(Vec::new()) };
    let namespace = pair.namespace.as_deref().unwrap_or_default();
    observe(client, settings, namespace, site).await.map_err(|error| match error {
        StepError::Permanent { what, source: None, .. } => what,
        error => format!("csi-addons at {site}: {}", error.with_causes()),
    })
}

async fn observe(
    client: &kube::Client,
    settings: &VolumeReplication,
    namespace: &str,
    site: &str,
) -> Result<Vec<String>, StepError> {
    let mut warnings = Vec::new();
    match Object::new(client, &classes(), None, &settings.class).get().await {
        Ok(Some(class)) => {
            let is_ceph =
                class.data["spec"]["provisioner"].as_str().is_some_and(|name| name.ends_with("rbd.csi.ceph.com"));
            warnings.extend((is_ceph && settings.rbd.is_none()).then(|| {
                "nothing stops rbd-mirror, and a promotion during a sync can hang or leave older data: add storage.volume_replication.rbd".into()
            }));
        }
        Ok(None) => {
            let what = format!(
                "there is no VolumeReplicationClass {} at {site}: create it as at the other site",
                settings.class
            );
            return Err(StepError::permanent(what));
        }
        Err(error @ StepError::Permanent { .. }) => return Err(error),
        // The daemon may lack the permission to read it, but csi-addons has it.
        Err(error) => warnings.push(error.with_causes()),
    }
    match liveness_of(client, &settings.leases, site).await {
        Liveness::Alive => {}
        Liveness::Silent(why) => return Err(StepError::permanent(why)),
        Liveness::Unknown(why) => warnings.push(format!("it is unknown whether csi-addons runs: {why}")),
    }
    let objects = collection(client, &resource(), Some(namespace));
    let objects = Watched::all(objects, format!("the VolumeReplications of namespace {namespace}")).list().await?.items;
    let objects: Vec<Replication> = objects.into_iter().map(Replication::from).collect();
    let claims: Api<PersistentVolumeClaim> = Api::namespaced(client.clone(), namespace);
    for volume in &settings.volumes {
        let is_other =
            |object: &&Replication| object.claim() == Some(&volume.claim) && object.name() != volume.object();
        if let Some(other) = objects.iter().find(is_other) {
            return Err(StepError::permanent(second(&volume.claim, other.name(), volume.object(), site)));
        }
        // Before the failover the claim may not exist.
        let claim = get(&claims, "PersistentVolumeClaim", &volume.claim).await?;
        if let Some(why) = claim.and_then(|claim| owned_by_another(&claim, volume.object(), site)) {
            return Err(StepError::permanent(why));
        }
        let ours = objects.iter().find(|object| object.name() == volume.object());
        if let Some(ours) = ours.filter(|ours| ours.is_auto_resync()) {
            warnings.push(format!("VolumeReplication {} at {site} has {AUTO_RESYNC}", ours.name()));
        }
    }
    Ok(warnings)
}

#[cfg(test)]
mod tests;
