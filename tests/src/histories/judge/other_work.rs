//! Whether the daemon respects the Jobs of other people. Start reading at [`check_jobs`].

use std::time::Duration;

use anyhow::{bail, ensure};
use understudy_core::note::DELETED;
use understudy_core::{Record, Run, Step};
use understudy_fakes::side::Side;

use super::super::machine::{PEER_STATE, now};
use super::super::sites::Sites;

/// A step may be this slow between its last reading of the pods and its note, with a call that hangs.
const READ_BEFORE: Duration = Duration::from_secs(15);

/// The daemon deletes no pod of a Job. The exception is one that has ended, which would keep a claim that a run removes: that of a clone at
/// sh, or that of an old site which stands by again.
pub(super) fn check_jobs(sites: &Sites) -> anyhow::Result<()> {
    // Only the daemon at gz removes the claim there.
    let has_peer = || sites.testbed.directory.join(PEER_STATE).exists();
    for (job, pod) in sites.jobs() {
        let is_deleted = pod.is_none_or(|pod| !pod["metadata"]["deletionTimestamp"].is_null());
        ensure!(
            !is_deleted || job.has_ended && (job.side == Side::B || has_peer()),
            "deleted job: the pod of {} is gone",
            job.name
        );
    }
    Ok(())
}

/// A planned run does not take Nexus from its users while a Job keeps the volume mounted (X13).
pub(super) fn check_stop(record: &Record, run: Option<&Run>, sites: &Sites) -> anyhow::Result<()> {
    let Record::Noted { step: Step::ShutDown | Step::Stop | Step::Fence | Step::HandOver, key, .. } = record else {
        return Ok(());
    };
    let is_planned_stop = key == DELETED.key() && run.is_some_and(|run| run.kind.plan().planned);
    let mut running = sites.running_jobs().into_iter();
    match running.find(|job| job.side == sites.routed() && job.started_at + READ_BEFORE < now()) {
        Some(job) if is_planned_stop => bail!("needless outage: Nexus was deleted while {} holds its volume", job.name),
        _ => Ok(()),
    }
}
