//! Finds the Nexus of a cluster: its resource, its pods, its volumes, and the objects that it needs elsewhere.
//!
//! In: a cluster. Out: a [`Workload`]. It reads only. Start reading at [`all`].

use std::cmp::Reverse;
use std::collections::BTreeSet;

use anyhow::{Context as _, Result, bail};
use serde_json::Value;
use understudy_actions::bundle::is_in_each_namespace;
use understudy_actions::ceph_csi;
use understudy_actions::discover::{self, Found};
use understudy_actions::manifest::Manifest;
use understudy_actions::references::nexus_container::{self, evidence, is_nexus};
use understudy_actions::references::{is_built_in, is_part_of, is_pod_of};
use understudy_actions::related::{self, Need};
use understudy_config::Pair;
use url::Url;

use crate::cluster::{Cluster, name_of};
use crate::pod::{Pod, items};
use crate::published::Published;

/// Keys that only the `spec` of a custom resource has whose operator starts Nexus.
const OF_A_POD: [&str; 5] = ["helmValues", "image", "persistence", "replicas", "resources"];

/// A Nexus as its cluster knows it: a custom resource, a StatefulSet or a Deployment.
#[derive(Debug, Clone)]
pub struct Workload {
    pub namespace: String,
    pub name: String,
    /// The API group of its kind.
    pub group: String,
    pub plural: String,
    pub object: Value,
}

/// A mirrored volume.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Volume {
    /// That of the PersistentVolume.
    pub name: String,
    pub claim: String,
    pub pool: String,
    pub image: String,
    /// The number of the pool at the active site, if the volume's handle has it.
    pub pool_id: Option<u64>,
    pub cluster_id: Option<String>,
    pub class: Option<String>,
    pub encrypted: bool,
}

impl Volume {
    /// `POOL/IMAGE`.
    pub fn spec(&self) -> String {
        format!("{}/{}", self.pool, self.image)
    }
}

/// The objects of the active cluster that the standby site needs.
#[derive(Debug, Default)]
pub struct Parts {
    /// The pod that mounts the volumes.
    pub pod: Pod,
    pub volumes: Vec<Volume>,
    /// Claims, volumes, Secrets and ConfigMaps, to be restored.
    pub objects: Vec<Value>,
    /// What belongs to a StatefulSet or Deployment: its Services, Ingresses and so on, and the record of its Helm release.
    pub related: Vec<Manifest>,
    /// The kinds and names of what must exist at the standby site, each with its [`Need`].
    pub required: Vec<Manifest>,
    /// Every Secret of the namespace: one of them may hold the administrator's password.
    pub secrets: Vec<Value>,
}

impl Parts {
    /// Adds the Secret of this name to the objects to restore.
    pub fn keep_secret(&mut self, name: &str) {
        let is_it = |object: &&Value| object["kind"] == "Secret" && object["metadata"]["name"] == name;
        if !self.objects.iter().any(|object| is_it(&object)) {
            self.objects.extend(self.secrets.iter().find(is_it).cloned());
        }
    }
}

fn text<'v>(object: &'v Value, pointer: &str) -> Option<&'v str> {
    object.pointer(pointer).and_then(Value::as_str).filter(|text| !text.is_empty())
}

/// Every Nexus in the cluster: custom resources that run one, or else workloads that run one on their own volume.
///
/// - `wanted`: `NAMESPACE/NAME`. If no custom resource has it, workloads count too, and one of that name needs no sign of Nexus.
///
/// # Errors
/// If the API server does not answer.
pub async fn all(cluster: &Cluster, wanted: Option<&str>) -> Result<Vec<Workload>> {
    let (mut custom, mut built_in) = (Vec::new(), Vec::new());
    for kind in cluster.custom_kinds().await?.iter().filter(|kind| kind.name == "Nexus") {
        let list = cluster.list(&kind.path(None)).await?.into_iter();
        custom.extend(list.filter_map(|object| workload(object, kind.group(), &kind.version, "Nexus", &kind.plural)));
    }
    for (kind, plural) in [("StatefulSet", "statefulsets"), ("Deployment", "deployments")] {
        let list = cluster.list(&format!("/apis/apps/v1/{plural}")).await?;
        built_in.extend(list.into_iter().filter_map(|object| workload(object, "apps", "apps/v1", kind, plural)));
    }
    Ok(candidates(custom, built_in, wanted))
}

