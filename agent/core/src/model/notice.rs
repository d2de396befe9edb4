//! Events that receivers are notified of. A lasting problem is also an [`Alert`](super::Alert).

use serde::{Deserialize, Serialize};

use super::approval::Request;
use super::kind::RunKind;
use super::loss::LossBound;
use super::names::{RequestId, RunId};
use super::run::{Authority, Run};
use super::step::Step;
use super::verdict::Verdict;

/// What people are notified of.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case", tag = "notice")]
pub enum Notice {
    /// An approval request.
    Request {
        /// The request.
        request: Box<Request>,
        /// Whether this is the escalation of an unanswered request.
        escalated: bool,
    },
    /// An obstacle of an open approval request has appeared or gone.
    RequestChanged {
        /// The request as it is now.
        request: Box<Request>,
    },
    /// An approval request became void.
    RequestVoid {
        /// The request.
        request: RequestId,
        /// Why.
        why: String,
    },
    /// An operator must act now.
    Page {
        /// What kind, one word of a stable list.
        kind: PageKind,
        /// What happened and what to do.
        message: String,
    },
    /// A service that is only watched, and was reported as down, is up again.
    Recovered {
        /// Which, and for how long it was down.
        message: String,
    },
    /// The verdict changed.
    VerdictChanged {
        /// From.
        from: Verdict,
        /// To.
        to: Verdict,
        /// Why.
        cause: String,
    },
    /// A run began.
    RunStarted {
        /// The run.
        run: RunId,
        /// The bound that was accepted.
        accepted: LossBound,
        about: RunFacts,
    },
    /// A run ended.
    RunEnded {
        /// The run.
        run: RunId,
        /// How, in a sentence.
        how: String,
        /// Whether the service has moved.
        succeeded: bool,
        about: RunFacts,
    },
}

/// What a run is for, who has started it, and with which data.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct RunFacts {
    pub kind: RunKind,
    pub authority: Authority,
    /// When its recovery point was taken, in milliseconds since the Unix epoch; none if it uses the current data.
    pub data_wall_ms: Option<i64>,
    /// Whether it is a planned move that takes the current data along.
    #[serde(default)]
    pub keeps_data: bool,
    /// When it started. A daemon with an empty state gives the names of runs again.
    #[serde(default)]
    pub started_wall_ms: i64,
}

impl Run {
    pub(crate) fn about(&self) -> RunFacts {
        let used = self.points.iter().chain(&self.evidence.points).find_map(|point| point.source_time_ms);
        let loses_data = self.kind.takes_over() && !self.plan().planned;
        let data_wall_ms = self.named_point().map(|point| point.taken_ms).or(used.filter(|_| loses_data));
        let moves_data = [Step::CopyBack, Step::Clone, Step::Promote].iter().any(|step| self.entry(*step).is_some());
        let keeps_data = moves_data && self.plan().planned && !self.kind.is_restore();
        let started_wall_ms = self.started.wall_ms;
        RunFacts { kind: self.kind, authority: self.authority.clone(), data_wall_ms, keeps_data, started_wall_ms }
    }
}

/// Kinds of `page` events; each has a row in `docs/on-call.md`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, strum::Display)]
#[serde(rename_all = "snake_case")]
#[strum(serialize_all = "snake_case")]
pub enum PageKind {
    /// Nexus is down, its site is up.
    ServiceDown,
    /// Ceph at the active site is down, its API server is up.
    StorageDown,
    /// The entire active site is down; says which gate is closed.
    SiteDown,
    /// The self-check has failed for too long, or too many probes were inconclusive for too long.
    Blind,
    /// An operator must act on a step.
    Stuck,
    /// A run was cancelled before its point of no return.
    Stopped,
    /// The site that the service has left serves again.
    OldPrimaryReturned,
    /// Nexus at this site is down while it is the active one.
    StandbyDown,
    /// The pair is healthy, but the possible loss has exceeded the limit for too long.
    StaleCopy,
    /// A probe found something that works now and will fail soon.
    Warning,
}
