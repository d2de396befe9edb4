//! The comparison of the standby's copy with the active site.

use std::num::NonZeroU32;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::Span;

/// How the standby's copy is compared with the active site.
#[derive(Debug, Clone, PartialEq, Deserialize, Serialize, JsonSchema)]
#[serde(deny_unknown_fields, default)]
pub struct Compare {
    /// Whether it is compared.
    pub enabled: bool,
    /// Every part of the image is compared at least once in this time.
    pub within: Span,
    /// The OSDs of each site read no more than this for it. A repair writes no faster.
    pub max_mib_per_second: NonZeroU32,
}

impl Compare {
    /// The rate limit.
    #[must_use]
    pub fn bytes_per_second(&self) -> u64 {
        u64::from(self.max_mib_per_second.get()) << 20
    }
}

impl Default for Compare {
    fn default() -> Self {
        const RATE: NonZeroU32 = NonZeroU32::new(50).expect("it is not zero");
        Self { enabled: true, within: Span::secs(7 * 24 * 3600), max_mib_per_second: RATE }
    }
}
