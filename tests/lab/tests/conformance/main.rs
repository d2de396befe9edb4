//! The answers of the fakes compared with those of the real parts: `tests/run conformance`.

mod ceph;
mod dns;
mod kubernetes;
mod nexus;
