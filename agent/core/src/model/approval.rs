//! Approval requests and their answers.

use serde::{Deserialize, Serialize};

use super::comparison::CopyStatus;
use super::evidence::Evidence;
use super::kind::RunKind;
use super::loss::LossBound;
use super::names::{PairName, RequestId};
use super::time::Now;

/// What an approval request asks for.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, schemars::JsonSchema)]
#[serde(rename_all = "snake_case")]
pub enum RequestKind {
    /// May the failover start?
    Failover,
    /// Fencing is not confirmed. May the run continue anyway?
    Unfenced,
}

/// An approval request, with its possible loss.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, schemars::JsonSchema)]
pub struct Request {
    /// Its name.
    pub id: RequestId,
    /// The pair.
    pub pair: PairName,
    /// What needs approval.
    #[serde(rename = "question")]
    pub request_kind: RequestKind,
    /// The evidence that it is bound to.
    pub evidence: Evidence,
    /// When it was made.
    pub asked: Now,
    /// When it expires, in milliseconds of `Now::boot_ms`.
    pub expires_ms: u64,
    /// The same in milliseconds since the Unix epoch, to be shown.
    pub expires_wall_ms: i64,
    /// The loss bound now.
    pub bound: LossBound,
    /// The loss bound when it expires: what an approver accepts.
    pub bound_at_expiry: LossBound,
    /// Whether the bound is over the limit, so that the answer must accept it explicitly.
    pub needs_loss_consent: bool,
    /// Whether it was escalated because it had no answer.
    pub escalated: bool,
    /// Why the loss is unknown, where it is.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub why_unknown: Option<String>,
    /// The kind of run that an approval starts.
    #[serde(default, skip_serializing_if = "RunKind::is_failover")]
    pub kind: RunKind,
    /// What a takeover on a clone would lose, if a promotion is requested because it loses less.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub bound_on_clone: Option<LossBound>,
    /// Since when Nexus is ready on its clone, in milliseconds since the Unix epoch; none = it is not, or there is none.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub ready_since_wall_ms: Option<i64>,
    /// How long resolvers may keep the old address after the switch, in seconds, if that is known.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub route_ttl_s: Option<u64>,
    /// Known problems at which the failover would stop, such as a standby that does not serve.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub obstacles: Vec<String>,
    /// What the daemon could not prove, so that the approver must check it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub unproven: Option<String>,
    /// How much of the copy was compared with the active site.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub copy: Option<CopyStatus>,
}

/// An answer to a request.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, schemars::JsonSchema)]
#[serde(rename_all = "snake_case", tag = "answer")]
pub enum Answer {
    /// The request is approved.
    Approved {
        /// The reason to continue even if the fence is not confirmed.
        accept_unfenced: Option<String>,
        /// The loss accepted, in milliseconds, where it is over the limit.
        accept_loss_ms: Option<u64>,
        /// The reason for accepting an unknown loss.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        reason: Option<String>,
    },
    /// The request is denied.
    Denied {
        /// Why.
        reason: String,
    },
}

/// An operator's acceptance of an unconfirmed fence.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, schemars::JsonSchema)]
pub struct Consent {
    /// Who.
    pub by: String,
    /// Why.
    pub reason: String,
}
