//! The state of the daemon itself: its policy, its self-checks and its automatic failovers.

use std::collections::BTreeMap;
use std::fmt;
use std::sync::Arc;

use understudy_core::{Authority, Now, PageKind, PairName, PairPolicy, Policy, Reading, Record};

use crate::invariant::Invariant;
use crate::tally::{Checked, Tally, between, ms};

/// The policy that is in force.
#[derive(Clone, PartialEq)]
pub struct Rules(pub Arc<Policy>);

impl fmt::Debug for Rules {
    /// Prints only the digest of the configuration file.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0.config_digest)
    }
}

/// A self-check that fails.
#[derive(Debug, Clone, PartialEq)]
pub struct SelfCheckState {
    why: String,
    since: Now,
    paged: bool,
}

/// An automatic failover.
#[derive(Debug, Clone, PartialEq)]
struct Automatic {
    pair: PairName,
    wall_ms: i64,
}

/// The state of the daemon itself.
#[derive(Debug, Clone, PartialEq, Default)]
pub struct DaemonState {
    rules: Option<Rules>,
    /// The previous policy.
    pub before: Option<Rules>,
    pub self_check: Option<SelfCheckState>,
    checks: BTreeMap<String, Reading>,
    /// The records reach back to a start of the daemon, so anything that they do not mention has not happened since.
    pub complete: bool,
    automatic: Vec<Automatic>,
}

impl DaemonState {
    pub fn take(&mut self, tally: &mut Tally, at: Now, record: &Record) -> Checked {
        match record {
            Record::Started { .. } => {
                self.self_check = None;
                self.checks.clear();
                self.complete = true;
            }
            Record::PolicyLoaded { policy } => {
                let rules = Rules(Arc::new((**policy).clone()));
                if self.rules.as_ref().is_some_and(|before| before.0.self_checks != rules.0.self_checks) {
                    self.checks.clear();
                }
                self.before = self.rules.replace(rules);
            }
            Record::SelfCheck { check, from, to } => {
                let known = self.checks.insert(check.clone(), *to);
                let follows = known.is_none_or(|known| known == *from);
                return tally.rule(Invariant::X2, follows, || {
                    format!("self-check {check} changes from {from}, which was not its state")
                });
            }
            Record::SelfCheckFailure { why } => {
                let since = self.self_check.as_ref().map_or(at, |self_check| self_check.since);
                self.self_check = why.clone().map(|why| SelfCheckState { why, since, paged: false });
            }
            Record::Paged { pair: None, kind: PageKind::Blind } => {
                self.self_check.iter_mut().for_each(|self_check| self_check.paged = true);
            }
            Record::Recording { .. } | Record::Snapshot { .. } => {}
            _ => return self.check_reported(tally, at),
        }
        Ok(())
    }

    /// A self-check that keeps failing is reported before anything else is written (L3).
    fn check_reported(&self, tally: &mut Tally, at: Now) -> Checked {
        let (Some(self_check), Some(rules)) = (&self.self_check, &self.rules) else { return Ok(()) };
        let Some(lasted) = between(self_check.since, at) else { return Ok(()) };
        let reported = self_check.paged || lasted < ms(rules.0.blind_page);
        tally.rule(Invariant::L3, reported, || {
            format!("the self-check has failed for {} s without a page: {}", lasted / 1000, self_check.why)
        })
    }

    /// Why the daemon must not decide: a recorded self-check failure, or a self-check whose last record is not Up.
    pub fn failed_check(&self) -> Option<String> {
        if let Some(self_check) = &self.self_check {
            return Some(self_check.why.clone());
        }
        let checks = &self.rules.as_ref()?.0.self_checks;
        let up = |name: &String| self.checks.get(name).map_or(!self.complete, |reading| reading.is_up());
        let failing = checks.iter().find(|check| match &check.group {
            None => !up(&check.name),
            Some(_) => !checks.iter().any(|other| other.group == check.group && up(&other.name)),
        });
        failing.map(|check| format!("self-check {} is not Up", check.name))
    }

    pub fn policy(&self) -> Option<&Policy> {
        self.rules.as_ref().map(|rules| &*rules.0)
    }

    pub fn rules_of(&self, pair: &PairName) -> Option<&PairPolicy> {
        rules_in(self.policy()?, pair)
    }

    /// Automatic failovers of other sites within the window. Pairs that fail together are one decision (S11).
    pub fn automatic_before(&self, at: Now, together_ms: u64) -> usize {
        let window = self.policy().map_or(0, |policy| ms(policy.automatic_window));
        let age = |one: &Automatic| u64::try_from(at.wall_ms.saturating_sub(one.wall_ms)).unwrap_or(0);
        self.automatic.iter().filter(|one| age(one) < window && age(one) > together_ms).count()
    }

    pub fn count_automatic(&mut self, pair: &PairName, at: Now, record: &Record) {
        if let Record::RunStarted { run, .. } = record
            && matches!(run.authority, Authority::Automatic { .. })
        {
            self.automatic.push(Automatic { pair: pair.clone(), wall_ms: at.wall_ms });
        }
    }
}

/// The part of `policy` that is about one pair.
pub fn rules_in<'a>(policy: &'a Policy, pair: &PairName) -> Option<&'a PairPolicy> {
    policy.pairs.iter().find(|rules| rules.name == *pair)
}
