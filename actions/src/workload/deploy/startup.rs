//! How long a pod may take to start, by its own settings.
//!
//! In: the pod, each time it is read. Out: a deadline. Start reading at [`Startup::deadline`].

use std::time::Duration;

use k8s_openapi::api::core::v1::{ContainerStatus, Pod, Probe};
use tokio::time::Instant;

use crate::k8s::pods;

/// Kubernetes has no limit for an init container. One that changes the owner of ten million files with 0.2 CPU needs hours.
const INIT_WITHIN: Duration = Duration::from_secs(4 * 3600);

/// When each stage of a start was first seen.
#[derive(Debug, Default)]
pub(super) struct Startup {
    init: Option<Instant>,
    /// What follows the init containers.
    main: Option<Instant>,
}

impl Startup {
    /// Until when `pod` is waited for. After its init containers it gets the time that its probes allow, and at least `within`. After a
    /// restart it gets only `within`. `None` if nothing in it has started.
    pub(super) fn deadline(&mut self, pod: &Pod, within: Duration) -> Option<Instant> {
        let spec = pod.spec.as_ref()?;
        let status = pod.status.as_ref()?;
        let runs = |one: &ContainerStatus| one.state.as_ref().is_some_and(|state| state.running.is_some());
        // A sidecar is an init container that runs for ever. The pod waits only until it has started.
        let is_waited_for = |one: &&ContainerStatus| {
            let mut sidecars =
                spec.init_containers.iter().flatten().filter(|of| of.restart_policy.as_deref() == Some("Always"));
            one.started == Some(false) || !sidecars.any(|sidecar| sidecar.name == one.name)
        };
        let has_failed = pods::containers(pod).any(|one| one.restart_count > 0);
        if status.container_statuses.iter().flatten().any(runs) {
            let probes = spec.containers.iter().map(|one| allowed(&one.startup_probe) + allowed(&one.readiness_probe));
            let by_probes = probes.max().filter(|_| !has_failed).unwrap_or_default();
            return Some(*self.main.get_or_insert_with(Instant::now) + by_probes.max(within));
        }
        if status.init_container_statuses.iter().flatten().filter(is_waited_for).any(runs) && !has_failed {
            self.main = None;
            return Some(*self.init.get_or_insert_with(Instant::now) + INIT_WITHIN);
        }
        self.init.map(|_| *self.main.get_or_insert_with(Instant::now) + within)
    }
}

/// How long a probe may fail, with the defaults of Kubernetes.
fn allowed(probe: &Option<Probe>) -> Duration {
    let Some(probe) = probe else { return Duration::ZERO };
    let value = |field: Option<i32>, default| field.and_then(|value| u64::try_from(value).ok()).unwrap_or(default);
    let failures = value(probe.failure_threshold, 3) * value(probe.period_seconds, 10);
    Duration::from_secs(value(probe.initial_delay_seconds, 0) + failures).min(INIT_WITHIN)
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn a_sidecar_that_has_started_is_no_progress() {
        for (policy, started, is_progress) in
            [(None, true, true), (Some("Always"), false, true), (Some("Always"), true, false)]
        {
            let status = json!({
                "name": "log", "image": "", "imageID": "", "ready": false, "restartCount": 0, "started": started, "state": { "running": {} },
            });
            let pod = json!({
                "spec": { "containers": [], "initContainers": [{ "name": "log", "restartPolicy": policy }] },
                "status": { "initContainerStatuses": [status] },
            });

            let deadline = Startup::default().deadline(&serde_json::from_value(pod).unwrap(), Duration::from_secs(60));

            assert_eq!(deadline.is_some(), is_progress, "{policy:?} {started}");
        }
    }
}
