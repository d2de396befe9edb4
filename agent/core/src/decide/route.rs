//! Follows the route: if something else has moved the service, the role changes, and nothing is written to a site.
//!
//! The route decides alone only for a pair without claims and images; `sites.rs` has the others. Start reading at
//! [`PairContext::read_route`].

use std::time::Duration;

use crate::detect::{PairContext, due};
use crate::model::{PageKind, Record, Role, Site, TargetReading};

/// How long the route must point to the other site. During maintenance it may do so briefly.
pub(super) const SETTLED: Duration = Duration::from_secs(60);

impl PairContext<'_> {
    /// Applies a reading of the route. Returns the role that it implies, if that has differed from ours for long enough.
    ///
    /// - `leads`: the site that the route points to; none = neither site, or unknown.
    pub(crate) fn read_route(&mut self, leads: Option<Site>, targets: Vec<TargetReading>) -> Option<Role> {
        self.watch.sites.targets = Some((self.now.boot_ms, targets)).filter(|(_, targets)| !targets.is_empty());
        let seen = match leads {
            Some(Site::Remote) => Role::AtRemote,
            Some(Site::Local) => Role::AtLocal,
            None => return None,
        };
        let moves = self.durable.open_run().is_some_and(|run| !run.is_preparing());
        let active = self.durable.role.active_site();
        if seen == self.durable.role {
            self.watch.alarms.routed_to = Some(active);
        }
        if seen == self.durable.role || moves || matches!(self.durable.role, Role::Moving { .. }) {
            self.watch.alarms.elsewhere = None;
            return None;
        }
        // A newly installed daemon has no other information, and follows the route at once.
        let settled = if self.durable.seen_alive { SETTLED } else { Duration::ZERO };
        due(&mut self.watch.alarms.elsewhere, self.now, settled)?;
        if let Some(message) = self.why_route_is_ignored(active) {
            self.watch.inputs.route = Some(message);
            return None;
        }
        // While a preparation is being removed, check again at each reading.
        let since = self.watch.alarms.elsewhere.take().filter(|_| self.durable.open_run().is_some());
        self.watch.alarms.elsewhere = since.map(|(since, _reported)| (since, false));
        Some(seen)
    }

    /// Why the active site does not change although the route points to the other one.
    fn why_route_is_ignored(&self, active: Site) -> Option<String> {
        if self.rules.plan.purpose.is_failover() && self.durable.runs_on_a_clone() {
            // Following the route would lose what users have uploaded here.
            let remote = self.site(Site::Remote);
            let local = self.this_site();
            let pair = &self.rules.name;
            return Some(format!(
                "The route points to {remote}, and Nexus at {local} runs on a clone with what was uploaded there: `understudy return {pair}` \
                 copies it back, and stops Nexus at {remote} meanwhile"
            ));
        }
        let was_never_switched = self.durable.route_skipped && self.watch.alarms.routed_to != Some(active);
        was_never_switched.then(|| self.why_operator_outranks_route())
    }

    /// Why the route is not followed after a skipped switch or a declaration.
    pub(super) fn why_operator_outranks_route(&self) -> String {
        let active = self.durable.role.active_site();
        let here = self.site(active);
        let there = self.site(active.other());
        if self.durable.declared {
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
    pub(super) fn change_role_by_route(&mut self, role: Role, moved: bool) {
        self.void_request("the service was moved");
        self.journal(Record::RouteFollowed { pair: self.name(), role: role.clone(), moved });
        self.journal(Record::RoleChanged { pair: self.name(), role, epoch: self.durable.epoch });
        self.watch.hold = None;
    }

    /// Adopts the role that the route implies.
    pub(crate) fn follow_route(&mut self, role: Role) {
        let moved = self.durable.seen_alive;
        self.change_role_by_route(role, moved);
        if moved {
            let pair = &self.rules.name;
            let here = self.this_site();
            let site = self.site(self.durable.role.active_site());
            let copies =
                self.watch.seen.mirror.as_ref().is_some_and(|(_, of)| of.images.iter().all(|image| !image.primary));
            let swapped = copies && self.rules.plan.demotes && self.rules.plan.clone.is_none();
            let next = match self.durable.role {
                // The mirror still leads here. What is left of a clone has its own alert.
                Role::AtRemote if self.rules.plan.reads_sites && copies && !swapped => String::new(),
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
            self.page(PageKind::Warning, message);
        }
    }
}
