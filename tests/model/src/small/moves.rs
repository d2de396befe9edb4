//! What may happen next in a small world.

use understudy_core::{Failure, Step};

/// What changes in the readings of one second.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Condition {
    /// Nothing unusual.
    Calm,
    /// The primary site dies: from here on all of it is Down.
    Dies,
    /// The primary site recovers.
    Returns,
    /// One probe of the dead site answers once.
    Blip,
    /// One probe is inconclusive, once.
    Unsure,
    /// A new mirror snapshot of the primary arrives.
    Advance,
    /// From here on a copy is under way that never completes.
    Syncs,
    /// The witness sees A alive, once.
    WitnessAlive,
    /// The witness no longer answers.
    WitnessSilent,
    /// A self-check fails, once.
    Doubt,
    /// A self-check fails from here on.
    Unfit,
    /// The daemon pauses for longer than the stall limit, but no reading becomes stale.
    Stall,
    /// The wall clock jumps.
    Jump,
    /// The lease cannot be renewed, once.
    LeaseLost,
    /// Another held the lease meanwhile: ours again, at a higher epoch.
    LeaseAcquired,
    /// B is not ready, once.
    NotReady,
    /// The site that the service has left takes writes, once.
    Writable,
}

/// What happens.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Act {
    /// A second goes by, and everything is read.
    Second(Condition),
    /// A second passes without readings.
    Moment,
    /// An operator approves.
    Approve {
        /// Whether the operator accepts an unconfirmed fence.
        unfenced: bool,
    },
    /// An operator denies the request.
    Deny,
    /// An operator starts a failover without a request.
    Failover,
    /// An operator forces a failover.
    Force,
    /// An operator pauses the pair.
    Pause,
    /// An operator pauses the pair for two seconds.
    Rest,
    /// An operator ends the pause.
    Resume,
    /// An operator abandons the run.
    Abandon,
    /// An operator retries the stuck step.
    Retry,
    /// An operator skips the stuck step.
    Skip(Step),
    /// An operator lifts the block.
    Unblock,
    /// An attempt of a step succeeds.
    Done(Step),
    /// The fence is confirmed.
    Fenced,
    /// An attempt of a step fails.
    Failed(Step, Failure),
    /// The daemon stops and starts again.
    Restart,
    /// The daemon reloads its settings, which now say `observe`.
    Reload,
}

/// What happens to which pair, and whether the daemon dies in the middle of it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Move {
    /// The pair's index.
    pub pair: u32,
    /// What happens.
    pub act: Act,
    /// The daemon dies once this many of the records are on disk, and starts again.
    pub crashes_after: Option<u8>,
}

impl Act {
    /// Its index in the set of faults; `None` if it is not a fault.
    pub fn fault(self) -> Option<u32> {
        Some(match self {
            Act::Second(Condition::Calm | Condition::Dies)
            | Act::Approve { .. }
            | Act::Done(_)
            | Act::Resume
            | Act::Retry => {
                return None;
            }
            Act::Second(Condition::Returns) => 0,
            Act::Second(Condition::Blip) => 1,
            Act::Second(Condition::Unsure) => 2,
            Act::Second(Condition::Advance) => 3,
            Act::Second(Condition::WitnessAlive) => 4,
            Act::Second(Condition::WitnessSilent) => 5,
            Act::Second(Condition::Doubt) => 6,
            Act::Second(Condition::Stall) => 7,
            Act::Second(Condition::Jump) => 8,
            Act::Second(Condition::LeaseLost) => 9,
            Act::Second(Condition::LeaseAcquired) => 10,
            Act::Second(Condition::NotReady) => 11,
            Act::Moment => 12,
            Act::Deny => 13,
            Act::Force => 14,
            Act::Pause => 15,
            Act::Abandon => 16,
            Act::Unblock => 17,
            Act::Fenced => 18,
            Act::Failed(..) => 19,
            Act::Restart => CRASH,
            Act::Reload => RELOAD,
            Act::Second(Condition::Syncs) => 21,
            Act::Second(Condition::Unfit) => 22,
            Act::Failover => 23,
            Act::Rest => 24,
            Act::Skip(_) => 25,
            Act::Second(Condition::Writable) => 27,
        })
    }
}

/// The index of a daemon crash in the set of faults.
pub const CRASH: u32 = 20;
/// The index of [`Act::Reload`] in the set of faults.
pub const RELOAD: u32 = 26;
