//! The readings that conclusions rest on, each with its age.

use std::time::Duration;

use crate::detect::context::PairContext;
use crate::detect::failure_history::FailureHistory;
use crate::detect::signal::Signal;
use crate::model::{Domain, Fact, HealthReading, PodFault, ProbeFault, ProbePolicy, Reading, Sign, Site};

/// Readings come at least once a minute, and may wait for several timeouts.
const READING_VALID: Duration = Duration::from_secs(120);

impl PairContext<'_> {
    /// A fact from a reading that began at `boot_ms`.
    pub(super) fn sign<'s>(&self, fact: Fact<'s>, boot_ms: u64) -> Sign<'s> {
        Sign { fact, age: self.now.since(boot_ms) }
    }

    /// A fact that the journal has kept since `wall_ms`.
    pub(super) fn stored_sign<'s>(&self, fact: Fact<'s>, wall_ms: i64) -> Sign<'s> {
        Sign { fact, age: Duration::from_millis(self.now.wall_ms.abs_diff(wall_ms)) }
    }

    /// A fact from the newest reading of Nexus and its pod.
    pub(super) fn health_sign<'s>(&self, fact: Fact<'s>) -> Sign<'s> {
        self.sign(fact, self.watch.health.newest.as_ref().map_or(self.now.boot_ms, |(at_ms, _)| *at_ms))
    }

    /// A fact from the newest reading of both sites.
    pub(super) fn sites_sign<'s>(&self, fact: Fact<'s>) -> Sign<'s> {
        self.sign(fact, self.watch.sites.newest.as_ref().map_or(self.now.boot_ms, |(at_ms, _)| *at_ms))
    }

    /// A fact from the last reading of a probe.
    pub(super) fn probe_sign<'s>(&self, fact: Fact<'s>, signal: &Signal) -> Sign<'s> {
        self.sign(fact, signal.last_started_ms.unwrap_or(self.now.boot_ms))
    }

    /// The sign of a probe that is Down.
    pub(super) fn down_sign<'s>(&self, (probe, signal): (&'s ProbePolicy, &Signal)) -> Option<Sign<'s>> {
        let Reading::Down(reason) = signal.state else { return None };
        Some(self.probe_sign(Fact::ProbeFails(&probe.name, reason), signal))
    }

    /// The probes at `site` whose last reading has stored an upload, and is not stale.
    pub(super) fn stored_uploads(&self, site: Site) -> impl Iterator<Item = Sign<'_>> {
        let has_stored = |(probe, signal): &(&ProbePolicy, &Signal)| probe.uploads && signal.is_up_now();
        let probes = self.service_probes(site).filter(has_stored);
        probes.map(|(probe, signal)| self.probe_sign(Fact::UploadStored(&probe.name), signal))
    }

    /// The probes of Nexus at `site`, with their signals.
    pub fn service_probes(&self, site: Site) -> impl Iterator<Item = (&ProbePolicy, &Signal)> {
        self.watch.seen.voters(self.rules, site).filter(|(probe, _)| probe.domain == Domain::Service)
    }

    /// The last failure of a probe, unless the probe has recovered since.
    pub(super) fn failure_sign<'s>(&self, history: &'s FailureHistory) -> Option<Sign<'s>> {
        let ProbeFault { probe, reason, .. } = history.fault.as_ref()?;
        Some(self.sign(Fact::ProbeFails(probe, *reason), history.failed_at_ms))
    }

    /// What Kubernetes shows to be wrong with the pod of the serving Nexus.
    pub(super) fn pod_fault(&self) -> Option<&PodFault> {
        self.health()?.pod.as_ref()?.fault.as_ref()
    }

    /// The newest reading of the Nexus that users are routed to, if it is recent.
    pub fn health(&self) -> Option<&HealthReading> {
        let (at_ms, reading) = self.watch.health.newest.as_ref()?;
        (self.watch.health.site == Some(self.serving_site()) && self.now.since(*at_ms) < READING_VALID)
            .then_some(reading)
    }
}
