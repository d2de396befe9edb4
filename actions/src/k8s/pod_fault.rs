//! Why the pod of Nexus does not serve, according to its status. Pure. Start reading at [`of`].

use std::time::Duration;

use jiff::Timestamp;
use k8s_openapi::api::core::v1::{ContainerStatus, Pod, PodCondition};
use k8s_openapi::apimachinery::pkg::apis::meta::v1::Time;
use understudy_clients::text::brief;
use understudy_core::PodFault;

use crate::k8s::pods;

/// A large Nexus starts within this time.
const STARTS_WITHIN: Duration = Duration::from_secs(600);

/// In this time a volume is mounted, a killed pod is gone, and the probes notice a Nexus that has become ready.
const SETTLES_WITHIN: Duration = Duration::from_secs(60);

/// - `nexus`: the name of its container.
/// - `recent`: how long ago a container may have ended.
pub(crate) fn of(pod: &Pod, nexus: &str, now: Timestamp, recent: Duration) -> Option<PodFault> {
    let is_within = |time: &Option<Time>, limit: Duration| {
        time.as_ref().is_some_and(|time| now.duration_since(time.0).as_secs_f64() < limit.as_secs_f64())
    };
    // It is the end of the grace period.
    if pod.metadata.deletion_timestamp.is_some() {
        return is_within(&pod.metadata.deletion_timestamp, SETTLES_WITHIN).then_some(PodFault::Restarting);
    }
    if let Some(refusal) = condition(pod, "PodScheduled").filter(|one| one.status == "False") {
        return Some(PodFault::Unschedulable { why: brief(refusal.message.as_deref().unwrap_or_default()) });
    }
    let of_container = |status: &ContainerStatus| {
        let ended =
            [&status.state, &status.last_state].into_iter().find_map(|state| state.as_ref()?.terminated.as_ref())?;
        let container = status.name.clone();
        // Nexus exits with 0 after a failed start, and an init container after its work.
        let has_failed = !status.ready && (ended.exit_code != 0 || container == nexus);
        let is_running = status.state.as_ref().is_some_and(|state| state.running.is_some());
        match ended.reason.as_deref() {
            _ if is_running && !is_within(&ended.finished_at, recent) => None,
            Some("OOMKilled") if has_failed => {
                Some(PodFault::OutOfMemory { limit: memory_limit(pod, &container), container })
            }
            // The first end may be the restart of its node.
            _ if has_failed && status.restart_count > i32::from(is_running) => {
                Some(PodFault::Crashes { container, exit_code: ended.exit_code })
            }
            _ => None,
        }
    };
    let is_starting = || {
        let mut started = pods::containers(pod).filter_map(|one| one.state.as_ref()?.running.as_ref());
        let is_young = started.any(|running| is_within(&running.started_at, STARTS_WITHIN));
        match condition(pod, "Ready").filter(|ready| ready.status == "True") {
            Some(ready) => is_young && is_within(&ready.last_transition_time, SETTLES_WITHIN),
            None => is_young || is_within(&pod.metadata.creation_timestamp, SETTLES_WITHIN),
        }
    };
    let fault = pods::containers(pod).find_map(|status| no_image(status).or_else(|| of_container(status)));
    fault.or_else(|| is_starting().then_some(PodFault::Restarting))
}

fn condition<'p>(pod: &'p Pod, kind: &str) -> Option<&'p PodCondition> {
    pod.status.as_ref()?.conditions.as_ref()?.iter().find(|one| one.type_ == kind)
}

pub(crate) fn no_image(status: &ContainerStatus) -> Option<PodFault> {
    let waiting = status.state.as_ref()?.waiting.as_ref()?;
    let message = waiting.message.as_deref().unwrap_or_default();
    let is_wrong = match waiting.reason.as_deref()? {
        "InvalidImageName" | "ErrImageNeverPull" => true,
        "ErrImagePull" | "ImagePullBackOff" => message.contains(": not found") || message.contains("manifest unknown"),
        _ => return None,
    };
    Some(PodFault::NoImage { image: brief(&status.image), is_wrong })
}

fn memory_limit(pod: &Pod, container: &str) -> Option<String> {
    let spec = pod.spec.as_ref()?;
    let found =
        spec.containers.iter().chain(spec.init_containers.iter().flatten()).find(|one| one.name == container)?;
    Some(found.resources.as_ref()?.limits.as_ref()?.get("memory")?.0.clone())
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::*;

    const NOW: &str = "2026-01-01T12:00:00Z";
    const LONG_AGO: &str = "2026-01-01T09:00:00Z";

    #[test]
    fn each_state_of_the_container_has_its_fault() {
        let ended = |reason, at| json!({ "terminated": { "reason": reason, "exitCode": 137, "finishedAt": at } });
        let waiting = |reason, message| json!({ "waiting": { "reason": reason, "message": message } });
        let running = |at| json!({ "running": { "startedAt": at } });
        let memory = Some(PodFault::OutOfMemory { container: "nexus".into(), limit: Some("1Gi".into()) });
        let crash = Some(PodFault::Crashes { container: "nexus".into(), exit_code: 137 });
        let image = |is_wrong| Some(PodFault::NoImage { image: "nexus3:3".into(), is_wrong });
        for (state, last, restarts, expected) in [
            (waiting("CrashLoopBackOff", ""), ended("OOMKilled", NOW), 3, memory.clone()),
            (running(NOW), ended("OOMKilled", NOW), 1, memory),
            (running(LONG_AGO), ended("OOMKilled", LONG_AGO), 1, None),
            (running(NOW), ended("Error", NOW), 1, Some(PodFault::Restarting)),
            (running(NOW), ended("Error", NOW), 2, crash),
            (waiting("ErrImagePull", "nexus3:3: not found"), json!({}), 0, image(true)),
            (waiting("ImagePullBackOff", "i/o timeout"), json!({}), 0, image(false)),
            (waiting("ContainerCreating", ""), json!({}), 0, None),
        ] {
            let status = json!({ "name": "nexus", "image": "nexus3:3", "state": state, "lastState": last, "restartCount": restarts });

            assert_eq!(fault(json!({}), json!({ "containerStatuses": [status] })), expected, "{status}");
        }
    }

    #[test]
    fn a_pod_without_a_node_has_the_words_of_the_scheduler_and_one_that_ends_is_waited_for_until_it_is_overdue() {
        let refused = json!({ "conditions": [{ "type": "PodScheduled", "status": "False", "message": "0/3 nodes" }] });

        assert_eq!(fault(json!({}), refused), Some(PodFault::Unschedulable { why: "0/3 nodes".into() }));
        assert_eq!(fault(json!({ "deletionTimestamp": NOW }), json!({})), Some(PodFault::Restarting));
        assert_eq!(fault(json!({ "deletionTimestamp": LONG_AGO }), json!({})), None);
    }

    fn fault(metadata: Value, status: Value) -> Option<PodFault> {
        let spec = json!({ "containers": [{ "name": "nexus", "resources": { "limits": { "memory": "1Gi" } } }] });
        let pod = serde_json::from_value(json!({ "metadata": metadata, "spec": spec, "status": status })).unwrap();
        of(&pod, "nexus", NOW.parse().unwrap(), Duration::from_secs(300))
    }
}
