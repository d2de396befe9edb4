//! The pods of a namespace: their state and their claims.
//!
//! In: a namespace. Out: its pods, read now. Start reading at [`list`].

use std::cmp::Reverse;

use k8s_openapi::api::core::v1::{Container, ContainerStatus, Pod};
use k8s_openapi::apimachinery::pkg::apis::meta::v1::OwnerReference;
use kube::api::DeleteParams;
use kube::{Api, ResourceExt};
use serde_json::json;

use crate::k8s::call::{shortened, try_write};
use crate::k8s::change::{Change, only};
use crate::k8s::nexus_container::{DATA, evidence};
use crate::k8s::watch::Watched;
use crate::{Context, StepError};

/// In seconds. With 0 the object would disappear at once, while its containers still have the volume mounted.
const SHORT_GRACE: u32 = 1;

/// At most this many pods are named in a message; the rest are counted.
const NAMED: usize = 5;

pub(crate) async fn list(client: &kube::Client, namespace: &str) -> Result<Vec<Pod>, StepError> {
    Ok(Watched::of_namespace(client, "pods", namespace).list().await?.items)
}

/// Whether it may still run, now or later.
pub(crate) fn is_active(pod: &Pod) -> bool {
    !matches!(phase(pod), "Succeeded" | "Failed")
}

/// Whether it was deleted, and is still there.
pub(crate) fn is_terminating(pod: &Pod) -> bool {
    pod.metadata.deletion_timestamp.is_some()
}

/// The object that has made it, such as a StatefulSet or a Job.
pub(crate) fn controller(pod: &Pod) -> Option<&OwnerReference> {
    pod.owner_references().iter().find(|owner| owner.controller == Some(true))
}

/// Whether its containers run now.
pub(crate) fn is_running(pod: &Pod) -> bool {
    phase(pod) == "Running" && pod.metadata.deletion_timestamp.is_none()
}

/// Whether it runs, and its readiness probes pass.
pub(crate) fn is_ready(pod: &Pod) -> bool {
    let mut conditions = pod.status.iter().flat_map(|status| status.conditions.iter().flatten());
    is_running(pod) && conditions.any(|condition| condition.type_ == "Ready" && condition.status == "True")
}

/// Whether one of its containers was started, so that its volumes are mounted.
pub(crate) fn has_started(pod: &Pod) -> bool {
    let has_run = |one: &ContainerStatus| one.state.as_ref().is_some_and(|state| state.waiting.is_none());
    containers(pod).any(|one| one.restart_count > 0 || has_run(one))
}

/// The states of its init containers, then of the others.
pub(crate) fn containers(pod: &Pod) -> impl Iterator<Item = &ContainerStatus> {
    pod.status
        .iter()
        .flat_map(|status| status.init_container_statuses.iter().chain(&status.container_statuses).flatten())
}

/// Deletes a pod with a minimal grace period. A terminating pod is left alone, because the kubelet keeps its original
/// period (tested on 1.34).
pub(crate) async fn kill(ctx: &Context, client: &kube::Client, namespace: &str, pod: &Pod) -> Result<(), StepError> {
    if pod.metadata.deletion_timestamp.is_some() {
        return Ok(());
    }
    let params = DeleteParams { grace_period_seconds: Some(SHORT_GRACE), ..only(&pod.uid().unwrap_or_default()) };
    let api: Api<Pod> = Api::namespaced(client.clone(), namespace);
    match try_write(&*ctx.gate, Change::delete(&api, name(pod), params)).await? {
        Err(fault) if !matches!(fault.code(), Some(404 | 409)) => {
            Err(fault.of_write(format!("failed to delete pod {}", name(pod))))
        }
        _ => Ok(()),
    }
}

/// In a pod of Nexus, the container of Nexus among those that mount `claim`, and where.
pub(crate) fn container_of<'a>(pod: &'a Pod, claim: &str) -> Option<(&'a Container, &'a str)> {
    let spec = pod.spec.as_ref()?;
    let mut volumes = spec.volumes.iter().flatten();
    let volume =
        volumes.find(|one| one.persistent_volume_claim.as_ref().is_some_and(|source| source.claim_name == claim))?;
    let mounts = spec.containers.iter().flat_map(|container| {
        let mounts = container.volume_mounts.iter().flatten().filter(|mount| mount.name == volume.name);
        mounts.map(move |mount| (container, mount.mount_path.as_str()))
    });
    mounts.min_by_key(|(container, path)| rank(container, path))
}

/// The container of Nexus with its data directory has the lowest rank of all containers and their mounts.
pub(crate) fn rank(container: &Container, path: &str) -> (Reverse<usize>, bool) {
    (Reverse(evidence(&json!(container))), path != DATA)
}

pub(crate) fn mounts(pod: &Pod, claim: &str) -> bool {
    claims(pod).any(|name| name == claim)
}

pub(crate) fn claims(pod: &Pod) -> impl Iterator<Item = &str> {
    let volumes = pod.spec.iter().flat_map(|spec| spec.volumes.iter().flatten());
    volumes.filter_map(|volume| Some(volume.persistent_volume_claim.as_ref()?.claim_name.as_str()))
}

pub(crate) fn name(pod: &Pod) -> &str {
    pod.metadata.name.as_deref().unwrap_or_default()
}

fn phase(pod: &Pod) -> &str {
    pod.status.as_ref().and_then(|status| status.phase.as_deref()).unwrap_or("Pending")
}

/// The state of the pods, on one line.
pub(crate) fn summary<'p>(pods: impl IntoIterator<Item = &'p Pod>) -> String {
    let pods = Vec::from_iter(pods);
    if pods.is_empty() {
        return "no pod yet".into();
    }
    let mut texts: Vec<_> = pods.iter().take(NAMED).copied().map(one).collect();
    if pods.len() > NAMED {
        texts.push(format!("{} more", pods.len() - NAMED));
    }
    texts.join(", ")
}

fn one(pod: &Pod) -> String {
    let state = if pod.metadata.deletion_timestamp.is_some() { "ending" } else { phase(pod) };
    match trouble(pod) {
        Some(trouble) => format!("pod {} {state} ({trouble})", name(pod)),
        None => format!("pod {} {state}", name(pod)),
    }
}

/// Why it does not run yet, according to the scheduler or the kubelet.
fn trouble(pod: &Pod) -> Option<String> {
    let status = pod.status.as_ref()?;
    let waiting = containers(pod).filter_map(|one| one.state.as_ref()?.waiting.as_ref()?.reason.clone()).next();
    let unmet = status.conditions.iter().flatten().find(|condition| condition.status != "True");
    let mut ends = containers(pod)
        .filter(|one| !one.ready)
        .filter_map(|one| one.last_state.as_ref()?.terminated.as_ref()?.reason.clone());
    ends.find(|reason| reason == "OOMKilled")
        .or(waiting)
        .or_else(|| unmet.and_then(|condition| condition.reason.clone()))
        .map(|reason| shortened(&reason))
}

/// How long the pod took to become ready; `None` if it is not ready, or was restarted.
pub(crate) fn seconds_to_start(pod: &Pod) -> Option<i64> {
    let status = pod.status.as_ref().filter(|_| containers(pod).all(|one| one.restart_count == 0))?;
    let ready = status.conditions.iter().flatten().find(|one| one.type_ == "Ready" && one.status == "True")?;
    let seconds = ready.last_transition_time.as_ref()?.0.as_second() - status.start_time.as_ref()?.0.as_second();
    // A readiness probe that failed for a while changes that time too.
    (0..3600).contains(&seconds).then_some(seconds)
}

#[cfg(test)]
mod tests;
