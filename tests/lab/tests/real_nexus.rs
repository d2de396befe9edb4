//! The step `verify`, the nonce check through the public address, and the probes, on a real Nexus.
//!
//! Needs `tests/lab/parts.sh get nexus`; `tests/run real` passes its location.

use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::Arc;
use std::time::Duration;

use data_encoding::HEXLOWER;
use futures::future::BoxFuture;
use reqwest::{Client, Method, StatusCode};
use serde_json::{Value, json};
use sha2::{Digest, Sha256};
use tokio::time::Instant;
use understudy_actions::{Gatekeeper, Permit, StepError, run};
use understudy_actions::{ReadContext, preflight};
use understudy_clients::nexus::NexusApi;
use understudy_clients::nexus::copy::Upload;
use understudy_config::{Config, Pair};
use understudy_core::Reading::{self, Down, Unknown, Up};
use understudy_core::{Failure, Finding, LossBound, Reason, Site, SiteNames, Step, StepInput, StepResult};
use understudy_lab::Parts;
use understudy_probes::{Probe, Shared};

#[path = "../../../actions/tests/support/context.rs"]
mod support;

use support::{context, step_input};

const MANUAL: &str = include_str!("../../../docs/manual-setup.md");
const CONTENT: &str = "the bytes of a known artifact";

#[tokio::test]
#[ignore = "needs a real Nexus: tests/run real"]
async fn verify_tells_a_sound_real_nexus_from_an_empty_a_frozen_and_a_foreign_one() {
    let nexus = RealNexus::start();
    nexus.fill().await;
    let node = nexus.node().await;

    // A healthy Nexus: every answer parses, and the nonce is found behind the "public" address.
    let notes = Notes::default();
    let done = nexus.step(Step::Verify, &nexus.settings(&node, "admin123"), &notes).await;
    let StepResult::Done { detail, finding: Finding::Nonce(path) } = done else { panic!("{done:?}") };
    println!("{detail}");
    for part in [
        "Nexus 3.71",
        &format!("login, node {node}"),
        "1 repositories",
        "1 artifacts intact (29 bytes)",
        "newest canary of 20",
    ] {
        assert!(detail.contains(part), "{part}: {detail}");
    }
    let proven = nexus.step(Step::RouteCheck, &nexus.settings(&node, "admin123"), &notes).await;
    assert!(matches!(proven, StepResult::Done { .. }), "{proven:?}");
    nexus.send(Method::DELETE, &format!("repository/{path}"), None).await;
    fails(
        nexus.step(Step::RouteCheck, &nexus.settings(&node, "admin123"), &notes).await,
        Failure::Transient,
        "404 Not Found",
    );

    // A different Nexus, and one that rejects our login.
    let foreign = nexus.settings("NOT-THIS-NODE", "admin123");
    doubts(nexus.step(Step::Verify, &foreign, &Notes::default()).await, "not NOT-THIS-NODE");
    let locked_out = nexus.settings(&node, "another");
    doubts(nexus.step(Step::Verify, &locked_out, &Notes::default()).await, "refuses each known password of admin");

    // A Nexus that an operator froze, like a copy of a frozen A.
    nexus.send(Method::POST, "service/rest/v1/read-only/freeze", None).await;
    let frozen = nexus.step(Step::Verify, &nexus.settings(&node, "admin123"), &Notes::default()).await;
    doubts(frozen, "the read-only state of gz was replicated");
    nexus.send(Method::POST, "service/rest/v1/read-only/release", None).await;

    // A Nexus without its blobs, as after a block snapshot: 200, the right length, no body.
    nexus.empty_blobs_with(CONTENT);
    let empty = nexus.step(Step::Verify, &nexus.settings(&node, "admin123"), &Notes::default()).await;
    fails(empty, Failure::Damaged, "came back with 0 bytes and then ended early: its content is lost");
}

