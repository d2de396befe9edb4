//! The evidence for a decision. An approval is bound to it, and becomes void when it changes (S2).

use crate::detect::PairContext;
use crate::model::{Evidence, Now, SignalEvidence, Verdict};

impl PairContext<'_> {
    /// The current evidence; none unless the verdict is `SiteDown`.
    pub(super) fn evidence(&self) -> Option<Evidence> {
        let hold = self.watch.hold.filter(|_| self.watch.verdict == Verdict::SiteDown)?;
        Some(self.evidence_since(hold.since))
    }

    pub(super) fn evidence_since(&self, since: Now) -> Evidence {
        let signals = self.watch.seen.quorum(self.rules).map(|(probe, signal)| SignalEvidence {
            name: probe.name.clone(),
            state: signal.state,
            since_wall_ms: signal.since.wall_ms,
        });
        Evidence {
            verdict: self.watch.verdict,
            down_since_wall_ms: since.wall_ms,
            signals: signals.collect(),
            points: self.points(),
            config_digest: self.policy.config_digest.clone(),
        }
    }

    /// Whether `evidence` is still current. Called for every event while an approval request is open.
    pub(super) fn is_evidence_current(&self, evidence: &Evidence) -> bool {
        let same_hold = self.watch.hold.is_some_and(|hold| hold.since.wall_ms == evidence.down_since_wall_ms);
        let quorum = || self.watch.seen.quorum(self.rules);
        let mut signals = quorum().zip(&evidence.signals);
        let points = self.points();
        self.watch.verdict == evidence.verdict
            && same_hold
            && self.policy.config_digest == evidence.config_digest
            && quorum().count() == evidence.signals.len()
            && signals.all(|((probe, signal), seen)| {
                probe.name == seen.name && signal.state == seen.state && signal.since.wall_ms == seen.since_wall_ms
            })
            && points.len() == evidence.points.len()
            && points.iter().zip(&evidence.points).all(|(now, named)| now.is_as_good_as(named))
            // A point without a sync is dated back, so the one before it may have a later time.
            && (self.chosen_point().is_none() || points == evidence.points)
    }
}
