//! Searches every small world: `cargo run --release -p understudy-tests --bin small_worlds -- [--scope NAME] [--faults N]
//! [--depth N] [--patience N] [--states N] [--account]`. The first table that it prints is the one of `docs/proof.md`. Ends with 1
//! and the shortest story if one of them breaks an invariant; with 1 too if a search was cut off, or none judged an invariant.

use std::process::ExitCode;
use std::time::Instant;

use clap::Parser;
use understudy_tests::proof::{self, Account, Built, Source};
use understudy_tests::small::{Found, Scope, describe, search, table, unjudged};

#[derive(Parser)]
struct Arguments {
    /// Only the searches of this scope.
    #[arg(long)]
    scope: Option<String>,
    /// How many things may go wrong in one story; instead of what the first search of the scope has.
    #[arg(long, requires = "scope")]
    faults: Option<u32>,
    /// How many moves a story has at most; likewise.
    #[arg(long, requires = "scope")]
    depth: Option<u32>,
    /// For how many seconds in all others may let us wait; likewise.
    #[arg(long, requires = "scope")]
    patience: Option<u8>,
    /// Keeps how often each invariant was judged, for `tests/run invariants`.
    #[arg(long)]
    account: bool,
    /// Stops once this many states are known, for they are all held in memory.
    #[arg(long, default_value_t = 3_000_000)]
    states: usize,
}

impl Arguments {
    /// What is to be searched; nothing if there is no such scope.
    fn scopes(&self) -> Vec<Scope> {
        let mut scopes = Scope::searched();
        let Some(name) = &self.scope else { return scopes };
        scopes.retain(|scope| scope.name == name);
        if self.faults.is_some() || self.depth.is_some() || self.patience.is_some() {
            scopes.truncate(1);
        }
        for scope in &mut scopes {
            scope.faults = self.faults.unwrap_or(scope.faults);
            scope.depth = self.depth.unwrap_or(scope.depth);
            scope.patience = self.patience.unwrap_or(scope.patience);
        }
        scopes
    }
}

/// Keeps how often each invariant was judged.
fn keep(built: Built, found: &Found) -> anyhow::Result<()> {
    let Scope { faults, depth, patience, .. } = &found.scope;
    let what = format!(
        "{} states, {} transitions, depth {depth}, faults {faults}, patience {patience} s: {}",
        found.states,
        found.transitions,
        found.end()
    );
    let judged = found.judged.iter().map(|(invariant, n)| (invariant.to_string(), *n)).collect();
    let account = Account::now(built, what, judged, (!found.is_exhaustive()).then(|| found.end()));
    proof::keep(&proof::place(), Source::SmallWorlds, &found.scope.account(), &account)
}

fn main() -> anyhow::Result<ExitCode> {
    let (wanted, built) = (Arguments::parse(), Built::now());
    let scopes = wanted.scopes();
    anyhow::ensure!(!scopes.is_empty(), "there is no such scope; there are {}", names());
    if wanted.account && wanted.scope.is_none() {
        proof::forget(&proof::place(), Source::SmallWorlds)?;
    }
    let mut all: Vec<Found> = Vec::new();
    for scope in scopes {
        let began = Instant::now();
        let found = search(&scope, wanted.states);
        let took = began.elapsed().as_secs_f64();
        println!(
            "{}: {} states, {} transitions, depth {}, {took:.1} s",
            scope.name, found.states, found.transitions, found.depth
        );
        if let Some((violation, moves)) = &found.broken {
            println!("{}BROKEN: {violation}", describe(&scope, moves));
        }
        if wanted.account {
            keep(built.clone(), &found)?;
        }
        all.push(found);
    }
    println!("\n{}", table(&all));
    let never = if wanted.scope.is_none() { unjudged(&all) } else { vec![] };
    never.iter().for_each(|invariant| println!("NEVER JUDGED: {invariant}"));
    Ok(if never.is_empty() && all.iter().all(Found::is_exhaustive) { ExitCode::SUCCESS } else { ExitCode::FAILURE })
}

fn names() -> String {
    let mut names: Vec<&str> = Scope::searched().iter().map(|scope| scope.name).collect();
    names.dedup();
    names.join(", ")
}
