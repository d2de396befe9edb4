//! The fake sites of one history with the settings of its daemons, and what happens to them. Start reading at [`Sites::up`].

mod ingress;
mod maintenance;
mod neighbour;
mod other_work;
mod partial;
mod route;
mod storage;
mod witness;

use std::cell::{Cell, RefCell};
use std::collections::BTreeSet;
use std::path::Path;
use std::time::Duration;

use anyhow::anyhow;
use serde_json::{Value, json};
use tokio::runtime::Handle;
use tokio::time::{Instant, sleep};
use understudy_core::RunKind;
use understudy_fakes::ceph::model::Image;
use understudy_fakes::nexus::{self, Header, Version};
use understudy_fakes::side::Side;
use understudy_fakes::site::{Plan, World};
use understudy_fakes::volume::Volume;
use understudy_fakes::{ceph, kube, lb};

pub use self::neighbour::NEIGHBOUR;
use self::neighbour::Neighbour;
use self::other_work::OtherWork;
pub(super) use self::other_work::is_of_job;
pub use self::storage::MOVED_IMAGE;
use self::witness::Witness;
use super::history::{History, MOVES, OTHER_STORAGE, STORAGE_LINK};
use super::machine::simulated;
use crate::rehearse::testbed::{Testbed, TestbedOptions};

pub const RPO_MAX: Duration = Duration::from_secs(300);

pub const HOLD_DOWN: Duration = Duration::from_secs(20);

/// With the option `older-points`.
pub const KEEP_HOURLY: usize = 3;
pub const KEEP_DAILY: usize = 2;

pub struct Sites {
    pub testbed: Testbed,
    /// The resource of Nexus as Git has it.
    git: RefCell<Value>,
    /// The newest Nexus so far: 76 for 3.76.
    release: Cell<u32>,
    password: RefCell<String>,
    /// How often the Secret of Nexus was renewed.
    renewals: Cell<u32>,
    /// It tells the users' data from that of a new Nexus.
    node_id: String,
    /// The second target of the route.
    second_target: Option<lb::LoadBalancer>,
    /// Whether the second target is a record in the name server instead.
    has_dns: bool,
    has_ingress: bool,
    witness: Option<Witness>,
    pub neighbour: Option<Neighbour>,
    other_work: OtherWork,
    /// Where Nexus was last scaled to 0 while it served users.
    scaled: Cell<Side>,
    /// The claim at gz, while it is deleted.
    claim: RefCell<Option<Value>>,
    /// Whether the pair only switches a route.
    pub is_switch: bool,
    /// Whether csi-addons promotes the volume, and the daemon knows nothing of Ceph.
    pub has_other_storage: bool,
    /// What ends the faults that last.
    pub faults: RefCell<BTreeSet<&'static str>>,
}

impl Sites {
    pub async fn up(directory: &Path, history: &History) -> anyhow::Result<Self> {
        let defaults = TestbedOptions::default();
        let is_switch = history.has("switch");
        let has = |option| history.has(option) && !is_switch;
        let neighbour = has("two-pairs").then(|| NEIGHBOUR.to_owned());
        let options = TestbedOptions {
            mode: if has("auto") { "auto" } else { "confirm" },
            witness: has("auto"),
            takeover: if history.has("promote") { "promote" } else { "clone" },
            hold_down: "20s",
            approval_ttl: "3m",
            captures: true,
            plan: with_real_timing(Plan { neighbour, ..defaults.plan.clone() }),
            ..defaults
        };
        let testbed = Testbed::up(directory, &std::env::current_exe()?, &options).await?;
        let world = &testbed.world;
        simulated().ceph = Some((world.ceph.clone(), Handle::current()));
        if !history.has("no-python") {
            understudy_clients::rbd::connection::keep_connections();
        }
        for side in Side::BOTH {
            world.ceph.change(side, |cluster| cluster.has_sessions = !history.has("no-python"));
            world.site(side).nexus.report_upgrades();
            if has("blob-search") {
                world.site(side).nexus.install_find();
            }
            if history.has("no-read-only-mode") {
                world.site(side).nexus.set_version(Version::V3_91, Header::Dropped);
            }
        }
        let resource = world.bundle().pop().map(as_written).unwrap_or_default();
        let password = std::fs::read_to_string(testbed.directory.join("secrets/nexus"))?.into();
        let (claim, faults, renewals) = Default::default();
        let addresses = Side::BOTH.map(|side| world.site(side).nexus.address());
        let sites = Self {
            node_id: world.a.nexus.volume().content().node_id,
            second_target: if has("two-targets") { Some(route::start_target(world, addresses).await?) } else { None },
            has_dns: has("dns"),
            has_ingress: has("ingress") && (has("statefulset") || has("deployment")),
            neighbour: Neighbour::up(&testbed).await?,
            witness: if has("auto") { Some(Witness::up(&testbed).await?) } else { None },
            other_work: OtherWork::default(),
            renewals,
            testbed,
            git: resource.into(),
            release: 71.into(),
            password,
            scaled: Side::A.into(),
            claim,
            is_switch,
            has_other_storage: has(OTHER_STORAGE),
            faults,
        };
        if sites.has_other_storage {
            sites.install_csi_addons()?;
        }
        if is_switch {
            sites.world().b.nexus.start(Volume::default()).await?;
        } else if history.has("statefulset") || history.has("deployment") {
            sites.remove_the_operator(history.has("deployment")).await?;
        }
        Ok(sites)
    }

