//! Checks the progress of a run: attempts and their results, operator commands, and its end
//! (S1, S2, S4, S6–S11, L1, L2).

use understudy_core::{
    Actor, Authority, Consent, Domain, Ending, Failure, FenceOutcome, Finding, ImageName, LossBound, MirrorFacts, Now,
    PageKind, PairPolicy, RecheckReading, Record, Role, RunId, Step, StepResult,
};

use crate::approval::check_accepted;
use crate::context::Context;
use crate::invariant::Invariant;
use crate::loss::{times_of, within};
use crate::observed::{domains_down, needed, voters, voters_of};
use crate::pair::{NextRecord, Pair};
use crate::run::{Progress, StepState, TrackedRun};
use crate::step_start::check_attempt;
use crate::steps::{Need, rule};
use crate::tally::{Checked, between, ms};

impl Pair {
    pub fn check_run_event(&mut self, context: &mut Context<'_>, record: &Record) -> Checked {
        match record {
            Record::Intent { run, step, attempt, key, epoch, lease_until_ms, .. } => {
                self.check_writer(context, *step, *epoch, *lease_until_ms)?;
                self.check_intent(context, run, *step, *attempt, key)?;
                let is_lost = |rules| self.observed.has_lost_storage(rules, self.storage.is_node_silent);
                let is_lost = *step == Step::Fence && context.rules.is_some_and(is_lost);
                self.open_mut(run)?.had_lost_storage |= is_lost;
                Ok(())
            }
            Record::Outcome { run, step, attempt, result, again_ms, .. } => {
                self.end_attempt(context, run, *step, *attempt, result, again_ms.is_some())
            }
            Record::Noted { run, step, key, value, .. } => {
                self.note(context, run, *step, key, value)?;
                self.open_mut(run)?.waits.extend(crate::run::wait_of(&format!("{step}/{key}"), value));
                self.open_mut(run)?.has_told_to_stop |=
                    *step == Step::Fence && key == understudy_core::note::TOLD_TO_STOP.key();
                self.open_mut(run)?.is_copied_back |=
                    *step == Step::CopyBack && key == understudy_core::note::COPIED_BACK.key();
                Ok(())
            }
            Record::Stuck { run, step, .. } => self.mark_stuck(run, *step),
            Record::Retried { run, step, by, .. } => self.check_retry(context, run, *step, by),
            Record::Skipped { run, step, by, .. } => self.skip(context, run, *step, by),
            Record::UnfencedAccepted { run, consent, accepted, .. } => self.accept(context, run, consent, *accepted),
            Record::DoubtsAccepted { run, by, doubts, .. } => {
                let run = self.open_mut(run)?;
                // The command that starts a failover may accept a doubt that is only expected.
                let has_just_started = run.moves_pair() && !run.is_preparing() && !run.was_begun(Step::Recheck);
                let is_known =
                    !by.is_empty() && doubts.iter().all(|doubt| run.doubts.remove(&doubt.name) || has_just_started);
                context.rule(Invariant::S9, is_known, || format!("{by:?} accepted a doubt that no check has named"))
            }
            Record::FenceProven { run, proof, .. } => {
                self.check_proof(context, run, proof)?;
                self.open_mut(run)?.proof = Some(proof.clone());
                Ok(())
            }
            Record::RunStopping { run, .. } => {
                let moving = self.open(run)?.is_moving();
                context.rule(Invariant::S7, !moving, || "the run was stopped after its promote had begun".into())?;
                let run = self.open_mut(run)?;
                (run.stopping, run.sign_of_life) = (true, None);
                // Closing an inspection is its normal use.
                if !run.is_preparing() && !run.steps.contains_key(&Step::Hold) {
                    self.next_record = Some(NextRecord::Page(PageKind::Stopped, Invariant::L2));
                }
                Ok(())
            }
            Record::RunEnded { run, ending, .. } => self.end(context, run, ending),
            _ => Ok(()),
        }
    }

