//! What the newest reading of both sites says about the pair (X9). `decide/sites.rs` acts on it.

use std::time::Duration;

use super::effects::Effects;
use super::facts::Facts;
use super::quorum::DomainState;
use crate::model::{
    Domain, ImageName, ImageRole, Reading, Role, RunId, Site, SiteReading, SitesReading, TargetReading, VolumeState,
};

/// Readings come every 20 s, and may wait for several timeouts.
const READING_VALID: Duration = Duration::from_secs(90);

/// One reading may straddle the moment at which a move hands over.
const TWO_WRITERS_AFTER: u32 = 2;

impl Facts<'_> {
    /// The newest reading, if it is recent and began after the last change of the role.
    pub fn sites(&self) -> Option<&SitesReading> {
        let (at_ms, sites) = self.watch.sites.newest.as_ref()?;
        (*at_ms >= self.watch.role_since_ms && self.now.since(*at_ms) < READING_VALID).then_some(sites)
    }

    /// The same, if it also began after the last run had ended.
    pub fn sites_since_last_run(&self) -> Option<&SitesReading> {
        let readings = &self.watch.sites;
        self.sites().filter(|_| readings.newest.as_ref().is_some_and(|(at_ms, _)| *at_ms >= readings.run_ended_ms))
    }

    /// The roles of the pair's images at `site` in that reading; none if no role was read.
    pub fn roles(&self, site: Site) -> Option<impl Iterator<Item = (&ImageName, ImageRole)>> {
        let all = &self.sites_since_last_run()?.at(site).roles;
        let mut roles = self.rules.images.iter().filter_map(|image| Some((image, *all.get(image)?))).peekable();
        roles.peek().is_some().then_some(roles)
    }

    /// Whether the other site has a copy of the images that Nexus uses here. None if that reading does not show it.
    pub fn is_replicated(&self) -> Option<bool> {
        let SitesReading { local, remote, .. } = self.sites_since_last_run()?;
        let images = match &local.volume {
            VolumeState::Other { image: Some(image) } => std::slice::from_ref(image),
            VolumeState::Mirrored => &self.rules.images[..],
            _ => return None,
        };
        let all_are = |site: &SiteReading, role| images.iter().all(|image| site.roles.get(image) == Some(&role));
        let is_copied = all_are(local, ImageRole::Primary) && all_are(remote, ImageRole::NonPrimary);
        (is_copied || all_are(local, ImageRole::NotMirrored)).then_some(is_copied)
    }

    /// Whether a reading from after the last run is still to come. It is not waited for once it is overdue.
    pub fn awaits_reading(&self) -> bool {
        let since_ms = self.watch.role_since_ms.max(self.watch.sites.run_ended_ms);
        self.rules.plan.reads_sites && self.sites_since_last_run().is_none() && self.now.since(since_ms) < READING_VALID
    }

    /// Each target of the route, by a recent reading from after the last change of the role.
    pub fn route_targets(&self) -> &[TargetReading] {
        let is_current = |at_ms: u64| at_ms > self.watch.role_since_ms && self.now.since(at_ms) < READING_VALID;
        match (self.sites(), &self.watch.sites.targets) {
            (Some(sites), _) => &sites.targets,
            (None, Some((at_ms, targets))) if is_current(*at_ms) => targets,
            (None, _) => &[],
        }
    }

    /// Whether the open run starts or stops Nexus where users work, or switches the route.
    pub fn is_run_moving_users(&self) -> bool {
        self.durable.open_run().is_some_and(|run| !run.is_preparing() && !run.kind.is_isolated())
    }

    /// Whether a move was abandoned after its point of no return, and no run continues it.
    pub fn is_move_abandoned(&self) -> bool {
        matches!(self.durable.role, Role::Moving { .. }) && self.durable.open_run().is_none()
    }

    /// The site that some or all users are routed to, if it cannot serve them although the active site could (L7).
    pub fn misrouted_to(&self) -> Option<Site> {
        let active = self.durable.role.active_site();
        // After a skipped switch, something else may route users.
        let is_skipped = self.durable.route_skipped && !self.durable.declared;
        let is_switching = self.durable.open_run().is_some_and(|run| run.is_moving() || run.kind.is_return());
        let is_expected = is_switching || is_skipped || matches!(self.durable.role, Role::Moving { .. });
        let has_stray_target = self.route_targets().iter().any(|target| target.site == Some(active.other()));
        if !self.rules.plan.reads_sites {
            let service = |site| self.watch.seen.assess(self.rules, site, self.now).domains[Domain::Service as usize];
            let is_elsewhere = self.watch.alarms.elsewhere.is_some() && !is_skipped || has_stray_target && !is_expected;
            let is_down =
                is_elsewhere && service(active.other()) == DomainState::Down && service(active) == DomainState::Up;
            return is_down.then(|| active.other());
        }
        let (sites, routed_to) = (self.sites()?, active.other());
        let is_elsewhere = (sites.route.site() == Some(routed_to) || has_stray_target) && !is_expected;
        // Users of one name would miss what those of the others upload.
        let is_split = has_stray_target && sites.route.site().is_none();
        let fails_users = is_split || sites.can_serve(routed_to) == Some(false);
        (is_elsewhere && fails_users && sites.can_serve(active) == Some(true)).then_some(routed_to)
    }

    /// Whether both sites take writes, as more than one reading has shown.
    pub fn has_read_two_writers(&self) -> bool {
        self.watch.sites.with_two_writers >= TWO_WRITERS_AFTER
    }

    /// Whether readings since the other site came up have shown whether both sites take writes.
    pub fn has_read_writers_since_return(&self) -> bool {
        let voters = self.watch.seen.voters(self.rules, Site::Remote);
        let up_ms = voters
            .filter(|(probe, _)| self.matters_at_standby(probe.domain))
            .map(|(_, signal)| signal.since.boot_ms)
            .max();
        let readings = &self.watch.sites;
        readings.newest.as_ref().is_none_or(|(at_ms, _)| Some(*at_ms) >= up_ms)
            && !(1..TWO_WRITERS_AFTER).contains(&readings.with_two_writers)
    }

    /// Whether a Nexus may take writes at this site while the other one is active.
    pub fn standby_may_take_writes(&self) -> bool {
        let last = self.watch.sites.newest.as_ref().and_then(|(_, sites)| sites.takes_writes(Site::Local));
        self.durable.stray_clone().is_some() || self.durable.role == Role::AtRemote && last == Some(true)
    }

    /// The run whose clone has stayed at this site, if users have left it since and no run will remove its claim. A takeover needs the
    /// name of that claim. The reading may be from before the last run, which then has probably failed for this.
    pub fn stayed_clone(&self) -> Option<&RunId> {
        let (_, sites) = self.watch.sites.newest.as_ref().filter(|_| self.durable.role != Role::AtLocal)?;
        let run = sites.stayed.as_ref()?;
        let is_removable = self.durable.outstanding.removable_clone().is_some_and(|clone| clone.made_by == *run);
        let is_removed = self.durable.run.as_ref().is_some_and(|last| last.removed_clone.as_ref() == Some(run));
        (!is_removable && !is_removed).then_some(run)
    }

    /// The volume of the active site, if this site stands by and its copy is not of that volume's data.
    pub fn unprotected_volume(&self) -> Option<&VolumeState> {
        Some(&self.durable.volumes.remote)
            .filter(|volume| volume.is_unprotected() && self.durable.role != Role::AtLocal)
    }

    /// Whether Nexus uses another volume. Ceph's schedule still takes snapshots of the mirrored image, and they hold no new uploads.
    pub(super) fn is_image_unused(&self) -> bool {
        matches!(self.unprotected_volume(), Some(VolumeState::Other { .. }))
    }

    /// An image that is primary at this site, by the reading of the sites or else by the probe of the mirror.
    pub fn promoted_image(&self) -> Option<&ImageName> {
        if let Some(mut roles) = self.roles(Site::Local) {
            return roles.find(|(_, role)| *role == ImageRole::Primary).map(|(image, _)| image);
        }
        let (at_ms, facts) = self.watch.seen.mirror.as_ref()?;
        facts.images.iter().find(|image| image.primary && *at_ms >= self.watch.role_since_ms).map(|image| &image.image)
    }

    /// The site whose mark says that the image at the other site is partly overwritten. If only the copy at this site says so, as after
    /// a lost journal, the overwrite may have ended.
    pub(crate) fn overwrite_mark(&self) -> Option<Site> {
        let is_unfinished = self.durable.overwrite.is_some_and(|overwrite| overwrite.ended_wall_ms.is_none());
        let is_only_of_copy = !is_unfinished && self.durable.volumes.is_mark_of_copy;
        let is_marked = matches!(self.durable.volumes.remote, VolumeState::Overwritten { .. });
        is_marked.then_some(if is_only_of_copy { Site::Local } else { Site::Remote })
    }

    /// What is wrong with that volume.
    pub fn why_unprotected(&self) -> Option<String> {
        let there = self.site(Site::Remote);
        let mirrored = self.rules.images.iter().map(|image| image.as_str()).collect::<Vec<_>>().join(", ");
        Some(match self.unprotected_volume()? {
            VolumeState::Overwritten { image } if self.overwrite_mark() == Some(Site::Local) => format!(
                "{image} at {there} may be partly overwritten: it cannot be read, and the mark of a return or a restore was found on its copy"
            ),
            VolumeState::Overwritten { image } => {
                format!("a return or a restore has partly overwritten {image} at {there}")
            }
            VolumeState::Other { image: Some(image) } => {
                format!("Nexus at {there} uses {image}, and only {mirrored} is mirrored for this pair")
            }
            _ => format!("Nexus at {there} runs without {mirrored}, which is mirrored for this pair"),
        })
    }

    /// Whether a probe of `domain` shows that the other site could take the service back. Nexus does not run at a standby that has a
    /// copy of the data.
    pub fn matters_at_standby(&self, domain: Domain) -> bool {
        (domain == Domain::Service) != self.rules.plan.purpose.is_failover()
    }

    /// The states of those probes.
    pub fn old_site_probes(&self) -> impl Iterator<Item = Reading> {
        let voters = self.watch.seen.voters(self.rules, Site::Remote);
        voters.filter(|(probe, _)| self.matters_at_standby(probe.domain)).map(|(_, signal)| signal.state)
    }

    /// What an operator must decide about a clone that no run will remove.
    pub fn why_clone_is_in_the_way(&self) -> Option<String> {
        let clone = self.durable.stray_clone()?;
        let image = &clone.image;
        let (here, there) = (self.site(Site::Local), self.site(Site::Remote));
        let set_aside = self.declare_command(Site::Remote);
        Some(match clone.may_have_served() {
            true => format!(
                "the clone {image} at {here} has served users, and may hold uploads that {there} lacks. To go on with it, run `{}`. To \
                 go on at {there} and keep only its image, run `{set_aside}`",
                self.declare_command(Site::Local)
            ),
            false => format!(
                "the clone {image} at {here} is of a run that this daemon does not know: `{set_aside}` sets it aside"
            ),
        })
    }

    /// The command that makes `site` the active one.
    pub fn declare_command(&self, site: Site) -> String {
        format!("understudy declare {} {}", self.rules.name, self.rules.sites.argument(site))
    }
}

/// Takes it as read that both sites take writes, until the next reading.
pub(crate) fn know_two_writers(pair: &mut Effects<'_>) {
    pair.site_readings_mut().with_two_writers = TWO_WRITERS_AFTER;
}
