//! The advice when the data of the active site is not where it should be: overwritten, deleted, no longer mirrored, or demoted (L6).

use std::time::Duration;

use super::advice::Advice;
use super::commands::{self, reprotect};
use super::moves::{is_unsettled, unless_peer_moves};
use super::route::wait_for_role;
use crate::model::{
    Act, Activity, Cause, Concern, Demotion, HeldPoint, LossConsent, PodFault, Proof, Site, Situation, Until, Users,
    VolumeState, in_words,
};

/// For a copy that is too old, and whose newest snapshot is a demotion, if the active site cannot be read.
pub(crate) const IF_DEMOTED: &str = "Promote the image at the active site if `rbd info` there shows that it is not primary: nothing is copied from such an image";

/// For an image of which only the copy has shown the mark of an overwrite.
pub(crate) const CHECK_MARK: &str = "Run `rbd image-meta list` for that image at the active site. Stop Nexus only if the value of \
    `understudy.state` begins with `overwriting`: see docs/on-call.md, \"An image that is partly overwritten\"";

/// What the sites hold, compared with what the active site should.
pub(super) enum Data {
    InPlace,
    /// This site has the data of a move that no run continues.
    Moved,
    Overwritten,
    /// Nexus works, and its image is not mirrored.
    NotMirrored,
    Deleted,
    /// No image is primary.
    Demoted,
}

impl Data {
    pub(super) fn of(situation: &Situation<'_>) -> Self {
        let Situation { intent, remote, data, failover, .. } = situation;
        let is_idle = matches!(intent.activity, Activity::Idle | Activity::Restarting | Activity::Restored)
            || matches!((&intent.activity, situation.users), (Activity::Trying(_), Users::NotServed));
        // A run deals with the data itself, and a lost site is failed over whatever it holds.
        let stands_by = intent.active == Some(Site::Remote) && is_idle && !failover.is_site_down;
        let is_reachable = intent.active == Some(Site::Remote) && !failover.is_site_down && remote.is_up;
        let is_untouched =
            is_reachable && matches!(intent.activity, Activity::Idle | Activity::Running | Activity::Trying(_));
        match remote.volume {
            _ if data.restore.is_some() && intent.active == Some(Site::Remote) => Self::Overwritten,
            _ if is_unsettled(situation) => Self::Moved,
            _ if stands_by && (data.is_deleted || data.is_new_volume_unread) => Self::Deleted,
            _ if stands_by && data.is_copy_gone && failover.is_active_up => Self::NotMirrored,
            VolumeState::Overwritten { .. } if is_untouched => Self::Overwritten,
            VolumeState::Mirrored | VolumeState::Unknown if is_untouched && is_demoted(situation) => Self::Demoted,
            VolumeState::Overwritten { .. }
            | VolumeState::Mirrored
            | VolumeState::Unknown
            | VolumeState::Absent
            | VolumeState::Clone(_)
            | VolumeState::Other { .. } => Self::InPlace,
        }
    }
}

/// A suspicion counts only if Nexus is down, or nothing has been copied for too long.
fn is_demoted(situation: &Situation<'_>) -> bool {
    let is_late = |concern: &&Concern| matches!(concern, Concern::LossOverTarget { .. });
    match (situation.remote.demotion, situation.users) {
        (Demotion::Read, _) => true,
        (Demotion::Suspected, Users::NotServed) => matches!(situation.failover.evidence, Proof::ServiceDown),
        (Demotion::Suspected, Users::Served(concerns)) => concerns.iter().any(is_late),
        (Demotion::No, _) => false,
    }
}

pub(super) fn overwritten(situation: &Situation<'_>) -> Advice {
    match (situation.data.restore.clone(), situation.users) {
        _ if situation.data.is_only_copy_marked => {
            let text = format!("The image may be partly overwritten. {CHECK_MARK}");
            Advice::by_hand(Act::CheckData, text).see(commands::status(situation)).named("overwritten and unread")
        }
        (Some(restore), Users::Served(_)) => Advice::run(
            restore,
            "The next command restores the whole image to the point that it names. It undoes what Nexus has taken since",
        ),
        (Some(restore), Users::NotServed) => {
            let command = &restore.command;
            let text = format!(
                "Run `{command}` to finish the image. A restore has stopped Nexus, and has partly overwritten its image"
            );
            Advice::run(restore, text).named("restore unfinished")
        }
        (None, _) if let Some(held) = situation.data.held_point.as_ref() => {
            let ((here, there), point, (loss, consent)) = (situation.names(), held.point, loss_of(held));
            let text = format!(
                "The image at {there} is partly overwritten, and the recovery point that would restore it was removed there. The next \
                 command starts Nexus at {here} on {point}, which is held there. The possible loss is {loss}"
            );
            Advice::run(commands::force(situation, "the-image-is-overwritten", consent), text).named("overwritten")
        }
        (None, _) => {
            let advice = "Nexus must not run on it: see docs/on-call.md, \"An image that is partly overwritten\"";
            let text = format!("Its image is partly overwritten. {advice}");
            Advice::by_hand(Act::RollBackImage, text).see(commands::status(situation)).named("overwritten")
        }
    }
}

