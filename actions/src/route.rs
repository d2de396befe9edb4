//! Reads and switches the targets of the route. Each kind of target has a file. Start reading at [`current::now`].

pub(crate) mod backend;
pub mod current;
pub mod dns_update;
pub mod public_name;
pub(crate) mod service;
pub mod switch;
pub mod webhook;
