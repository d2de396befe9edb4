//! With the option `ingress`, users reach a Nexus without an operator only through its Service and its Ingress.

use anyhow::anyhow;
use serde_json::{Value, json};
use understudy_fakes::side::Side;

use super::Sites;

const NAME: &str = "nexus-web";

impl Sites {
    /// Creates both objects at `side`, as their owner would.
    pub(super) fn create_ingress(&self, side: Side) -> anyhow::Result<()> {
        let kube = &self.world().site(side).kube;
        self.way_in()
            .iter()
            .try_for_each(|object| kube.put(object).map(drop).map_err(|refusal| anyhow!(refusal.message)))
    }

    /// Whether `side` has both objects, or needs none.
    pub(super) fn is_published(&self, side: Side) -> bool {
        let (kube, namespace) = (&self.world().site(side).kube, &self.world().plan.namespace);
        !self.has_ingress || ["Service", "Ingress"].iter().all(|kind| kube.object(kind, namespace, NAME).is_some())
    }

    /// None without the option.
    pub(super) fn way_in(&self) -> Vec<Value> {
        if !self.has_ingress {
            return Vec::new();
        }
        let metadata = json!({ "name": NAME, "namespace": self.world().plan.namespace });
        let selector = self.git.borrow()["spec"]["selector"]["matchLabels"].clone();
        let backend = json!({ "service": { "name": NAME, "port": { "number": 8081 } } });
        let paths = json!([{ "path": "/", "pathType": "Prefix", "backend": backend }]);
        let rules = json!([{ "host": "nexus.rehearse.test", "http": { "paths": paths } }]);
        let service = json!({ "selector": selector, "ports": [{ "port": 8081 }] });
        vec![
            json!({ "apiVersion": "v1", "kind": "Service", "metadata": metadata, "spec": service }),
            json!({ "apiVersion": "networking.k8s.io/v1", "kind": "Ingress", "metadata": metadata, "spec": { "rules": rules } }),
        ]
    }
}