fn candidates(mut custom: Vec<Workload>, mut built_in: Vec<Workload>, wanted: Option<&str>) -> Vec<Workload> {
    built_in.retain(|one| {
        let (spec, pod) = (&one.object["spec"], &one.object["spec"]["template"]["spec"]);
        let has_volume = items(&spec["volumeClaimTemplates"]).next().is_some() || claims_of(pod).next().is_some();
        has_volume && (is_nexus(nexus_container::of(pod)) || wanted == Some(one.title().as_str()))
    });
    // An operator that only configures a Nexus may have a kind of this name too.
    custom.retain(|one| {
        let describes_pod = OF_A_POD.iter().any(|key| !one.object["spec"][key].is_null());
        describes_pod || built_in.is_empty() || built_in.iter().any(|other| one.owns(&other.object))
    });
    if !custom.iter().any(|one| wanted.is_none_or(|wanted| wanted == one.title())) {
        custom.extend(built_in);
    }
    custom
}

/// Objects of a list lack their kind.
fn workload(mut object: Value, group: &str, version: &str, kind: &str, plural: &str) -> Option<Workload> {
    object["apiVersion"] = version.into();
    object["kind"] = kind.into();
    let (namespace, name) =
        (text(&object, "/metadata/namespace")?.to_owned(), text(&object, "/metadata/name")?.to_owned());
    Some(Workload { namespace, name, group: group.into(), plural: plural.into(), object })
}

/// `NAMESPACE/NAME` of the pair's Nexus: as its manifest says, or by the name of the pair if there is no manifest to read.
pub fn title_of(pair: &Pair) -> Option<String> {
    resource_of(pair).ok().or_else(|| Some(format!("{}/{}", pair.namespace.as_ref()?, pair.name)))
}

/// `NAMESPACE/NAME` of the resource that the pair would deploy. Its name differs from the pair's if that was taken.
///
/// # Errors
/// If the pair deploys none, or its manifest cannot be read.
pub fn resource_of(pair: &Pair) -> Result<String> {
    let (namespace, deploy) = pair.namespace.as_ref().zip(pair.deploy.as_ref()).context("the pair deploys no Nexus")?;
    let file = deploy.manifest.display().to_string();
    let text = std::fs::read(&deploy.manifest).with_context(|| format!("{file} cannot be read"))?;
    let manifests = understudy_actions::manifest::read_bytes(&file, &text)?;
    let resource = manifests.iter().find(|one| ["Nexus", "StatefulSet", "Deployment"].contains(&one.kind.as_str()));
    Ok(format!("{namespace}/{}", resource.map_or(&pair.name, |one| &one.name)))
}

/// The claims that a pod with `spec` mounts.
pub fn claims_of(spec: &Value) -> impl Iterator<Item = String> + '_ {
    let volumes = spec["volumes"].as_array().into_iter().flatten();
    volumes.filter_map(|volume| text(volume, "/persistentVolumeClaim/claimName").map(str::to_owned))
}

impl Workload {
    /// `NAMESPACE/NAME`.
    pub fn title(&self) -> String {
        format!("{}/{}", self.namespace, self.name)
    }

    /// Why a StatefulSet or Deployment cannot be protected, with the alternative.
    pub fn refusal(&self) -> Option<String> {
        let spec = is_built_in(&self.object).then(|| &self.object["spec"])?;
        let owners = self.object["metadata"]["ownerReferences"].as_array().into_iter().flatten();
        let owner = owners
            .filter(|owner| owner["controller"] == true)
            .find_map(|owner| text(owner, "/kind").zip(text(owner, "/name")));
        let why = match (spec["replicas"].as_u64().unwrap_or(1), owner) {
            (_, Some((kind, name))) => format!(
                "belongs to {kind} {name}, whose operator would undo a fence. Write the settings by hand, with that resource as \
                 deploy.manifest (docs/manual-setup.md)"
            ),
            (0, _) => "has 0 replicas: start Nexus first".to_owned(),
            (replicas @ 2.., _) => format!(
                "has {replicas} replicas, which share a PostgreSQL database and blob stores that no RBD mirror covers. Run one replica, or \
                 replicate those yourself and let understudy only switch the name (docs/install.md)"
            ),
            _ if spec["persistentVolumeClaimRetentionPolicy"]["whenDeleted"] == "Delete" => {
                "has persistentVolumeClaimRetentionPolicy.whenDeleted: Delete, so stopping it would delete its data. Set that to Retain"
                    .to_owned()
            }
            _ => return None,
        };
        Some(format!("{} {why}", name_of(&self.object)))
    }

