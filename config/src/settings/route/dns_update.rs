//! The settings of a signed DNS update.

use std::net::{IpAddr, SocketAddr};

use schemars::{JsonSchema, Schema, SchemaGenerator};
use serde::{Deserialize, Serialize};

use super::destination::{Destination, RecordValue};
use crate::settings::defaults;
use crate::{SecretRef, Span};

/// A signed DNS update (RFC 2136, RFC 8945), only if the record has the old value.
#[derive(Debug, Clone, PartialEq, Deserialize, Serialize)]
#[serde(try_from = "Written", into = "Written")]
pub struct DnsUpdate {
    /// The zone's primary server.
    pub server: SocketAddr,
    /// The zone.
    pub zone: String,
    /// The name, within the zone or absolute.
    pub name: String,
    /// The addresses of the standby site; empty if it has an alias.
    pub to: Vec<IpAddr>,
    /// The target of the CNAME that means the standby site.
    pub to_alias: Option<String>,
    /// The addresses of the active site; empty if it has an alias.
    pub from: Vec<IpAddr>,
    /// The target of the CNAME that means the active site.
    pub from_alias: Option<String>,
    /// The TTL of the new record. `None` keeps that of the old one, but at most [`DnsUpdate::longest_ttl`].
    pub ttl: Option<Span>,
    /// Name of the TSIG key.
    pub key_name: String,
    /// `hmac-sha256`, `hmac-sha384` or `hmac-sha512`.
    pub algorithm: String,
    /// The key, base64.
    pub tsig: SecretRef,
    /// Total timeout.
    pub timeout: Span,
}

impl DnsUpdate {
    /// The longest time to live that the new record may get.
    #[must_use]
    pub fn longest_ttl(&self) -> Span {
        self.ttl.unwrap_or(Span::secs(60))
    }

    /// The records that mean the active site.
    #[must_use]
    pub fn active(&self) -> Destination {
        Destination { addresses: self.from.iter().copied().collect(), alias: self.from_alias.clone() }
    }

    /// The records that mean the standby site.
    #[must_use]
    pub fn standby(&self) -> Destination {
        Destination { addresses: self.to.iter().copied().collect(), alias: self.to_alias.clone() }
    }
}

/// A signed DNS update (RFC 2136, RFC 8945), only if the record has the old value.
#[derive(Deserialize, Serialize, JsonSchema)]
#[serde(deny_unknown_fields)]
struct Written {
    /// The zone's primary server.
    server: SocketAddr,
    /// The zone.
    zone: String,
    /// The name, within the zone or absolute.
    name: String,
    /// The addresses of the standby site, or one host name for a CNAME; never empty.
    to: Vec<RecordValue>,
    /// The addresses or the host name of the active site. Any other value stops the step.
    from: Vec<RecordValue>,
    /// Time to live of the new record; if left out that of the old one, but at most 60s.
    #[serde(default)]
    ttl: Option<Span>,
    /// Name of the TSIG key.
    key_name: String,
    /// `hmac-sha256`, `hmac-sha384` or `hmac-sha512`.
    #[serde(default = "defaults::algorithm")]
    algorithm: String,
    /// The key, base64.
    tsig: SecretRef,
    /// Total timeout.
    #[serde(default = "defaults::call")]
    timeout: Span,
}

impl TryFrom<Written> for DnsUpdate {
    type Error = String;

    fn try_from(written: Written) -> Result<Self, String> {
        let Written { server, zone, name, to, from, ttl, key_name, algorithm, tsig, timeout } = written;
        let (to_alias, from_alias) = (Destination::of(&to)?.alias, Destination::of(&from)?.alias);
        let [to, from] = [to, from].map(|values| {
            let address = |value| if let RecordValue::Address(address) = value { Some(address) } else { None };
            values.into_iter().filter_map(address).collect()
        });
        Ok(Self { server, zone, name, to, to_alias, from, from_alias, ttl, key_name, algorithm, tsig, timeout })
    }
}

impl From<DnsUpdate> for Written {
    fn from(update: DnsUpdate) -> Self {
        let DnsUpdate { server, zone, name, to, to_alias, from, from_alias, ttl, key_name, algorithm, tsig, timeout } =
            update;
        let [to, from] = [(to, to_alias), (from, from_alias)].map(|(addresses, alias)| {
            addresses.into_iter().map(RecordValue::Address).chain(alias.map(RecordValue::Alias)).collect()
        });
        Self { server, zone, name, to, from, ttl, key_name, algorithm, tsig, timeout }
    }
}

impl JsonSchema for DnsUpdate {
    fn schema_name() -> std::borrow::Cow<'static, str> {
        "DnsUpdate".into()
    }

    fn json_schema(generator: &mut SchemaGenerator) -> Schema {
        Written::json_schema(generator)
    }
}
