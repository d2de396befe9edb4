//! What the comparison says of the copy at this site (X5).
//!
//! Start reading at [`Facts::copy_status`].

use super::facts::Facts;
use crate::model::{Comparison, CopyState, CopyStatus, ImageName, Role, Routed, Run, Site, SitesReading, Step};

impl Facts<'_> {
    /// Whether users work at the other site after a move to a clone was abandoned, or while it is stuck. The next takeover needs
    /// their uploads.
    pub fn serves_beside_clone(&self) -> bool {
        let serves = |sites: &SitesReading| {
            sites.route == Routed::There
                && sites.can_serve(Site::Remote) == Some(true)
                && sites.local.volume.as_clone().is_some()
        };
        let is_stuck = |run: &Run| {
            run.done_at(Step::Release).is_some() && run.stuck().next().is_some() && run.running().next().is_none()
        };
        matches!(self.durable.role, Role::Moving { .. })
            && self.durable.open_run().is_none_or(is_stuck)
            && self.sites().is_some_and(serves)
    }

    /// Whether the next failover would use the copy at this site.
    pub fn relies_on_copy(&self) -> bool {
        self.durable.role == Role::AtRemote || self.serves_beside_clone()
    }

    /// None where this site does not stand by with a copy of the images.
    pub fn copy_status(&self) -> Option<CopyStatus> {
        if !self.rules.plan.mirrored || !self.relies_on_copy() || self.is_copy_gone() {
            return None;
        }
        let all = || self.rules.images.iter().map(|image| self.durable.comparisons.get(image));
        let bytes = |objects: fn(&Comparison) -> u64| {
            all().flatten().fold(0, |sum: u64, one| sum.saturating_add(objects(one).saturating_mul(one.object_bytes)))
        };
        let clients = &self.durable.clients;
        let is_outdated = all().flatten().any(|one| one.is_before_gap(clients));
        let whole_wall_ms = all().map(|one| one?.whole_wall_ms).min().flatten().filter(|_| !is_outdated);
        let proven = self.proven_point();
        let is_partial = whole_wall_ms.is_none() || proven.is_none() && bytes(|one| one.unchecked.len()) > 0;
        let state = match self.rules.plan.compare {
            _ if self.differing_images().next().is_some() => CopyState::Differs,
            None => CopyState::Off,
            Some(policy) if is_partial || all().flatten().any(|one| one.is_overdue(policy, self.now.wall_ms)) => {
                CopyState::Incomplete
            }
            Some(_) => CopyState::Equal,
        };
        let used = proven.filter(|_| self.run_kind().is_takeover() && clones_proven_point(self));
        let watch = &self.watch.comparing;
        Some(CopyStatus {
            state,
            at_wall_ms: all().map(|one| Some(one?.at_wall_ms)).min().flatten(),
            whole_wall_ms,
            total_bytes: bytes(|one| one.objects),
            unchecked_bytes: if is_outdated { bytes(|one| one.objects) } else { bytes(|one| one.unchecked.len()) },
            differing_bytes: bytes(|one| one.differing.len()),
            point: self.comparison_of_points().and_then(|one| one.point),
            proven,
            uses_proven: used.is_some(),
            cost_ms: used.zip(self.durable.point).map_or(0, |(used, newest)| newest.taken_ms.abs_diff(used.taken_ms)),
            problem: watch.failing.as_ref().map(|(_, why)| why.clone()),
            repairing: watch.repairing,
            repair_problem: watch.repair_problem.clone().filter(|_| state == CopyState::Differs),
        })
    }

    /// An image whose clone may lack data.
    pub fn damaged_clone(&self) -> Option<&ImageName> {
        // After a resync only the history knows of the damage, and a held point may be the only one.
        let held = self.point_to_clone().filter(|point| self.held_only().contains(point));
        let is_suspect =
            self.chosen_point().or(held).is_some_and(|point| self.durable.history.differing.contains(&point));
        let is_equal = |point| self.was_found_equal(point) && Some(point) <= self.proven_point();
        let is_sound = clones_proven_point(self) || self.chosen_point().is_some_and(is_equal);
        let differing = self.differing_images().next().filter(|_| !is_sound);
        differing.or(self.rules.images.first().filter(|_| is_suspect))
    }
}

fn clones_proven_point(pair: &Facts<'_>) -> bool {
    let proven = pair.proven_point().map(|point| point.taken_ms);
    proven.is_some() && pair.cloned_points().first().is_some_and(|point| point.source_time_ms == proven)
}
