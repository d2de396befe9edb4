//! Stops Nexus at either site by deleting its resource, and starts it again from the copy that was kept. Start reading at [`keep`].

use std::borrow::Borrow;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use kube::api::DeleteParams;
use serde_json::{Value, json};
use tokio::time::Instant;
use understudy_config::Span;
use understudy_core::VolumeState;

use super::side::Side;
use crate::context::state_file::{load, save};
use crate::k8s::call::send_once;
use crate::k8s::object::{Object, written};
use crate::manifests::custom_resource::CustomResource;
use crate::rbd::verdict::Verdict;
use crate::rbd::{claims, marks};
use crate::steps::fence::workload;
use crate::steps::fence::workload::site::Site;
use crate::steps::storage::promote_attempt::as_file_name;
use crate::steps::workload::deploy;
use crate::{ReadContext, StepError};

/// Saves the resource, once the API server has shown that we may apply it again.
pub(crate) async fn keep(side: &Side) -> Result<(), StepError> {
    let (_, nexus) = resource(side).await?;
    let current = nexus.get().await?.filter(|current| current.metadata.deletion_timestamp.is_none());
    let Some(current) = current else {
        let site = side.name();
        return Err(StepError::permanent(format!(
            "{nexus} at {site} was deleted by something else, such as a move by the other daemon"
        )));
    };
    let object = written(json!(current));
    nexus.try_apply(&side.ctx, &object).await?;
    save(&path(side), &object.to_string())
}

/// Like [`keep`], for a Nexus that may already be stopped. It then uses the resource that a fence saved in `fenced`,
/// that of an earlier stop, or the exported one.
pub(crate) async fn remember(side: &Side, fenced: &Path) -> Result<(), StepError> {
    if exists(side).await? {
        return keep(side).await;
    }
    let exported = || {
        let mut ctx = side.ctx.clone();
        // Both are meant for the standby site.
        if let Some(deploy) = &mut Arc::make_mut(&mut ctx.pair).deploy {
            deploy.patch.clear();
            deploy.image_registry.clear();
        }
        deploy::load(&ctx, None).map(|resource| resource.object)
    };
    let object = written(load(fenced).or_else(|_| kept(side)).or_else(|_| exported())?);
    resource(side).await?.1.try_apply(&side.ctx, &object).await?;
    save(&path(side), &object.to_string())
}

/// Whether the resource exists, and is not being deleted.
pub(crate) async fn exists(side: &Side) -> Result<bool, StepError> {
    Ok(resource(side).await?.1.get().await?.is_some_and(|found| found.metadata.deletion_timestamp.is_none()))
}

/// Creates the resource once an earlier one is gone, and does not wait for Nexus.
pub(crate) async fn create(side: &Side) -> Result<(), StepError> {
    refuse_overwritten(side).await?;
    let ((_, nexus), kept) = (resource(side).await?, kept(side)?);
    let left =
        || async { Ok(nexus.get().await?.map(|_| format!("{nexus} at {} is still being deleted", side.name()))) };
    side.until_within(within(side), left).await?;
    nexus.apply(&side.ctx, &kept).await.map(drop)
}

/// The resource as it was when Nexus was last stopped at this site.
pub(super) fn kept(side: &Side) -> Result<Value, StepError> {
    let path = path(side);
    load(&path).map_err(|error| {
        let (site, path) = (side.name(), path.display());
        StepError::permanent(format!("the resource of Nexus at {site} cannot be read from {path}: {error}"))
    })
}

/// Refuses if Nexus exists at this site: a failed move must be able to stop it again, and must only stop its own.
pub(super) async fn is_absent(side: &Side) -> Result<(), StepError> {
    let ((resource, nexus), at) = (resource(side).await?, side.name());
    let delete = format!("kubectl -n {} delete {nexus}", resource.namespace);
    let site = Site::new(side.ctx.standby()?.clone(), resource, &side.ctx.bundle()?).await?;
    if let Some(left) = site.observe().await?.left(&site) {
        return Err(StepError::permanent(format!(
            "{at} has a Nexus already: {left}. If it is unused, run `{delete}` there"
        )));
    }
    may_stop(side).await
}

/// Refuses unless the account may delete the resource.
pub(crate) async fn may_stop(side: &Side<impl Borrow<ReadContext>>) -> Result<(), StepError> {
    let ((_, nexus), at) = (resource(side).await?, side.name());
    match send_once(nexus.api.delete(&nexus.name, &DeleteParams::default().dry_run())).await {
        Err(fault) if fault.code() != Some(404) => {
            Err(fault.of_read(format!("the way back needs the right to delete {nexus} at {at}")))
        }
        _ => Ok(()),
    }
}

/// Stops Nexus, and waits until its volumes are released.
pub(crate) async fn stop(side: &Side) -> Result<String, StepError> {
    let (mut ctx, within) = (side.ctx.with_sites_swapped(), within(side));
    // No pod is deleted by force: its last uploads may not be on the disk yet.
    Arc::make_mut(&mut ctx.pair).fence.polite = Some(Span(2 * within));
    match workload::stop(&ctx, Instant::now() + within).await? {
        Verdict::Confirmed(how) => Ok(how),
        Verdict::Shown(why) => Err(StepError::permanent(format!("Nexus did not stop within {within:?}: {why}"))),
        Verdict::Said(why) | Verdict::Unconfirmed(why) | Verdict::Incomplete(why) => Err(StepError::transient(why)),
    }
}

/// Starts Nexus, and waits until it is ready. The account at the other site may read the resource, but not watch it.
pub(crate) async fn start(side: &Side) -> Result<String, StepError> {
    refuse_overwritten(side).await?;
    let ((resource, nexus), kept) = (resource(side).await?, kept(side)?);
    let left = || async {
        let why = match nexus.get().await? {
            None => nexus.apply(&side.ctx, &kept).await.map(|_| Some("it was applied".into()))?,
            Some(going) if going.metadata.deletion_timestamp.is_some() => Some("it is still being deleted".into()),
            Some(current) => deploy::not_ready(&side.ctx, &resource, &json!(current)),
        };
        Ok(why.map(|why| format!("{nexus} at {} is not ready: {why}", side.name())))
    };
    side.until_within(within(side), left).await?;
    Ok(format!("{nexus} at {} is ready", side.name()))
}

/// Nothing starts on an image that a return has not finished (X8).
async fn refuse_overwritten(side: &Side) -> Result<(), StepError> {
    if !side.ctx.uses_clone() {
        return Ok(());
    }
    match claims::volume_state(&side.ctx, &side.ctx.bundle()?, side.ctx.standby()?, Some(side.cli())).await? {
        VolumeState::Overwritten { image } => Err(marks::overwritten(&image, side.name())),
        _ => Ok(()),
    }
}

async fn resource(side: &Side<impl Borrow<ReadContext>>) -> Result<(CustomResource, Object), StepError> {
    let resource = deploy::load(side.read(), Some(&side.read().bundle()?))?;
    let at = resource.at(side.read().standby()?).await?;
    Ok((resource, at))
}

/// How long Nexus may take to start or to stop.
pub(crate) fn within(side: &Side) -> Duration {
    side.ctx.pair.deploy.as_ref().map_or(side.ctx.limits().step_overdue, |deploy| deploy.ready_within).0
}

/// Not in the folder of the run: a return needs it weeks later.
fn path(side: &Side) -> PathBuf {
    let site = if side.is_local { "local" } else { "remote" };
    side.ctx.state.join("stopped").join(format!("{}.{site}.json", as_file_name(&side.ctx.pair.name)))
}
