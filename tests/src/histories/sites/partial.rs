//! Faults of one part, which last until somebody does what cures them. Start reading at [`Sites::break_part`].
//!
//! | fault | cure |
//! |---|---|
//! | Ceph or the node hangs | a failover. [`Sites::end_hang`] follows once users work at sh |
//! | the volume fills | [`Sites::expand_volume`], and then [`Sites::restart_nexus`] |
//! | the database closes | [`Sites::restart_nexus`] |
//! | GitOps installs an empty Nexus | a failover to a held point. [`Sites::create_account`] follows once users work at sh |
//! | the same beside the old volume | a failover |
//! | the memory limit is lowered | [`Sites::limit_memory`] |
//! | the ingress dies, or an administrator sets the read-only mode | undoing that |
//! | the liveness probe is too short | [`Sites::set_liveness_probe`] |
//! | the volume is attached elsewhere, or the blob store loses its permissions | undoing that |
//! | the JVM hangs | [`Sites::restart_nexus`] |
//! | the node is lost | [`Sites::set_node_lost`] |
//! | one target points back | [`Sites::switch_target_by_hand`] |
//! | the witness ends | [`Sites::start_witness`] |

use std::time::Duration;

use serde_json::{Value, json};
use understudy_fakes::side::Side;
use understudy_fakes::site::World;

use super::{Sites, is_of_pair};

impl Sites {
    /// Plays one of `PARTIAL_FAULTS`. Returns whether it has changed anything.
    pub async fn break_part(&self, fault: &str, is_idle: bool) -> bool {
        let World { ceph, plan, .. } = self.world();
        let routed = self.routed();
        let nexus = &self.world().site(routed).nexus;
        // The controllers of a site without a link are frozen.
        let is_at_gz = routed == Side::A && !self.lacks("link on");
        match fault {
            _ if self.is_switch => return false,
            "the witness ends" => return self.end_witness(),
            _ if !self.is_served().await => return false,
            // Only gz has a standby, so only its hang has a cure.
            "Ceph hangs" if is_at_gz => ceph.set_osd(Side::A, false),
            "the node hangs" if is_at_gz => ceph.cut_node_off(Side::A, &plan.image()),
            "the volume fills" => nexus.volume().write(|content| content.is_nearly_full = true),
            "the database closes" => nexus.close_database(),
            // Without a held point, only a backup would help. The runbook has GitOps suspended for a return or a restore.
            "GitOps installs an empty Nexus" | "GitOps installs an empty Nexus in a new namespace"
                if is_at_gz && is_idle && !ceph.holders(Side::B).is_empty() =>
            {
                // The account of the daemon was in the old one.
                if fault.ends_with("namespace") {
                    self.world().a.kube.set_account(false);
                }
                self.delete_volume().await;
                self.install_empty_nexus().await;
            }
            "GitOps installs an empty Nexus beside the old volume"
                if is_at_gz && is_idle && self.has_data_at_standby() =>
            {
                self.delete_claim().await;
                self.install_empty_nexus().await;
            }
            "the memory limit is lowered" if is_idle => return self.limit_memory(routed, "200Mi"),
            "the liveness probe is too short" if is_idle => return self.set_liveness_probe(routed, 1),
            "the volume is attached elsewhere" if is_idle && is_at_gz => {
                return self.set_attached_elsewhere(routed, true) && self.restart_nexus(routed);
            }
            "the blob store loses its permissions" if is_idle => return self.set_store_unwritable(routed, true),
            // The end of a cut link would thaw it.
            "the JVM hangs" if is_idle && (is_at_gz || routed == Side::B) => nexus.hang(),
            // The second pair runs on the same node.
            "the node is lost" if is_idle && is_at_gz && self.neighbour.is_none() => {
                return self.set_node_lost(true).await;
            }
            "the ingress dies" if is_idle => return nexus.set_ingress_down(true),
            "an administrator sets the read-only mode" if is_idle => return nexus.set_read_only_mode(),
            "one target points back" if routed == Side::B && self.targets().count() > 1 => {
                self.switch_target_by_hand(1, Side::A);
            }
            _ => return false,
        }
        true
    }

    /// Plays one of `CURES`. Returns whether it has changed anything.
    pub fn cure(&self, cure: &str) -> bool {
        let routed = self.routed();
        match cure {
            "the hang ends" => self.end_hang(),
            "restart Nexus" => self.restart_nexus(routed),
            "the witness starts" => self.start_witness(),
            "upgrade the other operator" => self.upgrade_operator(routed.other()),
            "switch the target again" if self.is_route_split() => {
                self.switch_target_by_hand(1, routed);
                true
            }
            _ => false,
        }
    }

    /// Whether Ceph at gz has no OSD.
    pub fn is_ceph_hung(&self) -> bool {
        !self.world().ceph.change(Side::A, |cluster| cluster.osd_up)
    }

    /// Whether the node of Nexus at gz has lost Ceph.
    pub fn is_node_cut_off(&self) -> bool {
        let World { ceph, plan, .. } = self.world();
        ceph.inspect(Side::A, &plan.image(), |image| image.cut_off.is_some()) == Some(true)
    }

    /// Whether the Nexus of users has room for only a few more uploads, or for none.
    pub fn is_nearly_full(&self) -> bool {
        self.world().site(self.routed()).nexus.volume().read(|content| content.is_nearly_full)
    }

