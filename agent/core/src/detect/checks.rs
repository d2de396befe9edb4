//! Takes the warnings of probes and the results of preflights, and notices a resync.

use std::time::Duration;

use super::effects::Effects;
use crate::model::{CheckFault, FailedCheck, ImageName, Phase, Record, Role, Run};

/// A preflight that began during a run may end this long after the run.
const SETTLES_WITHIN: Duration = Duration::from_secs(120);

/// A probe has found something that will fail soon, or no longer does.
pub(crate) fn apply_warning(pair: &mut Effects<'_>, probe: usize, warning: Option<String>) {
    let warned = pair.rules.probes.get(probe).map(|probe| (probe.name.clone(), warning));
    pair.watch_mut().warned.extend(warned);
    pair.alert_inputs_mut().reviewed_ms = 0;
}

/// Applies the result of a preflight.
pub(crate) fn apply_preflight(pair: &mut Effects<'_>, mut broken: Vec<FailedCheck>, mut risks: Vec<FailedCheck>) {
    let now = pair.now;
    let busy = |run: &Run| match &run.phase {
        Phase::Ended { at, .. } => now.since(at.boot_ms) < SETTLES_WITHIN,
        _ => true,
    };
    if pair.durable.role == Role::AtRemote {
        // A move disturbs the mirror for a while. A risk that has ended goes at once.
        let has_moved = pair.durable.run.as_ref().is_some_and(|run| !run.kind.is_isolated() && busy(run));
        risks.retain(|risk| !has_moved || pair.watch.risks.contains(risk));
        pair.watch_mut().risks = risks;
    }
    // While the objects of a run may still be in the way, only what production has lost counts. A preparation leaves the route alone, and
    // has not caused what was broken before it.
    let is_busy = !broken.is_empty() && pair.durable.run.as_ref().is_some_and(busy);
    let is_prepared = pair.durable.run.as_ref().is_some_and(Run::is_preparing);
    let is_of_its_own = |check: &FailedCheck| {
        check.is(&CheckFault::RouteRefuses) || pair.watch.broken.iter().any(|earlier| earlier.name == check.name)
    };
    broken.retain(|check| !is_busy || check.is(&CheckFault::LostByProduction) || is_prepared && is_of_its_own(check));
    if pair.durable.role == Role::AtRemote && (!is_busy || is_prepared || !broken.is_empty()) {
        (pair.alert_inputs_mut().preflight_done, pair.watch_mut().broken) = (true, broken);
        pair.alert_inputs_mut().reviewed_ms = 0;
    }
}

/// A resync creates a new image, which no longer lacks what an interruption had skipped (X5).
pub(crate) fn clear_resynced(pair: &mut Effects<'_>) {
    if pair.durable.interrupted.is_empty() {
        return;
    }
    let facts = pair.watch.seen.mirror.iter().flat_map(|(_, facts)| &facts.images);
    let resynced = facts.filter(|image| pair.durable.interrupted.is_resynced(image));
    let resynced: Vec<ImageName> = resynced.map(|image| image.image.clone()).collect();
    for image in resynced {
        let reason = "it was copied again: the image has another id".to_owned();
        pair.journal(Record::CopyTrusted { pair: pair.name(), image, by: None, reason });
    }
}
