//! Two running Ceph clusters, and tests of the storage steps on images of their own.

use std::collections::BTreeMap;
use std::fs;
use std::os::unix::fs::PermissionsExt;
use std::path::PathBuf;
use std::process::{Child, Command, Output, Stdio};
use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};

use futures::future::BoxFuture;
use rustix::fs::{FlockOperation, flock};
use rustix::process::{Pid, Signal, kill_process};
use serde_json::Value;
use understudy_actions::promote_supervisor::Process;
use understudy_actions::{Context, Gatekeeper, Permit, StepError};
use understudy_config::Pair;
use understudy_core::{
    CopyNote, Finding, ImageName, ImagePoint, Promoted, SourceTimes, Step, StepInput, StepResult, consistency_point,
};

use crate::support::{context, step_input, until};

/// A wrapper passes its arguments to the supervisor process in this variable.
pub const SUPERVISOR_ARGS: &str = "UNDERSTUDY_TEST_KEEPER_ARGS";

const OBJECT: u64 = 4 * 1024 * 1024;

/// Objects of an image whose sync takes some seconds.
pub const LARGE: u64 = 64;

/// Nothing here takes longer on a shared machine with two cores.
pub const PATIENCE: Duration = Duration::from_secs(120);

/// Writes a letter over a whole image, prints the first letter of each object, or holds the image open. Only the owner of the
/// lock uses the object map.
const DATA: &str = r#"
import rados, rbd, sys, time
conf, pool_image, what = sys.argv[1:4]
pool, name = pool_image.split("/")
with rados.Rados(conffile=conf) as cluster, cluster.open_ioctx(pool) as io:
    with rbd.Image(io, name, read_only=(what == "read")) as image:
        size = 4 * 1024 * 1024
        if what == "hold":
            print("open", flush=True)
            time.sleep(600)
        if what == "read as owner":
            image.lock_acquire(rbd.RBD_LOCK_MODE_EXCLUSIVE)
        for n in range(image.size() // size):
            if what.startswith("read"):
                data = image.read(n * size, size)
                print(chr(data[0]) if data == data[:1] * size else "?", end="")
            else:
                image.write(what.encode() * size, n * size)
"#;

/// The laboratory, locked for one test.
pub struct Lab {
    dir: PathBuf,
    began: Instant,
    _alone: fs::File,
}

impl Lab {
    /// Waits until no other test uses it, and repairs both sites if the last test did not do so.
    pub async fn free(test: &str) -> Self {
        let dir = std::env::var_os("UNDERSTUDY_REAL_CEPH").map(PathBuf::from);
        let dir = dir.expect("UNDERSTUDY_REAL_CEPH is not set: use tests/run real");
        let alone = fs::File::create(dir.join("in-use")).unwrap();
        flock(&alone, FlockOperation::LockExclusive).unwrap();
        let lab = Self { dir, began: Instant::now(), _alone: alone };
        lab.say(test);
        if lab.disturbed().exists() {
            lab.set_right().await;
        }
        lab
    }

    pub fn say(&self, what: &str) {
        eprintln!("[{:6.2} s] {what}", self.began.elapsed().as_secs_f64());
    }

    /// `ceph-lab.sh VERB SITE`.
    pub fn site(&self, verb: &str, site: &str) {
        self.script(&[verb, site]);
    }

    /// The command line of `rbd` at a site.
    pub fn rbd(&self, site: &str) -> Vec<String> {
        vec!["rbd".into(), "-c".into(), self.conf(site)]
    }

    /// Images of a new pair, at site A, enabled for mirroring.
    pub async fn trial(&self, name: &str, images: usize, objects: u64) -> Trial<'_> {
        let stem = format!("{name}-{}", std::process::id());
        let images: Vec<String> = (0..images).map(|n| format!("rbd/{stem}-{n}")).collect();
        for image in &images {
            self.run("a", &["create", image, "--size", &format!("{}B", objects * OBJECT)]);
            self.run("a", &["mirror", "image", "enable", image, "snapshot"]);
        }
        self.trial_of(stem, images, None)
    }

    /// A pair of images that are already mirrored.
    pub fn trial_of(&self, run: String, images: Vec<String>, csi_addons: Option<CsiAddons>) -> Trial<'_> {
        fs::write(self.disturbed(), &run).unwrap();
        let state = tempfile::tempdir().unwrap();
        let program = state.path().join("understudy");
        let me = std::env::current_exe().unwrap();
        let wrapper = format!(
            "#!/bin/sh\nexport {SUPERVISOR_ARGS}=\"$(printf '%s\\n' \"$@\")\"\nexec '{}' --exact supervisor_process --ignored --nocapture\n",
            me.display()
        );
        fs::write(&program, wrapper).unwrap();
        fs::set_permissions(&program, fs::Permissions::from_mode(0o755)).unwrap();
        Trial {
            lab: self,
            state,
            program,
            images,
            csi_addons,
            other_storage_up: false,
            mirror_stops_by: None,
            step_overdue: "5m",
            points: vec![],
            notes: Arc::default(),
            told: Arc::default(),
            run,
        }
    }

    fn conf(&self, site: &str) -> String {
        self.dir.join(site).join("ceph.conf").display().to_string()
    }

    fn run(&self, site: &str, args: &[&str]) -> String {
        self.try_run(site, args).unwrap_or_else(|error| panic!("rbd {args:?} at {site}: {error}"))
    }

    fn try_run(&self, site: &str, args: &[&str]) -> Result<String, String> {
        let output = Command::new("rbd").args(["-c", &self.conf(site)]).args(args).output().unwrap();
        if output.status.success() {
            return Ok(String::from_utf8(output.stdout).unwrap());
        }
        Err(String::from_utf8_lossy(&output.stderr).into_owned())
    }

    pub fn json(&self, site: &str, args: &[&str]) -> Value {
        serde_json::from_str(&self.run(site, &[args, &["--format", "json"]].concat())).unwrap()
    }

    fn data(&self, site: &str, image: &str, what: &str) -> Command {
        let mut command = Command::new("python3");
        command.args(["-c", DATA, &self.conf(site), image, what]);
        command
    }

    /// `ceph-lab.sh ARGS`.
    pub fn script(&self, args: &[&str]) {
        let status = Command::new("bash").arg(script()).args(args).env("LAB", &self.dir).status().unwrap();
        assert!(status.success(), "ceph-lab.sh {args:?}: {status}");
    }

    /// This file exists from the start of a test until both sites are repaired.
    fn disturbed(&self) -> PathBuf {
        self.dir.join("disturbed")
    }

    /// Both sites run, and both rbd-mirror were restarted.
    async fn set_right(&self) {
        self.script(&["thaw", "a"]);
        self.script(&["start", "a"]);
        self.script(&["quick", "a"]);
        // A killed one stays listed for a minute.
        let old = ["a", "b"].map(|site| (site, self.mirror_daemons(site)));
        for (site, _) in &old {
            self.script(&["kill-one", site, "rbd-mirror"]);
            self.script(&["start-one", site, "rbd-mirror"]);
        }
        for (site, old) in &old {
            let is_old = |daemon: &Value| old.iter().any(|old| old["service_id"] == daemon["service_id"]);
            // A daemon reports its number a moment after it is listed.
            let works = |daemon: &Value| !is_old(daemon) && daemon["instance_id"] != "" && daemon["health"] == "OK";
            let healthy = async || self.mirror_daemons(site).into_iter().find(works);
            until(&format!("a new rbd-mirror of {site} is healthy"), PATIENCE, healthy).await;
        }
        fs::remove_file(self.disturbed()).unwrap();
    }

    fn mirror_daemons(&self, site: &str) -> Vec<Value> {
        let status = self.json(site, &["mirror", "pool", "status", "rbd", "--verbose"]);
        status["daemons"].as_array().cloned().unwrap_or_default()
    }
}

