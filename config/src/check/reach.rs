//! Checks where things are located: nothing that a failover needs may be at the active site, and each site must be
//! probed at its own address.

use std::collections::BTreeSet;
use std::net::SocketAddr;
use std::path::Path;

use understudy_core::WitnessKind;

use super::address::{Address, Machine, Machines};
use super::lint::{Lint, dns_updates, probes, storage_hooks, targets};
use super::result::Severity;
use crate::{Hook, Key, Notify, Pair, Probe, ProbeKind, RouteTarget, WhichCluster};

/// The public names, which routes switch. They belong to neither site.
type Public = BTreeSet<Machine>;

pub(super) fn check(lint: &mut Lint<'_>) {
    let public: Public = lint.moved().flat_map(|(pair, at)| public_addresses(pair, &at)).map(|a| a.machine()).collect();
    let of_active = everything_of_active(lint, &public);
    check_self_checks(lint, &of_active);
    check_clusters(lint, &of_active);
    let root = Key::root();
    if let Some(heartbeat) = &lint.config().heartbeat {
        let key = root.key("heartbeat").key("url");
        super::webhook::check_call_url(lint, &heartbeat.url, &key);
        if let crate::CallUrl::Template(_, text) = &heartbeat.url {
            super::variables::refuse(lint, text, &key);
        }
        needed(lint, &of_active, Address::of_call(&heartbeat.url), &key, "the receiver of the heartbeat");
    }
    if let Some(endpoint) = &lint.config().telemetry.otlp_endpoint {
        let key = root.key("telemetry").key("otlp_endpoint");
        lost(lint, &of_active, Address::of_url(endpoint), &key, "the collector of traces");
    }
    for (pair, at) in lint.moved() {
        check_places(lint, pair, &at);
        check_own_addresses(lint, &public, pair, &at);
        check_needed(lint, &of_active, pair, &at);
        check_proof(lint, &of_active, pair, &at);
    }
}

fn public_addresses(pair: &Pair, at: &Key) -> Vec<Address> {
    let known = pair.nexus.as_ref().and_then(|nexus| Address::of_url(&nexus.public.url));
    let proven = pair.route_check.as_ref().and_then(|check| check.name.as_deref()).map(Address::of_name);
    let switched = dns_updates(pair, at).map(|(update, _)| Address::of_name(&update.absolute_name()));
    known.into_iter().chain(proven).chain(switched).collect()
}

fn everything_of_active(lint: &Lint<'_>, public: &Public) -> Machines {
    let mut found = Machines::default();
    // A cluster manager may be anywhere.
    let api_server = lint.api_server(WhichCluster::Primary).filter(|_| !lint.is_behind_manager(WhichCluster::Primary));
    found.add(api_server, Key::root().key("clusters").key("primary"));
    let own = |address: &Address| !public.contains(&address.machine());
    // A machine is known by its DNS name as well as by its address.
    let name_in = |url: &url::Url| Address::of_url(url).filter(Address::is_name).filter(own);
    for (pair, at) in lint.moved() {
        if let Some(nexus) = &pair.nexus {
            found.add(Address::of_place(&nexus.primary).filter(own), at.key("nexus").key("primary"));
            found.add(name_in(&nexus.primary.url), at.key("nexus").key("primary"));
        }
        for (probe, at) in at.key("probes").each(&pair.probes) {
            found.add(Address::of_probe_kind(&probe.kind).filter(own), at.clone());
            if let ProbeKind::Http(http) = &probe.kind {
                found.add(name_in(&http.url), at);
            }
        }
    }
    found
}

/// Reports an error if `what` is at the active site, because it would fail with that site.
fn needed(lint: &mut Lint<'_>, of_active: &Machines, address: Option<Address>, key: &Key, what: &str) {
    fails_with_it(lint, Severity::Error, of_active, address, key, what);
}

/// A warning if `what` is at the active site.
fn lost(lint: &mut Lint<'_>, of_active: &Machines, address: Option<Address>, key: &Key, what: &str) {
    fails_with_it(lint, Severity::Warning, of_active, address, key, what);
}

fn fails_with_it(
    lint: &mut Lint<'_>,
    severity: Severity,
    of_active: &Machines,
    address: Option<Address>,
    key: &Key,
    what: &str,
) {
    if let Some((address, source)) = address.and_then(|address| of_active.find(&address)) {
        let active = lint.active();
        let message = format!("{what} is at {active} ({address}, see {source}) and fails together with it");
        lint.add(severity, key, message, format!("write an address that works without {active}"));
    }
}

