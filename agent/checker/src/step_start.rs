//! Checks the start of a step: the writer, the order of steps, and the preconditions in the step table
//! (S1, S2, S6, S8, S9, X5).

use understudy_core::{FenceProof, ImageName, LossBound, Mode, RunId, Step};

use crate::context::Context;
use crate::invariant::Invariant;
use crate::loss::within;
use crate::observed::round_ms;
use crate::pair::Pair;
use crate::run::{Progress, StepState, TrackedRun};
use crate::steps::{Need, route_before, rule};
use crate::tally::{Checked, between, ms};

/// The longest time between a recheck and the promotion if the journal holds no policy. No probe has a longer period.
const RECHECK_VALID_MS: u64 = 120_000;

impl Pair {
    /// Each write carries the pair's epoch and begins well inside the lease (S1).
    pub fn check_writer(
        &self,
        context: &mut Context<'_>,
        step: Step,
        epoch: u64,
        lease_until_ms: Option<u64>,
    ) -> Checked {
        let ours = self.epoch;
        context.rule(Invariant::S1, epoch == ours, || format!("{step} was begun at epoch {epoch}, it is {ours}"))?;
        let margin = context.rules.map_or(0, |rules| ms(rules.plan.lease_margin));
        let needed = context.at.boot_ms.saturating_add(margin);
        context.rule(Invariant::S1, lease_until_ms.is_some_and(|until| needed < until), || {
            format!("{step} was begun without a lease that lasts longer than one call")
        })
    }

    /// Checks every precondition that the table lists for `step`.
    pub fn check_begin(&self, context: &mut Context<'_>, run: &TrackedRun, step: Step) -> Checked {
        let needs = rule(step).needs;
        if step == Step::Discard && run.steps.contains_key(&Step::Replicate) {
            context.rule(Invariant::X8, run.is_done(Step::Replicate), || {
                "the clone is removed before a recovery point with its data is complete".into()
            })?;
        }
        check_order(context, run, step)?;
        if needs.contains(&Need::Verify) {
            self.check_verified(context, run, step)?;
        }
        if needs.contains(&Need::Fence) {
            self.check_fence(context, run, step)?;
        }
        let unapproved = run.is_preparing() && !run.stopping && !rule(step).prepares;
        context.rule(Invariant::X3, !unapproved, || format!("{step} was begun before the approval"))?;
        // A retried step needs no new recheck: its first attempt had one, and it cannot be undone.
        if needs.contains(&Need::Recheck) && !run.is_fence_confirmed() && !run.is_moving() {
            self.check_recheck_is_fresh(context, run, step, Step::Recheck)?;
        }
        if run.reroutes() && matches!(step, Step::Route(_)) && !run.is_moving() {
            self.check_recheck_is_fresh(context, run, step, Step::Recheck)?;
        }
        if needs.iter().any(|need| matches!(need, Need::PointOfNoReturn | Need::Recheck)) {
            let proven = run.proof.is_some();
            context.rule(Invariant::S6, proven, || format!("{step} was begun without a fence proof"))?;
        }
        if needs.contains(&Need::IntactCopies) {
            self.check_copies(context, run)?;
        }
        if needs.contains(&Need::Loss) {
            check_loss(context, run, step)?;
        }
        Ok(())
    }

    /// `verify` succeeded recently, in this epoch and this boot (S9).
    fn check_verified(&self, context: &mut Context<'_>, run: &TrackedRun, step: Step) -> Checked {
        let Some(StepState::Done { at, epoch }) = run.state(Step::Verify) else { return Ok(()) };
        let ours = self.epoch;
        context.rule(Invariant::S9, epoch == ours, || {
            format!("{step} relies on a verify of epoch {epoch}, it is {ours}")
        })?;
        let young = is_younger(between(at, context.at), context.rules.map(|rules| ms(rules.plan.verify_valid)));
        context.rule(Invariant::S9, young, || format!("{step} relies on a verify that is too old"))
    }

