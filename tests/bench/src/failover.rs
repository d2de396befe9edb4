//! The daemon's own time from approval to report, with fakes that answer at once.

use std::path::Path;
use std::time::{Duration, Instant};

use anyhow::{Context as _, ensure};
use understudy_agent::journal::Entry;
use understudy_core::{Record, RequestKind};
use understudy_fakes::site::Plan;
use understudy_fakes::{ceph, kube, nexus};
use understudy_tests::rehearse::console::Console;
use understudy_tests::rehearse::driver::Rehearsal;
use understudy_tests::rehearse::table::Table;
use understudy_tests::rehearse::testbed::TestbedOptions;

use super::Row;
use super::daemon::resident_mib;

const RUNS: usize = 3;
const STATUS_CALLS: u32 = 10;
/// Most of a failover between fakes is starting programs and flushing the journal.
const LIMIT: f64 = 50.0;
/// It only guards against getting worse.
const RESIDENT_MIB: f64 = 55.0;
const TIMEOUT: Duration = Duration::from_secs(30);

/// The slowest of three runs, nothing subtracted.
pub async fn rows() -> anyhow::Result<Vec<Row>> {
    let mut runs = Vec::new();
    for _ in 0..RUNS {
        runs.push(one(tempfile::tempdir()?.path()).await?);
    }
    let largest = runs.iter().map(|run| run.resident).fold(0.0, f64::max);
    let Measured { took, status, steps, .. } = runs.into_iter().max_by_key(|run| run.took).context("no run")?;
    let note = format!("slowest of {RUNS}; wall time by the journal; of it: {steps}");
    let whole = format!(
        "VmRSS once the active site was Up, largest of {RUNS}: Kubernetes, Ceph, Nexus and plain probes, `confirm`"
    );
    Ok(vec![
        Row::against("approval to report, fakes answer at once", took, (status, "× `understudy status`"), LIMIT)
            .with_note(&note),
        Row::at_most("resident memory, 1 pair with all that a failover needs", largest, RESIDENT_MIB, "MiB", whole),
    ])
}

struct Measured {
    /// From the approval to the end of the run.
    took: Duration,
    /// The mean time of the command `status`.
    status: Duration,
    steps: String,
    /// Resident memory of the daemon before the outage, in MiB.
    resident: f64,
}

async fn one(directory: &Path) -> anyhow::Result<Measured> {
    let mut rehearsal = Rehearsal::begin(directory, &at_once(), Console::new(true)).await?;
    let resident = resident_mib(rehearsal.daemon_pid().context("the daemon has ended")?)?;
    let began = Instant::now();
    for _ in 0..STATUS_CALLS {
        rehearsal.run_cli(&["status"]).await?;
    }
    let status = began.elapsed() / STATUS_CALLS;
    rehearsal.kill_a().await;
    let request = rehearsal.approval_request(RequestKind::Failover, TIMEOUT).await?;
    rehearsal
        .run_cli(&["approve", request.id.as_str(), "--accept-unfenced", "a benchmark has no power to cut"])
        .await?;
    ensure!(rehearsal.run_ends(TIMEOUT).await?, "the run did not succeed: {}", rehearsal.log_tail());
    let at = |wanted: fn(&Record) -> bool| {
        let entry = rehearsal.journal.entries().iter().find(|entry: &&Entry| wanted(&entry.record));
        entry.map(|entry| entry.at.boot_ms).context("a record is missing")
    };
    let answered = at(|record| matches!(record, Record::Answered { .. }))?;
    let ended = at(|record| matches!(record, Record::RunEnded { .. }))?;
    let took = Duration::from_millis(ended - answered);
    Ok(Measured { took, status, steps: steps(&rehearsal.table()), resident })
}

/// Fakes that answer without delay.
fn at_once() -> TestbedOptions {
    let zero = Duration::ZERO;
    let plan = Plan {
        ceph: ceph::Timing::immediate(),
        nexus: nexus::Timing { start: zero, stopping: zero, ..nexus::Timing::default() },
        kube: kube::Timing { operator: Duration::from_millis(1), ..kube::Timing::default() },
        ..TestbedOptions::default().plan
    };
    TestbedOptions { plan, refused_for: "0s", ..TestbedOptions::default() }
}

/// The steps that took longest.
fn steps(table: &Table) -> String {
    let mut steps = table.steps_ms.clone();
    steps.sort_by_key(|(_, ms)| -ms);
    let steps: Vec<String> = steps.iter().take(6).map(|(step, ms)| format!("{step} {ms} ms")).collect();
    steps.join(", ")
}
