//! A protected pair: its addresses, when the active site counts as down, its limits.

use std::collections::BTreeMap;
use std::path::PathBuf;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use understudy_core::{Domain, Mode, Purpose, WitnessKind};

use super::{
    Compare, Deploy, ExpectJson, Fence, HttpProbe, OnClone, Probe, ProbeKind, Receiver, Restore, RouteCheck,
    RouteTarget, Short, Storage, Takeover, Verify, defaults, names,
};
use crate::{ConnectTo, SecretRef, Span};

settings! {
    /// A protected Nexus.
    pub struct Pair {
        /// The name of the pair.
        pub name: String,
        /// Allows less than the global `mode`.
        #[serde(default)]
        #[schemars(with = "Option<names::ModeName>")]
        pub mode: Option<Mode>,
        /// The namespace at both sites.
        #[serde(default)]
        pub namespace: Option<String>,
        /// Short form: the address of a web service that is no Nexus, to be watched.
        #[serde(default, skip_serializing)]
        pub url: Short<url::Url>,
        /// The Nexus itself.
        #[serde(default)]
        pub nexus: Option<Nexus>,
        /// Probes of the active site.
        pub probes: Vec<Probe>,
        /// Probes of the standby site, for when it is the active one.
        #[serde(default)]
        pub standby_probes: Vec<Probe>,
        /// Other observers.
        #[serde(default)]
        pub witnesses: Vec<Witness>,
        /// What counts as the whole site being down.
        pub site_down_when: Quorum,
        /// Continuous witnessed time before `SiteDown`. By default 30s for a service that is only watched or switched.
        #[serde(default = "defaults::hold_down")]
        pub hold_down: Span,
        /// An Up reading younger than this blocks `SiteDown`; a third of the hold-down if left out.
        #[serde(default)]
        pub veto_within: Option<Span>,
        /// Damping of a flapping target.
        #[serde(default)]
        pub flap: Flap,
        /// The greatest possible loss that needs no override.
        pub rpo_max: Span,
        /// The target for the time to recover. A pair that is expected to miss it is at risk; no failover depends on it.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        pub rto_max: Option<Span>,
        /// What a block snapshot of a running Nexus lacks; shorter only where snapshots are taken with the file system frozen or synced.
        #[serde(default = "defaults::writeback")]
        pub writeback_window: Span,
        /// The consistency points of several images may lie this far apart.
        #[serde(default = "defaults::secs::<60>")]
        pub skew_max: Span,
        /// The volumes.
        pub storage: Storage,
        /// How the standby site takes over.
        #[serde(default)]
        pub takeover: Takeover,
        /// Details of `takeover: clone`.
        #[serde(default)]
        pub clone: OnClone,
        /// The comparison of the standby's copy with the active site.
        #[serde(default)]
        pub compare: Compare,
        /// What is stopped at the active site before the promote.
        #[serde(default)]
        pub fence: Fence,
        /// The objects to restore at the standby site.
        #[serde(default)]
        pub restore: Option<Restore>,
        /// The custom resource to deploy at the standby site.
        #[serde(default)]
        pub deploy: Option<Deploy>,
        /// Is it the right Nexus, with the right data?
        pub verify: Verify,
        /// The targets of the route, in order.
        pub route: Vec<RouteTarget>,
        /// Proof from outside.
        #[serde(default)]
        pub route_check: Option<RouteCheck>,
        /// Who gets alerts and events.
        #[serde(default)]
        pub notify: Vec<Receiver>,
        /// An approval request can be answered for this long.
        #[serde(default = "defaults::approval")]
        pub approval_ttl: Span,
        /// Only sets `blocked_until_wall_ms` in the status. After a failover there is no automatic one until `unblock`, whatever this says.
        #[serde(default = "defaults::secs::<{ 12 * 3600 }>")]
        pub recovery_block: Span,
        /// Limits of the plan's steps.
        #[serde(default)]
        pub limits: Limits,
        /// Short form: PEM file with the roots to trust for `url` instead of the system's.
        #[serde(default, skip_serializing)]
        pub ca: Short<PathBuf>,
        /// Short form: the user for HTTP basic authentication at `url`.
        #[serde(default, skip_serializing)]
        pub user: Short<String>,
        /// Short form: that user's password.
        #[serde(default, skip_serializing)]
        pub password: Short<SecretRef>,
        /// Short form: a text that the answer of `url` must contain.
        #[serde(default, skip_serializing)]
        pub contains: Short<String>,
        /// Short form: the codes of `url` that are Up, such as `200`, `[200, 401]`, `3xx` or `200-399`.
        #[serde(default, skip_serializing)]
        pub expect: Short<Vec<u16>>,
        /// Short form: the time between two probes of `url`.
        #[serde(default, skip_serializing)]
        pub period: Short<Span>,
        /// Short form: the HTTP proxy through which `url` is probed.
        #[serde(default, skip_serializing)]
        pub proxy: Short<url::Url>,
        /// Short form: the timeout of one probe of `url`.
        #[serde(default, skip_serializing)]
        pub timeout: Short<Span>,
        /// Short form: the HTTP method of that probe.
        #[serde(default, skip_serializing)]
        pub method: Short<String>,
        /// Short form: its additional headers.
        #[serde(default, skip_serializing)]
        pub headers: Short<BTreeMap<String, String>>,
        /// Short form: its headers whose value is a secret.
        #[serde(default, skip_serializing)]
        pub secret_headers: Short<BTreeMap<String, SecretRef>>,
        /// Short form: its body. A text is sent as it is, and anything else as JSON.
        #[serde(default, skip_serializing)]
        pub body: Short<serde_json::Value>,
        /// Short form: a text that the answer of `url` must not contain.
        #[serde(default, skip_serializing)]
        pub not_contains: Short<String>,
        /// Short form: a regular expression that must be found in that answer.
        #[serde(default, skip_serializing)]
        pub expect_text: Short<String>,
        /// Short form: fields of that answer, and the value that each must have.
        #[serde(default, skip_serializing)]
        pub expect_json: Short<Vec<ExpectJson>>,
        /// Short form: an answer of `url` that takes longer is Down.
        #[serde(default, skip_serializing)]
        pub max_response_time: Short<Span>,
        /// Short form: other hosts to which `url` may redirect.
        #[serde(default, skip_serializing)]
        pub redirects_to: Short<Vec<String>>,
        /// Short form: whether a Nexus that is only watched is Up while it takes no uploads.
        #[serde(default, skip_serializing)]
        pub allow_read_only: Short<bool>,
    }
}

