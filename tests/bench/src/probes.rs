//! Compares the cost and lateness of the probes with a bare loop: 1,000 HTTP targets each second, on new connections.
//!
//! Both make the same requests at the same offsets within the second, with one task per target. They take turns in one
//! process.

use std::net::SocketAddr;
use std::ops::ControlFlow;
use std::sync::Arc;
use std::time::Duration;

use anyhow::{Context as _, ensure};
use rustix::time::{ClockId, clock_gettime};
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::TcpStream;
use tokio::task::JoinSet;
use tokio::time::{Instant, MissedTickBehavior, interval_at};
use understudy_config::{Config, Loaded, ProbeKind};
use understudy_core::{Reading, Site};
use understudy_probes::{BootClock, Clock as _, Grid, Probe, Shared, watch};

use super::daemon::{Settings, Target};
use super::serve::Servers;
use super::{Row, quantile};

const TARGETS: usize = 1000;
const PERIOD: Duration = Duration::from_secs(1);
/// Seconds per turn, and turns per side. Turns are short and many, because the cost of a probe varies with the
/// machine's state.
const ROUNDS: usize = 4;
const TURNS: usize = 11;
/// Only a guard against getting worse.
const CPU_LIMIT: f64 = 1.7;
const LATE_LIMIT: f64 = 2.0;

/// The totals of all turns of one side.
#[derive(Default)]
struct Turns {
    /// CPU seconds of each turn.
    cpu_s: Vec<f64>,
    late_ms: Vec<f64>,
    without_answer: usize,
}

/// CPU seconds compared with the bare loop, and lateness against the schedule.
pub async fn rows() -> anyhow::Result<Vec<Row>> {
    let servers = Servers::start("127.0.0.1", TARGETS).await?;
    let probes = probes(&servers.addresses).await?;
    let (mut ours, mut bare) = (Turns::default(), Turns::default());
    for _ in 0..TURNS {
        bare.add(bare_turn(&servers.addresses)).await?;
        ours.add(our_turn(&probes)).await?;
    }
    let mut ratios: Vec<f64> = ours.cpu_s.iter().zip(&bare.cpu_s).map(|(ours_s, bare_s)| ours_s / bare_s).collect();
    ratios.sort_by(f64::total_cmp);
    let [least, median, most] = [0.0, 0.5, 1.0].map(|share| quantile(&ratios, share));
    let cpu = format!(
        "median of {TURNS} pairs of turns, from {least:.2} to {most:.2}; {} requests each: probes {:.2} s of CPU, bare TcpStream loop {:.2} s",
        TURNS * ROUNDS * TARGETS,
        ours.cpu_s.iter().sum::<f64>(),
        bare.cpu_s.iter().sum::<f64>(),
    );
    let [p50, p99, worst] = ours.late();
    let [bare_p50, bare_p99, bare_worst] = bare.late();
    let late = format!(
        "p50 {p50:.2} ms, p99 {p99:.2} ms, worst {worst:.1} ms; the bare loop: p50 {bare_p50:.2} ms, p99 {bare_p99:.2} ms, worst {bare_worst:.1} ms"
    );
    // A probe that timed out costs less than an answered one, which would distort the ratio.
    let without_answer = f64::from(u32::try_from(ours.without_answer + bare.without_answer).unwrap_or(u32::MAX));
    let lost = format!("{} of ours, {} of the bare loop's", ours.without_answer, bare.without_answer);
    Ok(vec![
        Row::at_most("1,000 HTTP targets each second, probes without an answer", without_answer, 0.0, "probes", lost),
        Row::at_most("1,000 HTTP targets each second, CPU", median, CPU_LIMIT, "× bare loop", cpu),
        Row::at_most("1,000 HTTP targets each second, lateness p99", p99 / bare_p99, LATE_LIMIT, "× bare loop", late),
    ])
}

impl Turns {
    async fn add(&mut self, mut tasks: JoinSet<(Vec<f64>, usize)>) -> anyhow::Result<()> {
        let before = cpu();
        while let Some(done) = tasks.join_next().await {
            let (late_ms, without_answer) = done?;
            self.late_ms.extend(late_ms);
            self.without_answer += without_answer;
        }
        self.cpu_s.push((cpu() - before).as_secs_f64());
        Ok(())
    }