fn script() -> String {
    concat!(env!("CARGO_MANIFEST_DIR"), "/machinery/ceph-lab.sh").into()
}

/// How images are promoted if not by `rbd`: `storage: { volume_replication: … }`.
pub struct CsiAddons {
    /// The API server of site B.
    pub standby: kube::Client,
    pub namespace: String,
    pub settings: String,
}

/// One pair of images.
pub struct Trial<'a> {
    pub lab: &'a Lab,
    state: tempfile::TempDir,
    program: PathBuf,
    images: Vec<String>,
    pub csi_addons: Option<CsiAddons>,
    /// Whether the steps are told that the storage of site A is up.
    pub other_storage_up: bool,
    /// The verb of `ceph-lab.sh` by which the quiesce stops rbd-mirror; `None` means it only blocklists it.
    pub mirror_stops_by: Option<&'static str>,
    /// `limits.step_overdue`.
    pub step_overdue: &'static str,
    points: Vec<ImagePoint>,
    notes: Arc<Mutex<BTreeMap<String, String>>>,
    /// The progress that the steps have reported.
    pub told: Arc<Mutex<Vec<String>>>,
    run: String,
}

impl Trial<'_> {
    pub fn points(&self) -> &[ImagePoint] {
        &self.points
    }

    pub fn set_points(&mut self, points: Vec<ImagePoint>) {
        self.points = points;
    }

    /// Writes `letter` over the whole image at site A, takes a mirror snapshot and waits until it is complete at site
    /// B; its number.
    pub async fn generation(&self, image: usize, letter: char) -> u64 {
        let id = self.snapshot_of(image, letter);
        self.until_whole(image, id).await;
        id
    }

    /// Writes the generations `A`, `B` and `C`, and freezes site A in the middle of the copy of `C`. The number of the
    /// newest complete generation, and the letter of the one before it.
    pub async fn freeze_in_a_sync(&self, image: usize) -> (u64, char) {
        self.generation(image, 'A').await;
        let newest = self.generation(image, 'B').await;
        self.begin_copy(image, || self.snapshot_of(image, 'C')).await;
        self.freeze_a(image);
        (newest, 'A')
    }

    /// Freezes site A in the middle of a copy.
    pub fn freeze_a(&self, image: usize) {
        self.lab.site("freeze", "a");
        assert_eq!(self.newest_at_b(image).unwrap()["complete"], false);
        self.lab.say(&format!("A frozen in the middle of a copy: {}", self.snapshots(image)));
    }

    /// Lets site B copy a part of what `change` makes at site A. The copy starts when site A is slow, so that it does
    /// not complete at once.
    pub async fn begin_copy<T>(&self, image: usize, change: impl FnOnce() -> T) -> T {
        self.lab.script(&["freeze-one", "b", "rbd-mirror"]);
        let changed = change();
        self.lab.site("slow", "a");
        self.lab.script(&["thaw-one", "b", "rbd-mirror"]);
        until("some of the generation is at B", PATIENCE, async || {
            self.newest_at_b(image)
                .filter(|last| last["complete"] == false && last["last_copied_object_number"].as_u64() > Some(3))
        })
        .await;
        changed
    }

    pub async fn until_whole(&self, image: usize, id: u64) {
        let whole = |last: &Value| last["primary_snap_id"] == id && last["complete"] == true;
        until("the generation is at B", PATIENCE, async || self.newest_at_b(image).filter(whole)).await;
    }

    /// The newest mirror snapshot at site B; none while the image does not exist yet.
    fn newest_at_b(&self, image: usize) -> Option<Value> {
        let listed = self.lab.try_run("b", &["snap", "ls", "--all", &self.images[image], "--format", "json"]).ok()?;
        let snapshots: Value = serde_json::from_str(&listed).ok()?;
        Some(snapshots.as_array()?.last()?["namespace"].clone())
    }

    /// Writes `letter` over the whole image at site A.
    pub fn write(&self, image: usize, letter: char) {
        let written = self.lab.data("a", &self.images[image], &letter.to_string()).status().unwrap();
        assert!(written.success());
    }

    /// Writes `letter` over the whole image at site A, and takes a mirror snapshot; its number.
    pub fn snapshot_of(&self, image: usize, letter: char) -> u64 {
        self.write(image, letter);
        self.mirror_snapshot(image)
    }

    /// Takes a mirror snapshot at site A; its number.
    pub fn mirror_snapshot(&self, image: usize) -> u64 {
        let message = self.lab.run("a", &["mirror", "image", "snapshot", &self.images[image]]);
        message.trim().rsplit(' ').next().unwrap().parse().unwrap()
    }

    /// The letter of each object at site B; `?` for one that is mixed.
    pub fn stamps(&self, image: usize) -> Vec<char> {
        self.read(image, "read")
    }

    /// The same, as a client that has mounted the promoted image reads it.
    pub fn stamps_as_owner(&self, image: usize) -> Vec<char> {
        self.read(image, "read as owner")
    }

    fn read(&self, image: usize, how: &str) -> Vec<char> {
        let output = self.lab.data("b", &self.images[image], how).output().unwrap();
        assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
        String::from_utf8(output.stdout).unwrap().chars().collect()
    }

    /// A client at site B that has the image open.
    pub async fn workload(&self, image: usize) -> Child {
        // A copy cannot be opened for writing, so this one watches it like a client that has it mapped.
        let mut child = self.lab.data("b", &self.images[image], "hold").stdout(Stdio::piped()).spawn().unwrap();
        let mut line = String::new();
        std::io::BufRead::read_line(&mut std::io::BufReader::new(child.stdout.take().unwrap()), &mut line).unwrap();
        assert_eq!(line, "open\n");
        child
    }

    /// Whether the image at site B is primary, and whether it is writable.
    pub fn role(&self, image: usize) -> (bool, bool) {
        let info = self.lab.json("b", &["info", &self.images[image]]);
        let non_primary = info["features"].as_array().unwrap().iter().any(|feature| feature == "non-primary");
        (info["mirroring"]["primary"] == true, !non_primary)
    }

    /// The mirror snapshots at site B, in short.
    pub fn snapshots(&self, image: usize) -> String {
        let short = |snapshot: &Value| {
            let of = &snapshot["namespace"];
            let orphan = of["state"] == "non-primary" && of["primary_mirror_uuid"] == "";
            let state = if orphan { "orphan" } else { of["state"].as_str().unwrap_or("user") };
            format!("{}:{state}:{}:{}", snapshot["id"], of["primary_snap_id"], of["complete"])
        };
        let snapshots = self.lab.json("b", &["snap", "ls", "--all", &self.images[image]]);
        snapshots.as_array().unwrap().iter().map(short).collect::<Vec<_>>().join(" ")
    }

    /// Reverts a promotion that did not finish.
    pub fn demote_by_hand(&self, image: usize) {
        self.lab.run("b", &["mirror", "image", "demote", &self.images[image]]);
    }

    /// `rbd WORDS IMAGE` at a site, by hand.
    pub fn by_hand(&self, site: &str, words: &[&str], image: usize) -> Output {
        let conf = self.lab.conf(site);
        Command::new("rbd").args(["-c", &conf]).args(words).arg(&self.images[image]).output().unwrap()
    }

    /// Stops rbd-mirror at site B by hand, and waits until Ceph has forgotten it.
    pub async fn kill_mirror(&self, image: usize) {
        self.lab.script(&["kill-one", "b", "rbd-mirror"]);
        let closed = async || {
            let status = self.lab.json("b", &["status", &self.images[image]]);
            status["watchers"].as_array().is_some_and(Vec::is_empty).then_some(())
        };
        until("nobody has the image open", PATIENCE, closed).await;
    }

    /// What the quiesce has noted of the copy of an image.
    pub fn copy_note(&self, image: usize) -> Option<CopyNote> {
        let key = format!("quiesce/{}", CopyNote::key(&self.images[image].as_str().into()));
        self.notes.lock().unwrap().get(&key).map(|note| note.parse().unwrap())
    }

    /// How long a promotion by hand takes.
    pub async fn promote_by_hand(&self, image: usize) -> Duration {
        let began = Instant::now();
        self.lab.run("b", &["mirror", "image", "promote", "--force", &self.images[image]]);
        began.elapsed()
    }

    /// All storage steps of a failover, with the duration of each.
    pub async fn failover(&mut self) {
        let began = Instant::now();
        self.until_promote().await;
        self.step(Step::Promote, 1).await;
        self.step(Step::UndoPoint, 1).await;
        self.step(Step::UndoPoint, 2).await;
        self.step(Step::MirrorBack, 1).await;
        self.lab.say(&format!("storage side in all: {:.2?}", began.elapsed()));
        self.assert_mirror_is_back();
    }

    /// As the core does it: the last state that the quiesce has read counts.
    pub async fn until_promote(&mut self) {
        for step in [Step::ConsistencyPoint, Step::Quiesce] {
            let Finding::Mirror(facts) = self.step(step, 1).await else { panic!("no facts") };
            // A daemon would have seen earlier copies.
            let mut times = SourceTimes::default();
            facts.images.iter().for_each(|image| times.learn(&image.image, 0, 0));
            self.set_points(consistency_point(&facts, &times, &Promoted::new(), Some, |_| false));
        }
    }

    /// Runs a step that must succeed.
    pub async fn step(&mut self, step: Step, attempt: u32) -> Finding {
        let began = Instant::now();
        let result = understudy_actions::run(self.context(step, attempt)).await;
        let StepResult::Done { detail, finding } = result else { panic!("{step}: {result:?}") };
        self.lab.say(&format!("{step}: {:.2?}: {detail}", began.elapsed()));
        finding
    }

    pub fn context(&self, step: Step, attempt: u32) -> Context {
        let words = |program: &str| format!("[{program}, -c, {}]", self.lab.conf("b"));
        let mirror = |verb| format!("[env, LAB={}, bash, {}, {verb}, b, rbd-mirror]", self.lab.dir.display(), script());
        let quiesce = self.mirror_stops_by.map_or_else(String::new, |verb| {
            format!(", quiesce: {{ command: {{ stop: {}, start: {} }} }}", mirror(verb), mirror("start-one"))
        });
        let rbd = format!(
            "rbd: {{ images: [{}], rbd: {}, ceph: {}, timeout: 20s, schedule: 1m{quiesce} }}",
            self.images.join(", "),
            words("rbd"),
            words("ceph")
        );
        let (namespace, storage) = match &self.csi_addons {
            None => (String::new(), rbd),
            Some(by) => {
                (format!("namespace: {},", by.namespace), format!("volume_replication: {{ {}, {rbd} }}", by.settings))
            }
        };
        let pair = format!(
            "{{ name: real, {namespace} probes: [], site_down_when: {{ at_least: 1, of: [service] }}, rpo_max: 15m, route: [], \
               verify: {{}}, limits: {{ step_overdue: {} }}, storage: {{ {storage} }} }}",
            self.step_overdue
        );
        let input = StepInput {
            attempt,
            resumed: attempt > 1,
            images: self.images.iter().map(|image| ImageName::from(image.as_str())).collect(),
            points: self.points.clone(),
            notes: self.notes.lock().unwrap().clone(),
            other_storage_up: self.other_storage_up,
            ..step_input(&self.run, step)
        };
        let pair: Pair = serde_saphyr::from_str(&pair).unwrap();
        let gate = Arc::new(Gate { step, notes: self.notes.clone(), told: self.told.clone() });
        Context { program: self.program.clone(), ..context(input, pair, gate) }.with(|read| {
            read.state = self.state.path().to_owned();
            read.standby = self.csi_addons.as_ref().map(|by| by.standby.clone());
        })
    }

    fn folder(&self, image: usize) -> PathBuf {
        let image = self.images[image].replace('/', "%2F");
        self.state.path().join("runs").join(&self.run).join(format!("promote-{image}-1"))
    }

    /// The process of the promotion, once it runs.
    pub fn promote_process(&self, image: usize) -> Option<Process> {
        serde_json::from_slice(&fs::read(self.folder(image).join("running")).ok()?).ok()
    }

    pub fn kill_supervisor_and_promote(&self, image: usize) {
        let started: Value = serde_json::from_slice(&fs::read(self.folder(image).join("started")).unwrap()).unwrap();
        let supervisor = serde_json::from_value(started["by"].clone()).unwrap();
        // Either may have ended by itself meanwhile.
        for process in [supervisor, self.promote_process(image).unwrap()].iter().filter(|process| process.lives()) {
            let pid = Pid::from_raw(process.pid.try_into().unwrap()).unwrap();
            let _ = kill_process(pid, Signal::KILL);
        }
    }

    /// The addresses that the quiesce has blocklisted are removed.
    pub fn assert_mirror_is_back(&self) {
        let noted = self.notes.lock().unwrap().get("quiesce/blocklisted").cloned();
        let noted: Vec<String> = noted.map_or_else(Vec::new, |noted| serde_json::from_str(&noted).unwrap());
        let output = Command::new("ceph").args(["-c", &self.lab.conf("b"), "osd", "blocklist", "ls"]).output().unwrap();
        let listed = String::from_utf8(output.stdout).unwrap();
        // A working one ends by itself.
        assert!(self.other_storage_up || !noted.is_empty(), "rbd-mirror was not refused");
        assert!(noted.iter().all(|address| !listed.contains(address)), "{noted:?} in {listed}");
        for image in 0..self.images.len() {
            assert_eq!(self.role(image), (true, true));
        }
    }

    /// Repairs both sites and removes the images.
    pub async fn end(self) {
        self.lab.set_right().await;
        for image in &self.images {
            for site in ["a", "b"] {
                // Best effort: a copy without a primary is removed by itself.
                let _ = self.lab.try_run(site, &["mirror", "image", "disable", "--force", image]);
                let _ = self.lab.try_run(site, &["snap", "purge", "--no-progress", image]);
                let _ = self.lab.try_run(site, &["rm", "--no-progress", image]);
            }
        }
    }
}

/// A gate that always permits writes, and records notes and progress.
struct Gate {
    step: Step,
    notes: Arc<Mutex<BTreeMap<String, String>>>,
    told: Arc<Mutex<Vec<String>>>,
}

impl Gatekeeper for Gate {
    fn permit(&self) -> BoxFuture<'_, Result<Permit, StepError>> {
        Box::pin(async { Ok(Permit::until(tokio::time::Instant::now() + Duration::from_secs(20))) })
    }

    fn note<'a>(&'a self, key: &'a str, value: String) -> BoxFuture<'a, Result<(), StepError>> {
        self.notes.lock().unwrap().insert(format!("{}/{key}", self.step), value);
        Box::pin(async { Ok(()) })
    }

    fn progress(&self, text: String) {
        self.told.lock().unwrap().push(text);
    }
}
