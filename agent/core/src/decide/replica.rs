//! Changes between leading and following, and keeps a follower's copy of the state.
//!
//! The shell elects the leader. Start reading at [`PairContext::follow`].

use std::time::Duration;

use crate::detect::PairContext;
use crate::model::{DurablePair, Leadership, Predecessor, Record, SharedRecord};

/// A new leader renews the lease of a pair within this time, unless the API server fails.
const FIRST_LEASE: Duration = Duration::from_secs(5);

impl PairContext<'_> {
    /// Whether this replica was elected a moment ago, and has no answer about the pair's lease yet. That is no reason to page.
    pub(super) fn awaits_first_lease(&self) -> bool {
        let watch = &self.watch;
        let is_unread = watch.lease_until_ms.is_none() && watch.lease_holder.is_none();
        is_unread && watch.elected_ms.is_some_and(|at| self.now.since(at) < FIRST_LEASE)
    }

    /// Another replica leads: from now on this one only probes.
    pub(crate) fn follow(&mut self, leader: String) {
        if self.durable.leadership != (Leadership::Follower { leader: Some(leader.clone()) }) {
            self.journal(Record::Following { pair: self.name(), leader: Some(leader) });
        }
        self.watch.lease_until_ms = None;
    }

    /// Copies the leader's new records, and its whole state where they do not lead to it.
    pub(crate) fn copy(&mut self, records: Vec<SharedRecord>, last: u64, state: Option<Box<DurablePair>>) {
        if self.leads() {
            return;
        }
        let role = self.durable.role.clone();
        for shared in records {
            self.journal(Record::Copied { pair: self.name(), shared: Box::new(shared) });
        }
        if let Some(state) = state {
            self.journal(Record::Adopted { pair: self.name(), last, state });
        }
        if self.durable.role != role {
            self.watch.role_since_ms = self.now.boot_ms;
        }
    }

    /// This replica leads from now on, with the signals and the hold-down that it has witnessed itself (S5).
    ///
    /// - `clock_apart_ms`: how far the predecessor's clock may differ from ours. It has stamped the recovery points (S8).
    pub(crate) fn lead(&mut self, predecessor: Option<Predecessor>, clock_apart_ms: u64) {
        let other_has_led = predecessor.is_some() || self.durable.leadership != Leadership::Follower { leader: None };
        let (from_other, state) = (predecessor.is_some(), Box::new(self.durable.shared()));
        self.journal(Record::Elected { pair: self.name(), predecessor, state });
        if other_has_led {
            self.journal(Record::LeaseTakenOver { pair: self.name(), epoch: self.durable.epoch + 1 });
        }
        let own_jumps_ms = self.watch.begin_leading(self.now);
        self.widen_clock_error(if from_other { clock_apart_ms } else { own_jumps_ms });
    }
}
