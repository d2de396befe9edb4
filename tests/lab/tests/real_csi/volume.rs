//! A claim whose image the real csi-addons mirrors from site A to site B, and its objects at both sites.

use std::path::PathBuf;
use std::process::Command;

use k8s_openapi::api::coordination::v1::Lease;
use k8s_openapi::api::core::v1::{Namespace, PersistentVolume, PersistentVolumeClaim, Secret};
use kube::api::{ApiResource, DeleteParams, DynamicObject, GroupVersionKind, ListParams, Patch, PatchParams};
use kube::{Api, Client};
use serde::de::DeserializeOwned;
use serde_json::{Value, json};
use understudy_clients::kubernetes::{self, Timeouts};
use understudy_config::Cluster;

use crate::lab::{CsiAddons, Lab, PATIENCE, Trial};
use crate::support::until;

pub const CLASS: &str = "rbd-volumereplicationclass";

/// The name of the claim and of everything that belongs to it.
pub const CLAIM: &str = "data";

/// One site's API server.
pub struct Site {
    pub client: Client,
    letter: &'static str,
    namespace: String,
}

/// One volume at both sites.
pub struct Volume<'a> {
    pub lab: &'a Lab,
    pub a: Site,
    pub b: Site,
    /// As the provisioner created it at site A.
    pub made: PersistentVolume,
}

impl<'a> Volume<'a> {
    /// Provisioned, and primary at site A according to csi-addons. At site B there is only the copy of the image.
    pub async fn at_a(lab: &'a Lab, name: &str, mebibytes: u64) -> Self {
        let namespace = format!("{name}-{}", &uuid::Uuid::new_v4().simple().to_string()[..8]);
        let (a, b) = (Site::new("a", &namespace).await, Site::new("b", &namespace).await);
        let claim = json!({
            "apiVersion": "v1", "kind": "PersistentVolumeClaim", "metadata": { "name": CLAIM },
            "spec": { "accessModes": ["ReadWriteOnce"], "storageClassName": "rook-ceph-block",
                      "resources": { "requests": { "storage": format!("{mebibytes}Mi") } } }
        });
        put(&a.claims(), CLAIM, &claim).await;
        a.until_bound().await;
        lab.say("claim bound at A");
        a.ask("primary", json!({})).await;
        a.until_says("Promoted").await;
        lab.say("primary at A, by csi-addons");
        let name = a.claims().get(CLAIM).await.unwrap().spec.unwrap().volume_name.unwrap();
        let made = a.volumes().get(&name).await.unwrap();
        Self { lab, a, b, made }
    }

    /// The same, with claim and volume at site B as after a restore.
    pub async fn at_both(lab: &'a Lab, name: &str, mebibytes: u64) -> Self {
        let volume = Self::at_a(lab, name, mebibytes).await;
        volume.copy_to_b(|_| {}).await;
        volume
    }

    /// - `change`: what differs in the volume at site B.
    pub async fn copy_to_b(&self, change: impl FnOnce(&mut Value)) {
        let claim = self.a.claims().get(CLAIM).await.unwrap();
        let of = json!({ "apiVersion": "v1", "kind": "PersistentVolumeClaim", "namespace": self.b.namespace, "name": CLAIM });
        let mut volume = json!({
            "apiVersion": "v1", "kind": "PersistentVolume", "metadata": { "name": self.made.metadata.name }, "spec": self.made.spec
        });
        volume["spec"]["claimRef"] = of;
        change(&mut volume);
        put(&self.b.volumes(), self.made.metadata.name.as_ref().unwrap(), &volume).await;
        let claim = json!({ "apiVersion": "v1", "kind": "PersistentVolumeClaim", "metadata": { "name": CLAIM }, "spec": claim.spec });
        put(&self.b.claims(), CLAIM, &claim).await;
        self.b.until_bound().await;
    }

    pub fn image(&self) -> String {
        let csi = self.made.spec.as_ref().unwrap().csi.as_ref().unwrap();
        format!("rbd/{}", csi.volume_attributes.as_ref().unwrap()["imageName"])
    }

    /// A pair that is to be promoted by csi-addons.
    pub fn trial(&self) -> Trial<'a> {
        let by = CsiAddons {
            standby: self.b.client.clone(),
            namespace: self.b.namespace.clone(),
            settings: settings(CLASS),
        };
        self.lab.trial_of(self.b.namespace.clone(), vec![self.image()], Some(by))
    }

    /// Repairs both sites, and removes the image and its objects.
    pub async fn end(self, trial: Trial<'_>) {
        trial.end().await;
        for site in [&self.a, &self.b] {
            let namespaces: Api<Namespace> = Api::all(site.client.clone());
            let _ = namespaces.delete(&site.namespace, &DeleteParams::background()).await;
            let name = self.made.metadata.name.as_ref().unwrap();
            let _ = site.volumes().delete(name, &DeleteParams::background()).await;
        }
    }
}

/// Of `storage.volume_replication`, beside `rbd`.
pub fn settings(class: &str) -> String {
    format!("class: {class}, volumes: [{{ claim: {CLAIM} }}]")
}

