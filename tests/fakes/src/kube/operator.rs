//! The operator of Nexus, the controllers of its workload, and the kubelet that runs it.
//!
//! In: Nexus custom resources, and the state of the site's Ceph. Out: a StatefulSet, a pod, a
//! VolumeAttachment and conditions, and a real (fake) Nexus on the image that the bound volume
//! names, if that image can be mounted. What is deleted while the custom resource exists comes back;
//! when the custom resource goes, everything goes. Start at [`NexusOperator::run`].

mod faults;
mod ingress;
mod jobs;
mod nodes;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex, MutexGuard};
use std::time::Duration;

use serde_json::{Value, json};
use tokio::time::Instant;

use super::change::{self, PatchKind, WriteOptions};
use super::resource::Target;
use super::store::{Key, Store, now};
use super::{Kube, Server, provisioner};
use crate::ceph::{Ceph, Signal};
use crate::nexus::{Nexus, StartError};
use crate::side::Side;
use crate::volume::Volume;

const MANAGER: &str = "nexus-operator";
/// The label that ties a workload to its custom resource.
const INSTANCE: &str = "app.kubernetes.io/instance";
/// How long a pod may take to end before it is killed; 30 s in a real cluster.
const GRACE: Duration = Duration::from_millis(1000);

/// The state of a pod's process.
#[derive(Debug, Clone, PartialEq, Eq)]
enum Phase {
    Starting,
    Running,
    /// Nexus could not start on its volume. The kubelet starts the container again, and keeps the volume mounted meanwhile.
    Crashed,
    Stopping {
        since: Instant,
    },
    /// The process is gone. The pod and its VolumeAttachment stay while the volume hangs.
    Unmounting,
}

/// The process of one pod and the image it has mounted.
#[derive(Debug, Clone)]
struct Process {
    instance: String,
    image: String,
    phase: Phase,
}

#[derive(Default)]
struct State {
    /// By the pod's namespace and name.
    processes: BTreeMap<Key, Process>,
    /// The image that each running pod of a Job has mounted.
    jobs: BTreeMap<Key, String>,
    /// The names of the Jobs that have done their work.
    finished_jobs: BTreeSet<String>,
    /// The node for new pods after a drain, and from when it can mount volumes.
    node: Option<String>,
    mounts_from: Option<Instant>,
    /// Instances whose volume another node has not released.
    attached_elsewhere: BTreeSet<String>,
    /// Instances whose process does not come up again.
    held_down: BTreeSet<String>,
    /// The version for a custom resource that names none, after an upgrade of the operator.
    own_version: Option<String>,
    mirror_replicas: Option<u64>,
    mirror_term: Option<Instant>,
}

/// One site's operator and node.
pub struct NexusOperator {
    side: Side,
    server: Arc<Server>,
    ceph: Arc<Ceph>,
    /// By the name of the custom resource.
    instances: BTreeMap<String, Arc<Nexus>>,
    state: Mutex<State>,
}

impl NexusOperator {
    pub fn new(side: Side, kube: &Kube, ceph: Arc<Ceph>, instances: BTreeMap<String, Arc<Nexus>>) -> Self {
        kube.server.instances.get_or_init(|| instances.clone());
        Self { side, server: kube.server.clone(), ceph, instances, state: Mutex::default() }
    }

    /// Reconciles in an endless loop.
    pub async fn run(self: Arc<Self>) {
        self.server.operator.get_or_init(|| Arc::downgrade(&self));
        let mut changes = self.server.lock().changes();
        loop {
            self.server.until_working().await;
            self.turn().await;
            // A change or the next tick, whichever comes first.
            let _ = tokio::time::timeout(self.server.timing.operator, changes.changed()).await;
        }
    }

    /// Keeps an instance's process down, as in a crash loop, or lets it start again.
    pub fn hold_down(&self, instance: &str, held: bool) {
        let mut state = self.lock();
        if held {
            state.held_down.insert(instance.to_owned());
        } else {
            state.held_down.remove(instance);
        }
    }

    /// Upgrades the operator. Each custom resource without a version stays as it is, and its pod gets this one.
    /// Returns whether it had another version.
    pub fn upgrade(&self, version: &str) -> bool {
        self.lock().own_version.replace(version.to_owned()).as_deref() != Some(version)
    }

