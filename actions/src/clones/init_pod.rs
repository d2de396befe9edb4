//! The init pod: it mounts the clone before Nexus does, proves that the network isolates it, and makes it read-only.
//!
//! A Nexus that starts with `db/frozen.marker` takes no writes, runs no task and sends no mail until it is released. A request after
//! its start would be too late: overdue tasks run 4 s before it answers (measured on 3.71).
//!
//! In: the [`PodTemplate`] of the active site, so that this pod runs wherever Nexus can, and under the same policies. Out: the marker is
//! written, and the pod is gone. Start reading at [`run`].

use std::time::Duration;

use k8s_openapi::api::core::v1::{ContainerStateTerminated, ContainerStatus, Pod};
use kube::Api;
use serde_json::{Value, json};
use tokio::time::Instant;

use super::placement;
use crate::clones::isolation::{self, CONNECTS, TEST_LABEL, Targets};
use crate::clones::{CloneRef, objects};
use crate::context::poller::Poller;
use crate::k8s::call::shortened;
use crate::k8s::object::Object;
use crate::k8s::pod_template::PodTemplate;
use crate::k8s::watch::{Watched, read_until};
use crate::k8s::{events, pods};
use crate::manifests::bundle::Bundle;
use crate::manifests::workload_objects::{WorkloadObjects, replace_registries};
use crate::nexus::App;
use crate::{Context, ReadContext, StepError};

/// The image may have to be pulled first.
const WITHIN: Duration = Duration::from_secs(240);

/// For the deletion of the pod, whose grace period is a second.
const GONE_WITHIN: Duration = Duration::from_secs(60);

/// Exit codes of the scripts. Any other is that of a program in them.
const NO_NEXUS: i32 = 65;
const NOT_ISOLATED: i32 = 66;
const NO_TOOL: i32 = 67;
const NO_CONNECTION: i32 = 68;

/// The first container ends once a connection works. Without that, a connection that fails later would prove nothing. On a
/// control-plane node it also notes another target that it reaches.
const CONNECT: &str = r#"end=$(($(date +%s) + LIMIT))
until connects; do [ "$(date +%s)" -lt $end ] || exit 68; pause; done
for one in $others $others $others; do if reaches "$one"; then echo "$one" >"$REACHED"; break; fi; pause; done"#;

/// The second container waits until two connections in a row fail: an enforcer needs up to 7 s to apply a change (measured on
/// kube-router under load). The folder of Nexus is one of the volumes, or a folder in one.
const MARK: &str = r#"cd "$DATA" || exit
for data in ./* ./*/*; do [ ! -d "$data/db" ] || break; done
[ -d "$data/db" ] || exit 65
end=$(($(date +%s) + LIMIT))
other=$(cat "$REACHED" 2>/dev/null)
is_open() { { connects || connects; } && { [ -z "$other" ] || reaches "$other" || reaches "$other"; }; }
while is_open; do [ "$(date +%s)" -lt $end ] || exit 66; pause; done
printf %s "$MARKER" >"$data/db/frozen.marker" || exit
# Only this file system: another one on the node may hang.
sync -f "$data" 2>/dev/null || sync"#;

/// How long each container waits for the network, in seconds.
const LIMIT: &str = "45";

/// Runs the pod to completion, and deletes it. Each attempt starts a new pod, because this process must drive the test
/// from start to end.
///
/// # Errors
/// [`StepError::Permanent`] if the volume holds no Nexus, or the isolation is not proven.
pub(crate) async fn run(
    ctx: &Context,
    clone: &CloneRef,
    bundle: &Bundle,
    template: &PodTemplate,
    resource: &WorkloadObjects,
) -> Result<(), StepError> {
    let client = ctx.standby()?;
    let at = Object::core(client, &bundle.namespace, "Pod", &clone.name);
    let pod = manifest(ctx, clone, bundle, template, resource, &Targets::read(client).await);
    let mut pod = accepted(ctx, &at, pod).await?;
    ctx.may_wait("init-pod", WITHIN).await?;
    loop {
        objects::delete_and_wait(ctx, &at, clone, &mut Poller::within(GONE_WITHIN)).await?;
        if ctx.uses_clone() && clone.image.is_some() {
            placement::avoid_old_kernels(ctx, bundle, &pod["spec"]).await?;
        }
        isolation::allow_test(ctx, clone, bundle).await?;
        ctx.gate.progress(format!("pod {} tests the isolation and makes the clone read-only", clone.name));
        at.apply(ctx, &pod).await?;
        let is_placed = !pod["spec"]["nodeSelector"].is_null() || !pod["spec"]["affinity"].is_null();
        match wait(ctx, clone, bundle, is_placed).await? {
            Ended::Done => break,
            // The nodes of this site have other labels than those of the active one.
            Ended::Unschedulable => remove_fields(&mut pod, &["nodeSelector", "affinity"]),
        }
    }
    // It has the labels of Nexus, and counts towards a quota of objects.
    objects::delete_and_wait(ctx, &at, clone, &mut Poller::within(GONE_WITHIN)).await.map(drop)
}

