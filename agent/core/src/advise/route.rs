//! The advice for a route that points to the wrong site (L7).

use super::advice::Advice;
use super::commands;
use crate::model::{Act, MISROUTED, Site, Situation, Until};

/// Users are sent to `routed_to`, which cannot serve them, although the active site could.
pub(super) fn switch_back(situation: &Situation<'_>, routed_to: Site) -> Advice {
    let (there, point_back) = (situation.name(routed_to), point_back(situation, routed_to.other()));
    let text = match situation.rules.plan.purpose.is_failover() {
        true if situation.at(routed_to).serves == Some(true) => point_back,
        true => format!("{point_back}, whose Nexus works. Do not start Nexus at {there}"),
        false => format!("{point_back}, and find out what has changed it, such as GitOps"),
    };
    Advice::by_hand(switch(situation, routed_to.other()), text).named(MISROUTED)
}

/// A switch was sent, and the daemon cannot show that users arrive. An operator's word ends that doubt, too.
pub(super) fn confirm(situation: &Situation<'_>) -> Advice {
    let active = situation.intent.serving;
    let (site, declare) = (situation.name(active), commands::declare(situation, active));
    let text = format!(
        "Check at the provider where the route points, and point it to {site} if it does not. If users do reach {site} and the daemon \
         cannot see that, run `{}`",
        declare.command
    );
    Advice::choose(switch(situation, active), declare, text)
}

/// None unless users work at `site` already, and the daemon is about to make it the active one.
pub(super) fn wait_for_role(situation: &Situation<'_>, site: Site) -> Option<Advice> {
    let (route, standby) = (&situation.route, situation.name(site));
    (route.site == Some(site) && route.is_followed && situation.at(site).serves == Some(true)).then(|| {
        let text =
            format!("Users are routed to {standby}, where Nexus works. Wait until the daemon has followed the route");
        Advice::wait(Until::RouteFollowed, text).named("followed")
    })
}

/// Switches the targets that do not point to `to`.
pub(super) fn switch(situation: &Situation<'_>, to: Site) -> Act {
    Act::SwitchRoute { to, targets: situation.route.pointing_to(to.other()).map(|target| target.position).collect() }
}

/// The same in words. They name the wrong targets if others are right.
pub(super) fn point_back(situation: &Situation<'_>, to: Site) -> String {
    let site = situation.name(to);
    let wrong: Vec<&str> = situation.route.pointing_to(to.other()).map(|target| target.name.as_str()).collect();
    match situation.route.leads_to(to) && !wrong.is_empty() {
        true => format!("Point {} back to {site}", wrong.join(", ")),
        false => format!("Point the route back to {site}"),
    }
}
