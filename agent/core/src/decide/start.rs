//! Turns a verdict into an automatic run or an approval request.

use super::approval::{new_request, submit_request, void_request};
use super::evidence::{current_evidence, evidence_since};
use super::gates::{Initiator, describe_gate, read_gates};
use super::replica::awaits_first_lease;
use super::state::DecisionState;
use crate::detect::{Effects, Facts};
use crate::model::{
    Authority, Command, Consent, DB_FLUSH_MS, DurablePair, Gate, GateState, LossBound, Mode, OperatorWaits, PageKind,
    Phase, Record, RequestKind, Role, Run, RunId, RunKind, Site, Step, StepEntry, Verdict, millis, note,
};
use crate::run::results::report_role;

impl DecisionState {
    /// With no move under way, starts a failover or requests approval if the verdict calls for it.
    pub fn decide(&mut self, pair: &mut Effects<'_>) {
        if pair.watch.verdict != Verdict::SiteDown || pair.durable.role != Role::AtRemote || pair.is_only_watched() {
            return;
        }
        if awaits_first_lease(pair) {
            return;
        }
        // A preparation is being removed. The next approval request waits until that is done.
        if pair.durable.open_run().is_some_and(|run| run.phase != Phase::Forward) {
            return;
        }
        // The policy never overrides a denial, even if a gate opens afterwards (S2).
        if pair.is_denied() {
            return;
        }
        if !self.shadowed || pair.rules.mode == Mode::Auto {
            let automatic: Vec<(Gate, bool)> = read_gates(pair, Initiator::Automatic);
            self.shadow(pair, &automatic);
            if automatic.iter().all(|(_, open)| *open) {
                return start_automatic(pair);
            }
        }
        if pair.rules.mode == Mode::Observe {
            let hint = "mode is observe, so nothing is done: set `mode: confirm` and reload to get approval requests";
            let message = format!("{} is down; {hint}", pair.site(Site::Remote));
            return pair.page_once(PageKind::SiteDown, message);
        }
        request_approval(pair);
    }

    /// Records what `auto` would have done, in every mode: the first gate that is closed for another reason than the
    /// mode. It is recorded again whenever that gate changes, until `auto` would have acted.
    fn shadow(&mut self, pair: &mut Effects<'_>, automatic: &[(Gate, bool)]) {
        // In `observe` the daemon does not hold the lease, but in `auto` it would.
        let by_mode = |gate| gate == Gate::Mode || gate == Gate::Lease && pair.rules.mode == Mode::Observe;
        let closed = automatic.iter().find(|(gate, open)| !open && !by_mode(*gate)).map(|(gate, _)| *gate);
        // The last gate may open between two rounds of the hold-down: that is recorded at once.
        if self.shadowed && (closed.is_some() || self.shadow_gate.is_none()) {
            return;
        }
        self.shadowed = true;
        let before = std::mem::replace(&mut self.shadow_gate, closed);
        if closed.is_some() && self.shadow_gate == before {
            return;
        }
        let decided_by = closed.map(|gate| describe_gate(pair, Initiator::Automatic, gate));
        pair.journal(Record::Shadow { pair: pair.name(), would_act: decided_by.is_none(), decided_by });
    }
}

fn start_automatic(pair: &mut Effects<'_>) {
    let gates = read_gates(pair, Initiator::Automatic);
    let witness = pair.watch.seen.third_site_down(pair.rules, 0, pair.now).unwrap_or_default().to_owned();
    void_request(pair, "decided automatically");
    let accepted = LossBound::AtMost(millis(pair.rules.rpo_max));
    start(pair, Authority::Automatic { witness }, gates, accepted, None);
}

/// Requests approval: once for each outage, and again if the request became void.
fn request_approval(pair: &mut Effects<'_>) {
    if pair.durable.request.is_some() {
        return;
    }
    let asking = Initiator::Operator { accept_loss_ms: None };
    let gates: Vec<(Gate, bool)> = read_gates(pair, asking);
    if let Some((gate, _)) = gates.into_iter().find(|(gate, open)| !open && *gate != Gate::Rpo) {
        if pair.alarms_mut().is_new_gate(gate) {
            let why = describe_gate(pair, asking, gate);
            let message = format!("{} is down, but no failover can start: {why}", pair.site(Site::Remote));
            pair.page(PageKind::SiteDown, message);
        }
        return;
    }
    let Some(evidence) = current_evidence(pair) else { return };
    let request = new_request(pair, RequestKind::Failover, evidence);
    submit_request(pair, request);
}

/// No further automatic failover until an operator lifts it (S11).
pub(crate) fn block(pair: &mut Effects<'_>) {
    let until_wall_ms = (pair.now + pair.rules.recovery_block).wall_ms;
    pair.journal(Record::Blocked { pair: pair.name(), until_wall_ms });
}

/// Starts a run. The caller has just evaluated the gates.
pub(super) fn start(
    pair: &mut Effects<'_>,
    authority: Authority,
    gates: Vec<GateState>,
    accepted: LossBound,
    unfenced: Option<Consent>,
) {
    let begun = new_run(pair, pair.run_kind(), authority);
    let prepared = pair.durable.open_run().filter(|run| run.is_preparing() && run.kind == begun.kind).cloned();
    let mut run = match prepared {
        // A prepared run continues now that it is approved.
        Some(Run { id, epoch, mut steps, points, bound, notes, doubts, accepted_doubts, operator_waits, .. }) => {
            // Its check names the doubts again that nobody has accepted, and the run then waits for an operator.
            let doubted = steps.iter_mut().filter(|entry| entry.step == Step::Check && !doubts.is_empty());
            doubted.for_each(|entry| *entry = StepEntry::new(Step::Check));
            Run { id, epoch, steps, points, bound, notes, accepted_doubts, operator_waits, accepted, unfenced, ..begun }
        }
        None => Run { accepted, unfenced, ..begun },
    };
    run.notes.extend(unknown_loss(pair, run.kind));
    pair.journal(Record::Gates { pair: pair.name(), at: Step::Recheck, gates });
    pair.journal(Record::RunStarted { pair: pair.name(), run: Box::new(run) });
    report_role(pair);
    block(pair);
    pair.notify_start();
    pair.send(Command::HoldLease { pair: pair.id });
}

