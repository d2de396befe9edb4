//! X7: after a move, an old site that takes writes and can be reached is fenced again within two probe periods.
//!
//! Start reading at `Sim::check_standing_fence`.

use understudy_core::{Event, FenceOutcome, Role, Routed, StepInput, Writers, Writes, millis};

use super::fault::Kind;
use super::shell::PAIR;
use super::steps::Write;
use super::world::RouteTarget;
use super::{Ms, Sim, SimEvent};

/// The timeout for a site that does not answer.
const TIMEOUT: Ms = 1_000;
/// After attempts that have failed, the next one waits for up to a minute.
const AFTER_FAILURES: Ms = 62_000;

/// What the check remembers.
#[derive(Debug, Default)]
pub struct Exposure {
    /// Since when the old site takes writes although nothing keeps the daemon from fencing it.
    pub since: Option<Ms>,
    /// Whether the last attempt has failed.
    failed: bool,
}

impl Sim<'_> {
    /// The core asks who takes writes.
    pub(super) fn read_writers(&mut self) {
        let answers = self.world.reaches_a() && self.world.heard_of_a() && self.world.nexus_a_runs();
        let remote = match (answers, self.world.a_frozen) {
            (false, _) => Writes::NoAnswer,
            (true, true) => Writes::Refused,
            (true, false) => Writes::Accepted,
        };
        let local = if self.world.nexus_b_serves() { Writes::Accepted } else { Writes::NoAnswer };
        let route = match [RouteTarget::ToA, RouteTarget::ToB].map(|site| self.world.route.contains(&site)) {
            _ if self.is_route_unreadable() => Routed::Unknown,
            [false, true] => Routed::Here,
            [true, false] => Routed::There,
            _ => Routed::Unknown,
        };
        let (started_ms, writers) = (self.now().boot_ms, Writers { remote, local, route });
        self.report_after(if answers { 2 } else { TIMEOUT }, Event::WritersRead { pair: PAIR, started_ms, writers });
    }

    /// In every other minute of one case in eight. It draws no number, so the other faults of a seed stay the same.
    fn is_route_unreadable(&self) -> bool {
        !self.case.narrow && self.case.seed.is_multiple_of(8) && (self.world.t / 60_000).is_multiple_of(2)
    }

    /// The core orders the fence. The call takes no time here: the steps show what late and lost calls do.
    pub(super) fn refence(&mut self, input: &StepInput) {
        let answers = self.world.reaches_a() && self.world.heard_of_a() && self.world.nexus_a_runs();
        let outcome = match self.permit(input.epoch) {
            Err(why) => FenceOutcome::Unconfirmed { why },
            Ok(_) if !answers || self.world.faults.hit(Kind::FenceFails) => {
                FenceOutcome::Unconfirmed { why: "Nexus at A does not answer, or refuses".into() }
            }
            Ok(_) => {
                self.check_write(input, Write::FreezeA);
                let has_left = self.durable().is_some_and(|pair| pair.role != Role::AtRemote);
                self.check_that("world X7: the active site is not fenced", has_left, || {
                    "A is active, and is fenced".into()
                });
                self.world.a_frozen = true;
                self.world.update_writers();
                self.check_data();
                FenceOutcome::Confirmed { how: "A is read-only".into(), at_wall_ms: self.now().wall_ms }
            }
        };
        self.exposure.failed = matches!(outcome, FenceOutcome::Unconfirmed { .. });
        self.report_after(2, Event::Refenced { pair: PAIR, outcome });
    }

    fn report_after(&mut self, takes: Ms, event: Event) {
        self.at(
            self.world.t + takes,
            SimEvent::Received { generation: self.daemon.generation, event: Box::new(event) },
        );
    }

    /// Called each second that the daemon runs.
    pub(super) fn check_standing_fence(&mut self) {
        let (t, rules) = (self.world.t, &self.case.policy.pairs[0]);
        let in_the_way =
            [Kind::SiteCut, Kind::CutThere, Kind::CutBack, Kind::FenceFails, Kind::OwnApiDown, Kind::Rival];
        let lease_lasts = self.now().boot_ms + millis(rules.plan.lease_margin);
        let may_fence = self.durable().is_some_and(|pair| pair.role == Role::AtLocal && pair.pause.is_none())
            && self.daemon.lease_holder.until_boot_ms.is_some_and(|until| until > lease_lasts)
            && !self.is_route_unreadable()
            && !in_the_way.iter().any(|kind| self.world.faults.on(*kind));
        let has_two_writers =
            self.world.a_takes_writes() && self.world.nexus_b_serves() && self.world.route == [RouteTarget::ToB; 2];
        let since =
            self.exposure.since.unwrap_or(t).max(self.daemon.awake_since).max(self.world.taken_a.since.unwrap_or(0));
        self.exposure.since = (may_fence && has_two_writers).then_some(since);
        if self.exposure.since.is_some() {
            let within = 2 * millis(rules.probes[0].period) + if self.exposure.failed { AFTER_FAILURES } else { 0 };
            self.check_that("world X7: the old site is fenced again", t.saturating_sub(since) <= within, || {
                format!("A has taken writes beside B for more than {within} ms")
            });
        }
    }
}
