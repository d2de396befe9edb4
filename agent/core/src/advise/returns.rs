//! The advice beside a return that has stopped uploads here, and has not moved the service. To start that Nexus by hand could make a
//! second writer (S6).

use super::advice::Advice;
use super::risks::stay;
use super::steps::with_remedy;
use super::{causes, commands};
use crate::model::{Act, Activity, Cause, Site, Situation, StuckCause, StuckStep, Until, Users, VolumeState};

/// A return that has stopped uploads must go on, or be undone.
pub(super) fn while_stuck(situation: &Situation<'_>) -> Option<Advice> {
    let at = situation.left.uploads.as_ref()?.stuck.as_ref()?;
    let (advice, step) = (past_step(situation, at), at.step);
    Some(Advice {
        text: format!("The run is stuck at {step}. {}", advice.text),
        state: format!("{step}{}", advice.state),
        ..advice
    })
}

/// Like [`with_remedy`], with the way out of a return to a site that does not answer.
pub(super) fn past_step(situation: &Situation<'_>, at: &StuckStep) -> Advice {
    // No retry helps while the Nexus that the run works with has a fault of its own.
    let is_active_here = situation.intent.active == Some(Site::Local) && matches!(situation.users, Users::NotServed);
    let is_not_our_doing = !situation.left.may_restrict_here && situation.intent.serving == Site::Local;
    let remedy = if is_not_our_doing { causes::remedy(situation) } else { causes::fault_here(situation) };
    if let Some(remedy) = remedy.filter(|remedy| is_active_here && remedy.next.act().is_some()) {
        return remedy.named(", fault");
    }
    let (advice, site) = (with_remedy(situation, at), situation.name(Site::Remote));
    let waits_for_site = situation.left.uploads.is_some() && situation.intent.is_returning && !situation.remote.is_up;
    if !waits_for_site {
        return advice;
    }
    let is_promoted_there = *situation.local.volume == VolumeState::Mirrored;
    match at.cause {
        // To abandon the run would not give the image back.
        StuckCause::Route { .. } if is_promoted_there => {
            let text =
                format!("{site} does not answer, so check first that users can reach its Nexus. {}", advice.text);
            Advice { text, ..advice }.named(", down")
        }
        StuckCause::Route { .. } | StuckCause::Failed { may_cancel: true, .. } => {
            let (offer, retry) = (commands::abandon(&at.run, "stuck"), commands::retry(&at.run, at.step, &[]));
            let text = format!(
                "Do not route users to {site} while it does not answer. `{}` ends the return, so that users can upload at {} again. If \
                 {site} is back first, `{}` goes on",
                offer.command,
                situation.name(Site::Local),
                retry.command
            );
            Advice::run(offer, text).also_naming(retry).named(", down")
        }
        _ => advice,
    }
}

/// For a Nexus here that a return has left without uploads. None if no command would start it.
pub(super) fn finish(situation: &Situation<'_>) -> Option<Advice> {
    let (intent, (here, there)) = (&situation.intent, situation.names());
    let volume = situation.local.volume;
    let is_clone_gone = *volume != VolumeState::Unknown && volume.served_clone().is_none();
    Some(match &situation.data.why_no_return {
        _ if situation.left.uploads.is_none() => return None,
        _ if intent.is_stuck => while_stuck(situation)?.named(", stuck"),
        _ if intent.is_running() && intent.is_paused => {
            Advice::run(commands::resume(situation), "The run waits until the pause ends").named(", paused")
        }
        _ if intent.is_running() => Advice::wait(Until::RunEnds, "A run is moving the service").named(", moving"),
        _ if is_clone_gone => return None,
        Some(why) => stay(situation, why).named(", stay"),
        None => {
            let text = format!(
                "A return has stopped uploads at {here}. The next command finishes it. If that keeps failing, stop Nexus at {there}, \
                 and let the one at {here} take uploads again"
            );
            Advice::run(commands::go_back(situation), text).named(", returning")
        }
    })
}

/// Corrects the usual `advice` for a stopped or read-only Nexus, while the other site is not seen to take uploads.
pub(super) fn before_start(situation: &Situation<'_>, advice: Advice) -> Advice {
    let Situation { intent, health, remote, .. } = situation;
    let is_restricted = matches!(health.cause, Some(Cause::NoPod | Cause::ReadOnlyMode));
    let Some(uploads) = situation.left.uploads.as_ref().filter(|_| is_restricted) else { return advice };
    // A return or a `stay` undoes only what the daemon has done. Somebody else may have stopped a Nexus that it made read-only.
    let is_ours = uploads.is_nexus_stopped || health.cause == Some(Cause::ReadOnlyMode);
    let has_command = is_ours && intent.activity == Activity::Idle;
    if remote.is_up {
        return finish(situation).filter(|_| has_command).map_or(advice, |finish| finish.named("returning"));
    }
    let (here, there) = situation.names();
    let advice = match has_command {
        true => {
            let offer = commands::stay(situation);
            let text = format!(
                "If {there} is not back soon, `{}` lets Nexus at {here} take uploads again, and keeps it there",
                offer.command
            );
            Advice::choose(Act::RepairService { site: Site::Remote }, offer, text).named("returning, down")
        }
        false => advice,
    };
    let text = format!(
        "An unfinished return may have caused this, and Nexus at {there} may take uploads: keep users away from it. {}",
        advice.text
    );
    Advice { text, ..advice }
}
