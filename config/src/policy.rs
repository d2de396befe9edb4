//! From settings to what the core decides by.
//!
//! In: [`Loaded`] settings. Out: a [`Policy`]. Every default that depends on another setting is chosen here.

use std::time::Duration;

use understudy_core as core;
use understudy_core::{Domain, ImageName, Mode, PairName, Policy, Purpose, Site};

use crate::load::digest;
use crate::{
    Config, Limits, Loaded, Pair, Probe, ProbeKind, RouteTarget, SelfCheck, SelfCheckLimits, Storage, Takeover, Witness,
};

/// The probe of the copy's age, which a pair with an [`AgeSource`](crate::AgeSource) has beside the probes of the file.
pub const COPY_AGE: &str = "copy-age";
/// How often that source is asked: a copy that grows old slowly is not worth more.
const COPY_AGE_PERIOD: Duration = Duration::from_secs(30);

/// The group of self-checks that look at the world outside and stand in for each other.
pub const NEUTRAL: &str = "neutral";

/// Between the extra readings before a recheck. A probe with a timeout of 8 s then has four of them under way.
const OVERLAP: Duration = Duration::from_secs(2);

impl Loaded {
    /// What the core decides by.
    pub fn policy(&self) -> Policy {
        let config = &self.config;
        let SelfCheckLimits { stall, clock_jump, blind_for, page_after, automatic_max, automatic_window } =
            config.doubt;
        Policy {
            config_digest: self.digest.clone(),
            site: config.site.clone(),
            self_checks: config.self_checks.iter().map(self_check).collect(),
            stall: stall.0,
            clock_jump: clock_jump.0,
            suspend_for: blind_for.0,
            blind_page: page_after.0,
            automatic_max,
            automatic_window: automatic_window.0,
            pairs: config.pairs.iter().map(|pair| pair_policy(pair, config)).collect(),
        }
    }
}

impl Probe {
    fn policy(&self, site: Site) -> core::ProbePolicy {
        core::ProbePolicy {
            name: self.name.clone(),
            site,
            domain: self.effective_domain(),
            votes: self.votes(),
            host: None,
            uploads: self.uploads(),
            period: self.period.0,
            timeout: self.timeout.0,
            fall: self.fall,
            rise: self.rise,
        }
    }
}

impl SelfCheck {
    /// The group it belongs to: what looks at the world outside may stand in for another such look, our own cluster may not.
    pub fn effective_group(&self) -> Option<&str> {
        match (&self.group, &self.kind) {
            (Some(group), _) => Some(group),
            (None, ProbeKind::Http(_) | ProbeKind::Tcp(_) | ProbeKind::Dns(_)) => Some(NEUTRAL),
            (None, _) => None,
        }
    }
}

impl Pair {
    /// What may be done without a human: the lesser of what the file and the pair allow.
    pub fn effective_mode(&self, global: Mode) -> Mode {
        let rank = |mode| match mode {
            Mode::Observe => 0,
            Mode::Confirm => 1,
            Mode::Auto => 2,
        };
        match self.mode {
            // There is nothing to write.
            _ if self.purpose() == Purpose::Watch => Mode::Observe,
            Some(own) if rank(own) < rank(global) => own,
            _ => global,
        }
    }

    /// The probes of the active site that can report it up.
    pub(crate) fn life(&self) -> impl Iterator<Item = core::ProbePolicy> + '_ {
        self.probes.iter().map(|probe| probe.policy(Site::Remote)).filter(core::ProbePolicy::shows_life)
    }

    /// How long a sign of life blocks `SiteDown`.
    ///
    /// If left out: a third of the hold-down, but not less than the time for which the slowest probe's Up stays fresh, since what
    /// is still believed has to count as life; and not more than the hold-down, in which every probe of the quorum is read anew.
    pub fn effective_veto_within(&self) -> Duration {
        let hold_down = self.hold_down.0;
        let longest_fresh = self.life().map(|probe| probe.fresh_for()).max().unwrap_or_default();
        self.veto_within.map_or_else(|| (hold_down / 3).max(longest_fresh).min(hold_down), |span| span.0)
    }
}

