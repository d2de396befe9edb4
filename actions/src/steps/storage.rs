//! The interface between the plan and a kind of storage.
//!
//! Each kind of storage implements these steps of the plan, by these rules:
//!
//! - [`promote()`] comes after fence, quiesce and the second recheck, and after PV and PVC are Bound, if the plan has
//!   them. A driver that promotes by an object beside the PVC, and uses force as soon as that object exists, must write
//!   it in this step and nowhere else.
//! - [`promote()`] is done when every volume is reported as primary at the standby site, and it is never repeated
//!   automatically.
//! - [`consistency_point()`], [`quiesce()`], [`undo_point()`] and [`mirror_back()`] are in the plan if the policy says
//!   that the storage is mirrored. [`mirror_back()`] also runs when a run is cancelled before the promotion.
//!
//! `rbd` implements all of them. `volume_replication` does the same except for the promotion, which writes an object.
//! Without `rbd`, it and `hooks` implement the promotion, and the consistency point by an age: how the replication is stopped
//! and started is unknown, so the plan omits the other steps. A new kind is a variant of
//! [`understudy_config::Storage`], and does not compile until it implements every step.

mod age;
pub(crate) mod consistency_point;
pub(crate) mod hooks;
pub(crate) mod last_sync;
pub(crate) mod mirror_back;
mod object_map;
pub(crate) mod promote;
pub(crate) mod quiesce;
pub(crate) mod undo_point;
pub(crate) mod volume_replication;

use understudy_clients::rbd::ENOENT;
use understudy_clients::rbd_output::Pool;
use understudy_config::{CheckResult, Pair, Rbd, Storage};
use understudy_core::ImageName;

use crate::manifests::bundle::{Bundle, Item};
use crate::manifests::ceph_csi::Handle;
use crate::rbd::held;
use crate::{Context, ReadContext, StepDone, StepError};

pub use self::age::copy_age;
pub use self::volume_replication::handles::check as check_replication_handles;

/// Checks the storage of the standby site. Only reads, and does not contact the active site.
///
/// Returns the first error, or else the warnings: problems that do not prevent a promotion but should be fixed.
pub async fn check(ctx: &ReadContext) -> Vec<CheckResult> {
    let results = match fitness(&ctx.pair, ctx.standby_site(), ctx.standby.as_ref()).await {
        Ok(warnings) => warnings.into_iter().map(CheckResult::warning).collect(),
        Err(fault) => vec![CheckResult::error(fault)],
    };
    results.into_iter().map(|result| result.named("storage")).collect()
}

async fn fitness(pair: &Pair, site: &str, standby: Option<&kube::Client>) -> Result<Vec<String>, String> {
    let mut warnings = images(pair, site).await?;
    match &pair.storage {
        Storage::VolumeReplication(settings) => {
            warnings.extend(volume_replication::readiness::fitness(pair, settings, site, standby).await?);
        }
        // Status hooks run only for the promotion: they may be slow or expensive.
        Storage::Rbd(_) | Storage::Hooks(_) | Storage::None => {}
    }
    Ok(warnings)
}

/// Checks the images alone.
pub(crate) async fn images(pair: &Pair, site: &str) -> Result<Vec<String>, String> {
    match pair.storage.rbd() {
        Some(settings) => Ok(in_other_pools(pair, settings, site, &check_images(pair, settings, site).await?)),
        None => Ok(Vec::new()),
    }
}

/// The pools of the standby site.
async fn check_images(pair: &Pair, settings: &Rbd, site: &str) -> Result<Vec<Pool>, String> {
    let cli = crate::Site::local_rbd(settings);
    for image in &settings.images {
        let image = &ImageName::from(image.as_str());
        let Err(error) = cli.info(image).await else { continue };
        let is_missing = error.code() == Some(ENOENT);
        // A failover can use held points, and the missing copy has an alert of its own.
        if is_missing && pair.takes_points() && held::is_only_held(&cli, image).await.unwrap_or(false) {
            continue;
        }
        let fault = format!("image {image} at {site}: {}", StepError::from(error).with_causes());
        return Err(if is_missing {
            format!("{fault}. If it is not mirrored yet, run `understudy reprotect`")
        } else {
            fault
        });
    }
    // A full pool answers every read, but hangs at the first write of a failover.
    let pools =
        cli.pools().await.map_err(|error| format!("the pools at {site}: {}", StepError::from(error).with_causes()))?;
    match pools.iter().find(|pool| pool.is_full && settings.images.iter().any(|image| lies_in(image, pool))) {
        Some(Pool { name, .. }) => {
            Err(format!("pool {name} at {site} is full, every write to it hangs: make room, or raise its quota"))
        }
        None => Ok(pools),
    }
}

