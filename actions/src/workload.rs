//! The Kubernetes objects of Nexus at a site: how they are restored, started, read and stopped.

pub(crate) mod bound;
pub(crate) mod deploy;
pub(crate) mod restore;
pub(crate) mod start;
pub(crate) mod state;
pub(crate) mod stop;