    /// The fence has ended. If the other site did not confirm it, a witness or an operator's consent is required (S6).
    fn check_fence(&self, context: &mut Context<'_>, run: &TrackedRun, step: Step) -> Checked {
        let ended = run.fence.is_some();
        context.rule(Invariant::S6, ended, || format!("{step} was begun before the fence had an outcome"))?;
        let (confirmed, forced) = (run.is_fence_confirmed(), run.authority.is_forced());
        // A forced run has no verdict, so a site that the witness reports as down must also be down by our own probes.
        let observed = &self.observed;
        let heard = |rules| observed.third_site_down(rules).is_some() && (!forced || observed.is_down_from_here(rules));
        let witnessed = context.rules.is_none_or(heard) || !context.daemon.complete;
        let is_proven = confirmed || witnessed || run.consent.is_some();
        context.rule(Invariant::S6, is_proven, || {
            format!("{step} was begun on an unconfirmed fence without a witness or consent")
        })?;
        let is_accepted = run.consent.is_some() && run.is_stopped_without_storage();
        let beside = !confirmed && forced && observed.api_is_up(context.rules) && !is_accepted;
        context.rule(Invariant::S6, !beside, || {
            format!("{step} was begun although the other site is up and did not confirm the fence")
        })
    }

    /// The records support the recorded justification for a forced promotion (S6).
    pub fn check_proof(&self, context: &mut Context<'_>, id: &RunId, proof: &FenceProof) -> Checked {
        let run = self.open(id)?;
        let holds = match proof {
            FenceProof::Confirmed => run.is_fence_confirmed(),
            FenceProof::Witnessed { witness } => {
                let says = |rules| self.observed.third_site_down(rules).is_some_and(|(name, _)| name == witness);
                !context.daemon.complete || context.rules.is_none_or(says)
            }
            FenceProof::Accepted(consent) => run.consent.as_ref() == Some(consent),
        };
        context.rule(Invariant::S6, holds, || format!("the records do not support the fence proof: {proof:?}"))
    }

    /// An irreversible step needs a recent recheck, with no delay or failed self-check in between (S2, S3).
    pub fn check_point_of_no_return(&self, context: &mut Context<'_>, run: &TrackedRun) -> Checked {
        context.rule(Invariant::S9, !run.mirror_restored, || {
            "the promote was begun although another pair has restored rbd-mirror since the quiesce".into()
        })?;
        // A promotion that an operator retries needs no new recheck: its first attempt had one, and it cannot be
        // undone.
        if !run.is_moving() {
            self.check_recheck_is_fresh(context, run, Step::Promote, Step::PromoteRecheck)?;
        }
        self.check_copies(context, run)
    }

    fn check_recheck_is_fresh(
        &self,
        context: &mut Context<'_>,
        run: &TrackedRun,
        step: Step,
        recheck: Step,
    ) -> Checked {
        let age = match run.state(recheck) {
            Some(StepState::Done { at, .. }) => between(at, context.at),
            _ => None,
        };
        let young = is_younger(age, Some(context.rules.map_or(RECHECK_VALID_MS, round_ms)));
        context.rule(Invariant::S2, young, || format!("the {step} was begun on a recheck that is too old"))?;
        if let (Some(fenced), true) = (run.fence_confirmed_at(), self.observed.api_is_up(context.rules)) {
            let valid = context.rules.map(|rules| ms(rules.plan.verify_valid));
            context.rule(Invariant::S6, is_younger(between(fenced, context.at), valid), || {
                format!("the {step} was begun on an old fence although the other site was reachable")
            })?;
        }
        let observes = context.rules.is_some_and(|rules| rules.mode == Mode::Observe);
        context.rule(Invariant::S2, !observes, || format!("the {step} was begun in observe"))?;
        if !run.authority.is_forced() {
            context.self_check(|| format!("the {step} was begun"))?;
        }
        context.rule(Invariant::S2, !run.recheck_invalid, || {
            format!(
                "the {step} was begun on a recheck from before a restart, a failed self-check, a reload, another lease holder or a sign of life"
            )
        })
    }

