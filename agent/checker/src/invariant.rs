//! The invariants, each with a one-sentence statement. `docs/internals/enforcement.md` explains how each is enforced and tested.

use std::collections::BTreeMap;
use std::fmt;

/// For every invariant, how many checks could have found it broken; 0 = it was never exercised.
pub type Counts = BTreeMap<Invariant, u64>;

/// A guarantee that every journal must satisfy.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Invariant {
    /// One writer.
    S1,
    /// No action without authority.
    S2,
    /// The self-check comes first.
    S3,
    /// Unknown is not down, and a sign of life vetoes a failover.
    S4,
    /// Hold-down is continuous, witnessed time.
    S5,
    /// Fence before force.
    S6,
    /// Nothing is destroyed automatically.
    S7,
    /// The RPO gate fails closed.
    S8,
    /// Steps run in order, and the route is switched last.
    S9,
    /// The intent is journaled before the effect, so a crash is safe at any point.
    S10,
    /// Bounded actuation.
    S11,
    /// No automatic failback.
    S12,
    /// Complete record.
    X2,
    /// Preparation does not touch production.
    X3,
    /// A takeover on a clone has all the safeguards of a failover.
    X4,
    /// A copy in doubt is not promoted.
    X5,
    /// The old site stays fenced.
    X7,
    /// Data is removed only when it is safe elsewhere.
    X8,
    /// The sites are the truth.
    X9,
    /// Independence.
    L1,
    /// Progress.
    L2,
    /// The daemon reports when it cannot monitor.
    L3,
}

impl Invariant {
    /// Every invariant, in the order of `docs/internals/safety.md`.
    pub const ALL: [Invariant; 22] = [
        Invariant::S1,
        Invariant::S2,
        Invariant::S3,
        Invariant::S4,
        Invariant::S5,
        Invariant::S6,
        Invariant::S7,
        Invariant::S8,
        Invariant::S9,
        Invariant::S10,
        Invariant::S11,
        Invariant::S12,
        Invariant::X2,
        Invariant::X3,
        Invariant::X4,
        Invariant::X5,
        Invariant::X7,
        Invariant::X8,
        Invariant::X9,
        Invariant::L1,
        Invariant::L2,
        Invariant::L3,
    ];

    /// The guarantee in one sentence.
    #[must_use]
    pub fn promise(self) -> &'static str {
        match self {
            Invariant::S1 => "at most one daemon writes for a pair, and only while it holds the lease",
            Invariant::S2 => "nothing is written without authority that is valid at that moment",
            Invariant::S3 => "while its own self-check fails, the daemon declares no site down",
            Invariant::S4 => "only known causes count as down, in enough domains, and any sign of life vetoes",
            Invariant::S5 => "the hold-down is continuous time in which every round was witnessed",
            Invariant::S6 => {
                "nothing is promoted by force before the other site is fenced, reported down by a witness, or accepted as unfenced by name"
            }
            Invariant::S7 => "nothing is destroyed, undone or left out by itself",
            Invariant::S8 => {
                "nothing is promoted that may lose more than the limit, or than an operator accepted by name"
            }
            Invariant::S9 => {
                "the steps run in order, and the route moves last, right after the standby site was verified"
            }
            Invariant::S10 => "every effect has an earlier intent, and an interrupted one is resolved, not repeated",
            Invariant::S11 => "automatic failovers and retries are counted and bounded",
            Invariant::S12 => "the service never returns by itself to the site that it has left",
            Invariant::X2 => "everything that was decided or done is in the journal, in order",
            Invariant::X3 => "what is prepared before anybody has said yes touches nothing of production",
            Invariant::X4 => {
                "a clone serves only from a complete recovery point, and is taken away only when it may be"
            }
            Invariant::X5 => {
                "no promotion rests on half a demotion, nor, without consent, on a copy that was interrupted"
            }
            Invariant::X7 => {
                "the site that the service has left is reported and fenced whenever it takes writes, and no other site is"
            }
            Invariant::X8 => {
                "the recovery point that a takeover needs never expires, and a clone goes only when its data is at both sites"
            }
            Invariant::X9 => "nothing is deleted, overwritten or fenced unless a fresh reading of the sites allows it",
            Invariant::L1 => "no required step waits for the site that is down",
            Invariant::L2 => "a run ends, or it is stuck and somebody is paged, in bounded time",
            Invariant::L3 => "a watchdog that cannot watch reports it",
        }
    }
}

impl fmt::Display for Invariant {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        // The variants have the names that the documentation uses.
        fmt::Debug::fmt(self, f)
    }
}
