//! Decides whether a run may start (gates, approval requests, operator commands).
//!
//! Start reading at [`DecisionState::decide`].

mod accepts;
mod allowed;
pub(crate) mod approval;
pub(crate) mod cleanup;
mod commands;
pub(crate) mod compare;
mod declare;
pub(crate) mod drills;
mod evidence;
pub(crate) mod gates;
mod idle;
mod missing;
pub(crate) mod no_copy;
mod offered;
pub(crate) mod outage;
mod outdated;
mod overlap;
pub(crate) mod planned;
pub(crate) mod points;
mod prepare;
mod prospect;
pub(crate) mod recovery_points;
pub(crate) mod replica;
pub(crate) mod restart;
mod restore;
pub(crate) mod revoke;
pub(crate) mod route;
pub(crate) mod sites;
pub(crate) mod situation;
pub(crate) mod standing_fence;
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
