//! Sets up the route: finds the options that the sites and the DNS offer, prompts for a choice, and builds the targets.
//!
//! Start reading at [`choose`].

use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;
use std::path::PathBuf;
use std::str::FromStr;

use anyhow::{Context as _, Result, anyhow};
use serde_json::{Value, json};
use understudy_actions::external_dns::Instance;
use understudy_config::Destination;
use understudy_config::TsigKey;

use crate::InitOptions;
use crate::ask::Prompter;
use crate::names::{self, Records};
use crate::pod::items;
use crate::settings::{DnsUpdate, Method, Target};
use crate::sites::Site;

/// The kinds of route that `init` can set up.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum RouteKind {
    DnsUpdate,
    DnsEndpoint,
    ExternalDns,
    /// The administrator writes it into the settings.
    Later,
}

const KINDS: [(&str, RouteKind); 4] = [
    ("dns-update", RouteKind::DnsUpdate),
    ("dns-endpoint", RouteKind::DnsEndpoint),
    ("external-dns", RouteKind::ExternalDns),
    ("later", RouteKind::Later),
];

impl FromStr for RouteKind {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let known = KINDS.iter().find(|(name, _)| *name == text.replace('_', "-"));
        known.map(|(_, kind)| *kind).ok_or_else(|| format!("write one of {}", KINDS.map(|(name, _)| name).join(", ")))
    }
}

/// What the clusters offer for the route.
#[derive(Default)]
pub struct RouteOptions {
    /// The host names of Nexus beside the public one.
    pub other_hosts: BTreeSet<String>,
    /// `NAMESPACE/NAME` for a new DNSEndpoint.
    pub new_endpoint: String,
    /// The external-dns instances at the standby site.
    pub external_dns: Vec<Instance>,
    /// The DNSEndpoints there, as `NAMESPACE/NAME`, by their host names.
    pub endpoints: BTreeMap<String, String>,
}

impl RouteOptions {
    /// Adds what the standby site has.
    pub async fn inspect(&mut self, standby: &Site) {
        self.external_dns.clone_from(&standby.external_dns);
        // Without the right to list them, a new one is proposed.
        for object in standby.cluster.list("/apis/externaldns.k8s.io/v1alpha1/dnsendpoints").await.unwrap_or_default() {
            let text = |key: &str| object["metadata"][key].as_str().unwrap_or_default();
            for host in items(&object["spec"]["endpoints"]).filter_map(|endpoint| endpoint["dnsName"].as_str()) {
                let host = host.trim_end_matches('.').to_lowercase();
                self.endpoints.insert(host, format!("{}/{}", text("namespace"), text("name")));
            }
        }
    }
}

/// The route that was chosen.
#[derive(Default)]
pub struct Route {
    pub targets: Vec<Target>,
    pub key: Option<TsigKey>,
    /// A DNSEndpoint that the administrator must create.
    pub endpoint: Option<Value>,
}

impl Route {
    /// The DNSEndpoints that it switches, as `NAMESPACE/NAME`.
    pub fn objects(&self) -> BTreeSet<&str> {
        let objects = self.targets.iter().filter_map(|target| match &target.how {
            Method::DnsEndpoint { object } => Some(object.as_str()),
            Method::DnsUpdate(_) | Method::ExternalDns { .. } => None,
        });
        objects.collect()
    }
}

