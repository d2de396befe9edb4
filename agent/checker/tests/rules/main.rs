//! The checker finds each broken rule, and none in a valid journal.

mod broken_asking;
mod broken_copies;
mod broken_keeping;
mod broken_running;
mod broken_witness;
mod document;
mod kinds;
mod sound;
mod story;
