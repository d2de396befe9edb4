//! The daemon from outside: its program, its API, and what it has stored.

mod command_line;
mod for_programs;
mod own_witness;
mod stored;
