//! Runs many cases on all cores, and can resume.
//!
//! In: the first seed, the number of cases and of threads. Out: the total [`Stats`] and the failed seeds. Threads take
//! blocks of seeds, and each finished block is added to the statistics. If a file is given, the statistics and the next
//! seed are saved in it, so that a stopped run can resume.

use std::hash::{DefaultHasher, Hasher};
use std::path::Path;
use std::sync::Mutex;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::time::{Duration, Instant};

use anyhow::{Context as _, ensure};
use serde::{Deserialize, Serialize};

use super::case::Case;
use super::stats::Stats;
use super::{CaseResult, Violation, run_case};

/// Seeds that a thread takes at once.
const BLOCK: u64 = 256;
/// No more failures are kept than this; then the run stops.
const FAILURES: usize = 8;

/// What is to be run.
#[derive(Debug, Clone, Copy)]
pub struct Batch {
    /// The first seed.
    pub seed: u64,
    /// How many cases.
    pub cases: u64,
    /// No new block after this time.
    pub within: Option<Duration>,
    /// On how many threads.
    pub jobs: usize,
    /// What a seed draws: [`Case::of`], or [`Case::narrow`].
    pub draw: fn(u64) -> Case,
}

/// The results of a run; also the content of the resume file.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
pub struct Results {
    /// The build that ran them; see [`this_build`].
    pub build: u64,
    /// The first seed.
    pub seed: u64,
    /// Every seed below this one is done.
    pub next: u64,
    /// Seconds of all runs so far.
    pub seconds: f64,
    /// The counts.
    pub stats: Stats,
    /// Seeds that failed.
    pub failed: Vec<(u64, Violation)>,
}

impl Results {
    /// Empty results.
    ///
    /// # Errors
    /// As [`this_build`].
    pub fn none(seed: u64) -> anyhow::Result<Self> {
        Ok(Self { build: this_build()?, seed, next: seed, stats: Stats::new(), ..Self::default() })
    }

    /// Loads the results from a file, or returns empty ones.
    ///
    /// # Errors
    /// If the file cannot be read, or another build wrote it: results of different builds must not be mixed.
    pub fn load(path: &Path, seed: u64) -> anyhow::Result<Self> {
        let none = Self::none(seed)?;
        let bytes = match std::fs::read(path) {
            Ok(bytes) => bytes,
            Err(error) if error.kind() == std::io::ErrorKind::NotFound => return Ok(none),
            Err(error) => return Err(error).with_context(|| format!("failed to read {}", path.display())),
        };
        let found: Self =
            serde_json::from_slice(&bytes).with_context(|| format!("failed to read {}", path.display()))?;
        ensure!(
            found.build == none.build,
            "{}: another build of this program has begun this run; remove the file to begin anew",
            path.display()
        );
        Ok(found)
    }

    fn save(&self, path: &Path) -> anyhow::Result<()> {
        let unnamed = path.with_extension("new");
        std::fs::write(&unnamed, serde_json::to_vec_pretty(self)?)
            .and_then(|()| std::fs::rename(&unnamed, path))
            .with_context(|| format!("failed to write {}", path.display()))
    }
}

/// A number that identifies this build of the program.
///
/// # Errors
/// If the program's own file cannot be read.
pub fn this_build() -> anyhow::Result<u64> {
    let mut hasher = DefaultHasher::new();
    let program = std::env::current_exe().and_then(std::fs::read).context("failed to read this program's own file")?;
    hasher.write(&program);
    Ok(hasher.finish())
}

/// Runs the cases of the batch that are not done yet.
///
/// # Errors
/// If the file cannot be written.
pub fn run(batch: Batch, before: Results, file: Option<&Path>) -> anyhow::Result<Results> {
    let began = Instant::now();
    let (next, stop) = (AtomicU64::new(before.next), AtomicBool::new(false));
    let end = batch.seed + batch.cases;
    let earlier = before.seconds;
    let done = Mutex::new(Done { results: before, over: vec![] });
    let worked = std::thread::scope(|scope| {
        let threads: Vec<_> = (0..batch.jobs.max(1))
            .map(|_| {
                scope.spawn(|| -> anyhow::Result<()> {
                    while !stop.load(Ordering::Relaxed) && batch.within.is_none_or(|within| began.elapsed() < within) {
                        let first = next.fetch_add(BLOCK, Ordering::Relaxed);
                        if first >= end {
                            break;
                        }
                        let block = first..(first + BLOCK).min(end);
                        let (stats, failed) = run_cases(block.clone(), batch.draw);
                        let mut done = done.lock().expect("no thread panics with the lock in its hands");
                        done.take(block, &stats, failed);
                        done.results.seconds = earlier + began.elapsed().as_secs_f64();
                        if done.results.failed.len() >= FAILURES {
                            stop.store(true, Ordering::Relaxed);
                        }
                        if let Some(file) = file {
                            done.results.save(file)?;
                        }
                    }
                    Ok(())
                })
            })
            .collect();
        threads.into_iter().try_for_each(|thread| thread.join().expect("a story does not panic"))
    });
    worked?;
    Ok(done.into_inner().expect("no thread panics with the lock in its hands").results)
}

/// Finished seeds and their results.
type Block = (std::ops::Range<u64>, Stats, Vec<(u64, Violation)>);

struct Done {
    results: Results,
    /// Blocks that finished before an earlier one. They are counted once the gap is closed.
    over: Vec<Block>,
}

impl Done {
    fn take(&mut self, block: std::ops::Range<u64>, stats: &Stats, failed: Vec<(u64, Violation)>) {
        self.over.push((block, stats.clone(), failed));
        while let Some(at) = self.over.iter().position(|(block, ..)| block.start == self.results.next) {
            let (block, stats, failed) = self.over.swap_remove(at);
            self.results.next = block.end;
            self.results.stats.add(&stats);
            self.results.failed.extend(failed);
        }
    }
}

/// Runs the case of every seed in `seeds`.
pub fn run_cases(seeds: impl IntoIterator<Item = u64>, draw: fn(u64) -> Case) -> (Stats, Vec<(u64, Violation)>) {
    let (mut stats, mut failed) = (Stats::new(), vec![]);
    for seed in seeds {
        let result = run_or_panic(&draw(seed), false);
        stats.add(&result.stats);
        failed.extend(result.violation.map(|violation| (seed, violation)));
    }
    (stats, failed)
}

/// Runs a case, with a trace if `tracing_on`. A panic of the core counts as a violation, without a trace.
#[must_use]
pub fn run_or_panic(case: &Case, tracing_on: bool) -> CaseResult {
    std::panic::catch_unwind(|| run_case(case, tracing_on)).unwrap_or_else(|why| {
        let what = why.downcast_ref::<String>().cloned();
        let what = what.or_else(|| why.downcast_ref::<&str>().map(|s| (*s).to_owned())).unwrap_or_default();
        let violation = Some(Violation { invariant: "panic".into(), at: 0, what });
        CaseResult { violation, stats: Stats::new(), trace: vec![] }
    })
}
