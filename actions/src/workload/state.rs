//! The workload at one site, and what its API server reports about it. Start reading at [`Workload::observe`].

use std::collections::BTreeSet;

use k8s_openapi::api::core::v1::{Node, PersistentVolumeClaim, Pod};
use k8s_openapi::api::storage::v1::VolumeAttachment;
use kube::api::DynamicObject;
use kube::{Api, ResourceExt};

use crate::k8s::call::get;
use crate::k8s::node_fit::is_ready;
use crate::k8s::object::Object;
use crate::k8s::pods;
use crate::k8s::watch::Watched;
use crate::manifests::bundle::Bundle;
use crate::manifests::nexus_resource::NexusResource;
use crate::manifests::pvc_pods::PvcPods;
use crate::manifests::workload_objects::WorkloadObjects;
use crate::workload::deploy;
use crate::{Site, StepError};

/// The objects of a pair at one site, with its pods and volumes.
pub(crate) struct Workload {
    pub(crate) nexus: Object,
    pub(crate) pods: Api<Pod>,
    pub(super) client: kube::Client,
    pub(crate) resource: WorkloadObjects,
    pub(super) is_local: bool,
    claims: BTreeSet<String>,
    /// From the bundle; the claims at the site may use other volumes by now.
    volumes: BTreeSet<String>,
}

pub(crate) struct WorkloadState {
    pub(crate) resource: Option<DynamicObject>,
    pub(crate) pods: PvcPods,
    /// The nodes that a volume of the pair is attached to, or is being attached to.
    pub(crate) attached_to: BTreeSet<String>,
}

impl WorkloadState {
    /// What is left, as text; `None` if nothing is.
    pub(crate) fn left(&self, workload: &Workload) -> Option<String> {
        let mut left = Vec::new();
        if let Some(resource) = &self.resource {
            let state = if resource.metadata.deletion_timestamp.is_some() { "is being deleted" } else { "exists" };
            left.push(format!("{} {state}", workload.title()));
        }
        if self.pods.holders().next().is_some() {
            left.push(pods::summary(self.pods.holders()));
        }
        if !self.attached_to.is_empty() {
            let nodes: Vec<_> = self.attached_to.iter().map(String::as_str).collect();
            left.push(format!("a volume is attached to {}", nodes.join(", ")));
        }
        (!left.is_empty()).then(|| left.join("; "))
    }
}

impl Site<'_> {
    /// Where its workload is, whether that exists or not.
    pub(crate) async fn workload(&self) -> Result<Workload, StepError> {
        self.kube()?;
        let bundle = self.ctx.bundle()?;
        self.workload_of(deploy::load(self.ctx, Some(&bundle))?, Some(&bundle)).await
    }

    /// The same for objects that were read already.
    pub(crate) async fn workload_of(
        &self,
        resource: WorkloadObjects,
        bundle: Option<&Bundle>,
    ) -> Result<Workload, StepError> {
        let client = self.kube()?.clone();
        let nexus = resource.at(&client).await?;
        let pods = Api::namespaced(client.clone(), &resource.namespace);
        let all = || bundle.iter().flat_map(|bundle| &bundle.claims);
        let claims = all().map(|pair| pair.claim.name.clone()).collect();
        let volumes = all().map(|pair| pair.volume.name.clone()).collect();
        Ok(Workload { nexus, pods, client, resource, is_local: self.is_local, claims, volumes })
    }

    /// Refuses if anything at the site may have mounted its image, which is being overwritten.
    pub(crate) async fn confirm_stopped(&self) -> Result<(), StepError> {
        let Some(left) = self.remaining_workload().await? else { return Ok(()) };
        Err(StepError::permanent(format!(
            "Nexus at {} was started while its image is being overwritten: {left}. Suspend what creates it, such as Argo CD, and \
             delete it",
            self.name()
        )))
    }

    /// Refuses if a pod of somebody else would still hold a PVC of the pair after Nexus is deleted. Changes nothing.
    pub(crate) async fn check_can_stop(&self) -> Result<(), StepError> {
        self.why_held_by_others().await?.map_or(Ok(()), |why| Err(StepError::permanent(why)))
    }

    /// Which pod of somebody else would keep the volume mounted after Nexus has stopped, and how to end it.
    pub(crate) async fn why_held_by_others(&self) -> Result<Option<String>, StepError> {
        Ok(held_by_others(self.name(), &self.workload().await?.read_pods().await?))
    }

    /// What is left of its workload; `None` if nothing there can write to the volumes.
    pub(crate) async fn remaining_workload(&self) -> Result<Option<String>, StepError> {
        let workload = self.workload().await?;
        Ok(workload.observe().await?.left(&workload))
    }
}

