//! What replicas of one daemon exchange: the leader's state of a pair, and the records that led to it.
//!
//! A follower probes and keeps its own verdict and hold-down. Everything else it copies from the leader.

use super::durable::DurablePair;
use super::record::Record;
use super::role::Leadership;

impl Record {
    /// Whether it reports what this daemon's own probes show. A follower writes no other records about a pair by itself.
    #[must_use]
    pub fn is_observation(&self) -> bool {
        matches!(
            self,
            Record::Signal { .. }
                | Record::Witness { .. }
                | Record::SignOfLife { .. }
                | Record::Verdict { .. }
                | Record::RouteTtl { .. }
                | Record::HoldDownBegan { .. }
                | Record::Round { .. }
                | Record::HoldDownBroken { .. }
        )
    }

    /// Whether it changes who leads, or brings the leader's state to a follower.
    #[must_use]
    pub fn is_of_leadership(&self) -> bool {
        matches!(
            self,
            Record::Following { .. } | Record::Copied { .. } | Record::Adopted { .. } | Record::Elected { .. }
        )
    }

    /// What happened: for a copy, the record of the other replica.
    #[must_use]
    pub fn original(&self) -> &Record {
        match self {
            Record::Copied { shared, .. } => &shared.record,
            own => own,
        }
    }
}

impl DurablePair {
    /// The state as other replicas get it: without this replica's own position.
    #[must_use]
    pub fn shared(&self) -> Self {
        Self { leadership: Leadership::Leader, copied: 0, ..self.clone() }
    }
}
