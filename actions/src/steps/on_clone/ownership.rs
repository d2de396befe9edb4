//! Measures how long a start of Nexus spent changing the owner of every file. That time grows with the number of files.
//!
//! In: a pod that has started. Out: a warning with the time, and the setting that avoids it. Pure. Start reading at [`cost`].

use k8s_openapi::api::core::v1::{Container, ContainerStatus, Pod};
use k8s_openapi::jiff::Timestamp;

/// The init container of Alauda's chart for 3.76, which a chart value can disable.
const OPTIONAL: &str = "volume-permissions";

/// `None` if the pod changes no owner at its start.
pub(super) fn cost(pod: &Pod) -> Option<String> {
    let parts: Vec<String> = by_containers(pod).chain(by_kubelet(pod)).collect();
    (!parts.is_empty()).then(|| {
        format!(
            "each start of Nexus changes the owner of every file, which takes longer with more files: {}",
            parts.join("; ")
        )
    })
}

fn by_containers(pod: &Pod) -> impl Iterator<Item = String> {
    let containers = pod.spec.iter().flat_map(|spec| spec.init_containers.iter().flatten());
    containers.filter(|container| runs_chown(container)).filter_map(|container| {
        let name = &container.name;
        let ended = init_statuses(pod).find(|status| status.name == *name)?.state.as_ref()?.terminated.as_ref()?;
        let seconds = ended.finished_at.as_ref()?.0.duration_since(ended.started_at.as_ref()?.0).as_secs();
        let fix = match name.as_str() {
            OPTIONAL => "avoid it by the chart value global.permission.initContainer.enabled: false",
            _ => "avoid it by removing `chown -R` from the chart",
        };
        Some(format!("init container {name} took {seconds} s, {fix}"))
    })
}

fn runs_chown(container: &Container) -> bool {
    let words = container.command.iter().chain(&container.args).flatten();
    words.map(String::as_str).collect::<Vec<_>>().join(" ").contains("chown -R")
}

/// The kubelet does it while it mounts the volume, and reports no time of its own for that.
fn by_kubelet(pod: &Pod) -> Option<String> {
    let security = pod.spec.as_ref()?.security_context.as_ref()?;
    if security.fs_group.is_none() || security.fs_group_change_policy.as_deref() == Some("OnRootMismatch") {
        return None;
    }
    let status = pod.status.as_ref()?;
    let first = init_statuses(pod).chain(status.container_statuses.iter().flatten()).filter_map(started).min()?;
    let seconds = first.duration_since(status.start_time.as_ref()?.0).as_secs();
    Some(format!(
        "mounting with fsGroup took {seconds} s, avoid it by fsGroupChangePolicy: OnRootMismatch in the securityContext of the pod"
    ))
}

fn init_statuses(pod: &Pod) -> impl Iterator<Item = &ContainerStatus> {
    pod.status.iter().flat_map(|status| status.init_container_statuses.iter().flatten())
}

fn started(container: &ContainerStatus) -> Option<Timestamp> {
    let state = container.state.as_ref()?;
    let running = state.running.as_ref().and_then(|running| running.started_at.as_ref());
    Some(running.or_else(|| state.terminated.as_ref()?.started_at.as_ref())?.0)
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::*;

    #[test]
    fn each_walk_over_all_files_is_named_with_its_time_and_its_setting() {
        let both = cost(&pod("chown -R 200:200 /nexus-data", json!({ "fsGroup": 200 }))).unwrap();
        let none = cost(&pod("mkdir log", json!({ "fsGroup": 200, "fsGroupChangePolicy": "OnRootMismatch" })));

        assert!(both.contains("volume-permissions took 70 s, avoid it by the chart value global.permission"), "{both}");
        assert!(both.contains("fsGroup took 15 s, avoid it by fsGroupChangePolicy"), "{both}");
        assert_eq!(none, None);
    }

    fn pod(script: &str, security: Value) -> Pod {
        let ended = json!({ "exitCode": 0, "startedAt": "2026-01-01T00:00:15Z", "finishedAt": "2026-01-01T00:01:25Z" });
        let init = json!({ "name": OPTIONAL, "command": ["sh"], "args": ["-c", script] });
        serde_json::from_value(json!({
            "spec": { "securityContext": security, "containers": [], "initContainers": [init] },
            "status": {
                "startTime": "2026-01-01T00:00:00Z",
                "initContainerStatuses": [{ "name": OPTIONAL, "state": { "terminated": ended } }],
            },
        }))
        .unwrap()
    }
}
