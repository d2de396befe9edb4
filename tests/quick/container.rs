//! The container in `deploy/`: a promote outlives the daemon, the settings load, and nothing stops the container early.

use std::collections::BTreeSet;
use std::fs;
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, ExitStatus};
use std::thread;
use std::time::{Duration, Instant};

use serde_json::{Value, json};
use tempfile::TempDir;
use understudy_config::{Config, check_settings};

const CONTAINERFILE: &str = include_str!("../../deploy/Containerfile");
const MANIFESTS: &str = include_str!("../../deploy/kubernetes/understudy.yaml");
const CONFIGURATION: &str = include_str!("../../deploy/kubernetes/configuration.yaml");
const MANUAL: &str = include_str!("../../docs/container.md");
const ENTRY: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../deploy/container-entry");
/// This binary also runs as the supervisor of a promote.
const KEEPER: &str = env!("CARGO_BIN_EXE_rehearse");
const TIMEOUT: Duration = Duration::from_secs(60);

fn objects(text: &str, kind: &str) -> Vec<Value> {
    let all = serde_saphyr::from_multiple::<Value>(text).unwrap();
    all.into_iter().filter(|object| object["kind"] == kind).collect()
}

/// The only pod that is shipped.
fn pod() -> Value {
    objects(MANIFESTS, "StatefulSet")[0]["spec"]["template"]["spec"].clone()
}

#[test]
fn the_first_process_of_the_container_is_not_the_daemon() {
    assert!(CONTAINERFILE.contains("\nENTRYPOINT [\"/usr/bin/tini\", \"--\", \"/usr/bin/container-entry\"]\n"));
    assert!(CONTAINERFILE.contains("COPY --from=build /src/deploy/container-entry /usr/bin/container-entry\n"));
    assert!(pod()["containers"][0].get("command").is_none(), "it would take the place of the entry point");
}

#[test]
fn nothing_in_the_pod_ends_a_promote_before_its_time() {
    let (pod, policy) = (pod(), settings().policy());
    let container = &pod["containers"][0];

    let grace = Duration::from_secs(pod["terminationGracePeriodSeconds"].as_u64().unwrap());
    assert!(grace >= 10 * policy.pairs[0].plan.promote_overdue, "a promote may take longer than {grace:?}");
    assert_eq!(container["livenessProbe"]["exec"]["command"], json!(["/usr/bin/container-entry", "live"]));
    assert!(
        container.get("startupProbe").is_none(),
        "a daemon that takes up a promote after a restart may start slowly"
    );
    assert_eq!(container["resources"]["requests"], container["resources"]["limits"]);
    assert!(
        container["resources"]["limits"]["memory"].is_string() && container["resources"]["limits"]["cpu"].is_string()
    );
}

#[test]
fn the_settings_that_are_shipped_are_the_ones_that_the_pod_mounts_and_load_without_a_complaint() {
    let [map] = &objects(CONFIGURATION, "ConfigMap")[..] else { panic!("there is one ConfigMap") };
    let (volume, _) = place_of(&pod(), Path::new("/etc/understudy/understudy.yaml")).unwrap();
    let sources = volume["projected"]["sources"].as_array().unwrap();

    // The last source wins if two have a file of the same name.
    assert_eq!(map["metadata"]["name"], sources.last().unwrap()["configMap"]["name"]);
    assert_eq!(map["metadata"]["namespace"], objects(MANIFESTS, "StatefulSet")[0]["metadata"]["namespace"]);
    let complaints: Vec<String> = check_settings(&settings()).iter().map(ToString::to_string).collect();
    assert_eq!(complaints, Vec::<String>::new());
}

