//! The steps. Each has a file with its name; this file dispatches a command from the core to it.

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

use futures::future::BoxFuture;
use understudy_core::{RunKind, Step, StepResult};

use self::route::route_check;
use crate::clones::{POINT, removal, serving};
use crate::nexus::{empty_properties, last_write};
use crate::rbd::pool_space::watch_surveyed;
use crate::workload::deploy;
use crate::{Context, StepDone, StepError};

/// Runs one attempt of a step. Each step reads before it writes, so a completed step is not repeated.
pub async fn run(ctx: Context) -> StepResult {
    match dispatch(&ctx).await {
        Ok(done) => done.into(),
        Err(error) => error.into_result(),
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
        Step::Survey if ctx.input.kind.is_restore() => Box::pin(restore::survey::run(ctx)),
        Step::ShutDown => Box::pin(restore::shut_down::run(ctx)),
        // Nexus is down, so a shortage at the standby site must not stop it.
        Step::Overwrite => {
            let step: BoxFuture<'_, _> = Box::pin(restore::overwrite::run(ctx));
            Box::pin(async move { watch_surveyed(ctx, &[&ctx.remote()], step).await })
        }
        Step::StartUp => Box::pin(restore::start_up::run(ctx)),
        Step::Survey if is_return => Box::pin(failback::survey::run(ctx)),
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
        Step::Survey => Box::pin(reprotect::survey::run(ctx)),
        Step::Clear => Box::pin(reprotect::clear::run(ctx)),
        Step::Copy => Box::pin(reprotect::copy::run(ctx)),
        Step::Unfence => Box::pin(async {
            // A fault at this site must not keep the active one read-only, so only what was read counts.
            let is_set_aside = ctx.input.kind == RunKind::Restart && ctx.notes().leftover().keeps_image();
            if !is_set_aside && let Ok(Some(clone)) = serving::served(ctx).await {
                return Err(serving::has_served(ctx, &clone));
            }
            fence::unfence::run(ctx).await
        }),
    }
}
