//! What is wrong with the storage of the other site: Ceph is down, only the link to it is, or the node of Nexus has lost it.
//!
//! Our probe of Ceph crosses the link between the sites, and Nexus does not. Once a write has gone through Ceph beside a silent probe, that
//! probe says nothing about Ceph any more: only a newer sign that the storage hangs does. Start reading at [`PairContext::ceph_down`].

use std::time::Duration;

use crate::detect::context::PairContext;
use crate::detect::signal::Signal;
use crate::model::{
    Conclusion, Domain, Fact, PodFault, ProbePolicy, Problem, Reading, Reason, Sign, Site, Statement, millis,
};

/// In this time after Ceph has fallen silent, a `sync` in the pod has ended or is known to hang.
const TESTED_WITHIN: Duration = Duration::from_secs(60);

/// The probes of Ceph succeed within this time after the others.
const RECOVERS_WITHIN: Duration = Duration::from_secs(30);

impl PairContext<'_> {
    /// Ceph at the other site does not answer, and nothing shows that it still works for Nexus.
    pub fn ceph_down(&self) -> Conclusion<'_> {
        Conclusion::new(Statement::CephDown, self.ceph_failures(), || self.signs_against_ceph_down())
    }

    /// Ceph at the other site does not answer, although it has worked for Nexus since.
    pub fn storage_link_down(&self) -> Conclusion<'_> {
        let mut supports = self.ceph_failures();
        let proofs =
            if supports.is_empty() || self.may_be_recovering() { Vec::new() } else { self.proofs_that_ceph_works() };
        supports.retain(|_| !proofs.is_empty());
        supports.extend(proofs);
        // The rest of the site may have followed.
        let api = || self.watch.seen.remote(self.rules, Domain::ControlPlane).filter_map(|one| self.down_sign(one));
        Conclusion::new(Statement::StorageLinkDown, supports, || api().collect())
    }

    /// Ceph has lost the client of the node. Kubernetes shows no other reason for that, and Nexus has stored no upload since.
    pub fn node_lost_ceph(&self) -> Conclusion<'_> {
        let absence = self.durable.clients.absence.filter(|_| self.durable.clients.is_silent());
        let supports = absence.map(|absence| self.stored_sign(Fact::NoCephClient, absence.since_wall_ms));
        Conclusion::new(Statement::NodeLostCeph, Vec::from_iter(supports), || {
            let fault = self.pod_fault().filter(|_| self.serving_site() == Site::Remote);
            let fact = match fault {
                Some(PodFault::NodeLost { .. }) => Some(Fact::NodeNotReady),
                // After a drain, the old node may be gone before it has reported that it has released the volume.
                Some(_) if absence.is_some_and(|absence| !absence.has_pod) => Some(Fact::PodNotStarted),
                Some(_) | None => None,
            };
            let lost_for = absence.map_or(0, |absence| self.now.wall_ms.abs_diff(absence.since_wall_ms));
            let is_later = |upload: &Sign<'_>| millis(upload.age + self.rules.writeback_window) < lost_for;
            fact.map(|fact| self.health_sign(fact))
                .into_iter()
                .chain(self.stored_uploads(Site::Remote).filter(is_later))
                .collect()
        })
    }

    /// Whether Nexus at the other site fails because it has lost its storage.
    pub fn has_lost_storage(&self) -> bool {
        let is_ceph_the_cause = self.ceph_down().holds() && !self.has_other_cause();
        self.cannot_see_release() && (is_ceph_the_cause || self.node_lost_ceph().holds())
    }

    /// Whether Nexus has a cause of its own, and nothing shows that its storage hangs: its node is lost, or Ceph has still answered long
    /// after the outage began.
    fn has_other_cause(&self) -> bool {
        let outage_for =
            self.durable.alert(Problem::Outage).map(|alert| self.now.wall_ms.abs_diff(alert.since_wall_ms));
        let answered_ms = self.ceph_probes().filter_map(|(_, signal)| signal.last_up_ms).max();
        let has_failed_first = outage_for
            .zip(answered_ms)
            .is_some_and(|(outage_for, at_ms)| outage_for > millis(self.now.since(at_ms) + self.rules.hold_down));
        matches!(self.pod_fault(), Some(PodFault::NodeLost { .. }))
            || has_failed_first && self.health().is_some() && !self.has_hung()
    }

    /// Whether Nexus at the other site fails, and a fence could not see its volume being released. The reason does not matter for that:
    /// Ceph may be down or out of reach, and the node may be down or cut off.
    pub fn cannot_see_release(&self) -> bool {
        (self.is_ceph_silent() || self.durable.clients.is_silent())
            && self.service_probes(Site::Remote).any(|(_, signal)| signal.state.is_down() && !signal.last.is_up())
    }

    /// Whether only a `sync` in the pod can tell a cut link from a Ceph that is down, because no upload is stored.
    pub fn needs_sync(&self) -> bool {
        let is_failing = self.ceph_probes().any(|(_, signal)| signal.last.is_down());
        is_failing && self.serving_site() == Site::Remote && self.stored_uploads(Site::Remote).next().is_none()
    }

    /// Whether a probe of Ceph has failed, even only once, and Nexus shows that this is no failure of Ceph itself.
    pub(super) fn is_ceph_failure_refuted(&self) -> bool {
        let mut histories = self.failure_histories(Site::Remote, |domain| domain == Domain::Storage);
        histories.any(|history| history.fault.is_some()) && !self.signs_against_ceph_down().is_empty()
    }

    /// Whether a write has gone through Ceph since its probes fell silent. Their failure then does not date an outage.
    pub(super) fn was_link_down(&self) -> bool {
        !self.writes_through_ceph().is_empty()
    }

    fn signs_against_ceph_down(&self) -> Vec<Sign<'_>> {
        let proofs = self.proofs_that_ceph_works();
        if !proofs.is_empty() {
            return proofs;
        }
        let mut signs = Vec::from_iter(self.stored_uploads(Site::Remote));
        if let Some(fell_ms) = self.ceph_fell_ms().filter(|_| signs.is_empty() && !self.has_hung()) {
            signs.extend(self.prompt_refusals().chain(self.answers_without_timeout(fell_ms)));
            signs.extend(self.is_test_pending(fell_ms).then(|| self.health_sign(Fact::StorageNotTested)));
        }
        signs
    }

    fn ceph_probes(&self) -> impl Iterator<Item = (&ProbePolicy, &Signal)> {
        self.watch.seen.remote(self.rules, Domain::Storage)
    }

    fn is_ceph_silent(&self) -> bool {
        self.ceph_probes().map(|(_, signal)| signal.state.is_down()).min() == Some(true)
    }

    /// The probes of Ceph if all are Down, or else those that keep failing.
    fn ceph_failures(&self) -> Vec<Sign<'_>> {
        if self.is_ceph_silent() {
            return self.ceph_probes().filter_map(|one| self.down_sign(one)).collect();
        }
        let failing =
            self.failure_histories(Site::Remote, |domain| domain == Domain::Storage).filter(|one| one.failing);
        failing.filter_map(|history| self.failure_sign(history)).collect()
    }

    /// When the probes of Ceph began to fail, in milliseconds of `Now::boot_ms`.
    fn ceph_fell_ms(&self) -> Option<u64> {
        let histories = self.failure_histories(Site::Remote, |domain| domain == Domain::Storage);
        let fell = self.ceph_probes().filter(|(_, signal)| signal.state.is_down()).map(|(_, signal)| signal.since);
        histories.filter_map(|history| history.since).chain(fell).map(|since| since.boot_ms).min()
    }

    /// The writes that are newer than the last sign that the storage hangs.
    fn proofs_that_ceph_works(&self) -> Vec<Sign<'_>> {
        let mut writes = self.writes_through_ceph();
        writes.retain(|write| self.hung_ms().is_none_or(|hung_ms| write.age < self.now.since(hung_ms)));
        writes
    }

    /// What has gone through Ceph since its probes began to fail.
    fn writes_through_ceph(&self) -> Vec<Sign<'_>> {
        let Some(fell_ms) = self.ceph_fell_ms() else { return Vec::new() };
        // Until its first write-back, the node takes uploads into its page cache. A snapshot may be on its way for as long.
        let is_late = |at_ms: &u64| *at_ms > fell_ms.saturating_add(millis(self.rules.writeback_window));
        let uploads = self.service_probes(Site::Remote).filter(|(probe, _)| probe.uploads);
        let uploads =
            uploads.map(|(probe, signal)| (Fact::UploadStored(&probe.name), signal.last_up_ms.filter(is_late)));
        let others = [
            (Fact::VolumeSynced, self.watch.health.synced_ms.filter(|at_ms| *at_ms >= fell_ms)),
            (Fact::SnapshotArrived, self.watch.seen.advance_ms.filter(is_late)),
        ];
        let mut writes =
            Vec::from_iter(uploads.chain(others).filter_map(|(fact, at_ms)| Some(self.sign(fact, at_ms?))));
        // The alert outlives a restart, and the readings do not.
        let alert = self.durable.alert(Problem::StorageLink).filter(|_| writes.is_empty());
        writes.extend(alert.map(|alert| self.stored_sign(Fact::LinkAlerted, alert.since_wall_ms)));
        writes
    }

    /// Whether the storage was seen to hang after Ceph fell silent.
    fn has_hung(&self) -> bool {
        self.hung_ms().zip(self.ceph_fell_ms()).is_some_and(|(hung_ms, fell_ms)| hung_ms >= fell_ms)
    }

    /// Whether Ceph may be back from a hang or from an outage of its site, and its probes are only slower to show that than the others.
    fn may_be_recovering(&self) -> bool {
        let of_ceph = self.failure_histories(Site::Remote, |domain| domain == Domain::Storage);
        let failed_ms = of_ceph.map(|history| history.failed_at_ms).max();
        let hung_ms = self.hung_ms().max(self.watch.health.timed_out_ms).filter(|_| self.has_hung());
        let others = self.failure_histories(Site::Remote, |domain| domain != Domain::Storage);
        let recovered = others.filter(|history| history.worked.0 > 0 && history.failed_at_ms > 0);
        let last_trouble_ms = recovered.map(|history| history.failed_at_ms).max().max(hung_ms);
        self.ceph_probes().any(|(_, signal)| signal.last.is_up())
            || last_trouble_ms.is_some_and(|at_ms| failed_ms < Some(at_ms + millis(RECOVERS_WITHIN)))
    }

    /// Whether a `sync` in a pod that runs will soon show whether the storage hangs.
    fn is_test_pending(&self, fell_ms: u64) -> bool {
        let pod = self.health().and_then(|health| health.pod.as_ref());
        pod.is_some_and(|pod| matches!(pod.fault, None | Some(PodFault::Restarting)))
            && self.now.since(fell_ms) < TESTED_WITHIN
            && self.watch.seen.remote(self.rules, Domain::ControlPlane).all(|(_, signal)| signal.last.is_up())
    }

    /// When the storage was last seen to hang for Nexus.
    fn hung_ms(&self) -> Option<u64> {
        // No `sync` outweighs uploads that still hang: it may touch only the part of Ceph that works.
        self.watch.health.hung_ms.max(self.uploads_hang_alone_since().map(|_| self.now.boot_ms))
    }

    /// Since when uploads have timed out, if Nexus has answered another probe after that. That is how it behaves on storage that hangs,
    /// while a JVM that hangs answers nothing.
    pub fn uploads_hang_alone_since(&self) -> Option<u64> {
        let probes = || self.service_probes(Site::Remote);
        let hanging =
            probes().filter(|(probe, signal)| probe.uploads && signal.state.is_timeout() && signal.last.is_timeout());
        let since_ms = hanging.map(|(_, signal)| signal.since.boot_ms).min()?;
        probes().any(|(probe, signal)| !probe.uploads && signal.last_up_ms > Some(since_ms)).then_some(since_ms)
    }

    /// The probes that Nexus has answered after Ceph fell silent, if no request has timed out since. A Nexus that then refuses connections
    /// restarts, and does not hang. One that uploads nothing counts only until a `sync` has tested the storage.
    fn answers_without_timeout(&self, fell_ms: u64) -> impl Iterator<Item = Sign<'_>> {
        let is_untested = self.watch.health.site.is_some() && self.now.since(fell_ms) < TESTED_WITHIN;
        let has_timed_out = self.watch.health.timed_out_ms >= Some(fell_ms);
        let probes = self
            .service_probes(Site::Remote)
            .filter(move |(probe, _)| !has_timed_out && (probe.uploads || is_untested));
        probes.filter_map(move |(probe, signal)| {
            Some(self.sign(Fact::ProbeSucceeds(&probe.name), signal.last_up_ms.filter(|at_ms| *at_ms >= fell_ms)?))
        })
    }

    /// The probes that Nexus itself has just refused, as it does in read-only mode.
    fn prompt_refusals(&self) -> impl Iterator<Item = Sign<'_>> {
        let is_refused =
            |signal: &Signal| matches!(signal.last, Reading::Down(Reason::CanaryRefused | Reason::NotWritable));
        let refused = self.service_probes(Site::Remote).filter(move |(_, signal)| is_refused(signal));
        refused.map(|(probe, signal)| self.probe_sign(Fact::UploadRefused(&probe.name), signal))
    }
}