#[test]
fn the_pod_has_every_file_that_its_settings_name() {
    let pod = pod();
    let settings = format!("{:?}", settings().config);
    let words = settings.split('"');
    let paths: BTreeSet<&str> = words.filter_map(|word| Some(&word[word.find("/etc/understudy/")?..])).collect();
    assert!(paths.len() > 8, "{paths:?}");

    for path in paths {
        let (volume, file) = place_of(&pod, Path::new(path)).unwrap_or_else(|| panic!("{path} is in no volume"));
        let secret = match volume["projected"]["sources"].as_array() {
            Some(sources) => &sources[0]["secret"]["name"],
            None => &volume["secret"]["secretName"],
        };
        let directory = path.trim_start_matches("/etc/understudy/").trim_end_matches(&file).trim_end_matches('/');
        let directory = if directory.is_empty() { "." } else { directory };
        let made = format!(" secret generic {} --from-file={directory}", secret.as_str().unwrap());
        let mut lines = MANUAL.lines().map(|line| line.split("  ").next().unwrap_or_default());
        assert!(lines.any(|line| line.ends_with(&made)), "no{made}, which has {path}");
    }
}

/// The volume that contains `path`, and the path within it.
fn place_of(pod: &Value, path: &Path) -> Option<(Value, String)> {
    let mounts = pod["containers"][0]["volumeMounts"].as_array()?.iter();
    let below =
        mounts.filter_map(|mount| Some((path.strip_prefix(mount["mountPath"].as_str()?).ok()?, &mount["name"])));
    let (file, name) = below.min_by_key(|(file, _)| file.as_os_str().len())?;
    let volume = pod["volumes"].as_array()?.iter().find(|volume| volume["name"] == *name)?;
    Some((volume.clone(), file.to_str()?.to_owned()))
}

#[test]
fn the_metrics_are_served_where_the_pod_and_its_service_say() {
    let listen = settings().config.listen.expect("without it there are no metrics");
    let port = json!(listen.address.port());

    assert!(listen.metrics && !listen.address.ip().is_loopback());
    assert_eq!(pod()["containers"][0]["ports"][0]["containerPort"], port);
    assert_eq!(objects(MANIFESTS, "Service")[0]["spec"]["ports"][0]["port"], port);
}

fn settings() -> understudy_config::Loaded {
    let map = &objects(CONFIGURATION, "ConfigMap")[0];
    let text = map["data"]["understudy.yaml"].as_str().unwrap();
    Config::from_text("/etc/understudy/understudy.yaml", text, []).unwrap_or_else(|error| panic!("{error}"))
}

/// A state directory, a fake daemon, and a promote that runs until the test ends it.
struct Container {
    directory: TempDir,
}

