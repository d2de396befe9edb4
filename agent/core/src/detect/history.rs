//! Tracks the recovery points at this site, and steps back to an older one if Nexus does not start on a newer one.
//!
//! Start reading at [`PairContext::record_history`].

use std::collections::BTreeSet;

use super::context::PairContext;
use crate::model::{
    Ending, History, HistoryReading, PageKind, Phase, PoolSpace, RECENT_MS, Record, RecoveryPoint, Role, Run, Site,
    Verdict,
};

impl PairContext<'_> {
    /// Whether `point` will outlast the next few points.
    pub fn is_older(&self, point: RecoveryPoint) -> bool {
        let is_aged = |newest: &RecoveryPoint| newest.taken_ms.saturating_sub(point.taken_ms) > RECENT_MS;
        self.listed_points().last().is_some_and(is_aged) || self.durable.history.pinned.contains(&point)
    }

    /// Journals what has become known of the points, and forgets those that are gone. Called on every tick.
    pub fn record_history(&mut self) {
        if !self.leads() || self.listed_points().is_empty() {
            return;
        }
        let history = self.history_now();
        let mut equal = std::mem::take(&mut self.watch.history.equal);
        equal.retain(|point| self.listed_points().contains(point) && !history.differing.contains(point));
        equal.retain(|_| history.image_id == self.durable.history.image_id);
        equal.extend(self.comparison_of_points().and_then(|comparison| comparison.proven));
        self.watch.history.equal = equal;
        let removed = history.held_only.difference(&self.durable.history.held_only).count();
        if removed > 0 && self.missing_copy().is_none() && self.durable.role == Role::AtRemote {
            let (here, there) = (self.site(Site::Local), self.site(Site::Remote));
            let message = format!(
                "The mirrored image has lost {removed} recovery points. {here} still holds them, for `inspect` and a failover. Find out what \
                 removes its snapshots, usually at {there}"
            );
            self.page(PageKind::Warning, message);
        }
        if history != self.durable.history {
            self.journal(Record::HistoryChanged { pair: self.name(), history: Box::new(history) });
        }
    }

    fn history_now(&self) -> History {
        let listed = self.listed_points();
        let known = &self.durable.history;
        let image_id = self.rules.images.first().and_then(|image| self.durable.image_ids.get(image)).cloned();
        let pinned = self.watch.history.reading.as_ref().map_or(&known.pinned, |reading| &reading.pinned).clone();
        let is_clone_refused =
            self.watch.history.reading.as_ref().map_or(known.is_clone_refused, |reading| reading.is_clone_refused);
        let held_only: BTreeSet<_> = self.held_only().iter().copied().collect();
        let those =
            |holds: &dyn Fn(&RecoveryPoint) -> bool| -> BTreeSet<_> { listed.iter().copied().filter(holds).collect() };
        if image_id != known.image_id {
            // Holders keep what the old copy had, damage included.
            let differing = those(&|point| known.differing.contains(point));
            let of_old_copy = those(&|_| known.image_id.is_some() || !known.held_only.is_empty());
            return History {
                image_id,
                differing,
                pinned,
                is_clone_refused,
                held_only,
                of_old_copy,
                ..History::default()
            };
        }

        // Nothing shows when the copy was damaged, only that it was after the proven point.
        let difference = self.comparison_of_points().filter(|comparison| !comparison.differing.is_empty());
        let is_suspect =
            |point| difference.is_some_and(|found| found.proven < Some(point) && Some(point) <= found.point);
        let differing = those(&|point| known.differing.contains(point) || is_suspect(*point));
        let was_equal = |point: &RecoveryPoint| self.watch.history.equal.contains(point) && self.is_older(*point);
        let equal = those(&|point| (known.equal.contains(point) || was_equal(point)) && !differing.contains(point));

        let has_passed = |run: &&Run| matches!(run.phase, Phase::Ended { ending: Ending::Succeeded, .. });
        let drill = self.durable.run.as_ref().filter(|run| run.kind.is_drill()).filter(has_passed);
        let drilled =
            those(&|point| known.drilled.contains(point) || drill.and_then(Run::cloned_point) == Some(*point));
        let of_old_copy = those(&|point| known.of_old_copy.contains(point));
        History { image_id, equal, differing, drilled, pinned, is_clone_refused, held_only, of_old_copy }
    }

    /// Whether a comparison has found `point` equal at both sites, and no later one casts doubt on that.
    pub fn was_found_equal(&self, point: RecoveryPoint) -> bool {
        let known = &self.durable.history;
        (known.equal.contains(&point) || self.watch.history.equal.contains(&point)) && !known.differing.contains(&point)
    }

    /// The pins and the pools were read.
    pub(crate) fn read_history(&mut self, reading: HistoryReading) {
        let listed = self.listed_points().to_vec();
        let seen = &mut self.watch.history;
        let is_open = |(point, pinned): &(RecoveryPoint, bool)| {
            listed.contains(point) && reading.pinned.contains(point) != *pinned
        };
        seen.pins.retain(is_open);
        seen.unread_since = reading.problem.as_ref().map(|_| seen.unread_since.unwrap_or(self.now));
        seen.reading = Some(reading);
        self.record_history();
    }

    /// The pool at one site was read.
    pub(crate) fn read_pool(&mut self, pool: PoolSpace) {
        self.watch.history.pools.retain(|known| known.site != pool.site);
        self.watch.history.pools.push(pool);
    }

    /// The older point that a failover uses, if one was chosen and it still exists.
    pub fn chosen_point(&self) -> Option<RecoveryPoint> {
        self.durable.chosen.filter(|point| self.watch.seen.mirror.is_none() || self.listed_points().contains(point))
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

    /// Nexus of a takeover does not start on `damaged`. The next clone is made of the point before it.
    pub(crate) fn step_back_from(&mut self, damaged: RecoveryPoint) {
        let Some(position) = self.listed_points().iter().position(|point| *point == damaged) else { return };
        let is_sound = |point: &RecoveryPoint| !self.durable.history.differing.contains(point);
        let older = &self.listed_points()[..position];
        // A point that may lack data is the last resort. It must be chosen too, so that the request calls its loss unknown.
        let point = older.iter().copied().rfind(is_sound).or(older.last().copied());
        if point == self.durable.chosen {
            return;
        }
        self.journal(Record::PointChosen { pair: self.name(), point, by: None });
        if let Some(point) = point {
            let message = format!(
                "Nexus at {} does not work on {damaged}. A failover now uses {point}, and loses more: `understudy points {}` lists \
                 the others",
                self.site(Site::Local),
                self.rules.name
            );
            self.page(PageKind::Warning, message);
        }
    }

    /// A choice ends with the outage that it was made for. Called on every tick.
    pub fn end_choice(&mut self) {
        let is_over = self.watch.verdict == Verdict::Up || self.durable.role == Role::AtLocal;
        if self.durable.chosen.is_some() && is_over && self.leads() && self.durable.open_run().is_none() {
            self.journal(Record::PointChosen { pair: self.name(), point: None, by: None });
        }
    }
}