fn lies_in(image: &str, pool: &Pool) -> bool {
    image.split('/').next() == Some(&pool.name)
}

/// Volumes whose handle names another pool than that of their image. Unless ceph-csi maps one to the other, no pod can
/// mount them, which would only show after the promotion.
fn in_other_pools(pair: &Pair, settings: &Rbd, site: &str, pools: &[Pool]) -> Vec<String> {
    // The readiness check reports the faults of a bundle.
    let Ok(bundle) = Bundle::of(pair) else { return Vec::new() };
    let other = |volume: &Item| {
        let handle = Handle::read(volume.object.pointer("/spec/csi/volumeHandle")?.as_str()?)?;
        let image = settings.images.iter().find(|image| image.ends_with(handle.uuid))?;
        let pool = pools.iter().find(|pool| lies_in(image, pool))?;
        let id = pool.id.filter(|id| *id != handle.pool_id)?;
        let volume = &volume.name;
        let pool = &pool.name;
        let wrong = handle.pool_id;
        Some(format!(
            "PersistentVolume {volume} names pool {wrong}, and pool {pool} at {site} has number {id}: set restore.pool_id, unless ceph-csi at {site} maps it"
        ))
    };
    bundle.claims.iter().filter_map(|claim| other(&claim.volume)).collect()
}

/// Reads what a promotion would keep.
///
/// # Errors
/// [`StepError`] if this cannot be read.
pub async fn consistency_point(ctx: &Context) -> Result<StepDone, StepError> {
    match ctx.pair.storage.copy_age() {
        Some(source) => age::consistency_point(ctx, source).await,
        None => consistency_point::run(ctx, mirrored(ctx)?).await,
    }
}

/// Stops the replication from using the volumes.
///
/// # Errors
/// [`StepError`] if something still has them open.
pub async fn quiesce(ctx: &Context) -> Result<StepDone, StepError> {
    quiesce::run(ctx, mirrored(ctx)?).await
}

/// Makes the standby site primary.
///
/// # Errors
/// [`StepError`] unless every volume is certainly primary there.
pub async fn promote(ctx: &Context) -> Result<StepDone, StepError> {
    let promoted = match &ctx.pair.storage {
        Storage::Rbd(settings) => promote::run(ctx, settings).await?,
        Storage::VolumeReplication(settings) => volume_replication::run(ctx, settings).await?,
        Storage::Hooks(hooks) => hooks::promote(ctx, hooks).await?,
        Storage::None => return Err(no_storage(ctx)),
    };
    match ctx.pair.storage.rbd() {
        Some(settings) => object_map::reset_after(promoted, ctx, settings).await,
        None => Ok(promoted),
    }
}

/// Takes a snapshot of the promoted volumes in their current state.
///
/// # Errors
/// [`StepError`] if that fails.
pub async fn undo_point(ctx: &Context) -> Result<StepDone, StepError> {
    undo_point::run(ctx, mirrored(ctx)?).await
}

/// Restores the replication to its state before [`quiesce()`].
///
/// # Errors
/// [`StepError`] if it cannot be restored now.
pub async fn mirror_back(ctx: &Context) -> Result<StepDone, StepError> {
    if let Storage::VolumeReplication(settings) = &ctx.pair.storage {
        volume_replication::refuse_pending_promotion(ctx, settings).await?;
    }
    mirror_back::run(ctx, mirrored(ctx)?).await
}

