//! Why the pod of Nexus does not serve, according to its status, its events and its node. Pure. Start reading at [`of`].

use std::time::Duration;

use jiff::Timestamp;
use k8s_openapi::api::core::v1::{ContainerStateTerminated, ContainerStatus, Event, Node, Pod, PodCondition, Probe};
use k8s_openapi::apimachinery::pkg::apis::meta::v1::Time;
use kube::ResourceExt;
use understudy_clients::clock;
use understudy_clients::text::brief;
use understudy_core::{MountFault, PodFault};

use crate::k8s::{events, node_fit, pods};

/// A large Nexus starts within this time.
const STARTS_WITHIN: Duration = Duration::from_secs(600);

/// In this time a volume is mounted, a killed pod is gone, and the probes notice a Nexus that has become ready.
const SETTLES_WITHIN: Duration = Duration::from_secs(60);

/// In this time the image is pulled, and the container is created.
const CREATED_WITHIN: Duration = Duration::from_secs(300);

/// The exit codes after SIGKILL and SIGTERM.
const KILLED: [i32; 2] = [137, 143];

/// What Kubernetes shows about a pod. An account of an earlier release may not read the events or the node.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Shown<'a> {
    pub pod: &'a Pod,
    /// Those of this pod, oldest first.
    pub events: &'a [Event],
    pub node: Option<&'a Node>,
    pub now: Timestamp,
}

/// - `nexus`: the name of its container.
/// - `recent`: how long ago a container may have ended.
pub(crate) fn of(shown: Shown<'_>, nexus: &str, recent: Duration) -> Option<PodFault> {
    let pod = shown.pod;
    // The status of its pods is outdated then.
    if let Some(node) = shown.node.filter(|node| !node_fit::is_ready(node)) {
        return Some(PodFault::NodeLost { node: brief(&node.name_any()) });
    }
    // It is the end of the grace period.
    if pod.metadata.deletion_timestamp.is_some() {
        let is_overdue = !shown.is_within(&pod.metadata.deletion_timestamp, SETTLES_WITHIN);
        return Some(if is_overdue { PodFault::NotEnding } else { PodFault::Restarting });
    }
    if let Some(refusal) = condition(pod, "PodScheduled").filter(|one| one.status == "False") {
        return Some(PodFault::Unschedulable { why: brief(refusal.message.as_deref().unwrap_or_default()) });
    }
    let of_container =
        |status| no_image(status).or_else(|| not_created(status)).or_else(|| shown.ends(status, nexus, recent));
    let fault = pods::containers(pod).find_map(of_container).or_else(|| shown.waits());
    fault.or_else(|| shown.is_starting().then_some(PodFault::Restarting))
}

