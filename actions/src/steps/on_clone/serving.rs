//! Finds the clone that serves users through its claim. The journal may not know it: it may be new, or end with an
//! abandoned run.

use serde_json::json;
use understudy_clients::nexus::Writable;
use understudy_clients::rbd::pool_of;
use understudy_core::{ImageName, Step};

use super::provision::Provisioned;
use super::{CloneRef, cli, isolation};
use crate::k8s::object::run_of;
use crate::manifests::ceph_csi::image_of;
use crate::nexus::api_of;
use crate::nexus::read_only::FROZEN;
use crate::steps::reprotect::claim_and_volume;
use crate::{Context, ReadContext, StepError};

/// The clone that the claim of Nexus at this site is bound to.
///
/// # Errors
/// [`StepError::Permanent`] if there is none, or nothing shows that it is the one that serves users.
pub(crate) async fn find(ctx: &Context) -> Result<CloneRef, StepError> {
    let clone = by_claim(ctx, &ctx.input.images).await?;
    let is_known = CloneRef::noted(ctx).is_some_and(|noted| noted.image == clone.image)
        || ctx.noted_by(Step::HandOver, FROZEN).is_some();
    if !is_known {
        confirm_writable(ctx).await?;
    }
    Ok(clone)
}

/// Like [`find`], without evidence that the clone's data is current. It is in the pool of `images`.
pub(crate) async fn by_claim(ctx: &ReadContext, images: &[ImageName]) -> Result<CloneRef, StepError> {
    let (client, bundle, here) = (ctx.standby()?, ctx.bundle()?, ctx.standby_site());
    let refusal = |why: &str| StepError::permanent(format!("the service does not run on a clone at {here}: {why}"));
    let (Some((_, claim)), Some((at, volume))) = claim_and_volume(client, &bundle).await? else {
        return Err(refusal("Nexus has no volume there"));
    };
    let (run, volume) = (run_of(&claim).ok_or_else(|| refusal("understudy did not make its claim"))?, json!(volume));
    let name = image_of(&volume).ok_or_else(|| refusal("its volume names no image of Ceph"))?;
    let image: ImageName = format!("{}/{name}", images.first().map_or("rbd", pool_of)).into();
    let info = cli(ctx)?.info(&image).await?;
    if !info.is_clone || info.mirroring.is_some() {
        return Err(refusal(&format!("{image} is an ordinary image")));
    }
    let csi = volume["spec"]["csi"].clone();
    let mut clone = CloneRef::named(ctx, run);
    if csi["volumeAttributes"]["staticVolume"] == "true" {
        clone.name = name;
    } else {
        clone.provisioned = Some(Provisioned { name: at.name, csi, image: image.clone(), size: info.size });
    }
    clone.image = Some(image);
    let [policy, _] = isolation::policies(client, &bundle, &clone);
    if policy.get().await?.is_some() {
        return Err(refusal(&format!("run {run} has prepared one, which is still isolated and has never served")));
    }
    Ok(clone)
}

/// The clone of a return that has succeeded is left read-only or stopped, and its data is old.
pub(crate) async fn confirm_writable(ctx: &ReadContext) -> Result<(), StepError> {
    let here = ctx.standby_site();
    let nexus = ctx.nexus()?;
    if !matches!(api_of(&nexus.standby, nexus).await?.writable().await, Ok(Writable::Yes)) {
        return Err(StepError::permanent(format!(
            "Nexus on the clone at {here} takes no writes, so the service may have returned already. If it has not, start that Nexus or end \
             its read-only mode"
        )));
    }
    Ok(())
}
