//! What is down and since when: the one sentence that alerts, approval requests and screens have of an outage.

use serde::{Deserialize, Serialize};

use super::reading::Domain;

/// An outage of the site that users are routed to.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, schemars::JsonSchema)]
pub struct OutageFacts {
    /// The name of that site.
    pub site: String,
    /// The first failed reading, in milliseconds since the Unix epoch. It stays when a hold-down starts again.
    pub since_wall_ms: i64,
    /// The domains whose probes fail.
    pub down: Vec<Domain>,
    /// The same in one sentence, without the time.
    pub cause: String,
}
