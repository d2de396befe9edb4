//! The role of the pair during a return. It does not wait for the end of the run: a site that serves users is watched (L4).

use crate::detect::PairContext;
use crate::model::{Record, Role, Step};

impl PairContext<'_> {
    /// The other site is active once the first target of the route is switched. This one is, once `survey` has found the service on a
    /// clone here: after a takeover that was abandoned, or with a new state directory, the role did not say so.
    pub(super) fn follow_return(&mut self) {
        let moves_data = self.rules.plan.purpose.is_failover();
        let Some(run) = self.durable.open_run().filter(|run| run.kind.is_return() && moves_data) else { return };
        let role = match run.entry(Step::Route(0)) {
            Some(route) if route.status.is_over() => Role::AtRemote,
            _ if run.is_done(Step::Survey) => Role::AtLocal,
            _ => return,
        };
        if self.durable.role != role {
            self.journal(Record::RoleChanged { pair: self.name(), role, epoch: self.durable.epoch });
            self.watch.alarms.forget();
            self.watch.hold = None;
        }
    }
}
