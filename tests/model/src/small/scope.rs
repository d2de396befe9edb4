//! The size of a small world: its policy, and the limit on faults per case.

use understudy_core::{ClonePolicy, Domain, Flap, Mode, PairPolicy, PlanPolicy, Policy, ProbePolicy, Purpose};

use crate::core_world::{self as sample, secs};

/// A small world.
#[derive(Debug, Clone)]
pub struct Scope {
    /// The name of the scope.
    pub name: &'static str,
    /// The rules.
    pub policy: Policy,
    /// The rules after a reload: its pairs are only observed.
    pub observing: Policy,
    /// Whether the witness sees A.
    pub witnessed: bool,
    /// The most faults per case, each kind at most once.
    pub faults: u32,
    /// The total seconds that operators and steps may delay.
    pub patience: u8,
    /// How many moves a case has at most.
    pub depth: u32,
}

/// Every search: scope, faults, depth, seconds of waiting. `small_worlds` runs them, and the table in `docs/internals/verification.md`
/// has a row for each.
const SEARCHED: [(&str, u32, u32, u8); 16] = [
    ("observe", 2, 24, 2),
    ("confirm", 1, 24, 2),
    ("confirm", 2, 24, 0),
    ("auto", 1, 24, 2),
    ("auto", 2, 24, 0),
    ("mirrored", 1, 24, 2),
    ("mirrored", 2, 16, 0),
    ("clone", 1, 20, 1),
    ("clone", 2, 14, 0),
    ("workload", 1, 24, 2),
    ("workload", 2, 24, 0),
    ("both", 1, 28, 1),
    ("both", 2, 16, 0),
    ("two", 1, 16, 0),
    ("two", 2, 12, 0),
    ("shared", 1, 15, 0),
];

impl Scope {
    /// Every search that is made, each a scope with its limits.
    #[must_use]
    pub fn searched() -> Vec<Self> {
        let with = |(name, faults, depth, patience)| Self { faults, depth, patience, ..Self::of(name) };
        SEARCHED.into_iter().map(with).collect()
    }

    /// The first search of the scope with this name.
    #[must_use]
    pub fn named(name: &str) -> Option<Self> {
        Self::searched().into_iter().find(|scope| scope.name == name)
    }

    fn of(name: &'static str) -> Self {
        let (mode, pairs) = match name {
            "observe" => (Mode::Observe, 1),
            "auto" => (Mode::Auto, 1),
            "two" => (Mode::Auto, 2),
            "shared" => (Mode::Confirm, 2),
            _ => (Mode::Confirm, 1),
        };
        let (mirrored, kubernetes) =
            (["mirrored", "both", "shared", "clone"].contains(&name), ["workload", "both"].contains(&name));
        let policy = |mode| {
            let mut policy = policy(mode, mirrored, kubernetes, pairs);
            policy.pairs[0].plan.standing_fence = name == "auto";
            policy.pairs[0].plan.reads_sites = name == "auto";
            if name == "clone" {
                policy.pairs[0].plan.clone = Some(ClonePolicy {
                    every: secs(60),
                    prepare: true,
                    drill_every: None,
                    drills: understudy_core::DrillPolicy::default(),
                });
            }
            policy
        };
        let (policy, observing) = (policy(mode), Policy { config_digest: "other".into(), ..policy(Mode::Observe) });
        Self { name, policy, observing, witnessed: mode == Mode::Auto, faults: 0, patience: 0, depth: 0 }
    }

    /// What it is, in words.
    #[must_use]
    pub fn words(&self) -> String {
        let PairPolicy { mode, plan, .. } = &self.policy.pairs[0];
        let pairs = if self.policy.pairs.len() == 1 { "one pair" } else { "two pairs" };
        let has = match (plan.mirrored, plan.kubernetes) {
            _ if plan.clone.is_some() => " that takes over on a clone",
            (true, true) => " with mirrored images and a workload",
            (true, false) => " with mirrored images",
            (false, true) => " with a workload",
            (false, false) => "",
        };
        format!("{pairs}{has}, `{mode}`")
    }
}

/// Two voters in each of the three domains, read each second. Every time limit is two seconds, so that a case with
/// little waiting can exceed each.
fn policy(mode: Mode, mirrored: bool, kubernetes: bool, pairs: usize) -> Policy {
    let names = ["nexus", "other"];
    Policy {
        config_digest: "small".into(),
        blind_page: secs(3),
        pairs: names.iter().take(pairs).map(|name| pair(name, mode, mirrored, kubernetes)).collect(),
        ..sample::policy()
    }
}

fn pair(name: &str, mode: Mode, mirrored: bool, kubernetes: bool) -> PairPolicy {
    let of_tests = sample::policy().pairs.remove(0);
    let probe = |(name, domain)| ProbePolicy { fall: 1, rise: 1, ..sample::probe(name, domain) };
    let mut probes: Vec<ProbePolicy> = [
        ("web", Domain::Service),
        ("write", Domain::Service),
        ("api", Domain::ControlPlane),
        ("nodes", Domain::ControlPlane),
        ("ceph", Domain::Storage),
        ("disk", Domain::Storage),
    ]
    .map(probe)
    .into();
    probes.push(ProbePolicy { votes: false, ..probe(("peer", Domain::Storage)) });
    PairPolicy {
        name: name.into(),
        mode,
        probes,
        hold_down: secs(3),
        veto_within: secs(1),
        flap: Flap { changes: 9, window: secs(600), quiet: secs(60) },
        approval_ttl: secs(2),
        plan: PlanPolicy {
            purpose: Purpose::Failover,
            mirrored,
            kubernetes,
            demotes: false,
            undo_point: false,
            routes: vec!["dns".into()],
            route_check: false,
            attempts: 2,
            step_overdue: secs(2),
            ready_within: secs(2),
            promote_overdue: secs(2),
            verify_valid: secs(2),
            lease_margin: secs(1),
            standing_fence: false,
            reads_sites: false,
            fence_hooks: false,
            fence_stops: false,
            compare: None,
            overlap: None,
            ..of_tests.plan
        },
        ..of_tests
    }
}
