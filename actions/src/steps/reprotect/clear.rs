//! Step `clear`: deletes Nexus at this site with its claim and its volume, so that a takeover can use their names. The
//! image stays.
//!
//! Afterwards nothing here writes to the image, and no other site has a copy of it. Safe to repeat. Start reading at
//! [`run`].

use std::time::Duration;

use kube::ResourceExt;
use kube::api::DynamicObject;
use serde::Serialize;
use serde_json::json;
use understudy_core::note::{CHECKED, SET_ASIDE};
use understudy_core::{ImageName, Routed, Step};

use super::{HERE, image_there, is_split, standby};
use crate::clones::objects::free_claim;
use crate::context::poller::Poller;
use crate::context::state_file::{as_file_name, save};
use crate::context::verdict::Verdict;
use crate::k8s::object::Object;
use crate::k8s::replication::{OWNER, resource};
use crate::manifests::bundle::Bundle;
use crate::rbd::change;
use crate::rbd::claims::{ExistingObject, claim_and_volume, find, image_at};
use crate::rbd::images::exists;
use crate::route::current;
use crate::workload::changed::keep_secret;
use crate::workload::stop::Stop;
use crate::workload::uninstall::Removed;
use crate::workload::writes::Method;
use crate::{Context, ReadContext, StepDone, StepError};

/// Nexus is given time to stop, and its node time to release the volume.
const WITHIN: Duration = Duration::from_secs(100);

/// Refuses unless users are routed elsewhere, and Nexus at this site may be deleted with its claim and its volume.
pub(crate) async fn check(ctx: &ReadContext) -> Result<(), StepError> {
    refuse_if_routed_here(ctx).await?;
    let (here, site) = (ctx.local(), ctx.standby_site());
    here.may_stop().await?;
    here.check_can_stop().await?;
    let (claim, volume) = claim_and_volume(ctx.standby()?, &ctx.bundle()?).await?;
    for (at, _) in claim.iter().chain(&volume) {
        at.try_delete()
            .await
            .map_err(|fault| fault.of_read(format!("the account at {site} needs the right to delete {at}")))?;
    }
    Ok(())
}

/// Runs the step.
///
/// # Errors
/// [`StepError::Transient`] while Nexus still runs, or something uses the image.
pub(crate) async fn run(ctx: &Context) -> Result<StepDone, StepError> {
    let Some(here) = ctx.noted_by(Step::Survey, HERE)? else {
        return Ok(StepDone::with_detail(format!("{} has no data that the other site lacks", ctx.standby_site())));
    };
    let bundle = ctx.bundle()?;
    refuse_if_in_use(ctx, &bundle, &here).await?;
    ctx.note(CHECKED, &true).await?;
    stop(ctx).await?;
    remove_related(ctx).await?;
    remove_objects(ctx, &bundle).await?;
    let mut kept = set_aside(ctx, &here).await?.to_string();
    let there = image_there(ctx)?;
    if there != here && ctx.noted_by(Step::Survey, SET_ASIDE)?.as_ref() == Some(&there) {
        kept = format!("{kept}, {}", set_aside(ctx, &there).await?);
    }
    Ok(StepDone::with_detail(format!("Nexus at {} is gone; its data stays on {kept}", ctx.standby_site())))
}

/// The survey may be old: since then users may have come back to this site, or its claim may lead to other data (X9).
async fn refuse_if_in_use(ctx: &Context, bundle: &Bundle, surveyed: &ImageName) -> Result<(), StepError> {
    let site = ctx.standby_site();
    if let Some(image) = image_at(&ctx.input.images, ctx.standby()?, bundle).await?.filter(|image| image != surveyed) {
        return Err(StepError::permanent(format!(
            "Nexus at {site} uses {image} by now, and not {surveyed}: abandon this run"
        )));
    }
    refuse_if_routed_here(ctx).await
}

async fn refuse_if_routed_here(ctx: &ReadContext) -> Result<(), StepError> {
    let site = ctx.standby_site();
    match current::now(ctx).await.routed {
        Routed::There | Routed::Unreadable => Ok(()),
        Routed::Here => Err(StepError::permanent(format!("the route points to {site}, so its Nexus is not deleted"))),
        Routed::Unknown => Err(current::unknown()),
    }
}

