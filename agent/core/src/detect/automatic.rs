//! The gates that only a failover without an operator has. Start reading at [`Facts::automatic_gates`].

use super::facts::Facts;
use crate::model::{DurablePair, Gate, GateAnswer, GateState, Mode, millis, signed};

impl Facts<'_> {
    /// - `witness`: the only one of them that depends on the outage.
    pub fn automatic_gates<T: GateAnswer>(&self, witness: T) -> [T; 3] {
        [block_gate(self.durable), witness, blast_gate(self)]
    }

    /// The gates at which the next outage would wait for an operator, although the mode is `auto`.
    pub fn gates_against_auto(&self) -> Vec<GateState> {
        if self.rules.mode != Mode::Auto || !self.leads() {
            return Vec::new();
        }
        let why = self.watch.seen.why_no_witness_would_confirm(self.policy, self.rules);
        let witness = GateState::of(Gate::Witness, why.is_none(), || why.unwrap_or_default());
        self.automatic_gates(witness).into_iter().filter(|gate| !gate.open).collect()
    }
}

fn block_gate<T: GateAnswer>(durable: &DurablePair) -> T {
    let value = match durable.blocked_until_wall_ms {
        // A denial blocks automatic failover until the site has recovered, not only during this hold-down (S2).
        None if durable.denied => {
            "failover was declined: approval is required until the active site recovers; `understudy unblock` lifts this"
        }
        None => return T::of(Gate::Block, true, || "no block".into()),
        Some(_) => "there was a failover before; `understudy unblock` lifts the block",
    };
    T::of(Gate::Block, false, || value.into())
}

/// Pairs of one site that fail together are one decision; further ones count against the limit (S11).
fn blast_gate<T: GateAnswer>(pair: &Facts<'_>) -> T {
    let now = pair.now.wall_ms;
    let window = signed(millis(pair.policy.automatic_window));
    let together = signed(millis(2 * pair.rules.hold_down));
    // A failover that seems far in the future happened before the clock was set back. Its age is unknown, so it
    // counts.
    let ages = pair.automatic_wall_ms.iter().map(|at| now.saturating_sub(*at));
    let earlier = ages.filter(|age| *age < window && age.saturating_abs() > together).count();
    let max = pair.policy.automatic_max;
    let open = u32::try_from(earlier).unwrap_or(u32::MAX) < max;
    let hint = if open { "" } else { "; approval is required until the window has passed" };
    T::of(Gate::BlastRadius, open, || format!("{earlier} automatic failovers in the window, at most {max}{hint}"))
}
