//! Deletes Nexus on the clone, the clone, and everything that was created for it.
//!
//! Only objects that are annotated with the clone's run are deleted. Other objects and the namespace stay. Whether users
//! have had the clone is read from the site, and never taken from the journal (X9). Start reading at [`remove`].

use std::collections::BTreeSet;
use std::time::Duration;

use k8s_openapi::api::storage::v1::VolumeAttachment;
use kube::{Api, ResourceExt};
use serde_json::json;
use understudy_clients::rbd::pool_of;
use understudy_core::{CloneState, CloneUsage, ImageMark, ImageName, Step};

use super::objects::{delete, delete_and_wait, delete_claim};
use super::{CloneRef, cli, isolation, provision, serving};
use crate::context::poller::Poller;
use crate::k8s::call::is_forbidden;
use crate::k8s::object::{Object, run_of};
use crate::k8s::replication::OWNER;
use crate::k8s::watch::Watched;
use crate::manifests::bundle::{Bundle, Claim, Item};
use crate::rbd::images::exists;
use crate::rbd::marks;
use crate::rbd::trash::{self, KEPT_DAYS, Keep};
use crate::route::current;
use crate::workload::uninstall::Removed;
use crate::workload::{changed, stop};
use crate::{Context, ReadContext, StepError};

/// The pod is stopped within seconds, and its volume is released half a minute after that at the latest.
pub(crate) const WITHIN: Duration = Duration::from_secs(150);

/// A volume is detached seconds after its pod is gone. An outage may be waiting for this step.
const DETACHED_WITHIN: Duration = Duration::from_secs(30);

/// The provisioner deletes a volume within a second. If it is down, it does so later: the next run needs no name of that volume.
const PROVISIONER_WITHIN: Duration = Duration::from_secs(10);

/// What becomes of the image of a clone.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Fate {
    /// It has never served, as far as the site shows. It is removed if that is proven, and otherwise goes to the trash.
    Unused,
    /// It has served, and the other site has all of its data. It goes to the trash.
    Copied,
    /// It may hold the only copy of something, for this reason (X8).
    Kept(&'static str),
}

/// Removes what an earlier run has left, if the core has named one. Only its objects are in the way, so an image that
/// cannot be deleted stays.
///
/// # Errors
/// [`StepError`] if an object is left.
pub(crate) async fn leftover(ctx: &Context) -> Result<(), StepError> {
    let Some(left) = ctx.input.outstanding.leftover_for(&ctx.input.run) else {
        // An account of an earlier release may not list them.
        if ctx.input.step != Step::Discard
            && let Err(error) = isolation::remove_forgotten(ctx).await
        {
            tracing::debug!(pair = ctx.pair.name, "policies of earlier runs: {}", error.with_causes());
        }
        return Ok(());
    };
    // After `declare` only the run is known.
    let clone = CloneRef::of_entry(left)?.unwrap_or_else(|| CloneRef::named(ctx, left.made_by.as_str()));
    ctx.may_wait("leftover", WITHIN).await?;
    ctx.gate.progress(format!("removing what run {} has left", clone.run));
    let (clone, fate) = if left.state == CloneState::Retired {
        (as_retired(ctx, clone).await?, Fate::Kept("it may hold uploads that the other site lacks"))
    } else {
        as_preparation(ctx, clone).await?
    };
    let Err(error) = remove(ctx, &clone, fate, PROVISIONER_WITHIN).await else { return Ok(()) };
    // This fails again if it was an object that could not be deleted.
    remove_workload(ctx, &clone, fate).await?;
    remove_rest(ctx, &clone).await?;
    if clone.image.is_none() {
        return Ok(());
    }
    keep(ctx, &clone, &error.with_causes()).await.map(drop)
}

/// Removes the claim, the volume and the Secrets that a cancelled promotion has restored, because a clone needs their names. Does
/// nothing unless `image` is still a copy, which nothing can have mounted. The image stays.
pub(crate) async fn of_cancelled_promotion(ctx: &Context, bundle: &Bundle, image: &ImageName) -> Result<(), StepError> {
    let client = ctx.standby()?;
    let at = |item: &Item| Object::core(client, &bundle.namespace, &item.kind, &item.name);
    let mut poller = Poller::within(WITHIN);
    for claim in &bundle.claims {
        let Some(run) = left_by_promotion(ctx, bundle, claim, image).await? else { continue };
        let (run, volume) = (CloneRef::named(ctx, &run), Object::volume(client, &claim.volume.name));
        ctx.gate.progress(format!("removing what run {} has left", run.run));
        for item in unshared(ctx, bundle).await? {
            delete_and_wait(ctx, &at(item), &run, &mut poller).await?;
        }
        // The claim goes last, so that a later attempt finds the run. Its volume exists until then.
        delete(ctx, &volume, &run).await?;
        delete_claim(ctx, &run, bundle, claim, false, &mut poller).await?;
        delete_and_wait(ctx, &volume, &run, &mut poller).await?;
    }
    Ok(())
}