impl Shown<'_> {
    fn is_within(&self, time: &Option<Time>, limit: Duration) -> bool {
        time.as_ref().is_some_and(|time| {
            self.now.duration_since(clock::of_kubernetes(time.0)).as_secs_f64() < limit.as_secs_f64()
        })
    }

    /// Why a container keeps ending.
    fn ends(&self, status: &ContainerStatus, nexus: &str, recent: Duration) -> Option<PodFault> {
        let ended =
            [&status.state, &status.last_state].into_iter().find_map(|state| state.as_ref()?.terminated.as_ref())?;
        let container = status.name.clone();
        // Nexus exits with 0 after a failed start, and an init container after its work.
        let has_failed = !status.ready && (ended.exit_code != 0 || container == nexus);
        let is_running = status.state.as_ref().is_some_and(|state| state.running.is_some());
        match ended.reason.as_deref() {
            _ if !has_failed || is_running && !self.is_within(&ended.finished_at, recent) => None,
            Some("OOMKilled") => Some(PodFault::OutOfMemory { limit: memory_limit(self.pod, &container), container }),
            // The first end may be the restart of its node.
            _ if status.restart_count <= i32::from(is_running) => None,
            _ if let Some(probe) = self.failed_probe(&container, ended) => {
                Some(PodFault::KilledByProbe { container, probe: probe.into() })
            }
            _ => Some(PodFault::Crashes { container, exit_code: ended.exit_code }),
        }
    }

    /// The probe for which the kubelet has ended this run of the container.
    fn failed_probe(&self, container: &str, ended: &ContainerStateTerminated) -> Option<&'static str> {
        let spec = self.pod.spec.as_ref()?.containers.iter().find(|one| one.name == container)?;
        let run = ended.started_at.as_ref().zip(ended.finished_at.as_ref());
        let ran_s = run.map(|(started, finished)| finished.0.as_second() - started.0.as_second());
        let has_ended_it = |(name, probe): &(&str, &Option<Probe>)| {
            let text = format!("Container {container} failed {name} probe");
            let Some(event) = self.with_reason(&["Killing"]).rfind(|event| message(event).contains(&text)) else {
                return false;
            };
            // The kubelet soon drops repetitions of an event, and a Nexus that is ended during its start exits with 0 or 255. So an
            // earlier event counts if this run was long enough for the probe to fail again.
            let needs_s = probe.as_ref().map(seconds_to_fail);
            run.is_some_and(|(started, _)| events::time(event) >= Some(clock::of_kubernetes(started.0)))
                || KILLED.contains(&ended.exit_code)
                || ran_s.zip(needs_s).is_some_and(|(ran_s, needs_s)| ran_s >= needs_s)
        };
        let probes = [("liveness", &spec.liveness_probe), ("startup", &spec.startup_probe)];
        probes.into_iter().find(has_ended_it).map(|(name, _)| name)
    }

    /// Why no container has started yet, once that is overdue.
    fn waits(&self) -> Option<PodFault> {
        let created = &self.pod.metadata.creation_timestamp;
        if pods::has_started(self.pod) || created.is_none() || self.is_within(created, SETTLES_WITHIN) {
            return None;
        }
        // The kubelet pulls an image only after it has mounted the volumes and made the sandbox.
        if self.with_reason(&["Pulling", "Pulled"]).next().is_none() {
            if let Some(event) = self.with_reason(&["FailedCreatePodSandBox", "NetworkNotReady"]).next_back() {
                return Some(PodFault::NotCreated { why: brief(message(event)) });
            }
            if let Some(fault) = self.not_mounted() {
                return Some(fault);
            }
        }
        let reason =
            pods::containers(self.pod).find_map(|one| one.state.as_ref()?.waiting.as_ref()?.reason.as_deref())?;
        (!self.is_within(created, CREATED_WITHIN)).then(|| PodFault::NotCreated { why: brief(reason) })
    }

    fn not_mounted(&self) -> Option<PodFault> {
        let is_attached = self.with_reason(&["SuccessfulAttachVolume"]).next().is_some();
        let reasons: &[&str] = if is_attached { &["FailedMount"] } else { &["FailedAttachVolume", "FailedMount"] };
        // Every two minutes the kubelet adds an event that names no cause.
        let names_cause = |event: &&Event| !message(event).starts_with("Unable to attach or mount volumes");
        let event = self.with_reason(reasons).rfind(names_cause).or_else(|| self.with_reason(reasons).next_back())?;
        let kind = match message(event) {
            _ if events::shows_damage(event) => MountFault::Damaged,
            text if text.contains("Multi-Attach error") || text.contains("is still being used") => MountFault::InUse,
            _ => MountFault::Other,
        };
        Some(PodFault::NotMounted { why: brief(message(event)), kind })
    }

    fn is_starting(&self) -> bool {
        let mut started = pods::containers(self.pod).filter_map(|one| one.state.as_ref()?.running.as_ref());
        let is_young = started.any(|running| self.is_within(&running.started_at, STARTS_WITHIN));
        match condition(self.pod, "Ready").filter(|ready| ready.status == "True") {
            Some(ready) => is_young && self.is_within(&ready.last_transition_time, SETTLES_WITHIN),
            None => is_young || self.is_within(&self.pod.metadata.creation_timestamp, SETTLES_WITHIN),
        }
    }

    fn with_reason(&self, reasons: &[&str]) -> impl DoubleEndedIterator<Item = &Event> {
        self.events.iter().filter(|event| event.reason.as_deref().is_some_and(|reason| reasons.contains(&reason)))
    }
}

/// The shortest time from the start of a container until `probe` has failed, with the defaults of Kubernetes.
fn seconds_to_fail(probe: &Probe) -> i64 {
    let (period, failures) = (probe.period_seconds.unwrap_or(10), probe.failure_threshold.unwrap_or(3));
    i64::from(probe.initial_delay_seconds.unwrap_or(0)) + i64::from(period) * (i64::from(failures) - 1)
}

fn message(event: &Event) -> &str {
    event.message.as_deref().unwrap_or_default()
}