/// What a self-check depends on at the active site.
fn self_check_at_active(
    lint: &Lint<'_>,
    of_active: &Machines,
    watched: &BTreeSet<&Path>,
    kind: &ProbeKind,
) -> Option<String> {
    let address = match kind {
        ProbeKind::Kubernetes(WhichCluster::Primary) => return Some("clusters.primary".to_owned()),
        ProbeKind::Ceph(ceph) => {
            return watched.contains(ceph.config.as_path()).then(|| ceph.config.display().to_string());
        }
        ProbeKind::Kubernetes(WhichCluster::Standby) => lint.api_server(WhichCluster::Standby),
        kind => Address::of_probe_kind(kind),
    };
    of_active.find(&address?).map(|(_, source)| source.to_string())
}

fn check_self_checks(lint: &mut Lint<'_>, of_active: &Machines) {
    let list = Key::root().key("self_checks");
    let checks = &lint.config().self_checks;
    let watched = lint.moved().flat_map(|(pair, _)| &pair.probes).filter_map(|probe| match &probe.kind {
        ProbeKind::Ceph(ceph) => Some(ceph.config.as_path()),
        _ => None,
    });
    let watched: BTreeSet<&Path> = watched.collect();
    let mut independent = 0;
    for (n, check) in checks.iter().enumerate() {
        let Some(place) = self_check_at_active(lint, of_active, &watched, &check.kind) else {
            independent += 1;
            continue;
        };
        let name = &check.name;
        let active = lint.active();
        let message =
            format!("{name:?} checks {active} ({place}), so that an outage there would suspend every failover");
        lint.error(&list.item(n), message, format!("check something that works without {active}"));
    }
    if independent == 0 && lint.moved().next().is_some() {
        let message = format!("no self-check is independent of {}", lint.active());
        let remedy =
            "add { name: neutral, http: { url: … } } at a third place, and { name: own-api, kubernetes: standby }";
        lint.error(&list, message, remedy);
    }
}

fn check_clusters(lint: &mut Lint<'_>, of_active: &Machines) {
    let server = format!("the API server of {}", lint.standby());
    let key = Key::root().key("clusters").key("standby");
    needed(lint, of_active, lint.api_server(WhichCluster::Standby), &key, &server);
    needed(lint, of_active, lint.proxy(WhichCluster::Standby), &key, &format!("the proxy to {server}"));
    if lint.moved().next().is_none() {
        return;
    }
    let active = lint.active();
    let risks = [
        (WhichCluster::Primary, "primary", format!("while that is down, {active} cannot be fenced")),
        (WhichCluster::Standby, "standby", format!("if that runs at {active}, no failover can start in an outage")),
    ];
    for (which, key, risk) in risks {
        if lint.is_behind_manager(which) {
            let message = format!("this kubeconfig leads through a cluster manager: {risk}");
            let remedy = format!("use a kubeconfig that reaches the API server of {} directly", lint.site(which));
            lint.add(Severity::Warning, &Key::root().key("clusters").key(key), message, remedy);
        }
    }
}

/// Checks that the addresses of Nexus differ from each other.
fn check_places(lint: &mut Lint<'_>, pair: &Pair, at: &Key) {
    let Some(nexus) = &pair.nexus else { return };
    let key = at.key("nexus");
    for (name, place) in [("primary", &nexus.primary), ("standby", &nexus.standby), ("public", &nexus.public)] {
        super::webhook::check_url(lint, &place.url, &key.key(name).key("url"));
    }
    let (primary, standby) = (Address::of_place(&nexus.primary), Address::of_place(&nexus.standby));
    if let (Some(primary), Some(standby)) = (primary, standby)
        && primary.same_machine(&standby)
    {
        let (active, standby) = (lint.active(), lint.standby());
        let message = format!("Nexus at {standby} has the same address as Nexus at {active} ({primary})");
        lint.error(&key.key("standby"), message, format!("write connect_to with the own address of {standby}"));
    }
}

/// Each site is probed at its own address.
fn check_own_addresses(lint: &mut Lint<'_>, public: &Public, pair: &Pair, at: &Key) {
    let moves = |address: &Address| public.contains(&address.machine());
    let (active, standby) = (lint.active(), lint.standby());
    let places =
        pair.nexus.iter().flat_map(|nexus| [("primary", &nexus.primary, active), ("standby", &nexus.standby, standby)]);
    for (name, place, site) in places {
        if place.connect_to.is_none() && Address::of_url(&place.url).is_some_and(|address| moves(&address)) {
            let remedy = format!("add connect_to with the address of {site} itself");
            by_public_name(lint, &at.key("nexus").key(name), &format!("Nexus at {site}"), remedy);
        }
    }
    for (probe, at, site) in probes(pair, at) {
        if let Some((_, remedy)) = written_address(lint, probe).filter(|(address, _)| moves(address)) {
            let remedy = format!("{remedy} {} itself", lint.site(site));
            by_public_name(lint, &at, &format!("probe {:?}", probe.name), remedy);
        }
    }
}

