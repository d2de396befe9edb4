//! Changes between leading and following, and keeps a follower's copy of the state.
//!
//! The shell elects the leader. Start reading at [`follow_leader`].

use std::time::Duration;

use crate::detect::readings::widen_clock_error;
use crate::detect::{Effects, Facts};
use crate::model::{DurablePair, Leadership, Predecessor, Record, SharedRecord};

/// A new leader renews the lease of a pair within this time, unless the API server fails.
const FIRST_LEASE: Duration = Duration::from_secs(5);

/// Whether this replica was elected a moment ago, and has no answer about the pair's lease yet. That is no reason to page.
pub(super) fn awaits_first_lease(pair: &Facts<'_>) -> bool {
    let watch = &pair.watch;
    let is_unread = watch.lease_until_ms.is_none() && watch.lease_holder.is_none();
    is_unread && watch.elected_ms.is_some_and(|at| pair.now.since(at) < FIRST_LEASE)
}

/// Another replica leads: from now on this one only probes.
pub(crate) fn follow_leader(pair: &mut Effects<'_>, leader: String) {
    if pair.durable.leadership != (Leadership::Follower { leader: Some(leader.clone()) }) {
        pair.journal(Record::Following { pair: pair.name(), leader: Some(leader) });
    }
    pair.set_lease(None, pair.watch.lease_holder.clone());
}

/// Copies the leader's new records, and its whole state where they do not lead to it.
pub(crate) fn copy_leader_state(
    pair: &mut Effects<'_>,
    records: Vec<SharedRecord>,
    last: u64,
    state: Option<Box<DurablePair>>,
) {
    if pair.leads() {
        return;
    }
    let role = pair.durable.role.clone();
    for shared in records {
        pair.journal(Record::Copied { pair: pair.name(), shared: Box::new(shared) });
    }
    if let Some(state) = state {
        pair.journal(Record::Adopted { pair: pair.name(), last, state });
    }
    if pair.durable.role != role {
        pair.note_role_change();
    }
}

/// This replica leads from now on, with the signals and the hold-down that it has witnessed itself (S5).
///
/// - `clock_apart_ms`: how far the predecessor's clock may differ from ours. It has stamped the recovery points (S8).
pub(crate) fn become_leader(pair: &mut Effects<'_>, predecessor: Option<Predecessor>, clock_apart_ms: u64) {
    let other_has_led = predecessor.is_some() || pair.durable.leadership != Leadership::Follower { leader: None };
    let (from_other, state) = (predecessor.is_some(), Box::new(pair.durable.shared()));
    pair.journal(Record::Elected { pair: pair.name(), predecessor, state });
    if other_has_led {
        pair.journal(Record::LeaseTakenOver { pair: pair.name(), epoch: pair.durable.epoch + 1 });
    }
    let own_jumps_ms = pair.note_election();
    widen_clock_error(pair, if from_other { clock_apart_ms } else { own_jumps_ms });
}