/// The run that has restored `claim`, if [`of_cancelled_promotion`] would remove it. A return by promotion leaves such a claim too.
pub(crate) async fn left_by_promotion(
    ctx: &ReadContext,
    bundle: &Bundle,
    Claim { claim, volume, .. }: &Claim,
    image: &ImageName,
) -> Result<Option<String>, StepError> {
    let client = ctx.standby()?;
    let found = Object::core(client, &bundle.namespace, &claim.kind, &claim.name).get().await?;
    let existing = Object::volume(client, &volume.name).get().await?;
    let restored = match &found {
        // A VolumeReplication would keep the claim in deletion, and a promotion could not use it either.
        Some(found) if found.annotations().contains_key(OWNER) => None,
        Some(found) => Some(found).filter(|found| found.data["spec"]["volumeName"] == volume.name.as_str()),
        // The run has got no further than the volume, to which the claim of a clone would bind.
        None => existing.as_ref().filter(|one| one.data["spec"]["claimRef"]["uid"].is_null()),
    };
    let Some(run) = restored.and_then(run_of) else { return Ok(None) };
    let is_copy = !exists(&cli(ctx)?, image).await?
        || cli(ctx)?.info(image).await?.mirroring.is_some_and(|mirroring| !mirroring.primary);
    let is_retained = existing.as_ref().is_none_or(|one| one.data["spec"]["persistentVolumeReclaimPolicy"] == "Retain");
    Ok((is_copy && is_retained && !serving::has_nexus(ctx).await?).then(|| run.to_owned()))
}

/// Reads the clone that the journal takes for a preparation, and refuses one that may have served.
pub(crate) async fn as_preparation(ctx: &Context, noted: CloneRef) -> Result<(CloneRef, Fate), StepError> {
    let cli = cli(ctx)?;
    let Some(found) = serving::at_claim(ctx).await?.filter(|found| found.run == noted.run) else {
        // Without a claim nothing serves from the image, but something may have.
        let has_served = match &noted.image {
            Some(image) if exists(&cli, image).await? => serving::usage(ctx, &noted).await? != CloneUsage::Prepared,
            Some(_) | None => false,
        };
        return Ok((noted, if has_served { Fate::Kept("it may have served users") } else { Fate::Unused }));
    };
    if serving::usage(ctx, &found).await? != CloneUsage::Prepared {
        return Err(serving::has_served(ctx, &found));
    }
    // The journal may be older than the clone. An image without our mark may be somebody else's.
    let is_ours = noted.image.is_none() && marks::read(&cli, found.image()?).await? == Some(ImageMark::Prepared);
    Ok((if is_ours { found } else { noted }, Fate::Unused))
}

/// Reads a clone that has served, and refuses while users may still work on it.
pub(crate) async fn as_retired(ctx: &Context, noted: CloneRef) -> Result<CloneRef, StepError> {
    let Some(found) = serving::at_claim(ctx).await?.filter(|found| found.run == noted.run) else { return Ok(noted) };
    let local = ctx.local();
    let (route, nexus) = tokio::join!(current::now(ctx), local.writes());
    let has_left = route.routed.has_left_the_clone(serving::has_nexus(ctx).await?.then_some(nexus));
    if !has_left && serving::usage(ctx, &found).await? != CloneUsage::Prepared {
        return Err(StepError::transient(format!(
            "users may still work on the clone at {}: nothing shows that the route points to {}, or that Nexus on the clone takes no \
             writes",
            ctx.standby_site(),
            ctx.active_site()
        )));
    }
    Ok(if noted.image.is_some() { noted } else { found })
}

