//! Step `discard`: Nexus on the clone goes, with the clone and all that was made for it.
//!
//! In: the clone that a run has noted. Out: no object with the mark of that run is left, nor its clone. What bears another mark, or none,
//! stays: it was there before. So does the namespace. Start reading at [`run`].

use std::time::Duration;

use kube::api::DynamicObject;
use kube::{Api, ResourceExt};

use super::start::{POLICY, policies};
use super::{Clone, carry, cli};
use crate::images::exists;
use crate::kube_apply::{collection, core_resource, run_of};
use crate::kube_call::{get, only, try_write};
use crate::looks::Looks;
use crate::rbd::change_again;
use crate::{Context, StepDone, StepError, deploy, pods};

/// Nexus stops within seconds, and its volume is released half a minute after that at the latest.
const WITHIN: Duration = Duration::from_secs(150);

/// Runs the step.
///
/// # Errors
/// [`StepError`] if something of it is left.
pub(crate) async fn run(ctx: &Context) -> Result<StepDone, StepError> {
    let Some(clone) = Clone::noted(ctx) else { return Ok(StepDone::saying("nothing was made")) };
    carry::refuse_what_is_left(ctx).await?;
    let (client, bundle) = (ctx.standby()?, clone.bundle(ctx)?);
    let mut looks = Looks::within(WITHIN);
    let mut gone = 0;
    let resource = deploy::load(ctx, Some(&bundle))?;
    let resources: Api<DynamicObject> = resource.collection(client).await?;
    gone += clear(ctx, &resources, &resource.kind, &resource.name, &clone.run, &mut looks).await?;
    let of_kind = |kind: &str| {
        collection(client, &core_resource(kind), (kind != "PersistentVolume").then_some(&bundle.namespace))
    };
    gone += clear(ctx, &of_kind("Pod"), "Pod", clone.name(), &clone.run, &mut looks).await?;
    for claim in &bundle.claims {
        let is_used = async || {
            Ok::<_, StepError>(
                pods::list(client, &bundle.namespace).await?.iter().any(|pod| pods::mounts(pod, &claim.claim.name)),
            )
        };
        while is_used().await? {
            wait(&mut looks, "the pod of Nexus still runs").await?;
        }
        gone += clear(
            ctx,
            &of_kind("PersistentVolumeClaim"),
            "PersistentVolumeClaim",
            &claim.claim.name,
            &clone.run,
            &mut looks,
        )
        .await?;
        gone +=
            clear(ctx, &of_kind("PersistentVolume"), "PersistentVolume", &claim.volume.name, &clone.run, &mut looks)
                .await?;
    }
    for item in bundle.before.iter().filter(|item| item.kind != "Namespace") {
        gone += clear(ctx, &of_kind(&item.kind), &item.kind, &item.name, &clone.run, &mut looks).await?;
    }
    let policies = collection(client, &policies(), Some(&bundle.namespace));
    gone += clear(ctx, &policies, POLICY, clone.name(), &clone.run, &mut looks).await?;
    remove(ctx, &clone, &mut looks).await?;
    Ok(StepDone::saying(format!("{} and {gone} objects are gone", clone.image)))
}

async fn wait(looks: &mut Looks, what: &str) -> Result<(), StepError> {
    if looks.next().await { Ok(()) } else { Err(StepError::transient(format!("{what} after {WITHIN:?}"))) }
}

/// Deletes an object of `run`, and waits until it is gone. Returns how many that were.
async fn clear(
    ctx: &Context,
    all: &Api<DynamicObject>,
    kind: &str,
    name: &str,
    run: &str,
    looks: &mut Looks,
) -> Result<usize, StepError> {
    let mut gone = 0;
    while delete(ctx, all, kind, name, run).await? {
        gone = 1;
        wait(looks, &format!("{kind} {name} is still there")).await?;
    }
    Ok(gone)
}

/// Deletes an object if it bears the mark of `run`. Returns whether there was one.
pub(super) async fn delete(
    ctx: &Context,
    all: &Api<DynamicObject>,
    kind: &str,
    name: &str,
    run: &str,
) -> Result<bool, StepError> {
    let Some(found) = get(all, kind, name).await?.filter(|found| run_of(found) == Some(run)) else { return Ok(false) };
    if found.metadata.deletion_timestamp.is_none() {
        ctx.gate.progress(format!("deleting {kind} {name}"));
        let deleted = try_write(&*ctx.gate, all.delete(name, &only(&found.uid().unwrap_or_default()))).await?;
        // The next look shows whether it is gone.
        if let Err(fault) = deleted.map(drop)
            && !matches!(fault.code(), Some(404 | 409))
        {
            return Err(fault.of_write(format!("failed to delete {kind} {name}")));
        }
    }
    Ok(true)
}

/// Deletes the clone. One that is mirrored, or in use, is somebody's data.
async fn remove(ctx: &Context, clone: &Clone, looks: &mut Looks) -> Result<(), StepError> {
    let (cli, image) = (cli(ctx)?, &clone.image);
    while exists(&cli, image).await? {
        if cli.info(image).await?.mirroring.is_some() {
            return Err(StepError::permanent(format!(
                "{image} is mirrored, so that it is more than a clone of this run: skip the step"
            )));
        }
        if cli.watchers(image).await?.is_empty() {
            change_again(cli.remove(image), ctx.gate.permit().await?).await?;
        } else {
            wait(looks, &format!("{image} is still in use")).await?;
        }
    }
    Ok(())
}
