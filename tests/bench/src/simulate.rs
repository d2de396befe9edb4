//! Simulated cases per second, on one thread.
//!
//! In: the first seeds, and the `simulate` program. Out: cases per second, including startup. Every case is complete:
//! world, core, journal, checker and data checks.

use std::process::Command;
use std::time::Instant;

use anyhow::Context as _;

use super::Row;

const LIMIT: f64 = 2_000.0;
const CASES: u32 = 20_000;
/// Names the program, which `tests/bench/run` builds.
const PROGRAM: &str = "SIMULATE";

/// Runs the cases.
///
/// # Errors
/// If the program is missing or a case has a violation: a run that stops early gives no valid figure.
pub fn rows() -> anyhow::Result<Vec<Row>> {
    let program = std::env::var_os(PROGRAM).with_context(|| format!("no {PROGRAM}: run it by tests/bench/run"))?;
    let stories = CASES.to_string();
    let began = Instant::now();
    let played = Command::new(program).args(["--seed", "1", "--jobs", "1", "--stories", &stories]).output()?;
    let took = began.elapsed().as_secs_f64();
    anyhow::ensure!(played.status.success(), "it failed: {}", String::from_utf8_lossy(&played.stdout));
    let note = format!("{stories} stories, one thread, built as for a long run");
    Ok(vec![Row::at_least("simulate, stories from a seed", f64::from(CASES) / took, LIMIT, "stories/s", note)])
}
