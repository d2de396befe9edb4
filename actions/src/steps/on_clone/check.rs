//! Step `check`: checks that the clone has the right data, and shares none with the active site. Nexus is isolated, so
//! requests are forwarded into its pod.
//!
//! In: the Nexus that the step `start` has started. Out: its identity, repositories and known artifacts are right, and it is read-only if
//! it has such a mode. Nothing is uploaded. Start reading at [`run`].

use tokio::time::{Instant, timeout_at};
use understudy_core::note::{DAMAGED, READ_MS, SNAPSHOT};
use understudy_core::{Doubt, Finding, Note, Step, millis};

use super::start::note_point;
use super::way_in;
use crate::clones::{CloneRef, isolation};
use crate::context::json_note;
use crate::k8s::pods;
use crate::nexus::expected::Expected;
use crate::nexus::read_only::READ_ONLY;
use crate::nexus::second_instance::Layout;
use crate::nexus::verify::Summary;
use crate::nexus::{App, last_write, log};
use crate::workload::data_version::{refuse_older_reported, time_of};
use crate::{Context, StepDone, StepError};

/// The note with the tasks that ran when Nexus started.
const TASKS_RAN: Note<Vec<String>> = json_note("tasks-ran");

/// Runs the step.
///
/// # Errors
/// [`StepError::Damaged`] if the data is damaged, and [`StepError::Permanent`] if this Nexus is no independent, read-only copy.
pub(crate) async fn run(ctx: &Context) -> Result<StepDone, StepError> {
    let within = ctx.pair.verify.within.0;
    let deadline = Instant::now() + within;
    let clone = CloneRef::of(ctx)?;
    let bundle = clone.bundle(ctx)?;
    if ctx.input.kind.is_drill() {
        // An earlier attempt may have been interrupted.
        isolation::close(ctx, &clone, &bundle).await?;
    }
    let observe = async {
        let app = ctx.local().isolated_app(&bundle).await?.with_downloads_within(within);
        let pod = Layout::read(ctx.standby()?, &bundle).await;
        let summary = of_nexus(ctx, &app, pod.as_ref(), deadline).await?;
        Box::pin(refuse_older_reported(&ctx.local(), &app)).await?;
        Ok::<_, StepError>((summary, app))
    };
    let late = |_| StepError::transient(format!("the clone was not checked within {within:?}"));
    let checked = timeout_at(deadline, observe).await.map_err(late);
    refuse_damaged(ctx, &bundle.namespace).await?;
    let (mut summary, app) = match checked? {
        Err(error @ StepError::Damaged(_)) => return note_point(ctx, DAMAGED).await.and(Err(error)),
        checked => checked?,
    };
    if ctx.input.kind.is_drill() && !summary.has_doubts() {
        let began = Instant::now();
        summary.results.push(app.read_sample(ctx, &bundle).await?);
        let is_read_only = app.protection().await? == READ_ONLY;
        summary.results.push(way_in::prove(ctx, &clone, &bundle, is_read_only).await?);
        ctx.note(READ_MS, &millis(began.elapsed())).await?;
    }
    if let Some(point) = ctx.noted_by(Step::Clone, SNAPSHOT)?.filter(|_| !ctx.input.kind.is_drill()) {
        keep_older_data(ctx, &app, &point, &mut summary).await?;
    }
    // What `verify` would doubt is named now, before the approval.
    if ctx.input.kind.is_takeover() {
        if ctx.direction().request_to_destination(ctx.input.kind).is_none() {
            summary.doubt_if_unchecked();
        }
        app.foresee_upload(ctx, &mut summary).await?;
    }
    last_write::confirm_fenced(ctx).await?;
    Ok(summary.into_done(Finding::Nothing))
}

/// Disables the tasks that would undo the choice of `point`. For a restore this is the trial of that, before anything stops.
async fn keep_older_data(ctx: &Context, app: &App<'_>, point: &str, summary: &mut Summary) -> Result<(), StepError> {
    if summary.is_locked_out {
        let what = "without the login no task is disabled, so a clean-up may delete files again";
        if !Expected::load(ctx).schedules.is_empty() {
            summary.doubt(Doubt::TASKS.into(), what.into());
        }
        return ctx.ask_for_follow_up("tasks", what.into()).await;
    }
    // The note comes first, because a later attempt finds the tasks disabled.
    let ran = match ctx.noted(TASKS_RAN)? {
        Some(ran) => ran,
        None => app.tasks_that_ran(time_of(point)).await,
    };
    if !ran.is_empty() {
        ctx.note(TASKS_RAN, &ran).await?;
    }
    let faults = [ran, app.suspend_tasks(ctx, ctx.input.kind.is_restore()).await?].concat();
    if !faults.is_empty() {
        summary.doubt(Doubt::TASKS.into(), faults.join("; "));
    }
    Ok(())
}

/// With a partly damaged database Nexus starts, and most requests succeed. Only its log shows it.
async fn refuse_damaged(ctx: &Context, namespace: &str) -> Result<(), StepError> {
    let client = ctx.standby()?;
    let all = pods::list(client, namespace).await.unwrap_or_default();
    match log::fault(&ctx.local(), namespace, &all, log::Nexus::Serves).await {
        Some(error @ StepError::Damaged(_)) => note_point(ctx, DAMAGED).await.and(Err(error)),
        _ => Ok(()),
    }
}

/// The checks that a drill and a takeover have in common.
pub(crate) async fn of_nexus(
    ctx: &Context,
    app: &App<'_>,
    pod: Option<&Layout>,
    deadline: Instant,
) -> Result<Summary, StepError> {
    let mut summary = app.check_prepared(ctx, deadline).await?;
    // Both need the login. Without it, what the daemon has last read of production decides whether a clone may start.
    if !summary.is_locked_out {
        app.refuse_shared(pod).await?;
        summary.results.push(app.protection().await?.into());
    }
    Ok(summary)
}
