//! Reads the objects of Nexus at the active site.
//!
//! It reads the objects that were exported so far, and the Secrets and ConfigMaps that Nexus has started to use since.
//! It leaves out objects that every cluster creates itself, the daemon's own, and those that another controller
//! maintains. Start reading at [`gather`].

use std::collections::BTreeSet;

use kube::api::DynamicObject;
use serde_json::{Value, json};
use understudy_config::Pair;

use super::store::Export;
use crate::StepError;
use crate::k8s::call::OURS;
use crate::k8s::object::Object;
use crate::k8s::{nexus_container, pods};
use crate::manifests::bundle::{is_made_by_cluster, namespace_of};
use crate::manifests::clean::clean;
use crate::manifests::manifest::{Fault, Manifest};
use crate::manifests::references::{References, is_pod_of, pin_image};
use crate::manifests::related::is_of_daemon;
use crate::manifests::workload_objects::WorkloadObjects;
use crate::workload::discover::{self, Found};

const CLAIM: &str = "PersistentVolumeClaim";
const VOLUME: &str = "PersistentVolume";

/// What was exported so far.
#[derive(Default)]
pub(super) struct Previous {
    /// Exported by a user or by `understudy init`. An object that the active site lacks is taken from here unchanged.
    pub(super) files: Vec<Manifest>,
    /// The related objects in the user's `deploy.manifest`. Without any, none are exported: the user creates them at the standby site.
    pub(super) related: Vec<Manifest>,
    /// What the user's `deploy.manifest` requires at the standby site. Each version gets it unchanged.
    pub(super) required: Vec<Manifest>,
    /// The newest version.
    pub(super) newest: Option<Export>,
}

/// The objects of the active site.
///
/// - `pair`: its `deploy.manifest` names the resource of Nexus.
///
/// # Errors
/// [`Fault`] if the site does not respond or has no such Nexus. Missing objects mean nothing in that case.
pub(super) async fn gather(pair: &Pair, site: &str, active: &kube::Client, known: &Previous) -> Result<Export, Fault> {
    let reader = Reader { site, active, namespace: namespace_of(pair)?, known };
    let (workload, mut named) = match &pair.deploy {
        Some(_) => {
            let objects = WorkloadObjects::of(pair, None)?;
            workload(
                pair,
                &objects,
                if known.related.is_empty() { &objects.related } else { &known.related },
                site,
                active,
            )
            .await?
        }
        None => Default::default(),
    };
    let by_name = json!({ "metadata": { "name": pair.name } });
    let resource = workload.first().map_or(&by_name, |resource| &resource.object);
    let name = resource["metadata"]["name"].as_str().unwrap_or_default();
    let mut pods = pods::list(active, reader.namespace).await.map_err(|error| unanswered(site, &error))?;
    pods.retain(|pod| is_pod_of(&json!(pod), resource));
    pods.iter().for_each(|pod| named.add(&json!(pod.spec)));
    named.add(&resource["spec"]);

    let spaces = known.files.iter().filter(|file| file.kind == "Namespace");
    let mut objects: Vec<Manifest> = spaces.cloned().map(cleaned).collect();
    for (kind, names) in [("Secret", named.secrets), ("ConfigMap", named.config_maps)] {
        for wanted in reader.names(kind).into_iter().chain(names).collect::<BTreeSet<String>>() {
            objects.extend(reader.data(kind, &wanted, name).await?);
        }
    }
    let mut claims = reader.names(CLAIM);
    if claims.is_empty() {
        claims.extend(pods.iter().flat_map(pods::claims).map(str::to_owned));
    }
    for claim in claims {
        objects.extend(reader.claim(&claim).await?);
    }
    Ok(Export { objects, workload: [workload, known.required.clone()].concat() })
}

/// The resource of Nexus at the active site, then its related objects; and the Secrets and ConfigMaps that those need.
///
/// - `had`: the related objects so far.
pub(super) async fn workload(
    pair: &Pair,
    known: &WorkloadObjects,
    had: &[Manifest],
    site: &str,
    active: &kube::Client,
) -> Result<(Vec<Manifest>, References), Fault> {
    let WorkloadObjects { kind, name, object, .. } = known;
    let unanswered = |error| unanswered(site, &error);
    let found = known.at(active).await.map_err(unanswered)?.get().await.map_err(unanswered)?.ok_or_else(|| {
        let message = format!("{site} has no {kind} {name}, so that nothing is exported from there");
        Fault::new(message, "create it there, or correct deploy.manifest")
    })?;
    let mut resource = discover::manifest(object["apiVersion"].as_str().unwrap_or_default(), kind, &found);
    if known.is_workload() {
        let pods = pods::list(active, &known.namespace).await.map_err(unanswered)?;
        pin_image(&mut resource.object, &Vec::from_iter(pods.iter().map(|pod| json!(pod))));
        // While no pod shows a digest, the data is still that of the last one.
        let last = WorkloadObjects::as_exported(pair)?.object;
        let last = nexus_container::of(&last["spec"]["template"]["spec"])["image"].as_str().map(str::to_owned);
        nexus_container::pin(&mut resource.object["spec"]["template"]["spec"], last);
    }
    let Found { related, data } = match had.is_empty() {
        true => Found::default(),
        false => discover::related(active, &resource.object).await.map_err(unanswered)?,
    };
    let has_service = |all: &[Manifest]| all.iter().any(|one| one.kind == "Service");
    if has_service(had) && !has_service(&related) {
        return Err(Fault::new(
            format!("no Service at {site} leads to {kind} {name}, so the last export is kept"),
            "create it again",
        ));
    }
    Ok(([resource].into_iter().chain(related).map(cleaned).collect(), data))
}

