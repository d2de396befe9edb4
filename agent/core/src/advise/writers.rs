//! The advice while two sites may take writes (X7). It stops the only Nexus that works only if a run is about to replace it.

use super::advice::Advice;
use super::causes;
use super::commands::{self, declare};
use super::returns;
use super::route::{point_back, switch, wait_for_role};
use crate::model::{Act, Activity, Demotion, FenceState, SecondWriter, Site, Situation, Until, VolumeState};

pub(super) fn end(situation: &Situation<'_>, writer: &SecondWriter) -> Advice {
    match writer {
        SecondWriter::OldSite(fence) => old_site(situation, fence),
        SecondWriter::Standby => standby(situation),
        SecondWriter::Image => {
            let (remote, name) = (situation.name(Site::Remote), &situation.rules.name);
            let text = format!(
                "Keep it read-only or stopped, and make {remote} the standby: run `understudy reprotect {name}` there"
            );
            Advice::by_hand(Act::ReprotectOtherSite, text)
        }
    }
}

/// Why uploads to Nexus at `site` do not last.
fn why_unsound(situation: &Situation<'_>, site: Site) -> Option<String> {
    let (state, name) = (situation.at(site), situation.name(site));
    match (state.volume, state.demotion) {
        (VolumeState::Overwritten { .. }, _) => Some(format!("the image at {name} is partly overwritten")),
        (VolumeState::Mirrored, Demotion::Read) => Some(format!("the image at {name} is not primary")),
        (_, Demotion::Read | Demotion::Suspected | Demotion::No) => None,
    }
}

fn old_site(situation: &Situation<'_>, fence: &FenceState) -> Advice {
    let remote = situation.name(Site::Remote);
    let is_here = !situation.route.leads_to(Site::Remote) && situation.local.serves != Some(false);
    let (state, why) = match fence {
        _ if situation.intent.is_paused && is_here => {
            let text = format!("During the pause {remote} is not fenced. End the pause, or stop uploads there");
            return Advice::run(commands::resume(situation), text).named("paused");
        }
        FenceState::Applying => {
            return Advice::wait(Until::Fenced, format!("{remote} is being fenced again")).named("fencing");
        }
        FenceState::Unauthorised(why) => {
            let text = format!("{remote} is not fenced automatically: {why}. The next command allows that");
            return Advice::run(declare(situation, Site::Local), text).named("not authorised");
        }
        FenceState::Withheld(why) => ("not fenced", format!("{remote} is not fenced automatically: {why}")),
        FenceState::Failing(why) => ("fence fails", format!("Fencing {remote} has failed, and is retried: {why}")),
        FenceState::Unread => return without_fence(situation),
    };
    let advice = without_fence(situation);
    Advice { text: format!("{why}. {}", advice.text), state: format!("{state}{}", advice.state), ..advice }
}

/// What an operator does in place of the standing fence.
pub(super) fn without_fence(situation: &Situation<'_>) -> Advice {
    let (here, remote) = situation.names();
    let (back, go_on_there) = (point_back(situation, Site::Local), declare(situation, Site::Remote));
    let is_routed_there = situation.route.leads_to(Site::Remote);
    let Situation { intent, route, .. } = situation;
    let is_about_to_serve = intent.activity == Activity::Moving && !intent.is_stuck && !intent.is_cancelled;
    let has_stopped_uploads = situation.left.uploads.is_some();
    let has_only_nexus = situation.local.serves == Some(false) && !route.leads_to(Site::Local);
    let stays_there = match intent.active {
        None => has_only_nexus || route.site == Some(Site::Remote),
        Some(Site::Remote) => has_only_nexus,
        Some(Site::Local) => has_only_nexus && is_routed_there,
    };
    match (why_unsound(situation, Site::Remote), is_routed_there, situation.local.serves) {
        _ if is_about_to_serve => stop_old_site(situation),
        (Some(why), true, _) => {
            Advice::by_hand(switch(situation, Site::Local), format!("{back}: {why}")).named(", unsound")
        }
        (None, ..) if stays_there => {
            let text = format!(
                "Nexus works at {remote}. The next command makes it the active site. It lacks any uploads that only {here} has; those \
                 stay on its image"
            );
            Advice::run(go_on_there, text).named(", declare there")
        }
        (None, true, _) => {
            let text = format!("{back}. If users are meant to work at {remote}, run `{}`", go_on_there.command);
            Advice::choose(switch(situation, Site::Local), go_on_there, text).named(", routed there")
        }
        (None, false, Some(false)) if let Some(advice) = returns::finish(situation) => advice,
        // To stop that Nexus by hand would keep the return from copying its last uploads.
        (None, false, _) if intent.is_returning && intent.is_running() && !intent.is_paused && !intent.is_cancelled => {
            let text = format!("Wait: the open return copies the last uploads of {remote}, and then stops Nexus there");
            Advice::wait(Until::RunEnds, text).named(", moving")
        }
        (None, false, Some(false)) => causes::start_here(situation).named(", stopped here"),
        // The probes do not show yet whether that return has stopped Nexus here.
        (None, false, _) if has_stopped_uploads && intent.activity == Activity::Idle && situation.data.is_unread => {
            Advice::wait_for_sites().named(", unread")
        }
        (None, false, Some(true) | None) if situation.rules.plan.reads_sites && situation.route.site.is_none() => {
            let text = format!(
                "If users are meant to work at {remote}, run `{}`. Otherwise make Nexus there read-only, or stop it",
                go_on_there.command
            );
            Advice::choose(Act::StopNexus { site: Site::Remote }, go_on_there, text)
        }
        (Some(_), false, _) | (None, false, Some(true) | None) => stop_old_site(situation),
    }
}

fn stop_old_site(situation: &Situation<'_>) -> Advice {
    let remote = situation.name(Site::Remote);
    Advice::by_hand(Act::StopNexus { site: Site::Remote }, format!("Make Nexus at {remote} read-only, or stop it"))
}

/// No move has left a site behind, so the standing fence is not in charge.
fn standby(situation: &Situation<'_>) -> Advice {
    let site = situation.intent.serving.other();
    let (standby, go_on_there) = (situation.name(site), declare(situation, site));
    let is_routed_there = situation.route.leads_to(site);
    let unsound = why_unsound(situation, site.other()).filter(|_| why_unsound(situation, site).is_none());
    match (unsound, is_routed_there) {
        (Some(why), _) => {
            let text =
                format!("Do not stop Nexus at {standby}: {why}. The next command makes {standby} the active site");
            Advice::run(go_on_there, text).named("unsound")
        }
        (None, true) if let Some(wait) = wait_for_role(situation, site) => wait,
        (None, true) => {
            let back = point_back(situation, site.other());
            let text = format!("{back}. If users are meant to work at {standby}, run `{}`", go_on_there.command);
            Advice::choose(switch(situation, site.other()), go_on_there, text).named("routed there")
        }
        (None, false) => {
            let text = format!(
                "Make Nexus at {standby} read-only, or stop it. If users are meant to work there, run `{}`",
                go_on_there.command
            );
            Advice::choose(Act::StopNexus { site }, go_on_there, text)
        }
    }
}