    fn check_intent(&mut self, context: &mut Context<'_>, id: &RunId, step: Step, attempt: u32, key: &str) -> Checked {
        let paused = self.permission.pause.is_some();
        let run = self.open(id)?;
        // An undo step is added to the run when it is due.
        let joins = (run.stopping && run.undoes(step)).then(Progress::new);
        let Some(progress) = run.steps.get(&step).copied().or(joins) else {
            return context.rule(Invariant::S10, false, || format!("run {id} has no step {step}"));
        };
        let expected = format!("{id}/{step}");
        context.rule(Invariant::S10, key == expected, || format!("{step} has the key {key:?}, not {expected:?}"))?;
        context.rule(Invariant::S2, !paused, || format!("{step} was begun in a pause"))?;
        self.check_begin(context, run, step)?;
        check_attempt(context, step, attempt, progress)?;
        if let Some(sign_of_life) = run.sign_of_life.as_ref().filter(|_| !run.undoes(step)) {
            return context.rule(Invariant::S4, false, || {
                format!("{step} was begun although {sign_of_life} showed a sign of life")
            });
        }
        let unread = run.unread && !run.stopping && step != Step::Recheck;
        context.rule(Invariant::S2, !unread, || {
            format!("{step} was begun after a restart, before the other site was checked again")
        })?;
        let is_final = rule(step).needs.contains(&Need::PointOfNoReturn);
        if is_final {
            self.check_point_of_no_return(context, run)?;
        }
        if step == Step::MirrorBack {
            self.storage.copies.resume();
        }
        if rule(step).rechecks {
            self.permission.gates = None;
        }
        let run = self.open_mut(id)?;
        if is_final {
            run.proof = None;
        }
        run.mirror_restored &= step != Step::Quiesce;
        if step == Step::Check {
            run.doubts.clear();
        }
        let attempts = if progress.retried { 1 } else { progress.attempts.saturating_add(1) };
        let state = StepState::Running { since: context.at };
        run.steps.insert(step, Progress { state, attempt, attempts, begun: true, retried: false });
        Ok(())
    }

    fn note(&mut self, context: &mut Context<'_>, id: &RunId, step: Step, key: &str, value: &str) -> Checked {
        if step == Step::Quiesce {
            self.storage.quiesced.insert(format!("quiesce/{key}"), value.to_owned());
            self.storage.copies.note(id, key, value);
        }
        // rbd-mirror immediately resumes any interrupted copy that this step finds.
        if step == Step::MirrorBack {
            self.storage.copies.note(id, key, value);
            self.storage.copies.resume();
        }
        let run = self.open_mut(id)?;
        if step == Step::Promote {
            run.seen_promoting.insert(key.to_owned());
        }
        let under_way = matches!(run.state(step), Some(StepState::Running { .. }));
        context.rule(Invariant::S10, under_way, || format!("{step} remembered something without an intent"))
    }

    fn end_attempt(
        &mut self,
        context: &mut Context<'_>,
        id: &RunId,
        step: Step,
        attempt: u32,
        result: &StepResult,
        again: bool,
    ) -> Checked {
        let progress = self.open(id)?.steps.get(&step).copied();
        // An overdue promotion may still report that it never started.
        let unbegun = matches!(result, StepResult::Failed { failure: Failure::NotBegun | Failure::Refused, .. });
        let expected = |p: &Progress| {
            matches!(p.state, StepState::Running { .. })
                || p.state == StepState::Stuck && rule(step).once && unbegun && !again
        };
        let begun = progress.filter(|p| expected(p) && p.attempt == attempt);
        context
            .rule(Invariant::S10, begun.is_some(), || format!("attempt {attempt} of {step} ended without an intent"))?;
        let Some(mut progress) = begun else { return Ok(()) };
        progress.state = match result {
            StepResult::Done { finding, .. } => {
                self.learn(context, id, step, progress, finding)?;
                StepState::Done { at: context.at, epoch: self.epoch }
            }
            StepResult::Doubted { doubts, .. } => {
                let run = self.open_mut(id)?;
                run.doubts = doubts.iter().map(|doubt| doubt.name.clone()).collect();
                // The approval of a prepared run must accept them.
                if run.is_preparing() {
                    StepState::Done { at: context.at, epoch: self.epoch }
                } else {
                    self.next_record = Some(NextRecord::Page(PageKind::Stuck, Invariant::L2));
                    StepState::Stuck
                }
            }
            StepResult::Failed { failure, .. } => {
                check_failure(context, step, progress, *failure, again, self.open(id)?.stopping)?;
                // Nothing has started: the run can still be cancelled, and the recheck is due again.
                progress.begun &= !unbegun;
                if !again {
                    self.next_record = Some(NextRecord::Page(PageKind::Stuck, Invariant::L2));
                }
                if again { StepState::Failed } else { StepState::Stuck }
            }
        };
        self.open_mut(id)?.steps.insert(step, progress);
        Ok(())
    }

