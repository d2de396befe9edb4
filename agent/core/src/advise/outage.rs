//! The remedy for an outage in which the data is where it should be (L6).

use super::advice::Advice;
use super::causes;
use super::commands::{self, force_in_outage, resume, status, with_loss};
use super::returns;
use super::route::{point_back, switch, wait_for_role};
use super::steps::halted_move;
use super::writers::without_fence;
use crate::model::{
    Act, Activity, Cause, Demotion, Denial, Gate, GateState, Left, Mode, PodFault, Proof, Reason, Site, Situation,
    Until, VolumeState, Writes, millis,
};

pub(super) fn remedy(situation: &Situation<'_>) -> Advice {
    let intent = &situation.intent;
    let advice = match (intent.serving, &intent.activity, intent.is_paused) {
        (Site::Local, _, true) if is_stopped_by_run(situation) => {
            after_pause(situation, "The run waits until the pause ends")
        }
        (Site::Local, _, false) if is_stopped_by_run(situation) => {
            Advice::wait(Until::RunEnds, "A run is moving the service").named("moving")
        }
        (Site::Local, ..) => return at_this_site(situation),
        (Site::Remote, Activity::Running, false) if is_stopped_by_run(situation) => {
            Advice::wait(Until::RunEnds, "A run is moving the service").named("moving")
        }
        (Site::Remote, Activity::Moving, false) if let Some(advice) = halted_move(situation) => advice.named("moving"),
        (Site::Remote, Activity::Moving, false) => {
            Advice::wait(Until::RunEnds, "A run is moving the service").named("moving")
        }
        (Site::Remote, Activity::Restoring, false) => {
            let text = "A restore takes Nexus back to a recovery point";
            Advice::wait(Until::RunEnds, text).see(status(situation)).named("restoring")
        }
        // Waiting cures only what a start causes.
        (Site::Remote, Activity::Restarting, false) | (Site::Remote, Activity::Restored, _)
            if !has_no_other_fault(situation) =>
        {
            at_other_site(situation)
        }
        (Site::Remote, Activity::Restarting, false) => {
            let text = "Wait: the daemon had stopped Nexus, and starts it again";
            Advice::wait(Until::NexusStarts, text).named("restarting")
        }
        (Site::Remote, Activity::Restored, _) => {
            Advice::wait(Until::NexusStarts, "Wait: a restore has just started Nexus").named("restoring")
        }
        (Site::Remote, Activity::Moving, true) => after_pause(situation, "The run waits until the pause ends"),
        (Site::Remote, Activity::Restoring, true) => after_pause(situation, "The restore waits until the pause ends"),
        (Site::Remote, Activity::Restarting, true) => {
            after_pause(situation, "The daemon has stopped Nexus, and does not start it while the pair is paused")
        }
        (Site::Remote, Activity::Idle | Activity::Running | Activity::Trying(_), _) => at_other_site(situation),
    };
    let Some(point) = situation.failover.failed_point.filter(|_| advice.next.command().is_none()) else {
        return advice;
    };
    let offer = commands::use_point(situation, point);
    let text = format!("{}. Fix the cause, then `{}` tries the clone again", advice.text, offer.command);
    Advice::run(offer, text).named("clone failed")
}

/// Whether a move is under way, and Nexus shows nothing that a move does not cause.
fn is_stopped_by_run(situation: &Situation<'_>) -> bool {
    is_move_under_way(situation) && has_no_other_fault(situation)
}

fn has_no_other_fault(Situation { health, .. }: &Situation<'_>) -> bool {
    matches!(health.cause, None | Some(Cause::ReadOnlyMode | Cause::NoPod | Cause::Pod(PodFault::Restarting)))
}

/// Whether a run that needs no operator takes the service over, or works while a return has stopped uploads.
fn is_move_under_way(Situation { intent, left, .. }: &Situation<'_>) -> bool {
    intent.is_running() && (intent.activity == Activity::Moving || left.uploads.is_some())
}

