//! Steps and probes on a real Nexus: `tests/run real`.

mod nexus_verify;