    /// Repairs Ceph and the node at gz. Returns whether one of them hung.
    pub fn end_hang(&self) -> bool {
        let World { ceph, plan, .. } = self.world();
        // That fault has its own end.
        let has_hung = self.is_ceph_hung() || self.is_node_cut_off() && !self.lacks("node is back");
        if has_hung {
            ceph.set_osd(Side::A, true);
            ceph.reconnect_node(Side::A, &plan.image());
        }
        has_hung
    }

    /// Gives the daemon its account at gz again. Returns whether it was deleted.
    pub fn create_account(&self) -> bool {
        self.world().a.kube.set_account(true)
    }

    /// Deletes the pod of Nexus. Returns whether there was one.
    pub fn restart_nexus(&self, side: Side) -> bool {
        !self.world().site(side).kube.delete_all(|object| is_of_pair(object, "Pod")).is_empty()
    }

    /// Enlarges the claim, its image and the file system. Returns whether there is a claim.
    pub fn expand_volume(&self, side: Side) -> bool {
        let World { ceph, plan, .. } = self.world();
        let of_neighbour = plan.of_neighbour().map(|plan| plan.image());
        let site = self.world().site(side);
        ceph.change(side, |cluster| {
            // The full volume is not mounted while Nexus has no pod.
            let is_full = |name: &String| *name == plan.image() && side == Side::A && self.is_nearly_full();
            for (name, image) in &mut cluster.images {
                if (!image.workloads.is_empty() || is_full(name)) && Some(name) != of_neighbour.as_ref() {
                    image.objects = 512;
                }
            }
        });
        site.nexus.volume().grow();
        let claim = site.kube.object("PersistentVolumeClaim", &plan.namespace, &plan.claim());
        self.edit(side, claim, |claim| claim["spec"]["resources"]["requests"]["storage"] = json!("10Gi"))
    }

    /// Changes the resource of Nexus. Returns whether there is one.
    pub fn limit_memory(&self, side: Side, limit: &str) -> bool {
        self.set_in_container(side, "resources", json!({ "limits": { "memory": limit } }))
    }

    /// The same for the number of failures after which the kubelet ends Nexus.
    pub fn set_liveness_probe(&self, side: Side, failures: u32) -> bool {
        self.set_in_container(
            side,
            "livenessProbe",
            json!({ "httpGet": { "path": "/", "port": 8081 }, "failureThreshold": failures }),
        )
    }

    fn set_in_container(&self, side: Side, key: &str, value: Value) -> bool {
        self.edit(side, self.resource(side), |resource| {
            let place = if resource["kind"] == "Nexus" { "/spec" } else { "/spec/template/spec/containers/0" };
            resource.pointer_mut(place).expect("it has a spec")[key] = value;
        })
    }

    /// Returns whether that has changed.
    pub fn set_attached_elsewhere(&self, side: Side, is_held: bool) -> bool {
        self.world().site(side).kube.operator().set_attached_elsewhere(&self.world().plan.name, is_held)
    }

    /// Returns whether that has changed.
    pub fn set_store_unwritable(&self, side: Side, is_unwritable: bool) -> bool {
        let volume = self.world().site(side).nexus.volume();
        volume.write(|content| std::mem::replace(&mut content.access.is_store_unwritable, is_unwritable))
            != is_unwritable
    }

    /// The node of Nexus at gz loses its power, or comes back. Returns whether that has changed.
    pub async fn set_node_lost(&self, is_lost: bool) -> bool {
        let World { a, ceph, plan, .. } = self.world();
        let (node, ready) = (a.kube.operator().node(), if is_lost { "Unknown" } else { "True" });
        if a.kube.object("Node", "", &node).is_none_or(|found| found["status"]["conditions"][0]["status"] == ready) {
            return false;
        }
        if is_lost {
            a.kill_nexus(&plan.name, true).await;
            ceph.cut_node_off(Side::A, &plan.image());
        } else {
            ceph.reconnect_node(Side::A, &plan.image());
            a.release_nexus(&plan.name);
        }
        a.kube.set_status("Node", "", &node, &json!({ "conditions": [{ "type": "Ready", "status": ready }] })).is_ok()
    }

    /// Whether gz has started a Nexus without the users' data.
    pub fn has_empty_nexus(&self) -> bool {
        self.world().a.nexus.volume().read(|content| content.node_id != self.node_id)
    }

    /// A Nexus that was deleted with its claim comes back from Git on a new volume. It does not know the daemon's password.
    async fn install_empty_nexus(&self) {
        let World { a, b, plan, .. } = self.world();
        let mut claim = self.claim.take().expect("a Nexus that served had a claim");
        claim["spec"].as_object_mut().map(|spec| spec.remove("volumeName"));
        let mut class = b.kube.object("StorageClass", "", "ceph-rdb").expect("sh has the class");
        class["metadata"] = json!({ "name": "ceph-rdb" });
        // The deleted claim goes once its controller has seen that no pod uses it.
        a.kube.until("PersistentVolumeClaim", &plan.namespace, &plan.claim(), |old| old.is_none()).await;
        for object in [class, claim, self.git.borrow().clone()] {
            a.kube.put(&object).expect("the API server takes what Git has");
        }
        let is_ready = |pod: &Value| is_of_pair(pod, "Pod") && pod["status"]["phase"] == "Running";
        while !a.kube.objects().iter().any(is_ready) {
            tokio::time::sleep(Duration::from_millis(100)).await;
        }
        a.nexus.volume().write(|content| content.admin_password = "generated".into());
    }
}
