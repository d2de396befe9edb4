//! The real daemon, with TLS and tokens, in a directory of its own.

use std::fs;
use std::io::{BufRead as _, BufReader};
use std::net::TcpListener;
use std::os::unix::fs::PermissionsExt as _;
use std::path::PathBuf;
use std::process::{Child, Command, Output, Stdio};

use serde_json::Value;
use tempfile::TempDir;

pub struct Daemon {
    pub directory: TempDir,
    /// `https://localhost:PORT`.
    pub url: String,
    child: Option<Child>,
    /// What its self-check connects to.
    _target: TcpListener,
}

impl Daemon {
    /// The files of a daemon with one pair, `nexus-ddrs`. A watchdog only watches it.
    pub fn prepare(is_watchdog: bool) -> Self {
        let (directory, target) = (tempfile::tempdir().unwrap(), TcpListener::bind("127.0.0.2:0").unwrap());
        let made = rcgen::generate_simple_self_signed(["localhost".to_owned()]).unwrap();
        let (path, address) = (directory.path().display(), target.local_addr().unwrap());
        let moved = "
    site_down_when: { at_least: 1, of: [service] }
    rpo_max: 15m
    storage: { hooks: { status: { command: { command: [/bin/true] } }, promote: { command: { command: [/bin/true] } } } }
    verify: { http: { url: 'http://127.0.0.4:9/' } }
    route: []";
        let moved = if is_watchdog { "\n    notify: [{ command: [/bin/true] }]" } else { moved };
        let settings = format!(
            "site: standby-b
mode: observe
state: {{ file: '{path}/state' }}
telemetry: {{ log_format: json }}
self_checks: [{{ name: neutral, tcp: {{ address: '{address}' }} }}]
listen:
  address: 127.0.0.1:0
  tls: {{ certificate: '{path}/tls.crt', key: '{path}/tls.key' }}
  witness: {{ kind: third_site, secret: 'file:{path}/viewer' }}
  tokens:
    - {{ subject: vera, role: viewer, token: 'file:{path}/viewer' }}
    - {{ subject: olga, role: operator, token: 'file:{path}/operator' }}
pairs:
  - name: nexus-ddrs
    probes: [{{ name: web, domain: service, http: {{ url: 'http://127.0.0.3:9/' }} }}]{moved}
"
        );
        for (name, content) in [
            ("understudy.yaml", settings),
            ("tls.crt", made.cert.pem()),
            ("tls.key", made.signing_key.serialize_pem()),
            ("viewer", "vera-only-reads".into()),
            ("not-ascii", "Schlüssel".into()),
            ("operator", "olga-may-operate".into()),
        ] {
            fs::write(directory.path().join(name), content).unwrap();
            fs::set_permissions(directory.path().join(name), fs::Permissions::from_mode(0o600)).unwrap();
        }
        Self { directory, url: String::new(), child: None, _target: target }
    }

    /// One whose journal has a takeover, as an earlier release wrote it.
    pub fn after_a_takeover() -> Self {
        let mut daemon = Self::prepare(false);
        let stored = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/format-1/clone-ended/journal-000001.jsonl");
        fs::create_dir(daemon.file("state")).unwrap();
        fs::copy(stored, daemon.file("state/journal-000001.jsonl")).unwrap();
        daemon.start(&[]);
        daemon
    }

    pub fn file(&self, name: &str) -> PathBuf {
        self.directory.path().join(name)
    }

    /// Starts it, and waits until it listens.
    pub fn start(&mut self, variables: &[(&str, &str)]) {
        let mut command = self.command(&["run"]);
        command.envs(variables.iter().copied()).stderr(Stdio::piped());
        let child = self.child.insert(command.spawn().unwrap());
        let mut lines = BufReader::new(child.stderr.take().unwrap()).lines().map_while(Result::ok);
        let mut log = String::new();
        let line = lines.by_ref().inspect(|line| log += line).find(|line| line.contains("the API listens"));
        let line: Value = serde_json::from_str(&line.unwrap_or_else(|| panic!("it did not start: {log}"))).unwrap();
        self.url = line["address"].as_str().unwrap().replace("127.0.0.1", "https://localhost");
        std::thread::spawn(move || lines.count());
    }

    pub fn command(&self, words: &[&str]) -> Command {
        let mut command = Command::new(env!("CARGO_BIN_EXE_understudy"));
        command.args(words).env("UNDERSTUDY_CONFIG", self.file("understudy.yaml")).env("NO_PROXY", "*");
        command.current_dir(self.directory.path()).stdin(Stdio::null());
        command
    }

    pub fn local(&self, words: &[&str]) -> Output {
        self.command(words).output().unwrap()
    }

    /// The command on another machine, which has no settings.
    pub fn remote(&self, token: &str, words: &[&str]) -> Output {
        let mut command = self.command(words);
        command.args(["--server", &self.url, "--server-ca", "tls.crt", "--token-file", token]);
        command.env("UNDERSTUDY_CONFIG", "missing.yaml").output().unwrap()
    }
}

impl Drop for Daemon {
    fn drop(&mut self) {
        if let Some(child) = &mut self.child {
            drop(child.kill());
            drop(child.wait());
        }
    }
}
