//! What is wrong with the storage of the other site: Ceph is down, only the link to it is, or the node of Nexus has lost it.
//!
//! Our probe of Ceph crosses the link between the sites, and Nexus does not. Start reading at [`PairContext::ceph_down`].

use std::time::Duration;

use crate::detect::{PairContext, Signal};
use crate::model::{Conclusion, Domain, Fact, PodFault, ProbePolicy, Reading, Reason, Sign, Site, Statement, millis};

/// How long a `sync` in the pod counts. It is repeated each minute while it is needed.
const SYNC_VALID: Duration = Duration::from_secs(100);

impl PairContext<'_> {
    /// Ceph at the other site does not answer, and nothing shows that it still works for Nexus.
    pub fn ceph_down(&self) -> Conclusion<'_> {
        Conclusion::new(Statement::CephDown, self.ceph_failures(), || self.signs_against_ceph_down())
    }

    /// Ceph at the other site does not answer, although it has worked for Nexus since.
    pub fn storage_link_down(&self) -> Conclusion<'_> {
        let mut supports = self.ceph_failures();
        let proofs = if supports.is_empty() { Vec::new() } else { self.proofs_that_ceph_works() };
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
        self.cannot_see_release() && (self.ceph_down().holds() || self.node_lost_ceph().holds())
    }

    /// Whether Nexus at the other site fails, and a fence could not see its volume being released. The reason does not matter for that:
    /// Ceph may be down or out of reach, and the node may be down or cut off.
    pub fn cannot_see_release(&self) -> bool {
        (self.is_ceph_silent() || self.durable.clients.is_silent())
            && self.service_probes(Site::Remote).any(|(_, signal)| signal.state.is_down() && !signal.last.is_up())
    }

    /// Whether only a `sync` in the pod can tell a cut link from a Ceph that is down, because no probe uploads.
    pub(in crate::detect) fn needs_sync(&self) -> bool {
        let can_upload = |(probe, signal): (&ProbePolicy, &Signal)| probe.uploads && !signal.last.is_unknown();
        let is_failing = self.ceph_probes().any(|(_, signal)| signal.last.is_down());
        is_failing && self.serving_site() == Site::Remote && !self.service_probes(Site::Remote).any(can_upload)
    }

    /// Whether a probe of Ceph has failed, even only once, and Nexus shows that this is no failure of Ceph itself.
    pub(super) fn is_ceph_failure_refuted(&self) -> bool {
        let mut histories = self.failure_histories(Site::Remote, |domain| domain == Domain::Storage);
        histories.any(|history| history.fault.is_some()) && !self.signs_against_ceph_down().is_empty()
    }

    fn signs_against_ceph_down(&self) -> Vec<Sign<'_>> {
        let mut signs = self.proofs_that_ceph_works();
        if signs.is_empty() {
            signs.extend(self.stored_uploads(Site::Remote));
        }
        signs.extend(self.prompt_refusals());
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

    /// What has gone through Ceph since its probes began to fail, unless uploads have begun to hang since then.
    fn proofs_that_ceph_works(&self) -> Vec<Sign<'_>> {
        let histories = self.failure_histories(Site::Remote, |domain| domain == Domain::Storage);
        let fell = self.ceph_probes().filter(|(_, signal)| signal.state.is_down()).map(|(_, signal)| signal.since);
        let failed_ms = histories.filter_map(|history| history.since).chain(fell).map(|since| since.boot_ms).min();
        let Some(failed_ms) = failed_ms.filter(|_| !self.do_only_uploads_hang()) else { return Vec::new() };
        // Until its first write-back, the node takes uploads into its page cache. A snapshot may be on its way for as long.
        let is_proof = |at_ms: &u64| *at_ms > failed_ms.saturating_add(millis(self.rules.writeback_window));
        let uploads =
            self.service_probes(Site::Remote).filter(|(probe, _)| probe.uploads).filter_map(|(probe, signal)| {
                Some(self.sign(Fact::UploadStored(&probe.name), signal.last_up_ms.filter(is_proof)?))
            });
        let is_recent = |at_ms: &u64| self.now.since(*at_ms) < SYNC_VALID;
        let synced_ms = self.watch.health.synced_ms.filter(|at_ms| *at_ms >= failed_ms).filter(is_recent);
        let advanced_ms = self.watch.seen.advance_ms.filter(is_proof).filter(is_recent);
        let synced = synced_ms.map(|at_ms| self.sign(Fact::VolumeSynced, at_ms));
        uploads.chain(synced).chain(advanced_ms.map(|at_ms| self.sign(Fact::SnapshotArrived, at_ms))).collect()
    }

    /// Whether Nexus has answered another probe after uploads began to time out. That is how it behaves on storage that hangs, while a
    /// JVM that hangs answers nothing.
    fn do_only_uploads_hang(&self) -> bool {
        let hanging =
            self.service_probes(Site::Remote).filter(|(probe, signal)| probe.uploads && signal.state.is_timeout());
        let Some(since_ms) = hanging.map(|(_, signal)| signal.since.boot_ms).min() else { return false };
        self.service_probes(Site::Remote).any(|(probe, signal)| !probe.uploads && signal.last_up_ms > Some(since_ms))
    }

    /// The probes that Nexus itself has just refused, as it does in read-only mode.
    fn prompt_refusals(&self) -> impl Iterator<Item = Sign<'_>> {
        let is_refused =
            |signal: &Signal| matches!(signal.last, Reading::Down(Reason::CanaryRefused | Reason::NotWritable));
        let refused = self.service_probes(Site::Remote).filter(move |(_, signal)| is_refused(signal));
        refused.map(|(probe, signal)| self.probe_sign(Fact::UploadRefused(&probe.name), signal))
    }
}
