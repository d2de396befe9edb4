//! Shared test code: fake sites, real sites, the rehearsal and the simulation.
//!
//! Start at [`fake`] or [`lab`].

pub mod bench;
pub mod browser;
/// The world of the core's own tests.
#[path = "../../agent/core/tests/decisions/common/mod.rs"]
mod core_world;
pub mod fake;
pub mod follow;
pub mod fuzzing;
pub mod lab;
pub mod on_call;
pub mod proof;
pub mod rehearse;
pub mod roles;
pub mod sim;
pub mod small;
