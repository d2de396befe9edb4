//! The verdict on the active site.

use serde::{Deserialize, Serialize};

/// The verdict on a pair's active site.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, schemars::JsonSchema, strum::Display)]
pub enum Verdict {
    /// Everything that votes is Up.
    Up,
    /// Something is wrong, or not yet known.
    Suspect,
    /// Nexus is down, and its site is up.
    ServiceDown,
    /// The site's Ceph is down, and its API server is up.
    StorageDown,
    /// The entire site is down: quorum, no sign of life, hold-down complete.
    SiteDown,
    /// Our self-check fails: failover is suspended.
    Blind,
}
