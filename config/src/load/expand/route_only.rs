//! Expands a pair that only switches a route and moves no data. The addresses of both sites and a route are enough.
//!
//! A key is only added where the user has not written it. Start reading at [`complete`].

use std::net::{IpAddr, SocketAddr};

use serde_json::json;
use url::Url;

use crate::Span;
use crate::load::expand::watch_only::{SOON, Service};
use crate::load::merged::{MergedSettings, Origin, SettingError};
use crate::settings::{Probe, SiteParts, Switch};
use crate::yaml::tree::{Key, Tree};

/// The keys that show that a pair has data to move.
const DATA_KEYS: [&str; 9] =
    ["clone", "deploy", "fence", "restore", "rpo_max", "skew_max", "storage", "takeover", "writeback_window"];

/// A site as this form needs it.
pub(crate) struct SiteAddress<'a> {
    pub(crate) name: &'a str,
    /// The key of its service's address.
    pub(crate) address: Key,
}

/// Whether `pair` has a route, and neither it nor `sites` has a key about data.
pub(crate) fn is_switched(written: &MergedSettings, pair: &Key, sites: [&SiteParts; 2]) -> bool {
    let needs_cluster = patches_an_object(written, pair);
    written.get(&pair.key("route")).is_some()
        && DATA_KEYS.iter().all(|key| written.get(&pair.key(key)).is_none())
        && sites.iter().all(|site| (site.cluster.is_none() || needs_cluster) && site.ceph.is_none())
}

/// Whether a target of the route is an object in a cluster.
fn patches_an_object(written: &MergedSettings, pair: &Key) -> bool {
    let route = pair.key("route");
    let kind = |n| written.text(&route.item(n).key("switch").key("kind"));
    (0..written.get(&route).map_or(0, Tree::len)).any(|n| kind(n) == Some(Switch::KUBERNETES))
}

/// Expands a pair for which [`is_switched`] is true.
///
/// # Errors
/// If the pair has no public URL.
pub(crate) fn complete(
    written: &mut MergedSettings,
    pair: &Key,
    [remote, local]: &[SiteAddress<'_>; 2],
) -> Result<(), SettingError> {
    let Some(known) = Service::of(written, pair)? else {
        let message = "the public URL is missing: add url: 'https://…', or nexus: { url: 'https://…' }";
        return Err(written.wrong(pair, message));
    };
    written.add(&pair.key("name"), json!(known.label()), Origin::Follows(known.key.clone()));
    for (list, place) in [("probes", remote), ("standby_probes", local)] {
        let probes = known.probes(place.name, written.text(&place.address));
        // Both sites present the same certificate.
        let probes = if list == "probes" { probes } else { json!([probes[0]]) };
        if list == "probes" && has_no_voter(written, &pair.key(list)) {
            for probe in probes.as_array().into_iter().flatten() {
                written.push_named(&pair.key(list), probe.clone(), Origin::Follows(place.address.clone()));
            }
        }
        written.add(&pair.key(list), probes, Origin::Follows(place.address.clone()));
        known.attribute_probe(written, &pair.key(list).item(0));
    }
    // Traffic is only routed to a site that serves.
    let http_probe = known.http_probe(written.text(&local.address));
    // A request with its own URL may go to another server.
    if written.get(&pair.key("verify").key("http").key("url")).is_none() {
        written.add_each(&pair.key("verify"), json!({ "http": http_probe }), &Origin::Follows(local.address.clone()));
        known.attribute_request(written, &pair.key("verify").key("http"));
    }
    written.add_each(&pair.key("site_down_when"), json!({ "at_least": 1, "of": ["service"] }), &Origin::Default);
    written.add(&pair.key("hold_down"), json!(Span(SOON)), Origin::Default);
    written.add(&pair.key("storage"), json!("none"), Origin::Default);
    no_loss(written, pair);
    if patches_an_object(written, pair) {
        // If there is a cluster, the lease is kept there, in the namespace that the shipped RBAC manifests allow.
        written.add(&pair.key("limits").key("lease_namespace"), json!("understudy"), Origin::Default);
    }
    Ok(())
}

/// Whether probes are written at `list`, and none of them can report Down.
pub(crate) fn has_no_voter(written: &MergedSettings, list: &Key) -> bool {
    written.get(list).is_some()
        && written.read::<Vec<Probe>>(list).is_ok_and(|all| !all.is_empty() && !all.iter().any(Probe::votes))
}

/// No data moves, so none can be lost.
pub(crate) fn no_loss(written: &mut MergedSettings, pair: &Key) {
    if written.text(&pair.key("storage")) == Some("none") {
        written.add(&pair.key("rpo_max"), json!("0s"), Origin::Default);
    }
}

/// Derives self-checks that show that this machine is not isolated: the local service or a receiver must respond.
pub(crate) fn self_checks(written: &mut MergedSettings, pair: &Key, local: &SiteAddress<'_>) {
    let of = |key: &Key| Url::parse(written.text(key)?).ok();
    let port_of = |url: Url| Some((url.host_str()?.to_owned(), url.port_or_known_default()?));
    let own = of(&pair.key("verify").key("http").key("url")).and_then(port_of).map_or(443, |(_, port)| port);
    let address = written.text(&local.address).unwrap_or_default();
    let address = address.parse::<IpAddr>().map_or(address.to_owned(), |ip| SocketAddr::new(ip, own).to_string());
    let mut checks = vec![json!({ "name": local.name, "tcp": { "address": address } })];
    let notify = pair.key("notify").item(0);
    let receiver = of(&notify.key("alertmanager")).or_else(|| of(&notify.key("webhook").key("url")));
    if let Some((host, port)) = receiver.and_then(port_of) {
        checks.push(json!({ "name": "receiver", "tcp": { "address": format!("{host}:{port}") } }));
    }
    written.add(&Key::root().key("self_checks"), json!(checks), Origin::Follows(local.address.clone()));
}
