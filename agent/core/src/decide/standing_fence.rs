//! Keeps the old site fenced until an operator moves the service back (X7).
//!
//! The daemon keeps checking whether that site accepts writes. If it does, the fence is applied again, with the
//! authority of the run that moved the service. Start reading at [`keep_fenced`].

use std::time::Duration;

use super::start::new_run;
use crate::detect::{Effects, Facts};
use crate::model::{
    Authority, Command, Domain, DurablePair, Ending, FenceOutcome, FenceState, GateState, PageKind, Phase, Record,
    Role, Routed, Run, RunKind, SecondWriter, Site, Step, StepInput, Writers, Writes, backoff, closed, millis,
};
use crate::run::begin::input_for;

/// The longest pause between two attempts that have no effect.
const MAX_PAUSE: Duration = Duration::from_secs(60);

/// An older reading allows no fence: the route may have changed since.
const READING_VALID: Duration = Duration::from_secs(10);

/// Called after every event.
pub(crate) fn keep_fenced(pair: &mut Effects<'_>) {
    let Some(since_ms) = pair.moved_since().filter(|_| pair.rules.plan.standing_fence) else {
        pair.fence_mut().reading = None;
        return;
    };
    if pair.watch.fence.requested_ms.is_none_or(|at| pair.now.since(at) >= between_readings(pair)) {
        pair.fence_mut().requested_ms = Some(pair.now.boot_ms);
        let answers = pair.watch.seen.remote(pair.rules, Domain::Service).any(|(_, signal)| signal.last.is_up());
        pair.send(Command::ReadWriters { pair: pair.id, answers });
    }
    let fence = &pair.watch.fence;
    let Some((at_ms, writers)) = fence.reading.filter(|(at_ms, _)| !fence.under_way && *at_ms >= fence.ended_ms) else {
        return;
    };
    let is_due =
        (fence.attempts == 0 || at_ms >= fence.ended_ms + fence.pause_ms) && pair.now.since(at_ms) < READING_VALID;
    if pair.second_writer(since_ms).is_none() {
        report_fenced(pair, writers.remote);
    } else if is_due && fence_obstacle(pair, writers).is_none() {
        refence(pair, writers);
    }
}

/// Reports that the fence has taken effect, according to a reading made after the last attempt.
fn report_fenced(pair: &mut Effects<'_>, writes: Writes) {
    pair.fence_mut().problem = None;
    if std::mem::take(&mut pair.fence_mut().attempts) == 0 || writes == Writes::Accepted {
        return;
    }
    let remote = pair.site(Site::Remote);
    let effect = if writes == Writes::Refused { "was made read-only" } else { "stopped answering" };
    let message = format!(
        "{remote} could take writes after the service had moved, and is now fenced: its Nexus {effect}. If files were uploaded \
         to {remote} meanwhile, they were not copied"
    );
    pair.page(PageKind::Warning, message);
}

/// Half the period of the fastest service probe, so that reading and fencing together take less than two periods.
fn between_readings(pair: &Facts<'_>) -> Duration {
    let periods = pair.watch.seen.remote(pair.rules, Domain::Service).map(|(probe, _)| probe.period);
    periods.min().unwrap_or(Duration::from_secs(5)) / 2
}

fn refence(pair: &mut Effects<'_>, writers: Writers) {
    // After a move by hand the journal may have no run.
    let unjournaled = || new_run(pair, RunKind::Takeover, Authority::Unapproved);
    let run = &pair.durable.run.clone().unwrap_or_else(unjournaled);
    let epoch = pair.durable.epoch;
    let lease_until_ms = pair.watch.lease_until_ms;
    let key = format!("{}/standing-fence/{}", run.id, pair.now.wall_ms);
    let input = StepInput { epoch, key, ..input_for(pair, run, Step::Fence, 1) };
    pair.fence_mut().under_way = true;
    pair.journal(Record::RefenceBegun { pair: pair.name(), writers, epoch, lease_until_ms });
    pair.send(Command::Refence { pair: pair.id, input: Box::new(input) });
}

/// An attempt has ended. The next reading starts at once, and shows whether the fence holds.
pub(crate) fn end_refence(pair: &mut Effects<'_>, outcome: FenceOutcome) {
    let now = pair.now;
    if !std::mem::take(&mut pair.fence_mut().under_way) {
        return;
    }
    pair.journal(Record::RefenceEnded { pair: pair.name(), outcome: outcome.clone() });
    let interval = between_readings(pair);
    let fence = pair.fence_mut();
    let pause = if fence.attempts == 0 { Duration::ZERO } else { backoff(interval, fence.attempts).min(MAX_PAUSE) };
    (fence.requested_ms, fence.ended_ms, fence.pause_ms) = (None, now.boot_ms, millis(pause));
    fence.attempts = fence.attempts.saturating_add(1);
    fence.problem = match outcome {
        FenceOutcome::Unconfirmed { why } => Some(why),
        FenceOutcome::Confirmed { .. } => None,
    };
}