    pub fn world(&self) -> &World {
        &self.testbed.world
    }

    async fn remove_the_operator(&self, is_deployment: bool) -> anyhow::Result<()> {
        let World { a, plan, .. } = self.world();
        let name = format!("{}-nxrm-ha", plan.name);
        let mut set = a.kube.object("StatefulSet", &plan.namespace, &name).map(as_written).unwrap_or_default();
        set["spec"]["replicas"] = json!(1);
        if is_deployment {
            let mut template = set["spec"]["template"].take();
            template["spec"]["volumes"] =
                json!([{ "name": "nexus-data", "persistentVolumeClaim": { "claimName": plan.claim() } }]);
            set["kind"] = json!("Deployment");
            set["spec"] = json!({ "replicas": 1, "strategy": { "type": "Recreate" }, "selector": set["spec"]["selector"], "template": template });
        }
        a.kube.delete_all(|object| is_of_pair(object, "Nexus"));
        a.kube.until("Pod", &plan.namespace, &format!("{name}-0"), |pod| pod.is_none()).await;
        a.kube.put(&set).map_err(|refusal| anyhow!(refusal.message))?;
        self.git.replace(set.clone());
        self.create_ingress(Side::A)?;
        let objects: Vec<String> = std::iter::once(set).chain(self.way_in()).map(|one| one.to_string()).collect();
        std::fs::write(self.testbed.directory.join("nexus.json"), objects.join("\n---\n"))?;
        while !self.serves(Side::A).await {
            sleep(Duration::from_secs(1)).await;
        }
        Ok(())
    }

