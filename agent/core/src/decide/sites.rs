//! Acts on a reading of both sites: where it contradicts the journal, the sites are right (X9).
//!
//! A clone that has served ends the run that would remove it. A site becomes active when users are routed to it and it
//! can serve them. Nothing is written to a site. Start reading at [`PairContext::read_sites`].

use std::time::Duration;

use super::route::SETTLED;
use crate::detect::{PairContext, due};
use crate::model::{
    Actor, Alert, CloneUsage, Ending, ImageRole, PageKind, Phase, Problem, Record, Role, Routed, Run, Site,
    SitesReading, Step, VolumeState,
};
use crate::run::RunState;

/// In this time a watch can expire, be renewed, and end with its pod. Readings come every 20 s.
const CLIENTS_MISSED_AFTER: Duration = Duration::from_secs(60);

/// A reading of the sites takes no longer.
const READ_WITHIN_MS: i64 = 15_000;

impl PairContext<'_> {
    /// Applies a reading that began at `started_ms`.
    pub(crate) fn read_sites(&mut self, memory: &mut RunState, started_ms: u64, sites: &SitesReading) {
        let readings = &mut self.watch.sites;
        let newest_ms = readings.newest.as_ref().map_or(0, |(at_ms, _)| *at_ms);
        if started_ms < newest_ms.max(readings.run_ended_ms).max(self.watch.role_since_ms) {
            return;
        }
        let both_serve = [Site::Local, Site::Remote].map(|site| sites.takes_writes(site)) == [Some(true); 2];
        readings.with_two_writers = if both_serve { readings.with_two_writers.saturating_add(1) } else { 0 };
        readings.newest = Some((started_ms, sites.clone()));
        let clients_ms = readings.clients_ms;
        readings.clients_ms = sites.clients.as_ref().map(|_| started_ms).or(clients_ms);
        if !self.leads() {
            return;
        }
        let adopts = self.should_adopt_clone(sites);
        if let Some(why) = self.why_run_is_outdated(sites, adopts) {
            self.overrule_run(memory, Actor::Daemon, why);
        }
        self.record_volumes(sites);
        self.record_resumed_writes(sites);
        let has_missed_readings = clients_ms.is_none_or(|at_ms| self.now.since(at_ms) > CLIENTS_MISSED_AFTER);
        // A run that stops Nexus explains why its watch has gone.
        self.record_clients(sites, has_missed_readings && !self.is_run_moving_users());
        if adopts {
            self.adopt_clone();
        } else {
            self.follow_users_to_site(memory, sites);
        }
    }

    /// Journals the volumes if they have changed.
    pub(super) fn record_volumes(&mut self, sites: &SitesReading) {
        let mut volumes = self.durable.volumes.updated(sites);
        if sites.remote.volume == VolumeState::Mirrored {
            // A newer alert may be about the Nexus on a volume that this reading has not seen yet.
            let is_older = |alert: &Alert| self.now.wall_ms.saturating_sub(alert.since_wall_ms) > READ_WITHIN_MS;
            volumes.lacked_login = self.durable.alert(Problem::RefusedLogin).is_some_and(is_older);
        } else if self.durable.volumes.remote == VolumeState::Unknown {
            volumes.lacked_login |= matches!(volumes.remote, VolumeState::Other { .. });
        }
        if volumes.remote != self.durable.volumes.remote {
            self.watch.sites.volume_since_ms = self.now.boot_ms;
        }
        if volumes != self.durable.volumes {
            self.journal(Record::VolumesRead { pair: self.name(), volumes });
        }
    }

    /// Closes what is outstanding at the active site, if somebody has undone it by hand.
    fn record_resumed_writes(&mut self, sites: &SitesReading) {
        let site = self.durable.role.active_site();
        let outstanding = self.durable.outstanding.at(site);
        let is_settled =
            !matches!(self.durable.role, Role::Moving { .. }) && !self.durable.may_be_stopping_writes(self.now);
        if !outstanding.hinders_writes() || !is_settled || sites.can_serve(site) != Some(true) {
            return;
        }
        // Nexus can also work on a demoted image (X11).
        let roles = &sites.at(site).roles;
        let is_primary = !roles.is_empty() && roles.values().all(|role| *role != ImageRole::NonPrimary);
        let serves_from_clone = sites.at(site).volume.as_clone().is_some();
        if outstanding.demoted.is_none() || is_primary || serves_from_clone {
            self.journal(Record::WritesResumed { pair: self.name(), site });
        }
    }

    /// Journals the clients of the images if they have changed, and reports the end of a gap.
    fn record_clients(&mut self, sites: &SitesReading, has_missed_readings: bool) {
        let known = &self.durable.clients;
        let updated =
            sites.clients.as_ref().map(|reading| known.updated(reading, self.now.wall_ms, has_missed_readings));
        let Some(clients) = updated.filter(|clients| clients != known) else { return };
        let has_gap_ended = clients.gap_wall_ms != known.gap_wall_ms;
        self.journal(Record::ClientsRead { pair: self.name(), clients });
        if has_gap_ended && self.durable.role == Role::AtRemote {
            let (here, there) = (self.site(Site::Local), self.site(Site::Remote));
            let message = match self.rules.plan.compare {
                Some(_) => format!(
                    "A node at {there} may have lost Ceph, so the copy at {here} may lack writes. All of it is compared again"
                ),
                None => format!(
                    "A node at {there} may have lost Ceph, so the copy at {here} may lack writes. Set `compare.enabled: true` to find them"
                ),
            };
            self.page(PageKind::Warning, message);
        }
    }

    /// Whether users work on a clone at this site although the journal does not say so.
    fn should_adopt_clone(&self, sites: &SitesReading) -> bool {
        let is_expected = |run: &Run| run.is_past_no_return() || run.kind.continues_on_clone();
        sites.route == Routed::Here
            && sites.local.volume.served_clone().is_some()
            && sites.can_serve(Site::Local) == Some(true)
            && self.durable.role != Role::AtLocal
            && !self.durable.is_declared_against_route(Site::Remote)
            && !self.durable.open_run().is_some_and(is_expected)
    }

    /// Why the open run must not go on, and must not be undone either.
    fn why_run_is_outdated(&self, sites: &SitesReading, adopts: bool) -> Option<String> {
        let run = self.durable.open_run()?;
        let clone = sites.local.volume.served_clone()?;
        let is_still_making_it = run.phase == Phase::Forward && !run.was_begun(Step::Discard);
        let takes_it_for_unused = clone.run == run.id
            && run.was_begun(Step::Clone)
            && !run.was_begun(Step::Release)
            && (clone.usage == CloneUsage::Served || !is_still_making_it);
        (adopts || takes_it_for_unused)
            .then(|| format!("the clone {} at {} may have served users", clone.image, self.this_site()))
    }

    /// Ends the open run at once, and undoes nothing of it.
    pub(super) fn overrule_run(&mut self, memory: &mut RunState, by: Actor, reason: String) {
        let Some(run) = self.durable.open_run() else { return };
        let id = run.id.clone();
        let was_announced = !run.is_preparing();
        let how = format!("abandoned by {by}: {reason}");
        self.void_request("its run has ended");
        self.journal(Record::Overruled { pair: self.name(), run: id.clone() });
        let ending = Ending::Abandoned { by, reason };
        self.journal(Record::RunEnded { pair: self.name(), run: id.clone(), ending });
        *memory = RunState::new(self.durable, self.now);
        if was_announced {
            self.notify_end(how, false);
        }
    }

    fn adopt_clone(&mut self) {
        self.change_role_by_route(Role::AtLocal, true);
        let here = self.this_site();
        let there = self.site(Site::Remote);
        let pair = &self.rules.name;
        let message = format!(
            "{here} counts as the active site now: its Nexus serves users on a clone, although the journal has no such move. The \
             clone is kept, and {there} is fenced whenever it takes writes. `understudy return {pair}` moves the service back"
        );
        self.page(PageKind::Warning, message);
    }

    /// Makes the site that the route points to the active one, once it has been able to serve for a while.
    fn follow_users_to_site(&mut self, memory: &mut RunState, sites: &SitesReading) {
        let Some(routed_to) = sites.route.site() else { return };
        let active = self.durable.role.active_site();
        // A move that was abandoned is complete once users are routed here.
        let is_incomplete = matches!(self.durable.role, Role::Moving { .. }) && routed_to == Site::Remote;
        let is_settled = !self.is_run_moving_users() && !is_incomplete;
        if routed_to == active && is_settled {
            self.watch.alarms.routed_to = Some(active);
            if self.durable.route_skipped && sites.is_route_unanimous {
                self.journal(Record::RouteConfirmed { pair: self.name() });
            }
        }
        if routed_to == active || !is_settled {
            self.watch.alarms.elsewhere = None;
            return;
        }
        // A newly installed daemon has no other information, and follows the route at once.
        let obstacle = self.why_sites_keep_their_roles(sites, routed_to);
        let is_new = !self.durable.seen_alive && obstacle.is_none();
        let settled = if is_new { Duration::ZERO } else { SETTLED.min(self.rules.hold_down) };
        due(&mut self.watch.alarms.elsewhere, self.now, settled);
        if self.watch.alarms.elsewhere.is_none_or(|(_, has_lasted)| !has_lasted) {
            return;
        }
        self.watch.inputs.route.clone_from(&obstacle);
        match obstacle {
            // That is an outage, which has its own alert.
            Some(_) if self.misrouted_to().is_some() => self.watch.inputs.route = None,
            Some(_) => {}
            None => {
                // Nexus here serves users, so nothing of a drill or a preparation may be removed.
                self.overrule_run(memory, Actor::Daemon, "the service was moved".into());
                self.record_volumes(sites);
                self.watch.alarms.elsewhere = None;
                self.follow_route(if routed_to == Site::Local { Role::AtLocal } else { Role::AtRemote });
            }
        }
    }

    /// Why the site that the route points to does not become active.
    fn why_sites_keep_their_roles(&self, sites: &SitesReading, routed_to: Site) -> Option<String> {
        let there = self.site(routed_to);
        let active = self.site(routed_to.other());
        let declare = self.declare_command(routed_to);
        if self.durable.route_skipped {
            return Some(self.why_operator_outranks_route());
        }
        if sites.can_serve(routed_to) != Some(true) {
            return Some(format!(
                "The route points to {there}, and nothing shows that Nexus there can serve. {active} stays the active site: point \
                 the route back to it. If {there} is meant to be active, run `{declare}`"
            ));
        }
        // Both take writes, and only an operator knows whose data counts.
        let is_clone_in_use = self.durable.runs_on_a_clone() && sites.can_serve(Site::Local) != Some(false);
        is_clone_in_use.then(|| {
            format!(
                "The route points to {there}, and Nexus at {active} runs on a clone with uploads that {there} lacks. Point the route \
                 back to {active}, then `understudy return {}` moves the service with all of them. To go on at {there} without them, \
                 run `{declare}`",
                self.rules.name
            )
        })
    }
}