#[tokio::test]
#[ignore = "needs a real Nexus: tests/run real"]
async fn each_probe_tells_a_sound_real_nexus_from_a_frozen_a_locked_and_a_dead_one() {
    let nexus = RealNexus::start();
    nexus.fill().await;
    let node = nexus.node().await;

    let readings = |password| nexus.readings(&node, password);
    assert_eq!(readings("admin123").await, [Up; 4], "status, writable, checks, canary");
    assert_eq!(readings("another").await, [Unknown(Reason::Unauthorized); 4]);

    nexus.send(Method::POST, "service/rest/v1/read-only/freeze", None).await;
    let frozen = [Up, Down(Reason::NotWritable), Down(Reason::CheckFailed), Down(Reason::CanaryRefused)];
    assert_eq!(readings("admin123").await, frozen);
    nexus.send(Method::POST, "service/rest/v1/read-only/release", None).await;
    assert_eq!(readings("admin123").await, [Up; 4]);

    assert!(nexus.script("kill").arg(nexus.data()).status().unwrap().success());
    assert_eq!(readings("admin123").await, [Down(Reason::Refused); 4]);
}

/// Runs the manual's commands, with only address and password replaced.
#[tokio::test]
#[ignore = "needs a real Nexus: tests/run real"]
async fn the_user_that_the_manual_creates_has_every_right_of_a_failover_and_no_other() {
    let nexus = RealNexus::start();
    let block = MANUAL.split("```").find(|block| block.contains("create security/roles")).expect("the manual has it");
    let commands = block.strip_prefix("sh\n").expect("for a shell");
    let commands = commands
        .replace("cd /etc/understudy", &format!("set -e; cd {}", nexus.dir.path().display()))
        .replace("nexus=https://nexus.example.net admin=admin", &format!("nexus={} admin=admin:admin123", nexus.url));
    assert!(Command::new("bash").args(["-c", &commands]).status().unwrap().success());
    nexus.create("raw-hosted").await;
    nexus.upload().await;
    let password = std::fs::read_to_string(nexus.dir.path().join("secrets/nexus")).unwrap();
    let settings = nexus.settings("NODE", password.trim()).replace("node_id: NODE, ", "");
    let settings = settings.replace("user: admin", "user: understudy");

    let verified = nexus.step(Step::Verify, &settings, &Notes::default()).await;
    let active = settings.replace("http://a.invalid", &nexus.url);
    let pair: Pair = serde_saphyr::from_str(&active).unwrap();
    let tried = preflight::all(&ReadContext::new(Arc::new(pair), SiteNames::default())).await;
    let frozen = nexus.client.post(format!("{}/service/rest/v1/read-only/freeze", nexus.url));
    let frozen = frozen.basic_auth("understudy", Some(password.trim())).send().await.unwrap().status();

    assert!(matches!(verified, StepResult::Done { .. }), "{verified:?}");
    let of_nexus: Vec<_> = tried.iter().filter(|proof| proof.key.starts_with("nexus")).collect();
    assert_eq!(of_nexus.len(), 5, "{of_nexus:?}");
    assert!(of_nexus.iter().all(|proof| proof.severity == understudy_config::Severity::Ok), "{of_nexus:?}");
    assert_eq!(frozen, StatusCode::FORBIDDEN);
}

#[tokio::test]
#[ignore = "needs a real Nexus: tests/run real"]
async fn a_real_nexus_stores_nothing_of_a_copy_that_is_broken_off() {
    let nexus = RealNexus::start();
    nexus.create("raw-hosted").await;
    let settings: Pair = serde_saphyr::from_str(&nexus.settings("any", "admin123")).unwrap();
    let settings = settings.nexus.unwrap();
    let api = NexusApi::open(&settings.standby, settings.credentials.as_ref()).await.unwrap();
    let within = Duration::from_secs(60);

    for (path, bytes) in [("raw-hosted/small", 10), ("raw-hosted/large", 5 << 20)] {
        nexus.send(Method::PUT, &format!("repository/{path}"), Some("x".repeat(bytes))).await;
        let content = api.download(path, u64::MAX).await.unwrap();
        let begin = || api.begin_copy(&api, (path, Upload::Put), within);

        let held = begin().await.unwrap();
        assert_eq!((&held.content, held.stored_sha1.as_ref()), (&content, Some(&content.sha1)), "{path}");
        nexus.send(Method::PUT, &format!("repository/{path}"), Some("a user's".into())).await;
        drop(held);
        assert_eq!(api.content(path).await.unwrap(), "a user's", "{path}");

        nexus.send(Method::PUT, &format!("repository/{path}"), Some("x".repeat(bytes))).await;
        let held = begin().await.unwrap();
        nexus.send(Method::DELETE, &format!("repository/{path}"), None).await;
        held.finish(Permit::until(Instant::now() + within)).await.unwrap();
        assert_eq!(api.download(path, u64::MAX).await.unwrap(), content, "{path}");
    }
}

