//! Checks the kind of volume that Nexus has, and the kind that a clone would get.
//!
//! An encrypted volume cannot be cloned, and a static one can only be mounted. Start reading at [`all`].

use understudy_config::CheckResult;

use crate::clones::{self, provision};
use crate::k8s::object::Object;
use crate::manifests::bundle::{Bundle, Claim};
use crate::manifests::ceph_csi::{image_of, is_encrypted, is_static};
use crate::steps::on_clone::clone::{cloneable, static_because};
use crate::{ReadContext, StepError};

pub(super) async fn all(ctx: &ReadContext) -> Vec<CheckResult> {
    let (Some(client), Ok(bundle)) = (&ctx.standby, ctx.bundle()) else { return Vec::new() };
    let mut results = Vec::new();
    if ctx.uses_clone() {
        let found = of_clone(ctx, &bundle).await.unwrap_or_else(|error| CheckResult::error(error.with_causes()));
        results.push(found.named("clone"));
    } else {
        results.extend(bundle.claims.iter().filter_map(|claim| encrypted(ctx, claim)));
    }
    let sites = ctx.primary.iter().map(|client| (client, ctx.active_site())).chain([(client, ctx.standby_site())]);
    for (client, site) in sites.collect::<Vec<_>>() {
        results.extend(left_static(client, site, &bundle).await);
    }
    results
}

async fn of_clone(ctx: &ReadContext, bundle: &Bundle) -> Result<CheckResult, StepError> {
    let claim = cloneable(bundle)?;
    let source = ctx.pair.storage.rbd().and_then(|rbd| rbd.images.first());
    let source = &source.ok_or_else(|| StepError::permanent("there is no image to clone"))?.as_str().into();
    Ok(match provision::obstacle(ctx, &clones::cli(ctx)?, claim, source).await? {
        None => {
            CheckResult::ok("its volume comes from the provisioner; only a drill proves that the driver works".into())
        }
        Some(why) => CheckResult::warning(static_because(ctx, &why)),
    })
}

/// ceph-csi stores or salts the passphrase of a volume by its handle, unless all volumes share one.
///
/// # Source
/// ceph-csi, `internal/kms/secretskms.go` and `internal/rbd/encryption.go`.
fn encrypted(ctx: &ReadContext, Claim { volume, .. }: &Claim) -> Option<CheckResult> {
    if !is_encrypted(&volume.object) {
        return None;
    }
    let name = &volume.name;
    let site = ctx.standby_site();
    let has_own_passphrase = volume.object.pointer("/spec/csi/volumeAttributes/encryptionKMSID").is_some();
    let has_new_handle = ctx.pair.restore.as_ref().is_some_and(|to| to.cluster_id.is_some() || to.pool_id.is_some());
    let found = if has_own_passphrase && has_new_handle {
        CheckResult::error(format!(
            "the passphrase of PersistentVolume {name} belongs to its volumeHandle, which restore.cluster_id and restore.pool_id \
             change: remove both, and map the ids in the configuration of ceph-csi at {site} instead"
        ))
    } else {
        CheckResult::warning(format!(
            "PersistentVolume {name} is encrypted, and whether ceph-csi at {site} has its passphrase cannot be checked: give it the \
             same key management, and try a switchover"
        ))
    };
    Some(found.named("encryption"))
}

/// A warning if Nexus at `site` has a static volume that a takeover has made.
async fn left_static(client: &kube::Client, site: &str, bundle: &Bundle) -> Option<CheckResult> {
    let claim = &bundle.claims.first()?.claim;
    let claim = Object::core(client, &bundle.namespace, &claim.kind, &claim.name).get().await.ok()??;
    let at = Object::volume(client, claim.data["spec"]["volumeName"].as_str()?);
    let volume = at.get().await.ok()??.data;
    let is_ours = is_static(&volume["spec"]) && image_of(&volume)?.starts_with("understudy-");
    let warning = format!(
        "{at} at {site} is static: it cannot be expanded, snapshotted or replicated by csi-addons. The next move on a clone gives \
         Nexus an ordinary volume: `understudy stay` at {site} if that is not done yet, then `reprotect`, `switchover` and `stay` at \
         the other site"
    );
    is_ours.then(|| CheckResult::warning(warning).named("static volume"))
}
