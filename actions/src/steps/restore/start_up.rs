//! Step `start-up`: starts Nexus at the active site after `overwrite`, or again after a restore that has ended early.

use std::time::Duration;

use tokio::time::Instant;
use understudy_clients::clock::wall_ms;
use understudy_core::RunKind;
use understudy_core::note::STILL_STARTING;

use super::tasks;
use crate::workload::choice::{Recorded, for_restore};
use crate::workload::data_version::{Record, time_of};
use crate::workload::start::{Saved, Until};
use crate::{Context, StepDone, StepError};

/// How long the step waits for a Nexus that may never start: its data may have an earlier password, or the read-only mode of a move.
const UNTRIED_START: Duration = Duration::from_secs(300);

/// Runs the step.
///
/// # Errors
/// [`StepError`] if Nexus does not start on a point that it has started on at this site.
pub(crate) async fn run(ctx: &Context) -> Result<StepDone, StepError> {
    let site = ctx.remote();
    let there = site.name();
    let Some(restored) = ctx.restored() else {
        return Ok(StepDone::with_detail(match site.is_to_be_resumed(ctx) {
            true => site.resume_writes(ctx).await?,
            false => format!("this run has not stopped Nexus at {there}"),
        }));
    };
    if let Some((image, point)) = ctx.input.images.first().zip(restored.point.as_ref()) {
        let recorded = Recorded::read(&site, image, point).await?;
        Record::update(&site, image, &*ctx.gate, |record| record.go_back(wall_ms(), time_of(point))).await?;
        let choice = for_restore(ctx, &recorded)?;
        if choice.changes_version {
            site.save(choice).await?;
        }
    }
    let is_tried = ctx.input.kind == RunKind::Restore;
    // A Nexus that was not tried may never start, and the run must not keep recovery points and failovers waiting.
    let within = if is_tried { site.start_limit() } else { site.start_limit().min(UNTRIED_START) };
    let deadline = Instant::now() + within;
    Box::pin(tasks::start_without(ctx, &restored, deadline)).await?;
    site.start(ctx, Saved::ByMove, if is_tried { Until::Ready } else { Until::Created(site.start_limit()) }).await?;
    let app = site.app().await?.on_older_data();
    let released = Box::pin(app.release_once_started(ctx, deadline));
    match if is_tried { site.while_it_can_start(released).await? } else { released.await? } {
        true => app.renew_password(ctx).await.map(|()| StepDone::with_detail(format!("Nexus at {there} takes writes"))),
        false if is_tried => Err(StepError::permanent(format!("Nexus at {there} took no writes within {within:?}"))),
        false => {
            let starting = format!("Nexus at {there} is starting; `understudy status` shows whether it serves");
            ctx.note(STILL_STARTING, &starting).await?;
            app.warn_of_password(ctx).await.map(|()| StepDone::with_detail(starting))
        }
    }
}
