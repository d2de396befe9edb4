//! Statistics over many cases.

use std::collections::BTreeMap;
use std::fmt;

use serde::{Deserialize, Serialize};
use understudy_core::Step;

use super::case::{self, OperatorKind};
use super::fault::Kind;
use super::journal::Tail;

/// With this many cases, every check must have applied.
const JUDGES_ALL: u64 = 10_000;
/// With this many cases, every kind of fault must have had an effect.
const MEETS_ALL: u64 = 50_000;

/// Counts over one or many cases.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Stats {
    /// Cases.
    pub cases: u64,
    /// Events that the core judged.
    pub events: u64,
    /// Cases in which a fault of this kind made a difference.
    pub effective: Vec<u64>,
    /// How often each invariant or check applied.
    pub judged: BTreeMap<String, u64>,
    /// Promotes that were started.
    pub promotes: u64,
    /// Promotes by storage hooks.
    #[serde(default)]
    pub promotes_by_hooks: u64,
    /// Exits of the daemon, of any kind.
    pub crashes: u64,
    /// Exits during a step, by its name: all of them, and those between an effect and the record of its outcome.
    #[serde(default)]
    pub ended_in: BTreeMap<String, [u64; 2]>,
    /// Starts that were refused for a damaged journal.
    pub refused_starts: u64,
    /// Operator commands that were accepted.
    pub commands: u64,
    /// Operator commands that were refused.
    pub commands_refused: u64,
    /// How cases ended.
    pub endings: BTreeMap<String, u64>,
    /// The kinds of operators who got a request, and what power losses left of the journal.
    #[serde(default)]
    pub met: BTreeMap<String, u64>,
}

/// Nexus on a clone was released.
pub(super) const TAKEN_OVER: &str = "a takeover on a clone";
/// A clone was verified and then discarded.
pub(super) const DRILLED: &str = "a drill that succeeded";

impl Stats {
    /// Empty statistics.
    #[must_use]
    pub fn new() -> Self {
        Self { effective: vec![0; Kind::ALL.len()], ..Self::default() }
    }

    /// One case is over.
    pub(super) fn close(&mut self, effective: &[bool], events: u64, judged: BTreeMap<String, u64>) {
        self.cases = 1;
        self.events = events;
        self.effective = effective.iter().map(|effective| u64::from(*effective)).collect();
        self.judged = judged;
    }

    /// Counts one item of [`Stats::met`].
    pub(super) fn meet(&mut self, what: &str) {
        *self.met.entry(what.to_owned()).or_default() += 1;
    }

    /// Adds another's counts.
    pub fn add(&mut self, other: &Stats) {
        self.cases += other.cases;
        self.events += other.events;
        self.effective.resize(Kind::ALL.len(), 0);
        for (mine, theirs) in self.effective.iter_mut().zip(&other.effective) {
            *mine += theirs;
        }
        for (name, count) in &other.judged {
            *self.judged.entry(name.clone()).or_default() += count;
        }
        for (name, count) in &other.endings {
            *self.endings.entry(name.clone()).or_default() += count;
        }
        for (name, count) in &other.met {
            *self.met.entry(name.clone()).or_default() += count;
        }
        for (step, counts) in &other.ended_in {
            let mine = self.ended_in.entry(step.clone()).or_default();
            mine.iter_mut().zip(counts).for_each(|(mine, theirs)| *mine += theirs);
        }
        self.promotes += other.promotes;
        self.promotes_by_hooks += other.promotes_by_hooks;
        self.crashes += other.crashes;
        self.refused_starts += other.refused_starts;
        self.commands += other.commands;
        self.commands_refused += other.commands_refused;
    }

