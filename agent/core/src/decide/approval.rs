//! Creates approval requests with their possible loss, escalates them, and voids them when their evidence changes (S2).

use super::state::DecisionState;
use crate::detect::PairContext;
use crate::model::{Evidence, LossBound, Notice, Phase, Record, Request, RequestId, RequestKind, Run, millis};
use crate::run::RunState;

impl PairContext<'_> {
    pub(super) fn submit_request(&mut self, request: Request) {
        // The request informs the operator. A gate that closes afterwards must be reported again (L3).
        self.watch.alarms.forget_gates();
        self.journal(Record::Requested { request: Box::new(request.clone()) });
        self.notify(Notice::Request { request: Box::new(request), escalated: false });
    }

    pub(super) fn request(&self, request_kind: RequestKind, evidence: Evidence) -> Request {
        let (now, ttl) = (self.now, self.rules.approval_ttl);
        let bound = self.bound();
        let bound_at_expiry = self.bound_at_expiry();
        Request {
            id: RequestId::numbered(&self.rules.name, self.durable.requests + 1),
            pair: self.name(),
            request_kind,
            evidence,
            asked: now,
            expires_ms: (now + ttl).boot_ms,
            expires_wall_ms: (now + ttl).wall_ms,
            bound,
            bound_at_expiry,
            needs_loss_consent: bound_at_expiry.exceeds(self.loss_limit()),
            escalated: false,
            why_unknown: self.why_unknown(),
            kind: self.durable.moving_run().map_or_else(|| self.run_kind(), |run| run.kind),
            bound_on_clone: self.bound_on_older_clone(),
            ready_since_wall_ms: self.durable.open_run().and_then(Run::ready_at).map(|ready| ready.wall_ms),
            route_ttl_s: self.watch.route_ttl_s,
            obstacles: self.known_obstacles(),
            unproven: self.unproven().filter(|_| self.durable.moving_run().is_none()),
            copy: self.durable.moving_run().map_or_else(|| self.copy_status(), |run| run.copy.clone()),
        }
    }

    /// The largest loss that needs no further consent: the policy's limit, or the bound accepted for the open run (S8).
    pub(super) fn loss_limit(&self) -> LossBound {
        let limit = LossBound::AtMost(millis(self.rules.rpo_max));
        let accepted = self.durable.moving_run().map(|run| run.accepted);
        accepted.filter(|accepted| accepted.exceeds(limit)).unwrap_or(limit)
    }

    pub(crate) fn void_request(&mut self, why: &str) {
        let Some(request) = self.durable.request.as_ref().map(|request| request.id.clone()) else { return };
        self.journal(Record::Voided { pair: self.name(), request: request.clone(), why: why.into() });
        self.notify(Notice::RequestVoid { request, why: why.into() });
    }
}

impl DecisionState {
    /// Voids a request that has expired or whose evidence has changed, and escalates one that is still unanswered.
    pub fn reconcile_request(&mut self, run: &mut RunState, pair: &mut PairContext<'_>) {
        let Some(request) = &pair.durable.request else { return };
        let now = pair.now;
        let half = now.boot_ms + millis(pair.rules.approval_ttl) / 2;
        let escalate = !request.escalated && half >= request.expires_ms;
        if now.boot_ms >= request.expires_ms {
            let unfenced = request.request_kind == RequestKind::Unfenced;
            pair.void_request("it expired unanswered");
            if unfenced {
                run.stop(pair, "the unconfirmed fence was not accepted in time");
            }
        } else if request.request_kind == RequestKind::Failover
            && (request.kind != pair.run_kind() || !pair.is_evidence_current(&request.evidence))
        {
            pair.void_request("what it was bound to has changed");
        } else if escalate {
            let request = request.clone();
            pair.journal(Record::Escalated { pair: request.pair.clone(), request: request.id.clone() });
            pair.notify(Notice::Request { request: Box::new(request), escalated: true });
        }
    }

    /// Without a witness, an unconfirmed fence needs an operator's consent (S6). The request becomes void when the run
    /// is cancelled or the fence is proven after all.
    pub fn reconcile_unfenced_request(&mut self, pair: &mut PairContext<'_>) {
        let asked = pair.durable.request.as_ref().is_some_and(|request| request.request_kind == RequestKind::Unfenced);
        let needed = pair.needs_consent_to_unfenced();
        if asked && !needed {
            let forward = pair.durable.open_run().is_some_and(|run| run.phase == Phase::Forward);
            pair.void_request(if forward { "the fence needs no approval any more" } else { "the run was cancelled" });
        } else if needed && pair.durable.request.is_none() && pair.durable.pause.is_none() {
            let Some(evidence) = pair.durable.open_run().map(|run| run.evidence.clone()) else { return };
            let request = pair.request(RequestKind::Unfenced, evidence);
            pair.submit_request(request);
        }
    }
}
