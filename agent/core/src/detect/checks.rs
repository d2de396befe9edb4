//! Takes the warnings of probes and the results of preflights, and notices a resync.

use std::time::Duration;

use super::context::PairContext;
use crate::model::{CheckFault, FailedCheck, ImageName, Phase, Record, Role, Run};

/// A preflight that began during a run may end this long after the run.
const SETTLES_WITHIN: Duration = Duration::from_secs(120);

impl PairContext<'_> {
    /// A probe has found something that will fail soon, or no longer does.
    pub fn take_warning(&mut self, probe: usize, warning: Option<String>) {
        self.watch.warned.extend(self.rules.probes.get(probe).map(|probe| (probe.name.clone(), warning)));
        self.watch.inputs.reviewed_ms = 0;
    }

    /// Applies the result of a preflight.
    pub fn take_preflight(&mut self, mut broken: Vec<FailedCheck>, mut risks: Vec<FailedCheck>) {
        let busy = |run: &Run| match &run.phase {
            Phase::Ended { at, .. } => self.now.since(at.boot_ms) < SETTLES_WITHIN,
            _ => true,
        };
        if self.durable.role == Role::AtRemote {
            // A move disturbs the mirror for a while. A risk that has ended goes at once.
            let has_moved = self.durable.run.as_ref().is_some_and(|run| !run.kind.is_isolated() && busy(run));
            risks.retain(|risk| !has_moved || self.watch.risks.contains(risk));
            self.watch.risks = risks;
        }
        // While the objects of a run may still be in the way, only what production has lost counts.
        let is_busy = !broken.is_empty() && self.durable.run.as_ref().is_some_and(busy);
        broken.retain(|check| !is_busy || check.is(&CheckFault::LostByProduction));
        if self.durable.role == Role::AtRemote && !(is_busy && broken.is_empty()) {
            (self.watch.inputs.preflight_done, self.watch.broken) = (true, broken);
            self.watch.inputs.reviewed_ms = 0;
        }
    }

    /// A resync creates a new image, which no longer lacks what an interruption had skipped (X5).
    pub fn clear_resynced(&mut self) {
        if self.durable.interrupted.is_empty() {
            return;
        }
        let facts = self.watch.seen.mirror.iter().flat_map(|(_, facts)| &facts.images);
        let resynced = facts.filter(|image| self.durable.interrupted.is_resynced(image));
        let resynced: Vec<ImageName> = resynced.map(|image| image.image.clone()).collect();
        for image in resynced {
            let reason = "it was copied again: the image has another id".to_owned();
            self.journal(Record::CopyTrusted { pair: self.name(), image, by: None, reason });
        }
    }
}
