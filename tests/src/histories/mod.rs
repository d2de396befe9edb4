//! Random histories: the real daemon on the fake sites, in simulated time, judged from outside.
//!
//! Each history is played by a process of its own. Start reading at [`main`].

mod cleanup;
mod expectation;
mod follow;
mod history;
mod judge;
mod machine;
mod operator;
mod outage;
mod peer;
mod play;
pub mod scenario;
mod second_pair;
mod sites;
mod uploads;

use std::collections::BTreeMap;
use std::io::Write as _;
use std::path::{Path, PathBuf};
use std::process::{Command, ExitCode, Stdio};
use std::sync::Mutex;
use std::time::Instant;

use anyhow::{Context as _, ensure};
use clap::Parser;

use self::history::{History, all_acts};
use self::play::Played;

/// The commands that change nothing at the sites or in a running daemon, or only write files for its start. `uninstall` works
/// only without a daemon.
const NOT_PLAYED: [&str; 21] = [
    "uninstall",
    "run",
    "witness",
    "init",
    "capture",
    "check",
    "preflight",
    "notify",
    "schema",
    "test",
    "replay",
    "completions",
    "man",
    "status",
    "why",
    "points",
    "history",
    "support-bundle",
    "report",
    "journal",
    "help",
];

/// How the summary counts the histories that break the rule which they name.
const EXPECTED: &str = "known to fail";

/// Plays random histories, and shrinks those that fail.
#[derive(Parser)]
#[command(name = "histories", bin_name = "rehearse histories")]
struct Arguments {
    /// Files with histories, which are played before the seeds.
    files: Vec<PathBuf>,
    /// The first seed.
    #[arg(long, default_value_t = 0)]
    seed: u64,
    /// How many seeds are played.
    #[arg(long, default_value_t = 0)]
    count: u64,
    /// Makes short histories: the seeds go through each act in each step of each kind of run.
    #[arg(long)]
    each_step: bool,
    /// How many histories are played at once. By default, one for each core.
    #[arg(long)]
    jobs: Option<usize>,
    /// Plays only the first history, and prints its acts and the journal.
    #[arg(long)]
    show: bool,
    /// Prints the histories, and plays none.
    #[arg(long)]
    list: bool,
    /// Leaves failing histories as they are.
    #[arg(long)]
    no_shrink: bool,
    /// Writes each failing history with its journal into this directory, since it may not fail again.
    #[arg(long, value_name = "DIRECTORY")]
    journals: Option<PathBuf>,
    /// Plays the history on the standard input, and prints its journal, and then the result as JSON.
    #[arg(long, hide = true)]
    worker: bool,
    /// Where the worker leaves the settings and the state.
    #[arg(long, hide = true, requires = "worker")]
    directory: Option<PathBuf>,
}

/// Runs `rehearse histories`. `words` begins with `histories`.
///
/// # Errors
/// If a history cannot be read, or a process cannot be started.
pub fn main(words: &[String]) -> anyhow::Result<ExitCode> {
    let arguments = Arguments::parse_from(words);
    if arguments.worker {
        let played = play_here(&std::io::read_to_string(std::io::stdin())?.parse()?, arguments.directory.as_deref())?;
        println!("{}", serde_json::json!(played));
        return Ok(ExitCode::SUCCESS);
    }
    check_that_every_command_is_played()?;
    let mut histories = Vec::new();
    for file in &arguments.files {
        let name = file.display().to_string();
        histories.push((
            name.clone(),
            std::fs::read_to_string(file).map_err(Into::into).and_then(|text| text.parse()).context(name)?,
        ));
    }
    let seeds = arguments.seed..arguments.seed + arguments.count.max(arguments.show.into());
    histories.extend(seeds.map(|seed| match arguments.each_step {
        true => (format!("case {seed}"), History::of_case(seed)),
        false => (format!("seed {seed}"), History::of_seed(seed)),
    }));
    let (_, first) = histories.first().context("name files, or give --count")?;
    if arguments.list {
        histories.iter().for_each(|(name, history)| println!("# {name}\n{history}"));
        return Ok(ExitCode::SUCCESS);
    }
    if arguments.show {
        println!("{first}");
        let fault = play_here(first, None)?.fault;
        println!("{}", fault.as_deref().unwrap_or("passed"));
        return Ok(ExitCode::from(u8::from(fault.is_some())));
    }
    Ok(ExitCode::from(u8::from(search(histories, &arguments)? > 0)))
}

fn check_that_every_command_is_played() -> anyhow::Result<()> {
    let acts = all_acts();
    for command in understudy_agent::command().get_subcommands() {
        let name = command.get_name();
        let is_played = acts.iter().any(|act| act.split(' ').take(2).eq(["understudy", name]));
        ensure!(is_played || NOT_PLAYED.contains(&name), "no history plays `understudy {name}`: add it to history.rs");
    }
    Ok(())
}