    /// Applies the result of a step.
    fn learn(&mut self, context: &mut Context<'_>, id: &RunId, step: Step, p: Progress, finding: &Finding) -> Checked {
        match (step, finding) {
            (Step::Fence, Finding::Fence(outcome)) => {
                context.rule(Invariant::L1, true, String::new)?;
                let run = self.open_mut(id)?;
                (run.fence, run.served_behind_fence) = (Some(outcome.clone()), false);
            }
            (Step::Fence, _) => {
                return context.rule(Invariant::L1, false, || "the fence ended without an outcome".into());
            }
            // The copies are of snapshots that the drill has taken, and never serve users.
            (Step::Clone, _) if self.open(id)?.steps.contains_key(&Step::FullCopy) => {}
            // The clone is of a snapshot that an operator has named, and never serves users.
            (Step::Clone, _)
                if [Step::Hold, Step::Overwrite]
                    .iter()
                    .any(|step| self.open(id).is_ok_and(|run| run.steps.contains_key(step))) => {}
            (Step::Clone, Finding::Cloned(points)) => {
                let left = times_of(points);
                let known = left.values().all(|at| at.is_some_and(|at| self.storage.points.contains(&at)));
                context.rule(Invariant::X4, known && !left.is_empty(), || {
                    "the clone is of a recovery point that was never complete here".into()
                })?;
                let error = self.storage.clock_error_ms();
                let run = self.open_mut(id)?;
                run.left = left;
                run.bound = Some(run.bound_now(context.at, error));
            }
            (Step::Clone, _) => {
                return context.rule(Invariant::X4, false, || "the recovery point of the clone is unknown".into());
            }
            (Step::MirrorBack, _) => self.storage.quiesced.clear(),
            (Step::Promote, _) => self.storage.copies.retain(|_| false),
            // After the quiesce nothing changes the copies any more.
            (Step::ConsistencyPoint | Step::Quiesce, Finding::Mirror(facts)) => self.learn_bound(context, id, facts)?,
            (Step::Recheck | Step::PromoteRecheck, finding) => {
                self.check_recheck(context, id, step, p, finding)?;
                self.learn_recheck(context, id)?;
            }
            _ => {}
        }
        Ok(())
    }

    fn learn_bound(&mut self, context: &Context<'_>, id: &RunId, facts: &MirrorFacts) -> Checked {
        let storage = &mut self.storage;
        let primary = |name: &ImageName| facts.images.iter().any(|image| image.primary && image.image == *name);
        storage.promoted.retain(|name, _| primary(name));
        let left = storage.times.left(facts, &storage.promoted, &storage.copies);
        let error = storage.clock_error_ms();
        let run = self.open_mut(id)?;
        run.half_demoted = facts.images.iter().find(|image| image.half_demoted).map(|image| image.image.clone());
        run.left = left;
        run.bound = Some(run.bound_now(context.at, error));
        Ok(())
    }

    /// Updates the loss bound, which grows with time and with new facts. A site that was not monitored may have served
    /// until this recheck (S8).
    fn learn_recheck(&mut self, context: &Context<'_>, id: &RunId) -> Checked {
        let error = self.storage.clock_error_ms();
        let run = self.open_mut(id)?;
        run.unread = false;
        if std::mem::take(&mut run.recheck_invalid) {
            run.served_until_ms = run.served_until_ms.map(|until| until.max(context.at.wall_ms));
        }
        if run.bound.is_some() {
            run.bound = Some(run.bound_now(context.at, error));
        }
        Ok(())
    }

