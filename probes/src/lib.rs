//! The probes of a site, one file for each kind. They read and never change anything.
//!
//! In: settings. Out: a [`Probe`], whose [`Probe::look`] returns Up, Down or Unknown with a reason. A probe never
//! fails: if it can not measure, the reading is Unknown. The core decides how many readings make an outage. Each kind
//! has a table of its readings at the top of its file. Nothing here starts a task. Start reading at [`Probe`], and at
//! [`watch`] for the time grid.

pub mod boundary;
mod ceph;
pub mod clock;
mod cluster;
mod dns;
mod error;
mod exec;
mod fault;
mod grid;
mod http;
mod http1;
mod kind;
mod kinds;
mod kubernetes;
mod line;
mod look;
mod name;
mod net;
mod nexus;
mod page;
mod place;
mod probe;
mod program;
mod rbd_mirror;
mod rook;
mod shared;
mod sight;
mod tcp;
#[cfg(test)]
mod testing;
mod tunnel;
mod witness;

pub use error::ProbeError;
pub use grid::{BootClock, Clock, Grid, Late, Looks, Round, look_now, watch};
pub use kinds::make_kinds_known;
pub use look::Look;
pub use probe::Probe;
pub use shared::Shared;
pub use witness::{DomainSeen, SIGNATURE, Testimony, Witness, WitnessLook, is_our_nonce, our_place, sign};
