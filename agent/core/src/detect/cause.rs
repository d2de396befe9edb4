//! Names the cause of an outage at a site that is up, and only on evidence (L7). No run starts because of it.
//!
//! Start reading at [`PairContext::outage_cause`].

use std::time::Duration;

use super::context::PairContext;
use super::watch::{SeenAccount, SeenHealth};
use crate::model::{
    AccountFault, Cause, Domain, HealthQuery, HealthReading, Identity, LoggedFault, PodFault, Problem, RECENT_MS,
    Reading, Run, RunId, Site, Step, VOLUME_FULL_PERCENT, VOLUME_SHORT_PERCENT, Verdict, VolumeState, Writes,
};

/// Readings come at least once a minute, and may wait for several timeouts.
const READING_VALID: Duration = Duration::from_secs(120);

impl SeenHealth {
    /// Forgets what is known of another site than `site`.
    fn of_site(&mut self, site: Site) -> &mut Self {
        if self.site != Some(site) {
            *self = Self { site: Some(site), ..Self::default() };
        }
        self
    }
}

impl PairContext<'_> {
    /// What to read next; nothing while the whole site is down.
    pub fn health_query(&self) -> Option<HealthQuery> {
        let site = self.serving_site();
        let failed = self.failure_histories(site, |domain| domain == Domain::Service).filter_map(|one| one.since);
        let alerted = self.durable.alert(Problem::Outage).map(|alert| alert.since_wall_ms);
        let since_wall_ms = failed.map(|since| since.wall_ms).chain(alerted).min();
        let is_doubted = self.service_readings().any(|reading| !reading.is_up())
            || self.is_other_nexus()
            || self.refuses_writes_here()
            || self.health().is_some_and(|health| health.database_fails || health.unwritable_store.is_some())
            || self.has_left_its_volume() && !self.has_kept_its_data();
        let since_wall_ms = since_wall_ms.or(is_doubted.then_some(self.now.wall_ms));
        let failing_for = since_wall_ms.map(|since| Duration::from_millis(self.now.wall_ms.abs_diff(since)));
        (site == Site::Local || self.watch.hold.is_none()).then_some(HealthQuery { site, failing_for })
    }

    /// Applies a reading of `site` that began at `started_ms`.
    pub fn read_health(&mut self, site: Site, started_ms: u64, mut reading: HealthReading) {
        if site != self.serving_site() {
            return;
        }
        // One request without an answer must not end the outage.
        if self.is_other_nexus() && !self.service_readings().any(Reading::is_down) {
            reading.identity.get_or_insert(Identity::Other);
        }
        let is_read_only = reading.is_read_only && self.refuses_writes_here();
        let seen = self.watch.health.of_site(site);
        seen.stays_unwritable = reading.unwritable_store.is_some()
            && seen.newest.as_ref().is_some_and(|(_, last)| last.unwritable_store.is_some());
        seen.stays_read_only = is_read_only && seen.newest.as_ref().is_some_and(|(_, last)| last.is_read_only);
        seen.has_database_failed =
            reading.database_fails && seen.newest.as_ref().is_some_and(|(_, last)| last.database_fails);
        match reading.identity {
            Some(Identity::Same) => seen.same_on = Some(self.durable.volumes.remote.clone()),
            Some(Identity::Other) => seen.same_on = None,
            Some(Identity::Hidden | Identity::Unknown) | None => {}
        }
        if let Some(claim) = &reading.claim {
            if claim.has_less_than(VOLUME_FULL_PERCENT) {
                seen.full_at_bytes = Some(claim.bytes);
            } else if reading.logged == Some(LoggedFault::NoSpace) {
                seen.full_at_bytes.get_or_insert(claim.bytes);
            } else if claim.free.is_some() && self.durable.alert(Problem::Outage).is_none() {
                seen.full_at_bytes = None;
            }
            if claim.has_less_than(VOLUME_SHORT_PERCENT) {
                let alerted = self.durable.alert(Problem::VolumeSpace).map(|alert| alert.since_wall_ms);
                let from = alerted.map(|since| seen.short_wall_ms.map_or(since, |(from, _)| from));
                seen.short_wall_ms = Some((from.unwrap_or(self.now.wall_ms), self.now.wall_ms));
            }
        }
        seen.newest = Some((started_ms, Box::new(reading)));
    }

    /// Applies a reading of the daemon's user, repository and task at `site`.
    pub fn read_account(&mut self, site: Site, fault: Option<AccountFault>) {
        if site == self.serving_site() {
            // What an outage causes must not be reported once it has ended.
            let is_in_outage = self.durable.alert(Problem::Outage).is_some();
            self.watch.health.of_site(site).account = (!is_in_outage).then_some(SeenAccount { fault });
        }
    }

    /// What is wrong with those in the Nexus that users are routed to; `None` if they were not read there.
    pub fn account_reading(&self) -> Option<Option<&AccountFault>> {
        let seen = &self.watch.health;
        seen.account.as_ref().filter(|_| seen.site == Some(self.serving_site())).map(|account| account.fault.as_ref())
    }

    /// The newest reading of the Nexus that users are routed to, if it is recent.
    pub fn health(&self) -> Option<&HealthReading> {
        let (at_ms, reading) = self.watch.health.newest.as_ref()?;
        (self.watch.health.site == Some(self.serving_site()) && self.now.since(*at_ms) < READING_VALID)
            .then_some(reading)
    }

    /// Whether the readings show an outage, whatever the probes say: the settings may have none that needs the data.
    pub fn is_read_unusable(&self) -> bool {
        let seen = &self.watch.health;
        self.is_other_nexus()
            || self.health().is_some()
                && (seen.has_database_failed
                    || seen.stays_unwritable
                    || seen.stays_read_only && self.refuses_writes_here())
    }

    /// Whether users reach a read-only Nexus at this site, and no run is about to change that. Often no probe writes here.
    fn refuses_writes_here(&self) -> bool {
        let is_late = |run: &Run| {
            let began = run.entry(Step::HandOver).and_then(|entry| entry.began);
            began.map_or(run.follows_hand_over(), |at| {
                Duration::from_millis(self.now.wall_ms.abs_diff(at.wall_ms)) >= self.policy.blind_page
            })
        };
        self.serving_site() == Site::Local
            && self.durable.open_run().is_none_or(|run| run.stuck().next().is_some() || is_late(run))
            && self
                .sites()
                .is_some_and(|sites| sites.local.nexus == Writes::Refused && sites.route.site() != Some(Site::Remote))
    }

    /// Whether users reach a Nexus without their data. A new installation does not know the daemon's user.
    fn is_other_nexus(&self) -> bool {
        match self.health().and_then(|health| health.identity) {
            Some(Identity::Other) => true,
            Some(Identity::Hidden) => self.has_left_its_volume() && !self.has_kept_its_data(),
            Some(Identity::Same | Identity::Unknown) | None => false,
        }
    }

    /// Whether Nexus at the active site does not use the mirrored image, or that image is deleted.
    fn has_left_its_volume(&self) -> bool {
        self.serving_site() == Site::Remote
            && self.sites().is_some_and(|sites| match sites.remote.volume {
                VolumeState::Other { .. } => true,
                VolumeState::Unknown => self.is_copy_gone() && sites.remote.roles.is_empty(),
                _ => false,
            })
    }

    /// Whether Nexus at the active site uses another volume, and was found to have its data there.
    pub fn has_kept_its_data(&self) -> bool {
        let (seen, volume) = (&self.watch.health, &self.durable.volumes.remote);
        matches!(volume, VolumeState::Other { .. })
            && seen.site == Some(Site::Remote)
            && seen.same_on.as_ref() == Some(volume)
    }

    /// Why Nexus fails, if it does.
    pub fn outage_cause(&self) -> Option<Cause<'_>> {
        // Whatever the pod shows then only follows from that.
        if self.serving_site() == Site::Remote && (self.watch.hold.is_some() || self.has_lost_storage()) {
            return None;
        }
        let health = self.health()?;
        let pod = health.pod.as_ref().and_then(|pod| pod.fault.as_ref());
        let was_full = health.logged == Some(LoggedFault::NoSpace);
        let full = health.claim.as_ref().filter(|claim| match claim.free {
            // Nexus removes what a failed upload has written. Without an error, 2 % of a large volume explain nothing.
            Some(free) => free.percent() < if was_full { VOLUME_SHORT_PERCENT } else { 1 },
            None => was_full && self.watch.health.full_at_bytes.is_none_or(|bytes| claim.bytes <= bytes),
        });
        Some(match (health.logged, pod) {
            _ if health.works_only_inside => Cause::Ingress,
            _ if self.is_other_nexus() => Cause::OtherNexus,
            _ if let Some(claim) = full => Cause::VolumeFull(claim),
            _ if health.is_read_only => Cause::ReadOnlyMode,
            (None, Some(fault @ PodFault::Crashes { .. })) => Cause::Pod(fault),
            (_, Some(fault)) if !matches!(fault, PodFault::Crashes { .. }) => Cause::Pod(fault),
            (Some(LoggedFault::NoSpace), _) => Cause::VolumeWasFull,
            (Some(LoggedFault::ReadOnlyFileSystem), _) => Cause::ReadOnlyFileSystem,
            (Some(LoggedFault::DatabaseDamaged), _) => Cause::DatabaseDamaged,
            (Some(LoggedFault::OutOfHeap), _) => Cause::OutOfHeap,
            (Some(LoggedFault::DatabaseClosed), Some(crash)) => Cause::Pod(crash),
            (Some(LoggedFault::DatabaseClosed), None) => Cause::DatabaseClosed,
            (None, _) if let Some(directory) = &health.unwritable_store => Cause::UnwritableStore(directory),
            (None, _) if health.lacks_pod && health.identity.is_none() => Cause::NoPod,
            (None, _) if health.database_fails => Cause::DatabaseClosed,
            (None, _) if self.watch.health.full_at_bytes.is_some() && health.identity.is_none() => {
                match &health.claim {
                    Some(claim) if claim.has_less_than(VOLUME_FULL_PERCENT) => Cause::VolumeFull(claim),
                    _ => Cause::VolumeWasFull,
                }
            }
            (None, _) => return None,
        })
    }

    /// For an approval request: that the volume was short of space at about `data_wall_ms`.
    pub fn why_copy_is_full(&self, data_wall_ms: Option<i64>) -> Option<String> {
        let measured = self.watch.health.short_wall_ms;
        // The alert outlives a restart.
        let (from, until) = match self.durable.alert(Problem::VolumeSpace) {
            Some(alert) => (measured.map_or(alert.since_wall_ms, |(from, _)| from), i64::MAX),
            None => measured?,
        };
        let (here, there) = (self.site(Site::Local), self.site(Site::Remote));
        (from.saturating_sub(RECENT_MS)..=until).contains(&data_wall_ms.unwrap_or(self.now.wall_ms)).then(|| {
            format!(
                "The volume at {there} was full or nearly full at about the time of this data, and its copy has the same size. Enlarge \
                 the claim at {here} right after the failover, or Nexus stops there too"
            )
        })
    }

    /// The last reading of each probe of the serving Nexus.
    fn service_readings(&self) -> impl Iterator<Item = Reading> {
        let voters = self.watch.seen.voters(self.rules, self.serving_site());
        voters.filter(|(probe, _)| probe.domain == Domain::Service).map(|(_, signal)| signal.last)
    }

    /// [`Self::stayed_clone`] in an outage. Otherwise `reprotect` removes its claim, after it has copied the uploads.
    pub fn stayed_clone_in_outage(&self) -> Option<&RunId> {
        let is_moving = self.durable.open_run().is_some_and(Run::is_moving);
        let mut voters = self.watch.seen.voters(self.rules, Site::Remote);
        let is_nexus_down = voters.any(|(probe, signal)| probe.domain == Domain::Service && signal.state.is_down());
        self.stayed_clone().filter(|_| match self.watch.verdict {
            Verdict::ServiceDown | Verdict::StorageDown | Verdict::SiteDown => true,
            Verdict::Suspect => is_moving || is_nexus_down || self.outage_cause().is_some(),
            Verdict::Up => self.outage_cause().is_some(),
            Verdict::Blind => is_moving,
        })
    }
}
