//! The storage of the pair: a move of its data to a new volume, and csi-addons for a pair without `rbd`. Start reading at
//! [`Sites::move_data`].

use std::time::Duration;

use serde_json::{Value, json};
use understudy_clients::clock;
use understudy_fakes::ceph::model::Image;
use understudy_fakes::side::Side;
use understudy_fakes::site::World;
use understudy_fakes::volume::Volume;

use super::{Sites, as_written};

const API_VERSION: &str = "replication.storage.openshift.io/v1alpha1";
const CLASS: &str = "replication";
const LEASE: &str = "csi-addons";

pub const MOVED_IMAGE: &str = "csi-vol-moved";
const MOVED_VOLUME: &str = "pvc-moved";

impl Sites {
    /// The image that Nexus at gz uses.
    pub fn image(&self) -> String {
        if self.has_moved_data() { MOVED_IMAGE.into() } else { self.world().plan.image() }
    }

    pub fn has_moved_data(&self) -> bool {
        self.world().a.kube.object("PersistentVolume", "", MOVED_VOLUME).is_some()
    }

    /// Whether gz has a volume with the data of Nexus: it was neither deleted nor replaced by an empty one.
    pub fn has_data_volume(&self) -> bool {
        let World { a, plan, .. } = self.world();
        let exists = a.kube.object("PersistentVolume", "", &plan.volume()).is_some() || self.has_moved_data();
        exists && !self.has_empty_nexus()
    }

    /// Stops Nexus at gz, copies its data to a new volume, and starts it there under the same PVC name.
    pub(super) async fn move_data(&self, deletes_old: bool) {
        let World { a, ceph, plan, .. } = self.world();
        let mut volume = a.kube.object("PersistentVolume", "", &plan.volume()).map(as_written).unwrap_or_default();
        self.delete_claim().await;
        a.kube.until("PersistentVolumeClaim", &plan.namespace, &plan.claim(), |old| old.is_none()).await;
        ceph.create_image(Side::A, MOVED_IMAGE, Volume::new(a.nexus.volume().content()), plan.objects);
        // Nobody enables the mirror of a new image, unless a VolumeReplication asks for it.
        if !self.has_other_storage {
            let end_mirror = |image: &mut Image| (image.mirrored, image.snaps) = (false, Vec::new());
            ceph.change(Side::A, |cluster| cluster.images.get_mut(MOVED_IMAGE).map(end_mirror));
        }
        volume["metadata"]["name"] = json!(MOVED_VOLUME);
        volume["spec"].as_object_mut().map(|spec| spec.remove("claimRef"));
        volume["spec"]["csi"]["volumeAttributes"]["imageName"] = json!(MOVED_IMAGE);
        volume["spec"]["csi"]["volumeHandle"] = json!("0001-0009-rook-ceph-0000000000000002-moved");
        let mut claim = self.claim.take().expect("a Nexus that served had a claim");
        claim["spec"]["volumeName"] = json!(MOVED_VOLUME);
        for object in [volume, claim, self.git.borrow().clone()] {
            a.kube.put(&object).expect("the API server takes the new volume");
        }
        if deletes_old {
            a.kube.delete_all(|object| {
                object["kind"] == "PersistentVolume" && object["metadata"]["name"] == plan.volume()
            });
            ceph.change(Side::A, |cluster| cluster.images.remove(&plan.image()));
        }
        while !self.serves(Side::A).await {
            tokio::time::sleep(Duration::from_secs(1)).await;
        }
    }

    /// Creates what an administrator of csi-addons would.
    pub(super) fn install_csi_addons(&self) -> anyhow::Result<()> {
        let World { a, b, plan, .. } = self.world();
        let object = |kind: &str, metadata: Value, spec: Value| json!({ "apiVersion": API_VERSION, "kind": kind, "metadata": metadata, "spec": spec });
        let class =
            object("VolumeReplicationClass", json!({ "name": CLASS }), json!({ "provisioner": "storage.example.com" }));
        let source = json!({ "kind": "PersistentVolumeClaim", "name": plan.claim() });
        let spec = json!({ "volumeReplicationClass": CLASS, "replicationState": "primary", "autoResync": false, "dataSource": source });
        let replication =
            object("VolumeReplication", json!({ "name": plan.claim(), "namespace": plan.namespace }), spec);
        b.kube
            .put(&class)
            .and_then(|_| a.kube.put(&replication))
            .map_err(|refusal| anyhow::anyhow!(refusal.message))?;
        self.run_csi_addons();
        Ok(())
    }

