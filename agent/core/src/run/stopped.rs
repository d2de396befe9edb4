//! What stands against a run, and what becomes of it then: before its point of no return it is cancelled and what it
//! did is taken back, afterwards an operator must act.

use super::fresh::too_much;
use super::state::RunState;
use crate::detect::PairContext;
use crate::model::{Command, Ending, Mode, PageKind, Phase, Record, Role, Run, RunId, Site, Step, StepStatus};

impl RunState {
    /// A sign of life before the point of no return ends the run, whichever step it has come to (S4, S2). So does a
    /// possible loss that is more than what was accepted (S8), and the mode `observe`.
    pub(super) fn stop_if_refuted(&mut self, pair: &mut PairContext<'_>) {
        let forward = |run: &&Run| run.phase == Phase::Forward && !run.is_beyond_return();
        let Some(run) = pair.durable.open_run().filter(forward) else { return };
        let observes =
            (pair.rules.mode == Mode::Observe && run.has_writes_left()).then(|| "mode is observe".to_owned());
        let refuted = || run.spoilt().or_else(|| pair.alive_against(run)).or_else(|| too_much(run, run.bound));
        if let Some(why) = observes.or_else(refuted) {
            self.stop(pair, &why);
        }
    }

    /// The steps of such a return have other meanings today. Once its route is begun only steps are left that have not changed.
    pub(super) fn stop_return_by_files(&mut self, pair: &mut PairContext<'_>) {
        if pair.durable.open_run().is_some_and(|run| run.returns_by_files() && !run.is_beyond_return()) {
            self.stop(pair, "an earlier release began it, whose copy could miss data. Run `understudy return` again");
        }
    }

    /// Ends the run before its point of no return; what it did is taken back first (S6).
    pub(crate) fn stop(&mut self, pair: &mut PairContext<'_>, why: &str) {
        let Some(run) = pair.durable.open_run() else { return };
        if matches!(run.phase, Phase::BringingBack { .. }) {
            return;
        }
        assert!(!run.is_beyond_return(), "a run is stopped before its point of no return or not at all");
        let id = run.id.clone();
        let (moves, prepares) = (run.is_moving(), run.is_preparing());
        pair.journal(Record::RunStopping { pair: pair.name(), run: id.clone(), why: why.into() });
        if moves {
            page_of_stop(pair, &id, why);
        } else if !prepares {
            pair.page(PageKind::Stopped, format!("run {id} was cancelled: {why}. What it made is taken away"));
        }
        pair.call_off_preparation();
        self.leave_unsent(pair);
        self.take_back(pair);
    }

    /// Undoes what was begun, and then ends the run.
    pub(super) fn take_back(&mut self, pair: &mut PairContext<'_>) {
        let Some(run) = pair.durable.open_run() else { return };
        let Phase::BringingBack { why } = &run.phase else { return };
        if run.running().any(|(step, ..)| !step.is_recheck()) {
            return;
        }
        let undoing = run.owed().next().map(|(_, undoing)| undoing);
        if let Some(undoing) = undoing {
            if self.may_undo(pair, run, undoing) {
                pair.begin(undoing);
            }
            return;
        }
        let ending = Ending::Stopped { why: why.clone() };
        let asks_on = !run.is_moving() || run.spoilt().is_some();
        pair.end_run(ending);
        if !asks_on {
            // The episode is over for people too: a new hold-down asks anew.
            pair.watch.hold = None;
        }
    }

    fn may_undo(&self, pair: &PairContext<'_>, run: &Run, undoing: Step) -> bool {
        (run.entry(undoing).is_none() || run.is_due(undoing, pair.now))
            && pair.durable.pause.is_none()
            && pair.is_led()
            && pair.in_the_way_of(undoing).is_none()
            && self.has_landed(pair, run)
    }

    /// A promote that the shell has not begun yet is called off once the remote site is up or our self-check fails.
    /// What it has begun is beyond return, and says so when it ends (S2, S3, S4). Against one that an operator tries
    /// again counts what counted when it was begun: the site may have been up and down since the run began.
    pub(super) fn withdraw_promote(&mut self, pair: &mut PairContext<'_>) {
        let Some(run) = pair.durable.open_run().filter(|run| run.phase == Phase::Forward) else { return };
        let Some((step, attempt, since)) = run.running().find(|(step, ..)| *step == Step::Promote) else { return };
        let this = Some((run.id.clone(), attempt));
        let tried_again = run.entry(step).is_some_and(|entry| entry.began != Some(since));
        let alive = if tried_again { recently_alive(pair, run) } else { pair.alive_against(run) };
        let doubted = !run.authority.is_forced() && pair.own.is_observed();
        if self.withdrawn != this && (doubted || alive.is_some()) {
            self.withdrawn = this;
            pair.out.push(Command::Withdraw { pair: pair.id, step });
        }
    }

