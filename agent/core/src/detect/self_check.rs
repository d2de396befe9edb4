//! The daemon's self-check. While it fails, no failover starts (S3).

use std::time::Duration;

use serde::{Deserialize, Serialize};

use super::own_network::OwnNetwork;
use super::signal::Signal;
use crate::model::{
    Command, Notice, Now, Observation, PageKind, Policy, ProbeFault, Reading, Record, SelfCheck, millis,
};

/// Why a self-check fails.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum FailureCause {
    /// The daemon was not running for a while.
    Stall,
    /// The wall clock jumped relative to the monotonic clock.
    ClockJump,
    /// A self-check, or every check of a group, is not Up.
    SelfCheck(usize),
    /// A watchdog without self-checks can reach none of its services.
    NoNetwork,
}

/// The state of the daemon's self-check.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub(crate) struct SelfCheckState {
    /// The self-checks' signals.
    pub signals: Vec<Signal>,
    /// What stands in for the self-checks of a watchdog that has none.
    #[serde(default)]
    pub own_network: OwnNetwork,
    /// The clocks at the last event, or when this state was created.
    last: Now,
    /// Whether an event was handled yet. No stall can be detected before the first one.
    begun: bool,
    reason: Option<FailureCause>,
    until_ms: u64,
    since: Option<Now>,
    /// A real failure was seen, as opposed to a self-check that was not read yet after the start.
    observed: bool,
    paged: bool,
}

impl SelfCheckState {
    /// Before the first self-check was read.
    #[must_use]
    pub fn new(policy: &Policy, now: Now) -> Self {
        Self {
            signals: policy.self_checks.iter().map(|_| Signal::new(now)).collect(),
            own_network: OwnNetwork::default(),
            last: now,
            begun: false,
            reason: None,
            until_ms: 0,
            since: None,
            observed: false,
            paged: false,
        }
    }

    /// Switches to a new set of self-checks, none of which was read yet. Clock monitoring continues without a gap. A
    /// current failure, reported or not, lasts until the new checks pass (S8, L3).
    #[must_use]
    pub fn reloaded(self, policy: &Policy, now: Now) -> Self {
        let reason = self.reason.filter(|reason| !matches!(reason, FailureCause::SelfCheck(_)));
        let signals = policy.self_checks.iter().map(|_| Signal::new(now)).collect();
        Self { signals, begun: false, reason, ..self }
    }

    /// Why the self-check fails, if it does.
    #[must_use]
    pub fn failure(&self) -> Option<FailureCause> {
        self.reason
    }

    /// Whether an event was handled since the self-checks were last reset.
    pub fn has_begun(&self) -> bool {
        self.begun
    }

    /// Whether a real failure was seen. Right after a start the self-check also fails, but only until each check was
    /// read.
    #[must_use]
    pub fn is_observed(&self) -> bool {
        self.reason.is_some() && self.observed
    }

    /// Whether it fails for something outside this process, and not only for a stall or a clock jump.
    pub fn is_cut_off(&self) -> bool {
        self.observed && matches!(self.reason, Some(FailureCause::SelfCheck(_) | FailureCause::NoNetwork))
    }

    /// Compares the clocks with those of the previous event. Returns by how much the wall clock has jumped.
    pub fn watch_clocks(&mut self, policy: &Policy, now: Now) -> u64 {
        let last = std::mem::replace(&mut self.last, now);
        let begun = std::mem::replace(&mut self.begun, true);
        let jump_ms = now.clock_jump_since(last);
        if !begun && jump_ms <= millis(policy.clock_jump) {
            return jump_ms;
        }
        if now.boot_id != last.boot_id || now.boot_ms.saturating_sub(last.boot_ms) > millis(policy.stall) {
            self.raise(FailureCause::Stall, policy, now);
        } else if jump_ms > millis(policy.clock_jump) {
            self.raise(FailureCause::ClockJump, policy, now);
        }
        jump_ms
    }

    /// Applies a self-check's reading. One bad reading fails the check. After one good reading it passes again, once
    /// the recovery delay is over.
    pub fn read(&mut self, policy: &Policy, check: usize, seen: Observation, now: Now, out: &mut Vec<Command>) {
        let (Some(signal), Some(check)) = (self.signals.get_mut(check), policy.self_checks.get(check)) else { return };
        let change = signal.take(1, 1, seen, now);
        journal_change(out, check, change);
    }

