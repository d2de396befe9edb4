//! The part of `start-up` that keeps the tasks of the restored data from deleting files again.

use tokio::time::Instant;
use understudy_core::note::SUSPENDED;
use understudy_core::{Doubt, RestoredData, RunKind};

use crate::nexus::expected::Expected;
use crate::workload::data_version::time_of;
use crate::workload::start::{Saved, Until};
use crate::{Context, StepError};

/// Starts Nexus read-only and disables those tasks, if it may have any. The caller ends the read-only mode.
///
/// # Errors
/// [`StepError::Permanent`] if they cannot be disabled, although the trial could. Nexus then stays read-only, and serves the files.
pub(super) async fn start_without(ctx: &Context, restored: &RestoredData, deadline: Instant) -> Result<(), StepError> {
    let is_tried = ctx.input.kind == RunKind::Restore;
    let known = Expected::load(ctx);
    let is_unknown = !known.has_read_tasks && ctx.pair.nexus.as_ref().is_some_and(|nexus| nexus.credentials.is_some());
    let may_have_tasks = restored.has_tasks || !is_tried && (is_unknown || !known.schedules.is_empty());
    if !may_have_tasks || restored.are_tasks_suspended {
        return Ok(());
    }
    let (site, point) = (ctx.remote(), restored.point.clone().unwrap_or_default());
    let (app, there, pair) = (site.app().await?.on_older_data(), site.name(), &ctx.pair.name);
    site.start(ctx, Saved::ByMove, Until::Created(site.start_limit())).await?;
    app.mark_during_start(ctx, deadline).await?;
    if !app.has_started(ctx, deadline.saturating_duration_since(Instant::now())).await {
        ctx.gate.check_cancelled().await?;
        let what = format!(
            "Nexus at {there} has not started yet, and may start read-only. Disable its clean-up tasks before you end that mode"
        );
        return if is_tried { Err(StepError::permanent(what)) } else { ctx.ask_for_follow_up("tasks", what).await };
    }
    let ran = app.tasks_that_ran(time_of(&point)).await;
    if !ran.is_empty() {
        let ran = ran.join("; ");
        let what = match app.can_freeze().await? {
            true => format!("{ran}; `understudy inspect {pair} {point} --recover REPOSITORY` brings them back"),
            false => ran,
        };
        ctx.ask_for_follow_up("ran", what).await?;
    }
    let faults = app.suspend_tasks(ctx, false).await?.join("; ");
    let is_accepted = !is_tried || ctx.input.accepted_doubts.iter().any(|name| name == Doubt::TASKS);
    if app.is_writable().await {
        app.remove_marker(ctx).await?;
    } else if !faults.is_empty() && !is_accepted {
        return Err(StepError::permanent(format!(
            "{faults}; Nexus at {there} is read-only meanwhile. Disable its clean-up tasks by hand, end that mode, and retry"
        )));
    } else if !faults.is_empty() && app.frozen_reason().await.is_err() {
        app.release_by_restart(ctx).await?;
    }
    if !faults.is_empty() {
        ctx.warn(Some("tasks"), faults).await?;
    }
    ctx.note(SUSPENDED, &true).await
}