pub(super) fn not_mirrored(situation: &Situation<'_>) -> Advice {
    let (pair, (here, there)) = (&situation.rules.name, situation.names());
    let advice = match (situation.remote.volume.is_unprotected(), situation.local.volume.as_clone()) {
        (true, _) => {
            let text = format!(
                "Check that Nexus at {there} has all data, and then run `understudy reprotect {pair}`: it runs on another volume, which is \
                 not mirrored. If it was installed anew, look here again for a failover to a held point"
            );
            Advice::choose(Act::CheckData, reprotect(situation, None), text)
        }
        (false, Some(clone)) => {
            let image = &clone.image;
            let text = format!(
                "Nexus at {there} works. The next command mirrors its image to {here}, and sets the clone {image} aside"
            );
            Advice::run(reprotect(situation, Some(image)), text)
        }
        (false, None) => {
            let text = format!("Nexus at {there} works. The next command mirrors its image to {here}");
            Advice::run(reprotect(situation, None), text)
        }
    };
    wait_for_role(situation, Site::Local).unwrap_or(advice)
}

pub(super) fn deleted(situation: &Situation<'_>) -> Advice {
    let (here, there) = situation.names();
    if let Some(wait) = wait_for_role(situation, Site::Local) {
        return wait;
    }
    let is_unread = situation.data.is_new_volume_unread;
    if is_unread && situation.health.cause == Some(Cause::Pod(&PodFault::Restarting)) {
        let text =
            format!("Wait: Nexus at {there} starts on another volume. The daemon then checks whether it has its data");
        return Advice::wait(Until::NexusStarts, text).named("restarting");
    }
    let answers = situation.health.reading.is_some_and(|reading| reading.identity.is_some());
    let start = || match answers {
        true => check_new_volume(there),
        false => format!(
            "Start or repair Nexus at {there}. Its PVC is bound to a new volume, and the data may have been moved there: the daemon \
             checks that once Nexus answers"
        ),
    };
    let Some(held) = &situation.data.held_point else {
        if is_unread {
            return Advice::by_hand(Act::CheckData, start()).see(commands::status(situation)).named("new volume");
        }
        let text = format!(
            "Look for the image at {there}, also in the trash, or restore a backup. {here} has no recovery point on which Nexus can start"
        );
        return Advice::by_hand(Act::RecoverVolume, text).named("deleted without a point");
    };
    let (point, (loss, consent)) = (held.point, loss_of(held));
    let force = commands::force(situation, "the-volume-is-deleted", consent);
    if is_unread {
        let text = format!(
            "{}. Only if that volume is empty, run `{}`. It starts Nexus at {here} on {point}, and the possible loss is {loss}",
            start(),
            force.command
        );
        return Advice::choose(Act::CheckData, force, text).see(commands::status(situation)).named("new volume");
    }
    let text = format!(
        "The next command starts Nexus at {here} on {point}, which is held there. Later uploads are lost; the possible loss is {loss}. \
         If {there} still has the image, also in its trash, you may bring that back instead"
    );
    if let Some(clone) = situation.local.volume.served_clone() {
        let declare = commands::declare(situation, Site::Local);
        let text =
            format!("{text}. The clone {} may have newer data: `{}` goes on with it", clone.image, declare.command);
        return Advice::run(force, text).also_naming(declare).named("deleted");
    }
    Advice::run(force, text).named("deleted")
}

/// For a Nexus at `there` that answers on a new volume, and shows the daemon nothing.
pub(super) fn check_new_volume(there: &str) -> String {
    format!(
        "Check whether Nexus at {there} has the users' artifacts. If so, give the daemon its user there with `understudy init --renew`. \
         Nexus runs on a new volume, and the daemon cannot tell whether the data was moved there"
    )
}

fn loss_of(held: &HeldPoint) -> (String, LossConsent) {
    match held.minutes {
        Some((lost, accepted)) => (in_words(Duration::from_secs(lost * 60)), LossConsent::Minutes(accepted)),
        None => ("unknown".into(), LossConsent::Unknown),
    }
}

pub(super) fn demoted(situation: &Situation<'_>) -> Advice {
    let (there, promote) = (situation.name(Site::Remote), Act::PromoteImage { site: Site::Remote });
    let force = commands::force_in_outage(situation);
    let advice = match (situation.remote.demotion == Demotion::Read, situation.users) {
        (true, Users::Served(_)) => Advice::by_hand(
            promote,
            format!("Promote the image at {there}: it is not primary there, so nothing is copied"),
        ),
        (false, Users::Served(_)) => Advice::by_hand(promote, IF_DEMOTED),
        // Users have worked here last, so the copy at the other site may lack their last uploads.
        (true, Users::NotServed) if situation.route.site == Some(Site::Local) => {
            return unless_peer_moves(situation, "The image is primary at neither site").named("demoted here");
        }
        (true, Users::NotServed) => {
            let text = format!(
                "Promote the image at {there}, or run `{}`. The image is primary at neither site, so Nexus cannot start. Wait instead if \
                 the daemon at {there} is moving the service now",
                force.command
            );
            Advice::choose(promote, force, text)
        }
        (false, Users::NotServed) => {
            let text = format!(
                "Promote the image at {there} if `rbd info` there shows that it is not primary: Nexus cannot start on a demoted image. To \
                 fail over instead, run `{}`",
                force.command
            );
            Advice::choose(promote, force, commands::with_loss(situation, text))
        }
    };
    let text = format!("{}. {}", advice.text, commands::how_to_promote(situation, Site::Remote));
    Advice { text, ..advice }.see(commands::read(situation, "why")).named("promoted")
}
