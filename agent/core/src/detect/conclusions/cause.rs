//! Names the cause of an outage at a site that is up, and only on evidence (L7). No run starts because of it.
//!
//! Start reading at [`PairContext::outage_cause`].

use crate::detect::context::PairContext;
use crate::model::{
    Cause, ClaimSpace, HealthReading, LoggedFault, PodFault, Site, VOLUME_FULL_PERCENT, VOLUME_SHORT_PERCENT,
};

impl PairContext<'_> {
    /// Why Nexus fails, if it does.
    pub fn outage_cause(&self) -> Option<Cause<'_>> {
        // Whatever the pod shows then only follows from that.
        if self.serving_site() == Site::Remote && (self.watch.hold.is_some() || self.has_lost_storage()) {
            return None;
        }
        let health = self.health()?;
        // The log says why a container ends again and again. Any other fault of the pod keeps Nexus from running at all.
        let (crash, obstacle) = match self.pod_fault() {
            Some(fault) if fault.is_crash_loop() => (Some(fault), None),
            other => (None, other),
        };
        Some(match health.logged {
            _ if let Some(node @ PodFault::NodeLost { .. }) = obstacle => Cause::Pod(node),
            _ if health.works_only_inside => Cause::Ingress,
            _ if self.data_missing().holds() => Cause::OtherNexus,
            _ if let Some(claim) = self.full_claim(health) => Cause::VolumeFull(claim),
            _ if health.is_read_only => Cause::ReadOnlyMode,
            _ if let Some(fault) = obstacle => Cause::Pod(fault),
            Some(LoggedFault::NoSpace) => Cause::VolumeWasFull,
            Some(LoggedFault::ReadOnlyFileSystem) => Cause::ReadOnlyFileSystem,
            Some(LoggedFault::DatabaseDamaged) => Cause::DatabaseDamaged,
            Some(LoggedFault::OutOfHeap) => Cause::OutOfHeap,
            Some(LoggedFault::DatabaseClosed) | None if let Some(crash) = crash => Cause::Pod(crash),
            Some(LoggedFault::DatabaseClosed) => Cause::DatabaseClosed,
            None => return self.cause_without_log(health),
        })
    }

    fn full_claim<'h>(&self, health: &'h HealthReading) -> Option<&'h ClaimSpace> {
        let was_full = health.logged == Some(LoggedFault::NoSpace);
        health.claim.as_ref().filter(|claim| match claim.free {
            // Nexus removes what a failed upload has written. Without an error, 2 % of a large volume explain nothing.
            Some(free) => free.percent() < if was_full { VOLUME_SHORT_PERCENT } else { 1 },
            None => was_full && self.watch.health.full_at_bytes.is_none_or(|bytes| claim.bytes <= bytes),
        })
    }

    /// The cause where neither the pod nor the log shows a fault.
    fn cause_without_log<'h>(&self, health: &'h HealthReading) -> Option<Cause<'h>> {
        let is_silent = health.identity.is_none();
        let was_full = self.watch.health.full_at_bytes.is_some() && is_silent;
        Some(match &health.claim {
            _ if let Some(directory) = &health.unwritable_store => Cause::UnwritableStore(directory),
            _ if health.lacks_pod && is_silent => Cause::NoPod,
            _ if health.database_fails && !self.database_fails().is_unknown() => Cause::DatabaseClosed,
            Some(claim) if was_full && claim.has_less_than(VOLUME_FULL_PERCENT) => Cause::VolumeFull(claim),
            _ if was_full => Cause::VolumeWasFull,
            _ if health.hangs_inside => Cause::Hangs,
            _ => return None,
        })
    }

    /// Whether the last reading of Nexus has found no cause, and no probe has failed since it began. A cause ends before the probes notice.
    pub fn may_have_recovered(&self) -> bool {
        let Some((read_ms, _)) = self.watch.health.newest.as_ref().filter(|_| self.health().is_some()) else {
            return false;
        };
        let has_failed_since =
            self.probes_of_users().any(|history| history.fault.is_some() && history.failed_at_ms >= *read_ms);
        !has_failed_since && !self.is_read_unusable() && self.outage_cause().is_none() && !self.has_lost_storage()
    }
}
