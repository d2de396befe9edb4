//! What is wrong with the storage of the other site: Ceph is down, only the link to it is, or the node of Nexus has lost it.
//!
//! Our probe of Ceph crosses the link between the sites, and Nexus does not. Once a write has gone through Ceph beside a silent probe, that
//! probe says nothing about Ceph any more: only a newer sign that the storage hangs does. Start reading at [`ceph_down`].

use std::time::Duration;

use super::signs::{
    down_sign, failure_sign, health, health_sign, pod_fault, probe_sign, service_probes, sign, stored_sign,
    stored_uploads,
};
use crate::detect::facts::Facts;
use crate::detect::signal::Signal;
use crate::model::{
    Conclusion, Domain, Fact, PodFault, ProbePolicy, Problem, Reading, Reason, Sign, Site, Statement, millis,
};

/// In this time after Ceph has fallen silent, a `sync` in the pod has ended or is known to hang.
const TESTED_WITHIN: Duration = Duration::from_secs(60);

/// The probes of Ceph succeed within this time after the others.
const RECOVERS_WITHIN: Duration = Duration::from_secs(30);

/// Ceph at the other site does not answer, and nothing shows that it still works for Nexus.
pub(crate) fn ceph_down<'p>(pair: &'p Facts<'_>) -> Conclusion<'p> {
    Conclusion::new(Statement::CephDown, ceph_failures(pair), || signs_against_ceph_down(pair))
}

/// Ceph at the other site does not answer, although it has worked for Nexus since.
pub(crate) fn storage_link_down<'p>(pair: &'p Facts<'_>) -> Conclusion<'p> {
    let mut supports = ceph_failures(pair);
    let proofs = if supports.is_empty() || may_be_recovering(pair) { Vec::new() } else { proofs_that_ceph_works(pair) };
    supports.retain(|_| !proofs.is_empty());
    supports.extend(proofs);
    // The rest of the site may have followed.
    Conclusion::new(Statement::StorageLinkDown, supports, || {
        let api = pair.watch.seen.remote(pair.rules, Domain::ControlPlane);
        let down = Vec::from_iter(api.filter_map(|one| down_sign(pair, one)));
        if down.is_empty() { lasting_failures(pair, Domain::ControlPlane) } else { down }
    })
}

/// Ceph has lost the client of the node. Kubernetes shows no other reason for that, and Nexus has stored no upload since.
pub(crate) fn node_lost_ceph<'p>(pair: &'p Facts<'_>) -> Conclusion<'p> {
    let absence = pair.durable.clients.absence.filter(|_| pair.durable.clients.is_silent());
    let supports = absence.map(|absence| stored_sign(pair, Fact::NoCephClient, absence.since_wall_ms));
    Conclusion::new(Statement::NodeLostCeph, Vec::from_iter(supports), || {
        let fault = pod_fault(pair).filter(|_| pair.serving_site() == Site::Remote);
        let fact = match fault {
            Some(PodFault::NodeLost { .. }) => Some(Fact::NodeNotReady),
            // After a drain, the old node may be gone before it has reported that it has released the volume.
            Some(_) if absence.is_some_and(|absence| !absence.has_pod) => Some(Fact::PodNotStarted),
            Some(_) | None => None,
        };
        let lost_for = absence.map_or(0, |absence| pair.now.wall_ms.abs_diff(absence.since_wall_ms));
        let is_later = |upload: &Sign<'_>| millis(upload.age + pair.rules.writeback_window) < lost_for;
        fact.map(|fact| health_sign(pair, fact))
            .into_iter()
            .chain(stored_uploads(pair, Site::Remote).filter(is_later))
            .collect()
    })
}

/// Whether Nexus at the other site fails because it has lost its storage.
pub(crate) fn has_lost_storage(pair: &Facts<'_>) -> bool {
    let is_ceph_the_cause = ceph_down(pair).holds() && !has_other_cause(pair);
    cannot_see_release(pair) && (is_ceph_the_cause || node_lost_ceph(pair).holds())
}