/// Adapts `pod` until the API server accepts it in a dry run. The service account and the priority class are dropped if
/// necessary: the chart may create the account later, and this site may lack the class.
///
/// # Errors
/// The server's reason for refusing it.
pub(crate) async fn accepted(ctx: &ReadContext, at: &Object, mut pod: Value) -> Result<Value, StepError> {
    // If a pod of the same name exists, this would be an update, and the server allows few of those.
    let mut probe = pod.clone();
    let probe_at = at.named(&format!("{}-dry-run", at.name));
    probe["metadata"]["name"] = json!(probe_at.name);
    if probe_at.try_apply(ctx.standby_site(), &probe).await.is_err() {
        for pod in [&mut pod, &mut probe] {
            remove_fields(pod, &["serviceAccountName", "serviceAccount", "priorityClassName"]);
        }
        probe_at.try_apply(ctx.standby_site(), &probe).await?;
    }
    Ok(pod)
}

pub(crate) fn remove_fields(pod: &mut Value, fields: &[&str]) {
    if let Some(spec) = pod["spec"].as_object_mut() {
        spec.retain(|key, _| !fields.contains(&key.as_str()));
    }
}

enum Ended {
    Done,
    Unschedulable,
}

/// Waits for the pod. When its first container has connected, its exception from the isolation is removed.
async fn wait(ctx: &Context, clone: &CloneRef, bundle: &Bundle, is_placed: bool) -> Result<Ended, StepError> {
    let client = ctx.standby()?;
    let name = &clone.name;
    let watched = Watched::<Pod>::one(Api::namespaced(client.clone(), &bundle.namespace), format!("pod {name}"), name);
    let deadline = Instant::now() + WITHIN;
    let mut is_allowed = true;
    loop {
        let Ok(seen) = read_until(ctx, deadline, watched.list()).await? else {
            watched.changed("").await;
            continue;
        };
        let status = seen.items.first().and_then(|pod| pod.status.clone()).unwrap_or_default();
        let (first, second) = (ended(&status.init_container_statuses), ended(&status.container_statuses));
        // The second container tested the network while connections were still allowed.
        if is_allowed && second.is_some_and(|end| matches!(end.exit_code, 0 | NOT_ISOLATED)) {
            return Err(StepError::transient("the test of the isolation was interrupted"));
        }
        if let Some(failed) = first.into_iter().chain(second).find(|end| end.exit_code != 0) {
            return Err(refusal(ctx, failed));
        }
        if is_allowed && first.is_some() {
            isolation::end_test(ctx, clone, bundle).await?;
            is_allowed = false;
        }
        if second.is_some() {
            return Ok(Ended::Done);
        }
        if is_placed && status.conditions.iter().flatten().any(|one| one.reason.as_deref() == Some("Unschedulable")) {
            return Ok(Ended::Unschedulable);
        }
        if Instant::now() >= deadline {
            let state = pods::summary(&seen.items);
            let warning = events::last_warning(client, &bundle.namespace).await;
            return Err(StepError::permanent(format!(
                "the clone was not made read-only within {WITHIN:?}: {state}{warning}"
            )));
        }
        if let Some(pod) = seen.items.first() {
            let warning = events::why_pending(client, &bundle.namespace, pod).await?;
            if !warning.is_empty() {
                ctx.gate.progress(format!("{}{warning}", pods::summary(&seen.items)));
            }
        }
        watched.changed(&seen.version).await;
    }
}

/// How our container ended. Others may have been injected.
fn ended(containers: &Option<Vec<ContainerStatus>>) -> Option<&ContainerStateTerminated> {
    let ours = containers.iter().flatten().find(|one| matches!(one.name.as_str(), "connect" | "mark"))?;
    ours.state.as_ref()?.terminated.as_ref()
}

