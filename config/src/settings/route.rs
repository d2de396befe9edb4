//! The settings of the steps `verify`, `route` and `route-check`.

mod destination;
mod dns_update;

use std::net::IpAddr;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

pub use self::destination::{Destination, RecordValue};
pub use self::dns_update::DnsUpdate;
use super::{HttpProbe, RouteWebhook, defaults};
use crate::Span;

settings! {
    /// Checks that the right Nexus runs, with the right data.
    pub struct Verify {
        /// Repositories that must be there.
        #[serde(default)]
        pub repositories: Vec<String>,
        /// Artifacts that must be downloaded intact.
        #[serde(default)]
        pub artifacts: Vec<Artifact>,
        /// For a service other than Nexus: a GET at the standby site that must return 2xx.
        #[serde(default)]
        pub http: Option<HttpProbe>,
        /// The timeout of the step.
        #[serde(default = "defaults::secs::<120>")]
        pub within: Span,
        /// The route may be switched for this long after `verify`.
        #[serde(default = "defaults::secs::<600>")]
        pub valid: Span,
    }
}

settings! {
    /// A known artifact.
    pub struct Artifact {
        /// `REPOSITORY/PATH`.
        pub path: String,
        /// Its SHA-256, hexadecimal.
        pub sha256: String,
    }
}

/// A target of the route: one key of these.
#[derive(Debug, Clone, PartialEq, Deserialize, Serialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
#[expect(clippy::large_enum_variant, reason = "there are a handful, read once")]
pub enum RouteTarget {
    /// An HTTP call.
    Webhook(RouteWebhook),
    /// A signed DNS update.
    DnsUpdate(DnsUpdate),
    /// Anything else that can be read and set.
    Switch(Switch),
}

impl RouteTarget {
    /// The records of the name after the switch, if the standby site's value is a list of DNS records.
    #[must_use]
    pub fn destination(&self) -> Option<Destination> {
        match self {
            RouteTarget::DnsUpdate(update) => Some(update.standby()),
            RouteTarget::Switch(switch) => switch.to.parse().ok(),
            RouteTarget::Webhook(RouteWebhook { read, to, .. }) => {
                read.iter().map(|read| &read.expect).chain(to).find_map(|value| value.parse().ok())
            }
        }
    }

    /// Whether its value can be read.
    #[must_use]
    pub fn is_readable(&self) -> bool {
        !matches!(self, RouteTarget::Webhook(webhook) if webhook.read.is_none())
    }

    /// Reverses the target, so that it routes to the active site.
    pub(super) fn reverse(&mut self) -> Result<(), &'static str> {
        match self {
            RouteTarget::DnsUpdate(update) => {
                std::mem::swap(&mut update.from, &mut update.to);
                std::mem::swap(&mut update.from_alias, &mut update.to_alias);
            }
            RouteTarget::Switch(switch) => std::mem::swap(&mut switch.from, &mut switch.to),
            RouteTarget::Webhook(webhook) => webhook.reverse()?,
        }
        Ok(())
    }
}

settings! {
    /// A route that is read, set and read back. `docs/routes.md` describes the kinds.
    pub struct Switch {
        /// The kind: `kubernetes`, `external_dns` or `program`.
        pub kind: String,
        /// The value for the active site. A value other than `from` or `to` stops the step.
        #[schemars(default)]
        pub from: String,
        /// The value for the standby site.
        #[schemars(default)]
        pub to: String,
        /// The settings of the kind; see docs/routes.md.
        #[schemars(default, with = "serde_json::Map<String, serde_json::Value>")]
        pub with: serde_json::Value,
        /// Total timeout of each call.
        #[serde(default = "defaults::call")]
        pub timeout: Span,
    }
}

impl Switch {
    /// The kind that patches an object in a cluster.
    pub const KUBERNETES: &str = "kubernetes";
    /// The kind that calls a webhook provider of external-dns.
    pub const EXTERNAL_DNS: &str = "external_dns";
}

settings! {
    /// Checks from outside that the public name resolves to the standby site.
    pub struct RouteCheck {
        /// The name to resolve; the public URL's host if left out.
        #[serde(default)]
        pub name: Option<String>,
        /// Authoritative servers: all must answer with the new address.
        #[serde(default)]
        pub authoritative: Vec<std::net::SocketAddr>,
        /// Caching resolvers. They are queried until the TTL expires, and those that still have the old address are
        /// reported.
        #[serde(default)]
        pub resolvers: Vec<std::net::SocketAddr>,
        /// The addresses of the standby site.
        #[serde(default)]
        pub expect: Vec<IpAddr>,
        /// Whether the nonce artifact of verify must be readable at the public address.
        #[serde(default = "defaults::yes")]
        pub nonce_through_public: bool,
        /// The timeout of the step.
        #[serde(default = "defaults::secs::<120>")]
        pub within: Span,
    }
}