/// Whether Nexus has a cause of its own, and nothing shows that its storage hangs: its node is lost, or Ceph has still answered long
/// after the outage began.
fn has_other_cause(pair: &Facts<'_>) -> bool {
    let outage_for = pair.durable.alert(Problem::Outage).map(|alert| pair.now.wall_ms.abs_diff(alert.since_wall_ms));
    let answered_ms = ceph_probes(pair).filter_map(|(_, signal)| signal.last_up_ms).max();
    let has_failed_first = outage_for
        .zip(answered_ms)
        .is_some_and(|(outage_for, at_ms)| outage_for > millis(pair.now.since(at_ms) + pair.rules.hold_down));
    matches!(pod_fault(pair), Some(PodFault::NodeLost { .. }))
        || has_failed_first && health(pair).is_some() && !has_hung(pair)
}

/// Whether Nexus at the other site fails, and a fence could not see its volume being released. The reason does not matter for that:
/// Ceph may be down or out of reach, and the node may be down or cut off.
pub(crate) fn cannot_see_release(pair: &Facts<'_>) -> bool {
    (is_ceph_silent(pair) || pair.durable.clients.is_silent())
        && service_probes(pair, Site::Remote).any(|(_, signal)| signal.state.is_down() && !signal.last.is_up())
}

/// For how long the probes of Nexus at the other site have failed, if a request has timed out in that time.
pub(crate) fn nexus_hangs_for(pair: &Facts<'_>) -> Option<Duration> {
    let histories = pair.failure_histories(Site::Remote, |domain| domain == Domain::Service);
    let failed_ms = histories.filter_map(|history| history.since).map(|since| since.boot_ms).min()?;
    let has_timed_out = pair.watch.health.timed_out_ms >= Some(failed_ms)
        || service_probes(pair, Site::Remote).any(|(_, signal)| signal.last.is_timeout());
    has_timed_out.then(|| pair.now.since(failed_ms))
}

/// Whether only a `sync` in the pod can tell a cut link from a Ceph that is down, because no upload is stored.
pub(crate) fn needs_sync(pair: &Facts<'_>) -> bool {
    let is_failing = ceph_probes(pair).any(|(_, signal)| signal.last.is_down());
    is_failing && pair.serving_site() == Site::Remote && stored_uploads(pair, Site::Remote).next().is_none()
}

/// Whether a probe of Ceph has failed, even only once, and Nexus shows that this is no failure of Ceph itself.
pub(super) fn is_ceph_failure_refuted(pair: &Facts<'_>) -> bool {
    let mut histories = pair.failure_histories(Site::Remote, |domain| domain == Domain::Storage);
    histories.any(|history| history.fault.is_some()) && !signs_against_ceph_down(pair).is_empty()
}

/// Whether a write has gone through Ceph since its probes fell silent. Their failure then does not date an outage.
pub(super) fn was_link_down(pair: &Facts<'_>) -> bool {
    !writes_through_ceph(pair).is_empty()
}

fn signs_against_ceph_down<'p>(pair: &'p Facts<'_>) -> Vec<Sign<'p>> {
    let proofs = proofs_that_ceph_works(pair);
    if !proofs.is_empty() {
        return proofs;
    }
    let mut signs = Vec::from_iter(stored_uploads(pair, Site::Remote));
    if let Some(fell_ms) = ceph_fell_ms(pair).filter(|_| signs.is_empty() && !has_hung(pair)) {
        signs.extend(prompt_refusals(pair).chain(answers_without_timeout(pair, fell_ms)));
        signs.extend(is_test_pending(pair, fell_ms).then(|| health_sign(pair, Fact::StorageNotTested)));
    }
    signs
}

fn ceph_probes<'p>(pair: &'p Facts<'_>) -> impl Iterator<Item = (&'p ProbePolicy, &'p Signal)> {
    pair.watch.seen.remote(pair.rules, Domain::Storage)
}

fn is_ceph_silent(pair: &Facts<'_>) -> bool {
    ceph_probes(pair).map(|(_, signal)| signal.state.is_down()).min() == Some(true)
}

/// The probes of Ceph if all are Down, or else those that keep failing.
fn ceph_failures<'p>(pair: &'p Facts<'_>) -> Vec<Sign<'p>> {
    if is_ceph_silent(pair) {
        return ceph_probes(pair).filter_map(|one| down_sign(pair, one)).collect();
    }
    lasting_failures(pair, Domain::Storage)
}