    fn is_own(&self, object: &Value) -> bool {
        is_part_of(object, &self.name)
    }

    /// Whether `object` names it as an owner.
    pub fn owns(&self, object: &Value) -> bool {
        let is_it = |owner: &Value| owner["kind"] == self.object["kind"] && owner["name"] == self.name;
        object["metadata"]["namespace"] == self.namespace && items(&object["metadata"]["ownerReferences"]).any(is_it)
    }

    /// Its pods among `all`, that of Nexus first.
    fn pods(&self, mut all: Vec<Value>) -> Vec<Value> {
        all.retain(|pod| is_pod_of(pod, &self.object));
        // The pod of a job may mount the volume too.
        all.sort_by_key(|pod| {
            let (spec, is_running) = (&pod["spec"], pod["status"]["phase"] == "Running");
            let signs = evidence(nexus_container::of(spec));
            Reverse((claims_of(spec).next().is_some(), spec["restartPolicy"] == "Always", signs, is_running))
        });
        let instance = |pod: &Value| text(pod, "/metadata/labels/app.kubernetes.io~1instance").map(str::to_owned);
        if is_built_in(&self.object) {
            all.truncate(1);
        } else if all.iter().any(|pod| instance(pod).as_ref() == Some(&self.name)) {
            // The name of another installation may begin with that of this one.
            all.retain(|pod| instance(pod).is_none_or(|name| name == self.name));
        }
        all
    }

    /// Its volumes, and the objects that a failover restores at the standby site.
    ///
    /// # Errors
    /// If the API server does not answer, or Nexus may have data on a volume that is no RBD image.
    pub async fn parts(&self, cluster: &Cluster) -> Result<Parts> {
        let core = format!("/api/v1/namespaces/{}", self.namespace);
        let pods = self.pods(cluster.list(&format!("{core}/pods")).await?);
        let mut claims: BTreeSet<String> = pods.iter().flat_map(|pod| claims_of(&pod["spec"])).collect();
        if claims.is_empty() && is_built_in(&self.object) {
            let spec = &self.object["spec"];
            let templates = items(&spec["volumeClaimTemplates"]).filter_map(|one| text(one, "/metadata/name"));
            claims.extend(templates.map(|name| format!("{name}-{}-0", self.name)));
            claims.extend(claims_of(&spec["template"]["spec"]));
        } else if claims.is_empty() {
            let all = cluster.list(&format!("{core}/persistentvolumeclaims")).await?;
            let names = all.iter().filter_map(|claim| text(claim, "/metadata/name"));
            claims.extend(names.filter(|name| name.contains(&self.name)).map(str::to_owned));
        }
        let mut parts = Parts { pod: Pod(pods.first().cloned().unwrap_or_default()), ..Parts::default() };
        for claim in claims {
            let Some(claim) = cluster.get(&format!("{core}/persistentvolumeclaims/{claim}")).await? else { continue };
            let Some(volume) = text(&claim, "/spec/volumeName") else {
                bail!("{} has no volume yet: start Nexus first", name_of(&claim));
            };
            let Some(volume) = cluster.get(&format!("/api/v1/persistentvolumes/{volume}")).await? else { continue };
            let name = text(&claim, "/metadata/name").unwrap_or_default();
            match volume_of(&claim, &volume) {
                Err(_) if parts.pod.has_no_data_on(name) => {
                    parts.required.push(Need::Used.mark(&related::named(
                        "v1",
                        "PersistentVolumeClaim",
                        Some(&self.namespace),
                        name,
                    )));
                }
                found => {
                    parts.volumes.push(found?);
                    parts.objects.extend([claim, volume]);
                }
            }
        }
        let Found { related, data: mut named } = match is_built_in(&self.object) {
            true => discover::related(&cluster.client(), &self.object).await?,
            false => Found::default(),
        };
        parts.related = related;
        pods.iter().map(|pod| &pod["spec"]).chain([&self.object["spec"]]).for_each(|spec| named.add(spec));
        for (plural, names) in [("secrets", &named.secrets), ("configmaps", &named.config_maps)] {
            for name in names {
                // Objects that every cluster creates by itself are not restored.
                let own = name.starts_with("default-token-");
                let found = if own { None } else { cluster.get(&format!("{core}/{plural}/{name}")).await? };
                let token = |object: &Value| object["type"] == "kubernetes.io/service-account-token";
                parts.objects.extend(found.filter(|object| !token(object) && !is_in_each_namespace(object)));
            }
        }
        parts.secrets = self.secrets(cluster).await?;
        Ok(parts)
    }

