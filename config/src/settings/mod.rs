//! The types of the settings file. Each field is a key of `example.yaml`, which documents them.
//!
//! Start reading at [`Config`]. Every enum of kinds is written as a map with one key: `storage: { rbd: … }`. A probe's kind is
//! one flat key beside its settings: `nexus: status`.

use std::path::PathBuf;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use understudy_core::Mode;

use crate::{SecretRef, Span};

macro_rules! settings {
    ($(#[$doc:meta])* pub struct $name:ident { $($(#[$fdoc:meta])* pub $field:ident: $type:ty,)* }) => {
        $(#[$doc])*
        #[derive(Debug, Clone, PartialEq, Deserialize, Serialize, JsonSchema)]
        #[serde(deny_unknown_fields)]
        pub struct $name { $($(#[$fdoc])* pub $field: $type,)* }
    };
}

mod alertmanager;
mod call_url;
mod certificate;
mod compare;
pub(crate) mod connect_to;
pub(crate) mod defaults;
pub(crate) mod duration;
mod login_proxy;
mod names;
mod notify;
mod pair;
mod probe;
mod receiver;
mod route;
pub(crate) mod secret;
mod services;
mod sites;
mod storage;
mod tsig;
mod webhook;

pub use alertmanager::*;
pub use call_url::*;
pub use certificate::*;
pub use compare::*;
pub use login_proxy::*;
pub use notify::*;
pub use pair::*;
pub use probe::*;
pub use receiver::*;
pub use route::*;
pub use services::{ChatService, PagerService};
pub use sites::*;
pub use storage::*;
pub use tsig::TsigKey;
pub use webhook::*;

settings! {
    /// The settings file.
    pub struct Config {
        /// Short form: which of `sites` the daemon runs at. `--here` and `UNDERSTUDY_HERE` override it.
        #[serde(default, skip_serializing)]
        pub here: Short<String>,
        /// Short form: the two sites. Settings that are left out are derived from them.
        #[serde(default, skip_serializing)]
        pub sites: Short<Sites>,
        /// Short form: `notify` of each pair that has none of its own.
        #[serde(default, skip_serializing)]
        pub notify: Short<Vec<Receiver>>,
        /// The name of the site that the daemon runs at.
        pub site: String,
        /// The name of the other site.
        #[serde(default)]
        pub other_site: Option<String>,
        /// What may be done without an operator; a pair may allow less.
        #[schemars(with = "names::ModeName")]
        pub mode: Mode,
        /// Where journal and recordings are.
        pub state: State,
        /// Address of the HTTP API: `/live`, `/ready`, `/metrics`; the rest needs `tls` and `tokens`.
        #[serde(default)]
        pub listen: Option<Listen>,
        /// How the two clusters are reached.
        #[serde(default)]
        pub clusters: Clusters,
        /// What must work before the daemon trusts its probes of the active site.
        pub self_checks: Vec<SelfCheck>,
        /// When failover is suspended after a problem of the daemon itself, and limits across all pairs.
        #[serde(default)]
        pub doubt: SelfCheckLimits,
        /// Where logs and traces go.
        #[serde(default)]
        pub telemetry: Telemetry,
        /// A heartbeat to a dead man's switch, which alerts when it stops.
        #[serde(default)]
        pub heartbeat: Option<Heartbeat>,
        /// Stores the state at the standby's API server, so that a second daemon with the same settings can take over from this one.
        #[serde(default)]
        pub high_availability: Option<HighAvailability>,
        /// The protected pairs.
        pub pairs: Vec<Pair>,
    }
}

settings! {
    /// How daemons with the same settings share their state.
    pub struct HighAvailability {
        /// Encrypts the state in the cluster, and signs links. At least 32 characters, and the same at every replica.
        pub encryption_key: SecretRef,
    }
}

settings! {
    /// Where journal and recordings are.
    pub struct State {
        /// A directory that only the daemon's user may write.
        pub file: PathBuf,
        /// A segment of the journal is closed when it is larger than this.
        #[serde(default = "defaults::segment_bytes")]
        pub segment_bytes: u64,
    }
}

settings! {
    /// The HTTP API on TCP.
    pub struct Listen {
        /// Where it listens.
        pub address: std::net::SocketAddr,
        /// Certificate and key. Without them, only `/live`, `/ready` and, if enabled, `/metrics` and the witness are
        /// served.
        #[serde(default)]
        pub tls: Option<Tls>,
        /// The bearer tokens of the API.
        #[serde(default)]
        pub tokens: Vec<Token>,
        /// A reverse proxy that authenticates users of the web UI.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        pub login_proxy: Option<LoginProxy>,
        /// The public URL of the web UI, on this daemon or on a proxy in front of it. Notices then contain links.
        #[serde(default)]
        pub public_url: Option<url::Url>,
        /// Whether anyone with the link of an approval request may answer it without logging in.
        #[serde(default)]
        pub answer_by_link: bool,
        /// Whether `/metrics` is served here.
        #[serde(default)]
        pub metrics: bool,
        /// Reports what this daemon observes to daemons that have it among their `witnesses`; served with or without `tls`.
        #[serde(default)]
        pub witness: Option<WitnessServer>,
    }
}

settings! {
    /// The settings of this daemon as a witness.
    pub struct WitnessServer {
        /// Where it runs. Each signed response includes this, so that no daemon mistakes it for another kind.
        #[schemars(with = "names::WitnessKindName")]
        pub kind: understudy_core::WitnessKind,
        /// Signs what this daemon reports.
        pub secret: SecretRef,
    }
}

settings! {
    /// A server's certificate and key, PEM.
    pub struct Tls {
        /// Certificate chain.
        pub certificate: PathBuf,
        /// Private key.
        pub key: PathBuf,
    }
}

settings! {
    /// A bearer token.
    pub struct Token {
        /// The owner, who is journaled as the author of commands.
        pub subject: String,
        /// What it allows.
        pub role: ApiRole,
        /// The token.
        pub token: SecretRef,
    }
}

/// What a token allows; each includes the ones before it.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Deserialize, Serialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
pub enum ApiRole {
    /// May read.
    Viewer,
    /// May also approve or decline.
    Approver,
    /// May also start runs, retry, skip, abandon and pause.
    Operator,
}

/// When failover is suspended after a problem of the daemon itself, and limits across all pairs.
#[derive(Debug, Clone, PartialEq, Deserialize, Serialize, JsonSchema)]
#[serde(deny_unknown_fields, default)]
pub struct SelfCheckLimits {
    /// A pause of the daemon that is longer than this is a stall.
    pub stall: Span,
    /// The wall clock may jump by this much.
    pub clock_jump: Span,
    /// Failover stays suspended for this long after a failed self-check, a stall or a jump.
    pub blind_for: Span,
    /// A failed self-check, a copy older than `rpo_max` or a missing standby raises an alert after this time.
    pub page_after: Span,
    /// At most this many automatic failovers over all pairs ...
    pub automatic_max: u32,
    /// ... within this time.
    pub automatic_window: Span,
}

impl Default for SelfCheckLimits {
    fn default() -> Self {
        Self {
            stall: Span::secs(2),
            clock_jump: Span::secs(2),
            blind_for: Span::secs(5),
            page_after: Span::secs(300),
            automatic_max: 1,
            automatic_window: Span::secs(3600),
        }
    }
}

/// Where logs and traces go.
#[derive(Debug, Clone, PartialEq, Deserialize, Serialize, JsonSchema)]
#[serde(deny_unknown_fields, default)]
pub struct Telemetry {
    /// `text` or `json`.
    pub log_format: LogFormat,
    /// Filter of `tracing-subscriber`, such as `info` or `info,understudy_probes=debug`.
    pub log_filter: String,
    /// OTLP over HTTP; without it or `OTEL_EXPORTER_OTLP_ENDPOINT`, traces are off.
    pub otlp_endpoint: Option<url::Url>,
}

impl Default for Telemetry {
    fn default() -> Self {
        Self { log_format: LogFormat::Text, log_filter: "info,kube_client=off".into(), otlp_endpoint: None }
    }
}

/// The format of log lines.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Deserialize, Serialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
pub enum LogFormat {
    /// For people.
    Text,
    /// For log collectors.
    Json,
}

settings! {
    /// A heartbeat to a dead man's switch.
    pub struct Heartbeat {
        /// The URL to call; `file:PATH` or `env:NAME` if it is a secret.
        pub url: CallUrl,
        /// The interval.
        #[serde(default = "defaults::secs::<30>")]
        pub every: Span,
    }
}
