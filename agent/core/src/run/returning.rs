//! Updates the role during a return, before the run ends, so that the site that serves users is always monitored (L4).

use crate::detect::Effects;
use crate::model::{Record, Role, Step};

/// The other site becomes active once the first route target is switched. This site becomes active once `survey`
/// has found the service on a clone here, which corrects the role after an abandoned takeover or with a new state
/// directory.
pub(super) fn follow_return(pair: &mut Effects<'_>) {
    let moves_data = pair.rules.plan.purpose.is_failover();
    let Some(run) = pair.durable.open_run().filter(|run| run.kind.is_return() && moves_data) else { return };
    let role = match run.entry(Step::Route(0)) {
        Some(route) if route.status.is_over() => Role::AtRemote,
        _ if run.is_done(Step::Survey) => Role::AtLocal,
        _ => return,
    };
    if pair.durable.role != role {
        pair.journal(Record::RoleChanged { pair: pair.name(), role, epoch: pair.durable.epoch });
        pair.alarms_mut().forget();
        pair.end_hold_down();
    }
}
