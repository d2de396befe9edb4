//! What an approval request asks, and the commands that answer it: the same in `status` and in a notice.
//!
//! In: a [`Request`]. Out: text for operators, and commands that the daemon takes as they stand. Start reading at [`approve`].

use understudy_core::{ANY_LOSS, FenceMethod, LossBound, Request, RequestKind, SiteNames};

use crate::sites::{from, to};
use crate::text::{date_time, duration, time_of_day};

/// What is asked.
#[must_use]
pub fn asked(request_kind: RequestKind, sites: &SiteNames) -> String {
    match request_kind {
        RequestKind::Failover => format!("Start the failover to {}?", to(sites)),
        RequestKind::Unfenced => format!("Fencing of {} is not confirmed. Continue anyway?", from(sites)),
    }
}

/// How far Nexus at the standby site is, where it takes over on a clone; or why it does not.
#[must_use]
pub fn readiness(request: &Request, ready_since_wall_ms: Option<i64>, sites: &SiteNames) -> Option<String> {
    let (is_clone, there) = (request.kind.is_takeover(), to(sites));
    if let Some(on_clone) = request.bound_on_clone {
        return Some(format!(
            "The images at {there} are promoted, because the newest recovery point is older: a clone of it would lose {}.",
            loss(on_clone, None)
        ));
    }
    let point = request.evidence.points.iter().filter_map(|point| point.source_time_ms).min().filter(|_| is_clone)?;
    let data = format!("with the data of {}", date_time(point));
    Some(match ready_since_wall_ms {
        Some(since) => format!("Nexus is ready at {there} since {}, {data}.", time_of_day(since)),
        None => format!("Nexus is being prepared at {there}, {data}: an approved run waits for it."),
    })
}

/// How long users may still be sent to the active site after the switch, if that is known.
#[must_use]
pub fn caches(request: &Request, sites: &SiteNames) -> Option<String> {
    let ttl = request.route_ttl_s.filter(|seconds| *seconds > 0)?;
    let ttl = if ttl < 120 { format!("{ttl} s") } else { duration(ttl.saturating_mul(1000)) };
    Some(format!("The DNS TTL is {ttl}: some users are sent to {} for that long after the switch.", from(sites)))
}

/// What happens if fencing is not confirmed.
#[must_use]
pub fn if_unfenced(request: &Request) -> &'static str {
    match (request.kind.plan().fence, request.request_kind) {
        (FenceMethod::NotFenced, _) => "nothing is fenced: only the route is switched",
        (FenceMethod::Lossless, _) => "the run is cancelled",
        (FenceMethod::Mildest, RequestKind::Failover) => {
            "the run waits and asks again, unless you approve with --accept-unfenced REASON"
        }
        (FenceMethod::Mildest, RequestKind::Unfenced) => {
            "unless you approve, the run is cancelled and its clone is removed"
        }
        (FenceMethod::Everything, RequestKind::Failover) => {
            "the run stops before the promotion and asks again, unless you approve with --accept-unfenced REASON"
        }
        (FenceMethod::Everything, RequestKind::Unfenced) => {
            "unless you approve, the run stops before the promotion and restores the mirror"
        }
    }
}

/// What a yes must accept by name.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Consents {
    /// A loss that is over the limit.
    pub loss: Option<LossBound>,
    /// That fencing is not confirmed, with a reason.
    pub unfenced: bool,
}

impl Consents {
    /// Those that the core asks for with this approval request.
    #[must_use]
    pub fn of(request: &Request) -> Self {
        Self {
            loss: request.needs_loss_consent.then_some(request.bound_at_expiry),
            // One approval request, and not two: an old site that is down confirms no fence, and a clone overwrites nothing of it.
            unfenced: request.request_kind == RequestKind::Unfenced || request.kind.is_takeover(),
        }
    }

    /// Whether the answer needs a reason.
    #[must_use]
    pub fn reason(self) -> bool {
        self.unfenced || self.loss == Some(LossBound::Infinite)
    }
}

/// A loss as an operator accepts it: what is typed, and what the command says.
#[must_use]
pub fn accepted_loss(bound: LossBound) -> (String, u64) {
    match bound {
        LossBound::AtMost(ms) => (format!("{}s", ms.div_ceil(1000)), ms.div_ceil(1000).saturating_mul(1000)),
        LossBound::Infinite => ("unknown".into(), ANY_LOSS),
    }
}

/// The command that approves, with each consent that the answer needs.
#[must_use]
pub fn approve(request: &Request) -> String {
    let consents = Consents::of(request);
    let reason = if consents.loss == Some(LossBound::Infinite) { " --reason REASON" } else { "" };
    let loss = consents.loss.map(|bound| format!(" --accept-loss {}{reason}", accepted_loss(bound).0));
    let fence = if consents.unfenced { " --accept-unfenced REASON" } else { "" };
    format!("understudy approve {}{}{fence}", request.id, loss.unwrap_or_default())
}

/// The command that denies.
#[must_use]
pub fn deny(request: &Request) -> String {
    format!("understudy deny {} --reason REASON", request.id)
}

/// What may be lost, and why it is not known.
#[must_use]
pub fn loss(bound: LossBound, why_unknown: Option<&str>) -> String {
    match (bound, why_unknown) {
        (LossBound::AtMost(ms), _) => format!("at most {}", duration(ms)),
        (LossBound::Infinite, None) => "unknown".into(),
        (LossBound::Infinite, Some(why)) => format!("unknown, because {why}"),
    }
}