    /// A recheck passes only on current gates and readings (S2).
    fn check_recheck(
        &self,
        context: &mut Context<'_>,
        id: &RunId,
        step: Step,
        progress: Progress,
        finding: &Finding,
    ) -> Checked {
        let run = self.open(id)?;
        let gates = self.permission.gates.as_ref().filter(|gates| gates.at == step);
        context.rule(Invariant::S2, gates.is_some(), || format!("{step} passed without asking the gates"))?;
        let closed = gates.and_then(|gates| gates.closed().map(|gate| gate.gate));
        context.rule(Invariant::S2, closed.is_none(), || {
            format!(
                "{step} passed although gate {} was closed",
                closed.map(|gate| gate.to_string()).unwrap_or_default()
            )
        })?;
        if run.authority.is_forced() {
            // The old site may serve until the fence takes effect.
            let before_fence = step == Step::Recheck && !run.is_over(Step::Fence);
            return match () {
                () if before_fence => Ok(()),
                () if run.is_stopped_without_storage() && is_of_service(context, finding) => {
                    check_no_service(context, progress, finding)
                }
                () => check_forced_recheck(context, run, progress, finding),
            };
        }
        context.self_check(|| format!("{step} passed"))?;
        let Finding::Rechecked(samples) = finding else {
            return context.rule(Invariant::S2, false, || format!("{step} passed without readings"));
        };
        let (Some(rules), StepState::Running { since }) = (context.rules, progress.state) else { return Ok(()) };
        let sample = |name: &str| samples.iter().find(|sample| sample.probe == name);
        let at = context.at;
        let fresh_down = |sample: &RecheckReading| sample.reading.is_down() && is_current(sample, rules, since, at);
        let down = domains_down(rules, |name| sample(name).is_some_and(fresh_down));
        let needed = needed(rules);
        context.rule(Invariant::S2, down >= needed, || {
            format!("{step} passed with {down} of {needed} domains read Down since it began")
        })?;
        let alive = voters(rules).find(|probe| sample(&probe.name).is_some_and(|sample| sample.reading.is_up()));
        context.rule(Invariant::S4, alive.is_none(), || {
            format!("{step} passed although probe {} is Up", alive.map_or("", |probe| &probe.name))
        })?;
        let automatic = matches!(run.authority, Authority::Automatic { .. });
        let witnessed = !automatic || !context.daemon.complete || self.observed.third_site_down(rules).is_some();
        context.rule(Invariant::S2, witnessed, || format!("{step} of an automatic run passed without a witness"))
    }

    fn mark_stuck(&mut self, id: &RunId, step: Step) -> Checked {
        let run = self.open_mut(id)?;
        let Some(progress) = run.steps.get_mut(&step) else { return Ok(()) };
        let before = std::mem::replace(&mut progress.state, StepState::Stuck);
        if before != StepState::Stuck {
            self.next_record = Some(NextRecord::Page(PageKind::Stuck, Invariant::L2));
        }
        Ok(())
    }

    /// Checks a retry: an operator may retry a stuck step, and the core a step whose result is too old (S10, S11).
    fn check_retry(&mut self, context: &mut Context<'_>, id: &RunId, step: Step, by: &Actor) -> Checked {
        let epoch = self.epoch;
        let run = self.open_mut(id)?;
        let state = run.state(step);
        let is_automatic = matches!(by, Actor::Renewal(_));
        let fits = match is_automatic {
            true => rule(step).may_be_renewed && matches!(state, Some(StepState::Done { .. })),
            false => state == Some(StepState::Stuck),
        };
        context.rule(Invariant::S10, fits, || format!("{by:?} retried {step}, which is not stuck"))?;
        let is_useless = is_automatic && run.is_renewal_useless(step, epoch);
        context.rule(Invariant::S11, !is_useless, || {
            format!("{step} is repeated automatically while the run waits for an operator")
        })?;
        if let Some(progress) = run.steps.get_mut(&step) {
            (progress.state, progress.retried) = (StepState::Failed, true);
        }
        Ok(())
    }

    fn skip(&mut self, context: &mut Context<'_>, id: &RunId, step: Step, by: &Actor) -> Checked {
        let run = self.open_mut(id)?;
        let allowed = rule(step).may_be_skipped && by.is_named();
        context.rule(Invariant::S7, allowed, || format!("{step} was skipped although safety depends on it"))?;
        let failed = matches!(run.state(step), Some(StepState::Stuck | StepState::Failed));
        context.rule(Invariant::S7, failed, || format!("{step} was skipped although it had not failed"))?;
        if let Some(progress) = run.steps.get_mut(&step) {
            progress.state = StepState::Skipped;
        }
        if step == Step::MirrorBack && *by != Actor::Daemon {
            self.storage.quiesced.clear();
        }
        Ok(())
    }

