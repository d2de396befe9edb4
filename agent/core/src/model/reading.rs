//! The result of probing a site once.

use std::fmt;

use serde::{Deserialize, Serialize};

/// The part of a site that a probe covers.
#[derive(
    Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, schemars::JsonSchema, strum::Display,
)]
#[serde(rename_all = "snake_case")]
#[strum(serialize_all = "snake_case")]
pub enum Domain {
    /// The Nexus itself.
    Service,
    /// The Kubernetes API server.
    ControlPlane,
    /// Ceph.
    Storage,
}

impl Domain {
    /// Every domain, in the order of the quorum's table.
    pub const ALL: [Domain; 3] = [Domain::Service, Domain::ControlPlane, Domain::Storage];
}

/// One of the two sites of a pair, as this daemon sees them. Stored as `a` and `b`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, schemars::JsonSchema)]
#[serde(rename_all = "snake_case")]
pub enum Site {
    /// The other one, from which a failover takes over.
    #[serde(rename = "a")]
    Remote,
    /// The one that this daemon is responsible for.
    #[serde(rename = "b")]
    Local,
}

impl Site {
    /// The other of the two.
    pub fn other(self) -> Self {
        match self {
            Site::Remote => Site::Local,
            Site::Local => Site::Remote,
        }
    }
}

/// The result of one probe.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, schemars::JsonSchema)]
#[serde(rename_all = "snake_case", tag = "state", content = "reason")]
pub enum Reading {
    /// The answer proves that it is up.
    Up,
    /// A known cause shows that it does not work.
    Down(Reason),
    /// The result is inconclusive.
    Unknown(Reason),
}

impl Reading {
    /// Whether this is [`Reading::Up`].
    pub fn is_up(self) -> bool {
        matches!(self, Reading::Up)
    }

    /// Whether this is [`Reading::Down`].
    pub fn is_down(self) -> bool {
        matches!(self, Reading::Down(_))
    }

    /// Whether the probe has waited for its full timeout.
    pub fn is_timeout(self) -> bool {
        matches!(self, Reading::Down(Reason::TimedOut | Reason::StorageSilent))
    }

    /// Whether nothing answered at all, not even with an error.
    pub fn is_silence(self) -> bool {
        self.is_timeout() || matches!(self, Reading::Down(Reason::Refused | Reason::Reset))
    }

    /// Whether this is [`Reading::Unknown`].
    pub fn is_unknown(self) -> bool {
        matches!(self, Reading::Unknown(_))
    }
}

impl fmt::Display for Reading {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Reading::Up => f.write_str("Up"),
            Reading::Down(reason) => write!(f, "Down({reason})"),
            Reading::Unknown(reason) => write!(f, "Unknown({reason})"),
        }
    }
}

/// Why a reading is not Up. A closed set: a cause that is not here is [`Reason::Unmapped`], and that is never Down (S4).
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, schemars::JsonSchema)]
#[serde(rename_all = "snake_case")]
pub enum Reason {
    // Causes of Down.
    /// The connection was refused.
    Refused,
    /// The connection was reset or closed before an answer.
    Reset,
    /// No answer within the probe's timeout.
    TimedOut,
    /// An answer of the 5xx kind that only the service itself gives.
    ServerError,
    /// Something answers, but it is not ours.
    WrongIdentity,
    /// It answers, and reports that it is not writable.
    NotWritable,
    /// One of the named system checks is unhealthy.
    CheckFailed,
    /// The canary could not be written.
    CanaryRefused,
    /// The canary came back with other bytes, or none.
    CanaryDamaged,
    /// The storage cluster did not serve a bounded read.
    StorageSilent,
    /// The user's check program reports Down.
    ProgramSaysDown,
    /// A name has no address, or not the expected one.
    WrongAnswer,
    /// Nexus answers, and a request that needs its database fails.
    DatabaseFails,
    /// The body of the answer is not as the probe demands.
    UnexpectedAnswer,
    /// The answer took longer than the probe allows.
    TooSlow,

    // Causes of Unknown.
    /// Nothing was read yet.
    NotYet,
    /// The last reading is too old.
    Stale,
    /// The reading began or ended later than its schedule allows, because the daemon stalled.
    Late,
    /// 401: our credentials are not accepted.
    Unauthorized,
    /// 403, or exit code 13: we lack permission.
    Forbidden,
    /// The TLS handshake failed.
    Tls,
    /// A name could not be resolved here.
    LocalDns,
    /// No route or no network on our side.
    Unreachable,
    /// The answer could not be understood.
    Unparsable,
    /// The answer was larger than allowed.
    TooLarge,
    /// No new mirror snapshot of the primary since the last reading.
    NoAdvance,
    /// The program that the probe needs is missing or too old.
    ToolMissing,
    /// A fault on our own side: no file descriptor, no process, no memory.
    LocalFault,
    /// The witness' signature or nonce is wrong.
    BadSignature,
    /// The self-check of the witness fails.
    WitnessBlind,
    /// The target says that it is starting.
    Starting,
    /// The probe watches something that does not show whether the site is up.
    NoVote,
    /// The request is redirected to a host that is not the service, such as that of a login page.
    OtherHost,
    /// Anything else.
    Unmapped,
}