impl RouteTarget {
    /// How the target is called in status and reports.
    pub fn name(&self) -> String {
        match self {
            RouteTarget::Webhook(webhook) => format!("webhook {}", webhook.call.url.host()),
            RouteTarget::DnsUpdate(update) => format!("dns_update {}", update.absolute_name()),
            RouteTarget::Switch(switch) => format!("switch {}", switch.kind),
        }
    }
}

impl crate::DnsUpdate {
    /// The name with its zone, without a dot at its end.
    pub fn absolute_name(&self) -> String {
        let name = self.name.trim_end_matches('.');
        let zone = self.zone.trim_end_matches('.');
        if name == "@" || name == zone {
            return zone.to_owned();
        }
        if self.name.ends_with('.') || name.ends_with(&format!(".{zone}")) {
            return name.to_owned();
        }
        format!("{name}.{zone}")
    }
}

fn self_check(check: &SelfCheck) -> core::SelfCheck {
    core::SelfCheck {
        name: check.name.clone(),
        group: check.effective_group().map(str::to_owned),
        period: check.period.0,
        timeout: check.timeout.0,
    }
}

fn pair_policy(pair: &Pair, config: &Config) -> core::PairPolicy {
    let host = |probe: &Probe| remote_host(&probe.kind).filter(|_| pair.purpose() == Purpose::Watch);
    let at = |site| move |probe: &Probe| core::ProbePolicy { host: host(probe), ..probe.policy(site) };
    let probes = pair.probes.iter().map(at(Site::Remote)).chain(pair.standby_probes.iter().map(at(Site::Local)));
    core::PairPolicy {
        name: PairName::from(pair.name.as_str()),
        sites: core::SiteNames {
            remote: watched_host(pair).or_else(|| config.other_site.clone()),
            local: Some(config.site.clone()).filter(|name| !name.is_empty()),
        },
        mode: pair.effective_mode(config.mode),
        probes: probes.chain(copy_age(pair)).collect(),
        witnesses: pair.witnesses.iter().map(witness).collect(),
        aims: digest(&(&pair.probes, &pair.standby_probes, &pair.witnesses, &pair.nexus, &pair.storage)),
        at_least: pair.site_down_when.at_least,
        of: pair.site_down_when.of.clone(),
        hold_down: pair.hold_down.0,
        veto_within: pair.effective_veto_within(),
        flap: core::Flap {
            changes: pair.flap.changes,
            window: pair.flap.window.0,
            quiet: pair.flap.quiet.unwrap_or(pair.hold_down).0,
        },
        rpo_max: pair.rpo_max.0,
        rto_max: pair.rto_max.map(|span| span.0),
        writeback_window: pair.writeback_window.0,
        skew_max: pair.skew_max.0,
        approval_ttl: pair.approval_ttl.0,
        recovery_block: pair.recovery_block.0,
        images: images(&pair.storage),
        plan: plan(pair),
    }
}

impl Pair {
    /// The address of a service that is only watched.
    pub fn watched_url(&self) -> Option<&url::Url> {
        let of_probe = self.probes.iter().find_map(|probe| match &probe.kind {
            ProbeKind::Http(http) => Some(&http.url),
            _ => None,
        });
        self.nexus.as_ref().map(|nexus| &nexus.public.url).or(of_probe).filter(|_| self.purpose() == Purpose::Watch)
    }
}

/// What a service is called that is only watched: its host, as people know it.
fn watched_host(pair: &Pair) -> Option<String> {
    let host = pair.watched_url().and_then(url::Url::host_str).unwrap_or(&pair.name);
    (pair.purpose() == Purpose::Watch).then(|| host.to_owned())
}

