//! Step `discard`: Nexus on the clone goes, with the clone and all that was made for it.
//!
//! In: the clone that a run has noted. Out: no object with the mark of that run is left, nor its clone. What bears another mark, or none,
//! stays: it was there before. So does the namespace. Start reading at [`run`].

use std::time::Duration;

use super::start::policy;
use super::{Clone, carry, cli};
use crate::bundle::Claim;
use crate::images::exists;
use crate::kube_apply::{Object, run_of};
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
    let core = |kind: &str, name: &str| Object::core(client, &bundle.namespace, kind, name);
    let nexus = deploy::load(ctx, Some(&bundle))?.at(client).await?;
    for object in [nexus, core("Pod", clone.name())] {
        gone += clear(ctx, &object, &clone, &mut looks).await?;
    }
    for Claim { claim, volume } in &bundle.claims {
        while pods::list(client, &bundle.namespace).await?.iter().any(|pod| pods::mounts(pod, &claim.name)) {
            wait(&mut looks, "the pod of Nexus still runs").await?;
        }
        for item in [claim, volume] {
            gone += clear(ctx, &core(&item.kind, &item.name), &clone, &mut looks).await?;
        }
    }
    for item in bundle.before.iter().filter(|item| item.kind != "Namespace") {
        gone += clear(ctx, &core(&item.kind, &item.name), &clone, &mut looks).await?;
    }
    gone += clear(ctx, &policy(client, &bundle, &clone), &clone, &mut looks).await?;
    remove(ctx, &clone, &mut looks).await?;
    Ok(StepDone::saying(format!("{} and {gone} objects are gone", clone.image)))
}

async fn wait(looks: &mut Looks, what: &str) -> Result<(), StepError> {
    if looks.next().await { Ok(()) } else { Err(StepError::transient(format!("{what} after {WITHIN:?}"))) }
}

/// Deletes an object of the clone, and waits until it is gone. Returns how many that were.
async fn clear(ctx: &Context, object: &Object, clone: &Clone, looks: &mut Looks) -> Result<usize, StepError> {
    let mut gone = 0;
    while delete(ctx, object, clone).await? {
        gone = 1;
        wait(looks, &format!("{object} is still there")).await?;
    }
    Ok(gone)
}

/// Deletes an object if it bears the mark of the clone's run. Returns whether there was one.
pub(super) async fn delete(ctx: &Context, object: &Object, clone: &Clone) -> Result<bool, StepError> {
    let Some(found) = object.get().await?.filter(|found| run_of(found) == Some(&clone.run)) else { return Ok(false) };
    object.delete(ctx, &found).await.map(|()| true)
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
