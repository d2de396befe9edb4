//! Detects and reports that the old site accepts writes again. `decide/standing_fence.rs` fences it. Writes there never
//! make it the active site automatically (S12).

use super::effects::Effects;
use super::facts::Facts;
use super::observations::Observations;
use super::signal::Signal;
use super::watch::WatchState;
use crate::model::note::{FROZEN, UNCHANGING};
use crate::model::{
    Domain, Notes, PageKind, PairPolicy, Purpose, Record, Role, Run, Site, Step, StepStatus, Writers, Writes, signed,
};

/// Ceph keeps reporting the status of a dead mirror daemon for 30 s, so a reading is trusted only well after that.
const STALE_STATUS_MS: u64 = 60_000;

impl Facts<'_> {
    /// Describes the evidence that the old site accepts writes although it must not.
    pub(crate) fn second_writer(&self, since_ms: u64) -> Option<String> {
        let (remote, last) = (self.site(Site::Remote), self.durable.run.as_ref());
        // After a planned move the old site answers because it is read-only, or because its own daemon has moved the service back.
        let is_expected = last.is_some_and(|run| run.kind.is_switchover() || run.kind.swaps_roles());
        let by_probe = || {
            let probe = serving(&self.watch.seen, self.rules, since_ms).filter(|_| !is_expected)?;
            Some(match self.rules.plan.purpose {
                Purpose::Failover => format!("Nexus at {remote} serves again (probe {probe})"),
                Purpose::Watch | Purpose::Route => format!("{remote} serves again (probe {probe})"),
            })
        };
        if !self.rules.plan.standing_fence {
            return by_probe();
        }
        let (at_ms, writers) = self.watch.fence.reading.filter(|(at_ms, _)| *at_ms >= since_ms)?;
        match writers.remote {
            Writes::Accepted => {
                let is_handed_over = self.durable.role == Role::AtLocal
                    && !self.durable.runs_on_a_clone()
                    && (writers.local == Writes::Refused
                        || writers.local == Writes::NoAnswer && last.is_some_and(|run| !run.kind.is_failover()));
                (!is_handed_over).then(|| format!("Nexus at {remote} takes writes again"))
            }
            Writes::Refused => None,
            // A probe that keeps getting answers reaches the site by another network path.
            Writes::NoAnswer => {
                let silent_since_ms = Some(self.watch.fence.unchanged_since_ms);
                let is_answered =
                    |s: &Signal| s.state.is_up() && s.since.boot_ms < at_ms && s.last_up_ms > silent_since_ms;
                let mut probes = self.watch.seen.remote(self.rules, Domain::Service);
                by_probe().filter(|_| probes.any(|(_, signal)| is_answered(signal)))
            }
            Writes::Unknown => by_probe(),
        }
    }

    /// Since when this site may accept writes, as far as this process knows, in milliseconds of `Now::boot_ms`.
    pub(crate) fn moved_since(&self) -> Option<u64> {
        if self.durable.open_run().is_some_and(|run| controls_old_site(run, self.durable.pause.is_some())) {
            return None;
        }
        let writes_here = |run: &Run| run.entry(Step::Promote).or_else(|| run.entry(Step::Release))?.began;
        let began = self.durable.open_run().and_then(writes_here);
        let role_since_ms = self.watch.role_since_ms;
        match (&self.durable.role, began) {
            (Role::AtRemote, _) => None,
            // While the service moves away from this site, Nexus serves at the other site before the route is switched.
            (Role::AtLocal, _) if self.durable.at_home => None,
            (Role::AtLocal, _) => Some(role_since_ms),
            (Role::Moving { .. }, Some(at)) if at.boot_id == self.now.boot_id => Some(at.boot_ms.max(role_since_ms)),
            (Role::Moving { .. }, began) => {
                (began.is_some() || self.durable.incomplete_run.is_some()).then_some(role_since_ms)
            }
        }
    }
}

/// The local images may be primary, so a remote Nexus that serves is a second writer.
pub(super) fn watch_for_return(effects: &mut Effects<'_>) {
    let Some(since_ms) = effects.moved_since() else { return };
    let reported = effects.watch.alarms.returned;
    let served = effects.second_writer(since_ms);
    let is_fenced = served.is_none() && writers(effects, since_ms).is_some_and(|read| read.remote != Writes::Unknown);
    let takes_writes = writers(effects, since_ms).is_some_and(|read| read.remote == Writes::Accepted);
    let still_reported = reported.serving && !is_fenced && (takes_writes || !is_silent(effects));
    let both = two_primaries(effects.watch, since_ms);
    effects.alarms_mut().returned.serving = still_reported;
    note_two_primaries(effects, both.is_some());
    let remote = effects.site(Site::Remote).to_owned();
    let is_image_only = served.is_none();
    let seen = match (served, both) {
        (Some(seen), _) if !still_reported => {
            effects.alarms_mut().returned.serving = true;
            seen
        }
        (None, Some(image)) if !still_reported && reported.both_ms.is_none() => {
            format!("image {image} is primary at both sites")
        }
        _ => return,
    };
    effects.journal(Record::OldPrimaryReturned { pair: effects.name(), seen: seen.clone(), is_image_only });
    let rest = match effects.durable.role {
        Role::AtLocal => format!("The route stays at {}", effects.site(Site::Local)),
        Role::AtRemote | Role::Moving { .. } => {
            "The images at the standby site may be primaries already, and the failover is not over".into()
        }
    };
    if effects.rules.plan.purpose == Purpose::Route {
        let (here, pair) = (effects.site(Site::Local), &effects.rules.name);
        let message = format!("{seen}. Traffic is still routed to {here}: `understudy return {pair}` routes it back");
        return effects.page(PageKind::OldPrimaryReturned, message);
    }
    effects.page(
        PageKind::OldPrimaryReturned,
        format!("{seen}. Both sites may take writes: keep users away from {remote}. {rest}"),
    );
}

