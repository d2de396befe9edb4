//! The evidence for a decision. An approval is bound to it, and becomes void when it changes (S2).

use crate::detect::Facts;
use crate::model::{Evidence, Now, SignalEvidence, Verdict};

/// The current evidence; none unless the verdict is `SiteDown`.
pub(super) fn current_evidence(pair: &Facts<'_>) -> Option<Evidence> {
    let hold = pair.watch.hold.filter(|_| pair.watch.verdict == Verdict::SiteDown)?;
    Some(evidence_since(pair, hold.since))
}

pub(super) fn evidence_since(pair: &Facts<'_>, since: Now) -> Evidence {
    let signals = pair.watch.seen.quorum(pair.rules).map(|(probe, signal)| SignalEvidence {
        name: probe.name.clone(),
        state: signal.state,
        since_wall_ms: signal.since.wall_ms,
    });
    Evidence {
        verdict: pair.watch.verdict,
        down_since_wall_ms: since.wall_ms,
        signals: signals.collect(),
        points: pair.points(),
        config_digest: pair.policy.config_digest.clone(),
    }
}

/// Whether `evidence` is still current. Called for every event while an approval request is open.
pub(super) fn is_evidence_current(pair: &Facts<'_>, evidence: &Evidence) -> bool {
    let same_hold = pair.watch.hold.is_some_and(|hold| hold.since.wall_ms == evidence.down_since_wall_ms);
    let quorum = || pair.watch.seen.quorum(pair.rules);
    let mut signals = quorum().zip(&evidence.signals);
    let points = pair.points();
    pair.watch.verdict == evidence.verdict
        && same_hold
        && pair.policy.config_digest == evidence.config_digest
        && quorum().count() == evidence.signals.len()
        && signals.all(|((probe, signal), seen)| {
            probe.name == seen.name && signal.state == seen.state && signal.since.wall_ms == seen.since_wall_ms
        })
        && points.len() == evidence.points.len()
        && points.iter().zip(&evidence.points).all(|(now, named)| now.is_as_good_as(named))
        // A point without a sync is dated back, so the one before it may have a later time.
        && (pair.chosen_point().is_none() || points == evidence.points)
}
