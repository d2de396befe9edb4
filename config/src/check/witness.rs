//! Is a witness somebody else? As much of it as the file shows: the daemon compares again with whoever answers.
//!
//! A wrong witness at a third site lets `mode: auto` act on the observations of the standby site alone. Start reading at [`check`].

use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr};

use understudy_core::WitnessKind;
use url::{Host, Url};

use super::address::{Address, Machines};
use super::lint::{Lint, dns_updates};
use crate::{Key, Look, Pair, Probe, Which, Witness};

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
                lint.warn(&url, message, format!("{remedy}, unless a tunnel leads from here to one"));
            }
            let same = |other: &Witness| place(&other.url) == place(&witness.url);
            if let Some(first) = pair.witnesses[..n].iter().position(same) {
                let message = format!("witness {:?} is also {}", witness.name, list.item(first));
                lint.error(&url, message, "name each witness once");
            }
        }
    }
}

/// Why `witness` is not at another site than this daemon. One at the primary site can only veto, so that its place is its own affair.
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

/// Whether whoever connects to `address` from here reaches what listens on `listen`.
fn leads_to(address: &Address, listen: SocketAddr) -> bool {
    let own: &[IpAddr] = match listen.ip() {
        ip if ip.is_unspecified() => &[IpAddr::V4(Ipv4Addr::LOCALHOST), IpAddr::V6(Ipv6Addr::LOCALHOST)],
        ip => &[ip],
    };
    own.iter().any(|ip| *address == SocketAddr::new(*ip, listen.port()).into())
}

/// What the settings name of the standby site. Where a name moves with the route it is no site's own.
fn everything_of_b(lint: &Lint<'_>) -> Machines {
    let mut found = Machines::default();
    let root = Key::root();
    found.add(lint.api_server(Which::Standby), root.key("clusters").key("standby"));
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

/// Where a probe looks, if its own settings say so. A name server that it asks may be anywhere.
fn target(probe: &Probe) -> Option<Address> {
    Address::of_look(&probe.look).filter(|_| !matches!(probe.look, Look::Dns(_)))
}

/// Where `url` leads, however its address is spelled.
fn address(url: &Url) -> Option<Address> {
    let Some(Host::Ipv6(ip)) = url.host() else { return Address::of_url(url) };
    let port = url.port_or_known_default().unwrap_or(0);
    Some(SocketAddr::new(ip.to_canonical(), port).into())
}

/// What tells one witness from another: several may share an address behind a proxy.
fn place(url: &Url) -> (Option<Address>, &str) {
    (address(url), url.path().trim_end_matches('/'))
}

impl Pair {
    /// Whether every address of the active site is this machine's own loopback: then one machine plays all sites, as in a rehearsal, and no
    /// machine tells a third one from ours.
    #[must_use]
    pub fn is_rehearsed(&self) -> bool {
        let nexus = self.nexus.iter().map(|nexus| Address::of_place(&nexus.primary));
        let probes = self.probes.iter().map(target);
        let mut known = nexus.chain(probes).flatten().peekable();
        known.peek().is_some() && known.all(|address| address.is_loopback())
    }
}