    /// Every Secret of its namespace.
    ///
    /// # Errors
    /// If the API server does not answer.
    pub async fn secrets(&self, cluster: &Cluster) -> Result<Vec<Value>> {
        let mut all = cluster.list(&format!("/api/v1/namespaces/{}/secrets", self.namespace)).await?;
        for secret in &mut all {
            // Objects of a list lack both.
            (secret["apiVersion"], secret["kind"]) = ("v1".into(), "Secret".into());
        }
        Ok(all)
    }

    /// Its Services and Ingresses. The only Ingress of a namespace counts as its own.
    ///
    /// # Errors
    /// If the API server does not answer.
    pub async fn published<'p>(&self, cluster: &Cluster, parts: &'p Parts) -> Result<Published<'p>> {
        let pod = &parts.pod;
        if is_built_in(&self.object) {
            let of_kind = |kind: &str| {
                parts.related.iter().filter(|one| one.kind == kind).map(|one| one.object.clone()).collect()
            };
            return Ok(Published {
                pod,
                services: of_kind("Service"),
                ingresses: of_kind("Ingress"),
                routes: of_kind("HTTPRoute"),
            });
        }
        let own = |one: &Value| self.is_own(one) || text(one, "/metadata/name") == Some(&self.name);
        let mut services = cluster.list(&format!("/api/v1/namespaces/{}/services", self.namespace)).await?;
        services.retain(own);
        let mut ingresses =
            cluster.list(&format!("/apis/networking.k8s.io/v1/namespaces/{}/ingresses", self.namespace)).await?;
        if ingresses.len() > 1 {
            ingresses.retain(own);
        }
        Ok(Published { pod, services, ingresses, routes: Vec::new() })
    }

    /// Its public URL, and where that was found.
    pub fn url(&self, published: &Published<'_>) -> Option<(Url, &'static str)> {
        let external = text(&self.object, "/spec/externalURL").and_then(|url| Url::parse(url).ok());
        external.map(|url| (url, "spec.externalURL")).or_else(|| published.url())
    }
}

