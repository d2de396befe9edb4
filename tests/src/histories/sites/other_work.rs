//! What other people do at the site that serves: they run Jobs on the volume, drain nodes, make backups, and remove what they
//! do not know.
//!
//! Start reading at [`Sites::do_other_work`].

use std::cell::{Cell, RefCell};
use std::time::Duration;

use serde_json::{Value, json};
use understudy_fakes::side::Side;
use understudy_fakes::volume::Disk;

use super::super::history::{BACKUP_MODE, JOB_ENDS, JOB_HAS_RUN, JOB_STARTS, REMOVALS};
use super::super::machine::now;
use super::{Sites, is_of_pair};

/// How the name of each Job begins.
const JOB: &str = "backup-";

const CANARIES: &str = "dr-canary";

/// Its tag looks like a version of Nexus.
const JOB_IMAGE: &str = "alpine:3.20";

/// The new node pulls the image of Nexus before it maps the volume.
const DRAIN_TAKES: Duration = Duration::from_secs(30);

#[derive(Default)]
pub struct OtherWork {
    /// The Jobs that their owners have not deleted.
    jobs: RefCell<Vec<Job>>,
    /// How many Jobs and nodes were made.
    made: Cell<u32>,
    /// Where a backup has last set the read-only mode.
    read_only_at: Cell<Option<Side>>,
}

#[derive(Debug, Clone)]
pub struct Job {
    pub side: Side,
    pub name: String,
    pub started_at: Duration,
    /// Whether its pod has been seen to end.
    pub has_ended: bool,
}

impl Sites {
    /// Plays one of `OTHER_WORK`. Returns whether it has changed anything.
    ///
    /// - `is_idle`: whether no run is open that moves or stops Nexus.
    pub async fn do_other_work(&self, act: &str, is_idle: bool) -> bool {
        let side = self.routed();
        let site = self.world().site(side);
        // The controllers of a site without a link are frozen.
        let is_reachable = side == Side::B || !self.lacks("link on") && !self.lacks("power on");
        let serves = is_reachable && self.serves(side).await;
        let is_cold = is_reachable && is_idle && self.lacks("scale to 1") && self.scaled.get() == side;
        match act {
            _ if self.is_switch => return false,
            JOB_STARTS if serves || is_cold => drop(self.start_job(side)),
            JOB_HAS_RUN if serves => site.kube.operator().finish_job(&self.start_job(side)),
            JOB_ENDS => {
                let running = self.running_jobs();
                running.iter().for_each(|job| self.world().site(job.side).kube.operator().finish_job(&job.name));
                return !running.is_empty();
            }
            "Nexus has restarted before" if serves => {
                return self.pod_of_nexus(side).inspect(|pod| site.kube.operator().record_old_restart(pod)).is_some();
            }
            // A StatefulSet deletes such a pod.
            "an evicted pod is left" if serves && self.git.borrow()["kind"] == "Deployment" => {
                return self.pod_of_nexus(side).inspect(|pod| site.kube.operator().leave_evicted(pod)).is_some();
            }
            // No act may concern the second pair, which runs on the same node.
            "the node is drained" if serves && self.neighbour.is_none() => self.drain(side),
            _ if act == BACKUP_MODE.0 && serves && is_idle => {
                self.other_work.read_only_at.set(Some(side));
                return site.nexus.set_read_only_mode();
            }
            // The mode may be a fence by now. The operator ends it later if the daemon asks for that.
            _ if act == BACKUP_MODE.1
                && is_reachable
                && is_idle
                && self.other_work.read_only_at.get() == Some(side) =>
            {
                return site.nexus.end_read_only_mode();
            }
            _ if act == REMOVALS[0] && serves => site.nexus.remove_canary_repository(),
            _ if act == REMOVALS[1] && serves => site.nexus.remove_daemon_user(),
            _ if act == REMOVALS[2] && serves => site.nexus.remove_compaction_task(),
            _ if act == REMOVALS[3] && serves => {
                site.nexus.volume().write(|content| content.access.needs_login = true);
                site.nexus.remove_canary_repository();
                site.nexus.remove_daemon_user();
            }
            _ => return false,
        }
        true
    }

    /// Whether the Nexus of users lacks the daemon's user, because it was removed.
    pub fn lacks_daemon_user(&self) -> bool {
        self.lacks_daemon_user_at(self.routed())
    }