    /// The settings of a rehearsal, with timers near those of production.
    pub fn settings(&self, history: &History, state: &Path) -> anyhow::Result<Value> {
        let mut all: Value = serde_saphyr::from_str(&std::fs::read_to_string(self.testbed.settings())?)?;
        if self.is_switch {
            let (pair, at) = (&all["pairs"][0], |side| json!({ "nexus": self.world().site(side).nexus.address() }));
            let url = "http://nexus.rehearse.test/service/rest/v1/status";
            return Ok(json!({
                "state": { "file": state }, "here": "sh", "sites": { "gz": at(Side::A), "sh": at(Side::B) }, "doubt": { "page_after": "1m" },
                "pairs": [{ "name": pair["name"], "url": url, "hold_down": "20s", "route": [pair["route"][0]] }], "notify": pair["notify"],
            }));
        }
        all["state"]["file"] = json!(state);
        (all["site"], all["other_site"]) = (json!("sh"), json!("gz"));
        slow_down(&mut all);
        all["doubt"]["automatic_window"] = json!("5m");
        if history.has("replicas") {
            all["high_availability"] =
                json!({ "encryption_key": all["pairs"][0]["restore"]["capture"]["encryption_key"] });
        }
        let pair = &mut all["pairs"][0];
        for probe in pair["probes"].as_array_mut().into_iter().flatten() {
            // Replicas in one process have one host name, and would write the same canaries.
            if probe["name"] == "disk" && state.ends_with("state-1") {
                probe["name"] = json!("disk-1");
            }
        }
        if let Some(witness) = &self.witness {
            pair["witnesses"][0]["url"] = json!(witness.url());
        }
        pair["flap"] = json!({ "changes": 4, "window": "2m", "quiet": "30s" });
        pair["fence"] = json!({ "workload": true, "within": "20s", "polite": "10s" });
        pair["limits"] = json!({ "step_overdue": "2m", "promote_overdue": "1m" });
        pair["storage"]["rbd"]["timeout"] = json!("10s");
        pair["clone"]["every"] = json!("20s");
        pair["clone"]["hold_hourly"] = json!(history.has("hourly"));
        if history.has("older-points") {
            (pair["clone"]["keep_hourly"], pair["clone"]["keep_daily"]) = (json!(KEEP_HOURLY), json!(KEEP_DAILY));
        }
        pair["restore"]["capture"]["every"] = json!("1m");
        pair["restore"]["bound_within"] = json!("40s");
        pair["verify"]["within"] = json!("30s");
        match self.git.borrow()["kind"].as_str() {
            Some("StatefulSet") => pair["deploy"]["plural"] = json!("statefulsets"),
            Some("Deployment") => pair["deploy"]["plural"] = json!("deployments"),
            _ => {}
        }
        pair["route"] = self.route_settings(&pair["route"]);
        // The resolver of the users has a clock of its own.
        pair.as_object_mut().map(|pair| pair.remove("route_check"));
        let second = self.neighbour.as_ref().map(|neighbour| neighbour.settings(pair));
        if self.has_other_storage {
            self.use_other_storage(pair);
        }
        all["pairs"] = std::iter::once(pair.take()).chain(second).collect();
        Ok(all)
    }

    /// Whether users who reach `side` get their data, and can upload.
    pub async fn serves(&self, side: Side) -> bool {
        let site = self.world().site(side);
        // The two services of a switch have their own data.
        let has_their_data = self.is_switch || site.nexus.volume().read(|content| content.node_id == self.node_id);
        has_their_data && site.nexus.takes_uploads().await && !site.kube.has("NetworkPolicy") && self.is_published(side)
    }

    /// Whether sh has the copy, or holds a point.
    pub fn has_data_at_standby(&self) -> bool {
        let ceph = &self.world().ceph;
        self.is_switch || ceph.inspect(Side::B, &self.image(), |_| ()).is_some() || !ceph.holders(Side::B).is_empty()
    }

    /// Whether the fault that `end` ends is in force.
    pub fn lacks(&self, end: &str) -> bool {
        self.faults.borrow().contains(end)
    }

