//! Acts on a reading of both sites: where it contradicts the journal, the sites are right (X9).
//!
//! A clone that has served ends the run that would remove it. A site becomes active when users are routed to it and it
//! can serve them. Nothing is written to a site. Start reading at [`read_sites`].

use std::time::Duration;

use super::approval::void_request;
use super::route::{SETTLED, change_role_by_route, follow_route, why_operator_outranks_route};
use crate::detect::{Effects, Facts, due};
use crate::model::{
    Actor, Alert, CloneUsage, DurablePair, Ending, ImageRole, PageKind, Phase, Problem, Record, Role, Routed, Run,
    Site, SitesReading, Step, VolumeState,
};
use crate::run::RunState;

/// In this time a watch can expire, be renewed, and end with its pod. Readings come every 20 s.
const CLIENTS_MISSED_AFTER: Duration = Duration::from_secs(60);

/// A reading of the sites takes no longer.
const READ_WITHIN_MS: i64 = 15_000;

/// Applies a reading that began at `started_ms`.
pub(crate) fn read_sites(pair: &mut Effects<'_>, memory: &mut RunState, started_ms: u64, sites: &SitesReading) {
    let sites = &without_outdated_mark(pair, started_ms, sites);
    let role_since_ms = pair.watch.role_since_ms;
    let readings = pair.site_readings_mut();
    let newest_ms = readings.newest.as_ref().map_or(0, |(at_ms, _)| *at_ms);
    if started_ms < newest_ms.max(readings.run_ended_ms).max(role_since_ms) {
        return;
    }
    let both_serve = [Site::Local, Site::Remote].map(|site| sites.takes_writes(site)) == [Some(true); 2];
    readings.with_two_writers = if both_serve { readings.with_two_writers.saturating_add(1) } else { 0 };
    readings.newest = Some((started_ms, sites.clone()));
    let clients_ms = readings.clients_ms;
    readings.clients_ms = sites.clients.as_ref().map(|_| started_ms).or(clients_ms);
    if !pair.leads() {
        return;
    }
    let adopts = should_adopt_clone(pair.durable, sites);
    if let Some(why) = why_run_is_outdated(pair, sites, adopts) {
        overrule_run(pair, memory, Actor::Daemon, why);
    }
    record_volumes(pair, sites);
    record_resumed_writes(pair, sites);
    let has_missed_readings = clients_ms.is_none_or(|at_ms| pair.now.since(at_ms) > CLIENTS_MISSED_AFTER);
    // A run that stops Nexus explains why its watch has gone.
    record_clients(pair, sites, has_missed_readings && !pair.is_run_moving_users());
    if adopts {
        adopt_clone(pair);
    } else {
        follow_users_to_site(pair, memory, sites);
    }
}

/// The mark of an overwrite that has ended says nothing about the image at the other site (L8). A reading may have begun before that
/// end, and the copy keeps the mark until it has caught up.
fn without_outdated_mark(pair: &Facts<'_>, started_ms: u64, sites: &SitesReading) -> SitesReading {
    let ended_ms = pair.durable.overwrite.and_then(|overwrite| overwrite.ended_wall_ms);
    let is_outdated = match sites.is_mark_of_copy {
        true => ended_ms.is_some() && pair.may_copy_be_mixed(),
        false => ended_ms.is_some_and(|ms| (started_ms..=pair.now.boot_ms).contains(&pair.now.boot_ms_at(ms))),
    };
    let mut sites = sites.clone();
    if is_outdated && matches!(sites.remote.volume, VolumeState::Overwritten { .. }) {
        (sites.remote.volume, sites.is_mark_of_copy) = (VolumeState::Unknown, false);
    }
    sites
}

/// Journals the volumes if they have changed.
fn record_volumes(pair: &mut Effects<'_>, sites: &SitesReading) {
    let mut volumes = pair.durable.volumes.updated(sites);
    if sites.remote.volume == VolumeState::Mirrored {
        // A newer alert may be about the Nexus on a volume that this reading has not seen yet.
        let is_older = |alert: &Alert| pair.now.wall_ms.saturating_sub(alert.since_wall_ms) > READ_WITHIN_MS;
        volumes.lacked_login = pair.durable.alert(Problem::RefusedLogin).is_some_and(is_older);
    } else if pair.durable.volumes.remote == VolumeState::Unknown {
        volumes.lacked_login |= matches!(volumes.remote, VolumeState::Other { .. });
    }
    if volumes.remote != pair.durable.volumes.remote {
        pair.site_readings_mut().volume_since_ms = pair.now.boot_ms;
    }
    if volumes != pair.durable.volumes {
        pair.journal(Record::VolumesRead { pair: pair.name(), volumes });
    }
}

