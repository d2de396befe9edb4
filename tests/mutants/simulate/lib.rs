//! The part of `understudy-tests` that mutants need: the simulation, the small worlds, and their stored counts.

#[path = "../../../agent/core/tests/decisions/common/mod.rs"]
mod core_world;
#[path = "../../src/proof/mod.rs"]
pub mod proof;
#[path = "../../src/sim/mod.rs"]
pub mod sim;
#[path = "../../src/small/mod.rs"]
pub mod small;
