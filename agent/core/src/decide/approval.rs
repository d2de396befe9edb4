//! Creates approval requests with their possible loss, escalates them, and voids them when their evidence changes (S2).

use std::time::Duration;

use super::evidence::is_evidence_current;
use super::outage::outage_facts;
use super::state::DecisionState;
use crate::detect::{Effects, Facts};
use crate::model::{
    CheckFault, Doubt, Evidence, FailedCheck, FenceOutlook, LossBound, Notice, Phase, Record, Request, RequestId,
    RequestKind, Run, RunKind, Site, bound_after, millis,
};
use crate::run::RunState;
use crate::run::fence::needs_consent_to_unfenced;

/// A request that would be open for less than this asks for consent to the loss instead.
const MIN_TIME_TO_ANSWER: Duration = Duration::from_secs(120);

/// Receivers hear of other obstacles at most this often, so that a standby site that flaps does not flood them.
const OBSTACLES_TOLD_EVERY: Duration = Duration::from_secs(30);

pub(super) fn submit_request(pair: &mut Effects<'_>, request: Request) {
    // The request informs the operator. A gate that closes afterwards must be reported again (L3).
    pair.alarms_mut().forget_gates();
    pair.journal(Record::Requested { request: Box::new(request.clone()) });
    pair.notify(Notice::Request { request: Box::new(request), escalated: false });
}

pub(super) fn new_request(pair: &Facts<'_>, request_kind: RequestKind, evidence: Evidence) -> Request {
    let now = pair.now;
    let ttl = time_to_answer(pair);
    let bound = pair.bound();
    let bound_at_expiry = bound_at_expiry(pair);
    let kind = pair.durable.moving_run().map_or_else(|| pair.run_kind(), |run| run.kind);
    let data_wall_ms = evidence.points.iter().filter_map(|point| point.source_time_ms).min();
    Request {
        id: RequestId::numbered(&pair.rules.name, pair.durable.requests + 1),
        pair: pair.name(),
        request_kind,
        evidence,
        asked: now,
        expires_ms: (now + ttl).boot_ms,
        expires_wall_ms: (now + ttl).wall_ms,
        bound,
        loss_if_down_ms: pair.loss_if_down_ms(),
        bound_at_expiry,
        needs_loss_consent: bound_at_expiry.exceeds(loss_limit(pair)),
        escalated: false,
        why_unknown: pair.why_unknown(),
        kind,
        bound_on_clone: pair.bound_on_older_clone(),
        ready_since_wall_ms: pair.durable.open_run().and_then(Run::ready_at).map(|ready| ready.wall_ms),
        route_ttl_s: pair.watch.route_ttl_s,
        obstacles: obstacles(pair),
        unproven: pair.unproven().filter(|_| pair.durable.moving_run().is_none()),
        copy: pair.durable.moving_run().map_or_else(|| pair.copy_status(), |run| run.copy.clone()),
        outage: outage_facts(pair),
        fence: Some(fence_outlook(pair, request_kind, kind)),
        full_volume: pair.why_copy_is_full(data_wall_ms),
        doubts: pair.known_doubts(),
        why_this_way: pair.why_this_way().filter(|_| request_kind == RequestKind::Failover),
    }
}

/// The known problems at which a failover would stop, or for which its approval would be refused.
fn obstacles(pair: &Facts<'_>) -> Vec<String> {
    // What an approval can accept as a doubt does not stop the failover.
    let is_login_doubted = pair.expected_doubts().iter().any(|doubt| doubt.name == Doubt::LOGIN);
    let is_doubt = |check: &FailedCheck| {
        check.is(&CheckFault::LostByProduction) || is_login_doubted && check.is(&CheckFault::LoginRefused)
    };
    let mut obstacles = pair.obstacles(|check| !is_doubt(check));
    obstacles.extend(pair.watch.missing.iter().flatten().cloned());
    obstacles
}

