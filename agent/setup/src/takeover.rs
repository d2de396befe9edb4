//! How a Nexus is taken over, and how long its steps may take, as its volumes, its pod, its operator and the nodes require.
//!
//! Pure. Start reading at [`Takeover::of`].

use std::time::Duration;

use serde_json::Value;
use understudy_actions::preflight::maps_clones;
use understudy_config::{Limits, Span};

use crate::pod::{Pod, items};
use crate::workload::Volume;

/// The default of `deploy.ready_within`: nothing shorter is written.
const READY_WITHIN: Duration = Duration::from_secs(1800);

/// From the end of a pod until its volume is detached, and for the last call of a step.
const MARGIN: Duration = Duration::from_secs(30);

/// Nexus stops within seconds. The rest of a long grace period is spent on sidecars that ignore the signal.
const GRACEFUL: [Duration; 2] = [Duration::from_secs(5), Duration::from_secs(30)];

/// The takeover settings. The default is for a Nexus that could not be inspected.
#[derive(Debug, Clone, Default)]
pub struct Takeover {
    /// Why Nexus cannot run on a clone; `None` means it can.
    pub no_clone: Option<&'static str>,
    /// Why it cannot be drilled on a full copy either.
    pub no_drill: Option<&'static str>,
    pub timing: Option<Timing>,
}

/// The settings that follow from pod and operator.
#[derive(Debug, Clone)]
pub struct Timing {
    /// `deploy.conditions`; none for a workload without an operator.
    pub conditions: Option<Vec<&'static str>>,
    pub ready_within: Span,
    pub fence_within: Span,
    pub graceful: Span,
    /// `None` if the default is enough.
    pub step_overdue: Option<Span>,
}

impl Takeover {
    /// - `resource`: the custom resource, StatefulSet or Deployment, with its status.
    /// - `nodes`: those of the standby site, if they can be read. Where only some are too old for a clone, `preflight` names them.
    pub fn of(resource: &Value, pod: &Pod, volumes: &[Volume], nodes: &[Value]) -> Self {
        let is_too_old =
            |node: &Value| node["status"]["nodeInfo"]["kernelVersion"].as_str().and_then(maps_clones) == Some(false);
        // Control-plane nodes do not run Nexus, unless there are no others.
        let is_tainted = |node: &&Value| items(&node["spec"]["taints"]).any(|taint| taint["effect"] == "NoSchedule");
        let (tainted, workers): (Vec<&Value>, Vec<&Value>) = nodes.iter().partition(is_tainted);
        let nodes = if workers.is_empty() { tainted } else { workers };
        let no_clone = match () {
            () if volumes.len() > 1 => Some("a clone takes one volume, and this Nexus has several"),
            () if volumes.iter().any(|volume| volume.encrypted) => {
                Some("an encrypted volume cannot be cloned; the standby needs access to its key")
            }
            () if pod.uses_postgresql() => {
                Some("Nexus uses PostgreSQL, which is not on the volume; you must fail that database over yourself")
            }
            () if !nodes.is_empty() && nodes.into_iter().all(is_too_old) => {
                Some("a clone needs Linux 5.5, or RHEL's 4.18.0-193, and the workers of the standby are older")
            }
            () => None,
        };
        let no_drill = match () {
            () if pod.uses_postgresql() => Some("a second Nexus would use production's database"),
            () if volumes.iter().any(|volume| volume.encrypted) => {
                Some("a copy of an encrypted volume cannot be opened")
            }
            () => None,
        };
        // Before a promotion the images are demoted too, and each part of a fence gets an equal share of its time.
        let fence_within = (pod.grace() + MARGIN) * if no_clone.is_some() { 2 } else { 1 };
        let timing = Timing {
            conditions: (resource["apiVersion"] != "apps/v1").then(|| conditions(resource, no_clone.is_none())),
            ready_within: Span::secs(pod.starts_within().max(READY_WITHIN).as_secs().div_ceil(60) * 60),
            fence_within: Span(fence_within),
            graceful: Span(pod.grace().clamp(GRACEFUL[0], GRACEFUL[1])),
            step_overdue: Some(Span(fence_within + MARGIN)).filter(|limit| *limit > Limits::default().step_overdue),
        };
        Self { no_clone, no_drill, timing: Some(timing) }
    }
}

