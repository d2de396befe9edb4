//! The advice after a move to this site that no run continues (X9).
//!
//! An operator may have abandoned it, or the journal may lack it. The rows are the same: what the sites hold decides, and
//! whether the old site has taken uploads since. Only a journal that has the move knows that.

use super::advice::Advice;
use super::commands::{self, declare};
use super::route::{point_back, switch, wait_for_role};
use crate::model::{Act, Cause, Demotion, Left, Offer, Site, Situation, VolumeState, Writes};

/// The site that the move was to leave.
#[derive(Clone, Copy)]
enum OldSite {
    Serves,
    /// It is up, and its Nexus takes no writes.
    Stopped,
    Down,
    /// Its image is partly overwritten, or deleted.
    Ruined,
    /// Its image is not primary, and this site has data of its own.
    Demoted,
    Unknown,
}

impl OldSite {
    fn of(situation: &Situation<'_>) -> Self {
        let remote = &situation.remote;
        match remote.serves {
            _ if matches!(remote.volume, VolumeState::Overwritten { .. }) || situation.data.is_deleted => Self::Ruined,
            _ if situation.data.left != Left::Nothing && is_demoted(situation) => Self::Demoted,
            Some(true) => Self::Serves,
            _ if situation.failover.is_site_down => Self::Down,
            Some(false) => Self::Stopped,
            None => Self::Unknown,
        }
    }
}

/// A suspicion counts only while Ceph at the other site is up, and Nexus there does not work.
fn is_demoted(situation: &Situation<'_>) -> bool {
    match situation.remote.demotion {
        Demotion::Read => true,
        Demotion::Suspected => situation.remote.is_up && situation.remote.serves == Some(false),
        Demotion::No => false,
    }
}

/// Whether the other site has an image of its own. That is how the daemon at the old site sees a takeover on a clone.
fn has_taken_over(situation: &Situation<'_>) -> bool {
    let Situation { intent, remote, health, .. } = situation;
    intent.active == Some(Site::Remote)
        && matches!(remote.volume, VolumeState::Other { image: Some(_) })
        && health.cause != Some(Cause::OtherNexus)
}

/// Whether an operator must settle which site is active.
pub(super) fn is_unsettled(situation: &Situation<'_>) -> bool {
    let works_here = situation.route.site == Some(Site::Local) && situation.local.serves == Some(true);
    match (situation.intent.active, situation.data.left) {
        (None, _) | (Some(Site::Remote), Left::UnusedClone | Left::ServedClone) => true,
        // Otherwise the image is an old one, from before the service moved away (X6).
        (Some(Site::Remote), Left::PromotedImage) => works_here || is_demoted(situation),
        (Some(Site::Remote), Left::Nothing) | (Some(Site::Local), _) => false,
    }
}

pub(super) fn settle(situation: &Situation<'_>) -> Advice {
    use Left::{Nothing, PromotedImage, ServedClone, UnusedClone};
    use OldSite::{Demoted, Down, Ruined, Serves, Stopped, Unknown};
    use Site::{Local, Remote};
    let (data, route) = (&situation.data, situation.route.site);
    let serves_here = situation.local.serves == Some(true);
    let (here, there) = (|| go_on_at(situation, Local), || go_on_at(situation, Remote));
    match (data.left, OldSite::of(situation), route, serves_here) {
        _ if data.is_unread => Advice::wait_for_sites().named("unread"),
        (UnusedClone, ..) => there(),
        (_, _, Some(Local), true) => wait_for_role(situation, Local).unwrap_or_else(here),
        (PromotedImage, Demoted, _, true) => here(),
        (_, Serves, Some(Remote), _) | (_, Serves, None, false) => there(),
        // Recovery points go on beside a clone, so a new takeover gets the uploads of the old site, and names its loss.
        (ServedClone, Ruined, Some(Remote), _) if data.is_deleted && data.has_remote_uploads == Some(true) => there(),
        (ServedClone, Ruined, Some(Remote), _) if data.has_newer_point && data.has_remote_uploads.is_none() => {
            ask(situation)
        }
        (ServedClone, Ruined, ..) | (ServedClone, _, Some(Local), false) => here(),
        (ServedClone, Down, Some(Remote), false) => there(),
        (ServedClone, Stopped | Down | Demoted, Some(Remote), _) => match data.has_remote_uploads {
            Some(false) if serves_here => here(),
            Some(_) => there(),
            None => ask(situation),
        },
        (ServedClone, Stopped | Down | Demoted, None, true) => here(),
        (PromotedImage, Demoted, Some(Remote) | None, _) if has_taken_over(situation) => match situation.remote.nexus {
            Writes::Accepted | Writes::Refused => follow_other_daemon(situation),
            _ if matches!(situation.local.volume, VolumeState::Overwritten { .. }) => follow_other_daemon(situation),
            // It may be a clone with the newest uploads, or an empty volume.
            _ => ask(situation),
        },
        (PromotedImage | Nothing, Demoted, _, _) if situation.remote.nexus == Writes::Accepted => {
            stop_old_site(situation)
        }
        // Nothing is left to promote. The held points are offered once the move is over.
        (Nothing, Ruined, _, false) if data.is_deleted => there(),
        // Without a reading nothing would show that the route is still to be switched.
        (PromotedImage | Nothing, Stopped | Down | Ruined, _, true) if situation.rules.plan.reads_sites => here(),
        (PromotedImage | Nothing, Stopped | Down | Ruined | Demoted, ..) => fail_over(situation),
        (PromotedImage | Nothing, Serves, Some(Local), false) => {
            let text = format!("{}: Nexus at {} does not work", point_back(situation, Remote), situation.name(Local));
            Advice::by_hand(switch(situation, Remote), text).named("unrouted")
        }
        (_, Serves, None, true) | (_, Unknown, ..) | (ServedClone, Stopped | Down | Demoted, None, false) => {
            ask(situation)
        }
    }
}

