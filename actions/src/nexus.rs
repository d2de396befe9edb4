//! What several steps need from Nexus: its API, its log and its read-only mode.

pub(crate) mod log;
pub(crate) mod nonce;
pub(crate) mod read_only;
pub(crate) mod second_instance;
