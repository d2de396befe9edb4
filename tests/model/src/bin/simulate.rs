//! Simulates failovers by the thousand: the real core in a simulated world, with faults from a seed.
//!
//! `simulate --stories 100000` runs that many cases from a fresh seed, on all cores, and prints the coverage. A failing
//! case is shrunk and printed. `simulate --seed N` prints one case. Exit code 1: there was a violation, or something
//! was never exercised.

use std::path::PathBuf;
use std::process::ExitCode;
use std::time::{Duration, SystemTime, UNIX_EPOCH};

use clap::Parser;
use understudy_model::sim::Violation;
use understudy_model::sim::case::Case;
use understudy_model::sim::run::{Batch, Results, run, run_cases, run_or_panic};
use understudy_model::sim::shrink::shrink;

#[derive(Parser)]
#[command(name = "simulate", about = "Runs failovers in a simulated world")]
struct Args {
    /// How many cases to run
    #[arg(long)]
    stories: Option<u64>,
    /// The first seed; without --stories or --seconds, the one case to print
    #[arg(long)]
    seed: Option<u64>,
    /// Run for this many seconds
    #[arg(long)]
    seconds: Option<u64>,
    /// The number of threads; default all cores
    #[arg(long)]
    jobs: Option<usize>,
    /// A file that stores the progress; if it exists, the run resumes from it
    #[arg(long)]
    resume: Option<PathBuf>,
    /// A file of seeds to run first, one per line; `#` starts a comment
    #[arg(long)]
    also: Option<PathBuf>,
    /// Generate cases without the newer faults (clock drift, storage hooks); `--also` always runs its seeds both ways
    #[arg(long)]
    narrow: bool,
    /// Do not shrink a failing case
    #[arg(long)]
    whole: bool,
}

fn main() -> anyhow::Result<ExitCode> {
    let args = Args::parse();
    let draw: fn(u64) -> Case = if args.narrow { Case::narrow } else { Case::of };
    if let (Some(seed), None, None) = (args.seed, args.stories, args.seconds) {
        return Ok(print_trace(draw(seed), args.whole));
    }
    let mut kept = Vec::new();
    if let Some(path) = &args.also {
        let seeds = seeds_of(&std::fs::read_to_string(path)?)?;
        for draw in [Case::narrow, Case::of] {
            let (_, bad) = run_cases(seeds.iter().copied(), draw);
            kept.extend(bad.into_iter().map(|(seed, violation)| (draw(seed), violation)));
        }
        println!("{} kept seeds played as they were drawn then and now, {} failed", seeds.len(), kept.len());
    }
    let seed = args.seed.unwrap_or_else(fresh);
    let before = match &args.resume {
        Some(path) => Results::load(path, seed)?,
        None => Results::none(seed)?,
    };
    let jobs = args.jobs.unwrap_or_else(|| std::thread::available_parallelism().map_or(1, usize::from));
    let batch = Batch {
        seed: before.seed,
        cases: args.stories.unwrap_or(u64::MAX - before.seed),
        within: args.seconds.map(Duration::from_secs),
        jobs,
        draw,
    };
    let earlier = before.next - before.seed;
    let results = run(batch, before, args.resume.as_deref())?;
    println!("seeds {} to {}, {:.0} s", results.seed, results.next - 1, results.seconds);
    println!("{}", results.stats);
    let found = results.failed.iter().map(|(seed, violation)| (draw(*seed), violation.clone()));
    let failed: Vec<_> = kept.into_iter().chain(found).collect();
    let idle = results.stats.idle();
    for what in &idle {
        println!("NEVER EXERCISED: {what}");
    }
    println!(
        "{} stories now, {} in all, {} violated",
        results.next - results.seed - earlier,
        results.stats.cases,
        failed.len()
    );
    for (case, violation) in failed.iter().take(8) {
        println!("\nseed {}: {}: {}", case.seed, violation.invariant, violation.what);
    }
    if let Some((case, _)) = failed.first() {
        // The search has failed even if this case passes when it is played again.
        let _ = print_trace(case.clone(), args.whole);
    }
    Ok(if failed.is_empty() && idle.is_empty() { ExitCode::SUCCESS } else { ExitCode::FAILURE })
}

/// Prints the trace of one case. A failing case is shrunk first.
fn print_trace(mut case: Case, unshrunk: bool) -> ExitCode {
    let seed = case.seed;
    let mut result = run_or_panic(&case, true);
    if let Some(violation) = result.violation.clone().filter(|_| !unshrunk) {
        case = shrink(&case, &violation);
        result = run_or_panic(&case, true);
    }
    println!("\nThe story of seed {seed}");
    let rules = &case.policy.pairs[0];
    println!(
        "  mode {}, {}, witnesses {:?}",
        rules.mode,
        if case.by_hooks() { "storage by hooks".to_owned() } else { format!("{} images", rules.images.len()) },
        rules.witnesses.iter().map(|w| w.kind).collect::<Vec<_>>()
    );
    println!("  {:?}", case.environment);
    case.faults.iter().for_each(|fault| println!("  {fault}"));
    result.trace.iter().for_each(|line| println!("{line}"));
    match result.violation {
        None => ExitCode::SUCCESS,
        Some(Violation { invariant, what, .. }) => {
            println!(
                "\n{invariant}: {what}\nagain: simulate --seed {seed}{}",
                if case.narrow { " --narrow" } else { "" }
            );
            ExitCode::FAILURE
        }
    }
}

fn seeds_of(text: &str) -> anyhow::Result<Vec<u64>> {
    let lines = text.lines().map(|line| line.split('#').next().unwrap_or_default().trim());
    lines.filter(|line| !line.is_empty()).map(|line| line.parse().map_err(anyhow::Error::from)).collect()
}

/// Another seed each time.
fn fresh() -> u64 {
    SystemTime::now().duration_since(UNIX_EPOCH).map_or(1, |since| since.as_secs()) << 24
}
