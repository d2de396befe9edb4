//! Whether `next:` offers a failover although the other site is partly up. Start reading at [`is_failover_offered`].

use super::situation::{checked_advice, read_situation};
use crate::advise;
use crate::detect::Facts;
use crate::detect::conclusions::cause::may_have_recovered;
use crate::detect::conclusions::users::users_unserved;
use crate::model::{Activity, Next, Offer, OperatorCommand, Problem, Users, Verdict};

/// Whether a failover is offered, and needs no repair first.
pub(super) fn is_failover_offered(pair: &Facts<'_>) -> bool {
    is_in_outage(pair)
        && match checked_advice(pair, &read_situation(pair, Users::NotServed)).next {
            Next::ByHand { .. } => false,
            next => offers_failover(pair, &next),
        }
}

/// Whether one would be offered if no run were open.
pub(super) fn would_failover_be_offered(pair: &Facts<'_>) -> bool {
    if !is_in_outage(pair) {
        return false;
    }
    let mut situation = read_situation(pair, Users::NotServed);
    (situation.intent.activity, situation.intent.is_stuck) = (Activity::Idle, false);
    offers_failover(pair, &advise::next(&situation).next)
}

/// Whether users are not served, and nothing shows that this is ending.
pub(super) fn is_in_outage(pair: &Facts<'_>) -> bool {
    let is_down = matches!(pair.watch.verdict, Verdict::ServiceDown | Verdict::StorageDown);
    (is_down || is_alerted(pair)) && users_unserved(pair).holds() && !may_have_recovered(pair)
}

/// If the failover is only the alternative to a repair, it counts once the outage has its alert. So an ordinary restart of Nexus starts no
/// second Nexus, and ends no inspection.
fn offers_failover(pair: &Facts<'_>, next: &Next) -> bool {
    let offer = if is_alerted(pair) { next.offer() } else { next.command() };
    matches!(offer, Some(Offer { order: OperatorCommand::Failover { .. }, .. }))
}

fn is_alerted(pair: &Facts<'_>) -> bool {
    pair.durable.alert(Problem::Outage).is_some()
}
