//! Whether a prepared Nexus may lack uploads that a newer recovery point has. Speed never justifies that loss.
//!
//! Recovery points go on arriving from a site that is partly up. Start reading at [`is_outdated`].

use super::outage::read_outage;
use crate::detect::Facts;
use crate::detect::conclusions::signs::health;
use crate::detect::conclusions::storage::cannot_see_release;
use crate::model::{Domain, HealthReading, Identity, Run, Site, Step, note};

/// Whether a clone that is made now would be better than that of `run`.
pub(super) fn is_outdated(pair: &Facts<'_>, run: &Run) -> bool {
    let is_of_hold_down = pair.watch.hold.is_some_and(|hold| hold.since.wall_ms == run.evidence.down_since_wall_ms);
    let Some((cloned, newest)) = run.cloned_point().zip(pair.point_to_clone()) else { return false };
    if is_of_hold_down || run.named_point().is_some() {
        return false;
    }
    // A held point needs the objects that were exported at its time.
    let has_lost_image = pair.held_only().contains(&newest) && run.noted(Step::Clone, &note::HELD_POINT).is_none();
    let rpo_max = pair.rules.rpo_max;
    let opens_gate = !pair.bound().within(rpo_max) && pair.bound_on(newest).within(rpo_max);
    has_lost_image
        || newest > cloned && (may_take_uploads(pair) || cloned.taken_ms < failing_since_ms(pair) || opens_gate)
}

/// Whether any clone would be outdated by the next recovery point, perhaps before its Nexus has started.
pub(super) fn is_data_changing(pair: &Facts<'_>) -> bool {
    may_take_uploads(pair) && pair.point_to_clone().is_some_and(|newest| newest.taken_ms >= failing_since_ms(pair))
}

/// Whether some clients may still upload to the active site, for example from inside its cluster while its ingress is down.
fn may_take_uploads(pair: &Facts<'_>) -> bool {
    let cannot_store = |reading: &HealthReading| {
        let is_not_running = reading.lacks_pod || reading.pod.as_ref().is_some_and(|pod| pod.fault.is_some());
        let is_another = reading.identity == Some(Identity::Other);
        is_not_running || is_another || reading.hangs_inside || reading.database_fails || reading.is_read_only
    };
    !cannot_see_release(pair) && !health(pair).is_some_and(cannot_store)
}

/// Since when no probe of Nexus has succeeded, in milliseconds since the Unix epoch. One outage may have several such times.
fn failing_since_ms(pair: &Facts<'_>) -> i64 {
    let histories = pair.failure_histories(Site::Remote, |domain| domain == Domain::Service);
    let failed_ms = histories.filter_map(|history| history.since).map(|since| since.wall_ms).min();
    read_outage(pair).since_wall_ms.max(failed_ms.unwrap_or(i64::MIN))
}