    /// Plays an act that concerns the sites. Returns whether it has changed anything.
    ///
    /// - `run`: the kind of the open run.
    pub async fn act(&self, act: &str, run: Option<RunKind>) -> anyhow::Result<bool> {
        // The runbook has GitOps suspended for these, and nobody else starts or stops Nexus at gz meanwhile.
        let is_overwriting = run.is_some_and(|kind| kind.is_return() || kind.is_restore());
        let is_idle = run.is_none();
        let World { a, b, ceph, plan, .. } = self.world();
        let (routed, image) = (self.routed(), plan.image());
        let has_power = !self.lacks("power on");
        // Once a return has promoted the image at gz, the mirror repeats its removal.
        let is_handed_back =
            run == Some(RunKind::ReturnByPromote) && ceph.inspect(Side::A, &image, Image::primary) == Some(true);
        let has_own_data = routed == Side::B && !is_handed_back;
        // After a mistake with the route, gz still has the only Nexus.
        let has_old_site = routed == Side::B && has_power && !is_overwriting && self.resource(Side::B).is_some();
        match act {
            "power off" if has_power => {
                self.faults.borrow_mut().remove("link on");
                a.kill().await;
            }
            "power on" => a.restart().await?,
            "link off" if has_power => a.freeze(),
            "link on" => a.thaw(),
            // The end of this fault must not cure a node that hangs.
            "node loses Ceph" if has_power && !self.is_switch && !self.is_node_cut_off() => {
                ceph.cut_node_off(Side::A, &image)
            }
            "node is back" => ceph.reconnect_node(Side::A, &image),
            "mirror lags" => ceph.hold_sync(Some(1)),
            "mirror catches up" => ceph.hold_sync(None),
            "route refuses" => self.set_route_refusing(true),
            "route works" => self.set_route_refusing(false),
            // The mistake is a route to a site that cannot serve. One to a Nexus that serves is a move by hand.
            "point the route to the other site"
                if is_idle && self.serves(routed).await && !self.serves(routed.other()).await =>
            {
                self.switch_route_by_hand(routed.other());
            }
            "point the route back" if !self.serves(routed).await && self.serves(routed.other()).await => {
                self.switch_route_by_hand(routed.other());
            }
            _ if self.is_switch => return Ok(false),
            _ if act == STORAGE_LINK.0 || act == STORAGE_LINK.1 => ceph.cut_storage_link(act == STORAGE_LINK.0),
            _ if MOVES.contains(&act) => {
                let is_at_rest = is_idle && routed == Side::A && self.faults.borrow().is_empty();
                if !is_at_rest || self.has_moved_data() || !self.serves(routed).await {
                    return Ok(false);
                }
                // Without a held point or the old copy, sh would have nothing left to fail over to.
                self.move_data(act == MOVES[1] && !ceph.holders(Side::B).is_empty()).await;
            }
            // The runbook has this only for a prepared Nexus, while gz is down and no run is moving the service.
            "publish the clone by hand"
                if routed == Side::A && !self.serves(Side::A).await && b.nexus.is_running().await && is_idle =>
            {
                self.publish();
                self.switch_route_by_hand(Side::B);
            }
            "end the read-only mode at the old site" if routed == Side::B && !is_overwriting => {
                return Ok(a.nexus.end_read_only_mode());
            }
            // The controllers of a site without a link are frozen.
            "delete Nexus and its claim" if self.lacks("link on") => return Ok(false),
            // Its end creates the claim again, which is right only if no run has moved or replaced the volume.
            "delete Nexus and its claim" if routed == Side::A && is_idle && self.serves(routed).await => {
                self.delete_claim().await
            }
            // A volume that hangs cannot be unmounted, and so not be deleted.
            "delete the volume" if ceph.is_hung(Side::A, &image) => return Ok(false),
            // Without a held point, only a backup would help.
            "delete the volume"
                if has_power && !self.lacks("link on") && (has_own_data || !ceph.holders(Side::B).is_empty()) =>
            {
                return Ok(self.delete_volume().await);
            }
            // In a run, these and a resync may take the only copy of its data. No daemon could then keep the uploads.
            "remove the snapshots at gz" | "disable the mirror at gz" if has_power && is_idle && routed == Side::A => {
                let is_mirror = act == "disable the mirror at gz";
                let change = |image: &mut Image| {
                    image.snaps.retain(|snap| snap.mirror.is_some() != is_mirror);
                    image.mirrored &= !is_mirror;
                };
                return Ok(ceph.change(Side::A, |cluster| cluster.images.get_mut(&image).map(change)).is_some());
            }
            "resync" if is_idle && routed == Side::A => {
                let flag = |image: &mut Image| image.resync = (!image.primary()).then(Instant::now);
                return Ok(ceph.change(Side::B, |cluster| cluster.images.get_mut(&image).map(flag)).is_some());
            }
            "create the claim again" => return Ok(self.create_claim()),
            "pool at gz fills" => ceph.change(Side::A, |cluster| cluster.free_bytes = 0),
            "pool at sh fills" => ceph.change(Side::B, |cluster| cluster.free_bytes = 0),
            "pools are freed" => {
                Side::BOTH
                    .into_iter()
                    .for_each(|side| ceph.change(side, |cluster| cluster.free_bytes = ceph::model::POOL_BYTES));
            }
            // The fake ends damage only by a repair, and not when a return or a restore writes that object.
            "damage the copy" if routed == Side::A && !is_overwriting => ceph.damage_copy(Side::B, &image),
            "scale to 0" if self.serves(routed).await => {
                self.scaled.set(routed);
                return Ok(self.scale(routed, 0));
            }
            "scale to 1" => return Ok(self.scale(self.scaled.get(), 1)),
            "scale the old site to 0" if has_old_site => {
                return Ok(self.scale(Side::A, 0));
            }
            "delete Nexus at the old site" if has_old_site => {
                return Ok(self.delete_nexus(Side::A));
            }
            "GitOps syncs"
                if has_power
                    && !is_overwriting
                    && self.claim.borrow().is_none()
                    && self.resource(Side::A).is_none() =>
            {
                return Ok(a.kube.put(&self.git.borrow()).is_ok());
            }
            "expand the volume" if self.serves(routed).await || self.is_nearly_full() => {
                return Ok(self.expand_volume(routed));
            }
            _ if self.serves(routed).await => return self.maintain(routed, act),
            _ => return Ok(false),
        }
        if let Some(witness) = self.witness.as_ref().filter(|_| act.starts_with("power ") || act.starts_with("link ")) {
            witness.set_reaches_gz(act.ends_with(" on"));
        }
        Ok(true)
    }