/// Deletes the objects of `clone`, and deals with its image. Returns the step's message.
///
/// - `in_use_for`: how long to wait for an image that a client still has open.
pub(crate) async fn remove(
    ctx: &Context,
    clone: &CloneRef,
    fate: Fate,
    in_use_for: Duration,
) -> Result<String, StepError> {
    let mut gone = remove_workload(ctx, clone, fate).await?;
    let Some(image) = &clone.image else {
        return Ok(format!("{} objects are gone", gone + remove_rest(ctx, clone).await?));
    };
    let keep_in_trash = match fate {
        Fate::Kept(why) => {
            gone += remove_rest(ctx, clone).await?;
            return Ok(format!("{gone} objects are gone; {}", keep(ctx, clone, why).await?));
        }
        Fate::Unused if is_proven_unused(ctx, clone, image).await? => Keep::No,
        Fate::Unused | Fate::Copied => Keep::ForDays,
    };
    let cli = cli(ctx)?;
    let is_there = exists(&cli, image).await?;
    until_detached(ctx, clone, &mut Poller::within(in_use_for.min(DETACHED_WITHIN))).await?;
    // The first image goes last: its mark decides for all.
    for image in clone.more_images.iter().chain([image]) {
        trash::put(&cli, image, keep_in_trash, &mut Poller::within(in_use_for), &*ctx.gate).await?;
    }
    // The step `clone` may have ended right after it has renamed the provisioner's image.
    trash::put_renamed(&cli, &trash::name_of_empty(image), Keep::No, &*ctx.gate).await?;
    gone += remove_rest(ctx, clone).await?;
    for pool in clone.more_images.iter().chain([image]).map(pool_of).collect::<BTreeSet<_>>() {
        if let Err(error) = trash::purge(&cli, pool, &*ctx.gate).await {
            let site = ctx.standby_site();
            ctx.warn(Some("trash"), format!("expired clones stay in Ceph's trash at {site}: {}", error.with_causes()))
                .await?;
        }
    }
    let left = delete_volume(ctx, clone).await?;
    Ok(match keep_in_trash {
        Keep::ForDays if is_there => {
            let name = trash::name_of(image);
            format!("{gone} objects are gone; {image} is in Ceph's trash for {KEPT_DAYS} days, as {name}{left}")
        }
        Keep::ForDays | Keep::No => format!("{image} and {gone} objects are gone{left}"),
    })
}

/// ceph-csi opens an image to detach its volume, and fails for ever if the image is gone.
///
/// # Source
/// ceph-csi pull request 6271.
async fn until_detached(ctx: &Context, clone: &CloneRef, poller: &mut Poller) -> Result<(), StepError> {
    let volumes: Vec<String> = clone.bundle(ctx)?.claims.into_iter().map(|claim| claim.volume.name).collect();
    let attachments = Watched::<VolumeAttachment>::all(Api::all(ctx.standby()?.clone()), "volume attachments");
    loop {
        let all = match attachments.list().await {
            // An account of an earlier release may lack the right.
            Err(error) if is_forbidden(&error) => return Ok(()),
            listed => listed?.items,
        };
        let mut attached = all.iter().filter_map(|one| Some((one.spec.source.persistent_volume_name.as_ref()?, one)));
        let Some((volume, left)) = attached.find(|(volume, _)| volumes.contains(volume)) else { return Ok(()) };
        if !poller.next().await {
            return Err(StepError::transient(format!(
                "volume {volume} is still attached to node {}",
                left.spec.node_name
            )));
        }
    }
}

/// Reads again, now that nothing can write to the image any more: somebody may have published it meanwhile. In an outage
/// people also reach a clone in ways that leave no evidence, so only the clone of a drill, an inspection or a restore is proven unused.
async fn is_proven_unused(ctx: &Context, clone: &CloneRef, image: &ImageName) -> Result<bool, StepError> {
    Ok((ctx.input.kind.is_isolated() || ctx.input.kind.is_restore())
        && clone.run == ctx.input.run.as_str()
        && marks::read(&cli(ctx)?, image).await? == Some(ImageMark::Prepared)
        && serving::usage(ctx, clone).await? == CloneUsage::Prepared)
}

async fn keep(ctx: &Context, clone: &CloneRef, why: &str) -> Result<String, StepError> {
    let image = clone.image.iter().chain(&clone.more_images).map(ImageName::as_str).collect::<Vec<_>>().join(", ");
    let warning =
        format!("the clone {image} at {} is kept: {why}. Delete it when nothing on it is needed", ctx.standby_site());
    ctx.warn(Some("kept"), warning).await
}

