//! From readings to a verdict: what is known of both sites, and of ourselves.
//!
//! Start reading at [`PairContext::evaluate`]; what was read comes in by `readings.rs`.

mod alarms;
mod context;
mod current;
mod experience;
mod hold_down;
mod loss;
mod observations;
mod quorum;
mod readings;
mod recovery;
mod returned;
mod self_check;
mod signal;
mod standby;
mod third_site;
mod usable;
mod verdict;
mod warnings;
mod watch;
mod watched;
mod witness;

pub use self::hold_down::MIN_ROUNDS;
pub use self::quorum::DomainState;

pub(crate) use self::alarms::{Lasting, due};
pub(crate) use self::context::PairContext;
pub(crate) use self::quorum::{Fresh, fresh_quorum};
pub(crate) use self::readings::PARTED_MS;
pub(crate) use self::self_check::SelfCheckState;
pub(crate) use self::signal::Signal;
pub(crate) use self::verdict::Changes;
pub(crate) use self::watch::WatchState;
pub(crate) use self::witness::WitnessState;
