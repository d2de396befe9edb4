//! A bounded number of simulated failovers. `simulate --stories` runs more.

use std::time::Duration;

use understudy_model::sim::case::Case;
use understudy_model::sim::fault::{Fault, Kind, Until, When};
use understudy_model::sim::run::run_cases;
use understudy_model::sim::{run_case, shrink};

/// Every seed that ever failed, with what was wrong.
const KEPT: &str = include_str!("../../seeds");

#[test]
fn no_case_of_the_first_seeds_is_violated() {
    let (stats, failed) = run_cases(1..=1_500, Case::of);

    assert_eq!(failed, [], "again: cargo run --release -p understudy-model --bin simulate -- --seed N");
    assert!(stats.promotes > 100, "a world in which nothing happens proves nothing: {} promotes", stats.promotes);
}

#[test]
fn no_seed_that_ever_failed_fails_again() {
    let seeds: Vec<u64> = KEPT
        .lines()
        .filter_map(|line| line.split('#').next().map(str::trim).filter(|seed| !seed.is_empty()))
        .map(|seed| seed.parse().expect("a line of tests/model/seeds begins with a number"))
        .collect();

    for draw in [Case::narrow, Case::of] {
        let (_, failed) = run_cases(seeds.iter().copied(), draw);

        assert_eq!(failed, []);
    }
}

#[test]
fn a_second_replica_takes_over_from_a_leader_that_is_lost_stalls_or_is_cut_off() {
    let (stats, failed) = run_cases(1..=500, |seed| Case::of(seed).with_replicas());

    assert_eq!(failed, []);
    assert!(stats.promotes > 30 && stats.judged["world S1: a follower does nothing"] > 0);
}

/// Random faults are too short to keep a copy older than `rpo_max`.
#[test]
fn a_mirror_that_stalls_for_minutes_is_alerted() {
    let stalling = |seed| {
        let mut case = Case::of(seed);
        case.faults =
            vec![Fault { kind: Kind::SyncStalls, begins: When::At(1_000), ends: Until::For(135_000), amount: 0 }];
        case
    };

    let (stats, failed) = run_cases(1..=60, stalling);

    assert_eq!(failed, []);
    assert!(stats.judged["world L4: an old copy is alerted"] > 0);
}

#[test]
fn a_seed_always_gives_the_same_trace() {
    for seed in [3, 180, 929, 8_632] {
        let case = Case::of(seed);

        assert_eq!(run_case(&case, true).trace, run_case(&case, true).trace, "seed {seed}");
    }
}

#[test]
fn storing_the_journal_as_bytes_does_not_change_the_trace() {
    for seed in 1..=60 {
        let mut case = Case::of(seed);
        case.faults.retain(|fault| fault.kind != Kind::PowerLoss);
        let with = |bytes: bool| {
            let mut case = case.clone();
            case.environment.bytes = bytes;
            run_case(&case, true).trace
        };

        assert_eq!(with(true), with(false), "seed {seed}");
    }
}

#[test]
fn a_failing_case_is_shrunk_to_its_cause() {
    // Provoke a violation: the policy ignores the writes that a snapshot of a running Nexus lacks.
    let failing = (1..2_000).map(|seed| {
        let mut case = Case::of(seed);
        case.environment.writeback_ms = 32_000;
        case.policy.pairs[0].writeback_window = Duration::ZERO;
        case
    });
    let (case, violation) = failing
        .filter_map(|case| run_case(&case, false).violation.map(|violation| (case, violation)))
        .find(|(case, violation)| violation.invariant.contains("S8") && case.faults.len() > 3)
        .expect("some story promotes");

    let short = shrink::shrink(&case, &violation);

    assert!(short.faults.len() < case.faults.len(), "{:?}", short.faults);
    let again = run_case(&short, false).violation.expect("it fails still");
    assert_eq!(again.invariant, violation.invariant);
}
