//! Deletes the objects that were created for a clone. An object that is not annotated with the clone's run is never
//! deleted (X3), except for a pod that has ended and keeps a claim from being removed.

use kube::api::DynamicObject;
use serde_json::json;

use super::{CloneRef, provision};
use crate::context::poller::Poller;
use crate::k8s::object::{Object, run_of};
use crate::k8s::pods;
use crate::manifests::bundle::{Bundle, Claim};
use crate::workload::state::held_by_others;
use crate::{Context, StepError};

/// Deletes an object if it is annotated with the clone's run. Returns whether there was one.
pub(crate) async fn delete(ctx: &Context, object: &Object, clone: &CloneRef) -> Result<bool, StepError> {
    let Some(found) = object.get().await?.filter(|found| run_of(found) == Some(&clone.run)) else { return Ok(false) };
    object.delete(ctx, &found).await.map(|()| true)
}

/// Like [`delete`], and waits until it is gone. Returns the number of deleted objects.
pub(crate) async fn delete_and_wait(
    ctx: &Context,
    object: &Object,
    clone: &CloneRef,
    poller: &mut Poller,
) -> Result<usize, StepError> {
    let mut gone = 0;
    while delete(ctx, object, clone).await? {
        gone = 1;
        if !poller.next().await {
            return Err(StepError::transient(format!("{object} was deleted and is still there: check its finalizers")));
        }
    }
    Ok(gone)
}

/// Deletes the claim if it is ours, once no pod mounts it. Returns the number of deleted objects.
///
/// - `is_empty`: whether its volume never got the clone.
pub(crate) async fn delete_claim(
    ctx: &Context,
    clone: &CloneRef,
    bundle: &Bundle,
    Claim { claim, .. }: &Claim,
    is_empty: bool,
    poller: &mut Poller,
) -> Result<usize, StepError> {
    let client = ctx.standby()?;
    let at = Object::core(client, &bundle.namespace, &claim.kind, &claim.name);
    let Some(found) = at.get().await?.filter(|found| run_of(found) == Some(&clone.run)) else { return Ok(0) };
    free_claim(ctx, bundle, &at, poller).await?;
    settle_volume(ctx, &found, is_empty).await?;
    delete_and_wait(ctx, &at, clone, poller).await
}

/// Waits until no pod names the claim `at` this site. Kubernetes keeps it for that long, so pods that have ended are deleted.
pub(crate) async fn free_claim(
    ctx: &Context,
    bundle: &Bundle,
    at: &Object,
    poller: &mut Poller,
) -> Result<(), StepError> {
    let client = ctx.standby()?;
    loop {
        let mut all = pods::list(client, &bundle.namespace).await?;
        all.retain(|pod| pods::mounts(pod, &at.name));
        let Some(first) = all.first().cloned() else { return Ok(()) };
        let sorted = bundle.sort_pods(all);
        if let Some(why) = held_by_others(ctx.standby_site(), &sorted) {
            return Err(StepError::transient(why));
        }
        for pod in sorted.ended.iter().filter(|pod| !pods::is_terminating(pod)) {
            if run_of(pod).is_none() {
                let (name, site) = (pods::name(pod), ctx.standby_site());
                let warning =
                    format!("pod {name} at {site} had ended, and is deleted because it keeps {at} from being removed");
                ctx.warn(Some("ended-pod"), warning).await?;
            }
            pods::kill(ctx, client, &bundle.namespace, pod).await?;
        }
        if !poller.next().await {
            return Err(StepError::transient(format!("pod {} still has {at}", pods::name(&first))));
        }
    }
}

/// Decides whether the volume of `claim` goes with it. Only one that was provisioned for it and never got the clone is
/// empty. Any other may hold data, so it must outlive the claim whatever its reclaim policy was.
async fn settle_volume(ctx: &Context, claim: &DynamicObject, is_empty: bool) -> Result<(), StepError> {
    let Some(name) = claim.data["spec"]["volumeName"].as_str() else { return Ok(()) };
    let at = Object::volume(ctx.standby()?, name);
    let Some(volume) = at.get().await? else { return Ok(()) };
    if is_empty && claim.metadata.uid.as_deref().is_some_and(|uid| name.ends_with(uid)) {
        provision::give_back(ctx, &at, &json!(volume)).await
    } else if volume.data["spec"]["persistentVolumeReclaimPolicy"] == "Retain" {
        Ok(())
    } else {
        at.retain(ctx, &json!(volume)).await.map(drop)
    }
}
