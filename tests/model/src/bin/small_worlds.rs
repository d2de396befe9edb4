//! Searches every small world: `cargo run --release -p understudy-model --bin small_worlds -- [--scope NAME] [--faults
//! N] [--depth N] [--patience N] [--states N]`.
//!
//! The first table is the one in `docs/internals/verification.md`. Exit code 1: an invariant was violated (the shortest case is
//! printed), a search was cut off, or an invariant was never checked.

use std::process::ExitCode;
use std::time::Instant;

use clap::Parser;
use understudy_model::small::{Found, Scope, describe, search, table, unjudged};

#[derive(Parser)]
struct Arguments {
    /// Only the searches of this scope.
    #[arg(long)]
    scope: Option<String>,
    /// The number of faults per case; overrides the scope's first search.
    #[arg(long, requires = "scope")]
    faults: Option<u32>,
    /// The most moves per case; overrides the scope's first search.
    #[arg(long, requires = "scope")]
    depth: Option<u32>,
    /// The total seconds that operators and steps may delay; overrides the scope's first search.
    #[arg(long, requires = "scope")]
    patience: Option<u8>,
    /// Stops at this many states, because all are held in memory.
    #[arg(long, default_value_t = 3_000_000)]
    states: usize,
}

impl Arguments {
    /// The searches to run; empty if there is no such scope.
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

fn main() -> anyhow::Result<ExitCode> {
    let wanted = Arguments::parse();
    let scopes = wanted.scopes();
    anyhow::ensure!(!scopes.is_empty(), "there is no such scope; there are {}", names());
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
