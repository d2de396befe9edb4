//! Keeps the old site fenced until an operator moves the service back (X7).
//!
//! The daemon keeps checking whether that site accepts writes. If it does, the fence is applied again, with the
//! authority of the run that moved the service. Start reading at [`PairContext::keep_fenced`].

use std::time::Duration;

use crate::detect::PairContext;
use crate::model::{
    Command, Domain, Ending, FenceOutcome, GateState, PageKind, Phase, Record, Role, Routed, Run, Site, Step,
    StepInput, Writers, Writes, backoff, closed, millis,
};

/// The longest pause between two attempts that have no effect.
const LONGEST_PAUSE: Duration = Duration::from_secs(60);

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
        let now = if writes == Writes::Refused { "is read-only" } else { "does not answer" };
        let message = format!(
            "{remote} took writes after the service had moved, and was fenced again: its Nexus {now} now. What was uploaded there \
             meanwhile is only at {remote}"
        );
        self.page(PageKind::Warning, message);
    }

    /// Half the period of the fastest service probe, so that reading and fencing together take less than two periods.
    fn between_readings(&self) -> Duration {
        let periods = self.watch.seen.remote(self.rules, Domain::Service).map(|(probe, _)| probe.period);
        periods.min().unwrap_or(Duration::from_secs(5)) / 2
    }

    fn refence(&mut self, writers: Writers) {
        let Some(run) = &self.durable.run else { return };
        let (epoch, lease_until_ms) = (self.durable.epoch, self.watch.lease_until_ms);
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
        let (interval, fence) = (self.between_readings(), &mut self.watch.fence);
        let pause =
            if fence.attempts == 0 { Duration::ZERO } else { backoff(interval, fence.attempts).min(LONGEST_PAUSE) };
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
        let Some(run) = self.durable.run.as_ref().filter(|run| self.has_authority(run)) else {
            return Some("no run of this daemon has moved the service".into());
        };
        if run.is_moving() && !run.has_ended() {
            let is_committed = run.plan().no_return.is_some_and(|step| run.is_done(step));
            return (!is_committed).then(|| format!("run {} has not made this site writable yet", run.id));
        }
        // The other site's daemon may have moved the service back, and this daemon must not fence the active site. That
        // is impossible while the service runs on a clone, because the other site has no copy of it.
        let is_only_copy = self.durable.runs_on_a_clone();
        let is_incomplete = matches!(self.durable.role, Role::Moving { .. });
        match writers.route {
            Routed::There => Some("the route points to it".into()),
            Routed::Unknown | Routed::Unreadable if is_incomplete => {
                Some(format!("run {} was abandoned, and nothing shows that the route points to this site", run.id))
            }
            _ if is_only_copy => None,
            Routed::Unknown => Some("the route cannot be read, so that it may be the active site by now".into()),
            Routed::Here | Routed::Unreadable if !self.serves_here(writers) => {
                Some("Nexus here takes no writes, so that the service may be moving there".into())
            }
            Routed::Here | Routed::Unreadable => None,
        }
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
        let mut probes = self.watch.seen.voters(self.rules, Site::Local);
        let is_down = probes.any(|(probe, signal)| probe.domain == Domain::Service && signal.state.is_down());
        writers.local == Writes::Accepted || writers.local == Writes::Unknown && !is_down
    }

    /// For the alert about two writers: its state, and what is being done or must be done.
    pub(super) fn fence_advice(&self) -> (&'static str, String) {
        let (fence, remote) = (&self.watch.fence, self.site(Site::Remote));
        let by_hand = format!("Make Nexus at {remote} read-only, or stop it");
        let Some((_, writers)) = fence.reading.filter(|_| self.watch.alarms.returned.serving) else {
            return ("", by_hand);
        };
        match (self.fence_obstacle(writers), &fence.problem) {
            (Some(why), _) => ("not fenced", format!("{remote} is not fenced automatically: {why}. {by_hand}")),
            (None, Some(why)) => {
                ("fence fails", format!("Fencing {remote} has failed, and is retried: {why}. {by_hand}"))
            }
            (None, None) => ("fencing", format!("{remote} is being fenced again")),
        }
    }
}