    fn accept(&mut self, context: &mut Context<'_>, id: &RunId, consent: &Consent, accepted: LossBound) -> Checked {
        self.open(id)?;
        let given = self.permission.consent.take().filter(|given| given.consent == *consent);
        context.rule(Invariant::S6, given.is_some(), || {
            format!("{} is said to accept an unconfirmed fence, and did not answer so", consent.by)
        })?;
        check_accepted(context, accepted, given.and_then(|given| given.accept_loss_ms))?;
        let run = self.open_mut(id)?;
        run.consent = Some(consent.clone());
        if !within(accepted, run.accepted) {
            run.accepted = accepted;
        }
        Ok(())
    }

    fn end(&mut self, context: &mut Context<'_>, id: &RunId, ending: &Ending) -> Checked {
        let run = self.open(id)?;
        match ending {
            Ending::Succeeded => {
                let left = run.steps.iter().find(|(_, progress)| !progress.is_over()).map(|(step, _)| *step);
                context.rule(Invariant::S10, left.is_none(), || {
                    format!("run {id} succeeded although {} is not over", left.unwrap_or(Step::Report))
                })?;
                context.rule(Invariant::S12, !run.stopping, || format!("run {id} succeeded on its way back"))?;
            }
            Ending::Stopped { .. } => {
                context.rule(Invariant::S10, run.stopping, || {
                    format!("run {id} ended as stopped without being stopped")
                })?;
                let pending = run.pending_undo();
                context.rule(Invariant::S6, pending.is_none(), || {
                    let (step, by) = pending.unwrap_or((Step::Quiesce, Step::MirrorBack));
                    format!("run {id} ended without {by}, which takes {step} back")
                })?;
            }
            Ending::Abandoned { by, .. } => {
                let begun = (run.is_moving() || run.overruled) && by.is_named();
                context
                    .rule(Invariant::S7, begun, || format!("run {id} was abandoned before its promote had begun"))?;
                let moving = run.under_way().any(|(step, _)| rule(step).once);
                context
                    .rule(Invariant::S10, !moving, || format!("run {id} was abandoned with its promote under way"))?;
            }
        }
        self.epoch += 1;
        let run = self.open_mut(id)?;
        run.ended = true;
        let moves = run.moves_pair() && !run.is_preparing();
        let returned = run.returns() && *ending == Ending::Succeeded;
        let stayed = run.steps.contains_key(&Step::Flatten) && *ending == Ending::Succeeded;
        // From now on, the standby site mirrors another image.
        if run.steps.contains_key(&Step::Copy) && *ending == Ending::Succeeded {
            self.storage.last_point = None;
        }
        if returned {
            (self.role, self.next_record) = (Role::AtRemote, Some(NextRecord::Role));
        } else if stayed && self.role != Role::AtLocal {
            (self.role, self.incomplete_run, self.next_record) = (Role::AtLocal, None, Some(NextRecord::Role));
        }
        if !moves {
            return Ok(());
        }
        match ending {
            Ending::Succeeded => {
                (self.role, self.incomplete_run, self.next_record) = (Role::AtLocal, None, Some(NextRecord::Role));
                self.storage.promoted.clear();
            }
            // If an earlier run left the failover incomplete, cancelling a later run does not change that.
            Ending::Stopped { .. } => {
                let back = self.incomplete_run.clone().map_or(Role::AtRemote, |run| Role::Moving { run });
                (self.role, self.next_record) = (back, Some(NextRecord::Role));
            }
            Ending::Abandoned { .. } => {
                let Some(run) = self.run.clone() else { return Ok(()) };
                self.incomplete_run = Some(id.clone());
                self.storage.copies.retain(|image| !run.has_promoted(image));
                self.storage.promoted.extend(run.promoted());
                self.next_record = (!run.overruled).then_some(NextRecord::Page(PageKind::Stuck, Invariant::L2));
            }
        }
        Ok(())
    }
}

/// Whether a reading counts for a recheck that runs from `since` to `at`. It does if it started after `since`. With
/// overlapping readings, a timeout that ended just before also counts, once the site has had time to answer (S2).
fn is_current(sample: &RecheckReading, rules: &PairPolicy, since: Now, at: Now) -> bool {
    const JITTER_MS: u64 = 500;
    const TIME_TO_ANSWER_MS: u64 = 500;
    let Some(started_ms) = sample.started_ms else { return false };
    let ended_ms = started_ms.saturating_add(sample.latency_ms.into());
    let just_ended =
        rules.plan.overlap.is_some_and(|overlap| ended_ms.saturating_add(ms(overlap) + JITTER_MS) >= since.boot_ms);
    let has_waited = between(since, at).is_some_and(|waited| waited >= TIME_TO_ANSWER_MS);
    started_ms > since.boot_ms || sample.reading.is_timeout() && just_ended && has_waited
}