    /// Changes the settings of a pair on Ceph into those of one on other storage.
    pub(super) fn use_other_storage(&self, pair: &mut Value) {
        let volumes = json!([{ "claim": self.world().plan.claim() }]);
        pair["storage"] = json!({ "volume_replication": { "class": CLASS, "volumes": volumes, "leases": [format!("default/{LEASE}")] } });
        (pair["takeover"], pair["site_down_when"]) =
            (json!("promote"), json!({ "at_least": 2, "of": ["service", "control_plane"] }));
        pair.as_object_mut().map(|pair| pair.remove("clone"));
        if let Some(probes) = pair["probes"].as_array_mut() {
            probes.retain(|probe| probe["ceph"].is_null() && probe["rbd_mirror"].is_null());
        }
    }

    /// One turn of csi-addons at both sites. The fake Ceph plays the other storage.
    pub fn run_csi_addons(&self) {
        if !self.has_other_storage {
            return;
        }
        let World { a, b, ceph, plan, .. } = self.world();
        let renewed = clock::timestamp().strftime("%Y-%m-%dT%H:%M:%S%.6fZ").to_string();
        let lease = json!({
            "apiVersion": "coordination.k8s.io/v1", "kind": "Lease", "metadata": { "name": LEASE, "namespace": "default" },
            "spec": { "holderIdentity": LEASE, "leaseDurationSeconds": 60, "renewTime": renewed },
        });
        b.kube.put(&lease).expect("the API server takes a lease");
        let newest = |copy: &Image| {
            copy.mirror_snaps().rfind(|(_, mirror)| mirror.complete).map(|(_, mirror)| mirror.source_time)
        };
        if let Some(time) = ceph.inspect(Side::B, &self.image(), newest).flatten().filter(|_| !self.lacks("power on")) {
            let status = json!({ "state": "Primary", "lastSyncTime": time.to_string(), "lastSyncDuration": "0s" });
            a.kube.set_status("VolumeReplication", &plan.namespace, &plan.claim(), &status).expect("it was installed");
        }
        self.promote_on_request();
    }

    /// Promotes the image behind the claim at sh, once a VolumeReplication there asks for that.
    fn promote_on_request(&self) -> Option<()> {
        let World { b, ceph, plan, .. } = self.world();
        let asked = b.kube.object("VolumeReplication", &plan.namespace, &plan.claim())?;
        let claim = b.kube.object("PersistentVolumeClaim", &plan.namespace, &plan.claim())?;
        let volume = b.kube.object("PersistentVolume", "", claim["spec"]["volumeName"].as_str()?)?;
        if asked["spec"]["replicationState"] != "primary" || asked["status"]["state"] == "Primary" {
            return None;
        }
        let name = volume["spec"]["csi"]["volumeAttributes"]["imageName"].as_str()?;
        ceph.change(Side::B, |cluster| {
            let (peer, image) = (cluster.peer_uuid.clone(), cluster.images.get_mut(name)?);
            image.stop_copying();
            // This storage returns to its last complete sync. Ceph would go back one more, which is why it needs `rbd`.
            let last_sync = image.newest().filter(|_| image.mid_sync()).map(|(snap, _)| snap.content.clone());
            image.promote(&peer, last_sync, true);
            Some(())
        })?;
        let generation = &asked["metadata"]["generation"];
        let completed =
            json!({ "type": "Completed", "status": "True", "reason": "Promoted", "observedGeneration": generation });
        let status = json!({ "state": "Primary", "observedGeneration": generation, "conditions": [completed] });
        b.kube.set_status("VolumeReplication", &plan.namespace, &plan.claim(), &status).ok().map(drop)
    }
}
