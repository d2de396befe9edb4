//! Advances a run according to its plan in `model/plan.rs`.
//!
//! This code reads the plan instead of branching on the kind of run. Start reading at [`RunState::drive`].

pub(crate) mod begin;
mod cancel;
mod changes;
pub(crate) mod fence;
mod forward;
mod mirror;
mod progress;
mod recheck;
mod recheck_step;
pub(crate) mod renew;
pub(crate) mod results;
mod resume;
mod returning;
mod state;
pub(crate) mod stuck;
mod waiting;

pub(crate) use self::state::RunState;
