//! Shrinks a failing case to the smallest one that fails in the same way.

use super::Violation;
use super::case::{Case, OperatorKind};
use super::fault::{Fault, Until, When};
use super::run::run_or_panic;

/// A minimal case that violates the same invariant.
#[must_use]
pub fn shrink(case: &Case, violation: &Violation) -> Case {
    let fails = |case: &Case| run_or_panic(case, false).violation.is_some_and(|v| v.invariant == violation.invariant);
    let mut case = case.clone();
    loop {
        let before = case.clone();
        for n in (0..case.faults.len()).rev() {
            let mut fewer = case.faults.clone();
            fewer.remove(n);
            keep_if(&mut case, |case| case.with(fewer), &fails);
        }
        keep_if(&mut case, plain, &fails);
        for n in 0..case.faults.len() {
            keep_if(&mut case, |case| simpler(case, n), &fails);
        }
        if case.faults == before.faults {
            return case;
        }
    }
}

fn keep_if(case: &mut Case, change: impl FnOnce(&Case) -> Case, fails: &impl Fn(&Case) -> bool) {
    let other = change(case);
    if fails(&other) {
        *case = other;
    }
}

/// Turns off everything that only adds noise.
fn plain(case: &Case) -> Case {
    let mut plain = case.clone();
    plain.environment.operator = OperatorKind::Prompt;
    plain.environment.segment = usize::MAX;
    plain.policy.pairs[0].images.truncate(1);
    plain
}

/// The fault with a rounded duration.
fn simpler(case: &Case, n: usize) -> Case {
    let mut faults = case.faults.clone();
    let Fault { begins, ends, .. } = &mut faults[n];
    if let When::At(at) = begins {
        *at = *at / 1_000 * 1_000;
    }
    if let Until::For(ms) = ends {
        *ms = (*ms / 5_000).max(1) * 5_000;
    }
    case.with(faults)
}