struct Reader<'a> {
    site: &'a str,
    active: &'a kube::Client,
    namespace: &'a str,
    known: &'a Previous,
}

impl Reader<'_> {
    /// The objects of a kind that were exported so far. If the files contain claims, they determine which claims belong
    /// to Nexus.
    fn names(&self, kind: &str) -> BTreeSet<String> {
        let of_kind = |all: &[Manifest]| -> BTreeSet<String> {
            all.iter().filter(|one| one.kind == kind).map(|one| one.name.clone()).collect()
        };
        let mut names = of_kind(&self.known.files);
        if kind != CLAIM || names.is_empty() {
            names.extend(self.known.newest.iter().flat_map(|export| of_kind(&export.objects)));
        }
        names
    }

    /// A Secret or ConfigMap, if it is to be restored.
    async fn data(&self, kind: &str, name: &str, nexus: &str) -> Result<Option<Manifest>, Fault> {
        let file = self.file(kind, name);
        let Some(found) = self.read(kind, name).await? else {
            return Ok(file.filter(|file| !is_foreign(file)).cloned().map(cleaned));
        };
        let of_other = file.is_none() && is_kept_by_other(&found, nexus);
        let object = exported(kind, &found);
        Ok(Some(object).filter(|object| !of_other && !is_foreign(object)))
    }

    /// A claim with its volume.
    async fn claim(&self, name: &str) -> Result<Vec<Manifest>, Fault> {
        let Some(claim) = self.read_or_file(CLAIM, name).await? else { return Ok(Vec::new()) };
        let Some(volume) = claim.text("/spec/volumeName") else { return Ok(vec![claim]) };
        let mut volume = self.read_or_file(VOLUME, volume).await?;
        let own = self.file(CLAIM, name).and_then(|claim| self.file(VOLUME, claim.text("/spec/volumeName")?));
        if let Some((volume, own)) = volume.as_mut().zip(own) {
            keep_corrections(volume, own);
        }
        Ok([claim].into_iter().chain(volume).collect())
    }

    async fn read_or_file(&self, kind: &str, name: &str) -> Result<Option<Manifest>, Fault> {
        let found = self.read(kind, name).await?.map(|found| exported(kind, &found));
        Ok(found.or_else(|| self.file(kind, name).cloned().map(cleaned)))
    }

    fn file(&self, kind: &str, name: &str) -> Option<&Manifest> {
        self.known.files.iter().find(|file| file.kind == kind && file.name == name)
    }

    async fn read(&self, kind: &str, name: &str) -> Result<Option<DynamicObject>, Fault> {
        Object::core(self.active, self.namespace, kind, name).get().await.map_err(|error| unanswered(self.site, &error))
    }
}

/// Kubernetes lets nobody change these fields, so where the user's file differs, it has the values for the standby site.
fn keep_corrections(volume: &mut Manifest, file: &Manifest) {
    let own = &file.object["spec"];
    let (Some(csi), Some(own_csi)) = (volume.object["spec"].get("csi"), own.get("csi")) else { return };
    let mut change = json!({ "csi": {} });
    for (key, value) in own_csi.as_object().into_iter().flatten() {
        // A static volume of a takeover has lost some of them on purpose.
        if key == "driver" || key == "nodeStageSecretRef" || key.ends_with("SecretRef") && !csi[key].is_null() {
            change["csi"][key] = value.clone();
        }
    }
    if volume.name == file.name {
        json_patch::merge(&mut volume.object["spec"], &json!({ "nodeAffinity": null }));
        change["nodeAffinity"] = own["nodeAffinity"].clone();
    }
    json_patch::merge(&mut volume.object["spec"], &change);
}

fn unanswered(site: &str, error: &StepError) -> Fault {
    let message = format!("the objects of {site} cannot be read: {}", error.with_causes());
    Fault::new(message, "if a right is missing, apply those of deploy/kubernetes/primary-fence.yaml again")
}

fn exported(kind: &str, found: &DynamicObject) -> Manifest {
    cleaned(discover::manifest("v1", kind, found))
}

/// The object as it is stored, without the fields that belong to its API server.
pub(super) fn cleaned(mut manifest: Manifest) -> Manifest {
    manifest.object = clean(&manifest);
    // Remove our own annotations, which exist if this site has taken over before.
    if let Some(annotations) = manifest.object.pointer_mut("/metadata/annotations").and_then(Value::as_object_mut) {
        annotations.retain(|key, _| !key.starts_with(OURS));
    }
    if let Some(claim) = manifest.object.pointer_mut("/spec/claimRef").and_then(Value::as_object_mut) {
        claim.retain(|key, _| !matches!(key.as_str(), "uid" | "resourceVersion"));
    }
    manifest
}

/// Whether no failover restores the object: every cluster creates it, or it is the daemon's own.
fn is_foreign(manifest: &Manifest) -> bool {
    is_of_daemon(manifest) || is_made_by_cluster(manifest)
}

/// Whether a controller other than Nexus maintains the object, such as cert-manager. It will do so at the standby site
/// too.
fn is_kept_by_other(found: &DynamicObject, nexus: &str) -> bool {
    let mut owners = found.metadata.owner_references.iter().flatten();
    owners.any(|owner| {
        owner.controller == Some(true) && owner.name != nexus && !owner.name.starts_with(&format!("{nexus}-"))
    })
}
