//! Sorts the pods on the PVCs of a pair into Nexus, other pods that hold a PVC, and pods that have ended.
//!
//! Other people also use the volume, for example in a backup Job. Whatever needs the pod of Nexus, or must know who can write to the
//! volume, uses this result. Pure. Start reading at [`PvcPods::sort`].

use k8s_openapi::api::core::v1::Pod;
use serde_json::json;

use crate::k8s::nexus_container::{self, evidence, is_nexus};
use crate::k8s::object::run_of;
use crate::k8s::pod_shell::Shell;
use crate::k8s::pods;
use crate::manifests::nexus_resource::{NexusResource, Relation};

/// The pods that name a PVC of the pair.
#[derive(Debug, Clone, Default)]
pub(crate) struct PvcPods {
    /// The pods that go when the resource of Nexus is deleted. Terminating pods come last.
    pub(crate) nexus: Vec<Pod>,
    /// All other pods that run or may still start, including our init pod. A read-only mount counts too: the node keeps the image mapped
    /// and the file system mounted for it.
    pub(crate) others: Vec<Pod>,
    /// Pods that have succeeded, failed or were evicted, including those of Nexus. They never write again.
    pub(crate) ended: Vec<Pod>,
    claims: Vec<String>,
}

/// How much speaks for a pod being one of Nexus, with the [`evidence`] of its best container. A later variant is stronger.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Match {
    /// By its name, and one sign in its container.
    Faint(usize),
    /// It belongs to the resource of Nexus, but its container does not look like Nexus. A helper may have the same labels.
    Member(usize),
    /// By its container.
    Likely(usize),
    /// It belongs to the resource, and looks like Nexus.
    Certain(usize),
}

impl PvcPods {
    /// - `all`: the pods of the namespace.
    /// - `resource`: none if the settings name no resource of Nexus.
    pub(crate) fn sort<'c>(
        all: impl IntoIterator<Item = Pod>,
        claims: impl IntoIterator<Item = &'c str>,
        resource: Option<&NexusResource>,
    ) -> Self {
        let claims: Vec<String> = claims.into_iter().map(str::to_owned).collect();
        let on_claims = all.into_iter().filter(|pod| claims.iter().any(|claim| pods::mounts(pod, claim)));
        let (active, ended): (Vec<Pod>, Vec<Pod>) = on_claims.partition(pods::is_active);
        let best = active.iter().filter_map(|pod| match_of(pod, resource)).max();
        let (mut nexus, others): (Vec<Pod>, Vec<Pod>) =
            active.into_iter().partition(|pod| best.is_some() && match_of(pod, resource) == best);
        nexus.sort_by_key(pods::is_terminating);
        Self { nexus, others, ended, claims }
    }

    /// The container of Nexus, whatever the state of its pod is.
    pub(crate) fn container(&self) -> Option<Shell<'_>> {
        self.container_where(|_| true)
    }

    /// The container of Nexus in a pod that runs.
    pub(crate) fn shell(&self) -> Option<Shell<'_>> {
        self.container_where(pods::is_running)
    }

    /// The same, with the path at which it mounts `claim`.
    pub(crate) fn shell_on(&self, claim: &str) -> Option<Shell<'_>> {
        best_container(self.nexus.iter().filter(|pod| pods::is_running(pod)), &[claim])
    }

    /// The container of Nexus in a pod that `is_wanted` accepts.
    pub(crate) fn container_where(&self, is_wanted: impl Fn(&Pod) -> bool) -> Option<Shell<'_>> {
        let claims: Vec<&str> = self.claims.iter().map(String::as_str).collect();
        best_container(self.nexus.iter().filter(|pod| is_wanted(pod)), &claims)
    }

    /// The pods that keep the volume mounted. Kubernetes removes a terminating pod only after its volumes are unmounted, so a terminating
    /// pod counts even if it has ended.
    pub(crate) fn holders(&self) -> impl Iterator<Item = &Pod> {
        self.nexus.iter().chain(&self.others).chain(self.ended.iter().filter(|pod| pods::is_terminating(pod)))
    }

    /// The pods that a run has made itself.
    pub(crate) fn own_helpers(&self) -> impl Iterator<Item = &Pod> {
        self.others.iter().filter(|pod| run_of(*pod).is_some())
    }

    /// The pods of other people that will still hold a PVC after Nexus is deleted. The daemon never deletes them.
    pub(crate) fn foreign(&self) -> impl Iterator<Item = &Pod> {
        self.others.iter().filter(|pod| run_of(*pod).is_none() && !pods::is_terminating(pod))
    }
}

/// None if `pod` is not one of Nexus.
fn match_of(pod: &Pod, resource: Option<&NexusResource>) -> Option<Match> {
    // A StatefulSet or Deployment allows only `Always`, and a Job never does. So a backup is no Nexus, even with the image of Nexus.
    if pod.spec.as_ref()?.restart_policy.as_deref().is_some_and(|policy| policy != "Always") {
        return None;
    }
    let (has_controller, pod) = (pods::controller(pod).is_some(), json!(pod));
    let container = nexus_container::of(&pod["spec"]);
    let (evidence, is_nexus) = (evidence(container), is_nexus(container));
    let likely = Match::Likely(evidence);
    let Some(resource) = resource else { return Some(likely) };
    // A pod that somebody has started by hand has no controller.
    match resource.relation_of(&pod) {
        Relation::Member if is_nexus => Some(Match::Certain(evidence)),
        _ if !has_controller => None,
        Relation::Member => Some(Match::Member(evidence)),
        Relation::SimilarName if is_nexus => Some(likely),
        Relation::SimilarName => nexus_container::has_sign(container).then_some(Match::Faint(evidence)),
        // Nexus was installed again under another name. A backup tool may have `nexus` in its name too, but it serves no port.
        Relation::Unrelated => (is_nexus && container["ports"].is_array()).then_some(likely),
    }
}

fn best_container<'p>(all: impl Iterator<Item = &'p Pod>, claims: &[&str]) -> Option<Shell<'p>> {
    let found = all.filter_map(|pod| Shell::in_pod(pod, claims));
    found.min_by_key(|one| pods::rank(one.container, one.path))
}

#[cfg(test)]
mod tests;