    /// No promotion uses a partly copied demotion, or a copy in doubt that no operator accepted explicitly (X5).
    fn check_copies(&self, context: &mut Context<'_>, run: &TrackedRun) -> Checked {
        let half = run.half_demoted.as_ref();
        context.rule(Invariant::X5, half.is_none(), || {
            let image = half.map_or("", ImageName::as_str);
            format!("the promote was begun although only a part of the demotion of {image} is here")
        })?;
        let doubtful = self.storage.copies.in_doubt().filter(|_| run.accepted != LossBound::Infinite);
        context.rule(Invariant::X5, doubtful.is_none(), || {
            let image = doubtful.map_or("", ImageName::as_str);
            format!("the promote was begun on the copy of {image}, which was interrupted and went on since")
        })
    }
}

/// Whether `age` is known and below `valid`. Without a policy, any known age passes.
fn is_younger(age: Option<u64>, valid: Option<u64>) -> bool {
    age.is_some_and(|age| valid.is_none_or(|valid| age < valid))
}

/// Each step starts after its prerequisites. A cancelled run starts only undo steps (S9, S6).
fn check_order(context: &mut Context<'_>, run: &TrackedRun, step: Step) -> Checked {
    if run.stopping {
        let is_undo = run.undoes(step);
        return context.rule(Invariant::S6, is_undo, || format!("{step} was begun in a run that stops"));
    }
    let rule = rule(step);
    // Earlier releases copied files, and so started Nexus at the old site first.
    let by_files = run.steps.contains_key(&Step::HandOver) && !run.steps.contains_key(&Step::CopyBack);
    let is_of_route_return =
        |step: &Step| matches!(step, Step::Verify | Step::Route(_) | Step::RouteCheck | Step::Report);
    let after: &[Step] = match step {
        Step::Home if by_files => &[],
        Step::Carry | Step::HandOver if by_files => &[Step::Home],
        // Earlier releases wrote the report of a switch's return at its start.
        Step::Report if run.steps.keys().all(is_of_route_return) => &[],
        _ => rule.after,
    };
    let is_waived = |need: Step| need == Step::Replicate && matches!(step, Step::Route(_)) && run.is_copied_back;
    let undone = after.iter().find(|need| !run.is_done(**need) && !is_waived(**need));
    let undone = undone.or_else(|| rule.after_or_without.iter().find(|need| !run.is_over(**need))).copied();
    let target = || run.steps.keys().find(|earlier| route_before(**earlier, step) && !run.is_over(**earlier)).copied();
    let undone = undone.or_else(target);
    context.rule(Invariant::S9, undone.is_none(), || {
        format!("{step} was begun before {} was done", undone.unwrap_or(Step::Promote))
    })
}

/// The possible loss is known and within the accepted bound (S8).
fn check_loss(context: &mut Context<'_>, run: &TrackedRun, step: Step) -> Checked {
    if run.steps.contains_key(&Step::ConsistencyPoint) || run.is_on_clone() {
        let known = run.bound.is_some();
        context.rule(Invariant::S8, known, || format!("{step} was begun before the possible loss was read"))?;
    }
    let fits = run.bound.is_none_or(|bound| within(bound, run.accepted));
    context.rule(Invariant::S8, fits, || format!("{step} was begun although the loss bound exceeds what was accepted"))
}

/// A new attempt needs a failed attempt or a retry command. A step that must run only once needs the command (S10).
pub fn check_attempt(context: &mut Context<'_>, step: Step, attempt: u32, progress: Progress) -> Checked {
    let fits = match progress.state {
        _ if progress.retried => true,
        StepState::Pending => attempt == 1,
        StepState::Failed => attempt == progress.attempt.saturating_add(1),
        StepState::Running { .. } | StepState::Done { .. } | StepState::Stuck | StepState::Skipped => false,
    };
    context.rule(Invariant::S10, fits, || {
        format!("attempt {attempt} of {step} was begun while an earlier one had no outcome")
    })?;
    let repeated = rule(step).once && progress.begun && !progress.retried;
    context.rule(Invariant::S10, !repeated, || format!("the {step} was repeated without a retry command"))
}