/// The request as the readings show it now. What an approval is bound to stays: the evidence, the expiry, and the loss that it accepts.
pub(crate) fn as_of_now(pair: &Facts<'_>, request: Request) -> Request {
    let run = pair.durable.moving_run().filter(|run| !run.is_loss_unknown());
    let of_run = run.and_then(|run| run.bound_now(pair.now, pair.durable.clock_error_ms));
    let bound = of_run.unwrap_or_else(|| pair.bound());
    let now = new_request(pair, request.request_kind, request.evidence.clone());
    if !pair.leads() {
        // A request of the leader is timed by the leader's boot, and rests on the leader's readings.
        let expires_ms = pair.now.boot_ms_at(request.expires_wall_ms);
        return Request { expires_ms, bound, ready_since_wall_ms: now.ready_since_wall_ms, ..request };
    }
    let Request { id, asked, expires_ms, expires_wall_ms, bound_at_expiry, needs_loss_consent, escalated, .. } =
        request;
    let outage = now.outage.or(request.outage);
    Request {
        id,
        asked,
        expires_ms,
        expires_wall_ms,
        bound,
        bound_at_expiry,
        needs_loss_consent,
        escalated,
        outage,
        ..now
    }
}

/// For how long a request is open. It ends early if the loss would pass the limit: nobody is asked to accept a loss that only a
/// late answer would cause. The next request asks for that consent (S8).
fn time_to_answer(pair: &Facts<'_>) -> Duration {
    let ttl = pair.rules.approval_ttl;
    let (LossBound::AtMost(bound), LossBound::AtMost(limit)) = (pair.bound(), loss_limit(pair)) else {
        return ttl;
    };
    let until_limit = Duration::from_millis(limit.saturating_sub(bound));
    // The expiry of a run's request cancels the run.
    if until_limit >= MIN_TIME_TO_ANSWER && pair.durable.moving_run().is_none() { until_limit.min(ttl) } else { ttl }
}

/// The loss bound at the expiry of an approval request that is made now.
pub(super) fn bound_at_expiry(pair: &Facts<'_>) -> LossBound {
    match pair.rules.plan.purpose.is_failover() {
        true => bound_after(pair.bound(), time_to_answer(pair)),
        false => pair.bound(),
    }
}

pub(super) fn fence_outlook(pair: &Facts<'_>, request_kind: RequestKind, kind: RunKind) -> FenceOutlook {
    match request_kind {
        RequestKind::Unfenced => FenceOutlook::Failed,
        RequestKind::Failover if kind.only_routes() => FenceOutlook::NotNeeded,
        RequestKind::Failover if pair.watch.seen.third_site_down(pair.rules, 0, pair.now).is_some() => {
            FenceOutlook::Witnessed
        }
        // A takeover on a clone overwrites nothing, and does not wait for a fence that nobody answers (X7).
        RequestKind::Failover if pair.rules.plan.fence_hooks && !kind.is_takeover() => FenceOutlook::ByHook,
        RequestKind::Failover => FenceOutlook::Unreachable,
    }
}

/// Why a request for a failover no longer holds, and what follows.
fn why_outdated(pair: &Facts<'_>, request: &Request) -> String {
    let site = pair.site(Site::Remote);
    let life = pair.watch.seen.life_source(pair.rules).filter(|(_, at)| *at >= request.asked.boot_ms);
    let is_same_hold = pair.watch.hold.is_some_and(|hold| hold.since.wall_ms == request.evidence.down_since_wall_ms);
    match life {
        Some((what, _)) => format!("{what} shows that {site} is up"),
        None if pair.self_check_fails() => "the self-check of the daemon fails".into(),
        None if !is_same_hold => {
            "a probe was late or inconclusive. The outage is being confirmed again, and a new request follows".into()
        }
        None if pair.why_no_promotion().is_some() => "no way to fail over is left".into(),
        None if has_new_doubt(pair, request) => {
            "the check of Nexus has another result now. A new request follows".into()
        }
        None => "the probes, or the data that a failover would use, have changed. A new request follows".into(),
    }
}

