//! Keeps a clone off the nodes whose kernel is too old for it, if another node can run Nexus.
//!
//! The rule is the `nodeAffinity` of the clone's volume, so it works with any chart and restarts no pod. That field cannot be changed
//! later, so a label on a node lifts it. Start reading at [`avoid_old_kernels`].

use k8s_openapi::api::core::v1::{Node, PodSpec};
use kube::{Api, ResourceExt};
use serde_json::{Value, json};

use crate::k8s::node_fit::{old_kernel, refuses, unusable};
use crate::k8s::object::Object;
use crate::k8s::watch::Watched;
use crate::manifests::bundle::{Bundle, UPGRADED_LABEL};
use crate::{Context, StepError};

const HOSTNAME: &str = "kubernetes.io/hostname";

/// Restricts the volumes of `bundle`. Nothing is restricted if the nodes cannot be listed.
///
/// - `pod`: a spec with the placement of Nexus.
pub(super) async fn avoid_old_kernels(ctx: &Context, bundle: &Bundle, pod: &Value) -> Result<(), StepError> {
    let client = ctx.standby()?;
    let Ok(nodes) = Watched::<Node>::all(Api::all(client.clone()), "the nodes").list().await else { return Ok(()) };
    let Some(affinity) = affinity(&nodes.items, pod) else { return Ok(()) };
    for claim in &bundle.claims {
        let at = Object::volume(client, &claim.volume.name);
        if let Some(volume) = at.get().await?.filter(|volume| volume.data["spec"]["nodeAffinity"].is_null()) {
            let change = json!({ "spec": { "nodeAffinity": affinity } });
            at.amend(ctx, &format!("keep {at} off nodes with an old kernel"), &json!(volume), change).await?;
        }
    }
    Ok(())
}

/// None if no node has to be avoided, or if that would leave none.
fn affinity(nodes: &[Node], pod: &Value) -> Option<Value> {
    let pod: PodSpec = serde_json::from_value(pod.clone()).ok()?;
    // Also those that are cordoned or tainted now.
    let (old, others): (Vec<&Node>, Vec<&Node>) = nodes.iter().partition(|node| old_kernel(node).is_some());
    let names: Vec<&String> = old.iter().filter_map(|node| node.labels().get(HOSTNAME)).collect();
    let terms = json!([
        { "matchExpressions": [{ "key": HOSTNAME, "operator": "NotIn", "values": names }] },
        { "matchExpressions": [{ "key": UPGRADED_LABEL, "operator": "Exists" }] },
    ]);
    let has_other = others.iter().any(|node| unusable(node).is_none() && refuses(node, &pod).is_none());
    (has_other && !names.is_empty()).then(|| json!({ "required": { "nodeSelectorTerms": terms } }))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::k8s::node_fit::matches;

    fn node(name: &str, kernel: &str, spec: Value) -> Node {
        let status =
            json!({ "nodeInfo": { "kernelVersion": kernel }, "conditions": [{ "type": "Ready", "status": "True" }] });
        serde_json::from_value(json!({ "metadata": { "labels": { HOSTNAME: name } }, "spec": spec, "status": status }))
            .unwrap()
    }

    #[test]
    fn old_nodes_are_avoided_only_while_a_new_one_can_run_nexus() {
        let pod = json!({ "containers": [] });
        let mut old = node("old", "3.10.0", json!({ "taints": [{ "key": "maintenance", "effect": "NoSchedule" }] }));
        let new = node("new", "5.15.0", json!({}));
        for spec in [json!({ "unschedulable": true }), json!({ "taints": [{ "key": "gpu", "effect": "NoSchedule" }] })]
        {
            assert_eq!(affinity(&[old.clone(), node("new", "5.15.0", spec)], &pod), None);
        }
        assert_eq!(affinity(std::slice::from_ref(&new), &pod), None);

        let found = affinity(&[old.clone(), new.clone()], &pod).unwrap();

        let terms: Vec<_> = serde_json::from_value(found["required"]["nodeSelectorTerms"].clone()).unwrap();
        assert!(matches(&new, &terms) && !matches(&old, &terms));
        old.labels_mut().insert(UPGRADED_LABEL.into(), String::new());
        assert!(matches(&old, &terms));
    }
}
