//! Pages an operator when a step takes too long or a run waits too long (L2).
//!
//! Nothing is killed. Start reading at [`RunState::report_waits`].

use std::time::Duration;

use super::mirror::conflicting_pair;
use super::results::mark_stuck;
use super::state::RunState;
use crate::detect::{Effects, Facts, due};
use crate::model::{GateState, Mode, PageKind, PairName, Phase, Run, Site, Step, StepLimit, StepStatus};

/// How long a step that copies data may go without progress. The daemon notes progress as a wait.
const LONG_WORK: Duration = Duration::from_secs(24 * 3600);

/// Whether the mode `observe` suspends the open run. Before its point of no return, it is cancelled instead.
pub(super) fn is_held_by_mode(pair: &Facts<'_>) -> bool {
    let goes_on = |run: &Run| run.phase == Phase::Forward && run.has_writes_left();
    pair.rules.mode == Mode::Observe && pair.durable.open_run().is_some_and(goes_on)
}

impl RunState {
    /// Called after every event.
    pub(super) fn report_waits(&mut self, pair: &mut Effects<'_>) {
        report_overdue(pair);
        self.report_missing_lease(pair);
        self.report_held_up(pair);
        self.report_held_by_mode(pair);
    }

    /// Whether the run has waited too long for its lease or for another pair; none = it waits for neither.
    pub(crate) fn wait_was_reported(&self) -> Option<bool> {
        [self.without_lease, self.held_up, self.held_by_mode].into_iter().flatten().map(|(_, reported)| reported).max()
    }

    /// Pages if a run has waited for its lease for longer than a step may take.
    fn report_missing_lease(&mut self, pair: &mut Effects<'_>) {
        let has_lease = pair.holds_lease();
        let Some(run) = pair.durable.open_run().filter(|run| !has_lease && !run.is_preparing()) else {
            self.without_lease = None;
            return;
        };
        if due(&mut self.without_lease, pair.now, pair.rules.plan.step_overdue).is_some() {
            let lease: GateState = pair.lease_gate();
            let site = pair.site(Site::Local);
            let message = format!("run {} cannot continue without the pair's lease at {site}: {}", run.id, lease.value);
            pair.page(PageKind::Stuck, message);
        }
    }

    /// A reload to `observe` is refused beyond the point of no return, but the daemon may be started in that mode.
    fn report_held_by_mode(&mut self, pair: &mut Effects<'_>) {
        let Some(run) = pair.durable.open_run().filter(|run| run.is_past_no_return() && is_held_by_mode(pair)) else {
            self.held_by_mode = None;
            return;
        };
        if due(&mut self.held_by_mode, pair.now, Duration::ZERO).is_some() {
            let message = format!(
                "run {id} cannot be cancelled any more, and does not continue while the mode is observe: set `mode: confirm` and reload, \
                 or `understudy abandon {id} --reason observe-mode`",
                id = run.id
            );
            pair.page(PageKind::Stuck, message);
        }
    }

    /// Pages if a run has waited for another pair's run for longer than a step may take. That run's promotion may
    /// hang for days.
    fn report_held_up(&mut self, pair: &mut Effects<'_>) {
        let waits = pair.durable.open_run().filter(|_| pair.durable.pause.is_none());
        let Some((run, (step, other))) = waits.and_then(|run| Some((run, held_up_by(pair, run)?))) else {
            self.held_up = None;
            return;
        };
        if due(&mut self.held_up, pair.now, pair.rules.plan.step_overdue).is_some() {
            let message = format!(
                "run {}: {step} waits for the run of pair {other}, since both may share one rbd-mirror: see that it continues, or \
                 abandon it",
                run.id
            );
            pair.page(PageKind::Stuck, message);
        }
    }
}

/// A step that takes too long is reported, and waits for an operator.
fn report_overdue(pair: &mut Effects<'_>) {
    let Some(run) = pair.durable.open_run() else { return };
    let (plan, now) = (&pair.rules.plan, pair.now);
    let limit = |step: Step| match step.spec().limit {
        StepLimit::Normal => plan.step_overdue,
        StepLimit::NexusStart => plan.ready_within + plan.step_overdue,
        StepLimit::Promote => plan.promote_overdue,
        StepLimit::Long => LONG_WORK,
    };
    // Only the step knows how long its pod may take, so its announced waits extend the limit.
    let waits = |step: Step| match step.spec().limit {
        StepLimit::Long => run.waits(step),
        _ => run.waits(step).min(LONG_WORK),
    };
    let is_late =
        |step: Step, since: u64| !step.is_recheck() && now.since(since) > limit(step).saturating_add(waits(step));
    let Some((step, _, since)) = run.running().find(|(step, _, since)| is_late(*step, since.boot_ms)) else { return };
    let (id, message) = (run.id.clone(), format!("not over after {} s", now.since(since.boot_ms).as_secs()));
    mark_stuck(pair, step, message.clone());
    let advice = if step == Step::Promote {
        "It is neither killed nor repeated: check `rbd snap ls --all` and the processes of the run before `retry`"
    } else {
        "`understudy retry` checks again what is done already"
    };
    pair.page(PageKind::Stuck, format!("run {id}: {step} is overdue: {message}. {advice}"));
}

/// The step of `run` that waits for nothing but another pair, and that pair.
fn held_up_by<'a>(pair: &Facts<'a>, run: &Run) -> Option<(Step, &'a PairName)> {
    let waits = |step: &Step| {
        let status = run.entry(*step).map(|entry| &entry.status);
        let is_needed = match run.phase {
            Phase::Forward => run.is_ready(*step),
            Phase::RollingBack { .. } => run.pending_undo().any(|(_, undoing)| undoing == *step),
            Phase::Ended { .. } => false,
        };
        is_needed && matches!(status, Some(StepStatus::Pending | StepStatus::Waiting { .. }))
    };
    let mut waiting = [Step::Quiesce, Step::MirrorBack].into_iter().filter(waits);
    waiting.find_map(|step| Some((step, conflicting_pair(pair, step)?)))
}
