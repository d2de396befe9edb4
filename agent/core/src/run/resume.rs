//! Resumes or ends the steps that were running when the daemon stopped.
//!
//! Each such step is sent again once the remote site was checked and nothing forbids it. Otherwise it ends with an
//! unknown result. Start reading at [`RunState::send_again`].

use super::begin::send;
use super::recheck::is_verified_freshly;
use super::results::{classify_result, end_step, repeat_step};
use super::state::RunState;
use super::waiting::is_held_by_mode;
use crate::detect::{Effects, Facts};
use crate::model::{Failure, Notes, Phase, Record, Run, SentUnread, Site, Step, StepResult, StepStatus, note};

impl RunState {
    /// After a restart, sends the interrupted steps again; each reads the actual state first. Like every step, they
    /// wait for the lease, the end of a pause and a check of the remote site.
    pub(super) fn send_again(&mut self, pair: &mut Effects<'_>) {
        self.read_promote(pair);
        let free = pair.durable.pause.is_none() && pair.holds_lease() && !is_held_by_mode(pair);
        let prepares = self.unsent.iter().all(|(step, _)| step.is_preparation());
        let may_go_on = |run: &Run| free && (run.phase != Phase::Forward || prepares || run.is_over(Step::Recheck));
        if self.unsent.is_empty() || !pair.durable.open_run().is_some_and(may_go_on) {
            return;
        }
        for (step, attempt) in self.still_unsent(pair) {
            send_once_more(pair, step, attempt);
        }
    }

    /// Finds out what became of an interrupted promotion: waits for one that is running, and reads the result of one
    /// that is done. None is started on the old recheck, because the readings since then are lost (S2). This only
    /// reads, so it does not wait for a pause to end or for an operator. Until it is done, it is unknown whether the
    /// run can still be cancelled. Holding the lease shows that this site can be read.
    fn read_promote(&mut self, pair: &mut Effects<'_>) {
        let Some(n) = self.unsent.iter().position(|(step, _)| *step == Step::Promote) else { return };
        if !pair.holds_lease() {
            return;
        }
        let (step, attempt) = self.unsent.remove(n);
        let status = pair.durable.open_run().and_then(|run| run.entry(step)).map(|entry| &entry.status);
        if matches!(status, Some(StepStatus::Running { .. } | StepStatus::Stuck { .. })) {
            send(pair, step, attempt, true, Some(0));
        }
    }

    /// After a restart, checks the remote site before acting on it. The daemon knows nothing about its own downtime,
    /// and resuming a fence could hit a site that has recovered (S2, S4).
    ///
    /// - `is_elected`: whether this replica has just begun to lead. As a follower it has cancelled no run, whatever it saw.
    pub(crate) fn recheck_before_resuming(&mut self, pair: &mut Effects<'_>, is_elected: bool) {
        let seen =
            !is_elected && pair.watch.seen.quorum(pair.rules).any(|(_, signal)| signal.last_started_ms.is_some());
        let Some(run) = pair.durable.open_run().filter(|_| !seen) else { return };
        match run.phase {
            Phase::Forward
                if run.is_done(Step::Recheck) && !run.was_begun(Step::PromoteRecheck) && !run.is_past_no_return() =>
            {
                repeat_step(pair, Step::Recheck, "the remote site was not watched meanwhile");
            }
            Phase::RollingBack { .. } => self.leave_unsent(pair),
            Phase::Forward | Phase::Ended { .. } => {}
        }
    }

    /// A cancelled run resumes only its undo steps. Other interrupted steps end with an unknown result.
    pub(super) fn leave_unsent(&mut self, pair: &mut Effects<'_>) {
        let unsent = self.still_unsent(pair).into_iter();
        let undoes = |step| pair.durable.open_run().is_some_and(|run| run.undoes(step));
        let (back, left): (Vec<_>, Vec<_>) = unsent.partition(|(step, _)| undoes(*step));
        self.unsent = back;
        for (step, attempt) in left {
            let message = "it was under way when the daemon ended, and the run was cancelled";
            end_unsent(pair, step, attempt, Failure::Unknown, message);
        }
    }

    /// The interrupted steps that still count as running. One that became overdue in the meantime waits for an
    /// operator.
    fn still_unsent(&mut self, pair: &Facts<'_>) -> Vec<(Step, u32)> {
        let unsent = std::mem::take(&mut self.unsent);
        let Some(run) = pair.durable.open_run() else { return vec![] };
        let is_under_way = |one: &(Step, u32)| run.running().any(|(step, attempt, _)| (step, attempt) == *one);
        unsent.into_iter().filter(is_under_way).collect()
    }
}

/// Things may have changed while the daemon was down. A route switch resumes only after a recent `verify` (S9), and a
/// release only after a confirmed fence (S6).
fn send_once_more(pair: &mut Effects<'_>, step: Step, attempt: u32) {
    let Some(run) = pair.durable.open_run() else { return };
    if matches!(step, Step::Route(_) | Step::RouteCheck) && !is_verified_freshly(pair, run) {
        let sent = Notes::of(&run.notes).get(step, &note::SENT);
        if sent.map_or(true, |sent| sent.is_some_and(|sent| sent.needs_operator(attempt))) {
            return hand_over_unread(pair, step, attempt);
        }
        let message = "it was under way when the daemon ended, and verify is too old";
        return end_unsent(pair, step, attempt, Failure::Unknown, message);
    }
    if step == Step::Release && run.fence_confirmed().is_none() {
        let message = "it was under way when the daemon ended, and the other site may have come back since";
        return end_unsent(pair, step, attempt, Failure::Unknown, message);
    }
    send(pair, step, attempt, true, None);
}

/// Only an operator can find out the effect of a switch that cannot be read back. The notification is noted first, so
/// that the operator's retry is the attempt that sends the switch (S10).
fn hand_over_unread(pair: &mut Effects<'_>, step: Step, attempt: u32) {
    let Some(run) = pair.durable.open_run().map(|run| run.id.clone()) else { return };
    let value = note::SENT.encode(&SentUnread::Notified { attempt });
    pair.journal(Record::Noted { pair: pair.name(), run, step, key: note::SENT.key().into(), value });
    let message = format!(
        "it was under way when the daemon ended, and nothing reads it back. Check where the route points: `skip` this step if that is \
         {}, else `retry` it",
        pair.site(Site::Local)
    );
    end_unsent(pair, step, attempt, Failure::Permanent, &message);
}

fn end_unsent(pair: &mut Effects<'_>, step: Step, attempt: u32, failure: Failure, message: &str) {
    let result = StepResult::failed(failure, message);
    let (result, again) = classify_result(pair, step, attempt, result);
    end_step(pair, step, attempt, result, again);
}
