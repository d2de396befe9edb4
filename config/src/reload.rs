//! Which settings may change while the daemon runs, and which while a run is open.

use std::collections::{BTreeMap, BTreeSet};
use std::mem::discriminant;

use understudy_core::Purpose;

use crate::{Config, Pair, ReplicatedVolume, RouteTarget, Storage};

/// Whether `new` can replace `old` without a restart.
///
/// Settings for files, sockets and identities are only read at startup. [`keep_positions`] judges the list of pairs.
///
/// # Errors
/// The settings that need a restart, by their keys.
pub fn reload_allowed(old: &Config, new: &Config) -> Result<(), Vec<String>> {
    let mut needs_restart = Vec::new();
    let mut unless = |same: bool, key: &str| {
        if !same {
            needs_restart.push(key.to_owned());
        }
    };
    unless(old.site == new.site, "site");
    unless(old.state == new.state, "state");
    unless(old.listen == new.listen, "listen");
    unless(old.clusters == new.clusters, "clusters");
    unless(old.high_availability == new.high_availability, "high_availability");
    unless(old.telemetry == new.telemetry, "telemetry");
    let known = by_name(old);
    for (at, new) in new.pairs.iter().enumerate() {
        let Some(old) = known.get(new.name.as_str()) else { continue };
        unless(volumes(old) == volumes(new), &format!("pairs[{at}].storage"));
        unless(old.limits.lease == new.limits.lease, &format!("pairs[{at}].limits.lease"));
        let same_place = old.limits.lease_namespace == new.limits.lease_namespace;
        unless(same_place, &format!("pairs[{at}].limits.lease_namespace"));
    }
    if needs_restart.is_empty() { Ok(()) } else { Err(needs_restart) }
}

/// A change of the list of pairs that a reload cannot make.
#[derive(Debug, PartialEq, Eq)]
pub enum PairChange {
    /// This pair comes or goes, and is more than watched.
    FailsOver(String),
    /// This pair would get another position.
    Moves(String),
    /// This pair goes, and replicas share its state.
    Shared(String),
    /// The URL of this pair would trade its name, and so its alerts and history, with another one.
    LosesName(String),
}

/// Orders the pairs of `new` for a daemon that runs `old`: steps, leases and replicas know a pair by its position.
///
/// An added pair goes to the end, and the last pair takes the position of a removed one.
///
/// # Errors
/// The first change that a reload cannot make.
pub fn keep_positions(old: &Config, new: &mut Config) -> Result<(), PairChange> {
    let (before, after) = (by_name(old), by_name(new));
    let added = new.pairs.iter().filter(|pair| !before.contains_key(pair.name.as_str()));
    let is_removed = |pair: &&Pair| !after.contains_key(pair.name.as_str());
    let mut changed = old.pairs.iter().filter(is_removed).chain(added.clone());
    if let Some(pair) = changed.clone().find(|pair| pair.purpose() != Purpose::Watch) {
        return Err(PairChange::FailsOver(pair.name.clone()));
    }
    if let Some(name) = changed.next().and_then(|_| loses_name(&before, &after)) {
        return Err(PairChange::LosesName(name.to_owned()));
    }
    let mut order: Vec<&Pair> = old.pairs.iter().chain(added).collect();
    while let Some(at) = order.iter().rposition(is_removed) {
        let removed = order.swap_remove(at);
        if old.high_availability.is_some() {
            return Err(PairChange::Shared(removed.name.clone()));
        }
        if let Some(moved) = order.get(at).filter(|pair| pair.purpose() != Purpose::Watch) {
            return Err(PairChange::Moves(moved.name.clone()));
        }
    }
    let positions: BTreeMap<String, usize> = order.iter().map(|pair| pair.name.clone()).zip(0..).collect();
    new.pairs.sort_by_cached_key(|pair| positions[&pair.name]);
    Ok(())
}

fn by_name(config: &Config) -> BTreeMap<&str, &Pair> {
    config.pairs.iter().map(|pair| (pair.name.as_str(), pair)).collect()
}

/// Of several URLs of one host without a `name`, the first in the file gets the host's name.
fn loses_name<'a>(before: &BTreeMap<&'a str, &'a Pair>, after: &BTreeMap<&'a str, &'a Pair>) -> Option<&'a str> {
    let [was, is]: [BTreeSet<_>; 2] = [before, after]
        .map(|pairs| pairs.iter().filter_map(|(name, pair)| Some((pair.watched_url()?, *name))).collect());
    let renamed: BTreeMap<_, _> = is.difference(&was).copied().collect();
    was.difference(&is)
        .find_map(|(url, name)| (before.contains_key(renamed.get(url)?) || after.contains_key(name)).then_some(*name))
}

/// The volumes that the journaled consistency points refer to.
fn volumes(pair: &Pair) -> (Option<&[String]>, &[ReplicatedVolume]) {
    let images = pair.storage.rbd().map(|rbd| rbd.images.as_slice());
    match &pair.storage {
        Storage::VolumeReplication(replication) => (images, &replication.volumes),
        Storage::Rbd(_) | Storage::Hooks(_) | Storage::None => (images, &[]),
    }
}

