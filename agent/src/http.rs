//! What the daemon serves over HTTP: the API and the web UI.

pub mod api;
pub mod bodies;
pub mod page;