impl Pair {
    /// The targets of the route with `from` and `to` exchanged, for a return.
    ///
    /// # Errors
    /// Why a target cannot be switched back.
    pub fn route_back(&self) -> Result<Vec<RouteTarget>, String> {
        let mut route = self.route.clone();
        for (number, target) in route.iter_mut().enumerate() {
            target.reverse().map_err(|why| format!("route {number} cannot be switched back: {why}"))?;
        }
        Ok(route)
    }

    /// The request of the first HTTP probe of the active site. It verifies that site before a switch routes traffic back to it.
    pub fn request_to_active(&self) -> Option<&HttpProbe> {
        self.probes.iter().find_map(|probe| match &probe.kind {
            ProbeKind::Http(request) => Some(request),
            _ => None,
        })
    }

    /// What it is there for.
    pub fn purpose(&self) -> Purpose {
        match (&self.storage, self.route.is_empty()) {
            (Storage::None, true) => Purpose::Watch,
            (Storage::None, false) => Purpose::Route,
            _ => Purpose::Failover,
        }
    }

    /// Whether it takes over by a promotion, and is drilled on full copies of its images.
    pub fn drills_on_copy(&self) -> bool {
        self.takeover == Takeover::Promote && self.clone.drill_on_copy
    }

    /// Whether the settings have all that a switchover needs of both sites.
    pub fn can_switch_over(&self) -> bool {
        self.storage.rbd().is_some()
            && self.restore.is_some()
            && self.deploy.is_some()
            && self.rbd_to_read_active().is_some()
    }

    /// Whether it has recovery points.
    pub fn takes_points(&self) -> bool {
        self.takeover == Takeover::Clone || self.clone.hold_hourly
    }

    /// Whether an isolated Nexus may be started at the standby site, beside the active one.
    pub fn has_second_nexus(&self) -> bool {
        self.takes_points() || self.clone.drill_on_copy
    }

    /// The `rbd` that may take snapshots at the active site.
    pub fn active_rbd(&self) -> Option<&[String]> {
        self.clone.rbd.as_deref().or(self.fence.demote.as_deref())
    }

    /// That `rbd`, or else the one of a probe: to read is enough where csi-addons demotes and promotes.
    pub fn rbd_to_read_active(&self) -> Option<Vec<String>> {
        let of_probe = |probe: &Probe| match &probe.kind {
            ProbeKind::Ceph(look) => Some(look.command()),
            _ => None,
        };
        self.active_rbd().map(<[String]>::to_vec).or_else(|| self.probes.iter().find_map(of_probe))
    }
}

