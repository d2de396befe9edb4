//! What the tasks of a pair share: clients, the lease, write access and the channels into the event loop.

pub mod access;
pub mod exported;
pub mod handle;
pub mod inbox;
pub mod lease;
pub mod pair;
pub mod status;
pub mod status_texts;
