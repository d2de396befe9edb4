//! Promotes an image in a process that outlives the daemon, with or without force. Start reading at [`attempt`].

pub(crate) mod attempt;
pub(crate) mod image;
pub mod supervisor;
