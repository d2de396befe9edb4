//! Decides when the standby site takes over, and in which order.
//!
//! In: readings, step results, orders and time, as [`Event`]s. Out: [`Command`]s, among them the [`Record`]s that the
//! journal keeps. This crate opens no socket, reads no clock and starts no task.
//!
//! ```text
//! step      takes an event, gives commands                      view   the state as people read it
//! pair      one pair: its parts, side by side
//! decide    whether a run may start: gates, questions, orders; the open alerts
//! run       moves any run forward, by its plan
//! detect    from readings to a verdict
//! model     the types that all of these share, the table of steps, the plans
//! ```
//!
//! Calls run downwards only. Start reading at [`step()`].
//!
//! Comments name the safety rule that a line serves: S1 to S12, X1 to X8, L1 to L4. `docs/safety.md` explains each.

mod decide;
mod detect;
mod model;
mod pair;
mod run;
mod step;
mod view;

pub use decide::{DrillObstacle, DrillState, DrillStatus};
pub use detect::{DomainState, MIN_ROUNDS};
pub use model::*;
pub use step::{State, resume, step};
pub use view::*;
