//! The Kubernetes objects of Nexus at a site: how they are restored, started, read and stopped.

mod apply;
pub(crate) mod bound;
pub(crate) mod changed;
pub(crate) mod choice;
pub mod data_version;
pub(crate) mod deploy;
pub mod discover;
mod placeholder;
pub(crate) mod restore;
pub(crate) mod start;
pub(crate) mod state;
pub(crate) mod stop;
pub(crate) mod uninstall;
pub(crate) mod version;
pub(crate) mod way_back;

#[cfg(test)]
mod tests;
pub(crate) mod writes;
