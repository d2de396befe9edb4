//! The steps. Each has a file with its name; this file dispatches a command from the core to it.
//!
//! A step that can tell beforehand that it would fail has a function `check` beside its `run`, which only reads. A planned run calls
//! those of its later steps before it changes a site (X13). Start reading at [`run`] and [`check_ahead`].

pub mod failback;
pub(crate) mod fence;
pub(crate) mod on_clone;
pub(crate) mod reprotect;
pub mod restore;
pub mod route;
pub mod storage;
pub(crate) mod switchover;
pub(crate) mod verify;
pub(crate) mod workload;

use std::future::ready;

use futures::future::{BoxFuture, join_all};
use understudy_core::note::{DELETED, FROZEN, ROUTE_IGNORED};
use understudy_core::{Part, Row, RunKind, Step, StepResult, Writes};

use self::route::route_check;
use crate::clones::{POINT, removal, serving};
use crate::nexus::{empty_properties, last_write};
use crate::rbd::pool_space::watch_surveyed;
use crate::workload::deploy;
use crate::{Context, ReadContext, StepDone, StepError};

/// Runs one attempt of a step. Each step reads before it writes, so a completed step is not repeated.
pub async fn run(ctx: Context) -> StepResult {
    let attempt = async {
        if is_before_first_harm(&ctx) {
            check_later_steps(&ctx).await?;
        }
        dispatch(&ctx).await
    };
    match attempt.await {
        Ok(done) => done.into(),
        Err(error) => error.into_result(),
    }
}

/// Runs the checks of all steps of a run of this kind, outside a run. Returns the warnings.
///
/// # Errors
/// Each step that would fail, and why.
pub async fn check_ahead(ctx: &ReadContext, kind: RunKind) -> Result<Vec<String>, StepError> {
    let rows = kind.plan().rows.iter().map(|row| (row.step, refuses(kind, row)));
    Ok(run_checks(ctx, kind, rows.collect()).await?.into_iter().map(|(_, warning)| warning).collect())
}

/// An attempt that finds Nexus stopped by an earlier one must go on, so that users get it back.
fn is_before_first_harm(ctx: &Context) -> bool {
    let step = ctx.input.step;
    let has_begun = ctx.input.resumed && (ctx.has_noted(step, DELETED) || ctx.has_noted(step, FROZEN));
    ctx.input.kind.plan().first_harm == Some(step) && !has_begun
}

/// Runs the checks of this step and of those after it, and journals their warnings.
fn check_later_steps(ctx: &Context) -> BoxFuture<'_, Result<(), StepError>> {
    Box::pin(async {
        let (kind, step) = (ctx.input.kind, ctx.input.step);
        if step == Step::Survey && is_needed_to_serve(ctx).await {
            return Ok(());
        }
        // An operator who has overruled the route may also switch it by hand.
        let is_overruled = |row: &Row| row.step == Step::Route(0) && ctx.has_noted(Step::Survey, ROUTE_IGNORED);
        let has_warned = step != Step::Survey && kind.row(Step::Survey).is_some();
        let later = kind.plan().rows.iter().skip_while(|row| row.step != step);
        let steps = later.map(|row| (row.step, refuses(kind, row) && !is_overruled(row)));
        ctx.gate.progress("checking what the later steps need".into());
        for (step, warning) in
            run_checks(ctx, kind, steps.filter(|(_, refuses)| *refuses || !has_warned).collect()).await?
        {
            ctx.warn(Some(&format!("ahead-{step}")), warning).await?;
        }
        Ok(())
    })
}

/// Whether an earlier return has left users without uploads. The step `carry` ends that, so the checks wait for `preserve` (L6).
async fn is_needed_to_serve(ctx: &Context) -> bool {
    let is_restricted = ctx.input.outstanding.is_clone_restricted();
    ctx.input.kind.is_return() && is_restricted && ctx.local().writes().await != Writes::Accepted
}

/// Runs the checks of `steps` concurrently, and returns the warnings. Each step comes with whether its failure refuses the run.
async fn run_checks(
    ctx: &ReadContext,
    kind: RunKind,
    steps: Vec<(Step, bool)>,
) -> Result<Vec<(Step, String)>, StepError> {
    let checks = steps.iter().map(|(step, _)| check_of(ctx, kind, *step));
    let (mut refusals, mut warnings, mut is_permanent, mut fault) = (Vec::new(), Vec::new(), false, None);
    for (checked, (step, refuses)) in join_all(checks).await.into_iter().zip(steps) {
        let Err(error) = checked else { continue };
        let (name, why) = (step.spec().name, error.with_causes());
        if refuses {
            is_permanent |= error.is_permanent();
            fault = fault.or(error.fault());
            refusals.push(format!("the step {name} would fail: {why}"));
        } else {
            warnings.push((step, format!("the step {name} may need an operator: {why}")));
        }
    }
    match (refusals.is_empty(), is_permanent) {
        (true, _) => Ok(warnings),
        (false, true) => Err(StepError::of_fault(fault, refusals.join("; "))),
        (false, false) => Err(StepError::transient(refusals.join("; "))),
    }
}

