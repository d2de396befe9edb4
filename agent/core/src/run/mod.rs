//! The plans of every kind of run, and what moves any of them forward.
//!
//! The code beside the plans knows no kind: it reads the table. Start reading at [`RunState::drive`].

mod begin;
mod fence;
mod forward;
mod fresh;
mod mirror;
mod plan;
mod rechecked;
mod renewed;
mod results;
mod resumed;
mod returning;
mod state;
mod stopped;
mod waiting;

pub use self::plan::{Guard, Part, Row, possible_steps};

pub(crate) use self::state::RunState;
