//! The steps that bring Nexus up at the standby site, in their order: `restore`, `bound`, `deploy`, `verify`.

pub(crate) mod bound;
pub(crate) mod deploy;
pub(crate) mod restore;
pub mod verify;
