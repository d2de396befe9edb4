//! Advances a run: decides which of its steps may start now.

use super::begin::begin;
use super::fence::{awaits_evidence, fenced};
use super::mirror::conflicting_pair;
use super::recheck::{Rechecked, is_rechecked_freshly, is_verified_freshly, may_try_again};
use super::renew::renew;
use super::results::end_run;
use super::returning::follow_return;
use super::state::RunState;
use super::waiting::is_held_by_mode;
use crate::detect::{Effects, Facts};
use crate::model::{Ending, Guard, Part, Phase, Step};

impl RunState {
    /// Does whatever the open run requires now. Called after every event.
    pub(crate) fn drive(&mut self, pair: &mut Effects<'_>) {
        self.stop_return_by_files(pair);
        self.stop_outdated_restore(pair);
        follow_return(pair);
        self.send_again(pair);
        self.report_waits(pair);
        self.withdraw_promote(pair);
        self.evaluate_recheck(pair);
        renew(pair);
        match pair.durable.open_run().map(|run| &run.phase) {
            Some(Phase::Forward) => self.go_forward(pair),
            Some(Phase::RollingBack { .. }) => self.roll_back(pair),
            Some(Phase::Ended { .. }) | None => {}
        }
    }

    fn go_forward(&mut self, pair: &mut Effects<'_>) {
        // Findings are evaluated here and not when they arrive, so a crash in between changes nothing.
        self.stop_if_forbidden(pair);
        self.hold_retried_promote(pair);
        self.hold_retried_release(pair);
        if !matches!(pair.durable.open_run().map(|run| &run.phase), Some(Phase::Forward)) {
            return;
        }
        // Iterate by index, because starting a step changes the run.
        for n in 0.. {
            let entry = pair.durable.open_run().and_then(|run| run.steps.get(n));
            let Some(step) = entry.map(|entry| entry.step) else { break };
            if self.may_start(pair, step) {
                begin(pair, step);
            }
        }
        if pair.durable.open_run().is_some_and(|run| run.steps.iter().all(|entry| entry.status.is_over())) {
            end_run(pair, Ending::Succeeded);
        }
    }

    /// Whether `step` is due, everything that it needs is over, and the gates of every write are open.
    fn may_start(&self, pair: &Facts<'_>, step: Step) -> bool {
        let Some(run) = pair.durable.open_run() else { return false };
        let Some(row) = run.row(step) else { return false };
        run.is_due(step, pair.now)
            && run.is_ready(step)
            // Production is not touched without approval (X3).
            && (row.part == Part::Prepare || !run.is_preparing())
            // Everything but the preparation waits until the remote site was checked for this run.
            && (row.part == Part::Prepare || step == Step::Recheck || run.is_over(Step::Recheck))
            && conflicting_pair(pair, step).is_none()
            && !(step == Step::Fence && awaits_evidence(pair, run))
            && (step != Step::MirrorBack || self.have_calls_settled(pair, run))
            // A point that is being taken could catch the image half overwritten.
            && !(step == Step::ShutDown && pair.watch.points.under_way)
            && pair.durable.pause.is_none()
            && pair.holds_lease()
            && !is_held_by_mode(pair)
            && match row.guard {
                Guard::Free => true,
                Guard::Fenced => fenced(pair, run).is_some(),
                Guard::Rechecked => fenced(pair, run).is_some() && is_rechecked_freshly(pair, run),
                Guard::Verified => is_verified_freshly(pair, run),
                Guard::VerifiedAndRechecked => is_verified_freshly(pair, run) && is_rechecked_freshly(pair, run),
            }
            && (step != Step::Promote || !run.was_begun(step) || may_try_again(pair, run) != Rechecked::NotYet)
    }
}
