//! Turns readings into a verdict: the state of both sites, and of the daemon itself.
//!
//! Start reading at [`PairContext::evaluate`]. Readings enter through `readings.rs`, and `conclusions/` says what follows from them.

mod alarms;
mod automatic;
mod checks;
mod clock;
mod conclusions;
mod context;
mod copy;
mod current;
mod failure_history;
mod health;
mod history;
mod hold_down;
mod listed;
mod loss;
mod observations;
mod old_site;
mod proven;
mod quorum;
mod readings;
mod recovery;
mod self_check;
mod signal;
mod sites;
mod standby;
mod third_site;
mod usable;
mod users;
mod verdict;
mod watch;
mod way;
mod witness;

pub use self::hold_down::MIN_ROUNDS;
pub use self::quorum::DomainState;

pub(crate) use self::alarms::{ConditionTimer, due};
pub(crate) use self::context::PairContext;
pub(crate) use self::quorum::{QuorumRecheck, recheck_quorum};
pub(crate) use self::readings::MIN_CLOCK_JUMP_MS;
pub(crate) use self::self_check::SelfCheckState;
pub(crate) use self::signal::Signal;
pub(crate) use self::verdict::Changes;
pub(crate) use self::watch::{Measured, WatchState};
pub(crate) use self::witness::WitnessState;