    /// Deletes Nexus at gz with its claim, volume and image. Returns whether there was an image.
    async fn delete_volume(&self) -> bool {
        let World { a, ceph, plan, .. } = self.world();
        self.delete_claim().await;
        self.faults.borrow_mut().remove("create the claim again");
        a.kube.delete_all(|object| is_of_pair(object, "PersistentVolume"));
        ceph.change(Side::A, |cluster| cluster.images.remove(&plan.image())).is_some()
    }

    /// The volume has the policy `Retain`, so its image stays.
    async fn delete_claim(&self) {
        let World { a, plan, .. } = self.world();
        let claim = a.kube.object("PersistentVolumeClaim", &plan.namespace, &plan.claim()).map(as_written);
        self.claim.replace(claim.or(self.claim.take()));
        self.delete_nexus(Side::A);
        // Any pod keeps the claim from being deleted.
        self.delete_jobs(|job| job.side == Side::A);
        while a.kube.objects().iter().any(|object| is_of_pair(object, "Pod") || is_of_job(object)) {
            sleep(Duration::from_secs(1)).await;
            // A run may have created it again.
            self.delete_nexus(Side::A);
        }
        a.kube.delete_all(|object| is_of_pair(object, "PersistentVolumeClaim"));
    }

    fn create_claim(&self) -> bool {
        let World { a, plan, .. } = self.world();
        let volume = a.kube.object("PersistentVolume", "", &plan.volume());
        self.edit(Side::A, volume, |volume| volume["spec"]["claimRef"]["uid"] = json!(""));
        let is_created = self.claim.take().is_some_and(|claim| a.kube.put(&claim).is_ok());
        is_created && (self.routed() == Side::B || a.kube.put(&self.git.borrow()).is_ok())
    }

    /// Lets users reach the Nexus on a clone, and write to it.
    pub fn publish(&self) {
        let site = &self.world().b;
        site.kube.delete_all(|object| object["kind"] == "NetworkPolicy");
        site.nexus.end_read_only_mode();
        self.create_ingress(Side::B).expect("its namespace is there");
    }

    /// Makes Nexus writable, or starts it.
    pub fn repair(&self, side: Side) -> bool {
        let site = self.world().site(side);
        site.nexus.end_read_only_mode() || self.resource(side).is_none() && site.kube.put(&self.git.borrow()).is_ok()
    }

    /// Whether the pair's image at `side` is mirrored, and not primary.
    pub fn is_demoted(&self, side: Side) -> bool {
        let World { ceph, plan, .. } = self.world();
        !self.is_switch && ceph.inspect(side, &plan.image(), |image| image.mirrored && !image.primary()) == Some(true)
    }

