//! Measures the latency of the web UI with many pairs and viewers, and whether viewers delay decisions.
//!
//! In: the real daemon in its own process, and viewers that poll as `agent/src/http/page/live.js` does. Out: how long
//! one more visitor waits, and the longest pause of the event loop. Start at [`rows`].

use std::time::{Duration, Instant};

use anyhow::ensure;
use tokio::task::{JoinSet, spawn_blocking};
use tokio::time::sleep;

use super::listeners::{Daemon, Endpoint};
use super::{Row, quantile};

const PAIRS: usize = 1000;
const VIEWERS: usize = 100;
/// Requests per page. `/live` gets ten times as many.
const ANSWERS: usize = 100;
/// By then every probe has run and every viewer has connected.
const SETTLE: Duration = Duration::from_secs(15);
/// The time between two requests, so that they hit every phase of the viewers' polling.
const APART: Duration = Duration::from_millis(37);

/// Against the overview without viewers.
const PAGE_LIMIT: f64 = 6.0;
/// The slowest of a thousand answers also waits for a turn of the loop over all pairs.
const PAUSE_LIMIT: f64 = 20.0;

/// The latency of both pages and the event loop's pause, with and without viewers.
pub async fn rows() -> anyhow::Result<Vec<Row>> {
    let daemon = Daemon::start(PAIRS).await?;
    let endpoint = daemon.remote()?;
    sleep(SETTLE).await;
    let alone = Waits::of(&endpoint).await?;
    let _viewers = open(&endpoint);
    sleep(SETTLE).await;
    let beside = Waits::of(&endpoint).await?;
    let time = |ms: f64| Duration::from_secs_f64(ms / 1e3);
    let row = |what, ms, bar| Row::against(what, time(ms), (time(alone.overview[1]), "× the overview alone"), bar);
    let page = |what, [median, most, slowest]: [f64; 3]| {
        row(what, most, PAGE_LIMIT)
            .with_note(&format!("p95 of {ANSWERS} over TLS; median {median:.0} ms, slowest {slowest:.0} ms"))
    };
    let note = format!("slowest of {} answers of `/live`; without viewers {:.0} ms", 10 * ANSWERS, alone.live[2]);
    Ok(vec![
        page("overview of 1,000 pairs beside 100 viewers", beside.overview),
        page("page of one of 1,000 pairs beside 100 viewers", beside.pair),
        row("event loop's longest pause beside 100 viewers", beside.live[2], PAUSE_LIMIT).with_note(&note),
    ])
}

/// How long answers take, in milliseconds: the median, the 95th percentile and the slowest.
struct Waits {
    overview: [f64; 3],
    pair: [f64; 3],
    live: [f64; 3],
}

impl Waits {
    /// Uses its own thread, so that the viewers' tasks do not delay the client.
    async fn of(endpoint: &Endpoint) -> anyhow::Result<Self> {
        let endpoint = endpoint.clone();
        let asking = spawn_blocking(move || {
            let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
            runtime.block_on(async {
                let overview = waits(&endpoint, "GET /", ANSWERS, APART).await?;
                let pair = waits(&endpoint, "GET /pairs/pair-7", ANSWERS, APART).await?;
                Ok(Self { overview, pair, live: waits(&endpoint, "GET /live", 10 * ANSWERS, Duration::ZERO).await? })
            })
        });
        asking.await?
    }
}

async fn waits(endpoint: &Endpoint, what: &str, count: usize, apart: Duration) -> anyhow::Result<[f64; 3]> {
    let mut took = Vec::new();
    for _ in 0..count {
        let asked = Instant::now();
        let answer = endpoint.ask(what, "look", "").await?;
        took.push(asked.elapsed().as_secs_f64() * 1e3);
        ensure!(answer.starts_with("HTTP/1.1 20"), "{answer:.200}");
        sleep(apart).await;
    }
    took.sort_by(f64::total_cmp);
    Ok([quantile(&took, 0.5), quantile(&took, 0.95), quantile(&took, 1.0)])
}

/// Half of the viewers have the overview open, the others one pair each. They stop when the result is dropped.
fn open(endpoint: &Endpoint) -> JoinSet<()> {
    let mut viewers = JoinSet::new();
    for n in 0..VIEWERS {
        let endpoint = endpoint.clone();
        let page = if n % 2 == 0 { "GET /".to_owned() } else { format!("GET /pairs/pair-{n}") };
        viewers.spawn(async move {
            sleep(Duration::from_millis(n as u64 * 100)).await;
            loop {
                // One that got no answer asks again, as a browser does.
                let size = endpoint.ask(&page, "look", "").await.map_or(0, |answer| answer.len() as u64);
                sleep(Duration::from_millis(3000 + size / 20)).await;
            }
        });
    }
    viewers
}