/// Either site may have the newest uploads.
fn ask(situation: &Situation<'_>) -> Advice {
    let (here, there) = (declare(situation, Site::Local), declare(situation, Site::Remote));
    let (local, remote) = (&here.command, &there.command);
    let text = format!(
        "Find out at which site users have worked last, then run `{local}` or `{remote}`. The daemon cannot tell that. Uploads that only \
         the other site has stay on its image"
    );
    Advice::by_hand(Act::FindActiveSite, text)
        .also_naming(here)
        .also_naming(there)
        .see(commands::status(situation))
        .named("unsettled")
}

fn go_on_at(situation: &Situation<'_>, site: Site) -> Advice {
    let text = format!(
        "The next command makes {} the active site. It lacks any uploads that only the other site has; those stay on its image",
        situation.name(site)
    );
    let (text, state) = match (site, situation.data.left) {
        (Site::Remote, Left::UnusedClone) => {
            (format!("The next command sets the unused clone at {} aside", situation.name(Site::Local)), "unused clone")
        }
        (Site::Remote, _) => (text, "declare there"),
        (Site::Local, _) if situation.remote.serves == Some(true) => (text, "declare here"),
        (Site::Local, _) => (format!("Do not start Nexus at {}. {text}", situation.name(Site::Remote)), "declare here"),
    };
    Advice::run(declare(situation, site), text).named(state)
}

fn follow_other_daemon(situation: &Situation<'_>) -> Advice {
    let there = situation.name(Site::Remote);
    let text =
        format!("Nexus at {there} uses another image, such as a clone. Follow `understudy status` of the daemon there");
    Advice::by_hand(Act::CheckOtherDaemon, text).named("elsewhere")
}

fn stop_old_site(situation: &Situation<'_>) -> Advice {
    let (here, there) = situation.names();
    let text = format!(
        "Stop Nexus at {there}: its image is primary only at {here}, so the mirror overwrites its data. Then look here again"
    );
    Advice::by_hand(Act::StopNexus { site: Site::Remote }, text).named("demoted")
}

fn fail_over(situation: &Situation<'_>) -> Advice {
    let here = situation.name(Site::Local);
    match situation.intent.active {
        None => {
            let text = format!("The next command finishes the move to {here}, which is incomplete");
            Advice::run(finish(situation), text).named("incomplete")
        }
        Some(_) => unless_peer_moves(situation, &format!("The image is primary only at {here}")).named("promoted here"),
    }
}

fn finish(situation: &Situation<'_>) -> Offer {
    commands::force(situation, "finish-the-move", situation.failover.consent)
}

/// The sites look the same while the daemon at the other site moves the service here.
pub(super) fn unless_peer_moves(situation: &Situation<'_>, finding: &str) -> Advice {
    let ((here, there), offer) = (situation.names(), finish(situation));
    let text = format!(
        "Check whether the daemon at {there} is moving the service, and wait for it if so. Otherwise `{}` starts Nexus at {here}. {finding}",
        offer.command
    );
    Advice::choose(Act::CheckOtherDaemon, offer, text).see(commands::status(situation))
}