/// The keys whose change from `old` to `new` would change the plan of an open run.
///
/// The steps of a run are numbered when it starts, and each step uses the current settings. A target that is added,
/// removed or reordered would therefore be skipped or switched twice (S9). Correcting a value is allowed.
pub fn plan_changed(old: &Pair, new: &Pair) -> Vec<&'static str> {
    let changed = [
        ("storage", discriminant(&old.storage) != discriminant(&new.storage)),
        ("takeover", old.takeover != new.takeover),
        ("clone.drill_on_copy", old.drills_on_copy() != new.drills_on_copy() && old.takeover == new.takeover),
        ("clone.hold_hourly", old.takes_points() != new.takes_points() && old.takeover == new.takeover),
        ("restore", old.restore.is_some() != new.restore.is_some()),
        ("deploy", old.deploy.is_some() != new.deploy.is_some()),
        ("route", targets_changed(&old.route, &new.route)),
        ("route_check", old.route_check.is_some() != new.route_check.is_some()),
    ];
    changed.into_iter().filter(|(_, changed)| *changed).map(|(key, _)| key).collect()
}

fn targets_changed(old: &[RouteTarget], new: &[RouteTarget]) -> bool {
    let other_kind = |(old, new)| discriminant::<RouteTarget>(old) != discriminant(new);
    old.len() != new.len() || old.iter().zip(new).any(other_kind) || (0..old.len()).any(|n| was_reordered(old, new, n))
}

/// Whether target `n` was at another position before.
fn was_reordered(old: &[RouteTarget], new: &[RouteTarget], n: usize) -> bool {
    let (before, now) = (&old[n], &new[n]);
    let elsewhere = switched(before) != switched(now);
    let is_now = |other: &RouteTarget| other == now || (elsewhere && switched(other) == switched(now));
    before != now && old.iter().enumerate().any(|(m, other)| m != n && is_now(other))
}

