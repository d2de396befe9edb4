//! Turns readings into a verdict: the state of both sites, and of the daemon itself.
//!
//! Start reading at [`evaluate_verdict`](crate::detect::verdict::evaluate_verdict). Readings enter through `readings.rs`, and `conclusions/` says what follows from them.

mod alarms;
pub(crate) mod arrival;
mod automatic;
pub(crate) mod checks;
mod clock;
pub(crate) mod conclusions;
mod copy;
mod current;
mod doubts;
mod effects;
mod facts;
mod failure_history;
pub(crate) mod health;
mod hold_down;
mod listed;
mod loss;
mod observations;
pub(crate) mod old_site;
pub(crate) mod own_network;
mod proven;
mod quorum;
pub(crate) mod readings;
pub(crate) mod recovery;
pub(crate) mod recovery_points;
mod self_check;
mod signal;
pub(crate) mod sites;
mod standby;
mod third_site;
pub(crate) mod usable;
mod users;
pub(crate) mod verdict;
mod watch;
mod way;
mod witness;

pub use self::hold_down::MIN_ROUNDS;
pub use self::quorum::DomainState;

pub(crate) use self::alarms::{ConditionTimer, due};
pub(crate) use self::effects::Effects;
pub(crate) use self::facts::Facts;
pub(crate) use self::quorum::{QuorumRecheck, recheck_quorum};
pub(crate) use self::readings::MIN_CLOCK_JUMP_MS;
pub(crate) use self::self_check::SelfCheckState;
pub(crate) use self::signal::Signal;
pub(crate) use self::verdict::Changes;
pub(crate) use self::watch::{Measured, WatchState};
pub(crate) use self::witness::WitnessState;
