//! What may happen next in a small world.

use understudy_core::{Failure, Step};

/// What is read in one second, beside what is so anyway.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Condition {
    /// Nothing unusual.
    Calm,
    /// The primary site dies: from here on all of it is Down.
    Dies,
    /// It lives again.
    Returns,
    /// One probe of the dead site answers once.
    Blip,
    /// One probe can not tell, once.
    Unsure,
    /// A new mirror snapshot of the primary arrives.
    Advance,
    /// From here on a copy is under way that never comes to its end.
    Syncs,
    /// The witness sees A alive, once.
    WitnessAlive,
    /// The witness is not heard any more.
    WitnessSilent,
    /// A self-check fails, once.
    Doubt,
    /// A self-check fails from here on.
    Unfit,
    /// We stand still for longer than a stall, but not for so long that a reading grows stale.
    Stall,
    /// The wall clock jumps.
    Jump,
    /// The lease can not be renewed, once.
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
    /// A second goes by and nobody looks.
    Moment,
    /// A human says yes, and that he accepts an unconfirmed fence, or not.
    Approve {
        /// Whether he accepts it.
        unfenced: bool,
    },
    /// A human says no.
    Deny,
    /// A human orders a failover, without being asked.
    Failover,
    /// A human orders a failover by force.
    Force,
    /// A human pauses the pair.
    Pause,
    /// A human pauses the pair for two seconds.
    Rest,
    /// A human ends the pause.
    Resume,
    /// A human gives the run up.
    Abandon,
    /// A human orders another try of what is stuck.
    Retry,
    /// A human leaves out what is stuck.
    Skip(Step),
    /// A human lifts the block.
    Unblock,
    /// A try of a step ends well.
    Done(Step),
    /// The fence is confirmed.
    Fenced,
    /// A try of a step fails.
    Failed(Step, Failure),
    /// The daemon stops and starts again.
    Restart,
    /// It reads its file in again, which says `observe` from here on.
    Reload,
}

/// What happens to which pair, and whether the daemon dies in the middle of it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Move {
    /// The pair's place.
    pub pair: u32,
    /// What happens.
    pub act: Act,
    /// The daemon dies once this many of the records are on disk, and starts again.
    pub crashes_after: Option<u8>,
}

impl Act {
    /// Its place in the set of what went wrong; none = it belongs to every story.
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

/// The place of the daemon's death in the set of what went wrong.
pub const CRASH: u32 = 20;
/// The place of [`Act::Reload`] in the set of what went wrong.
pub const RELOAD: u32 = 26;
