//! Seeded simulations of L4 for each purpose of a pair. Services fail in many ways, the receiver is unavailable, the
//! daemon restarts, and operators approve runs that may get stuck. The receiver's alerts are compared with the real
//! state.

use std::collections::BTreeMap;

use understudy_core::*;

use crate::common::*;

/// `page_after`, and what readings and a restart add to it, in seconds.
const PAGE_AFTER: u64 = 30;
const WITHIN: u64 = PAGE_AFTER + 8;

#[derive(Debug, Clone, Copy, PartialEq)]
enum Service {
    Serves,
    Fails(Reading),
    /// It works for one second in this many.
    Stutters(u64),
}

impl Service {
    fn drawn(dice: &mut Dice) -> Self {
        let reasons = [Reason::Unreachable, Reason::LocalDns, Reason::Tls, Reason::Unmapped];
        match dice.below(8) {
            0 => Service::Fails(DOWN),
            1 => Service::Fails(Reading::Unknown(reasons[usize::try_from(dice.below(4)).unwrap()])),
            2 => Service::Stutters(3 + dice.below(4)),
            _ => Service::Serves,
        }
    }

    fn reading(self, second: u64) -> Reading {
        match self {
            Service::Fails(reading) => reading,
            Service::Stutters(every) if !second.is_multiple_of(every) => DOWN,
            Service::Serves | Service::Stutters(_) => Reading::Up,
        }
    }
}

struct Dice(u64);

impl Dice {
    fn below(&mut self, n: u64) -> u64 {
        self.0 = self.0.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1_442_695_040_888_963_407);
        (self.0 >> 33) % n
    }

    fn once_in(&mut self, n: u64) -> bool {
        self.below(n) == 0
    }
}

/// The alerts that are open at the receiver.
#[derive(Default)]
struct Receiver {
    outbox: Outbox<()>,
    open: BTreeMap<(AlertKind, String), i64>,
    is_away: bool,
}

impl Receiver {
    fn follow(&mut self, world: &World, dice: &mut Dice) {
        self.outbox.sync_alerts("nexus", &world.durable().alerts, world.now.wall_ms);
        self.is_away ^= dice.once_in(40);
        while let Some(letter) = self.outbox.next_delivery().filter(|_| !self.is_away) {
            let alert = letter.subject_alert().expect("no events are sent");
            let key = (alert.kind, alert.subject.clone());
            if matches!(letter.payload, Payload::Resolved(_)) {
                self.open.remove(&key);
            } else {
                let before = self.open.insert(key, alert.since_wall_ms);
                assert!(before.is_none_or(|since| since == alert.since_wall_ms), "never resolved: {alert:?}");
            }
            // Otherwise the answer is lost, and it is sent again.
            if !dice.once_in(5) {
                self.outbox.mark_delivered(letter.number);
            }
        }
    }

    fn has(&self, kind: AlertKind) -> bool {
        self.open.keys().any(|(open, _)| *open == kind)
    }
}

/// An operator may approve, and each step may end. Returns whether the last route was switched just now.
fn operate(world: &mut World, dice: &mut Dice) -> bool {
    if world.request().is_some() && dice.once_in(30) {
        _ = world.approve();
    }
    let running =
        world.durable().open_run().and_then(|run| run.running().map(|(step, ..)| step).find(|s| !s.is_recheck()));
    match running {
        Some(step) if dice.once_in(15) => world.fail(step, Failure::Permanent),
        Some(step) => {
            world.done(step);
            return step == Step::Route(1);
        }
        None => {}
    }
    false
}

/// Simulates a quarter of an hour, and counts what was checked.
fn play(mut policy: Policy, seed: u64, judged: &mut BTreeMap<&'static str, u32>) {
    policy.blind_page = secs(PAGE_AFTER);
    let (purpose, mut world, mut dice) = (policy.pairs[0].plan.purpose, World::healthy(policy), Dice(seed));
    let (mut receiver, mut lasted) = (Receiver::default(), BTreeMap::new());
    let (mut a, mut b, mut is_whole_site, mut at_b) = (Service::Serves, Service::Serves, false, false);
    for second in 0..900 {
        if dice.once_in(60) {
            (a, is_whole_site) = (Service::drawn(&mut dice), dice.once_in(2));
        }
        if dice.once_in(90) {
            b = Service::drawn(&mut dice);
        }
        let rest = if is_whole_site { a.reading(second) } else { Reading::Up };
        world.sees = Sees { web: a.reading(second), api: rest, ceph: rest };
        world.standby = if at_b || purpose == Purpose::Route { b.reading(second) } else { DOWN };
        if dice.once_in(100) {
            world.restart();
            // A restart resets the causes that are not alerts yet. Open alerts stay open.
            lasted.retain(|_, seconds| *seconds > WITHIN);
        }
        world.second();
        at_b |= operate(&mut world, &mut dice);
        receiver.follow(&world, &mut dice);

        let serves = if at_b { b } else { a } == Service::Serves;
        let stands_by = purpose == Purpose::Route && world.durable().role == Role::AtRemote && !at_b;
        let (outage, not_ready) = (receiver.has(AlertKind::Outage), receiver.has(AlertKind::NotReady));
        for (what, is_true, is_known) in [
            ("an outage at A", !serves && !at_b, outage),
            ("an outage at B", !serves && at_b, outage),
            ("no outage", serves, !outage),
            ("a standby that fails", stands_by && b != Service::Serves, not_ready),
            ("a standby that serves", stands_by && b == Service::Serves, !not_ready),
        ] {
            let seconds = lasted.entry(what).or_insert(0);
            *seconds = if is_true { *seconds + 1 } else { 0 };
            if *seconds > WITHIN && !receiver.is_away {
                assert!(is_known, "seed {seed}, second {second}: {what} ({a:?}, {b:?}), and {:#?}", world.durable());
                *judged.entry(what).or_default() += 1;
            }
        }
    }
}

fn kinds_judged(policy: &Policy) -> usize {
    let mut judged = BTreeMap::new();
    (1..=60).for_each(|seed| play(policy.clone(), seed, &mut judged));
    judged.len()
}

#[test]
fn a_watchdog_is_never_silent() {
    assert_eq!(kinds_judged(&watched()), 2);
}

#[test]
fn a_switch_of_the_route_is_never_silent() {
    assert_eq!(kinds_judged(&routed()), 5);
}

#[test]
fn a_failover_is_never_silent() {
    assert_eq!(kinds_judged(&policy()), 3);
}
