//! What a pair is there for: nothing is demanded, judged or shown that its purpose does not need.

use serde::{Deserialize, Serialize};

/// What a pair is there for.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Serialize, Deserialize, schemars::JsonSchema)]
#[serde(rename_all = "snake_case")]
pub enum Purpose {
    /// Operators are paged when a service is down and told when it is up again. Nothing is ever moved.
    Watch,
    /// Users are led to another site that runs the same service. Its data is nobody's affair here.
    Route,
    /// The standby site takes over, with a copy of the data.
    #[default]
    Failover,
}

impl Purpose {
    /// Whether the data moves with the service.
    #[must_use]
    pub fn is_failover(&self) -> bool {
        *self == Purpose::Failover
    }
}