/// Closes what is outstanding at the active site, if somebody has undone it by hand.
fn record_resumed_writes(pair: &mut Effects<'_>, sites: &SitesReading) {
    let site = pair.durable.role.active_site();
    let outstanding = pair.durable.outstanding.at(site);
    let is_settled =
        !matches!(pair.durable.role, Role::Moving { .. }) && !pair.durable.may_be_stopping_writes(pair.now);
    if !outstanding.hinders_writes() || !is_settled || sites.can_serve(site) != Some(true) {
        return;
    }
    // Nexus can also work on a demoted image (X11).
    let roles = &sites.at(site).roles;
    let is_primary = !roles.is_empty() && roles.values().all(|role| *role != ImageRole::NonPrimary);
    let serves_from_clone = sites.at(site).volume.as_clone().is_some();
    if outstanding.demoted.is_none() || is_primary || serves_from_clone {
        pair.journal(Record::WritesResumed { pair: pair.name(), site });
    }
}

/// Journals the clients of the images if they have changed, and reports the end of a gap.
fn record_clients(pair: &mut Effects<'_>, sites: &SitesReading, has_missed_readings: bool) {
    let known = &pair.durable.clients;
    let updated = sites.clients.as_ref().map(|reading| known.updated(reading, pair.now.wall_ms, has_missed_readings));
    let Some(clients) = updated.filter(|clients| clients != known) else { return };
    let has_gap_ended = clients.gap_wall_ms != known.gap_wall_ms;
    pair.journal(Record::ClientsRead { pair: pair.name(), clients });
    if has_gap_ended && pair.durable.role == Role::AtRemote {
        let (here, there) = (pair.site(Site::Local), pair.site(Site::Remote));
        let message = match pair.rules.plan.compare {
            Some(_) => format!(
                "A node at {there} may have lost Ceph, so the copy at {here} may lack writes. All of it is compared again"
            ),
            None => format!(
                "A node at {there} may have lost Ceph, so the copy at {here} may lack writes. Set `compare.enabled: true` to find them"
            ),
        };
        pair.page(PageKind::Warning, message);
    }
}

/// Whether users work on a clone at this site although the journal does not say so.
fn should_adopt_clone(durable: &DurablePair, sites: &SitesReading) -> bool {
    let is_expected = |run: &Run| run.is_past_no_return() || run.kind.continues_on_clone();
    sites.route == Routed::Here
        && sites.local.volume.served_clone().is_some()
        && sites.can_serve(Site::Local) == Some(true)
        && durable.role != Role::AtLocal
        && !durable.is_declared_against_route(Site::Remote)
        && !durable.open_run().is_some_and(is_expected)
}

/// Why the open run must not go on, and must not be undone either.
fn why_run_is_outdated(pair: &Facts<'_>, sites: &SitesReading, adopts: bool) -> Option<String> {
    let run = pair.durable.open_run()?;
    let clone = sites.local.volume.served_clone()?;
    let is_still_making_it = run.phase == Phase::Forward && !run.was_begun(Step::Discard);
    let takes_it_for_unused = clone.run == run.id
        && run.was_begun(Step::Clone)
        && !run.was_begun(Step::Release)
        && (clone.usage == CloneUsage::Served || !is_still_making_it);
    (adopts || takes_it_for_unused)
        .then(|| format!("the clone {} at {} may have served users", clone.image, pair.this_site()))
}

