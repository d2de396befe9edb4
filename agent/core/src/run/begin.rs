//! Starts a step: journals the intent, then sends the command to the shell (S10).

use std::time::Duration;

use super::recheck::Rechecked;
use crate::detect::PairContext;
use crate::model::{
    Authority, Command, Domain, Record, RecoveryPoint, Run, RunId, Step, StepInput, StepStatus, Ticket, millis, note,
};

/// Without a confirmed fence, a release must take effect within this time, or else the fence is repeated.
const RELEASE_DEADLINE: Duration = Duration::from_secs(4);

impl PairContext<'_> {
    pub(super) fn begin(&mut self, step: Step) {
        let Some(run) = self.durable.open_run() else { return };
        let (id, key) = (run.id.clone(), run.key(step));
        let before = run.entry(step).map_or(0, |entry| match entry.status {
            StepStatus::Waiting { attempt, .. } => attempt.saturating_sub(1),
            _ => 0,
        });
        let attempt = before + 1;
        let start_before_ms = match step {
            Step::Promote => Some(self.promote_before_ms(run)),
            // After a longer delay, the unfenced site may be back (S6).
            Step::Release if run.fence_confirmed().is_none() => Some((self.now + RELEASE_DEADLINE).boot_ms),
            _ => None,
        };
        if matches!(step, Step::Promote | Step::Release)
            && let Some(proof) = self.fenced(run)
        {
            self.journal(Record::FenceProven { pair: self.name(), run: id.clone(), proof });
        }
        if step == Step::Overwrite {
            // Later points lack the canaries of these.
            self.watch.points.taken_while_up.clear();
        }
        let (epoch, lease_until_ms) = (self.durable.epoch, self.watch.lease_until_ms);
        self.journal(Record::Intent { pair: self.name(), run: id, step, attempt, key, epoch, lease_until_ms });
        if step.is_recheck() {
            self.out.push(Command::ProbeNow { pair: self.id });
        } else {
            self.send(step, attempt, attempt > 1, start_before_ms);
        }
    }

    /// Until when a promote may be started, in milliseconds of `Now::boot_ms`.
    fn promote_before_ms(&self, run: &Run) -> u64 {
        let rests_on = match run.was_begun(Step::Promote) {
            false => self.recheck_holds_until_ms(run),
            true if self.may_try_again(run) == Rechecked::Good => (self.now + self.slowest_period()).boot_ms,
            // Start nothing new, but still wait for a running promotion and read the result of a finished one.
            true => return 0,
        };
        // The readings before it may take two calls.
        rests_on.saturating_add(millis(2 * self.rules.plan.lease_margin))
    }

    pub(super) fn send(&mut self, step: Step, attempt: u32, resumed: bool, start_before_ms: Option<u64>) {
        let Some(run) = self.durable.open_run() else { return };
        let input = StepInput {
            resumed,
            // The daemon may hang between this command and the write (S9).
            start_before_ms: match step {
                Step::Route(_) => self.verified_until_ms(run),
                _ => start_before_ms,
            },
            silent: if step == Step::Fence { self.not_waited_for(run) } else { Vec::new() },
            ..self.input_for(run, step, attempt)
        };
        self.out.push(Command::RunStep { pair: self.id, input: Box::new(input) });
    }

    /// The input for an attempt that resumes no earlier one.
    pub(crate) fn input_for(&self, run: &Run, step: Step, attempt: u32) -> StepInput {
        // The other site's daemon numbers its runs in the same way, and so does one that has lost its state.
        let to: String = run.destination.iter().map(|site| format!("/{site}")).collect();
        StepInput {
            run: run.id.clone(),
            kind: run.kind,
            step,
            attempt,
            epoch: run.epoch,
            key: format!("{}{to}/{}", run.key(step), run.started.wall_ms),
            resumed: false,
            images: self.rules.images.clone(),
            points: run.points.clone(),
            nonce: run.nonce.clone(),
            notes: run.notes.clone(),
            outstanding: self.durable.outstanding.clone(),
            bound: run.bound,
            start_before_ms: None,
            other_storage_up: self.remote_storage_is_up(&run.authority),
            silent: Vec::new(),
            mappings: self.durable.clients.known_mappings().cloned().collect(),
            has_lost_storage: step == Step::Fence
                && run.authority.is_forced()
                && !run.has_ended()
                && self.cannot_see_release(),
            is_copy_suspect: self.differing_images().next().is_some() || self.is_comparison_repeated(),
            accepted_doubts: run.accepted_doubts.iter().map(|accepted| accepted.doubt.name.clone()).collect(),
        }
    }

    /// Whether a copy under way may still complete. Without a storage probe, this is assumed only for a forced run
    /// while the remote API server is up.
    fn remote_storage_is_up(&self, authority: &Authority) -> bool {
        let mut probes = self.watch.seen.remote(self.rules, Domain::Storage).peekable();
        if probes.peek().is_none() {
            return authority.is_forced() && self.remote_api_is_up();
        }
        probes.any(|(_, signal)| signal.state.is_up())
    }

    /// The standing fence belongs to no open step, so only what it leaves outstanding is journaled.
    fn note_standing_fence(&mut self, run: &RunId, key: String, ticket: Ticket) {
        if note::announces_restriction(&key) {
            self.journal(Record::RefenceNoted { pair: self.name(), run: run.clone(), key });
        }
        self.out.push(Command::Ack { ticket, go_on: true });
    }

    /// Journals a step's note, if the run may still write. A note from `promote` is accepted even during a pause,
    /// because it describes something that has already started.
    pub(crate) fn note(&mut self, run: &RunId, step: Step, key: String, value: String, ticket: Ticket) {
        let open = self.durable.open_run().filter(|open| open.id == *run);
        let running = open.is_some_and(|open| open.running().any(|(s, ..)| s == step));
        if !running && step == Step::Fence && self.watch.fence.under_way {
            return self.note_standing_fence(run, key, ticket);
        }
        let go_on = running && (self.durable.pause.is_none() || step == Step::Promote);
        if go_on {
            let is_takeover = open.is_some_and(|open| open.kind.is_takeover());
            let point = RecoveryPoint::named(&value).filter(|_| is_takeover);
            // If Nexus served when the point was taken, the fault is at this site, and every older point would fail too.
            let was_down = self.watch.points.healthy.is_none_or(|healthy| Some(healthy) < point);
            let key = if was_down && key == note::EXITS.key() { note::DAMAGED.key().to_owned() } else { key };
            let damaged = point.filter(|_| key == note::DAMAGED.key());
            self.journal(Record::Noted { pair: self.name(), run: run.clone(), step, key, value });
            damaged.into_iter().for_each(|point| self.step_back_from(point));
        }
        self.out.push(Command::Ack { ticket, go_on });
    }
}
