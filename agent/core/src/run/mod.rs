//! Advances a run according to its plan in `model/plan.rs`.
//!
//! This code reads the plan instead of branching on the kind of run. Start reading at [`RunState::drive`].

mod begin;
mod fence;
mod forward;
mod fresh;
mod mirror;
mod progress;
mod rechecked;
mod renewed;
mod results;
mod resumed;
mod returning;
mod state;
mod stopped;
mod waiting;

pub(crate) use self::state::RunState;
