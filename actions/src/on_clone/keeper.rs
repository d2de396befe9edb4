//! A pod that has the clone for a moment before Nexus does: it makes it read-only, and finds out whether the network isolates it.
//!
//! A Nexus that starts with `db/frozen.marker` takes no writes, and runs no task and sends no mail until it is released (measured on
//! 3.71). At the first request it would be too late: overdue tasks run 4 s before it answers.
//!
//! In: the image and the user of the pod that runs at the active site, so that the marker is Nexus' own. Out: the marker is written.
//! Start reading at [`prepare`].

use std::time::Duration;

use k8s_openapi::api::core::v1::{ContainerStateTerminated, Pod};
use kube::Api;
use serde_json::{Value, json};
use tokio::time::Instant;

use super::Clone;
use crate::bundle::Bundle;
use crate::custom_resource::replace_registries;
use crate::kube_apply::Object;
use crate::kube_call::shortened;
use crate::kube_watch::Watched;
use crate::recovery_point::Mould;
use crate::{Context, StepDone, StepError, pods};

/// The image may have to be pulled first.
const WITHIN: Duration = Duration::from_secs(240);

/// Exit codes of [`SCRIPT`]. Any other is that of a program in it.
const NO_NEXUS: i32 = 65;
const REACHES_OUT: i32 = 66;
const NO_TOOL: i32 = 67;

/// Nexus' folder is the volume itself, or one in it. The API server is there for every pod: what reaches it is not isolated.
const SCRIPT: &str = r#"set -eu
cd /nexus-data
for data in . ./*; do [ ! -d "$data/db" ] || break; done
[ -d "$data/db" ] || exit 65
host=$KUBERNETES_SERVICE_HOST port=$KUBERNETES_SERVICE_PORT
if command -v bash >/dev/null; then reaches() { timeout 3 bash -c ": <>/dev/tcp/$host/$port"; }
elif command -v nc >/dev/null; then reaches() { nc -z -w 3 "$host" "$port"; }
else exit 67; fi
if reaches 2>/dev/null; then exit 66; fi
printf %s "$MARKER" >"$data/db/frozen.marker"
# Only this file system: another one on the node may hang.
sync -f "$data" 2>/dev/null || sync"#;

/// Writes the marker, unless an earlier try has.
///
/// # Errors
/// [`StepError::Permanent`] if the volume holds no Nexus, or the network does not isolate its pods.
pub(super) async fn prepare(
    ctx: &Context,
    client: &kube::Client,
    clone: &Clone,
    bundle: &Bundle,
) -> Result<StepDone, StepError> {
    let namespace = &bundle.namespace;
    let claim = bundle.claims.first().map_or("", |claim| claim.claim.name.as_str());
    let mould = Mould::read(&ctx.state, &ctx.pair)?;
    let name = clone.name();
    let keeper = Object::core(client, namespace, "Pod", name);
    if keeper.get().await?.is_none() {
        ctx.gate.progress(format!("pod {name} makes the clone read-only"));
        let mut pod = pod(name, claim, &mould, &marker(ctx));
        // As for Nexus: the registry of the site that is lost does not answer.
        if let Some(deploy) = &ctx.pair.deploy {
            replace_registries(&mut pod, &deploy.image_registry);
        }
        keeper.apply(ctx, &pod).await?;
    }
    let pods: Api<Pod> = Api::namespaced(client.clone(), namespace);
    let watched = Watched::one(pods, format!("pod {name}"), name);
    let deadline = Instant::now() + WITHIN;
    loop {
        let seen = watched.list().await?;
        let ended = seen.items.first().and_then(ended);
        match ended {
            Some(end) if end.exit_code == 0 => return Ok(StepDone::saying("read-only and isolated")),
            Some(end) => return Err(refusal(ctx, end)),
            None if Instant::now() >= deadline => {
                let state = pods::summary(&seen.items);
                return Err(StepError::permanent(format!(
                    "the clone was not made read-only within {WITHIN:?}: {state}"
                )));
            }
            None => watched.changed(&seen.version).await,
        }
    }
}

fn ended(pod: &Pod) -> Option<&ContainerStateTerminated> {
    let containers = pod.status.as_ref()?.container_statuses.as_ref()?;
    containers.iter().find_map(|container| container.state.as_ref()?.terminated.as_ref())
}

fn refusal(ctx: &Context, end: &ContainerStateTerminated) -> StepError {
    let site = ctx.standby_site();
    StepError::permanent(match end.exit_code {
        NO_NEXUS => "the clone holds no Nexus: no folder db lies in it".to_owned(),
        REACHES_OUT => format!(
            "the network of {site} does not isolate pods: a NetworkPolicy has no effect there, and a second Nexus would reach the outside. \
             Use a network plugin that enforces policies, or set takeover: promote"
        ),
        NO_TOOL => {
            "the image of Nexus has neither bash nor nc, so that nobody can tell whether its pod is isolated".to_owned()
        }
        code => {
            let message = end.message.as_deref().or(end.reason.as_deref()).unwrap_or_default();
            format!("the clone could not be made read-only: exit {code}: {}", shortened(message))
        }
    })
}

/// What Nexus shows as the reason.
fn marker(ctx: &Context) -> String {
    let now = jiff::Timestamp::now().strftime("%Y-%m-%dT%H:%M:%S.000Z").to_string();
    let reason = format!("prepared by understudy, run {}", ctx.order.run);
    json!({ "reason": reason, "frozenAt": now, "frozenBy": "understudy", "frozenByIp": "127.0.0.1" }).to_string()
}

fn pod(name: &str, claim: &str, mould: &Mould, marker: &str) -> Value {
    let volume = json!([{ "name": "data", "persistentVolumeClaim": { "claimName": claim } }]);
    json!({
        "apiVersion": "v1",
        "kind": "Pod",
        "metadata": { "name": name },
        "spec": {
            "restartPolicy": "Never",
            "automountServiceAccountToken": false,
            "securityContext": mould.pod_security,
            "imagePullSecrets": mould.pull_secrets,
            "tolerations": mould.tolerations,
            "volumes": volume,
            "containers": [{
                "name": "keeper",
                "image": mould.image,
                "securityContext": mould.security,
                "command": ["sh", "-c", SCRIPT],
                "env": [{ "name": "MARKER", "value": marker }],
                "volumeMounts": [{ "name": "data", "mountPath": "/nexus-data" }],
                "terminationMessagePolicy": "FallbackToLogsOnError",
            }],
        },
    })
}