/// Whether a doubt is known that the request has not named. Its commands and links would not accept that doubt.
fn has_new_doubt(pair: &Facts<'_>, request: &Request) -> bool {
    pair.known_doubts().iter().any(|doubt| !doubt.is_among(&request.doubts))
}

/// The largest loss that needs no further consent: the policy's limit, or the bound accepted for the open run (S8).
pub(super) fn loss_limit(pair: &Facts<'_>) -> LossBound {
    let limit = LossBound::AtMost(millis(pair.rules.rpo_max));
    let accepted = pair.durable.moving_run().map(|run| run.accepted);
    accepted.filter(|accepted| accepted.exceeds(limit)).unwrap_or(limit)
}

pub(crate) fn void_request(pair: &mut Effects<'_>, why: &str) {
    let Some(request) = pair.durable.request.as_ref().map(|request| request.id.clone()) else { return };
    pair.journal(Record::Voided { pair: pair.name(), request: request.clone(), why: why.into() });
    pair.notify(Notice::RequestVoid { request, why: why.into() });
}

impl DecisionState {
    /// Voids a request that has expired or whose evidence has changed, escalates one that is still unanswered, and reports other obstacles.
    pub fn reconcile_request(&mut self, run: &mut RunState, pair: &mut Effects<'_>) {
        let Some(request) = &pair.durable.request else { return };
        let now = pair.now;
        let escalate = !request.escalated && now.boot_ms >= request.asked.boot_ms.midpoint(request.expires_ms);
        if now.boot_ms >= request.expires_ms {
            let unfenced = request.request_kind == RequestKind::Unfenced;
            void_request(pair, "it expired unanswered");
            if unfenced {
                run.stop(pair, "the unconfirmed fence was not accepted in time");
            }
        } else if request.request_kind == RequestKind::Failover
            && (request.kind != pair.run_kind()
                || !is_evidence_current(pair, &request.evidence)
                || has_new_doubt(pair, request)
                || pair.why_no_promotion().is_some())
        {
            let why = why_outdated(pair, request);
            void_request(pair, &why);
        } else if escalate {
            let request = Request { asked: now, ..as_of_now(pair, request.clone()) };
            pair.journal(Record::Escalated { pair: request.pair.clone(), request: request.id.clone() });
            pair.notify(Notice::Request { request: Box::new(request), escalated: true });
        } else if self.obstacles_told_ms.is_none_or(|at_ms| now.since(at_ms) >= OBSTACLES_TOLD_EVERY)
            && obstacles(pair) != request.obstacles
        {
            let request = Request { asked: now, ..as_of_now(pair, request.clone()) };
            self.obstacles_told_ms = Some(now.boot_ms);
            let obstacles = request.obstacles.clone();
            pair.journal(Record::ObstaclesChanged { pair: pair.name(), request: request.id.clone(), obstacles });
            pair.notify(Notice::RequestChanged { request: Box::new(request) });
        }
    }

    /// Without a witness, an unconfirmed fence needs an operator's consent (S6). The request becomes void when the run
    /// is cancelled or the fence is proven after all.
    pub fn reconcile_unfenced_request(&mut self, pair: &mut Effects<'_>) {
        let asked = pair.durable.request.as_ref().is_some_and(|request| request.request_kind == RequestKind::Unfenced);
        let needed = needs_consent_to_unfenced(pair);
        if asked && !needed {
            let forward = pair.durable.open_run().is_some_and(|run| run.phase == Phase::Forward);
            void_request(pair, if forward { "the fence needs no approval any more" } else { "the run was cancelled" });
        } else if needed && pair.durable.request.is_none() && pair.durable.pause.is_none() {
            let Some(evidence) = pair.durable.open_run().map(|run| run.evidence.clone()) else { return };
            let request = new_request(pair, RequestKind::Unfenced, evidence);
            submit_request(pair, request);
        }
    }
}