fn not_created(status: &ContainerStatus) -> Option<PodFault> {
    let waiting = status.state.as_ref()?.waiting.as_ref()?;
    let reason = waiting.reason.as_deref().filter(|reason| reason.starts_with("CreateContainer"))?;
    Some(PodFault::NotCreated { why: brief(waiting.message.as_deref().unwrap_or(reason)) })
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
    const RECENTLY: &str = "2026-01-01T11:58:00Z";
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
        assert_eq!(fault(json!({ "deletionTimestamp": LONG_AGO }), json!({})), Some(PodFault::NotEnding));
    }

    #[test]
    fn an_event_tells_a_failed_probe_from_a_crash() {
        let of_run = |started, exit_code, event_at, container: &str| {
            let ended = json!({ "terminated": { "exitCode": exit_code, "startedAt": started, "finishedAt": NOW } });
            let status = json!({ "name": "nexus", "state": ended, "restartCount": 3 });
            let text = format!("Container {container} failed liveness probe, will be restarted");
            shown(json!({}), json!({ "containerStatuses": [status] }), &[("Killing", &text, event_at)], None)
        };
        let of = |exit_code, event_at, container| of_run(NOW, exit_code, event_at, container);
        let by_probe = Some(PodFault::KilledByProbe { container: "nexus".into(), probe: "liveness".into() });
        let crash = |exit_code| Some(PodFault::Crashes { container: "nexus".into(), exit_code });

        assert_eq!([of(0, NOW, "nexus"), of(143, LONG_AGO, "nexus")], [by_probe.clone(), by_probe.clone()]);
        assert_eq!(of_run(RECENTLY, 255, LONG_AGO, "nexus"), by_probe, "it has run for as long as the probe needs");
        assert_eq!([of(1, LONG_AGO, "nexus"), of(143, NOW, "sidecar")], [crash(1), crash(143)]);
    }

    #[test]
    fn the_event_that_names_a_cause_says_why_a_volume_is_not_mounted() {
        const IN_USE: (&str, &str, &str) = ("FailedAttachVolume", "Multi-Attach error for volume \"a\"", NOW);
        const LATE: (&str, &str, &str) = ("FailedMount", "Unable to attach or mount volumes: timed out", NOW);
        let of = |created, events: &[_]| {
            let status = json!({ "name": "nexus", "state": { "waiting": { "reason": "ContainerCreating" } } });
            shown(json!({ "creationTimestamp": created }), json!({ "containerStatuses": [status] }), events, None)
        };
        let not_mounted = |why: &str, kind| Some(PodFault::NotMounted { why: why.into(), kind });

        assert_eq!(of(NOW, &[IN_USE]), Some(PodFault::Restarting));
        assert_eq!(of(RECENTLY, &[IN_USE, LATE]), not_mounted(IN_USE.1, MountFault::InUse));
        assert_eq!(
            of(RECENTLY, &[IN_USE, ("SuccessfulAttachVolume", "", NOW), LATE]),
            not_mounted(LATE.1, MountFault::Other)
        );
        assert_eq!(
            of(RECENTLY, &[("FailedMount", "bad message", NOW)]),
            not_mounted("bad message", MountFault::Damaged)
        );
        assert_eq!(of(RECENTLY, &[IN_USE, ("Pulling", "", NOW)]), None);
        assert_eq!(of(LONG_AGO, &[]), Some(PodFault::NotCreated { why: "ContainerCreating".into() }));
    }

    #[test]
    fn a_node_that_is_not_ready_explains_whatever_the_pod_shows() {
        let of = |ready| shown(json!({ "deletionTimestamp": LONG_AGO }), json!({}), &[], Some(ready));

        assert_eq!(
            [of("Unknown"), of("True")],
            [Some(PodFault::NodeLost { node: "worker".into() }), Some(PodFault::NotEnding)]
        );
    }

    fn fault(metadata: Value, status: Value) -> Option<PodFault> {
        shown(metadata, status, &[], None)
    }

    /// - `events`: each with its reason, message and time.
    /// - `node`: the status of its condition Ready.
    fn shown(metadata: Value, status: Value, events: &[(&str, &str, &str)], node: Option<&str>) -> Option<PodFault> {
        let event = |(reason, message, at): &(&str, &str, &str)| {
            serde_json::from_value(json!({ "reason": reason, "message": message, "lastTimestamp": at })).unwrap()
        };
        let node: Option<Node> = node.map(|ready| {
            let status = json!({ "conditions": [{ "type": "Ready", "status": ready }] });
            serde_json::from_value(json!({ "metadata": { "name": "worker" }, "status": status })).unwrap()
        });
        let events: Vec<Event> = events.iter().map(event).collect();
        let spec = json!({ "containers": [{ "name": "nexus", "resources": { "limits": { "memory": "1Gi" } }, "livenessProbe": {} }] });
        let pod = serde_json::from_value(json!({ "metadata": metadata, "spec": spec, "status": status })).unwrap();
        let shown = Shown { pod: &pod, events: &events, node: node.as_ref(), now: NOW.parse().unwrap() };
        of(shown, "nexus", Duration::from_secs(300))
    }
}
