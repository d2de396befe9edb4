//! The rules about the standby's copy, its recovery points, and the pools that hold them.

use super::presence::{Description, Presence, has_lasted, is_in_outage, stands_by};
use crate::advise::{IF_DEMOTED, repair_link};
use crate::decide::situation::demotion;
use crate::detect::Facts;
use crate::detect::conclusions::storage::{ceph_down, storage_link_down};
use crate::model::{Comparison, Concern, Demotion, Domain, LossBound, Mode, Problem, Site, millis};

/// How a failover would miss `rpo_max`. `status` shows it at once.
///
/// - `loss`: none if it was not recorded.
pub(crate) fn missed_rpo(pair: &Facts<'_>, loss: Option<LossBound>) -> Option<Concern> {
    let plan = &pair.rules.plan;
    let target_ms = millis(pair.rules.rpo_max);
    match loss.filter(|_| plan.purpose.is_failover()) {
        Some(LossBound::AtMost(loss_ms)) => {
            let age_ms = pair.watch.points.age_reached_ms().filter(|age_ms| *age_ms > target_ms);
            let by_pace = age_ms.map(|age_ms| Concern::PaceOverTarget { age_ms, target_ms });
            (loss_ms > target_ms).then_some(Concern::LossOverTarget { loss_ms, target_ms }).or(by_pace)
        }
        Some(LossBound::Infinite) => Some(Concern::LossUnknown),
        None => {
            let is_never_known = plan.purpose.is_failover() && !plan.mirrored && !plan.aged;
            (is_never_known || pair.durable.alert(Problem::OldCopy).is_some()).then_some(Concern::LossUnknown)
        }
    }
}

pub(super) fn missing(pair: &Facts<'_>) -> Presence {
    let Some(copy) = pair.missing_copy().filter(|_| stands_by(pair)) else {
        return Presence::absent_if(pair.watch.seen.mirror.is_some() || !stands_by(pair) || !pair.rules.plan.mirrored);
    };
    // After a return by promotion, the first copy is a moment away.
    if !copy.gone && pair.now.since(pair.watch.role_since_ms) < pair.policy.blind_page {
        return Presence::Undecided;
    }
    let (here, there, image) = (pair.site(Site::Local), pair.site(Site::Remote), &copy.image);
    let cause = match copy.gone {
        true => format!("{here} has no copy of {image}: {there} has deleted that image, or does not mirror it"),
        false => format!("{here} has no complete copy of {image}: it is being copied anew"),
    };
    let advice = match pair.has_point_to_clone() && !copy.held_only.is_empty() {
        true => "A failover would use a recovery point that is held there",
        false => "No failover is possible",
    };
    Description { state: copy.gone.to_string(), ..Description::new(Site::Local, cause, "status").advising(advice) }
        .into()
}

/// Like an outage, it is reported once the probes have failed for the hold-down.
pub(super) fn link_down(pair: &Facts<'_>) -> Presence {
    let mut probes = pair.failure_histories(Site::Remote, |domain| domain == Domain::Storage);
    if !stands_by(pair) || probes.clone().all(|probe| probe.healthy) {
        return Presence::Absent;
    }
    if !probes.any(|probe| probe.failing) || !storage_link_down(pair).holds() {
        // An outage of Ceph or of the site has its own alert.
        return Presence::absent_if(pair.watch.hold.is_some() || ceph_down(pair).holds() && is_in_outage(pair));
    }
    let (here, there) = (pair.site(Site::Local), pair.site(Site::Remote));
    let cause = format!("{here} cannot reach Ceph at {there}, which still works for Nexus");
    Description::new(Site::Remote, cause, "why").advising(repair_link((here, there))).into()
}

pub(super) fn too_old(pair: &Facts<'_>) -> Presence {
    if !stands_by(pair) || !pair.rules.plan.mirrored && !pair.rules.plan.aged {
        return Presence::Absent;
    }
    // A copy that differs or is missing has an alert of its own.
    if pair.watch.hold.is_some() || pair.missing_copy().is_some() || pair.differing_images().next().is_some() {
        return Presence::Undecided;
    }
    let bound = pair.bound();
    if !matches!(missed_rpo(pair, Some(bound)), Some(Concern::LossOverTarget { .. } | Concern::LossUnknown)) {
        return Presence::Absent;
    }
    let limit = LossBound::AtMost(millis(pair.rules.rpo_max));
    let (cause, advice) = match pair.why_unknown() {
        Some(why) => (format!("The possible loss of a failover is unknown: {why}"), ""),
        None => (
            format!("A failover would lose more than the limit of {limit}: up to {bound}"),
            match demotion(pair, Site::Remote) {
                _ if storage_link_down(pair).holds() => "Repair the network between the two Ceph clusters",
                Demotion::Read => "Promote the image at the active site: it is not primary, so nothing is copied",
                Demotion::Suspected => IF_DEMOTED,
                Demotion::No => {
                    "Check that the active site takes snapshots and that they are copied to the standby site"
                }
            },
        ),
    };
    let found = Description::new(Site::Local, cause, "why").advising(advice);
    if is_in_outage(pair) { Presence::Explained(found) } else { found.into() }
}

