//! Tracks the recovery points at this site, and steps back to an older one if Nexus does not start on a newer one.
//!
//! Start reading at [`record_history`].

use std::collections::BTreeSet;

use super::effects::Effects;
use super::facts::Facts;
use crate::model::{
    Ending, History, HistoryReading, PageKind, Phase, PoolSpace, RECENT_MS, Record, RecoveryPoint, Role, Run, Site,
    Verdict, VolumeState,
};

impl Facts<'_> {
    /// Whether `point` will outlast the next few points.
    pub fn is_older(&self, point: RecoveryPoint) -> bool {
        let is_aged = |newest: &RecoveryPoint| newest.taken_ms.saturating_sub(point.taken_ms) > RECENT_MS;
        self.listed_points().last().is_some_and(is_aged) || self.durable.history.pinned.contains(&point)
    }

    /// Whether a restore has overwritten the image, and no recovery point from after it has arrived.
    pub fn awaits_point_after_restore(&self) -> bool {
        self.durable
            .restored_wall_ms
            .zip(self.durable.point)
            .is_some_and(|(restored_ms, point)| point.taken_ms < restored_ms)
    }

    /// Whether a comparison has found `point` equal at both sites, and no later one casts doubt on that.
    pub fn was_found_equal(&self, point: RecoveryPoint) -> bool {
        let known = &self.durable.history;
        (known.equal.contains(&point) || self.watch.history.equal.contains(&point)) && !known.differing.contains(&point)
    }

    /// The older point that a failover uses, if one was chosen, and it still exists and can be used.
    pub fn chosen_point(&self) -> Option<RecoveryPoint> {
        let exists = |point: &RecoveryPoint| self.watch.seen.mirror.is_none() || self.listed_points().contains(point);
        self.durable.chosen.filter(|point| exists(point) && self.why_no_older_point().is_none())
    }

    /// Why no recovery point can be chosen, if a promotion may have left its PVC. A clone needs the name of that PVC, and no step
    /// deletes it, because Nexus may have written to the image. The volume is unknown after each run, until the next reading.
    pub(crate) fn why_no_older_point(&self) -> Option<String> {
        let is_promoted = self.watch.seen.mirror.as_ref()?.1.images.iter().any(|image| image.primary);
        let may_have_claim = matches!(self.durable.volumes.local, VolumeState::Mirrored | VolumeState::Unknown);
        let here = self.site(Site::Local);
        (is_promoted && may_have_claim)
            .then(|| format!("no recovery point can be used: the image at {here} is already promoted"))
    }

    /// The recovery point of a clone that is made now.
    pub fn point_to_clone(&self) -> Option<RecoveryPoint> {
        self.usual_point().map(|usual| self.chosen_point().unwrap_or(usual))
    }

    /// The same if nobody has chosen one.
    pub(super) fn usual_point(&self) -> Option<RecoveryPoint> {
        let newest = self.durable.point?;
        Some(self.preference().map_or(newest, |preference| preference.choose(newest)))
    }
}

/// Journals what has become known of the points, and forgets those that are gone. Called on every tick.
pub(crate) fn record_history(pair: &mut Effects<'_>) {
    if !pair.leads() || pair.listed_points().is_empty() {
        return;
    }
    let history = history_now(pair);
    let mut equal = std::mem::take(&mut pair.older_points_mut().equal);
    equal.retain(|point| pair.listed_points().contains(point) && !history.differing.contains(point));
    equal.retain(|_| history.image_id == pair.durable.history.image_id);
    equal.extend(pair.comparison_of_points().and_then(|comparison| comparison.proven));
    pair.older_points_mut().equal = equal;
    let removed = history.held_only.difference(&pair.durable.history.held_only).count();
    if removed > 0 && pair.missing_copy().is_none() && pair.durable.role == Role::AtRemote {
        let (here, there) = (pair.site(Site::Local), pair.site(Site::Remote));
        let message = format!(
            "The mirrored image has lost {removed} recovery points. {here} still holds them, for `inspect` and a failover. Find out what \
             removes its snapshots, usually at {there}"
        );
        pair.page(PageKind::Warning, message);
    }
    if history != pair.durable.history {
        pair.journal(Record::HistoryChanged { pair: pair.name(), history: Box::new(history) });
    }
}