    /// Returns whether the image was demoted.
    pub async fn promote_at_gz(&self) -> bool {
        let World { ceph, plan, .. } = self.world();
        let (conf, spec) = (ceph.conf(Side::A).display().to_string(), format!("{}/{}", plan.pool, plan.image()));
        let args = ["-c", &conf, "mirror", "image", "promote", &spec].map(String::from).into();
        let call = ceph::client::Call { tool: "rbd".into(), args, ceph_args: String::new(), input: Vec::new() };
        self.is_demoted(Side::A) && ceph.run(call).await.code == 0
    }

    /// Returns whether there was one.
    pub fn delete_nexus(&self, side: Side) -> bool {
        let git = self.git.borrow();
        let is_nexus = |object: &Value| is_of_pair(object, git["kind"].as_str().unwrap_or_default());
        !self.world().site(side).kube.delete_all(is_nexus).is_empty()
    }

    /// Gives the daemon's user the password that the daemon has.
    pub fn set_password(&self, side: Side) {
        let volume = self.world().site(side).nexus.volume();
        volume.write(|content| content.admin_password.clone_from(&self.password.borrow()));
    }

    fn resource(&self, side: Side) -> Option<Value> {
        let git = self.git.borrow();
        self.world().site(side).kube.object(
            git["kind"].as_str()?,
            &self.world().plan.namespace,
            git["metadata"]["name"].as_str()?,
        )
    }

    fn scale(&self, side: Side, replicas: u32) -> bool {
        let set = self.resource(side).filter(|resource| resource["kind"] != "Nexus");
        self.edit(side, set, |set| set["spec"]["replicas"] = json!(replicas))
    }

    fn edit(&self, side: Side, object: Option<Value>, change: impl FnOnce(&mut Value)) -> bool {
        let Some(mut object) = object.map(as_written) else { return false };
        change(&mut object);
        self.world().site(side).kube.put(&object).is_ok()
    }
}

/// Whether `object` is of this kind, and belongs neither to the second pair nor to a Job.
fn is_of_pair(object: &Value, kind: &str) -> bool {
    object["kind"] == kind
        && !is_of_job(object)
        && !object["metadata"]["name"].as_str().is_some_and(|name| name.contains(NEIGHBOUR))
}

/// Gives the probes and the self-check in the settings of a rehearsal the timers of production.
fn slow_down(settings: &mut Value) {
    settings["doubt"] = json!({ "page_after": "1m" });
    for list in ["/self_checks", "/pairs/0/probes", "/pairs/0/standby_probes", "/pairs/0/witnesses"] {
        for probe in settings.pointer_mut(list).and_then(Value::as_array_mut).into_iter().flatten() {
            (probe["period"], probe["timeout"]) = (json!("5s"), json!("3s"));
        }
    }
}

/// Without what the server and the controllers have added.
fn as_written(object: Value) -> Value {
    let mut metadata = object["metadata"].as_object().cloned().unwrap_or_default();
    metadata.retain(|key, _| ["name", "namespace", "labels"].contains(&key.as_str()));
    json!({ "apiVersion": object["apiVersion"], "kind": object["kind"], "metadata": metadata, "spec": object["spec"] })
}

/// Most as they were measured. Nexus starts sooner, and Ceph's schedule has a minute of 20 s.
fn with_real_timing(plan: Plan) -> Plan {
    let ms = Duration::from_millis;
    let ceph = ceph::Timing {
        tick: ms(500),
        status_interval: ms(10_000),
        watch: ms(30_000),
        service: ms(60_000),
        sync: ms(2000),
        read: ms(50),
        snapshot: ms(750),
        demote: ms(1000),
        promote: ms(400),
        force_promote: ms(4500),
        settle: ms(2000),
        blocklist: ms(300),
        daemon_returns: ms(10_000),
        minute: ms(20_000),
        ..plan.ceph
    };
    let nexus = nexus::Timing {
        start: ms(4000),
        unsaved: Duration::ZERO,
        logins_hang: ms(10_000),
        room_lasts: ms(36_000),
        database_closes: ms(20_000),
        ..plan.nexus
    };
    let kube = kube::Timing { bookmark: ms(60_000), operator: ms(2000), ..plan.kube };
    Plan { ceph, nexus, kube, ..plan }
}