    /// Updates whether the self-check fails, and reports changes.
    pub fn settle(&mut self, policy: &Policy, now: Now, out: &mut Vec<Command>) {
        for (signal, check) in self.signals.iter_mut().zip(&policy.self_checks) {
            let change = signal.expire(millis(2 * check.period + check.timeout), now);
            journal_change(out, check, change);
        }
        if let Some(bad) = self.failing(policy) {
            self.raise(FailureCause::SelfCheck(bad), policy, now);
        }
        if self.own_network.lost.is_some() {
            self.raise(FailureCause::NoNetwork, policy, now);
        }
        let is_failing = self.reason.is_some() && now.boot_ms < self.until_ms;
        match (is_failing, self.since) {
            (true, None) => {
                self.since = Some(now);
                out.push(Command::Journal(Record::SelfCheckFailure { why: Some(self.why(policy)) }));
            }
            (false, Some(_)) => {
                self.since = None;
                (self.paged, self.observed) = (false, false);
                self.reason = None;
                out.push(Command::Journal(Record::SelfCheckFailure { why: None }));
            }
            (true, Some(since)) if !self.paged && now.since(since.boot_ms) >= self.page_after(policy) => {
                self.paged = true;
                out.push(Command::Journal(Record::Paged { pair: None, kind: PageKind::Blind }));
                let (seconds, why) = (now.since(since.boot_ms).as_secs(), self.why(policy));
                let message = match policy.only_watches() {
                    true => format!("SELF-CHECK FAILED for {seconds} s: {why}. No service is judged until it succeeds"),
                    false => {
                        format!("SELF-CHECK FAILED for {seconds} s: {why}. Failover is suspended until it succeeds")
                    }
                };
                out.push(Command::Notify { pair: None, notice: Notice::Page { kind: PageKind::Blind, message } });
            }
            (true, Some(_)) => {}
            (false, None) => (self.reason, self.observed) = (None, false),
        }
    }

    /// How long the self-check must fail until that is reported. A lost network may also be an outage of all services, so it is reported
    /// as soon as the first of them would be.
    pub fn page_after(&self, policy: &Policy) -> Duration {
        let hold_downs = policy.pairs.iter().map(|pair| pair.hold_down).take_while(|_| self.own_network.lost.is_some());
        hold_downs.fold(policy.blind_page, Duration::min)
    }

    /// The cause of the failure, as text.
    #[must_use]
    pub fn why(&self, policy: &Policy) -> String {
        match self.reason {
            None => "every self-check succeeds".into(),
            Some(FailureCause::Stall) => "the daemon itself was not running for a while".into(),
            Some(FailureCause::ClockJump) => "the system clock was set, or jumped".into(),
            Some(FailureCause::NoNetwork) => {
                self.own_network.lost.clone().unwrap_or_else(|| "the network has just come back".into())
            }
            Some(FailureCause::SelfCheck(first)) => {
                let name = |n: usize| policy.self_checks.get(n).map_or("?", |check| &check.name);
                // The check that failed first may have recovered since.
                match self.failing(policy) {
                    Some(n) => format!("self-check {} is {}", name(n), self.signals[n].state),
                    None => {
                        format!(
                            "self-check {} has been Up for less than {} s",
                            name(first),
                            policy.suspend_for.as_secs()
                        )
                    }
                }
            }
        }
    }

    /// Since when the self-check fails, if it does.
    pub fn failing_since(&self) -> Option<Now> {
        self.since
    }

    /// The cause of the failure, as a sentence for an alert.
    pub fn why_in_full(&self, policy: &Policy) -> String {
        let fault = self.failing(policy).and_then(|n| match self.signals[n].shown_state() {
            Reading::Down(reason) | Reading::Unknown(reason) => Some(ProbeFault {
                probe: policy.self_checks[n].name.clone(),
                reason,
                detail: self.signals[n].detail.clone(),
            }),
            Reading::Up => None,
        });
        fault.map_or_else(|| self.why(policy), |fault| fault.to_string())
    }

    /// Whether every self-check that counts was read and Up since `since_ms`.
    pub fn passed_since(&self, policy: &Policy, since_ms: u64) -> bool {
        let good = |n: usize| self.signals[n].last.is_up() && self.signals[n].read_since(since_ms);
        self.first_failing(policy, good).is_none()
    }

    fn failing(&self, policy: &Policy) -> Option<usize> {
        self.first_failing(policy, |n| self.signals[n].state == Reading::Up)
    }

    fn first_failing(&self, policy: &Policy, good: impl Fn(usize) -> bool) -> Option<usize> {
        let checks = &policy.self_checks;
        (0..checks.len()).find(|&n| match &checks[n].group {
            None => !good(n),
            Some(group) => !(0..checks.len()).any(|other| checks[other].group.as_ref() == Some(group) && good(other)),
        })
    }

    fn raise(&mut self, cause: FailureCause, policy: &Policy, now: Now) {
        self.observed |= match cause {
            FailureCause::Stall | FailureCause::ClockJump | FailureCause::NoNetwork => true,
            FailureCause::SelfCheck(n) => self.signals[n].last_started_ms.is_some(),
        };
        // Self-checks go stale as a result of a stall. Report the stall, which is the cause.
        let is_consequence =
            matches!(cause, FailureCause::SelfCheck(_)) && self.reason.is_some() && now.boot_ms < self.until_ms;
        if !is_consequence {
            self.reason = Some(cause);
        }
        self.until_ms = now.boot_ms + millis(policy.suspend_for).max(1);
    }
}

fn journal_change(out: &mut Vec<Command>, check: &SelfCheck, change: Option<(Reading, Reading)>) {
    if let Some((from, to)) = change {
        out.push(Command::Journal(Record::SelfCheck { check: check.name.clone(), from, to }));
    }
}