/// The host that a probe connects to; none if that is this machine, or is not known.
fn remote_host(kind: &ProbeKind) -> Option<String> {
    let host = match kind {
        ProbeKind::Http(http) => match (&http.proxy, http.connect_to) {
            (None, Some(to)) => to.ip.to_string(),
            (proxy, _) => proxy.as_ref().unwrap_or(&http.url).host_str()?.to_owned(),
        },
        ProbeKind::Tcp(tcp) => tcp.address.rsplit_once(':')?.0.to_lowercase(),
        ProbeKind::Dns(dns) => dns.server?.ip().to_string(),
        _ => return None,
    };
    let host = host.trim_matches(['[', ']', '.']);
    let is_local = host == "localhost" || host.parse().is_ok_and(|address: std::net::IpAddr| address.is_loopback());
    (!is_local).then(|| host.to_owned())
}

/// Read at the standby site, so that it never reports Down, as a mirror probe.
fn copy_age(pair: &Pair) -> Option<core::ProbePolicy> {
    let timeout = pair.storage.copy_age()?.timeout();
    Some(core::ProbePolicy {
        name: COPY_AGE.into(),
        site: Site::Remote,
        domain: Domain::Storage,
        votes: false,
        host: None,
        uploads: false,
        period: COPY_AGE_PERIOD.max(timeout),
        timeout,
        fall: 3,
        rise: 1,
    })
}

fn witness(witness: &Witness) -> core::WitnessPolicy {
    core::WitnessPolicy {
        name: witness.name.clone(),
        kind: witness.kind,
        period: witness.period.0,
        timeout: witness.timeout.0,
    }
}

fn images(storage: &Storage) -> Vec<ImageName> {
    storage.rbd().map_or_else(Vec::new, |rbd| rbd.images.iter().cloned().map(ImageName::from).collect())
}