    /// The node died: its processes are gone, the objects are not.
    pub fn forget_processes(&self) {
        let mut state = self.lock();
        state.processes.clear();
        state.jobs.clear();
    }

    fn lock(&self) -> MutexGuard<'_, State> {
        self.state.lock().expect("no panic while held")
    }

    async fn turn(self: &Arc<Self>) {
        {
            let store = &mut self.server.lock();
            self.custom_resources(store);
            self.publish(store);
            self.stateful_sets(store);
            self.deployments(store);
            provisioner::turn(&self.server, store, &self.ceph, self.side);
        }
        self.run_jobs();
        self.end_processes().await;
        self.start_processes().await;
        self.report().await;
    }

    fn objects(&self, store: &Store, kind: &str) -> Vec<(Key, Value)> {
        let Some(resource) = self.server.resource(kind) else { return Vec::new() };
        store.list(&resource, "").map(|(key, object)| (key.clone(), object.clone())).collect()
    }

    fn apply(&self, store: &mut Store, kind: &str, namespace: &str, name: &str, object: &Value) {
        self.write(store, kind, namespace, name, None, object);
    }

    fn write(
        &self,
        store: &mut Store,
        kind: &str,
        namespace: &str,
        name: &str,
        subresource: Option<&str>,
        object: &Value,
    ) {
        let Some(target) = self.server.target(kind, namespace, name) else { return };
        let target = Target { subresource: subresource.map(str::to_owned), ..target };
        let write_options = WriteOptions { force: true, ..WriteOptions::of(MANAGER) };
        let kind = if subresource.is_some() { PatchKind::Merge } else { PatchKind::Apply };
        // A refusal means that the object or its namespace has just gone; the next turn sees that.
        let _ = change::patch(store, &target, kind, object, &write_options);
    }

    fn delete(&self, store: &mut Store, kind: &str, key: &Key) {
        let Some(target) = self.server.target(kind, &key.namespace, &key.name) else { return };
        // An object that is already gone is fine.
        let _ = change::delete(store, &target, &Value::Null, &WriteOptions::of(MANAGER));
    }

    /// Each custom resource has its StatefulSet.
    fn custom_resources(&self, store: &mut Store) {
        let own_version = self.lock().own_version.clone();
        for (key, resource) in self.objects(store, "Nexus") {
            if !resource["metadata"]["deletionTimestamp"].is_null() {
                continue;
            }
            let name = format!("{}-nxrm-ha", key.name);
            let labels = json!({ INSTANCE: key.name });
            let version = resource["spec"]["version"].as_str().or(own_version.as_deref()).unwrap_or("3.71.0");
            let mut set = json!({
                "metadata": {
                    "labels": labels,
                    "ownerReferences": [{
                        "apiVersion": resource["apiVersion"], "kind": "Nexus", "name": key.name,
                        "uid": resource["metadata"]["uid"], "controller": true,
                    }],
                },
                "spec": {
                    "serviceName": name, "selector": { "matchLabels": labels },
                    "template": {
                        "metadata": { "labels": labels },
                        "spec": { "containers": [{
                            "name": "nexus", "image": format!("sonatype/nexus3:{version}"),
                            "volumeMounts": [{ "name": "nexus-data", "mountPath": "/nexus-data" }],
                        }] },
                    },
                    "volumeClaimTemplates": [{ "metadata": { "name": "nexus-data" } }],
                },
            });
            for key in ["resources", "livenessProbe"] {
                if let Some(value) = resource["spec"].get(key) {
                    set["spec"]["template"]["spec"]["containers"][0][key] = value.clone();
                }
            }
            self.apply(store, "StatefulSet", &key.namespace, &name, &set);
        }
    }

    /// Each StatefulSet and ReplicaSet whose owner exists has its pods. Other pods are deleted.
    fn stateful_sets(&self, store: &mut Store) {
        let owners: BTreeSet<String> =
            store.all().filter_map(|(_, object)| object["metadata"]["uid"].as_str().map(str::to_owned)).collect();
        let orphan = |object: &Value| {
            let references = object["metadata"]["ownerReferences"].as_array();
            references
                .is_some_and(|list| list.iter().all(|one| !owners.contains(one["uid"].as_str().unwrap_or_default())))
        };
        for (key, pod) in self.objects(store, "Pod") {
            if orphan(&pod) && pod["metadata"]["deletionTimestamp"].is_null() {
                self.delete(store, "Pod", &key);
            }
        }
        for (kind, key, set) in self.sets(store) {
            if orphan(&set) {
                self.delete(store, kind, &key);
                continue;
            }
            let replicas = set["spec"]["replicas"].as_u64().unwrap_or(1);
            for (pod_key, pod) in self.objects(store, "Pod") {
                let number = pod_key.name.strip_prefix(&format!("{}-", key.name));
                let number = number.and_then(|number| number.parse::<u64>().ok());
                let same = pod_key.namespace == key.namespace;
                let live = pod["metadata"]["deletionTimestamp"].is_null();
                let is_outdated = pod["spec"]["containers"] != set["spec"]["template"]["spec"]["containers"];
                if same && live && number.is_some_and(|number| number >= replicas || is_outdated) {
                    self.delete(store, "Pod", &pod_key);
                }
            }
            for number in 0..replicas {
                self.pod(store, (kind, &key), &set, number);
            }
        }
    }

    fn sets(&self, store: &Store) -> Vec<(&'static str, Key, Value)> {
        let of_kind = |kind| self.objects(store, kind).into_iter().map(move |(key, set)| (kind, key, set));
        ["StatefulSet", "ReplicaSet"].into_iter().flat_map(of_kind).collect()
    }

    fn pod(&self, store: &mut Store, (kind, set_key): (&str, &Key), set: &Value, number: u64) {
        let name = format!("{}-{number}", set_key.name);
        let named = set["spec"]["template"]["spec"]["volumes"][0]["persistentVolumeClaim"]["claimName"].as_str();
        let claim = named.filter(|_| kind == "ReplicaSet").map_or_else(|| format!("nexus-data-{name}"), str::to_owned);
        let namespace = &set_key.namespace;
        let Some(target) = self.server.target("PersistentVolumeClaim", namespace, &claim) else { return };
        let claim_key = Key::new(&target.resource, namespace, &claim);
        if store.get(&claim_key).is_none() && kind == "StatefulSet" {
            // What a claim template does: without a volume that fits it stays Pending.
            let body = json!({ "spec": {
                "accessModes": ["ReadWriteOnce"], "resources": { "requests": { "storage": "1Gi" } },
            }});
            self.apply(store, "PersistentVolumeClaim", namespace, &claim, &body);
        }
        let Some(target) = self.server.target("Pod", namespace, &name) else { return };
        if store.get(&Key::new(&target.resource, namespace, &name)).is_some() {
            return;
        }
        let pod = json!({
            "metadata": {
                "labels": set["metadata"]["labels"],
                "ownerReferences": [{
                    "apiVersion": "apps/v1", "kind": kind, "name": set_key.name,
                    "uid": set["metadata"]["uid"], "controller": true,
                }],
            },
            "spec": {
                "nodeName": self.node(),
                "containers": set["spec"]["template"]["spec"]["containers"],
                "volumes": [{ "name": "nexus-data", "persistentVolumeClaim": { "claimName": claim } }],
            },
        });
        self.apply(store, "Pod", namespace, &name, &pod);
    }

    /// A Deployment of Nexus has a ReplicaSet. Others are ready at once; the one of rbd-mirror also starts and stops the mirror daemon.
    fn deployments(&self, store: &mut Store) {
        for (key, deployment) in self.objects(store, "Deployment") {
            let replicas = deployment["spec"]["replicas"].as_u64().unwrap_or(1);
            let is_nexus = deployment["metadata"]["labels"][INSTANCE]
                .as_str()
                .is_some_and(|name| self.instances.contains_key(name));
            let ready = if is_nexus { self.replica_set(store, &key, &deployment) } else { replicas };
            let status = json!({ "status": {
                "observedGeneration": deployment["metadata"]["generation"], "replicas": replicas,
                "readyReplicas": ready, "availableReplicas": ready, "updatedReplicas": replicas,
            }});
            self.write(store, "Deployment", &key.namespace, &key.name, Some("status"), &status);
            if deployment["metadata"]["labels"]["app"] == "rook-ceph-rbd-mirror" {
                self.mirror_daemon(replicas);
            }
        }
    }

    /// Returns how many of its pods are ready.
    fn replica_set(&self, store: &mut Store, key: &Key, deployment: &Value) -> u64 {
        let (metadata, spec, name) = (&deployment["metadata"], &deployment["spec"], format!("{}-5d4f", key.name));
        let owner = json!({ "apiVersion": "apps/v1", "kind": "Deployment", "name": key.name, "uid": metadata["uid"], "controller": true });
        let set = json!({
            "metadata": { "labels": metadata["labels"], "ownerReferences": [owner] },
            "spec": { "replicas": spec["replicas"], "selector": spec["selector"], "template": spec["template"] },
        });
        self.apply(store, "ReplicaSet", &key.namespace, &name, &set);
        let found = self.objects(store, "ReplicaSet").into_iter().find(|(key, _)| key.name == name);
        found.and_then(|(_, set)| set["status"]["readyReplicas"].as_u64()).unwrap_or(0)
    }

    fn mirror_daemon(&self, replicas: u64) {
        let mut state = self.lock();
        let before = state.mirror_replicas.replace(replicas).unwrap_or(1);
        match (before, replicas) {
            (0, 1..) => {
                state.mirror_term = None;
                self.ceph.start_daemon(self.side);
            }
            (1.., 0) => {
                state.mirror_term = Some(Instant::now());
                self.ceph.signal_daemon(self.side, Signal::Term);
            }
            _ => {}
        }
        if state.mirror_term.is_some_and(|since| since.elapsed() >= GRACE) {
            state.mirror_term = None;
            self.ceph.signal_daemon(self.side, Signal::Kill);
        }
    }

    /// Stops the process of every pod that is terminating or deleted.
    async fn end_processes(self: &Arc<Self>) {
        let pods = {
            let store = self.server.lock();
            self.objects(&store, "Pod").into_iter().collect::<BTreeMap<_, _>>()
        };
        let going = |key: &Key| pods.get(key).is_none_or(|pod| !pod["metadata"]["deletionTimestamp"].is_null());
        let processes: Vec<(Key, Process)> =
            self.lock().processes.iter().map(|(key, process)| (key.clone(), process.clone())).collect();
        for (key, process) in processes.into_iter().filter(|(key, one)| going(key) || one.phase == Phase::Unmounting) {
            self.end(&key, &process).await;
        }
        let idle: Vec<Key> = {
            let state = self.lock();
            pods.keys()
                .filter(|key| going(key) && !state.processes.contains_key(key) && !state.jobs.contains_key(key))
                .cloned()
                .collect()
        };
        for key in idle {
            self.detach(&key);
            self.server.lock().remove(&key);
        }
    }

    async fn end(self: &Arc<Self>, key: &Key, process: &Process) {
        let Some(nexus) = self.instances.get(&process.instance).cloned() else { return };
        match process.phase {
            Phase::Starting => {}
            Phase::Running => {
                self.set_phase(key, Phase::Stopping { since: Instant::now() });
                let (operator, key, image) = (self.clone(), key.clone(), process.image.clone());
                tokio::spawn(async move {
                    if nexus.stop().await {
                        operator.ended(&key, &image);
                    }
                });
            }
            // It does not end by itself on a bad disk.
            Phase::Stopping { since } if since.elapsed() >= GRACE => {
                nexus.kill().await;
                self.ended(key, &process.image);
            }
            Phase::Stopping { .. } => {}
            Phase::Crashed | Phase::Unmounting => self.ended(key, &process.image),
        }
    }

    fn ended(&self, key: &Key, image: &str) {
        if self.ceph.is_hung(self.side, image) {
            return self.set_phase(key, Phase::Unmounting);
        }
        self.lock().processes.remove(key);
        self.release(key, image);
    }

    fn detach(&self, key: &Key) {
        let mut store = self.server.lock();
        for (attachment, object) in self.objects(&store, "VolumeAttachment") {
            if object["metadata"]["annotations"]["standin/pod"] == json!(key.name) {
                self.delete(&mut store, "VolumeAttachment", &attachment);
            }
        }
        self.report_volumes(&mut store);
    }

    fn set_phase(&self, key: &Key, phase: Phase) {
        if let Some(process) = self.lock().processes.get_mut(key) {
            process.phase = phase;
        }
    }

    /// Starts the process of every pod whose volume is bound and can be mounted.
    async fn start_processes(self: &Arc<Self>) {
        let wanted: Vec<(Key, Value)> = {
            let store = self.server.lock();
            let pods = self.objects(&store, "Pod");
            pods.into_iter().filter(|(_, pod)| pod["metadata"]["deletionTimestamp"].is_null()).collect()
        };
        if self.lock().mounts_from.is_some_and(|from| Instant::now() < from) {
            return;
        }
        for (key, pod) in wanted.into_iter().filter(|(_, pod)| !is_left_alone(pod)) {
            if !pod["spec"]["containers"][0]["command"].is_null() {
                self.run_to_its_end(&key, &pod);
                continue;
            }
            let instance = pod["metadata"]["labels"][INSTANCE].as_str().unwrap_or_default().to_owned();
            let Some(nexus) = self.instances.get(&instance).cloned() else { continue };
            let known = self.lock().processes.get(&key).map(|process| process.phase.clone());
            let died = known == Some(Phase::Crashed)
                || known == Some(Phase::Running) && faults::ending(&pod).is_none() && !nexus.is_running().await;
            if self.lock().held_down.contains(&instance) || (known.is_some() && !died) {
                continue;
            }
            self.start(key, &pod, instance, nexus);
        }
    }

    /// The init pod: its first container connects while a NetworkPolicy has a rule, its second one writes the marker once none has.
    fn run_to_its_end(&self, key: &Key, pod: &Value) {
        let Some((_, image)) = self.volume_of(key, pod).filter(|_| pod["status"]["phase"] != "Succeeded") else {
            return;
        };
        let policies = self.objects(&self.server.lock(), "NetworkPolicy");
        let connects = policies.iter().any(|(_, policy)| !policy["spec"]["egress"].is_null());
        let ended = |name: &str| json!([{ "name": name, "state": { "terminated": { "exitCode": 0 } } }]);
        let status = match (pod["status"]["initContainerStatuses"].is_null(), connects) {
            (true, true) => json!({ "phase": "Running", "initContainerStatuses": ended("connect") }),
            (false, false) => {
                let Ok(volume) = self.ceph.mount(self.side, &image) else { return };
                volume.write(|content| content.frozen_marker = true);
                self.ceph.unmount(self.side, &image);
                json!({ "phase": "Succeeded", "containerStatuses": ended("mark") })
            }
            _ => return,
        };
        self.write(
            &mut self.server.lock(),
            "Pod",
            &key.namespace,
            &key.name,
            Some("status"),
            &json!({ "status": status }),
        );
    }

    fn start(self: &Arc<Self>, key: Key, pod: &Value, instance: String, nexus: Arc<Nexus>) {
        let Some((volume, image)) = self.volume_of(&key, pod) else { return };
        if self.lock().attached_elsewhere.contains(&instance) {
            let text = format!(
                "Multi-Attach error for volume \"{volume}\" Volume is already exclusively attached to one node"
            );
            return self.record_event(&mut self.server.lock(), pod, "FailedAttachVolume", &text);
        }
        self.attach(&key, &volume);
        let has_crashed = self.lock().processes.get(&key).is_some_and(|process| process.phase == Phase::Crashed);
        let still_mounted = match has_crashed {
            true => self.ceph.inspect(self.side, &image, |image| image.volume.clone()),
            false => self.mounted_by_job(&image),
        };
        let mounted = match still_mounted.map_or_else(|| self.ceph.mount(self.side, &image), Ok) {
            Ok(mounted) => mounted,
            Err(error) => {
                let text = format!("MountVolume.MountDevice failed: {error}");
                return self.record_event(&mut self.server.lock(), pod, "FailedMount", &text);
            }
        };
        let tag = pod["spec"]["containers"][0]["image"].as_str().unwrap_or_default().rsplit(':').next();
        let release = tag.and_then(|tag| tag.split('.').nth(1)?.parse().ok());
        let process = Process { instance, image: image.clone(), phase: Phase::Starting };
        {
            let mut state = self.lock();
            // The node may have died in the middle of this turn.
            if !*self.server.running.borrow() {
                return;
            }
            state.processes.insert(key.clone(), process);
        }
        // The volume stays mounted while the container crashes.
        if faults::ending(pod).is_some() {
            return self.set_phase(&key, Phase::Running);
        }
        let operator = self.clone();
        tokio::spawn(async move {
            nexus.set_image_release(release);
            match nexus.start(mounted.clone()).await {
                Ok(()) if operator.lock().processes.contains_key(&key) => {
                    // Nexus opens its database late in its start.
                    let pods = operator.objects(&operator.server.lock(), "Pod");
                    let is_wanted =
                        pods.iter().any(|(at, pod)| *at == key && pod["metadata"]["deletionTimestamp"].is_null());
                    release
                        .into_iter()
                        .filter(|_| is_wanted)
                        .for_each(|release| operator.open_database(&image, &mounted, release));
                    operator.set_phase(&key, Phase::Running);
                }
                // The node died while it started.
                Ok(()) => nexus.kill().await,
                Err(StartError::Disk) if operator.lock().processes.contains_key(&key) => {
                    operator.set_phase(&key, Phase::Crashed);
                }
                // The next turn tries again.
                Err(_) => {
                    operator.lock().processes.remove(&key);
                    if operator.mounted_by_job(&image).is_none() {
                        operator.ceph.unmount(operator.side, &image);
                    }
                }
            }
        });
    }

    /// Nexus of this `release` migrates older data, and must not meet newer data.
    fn open_database(&self, image: &str, volume: &Volume, release: u32) {
        let newest = volume.write(|content| {
            content.release = content.release.max(release);
            content.release
        });
        if newest > release {
            let what = format!("Nexus 3.{release} opens the data of 3.{newest}");
            self.ceph.open_by_older(self.side, image, what);
        }
    }

    /// The volume that a pod's claim is bound to, and the image behind it.
    fn volume_of(&self, key: &Key, pod: &Value) -> Option<(String, String)> {
        let claim = pod["spec"]["volumes"][0]["persistentVolumeClaim"]["claimName"].as_str()?;
        let store = self.server.lock();
        let claims = self.server.resource("PersistentVolumeClaim")?;
        let claim = store.get(&Key::new(&claims, &key.namespace, claim))?;
        if claim["status"]["phase"] != "Bound" {
            return None;
        }
        let name = claim["spec"]["volumeName"].as_str()?;
        let volumes = self.server.resource("PersistentVolume")?;
        let volume = store.get(&Key::new(&volumes, "", name))?;
        let csi = &volume["spec"]["csi"];
        // A static volume bears the name of its image.
        let image = csi["volumeAttributes"]["imageName"].as_str().or_else(|| csi["volumeHandle"].as_str())?;
        Some((name.to_owned(), image.to_owned()))
    }

    fn attach(&self, pod: &Key, volume: &str) {
        let node = self.node();
        let name = format!("csi-{volume}-{node}");
        let body = json!({
            "metadata": { "annotations": { "standin/pod": pod.name } },
            "spec": {
                "attacher": "rook-ceph.rbd.csi.ceph.com", "nodeName": node,
                "source": { "persistentVolumeName": volume },
            },
        });
        let mut store = self.server.lock();
        self.apply(&mut store, "VolumeAttachment", "", &name, &body);
        let status = json!({ "status": { "attached": true } });
        self.write(&mut store, "VolumeAttachment", "", &name, Some("status"), &status);
        self.report_volumes(&mut store);
    }

    /// A kubelet lists each volume in the status of its node until it has unmapped it.
    fn report_volumes(&self, store: &mut Store) {
        let attachments = self.objects(store, "VolumeAttachment");
        let is_attached = |volume: &Key, node: &Key| {
            let mut specs = attachments.iter().map(|(_, one)| &one["spec"]);
            specs.any(|spec| spec["source"]["persistentVolumeName"] == volume.name && spec["nodeName"] == node.name)
        };
        let name = |csi: &Value| {
            Some(format!("kubernetes.io/csi/{}^{}", csi["driver"].as_str()?, csi["volumeHandle"].as_str()?))
        };
        let volumes = self.objects(store, "PersistentVolume");
        for (node, _) in self.objects(store, "Node") {
            let in_use: Vec<String> = volumes
                .iter()
                .filter(|(key, _)| is_attached(key, &node))
                .filter_map(|(_, volume)| name(&volume["spec"]["csi"]))
                .collect();
            self.write(store, "Node", "", &node.name, Some("status"), &json!({ "status": { "volumesInUse": in_use } }));
        }
    }

    /// Writes the state of the processes into the status of pods, StatefulSets and custom resources.
    async fn report(&self) {
        let processes: Vec<(Key, Process)> =
            self.lock().processes.iter().map(|(key, process)| (key.clone(), process.clone())).collect();
        let (mut ready, mut starting) = (BTreeSet::new(), BTreeSet::new());
        for (key, process) in processes {
            let nexus = self.instances.get(&process.instance);
            let alive = match nexus {
                Some(nexus) => nexus.is_running().await,
                None => false,
            };
            if process.phase == Phase::Running && alive {
                ready.insert(key);
            } else if process.phase == Phase::Starting {
                starting.insert(key);
            }
        }
        let store = &mut self.server.lock();
        for (key, pod) in self.objects(store, "Pod") {
            self.pod_status(store, &key, &pod, ready.contains(&key), starting.contains(&key));
        }
        for (kind, key, set) in self.sets(store) {
            let mine = |pod: &Key| pod.namespace == key.namespace && pod.name.starts_with(&format!("{}-", key.name));
            let pods = self.objects(store, "Pod").iter().filter(|(pod, _)| mine(pod)).count();
            let ready = ready.iter().filter(|pod| mine(pod)).count();
            let status = json!({ "status": {
                "observedGeneration": set["metadata"]["generation"], "replicas": pods,
                "readyReplicas": ready, "availableReplicas": ready,
            }});
            self.write(store, kind, &key.namespace, &key.name, Some("status"), &status);
        }
        for (key, _) in self.objects(store, "Nexus") {
            let pod = format!("{}-nxrm-ha-0", key.name);
            let running = ready.iter().any(|one| one.namespace == key.namespace && one.name == pod);
            self.conditions(store, &key, running);
        }
    }

    fn pod_status(&self, store: &mut Store, key: &Key, pod: &Value, ready: bool, is_starting: bool) {
        if !pod["spec"]["containers"][0]["command"].is_null() || is_left_alone(pod) {
            return;
        }
        let word = if ready { "True" } else { "False" };
        let phase = if ready || is_starting { "Running" } else { "Pending" };
        if pod["status"]["conditions"][0]["status"] == word && pod["status"]["phase"] == phase {
            return;
        }
        let containers = match (ready || is_starting, faults::ending(pod)) {
            (true, _) => json!([{ "name": "nexus", "ready": ready, "state": { "running": { "startedAt": now() } } }]),
            (false, Some(ending)) => self.crash_loop(store, pod, ending),
            (false, None) => json!([]),
        };
        let status = json!({ "status": {
            "phase": phase,
            "podIP": if ready { json!("10.0.0.1") } else { Value::Null },
            "conditions": [{ "type": "Ready", "status": word, "lastTransitionTime": now() }],
            "containerStatuses": containers,
        }});
        self.write(store, "Pod", &key.namespace, &key.name, Some("status"), &status);
    }

    fn conditions(&self, store: &mut Store, key: &Key, running: bool) {
        let word = if running { "True" } else { "False" };
        let there = store.get(key).is_some_and(|resource| resource["status"]["conditions"][2]["status"] == word);
        if there {
            return;
        }
        let condition = |kind: &str, status: &str, reason: &str| json!({ "type": kind, "status": status, "reason": reason, "lastTransitionTime": now() });
        let conditions = json!([
            condition("Initialized", "True", "Initialized"),
            condition("Deployed", "True", "InstallSuccessful"),
            condition("Running", word, if running { "Ready" } else { "NotReady" }),
        ]);
        let status = json!({ "status": { "conditions": conditions } });
        self.write(store, "Nexus", &key.namespace, &key.name, Some("status"), &status);
    }
}

/// Whether `pod` was evicted or belongs to a Job, so that it runs no Nexus and is not our init pod.
fn is_left_alone(pod: &Value) -> bool {
    pod["status"]["reason"] == "Evicted" || jobs::is_of_job(pod)
}

#[cfg(test)]
mod tests {
    use crate::site::{Plan, World};

    #[tokio::test]
    async fn a_turn_that_was_under_way_as_the_node_died_starts_nothing() {
        let directory = tempfile::tempdir().unwrap();
        let world = World::start(directory.path(), Plan::default()).await.unwrap();
        let operator = &world.a.operator;
        world.a.kube.kill().await;
        operator.forget_processes();

        operator.start_processes().await;

        assert!(operator.lock().processes.is_empty());
    }
}
