//! Stops a Nexus that has no read-only mode, for a switchover.
//!
//! In: the API server of the active site. Out: its volume is detached, so that the image holds all that Nexus has acknowledged. No pod is
//! deleted by force, and nothing is deleted unless it could be started again. Start reading at [`gracefully`].

use std::time::Duration;

use kube::ResourceExt;
use serde_json::json;
use understudy_core::note::GRACE;

use crate::context::verdict::Verdict;
use crate::k8s::object::{Object, written};
use crate::nexus::second_instance;
use crate::workload::stop::{BEYOND_GRACE, Stop, grace_period};
use crate::workload::writes::Method;
use crate::{Context, ReadContext, StepError};

/// Stops Nexus at the active site, or refuses before any effect.
///
/// # Errors
/// Only if the lease is lost or the journal is not writable.
pub(super) async fn gracefully(ctx: &Context) -> Result<Verdict, StepError> {
    let grace = match ctx.noted(GRACE)? {
        Some(seconds) => seconds,
        None => match prepare(ctx).await {
            Ok(seconds) => match upload_last(ctx).await? {
                Some(failed) => return Ok(failed),
                None => seconds,
            },
            Err(error) => {
                let site = ctx.active_site();
                let why = error.with_causes();
                return Ok(Verdict::Unconfirmed(format!(
                    "Nexus at {site} has no read-only mode, and was not stopped: {why}"
                )));
            }
        },
    };
    ctx.note(GRACE, &grace).await?;
    let within = Duration::from_secs(grace) + BEYOND_GRACE;
    ctx.remote().stop_writes(ctx, Method::Delete { pods: Stop::Gracefully, within }).await
}

/// Uploads the file that proves a planned move complete. Returns the verdict of the fence if that has failed.
pub(super) async fn upload_last(ctx: &Context) -> Result<Option<Verdict>, StepError> {
    match async { ctx.remote().app().await?.upload_last(ctx).await }.await {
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
    let workload = ctx.remote().workload().await?;
    let observed = workload.observe().await?;
    let Some(resource) = observed.resource.as_ref().filter(|found| found.metadata.deletion_timestamp.is_none()) else {
        return Err(StepError::permanent(format!(
            "{} does not exist at {at}: correct deploy.manifest",
            workload.title()
        )));
    };
    if observed.attached_to.is_empty() {
        return Err(StepError::permanent(format!(
            "its volume has no VolumeAttachment at {at}, so nothing would show that it is unmounted: set attachRequired in the CSIDriver"
        )));
    }
    ctx.remote().refuse_owned_claims().await?;
    ctx.remote().check_can_stop().await?;
    let right = |what: String| {
        format!("the account at {at} needs the right to delete {what} (deploy/kubernetes/primary-fence.yaml)")
    };
    workload.nexus.try_delete().await.map_err(|fault| fault.of_read(right(workload.title())))?;
    if let Some(pod) = observed.pods.nexus.first() {
        let pod = Object::core(ctx.primary()?, &workload.resource.namespace, "Pod", &pod.name_any());
        pod.try_delete().await.map_err(|fault| fault.of_read(right("pods".into())))?;
    }
    workload.nexus.try_apply(at, &written(json!(resource))).await?;
    Ok(grace_period(&observed))
}