impl Site {
    async fn new(letter: &'static str, namespace: &str) -> Self {
        let variable = format!("UNDERSTUDY_REAL_KUBECONFIG_{}", letter.to_uppercase());
        let path = std::env::var(&variable).unwrap_or_else(|_| panic!("{variable} is not set: use tests/run csi"));
        // The machine is busy, and no test here is about a silent API server.
        let patience = Timeouts { connect: PATIENCE, read: PATIENCE, write: PATIENCE };
        let client = kubernetes::client(&Cluster::Kubeconfig(path.into()), patience).await.unwrap();
        let object = json!({ "apiVersion": "v1", "kind": "Namespace", "metadata": { "name": namespace } });
        put(&Api::<Namespace>::all(client.clone()), namespace, &object).await;
        Self { client, letter, namespace: namespace.into() }
    }

    pub fn namespace(&self) -> &str {
        &self.namespace
    }

    pub fn claims(&self) -> Api<PersistentVolumeClaim> {
        Api::namespaced(self.client.clone(), &self.namespace)
    }

    pub fn volumes(&self) -> Api<PersistentVolume> {
        Api::all(self.client.clone())
    }

    pub fn secrets(&self) -> Api<Secret> {
        Api::namespaced(self.client.clone(), "rook-ceph")
    }

    pub fn classes(&self) -> Api<DynamicObject> {
        Api::all_with(self.client.clone(), &of_kind("VolumeReplicationClass", "volumereplicationclasses"))
    }

    fn replications(&self) -> Api<DynamicObject> {
        let kind = of_kind("VolumeReplication", "volumereplications");
        Api::namespaced_with(self.client.clone(), &self.namespace, &kind)
    }

    async fn until_bound(&self) {
        until(&format!("the claim is bound at {}", self.letter), PATIENCE, async || {
            let claim = self.claims().get(CLAIM).await.unwrap();
            (claim.status?.phase? == "Bound").then_some(())
        })
        .await;
    }

    /// Creates or changes the claim's VolumeReplication as an operator would.
    pub async fn ask(&self, state: &str, more: Value) {
        self.ask_by(CLAIM, state, more).await;
    }

    /// - `name`: of the object.
    pub async fn ask_by(&self, name: &str, state: &str, more: Value) {
        let mut object = json!({
            "apiVersion": "replication.storage.openshift.io/v1alpha1", "kind": "VolumeReplication",
            "metadata": { "name": name },
            "spec": { "volumeReplicationClass": CLASS, "replicationState": state, "autoResync": false, "replicationHandle": "",
                      "dataSource": { "apiGroup": "", "kind": "PersistentVolumeClaim", "name": CLAIM } }
        });
        for (key, value) in more.as_object().unwrap() {
            object["spec"][key] = value.clone();
        }
        put(&self.replications(), name, &object).await;
    }

    /// The claim's VolumeReplication.
    pub async fn replication(&self) -> Option<Value> {
        self.replications().get_opt(CLAIM).await.unwrap().map(|object| json!(object))
    }

    /// The VolumeReplications and what they ask for.
    pub async fn asked(&self) -> Vec<(String, String)> {
        let all = self.replications().list(&ListParams::default()).await.unwrap();
        let word = |object: &DynamicObject| object.data["spec"]["replicationState"].as_str().unwrap().to_owned();
        all.items.iter().map(|object| (object.metadata.name.clone().unwrap(), word(object))).collect()
    }

    /// Waits for the reason of the condition `Completed`, for the current spec.
    pub async fn until_says(&self, reason: &str) {
        until(&format!("{reason} at {}", self.letter), PATIENCE, async || {
            let object = self.replication().await?;
            let all = object["status"]["conditions"].as_array()?;
            let says = |one: &Value| one["type"] == "Completed" && one["reason"] == reason;
            (object["status"]["observedGeneration"] == object["metadata"]["generation"] && all.iter().any(says))
                .then_some(())
        })
        .await;
    }

    /// Stops csi-addons' manager, and waits until its Lease has expired: until then its state is unknown.
    pub async fn without_manager(&self) {
        self.part("stop-one", "manager");
        let leases: Api<Lease> = Api::namespaced(self.client.clone(), "csi-addons-system");
        until("the Lease has run out", PATIENCE, async || {
            let lease = leases.get("e8cd140a.openshift.io").await.unwrap().spec?;
            let lasts = i64::from(lease.lease_duration_seconds?);
            (jiff::Timestamp::now().as_second() - lease.renew_time?.0.as_second() > lasts).then_some(())
        })
        .await;
    }

    /// `csi-lab.sh VERB SITE PART`.
    pub fn part(&self, verb: &str, part: &str) {
        let script = concat!(env!("CARGO_MANIFEST_DIR"), "/machinery/csi-lab.sh");
        let status = Command::new("bash").args([script, verb, self.letter, part]).status().unwrap();
        assert!(status.success(), "csi-lab.sh {verb} {} {part}: {status}", self.letter);
    }

    /// A file of the driver's settings, such as `config.json`.
    pub fn file(&self, name: &str) -> PathBuf {
        let lab = std::env::var_os("CSI_LAB").expect("CSI_LAB is not set: use tests/run csi");
        PathBuf::from(lab).join(self.letter).join("etc").join(name)
    }
}

fn of_kind(kind: &str, plural: &str) -> ApiResource {
    let kind = GroupVersionKind::gvk("replication.storage.openshift.io", "v1alpha1", kind);
    ApiResource::from_gvk_with_plural(&kind, plural)
}

pub async fn put<K: Clone + std::fmt::Debug + DeserializeOwned>(api: &Api<K>, name: &str, object: &Value) {
    api.patch(name, &PatchParams::apply("test").force(), &Patch::Apply(object)).await.unwrap();
}
