//! Decides whether a run may start (gates, approval requests, operator commands).
//!
//! Start reading at [`DecisionState::decide`].

mod accepts;
mod allowed;
mod approval;
mod cleanup;
mod commands;
mod compare;
mod declare;
mod drills;
mod evidence;
mod gates;
mod history;
mod no_copy;
mod outage;
mod overlap;
mod planned;
mod points;
mod prepare;
mod prospect;
mod replica;
mod restart;
mod restore;
mod revoke;
mod route;
mod sites;
mod situation;
mod standing_fence;
mod start;
mod state;
mod stopped;

pub(crate) use self::allowed::allowed;
pub(crate) use self::commands::handle_command;
pub use self::drills::{DrillObstacle, DrillState, DrillStatus};
pub(crate) use self::gates::Initiator;
pub(crate) use self::start::block;
pub(crate) use self::state::DecisionState;
pub use self::stopped::restore_minutes;
