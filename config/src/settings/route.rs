//! The settings of the steps `verify`, `route` and `route-check`.

mod destination;
mod dns_update;

use std::collections::BTreeMap;
use std::net::IpAddr;
use std::path::PathBuf;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

pub use self::destination::{Destination, RecordValue};
pub use self::dns_update::DnsUpdate;
use super::{HttpProbe, defaults};
use crate::{SecretRef, Span};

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
            RouteTarget::Webhook(webhook) => webhook.read.as_ref()?.expect.parse().ok(),
        }
    }

    /// Reverses the target, so that it routes to the active site.
    pub(super) fn reverse(&mut self) -> Result<(), &'static str> {
        match self {
            RouteTarget::DnsUpdate(update) => {
                std::mem::swap(&mut update.from, &mut update.to);
                std::mem::swap(&mut update.from_alias, &mut update.to_alias);
            }
            RouteTarget::Switch(switch) => std::mem::swap(&mut switch.from, &mut switch.to),
            RouteTarget::Webhook(webhook) => {
                let Some(read) = &mut webhook.read else { return Err("nothing reads it back: add read") };
                let Some(before) = &mut read.before else {
                    return Err("read.before is missing: write the value that means the site to return to");
                };
                std::mem::swap(before, &mut read.expect);
                if webhook.call.body.as_ref().is_some_and(|body| !body.to_string().contains("{{to}}")) {
                    return Err("its body always names the same site: write {{to}} there");
                }
            }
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

/// A route switched by webhook, and read back.
#[derive(Debug, Clone, PartialEq, Deserialize, Serialize, JsonSchema)]
#[serde(from = "WrittenRouteWebhook")]
#[schemars(with = "WrittenRouteWebhook")]
pub struct RouteWebhook {
    /// The call that switches.
    #[serde(flatten)]
    pub call: Webhook,
    /// The call that reads the value back. Without it, the response to the switch is trusted.
    pub read: Option<ReadBack>,
}

settings! {
    /// A call that reads a value.
    pub struct ReadBack {
        /// The URL to GET.
        pub url: url::Url,
        /// JSON pointer (RFC 6901) into the answer. In place of an index, `KEY=TEXT,KEY=TEXT` names the only item with those fields.
        pub pointer: String,
        /// The value for the standby site.
        pub expect: String,
        /// The value for the active site. A value other than this or `expect` stops the step.
        #[serde(default)]
        pub before: Option<String>,
    }
}

/// Defines a struct with the keys of a webhook. With serde's `flatten`, errors would lose their line.
macro_rules! with_webhook {
    ($(#[$doc:meta])* $vis:vis struct $name:ident { $($(#[$fdoc:meta])* pub $field:ident: $type:ty,)* }) => {
        $(#[$doc])*
        #[derive(Debug, Clone, PartialEq, Deserialize, Serialize, JsonSchema)]
        #[serde(deny_unknown_fields)]
        $vis struct $name {
            /// The URL to call; `file:PATH` or `env:NAME` if it is a secret.
            pub url: super::CallUrl,
            /// The HTTP method.
            #[serde(default = "defaults::method")]
            pub method: String,
            /// Additional headers.
            #[serde(default)]
            pub headers: BTreeMap<String, String>,
            /// Headers whose value is a secret, such as `authorization`.
            #[serde(default)]
            pub secret_headers: BTreeMap<String, SecretRef>,
            /// The body: any JSON. In its strings, `{{pair}}`, `{{site}}`, `{{run}}`, `{{step}}`, `{{epoch}}`,
            /// `{{key}}`, `{{event}}`, `{{message}}`, `{{link}}`, `{{before}}`, `{{to}}` and `{{secret:NAME}}` are
            /// replaced. A standard event if left out.
            #[serde(default)]
            #[schemars(with = "Option<serde_json::Map<String, serde_json::Value>>")]
            pub body: Option<serde_json::Value>,
            /// The secrets that the body may use as `{{secret:NAME}}`, by their names.
            #[serde(default)]
            pub secrets: BTreeMap<String, SecretRef>,
            /// The signing secret (`whsec_…` or raw).
            #[serde(default)]
            pub secret: Option<SecretRef>,
            /// Status codes that mean success; any 2xx if left out.
            #[serde(default)]
            pub expect: Vec<u16>,
            /// A field of the answer that must have a value.
            #[serde(default)]
            pub expect_json: Option<ExpectJson>,
            /// Total timeout.
            #[serde(default = "defaults::call")]
            pub timeout: Span,
            /// PEM file with the roots to trust instead of the system's.
            #[serde(default)]
            pub ca: Option<PathBuf>,
            /// The HTTP proxy to use. Without it the call is direct; only a notice that cannot be delivered directly
            /// tries the proxy of the environment.
            #[serde(default, skip_serializing_if = "Option::is_none")]
            pub proxy: Option<url::Url>,
            $($(#[$fdoc])* pub $field: $type,)*
        }
    };
}

with_webhook! {
    /// An HTTP call, signed as Standard Webhooks prescribe.
    pub struct Webhook {}
}

with_webhook! {
    /// A route switched by webhook, and read back.
    struct WrittenRouteWebhook {
        /// The call that reads the value back. Without it, the response to the switch is trusted.
        #[serde(default)]
        pub read: Option<ReadBack>,
    }
}

impl From<WrittenRouteWebhook> for RouteWebhook {
    fn from(written: WrittenRouteWebhook) -> Self {
        let call = Webhook {
            url: written.url,
            method: written.method,
            headers: written.headers,
            secret_headers: written.secret_headers,
            body: written.body,
            secrets: written.secrets,
            secret: written.secret,
            expect: written.expect,
            expect_json: written.expect_json,
            timeout: written.timeout,
            ca: written.ca,
            proxy: written.proxy,
        };
        Self { call, read: written.read }
    }
}

settings! {
    /// A field of an answer.
    pub struct ExpectJson {
        /// JSON pointer (RFC 6901).
        pub pointer: String,
        /// The value it must have.
        #[schemars(with = "serde_json::Map<String, serde_json::Value>")]
        pub equals: serde_json::Value,
    }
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