/// The address by which `probe` reaches its site, unless it is one of Nexus' addresses, and the remedy if that address
/// moves.
fn written_address(lint: &Lint<'_>, probe: &Probe) -> Option<(Address, &'static str)> {
    match &probe.kind {
        ProbeKind::Http(http) if http.connect_to.is_none() => {
            Some((Address::of_url(&http.url)?, "add connect_to with the address of"))
        }
        ProbeKind::Tcp(tcp) => Some((Address::of_text(&tcp.address)?, "write the address of")),
        ProbeKind::Dns(dns) => Some((Address::of_name(&dns.name), "ask for a name of")),
        ProbeKind::Kubernetes(which) => Some((lint.api_server(*which)?, "write a kubeconfig with the address of")),
        _ => None,
    }
}

fn by_public_name(lint: &mut Lint<'_>, key: &Key, what: &str, remedy: String) {
    lint.error(key, format!("{what} uses the public name, which a failover moves"), remedy);
}

/// Checks the endpoints that are called during a failover.
fn check_needed(lint: &mut Lint<'_>, of_active: &Machines, pair: &Pair, at: &Key) {
    let mut need = |address, key: Key, what| needed(lint, of_active, address, &key, what);
    let proxy = |proxy: &Option<url::Url>| proxy.as_ref().and_then(Address::of_url);
    for (target, at) in targets(pair, at) {
        match target {
            RouteTarget::Webhook(webhook) => {
                need(Address::of_call(&webhook.call.url), at.key("url"), "the receiver of the route webhook");
                need(proxy(&webhook.call.proxy), at.key("proxy"), "the proxy to the route webhook");
                let read = webhook.read.as_ref().and_then(|read| Address::of_call(&read.url));
                need(read, at.key("read").key("url"), "the URL that reads the route back");
            }
            RouteTarget::DnsUpdate(update) => need(Some(update.server.into()), at.key("server"), "the DNS server"),
            RouteTarget::Switch(_) => {}
        }
    }
    let (receiver, to_receiver) = ("the receiver of notices", "the proxy to that receiver");
    for (notify, at) in at.key("notify").each(&pair.notify) {
        match &notify.to {
            Notify::Webhook(call) => {
                need(Address::of_call(&call.url), at.key("webhook").key("url"), receiver);
                need(proxy(&call.proxy), at.key("webhook").key("proxy"), to_receiver);
            }
            Notify::Alertmanager(cluster) => {
                // One member elsewhere is enough.
                if let [only] = &cluster.0.url.0[..] {
                    need(Address::of_url(only), at.key("alertmanager"), receiver);
                }
                need(proxy(&cluster.0.proxy), at.key("alertmanager").key("proxy"), to_receiver);
            }
            // The address of a chat room is a secret, and its server is rarely at a site.
            Notify::Chat(_, room) => need(proxy(&room.proxy), at, to_receiver),
            Notify::Pager(_, pager) => need(proxy(&pager.proxy), at, to_receiver),
            Notify::Command(_) => {}
        }
    }
    for (witness, at) in at.key("witnesses").each(&pair.witnesses) {
        if witness.kind == WitnessKind::ThirdSite {
            need(Address::of_url(&witness.url), at.key("url"), "the third-site witness");
        }
    }
    for (hook, at) in storage_hooks(pair, at) {
        if let Hook::Webhook(call) = hook {
            need(Address::of_call(&call.url), at.key("webhook").key("url"), "the receiver of the storage hook");
        }
    }
    let verified = pair.verify.http.as_ref().and_then(|http| Address::of_target(&http.url, http.connect_to));
    need(verified, at.key("verify").key("http").key("url"), "the URL that verify checks");
}

/// Checks the servers and the expected addresses of `route_check`.
fn check_proof(lint: &mut Lint<'_>, of_active: &Machines, pair: &Pair, at: &Key) {
    let mut of_standby: Vec<_> = dns_updates(pair, at).map(|(update, at)| (&update.to, at.key("to"))).collect();
    if let Some(check) = &pair.route_check {
        let at = at.key("route_check");
        for (server, at) in at.key("authoritative").each(&check.authoritative) {
            needed(lint, of_active, Some((*server).into()), &at, "this authoritative server");
        }
        for (server, at) in at.key("resolvers").each(&check.resolvers) {
            lost(lint, of_active, Some((*server).into()), &at, "this resolver");
        }
        of_standby.push((&check.expect, at.key("expect")));
    }
    for (addresses, key) in of_standby {
        for address in addresses.iter().filter(|address| !address.is_loopback()) {
            if let Some((_, source)) = of_active.find(&SocketAddr::new(*address, 0).into()) {
                let message = format!("{address} is an address of {} (see {source})", lint.active());
                lint.error(&key, message, format!("write the addresses of {}", lint.standby()));
            }
        }
    }
}
