//! The alerts that come from the readings of both sites (X9). Each names the command that settles it.

use super::alerting::Cause;
use crate::detect::PairContext;
use crate::model::{Alert, AlertKind, MISROUTED, Role, Site, SitesReading, VolumeState};

impl PairContext<'_> {
    /// The outage of users who are routed to the wrong site. None if the route is not the cause of an outage.
    pub(super) fn outage_by_route(&self) -> Option<Cause> {
        let Some(routed_to) = self.misrouted_to() else {
            let is_open = self.open_alert(AlertKind::Outage, "").is_some_and(|alert| alert.state == MISROUTED);
            let is_unread = self.sites().is_none_or(|sites| sites.route.site().is_none());
            return (is_open && is_unread).then_some(Cause::Undecided);
        };
        let there = self.site(routed_to);
        let active = self.site(routed_to.other());
        let cause = format!("The route points to {there}, where no Nexus takes writes");
        let advice = format!("Point the route back to {active}, whose Nexus works. Do not start Nexus at {there}");
        let alert = self.draft(AlertKind::Outage, routed_to, cause, "status");
        Some(Alert { state: MISROUTED.into(), advice, ..alert }.into())
    }

    /// Both sites take writes, and the standing fence is not in charge: no move has left the other site behind.
    pub(super) fn two_writers(&mut self) -> Cause {
        if self.moved_since().is_some() || self.is_run_moving_users() {
            return Cause::Absent;
        }
        if !self.has_read_two_writers() {
            let has_one = |sites: &SitesReading| {
                [Site::Local, Site::Remote].map(|site| sites.can_serve(site)).contains(&Some(false))
            };
            return if self.sites().is_some_and(has_one) { Cause::Absent } else { Cause::Undecided };
        }
        let active = self.durable.role.active_site();
        let standby = self.site(active.other());
        let cause = format!("Nexus takes writes at {standby} too, although {} is the active site", self.site(active));
        let advice = format!(
            "Make Nexus at {standby} read-only, or stop it. If users are meant to work there, run `{}`",
            self.declare_command(active.other())
        );
        Alert { advice, ..self.draft(AlertKind::OldPrimaryReturned, active.other(), cause, "status") }.into()
    }

    /// Production does not use the image that is mirrored.
    pub(super) fn wrong_volume(&mut self) -> Cause {
        if self.durable.open_run().is_some_and(|run| run.kind.is_restore()) {
            return Cause::Undecided;
        }
        let Some(why) = self.why_unprotected().filter(|_| self.durable.role == Role::AtRemote) else {
            let is_unread = self.durable.volumes.remote == VolumeState::Unknown && self.durable.role == Role::AtRemote;
            return if is_unread { Cause::Undecided } else { Cause::Absent };
        };
        let cause = format!("The standby gets none of the new uploads: {why}");
        let advice = match self.durable.volumes.remote {
            VolumeState::Overwritten { .. } => {
                "Nexus must not run on it: see docs/on-call.md, \"An image that is partly overwritten\""
            }
            _ => {
                "That is expected while the daemon there has the service on a clone, until its `return`. Otherwise see \
                 docs/on-call.md, \"The claim leads to another image\""
            }
        };
        let alert = self.draft(AlertKind::NotReady, Site::Remote, cause, "status");
        Alert { state: why, advice: advice.into(), ..alert }.into()
    }

    /// A clone at this site is in the way of a takeover.
    pub(super) fn clone_in_the_way(&mut self) -> Cause {
        let Some(why) = self.why_clone_is_in_the_way() else {
            let is_unread = self.durable.volumes.local == VolumeState::Unknown && self.durable.role == Role::AtRemote;
            return if is_unread && self.durable.leftover.is_empty() { Cause::Undecided } else { Cause::Absent };
        };
        let alert = self.draft(AlertKind::NotReady, Site::Local, format!("No failover can start: {why}"), "status");
        Alert { command: self.declare_command(Site::Remote), ..alert }.into()
    }

    /// What an operator must decide about a clone that no run will remove.
    pub(super) fn why_clone_is_in_the_way(&self) -> Option<String> {
        let clone = self.durable.stray_clone()?;
        let image = &clone.image;
        let here = self.site(Site::Local);
        let there = self.site(Site::Remote);
        let set_aside = self.declare_command(Site::Remote);
        Some(match clone.may_have_served() {
            true => format!(
                "the clone {image} at {here} has served users, and may hold uploads that {there} lacks. To go on with it, run `{}`. To \
                 go on at {there} and keep only its image, run `{set_aside}`",
                self.declare_command(Site::Local)
            ),
            false => format!(
                "the clone {image} at {here} is of a run that this daemon does not know: `{set_aside}` sets it aside"
            ),
        })
    }
}
