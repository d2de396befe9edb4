//! Checks that a witness is independent of this daemon, as far as the settings show. The daemon checks again when the
//! witness responds.
//!
//! A witness that is wrongly declared to be at a third site would let `mode: auto` act on the standby site's
//! observations alone. Start reading at [`check`].

use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr};

use understudy_core::WitnessKind;
use url::{Host, Url};

use super::address::{Address, Machines};
use super::lint::{Lint, dns_updates};
use crate::{Key, Pair, Probe, ProbeKind, WhichCluster, Witness};

pub(super) fn check(lint: &mut Lint<'_>) {
    let of_b = everything_of_b(lint);
    for (pair, at) in lint.pairs() {
        let list = at.key("witnesses");
        for (n, witness) in pair.witnesses.iter().enumerate() {
            let url = list.item(n).key("url");
            let site = if witness.kind == WitnessKind::ThirdSite { "a third" } else { "the active" };
            let remedy = format!("write the address of an `understudy witness` at {site} site");
            if let Some(message) = not_elsewhere(lint, &of_b, witness) {
                lint.error(&url, message, remedy);
            } else if let Some(address) = address(&witness.url).filter(Address::is_loopback)
                && !pair.is_rehearsed()
            {
                let message = format!("witness {:?} has an address of this machine ({address})", witness.name);
                lint.warn(&url, message, format!("{remedy}, unless a tunnel connects this address to one"));
            }
            let same = |other: &Witness| place(&other.url) == place(&witness.url);
            if let Some(first) = pair.witnesses[..n].iter().position(same) {
                let message = format!("witness {:?} is also {}", witness.name, list.item(first));
                lint.error(&url, message, "name each witness once");
            }
        }
    }
}

/// Why `witness` seems to be at this daemon's own site. A witness at the active site can only veto, so its address is
/// not checked.
fn not_elsewhere(lint: &Lint<'_>, of_b: &Machines, witness: &Witness) -> Option<String> {
    let (name, address) = (&witness.name, address(&witness.url)?);
    if let Some(listen) = lint.config().listen.as_ref().filter(|listen| leads_to(&address, listen.address)) {
        return Some(format!("witness {name:?} is this daemon itself ({}, see listen.address)", listen.address));
    }
    if witness.kind != WitnessKind::ThirdSite {
        return None;
    }
    let (_, said_by) = of_b.find(&address)?;
    Some(format!("witness {name:?} is at {} ({address}, see {said_by}), not at a third site", lint.standby()))
}

/// Whether a connection from this machine to `address` would reach the socket `listen`.
fn leads_to(address: &Address, listen: SocketAddr) -> bool {
    let own: &[IpAddr] = match listen.ip() {
        ip if ip.is_unspecified() => &[IpAddr::V4(Ipv4Addr::LOCALHOST), IpAddr::V6(Ipv6Addr::LOCALHOST)],
        ip => &[ip],
    };
    own.iter().any(|ip| *address == SocketAddr::new(*ip, listen.port()).into())
}

/// The machines of the standby site that the settings name. A name that moves with the route belongs to neither site.
fn everything_of_b(lint: &Lint<'_>) -> Machines {
    let mut found = Machines::default();
    let root = Key::root();
    found.add(lint.api_server(WhichCluster::Standby), root.key("clusters").key("standby"));
    let listen = lint.config().listen.as_ref().map(|listen| listen.address);
    found.add(listen.filter(|at| !at.ip().is_unspecified()).map(Address::from), root.key("listen").key("address"));
    for (pair, at) in lint.pairs() {
        if let Some(nexus) = &pair.nexus {
            let public = Address::of_place(&nexus.public);
            let standby = Address::of_place(&nexus.standby);
            found.add(standby.filter(|own| Some(own) != public.as_ref()), at.key("nexus").key("standby"));
        }
        for (probe, at) in at.key("standby_probes").each(&pair.standby_probes) {
            found.add(target(probe), at);
        }
        for (update, at) in dns_updates(pair, &at) {
            update.to.iter().for_each(|ip| found.add(Some(SocketAddr::new(*ip, 0).into()), at.key("to")));
        }
    }
    found
}

/// The address of a probe, if its own settings give one. A name server is ignored, because it may be anywhere.
fn target(probe: &Probe) -> Option<Address> {
    Address::of_probe_kind(&probe.kind).filter(|_| !matches!(probe.kind, ProbeKind::Dns(_)))
}

/// The normalized address of `url`.
fn address(url: &Url) -> Option<Address> {
    let Some(Host::Ipv6(ip)) = url.host() else { return Address::of_url(url) };
    let port = url.port_or_known_default().unwrap_or(0);
    Some(SocketAddr::new(ip.to_canonical(), port).into())
}

/// Identifies a witness. Several may share an address behind a proxy.
fn place(url: &Url) -> (Option<Address>, &str) {
    (address(url), url.path().trim_end_matches('/'))
}

impl Pair {
    /// Whether every address of the active site is on loopback. One machine then plays all sites, as in a rehearsal,
    /// and addresses cannot show which site a witness is at.
    #[must_use]
    pub fn is_rehearsed(&self) -> bool {
        let nexus = self.nexus.iter().map(|nexus| Address::of_place(&nexus.primary));
        let probes = self.probes.iter().map(target);
        let mut known = nexus.chain(probes).flatten().peekable();
        known.peek().is_some() && known.all(|address| address.is_loopback())
    }
}
