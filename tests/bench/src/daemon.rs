//! The real daemon in a process of its own, in `observe`, with probes of our choice.

use std::fmt::Write as _;
use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::process::Stdio;
use std::time::{Duration, Instant};

use anyhow::{Context as _, bail};
use tokio::process::{Child, Command};
use understudy_agent::journal::{self, Entry};
use understudy_probes::clock;

/// How often the journal is read. Measurements use the times in its records.
const POLL_INTERVAL: Duration = Duration::from_millis(50);

/// The target of one probe.
pub struct Target {
    address: SocketAddr,
    /// `service` or `control_plane`.
    domain: &'static str,
    /// `period`, `timeout` and the rest, as they are written.
    grid: &'static str,
}

impl Target {
    /// A web server, probed each second; three results in a row change the signal.
    #[must_use]
    pub fn each_second(address: SocketAddr, domain: &'static str) -> Self {
        Self { address, domain, grid: "period: 1s, timeout: 900ms, fall: 3, rise: 2" }
    }

    /// A web server, probed every other second.
    #[must_use]
    pub fn every_two_seconds(address: SocketAddr, domain: &'static str) -> Self {
        Self { address, domain, grid: "period: 2s, timeout: 1800ms, fall: 3, rise: 2" }
    }

    /// A web server, probed at the default period.
    #[must_use]
    pub fn by_default(address: SocketAddr, domain: &'static str) -> Self {
        Self { address, domain, grid: "timeout: 3s" }
    }
}

/// The daemon's settings.
pub struct Settings {
    /// The directory of the journal.
    pub state: PathBuf,
    /// Where the self-check connects to.
    pub neutral: SocketAddr,
    /// The probes of each pair.
    pub pairs: Vec<Vec<Target>>,
}

impl Settings {
    /// The settings as YAML.
    #[must_use]
    pub fn text(&self) -> String {
        let mut text = format!(
            "site: bench-b\nmode: observe\nstate: {{ file: {} }}\nself_checks:\n  \
             - {{ name: neutral, tcp: {{ address: '{}' }} }}\npairs:\n",
            self.state.display(),
            self.neutral
        );
        for (n, targets) in self.pairs.iter().enumerate() {
            text.push_str(&PAIR.replace("@N@", &n.to_string()));
            for (n, Target { address, domain, grid }) in targets.iter().enumerate() {
                let _infallible = writeln!(
                    text,
                    "      - {{ name: web-{n}, domain: {domain}, http: {{ url: 'http://{address}/' }}, {grid} }}"
                );
            }
        }
        text
    }
}

/// In `observe`, only the probes of the pair are used.
const PAIR: &str = "  - name: pair-@N@
    site_down_when: { at_least: 2, of: [service, control_plane] }
    rpo_max: 20m
    storage:
      hooks:
        status: { command: { command: [/bin/true] } }
        promote: { command: { command: [/bin/true] } }
    verify: { http: { url: 'http://127.0.9.1:8081/' } }
    route:
      - webhook:
          url: 'http://127.0.9.2:8082/switch'
          read: { url: 'http://127.0.9.2:8082/active', pointer: /active, expect: b }
    probes:
";

/// The `understudy` that is measured: the one that `BENCH_DAEMON` names, or this program in that role.
pub(super) fn program() -> anyhow::Result<std::process::Command> {
    if let Some(other) = std::env::var_os("BENCH_DAEMON") {
        return Ok(std::process::Command::new(other));
    }
    let mut own = std::process::Command::new(std::env::current_exe()?);
    own.arg("understudy");
    Ok(own)
}

/// A daemon that runs; killed when dropped.
pub struct Daemon {
    directory: PathBuf,
    state: PathBuf,
    process: Child,
    /// When it was started, in milliseconds of `Now::boot_ms`.
    pub started_ms: u64,
}

impl Daemon {
    /// Writes `settings` into `directory` and starts the daemon.
    pub fn start(directory: &Path, settings: &Settings) -> anyhow::Result<Self> {
        let path = directory.join("understudy.yaml");
        std::fs::write(&path, settings.text())?;
        let log = std::fs::File::create(directory.join("understudy.log"))?;
        let started_ms = clock::now().boot_ms;
        let process = Command::from(program()?)
            .args(["run", "--config"])
            .arg(path)
            .stdin(Stdio::null())
            .stdout(log.try_clone()?)
            .stderr(log)
            .kill_on_drop(true)
            .spawn()?;
        Ok(Self { directory: directory.to_owned(), state: settings.state.clone(), process, started_ms })
    }

    /// Waits until the journal holds at least `count` records of this kind, and returns them.
    pub async fn records(
        &mut self,
        count: usize,
        within: Duration,
        wanted: impl Fn(&Entry) -> bool,
    ) -> anyhow::Result<Vec<Entry>> {
        let end = Instant::now() + within;
        let (mut found, mut known): (Vec<Entry>, u64) = (Vec::new(), 0);
        loop {
            let entries =
                if self.state.exists() { journal::read_after(&self.state, known, usize::MAX)? } else { vec![] };
            known = entries.last().map_or(known, |entry| entry.seq);
            found.extend(entries.into_iter().filter(|entry| wanted(entry)));
            if found.len() >= count {
                return Ok(found);
            }
            self.check_alive()?;
            if Instant::now() > end {
                bail!("{} records of {count} after {within:?}\n{}", found.len(), self.log());
            }
            tokio::time::sleep(POLL_INTERVAL).await;
        }
    }

    /// Waits until its local socket accepts a connection.
    pub async fn until_answering(&mut self, within: Duration) -> anyhow::Result<()> {
        let end = Instant::now() + within;
        while tokio::net::UnixStream::connect(self.state.join("understudy.sock")).await.is_err() {
            self.check_alive()?;
            anyhow::ensure!(Instant::now() < end, "no answer within {within:?}\n{}", self.log());
            tokio::time::sleep(POLL_INTERVAL).await;
        }
        Ok(())
    }

    /// Fails if the daemon has exited.
    pub fn check_alive(&mut self) -> anyhow::Result<()> {
        match self.process.try_wait()? {
            None => Ok(()),
            Some(status) => bail!("the daemon ended, {status}\n{}", self.log()),
        }
    }

    /// Its resident memory in MiB.
    pub fn resident_mib(&self) -> anyhow::Result<f64> {
        resident_mib(self.id()?)
    }

    /// Its process id.
    pub fn id(&self) -> anyhow::Result<u32> {
        self.process.id().context("the daemon has ended")
    }

    fn log(&self) -> String {
        let log = std::fs::read_to_string(self.directory.join("understudy.log")).unwrap_or_default();
        let lines: Vec<&str> = log.lines().collect();
        lines[lines.len().saturating_sub(8)..].join("\n")
    }
}

/// The resident memory of process `id`, in MiB.
///
/// # Errors
/// If it is gone.
pub fn resident_mib(id: u32) -> anyhow::Result<f64> {
    let status = std::fs::read_to_string(format!("/proc/{id}/status"))?;
    Ok(kib(&status, "VmRSS:").context("no VmRSS")? / 1024.0)
}

/// The value of a line in `/proc/ID/status`.
pub(super) fn kib(status: &str, key: &str) -> Option<f64> {
    status.lines().find_map(|line| line.strip_prefix(key))?.trim().trim_end_matches(" kB").trim().parse().ok()
}