/// Deletes Nexus and its claim. Returns the number of deleted objects.
async fn remove_workload(ctx: &Context, clone: &CloneRef, fate: Fate) -> Result<usize, StepError> {
    let bundle = clone.bundle(ctx)?;
    isolation::close(ctx, clone, &bundle).await?;
    if fate != Fate::Unused {
        changed::keep_copies(ctx, &bundle.namespace).await?;
    }
    let mut gone = usize::from(stop::discard(ctx, &ctx.local(), &clone.run, WITHIN).await?);
    gone += remove_related(ctx, clone, &bundle, fate).await?;
    let mut poller = Poller::within(WITHIN);
    let init_pod = Object::core(ctx.standby()?, &bundle.namespace, "Pod", &clone.name);
    gone += delete_and_wait(ctx, &init_pod, clone, &mut poller).await?;
    // The image of a clone that has served is unknown, too, once it has become the pair's own.
    let is_empty = fate == Fate::Unused && clone.image.is_none();
    for claim in &bundle.claims {
        gone += delete_claim(ctx, clone, &bundle, claim, is_empty, &mut poller).await?;
    }
    Ok(gone)
}

/// While Nexus served, `helm upgrade` or `kubectl apply` may have added objects without our mark. They are younger than the claim of the clone.
async fn remove_related(ctx: &Context, clone: &CloneRef, bundle: &Bundle, fate: Fate) -> Result<usize, StepError> {
    let workload = ctx.local().workload().await?;
    let run = clone.run.as_str();
    let claim =
        match bundle.claim_names().next().filter(|_| fate != Fate::Unused && !workload.resource.related.is_empty()) {
            Some(name) => Object::core(ctx.standby()?, &bundle.namespace, "PersistentVolumeClaim", name).get().await?,
            None => None,
        };
    let created =
        claim.filter(|claim| run_of(claim) == Some(run)).map(|claim| json!(claim.metadata.creation_timestamp));
    let since = created.as_ref().and_then(|time| time.as_str());
    workload
        .remove_related(ctx, since.map_or(Removed::OfRun(run), |since| Removed::OfRunAndUpgrades { run, since }))
        .await
}

/// Deletes the other objects. The NetworkPolicy must outlast the image, because it proves that the image has never served.
async fn remove_rest(ctx: &Context, clone: &CloneRef) -> Result<usize, StepError> {
    let client = ctx.standby()?;
    let bundle = clone.bundle(ctx)?;
    let others = unshared(ctx, &bundle).await?.into_iter();
    let mut objects: Vec<_> =
        others.map(|item| Object::core(client, &bundle.namespace, &item.kind, &item.name)).collect();
    objects.extend((0..bundle.claims.len()).map(|n| Object::volume(client, &clone.static_name(n))));
    objects.extend(isolation::policies(client, &bundle, clone));
    let mut poller = Poller::within(WITHIN);
    let mut gone = 0;
    for object in objects {
        gone += delete_and_wait(ctx, &object, clone, &mut poller).await?;
    }
    Ok(gone)
}

/// The Secrets and ConfigMaps of `bundle` that nothing else uses.
async fn unshared<'b>(ctx: &Context, bundle: &'b Bundle) -> Result<Vec<&'b Item>, StepError> {
    // The next run of this pair takes over what stays.
    if changed::is_neighbour_starting(ctx).await? {
        return Ok(Vec::new());
    }
    let used = changed::used_by_others(ctx).await?;
    let is_used = |item: &Item| used.iter().any(|(kind, name)| item.kind == *kind && item.name == *name);
    Ok(bundle.before.iter().filter(|item| item.kind != "Namespace" && !is_used(item)).collect())
}

/// Leaves a provisioned volume, whose image is gone, to the provisioner. Returns the end of the step's message.
async fn delete_volume(ctx: &Context, clone: &CloneRef) -> Result<String, StepError> {
    let Some(volume) = &clone.provisioned else { return Ok(String::new()) };
    let at = Object::volume(ctx.standby()?, &volume.name);
    let mut poller = Poller::within(PROVISIONER_WITHIN);
    while let Some(found) = at.get().await? {
        if found.data["spec"]["persistentVolumeReclaimPolicy"] != "Delete" {
            // ceph-csi would remove the clone from the trash by its id. A volume without any record has no id either.
            match provision::forget_image_id(ctx, &cli(ctx)?, &at, volume).await {
                Err(error) if error.with_causes().contains("(2) No such file or directory") => {}
                forgotten => forgotten?,
            }
            provision::give_back(ctx, &at, &json!(found)).await?;
        }
        if !poller.next().await {
            return Ok(format!("; the provisioner has yet to delete {at}"));
        }
    }
    Ok(String::new())
}
