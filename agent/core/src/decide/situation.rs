//! Reads the [`Situation`] of a pair, and tries the command that `advise` offers for it (L5). Start reading at [`checked_advice`].

use super::allowed::allowed;
use super::idle::may_write;
use super::no_copy::{held_point, why_no_return};
use super::outage::was_started_by_restore;
use super::prospect::failover_state;
use super::stopped::{can_restart, is_restart_due, restore_to_finish, restore_to_healthy, was_restarted};
use crate::advise::{self, Advice};
use crate::detect::Facts;
use crate::detect::conclusions::cause::outage_cause;
use crate::detect::conclusions::data::{has_kept_its_data, is_new_volume_unread, volume_deleted};
use crate::detect::conclusions::signs::health;
use crate::model::{
    Activity, CancelledRun, DataState, Demotion, Domain, Ending, HealthState, ImageRole, Intent, Left, LeftByDaemon,
    Phase, Reading, Refusal, Restriction, Role, RouteState, Run, Site, SiteState, SitesReading, Situation, Step,
    StopPurpose, StoppedUploads, Users, VolumeState, Writes, note,
};
use crate::run::stuck::{holds_point_after_clone, stuck_step};

/// The advice for `situation`. The daemon accepts each command in it, or the advice says why not.
pub(crate) fn checked_advice(pair: &Facts<'_>, situation: &Situation<'_>) -> Advice {
    let mut advice = advise::next(situation);
    for offer in std::mem::take(&mut advice.alternatives) {
        if let Err(Refusal { why }) = allowed(pair, &offer.order) {
            advice = advise::refused_alternative(advice, &offer, &why);
        }
    }
    match advice.next.offer().map(|offer| allowed(pair, &offer.order)) {
        Some(Err(Refusal { why })) => advise::refused(situation, advice, &why),
        Some(Ok(())) | None => advice,
    }
}

/// The situation, without a second writer and without a question. An alert adds what it is about, and `status` adds both.
pub(crate) fn read_situation<'s>(pair: &'s Facts<'_>, users: Users<'s>) -> Situation<'s> {
    let sites = pair.sites_since_last_run();
    Situation {
        rules: pair.rules,
        users,
        second_writer: None,
        question: None,
        intent: read_intent(pair),
        left: LeftByDaemon {
            can_restart: can_restart(pair),
            may_restrict_here: pair.durable.may_restrict_here(),
            uploads: stopped_uploads(pair),
        },
        local: site_state(pair, Site::Local, sites),
        remote: site_state(pair, Site::Remote, sites),
        route: route_state(pair),
        data: data_state(pair, sites),
        failover: failover_state(pair),
        health: HealthState {
            reading: health(pair),
            cause: outage_cause(pair),
            is_on_own_volume: sites.is_some_and(|sites| {
                matches!(sites.at(pair.serving_site()).volume, VolumeState::Mirrored | VolumeState::Clone(_))
            }),
            restore: restore_to_healthy(pair),
        },
    }
}

fn read_intent(pair: &Facts<'_>) -> Intent {
    let durable = &*pair.durable;
    Intent {
        active: (!pair.is_move_abandoned()).then(|| durable.role.active_site()),
        serving: pair.serving_site(),
        is_declared: durable.declared,
        is_paused: durable.pause.is_some(),
        activity: current_activity(pair),
        is_stuck: durable.open_run().and_then(Run::step_for_operator).is_some(),
        is_cancelled: durable.open_run().is_some_and(|run| matches!(run.phase, Phase::RollingBack { .. })),
        is_returning: durable.open_run().is_some_and(|run| run.kind.is_return()),
    }
}

/// How a return has stopped the uploads to this site, while it is still the active one.
fn stopped_uploads(pair: &Facts<'_>) -> Option<StoppedUploads> {
    let (durable, run) = (&*pair.durable, pair.durable.open_run());
    let local = &durable.outstanding.local;
    let is_swapping =
        |stop: &Restriction| stop.purpose == StopPurpose::SwapRoles && run.is_some_and(|run| run.id == stop.by);
    let is_stopped = durable.outstanding.is_clone_restricted() || local.stopped.as_ref().is_some_and(is_swapping);
    if durable.role != Role::AtLocal || !is_stopped {
        return None;
    }
    let stuck = run.and_then(|run| Some(stuck_step(pair, run, run.step_for_operator()?)));
    Some(StoppedUploads {
        is_nexus_stopped: local.stopped.is_some(),
        stuck: stuck.filter(|_| pair.serving_site() == Site::Local),
    })
}

fn current_activity(pair: &Facts<'_>) -> Activity {
    let is_held_back = pair.durable.pause.is_some() && pair.durable.needs_restart() && pair.watch.hold.is_none();
    let is_idle = pair.run_in_the_way().is_none() && pair.durable.stray_clone().is_none() && may_write(pair);
    match pair.run_in_the_way() {
        Some(run) if run.is_moving() => Activity::Moving,
        Some(run) if run.kind.is_restore() => Activity::Restoring,
        _ if is_restart_due(pair) && is_idle || was_restarted(pair) || is_held_back => Activity::Restarting,
        Some(run) if run.kind.is_isolated() && run.phase == Phase::Forward && !run.was_begun(Step::Discard) => {
            Activity::Trying(run.id.clone())
        }
        Some(_) => Activity::Running,
        None if was_started_by_restore(pair, pair.policy.blind_page) => Activity::Restored,
        None => Activity::Idle,
    }
}