fn after_pause(situation: &Situation<'_>, text: &str) -> Advice {
    Advice::run(resume(situation), text).named("paused")
}

/// This daemon has no site to fail over to.
fn at_this_site(situation: &Situation<'_>) -> Advice {
    let Situation { local, remote, intent, .. } = situation;
    let works_only_there = (local.serves, remote.serves) == (Some(false), Some(true));
    let has_left =
        *local.volume == VolumeState::Mirrored && local.demotion == Demotion::Read && !is_move_under_way(situation);
    let is_left_by_return = situation.left.uploads.is_some() && has_no_other_fault(situation);
    let advice = match local.volume.as_clone() {
        _ if let Some(wait) = wait_for_role(situation, Site::Remote) => return wait,
        _ if has_left && works_only_there => {
            let there = situation.name(Site::Remote);
            let text = format!("Switch the route to {there} by hand: Nexus works there, and the image is demoted here");
            return Advice::by_hand(switch(situation, Site::Remote), text).named("unrouted");
        }
        _ if has_left && situation.health.cause == Some(Cause::NoPod) => {
            let (here, there) = situation.names();
            let text = format!(
                "Do not start Nexus at {here}: its image is demoted. If Nexus can work at {there}, route users to it. Promote the image \
                 at {here} only if {there} is lost, or has no primary image and no move under way"
            );
            let text = format!("{text}. {}", commands::how_to_promote(situation, Site::Local));
            Advice::by_hand(Act::RepairService { site: Site::Remote }, text).named("demoted")
        }
        _ if (is_left_by_return || situation.health.cause == Some(Cause::NoPod)) && situation.data.is_unread => {
            return Advice::wait_for_sites().named("unread");
        }
        // The alert about two writers has the same remedy.
        _ if is_left_by_return && works_only_there && remote.nexus == Writes::Accepted => {
            let advice = without_fence(situation);
            return Advice { state: format!("two writers{}", advice.state), ..advice };
        }
        Some(clone) if clone.is_isolated && intent.activity == Activity::Idle => {
            let text = "Publish Nexus as in docs/on-call.md, \"Fail over without the daemon\": a NetworkPolicy of an unfinished run \
                        isolates it";
            Advice::by_hand(Act::PublishClone, text).named("isolated")
        }
        _ if let Some(advice) = causes::remedy(situation) => return returns::before_start(situation, advice),
        _ if matches!(situation.failover.evidence, Proof::LoginRefused) => correct_password(),
        Some(_) | None => {
            let text = "Repair Nexus at this site: there is no site to fail over to";
            Advice::by_hand(Act::RepairService { site: Site::Local }, text).named("here")
        }
    };
    advice.see(status(situation))
}

