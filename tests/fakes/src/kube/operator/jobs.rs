//! The pods of Jobs that mount a claim beside Nexus, as those of a backup do. Start at [`NexusOperator::start_job`].
//!
//! A node maps an image once for all of its pods, and releases it when the last of them has ended.

use serde_json::{Value, json};

use super::NexusOperator;
use crate::kube::store::{Key, now};
use crate::volume::Volume;

impl NexusOperator {
    /// Creates a Job, and its pod `NAME-pod` on the node of Nexus. It runs until [`NexusOperator::finish_job`].
    pub fn start_job(&self, namespace: &str, name: &str, claim: &str, image: &str) {
        let node = self.node();
        let store = &mut self.server.lock();
        self.apply(store, "Job", namespace, name, &json!({ "spec": {} }));
        let Some((_, job)) = self.objects(store, "Job").into_iter().find(|(key, _)| key.name == name) else { return };
        let pod = json!({
            "metadata": { "ownerReferences": [{
                "apiVersion": "batch/v1", "kind": "Job", "name": name, "uid": job["metadata"]["uid"], "controller": true,
            }] },
            "spec": {
                "nodeName": node, "restartPolicy": "Never",
                "containers": [{
                    "name": "backup", "image": image, "command": ["tar"],
                    "volumeMounts": [{ "name": "data", "mountPath": "/nexus-data" }],
                }],
                "volumes": [{ "name": "data", "persistentVolumeClaim": { "claimName": claim } }],
            },
        });
        self.apply(store, "Pod", namespace, &format!("{name}-pod"), &pod);
    }

    /// Lets the pod of the Job succeed, as soon as its volume allows that. Kubernetes keeps the pod.
    pub fn finish_job(&self, name: &str) {
        self.lock().finished_jobs.insert(name.to_owned());
    }

    /// Starts and ends the pods of Jobs.
    pub(super) fn run_jobs(&self) {
        let pods = self.objects(&self.server.lock(), "Pod");
        let is_wanted = |key: &Key| {
            let pod = pods.iter().find(|(at, _)| at == key).map(|(_, pod)| pod);
            pod.is_some_and(|pod| pod["metadata"]["deletionTimestamp"].is_null() && !self.is_finished(pod))
        };
        let running = self.lock().jobs.clone();
        for (key, image) in running {
            if !is_wanted(&key) && !self.ceph.is_hung(self.side, &image) {
                self.lock().jobs.remove(&key);
                self.release(&key, &image);
                self.set_job_status(&key, "Succeeded");
            }
        }
        let pods = self.objects(&self.server.lock(), "Pod");
        for (key, pod) in pods.iter().filter(|(key, pod)| is_of_job(pod) && !self.lock().jobs.contains_key(key)) {
            match (pod["status"]["phase"].as_str(), self.volume_of(key, pod)) {
                (Some("Pending"), _) if self.is_finished(pod) => self.set_job_status(key, "Succeeded"),
                (Some("Pending"), Some((volume, image))) if is_wanted(key) => self.run_job(key, &volume, image),
                // Its node has restarted.
                (Some("Running"), Some((_, image))) => {
                    self.release(key, &image);
                    self.set_job_status(key, "Failed");
                }
                _ => {}
            }
        }
    }

    fn is_finished(&self, pod: &Value) -> bool {
        let job = pod["metadata"]["ownerReferences"][0]["name"].as_str();
        job.is_some_and(|job| self.lock().finished_jobs.contains(job))
    }

    fn run_job(&self, key: &Key, volume: &str, image: String) {
        if self.user_of(&image).is_none() && self.ceph.mount(self.side, &image).is_err() {
            return;
        }
        self.attach(key, volume);
        self.lock().jobs.insert(key.clone(), image);
        self.set_job_status(key, "Running");
    }

    fn set_job_status(&self, key: &Key, phase: &str) {
        let runs = phase == "Running";
        let state = match phase {
            "Running" => json!({ "running": { "startedAt": now() } }),
            _ => json!({ "terminated": { "exitCode": u8::from(phase == "Failed"), "finishedAt": now() } }),
        };
        let status = json!({ "status": {
            "phase": phase,
            "conditions": [{ "type": "Ready", "status": if runs { "True" } else { "False" }, "lastTransitionTime": now() }],
            "containerStatuses": [{ "name": "backup", "ready": runs, "state": state }],
        }});
        self.write(&mut self.server.lock(), "Pod", &key.namespace, &key.name, Some("status"), &status);
    }

    /// The volume of `image`, if a Job has mounted it.
    pub(super) fn mounted_by_job(&self, image: &str) -> Option<Volume> {
        let is_mounted = self.lock().jobs.values().any(|mounted| mounted == image);
        self.ceph.inspect(self.side, image, |image| image.volume.clone()).filter(|_| is_mounted)
    }

    /// The pod `key` no longer uses `image`. If another pod does, the attachment is left to that pod.
    pub(super) fn release(&self, key: &Key, image: &str) {
        let Some(other) = self.user_of(image) else {
            self.ceph.unmount(self.side, image);
            return self.detach(key);
        };
        let store = &mut self.server.lock();
        for (attachment, object) in self.objects(store, "VolumeAttachment") {
            if object["metadata"]["annotations"]["standin/pod"] == json!(key.name) {
                let kept =
                    json!({ "metadata": { "annotations": { "standin/pod": other.name } }, "spec": object["spec"] });
                self.apply(store, "VolumeAttachment", "", &attachment.name, &kept);
            }
        }
    }

    /// A pod that has `image` mounted.
    fn user_of(&self, image: &str) -> Option<Key> {
        let state = self.lock();
        let of_nexus = state.processes.iter().map(|(key, process)| (key, &process.image));
        of_nexus.chain(&state.jobs).find(|(_, mounted)| *mounted == image).map(|(key, _)| key.clone())
    }
}

pub(super) fn is_of_job(pod: &Value) -> bool {
    pod["metadata"]["ownerReferences"][0]["kind"] == "Job"
}