/// Applies a reading of which sites accept writes.
pub(crate) fn read_writers(pair: &mut Effects<'_>, started_ms: u64, writers: Writers) {
    let Some(since_ms) = pair.moved_since() else { return };
    let before_ms = pair.watch.fence.reading.map_or(since_ms, |(at_ms, _)| at_ms);
    if started_ms < before_ms {
        return;
    }
    let before = pair.fence_mut().reading.replace((started_ms, writers));
    if before.is_none_or(|(_, before)| before.remote != writers.remote) {
        pair.fence_mut().unchanged_since_ms = started_ms;
    }
    if writers.remote != pair.durable.old_site.writes {
        let after_wall_ms = pair.now.wall_ms.saturating_sub(signed(pair.now.boot_ms.saturating_sub(before_ms)));
        pair.journal(Record::OldSiteRead { pair: pair.name(), writes: writers.remote, after_wall_ms });
    }
}

/// The newest reading of which sites accept writes, if it began at or after `since_ms`.
fn writers(pair: &Facts<'_>, since_ms: u64) -> Option<Writers> {
    pair.watch.fence.reading.filter(|(at_ms, _)| *at_ms >= since_ms).map(|(_, writers)| writers)
}

/// Whether the remote Nexus is steadily down. A flapping Nexus counts as a single return.
fn is_silent(pair: &Facts<'_>) -> bool {
    let mut service = pair.watch.seen.remote(pair.rules, Domain::Service);
    service.all(|(_, signal)| signal.state.is_down() && !signal.is_flapping(&pair.rules.flap, pair.now))
}

/// An image that is primary at both sites, by a reading that began long enough after the local one was promoted.
fn two_primaries(watch: &WatchState, since_ms: u64) -> Option<String> {
    let (_, facts) = watch.seen.mirror.as_ref().filter(|(at_ms, _)| *at_ms > since_ms + STALE_STATUS_MS)?;
    let both = facts.images.iter().find(|image| image.primary && image.peer_primary)?;
    Some(both.image.to_string())
}

fn note_two_primaries(pair: &mut Effects<'_>, both: bool) {
    let Some((at_ms, _)) = pair.watch.seen.mirror else { return };
    let returned = &mut pair.alarms_mut().returned;
    if both {
        returned.both_ms = Some(at_ms);
    } else if returned.both_ms.is_some_and(|last| at_ms > last + STALE_STATUS_MS) {
        returned.both_ms = None;
    }
}

/// Whether `run` starts and stops Nexus at the old site itself. `carry` may start it, and leaves it to the fence once it is read-only.
fn controls_old_site(run: &Run, is_paused: bool) -> bool {
    let notes = Notes::of(&run.notes);
    // Earlier releases wrote only the second note.
    let is_read_only = notes.has(Step::Carry, &UNCHANGING) || notes.has(Step::Carry, &FROZEN);
    let starts_it = matches!(
        run.entry(Step::Carry).map(|entry| &entry.status),
        Some(StepStatus::Running { .. } | StepStatus::Waiting { .. })
    ) && !is_read_only;
    let keeps_it_stopped = run.was_begun(Step::Preserve) && run.stuck().next().is_none();
    // A run that waits for an operator would not notice a Nexus that takes writes.
    let is_in_charge = (starts_it || keeps_it_stopped) && !is_paused;
    run.kind.swaps_roles() || run.entry(Step::CopyBack).is_some() && (is_in_charge || run.was_begun(Step::Home))
}

/// A probe that finds the remote Nexus Up, by a reading or a state change since `since_ms`.
fn serving(seen: &Observations, rules: &PairPolicy, since_ms: u64) -> Option<String> {
    let new = |signal: &Signal| signal.read_since(since_ms) || signal.since.boot_ms >= since_ms;
    let up = |signal: &Signal| signal.state.is_up() && signal.last.is_up() && new(signal);
    seen.remote(rules, Domain::Service).find(|(_, signal)| up(signal)).map(|(probe, _)| probe.name.clone())
}