fn at_other_site(situation: &Situation<'_>) -> Advice {
    let Situation { intent, failover, local, route, .. } = situation;
    let (here, there) = situation.names();
    let is_beside_clone = route.site == Some(Site::Remote) && local.nexus == Writes::Accepted;
    // A prepared Nexus is isolated, so users cannot reach it.
    let is_prepared =
        situation.data.left == Left::Nothing && local.volume.as_clone().is_some_and(|clone| !clone.may_have_served());
    let lacks_nexus = *local.volume == VolumeState::Absent || is_prepared;
    let repair = Act::RepairService { site: Site::Remote };
    match (&failover.evidence, &failover.standby_fault, failover.denial) {
        (Proof::Watched(reason), ..) => Advice::by_hand(repair, hint(*reason)).see(status(situation)).named("down"),
        _ if situation.left.can_restart && intent.is_declared && !failover.is_site_down && is_beside_clone => {
            let text = format!("Stop Nexus at {here}. The daemon then ends its fence of {there}");
            Advice::by_hand(Act::StopNexus { site: Site::Local }, text).see(status(situation)).named("fenced")
        }
        (_, Some(why), _) => {
            Advice::by_hand(repair, format!("Repair the service at {there}. A failover would not help: {why}"))
                .see(status(situation))
                .named("no standby")
        }
        (Proof::SelfCheckFails, None, _) => {
            let text = "Repair what the self-check fails for. No failover can start until it succeeds again";
            Advice::by_hand(Act::FixSelfCheck, text).see(status(situation)).named("self-check")
        }
        (Proof::ServiceDown, None, _) if route.site == Some(Site::Local) && lacks_nexus => {
            let text = format!("{}: {here} has no Nexus. Then look here again", point_back(situation, Site::Remote));
            Advice::by_hand(switch(situation, Site::Remote), text)
                .see(commands::read(situation, "why"))
                .named("unrouted")
        }
        // `data.rs` has the remedy for a site that can be read.
        _ if is_stopped_on_marked_image(situation) => {
            let text = format!(
                "The image at {there} may be partly overwritten, and the daemon cannot read it. Run `rbd image-meta list` for that image \
                 at {there}. If the value of `understudy.state` begins with `overwriting`, do not start Nexus: repair the connection from \
                 {here} to Ceph and the API server at {there}, and look here again. Otherwise start Nexus"
            );
            causes::or_fail_over(situation, Act::CheckNetwork, text).named("overwritten and unread")
        }
        (Proof::StorageLost { is_ceph_up }, None, _) => {
            let cause = match is_ceph_up {
                true => format!("The node of Nexus at {there} has lost Ceph"),
                false => format!("Ceph at {there} is down"),
            };
            let text = format!(
                "Fail over to {here} with the next command, unless the storage is repaired soon. {cause}, so Nexus cannot work there. The \
                 command stops that Nexus, and does not wait until its volume is released"
            );
            let force = commands::force_unfenced(situation, "storage-is-lost");
            Advice::run(force, with_loss(situation, text)).named("storage lost")
        }
        _ if let Some(advice) = causes::remedy(situation) => advice,
        (Proof::ServiceDown, None, _) if situation.failover.needs_unfenced => {
            let force = force_in_outage(situation);
            let text = format!(
                "Check Ceph at {there}, and repair Nexus there. The daemon cannot see the storage of Nexus, so that may be the cause. If \
                 Ceph is down, run `{}`",
                force.command
            );
            Advice::choose(repair, force, with_loss(situation, text)).named("storage unseen")
        }
        (Proof::ServiceDown, None, _) if situation.rules.plan.purpose.is_failover() => {
            let force = force_in_outage(situation);
            let text = format!(
                "Repair Nexus at {there}. The site itself is up, so no failover is requested. The cause is unknown, and a failover cures \
                 nothing that lies in the data or the settings of Nexus. To fail over anyway, run `{}`",
                force.command
            );
            Advice::choose(repair, force, with_loss(situation, text))
                .see(commands::read(situation, "why"))
                .named("site up")
        }
        (Proof::ServiceDown | Proof::StorageDown, None, _) => {
            let force = force_in_outage(situation);
            let text = format!(
                "Repair the service at {there}. The site itself is up, so no failover is requested. To fail over anyway, run `{}`",
                force.command
            );
            Advice::choose(repair, force, with_loss(situation, text))
                .see(commands::read(situation, "why"))
                .named("site up")
        }
        (Proof::SiteDown { .. } | Proof::LoginRefused | Proof::Unproven(_), None, Some(denial)) => {
            denied(situation, denial)
        }
        (Proof::SiteDown { .. } | Proof::Unproven(_), None, None) if intent.is_paused && failover.is_site_down => {
            after_pause(situation, "No failover starts until the pause ends")
        }
        (Proof::SiteDown { closed: Some(gate), .. }, None, None) => closed(situation, gate),
        (Proof::SiteDown { closed: None, is_requested }, None, None) => request(situation, *is_requested),
        (Proof::LoginRefused, None, None) => correct_password().see(status(situation)),
        (Proof::Unproven(why), None, None) => {
            let force = force_in_outage(situation);
            let text = format!(
                "Check the network between the sites. No failover is requested, because {why}. Only if you know that the site is lost, \
                 run `{}`",
                force.command
            );
            Advice::choose(Act::CheckNetwork, force, with_loss(situation, text))
                .see(commands::read(situation, "why"))
                .named("unproven")
        }
    }
}

