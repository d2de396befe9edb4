//! What follows when the copy at this site is gone, because the active site has deleted its image or no longer mirrors it (L6).

use super::stopped::restore_minutes;
use crate::detect::PairContext;
use crate::model::{Cause, HeldPoint, LossBound, Run, RunKind, Site, Step, Verdict, VolumeState, Writes, note};

/// What the offered consent allows for the full copy of a pair that promotes. Nobody uploads meanwhile, but the possible loss grows.
const FULL_COPY_MINUTES: u64 = 12 * 60;

impl PairContext<'_> {
    /// The recovery point that a failover would start on after the volume was deleted.
    pub(super) fn held_point(&self) -> Option<HeldPoint> {
        let is_only_here = |point: &_| self.is_copy_gone() || self.held_only().contains(point);
        let point = self.point_to_clone().filter(|point| is_only_here(point) && self.run_kind().is_takeover())?;
        let offered = restore_minutes(self.durable.drill, point, self.now)
            + if self.rules.plan.clone.is_some() { 0 } else { FULL_COPY_MINUTES };
        let lost = match self.bound() {
            LossBound::AtMost(ms) => Some(ms.div_ceil(60_000)),
            LossBound::Infinite => None,
        };
        Some(HeldPoint { point, minutes: lost.map(|lost| (lost, offered.max(lost))) })
    }

    /// Whether the copy is gone, and nothing shows that the active site still has the volume.
    pub(crate) fn is_volume_deleted(&self) -> bool {
        let Some(active) = self.sites().map(|sites| &sites.remote) else { return false };
        let is_there = active.volume == VolumeState::Mirrored
            || active.volume == VolumeState::Unknown && active.nexus == Writes::Accepted;
        let is_missed = !is_there && !self.has_kept_its_data() && self.watch.verdict != Verdict::Up;
        self.is_copy_gone() && (is_missed || self.outage_cause() == Some(Cause::OtherNexus))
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
            () if matches!(self.sites()?.remote.volume, VolumeState::Other { image: Some(_) }) => {
                Some(format!("the claim at {there} leads to another image"))
            }
            () => None,
        }
    }

    /// Whether the last run was a return that has ended in its survey.
    fn was_return_refused(&self) -> bool {
        let run = self.durable.run.as_ref();
        run.is_some_and(|run| run.kind == RunKind::Return && run.has_ended() && !run.is_done(Step::Survey))
    }
}
