//! The rules about a switch that was sent, and after which users do not arrive (L4).

use super::presence::{Description, Presence};
use crate::detect::Facts;
use crate::detect::conclusions::users::probes_of_users;
use crate::model::{Problem, PublicName};

/// The public name does not serve, although the active site does.
pub(super) fn fails(pair: &Facts<'_>) -> Presence {
    // The outage of the active site has its own alert, and explains the failure.
    if pair.durable.alert(Problem::Outage).is_some() || probes_of_users(pair).any(|probe| probe.fault.is_some()) {
        return Presence::absent_if(pair.durable.unread_switch.is_none());
    }
    missed(pair, |reading| matches!(reading, PublicName::Fails { .. }), true)
}

/// The public name still leads to the site that the service has left.
pub(super) fn leads_elsewhere(pair: &Facts<'_>) -> Presence {
    let old_site = Some(pair.durable.role.active_site().other());
    missed(pair, |reading| matches!(reading, PublicName::Answers { site, .. } if *site == old_site), false)
}

fn missed(pair: &Facts<'_>, is_meant: impl Fn(&PublicName) -> bool, is_critical: bool) -> Presence {
    if !pair.awaits_arrival() {
        return Presence::absent_if(pair.durable.unread_switch.is_none());
    }
    let Some((since, reading)) = pair.lasting_miss().filter(|(_, reading)| is_meant(reading)) else {
        return Presence::absent_if(pair.watch.arrival.last.as_ref().is_some_and(|reading| !is_meant(reading)));
    };
    let active = pair.durable.role.active_site();
    let site = pair.site(active);
    let cause = format!("The switch to {site} was sent, but {}", reading.describe(&pair.rules.sites));
    let advice = format!(
        "Look at the provider, and point the route to {site} there if it has refused the switch. A DNS record may also stay in caches \
         until its TTL has passed"
    );
    let found = Description::new(active, cause, "status").advising(advice);
    Description { since_wall_ms: Some(since.wall_ms), is_critical, ..found }.into()
}
