//! L5: what the description of the pair says is true of the simulated world, and the daemon accepts its next command.
//!
//! The daemon learns of a change some seconds later, so a statement is false only if the world has contradicted it for
//! [`LEEWAY`]. Start reading at `Sim::check_statements`.

use understudy_core::{
    Command, Concern, Event, LossBound, OperatorCommand, Protection, ProtectionState, Request, Role, State, Ticket,
    step,
};

use super::fault::Kind;
use super::shell::PAIR;
use super::world::RouteTarget;
use super::{Ms, Sim};

/// The longest time that probes take to report a change.
const LEEWAY: Ms = 20_000;
/// A description costs as much as many events, so only every so many cases are checked.
const ONE_CASE_IN: u64 = 8;
const CLAIMS: usize = 4;

/// Since when the world contradicts each claim.
#[derive(Debug, Default)]
pub struct Contradictions([Option<Ms>; CLAIMS]);

impl Sim<'_> {
    /// Called each second that the daemon runs.
    pub(super) fn check_statements(&mut self) {
        if !self.case.seed.is_multiple_of(ONE_CASE_IN) || self.is_electing() {
            return;
        }
        let Some(state) = &self.daemon.state else { return };
        // A fault may have begun within this second's tick, such as a step of the clock. The next tick sees it.
        let (state, _) = step(&self.case.policy, state.clone(), Event::Tick, self.now());
        let Some(described) = state.protection(&self.case.policy, PAIR, self.now()) else { return };
        let refusal = described.order.clone().map(|order| self.refusal_of(state, order));
        let t = self.world.t;
        for (n, (check, is_claimed, is_false)) in self.claims(&described).into_iter().enumerate() {
            let since = &mut self.contradictions.0[n];
            *since = is_false.then(|| since.unwrap_or(t).max(self.daemon.awake_since));
            if is_claimed {
                let is_true = since.is_none_or(|since| t.saturating_sub(since) <= LEEWAY);
                self.check_that(check, is_true, || format!("the description is {described:?}"));
            }
        }
        if let Some(refusal) = refusal {
            let what = || format!("{:?} is refused: {refusal:?}", described.next);
            self.check_that("world L5: the next command is accepted", refusal.is_none(), what);
        }
        if let Some(request) = self.durable().and_then(|durable| durable.request.clone()) {
            self.check_request(&request);
        }
    }

    /// Called when a fault ends: the world has changed between two checks.
    pub(super) fn forget_contradictions(&mut self) {
        self.contradictions = Contradictions::default();
    }

    /// For each check: whether the description makes the claim, and whether the world contradicts it now.
    fn claims(&self, described: &Protection) -> [(&'static str, bool, bool); CLAIMS] {
        let world = &self.world;
        let any = |kinds: &[Kind]| kinds.iter().any(|kind| world.faults.on(*kind));
        let sees = !any(&[Kind::OwnApiDown, Kind::NeutralDown]) && !self.check_state.route_moved;
        let is_unclear = any(&[Kind::Flaps, Kind::SlowNetwork, Kind::ProbeErrors]);
        let a_serves = !any(&[Kind::SiteCut, Kind::CutThere, Kind::CutBack, Kind::CephCrash]) && world.nexus_a_runs();
        let role = self.durable().map(|durable| &durable.role);
        let at_a = world.route == [RouteTarget::ToA; 2] && role == Some(&Role::AtRemote);
        let at_b = world.route == [RouteTarget::ToB; 2] && role == Some(&Role::AtLocal);
        let is_served = at_a && a_serves && !is_unclear || at_b && world.nexus_b_serves();
        let is_intermittent = described.outage.as_ref().is_some_and(|outage| outage.cause.contains("keeps failing"));
        let offers_return = matches!(described.order, Some(OperatorCommand::Return { .. }));
        [
            (
                "world L5: Down means that users are not served",
                described.reasons.contains(&Concern::Outage) && !is_intermittent,
                sees && is_served,
            ),
            (
                "world L5: Protected means that users are served",
                described.state == ProtectionState::Protected,
                !a_serves && !is_unclear,
            ),
            (
                "world L5: Protected means one writer",
                described.state == ProtectionState::Protected,
                world.nexus_b_serves(),
            ),
            ("world L5: a return is offered only to a site that is up", offers_return, world.a_is_still()),
        ]
    }

    /// The possible loss at the expiry covers the uploads that the standby lacks now.
    fn check_request(&mut self, request: &Request) {
        let LossBound::AtMost(bound_ms) = request.bound_at_expiry else { return };
        // Only a site that has taken uploads all the time lacks the whole time since its last copy.
        let is_cut = |kind: Kind| matches!(kind, Kind::SiteCut | Kind::CutThere | Kind::CutBack | Kind::SyncStalls);
        let is_only_cut = self.case.faults.iter().all(|fault| is_cut(fault.kind));
        // A clone starts from a recovery point. Nexus is synced before a point, so it may have later uploads than its mirror snapshot.
        let copies = self.world.images.iter().filter_map(|image| image.intact.last());
        let copied = copies
            .map(|copy| match copy.point {
                Some((_, upto)) if request.kind.is_takeover() => upto.max(copy.upto),
                Some(_) | None => copy.upto,
            })
            .min();
        if let Some(copied) = copied.filter(|_| is_only_cut && self.world.a_takes_writes()) {
            let lacking_ms = self.world.t.saturating_sub(copied);
            let is_open = self.now().boot_ms <= request.expires_ms;
            let what = || format!("it names {bound_ms} ms, and the standby lacks {lacking_ms} ms");
            self.check_that(
                "world L5: a request names at least the true loss",
                !is_open || lacking_ms <= bound_ms,
                what,
            );
        }
    }

    /// Why the daemon would refuse `command` now.
    fn refusal_of(&self, state: State, command: OperatorCommand) -> Option<String> {
        let event = Event::Commanded { pair: PAIR, by: "anna".into(), command, ticket: Ticket(0) };
        let (_, commands) = step(&self.case.policy, state, event, self.now());
        commands.into_iter().find_map(|command| match command {
            Command::Answer { answer: Err(refusal), .. } => Some(refusal.why),
            _ => None,
        })
    }
}
