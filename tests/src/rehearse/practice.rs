//! `rehearse --keep`: the fake sites and the real daemon keep running, and a person disturbs them.
//!
//! In: one command a line. Out: what came of it. Start reading at [`Practice::act`].

use std::io::Write as _;
use std::os::unix::fs::PermissionsExt as _;
use std::path::Path;
use std::process::Stdio;
use std::time::Duration;

use anyhow::bail;
use understudy_core::Record;
use understudy_fakes::lb::Fault;
use understudy_fakes::side::Side;

use crate::rehearse::console::Console;
use crate::rehearse::driver::{PAYLOAD, Rehearsal};
use crate::rehearse::testbed::{OPERATOR, TestbedOptions};

const HELP: &str = "\
understudy ...     any command of the daemon, such as: understudy status
power off | on     all of the active site gz is gone, or starts again
link off | on      gz keeps running, but cannot be reached from the standby sh
upload NAME        a user uploads a file through the public name
download NAME      a user downloads it
route off | on     the load balancer refuses to switch, so that a step gets stuck
damage             the mirror skips a block of the standby's copy
quit               stops everything";

/// The limit for the first recovery point. A healthy machine needs a few seconds.
const FIRST_POINT: Duration = Duration::from_secs(45);

/// Two fake sites with the daemon between them, for practice.
pub struct Practice {
    rehearsal: Rehearsal,
}

impl Practice {
    /// Starts the sites and the daemon, and waits for a proven recovery point.
    pub async fn begin(directory: &Path) -> anyhow::Result<Self> {
        let mut options = TestbedOptions { takeover: "clone", page: true, ..TestbedOptions::default() };
        (options.approval_ttl, options.rpo_max, options.plan.name) = ("15m", "30m", "nexus".into());
        let mut rehearsal = Rehearsal::begin(directory, &options, Console::new(true)).await?;
        let is_proven = |r: &Record| matches!(r, Record::Compared { comparison, .. } if comparison.proven.is_some());
        rehearsal.until("a recovery point is proven", FIRST_POINT, is_proven).await?;
        let launcher = rehearsal.testbed.directory.join("understudy");
        let (settings, program) = (quoted(&rehearsal.testbed.settings()), quoted(&std::env::current_exe()?));
        std::fs::write(
            &launcher,
            format!("#!/bin/sh\nUNDERSTUDY_CONFIG={settings} exec {program} understudy \"$@\"\n"),
        )?;
        std::fs::set_permissions(&launcher, std::fs::Permissions::from_mode(0o755))?;
        Ok(Self { rehearsal })
    }

    /// Reads commands from the terminal until `quit` or the end of the input.
    pub async fn converse(&mut self) -> anyhow::Result<()> {
        let testbed = &self.rehearsal.testbed;
        println!("Nexus runs at gz, and its volume is mirrored to sh. Both are fakes; the daemon at sh is real.");
        println!("Web UI: https://{} (accept its self-signed certificate; token: {OPERATOR})", testbed.page_at);
        println!("In another terminal: {}/understudy status --watch\n\n{HELP}\n", testbed.directory.display());
        loop {
            print!("> ");
            std::io::stdout().flush()?;
            let Some(line) = tokio::task::spawn_blocking(|| std::io::stdin().lines().next()).await? else {
                return Ok(());
            };
            match line?.trim() {
                "quit" | "exit" => return Ok(()),
                "" => {}
                line if line.starts_with("understudy") => drop(self.shell(line).status().await?),
                line => println!("{}", self.act(line).await.unwrap_or_else(|error| format!("{error:#}"))),
            }
        }
    }

    /// Executes one line, and returns its output. Fails if a command of the daemon does.
    pub async fn act(&mut self, line: &str) -> anyhow::Result<String> {
        let world = &self.rehearsal.testbed.world;
        let words: Vec<&str> = line.split_whitespace().collect();
        let done = match words[..] {
            ["understudy", ..] => return self.run_typed(line).await,
            ["power", "off"] => {
                world.a.kill().await;
                "Nexus, Kubernetes and Ceph at gz are gone"
            }
            ["power", "on"] => {
                world.a.restart().await?;
                "gz starts again"
            }
            ["link", "off"] => {
                world.a.freeze();
                "nothing from sh reaches gz"
            }
            ["link", "on"] => {
                world.a.thaw();
                "sh reaches gz again"
            }
            ["route", "off"] => {
                world.balancer.set_fault(Fault::Refuse);
                "the load balancer refuses every change"
            }
            ["route", "on"] => {
                world.balancer.set_fault(Fault::None);
                "the load balancer takes changes again"
            }
            ["damage"] => {
                world.ceph.damage_copy(Side::B, &world.plan.image());
                "the copy at sh lacks a block, and Ceph calls it complete"
            }
            ["upload" | "download", name] => return Ok(self.transfer(words[0], name).await),
            _ => HELP,
        };
        Ok(done.into())
    }

    async fn transfer(&self, verb: &str, name: &str) -> String {
        let path = format!("raw/{name}");
        let result = match verb {
            "upload" => self.rehearsal.upload(&path, PAYLOAD).await,
            _ => self.rehearsal.download(&path).await.map(drop),
        };
        let site = if self.rehearsal.testbed.world.balancer.active() == Side::A.name() { "gz" } else { "sh" };
        match result.map_err(|error| error.downcast_ref::<reqwest::Error>().and_then(reqwest::Error::status)) {
            Ok(()) => format!("{name}: {verb}ed at {site}"),
            Err(Some(status)) => format!("{name}: {status} at {site}"),
            Err(None) => format!("{name}: no answer from {site}"),
        }
    }

    async fn run_typed(&self, line: &str) -> anyhow::Result<String> {
        let output = self.shell(line).output().await?;
        let text = String::from_utf8_lossy(&[output.stdout, output.stderr].concat()).trim_end().to_owned();
        if !output.status.success() {
            bail!("`{line}` ended with {}: {text}", output.status);
        }
        Ok(text)
    }

    /// A shell that runs `line`, and finds this rehearsal's `understudy` first.
    fn shell(&self, line: &str) -> tokio::process::Command {
        let mut path = self.rehearsal.testbed.directory.clone().into_os_string();
        path.extend([":".into(), std::env::var_os("PATH").unwrap_or_default()]);
        let mut shell = tokio::process::Command::new("sh");
        shell.args(["-c", line]).env("PATH", path).stdin(Stdio::null());
        shell
    }

    /// The rehearsal behind it.
    pub fn rehearsal(&mut self) -> &mut Rehearsal {
        &mut self.rehearsal
    }
}

fn quoted(path: &Path) -> String {
    format!("'{}'", path.display().to_string().replace('\'', r"'\''"))
}
