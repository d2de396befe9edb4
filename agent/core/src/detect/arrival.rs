//! Finds out whether users arrive after a switch that could not be read back (L4).
//!
//! The public name is asked until it has led to the active site for a while. Start reading at [`watch_arrival`].

use std::time::Duration;

use super::effects::Effects;
use super::facts::Facts;
use super::watch::Arrival;
use crate::model::{Command, Now, PublicName, Record, Role, UnreadSwitch};

/// The longest time between two readings.
const EVERY: Duration = Duration::from_secs(20);
/// The same while the name does not work, so that an operator soon sees the effect of a repair.
const WHILE_WRONG: Duration = Duration::from_secs(5);
/// A reading without a result after this long was lost.
const LOST_AFTER: Duration = Duration::from_secs(60);
/// The name must work for this long. A single good answer may come from a cache.
const SETTLED: Duration = Duration::from_secs(300);

impl Facts<'_> {
    /// Whether the run that has moved the service has ended with a switch that only the public name can confirm.
    pub fn awaits_arrival(&self) -> bool {
        self.durable.unread_switch.is_some()
            && !matches!(self.durable.role, Role::Moving { .. })
            && self.durable.open_run().is_none_or(|run| run.is_preparing())
    }

    /// Whether nothing shows that users have arrived after such a switch.
    pub fn is_switch_unconfirmed(&self) -> bool {
        let by_run = self.durable.unread_switch == Some(UnreadSwitch::Arrived);
        self.awaits_arrival() && !self.watch.arrival.has_arrived.unwrap_or(by_run)
    }

    /// The last reading, if the public name has not led to the active site for a whole hold-down, and since when.
    pub fn lasting_miss(&self) -> Option<(Now, &PublicName)> {
        let Arrival { last, missed_since, .. } = &self.watch.arrival;
        missed_since.filter(|since| self.now.since(since.boot_ms) >= self.rules.hold_down).zip(last.as_ref())
    }
}

/// Asks the public name until a switch is confirmed. A route whose targets can all be read by now confirms it, too.
pub(crate) fn watch_arrival(pair: &mut Effects<'_>) {
    if !pair.awaits_arrival() || !pair.leads() {
        pair.watch_mut().arrival = Arrival::default();
        return;
    }
    let Arrival { requested_ms, is_under_way, missed_since, arrived_since, .. } = pair.watch.arrival;
    let (active, targets) = (pair.durable.role.active_site(), pair.route_targets());
    let is_read =
        targets.len() == pair.rules.plan.routes.len() && targets.iter().all(|target| target.site == Some(active));
    if is_read || arrived_since.is_some_and(|since| pair.now.since(since.boot_ms) >= SETTLED) {
        return pair.journal(Record::RouteConfirmed { pair: pair.name() });
    }
    if pair.lasting_miss().is_some() {
        pair.watch_mut().arrival.has_arrived = Some(false);
    }
    let pause = match missed_since {
        _ if is_under_way => LOST_AFTER,
        Some(_) => WHILE_WRONG.min(pair.rules.hold_down / 3),
        None => EVERY.min(pair.rules.hold_down / 3),
    };
    if requested_ms.is_none_or(|at_ms| pair.now.since(at_ms) >= pause) {
        let (now_ms, arrival) = (pair.now.boot_ms, &mut pair.watch_mut().arrival);
        (arrival.requested_ms, arrival.is_under_way) = (Some(now_ms), true);
        pair.send(Command::ReadPublicName { pair: pair.id });
    }
}

/// Applies a reading. One that began before the last request may be older than the last switch.
pub(crate) fn read_public_name(pair: &mut Effects<'_>, started_ms: u64, reading: PublicName) {
    if !pair.awaits_arrival() || pair.watch.arrival.requested_ms.is_none_or(|at_ms| started_ms < at_ms) {
        return;
    }
    let (now, active) = (pair.now, pair.durable.role.active_site());
    let (is_miss, leads_here) = match &reading {
        PublicName::Answers { site: Some(site), .. } => (*site != active, *site == active),
        PublicName::Fails { .. } => (true, false),
        PublicName::Answers { site: None, .. } | PublicName::NotConfigured => (false, false),
    };
    // Of several targets, nothing shows which one serves this name.
    let confirms = leads_here && pair.rules.plan.routes.len() == 1;
    let arrives = confirms || !is_miss && !pair.is_switch_unconfirmed();
    // While the self-check fails, a failure may be ours.
    let counts = is_miss && !pair.distrusts_readings();
    let arrival = &mut pair.watch_mut().arrival;
    arrival.has_arrived = confirms.then_some(true).or(arrival.has_arrived);
    arrival.arrived_since = arrives.then(|| arrival.arrived_since.unwrap_or(now));
    arrival.missed_since = counts.then(|| arrival.missed_since.unwrap_or(now));
    (arrival.last, arrival.is_under_way) = ((counts == is_miss).then_some(reading), false);
}