fn plan(pair: &Pair) -> core::PlanPolicy {
    let Limits { attempts, retry_after, step_overdue, promote_overdue, lease_margin, .. } = pair.limits;
    let rbd = pair.storage.rbd();
    core::PlanPolicy {
        purpose: pair.purpose(),
        mirrored: rbd.is_some(),
        aged: pair.storage.copy_age().is_some(),
        kubernetes: pair.restore.is_some() || pair.deploy.is_some(),
        demotes: pair.can_switch_over(),
        undo_point: rbd.is_some_and(|rbd| rbd.undo_point),
        routes: pair.route.iter().map(RouteTarget::name).collect(),
        route_check: pair.route_check.is_some(),
        attempts,
        retry_after: retry_after.0,
        step_overdue: step_overdue.0,
        ready_within: pair.deploy.as_ref().map_or(step_overdue.0, |deploy| deploy.ready_within.0),
        promote_overdue: promote_overdue.0,
        verify_valid: pair.verify.valid.0,
        lease_margin: lease_margin.0,
        standing_fence: pair.purpose().is_failover(),
        reads_sites: rbd.is_some() && pair.restore.is_some() && pair.nexus.is_some(),
        fence_hooks: !pair.fence.hooks.is_empty(),
        fence_stops: pair.fence.workload,
        overlap: (pair.purpose() != Purpose::Watch).then_some(OVERLAP),
        compare: (pair.compare.enabled && rbd.is_some() && pair.rbd_to_read_active().is_some())
            .then_some(core::ComparePolicy { within: pair.compare.within.0 }),
        drills_on_copy: pair.drills_on_copy().then(|| core::DrillSchedule {
            every: pair.clone.drill_every.map(|every| every.0),
            triggers: pair.clone.drills(),
        }),
        holds_hourly: pair.takeover == Takeover::Promote && pair.clone.hold_hourly,
        clone: (pair.takeover == Takeover::Clone).then(|| core::ClonePolicy {
            every: pair.clone.every.0,
            prepare: pair.clone.prepare,
            drill_every: pair.clone.drill_every.map(|every| every.0),
            drills: pair.clone.drills(),
        }),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::samples::{LEAST, changed, load};

    fn pair_of(text: &str) -> core::PairPolicy {
        load(text).unwrap().policy().pairs.remove(0)
    }

    fn secs(seconds: u64) -> Duration {
        Duration::from_secs(seconds)
    }

    #[test]
    fn other_addresses_are_other_aims_and_another_mode_is_none() {
        let aims = |text: &str| pair_of(text).aims;

        assert_ne!(aims(&LEAST.replace("10.1.0.", "10.3.0.")), aims(LEAST));
        // A probe of the Nexus has its address from there.
        let nexus = "    nexus:
      primary: { url: 'https://nexus.example.net', connect_to: 10.1.0.20 }
      standby: { url: 'https://nexus.example.net', connect_to: 10.2.0.20 }
      public: { url: 'https://nexus.example.net' }
    probes:";
        let before = changed("    probes:", nexus);
        assert_ne!(aims(&before.replace("connect_to: 10.1.0.20", "connect_to: 10.1.0.21")), aims(&before));
        assert_eq!(aims(&changed("mode: confirm", "mode: observe")), aims(LEAST));
    }

    #[test]
    fn each_kind_of_probe_speaks_about_its_domain() {
        let text = changed(
            "      - { name: api, kubernetes: primary }",
            "      - { name: api, kubernetes: primary }
      - { name: mirror, rbd_mirror: { pool: p } }
      - { name: osd, ceph: { config: /etc/ceph/a.conf, pool: p } }
      - { name: other, domain: control_plane, tcp: { address: '10.1.0.1:22' } }",
        );

        let pair = pair_of(&text);

        let seen: Vec<_> = pair.probes.iter().map(|p| (p.name.as_str(), p.domain, p.votes)).collect();
        assert_eq!(
            seen,
            [
                ("web", Domain::Service, true),
                ("api", Domain::ControlPlane, true),
                ("mirror", Domain::Storage, false),
                ("osd", Domain::Storage, true),
                ("other", Domain::ControlPlane, true),
            ]
        );
    }

    #[test]
    fn the_target_for_the_time_to_recover_is_optional() {
        assert_eq!(pair_of(LEAST).rto_max, None);
        assert_eq!(pair_of(&changed("rpo_max: 15m", "rpo_max: 15m\n    rto_max: 5m")).rto_max, Some(secs(300)));
    }

    #[test]
    fn standby_probes_look_at_b() {
        let text = changed(
            "    rpo_max: 15m",
            "    standby_probes: [{ name: web-b, http: { url: 'http://b/' } }]\n    rpo_max: 15m",
        );

        let sites: Vec<Site> = pair_of(&text).probes.iter().map(|probe| probe.site).collect();

        assert_eq!(sites, [Site::Remote, Site::Remote, Site::Local]);
    }

    #[test]
    fn a_pair_may_ask_for_less_than_the_global_mode_and_never_for_more() {
        for (global, own, effective) in [
            ("confirm", "auto", Mode::Confirm),
            ("confirm", "observe", Mode::Observe),
            ("auto", "auto", Mode::Auto),
            ("auto", "confirm", Mode::Confirm),
            ("observe", "auto", Mode::Observe),
        ] {
            let text = changed("mode: confirm", &format!("mode: {global}"))
                .replace("name: nexus-ddrs", &format!("name: nexus-ddrs\n    mode: {own}"));

            assert_eq!(pair_of(&text).mode, effective, "{global} and {own}");
        }
        assert_eq!(pair_of(LEAST).mode, Mode::Confirm);
    }

    #[test]
    fn the_veto_lasts_a_third_of_the_hold_down_but_as_long_as_life_stays_fresh() {
        let with_period =
            |period: &str| changed("kubernetes: primary }", &format!("kubernetes: primary, period: {period} }}"));

        assert_eq!(pair_of(LEAST).veto_within, secs(30));
        assert_eq!(pair_of(&with_period("20s")).veto_within, secs(43));
        assert_eq!(pair_of(&with_period("60s")).veto_within, secs(90), "the hold-down is its limit");
        assert_eq!(pair_of(&changed("rpo_max: 15m", "rpo_max: 15m\n    veto_within: 7s")).veto_within, secs(7));
    }

    #[test]
    fn looks_at_the_world_outside_stand_in_for_each_other_and_our_own_cluster_stands_alone() {
        let text = changed(
            "  - { name: own-api, kubernetes: standby }",
            "  - { name: own-api, kubernetes: standby }
  - { name: neutral, http: { url: 'https://status.example.org/' } }
  - { name: dns, dns: { name: example.org } }
  - { name: line, group: lines, tcp: { address: '192.0.2.1:179' } }",
        );

        let groups: Vec<_> = load(&text).unwrap().policy().self_checks.into_iter().map(|c| c.group).collect();

        let group = |name: &str| Some(name.to_owned());
        assert_eq!(groups, [None, group(NEUTRAL), group(NEUTRAL), group("lines")]);
    }

    #[test]
    fn storage_by_hooks_has_neither_images_nor_a_mirror() {
        let pair = pair_of(LEAST);

        assert_eq!(pair.images, []);
        assert!(!pair.plan.mirrored && !pair.plan.undo_point && !pair.plan.kubernetes && !pair.plan.route_check);
        assert_eq!(pair.plan.routes, ["webhook lb.example.org"]);
        assert_eq!(pair.flap.quiet, secs(90));
    }

    #[test]
    fn storage_by_hooks_that_tells_the_copys_age_has_a_consistency_point_and_a_look_that_can_only_speak_for_life() {
        let text = changed(
            "        promote:",
            "        age: { command: { command: [/bin/age], timeout: 7s } }\n        promote:",
        );

        let pair = pair_of(&text);

        assert!(pair.plan.aged && !pair.plan.mirrored);
        let look = pair.probes.last().unwrap();
        assert_eq!(
            (look.name.as_str(), look.site, look.domain, look.votes),
            (COPY_AGE, Site::Remote, Domain::Storage, false)
        );
        assert_eq!((look.period, look.timeout), (secs(30), secs(7)));
    }

    #[test]
    fn storage_by_rbd_has_images_and_a_mirror() {
        let text = changed(
            "      hooks:
        status: { command: { command: [/bin/role] } }
        promote: { command: { command: [/bin/promote] } }",
            "      rbd: { images: [myblock/nexus, myblock/db], undo_point: false }
    restore: { bundle: /etc/understudy/bundle }
    deploy: { manifest: /etc/understudy/nexus.yaml, ready_within: 10m }
    route_check: { resolvers: ['10.0.0.53:53'] }",
        );

        let pair = pair_of(&text);

        assert_eq!(pair.images, [ImageName::from("myblock/nexus"), ImageName::from("myblock/db")]);
        assert!(pair.plan.mirrored && pair.plan.kubernetes && pair.plan.route_check && !pair.plan.undo_point);
        assert_eq!(pair.plan.ready_within, secs(600));
    }

    #[test]
    fn a_dns_name_is_made_absolute_once() {
        let update = |name: &str| {
            let text = changed(
                "webhook: { url: 'https://lb.example.org/switch' }",
                &format!(
                    "dns_update: {{ server: '10.0.0.53:53', zone: example.net., name: '{name}', to: [10.2.0.20], from: [10.1.0.20], key_name: k, tsig: 'env:T' }}"
                ),
            );
            pair_of(&text).plan.routes.remove(0)
        };

        for name in ["nexus", "nexus.example.net", "nexus.example.net."] {
            assert_eq!(update(name), "dns_update nexus.example.net");
        }
        assert_eq!(update("@"), "dns_update example.net");
    }
}
