//! When each watched service was down: from its first failed reading to its first good one.
//!
//! The journal has no readings, and its signals and alerts come later by known delays. Start reading at [`Downtimes::see`].

use std::collections::BTreeMap;

use understudy_core::{
    AlertKind, PairName, PairPolicy, ProbePolicy, ProtectionState, Purpose, Reading, Record, millis,
};

use crate::store::journal::Entry;

/// The watched services after the records so far. Times are in milliseconds since the Unix epoch.
#[derive(Debug, Clone, Default)]
pub struct Downtimes {
    services: BTreeMap<PairName, Service>,
    self_check_fails: bool,
}

#[derive(Debug, Clone, Default)]
struct Service {
    /// The probes that vote, each with its signal.
    probes: Vec<(ProbePolicy, Option<Reading>)>,
    /// After repeated failures an alert stays open for this long.
    lingers_ms: u64,
    is_alerted: bool,
    /// The first good reading of the probe that has recovered last.
    recovered_ms: i64,
}

impl Downtimes {
    /// Takes the next entry. If it shows that a service has failed or recovered, returns when that was.
    pub fn see(&mut self, Entry { record, at, .. }: &Entry) -> Option<i64> {
        match record {
            Record::Started { .. } => {
                self.self_check_fails = false;
                self.services
                    .values_mut()
                    .flat_map(|service| &mut service.probes)
                    .for_each(|(_, signal)| *signal = None);
            }
            Record::SelfCheckFailure { why } => self.self_check_fails = why.is_some(),
            Record::PolicyLoaded { policy } => {
                let mut before = std::mem::take(&mut self.services);
                for rules in policy.pairs.iter().filter(|rules| rules.plan.purpose == Purpose::Watch) {
                    self.services
                        .insert(rules.name.clone(), before.remove(&rules.name).unwrap_or_default().under(rules));
                }
            }
            _ => {}
        }
        let service = self.services.get_mut(record.pair()?)?;
        // A follower has its own signals, and the alerts of the leader.
        match (record, record.original()) {
            (Record::Signal { probe, to, .. }, _) => service.take_signal(probe, *to, at.wall_ms),
            (Record::Adopted { state, .. }, _) => {
                service.is_alerted = state.alerts.iter().any(|alert| alert.kind == AlertKind::Outage);
                None
            }
            (_, Record::Alerted { alert, .. }) if alert.kind == AlertKind::Outage => {
                service.is_alerted = true;
                Some(alert.since_wall_ms)
            }
            (_, Record::AlertResolved { kind: AlertKind::Outage, .. }) => {
                service.is_alerted = false;
                let recovered_ms = service.recovered_ms.max(at.wall_ms.saturating_sub_unsigned(service.lingers_ms));
                service.is_up().then_some(recovered_ms)
            }
            _ => None,
        }
    }

    /// Up or Down, if the pair is only watched and its records show which.
    pub fn state(&self, name: &PairName) -> Option<ProtectionState> {
        let service = self.services.get(name).filter(|_| !self.self_check_fails)?;
        let is_down =
            service.is_alerted || service.probes.iter().any(|(_, signal)| signal.is_some_and(Reading::is_down));
        if is_down { Some(ProtectionState::Down) } else { service.is_up().then_some(ProtectionState::Up) }
    }
}

impl Service {
    fn under(self, rules: &PairPolicy) -> Self {
        let voters = rules.probes.iter().filter(|probe| probe.votes);
        let signal = |probe: &ProbePolicy| self.probes.iter().find(|(known, _)| known.name == probe.name)?.1;
        let fall = voters.clone().map(|probe| probe.period * probe.fall).min().unwrap_or_default();
        let probes = voters.map(|probe| (probe.clone(), signal(probe))).collect();
        Self { probes, lingers_ms: millis(rules.hold_down + fall), ..self }
    }

    fn take_signal(&mut self, name: &str, to: Reading, at_ms: i64) -> Option<i64> {
        let (probe, signal) = self.probes.iter_mut().find(|(probe, _)| probe.name == name)?;
        *signal = Some(to);
        let first_of = |readings: u32| at_ms.saturating_sub_unsigned(millis(probe.period * readings.saturating_sub(1)));
        match to {
            Reading::Down(_) => Some(first_of(probe.fall)),
            Reading::Up => {
                self.recovered_ms = self.recovered_ms.max(first_of(probe.rise));
                self.is_up().then_some(self.recovered_ms)
            }
            Reading::Unknown(_) => None,
        }
    }

    fn is_up(&self) -> bool {
        !self.is_alerted && self.probes.iter().map(|(_, signal)| *signal == Some(Reading::Up)).min() == Some(true)
    }
}
