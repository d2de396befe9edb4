//! Approval requests, the commands that answer them, and their answers.

use serde::{Deserialize, Serialize};

use super::comparison::CopyStatus;
use super::doubt::Doubt;
use super::evidence::Evidence;
use super::kind::RunKind;
use super::loss::{ANY_LOSS, LossBound};
use super::names::{PairName, RequestId};
use super::operator::OperatorCommand;
use super::outage::OutageFacts;
use super::time::Now;

/// After this time the offered `deny` has the daemon ask again, in minutes.
pub const ASK_AGAIN_MINUTES: u64 = 10;

/// What an approval request asks for.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, schemars::JsonSchema)]
#[serde(rename_all = "snake_case")]
pub enum RequestKind {
    /// May the failover start?
    Failover,
    /// Fencing is not confirmed. May the run continue anyway?
    Unfenced,
}

/// What is known of the fence of the old site when approval is requested (S6).
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, schemars::JsonSchema)]
#[serde(rename_all = "snake_case")]
pub enum FenceOutlook {
    /// Only the route is switched, so nothing is fenced.
    NotNeeded,
    /// The site does not answer, so it will not confirm a fence.
    Unreachable,
    /// The site does not answer, and a hook for its power or network may confirm the fence.
    ByHook,
    /// A witness at a third site reports the site down, which replaces the confirmation.
    Witnessed,
    /// The run has tried it, and it is not confirmed.
    Failed,
}

/// An approval request, with all that the approver must know.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, schemars::JsonSchema)]
pub struct Request {
    /// The name of the request.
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
    /// The loss bound when it was made; in `status`, now.
    pub bound: LossBound,
    /// The loss in milliseconds if the site is down, and not only cut off. It does not grow, and no gate uses it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub loss_if_down_ms: Option<u64>,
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
    /// Known problems at which the failover would stop, such as a standby that does not serve; in `status`, now.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub obstacles: Vec<String>,
    /// What the daemon could not prove, so that the approver must check it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub unproven: Option<String>,
    /// How much of the copy was compared with the active site.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub copy: Option<CopyStatus>,
    /// What is down, and since when.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub outage: Option<OutageFacts>,
    /// Whether the old site can be fenced. Earlier releases did not say.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub fence: Option<FenceOutlook>,
    /// What the check of the prepared Nexus has doubted, or else what is known to become a doubt. An approval accepts each by its name.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub doubts: Vec<Doubt>,
    /// Why the failover does not use the clone that the settings or an operator ask for.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub why_this_way: Option<String>,
    /// That the volume was nearly full at about the time of the data, so that the standby's is too.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub full_volume: Option<String>,
}

/// What an approval must accept explicitly.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Consents {
    /// A loss that is over the limit.
    pub loss: Option<LossBound>,
    /// That fencing is not confirmed.
    pub unfenced: bool,
}

impl Consents {
    /// Whether the answer needs a reason.
    pub fn needs_reason(self) -> bool {
        self.unfenced || self.loss == Some(LossBound::Infinite)
    }
}

impl LossBound {
    /// As an operator accepts it: the word after `--accept-loss`, and its value in a command.
    pub fn as_consent(self) -> (String, u64) {
        match self {
            LossBound::AtMost(ms) => (format!("{}s", ms.div_ceil(1000)), ms.div_ceil(1000).saturating_mul(1000)),
            LossBound::Infinite => ("unknown".into(), ANY_LOSS),
        }
    }
}

impl Request {
    /// Whether the old site can be fenced.
    pub fn fence_outlook(&self) -> FenceOutlook {
        self.fence.unwrap_or(match self.request_kind {
            RequestKind::Unfenced => FenceOutlook::Failed,
            RequestKind::Failover if self.kind.only_routes() => FenceOutlook::NotNeeded,
            RequestKind::Failover => FenceOutlook::Unreachable,
        })
    }

    /// The consents with which one approval is enough.
    pub fn consents(&self) -> Consents {
        Consents {
            loss: self.needs_loss_consent.then_some(self.bound_at_expiry),
            unfenced: matches!(self.fence_outlook(), FenceOutlook::Unreachable | FenceOutlook::Failed),
        }
    }

    /// The time of the data that users will get, in milliseconds since the Unix epoch. With several images, the oldest.
    pub fn data_wall_ms(&self) -> Option<i64> {
        let times = self.evidence.points.iter().map(|point| point.source_time_ms);
        times.min().flatten().filter(|_| !self.kind.only_routes())
    }

    /// The start of the outage, in milliseconds since the Unix epoch.
    pub fn down_since_wall_ms(&self) -> i64 {
        self.outage.as_ref().map_or(self.evidence.down_since_wall_ms, |outage| outage.since_wall_ms)
    }

    /// The approval with every consent that it needs.
    pub fn approval(&self) -> OperatorCommand {
        let consents = self.consents();
        OperatorCommand::Approve {
            request: self.id.clone(),
            accept_unfenced: consents.unfenced.then(|| self.known_reason()),
            accept_loss_ms: consents.loss.map(|loss| loss.as_consent().1),
            accept_doubts: Doubt::names(&self.doubts),
            reason: (consents.loss == Some(LossBound::Infinite)).then(|| self.known_reason()),
        }
    }

    /// [`Self::approval`] as a command line.
    pub fn approve_command(&self) -> String {
        let consents = self.consents();
        let mut words = vec!["understudy".to_owned(), "approve".to_owned(), self.id.to_string()];
        if let Some(loss) = consents.loss {
            words.extend(["--accept-loss".to_owned(), loss.as_consent().0]);
        }
        if consents.loss == Some(LossBound::Infinite) {
            words.extend(["--reason".to_owned(), self.known_reason()]);
        }
        if consents.unfenced {
            words.extend(["--accept-unfenced".to_owned(), self.known_reason()]);
        }
        words.join(" ") + &Doubt::options(&self.doubts)
    }

    /// The command line that denies: for some minutes, where the daemon can ask again.
    pub fn deny_command(&self) -> String {
        match self.request_kind {
            RequestKind::Failover => format!("understudy deny {} --for {ASK_AGAIN_MINUTES}m", self.id),
            RequestKind::Unfenced => format!("understudy deny {}", self.id),
        }
    }

    /// The reason in the offered command: what the daemon has seen. It is one word, so that it needs no quotes.
    fn known_reason(&self) -> String {
        let site = self.outage.as_ref().map_or("site", |outage| &outage.site);
        let site = site.replace(|c: char| !c.is_ascii_alphanumeric(), "-");
        match self.request_kind {
            RequestKind::Failover => format!("{}-does-not-answer", site.trim_start_matches('-')),
            RequestKind::Unfenced => "no-fence-was-confirmed".into(),
        }
    }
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
        /// Why it is approved. An unknown loss is accepted only with one.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        reason: Option<String>,
    },
    /// The request is denied.
    Denied {
        /// The reason, for the journal.
        reason: String,
        /// After how long the daemon asks again, in milliseconds; none = not in this outage.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        for_ms: Option<u64>,
    },
}

/// An operator's acceptance of an unconfirmed fence.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, schemars::JsonSchema)]
pub struct Consent {
    /// The operator who accepted it.
    pub by: String,
    /// The reason, for the journal.
    pub reason: String,
}
