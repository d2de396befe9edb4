//! Tests that need only cargo and finish within a minute.

mod ci;
mod container;
mod docs;
mod invariants;
mod lease;
mod nexus;
mod offered_commands;
mod parsers;
mod scenario_files;
mod scenarios;
mod simulate;
mod small_worlds;
mod structure;
mod workspace;
