//! What tasks post for `status`, beside the view of the core. None of it is stored.

use std::sync::{Arc, OnceLock};

use crate::replica::{Replica, ReplicaRole};
use crate::resources::status_texts::StatusTexts;

/// One for the process, shared by its tasks.
#[derive(Debug)]
pub struct TaskStatus {
    /// The receivers that did not take the last message, and why.
    pub undelivered: StatusTexts<String>,
    /// By pair: which exported objects a failover would use, where the daemon exports them.
    pub exports: StatusTexts<String>,
    /// This daemon as one of several, if it is.
    pub replica: OnceLock<Arc<Replica>>,
}

impl Default for TaskStatus {
    fn default() -> Self {
        Self { undelivered: StatusTexts::new(), exports: StatusTexts::new(), replica: OnceLock::new() }
    }
}

impl TaskStatus {
    /// Whether this replica leads; none without `high_availability`.
    pub fn leads(&self) -> Option<bool> {
        self.replica.get().map(|replica| replica.status().role == ReplicaRole::Leader)
    }
}