impl Container {
    /// `daemon` is the body of a shell script.
    fn with(daemon: &str) -> Self {
        let container = Self { directory: tempfile::tempdir().unwrap() };
        fs::create_dir_all(container.promote()).unwrap();
        assert!(Command::new("mkfifo").arg(container.path("end")).status().unwrap().success());
        container.program("understudy", daemon);
        container.program("flock", r#"echo look >>"$PLACE/looks"; PATH=${PATH#*:} exec flock "$@""#);
        container
    }

    fn program(&self, name: &str, body: &str) {
        understudy_fakes::write_script(&self.path(name), &format!("#!/bin/sh\n{body}\n")).unwrap();
    }

    fn path(&self, name: &str) -> PathBuf {
        self.directory.path().join(name)
    }

    fn promote(&self) -> PathBuf {
        self.path("runs/nexus-1-failover/promote-image-1")
    }

    /// The entry point with `arguments`.
    fn entry(&self, arguments: &[&str]) -> Command {
        let path = format!("{}:{}", self.directory.path().display(), std::env::var("PATH").unwrap());
        let mut entry = Command::new(ENTRY);
        entry
            .args(arguments)
            .env("UNDERSTUDY_STATE", self.directory.path())
            .env("UNDERSTUDY_PROGRAM", self.path("understudy"))
            .env("PATH", path)
            .env("KEEPER", KEEPER)
            .env("PLACE", self.directory.path())
            .env("PROMOTE", self.promote());
        entry
    }

    /// How often the entry point has checked for a running promote.
    fn polls(&self) -> usize {
        fs::read_to_string(self.path("looks")).unwrap_or_default().lines().count()
    }

    fn is_there(&self, name: &str) -> bool {
        self.path(name).exists()
    }

    fn end_promote(&self) {
        fs::write(self.path("end"), "now\n").unwrap();
    }
}

/// Starts a promote as the daemon does, and continues once it runs.
const BEGIN: &str = r#"
begin() {
  "$KEEPER" promote-keeper --dir "$PROMOTE" --start-before 18446744073709551615 -- sh -c 'read -r word <"$PLACE/end"' &
  until [ -e "$PROMOTE/running" ]; do sleep 0.05; done
}"#;

fn until(what: &str, mut holds: impl FnMut() -> bool) {
    let end = Instant::now() + TIMEOUT;
    while !holds() {
        assert!(Instant::now() < end, "not within {TIMEOUT:?}: {what}");
        thread::sleep(Duration::from_millis(20));
    }
}

fn ended(mut entry: Child) -> ExitStatus {
    let mut status = None;
    until("the container ends", || {
        status = entry.try_wait().unwrap();
        status.is_some()
    });
    status.unwrap()
}

fn terminate(entry: &Child) {
    let pid = rustix::process::Pid::from_child(entry);
    rustix::process::kill_process(pid, rustix::process::Signal::TERM).unwrap();
}

#[test]
fn a_daemon_that_dies_while_a_promote_runs_is_started_again_and_the_container_lasts_as_long_as_the_promote() {
    let daemon = r#"
        if [ ! -e "$PLACE/first" ]; then
          begin; : >"$PLACE/first"; kill -KILL $$
        fi
        trap ': >"$PLACE/stopped"; exit 0' TERM
        : >"$PLACE/second"
        while :; do sleep 0.05; done"#;
    let container = Container::with(&format!("{BEGIN}\n{daemon}"));
    let mut entry = container.entry(&["run"]).spawn().unwrap();
    until("the daemon is started again", || container.is_there("second"));
    assert!(!container.promote().join("ended").exists(), "the promote runs on");

    terminate(&entry);
    until("the daemon is stopped", || container.is_there("stopped"));
    let polls = container.polls();
    until("it is looked for promotes again and again", || container.polls() > polls + 2);
    assert_eq!(entry.try_wait().unwrap(), None, "the container ended, and the promote in it");

    container.end_promote();
    assert_eq!(ended(entry).code(), Some(0));
    let said = fs::read_to_string(container.promote().join("ended")).unwrap();
    assert!(said.contains("exited"), "{said}");
}

#[test]
fn a_daemon_that_ends_without_a_promote_ends_the_container_with_its_status() {
    let container = Container::with("exit 7");

    assert_eq!(ended(container.entry(&["run"]).spawn().unwrap()).code(), Some(7));
}

#[test]
fn a_hanging_daemon_fails_the_probe_unless_a_promote_runs() {
    let daemon = r#"case $1 in run) begin; wait ;; status) exit "$SAYS" ;; esac"#;
    let container = Container::with(&format!("{BEGIN}\n{daemon}"));
    let live = |says: &str| container.entry(&["live"]).env("SAYS", says).status().unwrap().success();
    assert!(live("0") && live("5") && live("1"), "whoever answers lives");
    assert!(!live("4"), "nobody answers");

    let entry = container.entry(&["run"]).spawn().unwrap();
    until("the promote runs", || container.promote().join("running").exists());
    assert!(live("4"), "a promote runs");

    container.end_promote();
    ended(entry);
    assert!(!live("4"), "the promote has ended");
}

#[test]
fn the_entry_point_can_be_run() {
    let mode = fs::metadata(Path::new(ENTRY)).unwrap().permissions().mode();

    assert_eq!(mode & 0o111, 0o111);
}
