//! The cost of `understudy report --period` for a year of one pair.
//!
//! In: a journal on disk with a mirror snapshot every minute, and a failover at the end. Out: CPU time and peak memory of the command,
//! which writes both HTML files and the JSON. Start reading at [`rows`].

use std::path::Path;
use std::process::Stdio;
use std::time::{Duration, Instant};

use anyhow::{Context as _, ensure};
use serde_json::Value;
use understudy_agent::journal::read_some;
use understudy_core::{Now, Record};
use understudy_model::core_world::{World, policy};

use super::Row;
use super::daemon::program;
use super::report::{peak_mib, store};

const YEAR: &str = "2025";
const START_MS: i64 = 1_735_689_600_000;
const MINUTE_MS: u32 = 60_000;
/// Until an hour before the end of the year.
const MINUTES: u32 = 365 * 24 * 60 - 60;
/// The report reads each record once.
const CPU_LIMIT: f64 = 2.0;
/// Enough for the days of a year, the three files, and one record at a time.
const PEAK_LIMIT_MIB: f64 = 10.0;

/// Time and memory.
pub fn rows() -> anyhow::Result<Vec<Row>> {
    let directory = tempfile::tempdir()?;
    let (state, settings) = (directory.path().join("state"), directory.path().join("understudy.yaml"));
    std::fs::create_dir(&state)?;
    write(&state)?;
    std::fs::write(
        &settings,
        format!("state: {{ file: '{}' }}\npairs: [{{ url: 'http://127.0.0.1:9/' }}]\n", state.display()),
    )?;
    let bytes: u64 = std::fs::read_dir(&state)?.filter_map(|file| Some(file.ok()?.metadata().ok()?.len())).sum();

    let before = cpu_s_of_children()?;
    let mut command = program()?;
    command.args(["report", "--period", YEAR, "--config"]).arg(settings).current_dir(&directory).stdout(Stdio::null());
    let mut process = command.spawn()?;
    let peak = peak_mib(&mut process)?;
    ensure!(process.wait()?.success(), "`understudy report --period` failed");
    let cpu = Duration::from_secs_f64(cpu_s_of_children()? - before);
    let began = Instant::now();
    read_some(&state, |_| false)?;
    let reading = began.elapsed();

    let report: Value =
        serde_json::from_slice(&std::fs::read(directory.path().join(format!("understudy-{YEAR}.json")))?)?;
    let pair = &report["pairs"][0];
    let protected_minutes = pair["time_ms"]["protected"].as_u64().unwrap_or(0) / u64::from(MINUTE_MS);
    ensure!(protected_minutes.abs_diff(MINUTES.into()) < 60, "the year does not add up: {}", pair["time_ms"]);
    ensure!(pair["runs"][0].is_object(), "the report lacks the failover");
    let note =
        format!("{} records, {} MB: a mirror snapshot every minute", report["journal"][1]["seq"], bytes / 1_000_000);
    Ok(vec![
        Row::against("report of a year, CPU", cpu, (reading, "× reading the journal"), CPU_LIMIT).with_note(&note),
        Row::at_most(
            "report of a year, peak memory",
            peak,
            PEAK_LIMIT_MIB,
            "MiB",
            "the most of RssAnon, every 5 ms".into(),
        ),
    ])
}

/// `cutime` and `cstime` of proc(5), which count hundredths of a second.
fn cpu_s_of_children() -> anyhow::Result<f64> {
    let stat = std::fs::read_to_string("/proc/self/stat")?;
    let after_name = stat.rsplit_once(") ").context("/proc/self/stat names no program")?.1;
    let ticks: Result<f64, _> = after_name.split(' ').skip(13).take(2).map(str::parse::<f64>).sum();
    Ok(ticks? / 100.0)
}

fn write(directory: &Path) -> anyhow::Result<()> {
    let rules = policy().pairs.into_iter().next().context("the policy has no pair")?;
    let snapshots = (1..MINUTES).map(|minute| {
        let at = at(minute, 0);
        let (pair, image) = (rules.name.clone(), rules.images[0].clone());
        (at, Record::SourceTime { pair, image, snapshot: u64::from(minute) + 100, time_ms: at.wall_ms - 5000 })
    });
    let (start, mut end) = (World::healthy(policy()), World::failing_over(policy()));
    end.play_until(None);
    store(directory, &rules.name, moved(&start, 0).chain(snapshots).chain(moved(&end, MINUTES)))
}

fn at(minute: u32, ms: u64) -> Now {
    let boot_ms = u64::from(minute) * u64::from(MINUTE_MS) + ms;
    Now { boot_ms, wall_ms: START_MS.saturating_add_unsigned(boot_ms), boot_id: 1 }
}

/// The journal of `world`, as if it began at `minute` of the year.
fn moved(world: &World, minute: u32) -> impl Iterator<Item = (Now, Record)> {
    let began_ms = world.journal[0].0.boot_ms;
    world.journal.iter().cloned().map(move |(then, mut record)| {
        let now = at(minute, then.boot_ms - began_ms);
        match &mut record {
            Record::RunStarted { run, .. } => run.started = now,
            Record::SourceTime { time_ms, .. } => *time_ms = now.wall_ms,
            _ => {}
        }
        (now, record)
    })
}
