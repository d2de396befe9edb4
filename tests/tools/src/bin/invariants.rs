//! Prints how often the simulation, the small worlds, the crash test and real journals checked each invariant, and the
//! results of the mutants.
//!
//! Each source stores an account when it runs; this program joins them. Exit code 1: a source was not run, an invariant
//! was never checked or was violated, or a mutant was not caught. Each missing item is listed with the command that
//! produces it.
//!
//! `invariants NAME` stores the account of a lab scenario instead. It reads the output of `understudy journal verify
//! --json`.

use std::path::Path;
use std::process::ExitCode;

use understudy_tests::proof::{Account, Built, Proof, Source, judged_in, keep, place};

fn main() -> anyhow::Result<ExitCode> {
    let place = place();
    if let Some(scenario) = std::env::args().nth(1) {
        let judged = judged_in(&std::io::read_to_string(std::io::stdin())?)?;
        let account = Account::now(Built::now(), "the journal of a failover on real parts".into(), judged, None);
        keep(&place, Source::RealJournals, &scenario, &account)?;
        return Ok(ExitCode::SUCCESS);
    }
    let verdicts = place.with_file_name("mutants").join("verdicts.tsv");
    let proof = Proof::collect(&place, &Path::new(env!("CARGO_MANIFEST_DIR")).join("../mutants"), &verdicts)?;
    println!("{proof}");
    let lacks = proof.lacks();
    lacks.iter().for_each(|what| println!("LACKS: {what}"));
    Ok(if lacks.is_empty() { ExitCode::SUCCESS } else { ExitCode::FAILURE })
}
