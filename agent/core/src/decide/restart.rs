//! Starts Nexus at the active site again after a run that had stopped it, and that ended without undoing that (L6).
//!
//! Start reading at [`PairContext::restart_nexus`].

use super::start::begin;
use crate::detect::PairContext;
use crate::model::{Actor, Authority, RunKind};

impl PairContext<'_> {
    /// Called after every event.
    pub(crate) fn restart_nexus(&mut self) {
        if self.is_restart_due() && self.is_idle() {
            let reason = "an earlier run has left Nexus stopped or read-only".into();
            begin(self, RunKind::Restart, Authority::Commanded { by: Actor::Daemon, reason }, Vec::new());
        }
    }
}