/// The common conditions that this operator reports for a running Nexus. A stock helm-operator has no `Running`;
/// another operator may set it by calling Nexus, which an isolated clone does not answer. The steps always wait for a
/// ready pod as well.
fn conditions(resource: &Value, on_clone: bool) -> Vec<&'static str> {
    let holds = |name: &&str| {
        let is_true = |one: &Value| one["status"].as_str().is_some_and(|status| status.eq_ignore_ascii_case("true"));
        items(&resource["status"]["conditions"]).any(|one| one["type"] == *name && is_true(one))
    };
    ["Initialized", "Deployed"].into_iter().chain((!on_clone).then_some("Running")).filter(holds).collect()
}

#[cfg(test)]
pub mod tests {
    use serde_json::json;

    use super::*;
    use crate::pod::tests::pod;

    pub fn volume(encrypted: bool) -> Volume {
        let (claim, pool, image) = ("data".into(), "myblock".into(), "csi-vol-1".into());
        Volume { name: "pv".into(), claim, pool, image, pool_id: None, cluster_id: None, class: None, encrypted }
    }

    pub fn resource(conditions: &[&str]) -> Value {
        let conditions: Vec<Value> = conditions.iter().map(|name| json!({ "type": name, "status": "True" })).collect();
        json!({ "apiVersion": "example.org/v1", "status": { "conditions": conditions } })
    }

    #[test]
    fn what_cannot_be_cloned_is_promoted_with_its_reason() {
        let why = |pod: Pod, volumes: &[Volume]| Takeover::of(&resource(&[]), &pod, volumes, &[]).no_clone;
        let clustered = pod(|pod| pod["spec"]["containers"][1]["env"][1]["value"] = json!("jdbc:postgresql://db/n"));

        assert_eq!(why(pod(|_| ()), &[volume(false)]), None);
        assert!(why(pod(|_| ()), &[volume(true)]).unwrap().contains("encrypted"));
        assert!(why(pod(|_| ()), &[volume(false), volume(false)]).unwrap().contains("several"));
        assert!(why(clustered, &[volume(false)]).unwrap().contains("PostgreSQL"));
    }

    #[test]
    fn a_clone_is_chosen_unless_every_node_is_known_to_be_too_old() {
        const CENTOS_7: &str = "3.10.0-1160.el7.x86_64";
        for (kernels, is_cloned) in [
            (&[CENTOS_7, "4.19.90-52.22.v2207.ky10.x86_64", "5.4.0-150-generic"][..], false),
            (&[CENTOS_7, "4.18.0-372.9.1.el8.x86_64"], true),
            (&[CENTOS_7, "unknown"], true),
            (&[], true),
        ] {
            let node = |kernel| json!({ "status": { "nodeInfo": { "kernelVersion": kernel } } });
            let nodes: Vec<Value> = kernels.iter().map(node).collect();

            let takeover = Takeover::of(&resource(&[]), &pod(|_| ()), &[volume(false)], &nodes);

            assert_eq!(takeover.no_clone.is_none(), is_cloned, "{kernels:?}");
        }
    }

    #[test]
    fn only_conditions_are_waited_for_that_the_operator_will_report() {
        let waited = |resource: Value, encrypted| {
            Takeover::of(&resource, &pod(|_| ()), &[volume(encrypted)], &[]).timing.unwrap().conditions
        };
        let (stock, all) = (["Initialized", "Deployed"], ["Initialized", "Deployed", "Running"]);

        assert_eq!(waited(resource(&stock), true).unwrap(), stock);
        assert_eq!(waited(resource(&all), true).unwrap(), all);
        assert_eq!(waited(resource(&all), false).unwrap(), stock);
        assert_eq!(waited(json!({ "apiVersion": "apps/v1" }), false), None);
    }
}