    pub fn lacks_daemon_user_at(&self, side: Side) -> bool {
        self.world().site(side).nexus.volume().read(|content| {
            content.daemon_objects.removed_password.is_some() && content.admin_password != *self.password.borrow()
        })
    }

    /// Whether it lacks the daemon's user, repository or task.
    pub fn lacks_daemon_objects(&self) -> bool {
        let volume = self.world().site(self.routed()).nexus.volume();
        let has_both =
            volume.read(|content| content.daemon_objects.has_task && content.repositories.contains_key(CANARIES));
        !self.is_switch && (!has_both || self.lacks_daemon_user())
    }

    /// For how long the probes of the users' Nexus cannot see that its disk has failed.
    ///
    /// At first only uploads fail. Without the daemon's user, a canary is refused before it reaches the disk.
    pub fn disk_fault_stays_hidden_for(&self) -> Duration {
        let timing = &self.world().plan.nexus;
        match self.world().site(self.routed()).nexus.volume().disk() {
            Disk::Hung(_) if self.lacks_daemon_user() => timing.logins_hang,
            Disk::Full(_) if self.lacks_daemon_user() => timing.database_closes,
            _ => Duration::ZERO,
        }
    }

    /// Has the effect of `understudy init --renew`.
    pub fn renew_account(&self, side: Side) {
        self.world().site(side).nexus.restore_daemon_objects();
        self.set_password(side);
    }

    /// The Jobs that their owners have not deleted, each with its pod if that exists.
    pub fn jobs(&self) -> Vec<(Job, Option<Value>)> {
        let with_pod = |job: &mut Job| {
            let kube = &self.world().site(job.side).kube;
            let pod = kube.object("Pod", &self.world().plan.namespace, &format!("{}-pod", job.name));
            let phase = pod.as_ref().and_then(|pod| pod["status"]["phase"].as_str());
            job.has_ended |= matches!(phase, Some("Succeeded" | "Failed"));
            (job.clone(), pod)
        };
        self.other_work.jobs.borrow_mut().iter_mut().map(with_pod).collect()
    }

    pub fn running_jobs(&self) -> Vec<Job> {
        self.jobs().into_iter().map(|(job, _)| job).filter(|job| !job.has_ended).collect()
    }

    /// Deletes the Jobs that `is_it` accepts, as their owner would. Returns whether there was one.
    pub fn delete_jobs(&self, is_it: impl Fn(&Job) -> bool) -> bool {
        let deleted: Vec<Job> = self.other_work.jobs.borrow_mut().extract_if(.., |job| is_it(job)).collect();
        for Job { side, name, .. } in &deleted {
            let is_job = |object: &Value| object["kind"] == "Job" && object["metadata"]["name"] == *name;
            self.world().site(*side).kube.delete_all(is_job);
        }
        !deleted.is_empty()
    }

    /// Returns its name.
    fn start_job(&self, side: Side) -> String {
        let (plan, name) = (&self.world().plan, format!("{JOB}{:03}", self.next_number()));
        self.world().site(side).kube.operator().start_job(&plan.namespace, &name, &plan.claim(), JOB_IMAGE);
        self.other_work.jobs.borrow_mut().push(Job { side, name: name.clone(), started_at: now(), has_ended: false });
        name
    }

    /// Cordons the node, and evicts its pods. Nexus starts again on a new node.
    fn drain(&self, side: Side) {
        let site = self.world().site(side);
        let (old, new) = (site.kube.operator().node(), format!("node-{side}-{}", self.next_number()));
        site.kube.add_node(&new).expect("the API server takes a node");
        self.edit(side, site.kube.object("Node", "", &old), |node| node["spec"] = json!({ "unschedulable": true }));
        site.kube.operator().move_to(&new, DRAIN_TAKES);
        self.delete_jobs(|job| job.side == side);
        self.restart_nexus(side);
    }

    fn pod_of_nexus(&self, side: Side) -> Option<Value> {
        let mut objects = self.world().site(side).kube.objects().into_iter();
        objects.find(|object| is_of_pair(object, "Pod") && object["status"]["phase"] == "Running")
    }

    fn next_number(&self) -> u32 {
        self.other_work.made.update(|made| made + 1);
        self.other_work.made.get()
    }
}

/// Whether `object` is a Job of a history, or its pod.
pub fn is_of_job(object: &Value) -> bool {
    object["metadata"]["name"].as_str().is_some_and(|name| name.starts_with(JOB))
}