/// Whether a failed check of this step refuses the run. Otherwise it is a warning: the step would only raise a doubt that an operator
/// can accept, or it comes when users are served again.
fn refuses(kind: RunKind, row: &Row) -> bool {
    match row.step {
        Step::Verify => kind.is_switchover(),
        Step::Carry | Step::RouteCheck => false,
        _ => row.part != Part::Settle,
    }
}

/// The check of `step` in a run of this kind. It has no `_` arm, so that a new step must say what it needs.
fn check_of(ctx: &ReadContext, kind: RunKind, step: Step) -> BoxFuture<'_, Result<(), StepError>> {
    let direction = if kind.is_return() { ctx.way_back() } else { ctx.takeover() };
    let nothing = || Box::pin(ready(Ok(())));
    match step {
        Step::Fence => Box::pin(fence::check(ctx)),
        Step::LastPoint => Box::pin(on_clone::last_point::check(ctx)),
        Step::Clone if kind.is_switchover() => Box::pin(on_clone::clone::check(ctx)),
        Step::Start if kind.is_switchover() => Box::pin(on_clone::start::check(ctx)),
        Step::Stop => Box::pin(switchover::stop::check(direction)),
        Step::Deploy => Box::pin(workload::check_deploy(ctx)),
        Step::Home if kind.swaps_roles() => Box::pin(switchover::home::check(ctx)),
        Step::ShutDown => Box::pin(restore::shut_down::check(ctx)),
        Step::Carry if kind.is_return() => Box::pin(failback::carry::check(ctx)),
        Step::Preserve => Box::pin(failback::preserve::check(ctx)),
        Step::CopyBack => Box::pin(failback::copy_back::check(ctx)),
        Step::HandOver => Box::pin(failback::hand_over::check(ctx)),
        Step::Home => Box::pin(failback::home::check(ctx)),
        Step::Discard if kind.is_return() => Box::pin(failback::discard::check(ctx)),
        Step::Verify => Box::pin(verify::check_source(direction)),
        Step::Route(_) => Box::pin(route::check(direction)),
        Step::RouteCheck => Box::pin(route::check_name_servers(ctx)),
        Step::Clear => Box::pin(reprotect::clear::check(ctx)),
        Step::Copy => Box::pin(reprotect::copy::check(ctx)),
        // These come before anything is stopped, or only in runs that check nothing ahead.
        Step::Survey
        | Step::Clone
        | Step::Start
        | Step::Carry
        | Step::Restore
        | Step::Bound
        | Step::CatchUp
        | Step::Recheck
        | Step::PromoteRecheck
        | Step::ConsistencyPoint
        | Step::Quiesce
        | Step::Promote
        | Step::UndoPoint
        | Step::MirrorBack
        | Step::FullCopy
        | Step::Hold
        | Step::Flatten => nothing(),
        // `survey` or `catch-up` has tried the writes of these steps, and measured their room.
        Step::Overwrite | Step::StartUp | Step::Demote | Step::CleanPromote => nothing(),
        // These need only what the check of an earlier step covers: that of a stop also tries the start that undoes it.
        Step::Check
        | Step::Release
        | Step::Replicate
        | Step::Discard
        | Step::RollBack
        | Step::Unfence
        | Step::Refence
        | Step::Report => nothing(),
    }
}

