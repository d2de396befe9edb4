//! Moves a run forward, by its plan in `model/plan.rs`.
//!
//! This code does not ask for the kind of a run: it reads the plan. Start reading at [`RunState::drive`].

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
