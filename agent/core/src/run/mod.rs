//! Advances a run according to its plan in `model/plan.rs`.
//!
//! This code reads the plan instead of branching on the kind of run. Start reading at [`RunState::drive`].

mod begin;
mod cancel;
mod changes;
mod fence;
mod forward;
mod mirror;
mod progress;
mod recheck;
mod recheck_step;
mod renew;
mod results;
mod resume;
mod returning;
mod state;
mod stuck;
mod waiting;

pub(crate) use self::state::RunState;
