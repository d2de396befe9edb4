//! Keeps the old site fenced until an operator moves the service back (X7).
//!
//! The daemon keeps checking whether that site accepts writes. If it does, the fence is applied again, with the
//! authority of the run that moved the service. Start reading at [`PairContext::keep_fenced`].

use std::time::Duration;

use super::start::new_run;
use crate::detect::PairContext;
use crate::model::{
    Authority, Command, Domain, Ending, FenceOutcome, FenceState, GateState, PageKind, Phase, Record, Role, Routed,
    Run, RunKind, SecondWriter, Site, Step, StepInput, Writers, Writes, backoff, closed, millis,
};

/// The longest pause between two attempts that have no effect.
const MAX_PAUSE: Duration = Duration::from_secs(60);

/// An older reading allows no fence: the route may have changed since.
const READING_VALID: Duration = Duration::from_secs(10);

impl PairContext<'_> {
    /// Called after every event.
    pub(crate) fn keep_fenced(&mut self) {
        let Some(since_ms) = self.moved_since().filter(|_| self.rules.plan.standing_fence) else {
            self.watch.fence.reading = None;
            return;
        };
        if self.watch.fence.requested_ms.is_none_or(|at| self.now.since(at) >= self.between_readings()) {
            self.watch.fence.requested_ms = Some(self.now.boot_ms);
            let answers = self.watch.seen.remote(self.rules, Domain::Service).any(|(_, signal)| signal.last.is_up());
            self.out.push(Command::ReadWriters { pair: self.id, answers });
        }
        let fence = &self.watch.fence;
        let Some((at_ms, writers)) = fence.reading.filter(|(at_ms, _)| !fence.under_way && *at_ms >= fence.ended_ms)
        else {
            return;
        };
        let is_due =
            (fence.attempts == 0 || at_ms >= fence.ended_ms + fence.pause_ms) && self.now.since(at_ms) < READING_VALID;
        if self.second_writer(since_ms).is_none() {
            self.report_fenced(writers.remote);
        } else if is_due && self.fence_obstacle(writers).is_none() {
            self.refence(writers);
        }
    }

    /// Reports that the fence has taken effect, according to a reading made after the last attempt.
    fn report_fenced(&mut self, writes: Writes) {
        self.watch.fence.problem = None;
        if std::mem::take(&mut self.watch.fence.attempts) == 0 || writes == Writes::Accepted {
            return;
        }
        let remote = self.site(Site::Remote);
        let effect = if writes == Writes::Refused { "was made read-only" } else { "stopped answering" };
        let message = format!(
            "{remote} could take writes after the service had moved, and was fenced again: its Nexus {effect}. Any uploads of that time \
             were not copied from {remote}"
        );
        self.page(PageKind::Warning, message);
    }

    /// Half the period of the fastest service probe, so that reading and fencing together take less than two periods.
    fn between_readings(&self) -> Duration {
        let periods = self.watch.seen.remote(self.rules, Domain::Service).map(|(probe, _)| probe.period);
        periods.min().unwrap_or(Duration::from_secs(5)) / 2
    }

    fn refence(&mut self, writers: Writers) {
        // After a move by hand the journal may have no run.
        let unjournaled = || new_run(self, RunKind::Takeover, Authority::Unapproved);
        let run = &self.durable.run.clone().unwrap_or_else(unjournaled);
        let epoch = self.durable.epoch;
        let lease_until_ms = self.watch.lease_until_ms;
        let key = format!("{}/standing-fence/{}", run.id, self.now.wall_ms);
        let input = StepInput { epoch, key, ..self.input_for(run, Step::Fence, 1) };
        self.watch.fence.under_way = true;
        self.journal(Record::RefenceBegun { pair: self.name(), writers, epoch, lease_until_ms });
        self.out.push(Command::Refence { pair: self.id, input: Box::new(input) });
    }

    /// An attempt has ended. The next reading starts at once, and shows whether the fence holds.
    pub(crate) fn refenced(&mut self, outcome: FenceOutcome) {
        if !std::mem::take(&mut self.watch.fence.under_way) {
            return;
        }
        self.journal(Record::RefenceEnded { pair: self.name(), outcome: outcome.clone() });
        let interval = self.between_readings();
        let fence = &mut self.watch.fence;
        let pause = if fence.attempts == 0 { Duration::ZERO } else { backoff(interval, fence.attempts).min(MAX_PAUSE) };
        (fence.requested_ms, fence.ended_ms, fence.pause_ms) = (None, self.now.boot_ms, millis(pause));
        fence.attempts = fence.attempts.saturating_add(1);
        fence.problem = match outcome {
            FenceOutcome::Unconfirmed { why } => Some(why),
            FenceOutcome::Confirmed { .. } => None,
        };
    }

    /// Why the old site is not fenced although it takes writes.
    fn fence_obstacle(&self, writers: Writers) -> Option<String> {
        let gates: [GateState; 3] = [self.mode_gate(false), self.pause_gate(), self.lease_gate()];
        if let Some(gate) = closed(&gates) {
            return Some(format!("{}: {}", gate.gate, gate.value));
        }
        let run = self.durable.run.as_ref().filter(|run| self.has_authority(run));
        if self.lacks_authority() {
            return Some("no run of this daemon has moved the service".into());
        }
        let needs_evidence = self.rules.plan.reads_sites;
        if let Some(run) = run.filter(|run| run.is_moving() && !run.has_ended()) {
            let is_committed = run.plan().no_return.is_some_and(|step| run.is_done(step));
            // A run that is about to switch the route fences the site that it points to. Otherwise users may be back there.
            let is_about_to_switch = run.stuck().next().is_none() && !run.is_done(Step::Route(0));
            if needs_evidence && !is_about_to_switch && !writers.route.spares_the_other_site() {
                return Some("nothing shows that the route points to this site".into());
            }
            // The journal may be older than the sites (X9).
            let is_outdated = needs_evidence && !self.serves_here(writers);
            return (!is_committed || is_outdated)
                .then(|| format!("run {} has not made this site writable yet", run.id));
        }
        // Recordings of releases that did not read the sites are replayed by their rule.
        let is_only_copy = !needs_evidence && self.durable.runs_on_a_clone();
        match (writers.route, &self.durable.role) {
            (Routed::There, _) => Some("the route points to it".into()),
            (Routed::Unknown, _) if self.route_targets().iter().any(|target| target.site == Some(Site::Remote)) => {
                Some("a part of the route points to it".into())
            }
            (Routed::Unknown | Routed::Unreadable, Role::Moving { run: incomplete }) => {
                let id = run.map_or(incomplete, |run| &run.id);
                Some(format!("run {id} was abandoned, and nothing shows that the route points to this site"))
            }
            _ if is_only_copy => None,
            (Routed::Unknown, _) => Some("the route cannot be read, so that it may be the active site by now".into()),
            (Routed::Here | Routed::Unreadable, _) if !self.serves_here(writers) => {
                Some("Nexus here takes no writes, so that the service may be moving there".into())
            }
            (Routed::Here | Routed::Unreadable, _) => None,
        }
    }

    /// Whether neither a run nor an operator has moved the service here.
    fn lacks_authority(&self) -> bool {
        let is_moved_by_hand = self.durable.role == Role::AtLocal
            && (self.durable.declared || self.durable.volumes.local.served_clone().is_some());
        !is_moved_by_hand && !self.durable.run.as_ref().is_some_and(|run| self.has_authority(run))
    }

    /// Whether `run` has moved the service here, or followed one that did.
    fn has_authority(&self, run: &Run) -> bool {
        let ended = |how: fn(&Ending) -> bool| matches!(&run.phase, Phase::Ended { ending, .. } if how(ending));
        match run.plan().destination {
            Some(Site::Local) => {
                !ended(|how| matches!(how, Ending::Stopped { .. })) || self.durable.incomplete_run.is_some()
            }
            Some(Site::Remote) => !ended(|how| *how == Ending::Succeeded),
            None => run.kind.continues_on_clone(),
        }
    }

    fn serves_here(&self, writers: Writers) -> bool {
        let mut probes =
            self.watch.seen.voters(self.rules, Site::Local).filter(|(probe, _)| probe.domain == Domain::Service);
        match writers.local {
            Writes::Accepted => true,
            Writes::Refused | Writes::NoAnswer => false,
            Writes::Unknown if self.rules.plan.reads_sites => probes.any(|(_, signal)| signal.state.is_up()),
            Writes::Unknown => !probes.any(|(_, signal)| signal.state.is_down()),
        }
    }

    /// What the fence does about a Nexus at the old site.
    fn fence_state(&self) -> FenceState {
        let fence = &self.watch.fence;
        let Some((_, writers)) = fence.reading.filter(|_| self.watch.alarms.returned.serving) else {
            return FenceState::Unread;
        };
        let works_here = writers.route == Routed::Here && self.serves_here(writers);
        match (self.fence_obstacle(writers), &fence.problem) {
            (Some(why), _) if works_here && self.lacks_authority() => FenceState::Unauthorised(why),
            (Some(why), _) => FenceState::Withheld(why),
            (None, Some(why)) => FenceState::Failing(why.clone()),
            (None, None) => FenceState::Applying,
        }
    }

    /// What takes writes at the site that the service has left: Nexus, or only an image that is primary there.
    pub(crate) fn writer_at_old_site(&self) -> SecondWriter {
        let writes = self.watch.fence.reading.map(|(_, writers)| writers.remote);
        match matches!(writes, Some(Writes::Refused | Writes::NoAnswer)) && !self.watch.alarms.returned.serving {
            true => SecondWriter::Image,
            false => SecondWriter::OldSite(self.fence_state()),
        }
    }
}