/// Prompts for how `host` is switched, and builds a target for each name of Nexus that can be switched the same way.
///
/// # Errors
/// If an answer or the key cannot be used.
pub async fn choose(
    host: &str,
    offered: &RouteOptions,
    wanted: &InitOptions,
    prompter: &Prompter,
    missing: &mut Vec<String>,
    show: &dyn Fn(&str),
) -> Result<Route> {
    let (active, standby) = (&wanted.active.name, &wanted.standby.name);
    let is_name = host.parse::<IpAddr>().is_err() && !host.starts_with('[');
    let primary = if is_name { primary_of(host, wanted).await } else { None };
    let kind = if is_name { kind(host, primary.as_ref(), offered, wanted, prompter, show)? } else { RouteKind::Later };
    let mut route = Route::default();
    if kind == RouteKind::Later || (kind == RouteKind::DnsUpdate && primary.is_none()) {
        let server = if kind == RouteKind::Later { "--route KIND" } else { "--dns-server IP" };
        missing.push(format!(
            "how users are routed to {standby}: use {server}, or add `route` to the settings, see docs/routes.md"
        ));
        for host in &offered.other_hosts {
            show(&format!("other name   {host} stays at {active} in a failover unless you add it to `route`"));
        }
        return Ok(route);
    }
    if kind == RouteKind::DnsUpdate {
        route.key = key(wanted, prompter)?;
        if route.key.is_none() {
            missing.push(
                "the key for DNS updates: use --tsig FILE, or write it into secrets/tsig in both directories".into(),
            );
        }
    }
    let mut now = vec![(host, names::records(host, wanted.dns_server).await)];
    for other in &offered.other_hosts {
        now.push((other, names::records(other, wanted.dns_server).await));
    }
    let to = route_to(&now[0], wanted, prompter)?;
    let addresses = [wanted.active.address, wanted.standby.address];
    let mut endpoints = Vec::new();
    for (name, records) in &now {
        let is_public = *name == host;
        if let Some(why) = without_target(records, &now, wanted.active.address, active).filter(|_| !is_public) {
            show(&format!("other name   {name} {why}"));
            continue;
        }
        let mut values = values(records, addresses, to.as_ref());
        let (how, by) = match kind {
            RouteKind::DnsUpdate => {
                let Some((zone, server)) = (if is_public { primary.clone() } else { primary_of(name, wanted).await })
                else {
                    show(&format!("other name   {name} stays at {active}: its zone was not found"));
                    continue;
                };
                let by = format!("in the zone {zone}, changed at {server}");
                let (key_name, algorithm) =
                    route.key.as_ref().map_or((None, None), |key| (key.name.clone(), key.algorithm.clone()));
                (Method::DnsUpdate(DnsUpdate { server, zone, key_name, algorithm }), by)
            }
            RouteKind::DnsEndpoint => {
                if let Some(both) = values.take_if(|both| both.iter().any(has_two_families)) {
                    missing.push(format!(
                        "a second endpoint and target for the other address family of {name} ({}): see docs/routes.md",
                        both[0]
                    ));
                }
                let object = offered.endpoints.get(*name).unwrap_or(&offered.new_endpoint).clone();
                if !offered.endpoints.contains_key(*name) {
                    let from = values.as_ref().map(|[from, _]| from.clone()).or(addresses[0].map(only));
                    endpoints.extend(from.map(|from| endpoint(name, &from)));
                }
                let by = format!("by the DNSEndpoint {object} at {standby}");
                (Method::DnsEndpoint { object }, by)
            }
            RouteKind::ExternalDns | RouteKind::Later => {
                let url = wanted
                    .external_dns
                    .as_ref()
                    .map_or("http://127.0.0.1:8888", |url| url.as_str().trim_end_matches('/'));
                (Method::ExternalDns { url: url.into() }, format!("by the provider of external-dns at {url}"))
            }
        };
        show(&format!("name         {name} {by}"));
        route.targets.push(Target { how, name: (!is_public).then(|| (*name).to_owned()), values });
    }
    if let Some((namespace, name)) = offered.new_endpoint.split_once('/').filter(|_| !endpoints.is_empty()) {
        route.endpoint = Some(json!({
            "apiVersion": "externaldns.k8s.io/v1alpha1", "kind": "DNSEndpoint",
            "metadata": { "namespace": namespace, "name": name }, "spec": { "endpoints": endpoints },
        }));
        missing.push(format!(
            "the DNSEndpoint at {standby}: `kubectl create -f apply/dns-endpoint.yaml`, and let the external-dns there own its names, see docs/routes.md"
        ));
    }
    Ok(route)
}

/// The zone of `host`, and the server that accepts its updates.
async fn primary_of(host: &str, wanted: &InitOptions) -> Option<(String, IpAddr)> {
    let zone = names::zone_of(host, wanted.dns_server).await?;
    Some((zone.name, wanted.dns_server.or(zone.server)?))
}

/// The kind from the command line, or from a prompt. A DNSEndpoint is never chosen by default.
fn kind(
    host: &str,
    primary: Option<&(String, IpAddr)>,
    offered: &RouteOptions,
    wanted: &InitOptions,
    prompter: &Prompter,
    show: &dyn Fn(&str),
) -> Result<RouteKind> {
    let by_flags = wanted.external_dns.as_ref().map(|_| RouteKind::ExternalDns);
    let by_flags = by_flags.or((wanted.tsig.is_some() || wanted.dns_server.is_some()).then_some(RouteKind::DnsUpdate));
    if let Some(kind) = wanted.route.or(by_flags) {
        return Ok(kind);
    }
    if let Some((zone, server)) = primary {
        show(&format!("route        dns-update: signed updates at {server}, the primary that the zone {zone} names"));
    }
    for instance in offered.external_dns.iter().filter(|instance| instance.manages(host)) {
        let needs = if instance.reads_dns_endpoints() { "" } else { "; it needs --source=crd first" };
        let (name, site, provider) = (&instance.name, &wanted.standby.name, instance.provider());
        show(&format!("route        dns-endpoint: external-dns {name} at {site} publishes it to {provider}{needs}"));
    }
    let usual = if primary.is_some() { "dns-update" } else { "later" };
    let answer = prompter.text(&format!(
        "How is {host} switched? dns-update, dns-endpoint, external-dns (its provider beside the daemon, for cloud DNS) or later [{usual}]"
    ))?;
    answer.as_deref().unwrap_or(usual).parse().map_err(|why| anyhow!("unknown kind of route: {why}"))
}

