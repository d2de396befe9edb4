//! `bench`: the figures of tests/bench/README.md, each with its limit.

use std::process::ExitCode;

use clap::Parser;
use understudy_bench::{
    Row, detection, failover, growth, haproxy, history, listeners, memory, pages, period, probes, report, serve, years,
};
use understudy_tests::roles;

const PARTS: [&str; 12] = [
    "growth",
    "history",
    "report",
    "year",
    "years",
    "looks",
    "whole",
    "detection",
    "memory",
    "doors",
    "pages",
    "failover",
];

/// Measures, compares with the limits, and fails if one is missed.
#[derive(Debug, Parser)]
#[command(
    name = "bench",
    after_help = "Parts: growth, history, report, year, years, looks, whole, detection, memory, doors, pages, failover"
)]
struct Arguments {
    /// Only these parts.
    #[arg(value_parser = PARTS)]
    parts: Vec<String>,
    /// Prints the rows as JSON instead of a table.
    #[arg(long)]
    json: bool,
}

fn main() -> ExitCode {
    // This program also runs as the daemon, the promote supervisor, the fake rbd and ceph, and the web servers.
    let words: Vec<String> = std::env::args().collect();
    if let Some(code) = roles::dispatch(&words) {
        return code;
    }
    let runtime = match tokio::runtime::Builder::new_multi_thread().enable_all().build() {
        Ok(runtime) => runtime,
        Err(error) => {
            eprintln!("bench: failed to start: {error}");
            return ExitCode::FAILURE;
        }
    };
    if words.get(1).map(String::as_str) == Some("serve") {
        return serve_here(&runtime, &words[2..]);
    }
    if words.get(1).map(String::as_str) == Some(report::ROLE) {
        return account_here(&words[2..]);
    }
    let arguments = Arguments::parse();
    let rows = runtime.block_on(measure(&arguments));
    if arguments.json {
        match serde_json::to_string_pretty(&rows) {
            Ok(text) => println!("{text}"),
            Err(error) => eprintln!("bench: failed to print: {error}"),
        }
    } else {
        println!("| what | figure | limit | | how |\n|---|---|---|---|---|");
        rows.iter().for_each(|row| println!("{row}"));
    }
    let missed = rows.iter().filter(|row| !row.is_met()).count();
    eprintln!("{} met, {missed} missed", rows.len() - missed);
    if missed == 0 { ExitCode::SUCCESS } else { ExitCode::FAILURE }
}

fn serve_here(runtime: &tokio::runtime::Runtime, words: &[String]) -> ExitCode {
    let (Some(host), Some(count)) = (words.first(), words.get(1).and_then(|n| n.parse().ok())) else {
        return ExitCode::from(2);
    };
    match runtime.block_on(serve::run(host, count)) {
        Ok(()) => ExitCode::SUCCESS,
        Err(error) => {
            eprintln!("bench: failed to serve: {error:#}");
            ExitCode::FAILURE
        }
    }
}

fn account_here(words: &[String]) -> ExitCode {
    let Some(directory) = words.first() else { return ExitCode::from(2) };
    match report::account(directory.as_ref()) {
        Ok(()) => ExitCode::SUCCESS,
        Err(error) => {
            eprintln!("bench: {error:#}");
            ExitCode::FAILURE
        }
    }
}

async fn measure(arguments: &Arguments) -> Vec<Row> {
    let mut rows = Vec::new();
    for part in PARTS {
        if !arguments.parts.is_empty() && !arguments.parts.iter().any(|wanted| wanted == part) {
            continue;
        }
        eprintln!("bench: {part}");
        let measured = match part {
            "growth" => Ok(growth::rows()),
            "history" => history::rows(),
            "report" => report::rows(),
            "year" => period::rows(),
            "years" => years::rows().await,
            "looks" => probes::rows().await,
            "whole" => haproxy::rows().await,
            "detection" => detection::rows().await,
            "memory" => Ok(memory::rows().await),
            "doors" => Ok(listeners::rows().await),
            "pages" => pages::rows().await,
            _ => failover::rows().await,
        };
        match measured {
            Ok(measured) => rows.extend(measured),
            Err(error) => rows.push(Row::failed(part, &error)),
        }
    }
    rows
}
