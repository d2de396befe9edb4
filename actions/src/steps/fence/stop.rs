//! Stops a Nexus that has no read-only mode for a switchover, and starts again what any fence has stopped.
//!
//! In: the API server of the active site. Out: its volume is detached, so that the image holds all that Nexus has acknowledged. No pod is
//! deleted by force, and nothing is deleted unless it could be started again. Start reading at [`gracefully`].

use std::sync::Arc;
use std::time::Duration;

use k8s_openapi::api::core::v1::PersistentVolumeClaim;
use kube::api::DeleteParams;
use kube::{Api, ResourceExt};
use serde_json::{Value, json};
use tokio::time::Instant;
use understudy_config::Span;
use understudy_core::Step;

use super::workload::{self, DELETED, copy_path, site_of};
use crate::context::poller::Poller;
use crate::context::state_file::load;
use crate::k8s::call::{get, send_once};
use crate::k8s::object::written;
use crate::nexus::{api_of, last_write, second_instance};
use crate::rbd::verdict::Verdict;
use crate::{Context, ReadContext, StepError};

/// The note that this run stops Nexus instead of making it read-only. Its value is the pod's grace period in seconds,
/// which the core adds to the time limit of the step.
const STOPS: &str = "waits-grace";

/// Time in addition to the pod's grace period, for the operator to uninstall Nexus and for the volume to be detached.
const BEYOND_GRACE: Duration = Duration::from_secs(120);

/// Whether the fence of this run has begun to stop Nexus gracefully.
pub(crate) fn was_begun(ctx: &Context) -> bool {
    ctx.noted_by(Step::Fence, STOPS).is_some()
}

/// Stops Nexus at the active site, or refuses before any effect.
///
/// # Errors
/// Only if the lease is lost or the journal is not writable.
pub(super) async fn gracefully(ctx: &Context) -> Result<Verdict, StepError> {
    let grace = match ctx.noted(STOPS).and_then(|seconds| seconds.parse().ok()) {
        Some(seconds) => seconds,
        None => match prepare(ctx).await {
            Ok(seconds) => match upload_last(ctx).await? {
                Some(failed) => return Ok(failed),
                None => seconds,
            },
            Err(error) => {
                let (site, why) = (ctx.active_site(), error.with_causes());
                return Ok(Verdict::Unconfirmed(format!(
                    "Nexus at {site} has no read-only mode, and was not stopped: {why}"
                )));
            }
        },
    };
    ctx.gate.note(STOPS, grace.to_string()).await?;
    let (mut patient, within) = (ctx.clone(), Duration::from_secs(grace) + BEYOND_GRACE);
    // The last uploads of a pod that is deleted by force may not be on the disk.
    Arc::make_mut(&mut patient.pair).fence.polite = Some(Span(2 * within));
    workload::stop(&patient, Instant::now() + within).await
}

/// Uploads the file that proves a planned move complete. Returns the verdict of the fence if that has failed.
pub(super) async fn upload_last(ctx: &Context) -> Result<Option<Verdict>, StepError> {
    let nexus = ctx.nexus()?;
    match async { last_write::upload(ctx, &api_of(&nexus.primary, nexus).await?, ctx.active_site()).await }.await {
        Err(error @ (StepError::NoLease(_) | StepError::NotNoted(_))) => Err(error),
        uploaded => Ok(uploaded.err().map(|error| Verdict::Unconfirmed(error.with_causes()))),
    }
}

async fn prepare(ctx: &Context) -> Result<u64, StepError> {
    // This must come first: a stopped Nexus cannot be queried.
    match second_instance::refusal(&ctx.pair, ctx.active_site(), ctx.primary()?, &ctx.state).await {
        Some(why) => Err(StepError::permanent(why)),
        None => dry_run_check(ctx).await,
    }
}

