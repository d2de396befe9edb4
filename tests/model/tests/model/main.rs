//! As much of the simulation and the small worlds as fits into `tests/run quick`.

mod simulate;
mod small_worlds;
