//! The kinds of probes, one file for each. Each file starts with a table of its readings.

pub(crate) mod ceph;
pub(crate) mod certificate;
mod database;
pub(crate) mod dns;
pub(crate) mod exec;
pub(crate) mod http;
pub(crate) mod kubernetes;
pub(crate) mod nexus;
pub(crate) mod rbd_mirror;
pub(crate) mod rook;
pub(crate) mod tcp;
pub(crate) mod watched_nexus;
