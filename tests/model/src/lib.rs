//! The core alone, without the daemon: a simulation with random faults, and a search of every state of small worlds.
//!
//! Start at [`sim`] or [`small`].

#[path = "../../../agent/core/tests/decisions/common/mod.rs"]
pub mod core_world;
// The journal's real format, without a build of the daemon.
#[allow(dead_code, reason = "the daemon uses the rest")]
#[path = "../../../agent/src/store/journal/line.rs"]
mod line;
pub mod sim;
pub mod small;
