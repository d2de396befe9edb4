//! The VolumeReplications that a site has for a pair, whatever its settings say. Start reading at [`of_claims`].

use kube::Api;
use kube::api::{DynamicObject, ListParams};
use serde_json::json;
use understudy_config::VolumeReplication;

use crate::k8s::call::send_once;
use crate::k8s::object::{collection, marks};
use crate::k8s::replication::{Replication, resource};
use crate::{Context, Site, StepError};

/// The VolumeReplications of the pair's claims.
pub(crate) async fn of_claims(site: &Site<'_>) -> Result<Vec<Replication>, StepError> {
    let all = match send_once(api(site)?.list(&ListParams::default())).await {
        Ok(all) => all.items,
        // csi-addons is not installed.
        Err(fault) if fault.code() == Some(404) => Vec::new(),
        Err(fault) => {
            return Err(fault.of_read(format!("failed to list the VolumeReplications at {}", site.name())));
        }
    };
    let claims = site.ctx.bundle()?.claims;
    let is_ours = |object: &Replication| claims.iter().any(|of| object.claim() == Some(&of.claim.name));
    Ok(all.into_iter().map(Replication::from).filter(is_ours).collect())
}

/// The API of the VolumeReplications in the pair's namespace.
pub(crate) fn api(site: &Site<'_>) -> Result<Api<DynamicObject>, StepError> {
    Ok(collection(site.kube()?, &resource(), Some(&site.ctx.bundle()?.namespace)))
}

/// A new object that asks for the volume of `claim` to be primary.
pub(crate) fn primary(ctx: &Context, settings: &VolumeReplication, claim: &str, name: &str) -> DynamicObject {
    let mut object = DynamicObject::new(name, &resource());
    object.metadata.namespace.clone_from(&ctx.pair.namespace);
    object.metadata.annotations = Some(marks(ctx));
    let mut spec = json!({
        "volumeReplicationClass": settings.class,
        "replicationState": "primary",
        "autoResync": false,
        "dataSource": { "apiGroup": "", "kind": "PersistentVolumeClaim", "name": claim },
    });
    let volume = settings.volumes.iter().find(|volume| volume.claim == claim);
    if let Some(handle) = volume.and_then(|volume| volume.replication_handle.as_ref()).filter(|text| !text.is_empty()) {
        spec["replicationHandle"] = json!(handle);
    }
    object.data(json!({ "spec": spec }))
}