    fn late(&mut self) -> [f64; 3] {
        self.late_ms.sort_by(f64::total_cmp);
        [0.5, 0.99, 1.0].map(|share| quantile(&self.late_ms, share))
    }
}

/// User and system time of all our threads.
fn cpu() -> Duration {
    let time = clock_gettime(ClockId::ProcessCPUTime);
    Duration::new(time.tv_sec.unsigned_abs(), u32::try_from(time.tv_nsec).unwrap_or(0))
}

/// A probe for each address, as the agent makes it.
async fn probes(addresses: &[SocketAddr]) -> anyhow::Result<Vec<Arc<Probe>>> {
    let first = *addresses.first().context("no servers")?;
    let settings = Settings {
        state: "/nonexistent".into(),
        neutral: first,
        pairs: vec![vec![Target::each_second(first, "service")]],
    };
    let Loaded { config, .. } = Config::from_text("bench.yaml", &settings.text(), [])?;
    let (mut shared, mut probes) = (Shared::new(), Vec::new());
    for address in addresses {
        let mut probe = config.pairs[0].probes[0].clone();
        let ProbeKind::Http(http) = &mut probe.kind else { anyhow::bail!("not an HTTP probe") };
        http.url = format!("http://{address}/").parse()?;
        probes.push(Arc::new(Probe::of_pair(&probe, &config.pairs[0], Site::Remote, &config, &mut shared).await?));
    }
    ensure!(probes.iter().all(|probe| probe.period() == PERIOD), "the probes have another period");
    Ok(probes)
}

fn our_turn(probes: &[Arc<Probe>]) -> JoinSet<(Vec<f64>, usize)> {
    let tasks = probes.iter().cloned().enumerate().map(|(n, probe)| async move {
        let (mut late_ms, mut without_answer) = (Vec::with_capacity(ROUNDS), 0);
        watch(&*probe, Grid::scattered(PERIOD, n), &BootClock, |round| {
            late_ms.push(round.lateness.as_secs_f64() * 1e3);
            without_answer += usize::from(round.result.observation.reading != Reading::Up);
            if late_ms.len() < ROUNDS { ControlFlow::Continue(()) } else { ControlFlow::Break(()) }
        })
        .await;
        (late_ms, without_answer)
    });
    tasks.collect()
}

fn bare_turn(addresses: &[SocketAddr]) -> JoinSet<(Vec<f64>, usize)> {
    let tasks = addresses.iter().copied().enumerate().map(|(n, address)| async move {
        let request = format!(
            "GET / HTTP/1.1\r\nhost: {address}\r\nuser-agent: understudy/{}\r\nconnection: close\r\n\r\n",
            env!("CARGO_PKG_VERSION")
        );
        let now = BootClock.since_boot();
        let first = Grid::scattered(PERIOD, n).next(now) - now;
        let mut places = interval_at(Instant::now() + first, PERIOD);
        places.set_missed_tick_behavior(MissedTickBehavior::Skip);
        let (mut late_ms, mut without_answer) = (Vec::with_capacity(ROUNDS), 0);
        for _ in 0..ROUNDS {
            let due = places.tick().await;
            late_ms.push(due.elapsed().as_secs_f64() * 1e3);
            without_answer += usize::from(!matches!(bare_probe(address, request.as_bytes()).await, Ok(true)));
        }
        (late_ms, without_answer)
    });
    tasks.collect()
}

/// Whether the answer had status 200.
async fn bare_probe(address: SocketAddr, request: &[u8]) -> std::io::Result<bool> {
    let mut stream = TcpStream::connect(address).await?;
    stream.write_all(request).await?;
    let (mut answer, mut length) = ([0; 1024], 0);
    while !answer[..length].windows(4).any(|end| end == b"\r\n\r\n") {
        match stream.read(&mut answer[length..]).await? {
            0 => return Ok(false),
            more => length += more,
        }
    }
    Ok(answer.starts_with(b"HTTP/1.1 200"))
}
