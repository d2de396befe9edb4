//! Tests that need only cargo and finish within a minute.

mod ci;
mod container;
mod docs;
mod lease;
mod nexus;
mod offered_commands;
mod parsers;
mod release;
mod scenario_files;
mod scenarios;
mod structure;
mod workspace;
