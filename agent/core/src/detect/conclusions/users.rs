//! Whether users are served, and whether more than Nexus is down. Start reading at [`users_unserved`].

use std::time::Duration;

use super::data::data_missing;
use super::signs::{
    down_sign, failure_sign, health, health_sign, probe_sign, service_probes, sites_sign, stored_sign, stored_uploads,
};
use super::storage::{has_lost_storage, is_ceph_failure_refuted, was_link_down};
use crate::detect::facts::Facts;
use crate::detect::failure_history::FailureHistory;
use crate::model::{
    Alert, Conclusion, Domain, Fact, INTERMITTENT, MISROUTED, Now, ProbeFault, Problem, Run, Sign, Site, Statement,
    Step, Writes, millis,
};

/// Users are not served. The alert waits until that has lasted: see `problems/outage.rs`.
pub(crate) fn users_unserved<'p>(pair: &'p Facts<'_>) -> Conclusion<'p> {
    let mut supports: Vec<_> = probes_of_users(pair).filter_map(|history| failure_sign(pair, history)).collect();
    supports.extend(signs_of_unusable_nexus(pair));
    supports.extend(pair.misrouted_to().map(|_| sites_sign(pair, Fact::WrongRoute)));
    // The alert outlives a restart, and the readings do not.
    let alert = pair.durable.alert(Problem::Outage);
    supports.extend(alert.map(|alert| stored_sign(pair, Fact::OutageAlerted, alert.since_wall_ms)));
    Conclusion::new(Statement::Outage, supports, || {
        let serves_again = serves_again(pair);
        let probes =
            service_probes(pair, pair.serving_site()).filter(|(_, signal)| serves_again && signal.last.is_up());
        probes.map(|(probe, signal)| probe_sign(pair, Fact::ProbeSucceeds(&probe.name), signal)).collect()
    })
}

/// Nexus at the other site fails, and neither Kubernetes nor Ceph there has answered since. The verdict `SiteDown` also needs the
/// quorum and the hold-down (S4, S5).
pub(crate) fn site_down<'p>(pair: &'p Facts<'_>) -> Conclusion<'p> {
    let failing = || pair.failure_histories(Site::Remote, |domain| domain == Domain::Service);
    let failed_ms = failing().filter_map(|history| history.since).map(|since| since.boot_ms).min();
    let failed_ms = failed_ms.filter(|_| pair.serving_site() == Site::Remote && !pair.is_only_watched());
    let probes = || pair.watch.seen.voters(pair.rules, Site::Remote).filter(|_| failed_ms.is_some());
    let supports = probes().filter_map(|one| down_sign(pair, one)).collect();
    Conclusion::new(Statement::SiteDown, supports, || {
        let others = probes().filter(|(probe, _)| probe.domain != Domain::Service);
        let answering = others.filter(|(_, signal)| signal.is_up_now() && signal.last_started_ms > failed_ms);
        answering.map(|(probe, signal)| probe_sign(pair, Fact::ProbeSucceeds(&probe.name), signal)).collect()
    })
}

/// The last two readings of Nexus got the answer of a closed database. An upload needs the database too.
pub(super) fn database_fails<'p>(pair: &'p Facts<'_>) -> Conclusion<'p> {
    let has_failed = health(pair).is_some() && pair.watch.health.has_database_failed;
    let supports = Vec::from_iter(has_failed.then(|| health_sign(pair, Fact::DatabaseError)));
    Conclusion::new(Statement::DatabaseFails, supports, || stored_uploads(pair, pair.serving_site()).collect())
}

/// Whether the readings show an outage, whatever the probes say: the settings may have none that needs the data.
pub(crate) fn is_read_unusable(pair: &Facts<'_>) -> bool {
    !signs_of_unusable_nexus(pair).is_empty()
}

/// The probes whose failure means that users are not served. Those of Ceph count unless Nexus shows that Ceph works.
pub(crate) fn probes_of_users<'p>(pair: &'p Facts<'_>) -> impl Iterator<Item = &'p FailureHistory> + Clone {
    let site = pair.serving_site();
    let is_watched = pair.is_only_watched();
    let counts_ceph = !is_watched && site == Site::Remote && !is_ceph_failure_refuted(pair);
    pair.failure_histories(site, move |domain| {
        is_watched || domain == Domain::Service || domain == Domain::Storage && counts_ceph
    })
}