fn volume_of(claim: &Value, volume: &Value) -> Result<Volume> {
    let csi = &volume["spec"]["csi"];
    let is_of_ceph = text(csi, "/driver").is_some_and(|driver| driver.contains("rbd"));
    let Some(image) = ceph_csi::image_of(volume).filter(|_| is_of_ceph) else {
        bail!(
            "{} of {} has {}, and init sets up only RBD images of ceph-csi. If that storage has a VolumeReplication, start from \
             config/volume-replication.yaml; otherwise it needs `hooks`. See docs/storage.md, \"Other storage\"",
            name_of(volume),
            name_of(claim),
            text(csi, "/driver").map_or("no CSI driver".into(), |driver| format!("the driver {driver}"))
        );
    };
    let attribute = |name: &str| csi["volumeAttributes"][name].as_str().map(str::to_owned);
    let Some(pool) = attribute("pool") else { bail!("{} does not name its pool", name_of(volume)) };
    Ok(Volume {
        name: text(volume, "/metadata/name").unwrap_or_default().to_owned(),
        claim: text(claim, "/metadata/name").unwrap_or_default().to_owned(),
        pool: attribute("radosNamespace")
            .filter(|name| !name.is_empty())
            .map_or(pool.clone(), |space| format!("{pool}/{space}")),
        image,
        pool_id: text(csi, "/volumeHandle").and_then(ceph_csi::pool_id_of),
        cluster_id: attribute("clusterID"),
        class: text(&ceph_csi::with_class(claim), "/spec/storageClassName").map(str::to_owned),
        // As ceph-csi reads it.
        encrypted: attribute("encrypted")
            .is_some_and(|value| matches!(value.to_lowercase().as_str(), "true" | "t" | "1")),
    })
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn a_volume_names_its_image() {
        let claim = json!({ "metadata": { "name": "data" }, "spec": { "storageClassName": "fast" } });
        let volume = json!({ "kind": "PersistentVolume", "metadata": { "name": "pvc-1" }, "spec": { "csi": {
            "driver": "rook-ceph.rbd.csi.ceph.com",
            "volumeHandle": "0001-0009-rook-ceph-0000000000000003-459e6f28-a158-4ae9-b5da-163448c35119",
            "volumeAttributes": { "pool": "myblock", "clusterID": "rook-ceph", "imageName": "csi-vol-459e6f28-a158-4ae9-b5da-163448c35119" },
        } } });

        let found = volume_of(&claim, &volume).unwrap();

        assert_eq!((found.pool.as_str(), found.pool_id), ("myblock", Some(3)));
        assert_eq!(found.image, "csi-vol-459e6f28-a158-4ae9-b5da-163448c35119");

        let mut encrypted = volume.clone();
        encrypted["spec"]["csi"]["volumeAttributes"]["encrypted"] = "true".into();
        assert!(!found.encrypted && volume_of(&claim, &encrypted).unwrap().encrypted);

        let local = json!({ "kind": "PersistentVolume", "metadata": { "name": "pvc-1" }, "spec": { "local": {} } });
        assert!(volume_of(&claim, &local).unwrap_err().to_string().contains("hooks"));
    }

    fn set(name: &str, image: &str, owner: Option<&str>) -> Workload {
        let owners = Vec::from_iter(owner.map(|name| json!({ "kind": "Nexus", "name": name })));
        let metadata = json!({ "name": name, "namespace": "tools", "ownerReferences": owners });
        let spec =
            json!({ "volumeClaimTemplates": [{}], "template": { "spec": { "containers": [{ "image": image }] } } });
        workload(json!({ "metadata": metadata, "spec": spec }), "apps", "apps/v1", "StatefulSet", "statefulsets")
            .unwrap()
    }

    fn custom(spec: Value) -> Workload {
        let object = json!({ "metadata": { "name": "nexus", "namespace": "tools" }, "spec": spec });
        workload(object, "example.org", "example.org/v1", "Nexus", "nexuses").unwrap()
    }

    #[test]
    fn a_resource_counts_as_nexus_only_if_it_runs_one() {
        let configures = || json!({ "url": "http://nexus:8081" });
        for (spec, other, wanted, expected) in [
            (configures(), set("nexus", "nexus3", None), Some("tools/nexus"), "statefulsets"),
            (configures(), set("repository", "nexus3", None), None, "statefulsets"),
            (configures(), set("nexus", "corp/own-image", None), Some("tools/nexus"), "statefulsets"),
            (json!({}), set("nexus-ha", "nexus3", Some("nexus")), None, "nexuses"),
            (json!({ "helmValues": {} }), set("nexus-ha", "nexus3", None), None, "nexuses"),
            (json!({}), set("database", "nexus.example/postgres", None), None, "nexuses"),
        ] {
            let found = candidates(vec![custom(spec.clone())], vec![other], wanted);

            assert_eq!(Vec::from_iter(found.iter().map(|one| one.plural.as_str())), [expected], "{spec}");
        }
    }

    #[test]
    fn the_pod_of_nexus_comes_first_and_that_of_another_installation_is_left_out() {
        let pod = |name: &str, instance: &str, image: &str| {
            let volumes = json!([{ "persistentVolumeClaim": { "claimName": name } }]);
            let metadata = json!({ "name": name, "labels": { "app.kubernetes.io/instance": instance } });
            json!({ "metadata": metadata, "spec": { "volumes": volumes, "containers": [{ "image": image }] } })
        };
        let own = [pod("nexus-ha-0", "nexus", "nexus3"), pod("nexus-db-0", "nexus", "postgres")];

        let found =
            custom(json!({})).pods(vec![pod("nexus-2-ha-0", "nexus-2", "nexus3"), own[1].clone(), own[0].clone()]);

        assert_eq!(found, own);
    }

    #[test]
    fn a_workload_that_cannot_be_protected_is_refused_with_its_reason() {
        let refusal = |metadata: Value, spec: Value| {
            let mut object = json!({ "metadata": metadata, "spec": spec });
            object["metadata"]["name"] = json!("nexus");
            object["metadata"]["namespace"] = json!("tools");
            workload(object, "apps", "apps/v1", "StatefulSet", "statefulsets").unwrap().refusal()
        };
        let owned = json!({ "ownerReferences": [{ "controller": true, "kind": "Repository", "name": "main" }] });
        let deleting = json!({ "persistentVolumeClaimRetentionPolicy": { "whenDeleted": "Delete" } });

        assert_eq!(refusal(json!({}), json!({ "replicas": 1 })), None);
        assert!(refusal(json!({}), json!({ "replicas": 3 })).unwrap().contains("3 replicas"));
        assert!(refusal(owned, json!({})).unwrap().contains("Repository main"));
        assert!(refusal(json!({}), deleting).unwrap().contains("Retain"));
    }
}
