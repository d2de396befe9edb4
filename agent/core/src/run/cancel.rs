//! Handles conditions that forbid a run. Before the point of no return, the run is cancelled and undone. Afterwards, an
//! operator must act.

use super::begin::begin;
use super::fence::forbidding_sign_of_life;
use super::mirror::conflicting_pair;
use super::recheck::excess_loss;
use super::results::{cancel_preparation, end_run, mark_stuck};
use super::state::RunState;
use super::stuck::{recently_alive, why_not_retried};
use crate::advise;
use crate::detect::{Effects, Facts};
use crate::model::{Command, Ending, Mode, PageKind, Phase, Record, Role, Run, RunId, Site, Step, StepStatus, note};

impl RunState {
    /// Cancels the run at any step before the point of no return: on a sign of life (S4, S2), on a possible loss above
    /// the accepted bound (S8), if a switchover's copy differs (X5), or in the mode `observe`.
    pub(super) fn stop_if_forbidden(&mut self, pair: &mut Effects<'_>) {
        let forward = |run: &&Run| run.phase == Phase::Forward && !run.is_past_no_return();
        let Some(run) = pair.durable.open_run().filter(forward) else { return };
        let observes =
            (pair.rules.mode == Mode::Observe && run.has_writes_left()).then(|| "mode is observe".to_owned());
        let forbidden = || {
            run.fatal_failure().or_else(|| forbidding_sign_of_life(pair, run)).or_else(|| excess_loss(run, run.bound))
        };
        let damaged = || pair.why_copy_is_suspect().filter(|_| run.kind.is_switchover());
        if let Some(why) = observes.or_else(forbidden).or_else(damaged) {
            self.stop(pair, &why);
        }
    }

    /// Cancels a restore that would undo more than was accepted: it was delayed, or its journal is old (X9).
    pub(super) fn stop_outdated_restore(&mut self, pair: &mut Effects<'_>) {
        let Some(run) = pair.durable.open_run().filter(|run| run.kind.is_restore() && !run.is_past_no_return()) else {
            return;
        };
        let accepted_ms = run.noted(Step::Survey, &note::ACCEPTED_MS).unwrap_or(0);
        if run.named_point().is_some_and(|point| pair.now.wall_ms.abs_diff(point.taken_ms) > accepted_ms) {
            self.stop(pair, "by now it would undo more than was accepted. Run `understudy restore` again");
        }
    }

    /// Cancels a file-based return of an earlier release, whose steps mean something else today. Once its route switch
    /// has started, only unchanged steps remain, and it continues.
    pub(super) fn stop_return_by_files(&mut self, pair: &mut Effects<'_>) {
        if pair.durable.open_run().is_some_and(|run| run.returns_by_files() && !run.is_past_no_return()) {
            self.stop(pair, "an earlier release began it, whose copy could miss data. Run `understudy return` again");
        }
    }

    /// Cancels the run before its point of no return. Its undo steps run before it ends (S6).
    pub(crate) fn stop(&mut self, pair: &mut Effects<'_>, why: &str) {
        let Some(run) = pair.durable.open_run() else { return };
        if matches!(run.phase, Phase::RollingBack { .. }) {
            return;
        }
        assert!(!run.is_past_no_return(), "a run is stopped before its point of no return or not at all");
        let id = run.id.clone();
        let (moves, fate) = (run.is_moving(), run.fate_of_changes(&pair.rules.sites));
        let is_routine = run.is_preparing() || run.is_sound_inspection();
        pair.journal(Record::RunStopping { pair: pair.name(), run: id.clone(), why: why.into() });
        if moves {
            page_of_stop(pair, &id, why);
        } else if !is_routine {
            pair.page(PageKind::Stopped, format!("run {id} was cancelled: {why}. {fate}"));
        }
        cancel_preparation(pair);
        self.leave_unsent(pair);
        self.roll_back(pair);
    }

    /// Undoes what was begun, and then ends the run.
    pub(super) fn roll_back(&mut self, pair: &mut Effects<'_>) {
        let Some(run) = pair.durable.open_run() else { return };
        let Phase::RollingBack { why } = &run.phase else { return };
        if run.running().any(|(step, ..)| !step.is_recheck()) {
            return;
        }
        let undoing = run.pending_undo().next().map(|(_, undoing)| undoing);
        if let Some(undoing) = undoing {
            if self.may_undo(pair, run, undoing) {
                begin(pair, undoing);
            }
            return;
        }
        let ending = Ending::Stopped { why: why.clone() };
        let asks_on = !run.is_moving() || run.fatal_failure().is_some();
        end_run(pair, ending);
        if !asks_on {
            // Operators were notified of the end, so a new approval request needs a new hold-down.
            pair.end_hold_down();
        }
    }