pub(super) fn failing_points(pair: &Facts<'_>) -> Presence {
    let points = &pair.watch.points;
    if !stands_by(pair) || !pair.rules.plan.takes_points() || pair.rules.mode == Mode::Observe {
        return Presence::Absent;
    }
    let Some((since, problem)) = points.failing_since.zip(points.problem.as_ref()) else {
        return Presence::absent_if(points.requested_ms.is_some() && !points.under_way);
    };
    if !has_lasted(pair, since) || is_in_outage(pair) {
        return Presence::Undecided;
    }
    let cause = format!("Recovery points of {} are not taken as configured: {problem}", pair.site(Site::Remote));
    let found = Description::new(Site::Remote, cause, "preflight").advising("A failover would lose more than usual");
    Description { since_wall_ms: Some(since.wall_ms), ..found }.into()
}

pub(super) fn differs(pair: &Facts<'_>) -> Presence {
    let Some(image) = pair.differing_images().next().filter(|_| pair.relies_on_copy()) else { return Presence::Absent };
    let (here, there) = (pair.site(Site::Local), pair.site(Site::Remote));
    let amount = pair.durable.comparisons.get(image).map(Comparison::differing_amount).unwrap_or_default();
    let cause = format!("The copy of {image} at {here} lacks data of {there}, in {amount}");
    // The alert stays open in an outage, and a repair needs the active site.
    let advice = format!(
        "Until the copy is repaired, a failover uses older data or may get damaged data. While {there} is up, `understudy repair {}` does that",
        pair.rules.name
    );
    Description::new(Site::Local, cause, "status").advising(advice).into()
}

pub(super) fn failing_comparison(pair: &Facts<'_>) -> Presence {
    let is_compared = !pair.is_only_watched() && pair.relies_on_copy() && pair.rules.mode != Mode::Observe;
    let Some(policy) = pair.rules.plan.compare.filter(|_| is_compared) else { return Presence::Absent };
    let state = &pair.watch.comparing;
    let mut known = pair.rules.images.iter().filter_map(|image| pair.durable.comparisons.get(image));
    let why = match &state.failing {
        _ if pair.watch.hold.is_some() => return Presence::Undecided,
        _ if state.began_ms.is_some_and(|began_ms| pair.now.since(began_ms) > policy.within) => {
            "a round of the comparison does not end. Check that Ceph answers at both sites, and restart the daemon"
        }
        _ if !state.has_ended => return Presence::Undecided,
        Some((since, _)) if !has_lasted(pair, *since) => return Presence::Undecided,
        Some((_, why)) => why,
        None if known.any(|one| one.is_overdue(policy, pair.now.wall_ms)) => {
            "it does not get through the image in time. Raise compare.max_mib_per_second or compare.within"
        }
        None => return Presence::Absent,
    };
    let cause = format!("The copy at {} is not compared as configured: {why}", pair.site(Site::Local));
    Description::new(Site::Local, cause, "status").advising("Damage to the copy would go unnoticed").into()
}

/// A pool is short of room, for older points or for Nexus itself.
pub(super) fn pool_space(pair: &Facts<'_>) -> Presence {
    if pair.rules.mode == Mode::Observe {
        return Presence::Absent;
    }
    let active = pair.durable.role.active_site();
    match (space_for_points(pair), pair.watch.history.pools.iter().find(|pool| pool.site == active)) {
        (Presence::Absent | Presence::Undecided, Some(pool)) if pool.is_short() => {
            let site = pair.site(active);
            let cause = format!("The pool that Nexus uses at {site} has less than {} % free", pool.keep_free_percent);
            let advice = "A full pool stops Nexus and its other users. Add space, or remove images and snapshots \
                          that are no longer needed";
            Description { state: site.into(), ..Description::new(active, cause, "status").advising(advice) }.into()
        }
        (of_points, _) => of_points,
    }
}

fn space_for_points(pair: &Facts<'_>) -> Presence {
    if !stands_by(pair) || !pair.rules.plan.takes_points() {
        return Presence::Absent;
    }
    let Some(reading) = &pair.watch.history.reading else { return Presence::Undecided };
    if let Some(pool) = reading.pools.iter().find(|pool| pool.is_short()) {
        let site = pair.site(pool.site);
        let cause = format!(
            "The pool at {site} has less than {} % free, so older recovery points are removed, the oldest first",
            pool.keep_free_percent
        );
        let advice = "Pinned points stay. Add space to the pool, or unpin what is no longer needed";
        return Description { state: site.into(), ..Description::new(pool.site, cause, "points").advising(advice) }
            .into();
    }
    match (&reading.problem, pair.watch.history.unread_since) {
        (Some(why), Some(since)) if has_lasted(pair, since) && pair.is_storage_up() => {
            let cause = format!("Older recovery points may fill a pool unnoticed: {why}");
            Description::new(Site::Remote, cause, "points")
                .advising("`ceph df` must work beside `rbd` at both sites")
                .into()
        }
        (problem, _) => Presence::absent_if(problem.is_none()),
    }
}