    fn to_meet() -> impl Iterator<Item = &'static str> {
        let others = [TAKEN_OVER, DRILLED];
        OperatorKind::ALL
            .into_iter()
            .map(OperatorKind::words)
            .chain(Tail::ALL.into_iter().map(Tail::words))
            .chain(others)
    }

    /// Invariants, checks and kinds of faults that were never exercised, although there were enough cases.
    #[must_use]
    pub fn idle(&self) -> Vec<String> {
        let (judges_all, meets_all) = (self.cases >= JUDGES_ALL, self.cases >= MEETS_ALL);
        let checks = self.judged.iter().filter(|(_, n)| judges_all && **n == 0).map(|(name, _)| name.clone());
        let faults = Kind::ALL.iter().filter(|kind| meets_all && self.effective.get(kind.at()).is_none_or(|n| *n == 0));
        let hooks = (meets_all && self.promotes_by_hooks == 0).then(|| "a promote by hooks".to_owned());
        let uninterrupted = |step: &Step| meets_all && !self.ended_in.contains_key(&step.to_string());
        let steps = case::steps().into_iter().filter(uninterrupted);
        let steps = steps.map(|step| format!("an end of the daemon in the middle of {step}"));
        let met = Self::to_meet().filter(|what| meets_all && !self.met.contains_key(*what)).map(str::to_owned);
        checks.chain(faults.map(|kind| kind.words().to_owned())).chain(hooks).chain(steps).chain(met).collect()
    }
}

/// Tables in Markdown.
impl fmt::Display for Stats {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        writeln!(
            f,
            "| stories | events judged | promotes | of these by hooks | ends of the daemon | refused starts | orders | refused orders |"
        )?;
        writeln!(f, "|---|---|---|---|---|---|---|---|")?;
        let Self {
            cases,
            events,
            promotes,
            promotes_by_hooks,
            crashes,
            refused_starts,
            commands,
            commands_refused,
            ..
        } = self;
        writeln!(
            f,
            "| {cases} | {events} | {promotes} | {promotes_by_hooks} | {crashes} | {refused_starts} | {commands} | {commands_refused} |\n"
        )?;
        let table = |f: &mut fmt::Formatter<'_>, head: &str, rows: Vec<(&str, u64)>| {
            writeln!(f, "| {head} | count |\n|---|---|")?;
            rows.into_iter().try_for_each(|(name, count)| writeln!(f, "| {name} | {count} |"))?;
            writeln!(f)
        };
        table(f, "how stories ended", self.endings.iter().map(|(k, n)| (k.as_str(), *n)).collect())?;
        let effective =
            Kind::ALL.iter().map(|kind| (kind.words(), self.effective.get(kind.at()).copied().unwrap_or(0)));
        table(f, "stories in which this made a difference", effective.collect())?;
        let met = Self::to_meet().map(|what| (what, self.met.get(what).copied().unwrap_or(0)));
        table(f, "also met", met.collect())?;
        writeln!(f, "| the daemon ended in the middle of | count | after an effect |\n|---|---|---|")?;
        self.ended_in.iter().try_for_each(|(step, [ends, after])| writeln!(f, "| {step} | {ends} | {after} |"))?;
        writeln!(f)?;
        table(f, "judged by", self.judged.iter().map(|(k, n)| (k.as_str(), *n)).collect())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::sim::case::Case;
    use crate::sim::run::run_cases;

    #[test]
    fn what_no_case_exercised_is_named_once_there_were_enough_cases() {
        let (mut stats, _) = run_cases(1..=1, Case::of);
        assert_eq!(stats.idle(), Vec::<String>::new());

        stats.judged.values_mut().for_each(|n| *n = 1);
        stats.judged.insert("checker S9".into(), 0);
        stats.cases = JUDGES_ALL;
        assert_eq!(stats.idle(), ["checker S9"]);

        stats.cases = MEETS_ALL;
        for what in ["a promote by hooks", Tail::Holed.words()] {
            stats.met.remove(what);
            assert!(stats.idle().contains(&what.to_owned()), "{what}: {:?}", stats.idle());
        }
    }

    #[test]
    fn every_invariant_is_counted_in_every_case_though_nothing_was_judged() {
        let (stats, _) = run_cases(1..=1, Case::of);

        for invariant in understudy_checker::Invariant::ALL {
            assert!(stats.judged.contains_key(&format!("checker {invariant}")), "{invariant}: {:?}", stats.judged);
        }
    }
}
