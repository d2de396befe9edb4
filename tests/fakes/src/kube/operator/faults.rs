//! Pods that do not start, as a real kubelet reports them. Start at [`ending`].

use serde_json::{Value, json};

use super::NexusOperator;
use crate::kube::store::{Store, now};

/// Why a container is ended during each start.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Ending {
    Memory,
    LivenessProbe,
}

/// With these settings a real Nexus never finishes its start.
pub(super) fn ending(pod: &Value) -> Option<Ending> {
    let container = &pod["spec"]["containers"][0];
    if container["resources"]["limits"]["memory"] == "200Mi" {
        return Some(Ending::Memory);
    }
    (container["livenessProbe"]["failureThreshold"] == 1).then_some(Ending::LivenessProbe)
}

impl NexusOperator {
    /// Whether another node holds the volume of an instance, so that no new pod gets it. Returns whether that has changed.
    pub fn set_attached_elsewhere(&self, instance: &str, is_held: bool) -> bool {
        let held = &mut self.lock().attached_elsewhere;
        if is_held { held.insert(instance.to_owned()) } else { held.remove(instance) }
    }

    /// The statuses of the containers of a pod that keeps ending.
    pub(super) fn crash_loop(&self, store: &mut Store, pod: &Value, ending: Ending) -> Value {
        let (reason, exit_code) = match ending {
            Ending::Memory => ("OOMKilled", 137),
            Ending::LivenessProbe => {
                self.record_event(store, pod, "Killing", "Container nexus failed liveness probe, will be restarted");
                // A Nexus that gets SIGTERM during its start exits like this.
                ("Completed", 0)
            }
        };
        let started = &pod["metadata"]["creationTimestamp"];
        let ended = json!({ "terminated": { "reason": reason, "exitCode": exit_code, "startedAt": started, "finishedAt": now() } });
        json!([{ "name": "nexus", "restartCount": 2, "state": { "waiting": { "reason": "CrashLoopBackOff" } }, "lastState": ended }])
    }

    /// Records an event once for each pod and reason.
    pub(super) fn record_event(&self, store: &mut Store, pod: &Value, reason: &str, message: &str) {
        let text = |key: &str| pod["metadata"][key].as_str().unwrap_or_default();
        let name = format!("{}.{}", text("name"), reason.to_lowercase());
        let about = json!({ "kind": "Pod", "namespace": text("namespace"), "name": text("name"), "uid": text("uid") });
        if self.objects(store, "Event").iter().any(|(key, event)| key.name == name && event["involvedObject"] == about)
        {
            return;
        }
        let kind = if reason == "Killing" { "Normal" } else { "Warning" };
        let event = json!({ "involvedObject": about, "reason": reason, "message": message, "type": kind, "count": 1, "lastTimestamp": now() });
        self.apply(store, "Event", text("namespace"), &name, &event);
    }
}
