//! What follows when the copy at this site is gone, because the active site has deleted its image or no longer mirrors it (L6).
//!
//! Start reading at [`PairContext::way_without_copy`].

use std::time::Duration;

use super::stopped::restore_minutes;
use crate::detect::PairContext;
use crate::model::{
    ANY_LOSS, FoundClone, ImageName, LossBound, NO_REASON, OperatorCommand, Role, Run, RunKind, Site, Step, Verdict,
    VolumeState, Writes, in_words, note,
};

/// What the offered consent allows for the full copy of a pair that promotes. Nobody uploads meanwhile, but the possible loss grows.
const FULL_COPY_MINUTES: u64 = 12 * 60;

impl PairContext<'_> {
    /// The advice, and the command as a line and as the API takes it. None if the usual advice holds.
    pub(crate) fn way_without_copy(&self) -> Option<(String, Option<(String, OperatorCommand)>)> {
        let is_idle = self.durable.open_run().is_none() && self.watch.hold.is_none();
        if !self.is_copy_gone() || !is_idle || self.durable.role != Role::AtRemote {
            return None;
        }
        let (pair, here, there) = (&self.rules.name, self.site(Site::Local), self.site(Site::Remote));
        if self
            .sites()
            .is_some_and(|sites| sites.route.site() == Some(Site::Local) && sites.can_serve(Site::Local) == Some(true))
        {
            return Some((
                format!("Users are routed to {here}, where Nexus works. Wait until the daemon has followed the route"),
                None,
            ));
        }
        if self.watch.verdict == Verdict::Up && self.unprotected_volume().is_some() {
            let advice = format!(
                "Nexus at {there} runs on another volume. If that has all data, `understudy reprotect {pair}` protects it. If it was \
                 installed anew, stop it, and look here again for a failover to a held point"
            );
            return Some((advice, None));
        }
        if let Some(clone) = self.durable.volumes.local.as_clone().filter(|_| self.watch.verdict == Verdict::Up) {
            let image = &clone.image;
            // An operator must first declare which site has the data that counts.
            if self.durable.stray_clone().is_some_and(FoundClone::may_have_served) {
                return None;
            }
            let advice = format!(
                "Nexus at {there} works. The next command mirrors its image to {here}, and sets the clone {image} aside"
            );
            return Some((advice, Some(self.reprotect_command(image))));
        }
        if self.watch.verdict == Verdict::Up {
            let order = OperatorCommand::Reprotect { reason: NO_REASON.into(), set_aside: None, copy_uploads: false };
            let advice = format!("Nexus at {there} works. The next command mirrors its image to {here}");
            return Some((advice, Some((format!("understudy reprotect {pair} --wait"), order))));
        }
        // A clone that has served users has newer data than any point.
        if !self.is_volume_deleted() || self.durable.stray_clone().is_some_and(|clone| clone.may_have_served()) {
            return None;
        }
        let Some(point) = self.point_to_clone().filter(|_| self.run_kind().is_takeover()) else {
            let advice = format!(
                "{here} has no recovery point on which Nexus can start. Look for the image at {there}, also in the trash, or restore a backup"
            );
            return Some((advice, None));
        };
        let minutes = restore_minutes(self.durable.drill, point, self.now)
            + if self.rules.plan.clone.is_some() { 0 } else { FULL_COPY_MINUTES };
        let (accepted, accept_loss_ms, loss) = match self.bound() {
            LossBound::AtMost(ms) => {
                let lost = ms.div_ceil(60_000);
                let minutes = minutes.max(lost);
                (format!("{minutes}m"), minutes.saturating_mul(60_000), in_words(Duration::from_secs(lost * 60)))
            }
            LossBound::Infinite => ("unknown".into(), ANY_LOSS, "unknown".into()),
        };
        let reason = "the-volume-is-deleted";
        let advice = format!(
            "The next command starts Nexus at {here} on {point}, which is held there. Later uploads are lost; the possible loss is {loss}. \
             If {there} still has the image, also in its trash, you may bring that back instead"
        );
        let advice = match self.durable.volumes.local.served_clone() {
            Some(clone) => format!(
                "{advice}. The clone {} may have newer data: `{}` goes on with it",
                clone.image,
                self.declare_command(Site::Local)
            ),
            None => advice,
        };
        let order = OperatorCommand::Failover {
            force: true,
            reason: reason.into(),
            accept_unfenced: None,
            accept_loss_ms: Some(accept_loss_ms),
            accept_doubts: Vec::new(),
        };
        Some((
            advice,
            Some((format!("understudy failover {pair} --force --reason {reason} --accept-loss {accepted}"), order)),
        ))
    }

    /// The command that sets `image` at this site aside, as a line and as the API takes it.
    pub(crate) fn reprotect_command(&self, image: &ImageName) -> (String, OperatorCommand) {
        let order = OperatorCommand::Reprotect {
            reason: NO_REASON.into(),
            set_aside: Some(image.clone()),
            copy_uploads: false,
        };
        (format!("understudy reprotect {} --set-aside {image}", self.rules.name), order)
    }

    /// Whether the copy is gone, and nothing shows that the active site still has the volume.
    pub(crate) fn is_volume_deleted(&self) -> bool {
        let Some(active) = self.sites().map(|sites| &sites.remote) else { return false };
        let is_there = active.volume == VolumeState::Mirrored
            || active.volume == VolumeState::Unknown && active.nexus == Writes::Accepted;
        self.is_copy_gone() && !is_there && self.watch.verdict != Verdict::Up
    }

    /// Why the service cannot return from its clone, so that it must stay.
    pub(crate) fn why_no_return(&self) -> Option<String> {
        let there = self.site(Site::Remote);
        let is_unmirrored = |run: &Run| run.noted(Step::Survey, &note::NOT_MIRRORED).is_some();
        match () {
            () if self.is_copy_gone() || self.durable.run.as_ref().is_some_and(is_unmirrored) => {
                Some(format!("{there} has deleted its image, or no longer mirrors it"))
            }
            () if self.rules.plan.holds_hourly => Some("a pair that promotes cannot copy its changes back".into()),
            () if self.was_return_refused() && self.sites()?.remote.volume == VolumeState::Absent => {
                Some(format!("Nexus has no volume at {there}"))
            }
            () => None,
        }
    }

    /// Whether the last run was a return that has ended in its survey.
    pub(crate) fn was_return_refused(&self) -> bool {
        let run = self.durable.run.as_ref();
        run.is_some_and(|run| run.kind == RunKind::Return && run.has_ended() && !run.is_done(Step::Survey))
    }
}