/// Plays all `histories`, prints each failure and what was played, and returns how many have failed.
fn search(histories: Vec<(String, History)>, arguments: &Arguments) -> anyhow::Result<usize> {
    let (began, count) = (Instant::now(), histories.len());
    let (left, results) = (Mutex::new(histories.into_iter()), Mutex::new(Vec::new()));
    let next = || left.lock().expect("no panic while held").next();
    let work = || -> anyhow::Result<()> {
        while let Some((name, history)) = next() {
            let (mut played, journal) = play_apart(&history, None)?;
            if let Some(rule) = &history.breaks {
                played.fault = unexpected(rule, played.fault.take());
                if played.fault.is_none() {
                    println!("# {name} fails as expected: {rule}");
                    played.counts.insert(EXPECTED.into(), 1);
                }
            }
            if let Some(fault) = played.fault.clone() {
                if let Some(directory) = &arguments.journals {
                    std::fs::create_dir_all(directory)?;
                    let file = directory.join(name.replace([' ', '/'], "-") + ".log");
                    std::fs::write(file, format!("{history}\n{journal}\n{fault}\n"))?;
                }
                // Expectations hold only for all of its lines.
                let stays = arguments.no_shrink || !history.expectations.is_empty() || history.breaks.is_some();
                let (history, fault) = if stays { (history, fault) } else { shrink(history, fault)? };
                println!("# {name}: {fault}\n{history}");
            }
            let mut results = results.lock().expect("no panic while held");
            results.push((name, played));
            if results.len() % (count / 20).max(10) == 0 {
                eprintln!("played {} of {count} in {} s", results.len(), began.elapsed().as_secs());
            }
        }
        Ok(())
    };
    let jobs = arguments.jobs.unwrap_or(std::thread::available_parallelism()?.get());
    std::thread::scope(|scope| {
        let workers: Vec<_> = (0..jobs).map(|_| scope.spawn(work)).collect();
        workers.into_iter().try_for_each(|worker| worker.join().expect("a worker does not panic"))
    })?;
    let (names, results): (Vec<_>, Vec<_>) = results.into_inner()?.into_iter().unzip();
    let mut counts: BTreeMap<&str, u64> = all_acts().into_iter().map(|act| (act, 0)).collect();
    counts.remove(history::LOST_FOR_GOOD);
    results.iter().flat_map(|played| &played.counts).for_each(|(what, n)| *counts.entry(what).or_default() += n);
    let expected = counts.remove(EXPECTED).unwrap_or_default();
    counts.iter().for_each(|(what, n)| println!("{n:7} {what}"));
    // Once more, because a log may be cut to its end.
    let faults: Vec<_> =
        names.iter().zip(&results).filter_map(|(name, played)| Some((name, played.fault.as_ref()?))).collect();
    faults.iter().for_each(|(name, fault)| println!("failed: {name}: {fault}"));
    let failed = faults.len();
    let minutes = results.iter().map(|played| played.simulated_s).sum::<u64>() / 60;
    let seconds = began.elapsed().as_secs();
    println!("{count} histories of {minutes} simulated minutes in {seconds} s: {expected} {EXPECTED}, {failed} failed");
    Ok(failed)
}

/// What is wrong with the result of a history that is known to break `rule`.
fn unexpected(rule: &str, fault: Option<String>) -> Option<String> {
    match fault {
        Some(fault) if fault.starts_with(rule) => None,
        Some(fault) => Some(format!("another rule: `{rule}` was expected, and not {fault}")),
        None => Some(format!("passes: `{rule}` was expected. Remove that line, and move the file to kept/")),
    }
}

/// Removes lines and options for as long as the same rule is broken.
fn shrink(mut history: History, mut fault: String) -> anyhow::Result<(History, String)> {
    let rule = |fault: &str| fault.split(':').next().unwrap_or_default().to_owned();
    let mut needed = 0;
    loop {
        let Some(smaller) = history.smaller().nth(needed) else { return Ok((history, fault)) };
        match play_apart(&smaller, None)?.0.fault.filter(|other| rule(other) == rule(&fault)) {
            Some(same) => (history, fault) = (smaller, same),
            None => needed += 1,
        }
    }
}

/// Returns the result and the journal.
fn play_apart(history: &History, directory: Option<&Path>) -> anyhow::Result<(Played, String)> {
    let mut command = Command::new(std::env::current_exe()?);
    command.args(["histories", "--worker"]);
    if let Some(directory) = directory {
        command.arg("--directory").arg(directory);
    }
    let mut child = command.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::piped()).spawn()?;
    child.stdin.take().context("no pipe")?.write_all(history.to_string().as_bytes())?;
    let output = child.wait_with_output()?;
    let errors = String::from_utf8_lossy(&output.stderr);
    let printed = String::from_utf8_lossy(&output.stdout);
    let (journal, result) = printed.trim_end().rsplit_once('\n').unwrap_or(("", &printed));
    // A panic in a task does not end the process.
    let played = serde_json::from_str(result).ok().filter(|_| !errors.contains("panicked"));
    let crashed =
        || Played { fault: Some(format!("crash: {}", errors.trim().replace('\n', " "))), ..Played::default() };
    Ok((played.unwrap_or_else(crashed), journal.to_owned()))
}

fn play_here(history: &History, directory: Option<&Path>) -> anyhow::Result<Played> {
    if let Some(directory) = directory {
        return Ok(play::play(history, directory));
    }
    let directory = crate::directory::temporary()?;
    Ok(play::play(history, directory.path()))
}
