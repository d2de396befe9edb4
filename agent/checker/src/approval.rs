//! Checks gates, approval requests, answers and pauses: what was requested, and what the answer allows (S2, S8).

use understudy_core::{
    ANY_LOSS, Answer, Consent, Evidence, LossBound, Mode, Record, Request, RequestId, RequestKind, Verdict,
};

use crate::context::Context;
use crate::invariant::Invariant;
use crate::loss::within;
use crate::pair::Pair;
use crate::permission::{Approval, FenceConsent, Gates, OpenRequest};
use crate::tally::{Checked, between, ms};

impl Pair {
    pub fn check_approval_event(&mut self, context: &mut Context<'_>, record: &Record) -> Checked {
        match record {
            Record::Gates { at, gates, .. } => {
                self.permission.gates = Some(Gates { at: *at, gates: gates.clone() });
                Ok(())
            }
            Record::Requested { request } => self.requested(context, request),
            Record::Escalated { request, .. } => self.check_open(context, request, "was escalated"),
            Record::ObstaclesChanged { request, .. } => self.check_open(context, request, "was changed"),
            Record::Answered { request, by, answer, .. } => self.answer(context, request, by, answer),
            Record::Voided { request, .. } => {
                self.check_open(context, request, "became void")?;
                self.permission.open_request = None;
                Ok(())
            }
            Record::Paused { pause, .. } => {
                (self.permission.pause, self.permission.paused_at) = (Some(pause.clone()), Some(context.at));
                Ok(())
            }
            Record::Resumed { by, .. } => self.end_pause(context, by.is_some()),
            Record::Unblocked { by, .. } => {
                let permission = &mut self.permission;
                (permission.blocked, permission.block_recorded, permission.denied) = (false, false, false);
                context
                    .rule(Invariant::S11, !by.is_empty(), || "the recovery block was lifted without an operator".into())
            }
            _ => Ok(()),
        }
    }

    /// A pause that no operator ends lasts its full time. Within one boot, the monotonic clock must agree.
    fn end_pause(&mut self, context: &mut Context<'_>, by_operator: bool) -> Checked {
        let (pause, since) = (self.permission.pause.take(), self.permission.paused_at.take());
        if by_operator {
            return Ok(());
        }
        let ended = pause.and_then(|pause| pause.until_wall_ms).is_some_and(|until| {
            let lasted = since.and_then(|since| Some((since, i64::try_from(between(since, context.at)?).ok()?)));
            let has_elapsed = lasted.is_none_or(|(since, lasted)| since.wall_ms.saturating_add(lasted) >= until);
            context.at.wall_ms >= until && has_elapsed
        });
        context.rule(Invariant::S2, ended, || "a pause expired early".into())
    }

    fn check_open(&self, context: &mut Context<'_>, id: &RequestId, what: &str) -> Checked {
        let open = self.permission.open_request.as_ref().is_some_and(|open| open.request.id == *id);
        context.rule(Invariant::S2, open, || format!("{id} {what} although it is not open"))
    }

    fn requested(&mut self, context: &mut Context<'_>, request: &Request) -> Checked {
        let other = self.permission.open_request.is_some();
        context
            .rule(Invariant::S2, !other, || format!("{} was requested while another request was open", request.id))?;
        if request.request_kind == RequestKind::Failover {
            self.check_failover_request(context, request)?;
        }
        self.check_asks_for_loss(context, request)?;
        self.permission.requests += 1;
        self.permission.open_request = Some(OpenRequest { request: request.clone(), answerable: true });
        Ok(())
    }

    fn check_failover_request(&self, context: &mut Context<'_>, request: &Request) -> Checked {
        let (id, verdict) = (&request.id, self.observed.verdict);
        let stands = self.observed.may_be_site_down() && request.evidence.verdict == Verdict::SiteDown;
        context.rule(Invariant::S2, stands, || format!("{id} was requested at verdict {verdict:?}"))?;
        self.observed.check_no_sign_of_life(context, "a failover was requested")?;
        let Some(rules) = context.rules else { return Ok(()) };
        context.rule(Invariant::S2, rules.mode != Mode::Observe, || format!("{id} was requested in observe"))
    }

    /// A loss above the limit, and above what was accepted for the open run, needs explicit consent (S8).
    fn check_asks_for_loss(&self, context: &mut Context<'_>, request: &Request) -> Checked {
        let Some(rules) = context.rules else { return Ok(()) };
        let moving = self.open_run().filter(|run| run.moves_pair() && !run.is_preparing());
        let accepted = moving.map(|run| run.accepted);
        let mut limits = accepted.into_iter().chain([LossBound::AtMost(ms(rules.rpo_max))]);
        let over = !limits.any(|limit| within(request.bound_at_expiry, limit));
        context.rule(Invariant::S8, request.needs_loss_consent == over, || {
            format!("{} states incorrectly whether {} is over the limit", request.id, request.bound_at_expiry)
        })
    }