/// Identifies what a target switches, regardless of its other settings.
fn switched(target: &RouteTarget) -> String {
    match target {
        RouteTarget::Webhook(webhook) => webhook.call.url.to_string().split('?').next().unwrap_or_default().to_owned(),
        RouteTarget::DnsUpdate(update) => update.absolute_name(),
        RouteTarget::Switch(switch) => format!("{} {}", switch.kind, switch.with),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::samples::{LEAST, changed, load};

    const ROUTE: &str = "      - webhook: { url: 'https://lb.example.org/switch' }\n";

    /// The keys that change the plan between the settings `from` and `to`.
    fn change(from: &str, to: &str) -> Vec<&'static str> {
        let pair = |text: &str| load(text).unwrap_or_else(|error| panic!("{error}")).config.pairs.remove(0);
        plan_changed(&pair(from), &pair(to))
    }

    fn routes(targets: &[&str]) -> String {
        changed(ROUTE, &targets.iter().map(|target| format!("      - {target}\n")).collect::<String>())
    }

    #[test]
    fn a_step_that_comes_or_goes_changes_the_plan_of_an_open_run() {
        let hooks = &LEAST[LEAST.find("      hooks:").unwrap()..LEAST.find("    verify:").unwrap()];
        for (from, to, key) in [
            (hooks, "      rbd: { images: [p/one] }\n", "storage"),
            ("    route:", "    takeover: clone\n    route:", "takeover"),
            ("    route:", "    restore: { bundle: /b }\n    route:", "restore"),
            ("    route:", "    deploy: { manifest: /m }\n    route:", "deploy"),
            ("    route:", "    route_check: {}\n    route:", "route_check"),
            ("    route:\n", "    route:\n      - webhook: { url: 'https://cdn.example.org/' }\n", "route"),
        ] {
            let other = changed(from, to);

            assert_eq!((change(LEAST, &other), change(&other, LEAST)), (vec![key], vec![key]));
        }
    }

    #[test]
    fn reordered_targets_change_the_plan_and_a_corrected_one_does_not() {
        let [balancer, moved] = ["https://lb.example.org/a?x=1", "https://lb2.example.org/a"]
            .map(|url| format!("webhook: {{ url: '{url}', timeout: 10s }}"));
        let [proxy, mended] =
            ["5s", "9s"].map(|time| format!("webhook: {{ url: 'https://proxy.example.org/b', timeout: {time} }}"));
        let [dns, other] = ["nexus", "docker"].map(|name| {
            format!(
                "dns_update: {{ server: '10.2.0.53:53', zone: example.net, name: {name}, to: [10.2.0.20], from: [10.1.0.20], \
                 key_name: k, tsig: 'env:KEY' }}"
            )
        });
        let before = routes(&[&balancer, &proxy, &dns, &other]);

        for swapped in [
            [&proxy, &balancer, &dns, &other],
            [&mended, &balancer, &dns, &other],
            [&balancer, &proxy, &other, &dns],
            [&balancer, &dns, &proxy, &other],
            [&proxy, &proxy, &dns, &other],
        ] {
            assert_eq!(change(&before, &routes(&swapped.map(String::as_str))), ["route"], "{swapped:?}");
        }
        for good in [[&balancer, &mended, &dns, &other], [&moved, &proxy, &dns, &other]] {
            assert_eq!(change(&before, &routes(&good.map(String::as_str))), [""; 0], "{good:?}");
        }
    }

    #[test]
    fn reordered_targets_at_one_address_are_distinguished_by_their_other_settings() {
        let [one, two] = ["one", "two"]
            .map(|name| format!("webhook: {{ url: 'https://dns.example.org/', body: {{ name: {name} }} }}"));

        assert_eq!(change(&routes(&[&one, &two]), &routes(&[&two, &one])), ["route"]);
    }

    fn reload(to: &str) -> Result<(), Vec<String>> {
        reload_allowed(&load(LEAST).unwrap().config, &load(to).unwrap().config)
    }

    #[test]
    fn thresholds_and_probes_may_change_while_the_daemon_runs() {
        assert_eq!(reload(LEAST), Ok(()));
        assert_eq!(reload(&changed("rpo_max: 15m", "rpo_max: 20m\n    hold_down: 2m")), Ok(()));
        assert_eq!(reload(&changed("mode: confirm", "mode: observe")), Ok(()));
    }

    #[test]
    fn what_is_taken_at_the_start_needs_a_restart() {
        for (from, to, key) in [
            ("site: standby-b", "site: standby-c", "site"),
            ("/var/lib/understudy", "/var/lib/other", "state"),
            ("mode: confirm", "mode: confirm\nlisten: { address: '127.0.0.1:7070' }", "listen"),
            ("mode: confirm", "mode: confirm\nclusters: { standby: { in_cluster: true } }", "clusters"),
            ("mode: confirm", "mode: confirm\ntelemetry: { log_format: json }", "telemetry"),
            ("rpo_max: 15m", "rpo_max: 15m\n    limits: { lease: 1m }", "pairs[0].limits.lease"),
            ("rpo_max: 15m", "rpo_max: 15m\n    limits: { lease_namespace: b }", "pairs[0].limits.lease_namespace"),
        ] {
            assert_eq!(reload(&changed(from, to)), Err(vec![key.to_owned()]));
        }
    }

    /// The names in the order of the daemon. Each word is a watched address, or `nexus` for a pair that fails over.
    fn positions(from: &str, to: &str) -> Result<String, PairChange> {
        let (head, nexus) = LEAST.split_once("pairs:\n").unwrap();
        let entry = |word| if word == "nexus" { nexus.to_owned() } else { format!("  - url: 'http://{word}'\n") };
        let [old, mut new] = [from, to].map(|words| {
            load(&format!("{head}pairs:\n{}", words.split(' ').map(entry).collect::<String>())).unwrap().config
        });
        keep_positions(&old, &mut new)?;
        Ok(new.pairs.iter().map(|pair| pair.name.as_str()).collect::<Vec<_>>().join(" "))
    }

    #[test]
    fn watched_urls_come_and_go_while_other_pairs_keep_their_positions() {
        for (from, to, expected) in [
            ("nexus a", "b nexus c a", Ok("nexus-ddrs a b c")),
            ("a nexus", "nexus b", Ok("b nexus-ddrs")),
            ("a nexus b c", "nexus b", Ok("b nexus-ddrs")),
            ("a/x", "a/x a/y", Ok("a a-y")),
            ("a/x", "a/y a/x", Err(PairChange::LosesName("a".into()))),
            ("a/x a/y", "a/y", Err(PairChange::LosesName("a-y".into()))),
            ("a nexus", "nexus", Err(PairChange::Moves("nexus-ddrs".into()))),
            ("a", "a nexus", Err(PairChange::FailsOver("nexus-ddrs".into()))),
            ("a nexus", "a", Err(PairChange::FailsOver("nexus-ddrs".into()))),
        ] {
            assert_eq!(positions(from, to), expected.map(str::to_owned), "{from} to {to}");
        }
    }

    #[test]
    fn each_setting_that_needs_a_restart_is_named() {
        let to = changed("site: standby-b", "site: c").replace("/var/lib/understudy", "/srv");

        assert_eq!(reload(&to), Err(vec!["site".to_owned(), "state".to_owned()]));
    }

    #[test]
    fn other_volumes_need_a_restart() {
        let with = |image: &str| {
            let text = changed(
                "      hooks:
        status: { command: { command: [/bin/role] } }
        promote: { command: { command: [/bin/promote] } }",
                &format!("      rbd: {{ images: [{image}] }}"),
            );
            load(&text).unwrap().config
        };

        assert_eq!(reload_allowed(&with("p/one"), &with("p/two")), Err(vec!["pairs[0].storage".to_owned()]));
    }
}
