//! The rules about which site takes writes, which volume it uses, and where the route points (X7, X9).

use super::presence::{Description, Presence};
use crate::advise::CHECK_MARK;
use crate::decide::no_copy::why_no_return;
use crate::decide::situation::{checked_advice, read_situation};
use crate::decide::standing_fence::writer_at_old_site;
use crate::detect::Facts;
use crate::model::{
    Domain, PageKind, Problem, Purpose, Role, Run, RunKind, SecondWriter, Site, SitesReading, Situation, Step, Users,
    VolumeState, Writes,
};

pub(super) fn old_site_writes(pair: &Facts<'_>) -> Presence {
    if pair.moved_since().is_none() {
        // A return that takes charge of that Nexus has yet to stop it.
        let has_to_stop = |run: &Run| run.entry(Step::Preserve).is_some() && !run.is_done(Step::Preserve);
        return Presence::absent_if(!pair.durable.open_run().is_some_and(has_to_stop));
    }
    let returned = pair.watch.alarms.returned;
    // A machine that is switched off may never be read as Down.
    let is_gone = pair.failure_histories(Site::Remote, |domain| domain == Domain::Service).all(|one| one.failing);
    let writes = pair.watch.fence.reading.map(|(_, writers)| writers.remote);
    let is_fenced = matches!(writes, Some(Writes::Refused | Writes::NoAnswer));
    let holds = returned.serving && (!is_gone || writes == Some(Writes::Accepted)) || returned.both_ms.is_some();
    let Some(cause) = pair.watch.inputs.last_page(PageKind::OldPrimaryReturned).filter(|_| holds) else {
        return if is_fenced { absent_unless_cut_off(pair, writes) } else { Presence::absent_once_settled(pair) };
    };
    if pair.rules.plan.purpose == Purpose::Route {
        return Description { is_harmless: true, ..Description::new(Site::Remote, cause, "return") }.into();
    }
    let writer = writer_at_old_site(pair);
    if let SecondWriter::OldSite(_) = writer {
        return of_writer(pair, writer, Description::new(Site::Remote, cause, "status")).into();
    }
    let remote = pair.site(Site::Remote);
    // A Nexus that does not answer may still take writes.
    let is_harmless = writes == Some(Writes::Refused);
    let (state, cause) = match is_harmless {
        true => ("read-only", format!("An image is primary at both sites. Nexus at {remote} is read-only")),
        false => ("silent", format!("An image is primary at both sites. Nexus at {remote} does not answer")),
    };
    let found = of_writer(pair, writer, Description::new(Site::Remote, cause, "status"));
    Description { is_harmless, state: state.into(), ..found }.into()
}

/// Adds what to do about `writer`.
fn of_writer(pair: &Facts<'_>, writer: SecondWriter, found: Description) -> Description {
    found.following(
        pair,
        checked_advice(pair, &Situation { second_writer: Some(writer), ..read_situation(pair, Users::Served(&[])) }),
    )
}

/// Both sites take writes, and the standing fence is not in charge: no move has left the other site behind.
pub(super) fn standby_writes(pair: &Facts<'_>) -> Presence {
    let is_stuck = pair.durable.open_run().is_some_and(|run| run.stuck().next().is_some());
    if pair.moved_since().is_some() || pair.is_run_moving_users() && !is_stuck {
        return Presence::Absent;
    }
    // No user reaches the Nexus of a preparation, and it must not be stopped.
    let clone = pair.sites().and_then(|sites| sites.local.volume.as_clone());
    if pair.durable.role == Role::AtRemote && clone.is_some_and(|clone| !clone.may_have_served()) {
        return Presence::Absent;
    }
    if !pair.has_read_two_writers() {
        let has_one = |sites: &SitesReading| {
            [Site::Local, Site::Remote].map(|site| sites.takes_writes(site)).contains(&Some(false))
        };
        return match pair.sites().filter(|sites| has_one(sites)) {
            Some(sites) => absent_unless_cut_off(pair, Some(sites.remote.nexus)),
            None => Presence::Undecided,
        };
    }
    let active = pair.durable.role.active_site();
    let standby = pair.site(active.other());
    let cause = format!("Nexus takes writes at {standby} too, although {} is the active site", pair.site(active));
    of_writer(pair, SecondWriter::Standby, Description::new(active.other(), cause, "status")).into()
}

/// A Nexus at a site that cannot be reached may still take writes. So the alert about two writers stays until another one has opened.
fn absent_unless_cut_off(pair: &Facts<'_>, remote: Option<Writes>) -> Presence {
    let mut probes = pair.failure_histories(Site::Remote, |domain| domain != Domain::Service);
    let is_cut_off = remote == Some(Writes::NoAnswer) && probes.any(|one| one.fault.is_some());
    let is_open = |problem| pair.durable.alert(problem).is_some();
    Presence::absent_if(
        !is_cut_off || [Problem::NoStandby, Problem::Outage, Problem::StuckRun].into_iter().any(is_open),
    )
}

