//! The purpose of a pair. Only what that purpose needs is required, evaluated and shown.

use serde::{Deserialize, Serialize};

/// The purpose of a pair.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Serialize, Deserialize, schemars::JsonSchema)]
#[serde(rename_all = "snake_case")]
pub enum Purpose {
    /// Operators are notified when a service goes down and when it recovers. Nothing is ever moved.
    Watch,
    /// Traffic is routed to another site that runs the same service. The daemon does not manage its data.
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