impl Reason {
    /// What it means, for a reader who does not know the probes.
    pub fn explanation(self) -> &'static str {
        match self {
            Reason::Refused => "the connection is refused",
            Reason::Reset => "the connection is closed before an answer",
            Reason::TimedOut => "there is no answer in time",
            Reason::ServerError => "the server reports an error",
            Reason::WrongIdentity => "the answer is not that of the service",
            Reason::NotWritable => "it takes no writes",
            Reason::CheckFailed => "a system check fails",
            Reason::CanaryRefused => "a test upload is refused",
            Reason::CanaryDamaged => "a test upload does not come back intact",
            Reason::StorageSilent => "the storage does not answer",
            Reason::ProgramSaysDown => "the check program reports a failure",
            Reason::WrongAnswer => "the name does not have the expected address",
            Reason::DatabaseFails => "Nexus answers, but its database does not",
            Reason::UnexpectedAnswer => "the answer is not as expected",
            Reason::TooSlow => "the answer takes too long",
            Reason::OtherHost => "the request is redirected to another host",
            Reason::Unauthorized => "the login is missing, wrong or locked",
            Reason::Forbidden => "access is denied",
            Reason::Tls => "the TLS connection fails",
            Reason::LocalDns => "the name cannot be resolved",
            Reason::Unreachable => "there is no route to the host",
            Reason::Unparsable => "the answer cannot be understood",
            Reason::TooLarge => "the answer is too large",
            Reason::ToolMissing => "the program that it needs is missing",
            Reason::LocalFault => "this machine lacks a resource",
            Reason::Starting => "it is still starting",
            Reason::NotYet => "there are too few readings so far",
            Reason::Stale | Reason::Late => "there is no recent reading",
            Reason::NoAdvance => "no new snapshot has arrived since the last reading",
            Reason::NoVote => "it only warns, and has found nothing",
            Reason::BadSignature => "the signature of the answer is wrong",
            Reason::WitnessBlind => "the self-check of the witness fails",
            Reason::Unmapped => "the result is inconclusive",
        }
    }

    /// The probe's own `detail`, if this reason explains nothing by itself.
    pub fn own_detail(self, detail: Option<&str>) -> Option<&str> {
        detail.and_then(|detail| detail.lines().next()).filter(|_| self == Reason::Unmapped)
    }
}

impl fmt::Display for Reason {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Reason::Refused => "refused",
            Reason::Reset => "reset",
            Reason::TimedOut => "timed out",
            Reason::ServerError => "server error",
            Reason::WrongIdentity => "wrong identity",
            Reason::NotWritable => "not writable",
            Reason::CheckFailed => "system check failed",
            Reason::CanaryRefused => "canary refused",
            Reason::CanaryDamaged => "canary damaged",
            Reason::StorageSilent => "storage silent",
            Reason::ProgramSaysDown => "program says down",
            Reason::WrongAnswer => "wrong answer",
            Reason::DatabaseFails => "database fails",
            Reason::UnexpectedAnswer => "unexpected answer",
            Reason::TooSlow => "too slow",
            Reason::OtherHost => "other host",
            Reason::NotYet => "not read yet",
            Reason::Stale => "stale",
            Reason::Late => "late",
            Reason::Unauthorized => "unauthorized",
            Reason::Forbidden => "forbidden",
            Reason::Tls => "tls",
            Reason::LocalDns => "local dns",
            Reason::Unreachable => "no route from here",
            Reason::Unparsable => "unparsable",
            Reason::TooLarge => "too large",
            Reason::NoAdvance => "no advance",
            Reason::ToolMissing => "tool missing",
            Reason::LocalFault => "local fault",
            Reason::BadSignature => "bad signature",
            Reason::WitnessBlind => "witness blind",
            Reason::Starting => "starting",
            Reason::NoVote => "no vote",
            Reason::Unmapped => "unmapped",
        })
    }
}

/// A reading with its timing and details.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Observation {
    /// The result.
    pub reading: Reading,
    /// When the reading began, in milliseconds of [`Now::boot_ms`](crate::Now::boot_ms).
    pub started_ms: u64,
    /// How long it took, in milliseconds.
    pub latency_ms: u32,
    /// A short text for people, without secrets; at most 200 characters.
    pub detail: Option<Box<str>>,
}

/// A reading that was never made.
pub(crate) const NOT_YET: Reading = Reading::Unknown(Reason::NotYet);