/// Why the old site is not fenced although it takes writes.
fn fence_obstacle(pair: &Facts<'_>, writers: Writers) -> Option<String> {
    let gates: [GateState; 3] = [pair.mode_gate(false), pair.pause_gate(), pair.lease_gate()];
    if let Some(gate) = closed(&gates) {
        return Some(format!("{}: {}", gate.gate, gate.value));
    }
    let run = pair.durable.run.as_ref().filter(|run| has_authority(pair.durable, run));
    if lacks_authority(pair.durable) {
        return Some("no run of this daemon has moved the service".into());
    }
    let needs_evidence = pair.rules.plan.reads_sites;
    if let Some(run) = run.filter(|run| run.is_moving() && !run.has_ended()) {
        let is_committed = run.plan().no_return.is_some_and(|step| run.is_done(step));
        // A run that is about to switch the route fences the site that it points to. Otherwise users may be back there.
        let is_about_to_switch = run.stuck().next().is_none() && !run.is_done(Step::Route(0));
        if needs_evidence && !is_about_to_switch && !writers.route.spares_the_other_site() {
            return Some("nothing shows that the route points to this site".into());
        }
        // The journal may be older than the sites (X9).
        let is_outdated = needs_evidence && !serves_here(pair, writers);
        return (!is_committed || is_outdated).then(|| format!("run {} has not made this site writable yet", run.id));
    }
    // Recordings of releases that did not read the sites are replayed by their rule.
    let is_only_copy = !needs_evidence && pair.durable.runs_on_a_clone();
    match (writers.route, &pair.durable.role) {
        (Routed::There, _) => Some("the route points to it".into()),
        (Routed::Unknown, _) if pair.route_targets().iter().any(|target| target.site == Some(Site::Remote)) => {
            Some("a part of the route points to it".into())
        }
        (Routed::Unknown | Routed::Unreadable, Role::Moving { run: incomplete }) => {
            let id = run.map_or(incomplete, |run| &run.id);
            Some(format!("run {id} was abandoned, and nothing shows that the route points to this site"))
        }
        _ if is_only_copy => None,
        (Routed::Unknown, _) => Some("the route cannot be read, so that it may be the active site by now".into()),
        (Routed::Here | Routed::Unreadable, _) if !serves_here(pair, writers) => {
            Some("Nexus here takes no writes, so that the service may be moving there".into())
        }
        (Routed::Here | Routed::Unreadable, _) => None,
    }
}

/// Whether neither a run nor an operator has moved the service here.
fn lacks_authority(durable: &DurablePair) -> bool {
    let is_moved_by_hand =
        durable.role == Role::AtLocal && (durable.declared || durable.volumes.local.served_clone().is_some());
    !is_moved_by_hand && !durable.run.as_ref().is_some_and(|run| has_authority(durable, run))
}

/// Whether `run` has moved the service here, or followed one that did.
fn has_authority(durable: &DurablePair, run: &Run) -> bool {
    let ended = |how: fn(&Ending) -> bool| matches!(&run.phase, Phase::Ended { ending, .. } if how(ending));
    match run.plan().destination {
        Some(Site::Local) => !ended(|how| matches!(how, Ending::Stopped { .. })) || durable.incomplete_run.is_some(),
        Some(Site::Remote) => !ended(|how| *how == Ending::Succeeded),
        None => run.kind.continues_on_clone(),
    }
}

fn serves_here(pair: &Facts<'_>, writers: Writers) -> bool {
    let mut probes =
        pair.watch.seen.voters(pair.rules, Site::Local).filter(|(probe, _)| probe.domain == Domain::Service);
    match writers.local {
        Writes::Accepted => true,
        Writes::Refused | Writes::NoAnswer => false,
        Writes::Unknown if pair.rules.plan.reads_sites => probes.any(|(_, signal)| signal.state.is_up()),
        Writes::Unknown => !probes.any(|(_, signal)| signal.state.is_down()),
    }
}

/// What the fence does about a Nexus at the old site.
fn fence_state(pair: &Facts<'_>) -> FenceState {
    let fence = &pair.watch.fence;
    let Some((_, writers)) = fence.reading.filter(|_| pair.watch.alarms.returned.serving) else {
        return FenceState::Unread;
    };
    let works_here = writers.route == Routed::Here && serves_here(pair, writers);
    match (fence_obstacle(pair, writers), &fence.problem) {
        (Some(why), _) if works_here && lacks_authority(pair.durable) => FenceState::Unauthorised(why),
        (Some(why), _) => FenceState::Withheld(why),
        (None, Some(why)) => FenceState::Failing(why.clone()),
        (None, None) => FenceState::Applying,
    }
}

/// What takes writes at the site that the service has left: Nexus, or only an image that is primary there.
pub(crate) fn writer_at_old_site(pair: &Facts<'_>) -> SecondWriter {
    let writes = pair.watch.fence.reading.map(|(_, writers)| writers.remote);
    match matches!(writes, Some(Writes::Refused | Writes::NoAnswer)) && !pair.watch.alarms.returned.serving {
        true => SecondWriter::Image,
        false => SecondWriter::OldSite(fence_state(pair)),
    }
}
