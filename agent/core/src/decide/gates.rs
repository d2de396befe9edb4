//! The gates that must be open before a run starts. Each reports whether it is open, and if not, what would open it.

use crate::advise::how_to_continue;
use crate::detect::{Facts, WatchState};
use crate::model::{
    ANY_LOSS, Doubt, FailedCheck, Gate, GateAnswer, GateState, LossBound, Phase, Refusal, Role, RunKind, Step, Verdict,
    closed, millis,
};

/// Who wants to start a run. The gates differ by this.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Initiator {
    /// The policy.
    Automatic,
    /// An operator, based on the verdict.
    Operator {
        /// The explicitly accepted loss, in milliseconds.
        accept_loss_ms: Option<u64>,
    },
    /// An operator, regardless of the verdict.
    Force {
        /// The explicitly accepted loss, in milliseconds.
        accept_loss_ms: Option<u64>,
    },
}

/// Evaluates every gate that applies.
pub(crate) fn read_gates<T: GateAnswer>(pair: &Facts<'_>, asking: Initiator) -> Vec<T> {
    let automatic = asking == Initiator::Automatic;
    let forced = matches!(asking, Initiator::Force { .. });
    let mut gates = vec![
        verdict_gate(pair.watch, forced),
        pair.mode_gate(automatic),
        pair.pause_gate(),
        role_gate(pair, forced),
        if automatic { preflight_gate(pair) } else { pair.readiness_gate(true) },
        pair.lease_gate(),
    ];
    if let Some(why) = pair.why_no_promotion().filter(|_| !forced || pair.missing_copy().is_some()) {
        gates.push(T::of(Gate::Readiness, false, || why));
    }
    if pair.rules.plan.purpose.is_failover() {
        gates.push(rpo_gate(pair, asking));
    }
    if automatic {
        gates.extend(pair.automatic_gates(witness_gate(pair)));
        if pair.rules.plan.clone.is_some() {
            gates.push(takeover_gate(pair));
        }
    }
    gates
}

/// The name and the value of one gate, as text.
pub(super) fn describe_gate(pair: &Facts<'_>, asking: Initiator, gate: Gate) -> String {
    let gates: Vec<GateState> = read_gates(pair, asking);
    let state = gates.iter().filter(|one| one.gate == gate).min_by_key(|one| one.open);
    state.map_or_else(|| gate.to_string(), |one| format!("{gate}: {}", one.value))
}

fn verdict_gate<T: GateAnswer>(watch: &WatchState, forced: bool) -> T {
    let verdict = watch.verdict;
    let hint = if forced { "skipped by force" } else { "needs SiteDown" };
    T::of(Gate::Verdict, forced || verdict == Verdict::SiteDown, || format!("{verdict}, {hint}"))
}

/// A run that is known to fail midway does not start without an operator.
fn preflight_gate<T: GateAnswer>(pair: &Facts<'_>) -> T {
    if pair.watch.broken.is_empty() {
        return pair.readiness_gate(false);
    }
    T::of(Gate::Readiness, false, || format!("it would stop at: {}", FailedCheck::texts(&pair.watch.broken).join("; ")))
}

fn role_gate<T: GateAnswer>(pair: &Facts<'_>, forced: bool) -> T {
    match (&pair.durable.role, pair.durable.open_run()) {
        (_, Some(run)) if run.entry(Step::FullCopy).is_some() && run.phase == Phase::Forward => {
            T::of(Gate::Role, false, || {
                format!("drill {0} is open: `understudy abandon {0} --reason outage` ends it", run.id)
            })
        }
        (_, Some(run)) if !run.is_preparing() => T::of(Gate::Role, false, || format!("run {} is open", run.id)),
        (Role::AtRemote, _) if pair.durable.stray_clone().is_some() => {
            T::of(Gate::Role, false, || pair.why_clone_is_in_the_way().unwrap_or_default())
        }
        (Role::AtRemote, _) => {
            // An unnamed site is called "the active site", and "the active site is active" would be useless.
            let named = pair.rules.sites.remote.as_ref();
            T::of(Gate::Role, true, || named.map_or("no run is open".into(), |site| format!("{site} is active")))
        }
        (Role::AtLocal, _) => T::of(Gate::Role, false, || format!("{} is active already", pair.this_site())),
        (Role::Moving { run }, _) => T::of(Gate::Role, forced, || {
            let kind = pair.durable.run.as_ref().map_or(RunKind::Failover, |run| run.kind);
            format!("run {run} was abandoned after its point of no return; {}", how_to_continue(pair.rules, kind))
        }),
    }
}

fn rpo_gate<T: GateAnswer>(pair: &Facts<'_>, asking: Initiator) -> T {
    let bound = pair.bound();
    let rpo_max = pair.rules.rpo_max;
    let accepted = match asking {
        Initiator::Automatic => None,
        Initiator::Operator { accept_loss_ms } | Initiator::Force { accept_loss_ms } => accept_loss_ms,
    };
    let by_name = match (bound, accepted) {
        (LossBound::AtMost(ms), Some(accepted)) => ms <= accepted,
        (LossBound::Infinite, Some(accepted)) => accepted == ANY_LOSS,
        (_, None) => false,
    };
    T::of(Gate::Rpo, bound.within(rpo_max) || by_name, || {
        let accept = "; `--accept-loss unknown` with a reason accepts it";
        let why = pair.why_unknown().map_or_else(String::new, |why| format!(": {why}{accept}"));
        format!("possible loss {bound}, limit {}{why}", LossBound::AtMost(millis(rpo_max)))
    })
}

fn witness_gate<T: GateAnswer>(pair: &Facts<'_>) -> T {
    let seen = &pair.watch.seen;
    let rules = pair.rules;
    match seen.third_site_down(rules, millis(rules.hold_down), pair.now) {
        Some(name) => T::of(Gate::Witness, true, || format!("{name} says Down")),
        None => T::of(Gate::Witness, false, || seen.why_no_third_site(pair.policy, rules)),
    }
}

/// A promotion costs more than a takeover on a clone, so the policy never falls back to it automatically (X4).
fn takeover_gate<T: GateAnswer>(pair: &Facts<'_>) -> T {
    let cloned = pair.run_kind().is_takeover();
    let doubts = pair.prepared_doubts();
    T::of(Gate::Approval, cloned && doubts.is_empty(), || match cloned {
        true if !doubts.is_empty() => format!("only an operator can accept a doubt: {}", Doubt::describe(doubts)),
        true => "the policy allows a takeover on a clone".into(),
        false => "no clone can be used, and a promotion needs approval".into(),
    })
}

/// Names the first gate that is closed.
pub(super) fn refuse_if_closed(gates: &[GateState]) -> Result<(), Refusal> {
    match closed(gates) {
        None => Ok(()),
        Some(gate) => Err(Refusal::new(format!("gate {} is closed: {}", gate.gate, gate.value))),
    }
}
