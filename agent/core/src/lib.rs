//! Decides when the standby site takes over, and in which order the steps run.
//!
//! Input: readings, step results, operator commands and time, as [`Event`]s. Output: [`Command`]s, including the
//! [`Record`]s for the journal. This crate opens no socket, reads no clock and starts no task.
//!
//! ```text
//! step      takes an event, returns commands                    view   the state for display
//! pair      one pair: passes an event through the parts below
//! problems  one rule for each problem; their alerts and pages
//! decide    whether a run may start: gates, approval requests, operator commands
//! run       advances any run according to its plan
//! detect    turns readings into a verdict
//! advise    says what an operator should do in a situation
//! model     the shared types, the step table, the plans
//! ```
//!
//! Each layer calls only those below it. Start reading at [`step()`].
//!
//! Comments name the invariant that a line enforces: S1 to S12, X1 to X13, L1 to L8. `docs/internals/safety.md` explains each.

mod advise;
mod decide;
mod detect;
mod model;
mod pair;
mod problems;
mod run;
mod step;
mod view;

pub use decide::{DrillObstacle, DrillState, DrillStatus, restore_minutes};
pub use detect::{DomainState, MIN_ROUNDS};
pub use model::*;
pub use step::{State, resume, step};
pub use strum::VariantArray;
pub use view::*;
