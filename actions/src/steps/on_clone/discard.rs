//! Step `discard`: deletes Nexus on the clone, the clone, and everything that was created for it.
//!
//! Only objects that are annotated with the clone's run are deleted. Other objects and the namespace stay. Start
//! reading at [`run`].

use std::sync::Arc;
use std::time::Duration;

use k8s_openapi::api::core::v1::Pod;
use serde_json::json;
use understudy_clients::nexus::ReadOnly;
use understudy_core::{ImageName, KEEP_IMAGE, LEFTOVER, Step, StepInput};

use super::objects::{delete, delete_and_wait, delete_claim};
use super::{CloneRef, cli, isolation, provision};
use crate::context::poller::Poller;
use crate::k8s::object::{Object, run_of};
use crate::k8s::pods;
use crate::manifests::bundle::Bundle;
use crate::manifests::references::is_part_of;
use crate::nexus::api_of;
use crate::nexus::read_only;
use crate::rbd::images::exists;
use crate::rbd::{change_again, snapshots};
use crate::steps::workload::deploy;
use crate::{Context, StepDone, StepError};

/// The pod is stopped within seconds, and its volume is released half a minute after that at the latest.
const WITHIN: Duration = Duration::from_secs(150);

/// The provisioner deletes a volume within a second. If it is down, it does so later: the next run needs no name of that volume.
const PROVISIONER_WITHIN: Duration = Duration::from_secs(10);

/// The note of the step `replicate`: all data of the clone is at both sites.
pub(crate) const REPLICATED: &str = "complete";

/// The note that Nexus on the clone took writes after a return had copied it.
const WRITABLE: &str = "clone-was-writable";

const BY_FILES: &str = "an earlier release has copied only some of its files to the other site";

/// Runs the step.
///
/// # Errors
/// [`StepError`] if something of it is left.
pub(crate) async fn run(ctx: &Context) -> Result<StepDone, StepError> {
    leftover(ctx).await?;
    let Some(clone) = CloneRef::noted(ctx) else { return Ok(StepDone::with_detail("nothing was made")) };
    let needed = why_needed(ctx).await?;
    let gone = remove_objects(ctx, &clone).await?;
    let Some(image) = &clone.image else { return Ok(StepDone::with_detail(format!("{gone} objects are gone"))) };
    if let Some(why) = needed {
        return Ok(StepDone::with_detail(format!("{gone} objects are gone; {}", keep(ctx, image, why).await?)));
    }
    remove(ctx, image, &mut Poller::within(WITHIN)).await?;
    let left = delete_volume(ctx, &clone).await?;
    Ok(StepDone::with_detail(format!("{image} and {gone} objects are gone{left}")))
}

/// Removes what an earlier run has left, if the core has named one. Only its objects are in the way, so an image that
/// cannot be deleted stays.
///
/// # Errors
/// [`StepError`] if an object is left.
pub(crate) async fn leftover(ctx: &Context) -> Result<(), StepError> {
    let notes =
        ctx.input.notes.iter().filter_map(|(key, value)| Some((key.strip_prefix(LEFTOVER)?.to_owned(), value.clone())));
    let ctx = &Context { input: Arc::new(StepInput { notes: notes.collect(), ..(*ctx.input).clone() }), ..ctx.clone() };
    let Some(clone) = CloneRef::noted(ctx) else { return Ok(()) };
    ctx.gate.note("waits-leftover", WITHIN.as_secs().to_string()).await?;
    ctx.gate.progress(format!("removing what run {} has left", clone.run));
    let needed =
        if ctx.input.notes.contains_key(KEEP_IMAGE) { Some(BY_FILES) } else { changed_after_return(ctx).await? };
    remove_objects(ctx, &clone).await?;
    let Some(image) = &clone.image else { return Ok(()) };
    let why = match needed {
        Some(why) => why.to_owned(),
        None => match remove(ctx, image, &mut Poller::within(PROVISIONER_WITHIN)).await {
            Ok(()) => return delete_volume(ctx, &clone).await.map(drop),
            Err(error) => error.with_causes(),
        },
    };
    keep(ctx, image, &why).await.map(drop)
}

/// Why the image may hold the only copy of something, if it may (X8).
async fn why_needed(ctx: &Context) -> Result<Option<&'static str>, StepError> {
    if ctx.input.kind.is_return() && ctx.noted_by(Step::Replicate, REPLICATED).is_none() {
        return Ok(Some(BY_FILES));
    }
    changed_after_return(ctx).await
}

/// The result is noted, because a later attempt finds no Nexus to query.
async fn changed_after_return(ctx: &Context) -> Result<Option<&'static str>, StepError> {
    if !CloneRef::is_noted_by(ctx, Step::Survey) {
        return Ok(None);
    }
    let nexus = ctx.nexus()?;
    let was_noted = ctx.input.notes.keys().any(|key| key.ends_with(WRITABLE));
    if !was_noted && !matches!(read_only::state(&api_of(&nexus.standby, nexus).await?).await, Ok(ReadOnly::Off)) {
        return Ok(None);
    }
    ctx.gate.note(WRITABLE, "true".into()).await?;
    Ok(Some("its read-only mode was released after the last copy"))
}