    /// A release that is tried again rests on what is known now, like a promote: behind a confirmed fence the takeover goes
    /// on; else an old site that is up again waits for an operator (S6, X4, L2).
    pub(super) fn hold_retried_release(&mut self, pair: &mut PairContext<'_>) {
        let waits = |run: &&Run| run.waits_again(Step::Release, pair.now) && run.is_over(Step::Fence);
        let Some(run) = pair.durable.open_run().filter(waits) else { return };
        let remote = pair.site(Site::Remote);
        let why = match recently_alive(pair, run) {
            _ if run.fence_confirmed().is_some() => return,
            Some(why) => format!("{why}, and its fence is not confirmed"),
            None if pair.fenced(run).is_none() => {
                format!("the fence is not confirmed, and nobody says any more that {remote} is down")
            }
            None => return,
        };
        let id = run.id.clone();
        let message = format!(
            "run {id}: release is not tried again: {why}. Make Nexus at {remote} read-only or stop it, then `understudy retry {id}`; \
             to leave users where they are, `understudy abandon {id}`"
        );
        pair.mark_stuck(Step::Release, format!("not tried again: {why}"));
        pair.page(PageKind::Stuck, message);
    }

    /// A promote that is tried again rests on what is known now: with the remote site up again, or without a proof
    /// any more, an operator must act instead. Nothing is undone, and nothing waits in silence (S2, S6, L2).
    pub(super) fn hold_retried_promote(&mut self, pair: &mut PairContext<'_>) {
        let Some(run) = pair.durable.open_run() else { return };
        let waits = matches!(run.entry(Step::Promote).map(|e| &e.status), Some(StepStatus::Waiting { .. }));
        if !waits || !run.was_begun(Step::Promote) {
            return;
        }
        let why = match recently_alive(pair, run) {
            Some(why) => why,
            None if pair.fenced(run).is_none() => {
                "the fence is not confirmed, no third-site witness says Down any more, and nobody accepted it"
                    .to_owned()
            }
            None => return,
        };
        let id = run.id.clone();
        pair.mark_stuck(Step::Promote, format!("not tried again: {why}"));
        // What became of the try before may have been said while this one waited, to nobody: it is read once more.
        let unseen = pair.durable.open_run().and_then(Run::overdue_promote);
        self.unsent.extend(unseen.filter(|one| !self.unsent.contains(one)));
        let advice = pair.advice_on_promote(&id);
        pair.page(PageKind::Stuck, format!("run {id}: promote is not tried again: {why}. To go on, {advice}"));
    }
}

/// A failover was cancelled: what is active now, and what may have suffered.
fn page_of_stop(pair: &mut PairContext<'_>, id: &RunId, why: &str) {
    let then = match pair.durable.role_before() {
        Role::Moving { run } => format!("The pair stays half-way, as run {run} left it"),
        Role::AtRemote | Role::AtLocal => format!("{} remains the active site", pair.site(Site::Remote)),
    };
    let copies: Vec<&str> = pair.durable.interrupted.marks().map(|(image, _)| image.as_str()).collect();
    let doubt = match copies.is_empty() {
        true => String::new(),
        false => format!(
            ". The copy of {} was interrupted and may lack an object from now on: compare it or copy it anew \
             (docs/on-call.md, \"A copy in doubt\")",
            copies.join(", ")
        ),
    };
    let cancelled = pair.durable.run.as_ref().map_or("cancelled", |run| run.kind.cancelled());
    let message = format!("run {id} was {cancelled}: {why}. {then}{doubt}");
    pair.page(PageKind::Stopped, message);
}

fn recently_alive(pair: &PairContext<'_>, run: &Run) -> Option<String> {
    if run.authority.is_forced() {
        return pair.alive_against(run);
    }
    let (what, at) = pair.watch.seen.life_source(pair.rules)?;
    let recent = pair.now.since(at) < pair.rules.veto_within;
    recent.then(|| format!("{} is up again: {what} shows it", pair.site(Site::Remote)))
}
