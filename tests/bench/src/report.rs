//! The cost of one report with a long journal: memory must stay constant, and only the time may grow.
//!
//! In: a journal on disk with one failover after many records of the same pair. Out: peak memory and CPU time for two
//! journal sizes, one ten times the other. Each report is made in its own process, as by `understudy report`, because
//! peak memory is measured per process. Start reading at [`rows`].

use std::collections::BTreeMap;
use std::path::Path;
use std::process::{Child, Command, Stdio};
use std::time::Duration;

use anyhow::{Context as _, ensure};
use serde::{Deserialize, Serialize};
use understudy_agent::journal::Journal;
use understudy_agent::report;
use understudy_core::{DurablePair, Now, PairName, Reading, Reason, Record};
use understudy_model::core_world::{World, policy};

use super::Row;
use super::daemon::kib;

/// The first argument of the process that makes a report.
pub const ROLE: &str = "account";

/// Records before the failover, at 1 × and at 10 ×.
const RECORDS: [u32; 2] = [100_000, 1_000_000];
/// A segment of the journal, as by default.
const SEGMENT_BYTES: u64 = 16 * 1024 * 1024;
/// Enough for the report and one record at a time.
const PEAK_LIMIT_MIB: f64 = 10.0;
/// Ten times the records, each read once, plus a margin for noise.
const TIME_LIMIT: f64 = 12.0;
/// How often the memory is sampled.
const POLL_INTERVAL: Duration = Duration::from_millis(5);

/// What a report cost its process.
struct Cost {
    peak_mib: f64,
    cpu_s: f64,
    moments: usize,
}

/// What the process reports about itself.
#[derive(Serialize, Deserialize)]
struct SelfReport {
    cpu_s: f64,
    moments: usize,
}

/// Memory at 1 × and at 10 ×, and how the time grows.
pub fn rows() -> anyhow::Result<Vec<Row>> {
    let [less, more] = [cost(RECORDS[0])?, cost(RECORDS[1])?];
    ensure!(less.moments == more.moments, "the accounts differ: {} and {} moments", less.moments, more.moments);
    let peak = |what, cost: &Cost| {
        let note = format!("the most of RssAnon, every 5 ms; an account of {} moments", cost.moments);
        Row::at_most(what, cost.peak_mib, PEAK_LIMIT_MIB, "MiB", note)
    };
    let note = format!("{:.2} s with {} records, {:.2} s with {}", more.cpu_s, RECORDS[1], less.cpu_s, RECORDS[0]);
    Ok(vec![
        peak("report behind 100,000 records, peak memory", &less),
        peak("report behind 1,000,000 records, peak memory", &more),
        Row::at_most("report behind 10 × the records, CPU", more.cpu_s / less.cpu_s, TIME_LIMIT, "×", note),
    ])
}

fn cost(records: u32) -> anyhow::Result<Cost> {
    let directory = tempfile::tempdir()?;
    write(directory.path(), records)?;
    let mut process =
        Command::new(std::env::current_exe()?).arg(ROLE).arg(directory.path()).stdout(Stdio::piped()).spawn()?;
    let peak_mib = peak_mib(&mut process)?;
    let output = process.wait_with_output()?;
    ensure!(output.status.success(), "the account of a run behind {records} records failed");
    let SelfReport { cpu_s, moments } = serde_json::from_slice(&output.stdout)?;
    Ok(Cost { peak_mib, cpu_s, moments })
}

/// Waits for the end of `process`, and returns the most memory that it had.
pub(super) fn peak_mib(process: &mut Child) -> anyhow::Result<f64> {
    let (status, mut peak_kib) = (format!("/proc/{}/status", process.id()), 0.0_f64);
    while process.try_wait()?.is_none() {
        // Anonymous memory only: the resident part of the binary depends on the build and the page cache.
        peak_kib =
            std::fs::read_to_string(&status).ok().and_then(|text| kib(&text, "RssAnon:")).unwrap_or(0.0).max(peak_kib);
        std::thread::sleep(POLL_INTERVAL);
    }
    Ok(peak_kib / 1024.0)
}

/// A journal in which a probe of the pair flaps `records` times before the failover begins.
fn write(directory: &Path, records: u32) -> anyhow::Result<()> {
    let mut world = World::failing_over(policy());
    world.play_until(None);
    let pair = world.journal.iter().find_map(|(_, record)| record.pair().cloned()).context("no pair did anything")?;
    store(directory, &pair, (0..records).map(|n| flap(&pair, n)).chain(world.journal.clone()))
}

/// Writes the records of one pair as a journal, in segments as the daemon does.
pub(super) fn store(
    directory: &Path,
    pair: &PairName,
    records: impl Iterator<Item = (Now, Record)>,
) -> anyhow::Result<()> {
    let (mut journal, _) = Journal::open(directory, SEGMENT_BYTES)?;
    let mut durable = DurablePair::default();
    for (at, record) in records {
        journal.append(at, std::slice::from_ref(&record), false)?;
        durable.apply(&record, at);
        if journal.is_full() {
            let pairs = BTreeMap::from([(pair.clone(), durable.clone())]);
            journal.rotate(at, &Record::Snapshot { pairs })?;
        }
    }
    Ok(())
}

fn flap(pair: &PairName, n: u32) -> (Now, Record) {
    let states = [Reading::Up, Reading::Down(Reason::Refused)];
    let [from, to] = if n.is_multiple_of(2) { states } else { [states[1], states[0]] };
    let at = Now { boot_ms: u64::from(n), wall_ms: i64::from(n), boot_id: 1 };
    (at, Record::Signal { pair: pair.clone(), probe: "web".into(), from, to })
}

/// Makes the report of the last run from the journal in `directory`, and prints what it cost.
///
/// # Errors
/// If there is none.
pub fn account(directory: &Path) -> anyhow::Result<()> {
    let report = report::read(directory, None)?.context("the journal knows no run")?;
    ensure!(!report.to_text().is_empty(), "the account is empty");
    let cpu = Duration::try_from(rustix::time::clock_gettime(rustix::time::ClockId::ProcessCPUTime))?;
    let reported = SelfReport { cpu_s: cpu.as_secs_f64(), moments: report.timeline.len() };
    println!("{}", serde_json::to_string(&reported)?);
    Ok(())
}
