//! Names the cause of an outage at a site that is up, and only on evidence (L7). No run starts because of it.
//!
//! Start reading at [`outage_cause`].

use super::data::data_missing;
use super::signs::{health, pod_fault};
use super::storage::has_lost_storage;
use super::users::{database_fails, is_read_unusable, probes_of_users};
use crate::detect::facts::Facts;
use crate::detect::watch::WatchState;
use crate::model::{
    Cause, ClaimSpace, HealthReading, LoggedFault, PodFault, Site, VOLUME_FULL_PERCENT, VOLUME_SHORT_PERCENT,
};

/// Why Nexus fails, if it does.
pub(crate) fn outage_cause<'p>(pair: &'p Facts<'_>) -> Option<Cause<'p>> {
    // Whatever the pod shows then only follows from that.
    if pair.serving_site() == Site::Remote && (pair.watch.hold.is_some() || has_lost_storage(pair)) {
        return None;
    }
    let health = health(pair)?;
    // The log says why a container ends again and again. Any other fault of the pod keeps Nexus from running at all.
    let (crash, obstacle) = match pod_fault(pair) {
        Some(fault) if fault.is_crash_loop() => (Some(fault), None),
        other => (None, other),
    };
    Some(match health.logged {
        _ if let Some(node @ PodFault::NodeLost { .. }) = obstacle => Cause::Pod(node),
        _ if health.works_only_inside => Cause::Ingress,
        _ if data_missing(pair).holds() => Cause::OtherNexus,
        _ if let Some(claim) = full_claim(pair.watch, health) => Cause::VolumeFull(claim),
        _ if health.is_read_only => Cause::ReadOnlyMode,
        _ if let Some(fault) = obstacle => Cause::Pod(fault),
        Some(LoggedFault::NoSpace) => Cause::VolumeWasFull,
        Some(LoggedFault::ReadOnlyFileSystem) => Cause::ReadOnlyFileSystem,
        Some(LoggedFault::DatabaseDamaged) => Cause::DatabaseDamaged,
        Some(LoggedFault::OutOfHeap) => Cause::OutOfHeap,
        Some(LoggedFault::DatabaseClosed) | None if let Some(crash) = crash => Cause::Pod(crash),
        Some(LoggedFault::DatabaseClosed) => Cause::DatabaseClosed,
        None => return cause_without_log(pair, health),
    })
}

fn full_claim<'h>(watch: &WatchState, health: &'h HealthReading) -> Option<&'h ClaimSpace> {
    let was_full = health.logged == Some(LoggedFault::NoSpace);
    health.claim.as_ref().filter(|claim| match claim.free {
        // Nexus removes what a failed upload has written. Without an error, 2 % of a large volume explain nothing.
        Some(free) => free.percent() < if was_full { VOLUME_SHORT_PERCENT } else { 1 },
        None => was_full && watch.health.full_at_bytes.is_none_or(|bytes| claim.bytes <= bytes),
    })
}

/// The cause where neither the pod nor the log shows a fault.
fn cause_without_log<'h>(pair: &Facts<'_>, health: &'h HealthReading) -> Option<Cause<'h>> {
    let is_silent = health.identity.is_none();
    let was_full = pair.watch.health.full_at_bytes.is_some() && is_silent;
    Some(match &health.claim {
        _ if let Some(directory) = &health.unwritable_store => Cause::UnwritableStore(directory),
        _ if health.lacks_pod && is_silent => Cause::NoPod,
        _ if health.database_fails && !database_fails(pair).is_unknown() => Cause::DatabaseClosed,
        Some(claim) if was_full && claim.has_less_than(VOLUME_FULL_PERCENT) => Cause::VolumeFull(claim),
        _ if was_full => Cause::VolumeWasFull,
        _ if health.hangs_inside => Cause::Hangs,
        _ => return None,
    })
}

/// Whether the last reading of Nexus has found no cause, and no probe has failed since it began. A cause ends before the probes notice.
pub(crate) fn may_have_recovered(pair: &Facts<'_>) -> bool {
    let Some((read_ms, _)) = pair.watch.health.newest.as_ref().filter(|_| health(pair).is_some()) else {
        return false;
    };
    let has_failed_since =
        probes_of_users(pair).any(|history| history.fault.is_some() && history.failed_at_ms >= *read_ms);
    !has_failed_since && !is_read_unusable(pair) && outage_cause(pair).is_none() && !has_lost_storage(pair)
}