/// Ends the open run at once, and undoes nothing of it.
pub(super) fn overrule_run(pair: &mut Effects<'_>, memory: &mut RunState, by: Actor, reason: String) {
    let Some(run) = pair.durable.open_run() else { return };
    let id = run.id.clone();
    let was_announced = !run.is_preparing();
    let how = format!("abandoned by {by}: {reason}");
    void_request(pair, "its run has ended");
    pair.journal(Record::Overruled { pair: pair.name(), run: id.clone() });
    let ending = Ending::Abandoned { by, reason };
    pair.journal(Record::RunEnded { pair: pair.name(), run: id.clone(), ending });
    *memory = RunState::new(pair.durable, pair.now);
    if was_announced {
        pair.notify_end(how, false);
    }
}

fn adopt_clone(effects: &mut Effects<'_>) {
    change_role_by_route(effects, Role::AtLocal, true);
    let here = effects.this_site();
    let there = effects.site(Site::Remote);
    let pair = &effects.rules.name;
    let message = format!(
        "{here} counts as the active site now: its Nexus serves users on a clone, although the journal has no such move. The \
         clone is kept, and {there} is fenced whenever it takes writes. `understudy return {pair}` moves the service back"
    );
    effects.page(PageKind::Warning, message);
}

/// Makes the site that the route points to the active one, once it has been able to serve for a while.
fn follow_users_to_site(pair: &mut Effects<'_>, memory: &mut RunState, sites: &SitesReading) {
    let now = pair.now;
    let Some(routed_to) = sites.route.site() else { return };
    let active = pair.durable.role.active_site();
    // A move that was abandoned is complete once users are routed here.
    let is_incomplete = matches!(pair.durable.role, Role::Moving { .. }) && routed_to == Site::Remote;
    let is_settled = !pair.is_run_moving_users() && !is_incomplete;
    if routed_to == active && is_settled {
        pair.alarms_mut().routed_to = Some(active);
        if pair.durable.route_skipped && sites.is_route_unanimous {
            pair.journal(Record::RouteConfirmed { pair: pair.name() });
        }
    }
    if routed_to == active || !is_settled {
        pair.alarms_mut().elsewhere = None;
        return;
    }
    // A newly installed daemon has no other information, and follows the route at once.
    let obstacle = why_sites_keep_their_roles(pair, sites, routed_to);
    let is_new = !pair.durable.seen_alive && obstacle.is_none();
    let settled = if is_new { Duration::ZERO } else { SETTLED.min(pair.rules.hold_down) };
    due(&mut pair.alarms_mut().elsewhere, now, settled);
    if pair.watch.alarms.elsewhere.is_none_or(|(_, has_lasted)| !has_lasted) {
        return;
    }
    pair.alert_inputs_mut().route.clone_from(&obstacle);
    match obstacle {
        // That is an outage, which has its own alert.
        Some(_) if pair.misrouted_to().is_some() => pair.alert_inputs_mut().route = None,
        Some(_) => {}
        None => {
            // Nexus here serves users, so nothing of a drill or a preparation may be removed.
            overrule_run(pair, memory, Actor::Daemon, "the service was moved".into());
            record_volumes(pair, sites);
            pair.alarms_mut().elsewhere = None;
            follow_route(pair, if routed_to == Site::Local { Role::AtLocal } else { Role::AtRemote });
        }
    }
}

/// Why the site that the route points to does not become active.
fn why_sites_keep_their_roles(pair: &Facts<'_>, sites: &SitesReading, routed_to: Site) -> Option<String> {
    let there = pair.site(routed_to);
    let active = pair.site(routed_to.other());
    let declare = pair.declare_command(routed_to);
    if pair.durable.route_skipped {
        return Some(why_operator_outranks_route(pair));
    }
    if sites.can_serve(routed_to) != Some(true) {
        return Some(format!(
            "The route points to {there}, and nothing shows that Nexus there can serve. {active} stays the active site: point \
             the route back to it. If {there} is meant to be active, run `{declare}`"
        ));
    }
    // Both take writes, and only an operator knows whose data counts.
    let is_clone_in_use = pair.durable.runs_on_a_clone() && sites.can_serve(Site::Local) != Some(false);
    is_clone_in_use.then(|| {
        format!(
            "The route points to {there}, and Nexus at {active} runs on a clone with uploads that {there} lacks. Point the route \
             back to {active}, then `understudy return {}` moves the service with all of them. To go on at {there} without them, \
             run `{declare}`",
            pair.rules.name
        )
    })
}