fn doubts(result: StepResult, part: &str) {
    let StepResult::Doubted { doubts, .. } = result else { panic!("{part}: {result:?}") };
    assert!(doubts.iter().any(|doubt| doubt.text.contains(part)), "{part}: {doubts:?}");
}

fn fails(result: StepResult, expected: Failure, part: &str) {
    let StepResult::Failed { failure, message, .. } = result else { panic!("{part}: {result:?}") };
    println!("{message}");
    assert_eq!(failure, expected, "{message}");
    assert!(message.contains(part), "{part}: {message}");
}

/// A Nexus of our own on loopback.
struct RealNexus {
    parts: Parts,
    dir: tempfile::TempDir,
    url: String,
    client: Client,
}

impl RealNexus {
    fn start() -> Self {
        understudy_clients::tls::install_provider();
        let parts = Parts::from_env().unwrap();
        let dir = tempfile::tempdir().unwrap();
        let listener = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
        let port = listener.local_addr().unwrap().port();
        drop(listener);
        let nexus = Self { parts, dir, url: format!("http://127.0.0.1:{port}"), client: Client::new() };
        let started =
            nexus.script("start").arg(&nexus.parts.nexus).arg(nexus.data()).arg(port.to_string()).status().unwrap();
        assert!(started.success(), "the real Nexus did not start");
        nexus
    }

    fn data(&self) -> PathBuf {
        self.dir.path().join("data")
    }

    fn script(&self, verb: &str) -> Command {
        let mut command = Command::new(self.parts.scripts.join("nexus-lab.sh"));
        command.arg(verb).env("NEXUS_RUN", self.dir.path().join("run"));
        command
    }

    /// Repositories, an artifact, canaries.
    async fn fill(&self) {
        self.create("raw-hosted").await;
        self.create("dr-canary").await;
        self.upload().await;
    }

    async fn create(&self, name: &str) {
        let body = json!({
            "name": name, "online": true, "raw": { "contentDisposition": "ATTACHMENT" },
            "storage": { "blobStoreName": "default", "strictContentTypeValidation": false, "writePolicy": "ALLOW" },
        });
        self.send(Method::POST, "service/rest/v1/repositories/raw/hosted", Some(body.to_string())).await;
    }

    async fn upload(&self) {
        self.send(Method::PUT, "repository/raw-hosted/known", Some(CONTENT.into())).await;
        for canary in 0..12 {
            let path = format!("repository/dr-canary/understudy/nexus/host-1/canary-{canary}");
            self.send(Method::PUT, &path, Some(format!("canary {canary}"))).await;
        }
    }

    async fn node(&self) -> String {
        let answer: Value =
            serde_json::from_str(&self.send(Method::GET, "service/rest/v1/system/node", None).await).unwrap();
        answer["nodeId"].as_str().unwrap().to_owned()
    }

    async fn send(&self, method: Method, path: &str, body: Option<String>) -> String {
        let kind = if path.starts_with("repository/") { "application/octet-stream" } else { "application/json" };
        let request = self.client.request(method, format!("{}/{path}", self.url)).basic_auth("admin", Some("admin123"));
        let answer = request.header("content-type", kind).body(body.unwrap_or_default()).send().await.unwrap();
        let (status, text): (StatusCode, String) = (answer.status(), answer.text().await.unwrap());
        assert!(status.is_success(), "{path}: {status} {text}");
        text
    }

    /// Empties each blob that holds these bytes, as if the data never reached the disk.
    fn empty_blobs_with(&self, content: &str) {
        let mut emptied = 0;
        each_file(&self.data().join("blobs"), &mut |path| {
            if path.extension().is_some_and(|e| e == "bytes")
                && std::fs::read(path).is_ok_and(|b| b == content.as_bytes())
            {
                std::fs::write(path, "").unwrap();
                emptied += 1;
            }
        });
        assert_eq!(emptied, 1);
    }