settings! {
    /// The Nexus of a pair.
    pub struct Nexus {
        /// Short form: its custom resource, NAMESPACE/NAME; the pair's `namespace` and `name`.
        #[serde(default, skip_serializing)]
        pub resource: Short<String>,
        /// Short form: `public.url`.
        #[serde(default, skip_serializing)]
        pub url: Short<url::Url>,
        /// Short form: `public.ca`.
        #[serde(default, skip_serializing)]
        pub ca: Short<PathBuf>,
        /// Short form: `credentials.user`; `admin` if left out.
        #[serde(default, skip_serializing)]
        pub user: Short<String>,
        /// Short form: `credentials.password`.
        #[serde(default, skip_serializing)]
        pub password: Short<SecretRef>,
        /// The active site's own address.
        pub primary: Place,
        /// The standby site's own address.
        pub standby: Place,
        /// The address that users use.
        pub public: Place,
        /// Credentials for checks, canary and verify.
        #[serde(default)]
        pub credentials: Option<Credentials>,
        /// The `nodeId` of `service/rest/v1/system/node`, so that no other Nexus is taken for this one; a list if it has several nodes. Not
        /// compared if left out.
        #[serde(default)]
        pub node_id: Option<NodeId>,
        /// Checks of `status/check` that must be healthy.
        #[serde(default = "defaults::checks")]
        pub checks: Vec<String>,
        /// The repository in which canaries are written.
        #[serde(default = "defaults::canary")]
        pub canary_repository: String,
    }
}

impl Nexus {
    /// Whether each of `checks` must exist. Of the default list, written or not, only those count that this Nexus has.
    pub fn requires_every_check(&self) -> bool {
        self.checks != defaults::checks()
    }
}

/// What tells one Nexus from another.
#[derive(Debug, Clone, PartialEq, Deserialize, Serialize, JsonSchema)]
#[serde(untagged, expecting = "this is no text and no list of texts")]
pub enum NodeId {
    /// Of its only node.
    One(String),
    /// Of each of its nodes.
    AnyOf(Vec<String>),
}

impl NodeId {
    /// Whether the node `id` belongs to it.
    pub fn includes(&self, id: &str) -> bool {
        match self {
            NodeId::One(own) => own == id,
            NodeId::AnyOf(own) => own.iter().any(|own| own == id),
        }
    }
}

impl std::fmt::Display for NodeId {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match self {
            NodeId::One(id) => f.write_str(id),
            NodeId::AnyOf(ids) => f.write_str(&ids.join(" or ")),
        }
    }
}

settings! {
    /// An address of Nexus.
    pub struct Place {
        /// Its URL.
        pub url: url::Url,
        /// Where to connect instead of asking the DNS for the URL's host.
        #[serde(default)]
        pub connect_to: Option<ConnectTo>,
        /// PEM file with the roots to trust instead of the system's.
        #[serde(default)]
        pub ca: Option<PathBuf>,
    }
}

settings! {
    /// User and password.
    pub struct Credentials {
        /// The user's name.
        pub user: String,
        /// The password.
        pub password: SecretRef,
    }
}

settings! {
    /// Another `understudy witness`.
    pub struct Witness {
        /// The name of the witness.
        pub name: String,
        /// Where it runs.
        #[schemars(with = "names::WitnessKindName")]
        pub kind: WitnessKind,
        /// The address of the witness.
        pub url: url::Url,
        /// The shared secret that signs its answers.
        pub secret: SecretRef,
        /// Time between the starts of two requests.
        #[serde(default = "defaults::period")]
        pub period: Span,
        /// Total time-out of one request.
        #[serde(default = "defaults::timeout")]
        pub timeout: Span,
    }
}

settings! {
    /// At least so many of these domains.
    pub struct Quorum {
        /// How many domains must be Down ...
        pub at_least: u8,
        /// ... of these.
        #[schemars(with = "Vec<names::DomainName>")]
        pub of: Vec<Domain>,
    }
}

/// Damping of a flapping target.
#[derive(Debug, Clone, PartialEq, Deserialize, Serialize, JsonSchema)]
#[serde(deny_unknown_fields, default)]
pub struct Flap {
    /// This many changes of one signal ...
    pub changes: u32,
    /// ... within this time are flapping.
    pub window: Span,
    /// It ends when the signal has kept its state for this long; the hold-down if left out.
    pub quiet: Option<Span>,
}

impl Default for Flap {
    fn default() -> Self {
        Self { changes: 4, window: Span::secs(600), quiet: None }
    }
}

/// Limits of the plan's steps.
#[derive(Debug, Clone, PartialEq, Deserialize, Serialize, JsonSchema)]
#[serde(deny_unknown_fields, default)]
pub struct Limits {
    /// Tries of one step before an operator must act.
    pub attempts: u32,
    /// Time before the second try; doubled for each further one.
    pub retry_after: Span,
    /// A step that runs longer than this needs an operator.
    pub step_overdue: Span,
    /// A promote that runs longer than this needs an operator; it is never killed.
    pub promote_overdue: Span,
    /// How long the lease at the standby site lasts.
    pub lease: Span,
    /// No write is sent with less left of the lease.
    pub lease_margin: Span,
    /// The namespace of the lease at the standby site. It must exist before any failover, so it is not the pair's own.
    pub lease_namespace: String,
}

impl Default for Limits {
    fn default() -> Self {
        Self {
            attempts: 5,
            retry_after: Span::secs(1),
            step_overdue: Span::secs(300),
            promote_overdue: Span::secs(180),
            lease: Span::secs(30),
            lease_margin: Span::secs(12),
            lease_namespace: "default".into(),
        }
    }
}