/// Names the pods of other people that hold a PVC of the pair at `site`, and says how to end them. None if there are none.
pub(crate) fn held_by_others(site: &str, pods: &PvcPods) -> Option<String> {
    let first = pods.foreign().next()?;
    let (names, namespace) = (pods::summary(pods.foreign()), first.namespace().unwrap_or_default());
    // A controller would replace a deleted pod.
    let command = match pods::controller(first) {
        Some(owner) if owner.kind == "Job" => format!("delete job {}", owner.name),
        Some(owner) if owner.kind == "StatefulSet" => format!("scale statefulset {} --replicas=0", owner.name),
        Some(owner) => match owner.name.rsplit_once('-').filter(|_| owner.kind == "ReplicaSet") {
            Some((deployment, _hash)) => format!("scale deployment {deployment} --replicas=0"),
            None => format!("delete {} {}", owner.kind.to_lowercase(), owner.name),
        },
        None => format!("delete pod {}", pods::name(first)),
    };
    Some(format!(
        "a pod that is not part of Nexus uses its PVC at {site}, and keeps the volume mounted: {names}. Wait until it has ended, or end \
         it with `kubectl -n {namespace} {command}` at {site}"
    ))
}

impl Workload {
    /// The resource, unless it is missing or being deleted.
    pub(crate) async fn current(&self) -> Result<Option<DynamicObject>, StepError> {
        Ok(self.nexus.get().await?.filter(|found| found.metadata.deletion_timestamp.is_none()))
    }

    /// `KIND NAMESPACE/NAME`.
    pub(crate) fn title(&self) -> String {
        format!("{} {}/{}", self.resource.kind, self.resource.namespace, self.resource.name)
    }

    /// The resource is read first: while it exists, pods are recreated, so only this order proves anything.
    pub(crate) async fn observe(&self) -> Result<WorkloadState, StepError> {
        let resource = self.nexus.get().await?;
        let volumes = self.all_volumes().await?;
        let pods = self.read_pods().await?;
        let attachments = Watched::<VolumeAttachment>::all(Api::all(self.client.clone()), "volume attachments");
        let attached = attachments.list().await?.items.into_iter().map(|one| one.spec);
        let ours = |volume: &Option<String>| volume.as_ref().is_some_and(|volume| volumes.contains(volume));
        let attached = attached.filter(|spec| ours(&spec.source.persistent_volume_name));
        Ok(WorkloadState { resource, pods, attached_to: attached.map(|spec| spec.node_name).collect() })
    }

    /// The pods on the claims of the pair.
    pub(crate) async fn read_pods(&self) -> Result<PvcPods, StepError> {
        Ok(self.sort_pods(pods::list(&self.client, &self.resource.namespace).await?))
    }

    pub(super) fn sort_pods(&self, all: Vec<Pod>) -> PvcPods {
        PvcPods::sort(all, self.claims.iter().map(String::as_str), Some(&NexusResource::of(&self.resource.object)))
    }

    async fn all_volumes(&self) -> Result<BTreeSet<String>, StepError> {
        let api: Api<PersistentVolumeClaim> = Api::namespaced(self.client.clone(), &self.resource.namespace);
        let seen = Watched::all(api, "claims").list().await?;
        let ours = seen.items.into_iter().filter(|claim| self.claims.contains(&claim.name_any()));
        let named = ours.filter_map(|claim| claim.spec?.volume_name);
        Ok(self.volumes.iter().cloned().chain(named).collect())
    }

    /// Why these nodes prove nothing; `None` if all are Ready.
    pub(crate) async fn not_ready(&self, nodes: &BTreeSet<String>) -> Option<String> {
        let api: Api<Node> = Api::all(self.client.clone());
        for name in nodes {
            let node = match get(&api, "Node", name).await {
                Ok(Some(node)) => node,
                Ok(None) => {
                    return Some(format!("node {name}, on which a pod was deleted by force, is gone from the API"));
                }
                Err(error) => return Some(error.with_causes()),
            };
            if !is_ready(&node) {
                return Some(format!(
                    "node {name}, on which a pod was deleted by force, is not Ready: it may still run"
                ));
            }
        }
        None
    }
}
