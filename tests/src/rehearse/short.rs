//! The real daemon with one of the short files of `config/`: only addresses are replaced, and timers shortened by variables.
//!
//! In: the shipped file, and what takes the place of its addresses. Out: the journal, the alerts, and an operator's commands. Start
//! reading at [`Short::begin`].

use std::ffi::OsString;
use std::path::{Path, PathBuf};
use std::process::Stdio;
use std::time::Duration;

use anyhow::{Context as _, ensure};
use tokio::process::{Child, Command};
use understudy_core::{Record, Verdict};
use understudy_fakes::alertmanager::Alertmanager;

use crate::follow::Follower;
use crate::rehearse::console::Console;
use crate::rehearse::table::Table;

/// The limit for every wait.
pub(super) const TIMEOUT: Duration = Duration::from_secs(30);
/// The receiver address in every short file.
const RECEIVER: &str = "http://alertmanager.example.org:9093";

/// One running rehearsal.
pub struct Short {
    /// The receiver of alerts.
    pub pager: Alertmanager,
    /// The journal so far.
    pub journal: Follower,
    directory: PathBuf,
    variables: Vec<(OsString, OsString)>,
    daemon: Child,
    console: Console,
    fault_wall_ms: Option<i64>,
}

impl Short {
    /// Starts the daemon and waits until it finds every pair up.
    ///
    /// - `file`: the shipped file.
    /// - `places`: texts in the file, and their replacements.
    /// - `variables`: settings that override the file.
    pub async fn begin(
        directory: &Path,
        file: &str,
        places: &[(&str, String)],
        variables: &[(&str, &str)],
        console: Console,
    ) -> anyhow::Result<Self> {
        std::fs::create_dir_all(directory)?;
        let directory = std::fs::canonicalize(directory)?;
        let pager = Alertmanager::start().await?;
        let mut text = file.to_owned();
        for (from, to) in places.iter().map(|(from, to)| (*from, to.clone())).chain([(RECEIVER, pager.url())]) {
            ensure!(text.contains(from), "{from} is not in the shipped file");
            text = text.replace(from, &to);
        }
        std::fs::write(settings(&directory), text)?;
        let state = format!("{{ file: {} }}", directory.join("state").display());
        let variables = variables.iter().copied().chain([("UNDERSTUDY__STATE", state.as_str())]);
        let variables: Vec<_> = variables.map(|(name, value)| (OsString::from(name), OsString::from(value))).collect();
        console.detail(&format!("settings: {}", settings(&directory).display()));
        let daemon = daemon(&directory, &variables)?;
        let journal = Follower::new(directory.join("state"), console);
        let mut short = Self { pager, journal, directory, variables, daemon, console, fault_wall_ms: None };
        let pairs = file.lines().filter(|line| line.trim_start().starts_with("- ")).count();
        for n in 1..=pairs {
            let up = |record: &Record| matches!(record, Record::Verdict { to: Verdict::Up, .. });
            let before = short.journal.entries().iter().filter(|entry| up(&entry.record)).count();
            if before < n {
                short.until("every pair is found up", up).await?;
            }
        }
        Ok(short)
    }

    /// Notes that a fault begins now.
    pub fn mark_fault(&mut self, what: &str) {
        self.console.event(what);
        self.fault_wall_ms = Some(jiff::Timestamp::now().as_millisecond());
    }

    /// Waits for a new record.
    pub async fn until(&mut self, what: &str, wanted: impl Fn(&Record) -> bool) -> anyhow::Result<Record> {
        let (daemon, seen) = (&mut self.daemon, self.journal.newest());
        let ended = || daemon.try_wait().ok().flatten();
        let new = |entry: &understudy_agent::journal::Entry| entry.seq > seen && wanted(&entry.record);
        let found = self.journal.until(what, TIMEOUT, ended, new).await;
        let log = || std::fs::read_to_string(self.directory.join("understudy.log")).unwrap_or_default();
        Ok(found.with_context(log)?.record)
    }

    /// Waits for an alert that contains this text.
    pub async fn until_notified(&self, words: &str) -> anyhow::Result<()> {
        let reported = tokio::time::timeout(TIMEOUT, self.pager.wait_for(words)).await;
        let reported =
            reported.with_context(|| format!("no alert contains {words:?}: {:?}", self.pager.summaries()))?;
        self.console.event(&format!("alert: {reported}"));
        Ok(())
    }

    /// Runs an operator's command with the real command line, and returns its output.
    pub async fn run_cli(&self, words: &[&str]) -> anyhow::Result<String> {
        self.console.command(words);
        let mut command = understudy(&self.directory, &self.variables, words)?;
        let output = command.output().await?;
        let said = String::from_utf8_lossy(&[output.stdout, output.stderr].concat()).trim().to_owned();
        ensure!(output.status.success(), "`understudy {}`: {said}", words.join(" "));
        Ok(said)
    }

    /// Verifies the journal with the daemon's checker.
    pub async fn verify_journal(&self) -> anyhow::Result<()> {
        let state = self.directory.join("state");
        let mut command = Command::new(std::env::current_exe()?);
        let output = command.args(["understudy", "journal", "verify"]).arg(state).stdin(Stdio::null()).output().await?;
        let said = String::from_utf8_lossy(&[output.stdout, output.stderr].concat()).into_owned();
        ensure!(output.status.success(), "the journal breaks a rule: {said}");
        Ok(())
    }

    /// The table at the end.
    #[must_use]
    pub fn table(&self) -> Table {
        Table::of(self.journal.entries(), self.fault_wall_ms)
    }
}

fn settings(directory: &Path) -> PathBuf {
    directory.join("understudy.yaml")
}

fn understudy(directory: &Path, variables: &[(OsString, OsString)], words: &[&str]) -> anyhow::Result<Command> {
    let mut command = Command::new(std::env::current_exe()?);
    command.arg("understudy").args(words).arg("--config").arg(settings(directory));
    command.envs(variables.iter().cloned()).stdin(Stdio::null()).kill_on_drop(true);
    Ok(command)
}

fn daemon(directory: &Path, variables: &[(OsString, OsString)]) -> anyhow::Result<Child> {
    let log = std::fs::File::create(directory.join("understudy.log"))?;
    let mut command = understudy(directory, variables, &["run"])?;
    command.stdout(log.try_clone()?).stderr(log).spawn().context("failed to start the daemon")
}
