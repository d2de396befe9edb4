//! An approval request in the English of webhooks and of the journal's sentences. What people read is in the agent's `i18n`.

use understudy_core::{FenceMethod, LossBound, Request, RequestKind, SiteNames};

use crate::sites::{from, to};
use crate::text::{duration, rounded_up};

/// What is asked.
#[must_use]
pub fn asked(request_kind: RequestKind, sites: &SiteNames) -> String {
    match request_kind {
        RequestKind::Failover => format!("Start the failover to {}?", to(sites)),
        RequestKind::Unfenced => format!("Fencing of {} is not confirmed. Continue anyway?", from(sites)),
    }
}

/// What happens if fencing is not confirmed.
#[must_use]
pub fn if_unfenced(request: &Request) -> &'static str {
    match (request.kind.plan().fence, request.request_kind) {
        (FenceMethod::NotFenced, _) => "nothing is fenced: only the route is switched",
        (FenceMethod::Lossless, _) => "the run is cancelled",
        (FenceMethod::Mildest, RequestKind::Failover) => {
            "the run waits and asks again, unless you approve with --accept-unfenced"
        }
        (FenceMethod::Mildest, RequestKind::Unfenced) => {
            "unless you approve, the run is cancelled and its clone is removed"
        }
        (FenceMethod::Everything, RequestKind::Failover) => {
            "the run stops before the promotion and asks again, unless you approve with --accept-unfenced"
        }
        (FenceMethod::Everything, RequestKind::Unfenced) => {
            "unless you approve, the run stops before the promotion and restores the mirror"
        }
    }
}

/// What may be lost, and why it is not known.
#[must_use]
pub fn loss(bound: LossBound, why_unknown: Option<&str>) -> String {
    match (bound, why_unknown) {
        (LossBound::AtMost(ms), _) => format!("at most {}", duration(rounded_up(ms))),
        (LossBound::Infinite, None) => "unknown".into(),
        (LossBound::Infinite, Some(why)) => format!("unknown, because {why}"),
    }
}
