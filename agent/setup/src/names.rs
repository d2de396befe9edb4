//! Looks up the DNS zone of a public name, and the current records of a name.
//!
//! Start reading at [`zone_of`].

use std::collections::BTreeSet;
use std::net::IpAddr;
use std::time::Duration;

use anyhow::Result;
use hickory_resolver::TokioResolver;
use hickory_resolver::proto::rr::{Name, RData, RecordType};
use understudy_clients::dns::{self, Transport};
use understudy_config::Destination;

/// The timeout of a query to a given server.
const WITHIN: Duration = Duration::from_secs(3);

/// A zone, and the server that accepts its updates.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Zone {
    /// Without the trailing dot.
    pub name: String,
    pub server: Option<IpAddr>,
}

fn resolver() -> Result<TokioResolver> {
    Ok(TokioResolver::builder_tokio().and_then(|builder| builder.build())?)
}

/// The addresses of `name`; empty if it does not resolve.
pub async fn addresses(name: &str) -> Vec<IpAddr> {
    let Ok(resolver) = resolver() else { return Vec::new() };
    resolver.lookup_ip(name).await.map(|found| found.iter().collect()).unwrap_or_default()
}

/// The current records of a name.
#[derive(Debug, Clone, Default)]
pub struct Records {
    /// The target of its CNAME.
    pub alias: Option<String>,
    /// Its own addresses, or those of the CNAME target.
    pub addresses: BTreeSet<IpAddr>,
}

impl Records {
    /// The records of the name itself.
    pub fn own(&self) -> Destination {
        let addresses = if self.alias.is_some() { BTreeSet::new() } else { self.addresses.clone() };
        Destination { addresses, alias: self.alias.clone() }
    }
}

fn plain(name: &Name) -> String {
    name.to_ascii().trim_end_matches('.').to_lowercase()
}

fn absolute(name: &str) -> Option<Name> {
    Name::from_ascii(format!("{}.", name.trim_end_matches('.'))).ok()
}

/// The records of `name`, from `server` if that knows it, else from the system's resolver.
pub async fn records(name: &str, server: Option<IpAddr>) -> Records {
    let Some(name) = absolute(name) else { return Records::default() };
    if let Some(server) = server
        && let Ok(found) = dns::look_up((server, 53).into(), &name, Transport::ByTcp, WITHIN).await
        && found.authoritative
    {
        return Records { alias: found.alias.as_ref().map(plain), addresses: found.addresses };
    }
    let (mut records, Ok(resolver)) = (Records::default(), resolver()) else { return Records::default() };
    for kind in [RecordType::CNAME, RecordType::A, RecordType::AAAA] {
        let Ok(found) = resolver.lookup(name.clone(), kind).await else { continue };
        for record in found.answers() {
            match &record.data {
                RData::CNAME(alias) if record.name == name => records.alias = Some(plain(&alias.0)),
                data => records.addresses.extend(data.ip_addr()),
            }
        }
    }
    records
}

/// The zone that contains `name`; `None` if neither the system's resolver nor `server` reports one.
pub async fn zone_of(name: &str, server: Option<IpAddr>) -> Option<Zone> {
    let (resolver, mut zone) = (resolver().ok(), absolute(name)?);
    while zone.num_labels() > 1 {
        if let Some(server) = server {
            let address = (server, 53).into();
            let has =
                async |kind| dns::records(address, &zone, kind, None, WITHIN).await.is_ok_and(|all| !all.is_empty());
            if has(RecordType::SOA).await && !has(RecordType::CNAME).await {
                return Some(Zone { name: plain(&zone), server: Some(server) });
            }
        }
        if let Some(resolver) = &resolver
            && let Ok(found) = resolver.lookup(zone.clone(), RecordType::SOA).await
            // For an alias the answer may have the SOA of the zone that it points to.
            && let Some(RData::SOA(soa)) = found.answers().iter().find(|record| record.name == zone).map(|record| &record.data)
        {
            return Some(Zone { name: plain(&zone), server: addresses(&soa.mname.to_utf8()).await.first().copied() });
        }
        zone = zone.base_name();
    }
    None
}
