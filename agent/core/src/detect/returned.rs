//! The return of a site after its service has moved away: it is reported each time, and nothing else happens. No
//! write ever makes it the active site by itself (S12).

use super::context::PairContext;
use super::observations::Observations;
use super::signal::Signal;
use crate::model::{Domain, PageKind, PairPolicy, Purpose, Record, Role, Run, RunKind, Site, Step};

/// What is known of a mirror daemon that has died counts as news for half a minute; a reading is believed well after
/// that.
const OLD_NEWS_MS: u64 = 60_000;

impl PairContext<'_> {
    /// The local images may be primaries: a remote Nexus that serves beside them is a second writer.
    pub(super) fn watch_for_return(&mut self) {
        let Some(since_ms) = self.moved_since() else { return };
        let told = self.watch.alarms.returned;
        let still_told = told.serving && !self.is_silent();
        // No Nexus runs on a demoted image: one that serves there was moved back, or shows as a second primary.
        let demoted = self.durable.run.as_ref().is_some_and(|run| run.kind.swaps_roles());
        let served = serving(&self.watch.seen, self.rules, since_ms).filter(|_| !demoted);
        let both = self.two_primaries(since_ms);
        self.watch.alarms.returned.serving = still_told;
        self.note_two_primaries(both.is_some());
        let remote = self.site(Site::Remote).to_owned();
        let seen = match (served, both) {
            (Some(probe), _) if !still_told => {
                self.watch.alarms.returned.serving = true;
                format!("Nexus at {remote} serves again (probe {probe})")
            }
            (None, Some(image)) if !still_told && told.both_ms.is_none() => {
                format!("image {image} is primary at both sites")
            }
            _ => return,
        };
        self.journal(Record::OldPrimaryReturned { pair: self.name(), seen: seen.clone() });
        let rest = match self.durable.role {
            Role::AtLocal => format!("The route stays at {}", self.site(Site::Local)),
            Role::AtRemote | Role::Moving { .. } => {
                "The images at the standby site may be primaries already, and the failover is not over".into()
            }
        };
        let is_refenced = |run: &Run| run.is_done(Step::Refence) && run.warnings().next().is_none();
        let read_only =
            |run: &Run| !run.kind.is_failover() && run.fence_confirmed().is_some() || is_refenced(run);
        if self.rules.plan.purpose == Purpose::Route {
            let (here, pair) = (self.site(Site::Local), &self.rules.name);
            let message = format!("{seen}. Users are still led to {here}: `understudy return {pair}` leads them back");
            return self.page(PageKind::OldPrimaryReturned, message);
        }
        let advice = match self.durable.run.as_ref().is_some_and(read_only) {
            true => format!("It was made read-only and should be so still. {rest}"),
            false => format!("Both sites may take writes: keep users away from {remote} and stop its Nexus. {rest}"),
        };
        self.page(PageKind::OldPrimaryReturned, format!("{seen}. {advice}"));
    }

    /// Since when writes may be taken here, as far as this process knows, in milliseconds of `Now::boot_ms`.
    pub(crate) fn moved_since(&self) -> Option<u64> {
        // Who has moved away from a site that is up expects it to be.
        let is_moved_back =
            |run: &Run| run.kind.swaps_roles() || run.entry(Step::CopyBack).is_some() && run.was_begun(Step::Carry);
        let planned = |run: &Run| run.kind == RunKind::Switchover || is_moved_back(run) && !run.has_ended();
        if self.durable.run.as_ref().is_some_and(planned) {
            return None;
        }
        let writes_here = |run: &Run| run.entry(Step::Promote).or_else(|| run.entry(Step::Release))?.began;
        let began = self.durable.open_run().and_then(writes_here);
        let role_since_ms = self.watch.role_since_ms;
        match (&self.durable.role, began) {
            (Role::AtRemote, _) => None,
            // While the service moves away from here, Nexus serves there before the route leads there.
            (Role::AtLocal, _) if self.durable.at_home => None,
            (Role::AtLocal, _) => Some(role_since_ms),
            (Role::Moving { .. }, Some(at)) if at.boot_id == self.now.boot_id => Some(at.boot_ms.max(role_since_ms)),
            (Role::Moving { .. }, began) => {
                (began.is_some() || self.durable.half_way.is_some()).then_some(role_since_ms)
            }
        }
    }

    /// Whether the remote Nexus has ceased to serve for good: what goes up and down all the time is one return.
    fn is_silent(&self) -> bool {
        let mut service = self.watch.seen.remote(self.rules, Domain::Service);
        service.all(|(_, signal)| signal.state.is_down() && !signal.is_flapping(&self.rules.flap, self.now))
    }

    /// An image that is primary at both sites, by a reading that began long enough after the local one was promoted.
    fn two_primaries(&self, since_ms: u64) -> Option<String> {
        let (_, facts) = self.watch.seen.mirror.as_ref().filter(|(at_ms, _)| *at_ms > since_ms + OLD_NEWS_MS)?;
        let both = facts.images.iter().find(|image| image.primary && image.peer_primary)?;
        Some(both.image.to_string())
    }

    fn note_two_primaries(&mut self, both: bool) {
        let Some((at_ms, _)) = self.watch.seen.mirror else { return };
        let returned = &mut self.watch.alarms.returned;
        if both {
            returned.both_ms = Some(at_ms);
        } else if returned.both_ms.is_some_and(|last| at_ms > last + OLD_NEWS_MS) {
            returned.both_ms = None;
        }
    }
}

/// The probe that finds the remote Nexus Up, by a reading or a change of state since then.
fn serving(seen: &Observations, rules: &PairPolicy, since_ms: u64) -> Option<String> {
    let new = |signal: &Signal| signal.read_since(since_ms) || signal.since.boot_ms >= since_ms;
    let up = |signal: &Signal| signal.state.is_up() && signal.last.is_up() && new(signal);
    seen.remote(rules, Domain::Service).find(|(_, signal)| up(signal)).map(|(probe, _)| probe.name.clone())
}