/// The probes of a domain that keep failing. Unlike their signals, that outlasts a stall of the daemon.
fn lasting_failures<'p>(pair: &'p Facts<'_>, of: Domain) -> Vec<Sign<'p>> {
    let failing = pair.failure_histories(Site::Remote, move |domain| domain == of).filter(|one| one.failing);
    failing.filter_map(|history| failure_sign(pair, history)).collect()
}

/// When the probes of Ceph began to fail, in milliseconds of `Now::boot_ms`.
fn ceph_fell_ms(pair: &Facts<'_>) -> Option<u64> {
    let histories = pair.failure_histories(Site::Remote, |domain| domain == Domain::Storage);
    let fell = ceph_probes(pair).filter(|(_, signal)| signal.state.is_down()).map(|(_, signal)| signal.since);
    histories.filter_map(|history| history.since).chain(fell).map(|since| since.boot_ms).min()
}

/// The writes that are newer than the last sign that the storage hangs.
fn proofs_that_ceph_works<'p>(pair: &'p Facts<'_>) -> Vec<Sign<'p>> {
    let mut writes = writes_through_ceph(pair);
    writes.retain(|write| hung_ms(pair).is_none_or(|hung_ms| write.age < pair.now.since(hung_ms)));
    writes
}

/// What has gone through Ceph since its probes began to fail.
fn writes_through_ceph<'p>(pair: &'p Facts<'_>) -> Vec<Sign<'p>> {
    let Some(fell_ms) = ceph_fell_ms(pair) else { return Vec::new() };
    // Until its first write-back, the node takes uploads into its page cache. A snapshot may be on its way for as long.
    let is_late = |at_ms: &u64| *at_ms > fell_ms.saturating_add(millis(pair.rules.writeback_window));
    let uploads = service_probes(pair, Site::Remote).filter(|(probe, _)| probe.uploads);
    let uploads = uploads.map(|(probe, signal)| (Fact::UploadStored(&probe.name), signal.last_up_ms.filter(is_late)));
    let is_telling = |at_ms: &u64| {
        is_late(at_ms) && !is_copy_older(pair, fell_ms) && !may_be_from_return_of_site(pair, *at_ms, fell_ms)
    };
    let others = [
        (Fact::VolumeSynced, pair.watch.health.synced_ms.filter(|at_ms| *at_ms >= fell_ms)),
        (Fact::SnapshotArrived, pair.watch.seen.advance_ms.filter(is_telling)),
    ];
    let mut writes = Vec::from_iter(uploads.chain(others).filter_map(|(fact, at_ms)| Some(sign(pair, fact, at_ms?))));
    // The alert outlives a restart, and the readings do not.
    let alert = pair.durable.alert(Problem::StorageLink).filter(|_| writes.is_empty());
    writes.extend(alert.map(|alert| stored_sign(pair, Fact::LinkAlerted, alert.since_wall_ms)));
    writes
}

/// Whether each copy at this site is known to be from before `at_ms`. A snapshot can be noticed long after it was taken: after a gap in
/// the readings, or when a reload restarts the filter of a hook's rounded ages. It then shows nothing about Ceph since.
fn is_copy_older(pair: &Facts<'_>, at_ms: u64) -> bool {
    let wall_ms = pair.now.wall_ms.saturating_sub_unsigned(millis(pair.now.since(at_ms)));
    let mut images = pair.watch.seen.mirror.iter().flat_map(|(_, facts)| &facts.images);
    images.all(|image| image.syncing.is_none() && image.source_time_ms.is_some_and(|taken_ms| taken_ms < wall_ms))
}

/// Whether a snapshot that arrived at `at_ms` may be from a return of the whole site, too brief for the probes of Ceph to show it. If they
/// still fail, Ceph may have failed again since. A signal keeps only its last change, so any change of the API server's signal counts.
fn may_be_from_return_of_site(pair: &Facts<'_>, at_ms: u64, fell_ms: u64) -> bool {
    let api = pair.watch.seen.remote(pair.rules, Domain::ControlPlane);
    let mut changes_ms = api.map(|(_, signal)| signal.since.boot_ms);
    changes_ms.any(|changed_ms| changed_ms > fell_ms && at_ms < changed_ms + millis(RECOVERS_WITHIN))
}

