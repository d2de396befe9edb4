//! Small worlds: an exhaustive search over the core's `step`.
//!
//! In: a [`Scope`], which is a policy and a limit on faults per case. Out: the number of states and transitions within
//! a depth, how often each invariant was checked, and the shortest case that violates one. Time advances in whole
//! seconds, each with one reading of everything. Whatever a site, a link, an operator, a step or the machine can do is
//! a [`Move`]. Two states are equal if core, checker and surroundings are equal, with every time taken as an age. Start
//! reading at [`search()`].

mod digest;
mod moves;
mod scope;
mod search;
mod world;

pub use moves::Move;
pub use scope::Scope;
pub use search::{Found, HEAD, describe, search, table, unjudged};
