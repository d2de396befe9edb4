//! The readings that conclusions rest on, each with its age.

use std::time::Duration;

use crate::detect::facts::Facts;
use crate::detect::failure_history::FailureHistory;
use crate::detect::signal::Signal;
use crate::model::{Domain, Fact, HealthReading, PodFault, ProbeFault, ProbePolicy, Reading, Sign, Site};

/// Readings come at least once a minute, and may wait for several timeouts.
const READING_VALID: Duration = Duration::from_secs(120);

/// A fact from a reading that began at `boot_ms`.
pub(super) fn sign<'s>(pair: &Facts<'_>, fact: Fact<'s>, boot_ms: u64) -> Sign<'s> {
    Sign { fact, age: pair.now.since(boot_ms) }
}

/// A fact that the journal has kept since `wall_ms`.
pub(super) fn stored_sign<'s>(pair: &Facts<'_>, fact: Fact<'s>, wall_ms: i64) -> Sign<'s> {
    Sign { fact, age: Duration::from_millis(pair.now.wall_ms.abs_diff(wall_ms)) }
}

/// A fact from the newest reading of Nexus and its pod.
pub(super) fn health_sign<'s>(pair: &Facts<'_>, fact: Fact<'s>) -> Sign<'s> {
    sign(pair, fact, pair.watch.health.newest.as_ref().map_or(pair.now.boot_ms, |(at_ms, _)| *at_ms))
}

/// A fact from the newest reading of both sites.
pub(super) fn sites_sign<'s>(pair: &Facts<'_>, fact: Fact<'s>) -> Sign<'s> {
    sign(pair, fact, pair.watch.sites.newest.as_ref().map_or(pair.now.boot_ms, |(at_ms, _)| *at_ms))
}

/// A fact from the last reading of a probe.
pub(super) fn probe_sign<'s>(pair: &Facts<'_>, fact: Fact<'s>, signal: &Signal) -> Sign<'s> {
    sign(pair, fact, signal.last_started_ms.unwrap_or(pair.now.boot_ms))
}

/// The sign of a probe that is Down.
pub(super) fn down_sign<'s>(pair: &Facts<'_>, (probe, signal): (&'s ProbePolicy, &Signal)) -> Option<Sign<'s>> {
    let Reading::Down(reason) = signal.state else { return None };
    Some(probe_sign(pair, Fact::ProbeFails(&probe.name, reason), signal))
}

/// The probes at `site` whose last reading has stored an upload, and is not stale.
pub(super) fn stored_uploads<'p>(pair: &'p Facts<'_>, site: Site) -> impl Iterator<Item = Sign<'p>> {
    let has_stored = |(probe, signal): &(&ProbePolicy, &Signal)| probe.uploads && signal.is_up_now();
    let probes = service_probes(pair, site).filter(has_stored);
    probes.map(|(probe, signal)| probe_sign(pair, Fact::UploadStored(&probe.name), signal))
}

/// The probes of Nexus at `site`, with their signals.
pub(crate) fn service_probes<'p>(
    pair: &'p Facts<'_>,
    site: Site,
) -> impl Iterator<Item = (&'p ProbePolicy, &'p Signal)> {
    pair.watch.seen.voters(pair.rules, site).filter(|(probe, _)| probe.domain == Domain::Service)
}

/// The last failure of a probe, unless the probe has recovered since.
pub(super) fn failure_sign<'s>(pair: &Facts<'_>, history: &'s FailureHistory) -> Option<Sign<'s>> {
    let ProbeFault { probe, reason, .. } = history.fault.as_ref()?;
    Some(sign(pair, Fact::ProbeFails(probe, *reason), history.failed_at_ms))
}

/// What Kubernetes shows to be wrong with the pod of the serving Nexus.
pub(super) fn pod_fault<'p>(pair: &'p Facts<'_>) -> Option<&'p PodFault> {
    health(pair)?.pod.as_ref()?.fault.as_ref()
}

/// The newest reading of the Nexus that users are routed to, if it is recent.
pub(crate) fn health<'p>(pair: &'p Facts<'_>) -> Option<&'p HealthReading> {
    let (at_ms, reading) = pair.watch.health.newest.as_ref()?;
    (pair.watch.health.site == Some(pair.serving_site()) && pair.now.since(*at_ms) < READING_VALID).then_some(reading)
}
