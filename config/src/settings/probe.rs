//! Probes and self-checks.

use std::collections::BTreeMap;
use std::net::IpAddr;
use std::path::PathBuf;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use understudy_core::Domain;

use super::certificate::CertificateProbe;
use super::{ExpectJson, defaults, names};
use crate::{ConnectTo, SecretRef, Span};

/// What must work before the daemon trusts its probes of the active site.
#[derive(Debug, Clone, PartialEq, Deserialize, Serialize, JsonSchema)]
#[serde(try_from = "WrittenSelfCheck")]
#[schemars(with = "WrittenSelfCheck")]
pub struct SelfCheck {
    /// The name of the self-check.
    pub name: String,
    /// The kind of the self-check.
    #[serde(flatten)]
    pub kind: ProbeKind,
    /// Checks of one group are alternatives: one that works is enough.
    pub group: Option<String>,
    /// The time from one start to the next.
    pub period: Span,
    /// Total timeout of one probe.
    pub timeout: Span,
}

/// A probe, with its period.
#[derive(Debug, Clone, PartialEq, Deserialize, Serialize, JsonSchema)]
#[serde(try_from = "WrittenProbe")]
#[schemars(with = "WrittenProbe")]
pub struct Probe {
    /// The name of the probe.
    pub name: String,
    /// What it reports on; each kind has its own default.
    pub domain: Option<Domain>,
    /// The kind of the probe.
    #[serde(flatten)]
    pub kind: ProbeKind,
    /// The time from one start to the next.
    pub period: Span,
    /// Total timeout of one probe.
    pub timeout: Span,
    /// Timeout of the connection alone; two thirds of `timeout` if left out.
    pub connect_timeout: Option<Span>,
    /// How many consecutive Down readings make it down.
    pub fall: u32,
    /// How many consecutive Up readings make it up.
    pub rise: u32,
}

impl Probe {
    /// Its domain: the configured one, or the default of its kind.
    #[must_use]
    pub fn effective_domain(&self) -> Domain {
        self.domain.unwrap_or(match self.kind {
            ProbeKind::Nexus(_)
            | ProbeKind::Http(_)
            | ProbeKind::Tcp(_)
            | ProbeKind::Dns(_)
            | ProbeKind::Exec(_)
            | ProbeKind::Kind(_) => Domain::Service,
            ProbeKind::Kubernetes(_) => Domain::ControlPlane,
            ProbeKind::RbdMirror(_) | ProbeKind::Rook(_) | ProbeKind::Ceph(_) => Domain::Storage,
        })
    }

    /// Whether it can report Down. `rbd_mirror` cannot, because an outage of the active site and one of the network
    /// look the same to it. Nor can `rook`, whose data is up to a minute old, or the certificate probe.
    #[must_use]
    pub fn votes(&self) -> bool {
        !matches!(self.kind, ProbeKind::RbdMirror(_) | ProbeKind::Rook(_) | ProbeKind::Kind(_))
    }

    /// Whether it uploads an artifact.
    pub(crate) fn uploads(&self) -> bool {
        matches!(self.kind, ProbeKind::Nexus(NexusAspect::Canary))
    }
}

/// The kind of a probe: one key of these.
#[derive(Debug, Clone, PartialEq, Serialize)]
#[serde(rename_all = "snake_case")]
#[expect(clippy::large_enum_variant, reason = "most probes are of the large kind, and settings are read once")]
pub enum ProbeKind {
    /// One aspect of the pair's Nexus.
    Nexus(NexusAspect),
    /// An API server: `primary` or `standby` of `clusters`.
    Kubernetes(WhichCluster),
    /// The mirrored images, read at the standby site.
    RbdMirror(RbdMirrorProbe),
    /// What Rook reports of the mirror.
    Rook(RookProbe),
    /// A read on a Ceph cluster.
    Ceph(CephProbe),
    /// An HTTP request.
    Http(HttpProbe),
    /// A TCP connection.
    Tcp(TcpProbe),
    /// A DNS query.
    Dns(DnsProbe),
    /// A program: exit 0 = Up, 1 = Down, anything else Unknown.
    Exec(ExecProbe),
    /// The expiry of a certificate.
    Kind(CertificateProbe),
}

