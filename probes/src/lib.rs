//! The probes of a site, one file for each kind. They read and never change anything.
//!
//! In: settings. Out: a [`Probe`], whose [`Probe::measure`] returns Up, Down or Unknown with a reason. A probe never
//! fails: if it cannot measure, the reading is Unknown. The core decides how many readings make an outage. Each kind
//! has a table of its readings at the top of its file. Nothing here starts a task. Start reading at [`Probe`], and at
//! [`watch`] for the schedule.

mod context;
mod error;
pub mod fuzzing;
mod kinds;
mod measurement;
mod net;
mod probe;
mod result;
mod schedule;
#[cfg(test)]
mod testing;
mod witness;

pub use context::shared::Shared;
pub use error::ProbeError;
pub use probe::Probe;
pub use result::ProbeResult;
pub use schedule::{BootClock, Clock, Grid, Late, Periodic, Round, probe_now, read_if_in_time, watch};
pub use understudy_clients::clock;
pub use witness::{DomainReport, SIGNATURE, Witness, WitnessResponse, WitnessResult, host_id, is_our_nonce, sign};