async fn stop(ctx: &Context) -> Result<(), StepError> {
    match ctx.local().stop_writes(ctx, Method::Delete { pods: Stop::Forcibly, within: WITHIN }).await? {
        Verdict::Confirmed(_) => Ok(()),
        Verdict::Reported(why) | Verdict::Shown(why) | Verdict::Unconfirmed(why) | Verdict::Incomplete(why) => {
            Err(StepError::transient(format!("Nexus at {} is not proven to be stopped: {why}", ctx.standby_site())))
        }
    }
}

/// The copies are for starting the old Nexus again.
async fn remove_related(ctx: &Context) -> Result<(), StepError> {
    let workload = ctx.local().workload().await?;
    for one in workload.related_to_remove(Removed::All).await? {
        match one.kind.as_str() {
            "Secret" => drop(keep_secret(ctx, &workload.resource.namespace, &one).await?),
            kind => keep(ctx, &as_file_name(&format!("{kind}-{}", one.name)), &one.object).await?,
        }
    }
    workload.remove_related(ctx, Removed::All).await.map(drop)
}

/// Removes claim and volume. The reclaim policy is set to `Retain` first, so that the image stays.
async fn remove_objects(ctx: &Context, bundle: &Bundle) -> Result<(), StepError> {
    let client = ctx.standby()?;
    let mut poller = Poller::within(WITHIN);
    loop {
        let (claim, volume) = claim_and_volume(client, bundle).await?;
        if let Some((at, volume)) = &volume {
            keep(ctx, &at.kind, volume).await?;
            if volume.data["spec"]["persistentVolumeReclaimPolicy"] != "Retain" {
                at.retain(ctx, &json!(volume)).await?;
                continue;
            }
        }
        let Some((at, claim)) = claim else { return Ok(()) };
        keep(ctx, &at.kind, &claim).await?;
        free_claim(ctx, bundle, &at, &mut poller).await?;
        match replication_of(client, bundle, &claim).await? {
            // csi-addons needs both until it has disabled the mirror.
            Some((at, replication)) => at.delete(ctx, &replication).await?,
            None => {
                // Delete the volume together with its claim: the API server protects it until the claim is gone.
                if let Some((at, volume)) = &volume {
                    at.delete(ctx, volume).await?;
                }
                at.delete(ctx, &claim).await?;
            }
        }
        if !poller.next().await {
            return Err(StepError::transient(format!("{at} is still there after {WITHIN:?}")));
        }
    }
}

/// The VolumeReplication of `claim`, if there is one. It blocks the deletion of the claim.
async fn replication_of(
    client: &kube::Client,
    bundle: &Bundle,
    claim: &DynamicObject,
) -> Result<ExistingObject, StepError> {
    let Some(name) = claim.annotations().get(OWNER) else { return Ok(None) };
    find(Object::new(client, &resource(), Some(&bundle.namespace), name)).await
}

/// Saves a copy of an object before it is deleted, so that the old Nexus can be started again.
async fn keep(ctx: &Context, name: &str, object: &(impl Serialize + Sync)) -> Result<(), StepError> {
    let path = ctx.folder_of(ctx.input.run.as_str()).join(format!("{name}.json"));
    if !path.exists() {
        save(&path, &json!(object).to_string())?;
    }
    ctx.gate.confirm_stored().await
}

/// Disables mirroring of the image, and renames it if the new copy needs its name. Returns its current name.
async fn set_aside(ctx: &Context, here: &ImageName) -> Result<ImageName, StepError> {
    let cli = standby(ctx)?;
    let needs_name = image_there(ctx)? == *here;
    let aside = if needs_name { format!("{here}-before-{}", ctx.input.run).into() } else { here.clone() };
    let mut poller = Poller::within(WITHIN);
    while exists(&cli, here).await? {
        match cli.info(here).await?.mirroring {
            // Mirroring can be disabled safely only on a primary image. Nothing can mount it any more.
            Some(mirroring) if !mirroring.primary && needs_name && is_split(&cli, here).await? => {
                change(cli.undo_demotion(here), ctx.gate.permit().await?).await?;
            }
            // Either an earlier attempt has renamed it and this is already the new copy, or it was demoted and keeps
            // its name.
            Some(mirroring) if !mirroring.primary => return Ok(aside),
            Some(_) => change(cli.disable_mirroring(here), ctx.gate.permit().await?).await?,
            None if !needs_name => return Ok(aside),
            None if cli.watchers(here).await?.is_empty() => {
                change(cli.rename(here, &aside), ctx.gate.permit().await?).await?;
                return Ok(aside);
            }
            None => {}
        }
        if !poller.next().await {
            return Err(StepError::transient(format!("{here} is still in use after {WITHIN:?}")));
        }
    }
    Ok(aside)
}