/// Whether the storage was seen to hang after Ceph fell silent.
fn has_hung(pair: &Facts<'_>) -> bool {
    hung_ms(pair).zip(ceph_fell_ms(pair)).is_some_and(|(hung_ms, fell_ms)| hung_ms >= fell_ms)
}

/// Whether Ceph may be back from a hang or from an outage of its site, and its probes are only slower to show that than the others.
fn may_be_recovering(pair: &Facts<'_>) -> bool {
    let of_ceph = pair.failure_histories(Site::Remote, |domain| domain == Domain::Storage);
    let failed_ms = of_ceph.map(|history| history.failed_at_ms).max();
    let hung_ms = hung_ms(pair).max(pair.watch.health.timed_out_ms).filter(|_| has_hung(pair));
    let others = pair.failure_histories(Site::Remote, |domain| domain != Domain::Storage);
    let recovered = others.filter(|history| history.worked.0 > 0 && history.failed_at_ms > 0);
    let last_trouble_ms = recovered.map(|history| history.failed_at_ms).max().max(hung_ms);
    ceph_probes(pair).any(|(_, signal)| signal.last.is_up())
        || last_trouble_ms.is_some_and(|at_ms| failed_ms < Some(at_ms + millis(RECOVERS_WITHIN)))
}

/// Whether a `sync` in a pod that runs will soon show whether the storage hangs.
fn is_test_pending(pair: &Facts<'_>, fell_ms: u64) -> bool {
    let pod = health(pair).and_then(|health| health.pod.as_ref());
    pod.is_some_and(|pod| matches!(pod.fault, None | Some(PodFault::Restarting)))
        && pair.now.since(fell_ms) < TESTED_WITHIN
        && pair.watch.seen.remote(pair.rules, Domain::ControlPlane).all(|(_, signal)| signal.last.is_up())
}

/// When the storage was last seen to hang for Nexus.
fn hung_ms(pair: &Facts<'_>) -> Option<u64> {
    // No `sync` outweighs uploads that still hang: it may touch only the part of Ceph that works.
    pair.watch.health.hung_ms.max(uploads_hang_alone_since(pair).map(|_| pair.now.boot_ms))
}

/// Since when uploads have timed out, if Nexus has answered another probe after that. That is how it behaves on storage that hangs,
/// while a JVM that hangs answers nothing.
pub(crate) fn uploads_hang_alone_since(pair: &Facts<'_>) -> Option<u64> {
    let probes = || service_probes(pair, Site::Remote);
    let hanging =
        probes().filter(|(probe, signal)| probe.uploads && signal.state.is_timeout() && signal.last.is_timeout());
    let since_ms = hanging.map(|(_, signal)| signal.since.boot_ms).min()?;
    probes().any(|(probe, signal)| !probe.uploads && signal.last_up_ms > Some(since_ms)).then_some(since_ms)
}

/// The probes that Nexus has answered after Ceph fell silent, if no request has timed out since. A Nexus that then refuses connections
/// restarts, and does not hang. One that uploads nothing counts only until a `sync` has tested the storage.
fn answers_without_timeout<'p>(pair: &'p Facts<'_>, fell_ms: u64) -> impl Iterator<Item = Sign<'p>> {
    let is_untested = pair.watch.health.site.is_some() && pair.now.since(fell_ms) < TESTED_WITHIN;
    let has_timed_out = pair.watch.health.timed_out_ms >= Some(fell_ms);
    let probes =
        service_probes(pair, Site::Remote).filter(move |(probe, _)| !has_timed_out && (probe.uploads || is_untested));
    probes.filter_map(move |(probe, signal)| {
        Some(sign(pair, Fact::ProbeSucceeds(&probe.name), signal.last_up_ms.filter(|at_ms| *at_ms >= fell_ms)?))
    })
}

/// The probes that Nexus itself has just refused, as it does in read-only mode.
fn prompt_refusals<'p>(pair: &'p Facts<'_>) -> impl Iterator<Item = Sign<'p>> {
    let is_refused =
        |signal: &Signal| matches!(signal.last, Reading::Down(Reason::CanaryRefused | Reason::NotWritable));
    let refused = service_probes(pair, Site::Remote).filter(move |(_, signal)| is_refused(signal));
    refused.map(|(probe, signal)| probe_sign(pair, Fact::UploadRefused(&probe.name), signal))
}
