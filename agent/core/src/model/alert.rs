//! Alerts: what is wrong now. One is open for as long as its cause lasts, and outlives a restart (L4).

use std::fmt;

use serde::{Deserialize, Serialize};

use super::notice::PageKind;
use super::reading::{Reading, Reason};

/// How soon an operator must act.
#[derive(
    Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, schemars::JsonSchema, strum::Display,
)]
#[serde(rename_all = "snake_case")]
#[strum(serialize_all = "snake_case")]
pub enum AlertSeverity {
    /// No action is needed. Used for progress events, never for an alert.
    Info,
    /// During working hours.
    Warning,
    /// Now.
    Critical,
}

macro_rules! kinds {
    ($($(#[$doc:meta])* $kind:ident = $name:literal, $severity:ident, $page:ident;)*) => {
        /// What an alert is about.
        #[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, schemars::JsonSchema)]
        pub enum AlertKind {
            $($(#[$doc])* #[serde(rename = $name)] $kind,)*
        }

        impl AlertKind {
            /// Every kind.
            pub const ALL: &[AlertKind] = &[$(AlertKind::$kind,)*];

            /// Its severity, unless the alert names another.
            pub fn usual_severity(self) -> AlertSeverity {
                match self {
                    $(AlertKind::$kind => AlertSeverity::$severity,)*
                }
            }

            /// The kind of the `page` event that reports it to a webhook.
            pub fn as_page(self) -> PageKind {
                match self {
                    $(AlertKind::$kind => PageKind::$page,)*
                }
            }
        }

        impl fmt::Display for AlertKind {
            fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                f.write_str(match self {
                    $(AlertKind::$kind => $name,)*
                })
            }
        }
    };
}

kinds! {
    /// Users are not served.
    Outage = "outage", Critical, SiteDown;
    /// An approval request waits for an answer.
    Approval = "approval", Critical, SiteDown;
    /// A run needs an operator, or was abandoned after its point of no return.
    Stuck = "stuck", Critical, Stuck;
    /// The site that the service has left serves again.
    OldPrimaryReturned = "old_primary_returned", Critical, OldPrimaryReturned;
    /// The daemon's self-check fails, so that it reports no outage.
    SelfCheck = "self_check", Critical, Blind;
    /// The journal cannot be written, so that the daemon only reports outages.
    Halted = "halted", Critical, Stuck;
    /// The disk of the state directory is nearly full. It is critical if the disk hangs or fails.
    Disk = "disk", Warning, Warning;
    /// The settings on disk were refused, so that the daemon runs on older ones.
    Settings = "settings", Warning, Warning;
    /// A token or a certificate of the daemon expires soon, or has expired.
    Credentials = "credentials", Warning, Warning;
    /// Too many probes are inconclusive for a failover ever to be requested.
    Blind = "blind", Warning, Blind;
    /// A failover would not work.
    NotReady = "not_ready", Warning, Warning;
    /// A failover would lose more than `rpo_max`, or the copy differs or is not compared.
    StaleCopy = "stale_copy", Warning, StaleCopy;
    /// This site is active, and no other one can take over.
    NoStandby = "no_standby", Warning, Warning;
    /// The route points to a site that is not the active one.
    RouteMismatch = "route_mismatch", Warning, Warning;
    /// The pool that Nexus uses, or one with older recovery points, is short of room, or its space is unknown.
    PoolSpace = "pool_space", Warning, Warning;
    /// The volume of the Nexus that serves runs out of space or inodes. It is critical below 3 %. Or nothing frees old canaries.
    VolumeSpace = "volume_space", Warning, Warning;
    /// A probe found something that will fail soon, such as a certificate.
    ProbeWarning = "probe_warning", Warning, Warning;
    /// Something happened once that an operator should know of, such as a cancelled run. It ends after an hour.
    Attention = "attention", Warning, Warning;
}

impl AlertKind {
    /// Whether it concerns the daemon and not one pair. The first pair stores it.
    pub fn is_daemon_wide(self) -> bool {
        self == AlertKind::SelfCheck || self.is_of_process()
    }

    /// Whether it concerns one process and its files. Such an alert is not journaled, and no other replica takes it over.
    pub fn is_of_process(self) -> bool {
        matches!(self, AlertKind::Halted | AlertKind::Disk | AlertKind::Settings | AlertKind::Credentials)
    }

    /// Its section of the runbook, where the packages install that.
    pub fn runbook(self) -> String {
        format!("/usr/share/doc/understudy/on-call.md#{self}")
    }

    /// Whether a silence covers it. Planned work does not explain a pending decision or a risk to the data.
    pub fn can_be_silenced(self) -> bool {
        use AlertKind::{Approval, OldPrimaryReturned, Stuck};
        !matches!(self, Approval | Stuck | OldPrimaryReturned) && !self.is_of_process()
    }
}

/// An open alert. Within its pair, kind and subject identify it.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, schemars::JsonSchema)]
pub struct Alert {
    /// What it is about.
    pub kind: AlertKind,
    /// Distinguishes alerts of one kind, for example by a probe's name; often empty.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub subject: String,
    /// It never changes while the alert is open.
    pub severity: AlertSeverity,
    /// When the cause began, in milliseconds since the Unix epoch.
    pub since_wall_ms: i64,
    /// The name of the site that it is about.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub site: String,
    /// What is wrong, in a sentence.
    pub cause: String,
    /// The probes that `cause` names.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub faults: Vec<ProbeFault>,
    /// What that means and what to do; empty where `cause` says it.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub advice: String,
    /// The next command.
    pub command: String,
    /// The situation in short. The texts are updated only when it changes, so varying details send no notification.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub state: String,
    /// Full weeks since it opened. A reminder is sent each week.
    #[serde(default)]
    pub weeks: u32,
    /// It began during a silence that still lasts: no receiver knows of it.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub silenced: bool,
}

/// The `state` of an outage in which the route points to a site that cannot serve.
pub const MISROUTED: &str = "misrouted";

/// The `state` of an outage in which some requests succeed.
pub const INTERMITTENT: &str = "intermittent";

impl Alert {
    /// An alert with nothing but its cause and the next command.
    pub fn new(kind: AlertKind, since_wall_ms: i64, cause: impl Into<String>, command: impl Into<String>) -> Self {
        Self {
            kind,
            subject: String::new(),
            severity: kind.usual_severity(),
            since_wall_ms,
            site: String::new(),
            cause: cause.into(),
            faults: Vec::new(),
            advice: String::new(),
            command: command.into(),
            state: String::new(),
            weeks: 0,
            silenced: false,
        }
    }

    /// Whether it has this identity.
    pub fn is_about(&self, kind: AlertKind, subject: &str) -> bool {
        self.kind == kind && self.subject == subject
    }

    /// Cause and advice in one text.
    pub fn text(&self) -> String {
        let text = format!("{}.", self.cause.trim_end_matches('.'));
        if self.advice.is_empty() { text } else { format!("{text} {}.", self.advice) }
    }

    /// The same with the command, unless it is named already.
    pub fn full_text(&self) -> String {
        let text = self.text();
        if text.contains(&format!("`{}`", self.command)) { text } else { format!("{text} Next: `{}`", self.command) }
    }
}

/// Why a probe fails.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, schemars::JsonSchema)]
pub struct ProbeFault {
    /// The name of the probe.
    pub probe: String,
    /// The kind of failure.
    pub reason: Reason,
    /// What the probe said, such as a status code.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub detail: Option<Box<str>>,
}

impl ProbeFault {
    /// Why it fails, without the probe's name, and with its detail only where that adds something, such as a status code.
    pub fn in_short(&self) -> String {
        if let Some(detail) = self.reason.own_detail(self.detail.as_deref()) {
            return detail.into();
        }
        // These details end with their remedy.
        let max_chars = if matches!(self.reason, Reason::Tls | Reason::OtherHost) { 200 } else { 100 };
        let what = self.reason.explanation();
        let detail = self.detail.as_deref().filter(|_| !Reading::Down(self.reason).is_silence());
        match detail.and_then(|detail| detail.lines().next()) {
            Some(detail) => format!("{what} ({})", detail.chars().take(max_chars).collect::<String>()),
            None => what.into(),
        }
    }
}

impl fmt::Display for ProbeFault {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let what = self.reason.explanation();
        match &self.detail {
            Some(detail) if self.reason == Reason::Unmapped => write!(f, "{detail} (probe {})", self.probe),
            Some(detail) => write!(f, "{what} (probe {}: {detail})", self.probe),
            None => write!(f, "{what} (probe {})", self.probe),
        }
    }
}
