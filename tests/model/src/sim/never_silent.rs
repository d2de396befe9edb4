//! L4: a problem that lasts longer than `page_after` must be an open alert at the receiver, and must be resolved there
//! afterwards.
//!
//! The receiver is behind the real outbox. Its random outages use a separate generator, so that stored seeds keep their
//! cases. Start reading at `Sim::check_alerts`.

use understudy_core::{AlertKind, Outbox, Payload, Record, Role, Run, Step, millis};

use super::fault::Kind;
use super::rng::Rng;
use super::world::RouteTarget;
use super::{Ms, Sim};

/// The delay that readings, the self-check after a start, one flap of a service and the delivery add to `page_after`.
const LEEWAY: Ms = 16_000;
const CHECKS: usize = 8;

/// The receiver, and since when each problem exists that it must know about.
#[derive(Debug)]
pub struct OnCall {
    rng: Rng,
    /// It survives a restart of the daemon, like the real file.
    outbox: Outbox<()>,
    open: Vec<(AlertKind, String)>,
    is_away: bool,
    since: [Option<Ms>; CHECKS],
}

impl OnCall {
    /// A receiver without alerts.
    #[must_use]
    pub fn new(seed: u64) -> Self {
        let rng = Rng::new(seed, 43);
        Self { rng, outbox: Outbox::default(), open: Vec::new(), is_away: false, since: [None; CHECKS] }
    }

    /// Runs one second of deliveries. Returns whether the receiver is then up to date.
    fn deliver(&mut self) -> bool {
        self.is_away ^= self.rng.chance(if self.is_away { 10 } else { 3 });
        while let Some(letter) = self.outbox.next_delivery().filter(|_| !self.is_away) {
            if let Some(alert) = letter.subject_alert() {
                self.open.retain(|(kind, subject)| !alert.is_about(*kind, subject));
                if !matches!(letter.payload, Payload::Resolved(_)) {
                    self.open.push((alert.kind, alert.subject.clone()));
                }
            }
            if self.rng.chance(20) {
                // It has arrived, and the answer is lost.
                return false;
            }
            self.outbox.mark_delivered(letter.number);
        }
        !self.is_away
    }

    fn has(&self, kinds: &[AlertKind]) -> bool {
        self.open.iter().any(|(kind, _)| kinds.contains(kind))
    }
}

/// These records pass no boundary. Otherwise faults would trigger earlier, and stored seeds would change their cases.
#[must_use]
pub fn is_about_an_alert(record: &Record) -> bool {
    matches!(record, Record::Alerted { .. } | Record::AlertResolved { .. })
}

impl Sim<'_> {
    /// Called each second that the daemon runs.
    pub(super) fn check_alerts(&mut self) {
        let wall_ms = self.now().wall_ms;
        let Some(durable) = self.daemon.state.as_ref().and_then(|state| state.durable(super::shell::PAIR)) else {
            return;
        };
        self.on_call.outbox.sync_alerts("", &durable.alerts, wall_ms);
        let is_delivered = self.on_call.deliver();
        let (t, within) = (self.world.t, millis(self.case.policy.blind_page) + LEEWAY);
        for (n, (check, is_true, is_known)) in self.truths().into_iter().enumerate() {
            let since = &mut self.on_call.since[n];
            *since = is_true.then(|| since.unwrap_or(t).max(self.daemon.awake_since));
            if is_delivered && since.is_some_and(|since| t.saturating_sub(since) > within) {
                let open = if is_known { Vec::new() } else { self.on_call.open.clone() };
                self.check_that(check, is_known, || format!("after {within} ms the receiver has {open:?}"));
            }
        }
    }

    /// Called when a fault ends. A problem that begins again before the next check is a new one, with its own `page_after`.
    pub(super) fn end_problems(&mut self) {
        for (n, (_, is_true, _)) in self.truths().into_iter().enumerate() {
            self.on_call.since[n] = self.on_call.since[n].filter(|_| is_true);
        }
    }

    /// For each check: whether the problem exists, and whether the receiver knows.
    fn truths(&self) -> [(&'static str, bool, bool); CHECKS] {
        let (world, has) = (&self.world, |kinds: &[AlertKind]| self.on_call.has(kinds));
        let any = |kinds: &[Kind]| kinds.iter().any(|kind| world.faults.on(*kind));
        let sees = !any(&[Kind::OwnApiDown, Kind::NeutralDown]);
        let reaches_a = !any(&[Kind::SiteCut, Kind::CutThere, Kind::CutBack]);
        let a_serves = reaches_a && world.nexus_a_runs() && !any(&[Kind::CephCrash]);
        let a_is_healthy = a_serves && !any(&[Kind::Flaps, Kind::SlowNetwork, Kind::ProbeErrors]);
        // The simulated daemon does not detect route changes by others.
        let routes_to = |to| sees && !self.check_state.route_moved && world.route == [to; 2];
        let (at_a, at_b, b_serves) = (routes_to(RouteTarget::ToA), routes_to(RouteTarget::ToB), world.nexus_b_serves());
        let role = self.durable().map(|durable| &durable.role);
        let rules = &self.case.policy.pairs[0];
        let is_old = |upto: Ms| world.t - upto > millis(rules.rpo_max);
        let is_stale = (rules.plan.mirrored || rules.plan.aged)
            && role == Some(&Role::AtRemote)
            && world.images.iter().any(|image| image.intact.last().is_some_and(|copy| is_old(copy.upto)));
        let on_clone = world.clone.is_some_and(|clone| clone.released) && role == Some(&Role::AtLocal);
        // A switch of the route whose answer was lost does not end the alert.
        let run = self.durable().and_then(|durable| durable.run.as_ref());
        let is_switched =
            |run: &Run| run.steps.iter().all(|one| !matches!(one.step, Step::Route(_)) || one.status.is_over());
        let is_served_at_b = at_b && b_serves && (role == Some(&Role::AtLocal) || run.is_some_and(is_switched));
        // Another outage hides that Nexus flaps. Each new fault of this kind has its own phase.
        let flaps = any(&[Kind::Flaps])
            && world.t > world.flap_since + 1_500
            && reaches_a
            && !any(&[Kind::SiteCrash, Kind::SiteFreezes, Kind::NexusCrash]);
        let outage = has(&[AlertKind::Outage]);
        [
            (
                "world L4: an outage is alerted",
                at_a && !(reaches_a && world.nexus_a_runs()) || at_b && !b_serves,
                outage,
            ),
            ("world L4: an outage is alerted", at_a && flaps, outage),
            // Nexus answers its probe without Ceph. If that of Ceph is inconclusive, the alert is `blind`.
            ("world L4: an outage is alerted", at_a && any(&[Kind::CephCrash]) && !any(&[Kind::ProbeErrors]), outage),
            ("world L4: its alert ends with it", at_a && a_is_healthy && !b_serves || is_served_at_b, !outage),
            (
                "world L4: two writers are alerted",
                sees && b_serves && a_is_healthy && world.a_takes_writes(),
                has(&[AlertKind::OldPrimaryReturned]),
            ),
            ("world L4: no standby is alerted", sees && on_clone, has(&[AlertKind::NoStandby])),
            ("world L4: an old copy is alerted", at_a && a_is_healthy && is_stale, has(&[AlertKind::StaleCopy])),
            ("world L4: a failed self-check is alerted", !sees, has(&[AlertKind::SelfCheck])),
        ]
    }
}