fn key(wanted: &InitOptions, prompter: &Prompter) -> Result<Option<TsigKey>> {
    let file = match &wanted.tsig {
        Some(file) => Some(file.clone()),
        None => prompter.text("The file with the TSIG key for DNS updates")?.map(PathBuf::from),
    };
    let key = file.map(|file| {
        let text = std::fs::read_to_string(&file).with_context(|| format!("{} cannot be read", file.display()))?;
        TsigKey::read(&text).map_err(anyhow::Error::msg).with_context(|| format!("{} cannot be used", file.display()))
    });
    key.transpose()
}

/// The records for the standby site, if they are not just its address. The user is prompted only if the name has more
/// than one address record.
fn route_to((host, now): &(&str, Records), wanted: &InitOptions, prompter: &Prompter) -> Result<Option<Destination>> {
    if wanted.route_to.is_some() || (now.alias.is_none() && now.addresses.len() < 2) {
        return Ok(wanted.route_to.clone());
    }
    let answer = prompter.text(&format!(
        "{host} points to {} now. The host name or the addresses that it should point to at {} [the address of Nexus there]",
        now.own(),
        wanted.standby.name
    ))?;
    answer.map(|answer| answer.parse().map_err(|why: String| anyhow!(why))).transpose()
}

/// Why an additional name with these `records` gets no target.
///
/// - `all`: every name of Nexus, the public one first.
fn without_target(records: &Records, all: &[(&str, Records)], active: Option<IpAddr>, site: &str) -> Option<String> {
    if let Some(alias) = records.alias.as_deref().filter(|alias| all.iter().any(|(name, _)| name == alias)) {
        return Some(format!("is a CNAME of {alias}, and moves with it"));
    }
    if records.own().is_empty() {
        return Some("is not in the DNS, and gets no target in `route`".into());
    }
    let is_same_place = records.own() == all[0].1.own() || active.is_some_and(|ip| records.addresses.contains(&ip));
    let elsewhere = || {
        let own = records.own();
        format!(
            "points to {own}, unlike the public name: it stays at {site} in a failover unless you add it to `route`"
        )
    };
    (!is_same_place).then(elsewhere)
}

/// The records of the active and the standby site; `None` if they follow from `sites`.
fn values(now: &Records, [active, standby]: [Option<IpAddr>; 2], to: Option<&Destination>) -> Option<[Destination; 2]> {
    let active = active?;
    let is_there = now.alias.is_some() || now.addresses.contains(&active);
    let from = if is_there { now.own() } else { only(active) };
    (from != only(active) || to.is_some()).then_some([from, to.cloned().or(standby.map(only))?])
}

fn only(address: IpAddr) -> Destination {
    Destination { addresses: [address].into(), alias: None }
}

fn has_two_families(records: &Destination) -> bool {
    records.addresses.iter().any(IpAddr::is_ipv4) && records.addresses.iter().any(IpAddr::is_ipv6)
}

fn endpoint(host: &str, records: &Destination) -> Value {
    let kind = match records.addresses.first() {
        None => "CNAME",
        Some(IpAddr::V4(_)) => "A",
        Some(IpAddr::V6(_)) => "AAAA",
    };
    json!({ "dnsName": host, "recordType": kind, "recordTTL": 60, "targets": records.values() })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn records(alias: Option<&str>, addresses: &[&str]) -> Records {
        Records { alias: alias.map(Into::into), addresses: addresses.iter().map(|ip| ip.parse().unwrap()).collect() }
    }

    fn sites() -> [Option<IpAddr>; 2] {
        ["10.1.0.20", "10.2.0.20"].map(|ip| ip.parse().ok())
    }

    #[test]
    fn an_additional_name_gets_a_target_if_it_points_where_the_public_one_does() {
        let all = [("nexus.example.net", records(None, &["10.1.0.20"]))];
        for (records, expected) in [
            (records(None, &["10.1.0.20"]), None),
            (records(Some("ingress.example.net"), &["10.1.0.20"]), None),
            (records(Some("nexus.example.net"), &["10.1.0.20"]), Some("is a CNAME of nexus.example.net")),
            (records(None, &["10.1.0.99"]), Some("points to 10.1.0.99, unlike the public name: it stays at gz")),
            (records(None, &[]), Some("is not in the DNS")),
        ] {
            let why = without_target(&records, &all, sites()[0], "gz");

            assert_eq!(why.as_deref().map(|why| &why[..expected.unwrap_or_default().len()]), expected);
        }
    }

    #[test]
    fn values_are_written_only_where_the_addresses_of_the_sites_do_not_say_enough() {
        let written = |now: Records, to: Option<&str>| {
            let to = to.map(|to| to.parse().unwrap());
            values(&now, sites(), to.as_ref()).map(|[from, to]| format!("{from} > {to}"))
        };

        assert_eq!(written(records(None, &["10.1.0.20"]), None), None);
        assert_eq!(written(records(None, &["192.0.2.1"]), None), None, "another view");
        assert_eq!(
            written(records(None, &["10.1.0.20", "2001:db8::1"]), None).unwrap(),
            "10.1.0.20, 2001:db8::1 > 10.2.0.20"
        );
        assert_eq!(
            written(records(Some("gz.example.org"), &[]), Some("sh.example.org")).unwrap(),
            "gz.example.org > sh.example.org"
        );
    }
}