/// A forced run skips the verdict, but still probes after its fence. If the fence was confirmed, the old site must not
/// serve. If it was not, the old site's API server must be down (S6).
fn check_forced_recheck(context: &mut Context<'_>, run: &TrackedRun, progress: Progress, finding: &Finding) -> Checked {
    let (Some(fence), Some(rules)) = (&run.fence, context.rules) else { return Ok(()) };
    let domain = match fence {
        FenceOutcome::Confirmed { .. } => Domain::Service,
        FenceOutcome::Unconfirmed { .. } => Domain::ControlPlane,
    };
    // A read-only fence lets the old site keep serving, and a clone overwrites none of its data.
    if run.is_on_clone() && run.is_fence_confirmed() {
        return Ok(());
    }
    let StepState::Running { since } = progress.state else { return Ok(()) };
    let samples: &[RecheckReading] = if let Finding::Rechecked(samples) = finding { samples } else { &[] };
    for probe in voters_of(rules, domain) {
        let sample = samples.iter().find(|sample| sample.probe == probe.name);
        let silent =
            sample.is_some_and(|sample| !sample.reading.is_up() && is_current(sample, rules, since, context.at));
        context.rule(Invariant::S6, silent, || {
            format!("a forced run continues although probe {} finds the other site up, or was not read", probe.name)
        })?;
    }
    Ok(())
}

/// Whether a recheck has read Nexus, and not the API server.
fn is_of_service(context: &Context<'_>, finding: &Finding) -> bool {
    let (Finding::Rechecked(samples), Some(rules)) = (finding, context.rules) else { return false };
    voters_of(rules, Domain::Service).any(|probe| samples.iter().any(|sample| sample.probe == probe.name))
}

/// Beside an API server that answers, a new reading must show that the old Nexus does not serve (L7).
fn check_no_service(context: &mut Context<'_>, progress: Progress, finding: &Finding) -> Checked {
    let (StepState::Running { since }, Some(rules)) = (progress.state, context.rules) else { return Ok(()) };
    let samples: &[RecheckReading] = if let Finding::Rechecked(samples) = finding { samples } else { &[] };
    let is_of_service =
        |sample: &&RecheckReading| voters_of(rules, Domain::Service).any(|probe| probe.name == sample.probe);
    let fails = |sample: &RecheckReading| !sample.reading.is_up() && is_current(sample, rules, since, context.at);
    let has_failed = samples.iter().filter(is_of_service).any(fails);
    context
        .rule(Invariant::S6, has_failed, || "a forced run continues although no probe finds the old Nexus down".into())
}

/// Retries are limited. Permanent failures and promotions are never retried, and a fence always ends (S11, S10, L1).
fn check_failure(
    context: &mut Context<'_>,
    step: Step,
    progress: Progress,
    failure: Failure,
    again: bool,
    stopping: bool,
) -> Checked {
    // A fence is retried only if our own lease or journal caused the failure.
    let holds_up = step == Step::Fence && !(again && failure == Failure::Transient);
    context.rule(Invariant::L1, !holds_up, || "a fence that failed holds the run up".into())?;
    // A step of a cancelled run is not retried, whatever its record says.
    let again = again && !stopping;
    let not_begun = matches!(failure, Failure::NotBegun | Failure::Refused);
    let moves = rule(step).once;
    context.rule(Invariant::S10, !not_begun || moves, || {
        format!("{step} reports a failure that only a promotion can have")
    })?;
    let repeats = again && moves && !not_begun;
    context.rule(Invariant::S10, !repeats, || format!("a {step} that failed will be repeated"))?;
    let is_futile = again && matches!(failure, Failure::Permanent | Failure::Damaged | Failure::Refused);
    context.rule(Invariant::S11, !is_futile, || format!("{step} will be retried although that cannot help"))?;
    let Some(rules) = context.rules else { return Ok(()) };
    let most = rules.plan.attempts;
    context.rule(Invariant::S11, !again || progress.attempts < most, || {
        format!("{step} will be retried after {} attempts, the limit is {most}", progress.attempts)
    })
}