async fn keep(ctx: &Context, image: &ImageName, why: &str) -> Result<String, StepError> {
    let warning =
        format!("the clone {image} at {} is kept: {why}. Delete it when nothing on it is needed", ctx.standby_site());
    ctx.gate.note("warning-kept", warning.clone()).await?;
    Ok(warning)
}

/// Returns the number of deleted objects.
async fn remove_objects(ctx: &Context, clone: &CloneRef) -> Result<usize, StepError> {
    let (client, bundle) = (ctx.standby()?, clone.bundle(ctx)?);
    let mut gone = stop_nexus(ctx, clone, &bundle).await?;
    let mut poller = Poller::within(WITHIN);
    let core = |kind: &str, name: &str| Object::core(client, &bundle.namespace, kind, name);
    gone += delete_and_wait(ctx, &core("Pod", &clone.name), clone, &mut poller).await?;
    for claim in &bundle.claims {
        gone += delete_claim(ctx, clone, &bundle, claim, &mut poller).await?;
    }
    let others = bundle.before.iter().filter(|item| item.kind != "Namespace").map(|item| core(&item.kind, &item.name));
    let static_volume = Object::volume(client, &clone.name);
    for object in others.chain([static_volume]).chain(isolation::policies(client, &bundle, clone)).collect::<Vec<_>>() {
        gone += delete_and_wait(ctx, &object, clone, &mut poller).await?;
    }
    Ok(gone)
}

/// Deletes the custom resource if it is ours, and waits until its pods are gone. Returns the number of deleted objects.
///
/// Delete the pods first, without a grace period. A sidecar that ignores SIGTERM would use all of it and prolong an
/// outage, and the data is deleted anyway.
async fn stop_nexus(ctx: &Context, clone: &CloneRef, bundle: &Bundle) -> Result<usize, StepError> {
    let client = ctx.standby()?;
    let nexus = deploy::load(ctx, Some(bundle))?.at(client).await?;
    let found = nexus.get().await?;
    if found.as_ref().is_some_and(|found| run_of(found) != Some(&clone.run)) {
        return Ok(0);
    }
    let mut left = pods_of(client, bundle, &nexus.name).await?;
    let grace = left.iter().filter_map(|pod| pod.spec.as_ref()?.termination_grace_period_seconds).max();
    let grace = Duration::from_secs(grace.unwrap_or_default().unsigned_abs());
    if !grace.is_zero() {
        // The operator may be the first to delete a pod.
        ctx.gate.note("waits-grace", grace.as_secs().to_string()).await?;
    }
    let mut poller = Poller::within(WITHIN + grace);
    loop {
        // If there is no resource of ours, a pod that is not terminating belongs to someone else.
        left.retain(|pod| found.is_some() || pod.metadata.deletion_timestamp.is_some());
        for pod in &left {
            pods::kill(ctx, client, &bundle.namespace, pod).await?;
        }
        let is_there = delete(ctx, &nexus, clone).await?;
        if !is_there && left.is_empty() {
            return Ok(usize::from(found.is_some()));
        }
        if !poller.next().await {
            let what =
                if is_there { format!("{nexus} is still there: check its operator") } else { pods::summary(&left) };
            return Err(StepError::transient(format!("Nexus has not stopped within {:?}: {what}", WITHIN + grace)));
        }
        left = pods_of(client, bundle, &nexus.name).await?;
    }
}

/// The pods of the Nexus `name` that mount its claim.
async fn pods_of(client: &kube::Client, bundle: &Bundle, name: &str) -> Result<Vec<Pod>, StepError> {
    let all = pods::list(client, &bundle.namespace).await?;
    Ok(bundle.pods(&all).filter(|pod| is_part_of(&json!(pod), name)).cloned().collect())
}

/// Deletes the clone, unless it is mirrored or in use: then it holds someone's data.
async fn remove(ctx: &Context, image: &ImageName, poller: &mut Poller) -> Result<(), StepError> {
    let cli = cli(ctx)?;
    while exists(&cli, image).await? {
        if cli.info(image).await?.mirroring.is_some() {
            return Err(StepError::permanent(format!(
                "{image} is mirrored, so that it is more than a clone of this run: skip the step"
            )));
        }
        if cli.watchers(image).await?.is_empty() {
            snapshots::remove(&cli, image, snapshots::is_temporary, &*ctx.gate).await?;
            change_again(cli.remove(image), ctx.gate.permit().await?).await?;
        } else if !poller.next().await {
            return Err(StepError::transient(format!("{image} is still in use after {WITHIN:?}")));
        }
    }
    Ok(())
}

/// Leaves a provisioned volume, whose image is gone, to the provisioner. Returns the end of the step's message.
async fn delete_volume(ctx: &Context, clone: &CloneRef) -> Result<String, StepError> {
    let Some(volume) = &clone.provisioned else { return Ok(String::new()) };
    let (at, mut poller) = (Object::volume(ctx.standby()?, &volume.name), Poller::within(PROVISIONER_WITHIN));
    while let Some(found) = at.get().await? {
        if found.data["spec"]["persistentVolumeReclaimPolicy"] != "Delete" {
            provision::give_back(ctx, &at, &json!(found)).await?;
        }
        if !poller.next().await {
            return Ok(format!("; the provisioner has yet to delete {at}"));
        }
    }
    Ok(String::new())
}