fn refusal(ctx: &Context, end: &ContainerStateTerminated) -> StepError {
    let site = ctx.standby_site();
    let way_out = ctx.without_second_nexus();
    StepError::permanent(match end.exit_code {
        NO_NEXUS => "the clone holds no Nexus: it has no folder db".to_owned(),
        NOT_ISOLATED => isolation::not_enforced(ctx),
        NO_TOOL => "the isolation cannot be tested: the image of Nexus has none of curl, bash and nc".to_owned(),
        NO_CONNECTION => format!(
            "the isolation cannot be tested: a pod at {site} cannot connect to the Service kubernetes even while a NetworkPolicy allows \
             it. Allow that connection, or {way_out}"
        ),
        code => {
            let message = end.message.as_deref().or(end.reason.as_deref()).unwrap_or_default();
            format!("the clone could not be made read-only: exit {code}: {}", shortened(message))
        }
    })
}

/// The pod. It asks for the resources of Nexus, and so fits every quota and limit range that Nexus fits.
pub(crate) fn manifest(
    ctx: &ReadContext,
    clone: &CloneRef,
    bundle: &Bundle,
    template: &PodTemplate,
    resource: &WorkloadObjects,
    targets: &Targets,
) -> Value {
    let marker = App::frozen_marker(&clone.run);
    let env = [
        ("MARKER", marker.as_str()),
        ("LIMIT", LIMIT),
        ("DATA", "/volumes"),
        ("REACHED", "/test/reached"),
        ("API_SERVERS", &targets.api_servers),
        ("NAME_SERVER", &targets.name_server),
    ];
    let mut env = env.map(|(name, value)| json!({ "name": name, "value": value })).to_vec();
    env.push(json!({ "name": "NODE", "valueFrom": { "fieldRef": { "fieldPath": "status.hostIP" } } }));
    let of_claim = |(n, claim)| {
        let name = format!("data-{n}");
        let volume = json!({ "name": name, "persistentVolumeClaim": { "claimName": claim } });
        (volume, json!({ "name": name, "mountPath": format!("/volumes/{n}") }))
    };
    let shared = (json!({ "name": "test", "emptyDir": {} }), json!({ "name": "test", "mountPath": "/test" }));
    let (volumes, mounts): (Vec<Value>, Vec<Value>) =
        bundle.claim_names().enumerate().map(of_claim).chain([shared]).unzip();
    let container = |name: &str, script: &str| {
        json!({
            "name": name,
            "image": template.image,
            "imagePullPolicy": template.pull_policy,
            "securityContext": template.security,
            "resources": template.resources,
            "command": ["sh", "-c", format!("{CONNECTS}\n{script}")],
            "env": env,
            "volumeMounts": mounts,
            "terminationMessagePolicy": "FallbackToLogsOnError",
        })
    };
    let mut labels = template.labels.clone();
    labels.insert(TEST_LABEL.into(), "true".into());
    let mut security = template.pod_security.clone();
    if !security["fsGroup"].is_null() {
        // Otherwise the kubelet changes the owner of every file.
        security["fsGroupChangePolicy"] = json!("OnRootMismatch");
    }
    // This site's manifest takes precedence over the other site's pod.
    let placed = |key: &str, known: &Value| find(&resource.object["spec"], key).unwrap_or(known).clone();
    let mut pod = json!({
        "apiVersion": "v1",
        "kind": "Pod",
        "metadata": { "name": clone.name, "labels": labels },
        "spec": {
            "restartPolicy": "Never",
            "terminationGracePeriodSeconds": 1,
            "automountServiceAccountToken": false,
            "serviceAccountName": template.service_account,
            "priorityClassName": template.priority_class,
            "securityContext": security,
            "imagePullSecrets": template.pull_secrets,
            "tolerations": placed("tolerations", &template.tolerations),
            "nodeSelector": placed("nodeSelector", &template.node_selector),
            "affinity": placed("affinity", &template.affinity),
            "volumes": volumes,
            "initContainers": [container("connect", CONNECT)],
            "containers": [container("mark", MARK)],
        },
    });
    // As for Nexus itself: the failed site's registry is unreachable.
    if let Some(deploy) = &ctx.pair.deploy {
        replace_registries(&mut pod, &deploy.image_registry);
    }
    pod
}

/// The first map or list that is called `key` and is not empty, at any depth.
pub(crate) fn find<'v>(value: &'v Value, key: &str) -> Option<&'v Value> {
    let fields = value.as_object()?;
    let is_set = |found: &&Value| match found {
        Value::Object(map) => !map.is_empty(),
        Value::Array(list) => !list.is_empty(),
        _ => false,
    };
    fields.get(key).filter(is_set).or_else(|| fields.values().find_map(|field| find(field, key)))
}

#[cfg(test)]
mod tests;
