//! Shared by every test of a step, in this crate and with real systems: a step command, a context, and a wait with a
//! timeout.

mod context;
mod until;

pub use context::{context, step_input};
pub use until::until;
