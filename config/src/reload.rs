//! Which settings may change while the daemon runs, and which while a run is open.

use std::mem::discriminant;

use crate::{Config, Pair, ReplicatedVolume, RouteTarget, Storage};

/// Whether `new` can replace `old` without a restart.
///
/// Settings for files, sockets and identities are only read at startup. Adding or removing a pair needs a restart too:
/// the journal refers to pairs by name, and a run of a removed pair could never end.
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
    let names = |config: &Config| config.pairs.iter().map(|pair| pair.name.clone()).collect::<Vec<_>>();
    unless(names(old) == names(new), "pairs");
    for (at, (old, new)) in old.pairs.iter().zip(&new.pairs).enumerate().filter(|(_, (old, new))| old.name == new.name)
    {
        unless(volumes(old) == volumes(new), &format!("pairs[{at}].storage"));
        unless(old.limits.lease == new.limits.lease, &format!("pairs[{at}].limits.lease"));
        let same_place = old.limits.lease_namespace == new.limits.lease_namespace;
        unless(same_place, &format!("pairs[{at}].limits.lease_namespace"));
    }
    if needs_restart.is_empty() { Ok(()) } else { Err(needs_restart) }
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
            ("name: nexus-ddrs", "name: nexus-other", "pairs"),
            ("rpo_max: 15m", "rpo_max: 15m\n    limits: { lease: 1m }", "pairs[0].limits.lease"),
            ("rpo_max: 15m", "rpo_max: 15m\n    limits: { lease_namespace: b }", "pairs[0].limits.lease_namespace"),
        ] {
            assert_eq!(reload(&changed(from, to)), Err(vec![key.to_owned()]));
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
