//! The real daemon between fake sites: rehearsals in real time, and histories in simulated time.
//!
//! Start at [`rehearse`].

mod block_copy;
pub mod directory;
pub mod follow;
pub mod fuzzing;
#[cfg(feature = "simulated-time")]
pub mod histories;
pub mod rehearse;
pub mod roles;
