//! The state of the data at the standby site: snapshot times, clock error, copies, and the effects of runs.

use std::collections::{BTreeMap, BTreeSet};

use understudy_core::{Comparison, DurablePair, ImageName, Now};

use crate::copies::Copies;
use crate::loss::{ImageTimes, Times, times_of};

#[derive(Debug, Clone, PartialEq, Default)]
pub struct Storage {
    pub times: Times,
    clock_error_ms: Option<u64>,
    /// Our clock was set back across a reboot, and the clocks have not been compared since.
    clock_lost: bool,
    /// Copies that were interrupted.
    pub copies: Copies,
    /// The images whose copy lacks data, each with its id and the time of its proven recovery point.
    pub differing: BTreeMap<ImageName, (String, Option<i64>)>,
    /// The images that abandoned runs have promoted, with their source times.
    pub promoted: ImageTimes,
    /// Recovery points that were complete here, by the time at which they were taken.
    pub points: BTreeSet<i64>,
    /// The point that arrived last. Its time may not be the latest, because a clock may have been set back.
    pub last_point: Option<i64>,
    /// The node of Nexus at the other site has lost Ceph, and no client has come back.
    pub is_node_silent: bool,
    /// The notes of quiesce steps that no mirror-back has undone.
    pub quiesced: BTreeMap<String, String>,
}

impl Storage {
    pub fn of(durable: &DurablePair) -> Self {
        let mut storage = Self {
            clock_error_ms: durable.clock_error_ms,
            promoted: times_of(durable.promoted.values()),
            is_node_silent: durable.clients.is_silent(),
            quiesced: durable.quiesce_notes.clone(),
            ..Self::default()
        };
        let cloned = durable.open_run().filter(|run| run.kind.is_takeover()).into_iter().flat_map(|run| &run.points);
        storage.points.extend(cloned.filter_map(|point| point.source_time_ms));
        storage.points.extend(durable.chosen.map(|point| point.taken_ms));
        for (image, comparison) in &durable.comparisons {
            storage.points.extend(comparison.proven.map(|point| point.taken_ms));
            storage.learn_comparison(image, comparison);
        }
        durable.point.iter().for_each(|point| storage.learn_point(point.taken_ms));
        durable.image_ids.iter().for_each(|(image, id)| storage.times.identify(image, id));
        for (image, times) in &durable.times.0 {
            times.iter().for_each(|(snapshot, at)| storage.times.learn(image, *snapshot, *at));
        }
        for (image, mark) in durable.interrupted.marks() {
            storage.copies.take_over(image, &mark.run, mark.copy.resumed);
        }
        durable.distrusted.iter().for_each(|(image, snapshot)| storage.times.refuse(image, *snapshot));
        storage
    }

    /// The recovery point taken at `taken_ms` is complete at this site.
    pub fn learn_point(&mut self, taken_ms: i64) {
        self.points.insert(taken_ms);
        self.last_point = Some(taken_ms);
    }

    pub fn learn_comparison(&mut self, image: &ImageName, comparison: &Comparison) {
        self.differing.remove(image);
        if !comparison.differing.is_empty() {
            let proven = comparison.proven.map(|point| point.taken_ms);
            self.differing.insert(image.clone(), (comparison.image_id.clone(), proven));
        }
    }

    /// How far the clocks of the two sites may differ; none = not known.
    pub fn clock_error_ms(&self) -> Option<u64> {
        self.clock_error_ms.filter(|_| !self.clock_lost)
    }

    /// The clock error as it was recorded last.
    pub fn recorded_clock_error_ms(&self) -> Option<u64> {
        self.clock_error_ms
    }

    /// Our clock was set back by an unknown amount while the machine was off (S8).
    pub fn lose_clock(&mut self) {
        self.clock_lost = true;
    }

    /// The clocks were compared. Times that were read under a larger error may be older by the difference.
    pub fn compare_clocks(&mut self, error_ms: Option<u64>, now: Now) {
        match (self.clock_error_ms, error_ms) {
            (Some(was), Some(is)) => self.times.distrust(was.saturating_sub(is)),
            (None, Some(is)) => self.times.forget_after(now.wall_ms.saturating_add_unsigned(is)),
            _ => {}
        }
        (self.clock_error_ms, self.clock_lost) = (error_ms, false);
    }
}
