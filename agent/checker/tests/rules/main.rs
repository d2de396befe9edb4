//! The checker finds each broken rule, and none in a valid journal.

mod broken_approval;
mod broken_between_runs;
mod broken_copies;
mod broken_outstanding;
mod broken_restore;
mod broken_run;
mod broken_witness;
mod document;
mod journals;
mod kinds;
mod valid;
