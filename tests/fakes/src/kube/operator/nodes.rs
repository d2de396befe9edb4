//! The node that runs the pods of a site, and what happens to pods there. Start at [`NexusOperator::move_to`].

use std::time::Duration;

use serde_json::{Value, json};
use tokio::time::Instant;

use super::NexusOperator;

impl NexusOperator {
    /// The node on which new pods start.
    pub fn node(&self) -> String {
        self.lock().node.clone().unwrap_or_else(|| format!("node-{}", self.side))
    }

    /// New pods start on `node`, which needs `delay` to pull their image and to map their volume. The caller evicts the old pods.
    pub fn move_to(&self, node: &str, delay: Duration) {
        let mut state = self.lock();
        (state.node, state.mounts_from) = (Some(node.to_owned()), Some(Instant::now() + delay));
    }

    /// Leaves an evicted copy of `pod`. A ReplicaSet replaces such a pod, and Kubernetes keeps it until its owner is deleted.
    pub fn leave_evicted(&self, pod: &Value) {
        let text = |key: &str| pod["metadata"][key].as_str().unwrap_or_default();
        let (namespace, name) = (text("namespace"), format!("{}-evicted", text("name")));
        let metadata =
            json!({ "labels": pod["metadata"]["labels"], "ownerReferences": pod["metadata"]["ownerReferences"] });
        let store = &mut self.server.lock();
        self.apply(store, "Pod", namespace, &name, &json!({ "metadata": metadata, "spec": pod["spec"] }));
        let status = json!({ "status": { "phase": "Failed", "reason": "Evicted" } });
        self.write(store, "Pod", namespace, &name, Some("status"), &status);
    }

    /// Gives the container of Nexus in `pod` the status of one that has run out of memory long ago, and has run well since.
    pub fn record_old_restart(&self, pod: &Value) {
        let text = |key: &str| pod["metadata"][key].as_str().unwrap_or_default();
        let mut container = pod["status"]["containerStatuses"][0].clone();
        container["restartCount"] = json!(container["restartCount"].as_u64().unwrap_or_default() + 2);
        container["lastState"] =
            json!({ "terminated": { "reason": "OOMKilled", "exitCode": 137, "finishedAt": "2020-01-01T00:00:00Z" } });
        let status = json!({ "status": { "containerStatuses": [container] } });
        self.write(&mut self.server.lock(), "Pod", text("namespace"), text("name"), Some("status"), &status);
    }
}
