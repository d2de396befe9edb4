//! Clients for programs, Ceph, Kubernetes, Nexus and DNS: one file for each, limited in time and size.
//!
//! In: settings. Out: checked values, or errors that say whether anything was sent. Nothing here judges a site, and
//! nothing is changed unless the caller asks for it: `probes` and `actions` interpret the answers, and the core decides
//! when something is sent. Start reading at [`process`] and [`rbd`].

pub mod clock;
pub mod dns;
pub mod document;
pub mod expiry;
pub mod files;
pub mod fuzzing;
pub mod http;
pub mod kubernetes;
pub mod nexus;
pub mod permit;
pub mod process;
pub mod rbd;
pub mod rbd_diff;
pub mod rbd_output;
pub mod simulation;
pub mod text;
pub mod tls;

#[cfg(test)]
#[path = "../tests/support/name_server.rs"]
pub mod name_server;
#[cfg(test)]
#[path = "../tests/support/servers.rs"]
pub mod servers;
