//! Updates the role during a return, before the run ends, so that the site that serves users is always monitored (L4).

use crate::detect::PairContext;
use crate::model::{Record, Role, Step};

impl PairContext<'_> {
    /// The other site becomes active once the first route target is switched. This site becomes active once `survey`
    /// has found the service on a clone here, which corrects the role after an abandoned takeover or with a new state
    /// directory.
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
