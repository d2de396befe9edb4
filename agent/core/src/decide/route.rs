//! Follows the route: if something else has moved the service, the role changes, and nothing is written to a site.
//!
//! The route decides alone only for a pair without claims and images; `sites.rs` has the others. Start reading at
//! [`read_route`].

use std::time::Duration;

use super::approval::void_request;
use crate::detect::{Effects, Facts, due};
use crate::model::{PageKind, Record, Role, Site, TargetReading};

/// How long the route must point to the other site. During maintenance it may do so briefly.
pub(super) const SETTLED: Duration = Duration::from_secs(60);

/// Applies a reading of the route. Returns the role that it implies, if that has differed from ours for long enough.
///
/// - `leads`: the site that the route points to; none = neither site, or unknown.
pub(crate) fn read_route(pair: &mut Effects<'_>, leads: Option<Site>, targets: Vec<TargetReading>) -> Option<Role> {
    let now = pair.now;
    pair.site_readings_mut().targets = Some((now.boot_ms, targets)).filter(|(_, targets)| !targets.is_empty());
    let seen = match leads {
        Some(Site::Remote) => Role::AtRemote,
        Some(Site::Local) => Role::AtLocal,
        None => return None,
    };
    let moves = pair.durable.open_run().is_some_and(|run| !run.is_preparing());
    let active = pair.durable.role.active_site();
    if seen == pair.durable.role {
        pair.alarms_mut().routed_to = Some(active);
    }
    if seen == pair.durable.role || moves || matches!(pair.durable.role, Role::Moving { .. }) {
        pair.alarms_mut().elsewhere = None;
        return None;
    }
    // A newly installed daemon has no other information, and follows the route at once.
    let settled = if pair.durable.seen_alive { SETTLED } else { Duration::ZERO };
    due(&mut pair.alarms_mut().elsewhere, now, settled)?;
    if let Some(message) = why_route_is_ignored(pair, active) {
        pair.alert_inputs_mut().route = Some(message);
        return None;
    }
    // While a preparation is being removed, check again at each reading.
    let since = pair.alarms_mut().elsewhere.take().filter(|_| pair.durable.open_run().is_some());
    pair.alarms_mut().elsewhere = since.map(|(since, _reported)| (since, false));
    Some(seen)
}

/// Why the active site does not change although the route points to the other one.
fn why_route_is_ignored(facts: &Facts<'_>, active: Site) -> Option<String> {
    if facts.rules.plan.purpose.is_failover() && facts.durable.runs_on_a_clone() {
        // Following the route would lose what users have uploaded here.
        let remote = facts.site(Site::Remote);
        let local = facts.this_site();
        let pair = &facts.rules.name;
        return Some(format!(
            "The route points to {remote}, and Nexus at {local} runs on a clone with what was uploaded there: `understudy return {pair}` \
             copies it back, and stops Nexus at {remote} meanwhile"
        ));
    }
    let was_never_switched = facts.durable.route_skipped && facts.watch.alarms.routed_to != Some(active);
    was_never_switched.then(|| why_operator_outranks_route(facts))
}

/// Why the route is not followed after a skipped switch or a declaration.
pub(super) fn why_operator_outranks_route(pair: &Facts<'_>) -> String {
    let active = pair.durable.role.active_site();
    let here = pair.site(active);
    let there = pair.site(active.other());
    if pair.durable.declared {
        return format!(
            "The route points to {there}, and an operator has declared {here} active: switch the route to {here}"
        );
    }
    format!(
        "The route still points to {there}, since its switch was skipped. {here} stays the active site: switch the route to it, \
         unless something else routes traffic to it"
    )
}

/// Journals the role that the route implies.
///
/// - `moved`: whether the service was at the other site before.
pub(super) fn change_role_by_route(pair: &mut Effects<'_>, role: Role, moved: bool) {
    void_request(pair, "the service was moved");
    pair.journal(Record::RouteFollowed { pair: pair.name(), role: role.clone(), moved });
    pair.journal(Record::RoleChanged { pair: pair.name(), role, epoch: pair.durable.epoch });
    pair.end_hold_down();
}

/// Adopts the role that the route implies.
pub(crate) fn follow_route(effects: &mut Effects<'_>, role: Role) {
    let moved = effects.durable.seen_alive;
    change_role_by_route(effects, role, moved);
    if moved {
        let pair = &effects.rules.name;
        let here = effects.this_site();
        let site = effects.site(effects.durable.role.active_site());
        let copies =
            effects.watch.seen.mirror.as_ref().is_some_and(|(_, of)| of.images.iter().all(|image| !image.primary));
        let swapped = copies && effects.rules.plan.demotes && effects.rules.plan.clone.is_none();
        let next = match effects.durable.role {
            // The mirror still leads here. What is left of a clone has its own alert.
            Role::AtRemote if effects.rules.plan.reads_sites && copies && !swapped => String::new(),
            Role::AtRemote if swapped => {
                format!(
                    ". The images at {here} are demoted: once they are in sync, `understudy switchover {pair}` here moves it back"
                )
            }
            Role::AtRemote => format!(
                ". What {here} has is old from now on: `understudy return {pair}` at {site} moves the service back, or `understudy reprotect \
                 {pair}` here lets {here} stand by"
            ),
            Role::Moving { .. } | Role::AtLocal => String::new(),
        };
        let message =
            format!("{site} counts as the active site now: something else has switched the route to it{next}");
        effects.page(PageKind::Warning, message);
    }
}
