//! Compares the daemon with 1,000 pairs to HAProxy. They take turns, and each makes 1,000 HTTP checks a second of the
//! same servers.
//!
//! The servers count the checks, and the kernel counts the CPU time of the process. For the daemon this includes
//! decisions, recording, metrics, readiness and reading each route.

use std::net::SocketAddr;
use std::path::Path;
use std::process::Stdio;
use std::time::Duration;

use anyhow::{Context as _, ensure};
use tokio::process::{Child, Command};
use understudy_agent::journal::Entry;
use understudy_core::{Record, Verdict};

use super::daemon::{Daemon, Settings, Target, resident_mib};
use super::serve::Servers;
use super::{Row, quantile};

const PAIRS: usize = 1000;
const TURNS: usize = 3;
/// Every pair's route is read once within this, and its readiness twice.
const TURN: Duration = Duration::from_secs(20);
/// Time to wait so that startup does not affect the measurement.
const SETTLE: Duration = Duration::from_secs(3);
/// Only a guard against getting worse.
const LIMIT: f64 = 1.9;
/// `USER_HZ` of Linux.
const TICKS_A_SECOND: f64 = 100.0;

struct Cost {
    /// For 1,000 checks.
    cpu_s: f64,
    mib: f64,
}

/// CPU time per check, compared with HAProxy.
pub async fn rows() -> anyhow::Result<Vec<Row>> {
    let servers = Servers::start("127.0.0.1", PAIRS).await?;
    let neutral = Servers::start("127.0.9.9", 1).await?;
    let mut turns = Vec::new();
    for _ in 0..TURNS {
        let directory = tempfile::tempdir()?;
        let ours = daemon(directory.path(), &servers, neutral.addresses[0]).await?;
        let other = haproxy(directory.path(), &servers.addresses)?;
        turns.push([ours, cost(other.id().context("HAProxy has ended")?, &servers).await?]);
    }
    let median = |figure: fn(&[Cost; 2]) -> f64| {
        let mut all: Vec<f64> = turns.iter().map(figure).collect();
        all.sort_by(f64::total_cmp);
        quantile(&all, 0.5)
    };
    let note = format!(
        "median of {TURNS} pairs of turns; for 1,000 checks the daemon {:.3} s of CPU, HAProxy {:.3} s; resident {:.0} and {:.0} MiB",
        median(|[ours, _]| ours.cpu_s),
        median(|[_, other]| other.cpu_s),
        median(|[ours, _]| ours.mib),
        median(|[_, other]| other.mib),
    );
    let ratio = median(|[ours, other]| ours.cpu_s / other.cpu_s);
    Ok(vec![Row::at_most("the whole daemon, 1,000 checks a second, CPU", ratio, LIMIT, "× HAProxy", note)])
}

async fn daemon(directory: &Path, servers: &Servers, neutral: SocketAddr) -> anyhow::Result<Cost> {
    let probes =
        |at: &SocketAddr| ["service", "control_plane"].map(|domain| Target::every_two_seconds(*at, domain)).into();
    let pairs = servers.addresses.iter().map(probes).collect();
    let mut daemon = Daemon::start(directory, &Settings { state: directory.join("state"), neutral, pairs })?;
    let is_up = |entry: &Entry| matches!(entry.record, Record::Verdict { to: Verdict::Up, .. });
    daemon.records(PAIRS, 3 * TURN, is_up).await?;
    cost(daemon.id()?, servers).await
}

fn haproxy(directory: &Path, addresses: &[SocketAddr]) -> anyhow::Result<Child> {
    let mut text = format!(
        "global\n maxconn 100\ndefaults\n mode http\n option httpchk GET /\n timeout connect 1200ms\n timeout client 2s\n \
         timeout server 2s\n default-server inter 2s fall 3 rise 2\nfrontend unused\n bind {}\n",
        directory.join("haproxy.sock").display()
    );
    let pairs = addresses.iter().enumerate();
    text.extend(pairs.map(|(n, at)| format!("backend pair-{n}\n server one {at} check\n server two {at} check\n")));
    let path = directory.join("haproxy.cfg");
    std::fs::write(&path, text)?;
    let started =
        Command::new("haproxy").args(["-db", "-f"]).arg(path).stdout(Stdio::null()).kill_on_drop(true).spawn();
    started.context("no HAProxy: tests/lab/parts.sh get routes")
}

async fn cost(process: u32, servers: &Servers) -> anyhow::Result<Cost> {
    tokio::time::sleep(SETTLE).await;
    let (used, answered) = (cpu_s(process)?, servers.answered().await?);
    tokio::time::sleep(TURN).await;
    let thousands = f64::from(servers.answered().await? - answered) / 1000.0;
    ensure!(thousands > 0.95 * TURN.as_secs_f64(), "only {thousands} thousand checks in {TURN:?}");
    Ok(Cost { cpu_s: (cpu_s(process)? - used) / thousands, mib: resident_mib(process)? })
}

/// User and system time of all its threads.
fn cpu_s(process: u32) -> anyhow::Result<f64> {
    let stat = std::fs::read_to_string(format!("/proc/{process}/stat"))?;
    let (_, fields) = stat.rsplit_once(") ").context("it has no name")?;
    Ok(fields.split(' ').skip(11).take(2).map(str::parse::<f64>).sum::<Result<f64, _>>()? / TICKS_A_SECOND)
}