fn no_storage(ctx: &Context) -> StepError {
    StepError::permanent(format!("{} has no storage, and so no step {}", ctx.pair.name, ctx.input.step))
}

fn mirrored(ctx: &Context) -> Result<&Rbd, StepError> {
    ctx.pair.storage.rbd().ok_or_else(|| {
        StepError::permanent(format!(
            "storage without rbd has no step {}: the settings changed while the run was in progress",
            ctx.input.step
        ))
    })
}

#[cfg(test)]
mod tests {
    use understudy_core::Step;

    use super::*;
    use crate::testing::yaml;
    use crate::testing_rbd::Site;

    fn pair(site: &Site) -> Pair {
        let mut pair = (*site.context(Step::Promote).pair).clone();
        pair.storage = Storage::Rbd(site.settings(""));
        pair
    }

    #[tokio::test]
    async fn storage_that_answers_for_every_image_is_fit() {
        let site = Site::with(&["rbd/data", "rbd/db"]);

        assert_eq!(fitness(&pair(&site), "sh", None).await, Ok(vec![]));
        assert_eq!(site.calls("rbd info").len(), 2);
    }

    #[tokio::test]
    async fn a_full_pool_is_an_error_if_it_holds_an_image_of_the_pair() {
        let site = Site::with(&["rbd/data"]);
        let full = |pool: &str| format!(r#"[{{"pool_name":"{pool}","flags_names":"hashpspool,full,full_quota"}}]"#);

        site.write("pools", &full("archive"));
        assert_eq!(fitness(&pair(&site), "sh", None).await, Ok(vec![]));

        site.write("pools", &full("rbd"));
        let fault = fitness(&pair(&site), "sh", None).await.expect_err("nothing can be written");
        assert!(fault.starts_with("pool rbd at sh is full"), "{fault}");
    }

    #[tokio::test]
    async fn a_volume_that_names_another_pool_of_the_standby_is_reported_with_the_remedy() {
        let site = Site::with(&["rbd/csi-vol-459e6f28"]);
        let bundle = tempfile::tempdir().unwrap();
        let of_claim = "metadata: { name: data, namespace: nexus-dr }, spec: { volumeName: pv-1, accessModes: [ReadWriteOnce], \
                        resources: { requests: { storage: 1Gi } } }";
        let of_volume = "metadata: { name: pv-1 }, spec: { capacity: { storage: 1Gi }, accessModes: [ReadWriteOnce], csi: \
                         { driver: rbd.csi.ceph.com, volumeHandle: 0001-0009-rook-ceph-0000000000000002-459e6f28 } }";
        let both = format!(
            "{{ apiVersion: v1, kind: PersistentVolumeClaim, {of_claim} }}\n---\n{{ apiVersion: v1, kind: PersistentVolume, {of_volume} }}\n"
        );
        std::fs::write(bundle.path().join("data.yaml"), both).unwrap();
        let mut pair = pair(&site);
        pair.namespace = Some("nexus-dr".into());
        let with = |more: &str| format!("{{ bundle: {}{more} }}", bundle.path().display());
        pair.restore = Some(yaml(&with("")));

        site.write("pools", r#"[{"pool_name":"rbd","pool_id":7,"flags_names":"hashpspool"}]"#);
        let told = "PersistentVolume pv-1 names pool 2, and pool rbd at sh has number 7: set restore.pool_id, unless ceph-csi at sh maps it";
        assert_eq!(fitness(&pair, "sh", None).await, Ok(vec![told.into()]));

        pair.restore = Some(yaml(&with(", pool_id: 7")));
        assert_eq!(fitness(&pair, "sh", None).await, Ok(vec![]));
    }

    #[tokio::test]
    async fn an_unreadable_image_is_named_with_the_cause() {
        let site = Site::with(&["rbd/data"]);
        site.break_call("info", "exit 2");

        let fault = fitness(&pair(&site), "sh", None).await.expect_err("it is not fit");

        assert!(fault.starts_with("image rbd/data at sh: ") && fault.contains("no such pool or image"), "{fault}");
        assert!(fault.ends_with("run `understudy reprotect`"), "{fault}");
    }
}