/// Starts a run for an operator or the schedule. The caller has checked that it is allowed.
///
/// - `notes`: the operator's arguments, for the steps of the run.
pub(super) fn begin(pair: &mut Effects<'_>, kind: RunKind, authority: Authority, notes: Vec<(String, String)>) {
    let mut run = new_run(pair, kind, authority);
    run.notes.extend(notes);
    run.notes.extend(unknown_loss(pair, kind));
    pair.journal(Record::RunStarted { pair: pair.name(), run: Box::new(run) });
    if kind.takes_over() {
        report_role(pair);
        block(pair);
    }
    if kind.takes_over() || kind.is_return() || kind.is_restore() || kind == RunKind::Restart {
        pair.notify_start();
    }
}

/// The note [`note::LOSS_UNKNOWN`], if a run of `kind` needs it.
fn unknown_loss(pair: &Facts<'_>, kind: RunKind) -> Option<(String, String)> {
    let names_loss = kind.is_takeover() || kind.is_failover() || kind.is_drill();
    let why = pair.why_age_misleads(kind).filter(|_| names_loss)?;
    Some(note::LOSS_UNKNOWN.entry(Step::Recheck, &format!("the possible loss is unknown: {why}")))
}

/// Creates a run that has not started yet.
pub(super) fn new_run(pair: &Facts<'_>, kind: RunKind, authority: Authority) -> Run {
    let now = pair.now;
    let rules = pair.rules;
    let since = pair.watch.hold.map_or(now, |hold| hold.since);
    let id_of = |epoch: u64| RunId::from(format!("{}-{epoch}", rules.name));
    // A restored journal repeats its numbers. A run must not take the clone of another one for its own (X9).
    let next = pair.durable.epoch + 1;
    let is_taken = pair.durable.volumes.local.as_clone().is_some_and(|clone| clone.run == id_of(next));
    let epoch = next + u64::from(is_taken);
    let mut notes = pair.durable.inherited_notes(kind);
    let chosen = pair.chosen_point().filter(|_| kind.is_takeover());
    notes.extend(chosen.map(|point| note::SNAPSHOT.entry(Step::Clone, &point.to_string())));
    if kind.is_takeover() && chosen.is_none() {
        notes.extend(pair.damaged_point().map(|point| note::OLDER_THAN.entry(Step::Clone, &point)));
        let held = pair.point_to_clone().filter(|point| pair.held_only().contains(point));
        notes.extend(held.map(|point| note::HELD_POINT.entry(Step::Clone, &point)));
    }
    if let Some(why) = pair.why_point_was_given_up().filter(|_| kind.is_takeover()) {
        let broken = pair.durable.run.as_ref().and_then(|run| run.noted(Step::Check, &note::BROKEN));
        notes.extend(broken.map(|name| note::BROKEN_BEFORE.entry(Step::Check, &name)));
        notes.extend([note::GIVEN_UP.entry(Step::Clone, &why)]);
    }
    // A switchover clones the point that it takes itself.
    let preference = pair.preference().filter(|_| kind.is_takeover() && chosen.is_none() || kind.is_drill());
    notes.extend(preference.map(|preference| note::PREFERRED.entry(Step::Clone, &preference)));
    if let Some(newest) = pair.durable.point.filter(|_| kind.serves_from_clone() || kind.is_drill()) {
        let cloned = preference.map_or(newest, |preference| preference.choose(newest));
        notes.extend(pair.written_until(chosen.unwrap_or(cloned)));
    }
    if kind.is_return() && pair.durable.is_declared_against_route(Site::Local) {
        notes.extend([note::ROUTE_IGNORED.entry(Step::Survey, &true)]);
    }
    Run {
        id: id_of(epoch),
        kind,
        destination: if kind.is_return() { rules.sites.remote.clone() } else { rules.sites.local.clone() },
        epoch,
        authority,
        evidence: evidence_since(pair, since),
        started: now,
        life_since_ms: since.boot_ms,
        accepted: if kind.swaps_roles() { LossBound::AtMost(0) } else { LossBound::Infinite },
        // A recovery point was synced first.
        writeback_ms: if kind.is_failover() { millis(rules.writeback_window) } else { DB_FLUSH_MS },
        skew_max_ms: millis(rules.skew_max),
        served_until_wall_ms: pair.served_until(),
        recheck_invalid: false,
        served_behind_fence: false,
        mirror_restored: false,
        verify_invalid: false,
        steps: kind.steps(&rules.plan).into_iter().map(StepEntry::new).collect(),
        phase: Phase::Forward,
        fence: None,
        unfenced: None,
        points: Vec::new(),
        bound: None,
        nonce: None,
        notes,
        recheck_since_ms: None,
        copy: pair.copy_status().filter(|_| kind.is_takeover() || kind.is_failover() || kind.is_drill()),
        doubts: Vec::new(),
        accepted_doubts: Vec::new(),
        removed_clone: None,
        operator_waits: OperatorWaits::default(),
    }
}

/// The name of the most recent run.
pub(super) fn last_run(durable: &DurablePair) -> RunId {
    durable.run.as_ref().map_or_else(|| "".into(), |run| run.id.clone())
}
