//! The Deployment of rbd-mirror: scales it to 0 and back, and meanwhile prevents Rook's operator from restoring it.
//!
//! In: the Deployment. Out: its number of replicas, as a note, and 0 replicas now. Start reading at
//! [`stop_deployment`].

use std::collections::BTreeMap;

use k8s_openapi::api::apps::v1::Deployment;
use kube::Api;
use serde_json::json;
use tokio::time;
use understudy_config::{DeploymentRef, Quiesce, Rbd};
use understudy_core::{Note, Step};

use crate::k8s::call::try_write;
use crate::k8s::change::Change;
use crate::rbd::quiesce_notes::{REPLICAS, Scaled};
use crate::{Context, StepError};

/// The note of the Deployment that has our [`SKIP_LABEL`]: `NAMESPACE/NAME`.
const KEPT: Note<String> = Note::text("kept");

/// While the Deployment has this label, with any value, Rook's operator does not change rbd-mirror. Without it each
/// reconciliation of the CephRBDMirror, such as after a restart of the operator, restores the replicas.
///
/// # Source
/// Rook 1.13 and newer, `GetDaemonsToSkipReconcile`. Rook 1.12 ignores it.
const SKIP_LABEL: &str = "ceph.rook.io/do-not-reconcile";

/// The value of our label: an existing label is not removed.
const OURS: &str = "understudy";

/// Rook's label on each Deployment of rbd-mirror.
const OF_ROOK: (&str, &str) = ("app", "rook-ceph-rbd-mirror");

/// Notes its replicas, then scales it to 0.
pub(super) async fn stop_deployment(
    ctx: &Context,
    settings: &Rbd,
    deployment: &DeploymentRef,
) -> Result<String, StepError> {
    let now = replicas(ctx, settings, deployment).await?;
    let name = full_name(deployment);
    let Some(now) = now else {
        return Err(StepError::permanent(format!(
            "there is no Deployment {name} at {}: correct storage.rbd.quiesce.deployment",
            ctx.standby_site()
        )));
    };
    // The first note counts: a later attempt finds the 0 that an earlier one has set. A note of 0 means that another
    // pair had stopped it, which has started it again since.
    if ctx
        .noted_by(Step::Quiesce, REPLICAS)?
        .is_none_or(|scaled| !scaled.is_of(&name) || scaled.replicas == 0 && now > 0)
    {
        // There is only one note: the one about another Deployment would be lost.
        no_other_is_down(ctx, settings).await?;
        ctx.note(REPLICAS, &Scaled { replicas: now, name: Some(name.clone()) }).await?;
    }
    let operator = keep_operator_out(ctx, settings, deployment).await?;
    if now == 0 {
        return Ok(format!("Deployment {name} has no replicas{operator}"));
    }
    scale(ctx, settings, deployment, 0).await?;
    Ok(format!("Deployment {name} scaled from {now} to 0{operator}"))
}

/// The settings may have changed since a Deployment was stopped. One that was scaled or deleted since is not restored
/// by us.
pub(super) async fn no_other_is_down(ctx: &Context, settings: &Rbd) -> Result<(), StepError> {
    let Some(Scaled { replicas: before @ 1.., name: Some(name) }) = ctx.noted_by(Step::Quiesce, REPLICAS)? else {
        return Ok(());
    };
    let is_named = matches!(&settings.quiesce, Quiesce::Deployment(deployment) if full_name(deployment) == name);
    let Some((namespace, short)) = name.split_once('/').filter(|_| !is_named) else { return Ok(()) };
    let deployment = DeploymentRef { namespace: namespace.into(), name: short.into() };
    if matches!(replicas(ctx, settings, &deployment).await, Ok(None | Some(1..))) {
        return Ok(());
    }
    Err(StepError::permanent(format!(
        "Deployment {name} at {site} was scaled from {before} to 0, and storage.rbd.quiesce no longer names it: run `kubectl -n \
         {namespace} scale deployment {short} --replicas {before}` at {site}, or put the setting back and reload, then retry",
        site = ctx.standby_site()
    )))
}

/// Restores its replicas.
pub(super) async fn scale_back(
    ctx: &Context,
    settings: &Rbd,
    deployment: &DeploymentRef,
    before: i32,
) -> Result<String, StepError> {
    let name = full_name(deployment);
    match replicas(ctx, settings, deployment).await? {
        // Only our own 0 is reverted: any other number was set on purpose.
        Some(0) => {
            scale(ctx, settings, deployment, before).await?;
            Ok(format!("Deployment {name} scaled to {before}"))
        }
        Some(now) => Ok(format!("Deployment {name} has {now} replicas")),
        None => Ok(format!("Deployment {name} is not there any more")),
    }
}

/// The desired number of replicas; `None` if the Deployment does not exist.
async fn replicas(ctx: &Context, settings: &Rbd, deployment: &DeploymentRef) -> Result<Option<i32>, StepError> {
    let what = format!("failed to read the Deployment {}", full_name(deployment));
    match time::timeout(settings.timeout.0, deployments(ctx, deployment)?.get_scale(&deployment.name)).await {
        Ok(Ok(scale)) => Ok(Some(scale.spec.and_then(|spec| spec.replicas).unwrap_or(0))),
        Ok(Err(error)) if code(&error) == Some(404) => Ok(None),
        Ok(Err(error)) if matches!(code(&error), Some(401 | 403)) => {
            let what = format!("{what}: the right to get and patch deployments/scale is missing");
            Err(StepError::permanent(what).because(error))
        }
        Ok(Err(error)) => Err(StepError::transient(what).because(error)),
        Err(elapsed) => Err(StepError::transient(what).because(elapsed)),
    }
}

