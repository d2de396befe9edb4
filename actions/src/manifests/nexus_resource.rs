//! What tells the pods of the resource of Nexus from other pods. Start reading at [`NexusResource::relation_of`].

use serde_json::{Value, json};
use understudy_config::{Pair, Restore};

use crate::k8s::nexus_container::items;
use crate::manifests::manifest::read_sealed;
use crate::manifests::references::{has_labels, is_built_in, is_part_of, is_pod_of};
use crate::manifests::related::Need;

/// The kind, name and selector of the custom resource, StatefulSet or Deployment of Nexus.
#[derive(Debug, Clone)]
pub(crate) struct NexusResource(Value);

/// How a pod is related to the resource of Nexus.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Relation {
    /// Its owner or its labels show that it belongs to the resource.
    Member,
    /// It is named after a custom resource, whose operator may label its pods in any way.
    SimilarName,
    Unrelated,
}

impl NexusResource {
    /// None if the pair has no `deploy.manifest`, or that file cannot be read. The steps that deploy Nexus report why.
    pub(crate) fn of_pair(pair: &Pair) -> Option<Self> {
        let key = pair.restore.as_ref().and_then(Restore::encryption_key);
        let all = read_sealed(&pair.deploy.as_ref()?.manifest, key).ok()?;
        // A custom resource has no related objects in its file.
        let resource = all.iter().filter(|one| Need::of(one).is_none()).max_by_key(|one| is_built_in(&one.object))?;
        Some(Self::of(&resource.object))
    }

    pub(crate) fn of(resource: &Value) -> Self {
        Self(json!({
            "apiVersion": resource["apiVersion"],
            "kind": resource["kind"],
            "metadata": { "name": resource["metadata"]["name"] },
            "spec": { "selector": resource["spec"]["selector"] },
        }))
    }

    pub(crate) fn relation_of(&self, pod: &Value) -> Relation {
        let Self(resource) = self;
        let name = resource["metadata"]["name"].as_str().unwrap_or_default();
        if is_built_in(resource) {
            // A chart may give the labels of the selector to its other pods too.
            let controller = items(&pod["metadata"]["ownerReferences"]).find(|owner| owner["controller"] == true);
            let is_member = controller.map_or_else(|| is_pod_of(pod, resource), |owner| self.is_or_made(owner));
            return if is_member { Relation::Member } else { Relation::Unrelated };
        }
        let labels = [json!({ "app.kubernetes.io/instance": name }), json!({ "release": name })];
        match labels.iter().any(|label| has_labels(pod, label)) {
            true => Relation::Member,
            false if is_part_of(pod, name) => Relation::SimilarName,
            false => Relation::Unrelated,
        }
    }

    /// Whether `owner` is the StatefulSet, or a ReplicaSet of the Deployment, which is called `NAME-HASH`.
    fn is_or_made(&self, owner: &Value) -> bool {
        let Self(resource) = self;
        let owner_name = owner["name"].as_str().unwrap_or_default();
        let (kind, name) = match owner["kind"].as_str().unwrap_or_default() {
            "ReplicaSet" => ("Deployment", owner_name.rsplit_once('-').map_or(owner_name, |(name, _hash)| name)),
            kind => (kind, owner_name),
        };
        resource["kind"] == kind && resource["metadata"]["name"] == name
    }
}