fn site_state<'s>(pair: &'s Facts<'_>, site: Site, sites: Option<&SitesReading>) -> SiteState<'s> {
    let service = || pair.watch.seen.voters(pair.rules, site).filter(|(probe, _)| probe.domain == Domain::Service);
    let by_probes = || {
        let is_down = service().any(|(_, signal)| signal.state.is_down());
        (is_down || service().any(|(_, signal)| signal.state.is_up())).then_some(!is_down)
    };
    let volumes = &pair.durable.volumes;
    SiteState {
        volume: if site == Site::Local { &volumes.local } else { &volumes.remote },
        nexus: sites.map_or(Writes::Unknown, |sites| sites.at(site).nexus),
        serves: sites.and_then(|sites| sites.can_serve(site)).or_else(by_probes),
        demotion: demotion(pair, site),
        is_up: site == Site::Local || pair.old_site_probes().all(Reading::is_up),
    }
}

/// Whether an image at `site` is mirrored and not primary.
pub(crate) fn demotion(pair: &Facts<'_>, site: Site) -> Demotion {
    let is_demoted = pair.roles(site).map(|mut roles| roles.any(|(_, role)| role == ImageRole::NonPrimary));
    let mut mirrored = pair.watch.seen.mirror.iter().flat_map(|(_, facts)| &facts.images);
    match (is_demoted, site) {
        (Some(true), _) => Demotion::Read,
        (None, Site::Local) if mirrored.any(|image| !image.primary && !image.gone) => Demotion::Read,
        (None, Site::Remote) if pair.may_be_demoted() && !pair.awaits_reading() => Demotion::Suspected,
        (Some(false) | None, _) => Demotion::No,
    }
}

fn route_state<'p>(pair: &'p Facts<'_>) -> RouteState<'p> {
    let targets = pair.route_targets();
    let points_to = |site| targets.iter().any(|target| target.site == Some(site));
    let by_targets = [Site::Local, Site::Remote].into_iter().find(|site| points_to(*site) && !points_to(site.other()));
    let is_settled = !pair.is_run_moving_users() && !matches!(pair.durable.role, Role::Moving { .. });
    let is_clone_in_use =
        pair.durable.runs_on_a_clone() && pair.sites().is_none_or(|sites| sites.can_serve(Site::Local) != Some(false));
    RouteState {
        site: pair.sites().map_or(by_targets, |sites| sites.route.site()),
        targets,
        misrouted_to: pair.misrouted_to(),
        is_followed: is_settled && !pair.durable.route_skipped && !is_clone_in_use,
    }
}

fn data_state<'p>(pair: &'p Facts<'_>, sites: Option<&SitesReading>) -> DataState<'p> {
    let durable = &*pair.durable;
    let promoted = pair.promoted_image();
    let is_abandoned = pair.is_move_abandoned();
    let clone = durable.stray_clone().or(durable.volumes.local.as_clone().filter(|_| is_abandoned));
    // Where the claim cannot be read, the plan of the move shows what it has made.
    let may_be_clone = durable.volumes.local == VolumeState::Unknown
        && durable.run.as_ref().is_some_and(|run| run.entry(Step::Release).is_some());
    let left = match clone {
        Some(clone) if clone.may_have_served() => Left::ServedClone,
        Some(_) => Left::UnusedClone,
        None if is_abandoned && may_be_clone => Left::ServedClone,
        None if promoted.is_some() && pair.run_in_the_way().is_none() => Left::PromotedImage,
        None => Left::Nothing,
    };
    let has_users = pair
        .watch
        .sites
        .newest
        .as_ref()
        .is_some_and(|(_, last)| last.route.site() == Some(Site::Local) && last.local.nexus != Writes::NoAnswer);
    DataState {
        beside_stayed_clone: pair.stayed_clone_in_outage().map(|_| if has_users { Site::Local } else { Site::Remote }),
        is_unread: sites.is_none() && pair.awaits_reading(),
        left,
        promoted,
        has_remote_uploads: is_abandoned.then(|| durable.old_site.may_have_uploads(pair.now.wall_ms)),
        has_newer_point: pair.is_copy_gone()
            && sites.is_some_and(|sites| sites.can_serve(Site::Remote) != Some(true))
            && holds_point_after_clone(pair),
        is_copy_gone: pair.is_copy_gone(),
        is_deleted: volume_deleted(pair).holds(),
        is_new_volume_unread: is_new_volume_unread(pair),
        has_moved_to_other_volume: has_kept_its_data(pair),
        held_point: held_point(pair),
        restore: restore_to_finish(pair),
        is_only_copy_marked: pair.overwrite_mark() == Some(Site::Local),
        is_node_silent: durable.clients.is_silent(),
        split: pair
            .watch
            .seen
            .mirror
            .iter()
            .flat_map(|(_, facts)| &facts.images)
            .find(|one| one.split_brain)
            .map(|one| &one.image),
        why_no_return: why_no_return(pair),
        older_nexus: durable.run.as_ref().and_then(Run::older_nexus),
        awaits_point: pair.awaits_point_after_restore(),
        cancelled: cancelled_run(pair),
    }
}

fn cancelled_run(pair: &Facts<'_>) -> Option<CancelledRun> {
    let is_cancelled = |run: &&Run| matches!(run.phase, Phase::Ended { ending: Ending::Stopped { .. }, .. });
    let run = pair.durable.run.as_ref().filter(is_cancelled)?;
    let failure = run.failure().filter(|(step, _)| run.is_cancelled_by(*step));
    Some(CancelledRun {
        id: run.id.clone(),
        kind: run.kind,
        point: run.named_point(),
        set_aside: run.noted(Step::Survey, &note::SET_ASIDE),
        failure: failure.map(|(step, message)| (step, message.to_owned())),
        fault: run.step_fault().map(|(_, fault)| fault),
        lasting_changes: run.lasting_changes(&pair.rules.sites),
    })
}