fn history_now(pair: &Facts<'_>) -> History {
    let listed = pair.listed_points();
    let known = &pair.durable.history;
    let image_id = pair.rules.images.first().and_then(|image| pair.durable.image_ids.get(image)).cloned();
    let pinned = pair.watch.history.reading.as_ref().map_or(&known.pinned, |reading| &reading.pinned).clone();
    let is_clone_refused =
        pair.watch.history.reading.as_ref().map_or(known.is_clone_refused, |reading| reading.is_clone_refused);
    let held_only: BTreeSet<_> = pair.held_only().iter().copied().collect();
    let those =
        |holds: &dyn Fn(&RecoveryPoint) -> bool| -> BTreeSet<_> { listed.iter().copied().filter(holds).collect() };
    if image_id != known.image_id {
        // Holders keep what the old copy had, damage included.
        let differing = those(&|point| known.differing.contains(point));
        let of_old_copy = those(&|_| known.image_id.is_some() || !known.held_only.is_empty());
        return History { image_id, differing, pinned, is_clone_refused, held_only, of_old_copy, ..History::default() };
    }

    // Nothing shows when the copy was damaged, only that it was after the proven point.
    let difference = pair.comparison_of_points().filter(|comparison| !comparison.differing.is_empty());
    let is_suspect = |point| difference.is_some_and(|found| found.proven < Some(point) && Some(point) <= found.point);
    let differing = those(&|point| known.differing.contains(point) || is_suspect(*point));
    let was_equal = |point: &RecoveryPoint| pair.watch.history.equal.contains(point) && pair.is_older(*point);
    let equal = those(&|point| (known.equal.contains(point) || was_equal(point)) && !differing.contains(point));

    let has_passed = |run: &&Run| matches!(run.phase, Phase::Ended { ending: Ending::Succeeded, .. });
    let drill = pair.durable.run.as_ref().filter(|run| run.kind.is_drill()).filter(has_passed);
    let drilled = those(&|point| known.drilled.contains(point) || drill.and_then(Run::cloned_point) == Some(*point));
    let of_old_copy = those(&|point| known.of_old_copy.contains(point));
    History { image_id, equal, differing, drilled, pinned, is_clone_refused, held_only, of_old_copy }
}

/// The pins and the pools were read.
pub(crate) fn read_history(pair: &mut Effects<'_>, reading: HistoryReading) {
    let now = pair.now;
    let listed = pair.listed_points().to_vec();
    let seen = pair.older_points_mut();
    let is_open =
        |(point, pinned): &(RecoveryPoint, bool)| listed.contains(point) && reading.pinned.contains(point) != *pinned;
    seen.pins.retain(is_open);
    seen.unread_since = reading.problem.as_ref().map(|_| seen.unread_since.unwrap_or(now));
    seen.reading = Some(reading);
    record_history(pair);
}

/// The pool at one site was read.
pub(crate) fn read_pool(pair: &mut Effects<'_>, pool: PoolSpace) {
    pair.older_points_mut().pools.retain(|known| known.site != pool.site);
    pair.older_points_mut().pools.push(pool);
}

/// Nexus of a takeover does not start on `damaged`. The next clone is made of the point before it.
pub(crate) fn step_back_from(pair: &mut Effects<'_>, damaged: RecoveryPoint) {
    let Some(position) = pair.listed_points().iter().position(|point| *point == damaged) else { return };
    let is_sound = |point: &RecoveryPoint| !pair.durable.history.differing.contains(point);
    let older = &pair.listed_points()[..position];
    // A point that may lack data is the last resort. It must be chosen too, so that the request calls its loss unknown.
    let point = older.iter().copied().rfind(is_sound).or(older.last().copied());
    if point == pair.durable.chosen {
        return;
    }
    pair.journal(Record::PointChosen { pair: pair.name(), point, by: None });
    if let Some(point) = point {
        let message = format!(
            "Nexus at {} does not work on {damaged}. A failover now uses {point}, and loses more: `understudy points {}` lists \
             the others",
            pair.site(Site::Local),
            pair.rules.name
        );
        pair.page(PageKind::Warning, message);
    }
}

/// A choice ends with the outage that it was made for. Called on every tick.
pub(crate) fn end_choice(pair: &mut Effects<'_>) {
    let is_over = pair.watch.verdict == Verdict::Up || pair.durable.role == Role::AtLocal;
    if pair.durable.chosen.is_some() && is_over && pair.leads() && pair.durable.open_run().is_none() {
        pair.journal(Record::PointChosen { pair: pair.name(), point: None, by: None });
    }
}