/// Production does not use the image that is mirrored.
pub(super) fn wrong_volume(pair: &Facts<'_>) -> Presence {
    if pair.durable.open_run().is_some_and(|run| run.kind.is_restore() || run.kind.is_return()) {
        return Presence::Undecided;
    }
    let stands_by = pair.durable.role == Role::AtRemote;
    let Some(why) = pair.why_unprotected().filter(|_| stands_by) else {
        return Presence::absent_if(pair.durable.volumes.remote != VolumeState::Unknown || !stands_by);
    };
    let cause = format!("The standby gets none of the new uploads: {why}");
    let advice = match pair.durable.volumes.remote {
        VolumeState::Overwritten { .. } if pair.overwrite_mark() == Some(Site::Local) => CHECK_MARK,
        VolumeState::Overwritten { .. } => {
            "Nexus must not run on it: see docs/on-call.md, \"An image that is partly overwritten\""
        }
        _ => {
            "That is expected while the daemon there has the service on a clone, until its `return`. Otherwise see \
             docs/on-call.md, \"The claim leads to another image\""
        }
    };
    Description { state: why, ..Description::new(Site::Remote, cause, "status").advising(advice) }.into()
}

pub(super) fn stray_clone(pair: &Facts<'_>) -> Presence {
    let Some(why) = pair.why_clone_is_in_the_way() else {
        let is_unread = pair.durable.volumes.local == VolumeState::Unknown && pair.durable.role == Role::AtRemote;
        return Presence::absent_if(!is_unread || pair.durable.outstanding.removable_clone().is_some());
    };
    let found = Description::new(Site::Local, format!("No failover can start: {why}"), "status");
    Description { command: Some(pair.declare_command(Site::Remote)), ..found }.into()
}

/// The other site's daemon reports whether that site could take over. This daemon detects only three cases: the service runs on a
/// clone, it stays on an image that the other site does not copy yet, or the other site is down.
pub(super) fn no_standby(pair: &Facts<'_>) -> Presence {
    let (here, there) = (pair.this_site(), pair.site(Site::Remote));
    let mut probes = pair.failure_histories(Site::Remote, |domain| pair.matters_at_standby(domain));
    let has_stayed =
        || pair.durable.run.as_ref().is_some_and(|run| run.kind == RunKind::Stay) && !pair.is_sole_primary();
    let (why, advice) = match pair.durable.role {
        Role::AtLocal if pair.rules.plan.purpose.is_failover() && pair.durable.runs_on_a_clone() => (
            format!("it runs on a clone that is not copied to {there}"),
            match why_no_return(pair) {
                Some(_) => "Keep it here with `stay`, and make the other site the standby",
                None => "Once the other site is up, `return` the service, or keep it here with `stay` and `reprotect`",
            },
        ),
        Role::AtLocal if probes.any(|one| !one.healthy) => (format!("{there} is down"), ""),
        Role::AtLocal if pair.is_replicated().map_or_else(has_stayed, |is_replicated| !is_replicated) => {
            (format!("its image is not mirrored to {there} yet"), "Run `reprotect` at the other site")
        }
        // A site that is back may take writes, which only readings of both sites show.
        Role::AtLocal if pair.rules.plan.reads_sites => {
            return Presence::absent_if(pair.has_read_writers_since_return());
        }
        _ => return Presence::Absent,
    };
    // A site that was down at the move may take writes, and the alerts of the outage and of the run end now.
    let mut signals =
        pair.watch.seen.voters(pair.rules, Site::Remote).filter(|(probe, _)| pair.matters_at_standby(probe.domain));
    let is_urgent = pair.rules.plan.purpose.is_failover()
        && signals.any(|(_, signal)| signal.state.is_down() && signal.since.boot_ms < pair.watch.role_since_ms);
    let cause = format!("The service at {here} has no standby: {why}");
    Description { is_urgent, ..Description::new(Site::Local, cause, "status").advising(advice) }.into()
}

pub(super) fn route_mismatch(pair: &Facts<'_>) -> Presence {
    let active = pair.durable.role.active_site();
    match (&pair.watch.inputs.route, pair.watch.alarms.elsewhere) {
        (Some(cause), Some((_, true))) => Description::new(active, cause, "status").into(),
        (_, Some(_)) => Presence::absent_if(pair.misrouted_to().is_some()),
        (_, None) if pair.watch.alarms.routed_to == Some(active) => Presence::Absent,
        (_, None) => Presence::absent_once_settled(pair),
    }
}
