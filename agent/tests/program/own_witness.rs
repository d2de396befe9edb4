//! The daemon itself, asked as a witness: by another, and by mistake by itself.

use std::io::{Read, Write};
use std::net::TcpStream;
use std::path::PathBuf;
use std::process::{Child, Command, Output, Stdio};
use std::time::{Duration, Instant};

use rustix::process::{Pid, Signal, kill_process};
use serde_json::Value;
use tempfile::TempDir;

/// Far longer than anything here takes.
const PATIENCE: Duration = Duration::from_secs(20);

#[test]
fn a_daemon_that_is_its_own_witness_says_so_with_what_to_do() {
    let place = Place::new();
    let daemon = place.start();
    let url = format!("http://{}/", daemon.address);

    place.write(&format!(
        "    witnesses: [{{ name: office, kind: third_site, url: '{url}', secret: 'env:WITNESS', period: 500ms, timeout: 400ms }}]"
    ));
    daemon.signal(Signal::HUP);

    let remark = place.until(|| {
        let status: Value = serde_json::from_slice(&place.understudy(&["status", "--json"]).stdout).ok()?;
        Some(status["view"]["pairs"][0]["witnesses"][0]["remark"].as_str()?.to_owned())
    });
    let itself = "witness office is this daemon itself, so its answers do not count; set its `url` to";
    assert!(remark.starts_with(itself), "{remark}");
    for words in [&["status", "--verbose"][..], &["why", "nexus"]] {
        let text = String::from_utf8(place.understudy(words).stdout).unwrap();
        assert!(text.contains(itself), "{words:?}: {text}");
    }
}

#[test]
fn a_witness_is_the_same_one_after_a_restart() {
    let place = Place::new();

    let first = place.start().speaker();
    let second = place.start().speaker();

    assert_eq!(first, second);
    assert_eq!((first["site"].as_str(), first["id"].as_str().map(str::len)), (Some("standby-b"), Some(36)));
    assert_ne!(Place::new().start().speaker()["id"], first["id"]);
}

/// A directory with a configuration in which one machine plays every site.
struct Place(TempDir);

impl Place {
    fn new() -> Self {
        let place = Self(tempfile::tempdir().unwrap());
        place.write("");
        place
    }

    fn config(&self) -> PathBuf {
        self.0.path().join("understudy.yaml")
    }

    fn write(&self, witnesses: &str) {
        let text = format!(
            "site: standby-b
mode: auto
state: {{ file: '{state}' }}
listen: {{ address: '127.0.0.1:0', witness: {{ kind: third_site, secret: 'env:WITNESS' }} }}
telemetry: {{ log_format: json }}
self_checks:
  - {{ name: neutral, tcp: {{ address: '127.0.0.2:9' }}, period: 500ms, timeout: 400ms }}
pairs:
  - name: nexus
    probes:
      - {{ name: web, domain: service, http: {{ url: 'http://127.0.0.3:9/' }}, period: 500ms, timeout: 400ms }}
{witnesses}
    site_down_when: {{ at_least: 1, of: [service] }}
    hold_down: 30s
    rpo_max: 15m
    storage:
      hooks:
        status: {{ command: {{ command: [/bin/true] }} }}
        promote: {{ command: {{ command: [/bin/true] }} }}
    verify: {{ http: {{ url: 'http://127.0.0.4:9/' }} }}
    route: []
",
            state = self.0.path().join("state").display(),
        );
        std::fs::write(self.config(), text).unwrap();
    }

    fn command(&self, words: &[&str]) -> Command {
        let mut command = Command::new(env!("CARGO_BIN_EXE_understudy"));
        command.args(words).arg("--config").arg(self.config()).env("WITNESS", "shared").stdin(Stdio::null());
        command
    }

    fn understudy(&self, words: &[&str]) -> Output {
        self.command(words).output().unwrap()
    }

    fn start(&self) -> Daemon {
        let log = self.0.path().join("log");
        let file = std::fs::File::create(&log).unwrap();
        let child = self.command(&["run"]).stdout(Stdio::null()).stderr(file).spawn().unwrap();
        let mut daemon = Daemon { child, address: String::new() };
        daemon.address = self.until(|| {
            let text = std::fs::read_to_string(&log).unwrap();
            let line = text.lines().find(|line| line.contains("the API listens"))?;
            let line: Value = serde_json::from_str(line).ok()?;
            Some(line["address"].as_str()?.to_owned())
        });
        daemon
    }

    /// Looks until there is something; each look takes a while by itself.
    fn until<T>(&self, look: impl Fn() -> Option<T>) -> T {
        let began = Instant::now();
        loop {
            if let Some(found) = look() {
                return found;
            }
            let log = || std::fs::read_to_string(self.0.path().join("log")).unwrap_or_default();
            assert!(began.elapsed() < PATIENCE, "waited in vain: {}", log());
            std::thread::yield_now();
        }
    }
}

struct Daemon {
    child: Child,
    address: String,
}

impl Daemon {
    fn signal(&self, signal: Signal) {
        kill_process(Pid::from_child(&self.child), signal).unwrap();
    }

    /// Who it says that it is.
    fn speaker(&self) -> Value {
        let mut stream = TcpStream::connect(&self.address).unwrap();
        stream.set_read_timeout(Some(PATIENCE)).unwrap();
        let path = "/v1/witness/nexus?nonce=0123456789";
        write!(stream, "GET {path} HTTP/1.1\r\nhost: localhost\r\nconnection: close\r\n\r\n").unwrap();
        let mut answer = String::new();
        stream.read_to_string(&mut answer).unwrap();
        let (_, body) = answer.split_once("\r\n\r\n").unwrap();
        serde_json::from_str::<Value>(body).unwrap()["speaker"].clone()
    }
}

impl Drop for Daemon {
    fn drop(&mut self) {
        let _gone = self.child.kill();
        let _reaped = self.child.wait();
    }
}