    fn answer(&mut self, context: &mut Context<'_>, id: &RequestId, by: &str, answer: &Answer) -> Checked {
        let open = self.permission.open_request.take().filter(|open| open.request.id == *id && open.answerable);
        context.rule(Invariant::S2, open.is_some(), || {
            format!("{id} was answered although it was unknown, already answered, void, or older than a restart")
        })?;
        let Some(OpenRequest { request, .. }) = open else { return Ok(()) };
        let Answer::Approved { accept_unfenced, accept_loss_ms, reason } = answer else {
            self.permission.denied |= request.request_kind == RequestKind::Failover;
            return Ok(());
        };
        let in_time = match context.at.boot_id == request.asked.boot_id {
            true => context.at.boot_ms < request.expires_ms,
            false => context.at.wall_ms < request.expires_wall_ms,
        };
        context.rule(Invariant::S2, in_time, || format!("{id} was approved after it had expired"))?;
        let has_reason = reason.as_ref().is_some_and(|reason| !reason.trim().is_empty());
        check_consent(context, &request, *accept_loss_ms, has_reason)?;
        match request.request_kind {
            RequestKind::Failover => {
                self.check_evidence(context, id, &request.evidence)?;
                let approval = Approval {
                    by: by.to_owned(),
                    evidence: request.evidence,
                    accept_unfenced: accept_unfenced.clone(),
                    accept_loss_ms: *accept_loss_ms,
                };
                self.permission.approvals.insert(id.clone(), approval);
            }
            RequestKind::Unfenced => {
                let consent = accept_unfenced.clone().map(|reason| Consent { by: by.to_owned(), reason });
                let accept_loss_ms = *accept_loss_ms;
                self.permission.consent = consent.map(|consent| FenceConsent { consent, accept_loss_ms });
            }
        }
        Ok(())
    }

    /// The evidence that an approval is bound to is unchanged (S2).
    fn check_evidence(&self, context: &mut Context<'_>, id: &RequestId, evidence: &Evidence) -> Checked {
        let observed = &self.observed;
        let verdict = observed.verdict;
        context
            .rule(Invariant::S2, observed.may_be_site_down(), || format!("{id} was approved at verdict {verdict:?}"))?;
        context.self_check(|| format!("{id} was approved"))?;
        observed.check_no_sign_of_life(context, "an approval was taken")?;
        let same_hold = observed.hold.as_ref().is_some_and(|hold| hold.since.wall_ms == evidence.down_since_wall_ms);
        context.rule(Invariant::S2, same_hold || observed.is_partial, || {
            format!("{id} was approved for another hold-down")
        })?;
        let changed = evidence
            .signals
            .iter()
            .find(|seen| observed.signals.get(&seen.name).is_some_and(|now| *now != seen.state))
            .map(|seen| seen.name.clone());
        context.rule(Invariant::S2, changed.is_none(), || {
            format!("{id} was approved although probe {} has changed since", changed.unwrap_or_default())
        })?;
        let digest = context.daemon.policy().map(|policy| policy.config_digest.clone());
        context.rule(Invariant::S2, digest.is_none_or(|digest| digest == evidence.config_digest), || {
            format!("{id} was approved under another configuration")
        })
    }
}

/// A loss above the limit must be accepted explicitly. With mirrored images, an unknown loss also needs a reason (S8).
fn check_consent(
    context: &mut Context<'_>,
    request: &Request,
    accept_loss_ms: Option<u64>,
    has_reason: bool,
) -> Checked {
    if !request.needs_loss_consent {
        return Ok(());
    }
    let mirrored = context.rules.is_none_or(|rules| rules.plan.mirrored);
    let named = match request.bound_at_expiry {
        LossBound::AtMost(bound) => accept_loss_ms.is_some_and(|accepted| accepted >= bound),
        LossBound::Infinite => accept_loss_ms == Some(ANY_LOSS) && (has_reason || !mirrored),
    };
    context.rule(Invariant::S8, named, || {
        format!("{} was approved without accepting the loss of {}", request.id, request.bound_at_expiry)
    })
}

/// The accepted loss is at most the limit, or what an operator accepted explicitly (S8).
pub fn check_accepted(context: &mut Context<'_>, accepted: LossBound, named_ms: Option<u64>) -> Checked {
    let Some(rules) = context.rules else { return Ok(()) };
    let most = ms(rules.rpo_max).max(named_ms.unwrap_or(0));
    let fits = within(accepted, LossBound::AtMost(most)) || named_ms == Some(ANY_LOSS);
    context
        .rule(Invariant::S8, fits, || format!("a loss of {accepted} counts as accepted, but no operator accepted it"))
}
