//! Follows the claims of Nexus at a site to their volumes and images (X9). Only reads. Start reading at [`volume_state`].

use kube::api::DynamicObject;
use serde_json::{Value, json};
use understudy_clients::rbd::pool_of;
use understudy_core::{ImageMark, ImageName, VolumeState, Writes};

use crate::k8s::object::Object;
use crate::manifests::bundle::{Bundle, Claim};
use crate::manifests::ceph_csi::image_of;
use crate::rbd::marks;
use crate::{ReadContext, Site, StepError};

/// An object that exists, as it was read.
pub(crate) type ExistingObject = Option<(Object, DynamicObject)>;

pub(crate) async fn find(at: Object) -> Result<ExistingObject, StepError> {
    Ok(at.get().await?.map(|found| (at, found)))
}

/// A claim and its volume, as far as they exist.
pub(crate) async fn with_volume(
    client: &kube::Client,
    namespace: &str,
    claim: &str,
) -> Result<(ExistingObject, ExistingObject), StepError> {
    let claim = find(Object::core(client, namespace, "PersistentVolumeClaim", claim)).await?;
    let volume = match claim.as_ref().and_then(|(_, claim)| claim.data["spec"]["volumeName"].as_str()) {
        Some(name) => find(Object::volume(client, name)).await?,
        None => None,
    };
    Ok((claim, volume))
}

fn only_claim(bundle: &Bundle) -> Result<&Claim, StepError> {
    match &bundle.claims[..] {
        [claim] => Ok(claim),
        _ => Err(StepError::permanent(
            "only a pair with one volume gets a new copy by itself: see docs/on-call.md, \"Copying an image again\"",
        )),
    }
}

/// The claim of Nexus at a site and its volume, as far as they exist.
pub(crate) async fn claim_and_volume(
    client: &kube::Client,
    bundle: &Bundle,
) -> Result<(ExistingObject, ExistingObject), StepError> {
    with_volume(client, &bundle.namespace, &only_claim(bundle)?.claim.name).await
}

/// The image of Nexus at a site, in the pool of `images`; `None` if it has no volume there.
pub(crate) async fn image_at(
    images: &[ImageName],
    client: &kube::Client,
    bundle: &Bundle,
) -> Result<Option<ImageName>, StepError> {
    let (_, Some((at, volume))) = claim_and_volume(client, bundle).await? else { return Ok(None) };
    let image = image_behind(&json!(volume), images);
    image.map(Some).ok_or_else(|| StepError::permanent(format!("{at} names no image of Ceph")))
}

/// The images that the settings name for the pair.
pub(crate) fn images_of(ctx: &ReadContext) -> Vec<ImageName> {
    ctx.pair.storage.rbd().iter().flat_map(|rbd| &rbd.images).map(|image| image.as_str().into()).collect()
}

/// The image behind `volume`. A volume names no namespace of Ceph, so that is taken from the pair's `images`.
pub(crate) fn image_behind(volume: &Value, images: &[ImageName]) -> Option<ImageName> {
    let name = image_of(volume)?;
    let pool = volume.pointer("/spec/csi/volumeAttributes/pool").and_then(Value::as_str);
    let mut in_pool =
        images.iter().filter(|image| pool.is_none_or(|pool| image.as_str().split('/').next() == Some(pool)));
    let is_it = |image: &&ImageName| image.as_str().rsplit('/').next() == Some(&name);
    let neighbour = in_pool.clone().find(is_it).or_else(|| in_pool.next());
    Some(format!("{}/{name}", neighbour.map(pool_of).or(pool).unwrap_or("rbd")).into())
}

/// Where the claims of Nexus lead at `site`. A clone counts as another image here. Without the `rbd` of the site, no mark is read.
pub(crate) async fn volume_state(site: &Site<'_>) -> Result<VolumeState, StepError> {
    let ctx = site.ctx;
    let client = site.kube()?;
    let bundle = ctx.bundle()?;
    let images = images_of(ctx);
    let is_mirrored = |volume: &Value| image_behind(volume, &images).is_some_and(|image| images.contains(&image));
    for exported in bundle.claims.iter().filter(|claim| bundle.claims.len() == 1 || is_mirrored(&claim.volume.object)) {
        let (_, Some((_, volume))) = with_volume(client, &bundle.namespace, &exported.claim.name).await? else {
            return Ok(VolumeState::Absent);
        };
        let volume = json!(volume);
        if !is_mirrored(&volume) {
            return Ok(VolumeState::Other { image: image_behind(&volume, &images) });
        }
    }
    // Only a return from a clone and a restore overwrite an image.
    if let (Ok(cli), [image], true) = (site.rbd(), &images[..], ctx.uses_clone())
        && marks::read(&cli, image).await? == Some(ImageMark::Overwriting)
    {
        return Ok(VolumeState::Overwritten { image: image.clone() });
    }
    Ok(VolumeState::Mirrored)
}

/// Which volume Nexus at the active site uses. Its claim is not enough: Nexus may run on another one.
pub(crate) async fn at_active_site(ctx: &ReadContext) -> Result<VolumeState, StepError> {
    let client = ctx.primary()?;
    let bundle = ctx.bundle()?;
    let state = volume_state(&ctx.remote()).await?;
    if state.is_unprotected() {
        return Ok(state);
    }
    // The pods are read first. A Nexus that answers afterwards had its pod by then.
    let has_pod = !bundle.read_pods(client).await?.nexus.is_empty();
    if !has_pod && ctx.remote().writes().await == Writes::Accepted {
        return Ok(VolumeState::Other { image: None });
    }
    Ok(state)
}

/// Refuses if a snapshot of the pair's images would not hold the data of Nexus at `site`.
pub(crate) fn refuse_unprotected(site: &str, state: &VolumeState) -> Result<(), StepError> {
    match state {
        VolumeState::Overwritten { image } => Err(marks::overwritten(image, site)),
        VolumeState::Other { .. } => Err(StepError::permanent(format!(
            "Nexus at {site} does not use the mirrored image: see docs/on-call.md, \"The claim leads to another image\""
        ))),
        VolumeState::Unknown | VolumeState::Absent | VolumeState::Mirrored | VolumeState::Clone(_) => Ok(()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_image_of_the_same_name_in_another_pool_is_another_image() {
        let images = ["fast/team/a".into(), "slow/b".into()];
        let table = [
            (json!({ "pool": "fast", "imageName": "a" }), "fast/team/a"),
            (json!({ "imageName": "b" }), "slow/b"),
            (json!({ "pool": "fast", "imageName": "new" }), "fast/team/new"),
            (json!({ "pool": "other", "imageName": "a" }), "other/a"),
        ];
        for (attributes, expected) in table {
            let volume = json!({ "spec": { "csi": { "volumeAttributes": attributes } } });

            assert_eq!(image_behind(&volume, &images), Some(expected.into()));
        }
    }
}
