//! Whether the daemon may write for a pair, and whether a run is in the way of a new one. Start reading at [`is_idle`].

use crate::detect::Facts;
use crate::model::{Mode, Role, Run};

/// Whether this daemon may write for the pair now, and neither a run nor a clone is in the way of a new one.
pub(super) fn is_idle(pair: &Facts<'_>) -> bool {
    pair.durable.open_run().is_none() && pair.durable.stray_clone().is_none() && may_write(pair)
}

/// Whether this daemon stands by, and may write.
pub(super) fn may_write(pair: &Facts<'_>) -> bool {
    pair.durable.role == Role::AtRemote && has_write_permission(pair)
}

/// The same in any role.
pub(super) fn has_write_permission(pair: &Facts<'_>) -> bool {
    pair.durable.pause.is_none() && pair.rules.mode != Mode::Observe && pair.holds_lease()
}

impl Facts<'_> {
    /// The open run, unless it gives way to any command. A preparation does so while the other site is partly up: an operator may then
    /// prefer another remedy to the failover.
    pub(super) fn run_in_the_way(&self) -> Option<&Run> {
        let gives_way =
            |run: &&Run| run.is_preparing() && self.watch.hold.is_none() && run.step_for_operator().is_none();
        self.durable.open_run().filter(|run| !gives_way(run))
    }
}