/// Checks that Nexus at the active site can be stopped without loss and started again. Changes nothing. Returns the grace period of its
/// pod, in seconds.
///
/// # Errors
/// Why it cannot, and the fix.
pub(crate) async fn dry_run_check(ctx: &ReadContext) -> Result<u64, StepError> {
    let at = ctx.active_site();
    if !ctx.pair.fence.workload {
        return Err(StepError::permanent("the settings do not allow it: write `fence: { workload: true }`"));
    }
    let site = site_of(ctx).await?;
    let observed = site.observe().await?;
    let Some(resource) = observed.resource.as_ref().filter(|found| found.metadata.deletion_timestamp.is_none()) else {
        return Err(StepError::permanent(format!("{} does not exist at {at}: correct deploy.manifest", site.title())));
    };
    if observed.attached_to.is_empty() {
        return Err(StepError::permanent(format!(
            "its volume has no VolumeAttachment at {at}, so nothing would show that it is unmounted: set attachRequired in the CSIDriver"
        )));
    }
    refuse_owned_claims(ctx).await?;
    let dry = DeleteParams::default().dry_run();
    let right = |what: String| {
        format!("the account at {at} needs the right to delete {what} (deploy/kubernetes/primary-fence.yaml)")
    };
    send_once(site.nexus.api.delete(&site.nexus.name, &dry))
        .await
        .map_err(|fault| fault.of_read(right(site.title())))?;
    if let Some(pod) = observed.pods.first() {
        send_once(site.pods.delete(&pod.name_any(), &dry))
            .await
            .map_err(|fault| fault.of_read(right("pods".into())))?;
    }
    site.nexus.try_apply(&ctx.swapped(), &written(json!(resource))).await?;
    let periods = observed.pods.iter().filter_map(|pod| pod.spec.as_ref()?.termination_grace_period_seconds);
    Ok(periods.max().map_or(30, i64::unsigned_abs))
}

/// Refuses claims that would be deleted with Nexus. A claim from a template outlives its StatefulSet; one that has an
/// owner or belongs to a Helm release does not.
pub(crate) async fn refuse_owned_claims(ctx: &ReadContext) -> Result<(), StepError> {
    let bundle = ctx.bundle()?;
    let api: Api<PersistentVolumeClaim> = Api::namespaced(ctx.primary()?.clone(), &bundle.namespace);
    for name in bundle.claims.iter().map(|one| &one.claim.name) {
        let Some(claim) = get(&api, "PersistentVolumeClaim", name).await? else { continue };
        let annotation = |key: &str| claim.annotations().get(key).map(String::as_str);
        let fix = match annotation("meta.helm.sh/release-name") {
            _ if !claim.owner_references().is_empty() => {
                "remove its owner (persistentVolumeClaimRetentionPolicy: Retain)"
            }
            Some(_) if annotation("helm.sh/resource-policy") != Some("keep") => {
                "have the chart annotate it with helm.sh/resource-policy: keep"
            }
            _ => continue,
        };
        return Err(StepError::permanent(format!("claim {name} would be deleted together with Nexus: {fix}")));
    }
    Ok(())
}

/// Reads again that nothing at the active site can write to the volume.
///
/// # Errors
/// [`StepError::Permanent`] if something was started there meanwhile.
pub(crate) async fn confirm(ctx: &Context) -> Result<(), StepError> {
    let site = site_of(ctx).await?;
    match site.observe().await?.left(&site) {
        None => Ok(()),
        Some(left) => Err(StepError::permanent(format!("Nexus at {} was started again: {left}", ctx.active_site()))),
    }
}

/// Creates the resource again if the fence of this run has deleted it, and returns whether it had.
///
/// # Errors
/// [`StepError::Transient`] while the active site does not answer, or is still deleting it.
pub(super) async fn start_again(ctx: &Context) -> Result<bool, StepError> {
    if ctx.noted_by(Step::Fence, DELETED).is_none() {
        return Ok(false);
    }
    let path = copy_path(ctx, ctx.input.run.as_str());
    let kept: Value =
        load(&path).map_err(|error| StepError::permanent(format!("{} cannot be read: {error}", path.display())))?;
    let (site, at, mut poller) = (site_of(ctx).await?, ctx.active_site(), Poller::within(BEYOND_GRACE));
    while let Some(found) = site.nexus.get().await? {
        if found.metadata.deletion_timestamp.is_none() {
            return Ok(true);
        }
        let waiting = format!("{} at {at} is still being deleted", site.title());
        ctx.gate.progress(waiting.clone());
        if !poller.next().await {
            return Err(StepError::transient(waiting));
        }
    }
    ctx.gate.progress(format!("starting {} at {at} again", site.title()));
    site.nexus.apply(ctx, &written(kept)).await.map(|_| true)
}