/// Boxed one by one: otherwise the compiler cannot prove that all of them are `Send`.
fn dispatch(ctx: &Context) -> BoxFuture<'_, Result<StepDone, StepError>> {
    let is_return = ctx.input.kind.is_return();
    match ctx.input.step {
        Step::Recheck | Step::PromoteRecheck => {
            let what = format!("{} is the core's own step: nothing was done", ctx.input.step);
            Box::pin(ready(Err(StepError::permanent(what))))
        }
        Step::Fence => Box::pin(fence::run(ctx)),
        Step::Restore => Box::pin(async {
            removal::leftover(ctx).await?;
            workload::restore(ctx).await
        }),
        Step::Bound => Box::pin(workload::bound(ctx)),
        Step::ConsistencyPoint => Box::pin(storage::consistency_point(ctx)),
        Step::Quiesce => Box::pin(storage::quiesce(ctx)),
        Step::Promote => Box::pin(storage::promote(ctx)),
        Step::UndoPoint => Box::pin(storage::undo_point(ctx)),
        Step::MirrorBack => Box::pin(storage::mirror_back(ctx)),
        Step::Deploy => Box::pin(workload::deploy(ctx)),
        // The step `release` has asked the operator to publish Nexus, and has not waited for it.
        Step::Verify if ctx.has_noted(Step::Clone, POINT) && !is_return => Box::pin(async {
            tokio::select! {
                verified = verify::run(ctx) => verified,
                failed = deploy::until_failed(ctx) => Err(failed),
            }
        }),
        Step::Verify => Box::pin(verify::run(ctx)),
        Step::Route(number) => Box::pin(async move {
            match ctx.input.kind {
                RunKind::Return => failback::hand_over::confirm(ctx).await?,
                _ => last_write::confirm_fenced(ctx).await?,
            }
            route::run(ctx, number).await
        }),
        Step::RouteCheck => Box::pin(route_check::run(ctx)),
        // The agent writes the report from the journal.
        Step::Report => Box::pin(async {
            if ctx.input.kind.is_takeover() || ctx.input.kind.is_failover() {
                empty_properties::report(ctx).await;
            }
            Ok(StepDone::with_detail(""))
        }),
        Step::FullCopy => Box::pin(on_clone::full_copy::run(ctx)),
        Step::Clone if ctx.pair.drills_on_copy() && ctx.input.kind.is_drill() => {
            Box::pin(on_clone::copy_volumes::run(ctx))
        }
        Step::Clone => Box::pin(async {
            on_clone::hold::check_target(ctx).await?;
            on_clone::clone::run(ctx).await
        }),
        Step::Start => Box::pin(on_clone::start::run(ctx)),
        Step::Check => Box::pin(on_clone::check::run(ctx)),
        Step::Release => Box::pin(on_clone::release::run(ctx)),
        Step::Discard if is_return => Box::pin(failback::discard::run(ctx)),
        Step::Discard => Box::pin(on_clone::discard::run(ctx)),
        Step::LastPoint => Box::pin(on_clone::last_point::run(ctx)),
        Step::Flatten => Box::pin(on_clone::flatten::run(ctx)),
        Step::CatchUp => Box::pin(switchover::catch_up::run(ctx)),
        Step::Stop => Box::pin(switchover::stop::run(ctx)),
        Step::Demote => Box::pin(switchover::demote::run(ctx)),
        Step::CleanPromote => Box::pin(switchover::clean_promote::run(ctx)),
        Step::RollBack => Box::pin(switchover::roll_back::run(ctx)),
        Step::Home if ctx.input.kind.swaps_roles() => Box::pin(switchover::home::run(ctx)),
        Step::Survey if ctx.input.kind.is_restore() => Box::pin(restore::survey::run(ctx, check_later_steps(ctx))),
        Step::ShutDown => Box::pin(restore::shut_down::run(ctx)),
        // Nexus is down, so a shortage at the standby site must not stop it.
        Step::Overwrite => {
            let step: BoxFuture<'_, _> = Box::pin(restore::overwrite::run(ctx));
            Box::pin(async move { watch_surveyed(ctx, &[&ctx.remote()], step).await })
        }
        Step::StartUp => Box::pin(restore::start_up::run(ctx)),
        Step::Survey if is_return => Box::pin(failback::survey::run(ctx, check_later_steps(ctx))),
        Step::Carry if is_return => {
            let step: BoxFuture<'_, _> = Box::pin(failback::carry::run(ctx));
            Box::pin(async move { watch_surveyed(ctx, &[&ctx.local()], step).await })
        }
        Step::Preserve => Box::pin(failback::preserve::run(ctx)),
        Step::CopyBack => {
            let step: BoxFuture<'_, _> = Box::pin(failback::copy_back::run(ctx));
            Box::pin(async move { watch_surveyed(ctx, &[&ctx.remote(), &ctx.local()], step).await })
        }
        Step::HandOver => {
            let step: BoxFuture<'_, _> = Box::pin(failback::hand_over::run(ctx));
            Box::pin(async move { watch_surveyed(ctx, &[&ctx.remote()], step).await })
        }
        Step::Home => Box::pin(failback::home::run(ctx)),
        Step::Replicate => Box::pin(failback::replicate::run(ctx)),
        Step::Refence => Box::pin(failback::refence::run(ctx)),
        Step::Unfence if is_return => Box::pin(failback::unfence::run(ctx)),
        Step::Hold => Box::pin(on_clone::hold::run(ctx)),
        Step::Carry => Box::pin(reprotect::carry::run(ctx)),
        Step::Survey => Box::pin(reprotect::survey::run(ctx, check_later_steps(ctx))),
        Step::Clear => Box::pin(reprotect::clear::run(ctx)),
        Step::Copy => Box::pin(reprotect::copy::run(ctx)),
        Step::Unfence => Box::pin(async {
            // A fault at this site must not keep the active one read-only, so only what was read counts.
            if let Ok(Some(clone)) = serving::served(ctx).await {
                return Err(serving::has_served(ctx, &clone));
            }
            fence::unfence::run(ctx).await
        }),
    }
}

#[cfg(test)]
mod tests;