/// Whether Nexus at the other site may be down because a restore or a return has stopped it, and has not finished its image.
fn is_stopped_on_marked_image(Situation { remote, health, failover, .. }: &Situation<'_>) -> bool {
    let may_be_stopped = match (health.cause, &failover.evidence) {
        (Some(cause), _) => cause == Cause::NoPod,
        (None, Proof::StorageLost { .. }) => health.reading.is_some_and(|reading| reading.lacks_pod),
        (None, evidence) => matches!(evidence, Proof::ServiceDown),
    };
    matches!(remote.volume, VolumeState::Overwritten { .. }) && !remote.is_up && may_be_stopped
}

fn correct_password() -> Advice {
    let text = "Correct the daemon's password, then run `understudy reload`. If its user was removed, run `understudy init --renew` \
                instead. Nexus answers and refuses only that login, so users may be served. If it refuses everybody, its database has \
                closed: restart it";
    Advice::by_hand(Act::CorrectPassword, text).named("login")
}

fn denied(situation: &Situation<'_>, denial: Denial) -> Advice {
    let pair = &situation.rules.name;
    let text = match (denial, situation.rules.mode) {
        (Denial::Deferred(left), _) => {
            let text = "The failover was put off. Wait: the daemon asks again if the outage lasts";
            return Advice::wait(Until::AskedAgain { in_ms: millis(left) }, text).named("deferred");
        }
        (Denial::Denied, Mode::Auto) => format!(
            "The failover was denied. Wait for the site, or run `understudy unblock {pair}`: a failover may then start at once, \
             without approval"
        ),
        (Denial::Denied, Mode::Confirm | Mode::Observe) => {
            format!("The failover was denied. Wait for the site, or lift the denial with `understudy unblock {pair}`")
        }
    };
    Advice::run(commands::unblock(situation), text).named("denied")
}

fn closed(situation: &Situation<'_>, GateState { gate, value, .. }: &GateState) -> Advice {
    let text = format!("No failover can start: {gate}: {value}");
    let advice = match (*gate == Gate::Role, &situation.intent.activity) {
        _ if *gate == Gate::Pause => Advice::run(resume(situation), text),
        (true, Activity::Trying(run)) => Advice::run(commands::abandon(run, "outage"), text),
        (true, Activity::Running) => Advice::wait(Until::RunEnds, text),
        (true | false, _) => Advice::by_hand(Act::OpenGate { gate: *gate }, text),
    };
    advice.see(commands::read(situation, "why")).named(format!("gate {gate}"))
}

fn request(situation: &Situation<'_>, is_requested: bool) -> Advice {
    let text = match situation.rules.mode {
        _ if is_requested => "A failover needs your approval: answer the open request",
        Mode::Auto => "Wait: once the outage is confirmed, the daemon fails over or asks for approval",
        Mode::Confirm | Mode::Observe => {
            "A failover needs your approval. Wait for the request, which comes once the outage is confirmed"
        }
    };
    // One state before, during and between requests, so that a late reading sends no message about the outage.
    Advice::wait(Until::OutageConfirmed, text).named("requested")
}

/// What the failure of a probe suggests for a service that is only watched.
fn hint(reason: Option<Reason>) -> &'static str {
    match reason {
        Some(Reason::Unauthorized | Reason::Forbidden) => {
            "If it needs a login, set `user` and `password` next to its `url`"
        }
        Some(Reason::DatabaseFails) => "Check whether its disk is full or hangs. Then restart Nexus",
        Some(_) | None => "",
    }
}