impl ProbeKind {
    /// Its key in the settings.
    #[must_use]
    pub fn key(&self) -> &'static str {
        match self {
            ProbeKind::Nexus(_) => "nexus",
            ProbeKind::Kubernetes(_) => "kubernetes",
            ProbeKind::RbdMirror(_) => "rbd_mirror",
            ProbeKind::Rook(_) => "rook",
            ProbeKind::Ceph(_) => "ceph",
            ProbeKind::Http(_) => "http",
            ProbeKind::Tcp(_) => "tcp",
            ProbeKind::Dns(_) => "dns",
            ProbeKind::Exec(_) => "exec",
            ProbeKind::Kind(_) => "kind",
        }
    }
}

/// Defines a struct with one optional key for each kind. With serde's `flatten`, errors would lose their line.
macro_rules! with_kind {
    ($(#[$doc:meta])* struct $name:ident { $($(#[$fdoc:meta])* $field:ident: $type:ty,)* }) => {
        $(#[$doc])*
        #[derive(Deserialize, JsonSchema)]
        #[serde(deny_unknown_fields)]
        #[schemars(extend("oneOf" = KINDS.map(|kind| serde_json::json!({ "required": [kind] }))))]
        struct $name {
            $($(#[$fdoc])* $field: $type,)*
            /// One aspect of the pair's Nexus.
            #[serde(default)]
            nexus: Option<NexusAspect>,
            /// An API server: `primary` or `standby` of `clusters`.
            #[serde(default)]
            kubernetes: Option<WhichCluster>,
            /// The mirrored images, read at the standby site.
            #[serde(default)]
            rbd_mirror: Option<RbdMirrorProbe>,
            /// What Rook reports of the mirror.
            #[serde(default)]
            rook: Option<RookProbe>,
            /// A read on a Ceph cluster.
            #[serde(default)]
            ceph: Option<CephProbe>,
            /// An HTTP request.
            #[serde(default)]
            http: Option<HttpProbe>,
            /// A TCP connection.
            #[serde(default)]
            tcp: Option<TcpProbe>,
            /// A DNS query.
            #[serde(default)]
            dns: Option<DnsProbe>,
            /// A program: exit 0 = Up, 1 = Down, anything else Unknown.
            #[serde(default)]
            exec: Option<ExecProbe>,
            /// `certificate`: warns before the certificate of the public name expires.
            #[serde(default)]
            kind: Option<CertificateProbe>,
        }

        impl $name {
            fn take_kind(&mut self) -> Result<ProbeKind, String> {
                let found = [
                    self.nexus.take().map(ProbeKind::Nexus),
                    self.kubernetes.take().map(ProbeKind::Kubernetes),
                    self.rbd_mirror.take().map(ProbeKind::RbdMirror),
                    self.rook.take().map(ProbeKind::Rook),
                    self.ceph.take().map(ProbeKind::Ceph),
                    self.http.take().map(ProbeKind::Http),
                    self.tcp.take().map(ProbeKind::Tcp),
                    self.dns.take().map(ProbeKind::Dns),
                    self.exec.take().map(ProbeKind::Exec),
                    self.kind.take().map(ProbeKind::Kind),
                ];
                only_kind(&self.name, found.into_iter().flatten().collect())
            }
        }
    };
}

const KINDS: [&str; 10] = ["nexus", "kubernetes", "rbd_mirror", "rook", "ceph", "http", "tcp", "dns", "exec", "kind"];

/// A probe has exactly one kind.
fn only_kind(name: &str, mut found: Vec<ProbeKind>) -> Result<ProbeKind, String> {
    if found.len() > 1 {
        let count = found.len();
        let kinds = found.iter().map(ProbeKind::key).collect::<Vec<_>>().join(", ");
        return Err(format!(
            "{name:?} has {count} kinds ({kinds}): keep one, and write a probe of its own for each other"
        ));
    }
    found.pop().ok_or_else(|| format!("{name:?} has no kind: write one key of {}", KINDS.join(", ")))
}

with_kind! {
    /// What must work before the daemon trusts its probes of the active site.
    struct WrittenSelfCheck {
        /// The name of the self-check.
        name: String,
        /// Checks of one group are alternatives: one that works is enough. `http`, `tcp` and `dns` are in the group
        /// `neutral` by default. Any other kind has no group, and must work.
        #[serde(default)]
        group: Option<String>,
        /// The time from one start to the next.
        #[serde(default = "defaults::period")]
        period: Span,
        /// Total timeout of one probe.
        #[serde(default = "defaults::timeout")]
        timeout: Span,
    }
}

impl TryFrom<WrittenSelfCheck> for SelfCheck {
    type Error = String;

    fn try_from(mut written: WrittenSelfCheck) -> Result<Self, String> {
        let kind = written.take_kind()?;
        let WrittenSelfCheck { name, group, period, timeout, .. } = written;
        Ok(Self { name, kind, group, period, timeout })
    }
}

with_kind! {
    /// A probe, with its period.
    struct WrittenProbe {
        /// The name of the probe.
        name: String,
        /// What it reports on: `service`, `control_plane` or `storage`; each kind has its own default.
        #[serde(default)]
        #[schemars(with = "Option<names::DomainName>")]
        domain: Option<Domain>,
        /// The time from one start to the next.
        #[serde(default = "defaults::period")]
        period: Span,
        /// Total timeout of one probe.
        #[serde(default = "defaults::timeout")]
        timeout: Span,
        /// Timeout of the connection alone; two thirds of `timeout` if left out.
        #[serde(default)]
        connect_timeout: Option<Span>,
        /// How many consecutive Down readings make it down.
        #[serde(default = "defaults::fall")]
        fall: u32,
        /// How many consecutive Up readings make it up.
        #[serde(default = "defaults::rise")]
        rise: u32,
    }
}

impl TryFrom<WrittenProbe> for Probe {
    type Error = String;

    fn try_from(mut written: WrittenProbe) -> Result<Self, String> {
        let kind = written.take_kind()?;
        let WrittenProbe { name, domain, period, timeout, connect_timeout, fall, rise, .. } = written;
        Ok(Self { name, domain, kind, period, timeout, connect_timeout, fall, rise })
    }
}

/// The aspect of a Nexus to probe.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Deserialize, Serialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
pub enum NexusAspect {
    /// The web layer responds, and it is the configured Nexus.
    Status,
    /// Nexus reports that it accepts writes.
    Writable,
    /// The named system checks.
    Checks,
    /// An artifact written and read back: the only probe that detects a failed disk.
    Canary,
}

/// One of the two clusters.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Deserialize, Serialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
pub enum WhichCluster {
    /// The cluster of the active site.
    Primary,
    /// The cluster of the standby site.
    Standby,
}

impl WhichCluster {
    /// Its key in the settings.
    pub(crate) fn name(self) -> &'static str {
        match self {
            WhichCluster::Primary => "primary",
            WhichCluster::Standby => "standby",
        }
    }
}

settings! {
    /// The mirrored images, read at the standby site. It never reports Down.
    pub struct RbdMirrorProbe {
        /// The pool; images and command come from the pair's `storage`.
        pub pool: String,
    }
}

settings! {
    /// What Rook, and csi-addons where it promotes, report of the mirror in the cluster of the site that is probed. Its Down counts towards no outage.
    pub struct RookProbe {
        /// The `CephBlockPool`.
        pub pool: String,
        /// The namespace of Rook's objects.
        #[serde(default = "defaults::rook_namespace")]
        pub namespace: String,
    }
}

settings! {
    /// A read on a Ceph cluster, with a read-only user.
    pub struct CephProbe {
        /// Its `ceph.conf`.
        pub config: PathBuf,
        /// The user, such as `client.watch`.
        #[serde(default)]
        pub user: Option<String>,
        /// Keyring of that user.
        #[serde(default)]
        pub keyring: Option<PathBuf>,
        /// The pool to read.
        pub pool: String,
        /// The `rbd` program.
        #[serde(default = "defaults::rbd")]
        pub rbd: Vec<String>,
    }
}

impl CephProbe {
    /// The `rbd` program with the arguments that select this cluster.
    #[must_use]
    pub fn command(&self) -> Vec<String> {
        let mut words = self.rbd.clone();
        words.extend(["--conf".to_owned(), self.config.display().to_string()]);
        words.extend(self.user.iter().flat_map(|user| ["--name".to_owned(), user.clone()]));
        words.extend(self.keyring.iter().flat_map(|keyring| ["--keyring".to_owned(), keyring.display().to_string()]));
        words
    }
}

settings! {
    /// An HTTP request on a new connection. Redirects within the host are followed unless `expect` names their code.
    pub struct HttpProbe {
        /// The URL to request.
        pub url: url::Url,
        /// Where to connect instead of resolving the URL's host.
        #[serde(default)]
        pub connect_to: Option<ConnectTo>,
        /// Codes that are Up, such as `200`, `[200, 401]`, `3xx` or `200-399`; any of 2xx if left out.
        #[serde(default)]
        pub expect: Vec<u16>,
        /// A text that the response must contain.
        #[serde(default)]
        pub contains: Option<String>,
        /// PEM file with the roots to trust instead of the system's.
        #[serde(default)]
        pub ca: Option<PathBuf>,
        /// The user for HTTP basic authentication.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        pub user: Option<String>,
        /// That user's password.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        pub password: Option<SecretRef>,
        /// The HTTP proxy to use. That of the environment is never used by a probe.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        pub proxy: Option<url::Url>,
        /// The HTTP method; POST with a body, and GET without one, if left out.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        pub method: Option<String>,
        /// Additional headers.
        #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
        pub headers: BTreeMap<String, String>,
        /// Headers whose value is a secret, such as `authorization`.
        #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
        pub secret_headers: BTreeMap<String, SecretRef>,
        /// The body of the request. A text is sent as it is, and anything else as JSON.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        pub body: Option<serde_json::Value>,
        /// A text that the response must not contain.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        pub not_contains: Option<String>,
        /// A regular expression that must be found in the response.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        pub expect_text: Option<String>,
        /// Fields of a JSON response, and the value that each must have.
        #[serde(default, skip_serializing_if = "Vec::is_empty")]
        pub expect_json: Vec<ExpectJson>,
        /// A response that takes longer is Down.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        pub max_response_time: Option<Span>,
        /// Other hosts that belong to the service. A redirect to any other host, such as that of a login page, is not Up.
        #[serde(default, skip_serializing_if = "Vec::is_empty")]
        pub redirects_to: Vec<String>,
        /// Whether a Nexus that is only watched is Up while it takes no uploads.
        #[serde(default, skip_serializing_if = "std::ops::Not::not")]
        pub allow_read_only: bool,
    }
}

impl HttpProbe {
    /// A GET of `url` with default settings.
    ///
    /// # Panics
    /// Never: every other key has a default.
    #[must_use]
    pub fn get(url: url::Url) -> Self {
        serde_json::from_value(serde_json::json!({ "url": url })).expect("a URL is enough")
    }

    /// The method of its request.
    #[must_use]
    pub fn effective_method(&self) -> &str {
        self.method.as_deref().unwrap_or(if self.body.is_some() { "POST" } else { "GET" })
    }

    /// Whether the body of the response decides about the reading.
    #[must_use]
    pub fn judges_body(&self) -> bool {
        [&self.contains, &self.not_contains, &self.expect_text].iter().any(|text| text.is_some())
            || !self.expect_json.is_empty()
    }

    /// The secrets that its request needs.
    pub fn secrets(&self) -> impl Iterator<Item = &SecretRef> {
        self.password.iter().chain(self.secret_headers.values())
    }
}

settings! {
    /// A TCP connection.
    pub struct TcpProbe {
        /// `HOST:PORT`.
        pub address: String,
    }
}

settings! {
    /// A DNS query.
    pub struct DnsProbe {
        /// The name to ask for.
        pub name: String,
        /// The server to ask; the system's if left out.
        #[serde(default)]
        pub server: Option<std::net::SocketAddr>,
        /// The address that must be among the answers.
        #[serde(default)]
        pub expect: Option<IpAddr>,
    }
}

settings! {
    /// A program.
    pub struct ExecProbe {
        /// Program and arguments; no shell.
        pub command: Vec<String>,
    }
}
