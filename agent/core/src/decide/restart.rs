//! Starts Nexus at the active site again after a run that had stopped it, and that ended without undoing that (L6).
//!
//! Start reading at [`restart_nexus`].

use super::idle::is_idle;
use super::start::begin;
use super::stopped::is_restart_due;
use crate::detect::Effects;
use crate::model::{Actor, Authority, RunKind};

/// Called after every event.
pub(crate) fn restart_nexus(pair: &mut Effects<'_>) {
    if is_restart_due(pair) && is_idle(pair) {
        let reason = "an earlier run has left Nexus stopped or read-only".into();
        begin(pair, RunKind::Restart, Authority::Commanded { by: Actor::Daemon, reason }, Vec::new());
    }
}
