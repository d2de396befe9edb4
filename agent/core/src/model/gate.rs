//! Gates: what must be open before a run may start, and again before its point of no return.

use serde::{Deserialize, Serialize};

/// A condition for starting a run.
#[derive(
    Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, schemars::JsonSchema, strum::Display,
)]
#[serde(rename_all = "snake_case")]
#[strum(serialize_all = "snake_case")]
pub enum Gate {
    /// The verdict is `SiteDown`, or an operator forced it.
    Verdict,
    /// The mode lets anything be written at all.
    Mode,
    /// No pause is in force.
    Pause,
    /// No recovery block is in force (automatic failover only).
    #[strum(to_string = "recovery block")]
    Block,
    /// A third-site witness says Down (automatic failover only).
    Witness,
    /// Not too many pairs at once (automatic failover only).
    #[strum(to_string = "blast radius")]
    BlastRadius,
    /// The loss bound is within the limit, or was accepted explicitly.
    Rpo,
    /// The standby site can take over.
    Readiness,
    /// We hold the pair's lease, with enough time left.
    Lease,
    /// No other run is open, and the other site is the active one.
    Role,
    /// An operator or the policy has approved.
    Approval,
}

/// The state of a gate.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, schemars::JsonSchema)]
pub struct GateState {
    /// The gate.
    pub gate: Gate,
    /// Whether it is open.
    pub open: bool,
    /// Its value, and if closed what would open it.
    pub value: String,
}

/// The result of a gate, with or without its text. Gates are evaluated for every event, and the text is expensive.
pub(crate) trait GateAnswer {
    /// - `value`: the gate's value, and if closed what would open it.
    fn of(gate: Gate, open: bool, value: impl FnOnce() -> String) -> Self;
}

impl GateAnswer for GateState {
    fn of(gate: Gate, open: bool, value: impl FnOnce() -> String) -> Self {
        Self { gate, open, value: value() }
    }
}

/// Only whether the gate is open.
impl GateAnswer for (Gate, bool) {
    fn of(gate: Gate, open: bool, _: impl FnOnce() -> String) -> Self {
        (gate, open)
    }
}

/// The first gate that is closed.
pub(crate) fn closed(gates: &[GateState]) -> Option<&GateState> {
    gates.iter().find(|g| !g.open)
}
