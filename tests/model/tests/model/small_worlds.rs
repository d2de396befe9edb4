//! Searches the small worlds that fit into a test run for violations. `small_worlds` searches larger ones.

use understudy_checker::Invariant;
use understudy_model::small::{Found, HEAD, Scope, describe, search, table, unjudged};

const PROOF: &str = include_str!("../../../../docs/internals/verification.md");

/// Searches a scope with one fault per case, and prints any case that violates a rule.
fn searched(name: &str, patience: u8, depth: u32) -> Found {
    let scope = Scope { faults: 1, patience, depth, ..Scope::named(name).expect("there is such a scope") };
    let found = search(&scope, usize::MAX);
    if let Some((violation, moves)) = &found.broken {
        panic!("{violation}\n{}", describe(&scope, moves));
    }
    println!("{name}: {} states, {} transitions, depth {}", found.states, found.transitions, found.depth);
    found
}

#[test]
fn every_small_world_of_one_pair_keeps_every_rule() {
    for (name, least) in [
        ("observe", 100),
        ("confirm", 1000),
        ("auto", 500),
        ("mirrored", 1000),
        ("workload", 1000),
        ("both", 1000),
        ("clone", 1000),
    ] {
        let found = searched(name, 0, 15);

        assert!(found.states > least, "{name}: only {} states", found.states);
    }
}

#[test]
fn every_small_world_of_two_pairs_keeps_every_rule() {
    let found = searched("two", 0, 8);

    assert!(found.states > 100, "only {} states", found.states);
}

#[test]
fn every_kind_of_fault_happens_and_every_rule_is_judged_in_one_of_them() {
    let found = searched("mirrored", 1, 11);
    let others = [searched("clone", 1, 11), searched("auto", 0, 16)];

    for fault in [
        "returns",
        "blip",
        "unsure",
        "advance",
        "syncs",
        "doubt",
        "unfit",
        "stall",
        "jump",
        "leaselost",
        "leaseacquired",
        "notready",
        "moment",
        "deny",
        "failover",
        "force",
        "pause",
        "rest",
        "resume",
        "abandon",
        "unblock",
        "fenced",
        "failed",
        "restart",
        "killed between two records",
    ] {
        assert!(found.moves.contains_key(fault), "{fault} is not in {:?}", found.moves.keys());
    }
    let judged = |found: &Found, one| found.judged.get(&one).is_some_and(|times| *times > 0);
    let unjudged: Vec<Invariant> = Invariant::ALL
        .into_iter()
        .filter(|one| !judged(&found, *one) && !others.iter().any(|found| judged(found, *one)))
        .collect();
    assert_eq!((found.judged.len(), unjudged), (Invariant::ALL.len(), vec![]));
}

/// The first four cells of each row in the table of searches.
fn claimed(text: &str) -> Vec<Vec<&str>> {
    let below = text.split_once(HEAD).expect("the table has this head").1;
    let rows = below.lines().skip(2).take_while(|line| line.starts_with('|'));
    rows.map(|row| row.split('|').skip(1).take(4).map(str::trim).collect()).collect()
}

#[test]
fn the_document_claims_each_search_that_is_made_and_no_other() {
    let nothing = |scope| search(&Scope { faults: 0, depth: 0, ..scope }, 1);
    let made: Vec<Found> =
        Scope::searched().into_iter().map(|scope| Found { scope: scope.clone(), ..nothing(scope) }).collect();

    assert_eq!(claimed(PROOF), claimed(&table(&made)));
}

#[test]
fn a_search_that_was_cut_off_is_reported_as_incomplete() {
    let scope = Scope { patience: 0, depth: 15, ..Scope::named("confirm").expect("there is such a scope") };

    let found = search(&scope, 500);

    assert!(found.cut && !found.is_exhaustive() && found.broken.is_none());
    assert!(table(&[found]).contains("| CUT OFF after depth "));
}

#[test]
fn an_invariant_that_no_search_judged_is_named_and_shown() {
    let scope = Scope { patience: 0, depth: 1, ..Scope::named("confirm").expect("there is such a scope") };

    let found = [search(&scope, usize::MAX)];

    assert!(unjudged(&found).contains(&Invariant::S7), "{:?}", unjudged(&found));
    assert!(table(&found).contains("| S7 | never |"));
}