    /// The settings of a pair that uses this Nexus as B and as its public address.
    fn settings(&self, node: &str, password: &str) -> String {
        use std::os::unix::fs::PermissionsExt;

        let file = self.dir.path().join(format!("password-{password}"));
        std::fs::write(&file, password).unwrap();
        std::fs::set_permissions(&file, std::fs::Permissions::from_mode(0o600)).unwrap();
        let digest = HEXLOWER.encode(&Sha256::digest(CONTENT));
        format!(
            "{{ name: nexus, probes: [], site_down_when: {{ at_least: 1, of: [service] }}, rpo_max: 15m, route: [], \
               storage: {{ hooks: {{ status: {{ command: {{ command: ['true'] }} }}, promote: {{ command: {{ command: ['true'] }} }} }} }}, \
               nexus: {{ primary: {{ url: 'http://a.invalid' }}, standby: {{ url: '{url}' }}, public: {{ url: '{url}' }}, \
                 node_id: {node}, credentials: {{ user: admin, password: 'file:{file}' }}, \
                 checks: [Lifecycle Phase, Read-Only Detector, Blob Stores Ready, File Blob Stores Path, Scheduler] }}, \
               verify: {{ within: 30s, repositories: [raw-hosted], \
                 artifacts: [{{ path: raw-hosted/known, sha256: {digest} }}] }}, \
               route_check: {{ within: 2s }} }}",
            url = self.url,
            file = file.display(),
        )
    }

    /// The reading of each kind of probe, with this Nexus as A.
    async fn readings(&self, node: &str, password: &str) -> [Reading; 4] {
        let pair = self.settings(node, password).replace("http://a.invalid", &self.url);
        let read = async |kind: &str| {
            let pair = pair.replace(
                "probes: []",
                &format!("probes: [{{ name: look, nexus: {kind}, timeout: 10s, period: 10s }}]"),
            );
            let text =
                format!("{{ site: b, mode: observe, state: {{ file: /none }}, self_checks: [], pairs: [{pair}] }}");
            let config: Config = serde_saphyr::from_str(&text).unwrap();
            let pair = &config.pairs[0];
            let probe = Probe::of_pair(&pair.probes[0], pair, Site::Remote, &config, &mut Shared::new()).await.unwrap();
            let seen = probe.measure().await.observation;
            println!("{kind}: {:?} {:?}", seen.reading, seen.detail);
            seen.reading
        };
        [read("status").await, read("writable").await, read("checks").await, read("canary").await]
    }

    async fn step(&self, step: Step, settings: &str, notes: &Notes) -> StepResult {
        let pair: Pair = serde_saphyr::from_str(settings).unwrap();
        let bound = Some(LossBound::AtMost(60_000));
        let input = StepInput { notes: notes.taken(), bound, ..step_input("nexus-1-failover", step) };
        let gate = Arc::new(Gate { notes: notes.clone(), step });
        run(context(input, pair, gate).with(|read| read.state = self.dir.path().into())).await
    }
}

impl Drop for RealNexus {
    fn drop(&mut self) {
        // A failed test must not leave a Java process behind.
        let _ = self.script("kill").arg(self.data()).status();
    }
}

fn each_file(dir: &Path, visit: &mut impl FnMut(&Path)) {
    for entry in std::fs::read_dir(dir).unwrap() {
        let path = entry.unwrap().path();
        if path.is_dir() { each_file(&path, visit) } else { visit(&path) }
    }
}

/// What the journal would hold.
#[derive(Clone, Default)]
struct Notes(Arc<std::sync::Mutex<Vec<(String, String)>>>);

impl Notes {
    fn taken(&self) -> std::collections::BTreeMap<String, String> {
        self.0.lock().unwrap().iter().cloned().collect()
    }
}

struct Gate {
    notes: Notes,
    step: Step,
}

impl Gatekeeper for Gate {
    fn permit(&self) -> BoxFuture<'_, Result<Permit, StepError>> {
        Box::pin(async { Ok(Permit::until(Instant::now() + Duration::from_secs(20))) })
    }

    fn note<'a>(&'a self, key: &'a str, value: String) -> BoxFuture<'a, Result<(), StepError>> {
        self.notes.0.lock().unwrap().push((format!("{}/{key}", self.step), value));
        Box::pin(async { Ok(()) })
    }

    fn progress(&self, text: String) {
        println!("  {text}");
    }
}