    fn may_undo(&self, pair: &Facts<'_>, run: &Run, undoing: Step) -> bool {
        (run.entry(undoing).is_none() || run.is_due(undoing, pair.now))
            && pair.durable.pause.is_none()
            && pair.holds_lease()
            && conflicting_pair(pair, undoing).is_none()
            && self.have_calls_settled(pair, run)
    }

    /// Withdraws a promotion that the shell has not started yet, if the remote site is up or the self-check fails. One
    /// that has started cannot be undone, and reports that when it ends (S2, S3, S4). For a retried promotion only a
    /// recent sign of life counts, as at its start: the site may have been up and down since the run began.
    pub(super) fn withdraw_promote(&mut self, pair: &mut Effects<'_>) {
        let Some(run) = pair.durable.open_run().filter(|run| run.phase == Phase::Forward) else { return };
        let Some((step, attempt, since)) = run.running().find(|(step, ..)| *step == Step::Promote) else { return };
        let this = Some((run.id.clone(), attempt));
        let tried_again = run.entry(step).is_some_and(|entry| entry.began != Some(since));
        let alive = if tried_again { recently_alive(pair, run) } else { forbidding_sign_of_life(pair, run) };
        let self_check_failed = !run.authority.is_forced() && pair.self_check.is_observed();
        if self.withdrawn != this && (self_check_failed || alive.is_some()) {
            self.withdrawn = this;
            pair.send(Command::Withdraw { pair: pair.id, step });
        }
    }

    /// Like a promotion, a retried release depends on the current state. After a confirmed fence the takeover
    /// continues. Otherwise, if the old site is up again, the run waits for an operator (S6, X4, L2).
    pub(super) fn hold_retried_release(&mut self, pair: &mut Effects<'_>) {
        let waits = |run: &&Run| run.waits_again(Step::Release, pair.now) && run.is_over(Step::Fence);
        let Some(run) = pair.durable.open_run().filter(waits) else { return };
        let Some(why) = why_not_retried(pair, run, Step::Release) else { return };
        let id = &run.id;
        let message = format!("run {id}: {}", advise::not_retried(id, Step::Release, &why));
        mark_stuck(pair, Step::Release, format!("not tried again: {why}"));
        pair.page(PageKind::Stuck, message);
    }

    /// A retried promotion depends on the current state. If the remote site is up again or the fence proof is gone, an
    /// operator is paged and must act. Nothing is undone (S2, S6, L2).
    pub(super) fn hold_retried_promote(&mut self, pair: &mut Effects<'_>) {
        let Some(run) = pair.durable.open_run() else { return };
        let waits = matches!(run.entry(Step::Promote).map(|e| &e.status), Some(StepStatus::Waiting { .. }));
        if !waits || !run.was_begun(Step::Promote) {
            return;
        }
        let Some(why) = why_not_retried(pair, run, Step::Promote) else { return };
        let id = run.id.clone();
        mark_stuck(pair, Step::Promote, format!("not tried again: {why}"));
        // The result of the previous attempt may have been dropped while this one waited, so it is read again.
        let unseen = pair.durable.open_run().and_then(Run::overdue_promote);
        self.unsent.extend(unseen.filter(|one| !self.unsent.contains(one)));
        pair.page(PageKind::Stuck, format!("run {id}: {}", advise::not_retried(&id, Step::Promote, &why)));
    }
}

/// Pages that a failover was cancelled: which site is active now, and which copies may be damaged.
fn page_of_stop(pair: &mut Effects<'_>, id: &RunId, why: &str) {
    let then = match pair.durable.role_before() {
        Role::Moving { run } => format!("The move stays incomplete, as run {run} left it"),
        Role::AtRemote | Role::AtLocal => format!("{} remains the active site", pair.site(Site::Remote)),
    };
    let copies: Vec<&str> = pair.durable.interrupted.marks().map(|(image, _)| image.as_str()).collect();
    let interrupted = match copies.is_empty() {
        true => String::new(),
        false => format!(
            ". The copy of {} was interrupted and may lack an object from now on: compare it or copy it anew \
             (docs/on-call.md, \"A copy in doubt\")",
            copies.join(", ")
        ),
    };
    let cancelled = pair.durable.run.as_ref().map_or("cancelled", |run| run.kind.cancelled());
    let message = format!("run {id} was {cancelled}: {why}. {then}{interrupted}");
    pair.page(PageKind::Stopped, message);
}
