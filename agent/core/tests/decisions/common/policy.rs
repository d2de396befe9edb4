//! The policies that the tests use.

use std::time::Duration;

use understudy_core::*;

pub const fn secs(n: u64) -> Duration {
    Duration::from_secs(n)
}

pub fn probe(name: &str, domain: Domain) -> ProbePolicy {
    ProbePolicy {
        name: name.into(),
        site: Site::Remote,
        domain,
        votes: true,
        host: None,
        uploads: false,
        period: secs(1),
        timeout: secs(1),
        fall: 3,
        rise: 2,
    }
}

/// The default policy for a pair that takes over on a clone.
pub fn cloning() -> Policy {
    let mut policy = policy();
    policy.pairs[0].plan.clone =
        Some(ClonePolicy { every: secs(60), prepare: true, drill_every: None, drills: DrillPolicy::default() });
    policy
}

/// Three voters in three domains, a mirror probe, a third-site witness, one image; ten seconds of hold-down.
pub fn policy() -> Policy {
    let mut mirror = probe("peer", Domain::Storage);
    mirror.votes = false;
    let mut standby = probe("standby", Domain::Service);
    standby.site = Site::Local;
    Policy {
        config_digest: "digest".into(),
        site: "standby-b".into(),
        self_checks: vec![SelfCheck { name: "own-api".into(), group: None, period: secs(1), timeout: secs(1) }],
        stall: secs(2),
        clock_jump: secs(2),
        suspend_for: secs(1),
        blind_page: secs(300),
        automatic_max: 1,
        automatic_window: secs(3600),
        pairs: vec![PairPolicy {
            name: "nexus".into(),
            sites: SiteNames::default(),
            mode: Mode::Confirm,
            probes: vec![
                probe("web", Domain::Service),
                probe("api", Domain::ControlPlane),
                probe("ceph", Domain::Storage),
                mirror,
                standby,
            ],
            witnesses: vec![WitnessPolicy {
                name: "third".into(),
                kind: WitnessKind::ThirdSite,
                period: secs(1),
                timeout: secs(1),
            }],
            aims: String::new(),
            at_least: 3,
            of: Domain::ALL.to_vec(),
            hold_down: secs(10),
            veto_within: secs(3),
            flap: Flap { changes: 4, window: secs(600), quiet: secs(60) },
            rpo_max: secs(900),
            writeback_window: secs(35),
            skew_max: secs(60),
            rto_max: None,
            approval_ttl: secs(120),
            recovery_block: secs(3600),
            images: vec!["rbd/data".into()],
            plan: PlanPolicy {
                purpose: Purpose::Failover,
                mirrored: true,
                aged: false,
                kubernetes: true,
                demotes: false,
                undo_point: true,
                routes: vec!["webhook".into(), "dns".into()],
                route_check: true,
                attempts: 3,
                retry_after: secs(1),
                step_overdue: secs(60),
                ready_within: secs(60),
                promote_overdue: secs(30),
                verify_valid: secs(60),
                lease_margin: secs(5),
                standing_fence: false,
                reads_sites: false,
                fence_hooks: false,
                fence_stops: true,
                compare: None,
                overlap: None,
                clone: None,
                drills_on_copy: None,
                holds_hourly: false,
            },
        }],
    }
}

/// The default policy in the mode `auto`.
pub fn auto() -> Policy {
    let mut auto = policy();
    auto.pairs[0].mode = Mode::Auto;
    auto
}

/// The images of both sites can swap their roles.
pub fn swapping() -> Policy {
    let mut policy = policy();
    policy.pairs[0].plan.demotes = true;
    policy
}

/// Two probes of one service, and nothing that could be moved.
pub fn watched() -> Policy {
    let mut policy = policy();
    let pair = &mut policy.pairs[0];
    (pair.plan.purpose, pair.mode) = (Purpose::Watch, Mode::Observe);
    pair.probes.retain(|probe| probe.votes);
    pair.probes.iter_mut().for_each(|probe| probe.domain = Domain::Service);
    (pair.at_least, pair.of) = (1, vec![Domain::Service]);
    policy
}

/// A pair of which only the route is switched.
pub fn routed() -> Policy {
    let mut policy = policy();
    let pair = &mut policy.pairs[0];
    let PlanPolicy { purpose, mirrored, kubernetes, undo_point, .. } = &mut pair.plan;
    (*purpose, *mirrored, *kubernetes, *undo_point) = (Purpose::Route, false, false, false);
    (pair.rpo_max, pair.images) = (secs(0), vec![]);
    policy
}