/// Sets the number of replicas. Safe to repeat: the number is set, not added.
async fn scale(ctx: &Context, settings: &Rbd, deployment: &DeploymentRef, to: i32) -> Result<(), StepError> {
    let permit = ctx.gate.permit().await?;
    let what = format!("failed to scale the Deployment {} to {to}", full_name(deployment));
    let api = deployments(ctx, deployment)?;
    let (call, left) = Change::scale(&api, &deployment.name, to).permitted(permit)?;
    match time::timeout(settings.timeout.0.min(left), call).await {
        Ok(Ok(_)) => Ok(()),
        Ok(Err(error)) => Err(match code(&error) {
            Some(401 | 403 | 404 | 422) => StepError::permanent(what).because(error),
            Some(..500) => StepError::transient(what).because(error),
            _ => StepError::unknown(what).because(error),
        }),
        Err(elapsed) => Err(StepError::unknown(what).because(elapsed)),
    }
}

/// The status code of a refusal.
fn code(error: &kube::Error) -> Option<u16> {
    if let kube::Error::Api(status) = error { Some(status.code) } else { None }
}

fn deployments(ctx: &Context, deployment: &DeploymentRef) -> Result<Api<Deployment>, StepError> {
    let client = ctx
        .standby
        .clone()
        .ok_or_else(|| StepError::permanent("clusters.standby is not set: set it, or quiesce by command"))?;
    Ok(Api::namespaced(client, &deployment.namespace))
}

/// `NAMESPACE/NAME`.
pub(super) fn full_name(deployment: &DeploymentRef) -> String {
    format!("{}/{}", deployment.namespace, deployment.name)
}

/// If this is not possible, the text says so and the step continues: the operator seldom reconciles.
async fn keep_operator_out(
    ctx: &Context,
    settings: &Rbd,
    deployment: &DeploymentRef,
) -> Result<&'static str, StepError> {
    const NO_RIGHT: &str = " (if it is Rook's, its operator may start rbd-mirror again meanwhile: the right to get and patch this \
                            Deployment is missing)";
    let Some(labels) = labels(ctx, settings, deployment).await? else { return Ok(NO_RIGHT) };
    if labels.get(OF_ROOK.0).is_none_or(|app| app != OF_ROOK.1) || labels.contains_key(SKIP_LABEL) {
        return Ok("");
    }
    let name = full_name(deployment);
    if ctx.noted_by(Step::Quiesce, KEPT)?.is_some_and(|kept| kept != name) {
        // There is only one note: the other Deployment's label would be forgotten.
        remove_skip_label(ctx, settings).await?;
    }
    ctx.note(KEPT, &name).await?;
    Ok(if label(ctx, deployment, Some(OURS)).await? { "" } else { NO_RIGHT })
}

/// Removes our label from the Deployment that has it, even if the settings name another one now.
///
/// # Errors
/// [`StepError::Permanent`] with the command, if we lack the right.
pub(crate) async fn remove_skip_label(ctx: &Context, settings: &Rbd) -> Result<(), StepError> {
    let labelled = ctx.noted_by(Step::Quiesce, KEPT)?;
    let Some((namespace, name)) = labelled.as_ref().and_then(|name| name.split_once('/')) else {
        return Ok(());
    };
    let deployment = DeploymentRef { namespace: namespace.into(), name: name.into() };
    let is_done = match labels(ctx, settings, &deployment).await? {
        Some(labels) if labels.get(SKIP_LABEL).is_none_or(|value| value != OURS) => true,
        Some(_) => label(ctx, &deployment, None).await?,
        None => false,
    };
    if is_done {
        return Ok(());
    }
    Err(StepError::permanent(format!(
        "Deployment {namespace}/{name} still has the label that keeps Rook's operator from changing it, and the right to get and \
         patch it is missing: run `kubectl -n {namespace} label deployment {name} {SKIP_LABEL}-` at {}, then skip this step",
        ctx.standby_site()
    )))
}

type Labels = BTreeMap<String, String>;

/// Its labels, which are empty if it does not exist; `None` if we lack the right.
async fn labels(ctx: &Context, settings: &Rbd, deployment: &DeploymentRef) -> Result<Option<Labels>, StepError> {
    let api = deployments(ctx, deployment)?;
    let what = || format!("failed to read the labels of Deployment {}", full_name(deployment));
    match time::timeout(settings.timeout.0, api.get(&deployment.name)).await {
        Ok(Ok(found)) => Ok(Some(found.metadata.labels.unwrap_or_default())),
        Ok(Err(error)) if code(&error) == Some(404) => Ok(Some(BTreeMap::new())),
        Ok(Err(error)) if code(&error) == Some(403) => Ok(None),
        Ok(Err(error)) => Err(StepError::transient(what()).because(error)),
        Err(elapsed) => Err(StepError::transient(what()).because(elapsed)),
    }
}

/// Sets or removes our label; false if we lack the right.
async fn label(ctx: &Context, deployment: &DeploymentRef, value: Option<&str>) -> Result<bool, StepError> {
    let patch = json!({ "metadata": { "labels": { SKIP_LABEL: value } } });
    let api = deployments(ctx, deployment)?;
    match try_write(&*ctx.gate, Change::merge(&api, &deployment.name, &patch)).await? {
        Ok(_) => Ok(true),
        Err(fault) if fault.code() == Some(403) => Ok(false),
        Err(fault) => Err(fault.of_write(format!("failed to label Deployment {}", full_name(deployment)))),
    }
}