/// When the first of those probes has failed.
pub(crate) fn first_failure(pair: &Facts<'_>) -> Option<Now> {
    let first = |histories: &mut dyn Iterator<Item = &FailureHistory>| {
        histories.filter_map(|history| history.since).min_by_key(|since| since.boot_ms)
    };
    match was_link_down(pair) {
        true => first(&mut pair.failure_histories(pair.serving_site(), |domain| domain == Domain::Service)),
        false => first(&mut probes_of_users(pair)),
    }
}

pub(crate) fn faults(pair: &Facts<'_>) -> Vec<ProbeFault> {
    probes_of_users(pair).filter_map(|one| one.fault.clone()).collect()
}

pub(crate) fn is_intermittent(pair: &Facts<'_>) -> bool {
    probes_of_users(pair).any(|one| one.failing && one.is_intermittent())
}

/// Whether a failover has verified the service and switched the route since the open outage began.
pub(crate) fn has_moved_in_outage(pair: &Facts<'_>) -> bool {
    let Some((alert, run)) = pair.durable.alert(Problem::Outage).zip(pair.durable.run.as_ref()) else {
        return false;
    };
    let is_switched = pair.serving_site() == Site::Local && run.kind.takes_over() && run.is_done(Step::Verify);
    is_switched && run.started.wall_ms >= alert.since_wall_ms
}

/// Whether users are served again, although the alert waits for more readings before it ends.
pub(crate) fn serves_again(pair: &Facts<'_>) -> bool {
    let is_unsteady = |alert: &Alert| [INTERMITTENT, MISROUTED].contains(&alert.state.as_str());
    let has_moved = has_moved_in_outage(pair);
    let mut probes = probes_of_users(pair);
    (has_moved || !pair.durable.alert(Problem::Outage).is_some_and(is_unsteady))
        && pair.misrouted_to().is_none()
        && !is_read_unusable(pair)
        && probes.clone().all(|one| one.fault.is_none() || one.worked.0 > 0 && !one.is_intermittent())
        && (has_moved || probes.any(|one| one.worked.0 > 0))
}

/// Whether the failure of Nexus may be an ordinary restart: no reading that began after the hold-down has failed yet.
///
/// It needs a pair whose Nexus the daemon reads. A failure that the storage explains is no restart.
pub(crate) fn may_be_restarting(pair: &Facts<'_>) -> bool {
    let site = pair.serving_site();
    let histories = pair.failure_histories(site, |domain| domain == Domain::Service);
    let Some(failed_ms) = histories.filter_map(|history| history.since).map(|since| since.boot_ms).min() else {
        return false;
    };
    let held_ms = failed_ms.saturating_add(millis(pair.rules.hold_down));
    pair.watch.health.site.is_some()
        && pair.durable.alert(Problem::Outage).is_none()
        && !(site == Site::Remote && has_lost_storage(pair))
        && !service_probes(pair, site).any(|(_, signal)| signal.last.is_down() && signal.read_since(held_ms))
}

fn signs_of_unusable_nexus<'p>(pair: &'p Facts<'_>) -> Vec<Sign<'p>> {
    if health(pair).is_none() {
        return Vec::new();
    }
    let seen = &pair.watch.health;
    let mut signs = data_missing(pair).into_support();
    signs.extend(database_fails(pair).into_support());
    signs.extend(seen.stays_unwritable.then(|| health_sign(pair, Fact::UnwritableStore)));
    signs.extend((seen.stays_read_only && refuses_writes_here(pair)).then(|| health_sign(pair, Fact::ReadOnlyMode)));
    signs
}

/// Whether users reach a read-only Nexus at this site, and no run is about to change that. Often no probe writes here.
pub(crate) fn refuses_writes_here(pair: &Facts<'_>) -> bool {
    let is_late = |run: &Run| {
        let began = run.entry(Step::HandOver).and_then(|entry| entry.began);
        began.map_or(pair.durable.outstanding.is_clone_restricted(), |at| {
            Duration::from_millis(pair.now.wall_ms.abs_diff(at.wall_ms)) >= pair.policy.blind_page
        })
    };
    let is_about_to_change =
        |run: &Run| pair.durable.may_restrict_here() && run.stuck().next().is_none() && !is_late(run);
    pair.serving_site() == Site::Local
        && !pair.durable.open_run().is_some_and(is_about_to_change)
        && pair
            .sites()
            .is_some_and(|sites| sites.local.nexus == Writes::Refused && sites.route.site() != Some(Site::Remote))
}
